//! Reproduces Jelasity, Montresor and Babaoglu 2005, "Gossip-based aggregation in large dynamic
//! networks", section 3. In push-pull averaging, each node starts one exchange per cycle with a
//! random partner, which reduces the expected variance by the factor 1/(2√e) = 0.3033 per cycle.
//!
//! Exchanges in the paper are atomic. In the simulation, an exchange needs two messages, which take
//! a microsecond each, so a few in ten thousand exchanges overlap. The paper derives the factor for
//! independent values, as in the first cycle, and this test checks it there. In later cycles, the
//! variance falls slightly faster, because nodes start their exchanges in the same order in every
//! cycle. Nodes early in that order have more variance left at the end of a cycle (by a mean-field
//! calculation, 0.37 of the initial variance for the first node and 0.23 for the last, with a mean
//! of 0.30), and the next cycle reduces the variance of these nodes first. Over several cycles, the
//! factor is therefore tested only to 5 per cent.

use synod_scenario::averaging::average;
use synod_scenario::stats::{mean, moments};
use synod_sim::model::{Distribution, Links, Span};

use crate::{SIGNIFICANCE, sample_multiplier, show};

const PEERS: u32 = 2_000;
/// The factor by which the expected variance changes in each cycle: 1/(2√e).
const PUBLISHED: f64 = 0.3033;

#[test]
fn push_pull_averaging_reduces_the_variance_by_the_published_factor_per_cycle() {
    println!("\n| cycles | runs | factor per cycle |\n|---|---|---|");
    let factors = |cycles| {
        (0..100 * sample_multiplier()).map(|seed| mean_factor(seed, cycles)).collect::<Vec<f64>>()
    };
    let interval = mean(&factors(1), SIGNIFICANCE);
    println!("| 1 | {} | {} |", 100 * sample_multiplier(), show(interval));
    assert!(interval.contains(PUBLISHED), "{interval:?} must contain {PUBLISHED}");
    for cycles in [2, 5] {
        let (mean, _) = moments(&factors(cycles));
        println!("| {cycles} | {} | {mean:.4} |", 100 * sample_multiplier());
        assert!(
            (mean / PUBLISHED - 1.0).abs() < 0.05,
            "{cycles} cycles: expected about {PUBLISHED}, got {mean}"
        );
    }
}

/// Runs averaging once. Returns the geometric mean, over all cycles, of the factor by which the
/// variance changed.
fn mean_factor(seed: u64, cycles: u32) -> f64 {
    let links =
        Links { delay: Some(Distribution::constant(Span::from_nanos(1_000))), ..Links::default() };
    let links = links.compile(seed).expect("the link model is valid");
    libm::pow(average(seed, PEERS, cycles, links).variance, 1.0 / f64::from(cycles))
}
