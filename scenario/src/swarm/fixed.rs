//! What a user has fixed for all runs of a swarm, in place of what the seeds draw.

use synod_ledger::EngineFields;

use crate::ScenarioError;
use crate::config::{STAKES, Scenario};

#[derive(Clone, Copy, Debug)]
pub(super) struct Fixed {
    /// The number of full nodes. If the engine has validators, each of them is one.
    pub(super) nodes: Option<u32>,
    pub(super) params: Option<&'static EngineFields>,
}

impl Fixed {
    pub(super) const NOTHING: Self = Self { nodes: None, params: None };

    pub(super) const fn is_nothing(self) -> bool {
        self.nodes.is_none() && self.params.is_none()
    }

    /// The scenario with these parameters, if they fit those that its seed has drawn.
    pub(super) fn set_params(self, mut scenario: Scenario) -> Result<Scenario, ScenarioError> {
        let Some(params) = self.params else { return Ok(scenario) };
        if let Some(stakes) = params.get(STAKES) {
            let expected = "none, because the swarm draws the stakes with the faulty validators";
            return Err(ScenarioError::field("params.stakes", expected, stakes));
        }
        scenario.chain.replace_params(params)?;
        scenario.chain()?;
        Ok(scenario)
    }
}
