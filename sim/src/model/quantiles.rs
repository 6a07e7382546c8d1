//! [`QuantileTable`]: a distribution as a table, which turns a random number into a duration in a
//! few nanoseconds.
//!
//! It uses inversion (Devroye 1986, "Non-uniform random variate generation", chapter II.2). The
//! quantile function is tabulated at equal steps of probability and interpolated linearly between
//! them. In the outermost bins, where it is not close to linear, it is computed exactly.

use super::{Distribution, ModelError};

/// A table of the quantiles of a distribution.
#[derive(Clone, Debug)]
pub struct QuantileTable {
    distribution: Distribution,
    /// The quantiles in nanoseconds, at multiples of 1 / [`BINS`].
    knots: Box<[u64; BINS + 1]>,
}

impl QuantileTable {
    /// Computes the table of a distribution, after checking its parameters.
    pub fn new(distribution: &Distribution) -> Result<Self, ModelError> {
        distribution.check()?;
        let mut knots = Box::new([0; BINS + 1]);
        for (bin, knot) in knots.iter_mut().enumerate() {
            *knot = to_nanos(
                distribution.quantile_secs((bin as f64 / BINS as f64).min(PROBABILITY_MAX)),
            );
        }
        Ok(Self { distribution: distribution.clone(), knots })
    }

    /// Converts a uniform random number to a duration in nanoseconds. Greater numbers never give
    /// shorter durations.
    #[inline]
    pub fn sample(&self, random: u64) -> u64 {
        // For a constant the first knot is enough, so that the rest of the table need not be in the
        // cache.
        if let Distribution::Constant { .. } = self.distribution {
            return self.knots[0];
        }
        let bin = (random >> (64 - BITS)) as usize;
        if !(EXACT_BINS..BINS - EXACT_BINS).contains(&bin) {
            return self.exact(random);
        }
        let low = self.knots[bin];
        let high = self.knots[bin + 1];
        // The bits below the bin's number are the position within the bin, as a fraction of 2^64.
        let offset = u128::from(high - low) * u128::from(random << BITS);
        low + (offset >> 64) as u64
    }

    /// The distribution.
    pub const fn distribution(&self) -> &Distribution {
        &self.distribution
    }

    #[cold]
    fn exact(&self, random: u64) -> u64 {
        to_nanos(self.distribution.quantile_secs(to_probability(random)))
    }
}

/// Converts a uniform random number to a probability, which is never exactly 0 or 1: the middle of
/// one of 2^52 equal intervals.
pub(super) fn to_probability(random: u64) -> f64 {
    ((random >> 12) as f64 + 0.5) / (1_u64 << 52) as f64
}

/// Converts seconds to whole nanoseconds, at most [`NANOS_MAX`].
pub(super) fn to_nanos(secs: f64) -> u64 {
    ((secs * 1e9).round() as u64).min(NANOS_MAX)
}

/// The binary logarithm of the number of bins. A table takes 16 KiB, half of a first-level cache.
const BITS: u32 = 11;
const BINS: usize = 1 << BITS;
/// The number of bins at either end that are computed exactly.
///
/// In the k-th bin from the end, the interpolated quantile of an exponential distribution is off by
/// 1/(8 k^2) of the mean, which is 0.05 % here. 1.6 % of all samples are computed exactly.
const EXACT_BINS: usize = 16;
/// The greatest `f64` below 1.
const PROBABILITY_MAX: f64 = 1.0 - f64::EPSILON / 2.0;
/// The longest duration, 146 years. The sum of two such durations fits into 64 bits.
pub(super) const NANOS_MAX: u64 = 1 << 62;

#[cfg(test)]
mod tests {
    use super::super::distribution::tests::distributions;
    use super::super::{CounterRng, Span};
    use super::*;

    #[test]
    fn samples_are_within_half_a_percent_of_the_exact_quantiles() {
        for distribution in distributions() {
            let table = QuantileTable::new(&distribution).expect("the distribution is valid");
            // The error of short durations is compared with the mean, or with the 90 % quantile if
            // the mean is longer.
            let typical = distribution.mean_secs().min(distribution.quantile_secs(0.9)) * 1e9;
            for n in 0..20_000 {
                let random = CounterRng::at(1, 2, n);
                let exact = distribution.quantile_secs(to_probability(random)) * 1e9;
                let error = (table.sample(random) as f64 - exact).abs();
                assert!(
                    error <= 0.005 * exact.max(typical) + 1.0,
                    "{distribution:?}: the sample for {random} differs by {error} ns from {exact} \
                     ns"
                );
            }
        }
    }

    #[test]
    fn greater_random_numbers_never_give_shorter_durations() {
        for distribution in distributions() {
            let table = QuantileTable::new(&distribution).expect("the distribution is valid");
            let mut previous = 0;
            for high_bits in 0..=0xffff_u64 {
                for low_bits in [0, 1, u64::MAX >> 16] {
                    let random = high_bits << 48 | low_bits;
                    let sample = table.sample(random);
                    assert!(
                        previous <= sample,
                        "{distribution:?}: {random} gives {sample} after {previous}"
                    );
                    previous = sample;
                }
            }
        }
    }

    #[test]
    fn the_extreme_random_numbers_give_finite_durations() {
        for distribution in distributions() {
            let table = QuantileTable::new(&distribution).expect("the distribution is valid");
            assert!(table.sample(0) <= table.sample(u64::MAX), "{distribution:?}");
            assert!(table.sample(u64::MAX) <= NANOS_MAX, "{distribution:?}");
        }
    }

    #[test]
    fn a_constant_does_not_depend_on_the_random_number() {
        let table = QuantileTable::new(&Distribution::constant(Span::from_millis(50)))
            .expect("the distribution is valid");
        assert!((0..2_000).all(|n| table.sample(CounterRng::at(0, 0, n)) == 50_000_000));
    }

    #[test]
    fn samples_have_the_mean_of_the_distribution() {
        for distribution in distributions() {
            let table = QuantileTable::new(&distribution).expect("the distribution is valid");
            // Without a finite variance the mean of the samples converges too slowly.
            if !distribution.mean_secs().is_finite()
                || matches!(distribution, Distribution::Pareto { most: None, .. })
            {
                continue;
            }
            let count = 200_000;
            let sum: u128 =
                (0..count).map(|n| u128::from(table.sample(CounterRng::at(3, 0, n)))).sum();
            let mean = sum as f64 / 1e9 / count as f64;
            let error = mean / distribution.mean_secs() - 1.0;
            assert!(
                error.abs() < 0.03,
                "{distribution:?}: {mean} s instead of {} s",
                distribution.mean_secs()
            );
        }
    }
}
