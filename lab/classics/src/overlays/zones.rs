//! The geometry of CAN: a torus that is halved along each dimension in turn. A point is a number
//! whose bits say, for each halving, on which side it lies. A zone is the points that begin with
//! the same bits.

use serde::{Deserialize, Serialize};
use synod_dht::plugin::Prefix;
use synod_machine::Rng;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Zone {
    bits: u64,
    /// The number of halvings that made it.
    pub(super) depth: u8,
}

/// The length of each side of the torus.
const SIDE: u64 = 1 << 32;

impl Zone {
    pub(super) const WHOLE: Self = Self { bits: 0, depth: 0 };

    pub(super) const fn point(bits: u64) -> Self {
        Self { bits, depth: 64 }
    }

    /// The zones that contain a point, from the whole torus down.
    pub(super) fn around(point: u64) -> impl Iterator<Item = Self> {
        std::iter::successors(Some(Self::WHOLE), move |zone| {
            zone.halves()?.into_iter().find(|half| half.overlaps(Self::point(point)))
        })
    }

    pub(super) fn prefix(self) -> Prefix {
        Prefix::new(self.bits, self.depth)
    }

    pub(super) fn halves(self) -> Option<[Self; 2]> {
        let bit = 1 << 63_u8.checked_sub(self.depth)?;
        let depth = self.depth + 1;
        Some([Self { bits: self.bits & !bit, depth }, Self { bits: self.bits | bit, depth }])
    }

    /// Whether one of the two contains the other.
    pub(super) fn overlaps(self, other: Self) -> bool {
        (self.bits ^ other.bits).leading_zeros() >= self.depth.min(other.depth).into()
    }

    /// Whether the two touch along one dimension, and overlap along all others.
    pub(super) fn adjoins(self, other: Self, dimensions: u8) -> bool {
        self.gaps(other, dimensions).sum::<u64>() == 1
    }

    /// A random point just beyond one of the zone's faces.
    pub(super) fn beyond(self, dimensions: u8, rng: &mut Rng) -> u64 {
        let free = u64::MAX.checked_shr(self.depth.into()).unwrap_or(0);
        let inside = self.bits & !free | rng.next_u64() & free;
        // The bits of one coordinate. A carry passes over the others.
        let own: u64 = (rng.below(dimensions.into())..64)
            .step_by(dimensions.into())
            .map(|bit| 1 << (63 - bit))
            .sum();
        let moved = if rng.below(2) == 0 {
            (inside | free | !own).wrapping_add(1)
        } else {
            (inside & own & !free).wrapping_sub(1)
        };
        moved & own | inside & !own
    }

    /// The square of the distance.
    pub(super) fn distance(self, other: Self, dimensions: u8) -> u128 {
        self.gaps(other, dimensions).map(|gap| u128::from(gap).pow(2)).sum()
    }

    fn gaps(self, other: Self, dimensions: u8) -> impl Iterator<Item = u64> {
        (0..dimensions).map(move |dimension| {
            let (own, own_length) = self.span(dimension, dimensions);
            let (theirs, their_length) = other.span(dimension, dimensions);
            let ahead = (theirs + SIDE - own) % SIDE;
            let behind = (own + SIDE - theirs) % SIDE;
            (ahead + 1).saturating_sub(own_length).min((behind + 1).saturating_sub(their_length))
        })
    }

    /// The first coordinate and the length along one of two or more dimensions.
    fn span(self, dimension: u8, dimensions: u8) -> (u64, u64) {
        let halvings = (dimension..self.depth.min(64)).step_by(dimensions.into());
        halvings.fold((0, SIDE), |(first, length), bit| {
            (first + (self.bits >> (63 - bit) & 1) * length / 2, length / 2)
        })
    }
}
