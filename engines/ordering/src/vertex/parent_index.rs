//! Finds the parents of a vertex by their authors, without a search.

use alloc::vec::Vec;
use core::ops::Range;

use synod_consensus::engine::{Bytes, ValidatorSet, digest};

use crate::{Ref, ValidatorId};

/// By how many rounds nearly all parents are older than their vertex. A validator goes on with the
/// vertices of a quorum, and refers to the rest a round later.
pub(crate) const NEAR_DISTANCES: [u64; 2] = [1, 2];

/// Some authors for each of the [`NEAR_DISTANCES`].
pub(crate) type NearAuthors = [ValidatorSet; NEAR_DISTANCES.len()];

/// An index into a list of parents, which its methods take as `parents`.
pub(crate) struct ParentIndex {
    authors: ValidatorSet,
    /// The authors of the parents at each of the [`NEAR_DISTANCES`].
    near_authors: NearAuthors,
    /// For each author of a parent, its place in the list.
    places: [u8; AUTHORS_MAX],
    groups: Vec<ParentGroup>,
}

/// The parents by some neighbouring authors. The vertices of a round have mostly the same ones, so
/// the hash tells quickly that a group was looked up before.
pub(crate) struct ParentGroup {
    /// Which of the [`GROUPS`] it is.
    pub(crate) number: usize,
    /// Its places in the list.
    pub(crate) places: Range<usize>,
    pub(crate) hash: Bytes<32>,
}

/// The number of groups into which the authors are divided.
pub(crate) const GROUPS: usize = 16;

/// Every id has a place, whether a validator has it or not.
const AUTHORS_MAX: usize = 1 << u8::BITS;

impl ParentIndex {
    /// Indexes the parents of a vertex of this round, whose form is not checked yet.
    pub(super) fn new(round: u64, parents: &[Ref]) -> Self {
        let near_authors = NEAR_DISTANCES.map(|distance| {
            let near = parents.iter().filter(|it| Some(it.round) == round.checked_sub(distance));
            near.map(|parent| parent.author).collect()
        });
        let mut places = [0; AUTHORS_MAX];
        for (index, parent) in (0..=u8::MAX).zip(parents) {
            places[usize::from(parent.author.0)] = index;
        }
        let number_of = |parent: &Ref| usize::from(parent.author.0) * GROUPS / AUTHORS_MAX;
        let mut groups: Vec<ParentGroup> = Vec::new();
        for group in parents.chunk_by(|one, next| number_of(one) == number_of(next)) {
            let start = groups.last().map_or(0, |last| last.places.end);
            groups.push(ParentGroup {
                number: number_of(&group[0]),
                places: start..start + group.len(),
                hash: digest("parents", &group),
            });
        }
        let authors = parents.iter().map(|parent| parent.author).collect();
        Self { authors, near_authors, places, groups }
    }

    pub(crate) fn groups(&self) -> &[ParentGroup] {
        &self.groups
    }

    pub(super) const fn strong_authors(&self) -> ValidatorSet {
        self.near_authors[0]
    }

    #[inline]
    pub(super) fn find<'a>(&self, parents: &'a [Ref], author: ValidatorId) -> Option<&'a Ref> {
        let place = self.places[usize::from(author.0)];
        parents.get(usize::from(place)).filter(|parent| parent.author == author)
    }

    /// The parents, without the near ones of these authors.
    pub(super) fn except<'a>(
        &self,
        parents: &'a [Ref],
        [strong, weak]: NearAuthors,
    ) -> impl Iterator<Item = &'a Ref> {
        let skipped = self.near_authors[0].common(strong).union(self.near_authors[1].common(weak));
        self.authors.without(skipped).iter().filter_map(move |author| self.find(parents, author))
    }
}
