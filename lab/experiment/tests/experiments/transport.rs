//! The transport of cells that limit a bandwidth and name none, in new and in older results.

use std::fs;

use serde_json::Value;
use synod_experiment::folder::ExperimentFolder;
use synod_experiment::overrides::get;
use synod_experiment::{Experiment, grid};
use synod_records::RunDefinition;
use synod_sim::model::Transport;

use super::SMALL;
use super::runs::{FakeRunner, run};

fn limited() -> String {
    SMALL.replace(r#"delay = "50 ms""#, r#"delay = "50 ms", upload = "1 MB/s""#)
}

#[test]
fn a_new_experiment_names_tcp_if_all_its_cells_have_a_bandwidth() {
    let mixed = SMALL.replace(r#"name = "pow""#, "name = 'pow'\nset.links.upload = '1 MB/s'");
    for (text, expected) in [(&*limited(), Some("tcp")), (SMALL, None), (&mixed, None)] {
        let mut experiment = Experiment::parse(text).expect("the experiment is valid");
        experiment.name_transport(&grid::cells(&experiment, text).expect("the cells are valid"));
        let kind = get(&experiment.scenario, "links.transport.kind");
        assert_eq!(kind.and_then(|kind| kind.as_str()), expected, "{text}");
    }
}

#[test]
fn new_runs_name_tcp_and_those_of_earlier_releases_open_with_a_queue() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    // A field that follows the seed makes each run read its scenario anew.
    let text = limited().replace("confirmations = 2", "confirmations = '= seed'");
    let (folder, ..) = run(runs.path(), &text, &FakeRunner::new(1.0));

    // Those releases had the models 3, and saved no transport.
    for entry in fs::read_dir(folder.path().join("cells")).expect("the directory exists") {
        let path = entry.expect("the directory can be read").path();
        let mut saved: Value =
            serde_json::from_slice(&fs::read(&path).expect("a file")).expect("JSON");
        let definition = &mut saved["definition"];
        definition["models"] = 3.into();
        let links = definition["scenario"]["links"].as_object_mut().expect("a table");
        assert_eq!(links.remove("transport").expect("the run names it")["kind"], "tcp");
        saved["digest"] = RunDefinition(saved["definition"].clone()).digest().into();
        fs::write(path, saved.to_string()).expect("the file can be written");
    }
    let mut manifest = folder.manifest().expect("the manifest can be read");
    manifest.origin.models = 3;
    folder.write_manifest(&manifest).expect("the manifest can be written");

    let older = ExperimentFolder::open(folder.path()).expect("the folder opens");
    let cells = older.cells().expect("the runs belong to the cells");
    assert_eq!(older.results(&cells).expect("the runs can be read").records.len(), 8);
    for cell in &cells {
        let of_run = cell.scenario_for(2).expect("the cell has a scenario");
        assert_eq!(of_run.links.transport, Some(Transport::Queue {}));
        assert_eq!(cell.scenario().map(|it| &it.links), Some(&of_run.links));
    }
}
