//! Dates conflicting commits by their step, because checks look for them only later.

use synod_sim::NetOf;

use super::Recorder;
use crate::trial::Trial;
use crate::{Broken, ScenarioPlan};

#[derive(Default)]
pub(super) struct ConflictWatch {
    found: Option<Broken>,
    /// The run stops at the conflict with this reason.
    awaited: Option<String>,
}

impl Recorder {
    /// The first conflicting commits of honest nodes, with or without certificates.
    ///
    /// A probabilistic engine may overrule a commit, so its validators report only what ends the
    /// chain. A schedule is an attack on safety, however, and there each fork counts.
    pub(in crate::trial) fn conflicting_commits(&self, plan: &ScenarioPlan) -> Option<String> {
        let finality = &self.observed.finality;
        let may_overrule =
            plan.chain.about().profile().is_probabilistic && plan.schedule.is_empty();
        match finality.fork {
            Some(fork) if !may_overrule && !finality.is_fork_expected => Some(fork.to_string()),
            _ => {
                let violation = finality.violation.as_ref().or(finality.dropped.as_ref());
                violation.or(self.engine_log.conflict.as_ref()).cloned()
            }
        }
    }

    /// The [conflicting commits](Self::conflicting_commits), with the step that has shown them.
    pub(in crate::trial) const fn conflict(&self) -> Option<&Broken> {
        self.conflict_watch.found.as_ref()
    }

    /// Lets the run stop at the conflict that an earlier run of its plan has had.
    pub(in crate::trial) fn stop_at_conflict(&mut self, conflict: &Broken) {
        self.conflict_watch.awaited = Some(conflict.reason.clone());
    }

    /// The conflict at which the run has [stopped](Self::stop_at_conflict), if it has.
    pub(crate) fn stopping_conflict(&self) -> Option<&Broken> {
        self.conflict().filter(|it| self.conflict_watch.awaited.as_ref() == Some(&it.reason))
    }

    /// A fork takes the place of a conflict that a validator has reported before.
    pub(super) fn look_for_conflict(&mut self, net: &mut NetOf<Trial>, plan: &ScenarioPlan) {
        let finality = &self.observed.finality;
        let has_any = finality.fork.is_some()
            || finality.violation.is_some()
            || self.engine_log.conflict.is_some();
        if !has_any || self.stopping_conflict().is_some() {
            return;
        }
        let Some(reason) = self.conflicting_commits(plan) else { return };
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
