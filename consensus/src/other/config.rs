//! What a genesis gives an added engine, and how its parameters are read without knowing them.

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
    /// A setting with these fields.
    pub const fn new(validators: usize, faulty: usize, block_time: Duration) -> Self {
        Self { validators, faulty, block_time }
    }
}

/// What a genesis gives an added engine.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Config<P> {
    /// The engine's own parameters.
    pub params: P,
    /// The validators' keys. A [`ValidatorId`] is an index into them.
    pub validators: Arc<[PublicKey]>,
    /// The intended time between blocks, for an engine that makes them at a pace.
    pub block_time: Duration,
}

impl<P: Parameters> Config<P> {
    pub(super) fn new(genesis: &OtherParams) -> Result<Self, String> {
        let params: P = parse(&genesis.params)?;
        params.check(genesis.validators.len())?;
        let validators = genesis.validators.iter().map(|validator| validator.key).collect();
        Ok(Self { params, validators, block_time: Duration::from_millis(genesis.block_time_ms) })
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

/// The parameter that every added engine has besides its own: how far the time of a block may be
/// ahead of the receiver's clock. Genesis files of earlier releases lack it.
pub(super) const EARLY_MAX: &str = "early_max_ms";

/// The value of [`EARLY_MAX`] among the `given` parameters, in milliseconds.
pub(super) fn early_max_ms(given: &EngineFields) -> Result<Option<u64>, String> {
    let Some((name, value)) = given.iter().find(|(name, _)| is_early_max(name)) else {
        return Ok(None);
    };
    let millis = value.as_u64().filter(|millis| *millis <= 86_400_000);
    millis.map(Some).ok_or_else(|| format!("`{name}` is {value}, but must be 0 to 86400000"))
}

fn is_early_max(name: &str) -> bool {
    name.replace('-', "_") == EARLY_MAX
}

/// The fields of parameters. TOML has no null, so those without a value are left out.
pub(crate) fn fields_of<P: Parameters>(params: &P) -> EngineFields {
    let mut fields = all_fields_of(params);
    fields.retain(|_, value| !value.is_null());
    fields
}

fn all_fields_of<P: Parameters>(params: &P) -> EngineFields {
    match serde_json::to_value(params) {
        Ok(FieldValue::Object(fields)) => fields.into_iter().collect(),
        Ok(FieldValue::Null) => EngineFields::new(),
        _ => panic!("the parameters of an engine must be a struct with named fields, or `()`"),
    }
}

/// Like [`parse_own`], but checks and skips [`EARLY_MAX`], unless the engine has it itself.
pub(super) fn parse<P: Parameters>(given: &EngineFields) -> Result<P, String> {
    let mut own = given.clone();
    if !all_fields_of(&P::default()).keys().any(|name| is_early_max(name)) {
        early_max_ms(given)?;
        own.retain(|name, _| !is_early_max(name));
    }
    parse_own(&own)
}

/// The defaults with the `given` values. Names may have `-` or `_`, because scenarios use one and a
/// genesis the other.
pub(crate) fn parse_own<P: Parameters>(given: &EngineFields) -> Result<P, String> {
    let mut params = P::default();
    let mut fields = all_fields_of(&P::default());
    for (name, value) in given {
        let is_meant = |known: &&String| known.replace('-', "_") == name.replace('-', "_");
        let Some(known) = fields.keys().find(is_meant).cloned() else {
            let names: Vec<&str> = fields.keys().map(String::as_str).collect();
            let expected = if names.is_empty() {
                "it has none".to_string()
            } else {
                format!("it has {}", names.join(", "))
            };
            return Err(format!("unknown parameter `{name}`; {expected}"));
        };
        fields.insert(known, value.clone());
        // One at a time, because serde's errors do not name the field.
        let table = FieldValue::Object(fields.clone().into_iter().collect());
        params = serde_json::from_value(table).map_err(|error| format!("`{name}`: {error}"))?;
    }
    Ok(params)
}
