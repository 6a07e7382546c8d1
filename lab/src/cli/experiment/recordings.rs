//! `--record-pages`: repeats runs of an experiment with a recorder, and writes the pages that its
//! report links to.

use std::sync::atomic::{AtomicBool, Ordering};

use synod_experiment::ExperimentError;
use synod_experiment::folder::ExperimentFolder;
use synod_experiment::grid::GridCell;
use synod_experiment::recordings::{RECORDINGS, RecordableRun, recordable_runs};
use synod_scenario::{Trial, advance};
use synod_sim::RunStatus;
use synod_text::escape;
use synod_view::Recorder;

use crate::shell::Shell;

/// The number of events between two looks at `stop`.
const EVENTS_PER_LOOK: u64 = 100_000;

/// Writes the pages that are missing, until `stop` is set.
pub(super) fn record_runs(
    shell: Shell,
    folder: &ExperimentFolder,
    cells: &[GridCell],
    stop: &AtomicBool,
) -> Result<(), ExperimentError> {
    let runs = recordable_runs(folder, cells)?;
    if runs.is_empty() {
        shell.print_text(
            "Nothing to record: that needs a finished, simulated run with a chain and at most 200 \
             nodes.",
        );
    }
    for run in runs.iter().filter(|run| !folder.path().join(&run.file).exists()) {
        shell.print_text(&format!("recording {}", escape::line(&run.label)));
        let error =
            |reason| ExperimentError::file(folder.path().join(&run.file), "recording", reason);
        let Some(page) = page_of(run, stop).map_err(error)? else { break };
        folder.create_dir(RECORDINGS)?;
        folder.write(&run.file, page.as_bytes())?;
    }
    Ok(())
}

/// Repeats a run. Returns `None` if it was stopped.
fn page_of(run: &RecordableRun<'_>, stop: &AtomicBool) -> Result<Option<String>, String> {
    let plan = run.plan()?;
    let recorder = Recorder::new(run.scenario, &plan).map_err(|error| error.to_string())?;
    let end = plan.stop.time;
    let mut world = Trial::world(plan);
    recorder.attach(world.net_mut());
    while advance(&mut world, end, EVENTS_PER_LOOK).map_err(|broken| broken.to_string())?
        == RunStatus::Paused
    {
        if stop.load(Ordering::Relaxed) {
            return Ok(None);
        }
    }
    recorder.finish(world.net().now(), "The run has ended");
    Ok(Some(synod_view::export(recorder.feed())))
}
