//! Tests that compare the simulator with published results.
//!
//! Each file states its source and the differences between the paper's model and ours. Seeds are
//! fixed and were not selected by result. A run is deterministic, so a test always passes or always
//! fails. For a correct simulator, the probability that any cell of a table fails is at most 1 per
//! cent: the error probability of each cell is 0.01 divided by the number of cells (Bonferroni).
//!
//! `SYNOD_RUNS=10` makes every sample ten times as large.
//! The tables are printed with `-- --nocapture --test-threads 1`.

mod attacks;
mod averaging;
mod chord;
mod chord_churn;
mod double_spend;
mod forks;
mod grids;
mod intervals;
mod kademlia;
mod large_messages;
mod network;
mod ring;
mod rumours;
mod search;
mod strategies;

use synod_scenario::stats::Interval;

/// The maximum probability that a table fails although the simulator is correct.
const SIGNIFICANCE: f64 = 0.01;

/// The factor from `SYNOD_RUNS` by which samples are enlarged.
fn sample_multiplier() -> u64 {
    let value = std::env::var("SYNOD_RUNS").ok();
    value.map_or(1, |value| value.parse().expect("SYNOD_RUNS must be a whole number")).max(1)
}

/// Formats a confidence interval with four decimals.
fn show(interval: Interval) -> String {
    format!("{:.4} to {:.4}", interval.low, interval.high)
}
