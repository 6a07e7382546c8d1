//! The quantiles that have no closed form.
//!
//! statrs has them too, but takes `exp` and `ln` from the system, whose last bits differ between
//! machines. The numbers of formulas are those of Abramowitz and Stegun 1964, "Handbook of
//! mathematical functions".

use std::f64::consts::{SQRT_2, TAU};

/// The quantile `p` of the standard normal distribution, which is the same on every machine. It is
/// infinite for 0 and 1.
pub fn normal_quantile(p: f64) -> f64 {
    let tail = p.min(1.0 - p);
    if tail < f64::MIN_POSITIVE {
        return f64::INFINITY.copysign(p - 0.5);
    }
    // Formula 26.2.23 gives three digits, and each step of Halley's method triples them.
    let t = (-2.0 * libm::log(tail)).sqrt();
    let numerator = 2.515_517 + t * (0.802_853 + t * 0.010_328);
    let denominator = 1.0 + t * (1.432_788 + t * (0.189_269 + t * 0.001_308));
    let mut x = numerator / denominator - t;
    for _ in 0..2 {
        let excess = libm::erfc(-x / SQRT_2) / 2.0 - tail;
        let step = excess * TAU.sqrt() * libm::exp(x * x / 2.0);
        x -= step / (1.0 + x * step / 2.0);
    }
    x.copysign(p - 0.5)
}

/// The quantile `p` of the gamma distribution with scale 1 and a shape from 1 to 11.
pub(super) fn gamma_quantile(shape: f64, p: f64) -> f64 {
    let mut low = 0.0;
    let mut high = GAMMA_QUANTILE_MAX;
    for _ in 0..BISECTIONS {
        let middle = f64::midpoint(low, high);
        if gamma_probability(shape, middle) < p {
            low = middle;
        } else {
            high = middle;
        }
    }
    low
}

/// The probability of a value of at most `x`, by the series of formula 6.5.29.
fn gamma_probability(shape: f64, x: f64) -> f64 {
    let mut term = libm::exp(shape * libm::log(x) - x - libm::lgamma(shape + 1.0));
    let mut sum = 0.0;
    let mut divisor = shape;
    while term > sum * f64::EPSILON {
        sum += term;
        divisor += 1.0;
        term *= x / divisor;
    }
    sum
}

/// With a shape of at most 11, a greater value is too rare for an `f64` to express.
const GAMMA_QUANTILE_MAX: f64 = 80.0;
/// Enough for all digits of a quantile near 1.
const BISECTIONS: u32 = 60;

#[cfg(test)]
mod tests {
    use statrs::distribution::{ContinuousCDF, Gamma, Normal};

    use super::*;

    const PROBABILITIES: [f64; 8] = [1e-9, 0.001, 0.2, 0.5, 0.7, 0.99, 0.999_999, 1.0 - 1e-9];

    #[test]
    fn normal_quantiles_are_those_of_statrs() {
        for p in PROBABILITIES {
            let expected = Normal::standard().inverse_cdf(p);
            assert!((normal_quantile(p) - expected).abs() < 1e-12, "{p}");
        }
        assert_eq!([0.0, 1.0].map(normal_quantile), [f64::NEG_INFINITY, f64::INFINITY]);
    }

    #[test]
    fn gamma_quantiles_invert_the_distribution_of_statrs() {
        for shape in [1.05, 2.0, 11.0] {
            let gamma = Gamma::new(shape, 1.0).expect("a positive shape");
            for p in PROBABILITIES {
                assert!((gamma.cdf(gamma_quantile(shape, p)) - p).abs() < 1e-12, "{shape}, {p}");
            }
            assert_eq!(gamma_quantile(shape, 0.0), 0.0);
        }
    }
}
