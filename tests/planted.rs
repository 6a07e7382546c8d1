//! Mutation tests: each patch in `tests/planted` adds a small bug, and an existing test must
//! find it.
//!
//! Randomised simulations (`synod_scenario::swarm`) must find most bugs: the swarm of validators
//! those of patches named `pbft-`, the proof-of-stake swarm those named `pos-`, and the
//! proof-of-work swarm all others. The seed that fails with the bug must pass without it. If a
//! patch contains a line `Test: NAME`, the unit test of that name in `consensus` must fail instead,
//! or in the patched crate of `engines/`. If it contains a line `Search: ENGINE`, the search for
//! attacks must also find a fork of that engine, without any hint. The swarm's runs switch the
//! consensus as often as a line `Switches: N` says, and otherwise never. With a line
//! `Specification: WHAT`, Ethereum's specification must find that this differs, such as the `head`.
//!
//! The test copies the crates that the simulator needs, and compiles all bugs into the copy at
//! once. A variable turns one of them on for a run. `scripts/stress/planted` runs the test, and
//! selects patches by `SYNOD_PLANTED`.

#[path = "planted/schema.rs"]
mod schema;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use synod_scenario::swarm::{Swarm, SwarmTest};

use crate::schema::{BUG_VARIABLE, Hunk};

/// The folders whose crates are copied.
const FOLDERS: [&str; 10] = [
    "consensus",
    "dht",
    "engines",
    "lab/attack-search",
    "ledger",
    "machine",
    "peer",
    "scenario",
    "sim",
    "support",
];
/// The crate that depends on all others. Commands that select it give the libraries the same
/// features, and so share one build.
const TOP_CRATE: &str = "synod-attack-search";
/// The number of seeds within which the swarm must find a bug.
const SEEDS: u64 = 2_000;
/// The number of tries within which the search must find a fork, and the most moves of its attack.
const TRIES: u64 = 10_000;
const MOVES_MAX: usize = 8;
/// The patches that plain `cargo test` tries.
const PATCHES_DEFAULT: &str = "consensus-cheap-headers consensus-ends-of-window";
/// The minimum number of patches, so that a moved folder does not pass as success.
const PATCHES_MIN: usize = 12;
/// The minimum number of patches to consensus rules.
const CONSENSUS_MIN: usize = 6;

/// A patch that adds a bug.
struct Patch {
    name: String,
    hunks: Vec<Hunk>,
    /// The unit test of `consensus` that must fail. Without one, the swarm must find the bug.
    test: Option<String>,
    /// The engine that the search for attacks must fork.
    search: Option<String>,
    /// What must differ from Ethereum's specification.
    specification: Option<String>,
    /// The number of switches in each run of the swarm.
    switches: u8,
}

#[test]
fn every_patch_applies_and_changes_its_file() {
    let patches = patches();
    let consensus = patches.iter().filter(|patch| patch.name.starts_with("consensus-")).count();
    assert!(
        patches.len() >= PATCHES_MIN,
        "expected at least {PATCHES_MIN} patches, got {}",
        patches.len()
    );
    assert!(
        consensus >= CONSENSUS_MIN,
        "expected at least {CONSENSUS_MIN} patches to consensus rules, got {consensus}"
    );
    // Panics if a patch does not match, changes nothing, or cannot be turned on at run time.
    assert!(!planted_sources(&patches).is_empty());
}

