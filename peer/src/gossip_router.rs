//! [`GossipRouter`]: spreads blocks and transactions by one of the unstructured gossip protocols of
//! `dht`, or leaves gossip to the host.
//!
//! This makes no difference to the replica. An item that it publishes becomes a command to the
//! gossip protocol, an item that arrives becomes a command to the replica, and the replica's
//! verdict goes back to the gossip protocol. All of this happens within one step and in order, so
//! that a block is on disk before it is forwarded.

use serde::{Deserialize, Serialize};
use synod_consensus::Replica;
use synod_dht::gossip::{self, GossipItem};
use synod_dht::{Flood, Mesh, Plumtree, Rumour, flood, mesh, rumour};
use synod_ledger::{Block, Tx};
use synod_machine::{
    Bytes, Input, Out, Parent, PeerId, PrefetchHint, Protocol, Reject, Time, Wire,
};

use crate::{Event, Message, Peer, Record, Timer};

/// The gossip protocol and its parameters.
#[derive(Clone, Debug)]
pub enum GossipParams {
    /// Flooding: each item goes to all neighbours.
    Flood(flood::Params),
    /// The host does the gossip. [`Event::Replica`] gives it the items to publish, and it passes
    /// each item that arrives to the peer with [`Command::Replica`](crate::Command::Replica).
    Host,
    /// A mesh, as in libp2p's gossipsub.
    Mesh(mesh::Params),
    /// Rumour mongering.
    Rumour(rumour::Params),
}

/// A block or a transaction, in the form in which gossip routers send it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Item {
    /// A block.
    Block(Block),
    /// A transaction.
    Payment(Tx),
}

impl Wire for Item {
    // One byte for the variant. A transaction is never larger than a block.
    const BYTES_MAX: usize = 1 + Block::BYTES_MAX;

    fn kind(&self) -> &'static str {
        match self {
            Self::Block(_) => "block",
            Self::Payment(_) => "payment",
        }
    }

    fn encoded_len(&self) -> usize {
        1 + match self {
            Self::Block(block) => block.encoded_len(),
            Self::Payment(tx) => tx.encoded_len(),
        }
    }
}

impl GossipItem for Item {
    fn fingerprint(&self) -> Bytes<32> {
        match self {
            Self::Block(block) => block.fingerprint(),
            Self::Payment(tx) => tx.fingerprint(),
        }
    }
}

impl From<synod_consensus::GossipItem> for Item {
    fn from(item: synod_consensus::GossipItem) -> Self {
        match item {
            synod_consensus::GossipItem::Block(block) => Self::Block(block),
            synod_consensus::GossipItem::Payment(tx) => Self::Payment(tx),
        }
    }
}

impl From<Item> for synod_consensus::GossipItem {
    fn from(item: Item) -> Self {
        match item {
            Item::Block(block) => Self::Block(block),
            Item::Payment(tx) => Self::Payment(tx),
        }
    }
}

/// The kind of a gossip message. Blocks and transactions have different kinds, so that their
/// traffic is counted separately.
pub(crate) fn kind(message: &gossip::Message<Item>) -> &'static str {
    match message {
        gossip::Message::Cast { item, .. } | gossip::Message::Push(item) => match item {
            Item::Block(_) => "push_block",
            Item::Payment(_) => "push_payment",
        },
        gossip::Message::Graft
        | gossip::Message::IHave(_)
        | gossip::Message::IWant(_)
        | gossip::Message::Known(_)
        | gossip::Message::Prune
        | gossip::Message::Pull
        | gossip::Message::Shuffle(_)
        | gossip::Message::Shuffled(_)
        | gossip::Message::Withdraw => message.kind(),
    }
}

/// The part of a peer that spreads blocks and transactions.
#[derive(Debug)]
pub enum GossipRouter {
    /// Flooding: each item goes to all neighbours.
    Flood(Flood<Item>),
    /// The host does the gossip.
    Host,
    /// A mesh, as in libp2p's gossipsub.
    Mesh(Mesh<Item>),
    /// Rumour mongering.
    Rumour(Rumour<Item>),
}

/// An input of any of the gossip protocols.
pub(crate) enum GossipInput {
    Command(gossip::Command<Item>),
    Message { from: PeerId, message: gossip::Message<Item> },
    PeerDown(PeerId),
    PeerUp(PeerId),
    Timer(gossip::Timer),
}

impl GossipRouter {
    pub(crate) fn new(params: GossipParams) -> Self {
        let empty_disk = core::iter::empty;
        match params {
            GossipParams::Flood(params) => Self::Flood(Flood::restore(params, empty_disk())),
            GossipParams::Host => Self::Host,
            GossipParams::Mesh(params) => Self::Mesh(Mesh::restore(params, empty_disk())),
            GossipParams::Rumour(params) => Self::Rumour(Rumour::restore(params, empty_disk())),
        }
    }

    pub(crate) fn start(&mut self, now: Time, out: &mut Out<Peer>) {
        match self {
            Self::Flood(protocol) => start(protocol, now, out),
            Self::Host => {}
            Self::Mesh(protocol) => start(protocol, now, out),
            Self::Rumour(protocol) => start(protocol, now, out),
        }
    }

