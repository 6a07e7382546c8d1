//! Messages of an old era that are sent again in the next, which has the same validators, heights
//! and rounds. This program has all engines, so it tests those that do not order, too.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use synod_consensus::engine::{Description, Height, PeerId, Time};
use synod_consensus::{Chain, Command, Event, Limits, Message, Params, Replica, Timer};
use synod_ledger::{Amount, Engine, EraEntry, Genesis, PaymentBuilder, RulesVersion, SecretKey};
use synod_machine::{Bytes, Effect, Input, Out, Protocol, Wire};
use synod_scenario::Scenario;

const VALIDATORS: u32 = 4;
/// The validator that gets the old messages.
const LISTENER: PeerId = PeerId(3);

#[test]
fn votes_of_an_old_era_do_not_count() {
    let engines = [
        "pbft",
        "tendermint",
        "slots",
        "gasper",
        "simplex",
        "jolteon",
        "hotstuff",
        "bullshark",
        "mysticeti",
    ];
    for name in engines {
        let (old, new) = eras(name);
        // Tendermint's proposals are no votes, and only their connection vouches for them.
        let is_signed =
            |kind| old.about().votes.contains(&kind) && (name, kind) != ("tendermint", "proposal");
        let mut votes = heard_in(&old);
        votes.retain(|(_, message)| is_signed(message.kind()));
        assert_ne!(after(&old, &votes), after(&old, &[]), "{name}");
        assert_eq!(after(&new, &votes), after(&new, &[]), "{name}");
        assert!(!heard_in(&new).is_empty(), "{name}");
    }
}

/// The calls of Raft and the polls of Snowman are not signed.
#[test]
fn messages_of_an_old_era_decide_no_block() {
    for name in ["raft", "snowman"] {
        let (old, new) = eras(name);
        let messages = heard_in(&old);
        assert_ne!(after(&old, &messages), after(&old, &[]), "{name}");
        let (height, description) = after(&new, &messages);
        let (_, untouched) = after(&new, &[]);
        assert_eq!(height, Height(1), "{name}");
        assert_eq!((description.log, description.vertices), (untouched.log, untouched.vertices));
    }
}

fn key(peer: PeerId) -> SecretKey {
    SecretKey::from_bytes([1 + peer.0 as u8; 32])
}

/// A chain with this engine, and the same after a switch that drops all blocks.
fn eras(name: &str) -> (Arc<Chain>, Arc<Chain>) {
    synod_engines::register_all();
    let block_time =
        if ["gasper", "slots"].contains(&name) { "chain.block-time = '500 ms'" } else { "" };
    let text = format!(
        "name = 'test'
        peers = {VALIDATORS}
        topology.kind = 'complete'
        links.delay = '1 ms'
        chain.engine.kind = '{name}'
        chain.engine.validators = {VALIDATORS}
        chain.coins = 10
        stop.time = '10 s'
        {block_time}"
    );
    let plan = Scenario::parse(&text).and_then(|scenario| scenario.draw_in(1, Path::new(".")));
    let Genesis { name, time_unix_ms, engine, ledger, balances, .. } =
        plan.expect("the scenario is valid").chain.genesis().clone();
    // The chain's id seeds Raft's election, which the listener must not win.
    let mut genesis =
        Genesis::new(RulesVersion::FIRST, name, time_unix_ms, engine, ledger, balances);
    let validators = match &mut genesis.engine {
        Engine::Other(params) => &mut params.validators,
        Engine::Pbft(params) => &mut params.validators,
        Engine::Pos(_) | Engine::Pow(_) => unreachable!(),
    };
    for (index, validator) in (0..).zip(validators) {
        validator.key = key(PeerId(index)).public();
    }
    genesis.balances[0].address = key(PeerId(0)).address();
    let old = Chain::simulated(genesis.clone()).expect("the genesis is valid");
    let entry = EraEntry::new(old.id(), Height::GENESIS, 0, genesis.engine);
    let new = old.genesis().clone().with_era(entry).expect("the era is valid");
    (old, Chain::simulated(new).expect("the genesis is valid"))
}

