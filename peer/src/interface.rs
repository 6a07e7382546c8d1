//! The messages, timers, commands, events and records of a [`Peer`](crate::Peer): those of its
//! parts, wrapped.

use alloc::boxed::Box;

use serde::{Deserialize, Serialize};
use synod_consensus::light;
use synod_consensus::{Chain, PaymentRoute};
use synod_dht::{Node, content_routing, neighbours};
use synod_ledger::Payload;
use synod_machine::Wire;

use crate::{Behaviour, Item, gossip_router, relay};

/// A message between two peers. `N` is the type of overlay nodes: a [`Node`] within a protocol, and
/// a contact with addresses on a real network.
///
/// The order of the variants is part of the wire format.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message<N = Node> {
    /// Between chain nodes.
    Replica(synod_consensus::Message),
    /// Between gossip routers.
    Gossip(synod_dht::gossip::Message<Item>),
    /// Between overlays. Boxed, because these messages are the largest and are rare.
    Discovery(Box<content_routing::Message<N>>),
    /// Between relays.
    Relay(relay::Message),
}

/// A timer of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The next attack of a Byzantine node.
    Deceit,
    /// Of content routing.
    Discovery(content_routing::Timer),
    /// Of the gossip router.
    Gossip(synod_dht::gossip::Timer),
    /// Of a light chain node.
    Light(light::Timer),
    /// Of the neighbour selection.
    Neighbours(neighbours::Timer),
    /// Of a full chain node.
    Replica(synod_consensus::Timer),
}

/// A command to a peer.
#[derive(Clone, Debug)]
pub enum Command {
    /// Sets the peer's behaviour from now on.
    Behave(Behaviour),
    /// To content routing. Ignored by a peer without overlays.
    Discovery(content_routing::Command),
    /// To the neighbour selection.
    Neighbours(neighbours::Command),
    /// To the chain node. A light node ignores commands about loading and mining blocks.
    Replica(synod_consensus::Command),
}

/// An event of a peer.
#[derive(Clone, Debug)]
pub enum Event {
    /// From content routing.
    Discovery(content_routing::Event),
    /// From the neighbour selection.
    Neighbours(neighbours::Event),
    /// From the chain node.
    Replica(synod_consensus::Event),
}

/// A record of a peer. The order of the variants is part of the disk format.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// Of the neighbour selection.
    Neighbours(synod_dht::Contact),
    /// Of the chain node.
    Replica(synod_consensus::Record),
    /// Of content routing.
    Discovery(content_routing::Record),
}

impl<N> Message<N> {
    /// The block or transaction, if this message gossips one.
    pub const fn item(&self) -> Option<&Item> {
        use synod_dht::gossip::Message::{Cast, Push};
        if let Self::Gossip(Cast { item, .. } | Push(item)) = self { Some(item) } else { None }
    }

    /// Converts every overlay node in the message.
    pub fn map<M>(self, f: &mut impl FnMut(N) -> M) -> Message<M> {
        match self {
            Self::Replica(message) => Message::Replica(message),
            Self::Gossip(message) => Message::Gossip(message),
            Self::Discovery(message) => Message::Discovery(Box::new(message.map(f))),
            Self::Relay(message) => Message::Relay(message),
        }
    }
}

impl Message {
    /// All transactions, ids of transactions and certificates in the message.
    pub fn payload(&self) -> Payload {
        match self {
            Self::Gossip(message) => Payload::of(message),
            Self::Replica(message) => message.payload(),
            Self::Relay(message) => message.payload(),
            // Overlays carry content as plain bytes.
            Self::Discovery(_) => Payload::default(),
        }
    }

    /// See [`Bundling`](synod_ledger::Bundling).
    pub(crate) fn weighed_len(&self, chain: &Chain) -> usize {
        use synod_dht::gossip::Message::{IHave, IWant, Known};
        let bundling = chain.bundling();
        let are_payments_gossiped = chain.payment_route() == PaymentRoute::Gossip;
        let len = bundling.weigh(self.encoded_len(), || match self {
            // These ids do not say what they name, but nearly all items are then transactions.
            Self::Gossip(IHave(ids) | IWant(ids) | Known(ids)) if are_payments_gossiped => {
                Payload::of_ids(ids.len())
            }
            _ => self.payload() + chain.payload_in_seals(self),
        });
        let Self::Relay(message) = self else { return len };
        let short_ids = message.short_id_bytes();
        len + bundling.transactions(short_ids) - short_ids
    }
}

impl<N: Wire> Wire for Message<N> {
    // One byte for the variant.
    const BYTES_MAX: usize = {
        let replica = synod_consensus::Message::BYTES_MAX;
        let gossip = <synod_dht::gossip::Message<Item> as Wire>::BYTES_MAX;
        let content_routing = content_routing::Message::<N>::BYTES_MAX;
        assert!(
            relay::Message::BYTES_MAX <= replica,
            "a relayed block must be no longer than a proposal"
        );
        let larger = if replica > gossip { replica } else { gossip };
        1 + if larger > content_routing { larger } else { content_routing }
    };

    fn kind(&self) -> &'static str {
        match self {
            Self::Replica(message) => message.kind(),
            Self::Gossip(message) => gossip_router::kind(message),
            Self::Discovery(message) => message.kind(),
            Self::Relay(message) => message.kind(),
        }
    }

    fn encoded_len(&self) -> usize {
        1 + match self {
            Self::Replica(message) => message.encoded_len(),
            Self::Gossip(message) => message.encoded_len(),
            Self::Discovery(message) => message.encoded_len(),
            Self::Relay(message) => message.encoded_len(),
        }
    }
}

impl Wire for Record {
    // The records of the chain node are the longest. One byte is for the variant.
    const BYTES_MAX: usize = synod_consensus::Record::BYTES_MAX + 1;

    fn kind(&self) -> &'static str {
        match self {
            Self::Neighbours(contact) => contact.kind(),
            Self::Replica(record) => record.kind(),
            Self::Discovery(record) => record.kind(),
        }
    }
}
