//! Restarts nodes, and waits until they are ready.

use std::process::Command;
use std::time::Duration;

use synod_scenario::config::{Action, Tail};
use synod_sim::model::Span;
use synod_subprocess::protocols;

use crate::control::{change, deploy, faults, journal};
use crate::description::NodeId;
use crate::description::selection::selection;
use crate::error::LocalnetError;
use crate::folder::clock::now_unix_ms;
use crate::folder::configs::{self, check_files};
use crate::network::Network;
use crate::poll::Poll;
use crate::process::{PeerState, STOP_GRACE};
use crate::query::connectivity::{self, Connectivity};
use crate::query::processes;

/// Waits until the nodes are ready. `on_ready` is called at each check with the number of ready
/// nodes.
pub async fn wait_ready(
    network: &mut Network,
    indices: &[NodeId],
    limit: Duration,
    mut on_ready: impl FnMut(usize),
) -> Result<(), LocalnetError> {
    // A look at a process is cheaper than a request.
    let poll = Poll::within(limit).for_nodes(indices.len().div_ceil(10));
    let mut unready = indices.to_vec();
    loop {
        unready.retain(|index| !matches!(network.state(*index), PeerState::Ready(_)));
        on_ready(indices.len() - unready.len());
        let Some(&first) = unready.first() else { return Ok(()) };
        for &index in &unready {
            if network.has_ended(index) {
                return Err(processes::stopped_error(network, index));
            }
        }
        if !poll.again().await {
            let what = format!("starting {}", network.nodes()[first].name);
            return Err(poll.timed_out(what, processes::log_tail(network, first)));
        }
    }
}

/// Restarts nodes and waits until they are ready. Nodes that are not running are started too.
pub async fn restart(
    network: &mut Network,
    indices: &[NodeId],
    limit: Duration,
) -> Result<(), LocalnetError> {
    change::complete_abandoned_change(network).await?;
    // The completed change may have removed some of these nodes.
    let indices =
        &Vec::from_iter(indices.iter().copied().filter(|it| network.nodes().contains(*it)));
    check_files(network, indices)?;
    deploy::renew_machines(network, indices, limit).await?;
    note_restart_begun(network, indices)?;
    network.stop(indices, STOP_GRACE).await?;
    configs::wait_for_ports(network, indices).await;
    journal::note(
        network,
        now_unix_ms(),
        &Action::Start { at: Span::ZERO, peers: selection(indices) },
    )?;
    network.start_each(indices, false).await?;
    wait_ready(network, indices, limit, |_| {}).await?;
    faults::restore(network, indices).await
}

/// Records a crash in the journal for each of these nodes that is running, before it is stopped.
pub(crate) fn note_restart_begun(
    network: &Network,
    indices: &[NodeId],
) -> Result<(), LocalnetError> {
    let mut running = indices.to_vec();
    running.retain(|index| network.state(*index) != PeerState::Stopped);
    let crash = Action::Crash { at: Span::ZERO, peers: selection(&running), tail: Tail::Kept };
    if running.is_empty() { Ok(()) } else { journal::note(network, now_unix_ms(), &crash) }
}

/// Starts a node so that it can be paused.
pub(crate) fn start_to_pause(network: &mut Network, index: NodeId) -> Result<(), LocalnetError> {
    if network.is_attached() || network.machine_of(index).is_some() {
        return network.start(index, network.is_attached());
    }
    start_by_command(network, index)
}

/// Starts a node through a separate `synod fault restart` process. A child of this process could
/// not stay paused: the system sends SIGHUP to a stopped process group when its parent exits.
pub(crate) fn start_by_command(network: &Network, index: NodeId) -> Result<(), LocalnetError> {
    let peer = network.nodes()[index].name.clone();
    let mut command = Command::new(network.program());
    protocols::pass_to(&mut command).args(["fault", "restart", &peer, "--dir"]).arg(network.dir());
    let output = command.output().map_err(|error| LocalnetError::io(network.program(), error))?;
    if output.status.success() {
        return Ok(());
    }
    Err(LocalnetError::PeerStopped { peer, log: processes::log_tail(network, index) })
}

/// Waits until newly started nodes are connected, then restores the link faults of nodes that
/// started from a snapshot. With the snapshot's delays in place, they might not have connected.
pub(crate) async fn connect(
    network: &Network,
    indices: &[NodeId],
    limit: Duration,
    on_change: impl FnMut(Connectivity),
) -> Result<(), LocalnetError> {
    connectivity::wait_connected(network, indices, limit, on_change).await?;
    faults::restore(network, indices).await
}
