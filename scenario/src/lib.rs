//! Scenarios: simulated networks of complete nodes, with their load, faults, measurements and
//! correctness checks.
//!
//! This crate connects the simulator (`sim`), which is independent of any protocol, with the nodes
//! (`peer`), which are independent of the simulator.

pub mod attack;
pub mod averaging;
pub mod bundled;
pub mod check;
pub mod checked_run;
pub mod config;
pub mod energy;
mod error;
pub mod forge;
pub mod history;
pub mod input;
pub mod keys;
pub mod measure;
pub mod metrics;
pub mod oracle;
pub mod overlay;
pub mod padding;
pub mod payer;
pub mod plan;
pub mod private_mining;
pub mod readings;
pub mod real;
mod run;
pub mod shrink;
pub mod stats;
pub mod swarm;
pub mod terms;
pub mod theory;

pub use config::Scenario;
pub use error::ScenarioError;
pub use plan::arrival_schedule::ArrivalSchedule;
pub use plan::{ScenarioPlan, Stop};
pub use run::chain_experiment::{Acknowledged, Alarm, Trial};
pub use run::observe::{Found, Observed, ObservedEra, REACHES};
pub use run::outcome::{ChainFigures, Cost, KindFigures, Outcome, Payments, Spread, StakeFigures};
pub use run::{Broken, Ended, Progress, Watch, advance, drive, run};
pub use terms::{ChurnSchedule, ClosedLoop, Load};

#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
pub use error::TextPosition;
