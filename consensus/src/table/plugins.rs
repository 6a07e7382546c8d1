//! Adds plugin engines to the table.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::marker::PhantomData;
use core::time::Duration;

use synod_ledger::{BlockTree, EngineFields, Genesis, OtherParams, Payload, PublicKey};
use synod_machine::registry::{Registry, tag_of};
use synod_machine::{Key, Rng, wire};

use super::{Definition, EngineType, OTHER_ENGINE, block_route};
use crate::about::Makers;
use crate::chain::Params;
use crate::contract::{ErasedEngine, RuleOf};
use crate::message::decoder::{DECODERS, Decoder, FALLBACK_DECODERS};
use crate::message::plugin::SIGNAL_TAG;
use crate::parameters::{Parameters, SwarmSetting};
use crate::plugin::{Addable, Config, Given, Host, Only, Schema, Variant, adversary, early_max_ms};
use crate::record::Record;
use crate::rule::{ErasedRule, FUTURE_MIN, Rule, SealLimits};
use crate::validators::{Stakes, TURNS_VERSION};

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
    add::<E>(&ENGINES, &DECODERS, &Only::<E>(PhantomData))
}

/// Adds an engine that gives way to any other of its name or tag, even one that is added later. It
/// does not count among the program's 32 engines.
pub fn register_fallback<E: Addable>() {
    add::<E>(&FALLBACKS, &FALLBACK_DECODERS, &Only::<E>(PhantomData));
}

/// Adds a variant of an engine, whose name must be plain. `None` if an engine has that name or its
/// tag, or if the program has 32 engines.
pub fn register_variant<E: Addable>(
    variant: &'static dyn Variant<E::Params>,
) -> Option<&'static EngineType> {
    let tag = tag_of(variant.about().name);
    let is_built_in = synod_ledger::Engine::BUILT_IN.iter().any(|name| tag_of(name) == tag);
    let is_free = tag != SIGNAL_TAG && !is_built_in && ENGINES.tagged(tag).is_none();
    (is_free && !ENGINES.is_full()).then(|| add::<E>(&ENGINES, &DECODERS, variant))
}

fn add<E: Addable>(
    table: &'static Registry<EngineType>,
    decoders: &Registry<Decoder>,
    variant: &'static dyn Variant<E::Params>,
) -> &'static EngineType {
    let name = variant.about().name;
    let taken = &synod_ledger::Engine::BUILT_IN;
    decoders.add::<E>(name, taken, || decoder_of::<E>(variant));
    table.add::<E>(name, taken, || entry_of::<E>(variant))
}

/// The engines that the program has added, in that order.
pub fn added() -> impl Iterator<Item = &'static EngineType> {
    ENGINES.iter().chain(FALLBACKS.iter().filter(|engine| ENGINES.tagged(engine.tag).is_none()))
}

static ENGINES: Registry<EngineType> = Registry::new();
static FALLBACKS: Registry<EngineType> = Registry::new();

fn entry_of<E: Addable>(variant: &'static dyn Variant<E::Params>) -> EngineType {
    EngineType {
        about: variant.about(),
        tag: tag_of(variant.about().name),
        is_plugin: true,
        makers: Makers::Validators,
        profile: variant.profile(),
        block_route: block_route::<E>(),
        records_max: E::records_max,
        adversaries: adversary::names(variant.adversaries()),
        lie_kinds: variant.lie_kinds(),
        definition: Box::new(Defined::<E>(variant)),
        messages_version: E::MESSAGES_VERSION,
        weighs_stakes: variant.weighs_stakes(),
        draws_leaders: E::DRAWS_LEADERS,
        chooses_head: E::CHOOSES_HEAD,
        oracle: E::oracle,
    }
}

fn decoder_of<E: Addable>(variant: &'static dyn Variant<E::Params>) -> Decoder {
    Decoder {
        kinds: wire::variant_names::<E::Message>(),
        kind: Box::new(|encoding| variant.message_kind(encoding)),
        describe: |it| E::describe_message(&it.decode(it.tag()).ok()?),
        payload: |it| Some(Payload::of(&it.decode::<E::Message>(it.tag()).ok()?)),
        transactions: |it| Some(E::transactions_in(it.decode_once()?)),
    }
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

    fn has_message_kind(&self, kind: &str) -> bool {
        Decoder::of(tag_of(self.0.about().name)).is_some_and(|decoder| decoder.has_kind(kind))
    }

    fn quorum(&self, validators: usize) -> Option<usize> {
        self.0.quorum(validators)
    }

    fn restore(
        &self,
        engine: &EngineType,
        params: &Params,
        tree: &BlockTree,
        disk: Vec<(Key, Record)>,
    ) -> Box<dyn ErasedEngine> {
        let config = params.chain.rule().downcast().expect("the chain has this engine");
        Box::new(Host::<E>::restore(config, params, tree, &disk, engine.adversaries()))
    }

    fn rule(&self, engine: &'static EngineType, genesis: &Genesis) -> Result<Rule, String> {
        let genesis = plugin_params(genesis)?;
        let mut given = genesis.params.clone();
        let turns_version = given.remove(TURNS_VERSION);
        let (params, others, mut stakes) =
            self.parse_and_check(&given, genesis.validators.len())?;
        if !E::DRAWS_LEADERS {
            stakes.set_schedule(turns_version.as_ref())?;
        }
        let config = Config::new(params, others, stakes.clone(), genesis);
        let validators = config.validators.clone();
        rule_of(engine, genesis, validators, stakes, Arc::new(RuleOf::<E>(config)))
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

fn plugin_params(genesis: &Genesis) -> Result<&OtherParams, String> {
    match &genesis.engine {
        synod_ledger::Engine::Other(params) => Ok(params),
        _ => Err(OTHER_ENGINE.into()),
    }
}

fn rule_of(
    engine: &'static EngineType,
    genesis: &OtherParams,
    validators: Arc<[PublicKey]>,
    stakes: Stakes,
    erased: Arc<dyn ErasedRule>,
) -> Result<Rule, String> {
    let about = engine.about();
    let early_max = early_max_ms(&genesis.params)?.map_or(FUTURE_MIN, Duration::from_millis);
    Ok(Rule {
        about,
        makers: engine.makers,
        chooses_head: engine.chooses_head,
        block_time: Duration::from_millis(genesis.block_time_ms),
        early_max: (!about.is_final()).then_some(early_max),
        seal_limits: Some(SealLimits::new(about, validators, &stakes, early_max)),
        stakes,
        erased,
    })
}
