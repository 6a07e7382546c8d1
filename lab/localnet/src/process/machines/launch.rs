//! What a command and a supervisor tell each other when the supervisor is launched.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use synod_machine::Bytes;

use super::channel::Key;

/// What a supervisor is told when it starts.
#[derive(Serialize, Deserialize)]
pub(crate) struct Assignment {
    pub(crate) machine: String,
    /// The id in the network's roster.
    pub(crate) network: Bytes<8>,
    pub(crate) key: Key,
    /// Where it listens. By default, where SSH has reached the machine.
    pub(crate) address: Option<IpAddr>,
    /// The network's directory, if the machine sees it.
    pub(crate) home: Option<PathBuf>,
}

/// The address of a supervisor that has started, or why it could not.
pub(crate) type Greeting = Result<SocketAddr, String>;

/// What precedes a greeting on the standard output.
pub(crate) const MARK: &str = "synod says: ";
