//! The speed of mining, relative to a loop that only runs the compression function of SHA-256.

use std::time::Duration;

use crate::bench::BenchReport;

/// The minimum ratio. A miner that did not reuse the midstate would reach only 0.5.
const RATIO_MIN: f64 = 0.8;

/// Measures how many hashes the miner computes per second on one core, relative to the compressions
/// alone.
pub fn grind(duration: Duration) -> BenchReport {
    let rates = synod_node::miner::bench(duration);
    BenchReport {
        name: "grind",
        value: rates.midstate,
        unit: "hashes/s per core",
        reference: rates.bare,
        reference_name: "bare sha2 loop over the second block",
        ratio: rates.midstate / rates.bare,
        promised: RATIO_MIN,
        at_most: false,
        note: "80-byte header, the midstate of its first 64 bytes is reused".into(),
    }
}
