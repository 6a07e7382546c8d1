//! Running, resuming and comparing experiments.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use synod_experiment::diff::compare;
use synod_experiment::folder::{ComputerInfo, ExperimentFolder, MODELS, Manifest, Origin, now};
use synod_experiment::grid::GridCell;
use synod_experiment::record::{RunCost, RunOutcome, RunRecord, Runner, SimulationRunner};
use synod_experiment::summary::{Better, Growth, Metric, Platform};
use synod_experiment::{Experiment, Summary, grid, pool};
use synod_report::write_results;
use synod_scenario::metrics::NEVER_SAFE;

use super::SMALL;

pub(super) fn manifest(runner: &dyn Runner, experiment: &Experiment) -> Manifest {
    Manifest {
        version: "0".to_owned(),
        commit: "none".to_owned(),
        command: vec!["test".to_owned()],
        place: runner.place(),
        metrics: runner.metrics(experiment),
        machine: ComputerInfo::this(),
        begun: now(),
        ended: None,
        origin: Origin { models: MODELS, ..Origin::default() },
    }
}

/// Runs an experiment into a new directory below `runs`.
pub(super) fn run(
    runs: &Path,
    text: &str,
    runner: &dyn Runner,
) -> (ExperimentFolder, Vec<GridCell>, Summary) {
    let experiment = Experiment::parse(text).expect("the experiment is valid");
    let cells = grid::cells(&experiment, text).expect("the cells are valid");
    let folder = ExperimentFolder::create(runs, &experiment, &manifest(runner, &experiment))
        .expect("the directory can be created");
    // With a precision, the first stage decides on a second.
    for _ in 0..=u8::from(experiment.precision.is_some()) {
        let planned =
            pool::planned_runs(&experiment, &cells, &folder).expect("the runs can be planned");
        let is_complete =
            pool::run(&experiment, &planned, &folder, (runner, 2), &AtomicBool::new(false), |_| {});
        assert!(is_complete.expect("the outcomes can be saved"));
    }
    let summary = write_results(&folder, &cells).expect("there are results");
    (folder, cells, summary)
}

#[test]
fn the_same_experiment_writes_the_same_bytes_and_summarises_every_cell() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let (first, cells, summary) = run(runs.path(), SMALL, &SimulationRunner);
    let (second, _, _) = run(runs.path(), SMALL, &SimulationRunner);
    assert_ne!(first.path(), second.path());
    for name in [
        "records.csv",
        "records.jsonl",
        "traffic.csv",
        "payments.csv",
        "summary.json",
        "summary.md",
        "experiment.toml",
    ] {
        let read =
            |folder: &ExperimentFolder| fs::read_to_string(folder.path().join(name)).expect(name);
        assert_eq!(read(&first), read(&second), "{name}");
    }
    let latest = fs::canonicalize(runs.path().join("small/latest")).expect("the link exists");
    assert_eq!(latest, fs::canonicalize(second.path()).expect("the directory exists"));
    assert_eq!(summary.cells.len(), 4);
    assert!(summary.cells.iter().all(|cell| cell.runs == 2 && cell.failed == 0));
    // pBFT commits within a few delays of 50 ms. Proof of work takes two blocks of 5 s.
    let figure = |cell: usize, metric: &str| summary.cells[cell].figures[metric].mean;
    assert!(figure(1, "latency_p50") < 1.0 && figure(0, "latency_p50") > 3.0, "{summary:?}");
    assert_eq!((figure(1, "stale_rate"), figure(1, "unconfirmed_share")), (0.0, 0.0));
    let text =
        fs::read_to_string(first.path().join("records.csv")).expect("the records were written");
    assert!(text.starts_with("peers,engine,seed,payments_per_second,"), "{text}");
    assert_eq!(text.lines().count(), 1 + cells.len() * 2);
    let lines =
        fs::read_to_string(first.path().join("records.jsonl")).expect("the records were written");
    let line: serde_json::Value =
        serde_json::from_str(lines.lines().next().expect("a record")).expect("JSON");
    let peers = &cells[0].values[0];
    let engine = &cells[0].values[1];
    assert_eq!(line["cell"], serde_json::json!({ "peers": peers, "engine": engine }));
    let peers: u64 = peers.parse().expect("a number of peers");
    assert_eq!(line["values"], serde_json::json!({ "peers": peers, "engine": engine }));
    assert_eq!(first.results(&cells).expect("the results can be read").costs.len(), 8);
    assert!(first.path().join("plots/latency_p50-by-peers.svg").is_file());
    // Both executions measured the same values, so no change is significant.
    let comparison = compare(
        &first.results(&cells).expect("the results can be read"),
        &second.results(&cells).expect("the results can be read"),
        0.05,
    );
    assert!(comparison.changes.is_empty() && comparison.compared > 50, "{comparison:?}");
}

