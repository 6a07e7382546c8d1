//! The section `[[chains]]`: the real chains that cases stand for.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::size::{LIST_MAX, check_count};
use super::{Experiment, invalid};
use crate::ExperimentError;

/// What is known of a real chain, and cannot be simulated.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct RealChain {
    /// The name of the case of the first axis that stands for it.
    pub case: String,
    /// Its size in words, such as `106 validators`.
    pub size: String,
    /// How the simulation differs from it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub note: String,
    /// Its published use of electricity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub energy: Option<PublishedEnergy>,
}

/// The electricity that a whole network uses.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct PublishedEnergy {
    /// Gigawatt hours in a year.
    pub gwh_per_year: f64,
    /// Who has estimated it, and when.
    pub source: String,
}

impl Experiment {
    pub(super) fn check_chains(&self) -> Result<(), ExperimentError> {
        check_count("chains", self.chains.len(), LIST_MAX, "chains")?;
        if !self.chains.is_empty() && self.scenario.is_empty() {
            return invalid("chains", "no such field without a [scenario]", "one");
        }
        for (index, chain) in self.chains.iter().enumerate() {
            let is_repeated = self.chains[..index].iter().any(|it| it.case == chain.case);
            if is_repeated || !self.has_case(&chain.case) {
                let expected = "a case of the first axis that no other chain names";
                return invalid(format!("chains[{index}].case"), expected, &chain.case);
            }
            if let Some(energy) = &chain.energy
                && !(0.0..=1e9).contains(&energy.gwh_per_year)
            {
                let field = format!("chains[{index}].energy.gwh-per-year");
                return invalid(field, "a number from 0 to 1e9", energy.gwh_per_year);
            }
        }
        Ok(())
    }

    /// Leaves out the chains whose cases are gone.
    pub(super) fn restrict_chains(&mut self) {
        let mut chains = std::mem::take(&mut self.chains);
        chains.retain(|chain| self.has_case(&chain.case));
        self.chains = chains;
    }

    fn has_case(&self, name: &str) -> bool {
        self.axes.first().is_some_and(|axis| axis.cases.iter().any(|case| case.name == name))
    }
}
