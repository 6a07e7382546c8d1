//! [`PlanDraft`]: a plan whose size is known before its genesis takes time and memory.

use super::{Scenario, ScenarioError};
use crate::ScenarioPlan;

/// A plan whose wallets still lack the further UTXOs that its load needs.
#[derive(Debug)]
pub struct PlanDraft {
    /// The scenario, with the stakes of its file.
    pub(super) scenario: Scenario,
    pub(super) plan: ScenarioPlan,
    pub(super) coins: u32,
}

impl PlanDraft {
    /// The links, the load and the warnings. Only the [finished](Self::finish) plan may be run.
    pub const fn plan(&self) -> &ScenarioPlan {
        &self.plan
    }

    /// The number of UTXOs that each wallet will get.
    pub const fn coins(&self) -> u32 {
        self.coins
    }

    /// Builds the genesis with all UTXOs.
    pub fn finish(self) -> Result<ScenarioPlan, ScenarioError> {
        let Self { scenario, mut plan, coins } = self;
        if coins != scenario.chain.coins {
            plan.chain = scenario.draw_chain(plan.seed, coins, plan.load.bundle)?;
        }
        Ok(plan)
    }
}
