//! Eras: the parts of a chain between two switches of its consensus.
//!
//! An era has one engine, with its parameters and validators. The genesis begins the first era.
//! Each later one begins with an *era block*, which every node derives from the genesis file as the
//! child of the previous era's *terminal block*. Headers carry the id of their era, so no vote is
//! valid in two eras. Transactions carry the id of the chain, so they are valid in all.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Deref;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Time};

use super::{Engine, Genesis, GenesisError, Lottery, RulesVersion, chain_id_of, check_name};
use crate::{
    Address, Amount, Block, BlockId, ChainId, Coinbase, Header, Height, Output, Seal, StakeRules,
    U256, digest,
};

/// The maximum number of eras of a chain, with the first. Every node keeps all of them in memory.
pub const ERAS_MAX: u32 = 1_000;

/// The maximum number of stakes that one era creates. Its block then still fits into a message.
const ERA_STAKES_MAX: usize = 100_000;

/// The latest time of an era block: 200 years. Times in headers end after 584 years.
const ERA_TIME_MAX_MS: u64 = 200 * 365 * 24 * 3_600_000;

/// The definition of an era after the first: one table `[[eras]]` of a genesis file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EraEntry {
    /// The last block of the previous era.
    pub terminal: BlockId,
    /// The height of that block.
    pub terminal_height: Height,
    /// The time of the era block, in milliseconds since the genesis.
    pub time_ms: u64,
    /// Whether the era's blocks are made on demand, if that differs from the previous era.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_demand: Option<bool>,
    /// How far the chain's time is ahead of the real time in this era, in milliseconds. Nodes add
    /// it to their clocks. Blocks on demand can move the time forward, and it never goes back.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub clock_ahead_ms: u64,
    /// The seed from which stakes draw, unless it is the [default](RulesVersion::lottery).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lottery: Option<Lottery>,
    /// The consensus engine, its parameters and its validators.
    pub engine: Engine,
    /// The stakes that the era block creates, in addition to those that exist. Empty unless the era
    /// uses proof of stake.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stakes: Vec<EraStake>,
}

impl EraEntry {
    /// Returns an entry with the default lottery and the previous era's pace, and without stakes.
    pub const fn new(
        terminal: BlockId,
        terminal_height: Height,
        time_ms: u64,
        engine: Engine,
    ) -> Self {
        Self {
            terminal,
            terminal_height,
            time_ms,
            on_demand: None,
            clock_ahead_ms: 0,
            lottery: None,
            engine,
            stakes: Vec::new(),
        }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// A staked UTXO that an era block creates. It adds to the supply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EraStake {
    /// The name of the owner.
    pub name: String,
    /// The address of the owner.
    pub address: Address,
    /// The amount.
    pub amount: Amount,
}

impl EraStake {
    /// Returns a stake of `amount` for `address`.
    pub const fn new(name: String, address: Address, amount: Amount) -> Self {
        Self { name, address, amount }
    }
}

/// Why an era cannot follow the current one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EraError {
    /// The nodes' clocks would be too far ahead for a header.
    #[error("`clock_ahead_ms` is {got}, but the clock can be at most 200 years ahead")]
    ClockAhead {
        /// The lead in the entry.
        got: u64,
    },
    /// The chain has [`ERAS_MAX`] eras.
    #[error("a chain has at most {ERAS_MAX} eras; begin a new chain")]
    Count,
    /// A genesis with this engine and these stakes would not be valid either.
    #[error(transparent)]
    Genesis(#[from] GenesisError),
    /// The chain's version of the rules lacks the lottery.
    #[error("the lottery `epoch` needs `rules = 2`, but this chain has the first version")]
    Lottery,
    /// The era creates too many stakes.
    #[error("{got} new stakes, but an era creates at most {ERA_STAKES_MAX}")]
    StakeCount {
        /// The number of stakes.
        got: usize,
    },
    /// The first era of proof of stake creates no stake.
    #[error("the first era of proof of stake needs `stakes`, or nobody could produce a block")]
    StakeNone,
    /// A rule of stake differs from that of an earlier era.
    #[error(
        "`{name}` must stay {expected}, but is {got}: the rules of stake are part of the ledger, \
         and only a new chain can have others"
    )]
    StakeRules {
        /// The parameter.
        name: &'static str,
        /// Its value in the first era of proof of stake.
        expected: String,
        /// Its value in this era.
        got: String,
    },
    /// An era of another engine than proof of stake creates stakes.
    #[error("only an era of proof of stake can create `stakes`")]
    StakeUnused,
    /// A stake is zero.
    #[error("the stake of \"{name}\" is 0; leave it out")]
    StakeZero {
        /// The name of the stake.
        name: String,
    },
    /// The terminal block is not in the era that it ends.
    #[error(
        "the terminal block at height {got} is not in the era that it ends, which begins with \
         block {first} at height {expected}"
    )]
    Terminal {
        /// The first block of the era that ends.
        first: BlockId,
        /// The height of that block.
        expected: Height,
        /// The height of the terminal block.
        got: Height,
    },
    /// The time is too late for a header.
    #[error("`time_ms` is {got}, but an era must begin within 200 years of the genesis")]
    Time {
        /// The time in the entry.
        got: u64,
    },
}

