//! Random numbers that the seed of a run determines.

use core::fmt;

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng};

/// A ChaCha8 random number generator.
///
/// Its numbers depend only on the three arguments of [`Rng::new`], and are the same in every
/// process and on every machine.
#[derive(Clone, Debug)]
pub struct Rng(ChaCha8Rng);

/// An [`Rng`] in 40 bytes instead of about 300, for protocols that draw random numbers rarely.
#[derive(Clone)]
pub struct CompactRng {
    seed: [u8; 32],
    /// The position in the stream, in words of 32 bits.
    words: u64,
}

/// Leaves out the seed, because it predicts all further numbers.
impl fmt::Debug for CompactRng {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CompactRng").finish_non_exhaustive()
    }
}

const _: () = assert!(size_of::<CompactRng>() == 40, "a compact generator must have 40 bytes");

impl CompactRng {
    /// Calls `draw` with the generator at its current position.
    ///
    /// Each call sets up the whole generator again, which is slow compared with drawing a number.
    pub fn draw<T>(&mut self, draw: impl FnOnce(&mut Rng) -> T) -> T {
        let mut stream = ChaCha8Rng::from_seed(self.seed);
        stream.set_word_pos(u128::from(self.words));
        let mut rng = Rng(stream);
        let result = draw(&mut rng);
        *self = rng.to_compact();
        result
    }
}

impl Rng {
    /// The compact form, which continues at the same position.
    pub fn to_compact(&self) -> CompactRng {
        let words =
            u64::try_from(self.0.get_word_pos()).expect("fewer than 2^64 words are ever drawn");
        CompactRng { seed: self.0.get_seed(), words }
    }

    /// The generator that `peer` uses for one purpose, `role`, in the run with this `seed`.
    ///
    /// # Panics
    ///
    /// If `role` is longer than 16 bytes.
    pub fn new(seed: u64, peer: u64, role: &str) -> Self {
        assert!(role.len() <= 16, "`role` must have at most 16 bytes");
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&seed.to_le_bytes());
        bytes[8..16].copy_from_slice(&peer.to_le_bytes());
        bytes[16..16 + role.len()].copy_from_slice(role.as_bytes());
        Self(ChaCha8Rng::from_seed(bytes))
    }

    /// A uniformly distributed 64-bit number.
    #[inline]
    pub fn next_u64(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// A uniformly distributed number in `0..bound`.
    ///
    /// # Panics
    ///
    /// If `bound` is 0.
    #[inline]
    pub fn below(&mut self, bound: u64) -> u64 {
        assert!(bound > 0, "`bound` must be above 0");
        // Lemire 2019, "Fast random integer generation in an interval": multiplication with
        // rejection, without bias.
        let threshold = bound.wrapping_neg() % bound;
        loop {
            let product = u128::from(self.next_u64()) * u128::from(bound);
            if product as u64 >= threshold {
                return (product >> 64) as u64;
            }
        }
    }

    /// A uniformly chosen element, or `None` if the slice is empty.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> Option<&'a T> {
        if items.is_empty() {
            return None;
        }
        items.get(self.below(items.len() as u64) as usize)
    }

    /// Shuffles the slice uniformly (Fisher and Yates).
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            let other = self.below(last as u64 + 1) as usize;
            items.swap(last, other);
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    #[test]
    fn equal_arguments_give_equal_numbers_and_different_arguments_do_not() {
        let draw = |seed, peer, role| Rng::new(seed, peer, role).next_u64();
        assert_eq!(draw(1, 2, "gossip"), draw(1, 2, "gossip"));
        assert_ne!(draw(1, 2, "gossip"), draw(2, 2, "gossip"));
        assert_ne!(draw(1, 2, "gossip"), draw(1, 3, "gossip"));
        assert_ne!(draw(1, 2, "gossip"), draw(1, 2, "mining"));
    }

    #[test]
    fn a_compact_generator_continues_where_the_full_one_would() {
        let mut full = Rng::new(1, 2, "compact");
        let mut compact = full.to_compact();
        // A ChaCha block has 8 numbers, and the generator's buffer has 32. Some of these counts end
        // at such a boundary.
        for count in [8, 24, 32, 1, 2, 3, 7, 40, 1, 100] {
            let expected: Vec<u64> = (0..count).map(|_| full.next_u64()).collect();
            assert_eq!(
                compact.draw(|rng| (0..count).map(|_| rng.next_u64()).collect::<Vec<u64>>()),
                expected
            );
        }
        assert_eq!(full.to_compact().draw(Rng::next_u64), full.next_u64());
    }

    #[test]
    fn below_is_uniform_over_its_range() {
        let mut rng = Rng::new(7, 0, "test");
        let mut counts = [0_u32; 5];
        for _ in 0..5_000 {
            counts[rng.below(5) as usize] += 1;
        }
        assert!(counts.iter().all(|&count| (900..1_100).contains(&count)), "{counts:?}");
    }
}
