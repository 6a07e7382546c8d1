//! The parameters of the built-in engines, by name.
//!
//! Each has a type of [`Parameters`], as plugin engines have. In a genesis they are fields of
//! the engine's struct, beside those that follow from the network.

use alloc::string::String;

use serde::Serialize;
use synod_ledger::{Engine, EngineFields, Genesis};

use super::{About, EngineError, EngineType, Makers};
use crate::parameters::{Parameters, STAKES, UNWEIGHED, fields_of, parse_own};
use crate::pbft::PbftParameters;
use crate::pos::PosParameters;
use crate::validators::TURNS_VERSION;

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
