//! A test harness for a single replica or light client. A test gives inputs to the peer, and
//! compares the effects as short texts. These contain the names that the test gave to blocks and
//! transactions.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::time::Duration;

use synod_ledger::{Block, PublicKey, Tx};
use synod_machine::{Bytes, Effect, Input, Key, Out, PeerId, Time};

use super::{Branch, hash};
use crate::engine::EngineEvent;
use crate::headers::Headers;
use crate::sync::Syncing;
use crate::{
    Chain, Command, Event, GossipItem, Light, Limits, Message, Record, Replica, Solution, light,
};

pub(crate) const P1: PeerId = PeerId(1);
pub(crate) const P2: PeerId = PeerId(2);
pub(crate) const P3: PeerId = PeerId(3);
pub(crate) const P4: PeerId = PeerId(4);

/// The ticket of all submitted transactions.
const TICKET: u64 = 5;

/// A kind of peer that the harness can test.
pub(crate) trait Tested: Syncing<Event: Clone + Into<Event>> {
    fn params(chain: &Arc<Chain>) -> Self::Params;

    fn command(command: Command) -> Self::Command;
}

impl Tested for Replica {
    fn params(chain: &Arc<Chain>) -> Self::Params {
        super::params(chain, None)
    }

    fn command(command: Command) -> Command {
        command
    }
}

impl Tested for Light {
    fn params(chain: &Arc<Chain>) -> Self::Params {
        light::Params::new(chain.clone(), light::Limits::default())
            .expect("light peers can follow this chain")
    }

    fn command(command: Command) -> light::Command {
        match command {
            Command::Authenticated { peer, key } => light::Command::Authenticated { peer, key },
            Command::Gossip { id, from, item } => light::Command::Gossip { id, from, item },
            Command::Submit { ticket, tx } => light::Command::Submit { ticket, tx },
            Command::Greet(_)
            | Command::Loaded { .. }
            | Command::Mined { .. }
            | Command::Misbehave(_)
            | Command::OnDemand(_)
            | Command::SetMiner(_)
            | Command::MoreFollows(_)
            | Command::SuspendMinting(_) => {
                panic!("a light peer neither reads records nor makes blocks")
            }
        }
    }
}

pub(crate) type TestReplica = TestPeer<Replica>;
pub(crate) type TestLight = TestPeer<Light>;

impl TestReplica {
    /// A replica on this chain that makes no blocks and has other limits.
    pub(crate) fn with_limits(chain: &Arc<Chain>, change: impl FnOnce(&mut Limits)) -> Self {
        let mut params = super::params(chain, None);
        change(&mut params.limits);
        Self::new(params)
    }
}

pub(crate) struct TestPeer<P: Tested> {
    pub(crate) peer: P,
    pub(crate) now: Time,
    pub(crate) disk: BTreeMap<Key, Record>,
    /// The records that the peer has asked for and not received.
    pub(crate) pending_loads: Vec<Key>,
    /// The messages that the peer has sent. Only [`neighbourhood`](super::neighbourhood) delivers
    /// them.
    pub(crate) sent: Vec<(PeerId, Message)>,
    pub(crate) timers: BTreeMap<P::Timer, Time>,
    /// Only this many further effects are carried out, and the rest are lost. With
    /// [`restarted`](Self::restarted), this simulates a crash between two effects.
    pub(crate) effects_left: usize,
    out: Out<P>,
    names: Names,
    /// The effects of the last step, without its costs for the simulator.
    effects: Vec<String>,
}

impl<P: Tested> TestPeer<P> {
    /// A peer on this chain that makes no blocks.
    pub(crate) fn on(chain: &Arc<Chain>) -> Self {
        Self::new(P::params(chain))
    }

    /// A peer with these neighbours, and blocks that it does not have. Their names are `b1`, `b2`
    /// and so on.
    pub(crate) fn with_blocks(
        chain: &Arc<Chain>,
        block_count: usize,
        peers: &[PeerId],
    ) -> (Self, Vec<Block>) {
        let mut node = Self::on(chain);
        let blocks = Branch::new(chain).append_empty(block_count);
        node.name_all("b", &blocks);
        node.connect_all(peers);
        (node, blocks)
    }

    /// A peer with an empty disk, a thousand seconds after the genesis.
    pub(crate) fn new(params: P::Params) -> Self {
        Self::restored(params, BTreeMap::new())
    }

    /// A peer that starts from this disk.
    pub(crate) fn restored(params: P::Params, disk: BTreeMap<Key, Record>) -> Self {
        Self::with_names(params, disk, Names::default())
    }

