//! What a genesis gives a plugin engine.

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::time::Duration;

use synod_ledger::{EngineFields, OtherParams, PublicKey, SharedHeader};

use super::given::Given;
use crate::parameters::{Parameters, is_same_name, parse_own};
use crate::validators::{Stakes, ValidatorId, signers};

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
    pub(crate) fn new(params: P, given: Given, stakes: Stakes, genesis: &OtherParams) -> Self {
        Self {
            stakes,
            params,
            validators: genesis.validators.iter().map(|validator| validator.key).collect(),
            block_time: Duration::from_millis(genesis.block_time_ms),
            shared: Arc::new(given.shared),
        }
    }

    /// The parameters alone, for a chain whose validators are not known yet.
    pub(crate) fn without_validators(params: P, given: Given) -> Self {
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
        signers(&self.validators, header)
    }
}

/// The parameter that every plugin engine has besides its own: how far the time of a block may be
/// ahead of the receiver's clock. Genesis files of earlier releases lack it.
pub(crate) const EARLY_MAX: &str = "early_max_ms";

/// The value of [`EARLY_MAX`] among the `given` parameters, in milliseconds.
pub(crate) fn early_max_ms(given: &EngineFields) -> Result<Option<u64>, String> {
    let Some((name, value)) = given.iter().find(|(name, _)| is_same_name(name, EARLY_MAX)) else {
        return Ok(None);
    };
    let millis = value.as_u64().filter(|millis| *millis <= 86_400_000);
    millis.map(Some).ok_or_else(|| format!("`{name}` is {value}, but must be 0 to 86400000"))
}
