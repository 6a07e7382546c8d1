//! A request for a new era, and the one way from it to a genesis, for simulated nodes and for real
//! nodes. The backends add only the terminal block, its stakes and the time.

mod complete;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_consensus::engine::{About, EngineType, Makers};
use synod_consensus::{Chain, ChainError};
use synod_ledger::{Amount, BlockId, EngineFields, EraEntry, EraStake, Genesis, Height, Validator};
use synod_machine::{PeerId, Time};
use synod_sim::model::Span;

use super::chain::{NANOS_PER_MILLI, with_route};
use super::{
    ChainConfig, Coins, EngineConfig, Founders, Lottery, PaymentRoute, PeerSelection, Retarget,
    STAKES, ScenarioError, staked_coins,
};

/// A change of the engine, its parameters or its validators. What it leaves out stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Switch {
    /// The time of the action, from the start of the run.
    pub at: Span,
    /// The name of the next engine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub engine: Option<String>,
    /// Parameters of the engine, as in `chain.params`. The others keep their values, or have their
    /// defaults if the engine changes. Without `stakes`, validators keep their stakes, and a new
    /// one gets the smallest. Planned `changes` end with their era.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "serde_json::Map<String, serde_json::Value>")]
    pub params: EngineFields,
    /// The mean time between blocks, in whole milliseconds. pBFT has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block_time: Option<Span>,
    /// The validators: any full nodes, in the order of their numbers. After an engine without
    /// validators, the default is all full nodes, up to 128.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub validators: Option<PeerSelection>,
    /// With proof of stake: the nodes that get new stake, in addition to what they have. By default
    /// all nodes, or none if the chain has had proof of stake and neither `stake` nor
    /// `params.stakes` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub minters: Option<PeerSelection>,
    /// With proof of stake: the coins that are created and staked for each of the `minters`. The
    /// default is that of `chain.engine.stake`. With `params.stakes`, it is the largest amount.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stake: Option<Coins>,
    /// With proof of stake: whether double signing costs the stake. Like the parameters of that
    /// engine, it cannot differ from an earlier era's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slasher: Option<bool>,
    /// With proof of stake: the seed of the lottery among stakes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lottery: Option<Lottery>,
    /// With proof of work or stake: how the target or the difficulty adapts.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "read_retarget")]
    pub retarget: Option<Retarget>,
    /// The dissemination of transactions, as in `chain.payments`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub payments: Option<PaymentRoute>,
}

/// What a switch must know of a network beside its genesis.
#[derive(Clone, Debug)]
pub struct SwitchContext {
    /// The nodes' names and keys by their numbers, the hash rate, and the next era's pace.
    pub founders: Founders,
    /// The present full nodes, in ascending order.
    pub full: Vec<PeerId>,
    /// Whether the network has light clients.
    pub has_light_clients: bool,
    /// The dissemination of transactions, unless it is left to the engine.
    pub payments: Option<PaymentRoute>,
    /// The block time, if no era has had one.
    pub block_time: Span,
    /// The retarget rule, if no era with timed blocks has had one.
    pub retarget: Retarget,
    /// The default of [`Switch::stake`].
    pub stake: Coins,
    /// The default for the first era with proof of stake.
    pub slasher: bool,
    /// The default for the first era with proof of stake.
    pub lottery: Lottery,
    /// The backend's own defaults for the next engine, if that is another.
    pub params: EngineFields,
    /// The sum of the stakes after the terminal block. While that block is a placeholder, this is
    /// `None`, and the stakes count that were created.
    pub staked: Option<Amount>,
}

/// The result of a switch.
#[derive(Clone, Debug)]
pub struct NextEra {
    /// The genesis with the new era.
    pub genesis: Genesis,
    /// The request with all fields that the engine has, so that it means the same to any backend.
    pub switch: Switch,
    /// The stake that the era's first block creates.
    pub created: Amount,
    pub(super) engine: EngineConfig,
}

