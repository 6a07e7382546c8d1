//! A replica without a network, a disk or a hashing miner: its caller passes it blocks and messages
//! directly.
//!
//! The simulated attacks use these replicas. Messages between them take no virtual time.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use synod_consensus::{
    Chain, Command, Event, GossipItem, Limits, Message, Params, Replica, Solution, pow,
};
use synod_ledger::{
    Address, Amount, Block, BlockId, Engine, Genesis, LedgerParams, PowParams, Retarget,
    RulesVersion, SecretKey, Tx,
};
use synod_machine::{Effect, Host, Input, PeerId, Protocol, Time};
use synod_scenario::keys::{balances, unspendable_reward_address};
use synod_scenario::trial::Race;

/// Bitcoin's block time.
pub(crate) const BLOCK_TIME: Duration = Duration::from_secs(600);

/// The maximum length of a branch, in blocks.
pub(crate) const BLOCKS_MAX: usize = 1 << 16;

/// A simulated chain with Bitcoin's block time and a constant target.
pub(crate) fn chain(name: &str) -> Arc<Chain> {
    let target = pow::target_for(1_000, BLOCK_TIME);
    let pow = PowParams {
        target,
        block_time_ms: BLOCK_TIME.as_millis() as u64,
        retarget: Retarget::Off,
        declared: true,
    };
    let balances = balances(1, Amount(100 * Amount::COIN));
    let engine = Engine::Pow(pow);
    let ledger = LEDGER;
    let genesis = Genesis::new(RulesVersion::FIRST, name.into(), 0, engine, ledger, balances);
    Chain::simulated(genesis).expect("the genesis is valid")
}

/// Ledger parameters similar to Bitcoin's.
pub(crate) const LEDGER: LedgerParams = LedgerParams {
    subsidy: Amount(50 * Amount::COIN),
    halving_interval: 100_000,
    maturity: 100,
    block_bytes_max: 1_000_000,
    fee_min: Amount(1),
};

/// The miners' race for the blocks of a chain from [`chain`]. The target is constant, so every tick
/// of the race finds a block.
pub(crate) fn race(chain: &Chain, seed: u64, power: &[u64]) -> Race {
    let target = chain.pow().expect("a chain of proof of work").params().target;
    Race::new(seed, power, 1.0 / BLOCK_TIME.as_secs_f64(), target)
}

/// A replica and its outgoing messages.
pub(crate) struct DirectReplica {
    pub(crate) own: PeerId,
    host: Host<Replica>,
    /// The outgoing messages that are not delivered yet.
    outbox: VecDeque<Message>,
    /// The depth of the replica's deepest reorganisation, in blocks.
    pub(crate) depth: u64,
    /// The last block that the replica published, until a caller takes it.
    published: Option<Block>,
}

/// A block that only its finder has so far.
pub(crate) struct BlockInTransit {
    pub(crate) arrives_at: Time,
    /// The index of the replica that found the block.
    pub(crate) finder: usize,
    pub(crate) block: Block,
}

impl DirectReplica {
    /// Creates a miner.
    pub(crate) fn new(chain: &Arc<Chain>, own: PeerId) -> Self {
        Self::start(chain, own, None, Time::ZERO)
    }

    /// Creates a replica without stake that starts at `now`.
    pub(crate) fn joining(chain: &Arc<Chain>, own: PeerId, now: Time) -> Self {
        Self::start(chain, own, None, now)
    }

    /// Creates a replica that produces blocks by proof of stake, from `now` on. Several replicas
    /// may have the same key.
    pub(crate) fn new_staker(
        chain: &Arc<Chain>,
        own: PeerId,
        signer: SecretKey,
        now: Time,
    ) -> Self {
        Self::start(chain, own, Some(signer), now)
    }

    fn start(chain: &Arc<Chain>, own: PeerId, signer: Option<SecretKey>, now: Time) -> Self {
        synod_ledger::accept_keyed_hashes();
        // All blocks stay in memory, because there is no disk to read them from.
        let limits =
            Limits { bodies_max: BLOCKS_MAX, bodies_bytes_max: usize::MAX, ..Limits::default() };
        let params = Params {
            chain: chain.clone(),
            limits,
            miner: Some(unspendable_reward_address(own.0)),
            signer: signer.map(SecretKey::simulated),
            behaviour: Default::default(),
            extra: u64::from(own.0),
        };
        let replica = Replica::restore(params, std::iter::empty());
        let host = Host::start(replica, now, |_| {});
        Self { own, host, outbox: VecDeque::new(), depth: 0, published: None }
    }

    pub(crate) fn replica(&self) -> &Replica {
        self.host.protocol()
    }

    pub(crate) fn height(&self) -> u64 {
        self.replica().state().height().0
    }

    pub(crate) fn tip(&self) -> BlockId {
        self.replica().tip()
    }

    fn step(&mut self, now: Time, input: Input<Replica>) {
        let Self { host, outbox, depth, published, .. } = self;
        host.step(now, input, |effect| handle(effect, outbox, depth, published));
    }

    /// The time at which the replica's next timer is due.
    pub(crate) fn next_deadline(&self) -> Option<Time> {
        self.host.next_deadline()
    }

    /// Fires the timers due at `now`. Returns the block that the replica produced, if any.
    pub(crate) fn fire(&mut self, now: Time) -> Option<Block> {
        let Self { host, outbox, depth, published, .. } = self;
        host.fire(now, |effect| handle(effect, outbox, depth, published));
        published.take()
    }

