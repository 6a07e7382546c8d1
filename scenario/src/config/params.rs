//! `chain.params`: parameters of any engine by name. Some can also be written beside the engine's
//! `kind`, and are moved there before a genesis is made.

use serde_json::Value;
use synod_ledger::EngineFields;

use super::{ChainConfig, EngineConfig, ScenarioError};

impl ChainConfig {
    /// The same chain, whose [`params`](Self::params) have moved to the fields of
    /// [`engine`](Self::engine), except the stakes. A parameter that both set differently is an
    /// error.
    pub fn with_params_in_place(&self) -> Result<Self, ScenarioError> {
        let mut chain = Self { params: EngineFields::new(), ..self.clone() };
        if self.params.is_empty() {
            return Ok(chain);
        }
        let complete = |given| {
            let wrong = |error| ScenarioError::field("params", "parameters of the engine", error);
            self.engine.about().complete_params(given).map_err(wrong)
        };
        complete(&self.params)?;
        let none = EngineFields::new();
        let defaults = complete(&none)?;
        for (written, value) in &self.params {
            let name = written.replace('-', "_");
            let field = || format!("params.{written}");
            if name != *written && self.params.get(&name).is_some_and(|other| other != value) {
                return Err(ScenarioError::field(field(), format!("the value of `{name}`"), value));
            }
            let Some(changed) = chain.engine.with_param(&name, value)? else {
                chain.params.insert(name, value.clone());
                continue;
            };
            if changed != chain.engine && !chain.engine.has_default(&name, &defaults) {
                let expected = "the value that `chain.engine` has for it, or only one of the two";
                return Err(ScenarioError::field(field(), expected, value));
            }
            chain.engine = changed;
        }
        Ok(chain)
    }

    /// Sets parameters of the engine, whatever values they have had.
    pub(crate) fn replace_params(&mut self, given: &EngineFields) -> Result<(), ScenarioError> {
        let wrong = |error| ScenarioError::field("params", "parameters of the engine", error);
        self.engine.about().complete_params(given).map_err(wrong)?;
        for (written, value) in given {
            let name = written.replace('-', "_");
            match self.engine.with_param(&name, value)? {
                Some(changed) => self.engine = changed,
                None => _ = self.params.insert(name, value.clone()),
            }
        }
        Ok(())
    }
}

impl EngineConfig {
    /// The section with another value of a parameter, unless it has no field for that.
    fn with_param(&self, name: &str, value: &Value) -> Result<Option<Self>, ScenarioError> {
        let field = format!("params.{name}");
        if let Self::Other(other) = self {
            let mut other = other.clone();
            other.params.retain(|known, _| known.replace('-', "_") != name);
            other.params.insert(name.to_owned(), value.clone());
            other.params = other.engine.complete(&other.params).map_err(|error| {
                ScenarioError::field(field, "a value that the engine accepts", error)
            })?;
            return Ok(Some(Self::Other(other)));
        }
        // The section has durations with their units.
        let (key, written) = match name.strip_suffix("_ms") {
            Some(key) => (key, format!("{value} ms").into()),
            None => (name, value.clone()),
        };
        let mut table = serde_json::to_value(self).expect("a built-in engine is a table");
        let Some(place) = table.get_mut(key.replace('_', "-")) else { return Ok(None) };
        *place = written;
        // The engine has accepted the type, so only a duration can fail.
        let too_long = |_| ScenarioError::field(field, "at most 100 years", value);
        serde_json::from_value(table).map(Some).map_err(too_long)
    }

    fn has_default(&self, name: &str, defaults: &EngineFields) -> bool {
        let is_meant = |known: &String| known.replace('-', "_") == name;
        match defaults.iter().find(|(known, _)| is_meant(known)) {
            Some((_, default)) => {
                self.with_param(name, default).ok().flatten().as_ref() == Some(self)
            }
            // An optional parameter is not among the defaults.
            None => self.added_params().is_none_or(|params| !params.keys().any(is_meant)),
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_consensus::engine::params_of;

    use crate::Scenario;

    fn params(chain: &str) -> Result<String, String> {
        let text = format!(
            "name = 'p'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '1 ms'\n\
             stop.time = '1 s'\n[chain]\n{chain}"
        );
        let chain = Scenario::parse(&text).and_then(|scenario| scenario.chain());
        let params = params_of(chain.map_err(|error| error.to_string())?.genesis());
        Ok(format!("{} {}", params["batch_delay_ms"], params["batch_max"]))
    }

    #[test]
    fn a_parameter_is_set_by_name_or_beside_the_kind_but_not_differently_in_both() {
        let pbft = "engine = { kind = 'pbft', validators = 4, batch-max = 7 }";
        let table = [
            ("", Ok("2 7")),
            ("params.batch_delay_ms = 30", Ok("30 7")),
            ("params = { batch-delay-ms = 30, batch_max = 7 }", Ok("30 7")),
            ("params.batch_max = 8", Err("the value that `chain.engine` has for it")),
            ("params = { batch-delay-ms = 1, batch_delay_ms = 3 }", Err("the value of `batch_de")),
            ("params.view_timeout_ms = 9000000000000000000", Err("at most 100 years, got 9")),
            ("params.batch = 8", Err("unknown parameter `batch`; it has batch_delay_ms")),
            ("params.batch_delay_ms = -1", Err("`batch_delay_ms`: invalid value")),
        ];
        for (line, expected) in table {
            match (params(&format!("{pbft}\n{line}")), expected) {
                (Err(error), Err(part)) => assert!(error.contains(part), "{error}"),
                (got, _) => assert_eq!(got.as_deref().ok(), expected.ok(), "{line}: {got:?}"),
            }
        }
    }
}
