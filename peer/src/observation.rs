//! What can be seen of a peer from outside: its connections, messages, blocks, transactions and
//! timers.
//!
//! Real nodes and the simulator describe their peers by the same [`Observation`]s, so that one page
//! shows both. `docs/reference/events.md` has their JSON.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{self, EngineEvent};
use synod_consensus::{
    Event as ReplicaEvent, Message as ReplicaMessage, Record as ReplicaRecord, pbft,
};
use synod_dht::{chord, content_routing, gossip, kademlia};
use synod_ledger::{Address, Block, Seal};
use synod_machine::{Bytes, Effect, Wire};

use crate::{Event, Item, Message, Peer, Record, Timer};

/// The first bytes of the id of a block or transaction, or of a key. They are enough to tell those
/// of one network apart.
pub type ShortId = Bytes<8>;

/// Shortens an id.
pub fn short_id(id: impl Into<Bytes<32>>) -> ShortId {
    Bytes(*id.into().0.first_chunk().expect("an id has more than eight bytes"))
}

/// An observation with its time and place. `N` names a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Observed<N, W = Observation<N>> {
    /// The time in milliseconds: since the Unix epoch at a real node, and else since the beginning.
    pub time_ms: f64,
    /// The node.
    pub node: N,
    /// What happened.
    #[serde(flatten)]
    pub what: W,
}

/// Something that happened at a node. `N` names a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Observation<N> {
    /// The node has stored a block, which it has made or received.
    Block(BlockFacts),
    /// The node has refused the transaction `seen`, because the transaction `kept` spends the same
    /// UTXO.
    Conflict { kept: ShortId, seen: ShortId },
    /// The connection to another node has opened or closed.
    Connection { peer: N, up: bool },
    /// The faults of the node have changed: the nodes that it is `cut` from, and the delay and loss
    /// of what it sends. `links` has the nodes to which these differ.
    Fault { cut: Vec<N>, delay_ms: u64, loss: f64, links: Vec<(N, u64, f64)> },
    /// The node has accepted a transaction: from a user if it was `submitted`, and else from
    /// another node.
    Payment { id: ShortId, submitted: bool },
    /// A message has arrived.
    Receive {
        from: N,
        #[serde(flatten)]
        message: MessageFacts,
        bytes: usize,
    },
    /// The node has sent a message. `to` is empty if libp2p's gossipsub chooses the receivers.
    Send {
        to: Vec<N>,
        #[serde(flatten)]
        message: MessageFacts,
    },
    /// A timer has fired.
    Timer { name: String },
    /// The node has adopted a block as its tip, and has taken back `depth` blocks for it.
    Tip { id: ShortId, height: u64, depth: u64 },
    /// A round has begun, with this validator as its leader. pBFT calls it a view.
    View { view: u64, primary: u8 },
}

/// A block.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct BlockFacts {
    /// Its id.
    pub id: ShortId,
    /// The id of its parent.
    pub parent: ShortId,
    /// Its height.
    pub height: u64,
    /// The time in its header, in milliseconds since the genesis.
    pub stamp_ms: u64,
    /// The length of its encoding.
    pub bytes: usize,
    /// The address that gets its reward.
    pub miner: Option<Address>,
    /// Its transactions.
    pub payments: Vec<ShortId>,
    /// Why it is valid.
    pub seal: SealFacts,
}

/// The seal of a block.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum SealFacts {
    /// The first block has none.
    Genesis,
    /// The stake of `owner` won the draw at this difficulty.
    Stake { owner: Address, difficulty: u64 },
    /// These validators voted for the block in this view.
    Votes { view: u64, validators: Vec<u8> },
    /// A proof of work, which takes this many hashes on average.
    Work { hashes: f64 },
}

/// A message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageFacts {
    /// Its kind, as in metrics.
    pub kind: Cow<'static, str>,
    /// The block or transaction that it carries or votes for, or the key that it looks up or
    /// stores under.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub about: Option<ShortId>,
}

/// The kinds of observations that a reader can ask for. Votes are messages, too.
pub const KINDS: [&str; 8] =
    ["block", "connection", "fault", "message", "payment", "timer", "tip", "vote"];

impl<N> Observation<N> {
    /// Describes an event of the replica, if it is of interest.
    pub fn of_event(effect: &Effect<Peer>) -> Option<Self> {
        let Effect::Emit(Event::Replica(event)) = effect else { return None };
        match event {
            ReplicaEvent::Conflict(conflict) => Some(Self::Conflict {
                kept: short_id(conflict.kept.0),
                seen: short_id(conflict.seen.id().0),
            }),
            ReplicaEvent::Pooled(id) => {
                Some(Self::Payment { id: short_id(id.0), submitted: false })
            }
            ReplicaEvent::Other(EngineEvent::Round(state)) => {
                let view = state.round.map_or(0, |round| round.number);
                Some(Self::View { view, primary: state.leader?.0 })
            }
            ReplicaEvent::Submitted { result: Ok(id), .. } => {
                Some(Self::Payment { id: short_id(id.0), submitted: true })
            }
            ReplicaEvent::Tip { tip, height, depth } => {
                Some(Self::Tip { id: short_id(tip.0), height: height.0, depth: *depth })
            }
            _ => None,
        }
    }

    /// Describes a timer that fires.
    pub fn of_timer(timer: Timer) -> Self {
        Self::Timer { name: format!("{timer:?}") }
    }

    /// Whether a reader that asks for this one of [`KINDS`] gets the observation.
    pub fn is_of_kind(&self, kind: &str) -> bool {
        match self {
            Self::Block(_) => kind == "block",
            Self::Conflict { .. } | Self::Payment { .. } => kind == "payment",
            Self::Connection { .. } => kind == "connection",
            Self::Fault { .. } => kind == "fault",
            Self::Receive { message, .. } | Self::Send { message, .. } => {
                kind == "message" || kind == "vote" && message.is_vote()
            }
            Self::Timer { .. } => kind == "timer",
            Self::Tip { .. } => kind == "tip",
            Self::View { .. } => kind == "vote",
        }
    }

