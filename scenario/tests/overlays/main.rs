//! Tests of overlays and searches in whole networks.

mod broadcasts;
mod censorship;
mod content_routing;
mod formulas;
mod healing;
mod swarms;

use std::path::Path;

use synod_scenario::{Scenario, ScenarioPlan};

/// The plan of a scenario with links of 10 to 90 ms.
fn plan(fields: &str) -> ScenarioPlan {
    let text = format!(
        "name = 'test'\nlinks.delay = {{ kind = 'uniform', least = '10 ms', most = '90 ms' }}\n\
         {fields}"
    );
    let scenario = Scenario::parse(&text).unwrap_or_else(|error| panic!("{error}"));
    scenario.draw_in(scenario.seed, Path::new(".")).unwrap_or_else(|error| panic!("{error}"))
}
