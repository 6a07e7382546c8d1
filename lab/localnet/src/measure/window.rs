//! Measures a scenario on real nodes: the chain within a time window, and the searches over the
//! whole run.

use std::ops::Range;
use std::time::Duration;

use synod_machine::Time;
use synod_scenario::ScenarioPlan;
use synod_scenario::assumptions::Assumptions;

use crate::error::LocalnetError;
use crate::folder::scenario::RealScenario;
use crate::measure::figures::{self, Measured, Scope, WindowCounters};
use crate::measure::{OF_PROCESSES, Options, on_network};
use crate::scenario::RunningScenario;
use crate::scenario::search_meter::{RealSearches, mark_unobserved};

/// The interval between checks of whether the run can end.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// Runs a plan on the network of a scenario. The window moves later if the nodes start late. After
/// it, the run ends early once all transactions from before its end are committed. The nodes'
/// processes end when this function returns or the calling thread ends.
pub async fn window(
    real_scenario: &RealScenario,
    plan: &ScenarioPlan,
    window: Range<Time>,
    assumed: &Assumptions,
    options: &Options<'_>,
) -> Result<Measured, LocalnetError> {
    on_network(real_scenario, options, drop, async |network| {
        let mut run = RunningScenario::begin(network, plan)?;
        run.follow_nodes();
        let from = window.start.max(run.now());
        let window = from..from + window.end.since(window.start);
        run.advance(window.start).await?;
        let before = run.runner.meter.total(run.network).await;
        run.advance(window.end).await?;
        let ends = [before, run.runner.meter.total(run.network).await];
        run.check_running()?;
        if run.runner.searcher.is_some() {
            run.advance(plan.stop.time).await?;
            run.runner.meter.read(run.network, &run.network.indices()).await;
            run.check_running()?;
        }
        let searches = RealSearches::of(&run);
        loop {
            run.advance(run.now() + LOOK_INTERVAL).await?;
            let is_over = run.runner.is_finished() && run.seen().are_committed(window.end);
            if is_over || run.now() >= plan.stop.time {
                break;
            }
        }
        let seen = run.seen();
        let counters = WindowCounters::new(&run, &window, &ends);
        let mut measured = figures::of_chain(plan, &seen, window, Scope::Part, &counters, assumed);
        if let Some(searches) = searches {
            let figures = &mut measured.figures;
            let of_processes = OF_PROCESSES.map(|metric| (metric, figures.get(metric)));
            figures.add_searches(&searches.together, plan.has_chain());
            mark_unobserved(figures);
            for (metric, figure) in of_processes {
                figures.set(metric, figure);
            }
        }
        Ok(measured)
    })
    .await
}
