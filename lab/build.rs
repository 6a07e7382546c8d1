//! Sets `SYNOD_COMMIT`, the commit that the program is built from, for failure reports. It is read
//! from the files in `.git`, so that the build does not need git. Without a repository the variable
//! is not set.
//!
//! Only release builds set the variable, because a build that depends on it must link again after
//! each commit.

use std::fs;
use std::path::{Path, PathBuf};

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if std::env::var("PROFILE").is_ok_and(|profile| profile == "release")
        && let Some(commit) = commit(Path::new("../.git"))
    {
        println!("cargo::rustc-env=SYNOD_COMMIT={commit}");
    }
}

/// The abbreviated hash of the commit that is checked out.
fn commit(git: &Path) -> Option<String> {
    let read = |path: PathBuf| {
        println!("cargo::rerun-if-changed={}", path.display());
        fs::read_to_string(path).ok()
    };
    let head = read(git.join("HEAD"))?;
    let hash = match head.trim().strip_prefix("ref: ") {
        None => head.trim().to_owned(),
        Some(name) => match read(git.join(name)) {
            Some(hash) => hash.trim().to_owned(),
            None => {
                let packed = read(git.join("packed-refs"))?;
                let line = packed.lines().find(|line| line.ends_with(name))?;
                line.split_whitespace().next()?.to_owned()
            }
        },
    };
    let is_hash = hash.len() >= DIGITS && hash.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_hash.then(|| hash[..DIGITS].to_owned())
}

/// The length of git's abbreviated hashes.
const DIGITS: usize = 7;