#[test]
fn every_output_says_why_a_metric_was_not_measured() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let text = SMALL.replace("values = [4, 8]", "values = [4]");
    let text = format!("show = ['latency_p50', 'votes_per_block', 'recovery_time']\n{text}");
    let (folder, _, summary) = run(runs.path(), &text, &SimulationRunner);
    let reason = "no proposals or votes were sent";
    assert_eq!(summary.cells[0].unmeasured["votes_per_block"], reason);
    assert!(!summary.cells[0].figures.contains_key("votes_per_block"));
    assert!(!summary.cells[1].unmeasured.contains_key("votes_per_block"));
    for note in [
        "There is no figure for votes per block with PoW, because no proposals or votes were sent.",
        "There is no figure for recovery time, because the run has no fault to recover from.",
    ] {
        assert!(summary.answer.notes.contains(&note.to_owned()), "{:?}", summary.answer.notes);
    }
    for (name, part) in [
        ("records.jsonl", format!(r#""votes_per_block":"{reason}""#)),
        ("summary.md", format!("Not measured where {reason}.")),
        ("report.html", format!(r#"title="not measured: {reason}""#)),
    ] {
        let text = fs::read_to_string(folder.path().join(name)).expect(name);
        assert!(text.contains(&part), "{name} lacks `{part}`");
    }
}

#[test]
fn a_cell_is_never_safe_if_one_of_its_runs_is_not() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let text = SMALL.replace("values = [4, 8]", "values = [4]");
    let text = format!("headline = ['safety_time']\n{text}");
    let (folder, cells, summary) = run(runs.path(), &text, &SimulationRunner);
    assert!(summary.cells[0].figures.contains_key("safety_time"));
    let Ok(Some(RunOutcome::Done { mut record, cost })) = folder.load(&cells[0], 2) else {
        panic!("the run has ended");
    };
    record.figures.remove("safety_time");
    record.unmeasured.insert("safety_time".to_owned(), NEVER_SAFE.to_owned());
    folder.save(&cells[0], 2, &RunOutcome::Done { record, cost }).expect("it can be saved");

    let summary = write_results(&folder, &cells).expect("there are results");
    assert!(!summary.cells[0].figures.contains_key("safety_time"));
    assert_eq!(summary.cells[0].unmeasured["safety_time"], NEVER_SAFE);
    assert!(summary.cells[1].figures.contains_key("safety_time"));
    let cautions = &summary.answer.opening.cautions;
    assert!(cautions.iter().any(|it| it.contains("never safe with PoW")), "{cautions:?}");
    let results = folder.results(&cells).expect("the results can be read");
    assert!(compare(&results, &results, 0.05).passes());
}

/// A runner that makes up its measurements: a time that is proportional to the number of nodes,
/// with noise.
pub(super) struct FakeRunner {
    /// The time per node.
    scale: f64,
    /// The seed with which the second cell fails.
    failing_seed: Option<u64>,
    /// The number of runs so far.
    pub(super) run_count: AtomicUsize,
}

impl FakeRunner {
    pub(super) fn new(scale: f64) -> Self {
        Self { scale, failing_seed: None, run_count: AtomicUsize::new(0) }
    }
}

impl Runner for FakeRunner {
    fn place(&self) -> Platform {
        Platform::Simulated
    }

    fn metrics(&self, _: &Experiment) -> Vec<Metric> {
        vec![Metric::new("time", "s", "made up", Better::Less)]
    }

    fn jobs_max(&self) -> usize {
        2
    }

    fn run(
        &self,
        _: &Experiment,
        cell: &GridCell,
        seed: u64,
        _: &AtomicBool,
    ) -> Result<Option<(RunRecord, RunCost)>, String> {
        self.run_count.fetch_add(1, Ordering::Relaxed);
        if self.failing_seed == Some(seed) && cell.number == 1 {
            return Err("this run is meant to fail".to_owned());
        }
        // Noise of up to 2 %. It also depends on `scale`, so that two executions with the same
        // seeds differ, as on real computers.
        let noise =
            1.0 + 0.02 * ((seed as f64 * 7.1 + self.scale * 13.7 + cell.number as f64).sin());
        let time =
            f64::from(cell.scenario().map_or(1, |scenario| scenario.peers)) * self.scale * noise;
        let record = RunRecord {
            cell: cell.values.clone(),
            seed,
            figures: [("time".to_owned(), time)].into(),
            sent: Default::default(),
            ..RunRecord::default()
        };
        Ok(Some((record, RunCost::default())))
    }
}

/// The small experiment with 8 runs of each of its 4 cells.
fn with_eight_repetitions() -> String {
    SMALL.replace("repetitions = 2", "repetitions = 8")
}

#[test]
fn a_slowdown_of_ten_per_cent_is_reported_and_noise_is_not() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let results = |scale: f64| {
        let (folder, cells, _) =
            run(runs.path(), &with_eight_repetitions(), &FakeRunner::new(scale));
        folder.results(&cells).expect("the results can be read")
    };
    let before = results(1.0);
    let unchanged = results(1.000_001);
    let slower = results(1.1);
    assert!(compare(&before, &unchanged, 0.05).changes.is_empty());
    assert!(compare(&before, &unchanged, 0.05).run_differently.is_empty());
    let mut run_differently = unchanged.clone();
    run_differently.experiment.scenario.insert("confirmations".to_owned(), 3.into());
    run_differently.experiment.repetitions += 1;
    run_differently.manifest.commit = "another".to_owned();
    assert_eq!(compare(&before, &run_differently, 0.05).run_differently, ["scenario", "commit"]);
    let comparison = compare(&before, &slower, 0.05);
    assert_eq!(comparison.changes.len(), 4, "{comparison:?}");
    assert!(
        comparison
            .changes
            .iter()
            .all(|change| change.is_better == Some(false) && change.after > change.before)
    );
}

#[test]
fn a_failed_run_is_saved_with_its_reason_and_repeated_by_the_next_execution() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let runner = FakeRunner { failing_seed: Some(3), ..FakeRunner::new(1.0) };
    let (folder, cells, summary) = run(runs.path(), &with_eight_repetitions(), &runner);
    assert_eq!(summary.failures.len(), 1);
    assert_eq!((summary.cells[1].runs, summary.cells[1].failed), (7, 1));
    assert_eq!(summary.failures[0].reason, "this run is meant to fail");
    let text =
        fs::read_to_string(folder.path().join("summary.md")).expect("the summary was written");
    assert!(text.contains("- 4, pbft, seed 3: this run is meant to fail"), "{text}");
    let experiment = folder.experiment().clone();
    let working_runner = FakeRunner::new(1.0);
    let is_complete = pool::run(
        &experiment,
        &pool::planned_runs(&experiment, &cells, &folder).expect("the runs can be planned"),
        &folder,
        (&working_runner, 1),
        &AtomicBool::new(false),
        |_| {},
    );
    assert!(is_complete.expect("the outcomes can be saved"));
    assert_eq!(
        working_runner.run_count.load(Ordering::Relaxed),
        1,
        "completed runs must not be repeated"
    );
    assert!(write_results(&folder, &cells).expect("the results can be read").failures.is_empty());
}

