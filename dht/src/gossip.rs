//! The types that all gossip protocols share: items, commands, events, timers and messages.
//!
//! [`Mesh`](crate::Mesh), [`Flood`](crate::Flood), [`Rumour`](crate::Rumour),
//! [`Plumtree`](crate::Plumtree) and [`Broadcast`](crate::broadcast::Broadcast) disseminate items.
//! They share these types so that a host can choose one of them at run
//! time. A protocol hands each new item to the host and forwards it only if the host accepts it, as
//! in gossipsub v1.1 (libp2p/specs, `pubsub/gossipsub/gossipsub-v1.1.md`, "Extended Validators"):
//! invalid items do not spread.

mod message_cache;
mod neighbour_list;
mod seen_cache;
mod ticks;
mod validation;

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, PeerId, Rng, Wire, wire};

pub(crate) use self::message_cache::{CacheAnswer, MessageCache};
pub(crate) use self::neighbour_list::NeighbourList;
pub use self::seen_cache::{SEEN_MAX, SEEN_TIME_MIN};
pub(crate) use self::seen_cache::{SeenCache, SeenTag};
pub(crate) use self::ticks::TickSchedule;
pub(crate) use self::validation::{ACCEPTED, PENDING_MAX, ValidationQueue};
use crate::broadcast::Span;

/// The id of an item: the hash of its whole content.
pub type ItemId = Bytes<32>;

/// A value that gossip can carry.
pub trait GossipItem: Wire {
    /// Returns the hash of the content. It is needed for each duplicate that arrives, so
    /// implementors should store it.
    fn fingerprint(&self) -> ItemId;
}

/// A command from the host.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Command<T> {
    /// Spread this local item. Ignored if the item was published or accepted before.
    Publish(T),
    /// The answer to [`Event::Arrived`], with its id. Ignored if the item is not waiting for a
    /// verdict.
    Verdict { id: ItemId, verdict: GossipVerdict },
}

/// An event for the host.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Event<T> {
    /// A new item arrived from a neighbour. The host answers with [`Command::Verdict`].
    Arrived { id: ItemId, from: PeerId, item: T },
}

/// The host's decision on an item that arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GossipVerdict {
    /// Valid: forward it.
    Accept,
    /// Do not forward it. The sender did nothing wrong.
    Ignore,
    /// Invalid: do not forward it. The host penalises the sender itself, because it knows the
    /// reason.
    Reject,
}

/// The timers of the gossip protocols.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The next heartbeat of a mesh, or the next round of rumour mongering.
    Round,
    /// The next shuffle of a partial view.
    Shuffle,
}

/// A peer in a partial view, as it is sent to others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Descriptor<P = u32> {
    /// The peer. The default type, a handle, is meaningful to other peers only in the simulator,
    /// where all peers use the same handles.
    pub peer: P,
    /// The number of shuffles since `peer` created this descriptor.
    pub age: u16,
}

impl<P> Descriptor<P> {
    pub(crate) fn map<Q>(self, f: &mut impl FnMut(P) -> Q) -> Descriptor<Q> {
        Descriptor { peer: f(self.peer), age: self.age }
    }
}

/// A gossip message. Each protocol uses some of the variants and rejects the others.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message<T> {
    /// Mesh, Plumtree: the sender pushes items to the receiver from now on, and asks it to do the
    /// same.
    Graft,
    /// Mesh, Plumtree, rumour: the sender has these items.
    IHave(Vec<ItemId>),
    /// Mesh, Plumtree, rumour: a request for these items.
    IWant(Vec<ItemId>),
    /// Rumour: the sender already had these items (feedback; Demers et al. 1987, section 1.4).
    Known(Vec<ItemId>),
    /// Mesh, Plumtree: the sender no longer pushes items to the receiver, and wants none.
    Prune,
    /// Rumour: a request for the receiver's hot rumours.
    Pull,
    /// All but a broadcast: an item.
    Push(T),
    /// Rumour: part of the sender's view, in exchange for part of the receiver's.
    Shuffle(Vec<Descriptor>),
    /// Rumour: the answer to `Shuffle`.
    Shuffled(Vec<Descriptor>),
    /// Broadcast: an item, which the receiver must pass on.
    Cast {
        /// The item.
        item: T,
        /// The nodes for which the receiver is responsible.
        span: Span,
        /// Whether the sender could not validate the item, and so is not to blame for it.
        is_unchecked: bool,
    },
    /// Mesh: the sender takes its `Graft` back. The link stays in the mesh if the receiver has
    /// grafted it too.
    Withdraw,
}