    /// Gives the nodes other names. Those for which `f` has none are left out, and so is an
    /// observation that needs them.
    pub fn rename<M>(self, f: impl Fn(N) -> Option<M>) -> Option<Observation<M>> {
        let all = |nodes: Vec<N>| nodes.into_iter().filter_map(&f).collect::<Vec<M>>();
        Some(match self {
            Self::Block(block) => Observation::Block(block),
            Self::Conflict { kept, seen } => Observation::Conflict { kept, seen },
            Self::Connection { peer, up } => Observation::Connection { peer: f(peer)?, up },
            Self::Fault { cut, delay_ms, loss, links } => {
                let links = links
                    .into_iter()
                    .filter_map(|(to, delay_ms, loss)| Some((f(to)?, delay_ms, loss)));
                Observation::Fault { cut: all(cut), delay_ms, loss, links: links.collect() }
            }
            Self::Payment { id, submitted } => Observation::Payment { id, submitted },
            Self::Receive { from, message, bytes } => {
                Observation::Receive { from: f(from)?, message, bytes }
            }
            Self::Send { to, message } if to.is_empty() => {
                Observation::Send { to: Vec::new(), message }
            }
            Self::Send { to, message } => {
                Observation::Send { to: Some(all(to)).filter(|to| !to.is_empty())?, message }
            }
            Self::Timer { name } => Observation::Timer { name },
            Self::Tip { id, height, depth } => Observation::Tip { id, height, depth },
            Self::View { view, primary } => Observation::View { view, primary },
        })
    }
}

/// The block that an effect writes to disk.
pub const fn stored_block(effect: &Effect<Peer>) -> Option<&Block> {
    match effect {
        Effect::Persist { record: Record::Replica(ReplicaRecord::Body(block)), .. } => Some(block),
        _ => None,
    }
}

impl From<&Block> for BlockFacts {
    fn from(block: &Block) -> Self {
        let header = block.header();
        let seal = match &header.seal {
            Seal::Agreed { certificate } | Seal::Other { certificate, .. } => {
                let validators =
                    certificate.votes().iter().map(|(validator, _)| *validator).collect();
                SealFacts::Votes { view: certificate.view(), validators }
            }
            Seal::Declared { target, .. } | Seal::Work { target, .. } => {
                // A hash is below the target with a probability of the target over 2^256.
                let bytes: [u8; 32] = target.to_target().unwrap_or_default().to_be_bytes();
                let chance = bytes
                    .iter()
                    .rev()
                    .fold(0.0, |chance, byte| (chance + f64::from(*byte)) / 256.0);
                SealFacts::Work { hashes: if chance > 0.0 { 1.0 / chance } else { 0.0 } }
            }
            Seal::Genesis => SealFacts::Genesis,
            Seal::Stake { key, difficulty, .. } => {
                SealFacts::Stake { owner: key.address(), difficulty: *difficulty }
            }
        };
        Self {
            id: short_id(block.id().0),
            parent: short_id(header.parent.0),
            height: header.height.0,
            stamp_ms: header.time.0 / 1_000_000,
            bytes: block.len(),
            miner: block.coinbase().outputs.first().map(|output| output.to),
            payments: block.payments().iter().map(|payment| short_id(payment.id().0)).collect(),
            seal,
        }
    }
}

impl MessageFacts {
    /// Describes a message between peers.
    pub fn of(message: &Message) -> Self {
        let about = match message {
            Message::Discovery(message) => return Self::of_overlay(message),
            Message::Gossip(gossip::Message::Cast { item, .. } | gossip::Message::Push(item)) => {
                return Self::of_item(item);
            }
            Message::Replica(ReplicaMessage::Agreement(pbft::Message::Commit(vote))) => {
                Some(vote.body().id.0)
            }
            Message::Replica(ReplicaMessage::Agreement(pbft::Message::Prepare(vote))) => {
                Some(vote.body().0.id.0)
            }
            Message::Replica(ReplicaMessage::Request(payment)) => Some(payment.id().0),
            Message::Relay(message) => Some(message.block_id().0),
            Message::Replica(message) => message.block().map(|block| block.id().0),
            Message::Gossip(_) => None,
        };
        Self { kind: message.kind().into(), about: about.map(short_id) }
    }

    /// Describes a message that gossips a block or transaction.
    pub fn of_item(item: &Item) -> Self {
        let (kind, id) = match item {
            Item::Block(block) => ("push_block", block.id().0),
            Item::Payment(payment) => ("push_payment", payment.id().0),
        };
        Self { kind: kind.into(), about: Some(short_id(id)) }
    }

    /// Describes a message of an overlay.
    pub fn of_overlay(message: &content_routing::Message) -> Self {
        let key = match message {
            content_routing::Message::Chord(chord::Message::Step { key, .. })
            | content_routing::Message::Kademlia(
                kademlia::Message::FindValue { key, .. } | kademlia::Message::Store { key, .. },
            ) => Some(*key),
            _ => None,
        };
        Self { kind: message.kind().into(), about: key.map(short_id) }
    }

    /// Whether it is one of the messages that decide on a block under any engine, or on a view of
    /// pBFT.
    pub fn is_vote(&self) -> bool {
        matches!(&*self.kind, "view_change" | "new_view")
            || engine::all().any(|about| about.votes.contains(&&*self.kind))
    }

    /// Whether it carries a single transaction.
    pub fn is_payment(&self) -> bool {
        matches!(&*self.kind, "push_payment" | "request")
    }
}
