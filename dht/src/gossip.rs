//! The types that all gossip protocols share: items, commands, events, timers and messages.
//!
//! Three protocols disseminate items: [`Mesh`](crate::Mesh), [`Flood`](crate::Flood) and [`Rumour`](crate::Rumour).
//! They share these types so that a host can choose one of them at run time. A protocol hands each new item to the host
//! and forwards it only if the host accepts it, as in gossipsub v1.1 (libp2p/specs,
//! `pubsub/gossipsub/gossipsub-v1.1.md`, "Extended Validators"): invalid items do not spread.

mod neighbour_list;
mod seen_cache;
mod ticks;
mod validation;

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, PeerId, Rng, Wire};

pub(crate) use self::neighbour_list::NeighbourList;
pub use self::seen_cache::{SEEN_MAX, SEEN_TIME_MIN};
pub(crate) use self::seen_cache::{SeenCache, SeenTag};
pub(crate) use self::ticks::TickSchedule;
pub(crate) use self::validation::{ACCEPTED, ValidationQueue};
pub use crate::compat::gossip::*;

/// The id of an item: the hash of its whole content.
pub type ItemId = Bytes<32>;

/// A value that gossip can carry.
pub trait GossipItem: Wire {
    /// Returns the hash of the content. It is needed for each duplicate that arrives, so implementors should store it.
    fn fingerprint(&self) -> ItemId;
}

/// A command from the host.
#[derive(Clone, Debug, PartialEq)]
pub enum Command<T> {
    /// Spread this local item. Ignored if the item was published or accepted before.
    Publish(T),
    /// The answer to [`Event::Arrived`]. Ignored if the item is not waiting for a verdict.
    Verdict {
        /// The id from the event.
        id: ItemId,
        /// Whether to forward the item.
        verdict: GossipVerdict,
    },
}

/// An event for the host.
#[derive(Clone, Debug, PartialEq)]
pub enum Event<T> {
    /// A new item arrived. The host answers with [`Command::Verdict`].
    Arrived {
        /// The item's id, to be returned with the verdict.
        id: ItemId,
        /// The neighbour that sent the item.
        from: PeerId,
        /// The item.
        item: T,
    },
}

/// The host's decision on an item that arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GossipVerdict {
    /// Valid: forward it.
    Accept,
    /// Do not forward it. The sender did nothing wrong.
    Ignore,
    /// Invalid: do not forward it. The host penalises the sender itself, because it knows the reason.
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
    /// The peer. The default type, a handle, is meaningful to other peers only in the simulator, where all peers use
    /// the same handles.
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
    /// Mesh: the sender has added the receiver to its mesh, and asks it to do the same.
    Graft,
    /// Mesh, rumour: the sender has these items.
    IHave(Vec<ItemId>),
    /// Mesh, rumour: a request for these items.
    IWant(Vec<ItemId>),
    /// Rumour: the sender already had these items (feedback; Demers et al. 1987, section 1.4).
    Known(Vec<ItemId>),
    /// Mesh: the sender has removed the receiver from its mesh.
    Prune,
    /// Rumour: a request for the receiver's hot rumours.
    Pull,
    /// All protocols: an item.
    Push(T),
    /// Rumour: part of the sender's view, in exchange for part of the receiver's.
    Shuffle(Vec<Descriptor>),
    /// Rumour: the answer to `Shuffle`.
    Shuffled(Vec<Descriptor>),
}

/// The maximum number of ids in one list. gossipsub v1.1 allows 5,000 per heartbeat and peer (`max_ihave_length`).
pub const IDS_MAX: usize = 5_000;
/// The maximum number of descriptors in one list.
pub const DESCRIPTORS_MAX: usize = 64;
/// The maximum number of neighbours that a protocol gossips with. Further connections are ignored.
pub const NEIGHBOURS_MAX: usize = 4_096;

const ID_BYTES: usize = 1 + 32; // The length of the hash, and the hash.
const DESCRIPTOR_BYTES_MAX: usize = 5 + 3; // The longest encodings of a `u32` and a `u16`.
const LIST_BYTES_MAX: usize = 3 + IDS_MAX * ID_BYTES; // The number of ids, and the ids.

const _: () = assert!(DESCRIPTORS_MAX * DESCRIPTOR_BYTES_MAX < LIST_BYTES_MAX, "an id list must be the longest list");

impl<T: Wire> Wire for Message<T> {
    // One byte for the variant.
    const BYTES_MAX: usize = 1 + if T::BYTES_MAX > LIST_BYTES_MAX { T::BYTES_MAX } else { LIST_BYTES_MAX };

