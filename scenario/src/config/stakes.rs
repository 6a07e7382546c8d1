//! The parameter `stakes` of an engine may name a table in a file. A genesis gets the list.

use std::io;

use synod_ledger::{EngineFields, FieldValue, VALIDATORS_MAX};
use synod_sim::model::ModelError;
use synod_tables::Choices;

use super::{Action, ChainConfig, EngineConfig, Scenario, ScenarioError};

/// The name of the parameter.
pub(crate) const STAKES: &str = "stakes";

/// Replaces the path in the parameter `stakes`, if it has one, by the list in that file. `read`
/// returns the file's text. The result has warnings about what is not used.
pub fn read_stakes(
    params: &mut EngineFields,
    read: impl Fn(&str) -> io::Result<String>,
) -> Result<Vec<String>, ScenarioError> {
    let Some(FieldValue::String(name)) = params.get(STAKES).cloned() else { return Ok(Vec::new()) };
    let (path, choices) = Choices::split(&name);
    let error = |reason| ScenarioError::Network(ModelError::File { path: path.to_owned(), reason });
    let text = read(path).map_err(|it| {
        error(format!("{it}; `stakes` is a list such as [4, 1, 1], or the path of a table"))
    })?;
    let table = synod_tables::stakes::read(&text, choices, VALIDATORS_MAX);
    let table = table.map_err(|it| error(it.to_string()))?;
    params.insert(STAKES.into(), table.stakes.into());
    Ok(table.warnings.iter().map(|warning| format!("{path}: {warning}")).collect())
}

impl Scenario {
    /// Replaces a file of stakes by its list, and returns the warnings about it. `read` is as for
    /// [`draw`](Self::draw), which does this itself.
    pub fn read_stakes(
        &mut self,
        read: impl Fn(&str) -> io::Result<String>,
    ) -> Result<Vec<String>, ScenarioError> {
        let mut warnings = Vec::new();
        for params in all_params(&mut self.chain, &mut self.actions) {
            warnings.extend(read_stakes(params, &read)?);
        }
        Ok(warnings)
    }
}

/// The paths of a scenario's files of stakes.
pub(super) fn files_mut<'a>(
    chain: &'a mut ChainConfig,
    actions: &'a mut [Action],
) -> impl Iterator<Item = &'a mut String> {
    all_params(chain, actions).filter_map(|params| match params.get_mut(STAKES) {
        Some(FieldValue::String(path)) => Some(path),
        _ => None,
    })
}

/// The parameters of all eras that may have stakes.
fn all_params<'a>(
    chain: &'a mut ChainConfig,
    actions: &'a mut [Action],
) -> impl Iterator<Item = &'a mut EngineFields> {
    let switches = actions.iter_mut().filter_map(Action::as_switch_mut);
    chain.params_with_stakes().chain(switches.map(|switch| &mut switch.params))
}

impl ChainConfig {
    /// The same chain with equal stakes in place of a file that is not read yet.
    pub(super) fn without_files(&self) -> Self {
        let mut chain = self.clone();
        for params in chain.params_with_stakes() {
            params.retain(|name, value| name != STAKES || !value.is_string());
        }
        chain
    }

    /// The two places for parameters, if the engine weighs stakes.
    fn params_with_stakes(&mut self) -> impl Iterator<Item = &mut EngineFields> {
        let places = match &mut self.engine {
            EngineConfig::Other(other) if other.engine.weighs_stakes() => {
                Some([&mut other.params, &mut self.params])
            }
            _ => None,
        };
        places.into_iter().flatten()
    }
}
