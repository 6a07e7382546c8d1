//! Executes fault actions on real nodes: partitions, slow or lossy links, paused and killed nodes.
//!
//! A node's faults are stored in a file in its data folder, so they also apply to a node that is
//! down. A running node also receives them through its API.

mod effects;
mod processes;

use std::fs::File;
use std::time::Duration;

use futures::future::{join_all, try_join_all};
use serde::Serialize;
use synod_node::api::types::Faults;
use synod_scenario::config::Action;

use self::effects::Effect;
pub(crate) use self::effects::apply;
pub(crate) use self::processes::{pause, resume, wait_paused};
use crate::control::{change, journal};
use crate::description::selection::indices_in;
use crate::description::settings::Transport;
use crate::description::{NodeId, fault_support};
use crate::error::LocalnetError;
use crate::folder::clock::now_unix_ms;
use crate::folder::fault_files::{self, read, write};
use crate::network::Network;
use crate::poll;
use crate::poll::Poll;
use crate::process::PeerState;
use crate::process::machines::Request;
use crate::query::side;

/// The faults that a node reports.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PeerFaults {
    /// The node's name.
    pub peer: String,
    /// The faults of the node and its links.
    pub faults: Faults,
    /// How far the node's time is still ahead, after its clock was healed or set back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_lead_ms: Option<u64>,
}

/// Waits until no other command is injecting a fault or adding a node, then reloads the nodes. No
/// node can be added until the file is dropped, so `all` and `rest` in a node list miss no node.
pub async fn lock_for_action(network: &mut Network) -> Result<File, LocalnetError> {
    let lock = lock_faults(network).await?;
    // A node that was added meanwhile would bridge a partition that leaves it out.
    change::complete_abandoned_change(network).await?;
    network.refresh();
    Ok(lock)
}

/// [Executes](crate::scenario::actions::execute) a fault under the lock that [`lock_for_action`]
/// returned.
pub async fn execute_locked(
    network: &mut Network,
    _lock: File,
    action: &Action,
) -> Result<(), LocalnetError> {
    fault_support::check_gossip(network.description(), action)?;
    let time_unix_ms = now_unix_ms();
    apply_everywhere(network, action).await?;
    journal::note(network, time_unix_ms, action)
}

/// Executes an action on all machines. The caller holds [`lock_faults`].
pub(crate) async fn apply_everywhere(
    network: &mut Network,
    action: &Action,
) -> Result<(), LocalnetError> {
    if network.spans_machines() {
        let named = indices_in(action);
        if network.within_reach(&named).is_empty() {
            named.first().map_or(Ok(()), |index| network.check_machine(*index))?;
        }
        let request = |_| Request::Execute(action.clone());
        network.ask_each::<()>(&network.within_reach(&network.indices()), request).map(drop)
    } else {
        effects::apply(network, action).await
    }
}

/// Checks that the links of these nodes can be delayed or limited now.
pub fn check_shapeable(network: &Network, indices: &[NodeId]) -> Result<(), LocalnetError> {
    // A node cannot delay or limit QUIC connections, so it closes them. In a network that uses
    // only QUIC, this would cut all links.
    if network.description().deployment.transport == Transport::Quic {
        return Err(LocalnetError::FaultsNeedTcp);
    }
    for &index in indices {
        network.check_machine(index)?;
        let peer = || network.nodes()[index].name.clone();
        match network.state(index) {
            PeerState::Ready(_) => {}
            PeerState::Paused { .. } => return Err(LocalnetError::Paused { peer: peer() }),
            PeerState::Starting { .. } | PeerState::Stopped => {
                return Err(LocalnetError::NotRunning { peer: peer() });
            }
        }
    }
    Ok(())
}

/// The faults of all running nodes.
pub async fn active(network: &Network) -> Result<Vec<PeerFaults>, LocalnetError> {
    let requests = network.ready(&network.indices()).into_iter().map(async |index| {
        let peer = network.nodes()[index].name.clone();
        let client = network.client(index);
        match futures::try_join!(client.faults(), client.status()) {
            Ok((faults, status)) => {
                Ok(PeerFaults { peer, faults, clock_lead_ms: status.clock_lead_ms })
            }
            Err(error) => Err(LocalnetError::api(&peer, error)),
        }
    });
    try_join_all(requests).await
}

