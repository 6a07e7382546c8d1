//! Rules for the source tree that the compiler does not check.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The crates of the workspace and those that each may depend on, as drawn in `ARCHITECTURE.md`.
const EDGES: [(&str, &[&str]); 16] = [
    ("classics", &["dht", "experiment", "ledger", "machine", "sim"]),
    ("consensus", &["ledger", "machine"]),
    ("dht", &["machine"]),
    ("engines/raft", &["consensus"]),
    ("engines/slots", &["consensus"]),
    ("engines/tendermint", &["consensus"]),
    ("experiment", &["consensus", "dht", "ledger", "machine", "peer", "scenario", "sim"]),
    (
        "lab",
        &[
            "classics",
            "consensus",
            "dht",
            "experiment",
            "ledger",
            "localnet",
            "machine",
            "node",
            "peer",
            "raft",
            "scenario",
            "sim",
            "slots",
            "tendermint",
            "view",
        ],
    ),
    ("ledger", &["machine"]),
    (
        "localnet",
        &["consensus", "dht", "experiment", "ledger", "machine", "node", "peer", "scenario", "sim"],
    ),
    ("machine", &[]),
    ("node", &["consensus", "dht", "ledger", "machine", "peer"]),
    ("peer", &["consensus", "dht", "ledger", "machine"]),
    ("scenario", &["consensus", "dht", "ledger", "machine", "peer", "sim"]),
    ("sim", &["machine"]),
    (
        "view",
        &["consensus", "dht", "ledger", "localnet", "machine", "node", "peer", "scenario", "sim"],
    ),
];

/// The protocol crates. They are `no_std`, so that they cannot use clocks, threads or files.
const PROTOCOLS: [&str; 8] = [
    "consensus",
    "dht",
    "engines/raft",
    "engines/slots",
    "engines/tendermint",
    "ledger",
    "machine",
    "peer",
];

/// The maximum number of lines of a source file, not counting its tests.
const LINES_MAX: usize = 500;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the package lies in the workspace")
        .to_path_buf()
}

fn manifest(path: &Path) -> toml::Table {
    let text =
        fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    text.parse().unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Adds the Rust files in `folder` and its subfolders to `found`.
fn sources(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in
        fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()))
    {
        let path = entry.expect("the folder can be read").path();
        if path.is_dir() {
            sources(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// Returns the path and the text of each Rust file of the workspace.
fn our_sources() -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for (krate, _) in EDGES {
        sources(&root().join(krate), &mut found);
    }
    sources(&root().join("tests"), &mut found);
    assert!(found.len() > 40, "found only {} source files", found.len());
    let read = |path: PathBuf| {
        let text = fs::read_to_string(&path).expect("the file can be read");
        (path, text)
    };
    found.into_iter().map(read).collect()
}

#[test]
fn crates_depend_only_on_lower_layers() {
    let allowed: BTreeMap<&str, BTreeSet<&str>> = EDGES
        .iter()
        .map(|(krate, dependencies)| (*krate, dependencies.iter().copied().collect()))
        .collect();
    let workspace = manifest(&root().join("Cargo.toml"));
    let members = workspace["workspace"]["members"].as_array().expect("`members` is a list");
    let members: BTreeSet<&str> = members.iter().filter_map(toml::Value::as_str).collect();
    assert_eq!(
        members,
        allowed.keys().copied().collect(),
        "`EDGES` must list all crates of the workspace"
    );
    for (krate, allowed_dependencies) in allowed {
        let manifest = manifest(&root().join(krate).join("Cargo.toml"));
        for table in ["dependencies", "build-dependencies"] {
            let Some(dependencies) = manifest.get(table).and_then(toml::Value::as_table) else {
                continue;
            };
            for dependency in dependencies.keys().filter_map(|name| name.strip_prefix("synod-")) {
                assert!(
                    allowed_dependencies.contains(dependency),
                    "{krate} must not depend on {dependency}"
                );
            }
        }
    }
}

#[test]
fn protocol_crates_are_no_std() {
    for krate in PROTOCOLS {
        let lib = fs::read_to_string(root().join(krate).join("src/lib.rs"))
            .expect("the file can be read");
        assert!(lib.contains("#![no_std]"), "{krate} must be no_std");
    }
}

#[test]
fn only_the_wire_module_uses_bincode() {
    // The string is split so that this file does not match. Comments may mention bincode without
    // the colons.
    let path_prefix = ["bincode", "::"].concat();
    let users: Vec<PathBuf> = our_sources()
        .into_iter()
        .filter(|(_, text)| text.contains(&path_prefix))
        .map(|(path, _)| path)
        .collect();
    assert_eq!(users, [root().join("machine/src/wire.rs")]);
}

#[test]
fn source_files_are_short_apart_from_their_tests() {
    for (path, text) in our_sources() {
        let is_test = path
            .components()
            .any(|part| part.as_os_str() == "tests" || part.as_os_str() == "testing")
            || path.file_name().is_some_and(|name| name == "tests.rs" || name == "testing.rs");
        let code = text.split("\n#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        let lines = code.lines().count();
        assert!(
            is_test || lines <= LINES_MAX,
            "{} has {lines} lines without tests, the limit is {LINES_MAX}",
            path.display()
        );
    }
}

#[test]
fn added_engines_are_short_and_only_the_main_function_names_them() {
    for engine in ["raft", "tendermint"] {
        let names_it = |(path, text): &(PathBuf, String)| {
            // One classic is Raft's election.
            let outside = ["classics", "engines", "lab/src/cli/classic.rs", "tests"];
            let is_core = !outside.iter().any(|part| path.starts_with(root().join(part)));
            is_core
                && text
                    .to_lowercase()
                    .split(|c: char| !c.is_alphanumeric())
                    .any(|word| word == engine)
        };
        let naming: Vec<PathBuf> =
            our_sources().into_iter().filter(names_it).map(|(path, _)| path).collect();
        assert_eq!(naming, [root().join("lab/src/main.rs")], "{engine}");
    }
    for engine in ["raft", "slots", "tendermint"] {
        let own = our_sources()
            .into_iter()
            .filter(|(path, _)| path.starts_with(root().join("engines").join(engine)));
        assert!(own.map(|(_, text)| text.lines().count()).sum::<usize>() <= 1_500, "{engine}");
    }
}

#[test]
fn no_test_is_ignored_and_no_todo_is_left() {
    // The strings are split so that this file does not match.
    let markers = [["#[", "ignore"].concat(), ["TO", "DO"].concat(), ["FIX", "ME"].concat()];
    for (path, text) in our_sources() {
        for marker in &markers {
            assert!(!text.contains(marker.as_str()), "{} contains {marker}", path.display());
        }
    }
}
