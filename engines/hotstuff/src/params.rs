//! The parameters, and the leaders that follow from them.

use alloc::string::String;

use serde::{Deserialize, Serialize};
use synod_ordering::{Parameters, Rng, SwarmSetting, TimeoutParams, ValidatorId};

use crate::Cx;

/// The parameters of HotStuff.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HotStuffParams {
    /// The timeout.
    #[serde(flatten)]
    pub round: TimeoutParams,
    /// Who leads: `in-turn`, by default for two rounds each, or `random`, for one.
    pub leaders: Leaders,
}

/// Who leads which round.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Leaders {
    /// All in turn, for two rounds each. Two honest ones in a row commit.
    #[default]
    InTurn,
    /// A hash of the round decides, as in the measurements of Gai et al. 2021.
    Random,
}

impl Parameters for HotStuffParams {
    fn check(&self, validators: usize) -> Result<(), String> {
        self.round.check(validators)
    }

    /// With random leaders, no time bounds the wait for a commit.
    fn for_swarm(setting: &SwarmSetting, rng: &mut Rng) -> Self {
        Self { round: TimeoutParams::for_swarm(setting, rng), leaders: Leaders::InTurn }
    }
}

pub(crate) fn leader(round: u64, cx: &Cx<'_, '_>) -> ValidatorId {
    cx.in_turn(match cx.params().leaders {
        Leaders::InTurn => round,
        Leaders::Random => Rng::new(round / cx.leader_rounds(), 0, "leader").next_u64(),
    })
}