/// Applies a snapshot's delays, losses and bandwidth limits to nodes that have started from it. The
/// nodes have already applied its link cuts themselves, and should be connected by now.
pub(crate) async fn restore(network: &Network, indices: &[NodeId]) -> Result<(), LocalnetError> {
    let mut shaped = indices.to_vec();
    // A node starts without the faults of a damaged file.
    shaped.retain(|index| read(&network.faults_path(*index)).is_ok_and(|it| side::is_slow(&it)));
    send_faults(network, &shaped).await
}

/// Clears the faults that the nodes at `indices` have on their links to the nodes in `gone`. Errors
/// are ignored, because such a fault has no effect.
pub(crate) async fn forget_links(network: &Network, indices: &[NodeId], gone: &[NodeId]) {
    let stays = |id: &String| gone.iter().all(|index| network.nodes()[*index].peer_id != *id);
    let changed = |before: Faults| {
        let mut after = before.clone();
        after.retain_cuts(stays);
        after.links.retain(|id, _| stays(id));
        (after != before).then_some(after)
    };
    let changes = indices.iter().map(async |&index| {
        let client = network.client(index);
        if matches!(network.state(index), PeerState::Ready(_)) {
            client.set_faults(&changed(client.faults().await.ok()?)?).await.ok().map(drop)
        } else {
            write(network, index, &changed(read(&network.faults_path(index)).ok()?)?).ok()
        }
    });
    join_all(changes).await;
}

/// Applies an action to the faults of each node on this machine, even if that fails for some nodes.
async fn change_faults(network: &Network, action: &Action) -> Result<(), LocalnetError> {
    let effect = Effect::new(action, network.description());
    let changes = network.own(&network.indices()).into_iter().map(async |index| {
        if !effect.concerns(index) {
            return Ok(());
        }
        wait_started(network, index).await;
        let before = read(&network.faults_path(index)).unwrap_or_default();
        let after = effect.on(index, before.clone());
        // A node that was resumed by hand may differ from its file, so always send a repair.
        if after == before && !effect.is_repair_of(index) {
            return Ok(());
        }
        write(network, index, &after)?;
        let sent = send_faults(network, &[index]).await;
        sent.or_else(|error| fault_files::write(network, index, &before).and(Err(error)))
    });
    join_all(changes).await.into_iter().collect()
}

/// Sends each of these nodes the faults in its file, if the node is running.
async fn send_faults(network: &Network, indices: &[NodeId]) -> Result<(), LocalnetError> {
    let sends = indices.iter().map(async |&index| {
        wait_started(network, index).await;
        let path = network.faults_path(index);
        if !path.exists() || !network.state(index).is_active() {
            return Ok(());
        }
        let sent = network.client(index).set_faults(&read(&path)?).await;
        sent.map(drop).map_err(|error| LocalnetError::api(&network.nodes()[index].name, error))
    });
    join_all(sends).await.into_iter().collect()
}

/// Waits until a node has finished starting. A starting node reads its fault file at an unknown
/// moment, and has no API yet.
async fn wait_started(network: &Network, index: NodeId) {
    Poll::within(START_TIME_MAX)
        .every(poll::POLL)
        .until(|| !matches!(network.state(index), PeerState::Starting { .. }))
        .await;
}

/// Keeps other commands from executing actions until the returned file is closed.
pub(crate) async fn lock_faults(network: &Network) -> Result<File, LocalnetError> {
    let path = network.dir().join(".faults.lock");
    let failed = |error| LocalnetError::io(&path, error);
    let file = File::create(&path).map_err(failed)?;
    poll::lock(&file).await.map_err(failed)?;
    Ok(file)
}
/// How long a fault waits for a node that is starting.
const START_TIME_MAX: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::description::settings::Settings;

    #[test]
    fn links_over_quic_cannot_be_shaped() {
        let base = tempfile::tempdir().expect("a directory");
        let settings = Settings { transport: Transport::Quic, ..Settings::default() };
        let network = Network::create(&base.path().join("net"), &settings, "unused".as_ref())
            .expect("the directory is new");
        let error =
            check_shapeable(&network, &[NodeId(0)]).expect_err("the network uses only QUIC");
        assert!(matches!(error, LocalnetError::FaultsNeedTcp), "{error}");
    }
}
