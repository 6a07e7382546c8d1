//! Whether the certificates of a simulated chain are lists of signatures, or aggregate ones.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_consensus::Chain;

use super::ScenarioError;

/// The form of quorum certificates, which sets their size and the time to verify one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Certificates {
    /// As with BLS signatures: 96 bytes and a bit for each validator, and the time
    /// `processor.verify-aggregate`. Only in the simulator.
    Aggregate,
    /// A signature for each vote, as on real nodes.
    #[default]
    List,
}

impl Certificates {
    /// The same chain with such certificates.
    pub(super) fn apply(self, chain: Arc<Chain>) -> Result<Arc<Chain>, ScenarioError> {
        if self == Self::List {
            return Ok(chain);
        }
        let about = chain.about();
        if !about.is_final() {
            let expected =
                format!("list, because no quorum certifies the blocks of {}", about.name);
            return Err(ScenarioError::field("chain.certificates", expected, "aggregate"));
        }
        let validators = chain.genesis().engine.validators().len();
        let bundling = chain.bundling().with_aggregate_certificates(validators);
        Ok(chain.with_bundling(bundling))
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
