//! The table of engines. Work, stake and pBFT come first, and then those that the program has
//! added. Everything above this module finds an engine here, by its name.

mod about;
mod built_in;
mod chain;
mod plugins;

use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;
use core::ops::RangeInclusive;

use synod_ledger::{
    BlockTree, EngineFields, Genesis, OTHER_VALIDATORS_MAX, OtherParams, VALIDATORS_MAX,
    VALIDATORS_MIN, Validator,
};
use synod_machine::registry::Tag;
use synod_machine::{Key, Rng};

pub use self::built_in::params_of;
pub use self::chain::ChainError;
pub use self::plugins::{added, register, register_fallback, register_variant};
use crate::about::{About, BlockRoute, Faults, Makers, Profile};
use crate::chain::Params;
use crate::contract::{Engine, ErasedEngine, Oracle};
use crate::parameters::{STAKES, SwarmSetting};
use crate::plugin::{EARLY_MAX, adversary};
use crate::record::Record;
use crate::rule::Rule;
use crate::validators::{ROUND_ROBIN, Stakes, TURNS_VERSION};

/// The descriptions of all engines of this program, in the order of the table.
pub fn all() -> impl Iterator<Item = &'static About> {
    EngineType::all().map(EngineType::about)
}

/// The description of the engine that has this name.
pub fn find(name: &str) -> Option<&'static About> {
    EngineType::find(name).map(EngineType::about)
}

/// Why an engine cannot run a chain.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EngineError {
    /// The engine refuses its parameters.
    #[error("the engine {engine}: {reason}")]
    Params {
        /// Its name.
        engine: &'static str,
        /// Which parameter is wrong, and why.
        reason: String,
    },
    /// The program has no engine of this name.
    #[error(
        "unknown engine `{got}`; this program has {expected}, and `--protocol FILE` loads one of \
         your own"
    )]
    Unknown {
        /// The names of the program's engines.
        expected: String,
        /// The name.
        got: String,
    },
}

/// An entry of the table of engines.
pub struct EngineType {
    about: About,
    tag: Tag,
    is_plugin: bool,
    makers: Makers,
    profile: Profile,
    block_route: BlockRoute,
    records_max: fn(usize) -> usize,
    adversaries: Vec<&'static str>,
    lie_kinds: Vec<&'static str>,
    definition: Box<dyn Definition>,
    messages_version: u32,
    weighs_stakes: bool,
    draws_leaders: bool,
    chooses_head: bool,
    oracle: fn() -> Option<Box<dyn Oracle>>,
}

