//! The files that the scenarios of an experiment name: latencies, edges and arrivals. The folder
//! of the results has a copy of each, so that it stays complete wherever it goes.

mod readings;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;

use synod_records::digest;
use synod_scenario::plan::PlanDraft;
use synod_scenario::readings::FILE as READINGS_FILE;
use synod_scenario::{Scenario, ScenarioPlan, input};

use crate::ExperimentError;
use crate::grid::GridCell;

/// The subdirectory with the copies.
pub const INPUTS: &str = "inputs";

/// Gives the cells the texts of their files. `folder` is that of the experiment's file. A copy in
/// it counts before the original.
pub fn load(cells: &mut [GridCell], folder: &Path) -> Result<(), ExperimentError> {
    let mut texts: BTreeMap<String, Arc<str>> = BTreeMap::new();
    for cell in cells.iter_mut() {
        let Some(paths) = cell.scenario().map(Scenario::file_paths) else { continue };
        for name in &paths {
            if !texts.contains_key(name) {
                let copy = folder.join(copy_name(name));
                let path = if copy.exists() { copy } else { folder.join(name) };
                let text = input::read_data(&path);
                let text = text.map_err(|error| ExperimentError::file(path, "reading", error))?;
                texts.insert(name.clone(), text.into());
            }
            cell.files.insert(name.clone(), Arc::clone(&texts[name]));
        }
    }
    let readings = readings::open(cells, folder).map(Arc::new).map_err(|error| {
        ExperimentError::file(folder.join(INPUTS).join(READINGS_FILE), "opening", error)
    })?;
    cells.iter_mut().for_each(|cell| cell.readings = Arc::clone(&readings));
    Ok(())
}

/// Checks the files of all cells with a seed, so that a mistake in one is found before any run.
/// Returns the warnings about them, and about numbers of validators that a cell does not get.
pub fn check(cells: &[GridCell], seed: u64) -> Result<BTreeSet<String>, ExperimentError> {
    let mut warnings =
        cells.iter().filter_map(GridCell::validators_warning).collect::<BTreeSet<_>>();
    for cell in cells.iter().filter(|cell| !cell.files.is_empty()) {
        let draft = cell.draft(seed, None).map_err(ExperimentError::Empty)?;
        warnings.extend(draft.plan().warnings().to_vec());
    }
    Ok(warnings)
}

/// Files of the same name in different folders get different copies.
pub(crate) fn copy_name(name: &str) -> String {
    let file = Path::new(name).file_name().unwrap_or_default().display();
    format!("{INPUTS}/{}-{file}", &digest(name)[..8])
}

impl GridCell {
    /// The text of a file that the cell's scenario names.
    pub fn read(&self, name: &str) -> io::Result<String> {
        Ok(self.files.get(name).ok_or(io::ErrorKind::NotFound)?.to_string())
    }

    /// Like [`Self::scenario_for`], with the choices that its stored tables need.
    pub fn scenario_to_run(&self, seed: u64) -> Result<Scenario, String> {
        let mut scenario = self.scenario_for(seed)?;
        self.readings.apply(&mut scenario);
        Ok(scenario)
    }

    /// The plan of the cell's scenario, with another rate if one is given. Its bundles and coins
    /// follow that rate.
    pub fn plan(&self, seed: u64, rate: Option<f64>) -> Result<ScenarioPlan, String> {
        self.draft(seed, rate)?.finish().map_err(|it| it.unplaced().to_string())
    }

    /// The draft of that [plan](Self::plan).
    pub(crate) fn draft(&self, seed: u64, rate: Option<f64>) -> Result<PlanDraft, String> {
        let mut scenario = self.scenario_to_run(seed)?;
        if let Some(load) = &mut scenario.load {
            load.rate = rate.or(load.rate);
        }
        scenario.draft(seed, |name| self.read(name)).map_err(|it| it.unplaced().to_string())
    }
}
