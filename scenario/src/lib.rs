//! Scenarios: simulated networks of complete nodes, with their load, faults, measurements and
//! correctness checks.
//!
//! This crate connects the simulator (`sim`), which is independent of any protocol, with the nodes
//! (`peer`), which are independent of the simulator. The attacks are a crate above it.
//!
//! # Layers
//!
//! A module imports only modules that are named before it, also within a row.
//! `tests/tidy/layers.rs` checks that.
//!
//! | Modules | Job |
//! |---|---|
//! | `stats`, `energy`, `security`, `assumptions` | statistics; what calculated metrics assume |
//! | `padding`, `theory` | formulas without a scenario |
//! | `error`, `input`, `keys`, `terms` | errors, limits of files, simulated keys, checked values |
//! | `network` | the graph and the links, with the tables that a user brings |
//! | `config` | the scenario file and its checks, which draw the nodes but run nothing |
//! | `plan`, `bundled`, `readings` | a scenario drawn for one seed; bundled files; old copies |
//! | `payer`, `forge` | the users' transactions; invalid blocks and double spends |
//! | `metrics`, `log`, `history` | the table of metrics; the records of real and simulated runs |
//! | `trial`, `drive` | the world around the simulated nodes; the loop that advances it |
//! | `measure`, `run`, `overlay` | the figures of a run; whole runs of chains and of overlays |
//! | `oracle` | the checks of safety and liveness |
//! | `real` | what real nodes make of a scenario |
//! | `checked_run`, `shrink`, `swarm`, `check` | runs under checks, and the search for failures |
//! | `averaging` | a benchmark of the simulator itself |

pub mod assumptions;
pub mod averaging;
pub mod bundled;
pub mod check;
pub mod checked_run;
pub mod config;
mod drive;
pub mod energy;
mod error;
pub mod forge;
pub mod history;
pub mod input;
pub mod keys;
pub mod log;
pub mod measure;
pub mod metrics;
pub mod network;
pub mod oracle;
pub mod overlay;
pub mod padding;
pub mod payer;
pub mod plan;
pub mod readings;
pub mod real;
mod run;
pub mod security;
pub mod shrink;
pub mod stats;
pub mod swarm;
pub mod terms;
pub mod theory;
pub mod trial;

pub use config::Scenario;
pub use drive::{Progress, Watch, advance, drive};
pub use error::{Broken, ScenarioError, TextPosition};
pub use measure::{ChainFigures, Cost, KindFigures, Outcome, Payments, Spread, StakeFigures};
pub use plan::arrival_schedule::ArrivalSchedule;
pub use plan::{ScenarioPlan, Stop};
pub use run::{Ended, run};
pub use terms::{ChurnSchedule, ClosedLoop, Load};
pub use trial::{Acknowledged, Alarm, Found, Observed, ObservedEra, REACHES, Trial};

#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
