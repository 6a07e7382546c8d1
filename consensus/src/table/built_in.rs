//! The entries of work, stake and pBFT.
//!
//! Each has a type of [`Parameters`], as plugin engines have. In a genesis they are fields of
//! the engine's struct, beside those that follow from the network.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::marker::PhantomData;

use serde::Serialize;
use spin::Once;
use synod_ledger::{BlockTree, Engine, EngineFields, Genesis};
use synod_machine::registry::tag_of;
use synod_machine::{Key, Rng};

use super::{Definition, EngineType, OTHER_ENGINE, block_route};
use crate::about::Makers;
use crate::chain::Params;
use crate::contract::{BuiltIn, ErasedEngine, RuleOf};
use crate::parameters::{Parameters, STAKES, SwarmSetting, UNWEIGHED, fields_of, parse_own};
use crate::pbft::PbftParameters;
use crate::pbft_engine::PbftEngine;
use crate::pos::{PosEngine, PosParameters};
use crate::pow::PowEngine;
use crate::record::Record;
use crate::rule::Rule;
use crate::validators::{Stakes, TURNS_VERSION};

impl EngineType {
    /// The engines that every program has.
    pub fn built_in() -> &'static [Self] {
        static ENGINES: Once<[EngineType; 3]> = Once::new();
        ENGINES.call_once(|| {
            [entry_of::<PowEngine>(), entry_of::<PosEngine>(), entry_of::<PbftEngine>()]
        })
    }
}

/// The parameters that a genesis gives its engine.
pub fn params_of(genesis: &Genesis) -> EngineFields {
    let mut params = match &genesis.engine {
        Engine::Other(other) => other.params.clone(),
        Engine::Pbft(params) => fields_in::<PbftParameters>(params),
        Engine::Pos(params) => fields_in::<PosParameters>(params),
        Engine::Pow(params) => fields_in::<()>(params),
    };
    params.remove(TURNS_VERSION);
    params
}

/// Those fields of a struct that are parameters. The others follow from the network.
fn fields_in<P: Parameters>(params: &impl Serialize) -> EngineFields {
    let table = serde_json::to_value(params).expect("a genesis can be written as JSON");
    let names = fields_of(&P::default()).into_keys();
    names.filter_map(|name| table.get(&name).map(|value| (name, value.clone()))).collect()
}

fn entry_of<E: BuiltIn>() -> EngineType {
    EngineType {
        about: E::ABOUT,
        tag: tag_of(E::ABOUT.name),
        is_plugin: false,
        makers: E::MAKERS,
        profile: E::PROFILE,
        block_route: block_route::<E>(),
        // Their records are the replica's own.
        records_max: |_| 0,
        adversaries: E::ADVERSARIES.to_vec(),
        lie_kinds: Vec::new(),
        definition: Box::new(Defined::<E>(PhantomData)),
        messages_version: E::MESSAGES_VERSION,
        weighs_stakes: E::WEIGHS_STAKES,
        draws_leaders: E::DRAWS_LEADERS,
        chooses_head: E::CHOOSES_HEAD,
        oracle: E::oracle,
    }
}

struct Defined<E>(PhantomData<E>);

impl<E: BuiltIn> Definition for Defined<E> {
    fn check(&self, given: &EngineFields, validators: usize) -> Result<Stakes, String> {
        self.complete(given).map(|_| Stakes::equal(validators))
    }

    fn complete(&self, given: &EngineFields) -> Result<EngineFields, String> {
        let mut own = given.clone();
        let stakes = match E::MAKERS {
            // They become coins in a genesis, and are checked when it is made.
            Makers::Stakers => own.remove_entry(STAKES),
            Makers::Validators if own.contains_key(STAKES) => return Err(UNWEIGHED.into()),
            Makers::Miners | Makers::Validators => None,
        };
        let mut fields = fields_of(&parse_own::<E::Params>(&own)?);
        fields.extend(stakes);
        Ok(fields)
    }

    fn faulty_max(&self, validators: usize) -> usize {
        E::faulty_max(validators)
    }

    fn for_swarm(&self, setting: &SwarmSetting, rng: &mut Rng) -> EngineFields {
        fields_of(&E::Params::for_swarm(setting, rng))
    }

    fn has_message_kind(&self, kind: &str) -> bool {
        E::MESSAGE_KINDS.contains(&kind)
    }

    fn quorum(&self, validators: usize) -> Option<usize> {
        E::quorum(validators)
    }

    fn restore(
        &self,
        _: &EngineType,
        params: &Params,
        tree: &BlockTree,
        disk: Vec<(Key, Record)>,
    ) -> Box<dyn ErasedEngine> {
        let rule = params.chain.rule().downcast().expect("the chain has this engine");
        Box::new(E::restore(rule, params, tree, disk))
    }

    fn rule(&self, engine: &'static EngineType, genesis: &Genesis) -> Result<Rule, String> {
        let rule = E::rule(genesis).ok_or(OTHER_ENGINE)?;
        Ok(Rule {
            about: engine.about(),
            makers: engine.makers,
            chooses_head: engine.chooses_head,
            block_time: E::block_time(&rule),
            early_max: E::early_max(&rule),
            stakes: Stakes::equal(genesis.engine.validators().len()),
            seal_limits: None,
            erased: Arc::new(RuleOf::<E>(rule)),
        })
    }

    fn shared_in_effect(&self, _: &EngineFields) -> Result<EngineFields, String> {
        Ok(EngineFields::new())
    }

    fn without_effect(&self, _: &EngineFields, _: usize) -> Option<String> {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::find;

    fn one(name: &str, value: u32) -> EngineFields {
        [(name.into(), value.into())].into()
    }

    #[test]
    fn a_built_in_engine_has_no_parameter_of_added_ones() {
        let pbft = find("pbft").expect("it is built in");
        assert_eq!(
            pbft.complete_params(&one("batch-max", 7)).map(|it| it["batch_max"].clone()),
            Ok(7.into())
        );
        assert!(pbft.complete_params(&one("early_max_ms", 7)).is_err());
    }
}
