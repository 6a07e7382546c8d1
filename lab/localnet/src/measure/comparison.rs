//! Runs a comparison of searches as a scenario, on real nodes and in the simulator.

use std::sync::atomic::Ordering;

use synod_machine::Time;
use synod_scenario::metrics::{ChainMetric, Figures, SearchMetric};
use synod_scenario::overlay::compare::ShortComparison;

use crate::error::LocalnetError;
use crate::folder::scenario::RealScenario;
use crate::measure::figures::{Measured, log_of};
use crate::measure::{Options, on_network};
use crate::scenario::RunningScenario;
use crate::scenario::search_meter::{RealSearches, mark_unobserved};

/// Runs the searches. The nodes' processes end when this function returns or the calling
/// thread ends.
pub async fn comparison(
    short: &ShortComparison,
    seed: u64,
    options: &Options<'_>,
) -> Result<Measured, LocalnetError> {
    let real = RealScenario::new(&short.scenario, seed, |_| unreachable!("it names no files"))?;
    let simulated = short.simulate(&|| options.stop.load(Ordering::Relaxed));
    let simulated = Figures::of_searches(&simulated.ok_or(LocalnetError::Interrupted)?);
    let from = Time(short.scenario.searches.as_ref().map_or(0, |it| it.from.nanos()));
    on_network(&real, options, drop, async |network| {
        let mut run = RunningScenario::begin(network, &short.plan)?;
        run.advance(from).await?;
        let before = run.runner.meter.sum();
        let online_before = online_secs(&run);
        run.advance(short.plan.stop.time).await?;
        let counters = run.runner.meter.total(run.network).await.since(&before);
        run.check_running()?;
        let searches = RealSearches::of(&run).expect("a comparison has searches");
        let mut figures = Figures::of_searches(&searches.together);
        mark_unobserved(&mut figures);
        for &metric in SearchMetric::ALL {
            if let Some(original) = metric.simulation_of() {
                figures.set(metric, simulated.get(original));
            }
        }
        let usage = counters.usage(online_secs(&run) - online_before);
        figures.set(ChainMetric::CpuCoresPerPeer, usage.cores_per_peer());
        figures.set(ChainMetric::CoreWaitShare, usage.core_wait_share());
        figures.set(ChainMetric::MemoryPeak, usage.memory_peak());
        Ok(Measured { figures, log: log_of(&counters) })
    })
    .await
}

/// The sum of all nodes' online time, in seconds.
fn online_secs(run: &RunningScenario<'_>) -> f64 {
    run.runner.searcher.as_ref().map_or(0.0, |searcher| searcher.online_time().as_secs_f64())
}
