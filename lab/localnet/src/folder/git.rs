//! Hides a network's directory from git.
//!
//! Users may keep their own files in the directory, so its `.gitignore` names the network's files.
//! No secret depends on that file, which may be the user's: each folder with keys has its own.

use std::fs;
use std::path::Path;

use synod_files::IGNORE_FILE;
use synod_node::api::TOKEN_FILE;

use crate::description::is_peer_name;
use crate::error::LocalnetError;
use crate::folder::{files, wallets};

/// Hides the files of the network in `dir`, including those that it writes later.
pub(crate) fn hide_network(dir: &Path) -> Result<(), LocalnetError> {
    let list = dir.join(IGNORE_FILE);
    if list.symlink_metadata().is_err() {
        files::write(&list, PATTERNS.as_bytes())?;
    }
    let failed = |error| LocalnetError::io(dir, error);
    for entry in fs::read_dir(dir).map_err(failed)? {
        let name = entry.map_err(failed)?.file_name().to_string_lossy().into_owned();
        if is_peer_name(&name) || [TOKEN_FILE, "machines", wallets::FOLDER].contains(&&*name) {
            files::hide_from_git(&dir.join(name))?;
        }
    }
    Ok(())
}

const PATTERNS: &str = include_str!("git/patterns.txt");
