//! Helpers for the tests of this crate.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// Writes a program to `dir` that is started like a node, with `node --config FILE`, but only
/// waits.
pub(crate) fn waiting_program(dir: &Path) -> PathBuf {
    let path = dir.join("waits");
    fs::write(&path, "#!/bin/sh\nwhile :; do read line < /dev/tty || sleep 1; done\n")
        .expect("a writable directory");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755))
        .expect("the file can be made executable");
    path
}
