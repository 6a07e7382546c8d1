//! Runs a scenario with real processes on this machine and measures it like the simulator.
//!
//! Each of the scenario's peers is a `synod node` process. The connections have the scenario's
//! topology, each peer mines with its share of the hash rate, and payments are submitted through
//! the APIs. Messages are counted by the same [`Host`](synod_machine::Host) counters as in the
//! simulator. The result is the difference between the counters at two blocks, which excludes the
//! start of the network. [`simulate`] measures the same number of blocks in the simulator, after
//! the same warm-up.

mod costs;
mod experiment;
mod layout;
mod metrics_page;
mod scenario;
mod search;
mod virtual_time;
mod window;

pub use costs::{MeasuredSpan, MessageCosts, SentMessages};
pub use experiment::RealPeers;
pub(crate) use metrics_page::sent;
pub use scenario::{Options, run};
pub use virtual_time::simulate;
