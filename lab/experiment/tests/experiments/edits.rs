//! Which edits of a folder's `experiment.toml` are accepted, and which are refused.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::Value;
use synod_experiment::folder::ExperimentFolder;
use synod_experiment::{Summary, pool};
use synod_report::write_results;

use super::SMALL;
use super::runs::{FakeRunner, run};

/// Replaces the folder's experiment and resumes it. Returns the number of new runs and the summary.
fn resume(path: &Path, text: &str) -> Result<(usize, Summary), String> {
    fs::write(path.join("experiment.toml"), text).expect("the file can be written");
    let runner = FakeRunner::new(1.0);
    let resumed = || {
        let folder = ExperimentFolder::open(path)?;
        let cells = folder.cells()?;
        let experiment = folder.experiment();
        let runs = pool::planned_runs(experiment, &cells, &folder)?;
        pool::run(experiment, &runs, &folder, (&runner, 1), &AtomicBool::new(false), |_| {})?;
        write_results(&folder, &cells)
    };
    let summary = resumed().map_err(|error| error.to_string())?;
    Ok((runner.run_count.load(Ordering::Relaxed), summary))
}

/// Runs an experiment, and resumes it as `edited`.
fn edit(text: &str, edited: &str) -> Result<(usize, Summary), String> {
    assert_ne!(text, edited, "the edit must change the text");
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, ..) = run(runs.path(), text, &FakeRunner::new(1.0));
    resume(folder.path(), edited)
}

/// Changes the content of each run's file.
fn change_saved_runs(folder: &ExperimentFolder, change: impl Fn(&mut Value)) {
    for entry in fs::read_dir(folder.path().join("cells")).expect("the directory exists") {
        let path = entry.expect("the directory can be read").path();
        let mut saved = serde_json::from_slice(&fs::read(&path).expect("a file")).expect("JSON");
        change(&mut saved);
        fs::write(path, saved.to_string()).expect("the file can be written");
    }
}

const DELAYS: &str = "[[axes]]\nname = 'delay'\nfields = ['links.delay']\nvalues = ";

#[test]
fn an_edit_that_changes_a_run_or_leaves_one_out_is_refused_with_the_field() {
    let edits = [
        ("50 ms", "200 ms", "`scenario.links.delay"),
        ("rate = 2.0", "rate = 3.0", "`scenario.load.rate` was 2.0 and is now 3.0"),
        ("confirmations = 1", "confirmations = 3", "`scenario.confirmations` was 1 and is now 3"),
        ("maturity = 10", "", "`scenario.chain.maturity` was 10"),
        ("warm-up = \"10 s\"", "warm-up = \"11 s\"", "`warm-up`"),
        ("settle = \"60 s\"", "settle = \"50 s\"", "`settle`"),
        ("duration = \"60 s\"", "blocks = 7", "`blocks` was not set and is now 7"),
        ("settle =", "payments-max = 30\nsettle =", "`payments-max`"),
        ("settle =", "knee = {}\nsettle =", "`knee.share`"),
        ("settle =", "attacker.share = 0.2\nsettle =", "`attacker.share`"),
        ("settle =", "energy.watts-per-core = 3.0\nsettle =", "`energy.watts-per-core`"),
        ("settle =", "first-seed = 2\nsettle =", "`first-seed` = 2"),
        ("settle =", "skip = [{ peers = [8] }]\nsettle =", "`skip` leaves out the cell 8 pow"),
        ("repetitions = 2", "repetitions = 1", "`repetitions` = 1 leave out seed 2"),
        ("[4, 8]", "[4, 16]", "the axis `peers` no longer has the value 8"),
        ("[4, 8]", "[4]", "the axis `peers` no longer has the value 8"),
        ("name = \"pow\"", "name = \"work\"", "the axis `engine` no longer has the case pow"),
    ];
    for (from, to, expected) in edits {
        let error = edit(SMALL, &SMALL.replace(from, to)).expect_err(to);
        assert!(error.contains(expected), "{to}: {error}");
    }
    let error =
        edit(SMALL, &format!("{SMALL}{DELAYS}['1 ms', '2 ms']")).expect_err("no cell stays");
    assert!(error.contains("`axes` (peers, engine, delay)"), "{error}");
}

#[test]
fn searches_and_attacks_are_checked_too() {
    let search = "name = 'a'\nsearch = { mode = 'flood', peers = 20, queries = 10 }";
    let error = edit(search, &search.replace("10", "10, ttl = 3")).expect_err("ttl differs");
    assert!(error.contains("`search.ttl` was not set and is now 3"), "{error}");
    let attack = "name = 'a'\nattack.share = 0.2";
    let error = edit(attack, &attack.replace("0.2", "0.3")).expect_err("the share differs");
    assert!(error.contains("`attack.share` was 0.2 and is now 0.3"), "{error}");
}

