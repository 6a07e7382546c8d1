//! What a genesis gives a plugin engine, and how its parameters are read without knowing them.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_ledger::{EngineFields, FieldValue, OtherParams, PublicKey, SharedHeader};
use synod_machine::Rng;

use super::Stakes;
use super::given::Given;
use crate::pbft::ValidatorId;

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

/// What a genesis gives a plugin engine.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Config<P> {
    /// The engine's own parameters.
    pub params: P,
    /// The validators' keys. A [`ValidatorId`] is an index into them.
    pub validators: Arc<[PublicKey]>,
    /// The intended time between blocks, for an engine that makes them at a pace.
    pub block_time: Duration,
    /// The validators' stakes. They are equal unless the engine
    /// [weighs them](crate::engine::Engine::WEIGHS_STAKES).
    pub stakes: Stakes,
    shared: Arc<EngineFields>,
}

impl<P: Parameters> Config<P> {
    pub(super) fn new(params: P, given: Given, stakes: Stakes, genesis: &OtherParams) -> Self {
        Self {
            stakes,
            params,
            validators: genesis.validators.iter().map(|validator| validator.key).collect(),
            block_time: Duration::from_millis(genesis.block_time_ms),
            shared: Arc::new(given.shared),
        }
    }

    /// The parameters alone, for a chain whose validators are not known yet.
    pub(super) fn without_validators(params: P, given: Given) -> Self {
        Self {
            params,
            validators: Arc::default(),
            block_time: Duration::ZERO,
            stakes: Stakes::equal(0),
            shared: Arc::new(given.shared),
        }
    }

    /// The engine's [shared parameters](crate::engine::Engine::SHARED_PARAMS). Each call parses
    /// them, so keep the result.
    ///
    /// # Panics
    ///
    /// If `S` is not their type.
    pub fn shared<S: Parameters>(&self) -> S {
        parse_own(&self.shared).expect("the type is that of the engine's `SHARED_PARAMS`")
    }

    /// The ids of all validators.
    pub fn validator_ids(&self) -> impl Iterator<Item = ValidatorId> + use<P> {
        (0..self.validators.len() as u8).map(ValidatorId)
    }

    /// The validators whose signatures a header has
    /// ([`Context::signed`](crate::engine::Context::signed)). `None` unless all of these are valid.
    pub fn signers(&self, header: &SharedHeader) -> Option<Vec<ValidatorId>> {
        let certificate = header.seal.certificate()?;
        let is_valid =
            certificate.verify(&self.validators, 0, header.chain, header.height, header.id());
        is_valid.then(|| certificate.votes().iter().map(|(index, _)| ValidatorId(*index)).collect())
    }
}

/// The parameter that every plugin engine has besides its own: how far the time of a block may be
/// ahead of the receiver's clock. Genesis files of earlier releases lack it.
pub(super) const EARLY_MAX: &str = "early_max_ms";

/// The value of [`EARLY_MAX`] among the `given` parameters, in milliseconds.
pub(super) fn early_max_ms(given: &EngineFields) -> Result<Option<u64>, String> {
    let Some((name, value)) = given.iter().find(|(name, _)| is_same_name(name, EARLY_MAX)) else {
        return Ok(None);
    };
    let millis = value.as_u64().filter(|millis| *millis <= 86_400_000);
    millis.map(Some).ok_or_else(|| format!("`{name}` is {value}, but must be 0 to 86400000"))
}

pub(super) fn is_same_name(one: &str, other: &str) -> bool {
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
pub(super) fn names_of<P: Parameters>() -> Vec<String> {
    all_fields_of(&P::default()).into_keys().collect()
}

/// The error for a parameter that is none of the `known` ones.
pub(super) fn unknown(name: &str, known: &[String]) -> String {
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
