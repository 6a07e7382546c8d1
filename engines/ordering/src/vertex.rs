//! The signed blocks of a protocol, and references to them.

mod erased;
mod parent_index;

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::ops::{Deref, Range};

use once_cell::race::OnceBox;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use synod_consensus::engine::{
    Bytes, Context, Reject, Signature, Time, ValidatorId, ValidatorSet, Verified, digest,
};

pub(crate) use self::erased::{AnyVertex, SharedVertex};
use self::parent_index::ParentIndex;
pub(crate) use self::parent_index::{GROUPS, NEAR_DISTANCES};
use crate::Shape;
use crate::batches::BatchId;

/// No round is so high that sums of rounds overflow.
const ROUND_MAX: u64 = 1 << 60;

/// Names a vertex. References are ordered by round first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Ref {
    /// Its round.
    pub round: u64,
    /// Who has signed it.
    pub author: ValidatorId,
    /// The hash of its content.
    pub id: Bytes<32>,
}

impl Ref {
    /// Stands for the root of a chain, in round 0. It is committed from the start.
    pub const GENESIS: Self = Self::first_of(0);

    /// All references of a round and author.
    pub(crate) fn all_of(round: u64, author: ValidatorId) -> Range<Self> {
        let first_of = |author| Self { author: ValidatorId(author), ..Self::first_of(round) };
        first_of(author.0)..first_of(author.0.saturating_add(1))
    }

    /// The least of all references of a round.
    pub(crate) const fn first_of(round: u64) -> Self {
        Self { round, author: ValidatorId(0), id: Bytes([0; 32]) }
    }
}

impl Default for Ref {
    fn default() -> Self {
        Self::GENESIS
    }
}

impl fmt::Debug for Ref {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [first, second, ..] = self.id.0;
        write!(f, "r{}/v{}/{first:02x}{second:02x}", self.round, self.author.0)
    }
}

/// A block of a protocol, signed by its author. A clone only increments a reference count.
#[derive(Clone)]
pub struct Vertex<D = ()>(Arc<Signed<D>>);

struct Signed<D> {
    content: Content<D>,
    signature: Signature,
    id: Bytes<32>,
    parent_index: ParentIndex,
    /// Simulated receivers share a vertex, so only the first checks it and encodes it for its disk.
    verified: Verified,
    encoding: OnceBox<Vec<u8>>,
}

/// What the author of a [`Vertex`] signs.
#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Content<D> {
    /// Its round, from 1.
    pub round: u64,
    /// Its author.
    pub author: ValidatorId,
    /// Its parents, in the order of their authors.
    pub parents: Vec<Ref>,
    /// The protocol's own [data](crate::Ordering::Data).
    pub data: D,
    pub(crate) batches: Vec<BatchId>,
    pub(crate) time: Time,
}

impl<D> Vertex<D> {
    /// The reference to it.
    pub fn reference(&self) -> Ref {
        Ref { round: self.round, author: self.author, id: self.0.id }
    }

    /// Its parent in a chain.
    pub fn parent(&self) -> Ref {
        self.parents.first().copied().unwrap_or_default()
    }

    /// Its parent of this round and author, if it has one.
    pub fn parent_at(&self, round: u64, author: ValidatorId) -> Option<Ref> {
        let parent = self.0.parent_index.find(&self.parents, author);
        parent.filter(|parent| parent.round == round).copied()
    }

    /// The authors of its strong parents: those of the round just before its own.
    #[doc(hidden)]
    pub fn strong_authors(&self) -> ValidatorSet {
        self.0.parent_index.strong_authors()
    }
}

impl<D: Serialize> Vertex<D> {
    pub(crate) fn sign(content: Content<D>, cx: &mut Context<'_>) -> Self {
        let id = digest("vertex", &content);
        let signature = cx.sign(&signed_digest(id, cx));
        Self::new(content, signature, id)
    }

    fn new(content: Content<D>, signature: Signature, id: Bytes<32>) -> Self {
        Self(Arc::new(Signed {
            parent_index: ParentIndex::new(content.round, &content.parents),
            content,
            signature,
            id,
            verified: Verified::default(),
            encoding: OnceBox::new(),
        }))
    }

    /// Checks what all protocols require.
    pub(crate) fn check(
        &self,
        shape: Shape,
        validators: usize,
        batches_max: usize,
        cx: &mut Context<'_>,
    ) -> Result<(), Reject> {
        cx.verify_once(&self.0.verified, (), |cx| {
            self.check_form(shape, validators, batches_max)?;
            let digest = signed_digest(self.0.id, cx);
            let is_signed = cx.verify(self.author, &digest, &self.0.signature);
            if is_signed { Ok(()) } else { Err(Reject::VoteSignature) }
        })
    }

    fn check_form(
        &self,
        shape: Shape,
        validators: usize,
        batches_max: usize,
    ) -> Result<(), Reject> {
        let is_possible = |it: &Ref| it.round < self.round && usize::from(it.author.0) < validators;
        let has_form = (1..=ROUND_MAX).contains(&self.round)
            && self.batches.len() <= batches_max
            && (shape == Shape::Dag || self.parents.len() == 1)
            && self.parents.is_sorted_by(|one, other| one.author < other.author)
            && self.parents.iter().all(is_possible);
        if has_form { Ok(()) } else { Err(Reject::VoteProposal) }
    }
}

#[cfg(test)]
impl Vertex<u8> {
    /// Twins differ in their `data`.
    pub(crate) fn unsigned(round: u64, author: u8, parents: Vec<Ref>, data: u8) -> Self {
        let author = ValidatorId(author);
        let content =
            Content { round, author, parents, data, batches: Vec::new(), time: Time::ZERO };
        let id = digest("vertex", &content);
        Self::new(content, Signature::NONE, id)
    }
}

fn signed_digest(id: Bytes<32>, cx: &Context<'_>) -> Bytes<32> {
    digest("signed vertex", &(cx.tip().header().chain, id))
}

impl<D> Deref for Vertex<D> {
    type Target = Content<D>;

    fn deref(&self) -> &Content<D> {
        &self.0.content
    }
}

impl<D> fmt::Debug for Vertex<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:?} with {} batches on {:?}",
            self.reference(),
            self.batches.len(),
            self.parents
        )
    }
}

impl<D: Serialize> Serialize for Vertex<D> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.0.content, &self.0.signature).serialize(serializer)
    }
}

impl<'de, D: Serialize + Deserialize<'de>> Deserialize<'de> for Vertex<D> {
    fn deserialize<T: Deserializer<'de>>(deserializer: T) -> Result<Self, T::Error> {
        let (content, signature) = <(Content<D>, Signature)>::deserialize(deserializer)?;
        let id = digest("vertex", &content);
        Ok(Self::new(content, signature, id))
    }
}
