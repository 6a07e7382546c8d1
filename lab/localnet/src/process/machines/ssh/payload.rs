//! The program that is copied to a host, and what `launch.sh` checks about it there.

use std::fs;
use std::path::Path;
use std::process::Command;

use sha2::{Digest as _, Sha256};
use synod_machine::Bytes;
use synod_node::config::ConfigError;
use synod_scenario::input;

use crate::error::LocalnetError;

/// A program to copy.
pub(super) struct Payload {
    pub(super) bytes: Vec<u8>,
    /// The program's hash, which names its folder on the host.
    pub(super) digest: String,
    /// What `uname -sm` must print on the host. Empty if that is not known.
    pub(super) system: String,
    /// What its `--version` must print. Empty if it needs no check.
    version: String,
}

impl Payload {
    /// The program that runs here, which needs a system like this one.
    pub(super) fn own(path: &Path) -> Result<Self, LocalnetError> {
        let failed = |error| LocalnetError::io(path, error);
        let name = nix::sys::utsname::uname().map_err(|error| failed(error.into()))?;
        let system = format!("{} {}", name.sysname().display(), name.machine().display());
        Ok(Self { system, ..Self::new(fs::read(path).map_err(failed)?) })
    }

    /// A program that the user has named. It must be of the same release as `own`, which can be
    /// checked only on the host.
    pub(super) fn named(path: &Path, own: &Path) -> Result<Self, LocalnetError> {
        let bytes = input::read(path, PROGRAM_BYTES_MAX)
            .map_err(|source| ConfigError::Read { path: path.to_owned(), source })?;
        let output = Command::new(own).arg("--version").output();
        let printed = output.map_err(|error| LocalnetError::io(own, error))?.stdout;
        let version = String::from_utf8_lossy(&printed).trim().to_owned();
        Ok(Self { version, ..Self::new(bytes) })
    }

    /// The first two lines that the script reads.
    pub(super) fn description(&self) -> String {
        format!("{} {} {}\n{}", self.digest, self.bytes.len(), self.system, self.version)
    }

    fn new(bytes: Vec<u8>) -> Self {
        let mut digest = Bytes::<32>(Sha256::digest(&bytes).into()).to_string();
        digest.truncate(DIGEST_DIGITS);
        Self { bytes, digest, system: String::new(), version: String::new() }
    }
}

/// The length of a digest: enough to tell the builds of one user apart.
const DIGEST_DIGITS: usize = 16;
/// The size limit of a named program: above the size of a build with debug information.
const PROGRAM_BYTES_MAX: u64 = 1 << 31;
