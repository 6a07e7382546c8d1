//! Rules for the source tree that the compiler does not check.

#[path = "tidy/book.rs"]
mod book;
#[path = "tidy/crash_points.rs"]
mod crash_points;
#[path = "tidy/layers.rs"]
mod layers;
#[path = "tidy/versions.rs"]
mod versions;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Component, Path, PathBuf};

/// The crates of the workspace and those that each may depend on.
const EDGES: [(&str, &[&str]); 45] = [
    ("engines/subprocess", &["consensus", "ordering", "text"]),
    (
        "lab/classics",
        &[
            "dht", "ledger", "machine", "ordering", "parallel", "scenario", "sim", "snowman",
            "tables", "text",
        ],
    ),
    ("consensus", &["ledger", "machine"]),
    ("dht", &["machine"]),
    (
        "engines/all",
        &[
            "bullshark",
            "consensus",
            "gasper",
            "hotstuff",
            "jolteon",
            "mysticeti",
            "ordering",
            "raft",
            "simplex",
            "slots",
            "snowman",
            "tendermint",
        ],
    ),
    ("engines/bullshark", &["ordering"]),
    ("engines/gasper", &["consensus"]),
    ("engines/hotstuff", &["ordering"]),
    ("engines/jolteon", &["ordering"]),
    ("engines/mysticeti", &["ordering"]),
    ("engines/ordering", &["consensus"]),
    ("engines/raft", &["consensus"]),
    ("engines/simplex", &["ordering"]),
    ("engines/slots", &["consensus"]),
    ("engines/snowman", &["ordering"]),
    ("engines/tendermint", &["consensus"]),
    (
        "lab/experiment",
        &[
            "attacks",
            "consensus",
            "dht",
            "files",
            "ledger",
            "machine",
            "parallel",
            "peer",
            "records",
            "resources",
            "scenario",
            "sim",
            "subprocess",
            "text",
        ],
    ),
    ("lab/experiment/plots", &["text"]),
    ("lab/experiment/records", &["consensus", "machine", "plots", "scenario", "text"]),
    ("lab/experiment/report", &["experiment", "plots", "records", "scenario", "text"]),
    (
        "lab",
        &[
            "allocator",
            "attack-search",
            "attacks",
            "classics",
            "consensus",
            "dht",
            "engines",
            "experiment",
            "ledger",
            "localnet",
            "machine",
            "node",
            "node-http-routes",
            "node-startup",
            "ordering",
            "parallel",
            "peer",
            "plots",
            "report",
            "resources",
            "scenario",
            "sim",
            "subprocess",
            "tables",
            "text",
            "view",
        ],
    ),
    ("ledger", &["machine"]),
    (
        "lab/localnet",
        &[
            "attacks",
            "consensus",
            "crash",
            "dht",
            "files",
            "ledger",
            "load",
            "machine",
            "node",
            "parallel",
            "peer",
            "records",
            "resources",
            "scenario",
            "sim",
            "subprocess",
            "text",
        ],
    ),
    ("lab/localnet/load", &["consensus", "ledger", "machine", "node", "records", "scenario"]),
    ("lab/resources", &["consensus", "dht", "machine", "scenario", "sim"]),
    ("machine", &[]),
    (
        "node",
        &[
            "consensus",
            "crash",
            "dht",
            "files",
            "ledger",
            "machine",
            "node-api-types",
            "node-config",
            "node-http-client",
            "peer",
        ],
    ),
    ("node/api-types", &["consensus", "dht", "files", "ledger", "machine", "node-config"]),
    ("node/config", &["consensus", "dht", "files", "ledger", "machine", "text"]),
    ("node/http-client", &["ledger", "machine", "node-api-types", "peer"]),
    ("node/http-routes", &["consensus", "dht", "ledger", "machine", "node", "peer"]),
    (
        "node/startup",
        &["consensus", "dht", "files", "ledger", "machine", "node", "node-http-routes", "peer"],
    ),
    ("support/allocator", &[]),
    ("support/crash", &[]),
    ("support/parallel", &[]),
    ("peer", &["consensus", "dht", "ledger", "machine"]),
    (
        "scenario",
        &["consensus", "dht", "ledger", "machine", "parallel", "peer", "sim", "tables", "text"],
    ),
    (
        "scenario/attacks",
        &["consensus", "ledger", "machine", "parallel", "peer", "scenario", "sim", "text"],
    ),
    ("lab/attack-search", &["consensus", "machine", "parallel", "peer", "scenario", "sim", "text"]),
    ("sim", &["machine"]),
    ("support/text", &[]),
    ("support/files", &[]),
    ("support/tables", &["text"]),
    ("tests", &[]),
    (
        "lab/view",
        &[
            "attacks",
            "consensus",
            "dht",
            "experiment",
            "ledger",
            "localnet",
            "machine",
            "node",
            "peer",
            "plots",
            "scenario",
            "sim",
            "subprocess",
            "text",
        ],
    ),
];

