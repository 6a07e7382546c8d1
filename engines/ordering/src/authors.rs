//! [`Authors`]: the index of a list that is sorted by authors.

use crate::ValidatorId;

/// No validator has an id from this on.
pub(crate) const AUTHORS_MAX: usize = u128::BITS as usize;

/// A set of validators, one bit for each. It leaves out ids from [`AUTHORS_MAX`] on.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Authors(u128);

impl Authors {
    /// Returns whether the author is new.
    #[inline]
    pub(crate) fn insert(&mut self, author: ValidatorId) -> bool {
        let before = self.0;
        self.0 |= bit(author);
        self.0 != before
    }

    #[inline]
    pub(crate) fn contains(self, author: ValidatorId) -> bool {
        self.0 & bit(author) != 0
    }

    /// The members, in their order.
    pub(crate) fn iter(self) -> impl Iterator<Item = ValidatorId> {
        self.without(Self::default())
    }

    /// The members that `other` lacks, in their order.
    #[inline]
    pub(crate) fn without(self, other: Self) -> impl Iterator<Item = ValidatorId> {
        let mut rest = self.0 & !other.0;
        core::iter::from_fn(move || {
            let author = (rest != 0).then(|| ValidatorId(rest.trailing_zeros() as u8))?;
            rest &= rest - 1;
            Some(author)
        })
    }

    /// The members that `other` has, too.
    #[inline]
    pub(crate) const fn common(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// The number of members with a lower id. In a sorted list that has each member once, that is
    /// the author's place.
    #[inline]
    pub(crate) fn count_before(self, author: ValidatorId) -> usize {
        (self.0 & bit(author).wrapping_sub(1)).count_ones() as usize
    }
}

impl FromIterator<ValidatorId> for Authors {
    fn from_iter<I: IntoIterator<Item = ValidatorId>>(authors: I) -> Self {
        Self(authors.into_iter().fold(0, |set, author| set | bit(author)))
    }
}

#[inline]
fn bit(author: ValidatorId) -> u128 {
    1_u128.checked_shl(author.0.into()).unwrap_or(0)
}
