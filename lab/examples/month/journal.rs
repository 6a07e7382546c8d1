//! The folder of a run: what was asked for, and what has happened. A run that was interrupted goes
//! on from there.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, fs, io};

use serde::{Deserialize, Serialize};
use synod_files::{DEFAULT_MODE, Durability};
use synod_localnet::description::settings::Consensus;

use crate::schedule::Kind;
use crate::tools::SmallDisk;

/// What determines a run. The first command writes it, and later ones go on with it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    pub(crate) consensus: Consensus,
    pub(crate) nodes: usize,
    /// Payments per second.
    pub(crate) rate: f64,
    /// The duration, without the time between the parts.
    pub(crate) seconds: u64,
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, consensus, nodes, rate, seconds } = self;
        let consensus = consensus.about().name;
        let minutes = seconds / 60;
        write!(
            f,
            "{minutes} minutes of {consensus} with {nodes} peers and {rate} payments/s, seed {seed}"
        )
    }
}

/// An event that has happened: a line of `events.jsonl`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// The kind; none for the end of the run.
    pub(crate) kind: Option<Kind>,
    /// The time since the start, without the time between the parts.
    pub(crate) seconds: f64,
    /// What happened, or what was wrong.
    pub(crate) text: String,
    /// Whether a check failed.
    pub(crate) failed: bool,
    /// How long peers took to restart.
    pub(crate) restart_seconds: Vec<f64>,
}

impl Entry {
    /// The end of a run, without anything to tell yet.
    pub(crate) const fn end(elapsed: Duration) -> Self {
        let seconds = elapsed.as_secs_f64();
        Self {
            kind: None,
            seconds,
            text: String::new(),
            failed: false,
            restart_seconds: Vec::new(),
        }
    }
}

/// The folder of a run.
#[derive(Debug)]
pub(crate) struct Journal {
    folder: PathBuf,
    pub(crate) plan: Plan,
    pub(crate) entries: Vec<Entry>,
}

impl Journal {
    /// Opens the run in `folder`, or begins the one that `plan` describes.
    pub(crate) fn open(folder: &Path, plan: &Plan) -> Result<Self, String> {
        let failed = |error| format!("{}: {error}", folder.display());
        fs::create_dir_all(folder).map_err(failed)?;
        let folder = folder.canonicalize().map_err(failed)?;
        let path = folder.join("plan.json");
        let plan = match fs::read_to_string(&path) {
            Ok(text) => serde_json::from_str(&text)
                .map_err(|error| format!("{}: {error}", path.display()))?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                fs::write(&path, serde_json::to_string(plan).expect("a plan is JSON"))
                    .map_err(failed)?;
                plan.clone()
            }
            Err(error) => return Err(failed(error)),
        };
        let text = fs::read_to_string(folder.join(EVENTS)).unwrap_or_default();
        let entries = text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        Ok(Self { folder, plan, entries })
    }

    /// The path of a file or folder of the run.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// The number of events that have happened.
    pub(crate) fn events(&self) -> usize {
        self.entries.iter().filter(|entry| entry.kind.is_some()).count()
    }

    /// The time that has been spent on the run.
    pub(crate) fn elapsed(&self) -> Duration {
        Duration::from_secs_f64(self.entries.last().map_or(0.0, |entry| entry.seconds))
    }

    /// Whether the run has come to its end.
    pub(crate) fn is_finished(&self) -> bool {
        self.entries.last().is_some_and(|entry| entry.kind.is_none() && !entry.failed)
    }

    pub(crate) fn append(&mut self, entry: Entry) -> Result<(), String> {
        self.entries.push(entry);
        let lines = self
            .entries
            .iter()
            .map(|entry| serde_json::to_string(entry).expect("an entry is JSON") + "\n");
        // The file is replaced at once, so that an interruption leaves no part of a line.
        let text: String = lines.collect();
        let path = self.path(EVENTS);
        let written =
            synod_files::write(&path, text.as_bytes(), DEFAULT_MODE, Durability::Unsynced);
        written.map_err(|error| format!("{}: {error}", path.display()))
    }

    /// The small disk that an interrupted event has left.
    pub(crate) fn small_disk(&self) -> Option<SmallDisk> {
        serde_json::from_str(&fs::read_to_string(self.folder.join(SMALL_DISK)).ok()?).ok()
    }

    /// Remembers a small disk until it is removed.
    pub(crate) fn set_small_disk(&self, disk: Option<&SmallDisk>) -> Result<(), String> {
        let path = self.folder.join(SMALL_DISK);
        let changed = match disk {
            Some(disk) => {
                fs::write(&path, serde_json::to_string(disk).expect("a small disk is JSON"))
            }
            None => fs::remove_file(&path),
        };
        changed.map_err(|error| format!("{}: {error}", path.display()))
    }
}

const EVENTS: &str = "events.jsonl";
const SMALL_DISK: &str = "small-disk.json";

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(seed: u64) -> Plan {
        Plan { seed, consensus: Consensus::of("pow"), nodes: 5, rate: 20.0, seconds: 600 }
    }

    fn entry(kind: Option<Kind>, seconds: f64) -> Entry {
        Entry {
            kind,
            seconds,
            text: "peer1 is back".to_owned(),
            failed: false,
            restart_seconds: vec![0.8],
        }
    }

    #[test]
    fn a_run_goes_on_where_it_was_interrupted() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut first = Journal::open(folder.path(), &plan(7)).expect("a new run");
        first.append(entry(Some(Kind::Kill), 12.5)).expect("a writable folder");
        let second = Journal::open(folder.path(), &plan(8)).expect("the same run");
        assert_eq!((second.plan.seed, second.events()), (7, 1));
        assert_eq!(second.elapsed(), Duration::from_millis(12_500));
        assert!(!second.is_finished());
    }

    #[test]
    fn a_run_is_finished_when_its_last_check_has_passed() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut journal = Journal::open(folder.path(), &plan(7)).expect("a new run");
        journal.append(Entry { failed: true, ..entry(None, 600.0) }).expect("a writable folder");
        assert!(!journal.is_finished());
        journal.append(entry(None, 610.0)).expect("a writable folder");
        assert!(journal.is_finished());
    }
}
