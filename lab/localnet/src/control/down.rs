//! Stops a network as a whole.

use std::path::{Path, PathBuf};

use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};
use synod_node::config::RunFile;

use crate::control::collect::{self, Uncollected};
use crate::control::journal;
use crate::description::{NodeId, is_peer_name};
use crate::error::LocalnetError;
use crate::folder::{change_lock, fault_files};
use crate::network::Network;
use crate::poll::Poll;
use crate::process::machines::Keep;
use crate::process::system::{self, PeerProcess, stop_processes};
use crate::process::{PeerState, STOP_GRACE};

/// The nodes that [`stop_all`] stopped, by their names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoppedPeers {
    /// All nodes that were running.
    pub stopped: Vec<String>,
    /// The nodes that did not exit in time and were killed.
    pub killed: Vec<String>,
    /// The machines that have returned the stores and logs of their nodes.
    #[serde(skip_deserializing, skip_serializing_if = "Vec::is_empty")]
    pub collected: Vec<String>,
    /// The nodes whose files are still on failed machines.
    #[serde(skip_deserializing, skip_serializing_if = "Vec::is_empty")]
    pub uncollected: Vec<Uncollected>,
}

impl StoppedPeers {
    /// Adds the stopped and killed nodes of another machine, in the order of their numbers.
    pub(crate) fn add(&mut self, other: Self) {
        for (names, more) in [(&mut self.stopped, other.stopped), (&mut self.killed, other.killed)]
        {
            names.extend(more);
            names.sort_by_key(|name| (name.len(), name.clone()));
        }
    }
}

/// Stops all running nodes and clears their faults. Killed nodes no longer count as awaiting a
/// restart. Other machines return their nodes' files, and their supervisors exit.
pub async fn stop_all(network: &mut Network) -> Result<StoppedPeers, LocalnetError> {
    stop_keeping(network, Keep::All).await
}

async fn stop_keeping(network: &mut Network, keep: Keep) -> Result<StoppedPeers, LocalnetError> {
    journal::end(network);
    stop_processes(system::scenario_player(network).into_iter().collect()).await?;
    let mut stopped = collect(network.dir(), network.program(), keep).await?;
    let own = network.own(&network.indices());
    let mut running = own.clone();
    running.retain(|index| network.state(*index).pid().is_some());
    let killed = network.stop(&running, STOP_GRACE).await?;
    for index in own {
        if network.state(index) == PeerState::Stopped {
            // Ignore errors: the node has stopped even if its folder is damaged.
            let _ = RunFile::remove(&network.data_path(index));
        }
    }
    fault_files::forget(network);
    let names = |indices: &[NodeId]| {
        indices.iter().map(|index| network.nodes()[*index].name.clone()).collect()
    };
    stopped.add(StoppedPeers {
        stopped: names(&running),
        killed: names(&killed),
        ..Default::default()
    });
    Ok(stopped)
}

/// Stops the nodes that can be found only by their command lines, because a command was killed
/// before it recorded the process id, or because the node's folder is damaged.
pub(crate) async fn stop_unrecorded(network: &Network) -> Result<(), LocalnetError> {
    let mut remaining = system::find_peers(network.dir());
    remaining.retain(|process| network.nodes().find(&process.name()).is_some());
    stop_processes(remaining).await.map(drop)
}

/// Stops all nodes of the network in `dir`. If the network's files are damaged or gone, finds the
/// processes by their command lines.
pub async fn stop_in(dir: &Path, program: &Path) -> Result<StoppedPeers, LocalnetError> {
    let _changes = change_lock::hold_off_changes(dir).await;
    let mut opened = Network::open(dir, program);
    let mut stopped = match &mut opened {
        Ok(network) => stop_all(network).await?,
        Err(_) => collect(dir, program, Keep::All).await?,
    };
    let mut remaining = system::find_peers(&resolve(dir)?);
    // Nodes with other names are external nodes, which keep running.
    remaining.retain(|process| match &opened {
        Ok(network) => network.find(&process.name()).is_ok(),
        Err(_) => is_peer_name(&process.name()),
    });
    let killed = stop_processes(remaining.clone()).await?;
    add_names(&mut stopped.stopped, &remaining);
    add_names(&mut stopped.killed, &killed);
    match opened {
        // A network stops without its protocol.
        Err(LocalnetError::Protocol(_)) => Ok(stopped),
        Err(error) if stopped.stopped.is_empty() => Err(error),
        Ok(_) | Err(_) => Ok(stopped),
    }
}

/// Runs `work` and stops all nodes afterwards, even if `work` failed. Returns the first error.
/// If the future is dropped, the nodes are killed. Other machines return only the logs.
pub async fn stop_after<T>(
    network: Network,
    work: impl AsyncFnOnce(&mut Network) -> Result<T, LocalnetError>,
) -> Result<T, LocalnetError> {
    let mut temporary = TemporaryNetwork(network);
    let result = work(&mut temporary.0).await;
    let stopped = stop_keeping(&mut temporary.0, Keep::Logs).await;
    let result = result?;
    match stopped?.uncollected.first() {
        Some(Uncollected { machine, peers, reason }) => {
            let reason = format!("it failed with {}: {reason}", peers.join(", "));
            Err(LocalnetError::machine(machine, reason))
        }
        None => Ok(result),
    }
}

/// A network whose nodes are killed when this value is dropped.
struct TemporaryNetwork(Network);

impl Drop for TemporaryNetwork {
    fn drop(&mut self) {
        if self.0.spans_machines() && !self.0.within_reach(&self.0.indices()).is_empty() {
            // Without this, the supervisors exit when the network is dropped, but leave their files
            // behind.
            let _ = collect::collect(self.0.dir(), self.0.program(), Keep::Logs);
        }
        let mut killed = self.0.own(&self.0.indices());
        killed.retain(|index| self.0.state(*index).pid().is_some());
        // A node that cannot be killed ends soon after this process, to which it is attached.
        let _ = self.0.signal(&killed, Signal::SIGKILL);
        Poll::within(STOP_GRACE).until_blocking(|| killed.iter().all(|it| self.0.has_ended(*it)));
    }
}

/// Adds the name of each process's node, without duplicates. A node can match twice, because a
/// child that it has just forked has the same command line.
fn add_names(names: &mut Vec<String>, processes: &[PeerProcess]) {
    for name in processes.iter().map(PeerProcess::name) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
}

/// Stops the machines and fetches their files on another thread, so that signals are still handled.
async fn collect(dir: &Path, program: &Path, keep: Keep) -> Result<StoppedPeers, LocalnetError> {
    let [dir, program] = [dir, program].map(Path::to_owned);
    let collecting = tokio::task::spawn_blocking(move || collect::collect(&dir, &program, keep));
    collecting.await.expect("collecting does not panic")
}

/// The absolute path of `dir` without symbolic links. The directory need not exist any more.
fn resolve(dir: &Path) -> Result<PathBuf, LocalnetError> {
    let absolute = std::path::absolute(dir).map_err(|error| LocalnetError::io(dir, error))?;
    let found =
        absolute.ancestors().find_map(|ancestor| Some((ancestor, ancestor.canonicalize().ok()?)));
    let Some((ancestor, canonical)) = found else { return Ok(absolute) };
    let rest = absolute.strip_prefix(ancestor).expect("an ancestor is a prefix");
    Ok(if rest.as_os_str().is_empty() { canonical } else { canonical.join(rest) })
}
