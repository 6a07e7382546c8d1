//! Runs a scenario with real processes on this machine and measures it like the simulator.
//!
//! Messages are counted by the same [`Host`](synod_machine::Host) counters as in the simulator, and
//! payments are committed by the same rule. The start of the network is not measured.

mod costs;
mod experiment;
mod figures;
mod meter;
mod metrics;
mod metrics_page;
mod search;
mod virtual_time;
mod whole_run;
mod window;

use std::path::PathBuf;
use std::time::Duration;

pub use self::costs::{MeasuredSpan, MessageCosts, SentMessages};
pub use self::experiment::RealPeers;
pub(crate) use self::meter::{Meter, Traffic};
pub(crate) use self::metrics_page::sent;
pub use self::virtual_time::simulate;
pub use self::whole_run::run;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::scenario::{Blueprint, first_peers};

/// Where real peers run.
#[derive(Clone, Debug)]
pub struct Options {
    /// The `synod` program that runs the peers.
    pub program: PathBuf,
    /// A new directory for keys, stores and logs. It is not deleted after the run.
    pub dir: PathBuf,
}

/// The maximum time for peers to start and connect. One takes a second on an idle machine.
const START_LIMIT: Duration = Duration::from_secs(60);

/// Creates and starts the network of a scenario, runs `work` on it, and stops it.
async fn on_network<T>(
    blueprint: &Blueprint,
    options: &Options,
    on_start: impl FnMut(crate::lifecycle::StartProgress),
    work: impl AsyncFnOnce(&mut Network) -> Result<T, LocalnetError>,
) -> Result<T, LocalnetError> {
    let network = Network::prepare_scenario(&options.dir, &options.program, blueprint)?.network;
    network
        .stop_after(async |network| {
            network
                .start_peers(&first_peers(blueprint.plan()), true, START_LIMIT, on_start)
                .await?;
            work(network).await
        })
        .await
}
