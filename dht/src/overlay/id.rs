//! The identifier space: 256-bit numbers, which Chord arranges on a circle and Kademlia as the
//! leaves of a binary tree.

use core::fmt;

use ruint::aliases::U256;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use sha2::{Digest, Sha256};
use synod_machine::{Bytes, Rng};

/// The position of a node or a key in the identifier space: the SHA-256 hash of a public key, a
/// content or a name, read as a big-endian number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Id(U256);

impl Id {
    /// The length of an identifier, in bits.
    pub const BITS: u32 = 256;
    /// The smallest identifier.
    pub const ZERO: Self = Self(U256::ZERO);
    /// The greatest identifier.
    pub const MAX: Self = Self(U256::MAX);

    /// Returns the SHA-256 hash of `bytes` as an identifier.
    pub fn of(bytes: &[u8]) -> Self {
        Bytes(Sha256::digest(bytes).into()).into()
    }

    /// Returns a uniformly random identifier.
    pub fn random(rng: &mut Rng) -> Self {
        Self(U256::from_limbs(core::array::from_fn(|_| rng.next_u64())))
    }

    /// Returns the identifier that lies `2^exponent` clockwise from this one, where the interval of
    /// Chord's finger `exponent + 1` starts.
    ///
    /// # Panics
    ///
    /// Panics if `exponent` is not below [`BITS`](Self::BITS).
    pub fn finger_start(self, exponent: u32) -> Self {
        assert!(exponent < Self::BITS, "`exponent` must be below 256");
        Self(self.0.wrapping_add(U256::ONE << exponent as usize))
    }

    /// Returns the clockwise distance on the circle from this identifier to `other`.
    pub fn clockwise(self, other: Self) -> Distance {
        Distance(other.0.wrapping_sub(self.0))
    }

    /// Whether this identifier lies on the circle in the half-open interval (`begin`, `end`]. If
    /// both ends are equal, the interval is the whole circle, as in Chord's (n, successor] on a
    /// ring of one node.
    pub fn in_arc(self, begin: Self, end: Self) -> bool {
        begin == end || (self != begin && begin.clockwise(self) <= begin.clockwise(end))
    }

    /// Whether this identifier lies on the circle in the open interval (`begin`, `end`). If both
    /// ends are equal, the interval is the whole circle without this point.
    pub fn is_between(self, begin: Self, end: Self) -> bool {
        self != begin && self != end && self.in_arc(begin, end)
    }

    /// Returns Kademlia's distance between this identifier and `other`: their exclusive or, as a
    /// number.
    pub fn xor(self, other: Self) -> Distance {
        Distance(self.0 ^ other.0)
    }

    /// Returns the number of leading bits that this identifier has in common with `other`.
    pub fn shared_prefix(self, other: Self) -> u32 {
        (self.0 ^ other.0).leading_zeros() as u32
    }

    /// Returns the 64 most significant bits.
    pub(crate) const fn leading_64_bits(self) -> u64 {
        self.0.as_limbs()[3]
    }

    /// Whether this identifier is closer to `target` than `other` is, by Kademlia's distance.
    #[inline]
    pub(crate) fn is_closer(self, other: Self, target: Self) -> bool {
        // The first 64 bits of honest identifiers differ, so that the full distances are rarely
        // needed.
        let distance = |id: Self| id.leading_64_bits() ^ target.leading_64_bits();
        let own = distance(self);
        let others = distance(other);
        if own == others { self.xor(target) < other.xor(target) } else { own < others }
    }

    /// Returns the bit at `index`, counted from the most significant bit.
    ///
    /// # Panics
    ///
    /// Panics if `index` is not below [`BITS`](Self::BITS).
    pub fn bit(self, index: u32) -> bool {
        assert!(index < Self::BITS, "`index` must be below 256");
        self.0.bit((Self::BITS - 1 - index) as usize)
    }

    /// Returns this identifier with the bit at `index` flipped. `index` counts from the most
    /// significant bit and is below [`BITS`](Self::BITS).
    pub fn with_flipped_bit(mut self, index: u32) -> Self {
        let bit = (Self::BITS - 1 - index) as usize;
        self.0.set_bit(bit, !self.0.bit(bit));
        self
    }
}

/// The distance between two identifiers, on Chord's circle or in Kademlia's tree. A smaller
/// distance is closer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Distance(U256);