    /// The same peer after a restart. It makes no blocks.
    pub(crate) fn restarted(&mut self) -> Self {
        Self::with_names(P::params(&self.headers().chain), self.disk.clone(), self.names.clone())
    }

    pub(crate) fn headers(&mut self) -> &Headers {
        self.peer.catch_up(self.now, &mut self.out).headers
    }

    fn with_names(params: P::Params, disk: BTreeMap<Key, Record>, names: Names) -> Self {
        let hot: Vec<(Key, Record)> = disk
            .iter()
            .filter(|(key, _)| !key.is_cold())
            .map(|(&key, record)| (key, decoded_again(record)))
            .collect();
        let peer = P::restore(params, hot.into_iter());
        let now = Time::from_secs(1_000);
        let out = Out::new();
        let timers = BTreeMap::new();
        let effects_left = usize::MAX;
        let pending_loads = vec![];
        let sent = vec![];
        let effects = vec![];
        let mut node = Self {
            peer,
            now,
            disk,
            pending_loads,
            sent,
            timers,
            effects_left,
            out,
            names,
            effects,
        };
        let genesis = node.headers().chain.id();
        node.names.0.insert(genesis.0, "genesis".to_string());
        node.peer.start(node.now, &mut node.out);
        node.apply_effects();
        node
    }

    /// The effects of the start. Only valid before the first step.
    pub(crate) fn start_effects(&self) -> &[String] {
        &self.effects
    }

    /// Names a block or transaction in the texts.
    pub(crate) fn name(&mut self, name: &str, id: Bytes<32>) {
        self.names.0.insert(id, name.to_string());
    }

    /// Names the blocks `{prefix}1`, `{prefix}2` and so on.
    pub(crate) fn name_all(&mut self, prefix: &str, blocks: &[Block]) {
        (1..)
            .zip(blocks)
            .for_each(|(number, block)| self.name(&format!("{prefix}{number}"), block.id().0));
    }

    pub(crate) fn step(&mut self, input: Input<P>) -> Vec<String> {
        self.peer.handle(self.now, input, &mut self.out);
        self.peer.check();
        self.apply_effects();
        self.effects.clone()
    }

    pub(crate) fn command(&mut self, command: Command) -> Vec<String> {
        self.step(Input::Command(P::command(command)))
    }

    /// Advances the clock without firing timers.
    pub(crate) fn wait(&mut self, span: Duration) {
        self.now = self.now + span;
    }

    pub(crate) fn wait_secs(&mut self, secs: u64) {
        self.wait(Duration::from_secs(secs));
    }

    pub(crate) fn connect(&mut self, peer: PeerId) -> Vec<String> {
        self.step(Input::PeerUp(peer))
    }

    pub(crate) fn connect_all(&mut self, peers: &[PeerId]) {
        peers.iter().for_each(|&peer| drop(self.connect(peer)));
    }

    /// Tells the peer that a neighbour has this key.
    pub(crate) fn authenticate(&mut self, peer: PeerId, key: PublicKey) -> Vec<String> {
        self.command(Command::Authenticated { peer, key })
    }

    pub(crate) fn disconnect(&mut self, peer: PeerId) -> Vec<String> {
        self.step(Input::PeerDown(peer))
    }

    pub(crate) fn receive(&mut self, from: PeerId, message: Message) -> Vec<String> {
        self.step(Input::Message { from, message })
    }

    /// Delivers blocks that the peer has requested, and returns the effects of the last one.
    pub(crate) fn receive_blocks(&mut self, from: PeerId, blocks: &[Block]) -> Vec<String> {
        blocks
            .iter()
            .map(|block| self.receive(from, Message::Block(block.clone())))
            .last()
            .unwrap_or_default()
    }

    pub(crate) fn fire(&mut self, timer: P::Timer) -> Vec<String> {
        self.step(Input::Timer(timer))
    }

    /// Fires the timers that are due.
    pub(crate) fn fire_due(&mut self) {
        let due: Vec<P::Timer> = self
            .timers
            .iter()
            .filter(|(_, at)| **at <= self.now)
            .map(|(&timer, _)| timer)
            .collect();
        for timer in due {
            self.timers.remove(&timer);
            self.fire(timer);
        }
    }

    fn gossip(&mut self, from: PeerId, item: GossipItem) -> Vec<String> {
        self.command(Command::Gossip { id: hash(7), from, item })
    }

    pub(crate) fn gossip_block(&mut self, from: PeerId, block: &Block) -> Vec<String> {
        self.gossip(from, GossipItem::Block(block.clone()))
    }

