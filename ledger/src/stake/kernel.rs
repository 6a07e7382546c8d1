//! The kernel: the hash that decides whether a stake wins the right to produce a block in a certain
//! second.
//!
//! A stake wins if `sha256(seed ‖ address ‖ second) <= 2^256 · stake
//! / difficulty`. The hash is read as a big-endian number, and the second is the time since the
//! genesis in whole seconds, as eight bytes in little endian. The comparison is exact. The chain's
//! [`Lottery`](crate::Lottery) determines the seed.

use sha2::{Digest, Sha256};
use synod_machine::Bytes;

use crate::{Address, Amount, U256};

/// Returns the kernel of `owner` for a certain second, drawn from `seed`.
pub fn stake_draw(seed: &Bytes<32>, owner: &Address, second: u64) -> U256 {
    let mut bytes = [0; 60];
    bytes[..32].copy_from_slice(seed.as_slice());
    bytes[32..52].copy_from_slice(owner.0.as_slice());
    bytes[52..].copy_from_slice(&second.to_le_bytes());
    U256::from_be_bytes(Sha256::digest(bytes).into())
}

/// Returns the largest kernel that wins with this stake: 2^256 · stake / difficulty, rounded down,
/// at most `U256::MAX`. Returns `None` if the stake or the difficulty is zero, because then no
/// kernel wins.
pub fn stake_threshold(stake: Amount, difficulty: u64) -> Option<U256> {
    if stake == Amount::ZERO || difficulty == 0 {
        return None;
    }
    if stake.0 >= difficulty {
        return Some(U256::MAX);
    }
    let quotient: Wide = (Wide::from(stake.0) << 256) / Wide::from(difficulty);
    // The stake is less than the difficulty, so the quotient is less than 2^256.
    Some(quotient.to::<U256>())
}

/// An unsigned 320-bit number. It has room for 2^256 · stake.
type Wide = ruint::Uint<320, 5>;

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;
    use proptest::prelude::*;

    /// Returns hash · difficulty, multiplied byte by byte, in little endian.
    fn product(hash: U256, difficulty: u64) -> Vec<u8> {
        let mut digits = alloc::vec![0_u8; 40];
        for (position, byte) in hash.to_le_bytes::<32>().into_iter().enumerate() {
            let mut carry = 0_u32;
            // The zero after the eight bytes of the difficulty takes the carry.
            for (offset, factor) in difficulty.to_le_bytes().into_iter().chain([0]).enumerate() {
                let Some(digit) = digits.get_mut(position + offset) else { break };
                let sum = u32::from(*digit) + u32::from(byte) * u32::from(factor) + carry;
                *digit = sum as u8;
                carry = sum >> 8;
            }
            for digit in digits.iter_mut().skip(position + 9) {
                let sum = u32::from(*digit) + carry;
                *digit = sum as u8;
                carry = sum >> 8;
            }
        }
        digits
    }

    /// Returns whether hash · difficulty <= 2^256 · stake, without a division.
    fn wins_by_multiplication(hash: U256, stake: u64, difficulty: u64) -> bool {
        let mut right = alloc::vec![0_u8; 32];
        right.extend(stake.to_le_bytes());
        stake > 0 && product(hash, difficulty).iter().rev().le(right.iter().rev())
    }

    fn wins(hash: U256, stake: u64, difficulty: u64) -> bool {
        stake_threshold(Amount(stake), difficulty).is_some_and(|threshold| hash <= threshold)
    }

    proptest! {
        #[test]
        fn the_threshold_agrees_with_an_exact_comparison_of_products(
            hash in any::<[u8; 32]>(),
            stake in any::<u64>(),
            difficulty in 1_u64..,
            shift in 0_usize..64,
        ) {
            let hash = U256::from_be_bytes(hash);
            for stake in [stake, stake >> shift, difficulty.wrapping_sub(1), difficulty, 1] {
                prop_assert_eq!(
                    wins(hash, stake, difficulty),
                    wins_by_multiplication(hash, stake, difficulty)
                );
                let Some(threshold) = stake_threshold(Amount(stake), difficulty) else { continue };
                prop_assert!(wins_by_multiplication(threshold, stake, difficulty));
                if threshold < U256::MAX {
                    prop_assert!(
                        !wins_by_multiplication(threshold + U256::from(1), stake, difficulty)
                    );
                }
            }
        }
    }

    #[test]
    fn thresholds_for_small_and_large_stakes_are_exact() {
        assert_eq!(stake_threshold(Amount::ZERO, 1), None);
        assert_eq!(stake_threshold(Amount(1), 0), None);
        assert_eq!(
            stake_threshold(Amount(1), 1),
            Some(U256::MAX),
            "a stake equal to the difficulty must always win"
        );
        assert_eq!(stake_threshold(Amount(1), 2), Some(U256::from(1) << 255));
        assert_eq!(stake_threshold(Amount(3), 4), Some(U256::from(3) << 254));
        assert_eq!(stake_threshold(Amount(1), 3), Some(U256::MAX / U256::from(3)));
        // 2^256 / (2^64 - 1) is 2^192 + 2^128 + 2^64 + 1 and a fraction.
        let powers =
            [0, 64, 128, 192].iter().fold(U256::ZERO, |sum, &power| sum + (U256::from(1) << power));
        assert_eq!(stake_threshold(Amount(u64::MAX - 1), u64::MAX), Some(U256::MAX - powers));
    }

    #[test]
    fn a_kernel_is_the_hash_of_the_seed_the_address_and_the_second() {
        let seed = Bytes([7; 32]);
        let owner = Address(Bytes([9; 20]));
        let bytes = [[7; 32].as_slice(), &[9; 20], &[5, 1, 0, 0, 0, 0, 0, 0]].concat();
        assert_eq!(
            stake_draw(&seed, &owner, 261),
            U256::from_be_bytes(Sha256::digest(&bytes).into())
        );
    }
}
