//! Whether the certificates of a simulated chain are lists of signatures, or aggregate ones.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Scenario, ScenarioError};

/// The form of quorum certificates, which sets their size and the time to verify one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Certificates {
    /// As with BLS signatures: 96 bytes and a bit for each validator, and the time
    /// `processor.verify-aggregate`. Only in the simulator.
    Aggregate,
    /// A signature for each vote, as on real nodes.
    #[default]
    List,
}

impl Scenario {
    /// Refuses aggregate certificates if no era has certificates.
    pub(super) fn check_certificates(&self) -> Result<(), ScenarioError> {
        let has_certificates = || self.engines().iter().any(|about| about.is_final());
        if self.chain.certificates == Certificates::List || has_certificates() {
            return Ok(());
        }
        let engine = self.chain.engine.about().name;
        let expected = format!("list, because no quorum certifies the blocks of {engine}");
        Err(ScenarioError::field("chain.certificates", expected, "aggregate"))
    }
}

#[cfg(test)]
mod tests {
    use crate::Scenario;

    #[test]
    fn an_engine_without_certificates_refuses_aggregate_ones() {
        let text = "name = 'work'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '1 ms'\n\
                    stop.time = '1 s'\nchain.certificates = 'aggregate'";
        let error = Scenario::parse(text).expect_err("proof of work has none").to_string();
        assert!(error.contains("no quorum certifies the blocks of pow"), "{error}");
    }
}
