//! The episode of a network: what has happened to it since it was started, and the scenario that
//! repeats it in either host.
//!
//! Actions are in `episode.jsonl`. Faults that were set through a node's API are in that node's own
//! file, and signals that were sent by hand show in the state of its process.

mod changes;
mod description;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_collections::{Collect, SharedSort};
use synod_node::fault_files::{CHANGES_FILE, FaultChange};
use synod_scenario::Scenario;
use synod_scenario::config::{Action, Tail};
use synod_scenario::real::START_SPREAD;
use synod_sim::model::Span;

use crate::control::faults::{indices_in, selection};
use crate::error::LocalnetError;
use crate::machines::Request;
use crate::nodes::network::{Network, PeerState};
use crate::setup::create;

/// The file in a network's directory, with an [`Entry`] in each line.
pub(crate) const EPISODE: &str = "episode.jsonl";
/// How long a scenario goes on after its last action.
const AFTERMATH: Span = Span::from_millis(30_000);

#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Entry {
    /// An action was executed. Its own time means nothing.
    Action { time_unix_ms: u64, action: Action },
    /// All nodes but these were connected. In a scenario, that is so after [`START_SPREAD`].
    Connected { time_unix_ms: u64, absent: Vec<usize> },
    /// The network has begun to run, or was stopped as a whole.
    Running { is_running: bool },
}

/// What a node's files and process tell about faults that were no actions.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Traces {
    index: usize,
    /// What clients of its API have set.
    changes: Vec<FaultChange>,
    /// If it is dead or paused: the time of its last write, and the action that does that.
    signal: Option<(u64, Action)>,
    /// Whether it has ended in order, as after SIGTERM.
    #[serde(default)]
    has_shut_down: bool,
}

/// The time in milliseconds since the Unix epoch.
pub(crate) fn now_unix_ms() -> u64 {
    unix_ms(SystemTime::now())
}

fn unix_ms(time: SystemTime) -> u64 {
    time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_millis() as u64
}

impl Network {
    /// A scenario of this network with all faults since it was last started, at their times.
    pub fn export(&self) -> Result<Scenario, LocalnetError> {
        let mut scenario = description::of(self)?;
        let mut timed = Vec::new();
        let mut origin = None;
        let mut never_started = Vec::new();
        for entry in read_lines(&self.episode_path())? {
            match entry {
                Entry::Action { time_unix_ms, action } => timed.push((time_unix_ms, action)),
                Entry::Connected { time_unix_ms, absent } => {
                    origin = Some(time_unix_ms);
                    scenario.absent = selection(&absent);
                    never_started = absent;
                }
                Entry::Running { .. } => {}
            }
        }
        let mut signals = Vec::new();
        let is_running = self.is_episode_open() || self.running_count() > 0;
        for Traces { index, changes, signal, has_shut_down } in self.traces(&self.indices())? {
            // To stop the whole network is no fault.
            let signal = signal.filter(|_| is_running || !has_shut_down);
            let ours = |time: u64| time.saturating_add_signed(-self.clock_ahead_ms(index) as i64);
            for change in changes {
                let actions = changes::actions(self.peers(), index, &change);
                timed.extend(actions.into_iter().map(|action| (ours(change.time_unix_ms), action)));
            }
            signals.extend(signal.map(|(time, action)| (index, (ours(time), action))));
        }
        timed.shared_sort_by_key(|(time_unix_ms, _)| *time_unix_ms);
        let explained = halted_by(&timed, never_started);
        signals.retain(|(index, _)| !explained.contains(index));
        timed.extend(signals.into_iter().map(|(_, signal)| signal));
        timed.shared_sort_by_key(|(time_unix_ms, _)| *time_unix_ms);
        let origin = origin.or(timed.first().map(|(time, _)| *time)).unwrap_or_default();
        let spread_ms = START_SPREAD.as_millis() as u64;
        // A repair gives a real adversary its configured behaviour back, and a simulated one none.
        let configured = scenario.actions.clone();
        for (time_unix_ms, action) in timed {
            let at = Span::from_millis((time_unix_ms + spread_ms).saturating_sub(origin));
            let is_repaired = |turn: &&Action| match action {
                Action::Repair { .. } => action.peers().contains(&turn.peers()[0]),
                _ => matches!(action, Action::Heal { .. }),
            };
            let actions = [&action].into_iter().chain(configured.iter().filter(is_repaired));
            scenario.actions.extend(actions.map(|action| action.clone().with_time(at)));
        }
        let last = scenario.actions.last().map_or(Span::ZERO, Action::at);
        let load_from = scenario.load.as_ref().map_or(Span::ZERO, |load| load.from);
        scenario.stop.time = Span::from_nanos(last.max(load_from).nanos() + AFTERMATH.nanos());
        scenario.stop.blocks = None;
        match scenario.check() {
            Ok(()) => Ok(scenario),
            Err(error) => Err(LocalnetError::Check {
                what: format!("no scenario describes this network: {error}"),
            }),
        }
    }

