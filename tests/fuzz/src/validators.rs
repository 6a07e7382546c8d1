//! A network of four validators of a plugin engine, whose caller delivers each input.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use synod_consensus::engine::{self, EngineType};
use synod_consensus::{Chain, Command, Event, GossipItem, Limits, Params, Record, Replica};
use synod_ledger::{
    Amount, Block, Engine, EngineFields, Genesis, PaymentBuilder, RulesVersion, SecretKey, Tx,
    Validator,
};
use synod_machine::{Effect, Host, Input, Key, PeerId, Protocol as _, Time};

use crate::samples;

/// The number of validators.
pub const COUNT: u32 = 4;
const BLOCK_TIME_MS: u64 = 500;
/// The time that passes with each input.
const STEP: Duration = Duration::from_millis(2);

/// A chain for each plugin engine.
pub static CHAINS: LazyLock<Vec<SampleChain>> = LazyLock::new(|| {
    synod_engines::register_all();
    synod_ledger::accept_keyed_hashes();
    engine::added().map(SampleChain::new).collect()
});

/// A chain, with the keys of its validators and transactions for its first blocks.
pub struct SampleChain {
    /// The chain.
    pub chain: Arc<Chain>,
    keys: Vec<SecretKey>,
    txs: Vec<Tx>,
}

impl SampleChain {
    fn new(engine: &EngineType) -> Self {
        let key = |index| SecretKey::from_bytes([index as u8 + 1; 32]).simulated();
        let validator = |index| Validator { name: format!("v{index}"), key: key(index).public() };
        let params = engine.complete(&EngineFields::new()).expect("the defaults are valid");
        let params = engine.genesis(params, (0..COUNT).map(validator).collect(), BLOCK_TIME_MS);
        let Genesis { name, ledger, balances, .. } = samples::genesis();
        let genesis =
            Genesis::new(RulesVersion::NEWEST, name, 0, Engine::Other(params), ledger, balances);
        let chain = Chain::simulated(genesis).expect("a valid genesis");
        let payer = samples::secret().simulated();
        let mut txs = Vec::new();
        for (outpoint, coin) in chain.state().coins_of(&payer.address()) {
            let builder = PaymentBuilder::new(chain.rules().chain)
                .fee(Amount(2_000))
                .pay(key(0).address(), Amount(1_000_000))
                .spend(outpoint, coin, &payer);
            txs.push(builder.build(payer.address()).expect("the UTXO suffices"));
        }
        Self { chain, keys: (0..COUNT).map(key).collect(), txs }
    }
}

/// The validators, their disks, and the inputs that wait for them.
pub struct Validators {
    sample: &'static SampleChain,
    now: Time,
    hosts: Vec<Host<Replica>>,
    disks: [BTreeMap<Key, Record>; COUNT as usize],
    inputs: VecDeque<(PeerId, Input<Replica>)>,
}

impl Validators {
    /// Starts and connects the validators. Each gets a transaction now, and with each new block.
    pub fn start(sample: &'static SampleChain) -> Self {
        let mut network = Self {
            sample,
            now: Time::ZERO,
            hosts: Vec::new(),
            disks: Default::default(),
            inputs: VecDeque::new(),
        };
        for own in (0..COUNT).map(PeerId) {
            let replica = network.restore(own, Vec::new());
            let host = Host::start(replica, Time::ZERO, |effect| network.carry_out(own, effect));
            network.hosts.push(host);
            for peer in others(own) {
                let key = sample.keys[peer.0 as usize].public();
                network.step(own, Input::PeerUp(peer));
                network.step(own, Input::Command(Command::Authenticated { peer, key }));
            }
            network.submit(own, 0);
        }
        network
    }

    /// Takes the next input with its receiver. If there is none, waits for the next timer.
    pub fn next_input(&mut self) -> Option<(PeerId, Input<Replica>)> {
        self.now = self.now + STEP;
        if self.inputs.is_empty() {
            self.now = self.hosts.iter().filter_map(Host::next_deadline).min()?.max(self.now);
        }
        for (index, host) in (0..).zip(&mut self.hosts) {
            if let Some(timer) = host.pop_due(self.now) {
                return Some((PeerId(index), Input::Timer(timer)));
            }
        }
        self.inputs.pop_front()
    }

    /// Gives an input to a validator, which then checks its invariants.
    pub fn step(&mut self, to: PeerId, input: Input<Replica>) {
        let mut effects = Vec::new();
        self.hosts[to.0 as usize].step(self.now, input, |effect| effects.push(effect));
        for effect in effects {
            self.carry_out(to, effect);
        }
    }

    /// Delivers the next input as it is.
    pub fn advance(&mut self) {
        if let Some((to, input)) = self.next_input() {
            self.step(to, input);
        }
    }

    /// The last block of a validator, if that is in its memory.
    pub fn tip(&self, validator: PeerId) -> Option<Block> {
        let replica = self.hosts[validator.0 as usize].protocol();
        replica.block(&replica.tip())
    }

    /// The records of a validator.
    pub fn disk(&self, validator: PeerId) -> &BTreeMap<Key, Record> {
        &self.disks[validator.0 as usize]
    }

    /// A new replica with a validator's key and these records.
    pub fn restore(&self, validator: PeerId, records: Vec<(Key, Record)>) -> Replica {
        let key = &self.sample.keys[validator.0 as usize];
        let params = Params {
            chain: Arc::clone(&self.sample.chain),
            limits: Limits::default(),
            miner: Some(key.address()),
            signer: Some(key.clone()),
            behaviour: Default::default(),
            extra: validator.0.into(),
        };
        Replica::restore(params, records.into_iter())
    }

    fn carry_out(&mut self, from: PeerId, effect: Effect<Replica>) {
        let disk = &mut self.disks[from.0 as usize];
        match effect {
            Effect::Broadcast { to, message } => {
                for to in to {
                    self.inputs.push_back((to, Input::Message { from, message: message.clone() }));
                }
            }
            Effect::Emit(Event::Load(key)) => {
                let loaded = Command::Loaded { key, record: disk.get(&key).cloned() };
                self.inputs.push_back((from, Input::Command(loaded)));
            }
            Effect::Emit(Event::Publish(item)) => {
                self.inputs.extend(others(from).map(|to| (to, gossip(from, item.clone()))));
            }
            Effect::Emit(Event::Tip { height, .. }) => self.submit(from, height.0),
            Effect::Forget(key) => _ = disk.remove(&key),
            Effect::Persist { key, record } => _ = disk.insert(key, record),
            Effect::Send { to, message } => {
                self.inputs.push_back((to, Input::Message { from, message }));
            }
            Effect::Cancel(_) | Effect::Emit(_) | Effect::Reject { .. } | Effect::Set { .. } => {}
        }
    }

    fn submit(&mut self, to: PeerId, ticket: u64) {
        if let Some(tx) = self.sample.txs.get(ticket as usize).cloned() {
            self.inputs.push_back((to, Input::Command(Command::Submit { ticket, tx })));
        }
    }
}

/// The input with which gossip delivers an item.
pub fn gossip(from: PeerId, item: GossipItem) -> Input<Replica> {
    let id = match &item {
        GossipItem::Block(block) => block.id().0,
        GossipItem::Payment(tx) => tx.id().0,
    };
    Input::Command(Command::Gossip { id, from, item })
}

fn others(own: PeerId) -> impl Iterator<Item = PeerId> {
    (0..COUNT).map(PeerId).filter(move |peer| *peer != own)
}
