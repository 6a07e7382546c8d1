//! [`Variant`]: several engines of one type, which a program learns of while it runs.

use alloc::string::String;
use alloc::vec::Vec;
use core::marker::PhantomData;

use synod_ledger::EngineFields;
use synod_machine::Rng;

use super::Addable;
use crate::about::{About, Profile};
use crate::parameters::{Parameters, SwarmSetting, fields_of, names_of, parse_own};

/// One of several engines that share a type with the parameters `P`, and so its compiled code. It
/// takes the place of that type's constants and of its functions without `self`. An engine learns
/// from its parameters which variant it is.
pub trait Variant<P>: Sync {
    /// Its description. The type's must have the same `proof` and `faults`.
    fn about(&self) -> About;
    /// See [`Engine::PROFILE`](crate::engine::Engine::PROFILE).
    fn profile(&self) -> Profile;
    /// See [`Engine::WEIGHS_STAKES`](crate::engine::Engine::WEIGHS_STAKES).
    fn weighs_stakes(&self) -> bool;
    /// See [`Engine::quorum`](crate::engine::Engine::quorum).
    fn quorum(&self, validators: usize) -> Option<usize>;
    /// See [`Engine::faulty_max`](crate::engine::Engine::faulty_max).
    fn faulty_max(&self, validators: usize) -> usize;
    /// Its names for the first of the type's [adversaries](crate::engine::Engine::adversaries).
    fn adversaries(&self) -> Vec<&'static str>;
    /// The kinds of messages in which its validators can tell a [`Lie`](crate::engine::Lie).
    fn lie_kinds(&self) -> Vec<&'static str> {
        Vec::new()
    }
    /// See [`Engine::message_kind`](crate::engine::Engine::message_kind).
    fn message_kind(&self, encoding: &[u8]) -> Option<&'static str>;
    /// Whether it has this one of the type's [shared parameters](crate::engine::SharedParams).
    fn has_shared_param(&self, name: &str) -> bool;
    /// The names of its own parameters.
    fn param_names(&self) -> Vec<String>;
    /// Its default parameters with the `given` values, which all have one of those names.
    fn parse_params(&self, given: &EngineFields) -> Result<P, String>;
    /// The names and values of parameters.
    fn fields_of(&self, params: &P) -> EngineFields;
    /// See [`Parameters::for_swarm`].
    fn params_for_swarm(&self, setting: &SwarmSetting, rng: &mut Rng) -> P;
}

/// The variant of an engine that has its type to itself.
pub(crate) struct Only<E>(pub(crate) PhantomData<fn() -> E>);

impl<E: Addable> Variant<E::Params> for Only<E> {
    fn about(&self) -> About {
        E::ABOUT
    }

    fn profile(&self) -> Profile {
        E::PROFILE
    }

    fn weighs_stakes(&self) -> bool {
        E::WEIGHS_STAKES
    }

    fn quorum(&self, validators: usize) -> Option<usize> {
        E::quorum(validators)
    }

    fn faulty_max(&self, validators: usize) -> usize {
        E::faulty_max(validators)
    }

    fn adversaries(&self) -> Vec<&'static str> {
        E::adversaries().into_iter().map(|(name, _)| name).collect()
    }

    fn message_kind(&self, encoding: &[u8]) -> Option<&'static str> {
        E::message_kind(encoding)
    }

    fn has_shared_param(&self, _: &str) -> bool {
        true
    }

    fn param_names(&self) -> Vec<String> {
        names_of::<E::Params>()
    }

    fn parse_params(&self, given: &EngineFields) -> Result<E::Params, String> {
        parse_own(given)
    }

    fn fields_of(&self, params: &E::Params) -> EngineFields {
        fields_of(params)
    }

    fn params_for_swarm(&self, setting: &SwarmSetting, rng: &mut Rng) -> E::Params {
        <E::Params as Parameters>::for_swarm(setting, rng)
    }
}
