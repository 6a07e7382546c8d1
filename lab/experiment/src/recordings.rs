//! The runs of an experiment that can be recorded for the live page: the first of each small,
//! simulated cell with a chain.

use synod_scenario::metrics::ChainMetric;
use synod_scenario::{Scenario, ScenarioPlan};

use crate::ExperimentError;
use crate::folder::ExperimentFolder;
use crate::grid::{GridCell, cell_name};
use crate::record::RunOutcome;
use crate::summary::Platform;

/// The subdirectory with the pages.
pub const RECORDINGS: &str = "recordings";
/// The page shows the messages among this many nodes.
const PEERS_MAX: u32 = 200;

/// A finished run that can be repeated with a recorder.
#[derive(Debug)]
pub struct RecordableRun<'a> {
    /// The name of its cell, and its seed.
    pub label: String,
    /// The path of its page in the folder.
    pub file: String,
    /// The cell's scenario.
    pub scenario: &'a Scenario,
    cell: &'a GridCell,
    seed: u64,
    /// The rate of transactions, if the run has searched for it.
    rate: Option<f64>,
}

impl RecordableRun<'_> {
    /// The plan that was measured.
    pub fn plan(&self) -> Result<ScenarioPlan, String> {
        self.cell.plan(self.seed, self.rate)
    }
}

/// The runs in a folder that can be recorded.
pub fn recordable_runs<'a>(
    folder: &ExperimentFolder,
    cells: &'a [GridCell],
) -> Result<Vec<RecordableRun<'a>>, ExperimentError> {
    let experiment = folder.experiment();
    let axes: Vec<String> = experiment.axes.iter().map(|axis| axis.name.clone()).collect();
    let seed = experiment.first_seed;
    let is_simulated = folder.manifest()?.place == Platform::Simulated;
    let mut runs = Vec::new();
    for cell in cells.iter().filter(|_| is_simulated) {
        let Some(scenario) = cell.scenario().filter(|scenario| scenario.peers <= PEERS_MAX) else {
            continue;
        };
        let Some(RunOutcome::Done { record, .. }) = folder.load(cell, seed)? else { continue };
        let knee = experiment.knee.as_ref().zip(record.figure(ChainMetric::Knee));
        runs.push(RecordableRun {
            label: format!("{}, seed {seed}", cell_name(&axes, &cell.values)),
            file: format!("{RECORDINGS}/{}-{seed}.html", cell.number),
            scenario,
            cell,
            seed,
            rate: knee.map(|(knee, rate)| knee.share * rate),
        });
    }
    Ok(runs)
}