#[test]
fn repetitions_and_cells_can_be_added_anywhere_and_only_their_runs_are_done() {
    let pos = "name = \"pos\"\nset.chain.engine = { kind = 'pos', minters = 4, stake = '10' }\n\
               [[axes.cases]]\nname = \"pow\"";
    let edits = [
        (SMALL.replace("repetitions = 2", "repetitions = 3"), 4),
        (SMALL.replace("[4, 8]", "[4, 8, 16]"), 4),
        (SMALL.replace("[4, 8]", "[8, 6, 4]"), 4),
        (SMALL.replace("name = \"pow\"", pos), 4),
        (format!("{SMALL}{DELAYS}['10 ms', '50 ms']"), 8),
        // These change no run.
        (SMALL.replace("name = \"small\"", "name = 'other'\nabout = 'New.'\ndoubt = 0.1"), 0),
        (SMALL.replace("duration = \"60 s\"", "duration = \"1 min\""), 0),
        (SMALL.replace("rate = 2.0", "rate = 2"), 0),
    ];
    for (edited, expected) in edits {
        let (new_runs, summary) = edit(SMALL, &edited).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(new_runs, expected, "{edited}");
        for cell in &summary.cells {
            // The runner's time is the number of nodes.
            assert_eq!(cell.figures["time"].mean.round().to_string(), cell.values[0], "{edited}");
            assert_eq!(cell.runs, summary.repetitions, "{edited}");
        }
    }
}

#[test]
fn a_run_from_another_experiment_is_refused_among_those_of_this_one() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let text = SMALL.replace("repetitions = 2", "repetitions = 3");
    let (folder, cells, _) = run(runs.path(), &text, &FakeRunner::new(1.0));
    let (other, ..) = run(runs.path(), &text.replace("50 ms", "80 ms"), &FakeRunner::new(1.0));
    let name = "cells/0001-2.json";
    fs::copy(other.path().join(name), folder.path().join(name)).expect("the file can be copied");
    let error = folder.results(&cells).expect_err("one run is foreign").to_string();
    assert!(error.contains(name) && error.contains("links.delay"), "{error}");
}

#[test]
fn an_edit_during_the_runs_does_not_reach_their_report() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, cells, summary) = run(runs.path(), SMALL, &FakeRunner::new(1.0));
    let edited = format!("attacker.share = 0.3\ndoubt = 0.2\n{SMALL}");
    fs::write(folder.path().join("experiment.toml"), edited).expect("the file can be written");
    assert_eq!(write_results(&folder, &cells).expect("there are results"), summary);
}

#[test]
fn runs_without_a_digest_are_reported_and_resumed_and_the_new_ones_have_one() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, ..) = run(runs.path(), SMALL, &FakeRunner::new(1.0));
    change_saved_runs(&folder, |saved| *saved = serde_json::json!({ "done": saved["done"] }));
    let more = SMALL.replace("repetitions = 2", "repetitions = 3").replace("[4, 8]", "[6, 4, 8]");
    assert_eq!(resume(folder.path(), &more).map(|(new_runs, _)| new_runs), Ok(10));
    let error = resume(folder.path(), &more.replace("50 ms", "1 s")).expect_err("links differ");
    assert!(error.contains("links.delay"), "{error}");
}

#[test]
fn a_field_that_an_earlier_release_did_not_have_counts_as_its_default() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, ..) = run(runs.path(), SMALL, &FakeRunner::new(1.0));
    change_saved_runs(&folder, |saved| {
        let scenario = saved["definition"]["scenario"].as_object_mut().expect("a table");
        scenario.remove("disk").expect("defaults are written out");
    });
    let error = resume(folder.path(), SMALL).map(|(new_runs, _)| new_runs);
    assert_eq!(error, Ok(0), "the digest is still that of the experiment");
    change_saved_runs(&folder, |saved| {
        let definition: synod_records::RunDefinition =
            serde_json::from_value(saved["definition"].clone()).expect("any JSON is one");
        saved["digest"] = definition.digest().into();
    });
    assert_eq!(resume(folder.path(), SMALL).map(|(new_runs, _)| new_runs), Ok(0));
    change_saved_runs(&folder, |saved| saved["digest"] = "00".into());
    let error = resume(folder.path(), SMALL).expect_err("the digest is damaged");
    assert!(error.contains("its `digest` is wrong"), "{error}");
}

#[test]
fn runs_that_earlier_models_priced_as_ed25519_still_open() {
    let text = SMALL
        .replace("confirmations = 2", "processor.cores = '= seed'")
        .replace("maturity = 10", "signatures = 'bls12-381'");
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, ..) = run(runs.path(), &text, &FakeRunner::new(1.0));
    let mut manifest = folder.manifest().expect("it was written");
    manifest.origin.models = 3;
    folder.write_manifest(&manifest).expect("the file can be written");
    change_saved_runs(&folder, |saved| {
        let definition = &mut saved["definition"];
        definition["models"] = 3.into();
        let processor = &mut definition["scenario"]["processor"];
        processor["sign"] = "15 us".into();
        processor["verify"] = "13 us".into();
        processor["verify-single"] = Value::Null;
        saved["digest"] = synod_records::RunDefinition(definition.clone()).digest().into();
    });
    assert_eq!(resume(folder.path(), &text).map(|(new_runs, _)| new_runs), Ok(0));
}

#[test]
fn a_run_that_another_build_has_added_is_refused() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, ..) = run(runs.path(), SMALL, &FakeRunner::new(1.0));
    change_saved_runs(&folder, |saved| saved["program"] = "another".into());
    let error = resume(folder.path(), SMALL).expect_err("the manifest names another build");
    assert!(error.contains("not from the build"), "{error}");
}
