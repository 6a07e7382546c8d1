//! The genesis: the parameters and initial balances of a chain, and its first block.

mod check;
mod engine;
mod era;
mod eras;
mod file;
mod other;
mod version;

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Time};

pub use self::check::GenesisError;
use self::check::check_name;
pub use self::engine::{
    Engine, PbftParams, PosParams, PowParams, RETARGET_WINDOW_MAX, Retarget,
    STAKE_BLOCK_TIME_MIN_MS, STAKE_DEPTH_MAX, VALIDATORS_MAX, VALIDATORS_MIN, Validator,
    faulty_max, quorum,
};
pub use self::era::{ERAS_MAX, Era, EraEntry, EraError, EraStake};
use self::file::GenesisFile;
pub use self::other::{EngineFields, FieldValue, OTHER_VALIDATORS_MAX, OtherParams};
pub use self::version::{Lottery, RulesVersion, UnknownRules};
use crate::{
    Address, Amount, Block, BlockId, ChainId, Coinbase, Header, Height, LedgerParams, Output,
    Rules, Seal, digest,
};

/// The definition of a chain, with the version of its rules and its [eras](Era). All nodes of a
/// chain use the same genesis, because the chain's id depends on it.
///
/// The engine, the lottery and the pace are those of the current era. The digest, the chain's id
/// and the genesis block stay those of the first. So nothing may change once there is a second era,
/// and the methods that would change the digest panic then.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "GenesisFile", into = "GenesisFile")]
pub struct Genesis {
    /// The name of the chain.
    pub name: String,
    /// The start of the chain, in milliseconds since 1970. Block times count from here.
    pub time_unix_ms: u64,
    /// The consensus engine and its parameters.
    pub engine: Engine,
    /// The ledger parameters.
    pub ledger: LedgerParams,
    /// The initial balances.
    pub balances: Vec<Balance>,
    version: RulesVersion,
    lottery: Lottery,
    is_always_private: bool,
    is_on_demand: bool,
    instance: Option<Bytes<8>>,
    /// The eras after the first.
    eras: Vec<Era>,
    /// The genesis as it was in the first era, if there are later ones.
    first: Option<Arc<Self>>,
}

/// The initial balance of an address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Balance {
    /// The name of the owner.
    pub name: String,
    /// The address of the owner.
    pub address: Address,
    /// The total amount, including the stake.
    pub amount: Amount,
    /// The number of UTXOs into which the spendable part is split. An owner needs several UTXOs to
    /// send several transactions at the same time.
    #[serde(default = "default_coins")]
    pub coins: u32,
    /// The part of the amount that is staked, in one UTXO. Zero unless the chain uses proof of
    /// stake.
    #[serde(default)]
    pub stake: Amount,
}

impl Genesis {
    /// Returns the genesis of a chain with this version of the rules, and its default lottery.
    pub const fn new(
        version: RulesVersion,
        name: String,
        time_unix_ms: u64,
        engine: Engine,
        ledger: LedgerParams,
        balances: Vec<Balance>,
    ) -> Self {
        Self {
            name,
            time_unix_ms,
            engine,
            ledger,
            balances,
            version,
            lottery: version.lottery(),
            is_always_private: false,
            is_on_demand: false,
            instance: None,
            eras: Vec::new(),
            first: None,
        }
    }

    /// Returns the same genesis with another engine.
    pub fn with_engine(self, engine: Engine) -> Self {
        self.assert_first_era();
        Self { engine, ..self }
    }

    /// Returns the same genesis with another lottery. The first version of the rules has
    /// [`Lottery::Parent`] only.
    pub const fn with_lottery(mut self, lottery: Lottery) -> Self {
        self.assert_first_era();
        if !self.version.is_first() {
            self.lottery = lottery;
        }
        self
    }

    /// Returns the same genesis for a [private](Self::is_private) chain that begins with blocks on
    /// demand.
    pub const fn on_demand(self) -> Self {
        let mut genesis = self.private();
        genesis.is_on_demand = true;
        genesis
    }

    /// Returns the same genesis for a chain that is [private](Self::is_private) in all its eras.
    pub const fn private(mut self) -> Self {
        self.assert_first_era();
        self.is_always_private = true;
        self
    }

    /// Returns the same chain with another [instance](Self::instance). No id changes.
    pub const fn with_instance(mut self, instance: Option<Bytes<8>>) -> Self {
        self.instance = instance;
        self
    }

    const fn assert_first_era(&self) {
        assert!(self.first.is_none(), "a genesis must not change once an era depends on its id");
    }

