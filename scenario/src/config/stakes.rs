//! The parameter `stakes` is a list, a formula, or the name of a table in a file. A genesis gets
//! the list, or under proof of stake coins in its proportions.

mod formula;
mod minters;

use std::io;

use synod_consensus::engine::{About, EngineType, Makers};
use synod_ledger::{EngineFields, FieldValue};
use synod_sim::model::{Links, ModelError};
use synod_tables::Choices;

pub use self::formula::expand_stakes;
use self::formula::is_formula;
pub use self::minters::staked_coins;
use super::chain::MINTERS_MAX;
use super::{Action, ChainConfig, Coins, EngineConfig, Scenario, ScenarioError};

/// The name of the parameter.
pub(crate) const STAKES: &str = "stakes";

/// What a table gives beside its stakes.
#[derive(Clone, Debug, Default)]
pub struct StakeTable {
    /// The power of ten by which its numbers were multiplied, to make whole ones.
    pub exponent: i32,
    /// The region of each validator, if the user has chosen a column for them.
    pub regions: Vec<String>,
    /// What the file has and is not used.
    pub warnings: Vec<String>,
}

/// Whether an engine takes unequal stakes.
pub fn takes_stakes(engine: &About) -> bool {
    engine.makers() == Makers::Stakers
        || EngineType::named(engine.name).is_ok_and(EngineType::weighs_stakes)
}

/// Replaces the path in the parameter `stakes`, if it has one, by the list in that file. `read`
/// returns the file's text. The result has warnings about what is not used.
///
/// A formula stays as it is. Only [`Scenario::read_stakes`] accepts a choice of regions.
pub fn read_stakes(
    params: &mut EngineFields,
    read: impl Fn(&str) -> io::Result<String>,
) -> Result<Vec<String>, ScenarioError> {
    let table = read_stake_table(params, &read)?;
    if !table.regions.is_empty() {
        let expected = "no choice `region`, because the nodes stay where they are";
        return Err(ScenarioError::field(STAKES, expected, "one"));
    }
    Ok(table.warnings)
}

/// Like [`read_stakes`], for callers that can place the nodes.
pub fn read_stake_table(
    params: &mut EngineFields,
    read: &dyn Fn(&str) -> io::Result<String>,
) -> Result<StakeTable, ScenarioError> {
    let Some(FieldValue::String(name)) = params.get(STAKES).cloned() else {
        return Ok(StakeTable::default());
    };
    if is_formula(&name) {
        return formula::parse(&name).map(|_| StakeTable::default());
    }
    let (path, choices) = Choices::split(&name);
    let error = |reason| ScenarioError::Network(ModelError::File { path: path.to_owned(), reason });
    let text = read(path).map_err(|it| error(format!("{it}; `stakes` is {FORMS}")))?;
    // Engines with validators have lower limits, which they check themselves.
    let table = synod_tables::stakes::read(&text, choices, MINTERS_MAX as usize);
    let table = table.map_err(|it| error(it.to_string()))?;
    params.insert(STAKES.into(), table.stakes.into());
    let warnings = table.warnings.iter().map(|warning| format!("{path}: {warning}")).collect();
    Ok(StakeTable { exponent: table.exponent, regions: table.regions, warnings })
}

const FORMS: &str =
    "a list such as [4, 1, 1], a formula such as `zipf#exponent=1`, or the path of a table";

impl Scenario {
    /// Replaces a file of stakes by its list, and returns the warnings about it. Its regions become
    /// `links.locations`. `read` is as for [`draw`](Self::draw), which does this itself.
    pub fn read_stakes(
        &mut self,
        read: impl Fn(&str) -> io::Result<String>,
    ) -> Result<Vec<String>, ScenarioError> {
        self.chain = self.chain.without_formulas(self.peers).map_err(|it| it.within("chain"))?;
        let mut warnings = Vec::new();
        for params in self.chain.params_with_stakes() {
            let table = read_stake_table(params, &read)?;
            set_locations(&mut self.links, table.regions)?;
            warnings.extend(table.warnings);
        }
        for (index, action) in self.actions.iter_mut().enumerate() {
            let Some(switch) = action.as_switch_mut() else { continue };
            let within = |error: ScenarioError| error.within(&format!("actions[{index}].params"));
            warnings.extend(read_stakes(&mut switch.params, &read).map_err(within)?);
        }
        Ok(warnings)
    }

    /// Converts an error of the links. Locations that the scenario lacks come from its stakes.
    pub(crate) fn links_error(&self, error: ModelError) -> ScenarioError {
        match error {
            ModelError::Value { field, expected, got }
                if field == "locations" && self.links.locations.is_empty() =>
            {
                ScenarioError::field(
                    "chain",
                    format!("`stakes` whose regions have {expected}"),
                    got,
                )
            }
            other => ScenarioError::model("links", other),
        }
    }
}

fn set_locations(links: &mut Links, regions: Vec<String>) -> Result<(), ScenarioError> {
    if regions.is_empty() || regions == links.locations {
        return Ok(());
    }
    if links.regions.is_none() {
        let expected = "the latencies between the regions in `stakes`, such as `aws`";
        return Err(ScenarioError::field("links.regions", expected, "`links.delay`"));
    }
    if !links.locations.is_empty() {
        let expected = "none, because the table of `stakes` has the regions";
        return Err(ScenarioError::field("links.locations", expected, links.locations.len()));
    }
    links.locations = regions;
    Ok(())
}

/// Removes the stakes if they are a file that is not read yet.
pub(super) fn remove_file(params: &mut EngineFields) {
    params.retain(|name, value| name != STAKES || value.as_str().is_none_or(is_formula));
}

/// The paths of a scenario's files of stakes.
pub(super) fn files_mut<'a>(
    chain: &'a mut ChainConfig,
    actions: &'a mut [Action],
) -> impl Iterator<Item = &'a mut String> {
    let switches = actions.iter_mut().filter_map(Action::as_switch_mut);
    let all = chain.params_with_stakes().chain(switches.map(|switch| &mut switch.params));
    all.filter_map(|params| match params.get_mut(STAKES) {
        Some(FieldValue::String(path)) if !is_formula(path) => Some(path),
        _ => None,
    })
}

impl ChainConfig {
    /// The same chain with equal stakes in place of a file that is not read yet.
    pub(super) fn without_files(&self) -> Self {
        let mut chain = self.clone();
        chain.params_with_stakes().for_each(remove_file);
        // Equal stakes of the largest size could exceed a supply that has room for the file's.
        if let EngineConfig::Pos { minters, stake: Coins(stake), .. } = &mut chain.engine
            && chain.params != self.params
        {
            stake.0 = stake.0.div_ceil(u64::from(*minters).max(1));
        }
        chain
    }

    /// The same chain with a list in place of a formula, for a network of this many nodes.
    pub(super) fn without_formulas(&self, peers: u32) -> Result<Self, ScenarioError> {
        let count = self.engine.minter_count().unwrap_or(self.engine.validator_count(peers));
        let mut chain = self.clone();
        for (params, section) in chain.params_with_stakes().zip(["params", "engine"]) {
            expand_stakes(params, count as usize).map_err(|error| error.within(section))?;
        }
        Ok(chain)
    }

    /// The parameters in `params` and then those in `engine`, if the engine takes stakes.
    fn params_with_stakes(&mut self) -> impl Iterator<Item = &mut EngineFields> {
        let has_stakes = takes_stakes(self.engine.about());
        let mut places = vec![&mut self.params];
        if let EngineConfig::Other(other) = &mut self.engine {
            places.push(&mut other.params);
        }
        has_stakes.then_some(places).into_iter().flatten()
    }
}
