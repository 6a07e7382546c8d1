//! The chain of a network: its engine, its ledger and its first wallets.

use std::time::Duration;

use synod_consensus::PaymentRoute;
use synod_consensus::engine::{EngineError, Makers};
use synod_ledger::{Amount, EngineFields, Genesis, Lottery, VALIDATORS_MAX};
use synod_scenario::config::staked_coins;
use synod_subprocess::protocols::Fingerprint;

use crate::description::pace::Pace;
use crate::description::settings::{Consensus, LedgerSettings, WalletSettings};

/// The chain of a network. The genesis fixes everything here except how transactions are
/// disseminated.
#[derive(Clone, Debug, PartialEq)]
pub struct ChainDescription {
    /// The chain's id. It is empty until the genesis is made.
    pub id: String,
    /// How often the network was reset before this chain began.
    pub resets: u32,
    /// The number of the current era, from 1. The engine and its settings are those of that era.
    pub era: u32,
    /// Whether the genesis keeps the nodes on one machine in every era. False until it is made.
    pub is_always_private: bool,
    /// The fingerprint of the engine's code, if `--protocol` loaded the engine.
    pub protocol: Option<Fingerprint>,
    /// The network's name.
    pub name: String,
    /// The engine.
    pub consensus: Consensus,
    /// When blocks are made.
    pub pace: Pace,
    /// The parameters of the engine that were set.
    pub params: EngineFields,
    /// The number of validators that was asked for; 0 for as many as possible.
    pub validators_wanted: usize,
    /// The target time between blocks.
    pub block_time: Duration,
    /// Whether a staker that signs two blocks at the same height loses its stake.
    pub slasher: bool,
    /// The source of the seed for the proof-of-stake lottery.
    pub lottery: Lottery,
    /// Each node's stake in the genesis. If the parameter `stakes` is set, this is the largest
    /// stake.
    pub stake: Amount,
    /// The number of blocks that the difficulty adjustment considers; 0 disables it.
    pub retarget_window: u32,
    /// How transactions reach the block producers. `None` leaves the choice to the engine.
    pub payments: Option<PaymentRoute>,
    /// The parameters of the ledger.
    pub ledger: LedgerSettings,
    /// The wallets with UTXOs in the genesis.
    pub wallets: Vec<WalletSettings>,
}

impl ChainDescription {
    /// The number of validators in a new genesis for this many full nodes.
    pub(crate) fn validators_among(&self, full: usize) -> usize {
        match (self.consensus.has_validators(), self.validators_wanted) {
            (false, _) => 0,
            (true, 0) => full.min(VALIDATORS_MAX),
            (true, count) => count,
        }
    }

    /// Under proof of stake, corrects `stake` and drops the parameter `stakes` if they disagree
    /// with the stakes in the genesis.
    pub(crate) fn follow_stakes(&mut self, genesis: &Genesis) {
        let stakes = genesis.balances.iter().map(|balance| balance.stake);
        let stakes = Vec::from_iter(stakes.filter(|stake| *stake > Amount::ZERO));
        if !stakes.contains(&self.stake) {
            self.stake = stakes.first().copied().unwrap_or(self.stake);
        }
        if staked_coins(&self.params, stakes.len(), self.stake) != Ok(stakes) {
            self.params.remove(STAKES);
        }
    }

    /// The parameters of the engine: those that are set, and the defaults of the others.
    pub fn all_params(&self) -> Result<EngineFields, EngineError> {
        self.consensus.about().complete_params(&self.chosen_params())
    }

    /// The parameters that are set, plus those whose default on real nodes differs from the
    /// engine's.
    pub(crate) fn chosen_params(&self) -> EngineFields {
        let defaults: &[(&str, u64)] = match (self.consensus.makers(), self.lottery) {
            // Processes that share a few cores need longer to fill a batch. The other two values
            // are from the example in Castro and Liskov 1999, section 4.3.
            (Makers::Validators, _) if !self.consensus.engine().is_plugin() => {
                &[("batch_delay_ms", 10), ("checkpoint_interval", 100), ("watermark_window", 200)]
            }
            // The depth is three epochs of 64 blocks. An honest majority of stakers contributes
            // more than 32 of a seed's 64 bits. The other values are those of a genesis file.
            (Makers::Stakers, Lottery::Epoch) => &[("stake_depth", 192), ("unbonding", 256)],
            (Makers::Stakers, Lottery::Parent) => &[("stake_depth", 32), ("unbonding", 256)],
            _ => &[],
        };
        let defaults = defaults.iter().map(|&(name, value)| (name.to_owned(), value.into()));
        let set = self.params.iter().map(|(name, value)| (name.replace('-', "_"), value.clone()));
        defaults.chain(set).collect()
    }
}

/// The parameter with the weights of the validators' votes.
pub(crate) const STAKES: &str = "stakes";