    /// Lets a staker mint alone until its chain has this height. Returns the time of the last block
    /// that it made.
    pub(crate) fn mint_up_to(&mut self, height: u64) -> Time {
        let mut now = Time::ZERO;
        while self.height() < height {
            now = self.next_deadline().expect("a wallet with a stake always has a deadline");
            self.fire(now);
        }
        now
    }

    /// Ends the connection that [`exchange_chains`] has made.
    pub(crate) fn disconnect(&mut self, now: Time, other: PeerId) {
        self.step(now, Input::PeerDown(other));
        self.outbox.clear();
    }

    /// Submits a transaction, which the replica may refuse.
    pub(crate) fn offer(&mut self, now: Time, tx: &Tx) {
        self.step(now, Input::Command(Command::Submit { ticket: 0, tx: tx.clone() }));
    }

    pub(crate) fn submit(&mut self, now: Time, tx: &Tx) {
        self.offer(now, tx);
        assert!(
            self.replica().mempool().contains(&tx.id()),
            "the mempool must accept the transaction"
        );
    }

    /// Mines a block on the replica's tip.
    pub(crate) fn mine(&mut self, now: Time, draw: u64) -> Block {
        let height = self.height();
        let job = self.replica().job().expect("a miner always has a job").id;
        self.step(now, Input::Command(Command::Mined { job, seen: Solution::Declared { draw } }));
        assert_eq!(self.height(), height + 1, "a replica must accept its own block");
        self.published.take().expect("a replica publishes its own block")
    }

    /// Receives a block by gossip.
    pub(crate) fn receive_block(&mut self, now: Time, from: PeerId, block: &Block) {
        let id = block.id().0;
        self.step(
            now,
            Input::Command(Command::Gossip { id, from, item: GossipItem::Block(block.clone()) }),
        );
    }

    /// Whether a transaction is on the replica's chain. At least one output of the transaction must
    /// be unspent.
    pub(crate) fn has_confirmed(&self, tx: &Tx) -> bool {
        let state = self.replica().state();
        tx.created_outputs().any(|(name, _)| state.coin(&name).is_some())
    }

    /// The number of blocks on the replica's chain that this miner has found.
    pub(crate) fn blocks_of(&self, miner: PeerId) -> u64 {
        let address = unspendable_reward_address(miner.0);
        self.miners().filter(|paid| *paid == address).count() as u64
    }

    /// The address that each block's coinbase pays, from the tip down.
    pub(crate) fn miners(&self) -> impl Iterator<Item = Address> + '_ {
        let replica = self.replica();
        let headers = replica.tree().ancestry(&replica.tip()).take(self.height() as usize);
        let ids: Vec<BlockId> = headers.map(|header| header.id()).collect();
        let blocks =
            ids.into_iter().map(|id| replica.block(&id).expect("all blocks are in memory"));
        blocks.filter_map(|block| block.coinbase().outputs.first().map(|output| output.to))
    }
}

/// Connects two replicas and delivers their messages until neither sends any more.
pub(crate) fn exchange_chains(now: Time, first: &mut DirectReplica, second: &mut DirectReplica) {
    first.step(now, Input::PeerUp(second.own));
    second.step(now, Input::PeerUp(first.own));
    for _ in 0..MESSAGES_MAX {
        if let Some(message) = first.outbox.pop_front() {
            second.step(now, Input::Message { from: first.own, message });
        } else if let Some(message) = second.outbox.pop_front() {
            first.step(now, Input::Message { from: second.own, message });
        } else {
            break;
        }
    }
}

/// The maximum number of messages until two replicas have the same tip: headers, and a request and
/// a response for each block.
const MESSAGES_MAX: usize = 4 * BLOCKS_MAX;

fn handle(
    effect: Effect<Replica>,
    outbox: &mut VecDeque<Message>,
    depth: &mut u64,
    published: &mut Option<Block>,
) {
    match effect {
        Effect::Broadcast { message, .. } | Effect::Send { message, .. } => {
            outbox.push_back(message)
        }
        Effect::Emit(event) => record(event, depth, published),
        // These replicas never restart, so records need not be stored.
        Effect::Forget(_) | Effect::Persist { .. } => {}
        Effect::Reject { peer, reason } => {
            panic!(
                "replicas must send only valid messages, but one from {peer:?} was rejected: \
                 {reason}"
            )
        }
        Effect::Cancel(_) | Effect::Set { .. } => unreachable!("the host handles timers itself"),
    }
}

fn record(event: Event, depth_max: &mut u64, published: &mut Option<Block>) {
    match event {
        Event::Tip { depth, .. } => *depth_max = (*depth_max).max(depth),
        Event::Publish(GossipItem::Block(block)) => *published = Some(block),
        Event::Load(key) => {
            panic!("all blocks must be in memory, but the replica requested {key:?} from the disk")
        }
        Event::Conflict(_)
        | Event::Evidence(_)
        | Event::Offence(_)
        | Event::Mine(_)
        | Event::Other(_)
        | Event::Pooled(_)
        | Event::Primary { .. }
        | Event::Publish(GossipItem::Payment(_))
        | Event::Replied { .. }
        | Event::Stuck { .. }
        | Event::Violation(_)
        | Event::Submitted { .. }
        | Event::Verdict { .. } => {}
    }
}