/// The maximum number of ids in one list. gossipsub v1.1 allows 5,000 per heartbeat and peer
/// (`max_ihave_length`).
pub const IDS_MAX: usize = 5_000;
/// The maximum number of descriptors in one list.
pub const DESCRIPTORS_MAX: usize = 64;
/// The maximum number of neighbours that a protocol gossips with. Further connections are ignored.
pub const NEIGHBOURS_MAX: usize = 4_096;

const ID_BYTES: usize = 1 + 32; // The length of the hash, and the hash.
const CAST_BYTES: usize = 1 + ID_BYTES + 1; // The longest span, and a flag.
const DESCRIPTOR_BYTES_MAX: usize = 5 + 3; // The longest encodings of a `u32` and a `u16`.
const LIST_BYTES_MAX: usize = 3 + IDS_MAX * ID_BYTES; // The number of ids, and the ids.

const _: () = assert!(
    DESCRIPTORS_MAX * DESCRIPTOR_BYTES_MAX < LIST_BYTES_MAX,
    "an id list must be the longest list"
);

impl<T: Wire> Wire for Message<T> {
    // One byte for the variant.
    const BYTES_MAX: usize = 1 + crate::search::larger(T::BYTES_MAX + CAST_BYTES, LIST_BYTES_MAX);

    fn kind(&self) -> &'static str {
        match self {
            Self::Cast { .. } => "cast",
            Self::Graft => "graft",
            Self::IHave(_) => "ihave",
            Self::IWant(_) => "iwant",
            Self::Known(_) => "known",
            Self::Prune => "prune",
            Self::Pull => "pull",
            Self::Push(_) => "push",
            Self::Shuffle(_) => "shuffle",
            Self::Shuffled(_) => "shuffled",
            Self::Withdraw => "withdraw",
        }
    }

    fn encoded_len(&self) -> usize {
        // An item may know its length.
        if let Self::Push(item) = self {
            1 + item.encoded_len()
        } else if let Self::Cast { item, span, .. } = self {
            1 + item.encoded_len() + wire::encoded_len(span) + 1
        } else {
            wire::encoded_len(self)
        }
    }
}

/// Gossip protocols store no records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {}

impl Wire for Record {
    const BYTES_MAX: usize = 0;

    fn kind(&self) -> &'static str {
        match *self {}
    }
}

/// Moves `count` random elements to the front of a slice, in random order: a partial Fisher-Yates
/// shuffle.
pub(crate) fn shuffle_front<T>(rng: &mut Rng, items: &mut [T], count: usize) {
    for chosen in 0..count.min(items.len()) {
        let other = chosen + rng.below((items.len() - chosen) as u64) as usize;
        items.swap(chosen, other);
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::testing::{Note, assert_encodings, hash_bytes};

    #[test]
    fn messages_have_fixed_encodings_and_kinds() {
        let ids = vec![Bytes([7; 32])];
        let descriptors = vec![Descriptor { peer: 300, age: 2 }];
        let listed = |tag: u8| [vec![tag, 1], hash_bytes(7)].concat();
        let cast = |span| Message::Cast { item: Note(9), span, is_unchecked: true };
        assert_encodings([
            (Message::Graft, "graft", vec![0]),
            (Message::IHave(ids.clone()), "ihave", listed(1)),
            (Message::IWant(ids.clone()), "iwant", listed(2)),
            (Message::Known(ids), "known", listed(3)),
            (Message::Prune, "prune", vec![4]),
            (Message::Pull, "pull", vec![5]),
            (Message::Push(Note(9)), "push", vec![6, 9]),
            (Message::Shuffle(descriptors.clone()), "shuffle", vec![7, 1, 251, 44, 1, 2]),
            (Message::Shuffled(descriptors), "shuffled", vec![8, 1, 251, 44, 1, 2]),
            (cast(Span::Subtree(3)), "cast", vec![9, 9, 1, 3, 1]),
            (
                cast(Span::Before(Bytes([7; 32]).into())),
                "cast",
                [vec![9, 9, 0], hash_bytes(7), vec![1]].concat(),
            ),
            (Message::Withdraw, "withdraw", vec![10]),
        ]);
        assert!(wire::decode::<Message<Note>>(&[11]).is_err());
        let longest: Message<Note> = Message::IHave(vec![Bytes::ZERO; IDS_MAX]);
        assert_eq!(longest.encoded_len(), Message::<Note>::BYTES_MAX);
    }
}
