//! Scenarios: simulated networks of complete nodes, with their load, faults, measurements and
//! correctness checks.
//!
//! This crate connects the simulator (`sim`), which is independent of any protocol, with the nodes
//! (`peer`), which are independent of the simulator.

mod arrival_schedule;
pub mod attack;
pub mod averaging;
pub mod bundled;
mod by_role;
mod chain_experiment;
pub mod check;
pub mod checked_run;
mod churn_schedule;
mod compat;
pub mod config;
mod direct_replica;
pub mod energy;
pub mod forge;
#[doc(hidden)]
pub mod history;
pub mod input;
pub mod measure;
mod memory_peak;
pub mod metrics;
mod mining_process;
mod observe;
pub mod oracle;
mod outcome;
pub mod overlay;
pub mod padding;
pub mod payer;
mod plan;
pub mod private_mining;
mod reach;
pub mod real;
mod run;
pub mod shrink;
pub mod stats;
pub mod swarm;
mod twins;
mod validator_nodes;

pub use arrival_schedule::ArrivalSchedule;
pub use chain_experiment::{Acknowledged, Alarm, Trial};
pub use churn_schedule::ChurnSchedule;
pub use compat::root::*;
pub use config::{Scenario, ScenarioError};
pub use observe::{Found, Observed, ObservedEra, REACHES};
pub use outcome::{ChainFigures, Cost, KindFigures, Outcome, Payments, Spread, StakeFigures};
pub use plan::{Clients, Load, ScenarioPlan, Stop};
pub use run::{Broken, Ended, Progress, Watch, advance, drive, run};

#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
