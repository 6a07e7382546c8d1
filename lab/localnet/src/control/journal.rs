//! The journal of a network: the faults and changes since it was started.
//!
//! Actions, eras and membership changes are in `episode.jsonl`. Faults that were set through a
//! node's API are in that node's own file. Signals that were sent by hand are inferred from the
//! state of the node's process.

mod changes;
mod era;
mod roster;

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_ledger::ChainId;
use synod_node::fault_files::{CHANGES_FILE, FaultChange};
use synod_scenario::config::{Action, Tail};
use synod_sim::model::Span;

pub(crate) use self::changes::actions;
pub(crate) use self::era::{EraNote, EraState, note_chosen_terminal};
pub(crate) use self::roster::{Roster, states_of};
use crate::description::NodeId;
use crate::description::selection::selection;
use crate::error::LocalnetError;
use crate::folder::clock::{now_unix_ms, unix_ms};
use crate::folder::create;
use crate::folder::names::JOURNAL;
use crate::network::Network;
use crate::process::PeerState;
use crate::process::machines::{self, Request};

#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Entry {
    /// An action was executed at `time_unix_ms`. The time inside `action` is ignored.
    Action { time_unix_ms: u64, action: Action },
    /// The user has chosen the block on which this era builds.
    Chosen { chosen_era: ChainId },
    /// All nodes except `absent` were connected. In a scenario, this corresponds to the time
    /// `START_SPREAD`.
    Connected { time_unix_ms: u64, absent: Vec<NodeId> },
    /// The network is in this era from now on.
    Era { time_unix_ms: u64, era: EraNote },
    /// A node is about to be removed. `traces` preserves the faults recorded in its folder.
    Leaving { traces: Traces },
    /// The network has these nodes from now on.
    Roster { time_unix_ms: u64, roster: Roster },
    /// The network has begun to run, or was stopped as a whole.
    Running { is_running: bool },
    /// The added node at `index` has copied the link cuts of the node at `beside`, so both are on
    /// the same side of a partition.
    Side { index: NodeId, beside: NodeId },
}

/// Evidence in a node's files and process of faults that were not injected as actions.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Traces {
    pub(crate) index: NodeId,
    /// The fault changes that clients made through the node's API.
    pub(crate) changes: Vec<FaultChange>,
    /// For a stopped or paused node: the time of its last write, and the equivalent crash or pause
    /// action.
    pub(crate) signal: Option<(u64, Action)>,
    /// Whether the node shut down cleanly, as after SIGTERM.
    #[serde(default)]
    pub(crate) has_shut_down: bool,
}

/// The actions that were executed since `start`, with times relative to `start`.
pub fn actions_since(network: &Network, start: SystemTime) -> Result<Vec<Action>, LocalnetError> {
    let since_start = |entry| match entry {
        Entry::Action { time_unix_ms, action } => {
            let millis = time_unix_ms.checked_sub(unix_ms(start))?;
            Some(action.with_time(Span::from_millis(millis)))
        }
        _ => None,
    };
    Ok(read_lines(&journal_file(network))?.into_iter().filter_map(since_start).collect())
}

/// Clears the journal and the nodes' fault histories, and records the initial nodes and era.
pub(crate) fn begin(network: &Network) -> Result<(), LocalnetError> {
    for index in network.indices() {
        // Most nodes have no such file.
        let _ = fs::remove_file(network.data_path(index).join(CHANGES_FILE));
    }
    let path = journal_file(network);
    fs::write(&path, "").map_err(|error| LocalnetError::io(&path, error))?;
    append(
        network,
        &Entry::Roster { time_unix_ms: now_unix_ms(), roster: Roster::of(network.description()) },
    )?;
    era::note_era(network)
}