#[test]
fn every_planted_bug_is_found_and_replayed() {
    let wanted = std::env::var("SYNOD_PLANTED").unwrap_or_else(|_| PATCHES_DEFAULT.to_owned());
    let all = patches();
    let tried: Vec<&Patch> = all.iter().filter(|patch| is_selected(&patch.name, &wanted)).collect();
    assert!(!tried.is_empty(), "SYNOD_PLANTED={wanted}: no patch has such a name");
    let tree = write_patched_copy(&all);
    let mut missed = Vec::new();
    for patch in tried {
        if let Err(reason) = check_bug_is_found(patch, &tree) {
            missed.push(format!("{}: {reason}", patch.name));
        }
    }
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

/// Whether the arguments of `scripts/stress/planted` select the patch with this name.
fn is_selected(name: &str, arguments: &str) -> bool {
    let has_one_of =
        |prefixes: &str| prefixes.split_whitespace().any(|prefix| name.starts_with(prefix));
    match arguments.strip_prefix("--except") {
        Some(prefixes) => !has_one_of(prefixes),
        None => arguments.is_empty() || has_one_of(arguments),
    }
}

/// Checks that the swarm or the patch's test finds the bug, and repeats the run from the replay
/// line.
fn check_bug_is_found(patch: &Patch, tree: &Path) -> Result<(), String> {
    if let Some(engine) = &patch.search {
        check_search_forks(patch, tree, engine)?;
    }
    if let Some(what) = &patch.specification {
        return check_specification_differs(patch, tree, what);
    }
    if let Some(test) = &patch.test {
        return check_test_fails(patch, tree, test);
    }
    let program = build_example(tree, "swarm");
    let jobs = std::thread::available_parallelism().map_or(1, usize::from);
    let engine = patch
        .name
        .split('-')
        .next()
        .filter(|engine| ["pbft", "pos"].contains(engine))
        .unwrap_or("pow");
    let switches = patch.switches;
    let found = run_swarm(&program, engine, patch, &[0, SEEDS, jobs as u64]);
    let lines =
        first_failure(&found).ok_or_else(|| format!("{SEEDS} seeds did not find the bug"))?;
    let (failed, replay) = lines.split_once('\n').expect("a failure has two lines");
    println!("{}: {failed}", patch.name);
    if failed.contains(": broken: ") {
        return Err(format!("an assertion failed before an oracle found the bug: {failed}"));
    }
    let seed = replay.split(' ').skip_while(|word| *word != "--seed").nth(1);
    let seed = seed.and_then(|seed| seed.parse().ok());
    let seed: u64 = seed.ok_or_else(|| format!("the replay line has no seed: {replay}"))?;
    let options = format!("--swarm {engine} --seed {seed} --switches {switches}");
    if replay != format!("replay: synod sim replay {options}") {
        return Err(format!("unexpected replay line: {replay}"));
    }
    // The `synod` program does not contain the bug, so the patched example runs the same seed.
    match first_failure(&run_swarm(&program, engine, patch, &[seed])) {
        Some(again) if again == lines => {}
        again => return Err(format!("replaying seed {seed}: expected {lines}, got {again:?}")),
    }
    // The seed must pass without the bug. The library that this test links is not patched.
    let unpatched = Swarm::built_in()
        .into_iter()
        .find(|swarm| swarm.name() == engine)
        .expect("a swarm of that name");
    let verdict =
        SwarmTest::of_engine(unpatched).with_switches(switches).run_seed(seed).report.verdict;
    if verdict.is_pass() {
        Ok(())
    } else {
        Err(format!("seed {seed} fails without the bug, too: {verdict}"))
    }
}

/// Checks that the search finds a small attack whose saved scenario forks the patched engine. The
/// tests of the crate `attack-search` check that it finds none without the patch.
fn check_search_forks(patch: &Patch, tree: &Path, engine: &str) -> Result<(), String> {
    let program = build_example(tree, "search");
    let ran = Command::new(program)
        .env(BUG_VARIABLE, &patch.name)
        .args([engine, "safety", &TRIES.to_string()])
        .output();
    let findings: serde_json::Value =
        serde_json::from_slice(&ran.expect("the search runs").stdout).expect("it prints JSON");
    let attack = &findings["attack"];
    let moves = attack["moves"].as_array().ok_or(format!("{TRIES} tries did not find a fork"))?;
    println!("{}: try {} forks, with {} moves", patch.name, attack["found_at"], moves.len());
    let failure = findings["replay_fails_with"].as_str().unwrap_or_default();
    if moves.len() <= MOVES_MAX && failure.starts_with("two blocks are final") {
        return Ok(());
    }
    Err(format!("expected at most {MOVES_MAX} moves that fork again, got: {findings:#}"))
}

/// Checks that the patched engine's traces differ from Ethereum's specification in `what`.
fn check_specification_differs(patch: &Patch, tree: &Path, what: &str) -> Result<(), String> {
    let ran = Command::new(root().join("scripts/suites/specification"))
        .arg(tree)
        .env(BUG_VARIABLE, &patch.name)
        .env("CARGO_TARGET_DIR", tree.with_file_name("target"))
        .env("CARGO_NET_OFFLINE", "true")
        .output()
        .expect("the script runs");
    let printed = String::from_utf8_lossy(&ran.stdout);
    let difference = format!("the {what} differs");
    match printed.lines().find(|line| line.contains(&difference)) {
        Some(line) if !ran.status.success() => {
            println!("{}: {line}", patch.name);
            Ok(())
        }
        _ => {
            let errors = String::from_utf8_lossy(&ran.stderr);
            Err(format!("expected that {difference}, got: {printed}{errors}"))
        }
    }
}

/// Builds an example in the patched copy, and returns its path.
fn build_example(tree: &Path, example: &str) -> PathBuf {
    let target = tree.parent().expect("a parent folder").join("target");
    let cargo = Command::new(env!("CARGO"))
        .args(["build", "--offline", "--quiet", "--profile", "test"])
        .args(["-p", "synod-scenario", "-p", TOP_CRATE, "--example", example])
        .current_dir(tree)
        .env("CARGO_TARGET_DIR", &target)
        .output();
    let built = cargo.expect("cargo runs");
    assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
    target.join("debug/examples").join(example)
}

/// Checks that exactly one test of `consensus`, or of the patched engine, matches the name and that
/// it fails with the patch applied.
fn check_test_fails(patch: &Patch, tree: &Path, test: &str) -> Result<(), String> {
    let file = &patch.hunks[0].file;
    let engine = file.strip_prefix("engines").ok().and_then(|file| file.iter().next()?.to_str());
    // The ordering protocols share their tests.
    let (package, target) = match test.starts_with("faults::") {
        true => ("synod-ordering".to_owned(), "--test=protocols"),
        false => (format!("synod-{}", engine.unwrap_or("consensus")), "--lib"),
    };
    let mut arguments = vec!["test", "--offline", "--quiet", "-p", package.as_str(), target, test];
    // The tests of `consensus` need other features in any case, and no crate above it.
    if engine.is_some() {
        arguments.extend(["-p", TOP_CRATE]);
    }
    let target = tree.parent().expect("a parent folder").join("target");
    let cargo = Command::new(env!("CARGO"))
        .args(arguments)
        .current_dir(tree)
        .env("CARGO_TARGET_DIR", &target)
        .env(BUG_VARIABLE, &patch.name)
        .env("SYNOD_SEEDS", SEEDS.to_string())
        .output();
    let output = cargo.expect("cargo runs");
    let ran = String::from_utf8_lossy(&output.stdout);
    println!(
        "{}: {}",
        patch.name,
        ran.lines().find(|line| line.starts_with("FAILED scenario")).unwrap_or(test)
    );
    if ran.contains("test result: FAILED. 0 passed; 1 failed") {
        return Ok(());
    }
    Err(format!("expected {test} to fail, got: {ran}{}", String::from_utf8_lossy(&output.stderr)))
}

/// Runs the patched example `swarm`. The numbers are a single seed, or the range of seeds and the
/// number of threads.
fn run_swarm(program: &Path, engine: &str, patch: &Patch, numbers: &[u64]) -> Output {
    Command::new(program)
        .env(BUG_VARIABLE, &patch.name)
        .env("SWARM_SWITCHES", patch.switches.to_string())
        .arg(engine)
        .args(numbers.iter().map(u64::to_string))
        .output()
        .expect("the swarm runs")
}

/// Returns the first failure that the swarm printed and its replay line.
fn first_failure(output: &Output) -> Option<String> {
    let text = String::from_utf8_lossy(&output.stdout);
    let lines: Vec<&str> = text.lines().take(2).collect();
    // The example exits with code 5 after a failure.
    (output.status.code() == Some(5) && lines.len() == 2).then(|| lines.join("\n"))
}

impl Patch {
    /// Parses a unified diff with one hunk for each file. The text before it describes the bug.
    fn read(path: &Path) -> Self {
        let name = path.file_stem().expect("a patch has a name").to_string_lossy().into_owned();
        let text = fs::read_to_string(path).expect("a readable patch");
        let mut sections = text.split("\n--- a/");
        let head = sections.next().unwrap_or_default();
        let hunks: Vec<Hunk> = sections.map(|diff| Hunk::parse(&name, diff)).collect();
        assert!(!hunks.is_empty(), "{name} has no line `--- a/FILE`");
        let field = |name| head.lines().find_map(|it| it.strip_prefix(name)).map(str::to_string);
        let switches = field("Switches: ").map_or(0, |count| count.parse().expect("a number"));
        Self {
            name,
            hunks,
            test: field("Test: "),
            search: field("Search: "),
            specification: field("Specification: "),
            switches,
        }
    }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the package lies in the workspace")
        .to_path_buf()
}

/// Returns all patches, sorted by name.
fn patches() -> Vec<Patch> {
    let folder = fs::read_dir(root().join("tests/planted")).expect("a readable folder");
    let mut paths: Vec<PathBuf> =
        folder.map(|entry| entry.expect("a readable folder").path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "patch"));
    paths.sort();
    paths.iter().map(|path| Patch::read(path)).collect()
}

