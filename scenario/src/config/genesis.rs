//! The one way from a scenario's chain to a genesis, for simulated nodes and for real nodes.

use synod_consensus::pow;
use synod_ledger::{
    Amount, Balance, CompactTarget, Engine, Genesis, LedgerParams, PbftParams, PosParams,
    PowParams, RulesVersion, Validator,
};
use synod_machine::PeerId;

use super::chain::NANOS_PER_MILLI;
use super::{ChainConfig, EngineConfig, OtherEngine, Retarget, STAKES, ScenarioError};
use crate::keys::{balances, signer};

/// What a genesis has beside the scenario: its name and time, and the keys of wallets and nodes.
#[derive(Clone, Debug)]
pub struct Founders {
    /// The chain's name.
    pub name: String,
    /// The time of the first block.
    pub time_unix_ms: u64,
    /// The balances of the wallets.
    pub wallets: Vec<Balance>,
    /// The names and keys of the first nodes. The others have the simulator's.
    pub nodes: Vec<Validator>,
    /// The name of a stake is this text and the name of its node.
    pub stake_prefix: &'static str,
    /// The hashes per second of all miners. Without it, proofs of work are simulated.
    pub hash_rate: Option<u64>,
    /// Whether blocks are made on demand, so that every attempt makes one.
    pub is_devnet: bool,
    /// For a later era, how far the chain's time is ahead of the real time.
    pub clock_ahead_ms: u64,
}

impl Founders {
    /// The simulator's users and nodes.
    pub fn simulated(chain: &ChainConfig, time_unix_ms: u64) -> Self {
        Self {
            name: "simulated".to_owned(),
            time_unix_ms,
            wallets: balances(chain.coins, chain.balance.0),
            nodes: Vec::new(),
            stake_prefix: "",
            hash_rate: None,
            is_devnet: false,
            clock_ahead_ms: 0,
        }
    }

    pub(super) fn peer(&self, peer: u32) -> Validator {
        let simulated =
            || Validator { name: format!("peer{peer}"), key: signer(PeerId(peer)).public() };
        self.nodes.get(peer as usize).cloned().unwrap_or_else(simulated)
    }

    /// The node of a validator, if it is among these, which are in ascending order.
    pub(super) fn find(&self, validator: &Validator, among: &[PeerId]) -> Option<PeerId> {
        // The name saves deriving the keys of all simulated nodes.
        let named = validator.name.strip_prefix("peer").and_then(|number| number.parse().ok());
        let candidates = named.into_iter().chain(0..self.nodes.len() as u32).map(PeerId);
        let mut candidates = candidates.filter(|peer| among.binary_search(peer).is_ok());
        candidates.find(|peer| self.peer(peer.0).key == validator.key)
    }
}

impl ChainConfig {
    /// The genesis for a network of this many nodes. The result still needs
    /// [its own check](Genesis::check).
    pub fn genesis(&self, peers: u32, founders: &Founders) -> Result<Genesis, ScenarioError> {
        let mut chain = self.without_formulas(peers)?.with_params_in_place()?;
        let stakes = chain.take_stakes(founders)?;
        let staked = Vec::from_iter(stakes.iter().map(|balance| balance.stake));
        let validators = (0..chain.engine.validator_count(peers)).map(|peer| founders.peer(peer));
        let engine = chain.engine_in_genesis(validators.collect(), founders, &staked);
        let ledger = LedgerParams {
            subsidy: self.subsidy.0,
            halving_interval: self.halving_interval,
            maturity: self.maturity,
            block_bytes_max: self.block_bytes_max,
            fee_min: self.fee_min.0,
        };
        let balances = [founders.wallets.clone(), stakes].concat();
        let genesis = Genesis::new(
            RulesVersion::NEWEST,
            founders.name.clone(),
            founders.time_unix_ms,
            engine,
            ledger,
            balances,
        );
        let genesis = genesis.with_lottery(self.lottery.into());
        Ok(if founders.is_devnet { genesis.on_demand() } else { genesis })
    }

    /// The engine of an era that begins with these validators and these staked coins.
    pub(super) fn engine_in_genesis(
        &self,
        validators: Vec<Validator>,
        founders: &Founders,
        stakes: &[Amount],
    ) -> Engine {
        let block_time_ms = self.block_time.nanos() / NANOS_PER_MILLI;
        let retarget = match self.retarget {
            Retarget::Lwma { window } => synod_ledger::Retarget::Lwma { window },
            Retarget::Off => synod_ledger::Retarget::Off,
        };
        match self.engine {
            EngineConfig::Other(OtherEngine { engine, ref params, .. }) => {
                Engine::Other(engine.genesis(params.clone(), validators, block_time_ms))
            }
            EngineConfig::Pbft {
                view_timeout,
                batch_delay,
                batch_max,
                checkpoint_interval,
                watermark_window,
                ..
            } => Engine::Pbft(PbftParams {
                validators,
                view_timeout_ms: view_timeout.nanos().div_ceil(NANOS_PER_MILLI),
                batch_delay_ms: batch_delay.nanos().div_ceil(NANOS_PER_MILLI),
                batch_max,
                checkpoint_interval,
                watermark_window,
            }),
            EngineConfig::Pos { stake_depth, unbonding, slasher, finder_share, .. } => {
                Engine::Pos(PosParams {
                    difficulty: if founders.is_devnet {
                        1
                    } else {
                        difficulty(stakes, block_time_ms)
                    },
                    block_time_ms,
                    retarget,
                    stake_depth,
                    unbonding,
                    future_max_ms: PosParams::future_max_ms_for(block_time_ms),
                    slasher,
                    finder_share,
                })
            }
            EngineConfig::Pow => {
                let hash_rate = founders.hash_rate.unwrap_or(NOMINAL_HASH_RATE);
                let target = match founders.is_devnet {
                    true => CompactTarget::MAX,
                    false => pow::target_for(hash_rate, self.block_time.duration()),
                };
                let declared = founders.hash_rate.is_none();
                Engine::Pow(PowParams { target, block_time_ms, retarget, declared })
            }
        }
    }

    /// The minters' balances, which take the place of the parameter `stakes`.
    fn take_stakes(&mut self, founders: &Founders) -> Result<Vec<Balance>, ScenarioError> {
        let stakes = self.minter_stakes()?;
        self.params.remove(STAKES);
        let balance = |(peer, amount): (u32, Amount)| {
            let Validator { name, key } = founders.peer(peer);
            let name = format!("{}{name}", founders.stake_prefix);
            Balance { name, address: key.address(), amount, stake: amount, coins: 1 }
        };
        Ok(stakes.into_iter().map(balance).collect())
    }
}

/// The difficulty at which all stakes together win one block per block time, on average.
fn difficulty(stakes: &[Amount], block_time_ms: u64) -> u64 {
    let total: u128 = stakes.iter().map(|stake| u128::from(stake.0)).sum();
    u64::try_from(total.saturating_mul(block_time_ms.into()) / 1_000).unwrap_or(u64::MAX)
}

/// The hash rate, in hashes per second, from which the first target of a simulated chain is
/// computed. As nothing is hashed, the rate only has to be high enough for precise targets.
const NOMINAL_HASH_RATE: u64 = 1_000_000;
