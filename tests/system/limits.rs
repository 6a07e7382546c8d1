//! Sizes beyond a limit, and runs that cannot fit into the memory, are refused before any work.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;
use tempfile::TempDir;

use crate::support::program;

const SCENARIO: &str = "\
name = 'small'
peers = 4
topology.kind = 'complete'
links.delay = '50 ms'
chain.block-time = '2 s'
stop.time = '10 s'
";

/// A folder with `small.toml`.
fn folder() -> TempDir {
    let folder = tempfile::tempdir().expect("the folder can be created");
    fs::write(folder.path().join("small.toml"), SCENARIO).expect("the file can be written");
    folder
}

/// Runs the program with 3 GB of address space and a minute of processor time, so that a missing
/// limit fails the test and not the machine.
fn synod(folder: &Path, line: &str, memory_mb: Option<&str>) -> Output {
    let mut command = Command::new("sh");
    // macOS cannot limit the address space.
    let script = "ulimit -c 0; ulimit -t 60; ulimit -v 3000000 2>/dev/null; exec \"$0\" \"$@\"";
    command.args(["-c", script]);
    command.arg(program()).args(line.split(' ')).current_dir(folder);
    // Threads reserve address space, and there is one for each core.
    command.env("TOKIO_WORKER_THREADS", "2").env_remove("SYNOD_MEMORY_MB");
    command.envs(memory_mb.map(|megabytes| ("SYNOD_MEMORY_MB", megabytes)));
    command.output().expect("the program can be started")
}

#[track_caller]
fn assert_refused(output: &Output, code: i32, words: &str) {
    let error = String::from_utf8_lossy(&output.stderr);
    // An error may repeat a very long argument.
    let end = String::from_utf8_lossy(&output.stderr[output.stderr.len().saturating_sub(600)..]);
    assert!(error.contains(words), "expected `{words}`: {end}");
    assert_eq!(output.status.code(), Some(code), "{end}");
}

#[test]
fn a_size_on_the_command_line_is_refused_with_its_limit() {
    let folder = folder();
    let dots = |names: usize| vec!["a"; names].join(".");
    let nested = format!("{{{}=", dots(70)).repeat(70) + "1" + &"}".repeat(70);
    let shares = vec!["0.1"; 101].join(",");
    let sim = |options: &str| format!("sim run small.toml {options}");
    let cases = [
        (sim("--nodes 11000"), 3, "at most 50000000 links"),
        (sim(&format!("--set {}=1", dots(60_000))), 2, "at most 32 names"),
        (sim(&format!("--set about={nested}")), 2, "at most 32 levels"),
        (sim("--set chain.engine={kind='pbft',validators=1000000000}"), 3, "at most 128"),
        (sim("--set chain.engine={kind='pos',minters=1000000000}"), 3, "at most 100000"),
        (sim("--trace t.json --trace-nodes 0-4000000000"), 2, "--trace-nodes"),
        (format!("compare consensus --only {}=1", dots(60_000)), 3, "at most 32 names"),
        ("compare search --only peers=1000000000".to_owned(), 3, "at most 1000000,"),
        ("compare search --only search.queries=1000000000".to_owned(), 3, "at most 10000000,"),
        ("sim run /dev/zero".to_owned(), 1, "limit of 16777216 bytes"),
        ("run /dev/zero".to_owned(), 1, "limit of 16777216 bytes"),
        ("node --config /dev/zero".to_owned(), 3, "limit of 16777216 bytes"),
        ("bench sync --empty 18446744073709551615".to_owned(), 2, "at most 2000000 blocks"),
        ("bench sync --payments 6000".to_owned(), 2, "at most 5250 transactions"),
        (format!("attack selfish-mining --sim --share {shares} --gamma {shares}"), 2, "10000 comb"),
        (format!("attack double-spend --sim --share {shares} --delay {shares}"), 2, "10000 comb"),
    ];
    for (line, code, words) in cases {
        assert_refused(&synod(folder.path(), &line, None), code, words);
    }
    assert!(!folder.path().join("runs").exists(), "a refused experiment leaves no folder");
}

#[test]
fn an_axis_of_300_000_values_is_refused() {
    let folder = folder();
    let values: Vec<String> = (0..300_000).map(|value| value.to_string()).collect();
    let experiment = format!(
        "name = 'wide'\nsearch = {{ mode = 'flood', peers = 8 }}\n\
         axes = [{{ name = 'queries', fields = ['queries'], values = [{}] }}]",
        values.join(",")
    );
    fs::write(folder.path().join("wide.toml"), experiment).expect("the file can be written");
    assert_refused(&synod(folder.path(), "run wide.toml", None), 3, "at most 10000 cells");
}

#[test]
#[cfg(target_os = "linux")]
fn a_run_that_exceeds_ulimit_is_refused() {
    let folder = folder();
    for line in [
        "sim run small.toml --nodes 6000",
        "sim replay small.toml --nodes 6000 --seed 1",
        "sim run small.toml --nodes 100 --set stop.time=20d",
        "compare search --only peers=1000000",
    ] {
        assert_refused(&synod(folder.path(), line, None), 3, "that `ulimit -v` leaves");
    }
}

#[test]
fn parallel_runs_and_real_peers_share_the_memory() {
    let folder = folder();
    // Each of these runs is estimated at 0.7 MB.
    let experiment =
        "name = 'two'\nrepetitions = 2\nsearch = { mode = 'flood', peers = 280, queries = 1 }";
    fs::write(folder.path().join("two.toml"), experiment).expect("the file can be written");
    for line in ["sim run small.toml --nodes 52 --seed-range 1..=2", "run two.toml"] {
        let run = |jobs: &str| synod(folder.path(), &format!("{line}{jobs}"), Some("1"));
        assert_refused(&run(" --jobs 2"), 3, "at most the 1 parallel runs");
        assert!(run(" --jobs 1").status.success(), "{line}");
        assert!(run("").status.success(), "by default, {line} uses as many jobs as fit");
    }
    let up = synod(folder.path(), "--dir net up --nodes 3", Some("14"));
    assert_refused(&up, 2, "most of it for 3 nodes");
}

#[test]
fn the_memory_of_the_oracles_grows_linearly() {
    let folder = folder();
    let peak = |blocks: u64| {
        let line = format!(
            "sim run small.toml --json --set checks=['oracles'] --set load.rate=1.0 \
             --set stop={{blocks={blocks},time='1d'}}"
        );
        let output = synod(folder.path(), &line, None);
        let run: Value = serde_json::from_slice(&output.stdout).expect("the output is JSON");
        assert_eq!(
            (&run["failed"], &run["outcome"]["chain"]["height"]),
            (&Value::Null, &blocks.into())
        );
        run["outcome"]["cost"]["memory_peak_bytes"].as_f64().expect("the system reports the peak")
    };
    // With a copy of the coins for each block, the longer run takes more than four times as much.
    let short = peak(250);
    let long = peak(1_000);
    assert!(long < 3.0 * short, "{short} and {long}");
}
