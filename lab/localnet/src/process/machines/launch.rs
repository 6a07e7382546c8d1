//! The messages that a command and a supervisor exchange when the supervisor is launched.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use synod_machine::Bytes;

use super::channel::Key;

/// The parameters that a supervisor receives when it starts.
#[derive(Serialize, Deserialize)]
pub(crate) struct Assignment {
    pub(crate) machine: String,
    /// The network's id, from its roster.
    pub(crate) network: Bytes<8>,
    pub(crate) key: Key,
    /// The address at which the supervisor listens. By default, the address at which SSH reached
    /// the machine.
    pub(crate) address: Option<IpAddr>,
    /// The network's directory, if the machine sees it.
    pub(crate) home: Option<PathBuf>,
}

/// A supervisor's first message: its address, or why it could not start.
pub(crate) type Greeting = Result<SocketAddr, String>;

/// The prefix that marks a greeting on the standard output.
pub(crate) const MARK: &str = "synod says: ";
