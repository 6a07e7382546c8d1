//! Attacks, and what theory expects of them.
//!
//! An attack is one [`Strategy`](script::Strategy), which has two forms. Its [`script`] plays it
//! once against a whole network, real or simulated, and tells what happens. Its [`Model`] plays it
//! thousands of times between a few replicas: a [`Grid`] lists the cases, a [`Study`] runs them,
//! and its [`Findings`] hold the results against [`theory`](synod_scenario::theory).
//!
//! # Adding an attack
//!
//! 1. Write a `static` of the type `Strategy` in a file of `script`, and list it in
//!    `Strategy::EVERY`. `race.rs` reverses a transaction, and `grinding.rs` earns rewards.
//! 2. The script's steps send requests to a backend. A new kind of step needs a `Request`, which
//!    both `script/simulated.rs` and `lab/localnet/src/attack/host.rs` must answer.
//! 3. For statistics, add a `Model` with its parameters, their defaults and its theory. Experiments
//!    name their models in `lab/experiment/src/attack.rs`.
//!
//! A double spend needs nothing else, because `--strategy` and the page read the list. An attack
//! with a new goal also needs a `Family`, and a subcommand in `lab/src/cli/attack`.
//!
//! Censorship involves no chain, and is no `Strategy`: see
//! [`censorship`](synod_scenario::overlay::censorship). `docs/decisions/0031-attacks.md` has the
//! reasons for this design.

mod balance;
mod case;
mod delay;
pub mod depth;
mod direct_replica;
pub mod double_spend;
mod findings;
mod grid;
pub mod grinding;
mod long_range;
pub mod merchant;
mod model;
mod optimal_selfish;
mod pre_mining;
pub mod private_mining;
pub mod script;
pub mod selfish;
pub mod stake;
pub mod strategy;
mod study;
mod tally;
#[cfg(test)]
mod tests;
mod validators;

use serde::Serialize;

pub use self::balance::{Balance, BreakEven, Prices};
pub use self::case::{Case, Parameter, Value};
pub use self::findings::{Finding, Findings};
pub use self::grid::{Axis, Grid};
pub use self::model::{Measure, Model};
pub use self::study::{Study, StudyError};
pub use self::tally::SUCCESSES_MIN;
pub use self::validators::COMPARED_BLOCK_TIME;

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
