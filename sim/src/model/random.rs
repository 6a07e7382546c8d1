//! Random numbers without state: each is a hash of the seed, a stream and a counter. What happens
//! to one message therefore does not depend on the order in which messages are processed.
//!
//! The hash is SplitMix64 (Steele, Lea and Flood 2014, "Fast splittable pseudorandom number
//! generators"). Its n-th output depends only on its seed and n.

/// A counter-based random number generator: a stream of uniform 64-bit numbers, each of which is a
/// function of its index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CounterRng(u64);

impl CounterRng {
    /// The stream with this number in the run with this seed.
    #[inline]
    pub const fn new(seed: u64, stream: u64) -> Self {
        Self(nth(mix(seed), stream))
    }

    /// The sub-stream with this number.
    #[must_use]
    pub const fn fork(self, stream: u64) -> Self {
        Self(nth(self.0, stream))
    }

    /// The random number at this index.
    #[inline]
    pub const fn get(self, counter: u64) -> u64 {
        nth(self.0, counter)
    }

    /// The random number at the index `counter` of a stream. Shorthand for
    /// `new(seed, stream).get(counter)`.
    #[inline]
    pub const fn at(seed: u64, stream: u64, counter: u64) -> u64 {
        Self::new(seed, stream).get(counter)
    }
}

/// The output `n`, counted from 0, of the SplitMix64 generator with this seed.
#[inline]
const fn nth(seed: u64, n: u64) -> u64 {
    mix(seed.wrapping_add(n.wrapping_add(1).wrapping_mul(GAMMA)))
}

/// SplitMix64's output function: variant 13 of Stafford's finalizers for MurmurHash3.
#[inline]
const fn mix(state: u64) -> u64 {
    let state = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let state = (state ^ (state >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    state ^ (state >> 31)
}

/// SplitMix64's increment: the odd number nearest to 2^64 divided by the golden ratio.
const GAMMA: u64 = 0x9e37_79b9_7f4a_7c15;

/// A probability in fixed-point form, for a fast comparison with a random number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Chance(u64);

impl Chance {
    /// Probability 0.
    pub const NEVER: Self = Self(0);

    /// Converts a probability from 0 to 1, with a precision of 2^-63.
    ///
    /// # Panics
    ///
    /// If `probability` is outside this range.
    pub fn new(probability: f64) -> Self {
        assert!(
            (0.0..=1.0).contains(&probability),
            "a probability must be from 0 to 1, not {probability}"
        );
        Self((probability * ONE as f64) as u64)
    }

    /// Whether the probability is 0, so that no random number is needed.
    #[inline]
    pub const fn is_never(self) -> bool {
        self.0 == 0
    }

    /// Whether the event happens, given a uniform random number.
    #[inline]
    pub const fn hits(self, random: u64) -> bool {
        random >> 1 < self.0
    }
}

/// Probability 1: greater than any number of 63 bits.
const ONE: u64 = 1 << 63;

#[cfg(test)]
mod tests {
    use statrs::distribution::{ChiSquared, ContinuousCDF};

    use super::*;

    #[test]
    fn the_generator_matches_published_test_vectors_of_splitmix64() {
        // The first outputs for the seed 1234567.
        let outputs =
            [6_457_827_717_110_365_317, 3_203_168_211_198_807_973, 9_817_491_932_198_370_423];
        for (n, output) in outputs.into_iter().enumerate() {
            assert_eq!(CounterRng(1_234_567).get(n as u64), output);
        }
    }

    #[test]
    fn numbers_depend_only_on_seed_stream_and_counter() {
        let rng = CounterRng::new(7, 3);
        let number = rng.get(1_000);
        assert_eq!(rng.get(1_000), number);
        assert_eq!(CounterRng::at(7, 3, 1_000), number);
        assert_ne!(CounterRng::at(7, 3, 1_001), number);
        assert_ne!(CounterRng::at(7, 4, 1_000), number);
        assert_ne!(CounterRng::at(8, 3, 1_000), number);
        assert_ne!(CounterRng::at(7, 1_000, 3), number);
        assert_ne!(rng.fork(1).get(0), rng.fork(0).get(1));
    }

    #[test]
    fn high_and_low_bits_are_uniform_whichever_argument_varies() {
        let functions: [fn(u64) -> u64; 4] = [
            |n| CounterRng::at(n, 0, 0),
            |n| CounterRng::at(0, n, 0),
            |n| CounterRng::at(0, 0, n),
            |n| CounterRng::at(1, n, n),
        ];
        for (index, function) in functions.into_iter().enumerate() {
            for shift in [0, 28, 56] {
                let mut counts = [0_u32; 256];
                for n in 0..256_000 {
                    counts[(function(n) >> shift) as usize & 255] += 1;
                }
                // Each of the 256 values is expected 1,000 times.
                let chi_squared: f64 = counts
                    .iter()
                    .map(|&count| (f64::from(count) - 1_000.0).powi(2) / 1_000.0)
                    .sum();
                let p = ChiSquared::new(255.0)
                    .expect("255 degrees of freedom are valid")
                    .sf(chi_squared);
                assert!((0.001..0.999).contains(&p), "function {index}, shift {shift}: {p}");
            }
        }
    }

    #[test]
    fn events_happen_with_the_given_probability() {
        assert!(!Chance::new(0.0).hits(0));
        assert!(Chance::new(0.0).is_never());
        assert!(Chance::new(1.0).hits(u64::MAX));
        let count =
            (0..100_000).filter(|&n| Chance::new(0.05).hits(CounterRng::at(1, 2, n))).count();
        // 5 % of 100,000 are expected. The tolerance is five standard deviations of 69 each.
        assert!((4_655..5_345).contains(&count), "the event happened {count} times");
    }
}
