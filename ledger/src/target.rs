//! Proof-of-work targets in Bitcoin's compact form. A block's id, read as a number, must not exceed
//! the block's target.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::U256;

/// A 256-bit target in 32 bits, as in Bitcoin's `nBits`: one byte of exponent and three bytes of
/// signed mantissa. The target is mantissa × 256^(exponent − 3).
///
/// Some values have the same target, and some have none. Only one value for each target
/// [is canonical](CompactTarget::is_canonical).
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct CompactTarget(pub u32);

impl CompactTarget {
    /// The target that half of all hashes meet. It is also the highest target of Bitcoin's regtest
    /// network.
    pub const MAX: Self = Self(0x207f_ffff);

    /// Returns the target, or `None` if it would be zero, negative or longer than 256 bits.
    pub fn to_target(self) -> Option<U256> {
        let exponent = self.0 >> 24;
        let mantissa = self.0 & 0x007f_ffff;
        if self.0 & SIGN != 0 {
            return None;
        }
        let target = if exponent <= 3 {
            U256::from(mantissa >> (8 * (3 - exponent)))
        } else {
            let shift = 8 * (exponent as usize - 3);
            U256::from(mantissa).checked_shl(shift)?
        };
        if target.is_zero() { None } else { Some(target) }
    }

    /// Converts a target to its compact form. Rounds down to the precision of the mantissa.
    pub fn from_target(target: U256) -> Self {
        let mut exponent = target.byte_len() as u32;
        let mut mantissa = if exponent <= 3 {
            target.to::<u32>() << (8 * (3 - exponent))
        } else {
            (target >> (8 * (exponent as usize - 3))).to::<u32>()
        };
        if mantissa & SIGN != 0 {
            mantissa >>= 8;
            exponent += 1;
        }
        Self(exponent << 24 | mantissa)
    }

    /// Returns whether this is the canonical compact form of a target.
    pub fn is_canonical(self) -> bool {
        self.to_target().is_some_and(|target| Self::from_target(target) == self)
    }
}

impl fmt::Display for CompactTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#010x}", self.0)
    }
}

/// The sign bit of the mantissa.
const SIGN: u32 = 0x0080_0000;

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn compact_values_have_the_same_targets_as_in_bitcoin() {
        let target = |compact| CompactTarget(compact).to_target();
        // The target of Bitcoin's first block.
        assert_eq!(target(0x1d00_ffff), Some(U256::from(0xffff) << 208));
        assert_eq!(target(0x1b04_04cb), Some(U256::from(0x0404cb) << 192));
        assert_eq!(target(0x0300_0001), Some(U256::from(1)));
        assert_eq!(target(0x0100_3456), None, "a mantissa shifted to zero must have no target");
        assert_eq!(target(0x0112_3456), Some(U256::from(0x12)));
        assert_eq!(target(0x0212_3456), Some(U256::from(0x1234)));
        assert_eq!(target(0), None);
        assert_eq!(target(0x0492_3456), None, "a negative mantissa must have no target");
        assert_eq!(target(0xff12_3456), None, "a target must fit into 256 bits");
        assert_eq!(target(0x2100_ffff), Some(U256::from(0xffff) << 240));
        assert_eq!(target(0x2101_0000), None, "2^256 must be too large");
    }

    #[test]
    fn each_target_has_one_canonical_compact_form() {
        assert!(CompactTarget(0x1d00_ffff).is_canonical());
        assert!(CompactTarget::MAX.is_canonical());
        assert!(CompactTarget(0x2100_ffff).is_canonical());
        assert_eq!(CompactTarget::from_target(U256::MAX), CompactTarget(0x2100_ffff));
        for other in [0x1e00_00ff, 0x0300_0001, 0x0212_3456, 0, 0x0492_3456, 0xff12_3456] {
            assert!(!CompactTarget(other).is_canonical(), "{other:#x}");
        }
        assert!(CompactTarget(0x0101_0000).is_canonical(), "target 1");
        assert!(
            CompactTarget(0x0200_8000).is_canonical(),
            "target 128 needs two bytes because of the sign bit"
        );
    }

    proptest! {
        #[test]
        fn the_rounding_error_of_a_compact_target_is_at_most_one_part_in_2_to_the_15(
            limbs in any::<[u64; 4]>(),
            shift in 0_usize..256,
        ) {
            let target = (U256::from_limbs(limbs) >> shift).max(U256::from(1));
            let compact = CompactTarget::from_target(target);
            let rounded =
                compact.to_target().expect("the compact form of a positive target is valid");
            prop_assert!(rounded <= target);
            prop_assert!(target - rounded <= target >> 15);
            prop_assert!(compact.is_canonical());
        }

        #[test]
        fn the_canonical_form_of_a_target_converts_back_to_it(compact in any::<u32>()) {
            let compact = CompactTarget(compact);
            if let Some(target) = compact.to_target() {
                let canonical = CompactTarget::from_target(target);
                prop_assert!(canonical.is_canonical());
                prop_assert_eq!(canonical.to_target(), Some(target));
            }
        }
    }
}
