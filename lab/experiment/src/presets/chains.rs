//! Real chains side by side. Each is a bundled scenario, so its parameters stand in one place.

use synod_scenario::bundled;
use toml::{Table, Value};

use super::Preset;
use crate::Experiment;
use crate::overrides::merge;

/// Bitcoin, Ethereum, a Cosmos chain and Sui. It needs the engines in `engines/`.
pub const CHAINS: Preset =
    Preset { name: "chains", text: include_str!("../../presets/chains.toml"), small: &[] };

/// Gives each case that names a bundled `scenario` the fields of that, except for those that the
/// case or the experiment sets.
pub(super) fn add_scenarios(experiment: &mut Experiment) {
    for case in experiment.axes.iter_mut().flat_map(|axis| &mut axis.cases) {
        let name = case.set.get("scenario").and_then(Value::as_str);
        let Some(text) = name.and_then(bundled::text) else { continue };
        let mut fields: Table = text.parse().expect("a bundled scenario is TOML");
        if let Some(Value::Table(load)) = fields.get_mut("load") {
            load.remove("until");
        }
        merge(&mut fields, "", &case.set);
        fields.retain(|field, _| !["about", "name", "scenario", "stop"].contains(&field));
        case.set = fields;
    }
}