impl Distance {
    /// The distance of an identifier to itself.
    pub const ZERO: Self = Self(U256::ZERO);

    /// Returns the bit at `index`, counted from the most significant bit.
    pub(crate) fn bit(self, index: u32) -> bool {
        Id(self.0).bit(index)
    }

    /// Returns the base-2 logarithm of the distance, rounded down, or `None` if the distance is
    /// zero. In the papers it is the index of the k-bucket (Kademlia), and one less than the number
    /// of the finger (Chord).
    pub fn log2(self) -> Option<u32> {
        (Id::BITS - 1).checked_sub(self.0.leading_zeros() as u32)
    }
}

impl From<Bytes<32>> for Id {
    fn from(bytes: Bytes<32>) -> Self {
        Self(U256::from_be_bytes(bytes.0))
    }
}

impl From<Id> for Bytes<32> {
    #[inline]
    fn from(id: Id) -> Self {
        Self(id.0.to_be_bytes())
    }
}

impl fmt::Debug for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", Bytes::from(*self))
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", Bytes::from(*self))
    }
}

impl Serialize for Id {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Bytes::from(*self).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Id {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Bytes::deserialize(deserializer).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    fn id(number: u64) -> Id {
        Id(U256::from(number))
    }

    /// The identifier `number` places anticlockwise from zero.
    fn minus(number: u64) -> Id {
        Id(U256::ZERO.wrapping_sub(U256::from(number)))
    }

    #[test]
    fn identifiers_are_big_endian_numbers() {
        let mut bytes = Bytes([0; 32]);
        bytes.0[31] = 1;
        assert_eq!(Id::from(bytes), id(1));
        bytes.0[0] = 0x80;
        let high = Id::from(bytes);
        assert_eq!(Bytes::from(high), bytes);
        assert!(high > id(u64::MAX), "identifiers must be ordered as their bytes are");
        assert_eq!((high.bit(0), high.bit(1), high.bit(255)), (true, false, true));
        assert_eq!(high.with_flipped_bit(0), id(1));
    }

    #[test]
    fn the_circle_wraps_around() {
        assert_eq!(minus(1), Id::MAX);
        assert_eq!(minus(1).finger_start(0), Id::ZERO);
        assert_eq!(minus(2).finger_start(3), id(6));
        assert_eq!(id(5).clockwise(id(5)), Distance::ZERO);
        assert_eq!(minus(3).clockwise(id(5)), id(0).clockwise(id(8)));
    }

    #[test]
    fn an_arc_includes_its_end_but_not_its_beginning() {
        // (begin, end, identifiers in the arc, identifiers outside it)
        for (begin, end, inside, outside) in [
            (id(2), id(5), vec![id(3), id(5)], vec![id(2), id(6), minus(1)]),
            (minus(2), id(5), vec![minus(1), id(0), id(5)], vec![minus(2), id(6)]),
            (id(5), id(2), vec![id(6), minus(1), id(0), id(2)], vec![id(5), id(3)]),
            (id(4), id(4), vec![id(4), id(3), id(5), minus(1)], vec![]),
        ] {
            for id in inside {
                assert!(id.in_arc(begin, end), "{id:?} must lie in ({begin:?}, {end:?}]");
                assert_eq!(id.is_between(begin, end), id != end && id != begin);
            }
            for id in outside {
                assert!(!id.in_arc(begin, end), "{id:?} must lie outside ({begin:?}, {end:?}]");
                assert!(!id.is_between(begin, end), "{id:?} must lie outside ({begin:?}, {end:?})");
            }
        }
    }

    #[test]
    fn xor_distances_are_symmetric_and_their_logarithm_is_the_index_of_the_bucket() {
        assert_eq!(id(5).xor(id(5)), Distance::ZERO);
        assert_eq!(Distance::ZERO.log2(), None);
        assert_eq!(id(5).xor(id(4)).log2(), Some(0));
        assert_eq!(id(5).xor(id(1)), id(1).xor(id(5)));
        assert_eq!(id(5).xor(id(1)).log2(), Some(2));
        assert_eq!(id(0).xor(Id::MAX).log2(), Some(255));
        assert!(id(0).xor(id(3)) < id(0).xor(id(4)));
    }
}
