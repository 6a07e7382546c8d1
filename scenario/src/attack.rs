//! Simulated attacks on replicas, each repeated many times, and the success probabilities that
//! theory predicts.

mod delay;
pub mod depth;
pub mod double_spend;
pub mod grinding;
mod parallel;
pub mod selfish;
pub mod stake;
pub mod strategy;
mod tally;
pub mod theory;

use serde::Serialize;

pub use self::tally::SUCCESSES_MIN;

/// The progress of a grid of simulations. A cell of the grid is one combination of parameters,
/// which is run many times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct GridProgress {
    /// The number of finished cells.
    pub cells_done: u64,
    /// The number of cells in the grid.
    pub cells: u64,
    /// The number of finished runs.
    pub runs_done: u64,
    /// The number of runs in the grid.
    pub runs: u64,
}

/// The significance level: the probability that a confidence interval does not contain the true
/// value.
pub const SIGNIFICANCE: f64 = 0.01;

/// The old name of [`SIGNIFICANCE`].
#[deprecated(note = "renamed to `SIGNIFICANCE`")]
#[doc(hidden)]
pub const DOUBT: f64 = SIGNIFICANCE;

/// The old name of [`GridProgress`].
#[deprecated(note = "renamed to `GridProgress`")]
#[doc(hidden)]
pub type Progress = GridProgress;