    /// Handles an input. If a new item arrived, returns it, and the replica must validate it.
    pub(crate) fn step(
        &mut self,
        now: Time,
        input: GossipInput,
        out: &mut Out<Peer>,
    ) -> Option<gossip::Event<Item>> {
        match self {
            Self::Flood(protocol) => step(protocol, now, input, out),
            Self::Host => {
                if let GossipInput::Message { from, .. } = input {
                    out.reject(from, Reject::Unsolicited);
                }
                None
            }
            Self::Mesh(protocol) => step(protocol, now, input, out),
            Self::Rumour(protocol) => step(protocol, now, input, out),
        }
    }

    /// Handles an event of the replica: passes items to publish and verdicts to the gossip
    /// protocol, and all other events to the host. If the host does the gossip, it gets all events.
    pub(crate) fn route(&mut self, now: Time, event: synod_consensus::Event, out: &mut Out<Peer>) {
        let command = match (&*self, event) {
            (
                Self::Flood(_) | Self::Mesh(_) | Self::Rumour(_),
                synod_consensus::Event::Publish(item),
            ) => gossip::Command::Publish(item.into()),
            (
                Self::Flood(_) | Self::Mesh(_) | Self::Rumour(_),
                synod_consensus::Event::Verdict { id, verdict },
            ) => gossip::Command::Verdict { id, verdict: to_gossip_verdict(verdict) },
            (_, event) => return out.emit(Event::Replica(event)),
        };
        let arrived = self.step(now, GossipInput::Command(command), out);
        assert!(arrived.is_none(), "a command must not make a new item arrive");
    }

    /// Whether an item is a duplicate of one of the latest few.
    pub(crate) fn is_recent(&self, item: &Item) -> bool {
        match self {
            Self::Flood(protocol) => protocol.is_recent(item),
            Self::Host => false,
            Self::Mesh(protocol) => protocol.is_recent(item),
            Self::Rumour(protocol) => protocol.is_recent(item),
        }
    }

    /// Names the memory of the gossip protocol that a new item needs.
    pub(crate) fn prefetch(&self, message: &gossip::Message<Item>, fetch: impl FnMut(*const u8)) {
        match self {
            Self::Flood(protocol) => protocol.prefetch(message, PrefetchHint::Second, fetch),
            Self::Mesh(protocol) => protocol.prefetch(message, PrefetchHint::Second, fetch),
            Self::Host | Self::Rumour(_) => {}
        }
    }

    pub(crate) fn check(&self) {
        match self {
            Self::Flood(protocol) => protocol.check(),
            Self::Host => {}
            Self::Mesh(protocol) => protocol.check(),
            Self::Rumour(protocol) => protocol.check(),
        }
    }
}

/// Converts a new item to a command for the replica.
pub(crate) fn to_replica_input(arrived: gossip::Event<Item>) -> Input<Replica> {
    let gossip::Event::Arrived { id, from, item } = arrived;
    Input::Command(synod_consensus::Command::Gossip { id, from, item: item.into() })
}

const fn to_gossip_verdict(verdict: synod_consensus::GossipVerdict) -> gossip::GossipVerdict {
    match verdict {
        synod_consensus::GossipVerdict::Accept => gossip::GossipVerdict::Accept,
        synod_consensus::GossipVerdict::Ignore => gossip::GossipVerdict::Ignore,
        synod_consensus::GossipVerdict::Reject => gossip::GossipVerdict::Reject,
    }
}

fn start<P: GossipProtocol>(protocol: &mut P, now: Time, out: &mut Out<Peer>)
where
    Peer: Parent<P>,
{
    let mut effects = Out::new();
    protocol.start(now, &mut effects);
    out.adopt(&mut effects, |_, _| panic!("an item arrived before the first message"));
}

pub(crate) fn step<P: GossipProtocol>(
    protocol: &mut P,
    now: Time,
    input: GossipInput,
    out: &mut Out<Peer>,
) -> Option<gossip::Event<Item>>
where
    Peer: Parent<P>,
{
    let input = match input {
        GossipInput::Command(command) => Input::Command(command),
        GossipInput::Message { from, message } => Input::Message { from, message },
        GossipInput::PeerDown(peer) => Input::PeerDown(peer),
        GossipInput::PeerUp(peer) => Input::PeerUp(peer),
        GossipInput::Timer(timer) => Input::Timer(timer),
    };
    let mut effects = out.lend();
    protocol.handle(now, input, &mut effects);
    let mut arrived = None;
    out.adopt(&mut effects, |event, _| arrived = Some(event));
    out.give_back(effects);
    arrived
}

/// A gossip protocol that spreads blocks and transactions.
pub(crate) trait GossipProtocol:
    Protocol<
        Message = gossip::Message<Item>,
        Timer = gossip::Timer,
        Command = gossip::Command<Item>,
        Event = gossip::Event<Item>,
        Record = gossip::Record,
    > + 'static
{
}

/// A peer runs only one of these protocols and none has records, so they can share a keyspace.
macro_rules! gossip_protocols {
    ($($protocol:ident),*) => {$(
        impl GossipProtocol for $protocol<Item> {}

        impl Parent<$protocol<Item>> for Peer {
            const KEYSPACE: u8 = 0x20;

            fn message(message: gossip::Message<Item>) -> Message {
                Message::Gossip(message)
            }

            fn timer(timer: gossip::Timer) -> Timer {
                Timer::Gossip(timer)
            }

            fn record(record: gossip::Record) -> Record {
                match record {}
            }
        }
    )*};
}

gossip_protocols!(Flood, Mesh, Plumtree, Rumour);

#[cfg(test)]
mod tests;