/// What the listener receives while three transactions are confirmed, one after another.
fn heard_in(chain: &Arc<Chain>) -> Vec<(PeerId, Message)> {
    let mut network = Network::new(chain);
    let owner = key(PeerId(0));
    for (outpoint, coin) in chain.state().coins_of(&owner.address()).into_iter().take(3) {
        let builder = PaymentBuilder::new(chain.rules().chain).spend(outpoint, coin, &owner);
        let builder = builder.pay(owner.address(), Amount(1)).fee(chain.rules().params.fee_min);
        let tx = builder.build(owner.address()).expect("the UTXO covers it");
        network.step(PeerId(0), Input::Command(Command::Submit { ticket: 0, tx }));
        network.run(Duration::from_secs(5));
        let is_spent = |replica: &Replica| replica.state().coin(&outpoint).is_none();
        assert!(network.replicas.iter().all(is_spent), "{}", chain.about().name);
    }
    network.heard
}

/// The height and the knowledge of a new listener that gets only these messages.
fn after(chain: &Arc<Chain>, messages: &[(PeerId, Message)]) -> (Height, Description) {
    let mut network = Network::new(chain);
    network.run(Duration::ZERO);
    for (from, message) in messages.iter().cloned() {
        network.step(LISTENER, Input::Message { from, message });
    }
    let listener = &network.replicas[LISTENER.0 as usize];
    (listener.state().height(), listener.describe())
}

/// Linked validators whose messages take no time.
struct Network {
    replicas: Vec<Replica>,
    now: Time,
    inputs: VecDeque<(PeerId, Input<Replica>)>,
    timers: BTreeMap<(PeerId, Timer), Time>,
    heard: Vec<(PeerId, Message)>,
}

impl Network {
    fn new(chain: &Arc<Chain>) -> Self {
        let mut network = Self {
            replicas: Vec::new(),
            now: Time::from_secs(1),
            inputs: VecDeque::new(),
            timers: BTreeMap::new(),
            heard: Vec::new(),
        };
        for me in (0..VALIDATORS).map(PeerId) {
            let params = Params {
                chain: chain.clone(),
                limits: Limits::default(),
                miner: None,
                signer: Some(key(me)),
                behaviour: Default::default(),
                extra: me.0.into(),
            };
            let mut replica = Replica::restore(params, std::iter::empty());
            let mut out = Out::new();
            replica.start(network.now, &mut out);
            network.replicas.push(replica);
            network.carry_out(me, out);
            for peer in others(me) {
                network.step(me, Input::PeerUp(peer));
                let key = key(peer).public();
                network.step(me, Input::Command(Command::Authenticated { peer, key }));
            }
        }
        network
    }

    fn run(&mut self, span: Duration) {
        let end = self.now + span;
        loop {
            while let Some((to, input)) = self.inputs.pop_front() {
                self.step(to, input);
            }
            let due = self.timers.iter().filter(|(_, at)| **at <= end);
            let Some((&(peer, timer), &at)) = due.min_by_key(|(_, at)| **at) else { return };
            self.timers.remove(&(peer, timer));
            self.now = self.now.max(at);
            self.step(peer, Input::Timer(timer));
        }
    }

    fn step(&mut self, peer: PeerId, input: Input<Replica>) {
        let mut out = Out::new();
        self.replicas[peer.0 as usize].handle(self.now, input, &mut out);
        self.carry_out(peer, out);
    }

    fn carry_out(&mut self, from: PeerId, mut out: Out<Replica>) {
        for effect in out.drain() {
            match effect {
                Effect::Broadcast { to, message } => {
                    to.into_iter().for_each(|to| self.send(from, to, message.clone()));
                }
                Effect::Cancel(timer) => drop(self.timers.remove(&(from, timer))),
                Effect::Emit(Event::Publish(item)) => {
                    let gossip = Command::Gossip { id: Bytes::ZERO, from, item };
                    self.inputs.extend(others(from).map(|to| (to, Input::Command(gossip.clone()))));
                }
                Effect::Send { to, message } => self.send(from, to, message),
                Effect::Set { timer, at } => drop(self.timers.insert((from, timer), at)),
                Effect::Emit(_)
                | Effect::Forget(_)
                | Effect::Persist { .. }
                | Effect::Reject { .. } => {}
            }
        }
    }

    fn send(&mut self, from: PeerId, to: PeerId, message: Message) {
        if to == LISTENER {
            self.heard.push((from, message.clone()));
        }
        self.inputs.push_back((to, Input::Message { from, message }));
    }
}

fn others(me: PeerId) -> impl Iterator<Item = PeerId> {
    (0..VALIDATORS).map(PeerId).filter(move |peer| *peer != me)
}
