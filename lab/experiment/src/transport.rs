//! The transport of cells that limit a bandwidth and name none. New results name `tcp`, and those
//! of earlier releases get `queue`, with which they ran. Their files stay as they are.

use synod_sim::model::Transport;

use crate::Experiment;
use crate::grid::{GridCell, Workload};
use crate::overrides::put;

impl Experiment {
    /// Names `tcp` in `[scenario]`, if all of the experiment's `cells` have a bandwidth and no
    /// transport. In a mixed grid, only the file of each run can name it.
    pub fn name_transport(&mut self, cells: &[GridCell]) {
        if cells.iter().all(lacks_transport) {
            name(&mut self.scenario, "tcp");
        }
    }
}

/// The default transport of the release with these [`MODELS`](crate::folder::MODELS).
pub(crate) fn default_of(models: u32) -> Transport {
    if models <= MODELS_WITH_QUEUE_MAX { Transport::Queue {} } else { Transport::default() }
}

/// Gives the cells of stored results `queue`, if that was the default of their release.
pub(crate) fn migrate(cells: &mut [GridCell], models: u32) {
    if models > MODELS_WITH_QUEUE_MAX {
        return;
    }
    for cell in cells.iter_mut().filter(|cell| lacks_transport(cell)) {
        if let Workload::Chain(scenario) = &mut cell.workload {
            scenario.name_transport(Transport::Queue {});
        }
        if let Some(fields) = &mut cell.seeded {
            name(fields, "queue");
        }
    }
}

const MODELS_WITH_QUEUE_MAX: u32 = 3;

fn lacks_transport(cell: &GridCell) -> bool {
    cell.scenario().is_some_and(|it| it.has_bandwidth() && it.links.transport.is_none())
}

fn name(fields: &mut toml::Table, kind: &str) {
    // This fails only if `links` refers to an axis. The file of each run still names the transport.
    let _ = put(fields, "links.transport.kind", &kind.into());
}
