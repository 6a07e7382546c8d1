//! The files in a node's data folder that keep its injected faults through restarts.

use std::fs;
use std::io::{self, Write as _};
use std::path::Path;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use synod_files::{DEFAULT_MODE, Durability};

use crate::Faults;

/// The present [`Faults`], if the node has had any. Whoever injects faults into a node that is down
/// or paused writes this file.
pub const FAULTS_FILE: &str = "faults.json";
/// Says that the store comes from a snapshot, and has the [`Faults`] of that moment. The next start
/// makes it the [`FAULTS_FILE`]. Delays and losses are left to whoever starts the node, because
/// they can keep it from connecting.
pub const RESTORED_FILE: &str = "restored.json";
/// A [`FaultChange`] in each line, for the requests that the [`FAULTS_FILE`] did not foretell.
pub const CHANGES_FILE: &str = "fault-changes.jsonl";

/// Further changes are not listed. A day with one a second needs less.
const CHANGES_BYTES_MAX: u64 = 64 << 20;

/// A client of the API has replaced the faults.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FaultChange {
    /// The time in milliseconds since the Unix epoch.
    pub time_unix_ms: u64,
    /// The faults until then.
    pub before: Faults,
    /// The faults from then on.
    pub after: Faults,
}

/// Reads a file with faults. Without the file, there are none.
pub fn read(path: &Path) -> io::Result<Faults> {
    match fs::read(path) {
        Ok(bytes) => Ok(serde_json::from_slice(&bytes)?),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Faults::default()),
        Err(error) => Err(error),
    }
}

/// Replaces a file with faults atomically.
pub fn write(path: &Path, faults: &Faults) -> io::Result<()> {
    synod_files::write(path, &serde_json::to_vec(faults)?, DEFAULT_MODE, Durability::Unsynced)
}

/// Keeps the faults that a client has set, and lists the change.
pub fn record(data: &Path, faults: &Faults) -> io::Result<()> {
    let before = read(&data.join(FAULTS_FILE)).unwrap_or_default();
    if before == *faults {
        return Ok(());
    }
    write(&data.join(FAULTS_FILE), faults)?;
    let mut changes =
        fs::File::options().create(true).append(true).open(data.join(CHANGES_FILE))?;
    if changes.metadata()?.len() > CHANGES_BYTES_MAX {
        return Ok(());
    }
    let time_unix_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
    let change = FaultChange { time_unix_ms, before, after: faults.clone() };
    changes.write_all((serde_json::to_string(&change)? + "\n").as_bytes())
}