/// A valid era after the first, with its id and its block. The fields of its entry are read through
/// `Deref`. A clone only increments a reference count.
#[derive(Clone)]
pub struct Era(Arc<Derived>);

struct Derived {
    entry: EraEntry,
    number: u32,
    digest: Bytes<32>,
    block: Block,
    is_on_demand: bool,
    /// `None` in the second era.
    previous: Option<Era>,
    /// The rules of stake, if an earlier era has set them.
    inherited_stake_rules: Option<StakeRules>,
    /// The stake that this era block and all earlier ones have created.
    stake_from_eras: Amount,
}

impl Era {
    /// The weight of an era block, 2^192. No branch without it can be as heavy.
    pub const WEIGHT: U256 = U256::from_limbs([0, 0, 0, 1]);

    /// Returns the number of the era. The genesis begins era 1, so this is at least 2.
    pub fn number(&self) -> u32 {
        self.0.number
    }

    /// Returns the id that the era's headers carry: the first eight bytes of the digest.
    pub fn id(&self) -> ChainId {
        chain_id_of(&self.0.digest)
    }

    /// Returns the digest of the genesis and of all entries up to this one.
    pub fn digest(&self) -> Bytes<32> {
        self.0.digest
    }

    /// Returns the era block. It has no transactions, and its coinbase creates the new stakes.
    pub fn block(&self) -> &Block {
        &self.0.block
    }

    /// Returns the height of the era block.
    pub fn height(&self) -> Height {
        self.terminal_height.next()
    }

    /// Returns whether the era's blocks are made on demand.
    pub fn is_on_demand(&self) -> bool {
        self.0.is_on_demand
    }

    /// Returns the amount by which the era block increases the supply.
    pub fn created_stake(&self) -> Amount {
        self.block().coinbase().total().expect("a valid era stays within the maximum supply")
    }

    /// Returns the era before this one, unless that is the first.
    pub(crate) fn previous(&self) -> Option<&Self> {
        self.0.previous.as_ref()
    }

    /// Returns the id of the chain, which is also that of its first era.
    pub(crate) fn chain_id(&self) -> ChainId {
        self.block().coinbase().chain
    }

    /// Returns the rules of stake, if this era or an earlier one uses proof of stake.
    pub(crate) fn stake_rules(&self) -> Option<StakeRules> {
        self.0.inherited_stake_rules.or(self.engine.stake_rules())
    }

    /// Returns whether an earlier era uses proof of stake.
    pub(crate) fn inherits_stakes(&self) -> bool {
        self.0.inherited_stake_rules.is_some()
    }

    /// Returns the stake that this era block and all earlier ones have created.
    pub(crate) fn stake_from_eras(&self) -> Amount {
        self.0.stake_from_eras
    }

    /// Checks `entry`, and derives the era that follows the current one of a valid `genesis`.
    pub(super) fn after(genesis: &Genesis, mut entry: EraEntry) -> Result<Self, EraError> {
        entry.lottery = entry.lottery.filter(|lottery| *lottery != genesis.version().lottery());
        entry.on_demand = entry.on_demand.filter(|on_demand| *on_demand != genesis.is_on_demand());
        entry.check(genesis)?;
        let previous = genesis.era().cloned();
        let earlier = previous.as_ref().map_or(Amount::ZERO, Self::stake_from_eras);
        let amounts = entry.stakes.iter().map(|stake| stake.amount.0);
        let stake_from_eras = Amount(amounts.fold(earlier.0, u64::saturating_add));
        genesis.check_supply(stake_from_eras)?;
        let digest = entry.digest(genesis.era_digest());
        Ok(Self(Arc::new(Derived {
            block: entry.block(genesis.chain_id(), chain_id_of(&digest)),
            is_on_demand: entry.on_demand.unwrap_or(genesis.is_on_demand()),
            entry,
            number: genesis.era_number() + 1,
            digest,
            previous,
            inherited_stake_rules: genesis.stake_rules(),
            stake_from_eras,
        })))
    }
}

