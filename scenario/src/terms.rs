//! The checked values that a scenario's sections turn into, and that a plan consists of. They are
//! plain data, and know neither the file nor the plan.

mod churn_schedule;
mod load;
pub(crate) mod roles;
mod twins;
mod validator_nodes;

pub use self::churn_schedule::ChurnSchedule;
pub use self::load::{Arrivals, ClosedLoop, Load};
pub(crate) use self::load::{Pace, exponential, uniform, wait};
pub use self::twins::TWINS;
pub(crate) use self::twins::twins_in;
pub use self::validator_nodes::ValidatorNodes;
