//! Measures a scenario in the simulator, to compare it with real nodes.

use std::time::Duration;

use synod_scenario::Watch;
use synod_scenario::checked_run::{RunOptions, examine_observed};
use synod_scenario::measure::Measurement;

use crate::folder::scenario::RealScenario;
use crate::measure::costs::{Extent, MeasuredSpan};

/// Simulates the scenario that [`run`](super::run()) runs on real nodes. `watch` is called
/// periodically, and can stop the run.
pub fn simulate(real_scenario: &RealScenario, mut watch: impl FnMut() -> Watch) -> MeasuredSpan {
    let plan = real_scenario.plan();
    let options =
        RunOptions { checks: real_scenario.scenario().checks.clone(), ..RunOptions::default() };
    let run = examine_observed(
        plan.clone(),
        &options,
        &mut |world| world.parts_mut().0.keep_arrivals(),
        &mut |_| watch(),
    );
    let trial = run.world.experiment();
    let extent = Extent {
        seconds: Duration::from_nanos(run.world.net().now().0).as_secs_f64(),
        // The genesis is not counted.
        blocks: trial.observed().found().len() as u64 - 1,
        payments: trial.chain().bundling().transactions(trial.acknowledged().len()) as u64,
    };
    let measured = Measurement::so_far(&run.world);
    let sent = measured.log.sent.iter().map(|(kind, count)| (kind.as_str(), count));
    let span = MeasuredSpan::new(plan, "simulated", extent, sent);
    MeasuredSpan {
        stall: measured.stall(trial.scenario_plan()),
        nodes: measured.log.node_costs(trial.scenario_plan()),
        figures: measured.figures,
        searches: trial.search_results(run.world.net()).into_iter().map(Into::into).collect(),
        failed: run.broken.map(|it| it.reason),
        ..span
    }
}