    /// The actions that were executed since `start`, with their times counted from there.
    pub fn actions_since(&self, start: SystemTime) -> Result<Vec<Action>, LocalnetError> {
        let since_start = |entry| match entry {
            Entry::Action { time_unix_ms, action } => {
                let millis = time_unix_ms.checked_sub(unix_ms(start))?;
                Some(action.with_time(Span::from_millis(millis)))
            }
            Entry::Connected { .. } | Entry::Running { .. } => None,
        };
        Ok(read_lines(&self.episode_path())?.into_iter().filter_map(since_start).collect())
    }

    /// Forgets the last episode.
    pub(crate) fn begin_episode(&self) -> Result<(), LocalnetError> {
        for index in self.indices() {
            // Most nodes have no such file.
            let _ = fs::remove_file(self.data_path(index).join(CHANGES_FILE));
        }
        let path = self.episode_path();
        fs::write(&path, "").map_err(|error| LocalnetError::io(&path, error))
    }

    /// Notes that the nodes at `indices` are connected.
    pub(crate) fn note_connected(&self, indices: &[usize]) -> Result<(), LocalnetError> {
        let mut absent = self.indices();
        absent.retain(|index| !indices.contains(index));
        self.append(&Entry::Connected { time_unix_ms: now_unix_ms(), absent })?;
        self.append(&Entry::Running { is_running: true })
    }

    /// Notes that the network is being stopped as a whole.
    pub(crate) fn end_episode(&self) {
        if self.is_episode_open() {
            // A folder that cannot be written must not keep the nodes from stopping.
            let _ = self.append(&Entry::Running { is_running: false });
        }
    }

    /// Whether the network has started, and has not been stopped as a whole since.
    fn is_episode_open(&self) -> bool {
        let entries = read_lines(&self.episode_path()).unwrap_or_default();
        let last = entries.into_iter().rev().find_map(|entry| match entry {
            Entry::Action { .. } | Entry::Connected { .. } => None,
            Entry::Running { is_running } => Some(is_running),
        });
        last == Some(true)
    }

    /// When the nodes were connected, in milliseconds since the Unix epoch.
    pub(crate) fn connected_unix_ms(&self) -> Result<Option<u64>, LocalnetError> {
        Ok(read_lines(&self.episode_path())?.into_iter().find_map(|entry| match entry {
            Entry::Action { .. } | Entry::Running { .. } => None,
            Entry::Connected { time_unix_ms, .. } => Some(time_unix_ms),
        }))
    }

    /// Notes an action that was executed at this time.
    pub(crate) fn note(&self, time_unix_ms: u64, action: &Action) -> Result<(), LocalnetError> {
        self.append(&Entry::Action { time_unix_ms, action: action.clone() })
    }

    fn append(&self, entry: &Entry) -> Result<(), LocalnetError> {
        let path = self.episode_path();
        let line = synod_formats::to_json(entry).expect("all keys are strings") + "\n";
        let file = File::options().create(true).append(true).open(&path);
        let written = file.and_then(|mut file| file.write_all(line.as_bytes()));
        written.map_err(|error| LocalnetError::io(&path, error))
    }

    fn episode_path(&self) -> PathBuf {
        self.dir().join(EPISODE)
    }

