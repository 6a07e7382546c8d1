//! Benchmarks. Each reports the ratio of a measurement to a reference, and a bound for this ratio.
//!
//! The reference is a fixed limit or a second measurement in the same run. Ratios of two
//! measurements vary less than the measurements themselves when the machine is noisy.
//!
//! The bounds guard against regressions. They leave room for noise, and for a machine with two
//! cores that is half as fast as the one in `docs/results.md`.

mod chain_builder;
mod connect;
mod decode;
mod find;
mod grind;
mod idle;
mod load;
mod signature_limit;
mod simulator;
mod sync;
mod validators;

use std::path::Path;
use std::time::{Duration, Instant};

use serde::Serialize;

pub use self::connect::connect;
pub use self::decode::decode;
pub use self::find::find;
pub use self::grind::grind;
pub use self::idle::idle;
pub use self::load::load;
pub use self::simulator::SIMULATOR;
pub use self::sync::{SyncSize, sync};
pub use self::validators::agree;
use crate::control::{down, up};
use crate::description::settings::Settings;
use crate::error::LocalnetError;
use crate::folder::files::ScratchDir;
use crate::network::Network;

/// A measurement, its reference, and the bound for their ratio.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct BenchReport {
    /// The name of the benchmark.
    pub name: &'static str,
    /// The measured value.
    pub value: f64,
    /// The unit of `value` and `reference`.
    pub unit: &'static str,
    /// What `value` is compared with: another measurement or a fixed limit.
    pub reference: f64,
    /// A description of the reference.
    pub reference_name: &'static str,
    /// `value / reference`.
    pub ratio: f64,
    /// The bound for `ratio`: its maximum if `at_most`, otherwise its minimum.
    pub promised: f64,
    /// Whether `promised` is a maximum.
    pub at_most: bool,
    /// Details, such as sizes.
    pub note: String,
}

impl BenchReport {
    /// Whether `ratio` is within its bound.
    pub fn is_kept(&self) -> bool {
        if self.at_most { self.ratio <= self.promised } else { self.ratio >= self.promised }
    }

    /// A figure that must not fall below a fixed limit.
    fn with_floor(name: &'static str, figure: Figure, floor: f64) -> Self {
        Self { at_most: false, ..Self::with_ceiling(name, figure, floor) }
    }

    /// A figure that must not rise above a fixed limit.
    fn with_ceiling(name: &'static str, figure: Figure, ceiling: f64) -> Self {
        let Figure { value, unit, note } = figure;
        Self {
            name,
            value,
            unit,
            reference: ceiling,
            reference_name: "a fixed limit",
            ratio: value / ceiling,
            promised: 1.0,
            at_most: true,
            note,
        }
    }
}

/// A measurement. Its fields mean the same as in [`BenchReport`].
struct Figure {
    value: f64,
    unit: &'static str,
    note: String,
}

/// Creates a network in a scratch directory, starts it, runs `measure`, and stops the network.
async fn with_network<T>(
    settings: &Settings,
    program: &Path,
    measure: impl AsyncFnOnce(&mut Network) -> Result<T, LocalnetError>,
) -> Result<T, LocalnetError> {
    let scratch = ScratchDir::new("bench")?;
    let network = Network::create(&scratch.path().join("net"), settings, program)?;
    let measured = down::stop_after(network, async |network| {
        up::start_all(network, true, START_MAX, |_| {}).await?;
        measure(network).await
    });
    measured.await
}

/// The maximum time to start a network.
const START_MAX: Duration = Duration::from_secs(60);

/// Runs `work`. Returns its result and the wall-clock time that it took.
fn timed<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    let start = Instant::now();
    let result = work();
    (result, start.elapsed())
}

/// The median; for an even number of values, the higher of the two middle ones.
fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