/// Returns the files that the patches change, with all their bugs.
fn planted_sources(patches: &[Patch]) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut by_file: BTreeMap<&Path, Vec<&Hunk>> = BTreeMap::new();
    for hunk in patches.iter().flat_map(|patch| &patch.hunks) {
        let is_copied = FOLDERS.iter().any(|folder| hunk.file.starts_with(folder));
        assert!(is_copied, "{} is patched, but not copied", hunk.file.display());
        by_file.entry(hunk.file.as_path()).or_default().push(hunk);
    }
    let mut sources = BTreeMap::new();
    for (file, hunks) in by_file {
        let text = fs::read_to_string(root().join(file)).expect("a readable source");
        sources.insert(file.to_path_buf(), schema::plant(&text, &hunks).into_bytes());
    }
    sources
}

/// Updates the copy of the sources with all bugs, and returns its folder. Unchanged files are not
/// written, so that cargo compiles only what changed.
fn write_patched_copy(patches: &[Patch]) -> PathBuf {
    let tree = Path::new(env!("CARGO_TARGET_TMPDIR")).join("planted/tree");
    let mut files: BTreeMap<PathBuf, Vec<u8>> = BTreeMap::new();
    for part in FOLDERS.iter().chain(&["tests"]) {
        collect_files(&root().join(part), &mut files);
    }
    files
        .insert("Cargo.lock".into(), fs::read(root().join("Cargo.lock")).expect("a readable file"));
    let manifest = fs::read_to_string(root().join("Cargo.toml")).expect("a readable file");
    files.insert("Cargo.toml".into(), trim_manifest(&manifest).into_bytes());
    files.extend(planted_sources(patches));
    for (path, bytes) in files {
        let path = tree.join(path);
        if fs::read(&path).ok().as_ref() != Some(&bytes) {
            fs::create_dir_all(path.parent().expect("a parent folder")).expect("a writable folder");
            fs::write(&path, bytes).expect("a writable folder");
        }
    }
    tree
}

/// Reads every file below the folder into the map, by its path in the workspace.
fn collect_files(folder: &Path, files: &mut BTreeMap<PathBuf, Vec<u8>>) {
    for entry in fs::read_dir(folder).expect("a readable folder") {
        let path = entry.expect("a readable folder").path();
        if path.ends_with("tests/fuzz") {
            // It is a workspace of its own, and may hold a build.
        } else if path.is_dir() {
            collect_files(&path, files);
        } else {
            let name = path.strip_prefix(root()).expect("a path in the workspace").to_path_buf();
            files.insert(name, fs::read(&path).expect("a readable file"));
        }
    }
}

/// Returns the workspace's manifest with only the copied crates as members.
fn trim_manifest(manifest: &str) -> String {
    let (head, rest) = manifest.split_once("\nmembers = ").expect("it lists its members");
    let (_, tables) = rest.split_once("\n\n").expect("an empty line ends the table");
    // Cargo adds the crates that these depend on.
    let members = r#"members = ["engines/*", "lab/attack-search", "scenario"]"#;
    format!("{head}\n{members}\n\n{tables}")
}
