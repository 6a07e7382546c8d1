//! The parameters of a chain with proof of stake, which `synod up --param` and scenarios set by
//! name.

use serde::{Deserialize, Serialize};

use crate::parameters::Parameters;

/// The parameters of proof of stake.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PosParameters {
    /// For how many blocks a stake must be locked before it can win.
    stake_depth: u32,
    /// After how many blocks an unlocked stake can be spent; more than `stake_depth`.
    unbonding: u64,
    /// The share of a slashed stake for the block with the evidence, in 256ths.
    finder_share: u8,
}

impl Default for PosParameters {
    fn default() -> Self {
        Self {
            // Both are short, so that stakes can change within a simulated run.
            stake_depth: 10,
            unbonding: 100,
            // About a twenty-fifth, as in the contract of Casper FFG (EIP-1011).
            finder_share: 10,
        }
    }
}

impl Parameters for PosParameters {}
