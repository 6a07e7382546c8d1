//! Records which sources the program is built from. The build does not need git.
//!
//! - `SYNOD_COMMIT` is the abbreviated commit, for failure reports. Debug builds of a developer's
//!   checkout do not set it, because they would have to link again after each commit.
//! - `SYNOD_VERSION` is what `--version` prints: the package's version, and the commit if it is
//!   set.
//! - `SYNOD_GIT_URL` and `SYNOD_GIT_COMMIT` are set if cargo fetched the sources from a git
//!   repository, as `cargo install --git` does. `synod new` writes them into its crates.
//! - `tested.lock` in `OUT_DIR` is the `Cargo.lock` of such sources, and empty for others.

#[path = "src/commit.rs"]
mod commit;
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
    let mut watch = |path: &Path| println!("cargo::rerun-if-changed={}", path.display());
    let commit = match commit::of_package(&package) {
        None if is_fetched || is_release => commit::of_checkout(checkout, &mut watch),
        packaged => packaged,
    };
    let mut version = env::var("CARGO_PKG_VERSION").expect("cargo sets it");
    let mut lock_file = String::new();
    if let Some(commit) = commit {
        let short = &commit[..DIGITS];
        println!("cargo::rustc-env=SYNOD_COMMIT={short}");
        version = format!("{version} ({short})");
        if is_fetched && let Some(url) = fetched_from(checkout) {
            println!("cargo::rustc-env=SYNOD_GIT_URL={url}");
            println!("cargo::rustc-env=SYNOD_GIT_COMMIT={commit}");
            lock_file = fs::read_to_string(checkout.join("Cargo.lock")).unwrap_or_default();
        }
    }
    println!("cargo::rustc-env=SYNOD_VERSION={version}");
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets it"));
    fs::write(out.join("tested.lock"), lock_file).expect("cargo's output folder can be written");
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
