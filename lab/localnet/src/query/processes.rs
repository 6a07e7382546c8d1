//! Reads the logs and resource usage of nodes, and why they have stopped, on this machine or a
//! remote one.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use synod_node::{damage_report, stop_report};

use crate::description::NodeId;
use crate::error::{DamagedPeer, LocalnetError};
use crate::folder::names::STORE;
use crate::folder::{create, lock};
use crate::network::Network;
use crate::process::logs::{self, LogFollower};
use crate::process::machines::{self, Request, Session};
use crate::process::system::{self, ResourceUsage};
use crate::process::{LOG_TAIL_LINES, PeerState};

/// The last lines of a node's log, including an unfinished last line.
pub fn log_lines(
    network: &Network,
    peer: NodeId,
    lines_max: usize,
) -> Result<Vec<String>, LocalnetError> {
    machines::unpack_returned(network, peer)?;
    if let Some(machine) = machines::holder_of(network, peer) {
        return network.machines().ask(machine, &Request::Log { peer, lines_max });
    }
    let path = network.log_path(peer);
    fs::File::open(&path).map_err(|error| LocalnetError::io(&path, error))?;
    Ok(logs::tail(&path, 0, lines_max))
}

/// Follows a node's log from its last lines on.
pub(crate) fn follow_log(
    network: &Network,
    peer: NodeId,
    lines_max: usize,
) -> Result<FollowedLog, LocalnetError> {
    machines::unpack_returned(network, peer)?;
    if let Some(machine) = machines::holder_of(network, peer) {
        let mut session = network.machines().session(machine)?;
        let unread = session.ask(&Request::FollowLog { peer, lines_max })?;
        return Ok(FollowedLog { unread, source: Source::Machine(Box::new(session)) });
    }
    let path = network.log_path(peer);
    let opened = LogFollower::after_tail(&path, lines_max);
    let (follower, unread) = opened.map_err(|error| LocalnetError::io(&path, error))?;
    Ok(FollowedLog { unread, source: Source::File(path, follower) })
}

/// The last lines of a node's log, for an error message. If this process or a supervisor started
/// the node, lines from before that start are left out.
pub fn log_tail(network: &Network, index: NodeId) -> Vec<String> {
    if let Some(machine) = machines::holder_of(network, index) {
        return network.machines().ask(machine, &Request::LogTail(index)).unwrap_or_default();
    }
    let start = network.processes.log_start(index);
    logs::tail(&network.log_path(index), start, LOG_TAIL_LINES)
}

/// The error for a node that has stopped by itself, or with its machine.
pub(crate) fn stopped_error(network: &Network, index: NodeId) -> LocalnetError {
    if let Err(error) = network.check_machine(index) {
        return error;
    }
    let name = network.nodes()[index].name.clone();
    let mut log = log_tail(network, index);
    match failures(network, &[index]).remove(&index) {
        Some(Failure::Damage(report)) => {
            return LocalnetError::StoresDamaged {
                peers: vec![DamagedPeer { name, report }],
                running: network.running_count(),
                timeout: None,
            };
        }
        // On a full disk, the node could not add the reason to its log.
        Some(Failure::Other(reason)) if log.is_empty() => log.push(reason),
        Some(Failure::Other(_)) | None => {}
    }
    LocalnetError::PeerStopped { peer: name, log }
}

/// Why a node has stopped by itself, in its own words.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Failure {
    /// Its store is damaged.
    Damage(String),
    /// Any other error, such as a full disk. The text also says what to do.
    Other(String),
}

impl Failure {
    /// The node's report.
    pub fn into_text(self) -> String {
        match self {
            Self::Damage(text) | Self::Other(text) => text,
        }
    }
}

/// The failure of each node among `indices` that has stopped by itself.
pub fn failures(network: &Network, indices: &[NodeId]) -> BTreeMap<NodeId, Failure> {
    let mut stopped = network.within_reach(indices);
    stopped.retain(|index| network.state(*index) == PeerState::Stopped);
    let failure = |index| {
        let data = network.data_path(index);
        let damage = damage_report::read(&data).map(Failure::Damage);
        Some((index, damage.or_else(|| stop_report::read(&data).map(Failure::Other))?))
    };
    let others = network.ask_each::<BTreeMap<_, _>>(&stopped, Request::Failures);
    let others = others.unwrap_or_default().into_iter().flatten();
    network.own(&stopped).into_iter().filter_map(failure).chain(others).collect()
}

/// The size of a node's store.
pub fn store_bytes(network: &Network, index: NodeId) -> Option<u64> {
    match machines::holder_of(network, index) {
        Some(machine) => network.machines().ask(machine, &Request::StoreBytes(index)).ok()?,
        None => fs::metadata(network.data_path(index).join(STORE)).ok().map(|file| file.len()),
    }
}

/// The resource usage of the running nodes.
pub(crate) fn resource_usage(network: &Network) -> Vec<ResourceUsage> {
    usage_of(network, &network.indices()).into_values().collect()
}

/// The resource usage of each running node among `indices`.
pub(crate) fn usage_of(network: &Network, indices: &[NodeId]) -> BTreeMap<NodeId, ResourceUsage> {
    let usage = |index| Some((index, ResourceUsage::of(network.state(index).pid()?)?));
    let others = network.ask_each::<BTreeMap<_, _>>(&network.within_reach(indices), Request::Usage);
    let others = others.unwrap_or_default().into_iter().flatten();
    network.own(indices).into_iter().filter_map(usage).chain(others).collect()
}

/// A node's log that is read while it grows.
#[derive(Debug)]
pub struct FollowedLog {
    unread: Vec<String>,
    source: Source,
}

#[derive(Debug)]
enum Source {
    File(PathBuf, LogFollower),
    Machine(Box<Session>),
}

impl FollowedLog {
    /// The complete lines that no earlier call has returned.
    pub fn new_lines(&mut self) -> Result<Vec<String>, LocalnetError> {
        self.unread.extend(match &mut self.source {
            Source::File(path, file) => {
                file.new_lines().map_err(|it| LocalnetError::io(path, it))?
            }
            Source::Machine(session) => session.poll(&())?,
        });
        Ok(std::mem::take(&mut self.unread))
    }
}

/// Whether any node, a supervisor or a scenario's process is running.
pub(crate) fn is_up(network: &Network) -> bool {
    network.running_count() > 0
        || lock::supervisor(network.dir()).is_some()
        || system::scenario_player(network).is_some()
}

/// Whether nodes may be restarted, even if none runs now. A scenario's actions may start nodes
/// again, and in a devnet `fault restart` and `snapshot revert` restart killed nodes.
pub fn awaits_restart(network: &Network) -> bool {
    let was_killed = |index| {
        network.state(index) == PeerState::Stopped
            && create::run_file(&network.data_path(index)).is_some()
    };
    system::scenario_player(network).is_some()
        || network.description().is_on_demand() && network.indices().into_iter().any(was_killed)
}
