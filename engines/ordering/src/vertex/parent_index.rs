//! Finds the parents of a vertex by their authors, without a search.

use crate::authors::{AUTHORS_MAX, Authors};
use crate::{Ref, ValidatorId};

/// An index into a list of parents, which its methods take as `parents`.
pub(crate) struct ParentIndex {
    authors: Authors,
    /// The authors of the [strong parents](crate::Vertex::strong_parents).
    strong_authors: Authors,
    /// For each author of a parent, its place in the list.
    places: [u8; AUTHORS_MAX],
}

impl ParentIndex {
    /// Indexes the parents of a vertex of this round, whose form is not checked yet.
    pub(super) fn new(round: u64, parents: &[Ref]) -> Self {
        let strong = parents.iter().filter(|it| Some(it.round) == round.checked_sub(1));
        let mut places = [0; AUTHORS_MAX];
        for (index, parent) in (0..=u8::MAX).zip(parents) {
            if let Some(place) = places.get_mut(usize::from(parent.author.0)) {
                *place = index;
            }
        }
        Self {
            authors: parents.iter().map(|parent| parent.author).collect(),
            strong_authors: strong.map(|parent| parent.author).collect(),
            places,
        }
    }

    #[inline]
    pub(super) fn find<'a>(&self, parents: &'a [Ref], author: ValidatorId) -> Option<&'a Ref> {
        let place = *self.places.get(usize::from(author.0))?;
        parents.get(usize::from(place)).filter(|parent| parent.author == author)
    }

    /// The parents, without the strong ones of these authors.
    pub(super) fn except<'a>(
        &self,
        parents: &'a [Ref],
        authors: Authors,
    ) -> impl Iterator<Item = &'a Ref> {
        let skipped = self.strong_authors.common(authors);
        self.authors.without(skipped).filter_map(move |author| self.find(parents, author))
    }
}
