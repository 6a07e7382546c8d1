//! Reads the parameters that a genesis or a user gives a plugin engine.
//!
//! A name belongs to the first that has it: the engine's own
//! [`Parameters`](crate::engine::Parameters), its [`SharedParams`], or the two that every plugin
//! engine has, [`EARLY_MAX`] and [`STAKES`].

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use serde::Deserialize;
use synod_ledger::{EngineFields, FieldValue};
use synod_machine::Rng;

use super::config::{EARLY_MAX, early_max_ms};
use super::{Addable, Variant};
use crate::parameters::{STAKES, SharedParams, SwarmSetting, UNWEIGHED, is_same_name, unknown};
use crate::validators::Stakes;

/// Which parameters an engine has. It does not know their types, and so is compiled once.
pub(crate) struct Schema {
    own_names: Vec<String>,
    shared_names: Vec<String>,
    shared: SharedParams,
    weighs_stakes: bool,
}

/// The parameters besides an engine's own.
pub(crate) struct Given {
    pub(crate) shared: EngineFields,
    early_max_ms: Option<u64>,
    stakes: Option<Vec<u64>>,
}

impl Schema {
    pub(crate) fn of<E: Addable>(variant: &dyn Variant<E::Params>) -> Self {
        Self {
            own_names: variant.param_names(),
            shared_names: E::SHARED_PARAMS.names_if(&|name| variant.has_shared_param(name)),
            shared: E::SHARED_PARAMS,
            weighs_stakes: variant.weighs_stakes(),
        }
    }

    /// See [`Parameters::without_effect`](crate::engine::Parameters::without_effect).
    pub(crate) fn shared_without_effect(&self, given: &Given, validators: usize) -> Option<String> {
        (self.shared.without_effect)(&given.shared, validators)
    }

    /// Hands the engine's own parameters to `parse_own`, and returns the others.
    pub(crate) fn parse(
        &self,
        given: &EngineFields,
        parse_own: &mut dyn FnMut(&EngineFields) -> Result<(), String>,
    ) -> Result<Given, String> {
        let mut own = EngineFields::new();
        let mut shared = EngineFields::new();
        for (name, value) in given {
            if has(&self.own_names, name) {
                own.insert(name.clone(), value.clone());
            } else if has(&self.shared_names, name) {
                shared.insert(name.clone(), value.clone());
            } else if !is_same_name(name, EARLY_MAX) && name != STAKES {
                return Err(unknown(name, &self.names()));
            }
        }
        // An engine that does not weigh stakes may mean something else by a field of that name.
        let is_list_ours = self.weighs_stakes || !has(&self.own_names, STAKES);
        let is_unset = |value: &FieldValue| self.weighs_stakes && value.is_null();
        let list = given.get(STAKES).filter(|value| is_list_ours && !is_unset(value));
        let stakes = list.map(|list| self.list(list)).transpose()?;
        parse_own(&own)?;
        Ok(Given {
            shared: (self.shared.complete)(&shared)?,
            early_max_ms: early_max_ms(given)?,
            stakes: stakes.filter(|list| !list.is_empty()),
        })
    }

    /// The names that a user is told of.
    fn names(&self) -> Vec<String> {
        let mut names = self.own_names.clone();
        let stakes = self.weighs_stakes.then(|| STAKES.to_string());
        for name in self.shared_names.iter().cloned().chain(stakes) {
            if !has(&names, &name) {
                names.push(name);
            }
        }
        names
    }

    fn list(&self, value: &FieldValue) -> Result<Vec<u64>, String> {
        let list = Vec::<u64>::deserialize(value).map_err(|_| {
            format!("`stakes` is {value}, but must be a list of whole numbers, such as [4, 1, 1]")
        });
        let stakes = list.clone().and_then(|list| Stakes::new(&list));
        if !self.weighs_stakes && !stakes.as_ref().is_ok_and(Stakes::are_equal) {
            return Err(UNWEIGHED.into());
        }
        stakes.and(list)
    }

    /// Checks the parameters for a chain with this many validators, and returns their stakes.
    pub(crate) fn check(
        &self,
        given: &Given,
        validators: usize,
        stated_quorum: &dyn Fn(usize) -> Option<usize>,
    ) -> Result<Stakes, String> {
        (self.shared.check)(&given.shared, validators)?;
        let mut stakes = match &given.stakes {
            None => Stakes::equal(validators),
            Some(list) if list.len() == validators => Stakes::new(list)?,
            Some(list) => {
                return Err(format!(
                    "`stakes` has {} entries, but needs one for each of {validators} validators; \
                     change their number, or cut a table with `#largest=N` behind its path",
                    list.len()
                ));
            }
        };
        let total = stakes.total() as usize;
        let stated = if total == 0 { None } else { stated_quorum(total) };
        if let Some(quorum) = stated {
            if !(1..=total).contains(&quorum) {
                return Err(format!("its `quorum({total})` is {quorum}, but must be 1 to {total}"));
            }
            stakes.set_quorum(quorum as u64);
        }
        Ok(stakes)
    }

    /// All own parameters, and those others that are set. The stakes may still be the path of a
    /// file, which a scenario replaces by its list.
    pub(crate) fn complete(
        &self,
        given: &EngineFields,
        complete_own: &dyn Fn(&EngineFields) -> Result<EngineFields, String>,
    ) -> Result<EngineFields, String> {
        let mut given = given.clone();
        let is_path = self.weighs_stakes && given.get(STAKES).is_some_and(FieldValue::is_string);
        let path = if is_path { given.remove_entry(STAKES) } else { None };
        let mut fields = EngineFields::new();
        let Given { shared, early_max_ms, stakes } = self.parse(&given, &mut |own| {
            fields = complete_own(own)?;
            Ok(())
        })?;
        fields.extend(shared);
        fields.extend(early_max_ms.map(|millis| (EARLY_MAX.into(), millis.into())));
        fields.extend(stakes.map(|list| (STAKES.into(), list.into())));
        fields.extend(path);
        Ok(fields)
    }

    /// Draws the shared parameters for a run of the swarm, and adds them to the engine's `own`.
    pub(crate) fn for_swarm(
        &self,
        mut own: EngineFields,
        setting: &SwarmSetting,
        rng: &mut Rng,
    ) -> EngineFields {
        let shared = (self.shared.for_swarm)(setting, rng);
        let is_shared = |name: &str| has(&self.shared_names, name) && !has(&self.own_names, name);
        own.extend(shared.into_iter().filter(|(name, _)| is_shared(name)));
        own
    }
}

fn has(names: &[String], name: &str) -> bool {
    names.iter().any(|known| is_same_name(known, name))
}
