//! Everything that determines a run. Each run is saved with its definition and a digest of it, so
//! that it is never taken for a run of another experiment.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use synod_records::{RunDefinition, digest};
use synod_scenario::Scenario;
use synod_scenario::config::SignatureScheme;
use synod_scenario::energy::EnergyModel;
use synod_scenario::security::Security;
use synod_sim::model::Span;

use crate::Experiment;
use crate::attack::AttackConfig;
use crate::config::{Attacker, Knee};
use crate::grid::{GridCell, Workload};
use crate::search::SearchConfig;
use crate::summary::Platform;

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

/// The definition of a cell's run with this seed, under these [models](crate::folder::MODELS).
pub(crate) fn of_run(
    experiment: &Experiment,
    place: Platform,
    models: u32,
    cell: &GridCell,
    seed: u64,
) -> RunDefinition {
    let mut fields = Fields {
        place,
        models,
        seed,
        warm_up: cell.window.warm_up,
        duration: cell.window.duration,
        settle: cell.window.settle,
        blocks: experiment.blocks,
        payments_max: experiment.payments_max,
        attacker: experiment.attacker,
        energy: experiment.energy,
        security: cell.assumed.security,
        knee: experiment.knee,
        attack: None,
        scenario: None,
        search: None,
        files: cell
            .files
            .iter()
            .map(|(name, text)| (name.clone(), digest(text)))
            .collect::<BTreeMap<_, _>>(),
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
            // Earlier models ran such a cell with the times of ed25519, and its runs say so.
            if cell.follows_seed() && models < 4 {
                scenario.price_signatures(SignatureScheme::Ed25519);
            } else {
                scenario.price_signatures(scenario.chain.signatures);
            }
            fields.scenario = Some(scenario);
        }
        Workload::Search(search) => fields.search = Some(search.clone()),
    }
    fields.into()
}

/// The fields in which a definition differs from a stored one. A field that the release
/// which stored it did not have counts as its default.
pub(crate) fn changes(stored: &RunDefinition, current: &RunDefinition) -> Vec<FieldChange> {
    let completed = serde_json::from_value::<Fields>(stored.0.clone()).map(RunDefinition::from);
    let before = completed.as_ref().unwrap_or(stored).by_path();
    let after = current.by_path();
    let fields: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
    fields
        .into_iter()
        // The end of a scenario is the sum of the times that the experiment sets.
        .filter(|field| before.get(*field) != after.get(*field) && *field != "scenario.stop.time")
        .map(|field| FieldChange {
            field: field.clone(),
            before: before.get(field).cloned(),
            after: after.get(field).cloned(),
        })
        .collect()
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
    #[serde(default, skip_serializing_if = "Option::is_none")]
    security: Option<Security>,
    knee: Option<Knee>,
    attack: Option<AttackConfig>,
    scenario: Option<Scenario>,
    search: Option<SearchConfig>,
    /// The digests of the files that the scenario names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    files: BTreeMap<String, String>,
}

impl From<Fields> for RunDefinition {
    fn from(mut fields: Fields) -> Self {
        if let Some(scenario) = &mut fields.scenario {
            scenario.name_transport(crate::transport::default_of(fields.models));
        }
        Self(serde_json::to_value(&fields).expect("all keys are strings"))
    }
}
