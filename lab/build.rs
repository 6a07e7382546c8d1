//! Records which sources the program is built from. It reads the files in `.git`, so that the build
//! does not need git.
//!
//! - `SYNOD_COMMIT` is the abbreviated commit, for failure reports. Debug builds of a developer's
//!   checkout do not set it, because they would have to link again after each commit.
//! - `SYNOD_GIT_URL` and `SYNOD_GIT_COMMIT` are set if cargo fetched the sources from a git
//!   repository, as `cargo install --git` does. `synod new` writes them into its crates.
//! - `tested.lock` in `OUT_DIR` is the `Cargo.lock` of such sources, and empty for others.

#[path = "src/fetch_head.rs"]
mod fetch_head;

use std::path::{Path, PathBuf};
use std::{env, fs};

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let package = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").expect("cargo sets it"));
    let checkout = package.parent().unwrap_or(&package);
    // cargo marks its own checkouts with this file. Their commit never changes.
    let is_fetched = checkout.join(".cargo-ok").exists();
    let is_release = env::var("PROFILE").is_ok_and(|profile| profile == "release");
    let mut lock_file = String::new();
    if (is_fetched || is_release)
        && let Some(commit) = commit(&checkout.join(".git"))
    {
        println!("cargo::rustc-env=SYNOD_COMMIT={}", &commit[..DIGITS]);
        if is_fetched && let Some(url) = fetched_from(checkout) {
            println!("cargo::rustc-env=SYNOD_GIT_URL={url}");
            println!("cargo::rustc-env=SYNOD_GIT_COMMIT={commit}");
            lock_file = fs::read_to_string(checkout.join("Cargo.lock")).unwrap_or_default();
        }
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets it"));
    fs::write(out.join("tested.lock"), lock_file).expect("cargo's output folder can be written");
}

/// The hash of the commit that is checked out.
fn commit(git: &Path) -> Option<String> {
    if !git.is_dir() {
        // cargo would take a watched file that does not exist for a changed one in every build.
        return None;
    }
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
    is_hash.then_some(hash)
}

/// The length of git's abbreviated hashes.
const DIGITS: usize = 7;

/// The URL of the repository behind one of cargo's checkouts. cargo fetches into `git/db/NAME`, and
/// checks a commit out from there into `git/checkouts/NAME/COMMIT`.
fn fetched_from(checkout: &Path) -> Option<String> {
    let name = checkout.parent()?.file_name()?;
    let database = checkout.ancestors().nth(3)?.join("db").join(name);
    fetch_head::url(&fs::read_to_string(database.join("FETCH_HEAD")).ok()?)
}
