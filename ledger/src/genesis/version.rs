//! The version of the rules by which a chain's blocks are valid, and a genesis that names it.

mod eras;

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Deref;

use serde::{Deserialize, Serialize};
use synod_machine::Bytes;

use super::other::canonical_params;
use super::{Balance, Engine, EngineFields, Era, EraEntry, Genesis, GenesisError, chain_id_of};
use crate::{Block, ChainId, LedgerParams, Rules, digest};

/// A version of the rules by which blocks are valid.
///
/// A later version corrects mistakes of an earlier one. It cannot apply to existing chains, because
/// their blocks might not be valid by it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "u32", into = "u32")]
pub struct RulesVersion(u32);

impl RulesVersion {
    /// The first version, which applies to a genesis without a version.
    pub const FIRST: Self = Self(1);
    /// The second version. Its [retarget rule](super::Retarget::Lwma) is not misled by block times
    /// that go back, and its [`Lottery`] can be chosen.
    pub const SECOND: Self = Self(2);
    /// The version for new chains.
    pub const NEWEST: Self = Self::SECOND;

    const fn is_first(&self) -> bool {
        self.0 == Self::FIRST.0
    }

    /// Returns the lottery of chains whose genesis names none.
    pub const fn lottery(self) -> Lottery {
        if self.is_first() { Lottery::Parent } else { Lottery::Epoch }
    }
}

impl Default for RulesVersion {
    fn default() -> Self {
        Self::FIRST
    }
}

impl From<RulesVersion> for u32 {
    fn from(version: RulesVersion) -> Self {
        version.0
    }
}

impl TryFrom<u32> for RulesVersion {
    type Error = UnknownRules;

    fn try_from(got: u32) -> Result<Self, UnknownRules> {
        if (Self::FIRST.0..=Self::NEWEST.0).contains(&got) {
            Ok(Self(got))
        } else {
            Err(UnknownRules { got })
        }
    }
}

impl fmt::Display for RulesVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// From which seed the stakes of a proof-of-stake chain draw. Chains of the first version of the
/// rules have [`Lottery::Parent`], and later ones [`Lottery::Epoch`] unless their genesis says
/// otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Lottery {
    /// One seed for an epoch of a third of `stake_depth` blocks. Each block of the epoch before the
    /// last one adds one bit to it, so its producer has little choice. Stakes are fixed before
    /// anybody knows the seed.
    Epoch,
    /// The parent's id. Its producer can try many variants of the parent until one lets it win the
    /// next block, too.
    Parent,
}

/// This release does not know a version of the rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown version {got} of the rules; this release knows 1 to {}", RulesVersion::NEWEST)]
pub struct UnknownRules {
    /// The version.
    pub got: u32,
}

/// A genesis, the version of the rules for its chain, and the chain's [eras](Era).
///
/// In a genesis file, the version is the field `rules`. The version is not a field of [`Genesis`],
/// because programs build that struct field by field. A plain `Genesis` converts into one of the
/// [first](RulesVersion::FIRST) version.
///
/// The fields of the genesis are read through `Deref`. The methods of this type replace those of
/// `Genesis` with the same names, whose results are only right for the first version and era.
///
/// The engine, the lottery, the pace and the further parameters are those of the current era. The
/// digest, the chain's id and the genesis block stay those of the first. The methods that would
/// change them panic once there is a second era.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "GenesisFile", into = "GenesisFile")]
pub struct VersionedGenesis {
    genesis: Genesis,
    version: RulesVersion,
    lottery: Lottery,
    /// The field `play` of a genesis file.
    is_always_private: bool,
    is_on_demand: bool,
    instance: Option<Bytes<8>>,
    further_params: EngineFields,
    /// The eras after the first.
    eras: Vec<Era>,
    /// The genesis as it was in the first era, if there are later ones.
    first: Option<Arc<Self>>,
}

impl VersionedGenesis {
    /// Returns the genesis of a chain with this version of the rules.
    pub const fn new(genesis: Genesis, version: RulesVersion) -> Self {
        let further_params = EngineFields::new();
        Self {
            genesis,
            version,
            lottery: version.lottery(),
            is_always_private: false,
            is_on_demand: false,
            instance: None,
            further_params,
            eras: Vec::new(),
            first: None,
        }
    }

