//! Tells the messages of searches from those of maintenance, for the counters of both backends.
//!
//! In floods, at superpeers and at an index, the kind of a message says what it is for. A DHT
//! sends the same kinds for everything, and all overlays ask holders in the same way. There, a
//! request belongs to its sender's open search for the same key, and an answer to its request.
//!
//! A search that stores records only leaves copies for later searches: Kademlia caches them on the
//! search's path, and both DHTs repair replicas that lack them. These cache writes are counted
//! apart, because no search waits for them.

use synod_machine::{Bytes, Wire};

use super::{Message, search_key};
use crate::search::{flood, index, superpeer};
use crate::{Id, chord, content, kademlia};

/// What a message says about its purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It answers the receiver's request with this number.
    Answer(u32),
    /// It is a request for this key that stores nothing, with a number.
    Request(Id, u32),
    /// Only searches send its kind.
    Search,
    /// It is a request to store records under this key, with a number.
    Store(Id, u32),
    /// No search sends its kind.
    Upkeep,
}

impl Role {
    /// The role of a message.
    pub fn of<N: Wire>(message: &Message<N>) -> Self {
        let by_kind = |is_search| if is_search { Self::Search } else { Self::Upkeep };
        match message {
            Message::Chord(message) => role_in_chord(message),
            Message::Content(content::Message::Ask { request, question }) => {
                Self::Request(search_key(question), *request)
            }
            Message::Content(content::Message::Have { request, .. }) => Self::Answer(*request),
            Message::Content(_) => Self::Upkeep,
            Message::Flood(message) => {
                use flood::Message::{Shuffle, Shuffled};
                by_kind(!matches!(message, Shuffle(_) | Shuffled(_)))
            }
            Message::Index(message) => {
                use index::Message::{Answer, Ask};
                by_kind(matches!(message, Answer { .. } | Ask { .. }))
            }
            Message::Kademlia(message) => role_in_kademlia(message),
            Message::Other(message) => {
                let kinds = message.overlay().map(|overlay| overlay.about().search_messages);
                by_kind(kinds.is_some_and(|kinds| kinds.contains(&message.kind())))
            }
            Message::Superpeer(message) => {
                use superpeer::Message::{Hit, Query};
                by_kind(matches!(message, Hit { .. } | Query { .. }))
            }
        }
    }
}

/// Whether Kademlia may look up `target` to explore the region around `key`. It flips some of the
/// key's leading bits for that.
pub fn explores(target: Id, key: Id) -> bool {
    Bytes::from(target).0[16..] == Bytes::from(key).0[16..]
}

const fn role_in_chord<N>(message: &chord::Message<N>) -> Role {
    use chord::Message as M;
    match message {
        M::Fetch { number, key }
        | M::FetchAfter { number, key, .. }
        | M::Step { number, key, .. } => Role::Request(*key, *number),
        M::Store { number, key, .. } => Role::Store(*key, *number),
        M::Fetched { number, .. }
        | M::Helpless { number }
        | M::Next { number, .. }
        | M::Owner { number, .. }
        | M::Stored { number, .. } => Role::Answer(*number),
        M::Between { .. }
        | M::Hello { .. }
        | M::Leave
        | M::Offer { .. }
        | M::Ping { .. }
        | M::Pong { .. }
        | M::Same { .. }
        | M::Stabilise { .. }
        | M::Stable { .. }
        | M::Table { .. }
        | M::Tabled { .. }
        | M::Wanted { .. } => Role::Upkeep,
    }
}

const fn role_in_kademlia<N>(message: &kademlia::Message<N>) -> Role {
    use kademlia::Message as M;
    match message {
        M::FindNode { request, target: key, .. }
        | M::FindValue { request, key, .. }
        | M::FindValueAfter { request, key, .. } => Role::Request(*key, *request),
        M::Store { request, key, .. } => Role::Store(*key, *request),
        M::Nodes { request, .. } | M::Stored { request, .. } | M::Values { request, .. } => {
            Role::Answer(*request)
        }
        M::Ping { .. } | M::Pong { .. } => Role::Upkeep,
    }
}