#[test]
fn an_interrupted_experiment_can_be_resumed_with_the_same_results() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let (uninterrupted, cells, summary) =
        run(runs.path(), &with_eight_repetitions(), &FakeRunner::new(1.0));
    let experiment = uninterrupted.experiment().clone();
    let folder = ExperimentFolder::create(
        runs.path(),
        &experiment,
        &manifest(&FakeRunner::new(1.0), &experiment),
    )
    .expect("the directory can be created");
    let stop = AtomicBool::new(false);
    let is_complete = pool::run(
        &experiment,
        &pool::planned_runs(&experiment, &cells, &folder).expect("the runs can be planned"),
        &folder,
        (&FakeRunner::new(1.0), 1),
        &stop,
        |progress| {
            stop.store(progress.done >= 5, Ordering::Relaxed);
        },
    );
    assert!(!is_complete.expect("the outcomes can be saved"));
    let saved_count = |folder: &ExperimentFolder| {
        fs::read_dir(folder.path().join("cells")).expect("the directory exists").count()
    };
    assert!(
        (5..32).contains(&saved_count(&folder)),
        "{} of 32 runs were saved",
        saved_count(&folder)
    );
    let reopened = ExperimentFolder::open(folder.path()).expect("the directory exists");
    let lock = folder.lock().expect("no other process runs the experiment");
    let error = reopened.lock().expect_err("the directory is locked").to_string();
    assert!(
        error.starts_with("running ") && error.ends_with(": another process is running it"),
        "{error}"
    );
    drop(lock);
    reopened.lock().expect("the lock was released");
    let is_complete = pool::run(
        &experiment,
        &pool::planned_runs(&experiment, &cells, &folder).expect("the runs can be planned"),
        &reopened,
        (&FakeRunner::new(1.0), 2),
        &AtomicBool::new(false),
        |_| {},
    );
    assert!(is_complete.expect("the outcomes can be saved"));
    assert_eq!(write_results(&reopened, &cells).expect("the results can be read"), summary);
}

