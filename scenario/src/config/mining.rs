//! The miners of a scenario.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{PeerSelection, ScenarioError};

/// The miners.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct MiningConfig {
    /// The nodes that mine.
    pub miners: PeerSelection,
    /// The distribution of the hash power.
    pub power: Power,
    /// The total hash rate, as a multiple of the rate that finds one block per block time at the
    /// first target. 0 switches mining off.
    pub hash_rate: f64,
}

/// The distribution of the hash power.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Power {
    /// All miners have the same hash power.
    Equal {},
    /// As listed.
    Listed {
        /// The hash power of each miner in any unit, in the order of their node numbers.
        shares: Vec<u64>,
    },
    /// The k-th miner has a share proportional to k^-exponent, so that a few miners have most of
    /// the hash power.
    Zipf {
        /// The exponent, from 0 to 10.
        exponent: f64,
    },
}

impl Default for MiningConfig {
    fn default() -> Self {
        Self { miners: PeerSelection::All, power: Power::Equal {}, hash_rate: 1.0 }
    }
}

impl MiningConfig {
    /// Each node's share of the hash power.
    pub(super) fn power(&self, peers: u32, seed: u64) -> Result<Vec<u64>, ScenarioError> {
        if !(0.0..=HASH_RATE_MAX).contains(&self.hash_rate) {
            let expected = format!("a number from 0 to {HASH_RATE_MAX}");
            return Err(ScenarioError::field("hash-rate", expected, self.hash_rate));
        }
        let miners = self.miners.draw(peers, seed, "miners")?;
        let shares = match &self.power {
            Power::Equal {} => vec![1; miners.len()],
            Power::Listed { shares } => {
                if shares.len() != miners.len() {
                    let expected = format!("one share for each of the {} miners", miners.len());
                    return Err(ScenarioError::field("power.shares", expected, shares.len()));
                }
                if shares.iter().try_fold(0_u64, |sum, share| sum.checked_add(*share)).is_none() {
                    return Err(ScenarioError::field(
                        "power.shares",
                        "a sum that fits into 64 bits",
                        "more",
                    ));
                }
                shares.clone()
            }
            Power::Zipf { exponent } => {
                if !(0.0..=10.0).contains(exponent) {
                    return Err(ScenarioError::field(
                        "power.exponent",
                        "a number from 0 to 10",
                        exponent,
                    ));
                }
                let share = |rank: usize| {
                    (ZIPF_FIRST * libm::pow(rank as f64, -exponent)).round().max(1.0) as u64
                };
                (1..=miners.len()).map(share).collect()
            }
        };
        let mut power = vec![0; peers as usize];
        for (miner, share) in miners.iter().zip(shares) {
            power[miner.0 as usize] = share;
        }
        Ok(power)
    }
}

/// The highest valid [`MiningConfig::hash_rate`]. A thousand blocks per block time are beyond any
/// retarget rule.
const HASH_RATE_MAX: f64 = 1_000.0;
/// The hash power of the first miner with [`Power::Zipf`]. It is so high that with an exponent of
/// 1, even a million miners still have different shares after rounding.
const ZIPF_FIRST: f64 = 1e12;