impl Switch {
    /// Checks the request, and adds its era to a genesis. The era follows the block `terminal` at
    /// `height`, and begins at `time`, rounded up to a millisecond.
    pub fn next_era(
        &self,
        genesis: &Genesis,
        context: &SwitchContext,
        terminal: BlockId,
        height: Height,
        time: Time,
    ) -> Result<NextEra, ScenarioError> {
        let (about, switch) = self.complete(genesis, context)?;
        let founders = &context.founders;
        let chain = switch.chain_config(about).with_params_in_place()?;
        let validators = switch.validator_nodes().map(|peer| founders.peer(peer.0)).collect();
        let stakes = switch.new_stakes(founders)?;
        let mut staked = Vec::from_iter(stakes.iter().map(|stake| stake.amount));
        match context.staked {
            Some(sum) => staked.push(sum),
            None => staked.extend(genesis.created_stakes().into_values()),
        }
        if about.makers() == Makers::Stakers && staked == [Amount::ZERO] {
            let expected = "nodes that get new stake, because no stake is left";
            return Err(ScenarioError::field("minters", expected, "none"));
        }

        let engine = chain.engine_in_genesis(validators, founders, &staked);
        let mut entry = EraEntry::new(terminal, height, time.0.div_ceil(NANOS_PER_MILLI), engine);
        entry.on_demand = Some(founders.is_devnet);
        entry.clock_ahead_ms = founders.clock_ahead_ms;
        entry.lottery = switch.lottery.map(Into::into);
        entry.stakes = stakes;
        let genesis = genesis.clone().with_era(entry).map_err(|error| {
            ScenarioError::field("engine", "settings that the chain can change to", error)
        })?;
        let checked = Chain::simulated(genesis.clone()).map_err(|error| match error {
            ChainError::Genesis(error) => ScenarioError::Genesis(error),
            ChainError::Declared | ChainError::Engine(_) | ChainError::OnDemand { .. } => {
                ScenarioError::field("params", "parameters that the engine accepts", error)
            }
        })?;
        with_route(checked, switch.payments)?;
        let created = genesis.era().expect("an era was added").created_stake();
        Ok(NextEra { genesis, switch, created, engine: chain.engine })
    }

    /// The validators that a complete request lists.
    pub(super) fn validator_nodes(&self) -> impl Iterator<Item = PeerId> + '_ {
        self.validators.iter().flat_map(PeerSelection::listed)
    }

    /// The groups of nodes that the request names, with the names of their fields.
    pub(crate) fn selections_mut(
        &mut self,
    ) -> impl Iterator<Item = (&'static str, &mut PeerSelection)> {
        let fields = [("validators", &mut self.validators), ("minters", &mut self.minters)];
        fields.into_iter().filter_map(|(field, nodes)| Some((field, nodes.as_mut()?)))
    }

    /// A chain with the engine of a complete request.
    fn chain_config(&self, about: &About) -> ChainConfig {
        let has_validators = about.makers() == Makers::Validators;
        let validators = if has_validators { self.validator_nodes().count() as u32 } else { 0 };
        let mut chain = ChainConfig { params: self.params.clone(), ..ChainConfig::default() };
        chain.block_time = self.block_time.unwrap_or(chain.block_time);
        chain.retarget = self.retarget.unwrap_or_default();
        let engine = EngineType::find(about.name).expect("the request is complete");
        let slasher = self.slasher == Some(true);
        chain.engine = EngineConfig::of(engine, validators, Coins(Amount::ZERO), slasher);
        if let EngineConfig::Other(plugin) = &mut chain.engine {
            plugin.params = std::mem::take(&mut chain.params);
        } else if engine.makers() == Makers::Stakers {
            // The era has them as coins.
            chain.params.remove(STAKES);
        }
        chain
    }

    fn new_stakes(&self, founders: &Founders) -> Result<Vec<EraStake>, ScenarioError> {
        let (Some(minters), Some(stake)) = (&self.minters, self.stake) else {
            return Ok(Vec::new());
        };
        let coins = staked_coins(&self.params, minters.listed().count(), stake.0)?;
        let stake_of = |(peer, coins): (PeerId, Amount)| {
            let Validator { name, key } = founders.peer(peer.0);
            EraStake::new(format!("{}{name}", founders.stake_prefix), key.address(), coins)
        };
        Ok(minters.listed().zip(coins).map(stake_of).collect())
    }
}

fn read_retarget<'de, D: serde::Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Retarget>, D::Error> {
    super::kinds::read_retarget(deserializer).map(Some)
}
