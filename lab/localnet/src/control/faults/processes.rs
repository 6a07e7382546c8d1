//! The faults that hit a node's process: pausing, resuming, starting and wiping it.

use std::time::Duration;

use nix::sys::signal::Signal;
use synod_node::api::HISTORY_FILE;
use synod_node::damage_report;
use synod_node::store::log_paths;

use super::send_faults;
use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::configs;
use crate::folder::names::STORE;
use crate::network::Network;
use crate::poll::{POLL, Poll};
use crate::process::PeerState;

/// Suspends these nodes' processes, skipping nodes that are not running.
pub(crate) async fn pause(network: &Network, indices: &[NodeId]) -> Result<(), LocalnetError> {
    network.signal(indices, Signal::SIGSTOP)?;
    wait_paused(network, indices).await
}

/// Waits until the system has suspended the processes that were sent SIGSTOP.
pub(crate) async fn wait_paused(
    network: &Network,
    indices: &[NodeId],
) -> Result<(), LocalnetError> {
    let poll = Poll::within(SUSPEND_TIME_MAX).every(POLL / 10);
    if !poll.until(|| !indices.iter().any(|index| network.state(*index).is_active())).await {
        return Err(poll.timed_out("suspending the nodes".to_owned(), Vec::new()));
    }
    Ok(())
}

/// Resumes paused nodes, and sends them the faults that were set while they were paused.
pub(crate) async fn resume(network: &Network, indices: &[NodeId]) -> Result<(), LocalnetError> {
    let mut paused = indices.to_vec();
    paused.retain(|index| matches!(network.state(*index), PeerState::Paused { .. }));
    network.signal(&paused, Signal::SIGCONT)?;
    send_faults(network, &paused).await
}

pub(super) async fn start_stopped(
    network: &mut Network,
    indices: &[NodeId],
) -> Result<(), LocalnetError> {
    let mut stopped = indices.to_vec();
    stopped.retain(|index| network.state(*index) == PeerState::Stopped);
    configs::wait_for_ports(network, &stopped).await;
    stopped.iter().try_for_each(|index| network.start(*index, network.is_attached()))
}

/// Kills the nodes and deletes their stores. The keys stay, so each node can detect that it has
/// lost its store.
pub(super) async fn wipe(network: &mut Network, indices: &[NodeId]) -> Result<(), LocalnetError> {
    network.kill_all(indices).await?;
    let files_of = |index: &NodeId| {
        let [store, history] = [STORE, HISTORY_FILE].map(|it| network.data_path(*index).join(it));
        let logs = log_paths(&store);
        let report = network.data_path(*index).join(damage_report::FILE);
        [store, history, report].into_iter().chain(logs)
    };
    indices.iter().flat_map(files_of).try_for_each(|path| {
        synod_files::remove_file(&path).map_err(|error| LocalnetError::io(&path, error))
    })
}

/// How long the system may take to suspend a process.
const SUSPEND_TIME_MAX: Duration = Duration::from_secs(10);
