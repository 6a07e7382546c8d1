//! The table of the engines that a program has added.

use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use synod_ledger::{EngineFields, OtherParams, Payload, Tx, Validator};
use synod_machine::registry::{Registry, Tag, tag_of};
use synod_machine::{Rng, wire};

use super::config::EARLY_MAX;
use super::given::{Given, Schema};
use super::variant::Only;
use super::{Addable, Config, ErasedRule, RuleOf, Variant, adversary};
use crate::about::{About, BlockRoute, Faults, Profile, all};
use crate::contract::Oracle;
use crate::message::PluginMessage;
use crate::message::plugin::SIGNAL_TAG;
use crate::parameters::{Parameters, STAKES, SwarmSetting};
use crate::validators::Stakes;
use crate::validators::{ROUND_ROBIN, TURNS_VERSION};

/// Adds an engine to the program, and returns its entry. Adding it again has no effect.
///
/// # Panics
///
/// If another engine has its name, if the name is not plain, or if the program has 32 engines.
pub fn register<E: Addable>() -> &'static EngineType {
    assert!(
        tag_of(E::ABOUT.name) != SIGNAL_TAG,
        "the engine `{}` needs another name",
        E::ABOUT.name
    );
    add::<E>(&ENGINES, &Only::<E>(PhantomData))
}

/// Adds an engine that gives way to any other of its name or tag, even one that is added later. It
/// does not count among the program's 32 engines.
pub fn register_fallback<E: Addable>() {
    add::<E>(&FALLBACKS, &Only::<E>(PhantomData));
}

/// Adds a variant of an engine, whose name must be plain. `None` if an engine has that name or its
/// tag, or if the program has 32 engines.
pub fn register_variant<E: Addable>(
    variant: &'static dyn Variant<E::Params>,
) -> Option<&'static EngineType> {
    let tag = tag_of(variant.about().name);
    let is_built_in = synod_ledger::Engine::BUILT_IN.iter().any(|name| tag_of(name) == tag);
    let is_free = tag != SIGNAL_TAG && !is_built_in && ENGINES.tagged(tag).is_none();
    (is_free && !ENGINES.is_full()).then(|| add::<E>(&ENGINES, variant))
}

fn add<E: Addable>(
    table: &'static Registry<EngineType>,
    variant: &'static dyn Variant<E::Params>,
) -> &'static EngineType {
    let make = || EngineType::of::<E>(variant);
    table.add::<E>(variant.about().name, &synod_ledger::Engine::BUILT_IN, make)
}

/// The engines that the program has added, in that order.
pub fn added() -> impl Iterator<Item = &'static EngineType> {
    ENGINES.iter().chain(FALLBACKS.iter().filter(|engine| ENGINES.tagged(engine.tag).is_none()))
}

pub(crate) fn tagged(tag: Tag) -> Option<&'static EngineType> {
    ENGINES.tagged(tag).or_else(|| FALLBACKS.tagged(tag))
}

static ENGINES: Registry<EngineType> = Registry::new();
static FALLBACKS: Registry<EngineType> = Registry::new();

/// Why a plugin engine cannot run a chain.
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

/// An engine that the program has added.
pub struct EngineType {
    about: About,
    tag: Tag,
    pub(crate) profile: Profile,
    pub(crate) block_route: BlockRoute,
    /// The kinds of its messages, by the first byte of their encoding.
    pub(crate) kinds: &'static [&'static str],
    pub(crate) describe_message: fn(&PluginMessage) -> Option<String>,
    pub(crate) payload: fn(&PluginMessage) -> Option<Payload>,
    pub(crate) transactions: fn(&PluginMessage) -> Option<&[Tx]>,
    records_max: fn(usize) -> usize,
    adversaries: Vec<&'static str>,
    lie_kinds: Vec<&'static str>,
    pub(crate) definition: Box<dyn Definition>,
    messages_version: u32,
    weighs_stakes: bool,
    draws_leaders: bool,
    chooses_head: bool,
    pub(crate) seal_reader: Option<synod_ledger::SealReader>,
    oracle: fn() -> Option<Box<dyn Oracle>>,
}

