//! The messages of added overlays, as the rest of the program carries them.
//!
//! A host on real sockets must replace each node in a message by its addresses, but cannot look
//! into a type that it does not know. So the sender takes the ids of the nodes that it knows out of
//! the encoding, and sends these nodes beside it.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::registry::Tag;
use synod_machine::{Bytes, Wire};

use super::OVERLAYS;
use crate::overlay::{Id, Node};

/// A message of an added overlay. `N` is the type that represents a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Message<N = Node> {
    pub(crate) tag: Tag,
    pub(super) sender: N,
    #[serde(with = "serde_bytes")]
    bytes: Vec<u8>,
    /// Each with the number of bytes between the last node and this one.
    nodes: Vec<(u16, N)>,
}

/// The maximum number of nodes whose addresses a message has, besides the sender's. Further ids
/// reach only those who know them.
pub const NODES_MAX: usize = crate::chord::FINGERS_SENT_MAX - 1;
/// The longest encoding of an overlay's own message.
pub(super) const ENCODING_MAX: usize = u16::MAX as usize;
/// An id is encoded as its length and its bytes.
const ID_BYTES: usize = 32;

impl<N> Message<N> {
    /// The overlay that the message is for, if the program has added it.
    pub fn overlay(&self) -> Option<&'static super::OverlayType> {
        super::all().find(|it| synod_machine::registry::tag_of(it.about().name) == self.tag)
    }
}

impl Message {
    pub(super) fn pack(
        tag: Tag,
        sender: Node,
        encoding: &[u8],
        known: impl Fn(Id) -> Option<Node>,
    ) -> Self {
        assert!(
            encoding.len() <= ENCODING_MAX,
            "a message of an overlay must not be longer than {ENCODING_MAX} bytes"
        );
        let mut bytes = Vec::new();
        let mut nodes = Vec::new();
        let mut rest = encoding;
        let mut gap = 0;
        while let Some((&byte, after)) = rest.split_first() {
            bytes.push(byte);
            rest = after;
            gap += 1;
            if usize::from(byte) == ID_BYTES
                && nodes.len() < NODES_MAX
                && let Some((id, after)) = rest.split_first_chunk::<ID_BYTES>()
                && let Some(node) = known(Bytes(*id).into())
            {
                nodes.push((gap, node));
                rest = after;
                gap = 0;
            }
        }
        Self { tag, sender, bytes, nodes }
    }

    /// The encoding, unless the nodes do not fit into it.
    pub(super) fn unpack(&self) -> Option<Vec<u8>> {
        let mut encoding = Vec::new();
        let mut rest = &self.bytes[..];
        for (gap, node) in &self.nodes {
            let (before, after) = rest.split_at_checked(usize::from(*gap))?;
            encoding.extend(before.iter().chain(&Bytes::from(node.id).0));
            rest = after;
        }
        encoding.extend(rest);
        (self.nodes.len() <= NODES_MAX && encoding.len() <= ENCODING_MAX).then_some(encoding)
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = Node> + '_ {
        self.nodes.iter().map(|(_, node)| *node).chain([self.sender])
    }
}

impl<N> Message<N> {
    /// Replaces each node of the message by the result of `f`.
    pub fn map<M>(self, f: &mut impl FnMut(N) -> M) -> Message<M> {
        let Self { tag, sender, bytes, nodes } = self;
        Message {
            tag,
            sender: f(sender),
            bytes,
            nodes: nodes.into_iter().map(|(gap, node)| (gap, f(node))).collect(),
        }
    }
}

impl<N: Wire> Wire for Message<N> {
    // The tag and two lengths take 6 bytes, and a gap 3.
    const BYTES_MAX: usize = 6 + ENCODING_MAX + (1 + NODES_MAX) * (3 + N::BYTES_MAX);

    fn kind(&self) -> &'static str {
        let kinds = OVERLAYS.tagged(self.tag).map_or(&[][..], |overlay| overlay.kinds);
        self.bytes.first().and_then(|first| kinds.get(usize::from(*first))).unwrap_or(&"overlay")
    }
}
