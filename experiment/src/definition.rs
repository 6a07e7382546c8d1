//! Everything that determines a run. Each run is saved with its definition and a digest of it, so
//! that it is never taken for a run of another experiment.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use synod_scenario::Scenario;
use synod_scenario::energy::EnergyModel;
use synod_sim::model::Span;

use crate::Experiment;
use crate::attack::AttackConfig;
use crate::config::{Attacker, Knee};
use crate::folder::Manifest;
use crate::grid::{GridCell, Workload};
use crate::search::SearchConfig;
use crate::summary::Platform;

/// The fields that determine a run, with their defaults, under the names that they have in an
/// experiment's file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct RunDefinition(Value);

/// A field in which two definitions differ.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct FieldChange {
    /// The path of the field, such as `scenario.links.delay`.
    pub(crate) field: String,
    /// Its earlier value. `None` if it was not set.
    pub(crate) before: Option<String>,
    /// Its present value. `None` if it is not set.
    pub(crate) after: Option<String>,
}

impl RunDefinition {
    /// The definition of a cell's run with this seed.
    pub(crate) fn new(
        experiment: &Experiment,
        manifest: &Manifest,
        cell: &GridCell,
        seed: u64,
    ) -> Self {
        let mut fields = Fields {
            place: manifest.place,
            models: manifest.origin.models,
            seed,
            warm_up: cell.window.warm_up,
            duration: cell.window.duration,
            settle: cell.window.settle,
            blocks: experiment.blocks,
            payments_max: experiment.payments_max,
            attacker: experiment.attacker,
            energy: experiment.energy,
            knee: experiment.knee,
            attack: None,
            scenario: None,
            search: None,
            files: cell.files.iter().map(|(name, text)| (name.clone(), digest(text))).collect(),
        };
        match &cell.workload {
            Workload::Attack(attack) => fields.attack = Some(attack.clone()),
            Workload::Chain(scenario) => {
                // No result depends on a scenario's texts, and the run has a seed of its own.
                // A seed that does not fit its field makes the run fail.
                let mut scenario =
                    cell.scenario_for(seed).unwrap_or_else(|_| Scenario::clone(scenario));
                scenario.name.clear();
                scenario.about.clear();
                scenario.seed = 0;
                fields.scenario = Some(scenario);
            }
            Workload::Search(search) => fields.search = Some(search.clone()),
        }
        fields.into()
    }

    /// The SHA-256 of the fields and their values, in hexadecimal.
    pub(crate) fn digest(&self) -> String {
        digest(&serde_json::to_string(&self.by_path()).expect("all keys are strings"))
    }

    /// The fields in which this definition differs from a stored one. A field that the release
    /// which stored it did not have counts as its default.
    pub(crate) fn changes_since(&self, stored: &Self) -> Vec<FieldChange> {
        let completed = Fields::deserialize(&stored.0).map(Self::from);
        let before = completed.as_ref().unwrap_or(stored).by_path();
        let after = self.by_path();
        let fields: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
        fields
            .into_iter()
            // The end of a scenario is the sum of the times that the experiment sets.
            .filter(|field| {
                before.get(*field) != after.get(*field) && *field != "scenario.stop.time"
            })
            .map(|field| FieldChange {
                field: field.clone(),
                before: before.get(field).cloned(),
                after: after.get(field).cloned(),
            })
            .collect()
    }

    /// The value of each field that is set, as JSON.
    fn by_path(&self) -> BTreeMap<String, String> {
        let mut values = BTreeMap::new();
        let mut pending = vec![(String::new(), &self.0)];
        while let Some((path, value)) = pending.pop() {
            match value {
                Value::Null => {}
                Value::Array(items) if !items.is_empty() => {
                    let items = items.iter().enumerate();
                    pending.extend(items.map(|(index, item)| (format!("{path}[{index}]"), item)));
                }
                Value::Object(fields) if !fields.is_empty() => {
                    let dot = if path.is_empty() { "" } else { "." };
                    let fields = fields.iter();
                    pending.extend(fields.map(|(name, it)| (format!("{path}{dot}{name}"), it)));
                }
                _ => {
                    values.insert(path, value.to_string());
                }
            }
        }
        values
    }
}

/// The SHA-256 of a text, in hexadecimal.
pub(crate) fn digest(text: &str) -> String {
    Sha256::digest(text).iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The content of a [`RunDefinition`].
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
struct Fields {
    place: Platform,
    models: u32,
    seed: u64,
    warm_up: Span,
    duration: Span,
    settle: Span,
    blocks: Option<u32>,
    payments_max: Option<u32>,
    attacker: Attacker,
    energy: EnergyModel,
    knee: Option<Knee>,
    attack: Option<AttackConfig>,
    scenario: Option<Scenario>,
    search: Option<SearchConfig>,
    /// The digests of the files that the scenario names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    files: BTreeMap<String, String>,
}

impl From<Fields> for RunDefinition {
    fn from(fields: Fields) -> Self {
        Self(serde_json::to_value(fields).expect("all keys are strings"))
    }
}
