//! The parameters.

use alloc::format;
use alloc::string::String;

use serde::{Deserialize, Serialize};
use synod_ordering::{Parameters, Rng, SwarmSetting, TimeoutParams};

const COUNT_MAX: u32 = 1_000;

/// The parameters of Snowman. The defaults are those of AvalancheGo.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnowmanParams {
    /// How long a proposer has its turn, and after which time queries are sent again.
    #[serde(flatten)]
    pub round: TimeoutParams,
    /// The size of a sample. A validator can be drawn several times, and is then asked once.
    pub k: u32,
    /// How many of a sample must agree.
    pub alpha: u32,
    /// How many polls in a row must succeed.
    pub beta: u32,
    /// How many polls run at once.
    pub polls: u32,
}

impl Default for SnowmanParams {
    fn default() -> Self {
        Self { round: TimeoutParams::default(), k: 20, alpha: 15, beta: 20, polls: 4 }
    }
}

impl Parameters for SnowmanParams {
    fn check(&self, validators: usize) -> Result<(), String> {
        for (name, value, least, most) in [
            ("k", self.k, 1, COUNT_MAX),
            ("alpha", self.alpha, self.k / 2 + 1, self.k),
            ("beta", self.beta, 1, COUNT_MAX),
            ("polls", self.polls, 1, self.beta),
        ] {
            if !(least..=most).contains(&value) {
                return Err(format!("`{name}` is {value}, but must be {least} to {most}"));
            }
        }
        self.round.check(validators)
    }

    fn for_swarm(setting: &SwarmSetting, rng: &mut Rng) -> Self {
        let round = TimeoutParams::for_swarm(setting, rng);
        Self { round, beta: 8 + rng.below(5) as u32, ..Self::default() }
    }
}
