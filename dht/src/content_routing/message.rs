//! The messages and records of content routing. Each one is a message or record of a component,
//! with a one-byte tag that names the component.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::Time;
use synod_machine::Wire;

use crate::overlay::Entry;
use crate::overlay::Node;
use crate::search::{flood, index, larger, superpeer};
use crate::{chord, content, kademlia, plugin};

/// A message of a component. `N` is the type that represents a node: [`Node`] in protocols, and a
/// contact on sockets.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message<N = Node> {
    /// A message between Chord nodes.
    Chord(chord::Message<N>),
    /// A message that exchanges content.
    Content(content::Message),
    /// A message of the flooding search.
    Flood(flood::Message<N>),
    /// A message between an index and its clients.
    Index(index::Message<N>),
    /// A message between Kademlia nodes.
    Kademlia(kademlia::Message<N>),
    /// A message between superpeers and leaves.
    Superpeer(superpeer::Message<N>),
    /// A message of an added overlay.
    Other(plugin::Message<N>),
}

impl<N> Message<N> {
    /// Replaces each node of the message by the result of `f`.
    pub fn map<M>(self, f: &mut impl FnMut(N) -> M) -> Message<M> {
        match self {
            Self::Chord(message) => Message::Chord(message.map(f)),
            Self::Content(message) => Message::Content(message),
            Self::Flood(message) => Message::Flood(message.map(f)),
            Self::Index(message) => Message::Index(message.map(f)),
            Self::Kademlia(message) => Message::Kademlia(message.map(f)),
            Self::Other(message) => Message::Other(message.map(f)),
            Self::Superpeer(message) => Message::Superpeer(message.map(f)),
        }
    }
}

impl<N: Wire> Wire for Message<N> {
    const BYTES_MAX: usize = {
        let tables = larger(chord::Message::<N>::BYTES_MAX, kademlia::Message::<N>::BYTES_MAX);
        let servers = larger(index::Message::<N>::BYTES_MAX, superpeer::Message::<N>::BYTES_MAX);
        let others = larger(plugin::Message::<N>::BYTES_MAX, flood::Message::<N>::BYTES_MAX);
        1 + larger(larger(tables, servers), larger(content::Message::BYTES_MAX, others))
    };

    fn kind(&self) -> &'static str {
        match self {
            Self::Chord(message) => message.kind(),
            Self::Content(message) => message.kind(),
            Self::Flood(message) => message.kind(),
            Self::Index(message) => message.kind(),
            Self::Kademlia(message) => message.kind(),
            Self::Other(message) => message.kind(),
            Self::Superpeer(message) => message.kind(),
        }
    }
}

/// A record on disk. Those of the DHTs are only read, and deleted when the peer starts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// Entries that Chord stored in release 157a69d.
    Chord(Vec<Entry>),
    /// A shared item, or a piece of its content.
    Content(content::Record),
    /// A value that this peer published in Kademlia in release 157a69d.
    Kademlia(u64, u8, Time, Vec<u8>),
}

impl Wire for Record {
    const BYTES_MAX: usize = 1 + content::Record::BYTES_MAX;

    fn kind(&self) -> &'static str {
        match self {
            Self::Chord(_) => "chord_entries",
            Self::Content(record) => record.kind(),
            Self::Kademlia(..) => "kad_publication",
        }
    }
}
