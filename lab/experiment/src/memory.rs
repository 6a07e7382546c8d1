//! Refuses an experiment whose runs cannot fit into memory.

use synod_dht::OverlayKind;
use synod_resources::memory::{MemoryBound, MemoryNeed};

use crate::grid::{GridCell, Workload, cell_name};
use crate::summary::Platform;
use crate::{Experiment, ExperimentError};

/// Checks that each cell of an experiment fits into this machine, and returns the number of runs to
/// execute at a time, as [`MemoryBound::jobs`] does.
pub fn jobs(
    experiment: &Experiment,
    cells: &[GridCell],
    platform: Platform,
    chosen: Option<usize>,
) -> Result<usize, ExperimentError> {
    let (bound, chosen) = match platform {
        Platform::Real => (MemoryBound::of_processes(), Some(1)),
        Platform::Simulated => (MemoryBound::of_process(), chosen),
    };
    let error_in =
        |cell, error| ExperimentError::Cell { cell, error: Box::new(error), place: None };
    let axes: Vec<String> = experiment.axes.iter().map(|axis| axis.name.clone()).collect();
    let mut runs = Vec::new();
    for cell in cells {
        let need = need_of(cell, platform);
        bound.check(&need).map_err(|error| error_in(cell_name(&axes, &cell.values), error))?;
        runs.push((need.bytes(), experiment.first_stage().into()));
    }
    bound.jobs(&runs, chosen).map_err(|error| error_in("the largest cells".to_owned(), error))
}

/// The memory of a run of a cell. That of an attack is negligible.
fn need_of(cell: &GridCell, platform: Platform) -> MemoryNeed {
    match (&cell.workload, platform) {
        (Workload::Attack(_), _) => MemoryNeed::default(),
        (Workload::Chain(scenario), Platform::Real) => {
            MemoryNeed::of_real_peers(scenario.peers as usize)
        }
        (Workload::Chain(scenario), Platform::Simulated) => {
            // `inputs::check` reports the mistakes in files.
            match (!cell.files.is_empty()).then(|| cell.draft(scenario.seed, None)) {
                Some(Ok(draft)) => MemoryNeed::of_draft(scenario, &draft),
                Some(Err(_)) | None => MemoryNeed::of_scenario(scenario, scenario.link_count()),
            }
        }
        (Workload::Search(search), Platform::Real) => {
            MemoryNeed::of_real_peers(search.peers as usize)
        }
        (Workload::Search(search), Platform::Simulated) => {
            let overlay = search.overlay().unwrap_or(OverlayKind::Flood);
            MemoryNeed::of_search(search.peers, overlay, search.queries, search.churn.as_ref())
        }
    }
}
