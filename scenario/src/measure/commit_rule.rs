//! When a block counts as committed, in a run that may switch its consensus.

use synod_machine::Time;

use crate::Trial;
use crate::plan::blocks_above;

/// What commits a block of a simulated run's main chain.
pub(super) struct CommitRule {
    /// See [`ScenarioPlan::blocks_above`](crate::ScenarioPlan::blocks_above).
    pub(super) blocks_above: Option<usize>,
    pub(super) is_final: bool,
    /// The end of its era, which makes it final.
    ended: Option<Time>,
}

impl CommitRule {
    pub(super) fn at(trial: &Trial, height: usize) -> Self {
        let mut eras = trial.recorder().eras().eras().iter();
        let era = eras.rfind(|era| era.chain.genesis().era_height().0 <= height as u64);
        let plan = trial.scenario_plan();
        let chain = era.map_or(&plan.chain, |era| &era.chain);
        Self {
            blocks_above: blocks_above(chain, plan.confirmations),
            is_final: chain.about().is_final(),
            ended: era.map(|era| era.logged.span.end).filter(|end| *end != Time::MAX),
        }
    }

    /// The earlier of a time and the end of the block's era.
    pub(super) fn or_switch(&self, at: Option<Time>) -> Option<Time> {
        at.into_iter().chain(self.ended).min()
    }
}
