//! The subcommands of `synod sim`, and their text and JSON output.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;

use crate::support::program;

fn scenarios() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenario/scenarios")
}

fn sim(arguments: &[&str]) -> Output {
    Command::new(program()).arg("sim").args(arguments).output().expect("the program can be started")
}

fn path(file: &Path) -> &str {
    file.to_str().expect("the path is valid UTF-8")
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn json(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("{error}: {}", text(output)))
}

/// Writes a scenario that fails, because its time limit is too short for its blocks. Returns its
/// folder and its path.
fn failing_scenario() -> (tempfile::TempDir, PathBuf) {
    let folder = tempfile::tempdir().expect("the folder can be created");
    let file = folder.path().join("hasty.toml");
    let scenario = "\
name = 'hasty'
peers = 9
topology = { kind = 'random-regular', degree = 4 }
links = { delay = '50 ms' }
stop = { blocks = 50, time = '2 min' }
actions = [{ do = 'pause', at = '10 s', peers = [1] }, { do = 'resume', at = '20 s', peers = [1] }]
[chain]
block-time = '10 s'
[outputs]
blocks = true
";
    std::fs::write(&file, scenario).expect("the file can be written");
    (folder, file)
}

#[test]
fn runs_with_the_same_seed_have_the_same_trace_hash() {
    let file = scenarios().join("pow-small.toml");
    let run = |seed: &str| json(&sim(&["run", path(&file), "--seed", seed, "--json"]));
    let first = run("3");
    let again = run("3");
    let other = run("4");
    assert_eq!(first["outcome"]["trace_hash"], again["outcome"]["trace_hash"]);
    assert_ne!(first["outcome"]["trace_hash"], other["outcome"]["trace_hash"]);
    assert_eq!(first["outcome"]["chain"]["is_agreed"], true);
    assert_eq!(first["failed"], Value::Null);
    assert!(first["outcome"]["cost"]["node_blocks_per_second"].as_f64() > Some(0.0), "{first}");
    let shown = text(&sim(&["run", path(&file), "--seed", "3"]));
    let hash = first["outcome"]["trace_hash"].as_str().expect("the outcome has a trace hash");
    assert!(shown.contains(hash), "{shown}");
    assert!(shown.contains("pow-small, seed 3, 12 nodes"), "{shown}");
}

#[test]
fn built_in_scenarios_can_be_listed_and_run_by_name_in_any_folder() {
    let folder = tempfile::tempdir().expect("the folder can be created");
    let sim = |arguments: &[&str]| {
        let mut command = Command::new(program());
        command
            .arg("sim")
            .args(arguments)
            .current_dir(&folder)
            .output()
            .expect("the program can be started")
    };
    let listed = json(&sim(&["list", "--json"]));
    let names: Vec<&str> =
        listed.as_array().expect("a list").iter().filter_map(|row| row["name"].as_str()).collect();
    assert!(names.len() > 10 && names.contains(&"pow-small"), "{names:?}");
    let by_name = json(&sim(&["run", "pow-small", "--json"]));
    assert_eq!((&by_name["file"], &by_name["failed"]), (&Value::from("pow-small"), &Value::Null));
    let by_path = json(&sim(&["run", path(&scenarios().join("pow-small.toml")), "--json"]));
    assert_eq!(by_name["outcome"]["trace_hash"], by_path["outcome"]["trace_hash"]);
    let missing = sim(&["run", "pow-smal"]);
    let message = String::from_utf8_lossy(&missing.stderr).into_owned();
    assert!(
        message.contains("there is no scenario pow-smal\n") && message.contains("`synod sim list`"),
        "{message}"
    );
}

#[test]
fn parallel_runs_are_listed_by_seed_and_equal_single_runs() {
    let file = scenarios().join("pow-small.toml");
    let runs = json(&sim(&["run", path(&file), "--seed-range", "5..=8", "--jobs", "3", "--json"]));
    let runs = runs.as_array().expect("the output is a list");
    assert_eq!(
        runs.iter().filter_map(|run| run["seed"].as_u64()).collect::<Vec<_>>(),
        [5, 6, 7, 8]
    );
    let alone = json(&sim(&["run", path(&file), "--seed", "7", "--json"]));
    assert_eq!(runs[2]["outcome"]["trace_hash"], alone["outcome"]["trace_hash"]);
}

#[test]
fn every_shipped_scenario_gives_the_same_bytes_on_one_two_and_four_threads() {
    assert_threads_change_nothing(|_| true);
}

#[test]
fn the_small_shipped_scenarios_give_the_same_bytes_on_one_two_and_four_threads() {
    assert_threads_change_nothing(|peers| peers <= 20);
}

/// Threads share caches of signatures and connected blocks, which must not show in a result.
fn assert_threads_change_nothing(has_size: fn(u64) -> bool) {
    synod_engines::register_all();
    let peers_of = |row: &Value| row["peers"].as_u64().expect("a number");
    let listed = json(&sim(&["list", "--json"]));
    let rows = listed.as_array().expect("a list").iter().filter(|row| has_size(peers_of(row)));
    assert!(rows.clone().count() >= 5, "{listed}");
    for row in rows {
        let name = row["name"].as_str().expect("a name");
        let peers = peers_of(row).min(100).to_string();
        let text = synod_scenario::bundled::text(name).expect("a shipped scenario");
        let end = if text.contains("[searches]") { "searches.count=20" } else { "stop.blocks=3" };
        // Each call is a process of its own.
        let [one, two, four] = ["1", "2", "4"].map(|jobs| {
            let size = ["--nodes", &peers, "--set", end];
            let mut runs = json(&sim(&[
                &["run", name, "--seed-range", "1..=4", "--jobs", jobs, "--json"],
                &size[..],
            ]
            .concat()));
            for run in runs.as_array_mut().expect("a list") {
                assert!(run["outcome"]["trace_hash"].is_string(), "{run}");
                // Time and memory are the machine's.
                run["outcome"]["cost"] = run["outcome"]["cost"]["events"].clone();
            }
            runs.to_string()
        });
        assert_eq!((&two, &four), (&one, &one), "{name}");
    }
}

