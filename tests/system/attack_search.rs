//! `synod attack search`, and what the other commands do with the scenarios that it saves.

use std::fs;
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::support::program;

/// A folder in which commands run.
struct Folder(TempDir);

impl Folder {
    fn new() -> Self {
        Self(tempfile::tempdir().expect("a folder"))
    }

    /// Runs a command, checks its exit code, and returns all that it has printed.
    fn run(&self, line: &str, exit: i32) -> String {
        let output = Command::new(program()).args(line.split(' ')).current_dir(&self.0).output();
        let output = output.expect("the program starts");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert_eq!(output.status.code(), Some(exit), "{line}: {text}");
        text
    }

    fn json(&self, line: &str, exit: i32) -> Value {
        let text = self.run(&format!("{line} --json"), exit);
        serde_json::from_str(&text).unwrap_or_else(|error| panic!("{line}: {error}: {text}"))
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).expect(name)
    }

    fn is_empty(&self) -> bool {
        fs::read_dir(&self.0).expect("the folder exists").count() == 0
    }
}

fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is missing in:\n{text}");
    }
}

#[test]
fn a_fork_is_saved_as_a_scenario_that_replays_and_shrinks_only_in_the_simulator() {
    let folder = Folder::new();
    let report = folder.json("attack search --consensus pbft --byzantine 2 --out fork.toml", 5);
    assert_eq!((&report["file"], &report["tolerated"]), (&"fork.toml".into(), &1.into()));
    let command = "synod attack search --consensus pbft --nodes 4 --goal safety --byzantine 2";
    assert!(folder.read("fork.toml").starts_with(&format!("# Found by: {command}")));

    let run = folder.json("sim run fork.toml", 5);
    assert_has(&run["failed"]["reason"].to_string(), &["two blocks are final"]);
    let first_move = run["moves"][0].as_str().expect("the scenario has a schedule");
    let seed = &run["seed"];
    let replay = folder.run(&format!("sim replay fork.toml --seed {seed}"), 5);
    assert_has(&replay, &[first_move, "reproduced: both runs failed"]);
    assert_has(&replay, &["The two branches", "`commit` from p", "certified by p"]);
    let replay = folder.json(&format!("sim replay fork.toml --seed {seed}"), 5);
    assert_eq!(replay["diagnosis"], report["attack"]["diagnosis"]);
    assert_eq!(replay["failed"], run["failed"]);
    let last = replay["last"].as_array().and_then(|events| events.last()).expect("an event");
    assert_has(&last.to_string(), &[run["failed"]["time"].as_str().expect("a time")]);
    assert_has(
        &folder.run(&format!("sim shrink fork.toml --seed {seed} --tries 9"), 0),
        &["moves"],
    );
    folder.run(&format!("sim replay fork-shrunk.toml --seed {seed}"), 5);
    let again = folder.json(&format!("sim shrink fork.toml --seed {seed} --tries 1"), 0);
    assert_eq!(again["file"], "fork-shrunk-2.toml");

    assert_has(&folder.run("sim run fork.toml --real", 3), &["schedule"]);
}

#[test]
fn the_replay_of_a_fork_that_the_oracles_have_found_tells_its_branches() {
    let replay = Folder::new().json("sim replay pbft-colluders --seed 1", 5);
    assert_eq!(replay["reproduced"], true);
    let branches = &replay["diagnosis"]["branches"];
    assert_ne!(branches[0]["committed"], branches[1]["committed"], "{replay}");
}

#[test]
fn a_run_warns_of_a_kind_of_message_that_only_a_move_names() {
    let run = "sim run pbft-faults --set stop.time=5s --set actions=[] --set checks=[] --set \
               schedule=[{do='mute',peers=[1],messages=['commit','comit']}]";
    let text = Folder::new().run(run, 0);
    assert_has(&text, &["a move names \"comit\""]);
    assert!(!text.contains("a move names \"commit\""), "{text}");
}

#[test]
fn a_fork_by_one_validator_with_most_of_the_stake_breaks_no_promise() {
    let search =
        "attack search --consensus tendermint --set chain.params.stakes=[10,1,1,1] --byzantine 1";
    assert_has(&Folder::new().run(search, 5), &["These have 10/13, so it breaks no promise"]);
}

#[test]
fn a_search_has_the_same_result_on_any_number_of_cores_and_replaces_no_file() {
    let folder = Folder::new();
    let search = "attack search --consensus pbft --goal latency --tries 10 --set stop.time=15s \
                  --set load.rate=3";
    let text = folder.run(&format!("{search} --jobs 1"), 0);
    let conclusion = "In 10 runs, 1 Byzantine validator of 4 raised the median latency of pbft";
    let parts = ["the worst crash", "slow p", "3 tx/s", "synod sim run attack.toml --view"];
    assert_has(&text, &[&[conclusion][..], &parts].concat());

    let report = folder.json(&format!("{search} --jobs 3"), 0);
    assert_eq!(report["file"], "attack-2.toml");
    assert_eq!(folder.read("attack.toml"), folder.read("attack-2.toml"));
    let figure = |pointer| report.pointer(pointer).and_then(Value::as_f64).expect(pointer);
    assert!(figure("/attack/confirmed/low") > figure("/baseline/high"), "{report}");
    folder.run("sim run attack.toml --record page.jsonl", 0);
    assert_has(&folder.read("page.jsonl"), &["\"event\":\"move\"", "Move 1 begins"]);
    assert_has(&folder.run(&format!("{search} --out attack.toml"), 2), &["it exists"]);
}

#[test]
fn a_search_that_finds_nothing_says_that_this_proves_nothing() {
    let folder = Folder::new();
    let text = folder.run("attack search --consensus pbft --tries 5", 0);
    assert_has(&text, &["In 5 runs, the search found no way", "proves nothing", "--byzantine 2"]);
    assert_has(&text, &["--nodes 4,5,6"]);
    assert!(folder.is_empty());
}

#[test]
fn each_size_of_a_list_gets_all_tries() {
    let search = "attack search --consensus pbft --goal liveness --tries 2 --nodes 4,5";
    let report = Folder::new().json(search, 0);
    for (size, validators) in [(&report["earlier"][0], 4), (&report, 5)] {
        assert_eq!((&size["validators"], &size["tries"]), (&validators.into(), &2.into()));
    }
}

#[test]
fn a_search_without_sense_is_refused_before_it_begins() {
    let folder = Folder::new();
    for (options, exit, message) in [
        ("--consensus pow", 2, "needs an engine with validators"),
        ("--consensus pbft --byzantine 3", 2, "expected 0 to 2"),
        ("--consensus jolteon --nodes 3 --goal latency", 2, "tolerates no faulty validator"),
        ("--consensus pbft --set absent=[3]", 2, "counts only its own faults"),
        ("--consensus pbft --nodes 4,5 --goal latency", 2, "give one number"),
        ("--consensus pbft --nodes 7,4 --byzantine 3", 2, "expected 0 to 2"),
        ("--consensus pbft --nodes 0", 2, "--nodes"),
        ("--consensus pbft --set chain.params.none=1", 3, "unknown parameter `none`"),
        ("--consensus pbft --out missing/attack.toml", 1, "missing/attack.toml"),
        ("--scenario pbft-colluders", 2, "chooses `adversaries` and `schedule` itself"),
    ] {
        assert_has(&folder.run(&format!("attack search {options}"), exit), &[message]);
    }
    assert!(folder.is_empty());
}
