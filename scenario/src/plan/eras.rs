//! The eras of a plan, and how a run enters the next one.

use std::sync::Arc;

use synod_consensus::Chain;
use synod_consensus::adversary::Behaviour;
use synod_machine::Time;

use super::ScenarioPlan;
use crate::ScenarioError;
use crate::config::{Boundary, PlannedEra, Switch, SwitchContext, check_no_schedule};
use crate::terms::{TWINS, twins_in};

impl ScenarioPlan {
    /// The eras that the plan's switches begin.
    pub fn later_eras(&self) -> &[PlannedEra] {
        &self.eras.later
    }

    /// The era that a switch would begin after the current one.
    pub(crate) fn next_era(
        &self,
        switch: &Switch,
        boundary: Boundary,
    ) -> Result<PlannedEra, ScenarioError> {
        if !self.has_chain() {
            return Err(ScenarioError::field("chain.enabled", "true for a switch", false));
        }
        check_no_schedule(self.schedule.len())?;
        let copies = twins_in(&self.adversaries).count() as u32 / 2;
        let peers = self.graph.peer_count() - copies;
        let context = self.eras.context(peers, &self.roster.light, self.eras.current.as_ref());
        let context = SwitchContext { staked: boundary.staked, ..context };
        self.eras.next(&self.chain, switch, &context, boundary, self.seed)
    }

    /// Makes an era the current one. Twins share their keys under every engine, so they stay.
    pub(crate) fn enter(&mut self, era: PlannedEra) {
        self.chain = Arc::clone(&era.chain);
        self.adversaries.retain(|_, behaviour| *behaviour == Behaviour::Other(TWINS));
        for (peer, behaviour) in &era.adversaries {
            self.adversaries.entry(*peer).or_insert(*behaviour);
        }
        self.eras.current = Some(era);
    }

    /// The same plan with the chain of one of its eras, and that era's validators.
    pub fn in_era_of(&self, chain: &Arc<Chain>) -> Self {
        let mut plan = Self { chain: Arc::clone(chain), ..self.clone() };
        let mut eras = self.eras.current.iter().chain(&self.eras.later);
        let number = chain.genesis().era_number();
        plan.eras.current = eras.find(|era| era.chain.genesis().era_number() == number).cloned();
        plan
    }

    /// When the current era began.
    pub(crate) fn era_start(&self) -> Time {
        self.eras.current.as_ref().map_or(Time::ZERO, |era| era.at)
    }
}