#[test]
fn growth_is_fitted_along_numeric_axes() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let text = with_eight_repetitions().replace("values = [4, 8]", "values = [16, 32, 64, 128]");
    let (_, _, summary) = run(runs.path(), &text, &FakeRunner::new(1.0));
    assert_eq!(summary.growths.len(), 2, "there must be one growth for each engine");
    for growth in &summary.growths {
        assert!((growth.exponent - 1.0).abs() < 0.05 && growth.low < growth.exponent, "{growth:?}");
    }
}

/// Two search protocols with 64 nodes.
const SEARCH: &str = r#"
name = "find"
repetitions = 2
search = { queries = 50, peers = 64 }

[[axes]]
name = "mode"
fields = ["mode"]
values = ["chord", "index"]
"#;

#[test]
fn all_searches_succeed_and_a_central_index_needs_eight_messages_per_search() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, _, summary) = run(runs.path(), SEARCH, &SimulationRunner);
    let figure = |cell: usize, metric: &str| summary.cells[cell].figures[metric].mean;
    assert_eq!((figure(0, "success"), figure(1, "success")), (1.0, 1.0));
    assert_eq!(figure(1, "messages_per_question"), 8.0, "the server and three holders are asked");
    assert!(
        figure(0, "messages_per_question") > 2.0
            && figure(0, "upkeep_messages_per_peer_second") > 0.0
    );
    assert!(
        !summary.cells[1].figures.contains_key("publish_messages_per_copy"),
        "an index needs no provider records"
    );
    let text =
        fs::read_to_string(folder.path().join("records.csv")).expect("the records were written");
    assert!(text.starts_with("mode,seed,asked,success,hops,"), "{text}");
}

/// Votes grow with the square of the number of validators, and gossiped messages with the number of
/// edges.
#[test]
fn messages_grow_as_theory_predicts() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let text = SMALL.replace("values = [4, 8]", "values = [4, 8, 12]");
    // Proof of work finds about 120 blocks in 600 s, so random variation is small.
    let text = text.replace("duration = \"60 s\"", "duration = \"600 s\"");
    let text =
        text.replace("[scenario.load]", "[scenario.gossip]\nkind = \"flood\"\n\n[scenario.load]");
    let (_, _, summary) = run(runs.path(), &text, &SimulationRunner);
    for (metric, engine) in [("votes_per_block", "pbft"), ("messages_per_block", "pow")] {
        let matches = |growth: &&Growth| growth.metric == metric && growth.at == [engine];
        let growth = summary
            .growths
            .iter()
            .find(matches)
            .unwrap_or_else(|| panic!("there is no growth of {metric}"));
        let theory = growth.theory.unwrap_or_else(|| panic!("there is no theory for {metric}"));
        // The theory leaves out the few messages that announce tips.
        assert!((growth.exponent - theory).abs() < 0.05, "{growth:?}");
    }
    let votes = summary.cells[1].figures["votes_per_block"].mean;
    assert!(
        (votes - 24.0).abs() < 0.5,
        "expected 3 pre-prepares, 9 prepares and 12 commits, found {votes} votes"
    );
}

#[test]
fn a_missing_experiment_and_a_damaged_file_are_errors() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let error =
        ExperimentFolder::open(runs.path()).expect_err("there is no experiment").to_string();
    assert!(error.ends_with("experiment.toml: no experiment was run here"), "{error}");
    let (folder, cells, _) = run(runs.path(), SMALL, &FakeRunner::new(1.0));
    let outcome = folder.load(&cells[0], 1).expect("the outcome can be read");
    assert!(matches!(outcome, Some(RunOutcome::Done { .. })));
    fs::write(folder.path().join("cells/0000-1.json"), "{").expect("the file can be written");
    let error = folder.results(&cells).expect_err("the record is damaged").to_string();
    assert!(error.starts_with("reading ") && error.contains("cells/0000-1.json: "), "{error}");
}

