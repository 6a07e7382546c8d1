//! Distinguishes the hosts and Slurm options that this user has given from somebody else's.
//!
//! The folders of networks and results store these settings, and people pass such folders around. A
//! setting logs in to hosts or books machines as the user, and can name a program to run. It is
//! therefore stored with an [`Approval`], which only the user's own secret can produce.

use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use synod_files::{Durability, PRIVATE_MODE};
use synod_machine::Bytes;

use super::roster::random;

/// The proof that this user has given a value on a command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Approval(Bytes<32>);

impl Approval {
    /// Approves a value. Returns `None` if the user has no folder for a secret. The current command
    /// must still work then, but later commands have to name the value again.
    pub(super) fn of(value: &impl Serialize) -> Option<Self> {
        let path = secret_path()?;
        if !path.exists() {
            // If another command creates the secret first, that secret is used.
            let _ = create_secret(&path);
        }
        Self::with_secret(&path, value)
    }

    /// Whether this user made this approval for `value`.
    pub(super) fn covers(self, value: &impl Serialize) -> bool {
        secret_path().and_then(|path| Self::with_secret(&path, value)) == Some(self)
    }

    fn with_secret(path: &Path, value: &impl Serialize) -> Option<Self> {
        let secret = fs::read(path).ok().filter(|secret| secret.len() == SECRET_BYTES)?;
        let value = serde_json::to_vec(value).ok()?;
        // With the secret last, nobody can extend the digest of one value to that of another.
        Some(Self(Bytes(Sha256::new_with_prefix(value).chain_update(secret).finalize().into())))
    }
}

/// The path of the user's secret. Relative paths in the environment are ignored, because they could
/// lead into somebody else's folder.
fn secret_path() -> Option<PathBuf> {
    let is_absolute = |path: &PathBuf| path.is_absolute();
    let named = std::env::var_os("XDG_STATE_HOME").map(PathBuf::from).filter(is_absolute);
    let usual = || Some(std::env::home_dir().filter(is_absolute)?.join(".local/state"));
    Some(named.or_else(usual)?.join("synod/secret"))
}

/// Writes a new secret atomically. Never replaces an existing secret.
fn create_secret(path: &Path) -> io::Result<()> {
    synod_files::create_secret_folder(synod_files::folder_of(path))?;
    synod_files::hide_from_git(path)?;
    let secret = random::<SECRET_BYTES>().map_err(io::Error::other)?;
    synod_files::write_new(path, &secret.0, PRIVATE_MODE, Durability::File)
}

const SECRET_BYTES: usize = 32;

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn an_approval_depends_on_the_value_and_on_a_secret_that_stays() {
        let home = tempfile::tempdir().expect("a directory");
        let [own, other] = ["own/secret", "other/secret"].map(|name| home.path().join(name));
        assert_eq!(Approval::with_secret(&own, &"rack1"), None);
        create_secret(&own).and(create_secret(&other)).expect("a writable directory");
        let approval = Approval::with_secret(&own, &"rack1");
        assert_ne!(Approval::with_secret(&own, &"rack2"), approval);
        assert_ne!(Approval::with_secret(&other, &"rack1"), approval);

        create_secret(&own).expect_err("it exists");
        assert_eq!(Approval::with_secret(&own, &"rack1"), approval);
        assert_eq!(own.metadata().expect("it exists").permissions().mode() & 0o777, 0o600);
        fs::remove_file(own.with_file_name(synod_files::IGNORE_FILE)).expect("it is hidden");
        assert_eq!(fs::read_dir(home.path().join("own")).expect("it exists").count(), 1);
    }
}