/// Records the nodes and the era of a running network, if they differ from the last entries. A
/// change calls this before its commit as well as after, because a journal written by an earlier
/// release has no such entries.
pub(crate) fn note_nodes(network: &Network) -> Result<(), LocalnetError> {
    if !is_open(network) {
        return Ok(());
    }
    let roster = Roster::of(network.description());
    let last =
        read_lines(&journal_file(network))?.into_iter().rev().find_map(|entry| match entry {
            Entry::Roster { roster, .. } => Some(roster),
            _ => None,
        });
    if last.as_ref() != Some(&roster) {
        append(network, &Entry::Roster { time_unix_ms: now_unix_ms(), roster })?;
    }
    era::note_era(network)
}

/// Records that the added node at `index` has copied the link cuts of the node at `beside`.
pub(crate) fn note_side(
    network: &Network,
    index: NodeId,
    beside: NodeId,
) -> Result<(), LocalnetError> {
    append(network, &Entry::Side { index, beside })
}

/// Copies the faults that were set through these nodes' APIs into the journal, before the nodes'
/// folders are deleted.
pub(crate) fn note_leaving(network: &Network, indices: &[NodeId]) -> Result<(), LocalnetError> {
    // A damaged folder must not keep its node from being removed.
    let traces =
        indices.iter().flat_map(|index| self::traces(network, &[*index]).unwrap_or_default());
    for traces in traces.filter(|traces| !traces.changes.is_empty()) {
        append(network, &Entry::Leaving { traces: Traces { signal: None, ..traces } })?;
    }
    Ok(())
}

/// Records that the nodes at `indices` are connected.
pub(crate) fn note_connected(network: &Network, indices: &[NodeId]) -> Result<(), LocalnetError> {
    let mut absent = network.indices();
    absent.retain(|index| !indices.contains(index));
    append(network, &Entry::Connected { time_unix_ms: now_unix_ms(), absent })?;
    append(network, &Entry::Running { is_running: true })
}

/// Records that the whole network is being stopped.
pub(crate) fn end(network: &Network) {
    if is_open(network) {
        // A folder that cannot be written must not keep the nodes from stopping.
        let _ = append(network, &Entry::Running { is_running: false });
    }
}

/// Whether the network has started, and has not been stopped as a whole since.
pub fn is_open(network: &Network) -> bool {
    let entries = read_lines(&journal_file(network)).unwrap_or_default();
    let last = entries.into_iter().rev().find_map(|entry| match entry {
        Entry::Running { is_running } => Some(is_running),
        _ => None,
    });
    last == Some(true)
}

/// When the nodes were connected, in milliseconds since the Unix epoch.
pub(crate) fn connected_unix_ms(network: &Network) -> Result<Option<u64>, LocalnetError> {
    Ok(read_lines(&journal_file(network))?.into_iter().find_map(|entry| match entry {
        Entry::Connected { time_unix_ms, .. } => Some(time_unix_ms),
        _ => None,
    }))
}

/// Records an action that was executed at `time_unix_ms`.
pub(crate) fn note(
    network: &Network,
    time_unix_ms: u64,
    action: &Action,
) -> Result<(), LocalnetError> {
    append(network, &Entry::Action { time_unix_ms, action: action.clone() })
}

pub(crate) fn append(network: &Network, entry: &Entry) -> Result<(), LocalnetError> {
    let path = journal_file(network);
    let line = serde_json::to_string(entry).expect("all keys are strings") + "\n";
    let file = File::options().create(true).append(true).open(&path);
    let written = file.and_then(|mut file| file.write_all(line.as_bytes()));
    written.map_err(|error| LocalnetError::io(&path, error))
}

pub(crate) fn journal_file(network: &Network) -> PathBuf {
    network.dir().join(JOURNAL)
}

/// The traces of these nodes, except for nodes on a failed machine.
pub(crate) fn traces(network: &Network, indices: &[NodeId]) -> Result<Vec<Traces>, LocalnetError> {
    indices.iter().try_for_each(|index| machines::unpack_returned(network, *index))?;
    let (away, here): (Vec<NodeId>, Vec<NodeId>) =
        indices.iter().partition(|index| machines::holder_of(network, **index).is_some());
    let others = network.ask_each::<Vec<Traces>>(&network.within_reach(&away), Request::Traces)?;
    let own = here.into_iter().map(|index| {
        let changes = read_lines(&network.data_path(index).join(CHANGES_FILE))?;
        let has_shut_down = create::run_file(&network.data_path(index)).is_none()
            && network.state(index) == PeerState::Stopped;
        Ok(Traces { index, changes, signal: last_signal(network, index), has_shut_down })
    });
    own.chain(others.into_iter().flatten().map(Ok)).collect()
}

