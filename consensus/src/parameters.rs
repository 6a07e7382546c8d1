//! The parameters of an engine, and how they are read and written without knowing their type.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::Debug;
use core::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_ledger::{EngineFields, FieldValue};
use synod_machine::Rng;

/// The parameters of an engine: a struct whose fields a genesis, a scenario or
/// `synod up --param` can set. A field that nobody sets has its default.
pub trait Parameters:
    Serialize + DeserializeOwned + Clone + Debug + Default + Send + Sync + 'static
{
    /// Checks the values for a chain with this many validators. The error says which value is
    /// wrong, and what would be right.
    fn check(&self, _validators: usize) -> Result<(), String> {
        Ok(())
    }

    /// The name of a parameter that [`check`](Self::check) refuses only because it has no effect.
    /// A switch drops such a parameter if it is inherited from an earlier era.
    fn without_effect(&self, _validators: usize) -> Option<String> {
        None
    }

    /// The parameters for a run of the swarm. The more they vary, the more the swarm finds.
    fn for_swarm(_: &SwarmSetting, _: &mut Rng) -> Self {
        Self::default()
    }
}

/// For an engine without parameters.
impl Parameters for () {}

/// The network of a run of the swarm.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct SwarmSetting {
    /// The number of validators.
    pub validators: usize,
    /// How many of them may misbehave or stay away for ever.
    pub faulty: usize,
    /// The chain's block time. Most messages take less than a tenth of it, and most faults last a
    /// few times as long.
    pub block_time: Duration,
}

impl SwarmSetting {
    /// The maximum delay of a link in the swarm. It does not depend on the block time.
    pub const DELAY_MAX: Duration = Duration::from_secs(3);

    /// A setting with these fields.
    pub const fn new(validators: usize, faulty: usize, block_time: Duration) -> Self {
        Self { validators, faulty, block_time }
    }
}

/// Parameters that a family of engines has besides each one's own.
#[derive(Clone, Copy, Debug)]
pub struct SharedParams {
    pub(crate) names: fn() -> Vec<String>,
    pub(crate) complete: fn(&EngineFields) -> Result<EngineFields, String>,
    pub(crate) check: fn(&EngineFields, usize) -> Result<(), String>,
    pub(crate) without_effect: fn(&EngineFields, usize) -> Option<String>,
    pub(crate) for_swarm: fn(&SwarmSetting, &mut Rng) -> EngineFields,
}

impl SharedParams {
    /// No such parameters.
    pub const NONE: Self = Self::of::<()>();

    /// The fields of `S`, which must all be `Option`s: a genesis has only those that are set. A
    /// field with the name of one of the engine's own parameters stays unset.
    ///
    /// [`Parameters::for_swarm`] of `S` gets the same random numbers as that of the engine's own
    /// parameters. It should draw these first, and then knows them.
    pub const fn of<S: Parameters>() -> Self {
        Self {
            names: names_of::<S>,
            complete: |given| Ok(fields_of(&parse_own::<S>(given)?)),
            check: |given, validators| parse_own::<S>(given)?.check(validators),
            without_effect: |given, validators| {
                parse_own::<S>(given).ok()?.without_effect(validators)
            },
            for_swarm: |setting, rng| fields_of(&S::for_swarm(setting, rng)),
        }
    }

    pub(crate) fn names_if(&self, is_kept: &dyn Fn(&str) -> bool) -> Vec<String> {
        let mut names = (self.names)();
        names.retain(|name| is_kept(name));
        names
    }
}

/// The name of the list of the validators' stakes.
pub(crate) const STAKES: &str = "stakes";

/// Why an engine refuses stakes.
pub(crate) const UNWEIGHED: &str =
    "it gives each validator one vote, whatever its stake; remove `stakes`";

pub(crate) fn is_same_name(one: &str, other: &str) -> bool {
    one.replace('-', "_") == other.replace('-', "_")
}

/// The fields of parameters. TOML has no null, so those without a value are left out.
pub(crate) fn fields_of<P: Parameters>(params: &P) -> EngineFields {
    without_nulls(all_fields_of(params))
}

fn without_nulls(mut fields: EngineFields) -> EngineFields {
    fields.retain(|_, value| !value.is_null());
    fields
}

fn all_fields_of<P: Parameters>(params: &P) -> EngineFields {
    fields_in(serde_json::to_value(params))
}

fn fields_in(params: serde_json::Result<FieldValue>) -> EngineFields {
    match params {
        Ok(FieldValue::Object(fields)) => fields.into_iter().collect::<BTreeMap<_, _>>(),
        Ok(FieldValue::Null) => EngineFields::new(),
        _ => panic!("the parameters of an engine must be a struct with named fields, or `()`"),
    }
}

/// The names of all fields, also of those without a default.
pub(crate) fn names_of<P: Parameters>() -> Vec<String> {
    all_fields_of(&P::default()).into_keys().collect()
}

/// The error for a parameter that is none of the `known` ones.
pub(crate) fn unknown(name: &str, known: &[String]) -> String {
    let known = if known.is_empty() { "none".to_string() } else { known.join(", ") };
    format!("unknown parameter `{name}`; it has {known}")
}

/// The defaults with the `given` values. Names may have `-` or `_`, because scenarios use one and a
/// genesis the other.
pub(crate) fn parse_own<P: Parameters>(given: &EngineFields) -> Result<P, String> {
    let mut params = P::default();
    set_each(all_fields_of(&params), given, &mut |table| {
        params = serde_json::from_value(table)?;
        Ok(())
    })?;
    Ok(params)
}

/// Puts each of the `given` values into the `fields`, and has these parsed after each.
fn set_each(
    mut fields: EngineFields,
    given: &EngineFields,
    parse: &mut dyn FnMut(FieldValue) -> serde_json::Result<()>,
) -> Result<(), String> {
    for (name, value) in given {
        let Some(known) = fields.keys().find(|known| is_same_name(known, name)).cloned() else {
            return Err(unknown(name, &Vec::from_iter(fields.into_keys())));
        };
        fields.insert(known, value.clone());
        // One at a time, because serde's errors do not name the field.
        let mut table = serde_json::Map::new();
        table.extend(fields.clone());
        parse(FieldValue::Object(table)).map_err(|error| format!("`{name}`: {error}"))?;
    }
    Ok(())
}
