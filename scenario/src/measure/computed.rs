//! What the simulated nodes have computed.

use std::time::Duration;

use synod_ledger::SignatureCount;
use synod_sim::World;

use crate::Trial;

/// The work of all nodes together.
#[derive(Clone, Copy)]
pub(super) struct Computed {
    /// Their processor time.
    pub(super) time: Duration,
    /// An aggregate signature counts as one.
    pub(super) signatures: SignatureCount,
}

impl Computed {
    pub(super) fn so_far(world: &World<Trial>) -> Self {
        let work = world.net().work_done();
        let checked = work.verified + work.aggregates;
        Self {
            time: world.net().processor_time(),
            signatures: SignatureCount { made: work.signed, checked },
        }
    }

    pub(super) fn since(self, earlier: Self) -> Self {
        let made = self.signatures.made - earlier.signatures.made;
        let checked = self.signatures.checked - earlier.signatures.checked;
        Self { time: self.time - earlier.time, signatures: SignatureCount { made, checked } }
    }
}
