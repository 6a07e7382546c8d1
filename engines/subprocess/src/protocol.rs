//! A loaded protocol as an engine: its description and its parameters.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use synod_consensus::engine::{EngineFields, Variant};
use synod_ordering::{About, Family, Parameters, Profile, Rng, SwarmSetting, TimeoutParams, about};

use crate::Protocol;
use crate::lines::{Description, Shape};

/// The parameter that every protocol has.
const TIMEOUT: &str = "timeout_ms";

/// The parameters of a chain. Only a [`Variant`] makes ones with a protocol.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Params {
    pub(crate) timeout: TimeoutParams,
    /// All values by name, with the timeout.
    pub(crate) values: EngineFields,
    #[serde(skip)]
    protocol: Option<&'static Protocol>,
}

impl Params {
    pub(crate) const fn protocol(&self) -> &'static Protocol {
        self.protocol.expect("the parameters of a chain come from its protocol")
    }
}

impl Parameters for Params {
    fn check(&self, validators: usize) -> Result<(), String> {
        self.timeout.check(validators)
    }

    fn for_swarm(setting: &SwarmSetting, rng: &mut Rng) -> Self {
        Self { timeout: TimeoutParams::for_swarm(setting, rng), ..Self::default() }
    }
}

impl Protocol {
    pub(crate) fn as_variant(&'static self) -> &'static dyn Variant<Params> {
        Box::leak(Box::new(Loaded(self)))
    }
}

struct Loaded(&'static Protocol);

impl Variant<Params> for Loaded {
    fn about(&self) -> About {
        let Description { summary, message_delays, .. } = &self.0.description;
        About {
            summary,
            votes: &self.0.votes,
            message_delays: *message_delays,
            ..about(self.0.name())
        }
    }

    fn profile(&self) -> Profile {
        let family = match self.0.description.shape {
            Shape::Chain => Family::Chained,
            Shape::Dag => Family::Dag,
        };
        Profile::new(family, &self.0.description.messages_formula)
    }

    fn weighs_stakes(&self) -> bool {
        self.0.description.weighs_stakes
    }

    fn quorum(&self, validators: usize) -> Option<usize> {
        let [part, whole] = self.0.description.quorum_above?.map(u128::from);
        Some((validators as u128 * part / whole) as usize + 1)
    }

    fn faulty_max(&self, validators: usize) -> usize {
        validators.saturating_sub(1) / self.0.description.resilience.unwrap_or(3) as usize
    }

    fn adversaries(&self) -> Vec<&'static str> {
        self.0.description.adversaries.iter().map(String::as_str).collect()
    }

    fn lie_kinds(&self) -> Vec<&'static str> {
        self.0.description.kinds.iter().map(String::as_str).collect()
    }

    /// A message of the protocol is the first variant of the engine's, and begins with its kind.
    fn message_kind(&self, encoding: &[u8]) -> Option<&'static str> {
        let [0, kind, ..] = encoding else { return None };
        self.0.description.kinds.get(usize::from(*kind)).map(String::as_str)
    }

    fn has_shared_param(&self, name: &str) -> bool {
        let Description { shape, is_paced, .. } = self.0.description;
        let needs_pace = ["header_batches", "header_delay_ms", "wait_for_disconnected"];
        shape == Shape::Chain || is_paced || !needs_pace.contains(&name)
    }

    fn param_names(&self) -> Vec<String> {
        self.0.description.all_defaults().into_keys().collect()
    }

    fn parse_params(&self, given: &EngineFields) -> Result<Params, String> {
        Ok(Params { protocol: Some(self.0), ..self.0.description.params(given)? })
    }

    fn fields_of(&self, params: &Params) -> EngineFields {
        params.values.clone()
    }

    fn params_for_swarm(&self, setting: &SwarmSetting, rng: &mut Rng) -> Params {
        let timeout_ms = Params::for_swarm(setting, rng).timeout.timeout_ms;
        let mut given = BTreeMap::from([(TIMEOUT.to_owned(), timeout_ms.into())]);
        for (name, values) in &self.0.description.swarm_values {
            given.extend(rng.pick(values).map(|value| (name.clone(), value.clone())));
        }
        self.parse_params(&given).expect("the values were checked when the protocol was loaded")
    }
}

impl Description {
    pub(crate) fn check_params(&self) -> Result<(), String> {
        for (name, value) in &self.defaults {
            if ["early_max_ms", "stakes", "turns_version"].contains(&name.as_str()) {
                return Err(format!(
                    "every engine has the parameter `{name}`; choose another name"
                ));
            }
            if type_of(value).is_none() {
                return Err(format!(
                    "the default of `{name}` must be a number, a text or a boolean"
                ));
            }
        }
        self.params(&EngineFields::new())?.check(0)?;
        for (name, values) in &self.swarm_values {
            if name == TIMEOUT || !self.defaults.contains_key(name) {
                return Err(format!("`swarm_values` has `{name}`, which is not its own parameter"));
            }
            for value in values {
                self.params(&BTreeMap::from([(name.clone(), value.clone())]))?;
            }
        }
        Ok(())
    }

    fn all_defaults(&self) -> EngineFields {
        let mut defaults = self.defaults.clone();
        defaults.entry(TIMEOUT.into()).or_insert(TimeoutParams::default().timeout_ms.into());
        defaults
    }

    /// The defaults with the `given` values, each of which must have the type of its default.
    fn params(&self, given: &EngineFields) -> Result<Params, String> {
        let mut values = self.all_defaults();
        for (name, value) in given {
            let known = values.get_mut(&name.replace('-', "_"));
            let known = known.ok_or_else(|| format!("unknown parameter `{name}`"))?;
            let expected = type_of(known).unwrap_or_default();
            let fits = type_of(value) == Some(expected) || known.is_f64() && value.is_number();
            if !fits {
                return Err(format!("`{name}` is {value}, but must be {expected}"));
            }
            *known = value.clone();
        }
        let mut timeout = TimeoutParams::default();
        let millis = &values[TIMEOUT];
        timeout.timeout_ms = millis
            .as_u64()
            .ok_or_else(|| format!("`{TIMEOUT}` is {millis}, but must be a positive integer"))?;
        Ok(Params { timeout, values, protocol: None })
    }
}

fn type_of(value: &Json) -> Option<&'static str> {
    match value {
        Json::Bool(_) => Some("true or false"),
        Json::Number(number) if number.is_f64() => Some("a number"),
        Json::Number(_) => Some("an integer"),
        Json::String(_) => Some("a text"),
        Json::Array(_) | Json::Null | Json::Object(_) => None,
    }
}