impl EngineType {
    fn of<E: Addable>(variant: &'static dyn Variant<E::Params>) -> Self {
        Self {
            about: variant.about(),
            tag: tag_of(variant.about().name),
            profile: variant.profile(),
            block_route: BlockRoute::of::<E>(),
            kinds: wire::variant_names::<E::Message>(),
            describe_message: |it| E::describe_message(&it.decode(it.tag()).ok()?),
            payload: |it| Some(Payload::of(&it.decode::<E::Message>(it.tag()).ok()?)),
            transactions: |it| Some(E::transactions_in(it.decode_once()?)),
            records_max: E::records_max,
            adversaries: adversary::names(variant.adversaries()),
            lie_kinds: variant.lie_kinds(),
            definition: Box::new(Defined::<E>(variant)),
            messages_version: E::MESSAGES_VERSION,
            weighs_stakes: variant.weighs_stakes(),
            draws_leaders: E::DRAWS_LEADERS,
            chooses_head: E::CHOOSES_HEAD,
            seal_reader: E::SEAL_READER,
            oracle: E::oracle,
        }
    }

    /// The plugin engine with this name.
    pub fn named(name: &str) -> Result<&'static Self, EngineError> {
        Self::find(name).ok_or_else(|| {
            let expected = all().map(|about| about.name).collect::<Vec<_>>().join(", ");
            EngineError::Unknown { expected, got: name.to_string() }
        })
    }

    /// The same where a built-in engine is no error.
    pub(crate) fn find(name: &str) -> Option<&'static Self> {
        added().find(|engine| engine.about.name == name)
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

    /// What the genesis of a new chain says about this engine. `params` are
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

    /// See [`Parameters::without_effect`].
    pub fn param_without_effect(&self, given: &EngineFields, validators: usize) -> Option<String> {
        self.definition.without_effect(given, validators)
    }

    /// See [`Engine::CHOOSES_HEAD`](crate::engine::Engine::CHOOSES_HEAD).
    pub const fn chooses_head(&self) -> bool {
        self.chooses_head
    }

    /// See [`Engine::WEIGHS_STAKES`](crate::engine::Engine::WEIGHS_STAKES).
    pub const fn weighs_stakes(&self) -> bool {
        self.weighs_stakes
    }

    /// See [`Engine::shared_in_effect`](crate::engine::Engine::shared_in_effect).
    pub fn shared_in_effect(&self, given: &EngineFields) -> Result<EngineFields, EngineError> {
        self.definition
            .shared_in_effect(given)
            .map_err(|reason| EngineError::Params { engine: self.about.name, reason })
    }

    /// See [`Engine::MESSAGES_VERSION`](crate::engine::Engine::MESSAGES_VERSION).
    pub const fn messages_version(&self) -> u32 {
        self.messages_version
    }

    /// See [`Parameters::for_swarm`].
    pub fn params_for_swarm(&self, setting: &SwarmSetting, rng: &mut Rng) -> EngineFields {
        self.definition.for_swarm(setting, rng)
    }

    /// See [`Engine::records_max`](crate::engine::Engine::records_max).
    pub fn records_max(&self, validators: usize) -> usize {
        (self.records_max)(validators)
    }

    /// See [`Engine::oracle`](crate::engine::Engine::oracle).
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

    pub(crate) fn rule(&self, genesis: &OtherParams) -> Result<Arc<dyn ErasedRule>, EngineError> {
        self.definition
            .rule(genesis)
            .map_err(|reason| EngineError::Params { engine: self.about.name, reason })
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

/// The functions of an engine that depend on its [`Variant`], without the type of its parameters.
pub(crate) trait Definition: Send + Sync {
    fn check(&self, given: &EngineFields, validators: usize) -> Result<Stakes, String>;
    fn complete(&self, given: &EngineFields) -> Result<EngineFields, String>;
    fn faulty_max(&self, validators: usize) -> usize;
    fn for_swarm(&self, setting: &SwarmSetting, rng: &mut Rng) -> EngineFields;
    fn message_kind(&self, encoding: &[u8]) -> Option<&'static str>;
    fn quorum(&self, validators: usize) -> Option<usize>;
    fn rule(&self, genesis: &OtherParams) -> Result<Arc<dyn ErasedRule>, String>;
    fn shared_in_effect(&self, given: &EngineFields) -> Result<EngineFields, String>;
    fn without_effect(&self, given: &EngineFields, validators: usize) -> Option<String>;
}

struct Defined<E: Addable>(&'static dyn Variant<E::Params>);

impl<E: Addable> Defined<E> {
    fn schema(&self) -> Schema {
        Schema::of::<E>(self.0)
    }

    fn parse(&self, schema: &Schema, given: &EngineFields) -> Result<(E::Params, Given), String> {
        let mut params = None;
        let others = schema.parse(given, &mut |own| {
            params = Some(self.0.parse_params(own)?);
            Ok(())
        })?;
        Ok((params.expect("the schema has handed them over"), others))
    }

    fn parse_and_check(
        &self,
        given: &EngineFields,
        validators: usize,
    ) -> Result<(E::Params, Given, Stakes), String> {
        let schema = self.schema();
        let (params, others) = self.parse(&schema, given)?;
        params.check(validators)?;
        let stakes = schema.check(&others, validators, &|total| self.0.quorum(total))?;
        Ok((params, others, stakes))
    }
}

impl<E: Addable> Definition for Defined<E> {
    fn check(&self, given: &EngineFields, validators: usize) -> Result<Stakes, String> {
        self.parse_and_check(given, validators).map(|(_, _, stakes)| stakes)
    }

    fn complete(&self, given: &EngineFields) -> Result<EngineFields, String> {
        self.schema().complete(given, &|own| Ok(self.0.fields_of(&self.0.parse_params(own)?)))
    }

    fn faulty_max(&self, validators: usize) -> usize {
        self.0.faulty_max(validators)
    }

    fn for_swarm(&self, setting: &SwarmSetting, rng: &mut Rng) -> EngineFields {
        let own = self.0.fields_of(&self.0.params_for_swarm(setting, &mut rng.clone()));
        self.schema().for_swarm(own, setting, rng)
    }

    fn message_kind(&self, encoding: &[u8]) -> Option<&'static str> {
        self.0.message_kind(encoding)
    }

    fn quorum(&self, validators: usize) -> Option<usize> {
        self.0.quorum(validators)
    }

    fn rule(&self, genesis: &OtherParams) -> Result<Arc<dyn ErasedRule>, String> {
        let mut given = genesis.params.clone();
        let turns_version = given.remove(TURNS_VERSION);
        let (params, others, mut stakes) =
            self.parse_and_check(&given, genesis.validators.len())?;
        if !E::DRAWS_LEADERS {
            stakes.set_schedule(turns_version.as_ref())?;
        }
        Ok(Arc::new(RuleOf::<E>(Config::new(params, others, stakes, genesis))))
    }

    fn shared_in_effect(&self, given: &EngineFields) -> Result<EngineFields, String> {
        let (params, others) = self.parse(&self.schema(), given)?;
        Ok(E::shared_in_effect(&Config::without_validators(params, others)))
    }

    fn without_effect(&self, given: &EngineFields, validators: usize) -> Option<String> {
        let schema = self.schema();
        let (params, others) = self.parse(&schema, given).ok()?;
        params
            .without_effect(validators)
            .or_else(|| schema.shared_without_effect(&others, validators))
    }
}