impl EngineType {
    /// All engines of this program: the built-in ones, and then the added ones.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        Self::built_in().iter().chain(added())
    }

    /// The engine that runs unless a user names another.
    pub fn by_default() -> &'static Self {
        &Self::built_in()[0]
    }

    /// The engine with this name.
    pub fn named(name: &str) -> Result<&'static Self, EngineError> {
        Self::find(name).ok_or_else(|| {
            let expected = all().map(|about| about.name).collect::<Vec<_>>().join(", ");
            EngineError::Unknown { expected, got: name.to_string() }
        })
    }

    /// The same where an unknown name is no error.
    pub fn find(name: &str) -> Option<&'static Self> {
        Self::all().find(|engine| engine.about.name == name)
    }

    /// Whether a program has added it. A genesis or a scenario then lists its parameters by name,
    /// and has no type for them.
    pub const fn is_plugin(&self) -> bool {
        self.is_plugin
    }

    /// Who makes its blocks. Every plugin engine has validators.
    pub const fn makers(&self) -> Makers {
        self.makers
    }

    /// How many validators it takes, if it has any.
    pub fn validator_counts(&self) -> RangeInclusive<usize> {
        match self.makers {
            Makers::Miners | Makers::Stakers => 0..=OTHER_VALIDATORS_MAX,
            Makers::Validators if self.is_plugin => 1..=OTHER_VALIDATORS_MAX,
            Makers::Validators => VALIDATORS_MIN..=VALIDATORS_MAX,
        }
    }

    /// Whether its genesis has a block time.
    pub fn has_block_time(&self) -> bool {
        self.is_plugin || self.makers != Makers::Validators
    }

    /// Its description.
    pub const fn about(&self) -> &About {
        &self.about
    }

    /// The names of the ways in which its validators can misbehave.
    pub fn adversaries(&self) -> &[&'static str] {
        &self.adversaries
    }

    /// The kinds of messages in which its validators can lie.
    #[doc(hidden)]
    pub fn lie_kinds(&self) -> &[&'static str] {
        &self.lie_kinds
    }

    /// Those [`adversaries`](Self::adversaries) that it claims to tolerate.
    pub fn tolerated_adversaries(&self) -> Vec<&'static str> {
        let is_tolerated =
            |name: &&str| self.about.faults != Faults::Crashes || adversary::BENIGN.contains(name);
        self.adversaries.iter().copied().filter(is_tolerated).collect()
    }

    /// All its parameters: the given ones, and the defaults of the others. A genesis has them all,
    /// so that its chain stays the same when a default changes.
    pub fn complete(&self, given: &EngineFields) -> Result<EngineFields, EngineError> {
        self.definition
            .complete(given)
            .map_err(|reason| EngineError::Params { engine: self.about.name, reason })
    }

    /// What the genesis of a new chain says about this [plugin](Self::is_plugin). `params` are
    /// [complete](Self::complete).
    ///
    /// Unless they say otherwise, a block that is not final may come a tenth of the block time too
    /// early. With more, a fast clock would take the turns of others.
    ///
    /// With unequal stakes, it also names the newest schedule of [turns](Stakes::turns).
    pub fn genesis(
        &self,
        mut params: EngineFields,
        validators: Vec<Validator>,
        block_time_ms: u64,
    ) -> OtherParams {
        if !self.about.is_final() {
            params.entry(EARLY_MAX.into()).or_insert((block_time_ms / 10).into());
        }
        let has_unequal_stakes = params.contains_key(STAKES)
            && !validators.is_empty()
            && self.stakes(&params, validators.len()).is_ok_and(|stakes| !stakes.are_equal());
        if has_unequal_stakes && !self.draws_leaders {
            params.insert(TURNS_VERSION.into(), ROUND_ROBIN.into());
        }
        OtherParams { name: self.about.name.into(), block_time_ms, validators, params }
    }

    /// Checks parameters for a chain with this many validators.
    pub fn check(&self, given: &EngineFields, validators: usize) -> Result<(), EngineError> {
        self.stakes(given, validators).map(drop)
    }

    /// [Checks](Self::check) parameters, and returns the stakes that they give the validators.
    pub fn stakes(&self, given: &EngineFields, validators: usize) -> Result<Stakes, EngineError> {
        self.definition
            .check(given, validators)
            .map_err(|reason| EngineError::Params { engine: self.about.name, reason })
    }

    /// See [`Parameters::without_effect`](crate::engine::Parameters::without_effect).
    pub fn param_without_effect(&self, given: &EngineFields, validators: usize) -> Option<String> {
        self.definition.without_effect(given, validators)
    }

    /// See [`Engine::CHOOSES_HEAD`].
    pub const fn chooses_head(&self) -> bool {
        self.chooses_head
    }

    /// See [`Engine::WEIGHS_STAKES`].
    pub const fn weighs_stakes(&self) -> bool {
        self.weighs_stakes
    }

    /// See [`Engine::shared_in_effect`].
    pub fn shared_in_effect(&self, given: &EngineFields) -> Result<EngineFields, EngineError> {
        self.definition
            .shared_in_effect(given)
            .map_err(|reason| EngineError::Params { engine: self.about.name, reason })
    }

    /// See [`Engine::MESSAGES_VERSION`].
    pub const fn messages_version(&self) -> u32 {
        self.messages_version
    }

    /// See [`Parameters::for_swarm`](crate::engine::Parameters::for_swarm).
    pub fn params_for_swarm(&self, setting: &SwarmSetting, rng: &mut Rng) -> EngineFields {
        self.definition.for_swarm(setting, rng)
    }

    /// See [`Engine::records_max`].
    pub fn records_max(&self, validators: usize) -> usize {
        (self.records_max)(validators)
    }

    /// See [`Engine::oracle`].
    pub fn oracle(&self) -> Option<Box<dyn Oracle>> {
        (self.oracle)()
    }

    /// The quorum that it [states](crate::engine::Engine::quorum) for this many validators, if any.
    pub fn quorum(&self, validators: usize) -> Option<usize> {
        if validators == 0 { None } else { self.definition.quorum(validators) }
    }

    pub(crate) fn faulty_max(&self, validators: usize) -> usize {
        let claimed = self.definition.faulty_max(validators);
        let Some(quorum) = self.quorum(validators) else { return claimed };
        // Liveness: the others must still be a quorum.
        let absent_max = validators.saturating_sub(quorum);
        match self.about.faults {
            // Safety: two quorums must share an honest validator.
            Faults::Byzantine => claimed.min(absent_max).min(quorum.saturating_sub(absent_max + 1)),
            Faults::Crashes | Faults::Minority => claimed.min(absent_max),
        }
    }

    /// The rule for the current era of a valid genesis that names this engine.
    fn rule(&'static self, genesis: &Genesis) -> Result<Rule, EngineError> {
        self.definition
            .rule(self, genesis)
            .map_err(|reason| EngineError::Params { engine: self.about.name, reason })
    }

    /// Creates the engine of a replica from its records.
    pub(crate) fn restore(
        &self,
        params: &Params,
        tree: &BlockTree,
        disk: Vec<(Key, Record)>,
    ) -> Box<dyn ErasedEngine> {
        self.definition.restore(self, params, tree, disk)
    }
}

impl fmt::Debug for EngineType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.about.name)
    }
}

impl PartialEq for EngineType {
    fn eq(&self, other: &Self) -> bool {
        self.about.name == other.about.name
    }
}

impl Eq for EngineType {}

/// The functions of an engine, without its type and that of its parameters.
trait Definition: Send + Sync {
    fn check(&self, given: &EngineFields, validators: usize) -> Result<Stakes, String>;
    fn complete(&self, given: &EngineFields) -> Result<EngineFields, String>;
    fn faulty_max(&self, validators: usize) -> usize;
    fn for_swarm(&self, setting: &SwarmSetting, rng: &mut Rng) -> EngineFields;
    fn has_message_kind(&self, kind: &str) -> bool;
    fn quorum(&self, validators: usize) -> Option<usize>;
    fn restore(
        &self,
        engine: &EngineType,
        params: &Params,
        tree: &BlockTree,
        disk: Vec<(Key, Record)>,
    ) -> Box<dyn ErasedEngine>;
    fn rule(&self, engine: &'static EngineType, genesis: &Genesis) -> Result<Rule, String>;
    fn shared_in_effect(&self, given: &EngineFields) -> Result<EngineFields, String>;
    fn without_effect(&self, given: &EngineFields, validators: usize) -> Option<String>;
}

/// Why an engine cannot read a genesis that has its name, but the parameters of another kind.
const OTHER_ENGINE: &str = "the genesis has the parameters of another engine";

const fn block_route<E: Engine>() -> BlockRoute {
    if E::SPREADS_PAYMENTS {
        BlockRoute::Derived
    } else if E::VOTERS_DECIDE {
        BlockRoute::Leader
    } else {
        BlockRoute::Gossip
    }
}