fn last_signal(network: &Network, index: NodeId) -> Option<(u64, Action)> {
    let at = Span::ZERO;
    let peers = selection(&[index]);
    let data = network.data_path(index);
    let action = match network.state(index) {
        PeerState::Paused { .. } => Action::Pause { at, peers },
        PeerState::Stopped => Action::Crash { at, peers, tail: Tail::Kept },
        PeerState::Ready(_) | PeerState::Starting { .. } => return None,
    };
    let files = fs::read_dir(data).ok()?.flatten();
    let written = files.filter_map(|file| file.metadata().ok()?.modified().ok()).max()?;
    Some((unix_ms(written), action))
}

/// Parses a file with one JSON value per line. Skips invalid lines, such as one truncated by a
/// crash.
pub(crate) fn read_lines<T: DeserializeOwned>(path: &Path) -> Result<Vec<T>, LocalnetError> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        read => read.map_err(|error| LocalnetError::io(path, error))?,
    };
    let lines = bytes.split(|byte| *byte == b'\n');
    Ok(lines.filter_map(|line| serde_json::from_slice(line).ok()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::down;
    use crate::description::selection::indices_in;
    use crate::description::settings::Settings;
    use crate::export;

    #[tokio::test]
    async fn actions_are_timed_from_when_the_peers_were_connected() {
        let base = tempfile::tempdir().expect("a directory");
        let network = Network::create(&base.path().join("net"), &Settings::default(), "-".as_ref())
            .expect("the directory is new");
        let pause = Action::Pause { at: Span::ZERO, peers: selection(&[NodeId(1)]) };
        note(&network, 1, &pause).expect("written");
        begin(&network).expect("written");
        append(&network, &Entry::Connected { time_unix_ms: 50_000, absent: vec![NodeId(4)] })
            .expect("written");
        note(&network, 62_500, &pause).expect("written");
        note(&network, 40_000, &Action::Heal { at: Span::ZERO }).expect("written");
        let mut file = File::options().append(true).open(journal_file(&network)).expect("a file");
        file.write_all(b"{\"time_unix").expect("written");
        let scenario = export::run(&network).await.expect("a scenario").scenario;
        let expected =
            [Action::Heal { at: Span::ZERO }, pause.with_time(Span::from_millis(13_500))];
        assert_eq!(scenario.actions, expected);
        assert_eq!(scenario.absent, selection(&[NodeId(4)]));
        assert_eq!(scenario.stop.time, Span::from_millis(43_500));
    }

    #[tokio::test]
    async fn a_peer_that_has_shut_down_is_a_crash_unless_the_whole_network_was_stopped() {
        let base = tempfile::tempdir().expect("a directory");
        let settings = Settings { nodes: 2, ..Settings::default() };
        let mut network = Network::create(&base.path().join("net"), &settings, "-".as_ref())
            .expect("the directory is new");
        let crashed = async |network: &Network| -> Vec<NodeId> {
            let actions = export::run(network).await.expect("a scenario").scenario.actions;
            actions
                .iter()
                .filter(|it| matches!(it, Action::Crash { .. }))
                .flat_map(indices_in)
                .collect()
        };
        assert_eq!(crashed(&network).await, [], "it has never run");
        note_connected(&network, &[NodeId(1)]).expect("written");
        assert_eq!(
            crashed(&network).await,
            [NodeId(1)],
            "the other peer was absent from the beginning"
        );
        down::stop_all(&mut network).await.expect("no peer runs");
        assert_eq!(crashed(&network).await, []);
    }
}
