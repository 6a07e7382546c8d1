//! What the figures of a run assume, beside what the run has measured.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::energy::EnergyModel;
use crate::security::Security;

/// The assumptions of the metrics that are calculated.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Assumptions {
    /// The attacker of the time until safe.
    pub attacker: Attacker,
    /// The prices of energy.
    pub energy: EnergyModel,
    /// The prices of a year. Without them, a run has no figures in dollars.
    pub security: Option<Security>,
}

/// The attacker that transactions must be safe from. The defaults are from Nakamoto 2008,
/// section 11.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct Attacker {
    /// The attacker's share of the hash power, the stake or the validators.
    pub share: f64,
    /// The accepted probability that the attacker reverses a transaction that is considered safe.
    pub risk: f64,
}

impl Default for Attacker {
    /// A share of 0.1 and a risk of 0.001: the first line of the table in section 11 of Nakamoto's
    /// paper.
    fn default() -> Self {
        Self { share: 0.1, risk: 0.001 }
    }
}