    /// Returns whether the current era makes its blocks on demand, as for tests and
    /// demonstrations. Its time then moves by its blocks instead of by a clock.
    pub const fn is_on_demand(&self) -> bool {
        self.is_on_demand
    }

    /// Returns whether the chain's nodes must stay on one machine, because anybody may know its
    /// keys or make its blocks.
    pub const fn is_private(&self) -> bool {
        self.is_always_private || self.is_on_demand
    }

    /// Returns the random word that tells apart the copies of a chain, and the chain before and
    /// after a revert to a snapshot. Only nodes with the same word connect.
    pub const fn instance(&self) -> Option<Bytes<8>> {
        self.instance
    }

    /// Returns the version of the rules.
    pub const fn version(&self) -> RulesVersion {
        self.version
    }

    /// Returns the seed from which stakes draw, if the chain uses proof of stake.
    pub const fn lottery(&self) -> Lottery {
        self.lottery
    }

    /// Returns the digest of the first era: its public fields, the version, the lottery, and
    /// whether the chain begins private and on demand. It does not depend on the file's format or
    /// on the order of its fields.
    pub fn digest(&self) -> Bytes<32> {
        let first = self.first_era();
        let rules = first.rules_digest();
        if first.is_on_demand {
            digest("play genesis", &rules)
        } else if first.is_always_private {
            digest("private genesis", &rules)
        } else {
            rules
        }
    }

    fn rules_digest(&self) -> Bytes<32> {
        let canonical = Canonical {
            name: &self.name,
            time_unix_ms: self.time_unix_ms,
            engine: self.engine.canonical(),
            ledger: &self.ledger,
            balances: &self.balances,
        };
        let fields = digest("genesis", &canonical);
        if self.version.is_first() {
            fields
        } else if self.lottery == self.version.lottery() {
            digest("versioned genesis", &(self.version, fields))
        } else {
            digest("versioned genesis", &(self.version, fields, self.lottery))
        }
    }

    /// Returns the chain's id: the first eight bytes of the digest.
    pub fn chain_id(&self) -> ChainId {
        self.era().map_or_else(|| chain_id_of(&self.digest()), Era::chain_id)
    }

    /// Returns the rules for connecting blocks of this chain.
    pub fn rules(&self) -> Rules {
        self.rules_of(self.chain_id())
    }

    fn rules_of(&self, chain: ChainId) -> Rules {
        Rules { chain, params: self.ledger, stake: self.stake_rules() }
    }

    /// Returns the genesis block. Its coinbase creates the balances, in order.
    pub fn block(&self) -> Block {
        let chain = self.chain_id();
        let outputs = self.balances.iter().flat_map(Balance::outputs).collect();
        let coinbase = Coinbase { chain, height: Height::GENESIS, extra: 0, outputs };
        let root = Block::root_of(&coinbase, &[]);
        let parent = BlockId(Bytes::ZERO);
        let height = Height::GENESIS;
        let time = Time::ZERO;
        Block::new(
            Header { chain, parent, height, time, root, seal: Seal::Genesis },
            coinbase,
            Vec::new(),
        )
    }
}

impl Balance {
    /// Returns the outputs that create the balance: the stake, then UTXOs of equal amounts. If the
    /// spendable part is not divisible by the number of UTXOs, the first UTXOs are larger by one
    /// unit.
    fn outputs(&self) -> impl Iterator<Item = Output> + '_ {
        let rest = self.unstaked();
        let coins = if rest == Amount::ZERO { 0 } else { u64::from(self.coins) };
        let each = rest.0 / coins.max(1);
        let larger_count = rest.0 % coins.max(1);
        let plain = (0..coins).map(move |index| Amount(each + u64::from(index < larger_count)));
        let stake = Some(self.stake).filter(|stake| *stake > Amount::ZERO);
        let stake = stake.into_iter().map(|stake| Output::stake(stake, self.address));
        stake.chain(plain.map(|amount| Output::plain(amount, self.address)))
    }

    /// Returns the spendable part of the balance.
    fn unstaked(&self) -> Amount {
        self.amount.checked_sub(self.stake).unwrap_or(Amount::ZERO)
    }
}

/// A genesis in the form that is hashed. It omits the tags of enums, which only the file format
/// needs.
#[derive(Serialize)]
struct Canonical<'a> {
    name: &'a str,
    time_unix_ms: u64,
    engine: engine::Canonical<'a>,
    ledger: &'a LedgerParams,
    balances: &'a [Balance],
}

fn chain_id_of(digest: &Bytes<32>) -> ChainId {
    let mut short = Bytes::ZERO;
    short.0.copy_from_slice(&digest.0[..8]);
    ChainId(short)
}

const fn default_coins() -> u32 {
    1
}

#[cfg(test)]
mod tests;
