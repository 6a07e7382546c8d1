//! The parameters that a genesis can set.

use alloc::format;
use alloc::string::String;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{Parameters, Rng, SwarmSetting};

/// The parameters of Gasper. A slot lasts one block time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GasperParams {
    /// The number of slots in an epoch. Ethereum has 32; the default gives a small network larger
    /// committees and earlier finality.
    pub epoch_slots: u64,
    /// The weight that a timely block has during its slot, in percent of a committee's. The
    /// default is Ethereum's.
    pub proposer_boost: u64,
    /// In the k-th epoch of the inactivity leak, an absent validator loses k divided by this of its
    /// effective balance. The default is Ethereum's.
    pub inactivity_quotient: u64,
}

impl Default for GasperParams {
    fn default() -> Self {
        Self { epoch_slots: 8, proposer_boost: 40, inactivity_quotient: 1 << 24 }
    }
}

impl Parameters for GasperParams {
    fn check(&self, _: usize) -> Result<(), String> {
        let Self { epoch_slots, proposer_boost, inactivity_quotient } = *self;
        // With fewer, the blocks of an epoch cannot have two thirds of its attestations.
        if !(3..=1_024).contains(&epoch_slots) {
            return Err(format!("`epoch_slots` is {epoch_slots}, but must be 3 to 1024"));
        }
        if proposer_boost > 100 {
            return Err(format!(
                "`proposer_boost` is {proposer_boost}, but must be 0 to 100 (percent of a \
                 committee)"
            ));
        }
        if inactivity_quotient == 0 {
            return Err("`inactivity_quotient` is 0, but must be at least 1".into());
        }
        Ok(())
    }

    /// The leak stays slow, so that no partition excuses conflicting final blocks.
    fn for_swarm(_: &SwarmSetting, rng: &mut Rng) -> Self {
        Self { epoch_slots: 3 + rng.below(3), proposer_boost: 40 * rng.below(3), ..Self::default() }
    }
}
