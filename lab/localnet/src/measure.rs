//! Runs a scenario with real processes and measures it like the simulator.
//!
//! Messages are counted by the same [`Host`](synod_machine::Host) counters as in the simulator, and
//! transactions are committed by the same rule. The start of the network is not measured.

mod comparison;
mod costs;
mod figures;
mod virtual_time;
mod whole_run;
mod window;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fs, io};

use synod_scenario::metrics::ChainMetric;

pub use self::comparison::comparison;
pub use self::costs::{MeasuredSpan, MessageCosts, SentMessages};
pub use self::figures::Measured;
pub use self::virtual_time::simulate;
pub use self::whole_run::run;
pub use self::window::window;
use crate::control::up::{self, StartProgress};
use crate::control::{deploy, down};
use crate::error::LocalnetError;
use crate::folder::files;
use crate::folder::names::LOG;
use crate::folder::scenario::RealScenario;
use crate::network::Network;
use crate::poll::Poll;
use crate::process::machines::{Deadline, Placement};
use crate::query::machines;
use crate::scenario::first_peers;

/// Where real nodes run.
#[derive(Clone, Debug)]
pub struct Options<'a> {
    /// The `synod` program that runs the nodes.
    pub program: PathBuf,
    /// A new directory for keys, stores and logs. It is not deleted after the run.
    pub dir: PathBuf,
    /// The machines of the nodes.
    pub placement: Placement,
    /// When set, cancels the wait for other machines.
    pub stop: &'a AtomicBool,
}

impl Options<'_> {
    /// Waits for a measurement. Returns `None` if [`stop`](Self::stop) is set first.
    pub async fn unless_stopped(
        &self,
        measuring: impl Future<Output = Result<Measured, LocalnetError>>,
    ) -> Result<Option<Measured>, LocalnetError> {
        let poll = Poll::endless().every(Duration::from_millis(100));
        tokio::select! {
            biased;
            _ = poll.until(|| self.stop.load(Ordering::Relaxed)) => Ok(None),
            measured = measuring => match measured {
                Err(LocalnetError::Interrupted) => Ok(None),
                measured => measured.map(Some),
            },
        }
    }

    /// Deploys a new network to its machines, runs `work` on the network, and stops it.
    async fn run<T>(
        &self,
        network: Network,
        work: impl AsyncFnOnce(&mut Network) -> Result<T, LocalnetError>,
    ) -> Result<T, LocalnetError> {
        let placed = async |network: &mut Network| {
            deploy::place(
                network,
                &self.placement,
                &[],
                &Deadline::new(MACHINES_LIMIT, self.stop),
                &drop,
            )?;
            if network.spans_machines() {
                let machines = serde_json::to_vec_pretty(&machines::machine_statuses(network));
                files::write(&self.dir.join(MACHINES), &machines.expect("all keys are strings"))?;
            }
            work(network).await
        };
        down::stop_after(network, placed).await
    }
}

/// Copies the nodes' logs from a network's directory.
pub fn keep_logs(network: &Path, logs: &Path) -> io::Result<()> {
    fs::create_dir_all(logs)?;
    // A network that could not be created has no directory. The caller reports why.
    let Ok(entries) = fs::read_dir(network) else { return Ok(()) };
    for entry in entries {
        let entry = entry?;
        let log = entry.path().join(LOG);
        if log.is_file() {
            fs::copy(log, logs.join(entry.file_name()).with_extension("log"))?;
        } else if entry.file_name() == MACHINES {
            fs::copy(entry.path(), logs.join(MACHINES))?;
        }
    }
    Ok(())
}

/// The metrics that real nodes have even without a chain.
pub const OF_PROCESSES: [ChainMetric; 3] =
    [ChainMetric::CpuCoresPerPeer, ChainMetric::MemoryPeak, ChainMetric::CoreWaitShare];

/// The name of the file that records each machine's nodes and clock. It is kept with the logs.
const MACHINES: &str = "machines.json";
/// The maximum time to log in to the machines and to copy the program.
const MACHINES_LIMIT: Duration = Duration::from_secs(300);

/// The maximum time for nodes to start and connect. A node takes a second on an idle machine.
const START_LIMIT: Duration = Duration::from_secs(60);

/// Creates and starts the network of a scenario, runs `work` on it, and stops it.
async fn on_network<T>(
    real_scenario: &RealScenario,
    options: &Options<'_>,
    on_start: impl FnMut(StartProgress),
    work: impl AsyncFnOnce(&mut Network) -> Result<T, LocalnetError>,
) -> Result<T, LocalnetError> {
    let network =
        up::prepare_scenario(&options.dir, &options.program, &options.placement, real_scenario)?
            .network;
    options
        .run(network, async |network| {
            up::start_peers(
                network,
                &first_peers(real_scenario.plan()),
                true,
                START_LIMIT,
                on_start,
            )
            .await?;
            work(network).await
        })
        .await
}
