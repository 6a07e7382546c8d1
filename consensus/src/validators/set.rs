//! A set of validators, with one bit for each.
//!
//! Sets are sent, and stored in seals. One without an id above 127 is encoded as a `u128`.
//! Any other is the byte 255, with which no number begins, and then its 32 bytes.

use core::{array, fmt, iter};

use serde::de::{self, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::ValidatorId;

/// A set of validators. Only the [wire format](synod_machine::wire) can decode it.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct ValidatorSet([u64; WORDS]);

const WORDS: usize = 4;
const BYTES: usize = 8 * WORDS;

impl ValidatorSet {
    /// Adds a validator, and returns whether it is new.
    #[inline]
    pub const fn insert(&mut self, validator: ValidatorId) -> bool {
        let (word, bit) = place(validator);
        let is_new = self.0[word] & bit == 0;
        self.0[word] |= bit;
        is_new
    }

    /// The set with this validator.
    #[inline]
    pub const fn with(mut self, validator: ValidatorId) -> Self {
        self.insert(validator);
        self
    }

    /// Whether a validator is a member.
    #[inline]
    pub const fn contains(&self, validator: ValidatorId) -> bool {
        let (word, bit) = place(validator);
        self.0[word] & bit != 0
    }

    /// The number of members.
    #[inline]
    pub fn len(&self) -> usize {
        count_ones(&self.0)
    }

    /// Whether it has no member.
    #[inline]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The number of members with a lower id. In a sorted list that has each member once, that is
    /// the validator's place.
    #[inline]
    pub fn count_before(&self, validator: ValidatorId) -> usize {
        let (word, bit) = place(validator);
        count_ones(&self.0[..word]) + (self.0[word] & (bit - 1)).count_ones() as usize
    }

    /// The members, by ascending ids.
    #[inline]
    pub fn iter(self) -> impl Iterator<Item = ValidatorId> {
        let mut word = 0;
        let mut rest = self.0[0];
        iter::from_fn(move || {
            while rest == 0 {
                rest = *self.0.get(word + 1)?;
                word += 1;
            }
            let id = 64 * word + rest.trailing_zeros() as usize;
            rest &= rest - 1;
            Some(ValidatorId(id as u8))
        })
    }

    /// The members that `other` has, too.
    #[inline]
    pub fn common(self, other: Self) -> Self {
        Self(array::from_fn(|word| self.0[word] & other.0[word]))
    }

    /// The members of either set.
    #[inline]
    pub fn union(self, other: Self) -> Self {
        Self(array::from_fn(|word| self.0[word] | other.0[word]))
    }

    /// The members that `other` lacks.
    #[inline]
    pub fn without(self, other: Self) -> Self {
        Self(array::from_fn(|word| self.0[word] & !other.0[word]))
    }
}

/// The index of a validator's word, and its bit there.
#[inline]
const fn place(validator: ValidatorId) -> (usize, u64) {
    (validator.0 as usize / 64, 1 << (validator.0 % 64))
}

#[inline]
fn count_ones(words: &[u64]) -> usize {
    words.iter().map(|word| word.count_ones() as usize).sum()
}

impl FromIterator<ValidatorId> for ValidatorSet {
    fn from_iter<I: IntoIterator<Item = ValidatorId>>(validators: I) -> Self {
        let mut set = Self::default();
        for validator in validators {
            set.insert(validator);
        }
        set
    }
}

impl fmt::Debug for ValidatorSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter().map(|validator| validator.0)).finish()
    }
}

impl Serialize for ValidatorSet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            [low, high, 0, 0] => {
                serializer.serialize_u128(u128::from(high) << 64 | u128::from(low))
            }
            words => (u8::MAX, words.map(u64::to_le_bytes)).serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for ValidatorSet {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_tuple(1 + BYTES, SetVisitor)
    }
}

/// Reads as many bytes as the first one says. The wire format then refuses all but the shortest
/// encoding.
struct SetVisitor;

/// A number up to this is its own encoding. The bytes 251 to 255 announce 2 to 32 further ones.
const SINGLE_BYTE_MAX: u8 = 250;

impl<'de> Visitor<'de> for SetVisitor {
    type Value = ValidatorSet;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a set of validators")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut bytes: A) -> Result<ValidatorSet, A::Error> {
        let mut next = || -> Result<u8, A::Error> {
            bytes.next_element()?.ok_or_else(|| de::Error::custom("the set is cut short"))
        };
        let first = next()?;
        if first <= SINGLE_BYTE_MAX {
            return Ok(ValidatorSet([first.into(), 0, 0, 0]));
        }
        let mut words = [0; WORDS];
        for index in 0..1_usize << (first - SINGLE_BYTE_MAX) {
            words[index / 8] |= u64::from(next()?) << (8 * (index % 8));
        }
        Ok(ValidatorSet(words))
    }
}
