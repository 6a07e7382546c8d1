//! What files and other processes learn of the protocols that `--protocol` has loaded.
//!
//! People pass networks and results around, so a file holds only a [`Fingerprint`]. No command that
//! starts a protocol is ever read from a file.

use std::process::Command;

use crate::{LoadError, Protocol};
use serde::{Deserialize, Serialize};
use synod_text::escape;

/// Identifies a protocol's code without saying how to run it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fingerprint {
    name: String,
    digest: String,
}

/// Why a protocol cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ProtocolError {
    /// The loaded protocol has other code than a file says.
    #[error(
        "the protocol `{name}` has changed since {subject} was made: its digest was \
         {expected:.12}, and is {got:.12}"
    )]
    Changed {
        /// The protocol's name.
        name: String,
        /// What was made with it, such as "the network".
        subject: &'static str,
        /// The digest in the file.
        expected: String,
        /// The digest of the loaded protocol.
        got: String,
    },
    /// The protocol has raised an exception, hung, died or answered nonsense.
    #[error("{0}")]
    Failed(String),
    /// The command does not start a protocol.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// A file names a protocol that is not loaded.
    #[error("{subject} needs the protocol `{name}`, which is not loaded")]
    Missing {
        /// The protocol's name.
        name: String,
        /// What needs it, such as "the network".
        subject: &'static str,
    },
}

impl Fingerprint {
    /// The fingerprint of an engine, if it is a loaded protocol.
    pub fn of(engine: &str) -> Option<Self> {
        let protocol = crate::find(engine)?;
        Some(Self { name: engine.to_owned(), digest: protocol.digest().to_owned() })
    }

    /// Checks that a protocol of this name is loaded. That is enough to read what it has made.
    pub fn check_loaded(&self, subject: &'static str) -> Result<&Protocol, ProtocolError> {
        let missing = || ProtocolError::Missing { name: self.name.clone(), subject };
        crate::find(&self.name).ok_or_else(missing)
    }

    /// Checks that the loaded protocol has this digest too, as it must before it runs.
    pub fn check_unchanged(&self, subject: &'static str) -> Result<(), ProtocolError> {
        let got = self.check_loaded(subject)?.digest();
        if got == self.digest {
            return Ok(());
        }
        let Self { name, digest: expected } = self.clone();
        Err(ProtocolError::Changed { name, subject, expected, got: got.to_owned() })
    }
}

/// The options that load this process's protocols, each after a space, for a command that the user
/// may copy.
pub fn options() -> String {
    options_with(|protocol| protocol.given().to_owned())
}

/// Like [`options`], for a command that runs in another folder.
pub fn absolute_options() -> String {
    options_with(Protocol::command)
}

/// Gives another process of this program the protocols of this one, and no others.
pub fn pass_to(process: &mut Command) -> &mut Command {
    let commands = Vec::from_iter(crate::loaded().into_iter().map(Protocol::command));
    process.env(INHERITED, serde_json::Value::from(commands).to_string())
}

/// The commands that this process has got through [`pass_to`]. It must then ignore `--protocol`,
/// because its arguments may come from a file or a web page.
pub fn inherited() -> Option<Vec<String>> {
    serde_json::from_str(&std::env::var(INHERITED).ok()?).ok()
}

/// Holds a list in JSON, so that no character of a path can begin another command.
const INHERITED: &str = "SYNOD_INHERITED_PROTOCOLS";

/// Whether the reason of a failed run is a mistake of a loaded protocol. A run's failure is only a
/// panic's message, so its words must tell.
pub fn is_failure(reason: &str) -> bool {
    let mut names = crate::loaded().into_iter().map(Protocol::name);
    names.any(|name| reason.contains(&format!("the protocol `{name}` ")))
}

fn options_with(command: impl Fn(&Protocol) -> String) -> String {
    let option = |protocol| format!(" --protocol {}", escape::shell(command(protocol)));
    crate::loaded().into_iter().map(option).collect()
}