/// The protocol crates. They are `no_std`, so that they cannot use clocks, threads or files.
/// `engines/subprocess` is none of them, because it starts processes.
const PROTOCOLS: [&str; 17] = [
    "consensus",
    "dht",
    "engines/all",
    "engines/bullshark",
    "engines/gasper",
    "engines/hotstuff",
    "engines/jolteon",
    "engines/mysticeti",
    "engines/ordering",
    "engines/raft",
    "engines/simplex",
    "engines/slots",
    "engines/snowman",
    "engines/tendermint",
    "ledger",
    "machine",
    "peer",
];

/// The maximum width of a comment. It is `max_width` of `rustfmt.toml`; rustfmt does not wrap
/// comments.
const COLUMNS_MAX: usize = 100;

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

/// Returns the path and the text of each of our files with this extension.
fn our_files(extension: &str) -> Vec<(PathBuf, String)> {
    let has_extension = |path: &Path| path.extension().is_some_and(|found| found == extension);
    let mut files = Vec::new();
    let mut folders = vec![root()];
    while let Some(folder) = folders.pop() {
        let entries =
            fs::read_dir(&folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
        for entry in entries {
            let path = entry.expect("the folder can be read").path();
            if path.is_dir() && !is_generated(&path) {
                folders.push(path);
            } else if path.is_file() && has_extension(&path) {
                let text = fs::read_to_string(&path).expect("the file can be read");
                files.push((path, text));
            }
        }
    }
    assert!(files.len() > 20, "found only {} files `*.{extension}`", files.len());
    files
}

/// Whether a tool made this folder.
fn is_generated(folder: &Path) -> bool {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    name.starts_with('.') || ["node_modules", "runs", "target"].contains(&&*name)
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

/// rustdoc takes seconds to find that a crate has no example.
#[test]
fn exactly_the_crates_with_examples_in_their_documentation_have_doctests() {
    let sources = our_files("rs");
    for (krate, _) in EDGES.into_iter().filter(|(krate, _)| *krate != "tests") {
        let folder = root().join(krate);
        let mut own = sources.iter().filter(|(path, _)| path.starts_with(folder.join("src")));
        let has_examples = own.any(|(_, text)| has_example(text));
        let manifest = manifest(&folder.join("Cargo.toml"));
        let doctest = manifest.get("lib").and_then(|lib| lib.get("doctest")?.as_bool());
        assert_eq!(doctest.unwrap_or(true), has_examples, "`doctest` in {krate}/Cargo.toml");
    }
}

/// Whether a doc comment in this source file has a block of Rust.
fn has_example(source: &str) -> bool {
    let fences = source.lines().map(str::trim).filter_map(|line| {
        let comment = line.strip_prefix("///").or(line.strip_prefix("//!"))?;
        comment.trim().strip_prefix("```")
    });
    let mut languages = fences.step_by(2);
    languages.any(|language| !["console", "json", "sh", "text", "toml"].contains(&language))
}

#[test]
fn only_the_wire_module_uses_bincode() {
    // The string is split so that this file does not match. Comments may mention bincode without
    // the colons.
    let path_prefix = ["bincode", "::"].concat();
    let users: Vec<PathBuf> = our_files("rs")
        .into_iter()
        .filter(|(_, text)| text.contains(&path_prefix))
        .map(|(path, _)| path)
        .collect();
    assert_eq!(users, [root().join("machine/src/wire.rs")]);
}

#[test]
fn only_tests_read_tables_without_the_crate_for_that() {
    let libraries = [["csv", "::Reader"].concat(), ["csv", "_core::"].concat()];
    for (path, text) in our_files("rs") {
        let may_read =
            ["support/tables", "tests"].iter().any(|it| path.starts_with(root().join(it)));
        let reads = libraries.iter().any(|library| text.contains(library));
        assert!(may_read || !reads, "{} must use `tables`", path.display());
    }
}

#[test]
fn comments_and_the_prose_of_the_manual_are_wrapped() {
    let mut too_wide = Vec::new();
    let mut check = |path: &Path, index: usize, line: &str| {
        if line.chars().count() > COLUMNS_MAX {
            too_wide.push(format!("{}:{}", path.display(), index + 1));
        }
    };
    for (path, text) in our_files("rs") {
        for (index, line) in text.lines().enumerate() {
            if line.trim_start().starts_with("//") || line.contains(" // ") {
                check(&path, index, line);
            }
        }
    }
    for (path, text) in our_files("md") {
        let mut is_code = false;
        for (index, line) in text.lines().enumerate() {
            let content = line.trim();
            is_code ^= content.starts_with("```");
            let cannot_wrap = content.starts_with(['|', '#', '!']) || !content.contains(' ');
            if !is_code && !cannot_wrap {
                check(&path, index, line);
            }
        }
    }
    assert!(too_wide.is_empty(), "wider than {COLUMNS_MAX} columns:\n{}", too_wide.join("\n"));
}

/// `cargo package` takes the files in a crate's folder only. It follows symbolic links.
#[test]
fn no_crate_includes_a_file_from_outside_its_folder() {
    let mut includes = 0;
    for (path, text) in our_files("rs") {
        // Crates may be nested, and a file belongs to the innermost.
        let folders = EDGES.iter().map(|(krate, _)| root().join(krate));
        let folder = folders.filter(|folder| path.starts_with(folder)).max();
        // `synod-tests` is never packaged.
        let Some(folder) = folder.filter(|folder| *folder != root().join("tests")) else {
            continue;
        };
        for opening in ["include!(", "include_bytes!(", "include_str!(", "#[path ="] {
            for rest in text.split(opening).skip(1) {
                if rest.starts_with("concat!(env!(\"OUT_DIR\")") {
                    continue;
                }
                let literal =
                    rest.trim_start().strip_prefix('"').and_then(|rest| rest.split('"').next());
                let name = literal.unwrap_or_else(|| {
                    panic!("{}: expected a plain path after `{opening}`", path.display())
                });
                let included = without_parent_steps(&path.with_file_name(name));
                assert!(
                    included.starts_with(&folder),
                    "{} includes {name}, which its package would lack",
                    path.display()
                );
                includes += 1;
            }
        }
    }
    assert!(includes > 40, "found only {includes} includes");
}

/// Resolves each `..` of a path, without following symbolic links.
fn without_parent_steps(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for part in path.components() {
        if part == Component::ParentDir {
            plain.pop();
        } else {
            plain.push(part);
        }
    }
    plain
}

/// `scripts/test` skips every name in the list, so a name in another section would run nowhere.
#[test]
fn every_long_test_exists_and_belongs_to_a_part() {
    let list = fs::read_to_string(root().join("tests/long.txt")).expect("the file can be read");
    let lines: Vec<&str> =
        list.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    let (sections, names): (Vec<&str>, Vec<&str>) =
        lines.iter().partition(|line| line.starts_with('['));
    assert_eq!(
        sections,
        [
            "[samples]",
            "[claims]",
            "[twins]",
            "[published]",
            "[networks]",
            "[protocols]",
            "[calibration]",
            "[planted]"
        ]
    );
    assert_eq!(lines[0], sections[0], "a name stands before the first section");
    let sources = our_files("rs");
    for name in names {
        let item = match name.strip_suffix("::") {
            Some(module) => format!("mod {module};"),
            None => format!("fn {}(", name.rsplit("::").next().unwrap_or(name)),
        };
        assert!(sources.iter().any(|(_, text)| text.contains(&item)), "no test is called {name}");
    }
}

#[test]
fn added_engines_are_short_and_no_other_crate_names_them() {
    for engine in ["raft", "tendermint"] {
        let names_it = |(path, text): &(PathBuf, String)| {
            // One classic is Raft's election.
            let outside = ["engines", "lab/classics", "lab/src/cli/classic.rs", "tests"];
            let is_core = !outside.iter().any(|part| path.starts_with(root().join(part)));
            is_core
                && text
                    .to_lowercase()
                    .split(|c: char| !c.is_alphanumeric())
                    .any(|word| word == engine)
        };
        let naming: Vec<PathBuf> =
            our_files("rs").into_iter().filter(names_it).map(|(path, _)| path).collect();
        assert!(naming.is_empty(), "{engine}: {naming:?}");
    }
    for engine in ["raft", "slots", "tendermint"] {
        let own = our_files("rs")
            .into_iter()
            .filter(|(path, _)| path.starts_with(root().join("engines").join(engine)));
        assert!(own.map(|(_, text)| text.lines().count()).sum::<usize>() <= 1_500, "{engine}");
    }
}

/// The code that makes a genesis, or must know the rules on its own: the simulator's miners,
/// oracles and forgers, benchmarks, and helpers of tests.
const MAY_NAME_ENGINES: &[&str] = &[
    "lab/classics/src/state/ledger_snapshot.rs",
    "consensus/src/adversary",
    "consensus/src/light.rs",
    "consensus/src/pbft_engine",
    "consensus/src/pbft_engine.rs",
    "consensus/src/pos",
    "consensus/src/pos.rs",
    "consensus/src/pow",
    "consensus/src/pow.rs",
    "consensus/src/replica/built_in.rs",
    "consensus/src/table",
    "consensus/src/testing",
    "consensus/src/testing.rs",
    "ledger",
    "lab/localnet/src/bench",
    "lab/localnet/src/export",
    "lab/localnet/src/reset/genesis.rs",
    "node/src/testing.rs",
    "peer/benches",
    "scenario/attacks",
    "scenario/src/trial/recorder/engine_log.rs",
    "scenario/src/trial/mining.rs",
    "scenario/src/config",
    "scenario/src/forge",
    "scenario/src/forge.rs",
    "scenario/src/oracle",
    "scenario/src/swarm",
    "scenario/src/testing.rs",
    "tests",
];

#[test]
fn no_other_code_asks_which_engine_runs() {
    let enums = ["Engine", "EngineConfig"];
    let variants = enums.iter().flat_map(|name| {
        ["Other", "Pbft", "Pos", "Pow"].map(|variant| format!("{name}::{variant}"))
    });
    let getters = [".pbft()", ".pos()", ".pow()"].map(String::from);
    let questions: Vec<String> = variants.chain(getters).collect();
    let mut asking = Vec::new();
    for (path, text) in our_files("rs") {
        let path = path.strip_prefix(root()).expect("it lies in the workspace");
        let is_test = path.ends_with("tests.rs") || path.iter().any(|part| part == "tests");
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        if !is_test && !MAY_NAME_ENGINES.iter().any(|place| path.starts_with(place)) {
            let asked = questions.iter().filter(|question| code.contains(question.as_str()));
            asking.extend(asked.map(|question| format!("{}: {question}", path.display())));
        }
    }
    assert!(asking.is_empty(), "read the engine's `About` or its `Chain` instead: {asking:#?}");
}

#[test]
fn nothing_is_kept_for_old_programs() {
    // The string is split so that this file does not match.
    let attribute = ["#[", "deprecated"].concat();
    for (path, text) in our_files("rs") {
        let is_old = text.contains(&attribute) || path.ends_with("compat.rs");
        assert!(!is_old, "delete what {} keeps, and add a step to CHANGELOG.md", path.display());
    }
}

#[test]
fn no_test_is_ignored_and_no_todo_is_left() {
    // The strings are split so that this file does not match.
    let markers = [["#[", "ignore"].concat(), ["TO", "DO"].concat(), ["FIX", "ME"].concat()];
    for (path, text) in our_files("rs") {
        for marker in &markers {
            assert!(!text.contains(marker.as_str()), "{} contains {marker}", path.display());
        }
    }
}
