//! Scenarios: simulated networks of complete peers, with their load, faults, measurements and
//! correctness checks.
//!
//! This crate connects the simulator (`sim`), which is independent of any protocol, with the peers
//! (`peer`), which are independent of the simulator.

pub mod attack;
pub mod averaging;
pub mod bundled;
pub mod check;
mod churn_schedule;
mod compat;
pub mod config;
mod direct_replica;
pub mod duel;
pub mod energy;
pub mod exam;
pub mod forge;
pub mod measure;
mod observe;
pub mod oracle;
mod outcome;
pub mod overlay;
pub mod payer;
mod plan;
mod race;
mod run;
pub mod shrink;
pub mod stats;
pub mod swarm;
mod trial;

pub use churn_schedule::ChurnSchedule;
#[expect(deprecated, reason = "old names stay exported")]
pub use compat::{Comings, Deed};
pub use config::{Scenario, ScenarioError};
pub use observe::{Found, Observed, REACHES};
pub use outcome::{ChainFigures, Cost, KindFigures, Outcome, Payments, Spread, StakeFigures};
pub use plan::{Clients, FaultAction, Load, Plan, Stop};
pub use run::{Broken, Ended, Progress, Watch, advance, drive, run};
pub use trial::{Acknowledged, Alarm, Trial};

#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
