//! Dates conflicting commits by their step, because checks look for them only later.

use synod_sim::NetOf;

use crate::Broken;
use crate::trial::Trial;

#[derive(Default)]
pub(crate) struct ConflictWatch {
    found: Option<Broken>,
    /// The run stops at the conflict with this reason.
    awaited: Option<String>,
}

impl Trial {
    /// The [conflicting commits](Self::conflicting_commits), with the step that has shown them.
    pub const fn conflict(&self) -> Option<&Broken> {
        self.conflict_watch.found.as_ref()
    }

    /// Lets the run stop at the conflict that an earlier run of its plan has had.
    pub fn stop_at_conflict(&mut self, conflict: &Broken) {
        self.conflict_watch.awaited = Some(conflict.reason.clone());
    }

    /// The conflict at which the run has [stopped](Self::stop_at_conflict), if it has.
    pub(crate) fn stopping_conflict(&self) -> Option<&Broken> {
        self.conflict().filter(|it| self.conflict_watch.awaited.as_ref() == Some(&it.reason))
    }

    /// A fork takes the place of a conflict that a validator has reported before.
    pub(in crate::trial) fn look_for_conflict(&mut self, net: &mut NetOf<Self>) {
        let finality = &self.observed.finality;
        let has_any = finality.fork.is_some()
            || finality.violation.is_some()
            || self.engine_log.conflict.is_some();
        if !has_any || self.stopping_conflict().is_some() {
            return;
        }
        let Some(reason) = self.conflicting_commits() else { return };
        if self.conflict().is_some_and(|known| known.reason == reason) {
            return;
        }
        // Skipped duplicates count as steps, too.
        net.deliver_duplicates();
        self.conflict_watch.found = Some(Broken { step: net.stats().steps, at: net.now(), reason });
        if self.stopping_conflict().is_some() {
            net.stop("honest nodes have conflicting commits");
        }
    }
}