#[test]
fn a_failed_run_prints_a_command_that_replays_it() {
    let (folder, file) = failing_scenario();
    let out = folder.path().join("out");
    let ran = sim(&["run", path(&file), "--seed", "3", "--out", path(&out)]);
    assert_eq!(ran.status.code(), Some(5), "{}", text(&ran));
    let shown = text(&ran);
    let lines: Vec<&str> = shown.lines().collect();
    let [.., failed, replay] = lines.as_slice() else { panic!("{shown}") };
    let start = format!("FAILED scenario={} seed=3 commit=", path(&file));
    assert!(failed.starts_with(&start), "{failed}");
    assert!(failed.contains(" time=120.000000000s: no progress: "), "{failed}");
    assert_eq!(*replay, format!("replay: synod sim replay {} --seed 3", path(&file)));
    assert!(out.join("hasty-3.json").exists(), "the outcome must be written");
    assert!(out.join("hasty-3.blocks.csv").exists(), "the blocks must be written");

    let again = sim(&["replay", path(&file), "--seed", "3", "--last", "5"]);
    assert_eq!(again.status.code(), Some(5), "{}", text(&again));
    let shown = text(&again);
    assert!(shown.starts_with("the last 5 events:\n"), "{shown}");
    assert!(shown.contains("\nreproduced: "), "{shown}");
    assert!(shown.contains(failed), "the replay must fail in the same way: {shown}");
}

#[test]
fn shrinking_a_failed_scenario_removes_peers_and_actions() {
    let (folder, file) = failing_scenario();
    let smaller = folder.path().join("smaller.toml");
    let shrunk = json(&sim(&[
        "shrink",
        path(&file),
        "--seed",
        "3",
        "--tries",
        "60",
        "--out",
        path(&smaller),
        "--json",
    ]));
    // `peers` and `actions` are pairs: the numbers before and after shrinking.
    assert!(shrunk["peers"][1].as_u64() < Some(9), "{shrunk}");
    assert_eq!(shrunk["actions"][1], 0, "the failure does not need the pause: {shrunk}");
    assert_eq!(
        sim(&["run", path(&smaller), "--seed", "3"]).status.code(),
        Some(5),
        "the smaller scenario must fail, too"
    );
}

#[test]
fn traces_are_written_for_chrome_and_shiviz() {
    let folder = tempfile::tempdir().expect("the folder can be created");
    let file = scenarios().join("pow-small.toml");
    let chrome = folder.path().join("a.json");
    let shiviz = folder.path().join("a.shiviz");
    for trace in [&chrome, &shiviz] {
        let ran = sim(&[
            "run",
            path(&file),
            "--trace",
            path(trace),
            "--trace-nodes",
            "0-2",
            "--trace-until",
            "20s",
        ]);
        assert!(ran.status.success(), "{}", text(&ran));
    }
    let text = std::fs::read_to_string(chrome).expect("the trace was just written");
    let events: Value = serde_json::from_str(&text).expect("the trace is JSON");
    assert!(
        events["traceEvents"].as_array().is_some_and(|events| events.len() > 100),
        "expected more than 100 events"
    );
    let log = std::fs::read_to_string(shiviz).expect("the trace was just written");
    assert!(log.contains("peer2"), "the log must name its hosts");
}

#[test]
fn errors_have_a_position_and_a_code() {
    let folder = tempfile::tempdir().expect("the folder can be created");
    let file = folder.path().join("wrong.toml");
    std::fs::write(
        &file,
        "name = 'wrong'\npeers = 3\nstop = { time = '1 h' }\nlinks = {}\ntopology = { kind = \
         'wheel' }\n",
    )
    .expect("the file can be written");
    let ran = sim(&["run", path(&file), "--json"]);
    assert_eq!(ran.status.code(), Some(3));
    let error = json(&ran);
    assert_eq!(error["error"]["code"], "scenario_invalid");
    let message = error["error"]["message"].as_str().expect("the error has a message");
    assert!(message.contains("line 5, column 21: unknown variant `wheel`"), "{message}");
    let ran = sim(&["run", path(&scenarios().join("pow-10k.toml")), "--trace", "a.json"]);
    assert_eq!(ran.status.code(), Some(2), "a trace of 10,000 peers must be refused");
}

#[test]
fn the_schema_and_the_list_of_scenarios_are_printed_as_text_and_json() {
    let schema = json(&sim(&["schema", "--json"]));
    assert_eq!(schema["additionalProperties"], false);
    let shown = text(&sim(&["schema"]));
    assert!(shown.contains("\n[chain]\n"), "{shown}");
    let folder = scenarios();
    let listed = json(&sim(&["list", path(&folder), "--json"]));
    let names: Vec<&str> =
        listed.as_array().expect("a list").iter().filter_map(|row| row["name"].as_str()).collect();
    assert!(names.contains(&"pow-10k"), "{names:?}");
    let shown = text(&sim(&["list", path(&folder)]));
    assert!(shown.lines().count() == names.len() + 1, "{shown}");
}