impl Deref for Era {
    type Target = EraEntry;

    fn deref(&self) -> &EraEntry {
        &self.0.entry
    }
}

impl PartialEq for Era {
    fn eq(&self, other: &Self) -> bool {
        self.digest() == other.digest()
    }
}

impl Eq for Era {}

impl fmt::Debug for Era {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Era").field(&self.number()).field(&self.0.entry).finish()
    }
}

impl EraEntry {
    fn digest(&self, previous: Bytes<32>) -> Bytes<32> {
        let Self {
            terminal,
            terminal_height,
            time_ms,
            on_demand,
            clock_ahead_ms,
            lottery,
            engine,
            stakes,
        } = self;
        // The ids of stored eras cover an empty table of parameters.
        let engine = (engine.canonical(), "{}", lottery);
        let era = digest("era", &(previous, terminal, terminal_height, time_ms, engine, stakes));
        if on_demand.is_none() && *clock_ahead_ms == 0 {
            return era; // Stored eras without a pace have this id.
        }
        digest("era with a pace", &(era, on_demand, clock_ahead_ms))
    }

    fn block(&self, chain: ChainId, era: ChainId) -> Block {
        let height = self.terminal_height.next();
        let outputs = self.stakes.iter().map(|stake| Output::stake(stake.amount, stake.address));
        let coinbase = Coinbase { chain, height, extra: 0, outputs: outputs.collect() };
        let header = Header {
            chain: era,
            parent: self.terminal,
            height,
            time: Time::from_millis(self.time_ms),
            root: Block::root_of(&coinbase, &[]),
            seal: Seal::Genesis,
        };
        Block::new(header, coinbase, Vec::new())
    }

    fn check(&self, genesis: &Genesis) -> Result<(), EraError> {
        if genesis.era_number() == ERAS_MAX {
            return Err(EraError::Count);
        }
        let expected = genesis.era_height();
        let got = self.terminal_height;
        if got <= expected {
            let first = genesis.era_block().id();
            if got < expected || self.terminal != first {
                return Err(EraError::Terminal { first, expected, got });
            }
        }
        if self.time_ms > ERA_TIME_MAX_MS {
            return Err(EraError::Time { got: self.time_ms });
        }
        if self.clock_ahead_ms > ERA_TIME_MAX_MS {
            return Err(EraError::ClockAhead { got: self.clock_ahead_ms });
        }
        if genesis.version() == RulesVersion::FIRST && self.lottery == Some(Lottery::Epoch) {
            return Err(EraError::Lottery);
        }
        match (genesis.stake_rules(), self.engine.stake_rules()) {
            (Some(expected), Some(got)) => check_same_rules(expected, got)?,
            (None, Some(_)) if self.stakes.is_empty() => return Err(EraError::StakeNone),
            (_, None) if !self.stakes.is_empty() => return Err(EraError::StakeUnused),
            (None, Some(_)) | (_, None) => {}
        }
        self.engine.check()?;
        genesis.check_ledger(&self.engine)?;
        self.check_stakes()
    }

    fn check_stakes(&self) -> Result<(), EraError> {
        if self.stakes.len() > ERA_STAKES_MAX {
            return Err(EraError::StakeCount { got: self.stakes.len() });
        }
        let mut names = BTreeSet::new();
        for EraStake { name, amount, .. } in &self.stakes {
            check_name(name)?;
            if !names.insert(name) {
                return Err(GenesisError::NameTwice { got: name.clone() }.into());
            }
            if *amount == Amount::ZERO {
                return Err(EraError::StakeZero { name: name.clone() });
            }
        }
        Ok(())
    }
}

/// The rules decide which existing UTXOs were slashed and when others can be spent, so they stay.
fn check_same_rules(expected: StakeRules, got: StakeRules) -> Result<(), EraError> {
    let fields = |StakeRules { depth, unbonding, slasher, finder_share }| {
        [
            ("stake_depth", depth.to_string()),
            ("unbonding", unbonding.to_string()),
            ("slasher", slasher.to_string()),
            ("finder_share", finder_share.to_string()),
        ]
    };
    for ((name, expected), (_, got)) in fields(expected).into_iter().zip(fields(got)) {
        if got != expected {
            return Err(EraError::StakeRules { name, expected, got });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
