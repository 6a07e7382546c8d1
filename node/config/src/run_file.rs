//! `run.json`: tells other programs on the machine how to reach a running node.

use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_files::{DEFAULT_MODE, Durability};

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
        let mut text = serde_json::to_string_pretty(self)?;
        text.push('\n');
        synod_files::write(&Self::path(data), text.as_bytes(), DEFAULT_MODE, Durability::File)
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
        synod_files::remove_file(&Self::path(data))
    }
}