    /// Returns the genesis of a new chain, which has the newest version of the rules.
    pub const fn newest(genesis: Genesis) -> Self {
        Self::new(genesis, RulesVersion::NEWEST)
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
    pub const fn for_play(self) -> Self {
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

    /// Returns the same genesis with parameters of a built-in engine for which its struct in
    /// [`Engine`] has no field. These structs cannot grow, because programs build them field by
    /// field. In a genesis file, the parameters are the section `params`.
    pub fn with_further_params(mut self, params: EngineFields) -> Self {
        self.assert_first_era();
        self.further_params = params;
        self
    }

    const fn assert_first_era(&self) {
        assert!(self.first.is_none(), "a genesis must not change once an era depends on its id");
    }

    /// Checks that the genesis is valid. Later eras are checked when they are added.
    pub fn check(&self) -> Result<(), GenesisError> {
        self.first_era().genesis.check()
    }

    /// Returns the parameters of [`with_further_params`](Self::with_further_params).
    pub const fn further_params(&self) -> &EngineFields {
        &self.further_params
    }

    /// Returns whether the current era makes its blocks on demand, as for tests and
    /// demonstrations. Its time then moves by its blocks instead of by a clock.
    pub const fn is_play(&self) -> bool {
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

    /// Returns the digest of all fields, the version, the lottery, the further parameters, and
    /// whether the chain begins private and on demand.
    pub fn digest(&self) -> Bytes<32> {
        if let Some(first) = &self.first {
            return first.digest();
        }
        let mut digest = self.rules_digest();
        if !self.further_params.is_empty() {
            let params = canonical_params(&self.further_params);
            digest = crate::digest("genesis with parameters", &(digest, params));
        }
        if self.is_on_demand {
            crate::digest("play genesis", &digest)
        } else if self.is_always_private {
            crate::digest("private genesis", &digest)
        } else {
            digest
        }
    }

    fn rules_digest(&self) -> Bytes<32> {
        let genesis = self.genesis.digest();
        if self.version.is_first() {
            genesis // A chain without a version keeps the digest that it has always had.
        } else if self.lottery == self.version.lottery() {
            digest("versioned genesis", &(self.version, genesis))
        } else {
            digest("versioned genesis", &(self.version, genesis, self.lottery))
        }
    }

    /// Returns the chain's id: the first eight bytes of the digest.
    pub fn chain_id(&self) -> ChainId {
        self.era().map_or_else(|| chain_id_of(&self.digest()), Era::chain_id)
    }

    /// Returns the rules for connecting blocks of this chain.
    pub fn rules(&self) -> Rules {
        Rules { stake: self.stake_rules(), ..self.genesis.rules_of(self.chain_id()) }
    }

    /// Returns the genesis block. Its coinbase creates the balances, in order.
    pub fn block(&self) -> Block {
        self.genesis.block_of(self.chain_id())
    }
}

impl Deref for VersionedGenesis {
    type Target = Genesis;

    fn deref(&self) -> &Genesis {
        &self.genesis
    }
}

impl From<Genesis> for VersionedGenesis {
    fn from(genesis: Genesis) -> Self {
        Self::new(genesis, RulesVersion::FIRST)
    }
}

impl From<&Genesis> for VersionedGenesis {
    fn from(genesis: &Genesis) -> Self {
        genesis.clone().into()
    }
}

impl From<&Self> for VersionedGenesis {
    fn from(genesis: &Self) -> Self {
        genesis.clone()
    }
}

/// The fields of a genesis file. Serde's `flatten` would accept unknown fields and lose the
/// positions of errors.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename = "Genesis")]
struct GenesisFile {
    #[serde(default, skip_serializing_if = "RulesVersion::is_first")]
    rules: RulesVersion,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    lottery: Option<Lottery>,
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    play: bool,
    /// The pace of the first era, if it differs from `play`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    on_demand: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    instance: Option<Bytes<8>>,
    name: String,
    time_unix_ms: u64,
    engine: Engine,
    #[serde(default, skip_serializing_if = "EngineFields::is_empty")]
    params: EngineFields,
    ledger: LedgerParams,
    balances: Vec<Balance>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    eras: Vec<EraEntry>,
}

impl TryFrom<GenesisFile> for VersionedGenesis {
    type Error = String;

    fn try_from(file: GenesisFile) -> Result<Self, String> {
        let GenesisFile {
            rules,
            lottery,
            play,
            on_demand,
            instance,
            name,
            time_unix_ms,
            engine,
            params,
            ledger,
            balances,
            eras,
        } = file;
        if rules.is_first() && lottery == Some(Lottery::Epoch) {
            return Err("`lottery = \"epoch\"` needs `rules = 2`".into());
        }
        let genesis = Self::new(Genesis { name, time_unix_ms, engine, ledger, balances }, rules);
        let genesis = genesis.with_lottery(lottery.unwrap_or_else(|| rules.lottery()));
        let genesis = genesis.with_further_params(params);
        let mut genesis = match (play, on_demand.unwrap_or(play)) {
            (false, false) => genesis,
            (false, true) => return Err("`on_demand = true` needs `play = true`".into()),
            (true, false) => genesis.private(),
            (true, true) => genesis.for_play(),
        };
        if !eras.is_empty() {
            genesis.check().map_err(|error| format!("era 1: {error}"))?;
        }
        for (number, entry) in (2..).zip(eras) {
            genesis = genesis.with_era(entry).map_err(|error| format!("era {number}: {error}"))?;
        }
        Ok(genesis.with_instance(instance))
    }
}

impl From<VersionedGenesis> for GenesisFile {
    fn from(mut versioned: VersionedGenesis) -> Self {
        let eras = versioned.eras.iter().map(|era| EraEntry::clone(era)).collect();
        let instance = versioned.instance;
        let first = versioned.first.take().map_or(versioned, Arc::unwrap_or_clone);
        let VersionedGenesis {
            genesis,
            version,
            lottery,
            is_always_private: play,
            is_on_demand,
            further_params: params,
            ..
        } = first;
        let Genesis { name, time_unix_ms, engine, ledger, balances } = genesis;
        let lottery = Some(lottery).filter(|lottery| *lottery != version.lottery());
        Self {
            rules: version,
            lottery,
            play,
            on_demand: (is_on_demand != play).then_some(is_on_demand),
            instance,
            name,
            time_unix_ms,
            engine,
            params,
            ledger,
            balances,
            eras,
        }
    }
}