    /// The traces of these nodes, but for those that a failed machine holds.
    pub(crate) fn traces(&self, indices: &[usize]) -> Result<Vec<Traces>, LocalnetError> {
        indices.iter().try_for_each(|index| self.unpack_returned(*index))?;
        let (away, here): (Vec<usize>, Vec<usize>) =
            indices.iter().partition(|index| self.holder_of(**index).is_some());
        let others = self.ask_each::<Vec<Traces>>(&self.within_reach(&away), Request::Traces)?;
        let own = here.into_iter().map(|index| {
            let changes = read_lines(&self.data_path(index).join(CHANGES_FILE))?;
            let has_shut_down = create::run_file(&self.data_path(index)).is_none()
                && self.state(index) == PeerState::Stopped;
            Ok(Traces { index, changes, signal: self.last_signal(index), has_shut_down })
        });
        own.chain(others.into_iter().flatten().map(Ok)).collect()
    }

    fn last_signal(&self, index: usize) -> Option<(u64, Action)> {
        let at = Span::ZERO;
        let peers = selection(&[index]);
        let data = self.data_path(index);
        let action = match self.state(index) {
            PeerState::Paused { .. } => Action::Pause { at, peers },
            PeerState::Stopped => Action::Crash { at, peers, tail: Tail::Kept },
            PeerState::Ready(_) | PeerState::Starting { .. } => return None,
        };
        let files = fs::read_dir(data).ok()?.flatten();
        let written = files.filter_map(|file| file.metadata().ok()?.modified().ok()).max()?;
        Some((unix_ms(written), action))
    }
}

/// The nodes that are dead or paused after these actions, if the `absent` ones were before.
fn halted_by(timed: &[(u64, Action)], absent: Vec<usize>) -> BTreeSet<usize> {
    let mut halted = absent.collect_set();
    for (_, action) in timed {
        match action {
            Action::Crash { .. } | Action::Pause { .. } | Action::Wipe { .. } => {
                halted.extend(indices_in(action));
            }
            Action::Heal { .. } => halted.clear(),
            Action::Resume { .. } | Action::Start { .. } => {
                indices_in(action).iter().for_each(|index| _ = halted.remove(index));
            }
            _ => {}
        }
    }
    halted
}

/// The values in a file with one in each line. A line that a crash has cut short is left out.
fn read_lines<T: DeserializeOwned>(path: &Path) -> Result<Vec<T>, LocalnetError> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        read => read.map_err(|error| LocalnetError::io(path, error))?,
    };
    let lines = bytes.split(|byte| *byte == b'\n');
    Ok(lines.filter_map(|line| synod_formats::from_json_bytes(line).ok()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::settings::Settings;

    #[test]
    fn actions_are_timed_from_when_the_peers_were_connected() {
        let base = tempfile::tempdir().expect("a directory");
        let network = Network::create(&base.path().join("net"), &Settings::default(), "-".as_ref())
            .expect("the directory is new");
        let pause = Action::Pause { at: Span::ZERO, peers: selection(&[1]) };
        network.note(1, &pause).expect("written");
        network.begin_episode().expect("written");
        network
            .append(&Entry::Connected { time_unix_ms: 50_000, absent: vec![4] })
            .expect("written");
        network.note(62_500, &pause).expect("written");
        network.note(40_000, &Action::Heal { at: Span::ZERO }).expect("written");
        let mut file = File::options().append(true).open(network.episode_path()).expect("a file");
        file.write_all(b"{\"time_unix").expect("written");
        let scenario = network.export().expect("a scenario");
        let expected =
            [Action::Heal { at: Span::ZERO }, pause.with_time(Span::from_millis(13_500))];
        assert_eq!(scenario.actions, expected);
        assert_eq!(scenario.absent, selection(&[4]));
        assert_eq!(scenario.stop.time, Span::from_millis(43_500));
    }

    #[tokio::test]
    async fn a_peer_that_has_shut_down_is_a_crash_unless_the_whole_network_was_stopped() {
        let base = tempfile::tempdir().expect("a directory");
        let settings = Settings { nodes: 2, ..Settings::default() };
        let mut network = Network::create(&base.path().join("net"), &settings, "-".as_ref())
            .expect("the directory is new");
        let crashed = |network: &Network| -> Vec<usize> {
            let actions = network.export().expect("a scenario").actions;
            actions
                .iter()
                .filter(|it| matches!(it, Action::Crash { .. }))
                .flat_map(indices_in)
                .collect()
        };
        assert_eq!(crashed(&network), [0; 0], "it has never run");
        network.note_connected(&[1]).expect("written");
        assert_eq!(crashed(&network), [1], "the other peer was absent from the beginning");
        network.stop_all().await.expect("no peer runs");
        assert_eq!(crashed(&network), [0; 0]);
    }
}
