//! The file of a run.

use serde::{Deserialize, Serialize};

use crate::{RunDefinition, RunOutcome};

/// The content of a run's file. Early releases saved only the outcome.
#[derive(Serialize, Deserialize)]
pub struct SavedRun {
    /// The digest of the definition.
    pub digest: Option<String>,
    /// All that determines the run.
    pub definition: Option<RunDefinition>,
    /// The digest of the program that has made the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    /// Its outcome.
    #[serde(flatten)]
    pub outcome: RunOutcome,
}

impl SavedRun {
    /// The content of a run's file. It is one line, because the times of the transactions would
    /// take four lines each.
    pub fn encode(
        definition: RunDefinition,
        program: Option<String>,
        outcome: &RunOutcome,
    ) -> Vec<u8> {
        let digest = Some(definition.digest());
        let saved =
            Self { digest, definition: Some(definition), program, outcome: outcome.clone() };
        serde_json::to_vec(&saved).expect("the outcome can be written as JSON")
    }

    /// Reads the content of a run's file.
    pub fn decode(text: &str) -> serde_json::Result<Self> {
        serde_json::from_str(text)
    }

    /// The labels of its cell.
    pub fn labels(&self) -> &[String] {
        match &self.outcome {
            RunOutcome::Done { record, .. } => &record.cell,
            RunOutcome::Failed(failure) => &failure.cell,
        }
    }

    /// Its seed.
    pub const fn seed(&self) -> u64 {
        match &self.outcome {
            RunOutcome::Done { record, .. } => record.seed,
            RunOutcome::Failed(failure) => failure.seed,
        }
    }
}