/// Two networks with a low capacity: proof of work with small blocks, and pBFT with slow uplinks.
const TIGHT: &str = r#"
name = "tight"
repetitions = 1
warm-up = "10 s"
duration = "150 s"
settle = "30 s"
knee = {}

[scenario]
peers = 4
confirmations = 1
topology = { kind = "complete" }
links = { delay = "20 ms" }

[scenario.chain]
block-time = "1 s"
block-bytes-max = 5000
maturity = 10

[scenario.load]
rate = 8.0
arrivals = "constant"

[[axes]]
name = "engine"

[[axes.cases]]
name = "pow"

[[axes.cases]]
name = "pbft"
set = { links = { upload = "256 kbit/s" }, chain = { engine = { kind = "pbft", validators = 4 } } }
"#;

/// By default, cells are measured at 0.7 of the knee.
#[test]
fn the_knee_is_the_capacity_and_cells_are_measured_at_a_share_of_it() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, cells, summary) = run(runs.path(), TIGHT, &SimulationRunner);
    assert!(summary.failures.is_empty(), "{:?}", summary.failures);
    let text =
        fs::read_to_string(folder.path().join("records.csv")).expect("the records were written");
    assert!(text.starts_with("engine,seed,knee,payments_per_second,"), "{text}");
    let results = folder.results(&cells).expect("the results can be read");
    for RunRecord { figures, cell, .. } in &results.records {
        let share_of_knee = figures["offered_per_second"] / figures["knee"];
        assert!((share_of_knee - 0.7).abs() < 0.02, "{cell:?}: {share_of_knee}");
        assert!(
            figures["payments_per_second"] > 0.9 * figures["offered_per_second"],
            "{cell:?}: {figures:?}"
        );
        assert_eq!(figures["unconfirmed_share"], 0.0, "{cell:?}");
    }
    // Under overload, a chain with proof of work commits transactions at its capacity. Its blocks
    // come at random, so its wait reaches the limit somewhat below that.
    let overloaded = TIGHT.replace("knee = {}", "").replace("rate = 8.0", "rate = 40.0");
    let overloaded = Experiment::parse(&overloaded).expect("the experiment is valid");
    let pow_cell = &grid::cells(&overloaded, "").expect("the cells are valid")[0];
    let measure_cell = |experiment: &Experiment, cell: &GridCell| {
        let outcome = SimulationRunner
            .run(experiment, cell, 1, &AtomicBool::new(false))
            .expect("the run succeeds");
        outcome.expect("the run is not stopped").0
    };
    let capacity = measure_cell(&overloaded, pow_cell).figures["payments_per_second"];
    let ratio = results.records[0].figures["knee"] / capacity;
    assert!(
        (0.7..1.05).contains(&ratio),
        "the knee is {ratio} of the expected one, for a capacity of {capacity}"
    );
    assert_eq!(
        measure_cell(&results.experiment, &cells[0]),
        RunRecord { digest: None, ..results.records[0].clone() },
        "the seed must determine the knee"
    );
}

#[test]
fn each_group_of_rivals_gets_its_curves_of_latency_by_load() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let text = TIGHT
        .replace("150 s", "20 s")
        .replace("knee = {}", "knee = { precision = 1.0, committed = 0.95 }")
        + "[[axes]]\nname = 'peers'\nfields = ['peers']\nvalues = [4, 5]\n";
    let (_, _, summary) = run(runs.path(), &text, &SimulationRunner);
    assert!(summary.answer.notes.iter().any(|note| note.contains("`knee.committed`")));
    let mut plots = crate::plots_of(&summary);
    plots.retain(|plot| plot.title.starts_with("Latency by load"));
    plots.sort_by(|one, other| one.title.cmp(&other.title));
    assert_eq!(plots.len(), 2);
    for (plot, peers) in plots.iter().zip(["4 nodes", "5 nodes"]) {
        assert!(plot.title.contains(peers), "{}", plot.title);
        assert_eq!(Vec::from_iter(plot.series.iter().map(|line| &line.name)), ["pow", "pbft"]);
    }
}

#[test]
fn the_processor_and_the_memory_of_this_computer_are_known() {
    let computer = synod_experiment::folder::ComputerInfo::this();
    assert_ne!(computer.processor, "unknown");
    assert!(computer.memory_bytes > Some(100_000_000), "{computer:?}");
}
