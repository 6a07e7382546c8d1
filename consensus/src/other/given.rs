//! Reads the parameters that a genesis or a user gives a plugin engine.
//!
//! A name belongs to the first that has it: the engine's own [`Parameters`], its [`SharedParams`],
//! or the two that every plugin engine has, [`EARLY_MAX`] and [`STAKES`].

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use serde::Deserialize;
use synod_ledger::{EngineFields, FieldValue};
use synod_machine::Rng;

use super::config::{
    EARLY_MAX, early_max_ms, fields_of, is_same_name, names_of, parse_own, unknown,
};
use super::{Addable, Parameters, Stakes, SwarmSetting, Variant};

/// Parameters that a family of engines has besides each one's own.
#[derive(Clone, Copy, Debug)]
pub struct SharedParams {
    names: fn() -> Vec<String>,
    complete: fn(&EngineFields) -> Result<EngineFields, String>,
    check: fn(&EngineFields, usize) -> Result<(), String>,
    for_swarm: fn(&SwarmSetting, &mut Rng) -> EngineFields,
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
            for_swarm: |setting, rng| fields_of(&S::for_swarm(setting, rng)),
        }
    }
}

/// The name of the list of the validators' stakes.
pub(crate) const STAKES: &str = "stakes";

/// The maximum number of signatures that fit into a seal, beside the round of each validator that
/// a DAG keeps there.
const SEAL_VOTES_MAX: usize = 95;

/// The parameters of the engine `E`, by whose they are.
pub(super) struct Given<E: Addable> {
    pub(super) own: E::Params,
    pub(super) shared: EngineFields,
    early_max_ms: Option<u64>,
    stakes: Option<Vec<u64>>,
}

impl<E: Addable> Given<E> {
    pub(super) fn parse(
        variant: &dyn Variant<E::Params>,
        given: &EngineFields,
    ) -> Result<Self, String> {
        let own_names = variant.param_names();
        let shared_names = Self::shared_names(variant);
        let mut own = EngineFields::new();
        let mut shared = EngineFields::new();
        for (name, value) in given {
            if has(&own_names, name) {
                own.insert(name.clone(), value.clone());
            } else if has(&shared_names, name) {
                shared.insert(name.clone(), value.clone());
            } else if !is_same_name(name, EARLY_MAX) && name != STAKES {
                return Err(unknown(name, &Self::names(variant)));
            }
        }
        // An engine that does not weigh stakes may mean something else by a field of that name.
        let is_list_ours = variant.weighs_stakes() || !has(&own_names, STAKES);
        let is_unset = |value: &FieldValue| variant.weighs_stakes() && value.is_null();
        let list = given.get(STAKES).filter(|value| is_list_ours && !is_unset(value));
        let stakes = list.map(|list| Self::list(variant, list)).transpose()?;
        Ok(Self {
            own: variant.parse_params(&own)?,
            shared: (E::SHARED_PARAMS.complete)(&shared)?,
            early_max_ms: early_max_ms(given)?,
            stakes: stakes.filter(|list| !list.is_empty()),
        })
    }

    fn shared_names(variant: &dyn Variant<E::Params>) -> Vec<String> {
        let mut names = (E::SHARED_PARAMS.names)();
        names.retain(|name| variant.has_shared_param(name));
        names
    }

    /// The names that a user is told of.
    fn names(variant: &dyn Variant<E::Params>) -> Vec<String> {
        let mut names = variant.param_names();
        let stakes = variant.weighs_stakes().then(|| STAKES.to_string());
        for name in Self::shared_names(variant).into_iter().chain(stakes) {
            if !has(&names, &name) {
                names.push(name);
            }
        }
        names
    }

    fn list(variant: &dyn Variant<E::Params>, value: &FieldValue) -> Result<Vec<u64>, String> {
        let list = Vec::<u64>::deserialize(value).map_err(|_| {
            format!("`stakes` is {value}, but must be a list of whole numbers, such as [4, 1, 1]")
        });
        let stakes = list.clone().and_then(|list| Stakes::new(&list));
        if !variant.weighs_stakes() && !stakes.as_ref().is_ok_and(Stakes::are_equal) {
            return Err(UNWEIGHED.into());
        }
        stakes.and(list)
    }

    /// Checks the parameters for a chain with this many validators, and returns their stakes.
    pub(super) fn check(
        &self,
        variant: &dyn Variant<E::Params>,
        validators: usize,
    ) -> Result<Stakes, String> {
        self.own.check(validators)?;
        (E::SHARED_PARAMS.check)(&self.shared, validators)?;
        let mut stakes = match &self.stakes {
            None => Stakes::equal(validators),
            Some(list) if list.len() == validators => Stakes::new(list)?,
            Some(list) => {
                return Err(format!(
                    "`stakes` has {} entries, but needs one for each of {validators} validators",
                    list.len()
                ));
            }
        };
        let total = stakes.total() as usize;
        let stated = if total == 0 { None } else { variant.quorum(total) };
        if let Some(quorum) = stated {
            if !(1..=total).contains(&quorum) {
                return Err(format!("its `quorum({total})` is {quorum}, but must be 1 to {total}"));
            }
            stakes.set_quorum(quorum as u64);
        }
        let votes = stakes.quorum_votes_max();
        if !E::ABOUT.is_final() || votes <= SEAL_VOTES_MAX {
            Ok(stakes)
        } else if !stakes.are_equal() {
            Err(format!(
                "with these `stakes`, a quorum can take {votes} signatures, but a block holds \
                 {SEAL_VOTES_MAX}; leave out the lightest validators"
            ))
        } else if stated.is_some() {
            Err(format!(
                "its quorum among {validators} validators takes {votes} signatures, but a block \
                 holds {SEAL_VOTES_MAX}; use fewer validators"
            ))
        } else {
            // The genesis limits the number of validators.
            Ok(stakes)
        }
    }

    /// All own parameters, and those others that are set. The stakes may still be the path of a
    /// file, which a scenario replaces by its list.
    pub(super) fn complete(
        variant: &dyn Variant<E::Params>,
        given: &EngineFields,
    ) -> Result<EngineFields, String> {
        let mut given = given.clone();
        let is_path =
            variant.weighs_stakes() && given.get(STAKES).is_some_and(FieldValue::is_string);
        let path = if is_path { given.remove_entry(STAKES) } else { None };
        let Self { own, shared, early_max_ms, stakes } = Self::parse(variant, &given)?;
        let mut fields = variant.fields_of(&own);
        fields.extend(shared);
        fields.extend(early_max_ms.map(|millis| (EARLY_MAX.into(), millis.into())));
        fields.extend(stakes.map(|list| (STAKES.into(), list.into())));
        fields.extend(path);
        Ok(fields)
    }

    /// See [`Parameters::for_swarm`].
    pub(super) fn for_swarm(
        variant: &dyn Variant<E::Params>,
        setting: &SwarmSetting,
        rng: &mut Rng,
    ) -> EngineFields {
        let mut fields = variant.fields_of(&variant.params_for_swarm(setting, &mut rng.clone()));
        let own_names = variant.param_names();
        let shared = (E::SHARED_PARAMS.for_swarm)(setting, rng);
        let is_shared = |name: &str| variant.has_shared_param(name) && !has(&own_names, name);
        fields.extend(shared.into_iter().filter(|(name, _)| is_shared(name)));
        fields
    }
}

/// Why an engine refuses stakes.
pub(crate) const UNWEIGHED: &str =
    "it gives each validator one vote, whatever its stake; remove `stakes`";

fn has(names: &[String], name: &str) -> bool {
    names.iter().any(|known| is_same_name(known, name))
}