    /// Gossips a block and returns the peer's verdict, which is the last effect unless a light
    /// client's tip changes.
    pub(crate) fn gossip_verdict(&mut self, from: PeerId, block: &Block) -> String {
        self.gossip_block(from, block).pop().unwrap_or_default()
    }

    /// Gossips blocks and returns the effects of the last block.
    pub(crate) fn gossip_blocks(&mut self, from: PeerId, blocks: &[Block]) -> Vec<String> {
        blocks.iter().map(|block| self.gossip_block(from, block)).last().unwrap_or_default()
    }

    pub(crate) fn gossip_payment(&mut self, from: PeerId, tx: &Tx) -> Vec<String> {
        self.gossip(from, GossipItem::Payment(tx.clone()))
    }

    pub(crate) fn submit(&mut self, tx: &Tx) -> Vec<String> {
        self.command(Command::Submit { ticket: TICKET, tx: tx.clone() })
    }

    pub(crate) fn mined(&mut self, job: u64, solution: Solution) -> Vec<String> {
        self.command(Command::Mined { job, seen: solution })
    }

    pub(crate) fn suspend_minting(&mut self, is_suspended: bool) -> Vec<String> {
        self.command(Command::SuspendMinting(is_suspended))
    }

    /// Answers the oldest pending load from the disk.
    pub(crate) fn answer_load(&mut self) -> Vec<String> {
        let key = self.pending_loads.remove(0);
        let record = self.disk.get(&key).map(decoded_again);
        self.command(Command::Loaded { key, record })
    }

    /// Answers all pending loads, including those that the answers cause. Returns their number.
    pub(crate) fn answer_loads(&mut self) -> usize {
        let mut count = 0;
        while !self.pending_loads.is_empty() {
            self.answer_load();
            count += 1;
        }
        count
    }

    fn apply_effects(&mut self) {
        let effects: Vec<Effect<P>> = self.out.drain().take(self.effects_left).collect();
        self.effects_left -= effects.len();
        let is_cost = |effect: &&Effect<P>| {
            use EngineEvent::{SignatureBatch, Signatures};
            let Effect::Emit(event) = effect else { return false };
            matches!(event.clone().into(), Event::Other(SignatureBatch(_) | Signatures { .. }))
        };
        self.effects = effects.iter().filter(|it| !is_cost(it)).map(|it| self.text(it)).collect();
        for effect in effects {
            match effect {
                Effect::Persist { key, record } => {
                    self.disk.insert(key, record);
                }
                Effect::Forget(key) => {
                    self.disk.remove(&key);
                }
                Effect::Emit(event) => {
                    if let Event::Load(key) = event.into() {
                        self.pending_loads.push(key);
                    }
                }
                Effect::Broadcast { to, message } => {
                    self.sent.extend(to.into_iter().map(|to| (to, message.clone())));
                }
                Effect::Send { to, message } => self.sent.push((to, message)),
                Effect::Set { timer, at } => drop(self.timers.insert(timer, at)),
                Effect::Cancel(timer) => drop(self.timers.remove(&timer)),
                Effect::Reject { .. } => {}
            }
        }
    }

    fn text(&self, effect: &Effect<P>) -> String {
        match effect {
            Effect::Broadcast { to, message } => {
                format!("to {to:?}: {}", self.names.message(message))
            }
            Effect::Cancel(timer) => format!("cancel {timer:?}"),
            Effect::Emit(event) => self.event(&event.clone().into()),
            Effect::Forget(key) => format!("forget {:02x} {}", key.shelf, self.names.of(key.name)),
            Effect::Persist { key, record } => match record {
                Record::Header(stored) => {
                    format!("persist header {} {:?}", self.names.of(key.name), stored.status)
                }
                Record::Agreement(_)
                | Record::Body(_)
                | Record::Coin(_)
                | Record::Decided(_)
                | Record::Other(_)
                | Record::Payment(_)
                | Record::OnDemandTime(_)
                | Record::Signed(_)
                | Record::Snapshot(_)
                | Record::StakeHistory(_)
                | Record::Stakes(_)
                | Record::Undo(_) => {
                    format!(
                        "persist {} {}",
                        synod_machine::Wire::kind(record),
                        self.names.of(key.name)
                    )
                }
            },
            Effect::Reject { peer, reason } => format!("reject {peer:?} {reason}"),
            Effect::Send { to, message } => format!("to {to:?}: {}", self.names.message(message)),
            Effect::Set { timer, at } => {
                format!("set {timer:?} +{} ms", at.since(self.now).as_millis())
            }
        }
    }

