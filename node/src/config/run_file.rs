//! `run.json`: tells other programs on the machine how to reach a running node.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

/// The file's content. A node writes the file to its data folder when it is ready and removes it
/// when it stops. After a crash the file remains and names a process that no longer exists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunFile {
    /// The node's process id.
    pub pid: u32,
    /// Its name.
    pub name: String,
    /// Its libp2p peer id.
    pub peer_id: String,
    /// The addresses at which it listens, each with `/p2p/<peer id>` at the end.
    pub listen: Vec<String>,
    /// The address of its HTTP API.
    pub api: SocketAddr,
    /// The chain's id.
    pub chain_id: String,
    /// When the node started, in milliseconds since the Unix epoch.
    pub started_unix_ms: u64,
}

impl RunFile {
    /// The file's name in the data folder.
    pub const NAME: &'static str = "run.json";

    /// The file's path in the data folder `data`.
    pub fn path(data: &Path) -> PathBuf {
        data.join(Self::NAME)
    }

    /// Writes the file atomically to the folder `data`.
    pub fn write(&self, data: &Path) -> io::Result<()> {
        let temporary_path = data.join(format!(".{}.{}", Self::NAME, self.pid));
        let mut text = serde_json::to_string_pretty(self)?;
        text.push('\n');
        let written = File::create(&temporary_path).and_then(|mut file| {
            file.write_all(text.as_bytes())?;
            file.sync_data()
        });
        let renamed = written.and_then(|()| fs::rename(&temporary_path, Self::path(data)));
        if renamed.is_err() {
            // Return the first error, not an error of the removal.
            let _ = fs::remove_file(&temporary_path);
        }
        renamed
    }

    /// Reads the file from the folder `data`, or returns `None` if it does not exist.
    pub fn read(data: &Path) -> io::Result<Option<Self>> {
        match fs::read(Self::path(data)) {
            Ok(text) => Ok(Some(serde_json::from_slice(&text)?)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Removes the file from the folder `data`, if it exists.
    pub fn remove(data: &Path) -> io::Result<()> {
        match fs::remove_file(Self::path(data)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            Ok(()) | Err(_) => Ok(()),
        }
    }
}