    fn kind(&self) -> &'static str {
        match self {
            Self::Graft => "graft",
            Self::IHave(_) => "ihave",
            Self::IWant(_) => "iwant",
            Self::Known(_) => "known",
            Self::Prune => "prune",
            Self::Pull => "pull",
            Self::Push(_) => "push",
            Self::Shuffle(_) => "shuffle",
            Self::Shuffled(_) => "shuffled",
        }
    }

    fn encoded_len(&self) -> usize {
        1 + match self {
            Self::Graft | Self::Prune | Self::Pull => 0,
            Self::IHave(ids) | Self::IWant(ids) | Self::Known(ids) => {
                varint_len(ids.len() as u64) + ids.len() * ID_BYTES
            }
            Self::Push(item) => item.encoded_len(),
            Self::Shuffle(descriptors) | Self::Shuffled(descriptors) => {
                let len = |descriptor: &Descriptor| {
                    varint_len(u64::from(descriptor.peer)) + varint_len(u64::from(descriptor.age))
                };
                varint_len(descriptors.len() as u64) + descriptors.iter().map(len).sum::<usize>()
            }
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

/// Returns the length of an unsigned number in bincode's variable-length encoding, in bytes.
pub(crate) const fn varint_len(number: u64) -> usize {
    // Branchless, because numbers of mixed lengths would cause branch mispredictions.
    1 + 2 * (number >= 251) as usize + 2 * (number >= 0x1_0000) as usize + 4 * (number >= 0x1_0000_0000) as usize
}

/// Returns the length of a list's encoding, in bytes.
pub(crate) fn list_len<T: Wire>(values: &[T]) -> usize {
    varint_len(values.len() as u64) + values.iter().map(T::encoded_len).sum::<usize>()
}

/// Moves `count` random elements to the front of a slice, in random order: a partial Fisher-Yates shuffle.
pub(crate) fn shuffle_front<T>(rng: &mut Rng, items: &mut [T], count: usize) {
    for chosen in 0..count.min(items.len()) {
        let other = chosen + rng.below((items.len() - chosen) as u64) as usize;
        items.swap(chosen, other);
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use synod_machine::wire;

    use super::*;
    use crate::testing::Note;

    fn every_message() -> [(Message<Note>, Vec<u8>); 9] {
        let id = Bytes([7; 32]);
        let listed = |tag: u8| {
            let mut bytes = vec![tag, 1, 32];
            bytes.extend([7; 32]);
            bytes
        };
        let descriptors = vec![Descriptor { peer: 300, age: 2 }];
        [
            (Message::Graft, vec![0]),
            (Message::IHave(vec![id]), listed(1)),
            (Message::IWant(vec![id]), listed(2)),
            (Message::Known(vec![id]), listed(3)),
            (Message::Prune, vec![4]),
            (Message::Pull, vec![5]),
            (Message::Push(Note(9)), vec![6, 9]),
            (Message::Shuffle(descriptors.clone()), vec![7, 1, 251, 44, 1, 2]),
            (Message::Shuffled(descriptors), vec![8, 1, 251, 44, 1, 2]),
        ]
    }

    #[test]
    fn messages_have_fixed_encodings_and_report_their_lengths() {
        for (message, bytes) in every_message() {
            assert_eq!(wire::encode(&message), bytes, "{message:?}");
            assert_eq!(message.encoded_len(), bytes.len(), "{message:?}");
            assert_eq!(wire::decode(&bytes), Ok(message));
        }
        assert!(wire::decode::<Message<Note>>(&[9]).is_err());
    }

    #[test]
    fn the_encoded_length_of_a_long_list_is_exact() {
        for count in [0, 1, 250, 251, 5_000] {
            let message: Message<Note> = Message::IHave(vec![Bytes::ZERO; count]);
            assert_eq!(message.encoded_len(), wire::encode(&message).len(), "{count} ids");
        }
        let full: Message<Note> = Message::IHave(vec![Bytes::ZERO; IDS_MAX]);
        assert_eq!(full.encoded_len(), Message::<Note>::BYTES_MAX, "the longest list must have the maximum length");
        for number in [0, 250, 251, 65_535, 65_536, u64::from(u32::MAX), u64::from(u32::MAX) + 1, u64::MAX] {
            assert_eq!(varint_len(number), wire::encode(&number).len(), "{number}");
        }
    }

    #[test]
    fn every_message_has_its_own_kind() {
        let kinds = every_message().map(|(message, _)| message.kind());
        assert_eq!(kinds, ["graft", "ihave", "iwant", "known", "prune", "pull", "push", "shuffle", "shuffled"]);
    }
}
