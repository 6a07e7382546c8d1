//! The parameters of the built-in engines, by name.
//!
//! Each has a type of [`Parameters`], as plugin engines have. A genesis writes some of them as
//! fields of a struct that cannot grow, and all others as its
//! [further parameters](synod_ledger::VersionedGenesis::further_params).

use alloc::format;
use alloc::string::String;

use serde::Serialize;
use synod_collections::Collect;
use synod_ledger::{Engine, EngineFields, VersionedGenesis};

use super::{About, EngineError, EngineType, Makers, Parameters};
use crate::other::{STAKES, TURNS_VERSION, UNWEIGHED, fields_of, parse_own};
use crate::pbft::PbftParameters;
use crate::pos::PosParameters;

impl About {
    /// All parameters of the engine: the given ones, and the defaults of the others.
    pub fn complete_params(&self, given: &EngineFields) -> Result<EngineFields, EngineError> {
        fn complete<P: Parameters>(given: &EngineFields) -> Result<EngineFields, String> {
            parse_own::<P>(given).map(|params| fields_of(&params))
        }
        /// The `stakes` become coins in a genesis, and whoever makes that checks them.
        fn complete_pos(given: &EngineFields) -> Result<EngineFields, String> {
            let mut own = given.clone();
            let stakes = own.remove_entry(STAKES);
            let mut fields = complete::<PosParameters>(&own)?;
            fields.extend(stakes);
            Ok(fields)
        }
        if let Some(engine) = EngineType::find(self.name) {
            return engine.complete(given);
        }
        let complete = match self.makers() {
            Makers::Miners => complete::<()>,
            Makers::Stakers => complete_pos,
            Makers::Validators if given.contains_key(STAKES) => {
                return Err(EngineError::Params { engine: self.name, reason: UNWEIGHED.into() });
            }
            Makers::Validators => complete::<PbftParameters>,
        };
        complete(given).map_err(|reason| EngineError::Params { engine: self.name, reason })
    }
}

/// The parameters that a genesis gives its engine.
pub fn params_of(genesis: &VersionedGenesis) -> EngineFields {
    let mut params = match &genesis.engine {
        Engine::Other(other) => other.params.clone(),
        Engine::Pbft(params) => fields_in::<PbftParameters>(params),
        Engine::Pos(params) => fields_in::<PosParameters>(params),
        Engine::Pow(params) => fields_in::<()>(params),
    };
    params.remove(TURNS_VERSION);
    params.extend(genesis.further_params().clone());
    params
}

/// Reads an engine's parameters from its struct in a genesis and from the further ones.
pub(crate) fn read<P: Parameters>(
    closed: &impl Serialize,
    further: &EngineFields,
) -> Result<P, String> {
    let mut fields = fields_in::<P>(closed);
    if let Some(name) = further.keys().find(|name| fields.contains_key(&name.replace('-', "_"))) {
        return Err(format!("`{name}` belongs in the section `engine`, not in `params`"));
    }
    fields.extend(further.clone());
    parse_own(&fields)
}

/// Those fields of a struct that are parameters. The others follow from the network.
fn fields_in<P: Parameters>(closed: &impl Serialize) -> EngineFields {
    let table = serde_json::to_value(closed).expect("a genesis can be written as JSON");
    let names = fields_of(&P::default()).into_keys();
    names.filter_map(|name| table.get(&name).map(|value| (name, value.clone()))).collect_map()
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use serde::Deserialize;

    use super::*;
    use crate::Chain;
    use crate::engine::find;

    #[derive(Serialize)]
    struct Closed {
        old: u32,
        validators: u32,
    }

    #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
    struct Grown {
        old: u32,
        new: u32,
    }

    impl Parameters for Grown {}

    fn one(name: &str, value: u32) -> EngineFields {
        [(name.to_string(), value.into())].into()
    }

    #[test]
    fn parameters_come_from_the_closed_struct_and_from_the_further_ones() {
        let read = |further| read::<Grown>(&Closed { old: 1, validators: 4 }, &further);
        assert_eq!(read(EngineFields::new()), Ok(Grown { old: 1, new: 0 }));
        assert_eq!(read(one("new", 2)), Ok(Grown { old: 1, new: 2 }));
        let twice = "`old` belongs in the section `engine`, not in `params`";
        assert_eq!(read(one("old", 2)), Err(twice.to_string()));
        let unknown = "unknown parameter `validators`; it has new, old";
        assert_eq!(read(one("validators", 2)), Err(unknown.to_string()));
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

    #[test]
    fn further_parameters_are_part_of_a_genesis_and_unknown_ones_are_refused() {
        let plain = crate::testing::chain().genesis().clone();
        let further = plain.clone().with_further_params(one("speed", 2));
        assert_ne!(further.chain_id(), plain.chain_id());
        let json = serde_json::to_value(&further).expect("it can be written");
        assert_eq!(VersionedGenesis::deserialize(json).ok().as_ref(), Some(&further));
        let error = Chain::simulated(further).expect_err("no engine has this parameter");
        assert!(error.to_string().contains("unknown parameter `speed`"), "{error}");
    }
}