    fn event(&self, event: &Event) -> String {
        match event {
            Event::Conflict(conflict) => {
                let kept = self.names.of(conflict.kept.0);
                let refused = self.names.of(conflict.seen.id().0);
                format!("conflict: {kept} kept, {refused} refused")
            }
            Event::Evidence(evidence) => format!("evidence against validator {}", evidence.by().0),
            Event::Load(key) => format!("load {:02x} {}", key.shelf, self.names.of(key.name)),
            Event::Mine(Some(job)) => format!("mine job {}", job.id),
            Event::Mine(None) => "stop mining".to_string(),
            Event::Offence(evidence) => format!("offence at height {}", evidence.height()),
            Event::Other(event) => format!("{event:?}"),
            Event::Pooled(id) => format!("pooled {}", self.names.of(id.0)),
            Event::Primary { view, validator } => format!("view {view}, primary {}", validator.0),
            Event::Publish(GossipItem::Block(block)) => {
                format!("publish {}", self.names.of(block.id().0))
            }
            Event::Publish(GossipItem::Payment(tx)) => {
                format!("publish {}", self.names.of(tx.id().0))
            }
            Event::Replied { id, height, block } => {
                format!(
                    "replied: {} in {} at {height}",
                    self.names.of(id.0),
                    self.names.of(block.0)
                )
            }
            Event::Stuck { height, reason } => format!("stuck at {height}: {reason}"),
            Event::Submitted { ticket: TICKET, result: Ok(id) } => {
                format!("accepted {}", self.names.of(id.0))
            }
            Event::Submitted { ticket: TICKET, result: Err(error) } => format!("refused: {error}"),
            Event::Submitted { ticket, .. } => panic!("ticket {ticket} was never used"),
            Event::Tip { tip, height, depth } => {
                format!("tip {} at {height}, depth {depth}", self.names.of(tip.0))
            }
            Event::Violation(violation) => self.names.violation(violation),
            Event::Verdict { verdict, .. } => format!("{verdict:?}").to_lowercase(),
        }
    }
}

/// The names that a test gave to blocks and transactions.
#[derive(Clone, Default)]
struct Names(BTreeMap<Bytes<32>, String>);

impl Names {
    /// The name of an id, or the id itself.
    fn of(&self, id: Bytes<32>) -> String {
        self.0.get(&id).cloned().unwrap_or_else(|| format!("{id:?}"))
    }

    fn violation(&self, violation: &crate::SafetyViolation) -> String {
        let [first, second] = violation.headers.each_ref().map(|header| self.of(header.id().0));
        format!("violation at {}: {first} and {second}", violation.height)
    }

    fn message(&self, message: &Message) -> String {
        let names = |ids: Vec<Bytes<32>>| {
            ids.into_iter().map(|id| self.of(id)).collect::<Vec<_>>().join(" ")
        };
        match message {
            Message::Block(block) => format!("block {}", self.of(block.id().0)),
            Message::Evidence(evidence) => format!("evidence of height {}", evidence.height()),
            Message::GetBlocks(ids) => {
                format!("get blocks {}", names(ids.iter().map(|id| id.0).collect()))
            }
            Message::GetHeaders(ids) => {
                format!("get headers {}", names(ids.iter().map(|id| id.0).collect()))
            }
            Message::GetPayments(ids) => {
                format!("get payments {}", names(ids.iter().map(|id| id.0).collect()))
            }
            Message::Headers(headers) => {
                format!("headers {}", names(headers.iter().map(|h| h.id().0).collect()))
            }
            Message::Missing(ids) => {
                format!("missing {}", names(ids.iter().map(|id| id.0).collect()))
            }
            Message::Batch(batch) => {
                format!("batch {}", names(batch.payments.iter().map(|tx| tx.id().0).collect()))
            }
            Message::Payments(list) => {
                format!("payments {}", names(list.iter().map(|tx| tx.id().0).collect()))
            }
            Message::Pool(ids) => format!("pool {}", names(ids.iter().map(|id| id.0).collect())),
            Message::Agreement(_) | Message::Client(_) | Message::Other(_) | Message::Reply(_) => {
                synod_machine::Wire::kind(message).to_string()
            }
            Message::Request(tx) => format!("request {}", self.of(tx.id().0)),
            Message::Tip(claim) => format!("tip {} at {}", self.of(claim.tip.0), claim.height),
        }
    }
}

/// A record as a real disk returns it: encoded and decoded, without the results that a block in
/// memory caches.
fn decoded_again(record: &Record) -> Record {
    synod_machine::wire::decode(&synod_machine::wire::encode(record))
        .expect("a record can be decoded")
}
