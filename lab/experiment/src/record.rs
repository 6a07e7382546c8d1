//! Runs cells of the grid in the simulator, and makes the record of each run.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use nix::time::{ClockId, clock_gettime};
use nix::unistd::gethostname;
use synod_machine::Time;
pub use synod_records::{RunCost, RunOutcome, RunRecord, SentMessages};
use synod_scenario::config::Bundle;
use synod_scenario::log::CoreUse;
use synod_scenario::measure::waits::explain;
use synod_scenario::measure::{MeasureParams, Measurement};
use synod_scenario::metrics::{AttackMetric, ChainMetric, Figures, SearchMetric};
use synod_scenario::terms::Arrivals;
use synod_scenario::{ScenarioPlan, Trial, Watch};

use crate::Experiment;
use crate::config::Section;
use crate::grid::{GridCell, Workload};
use crate::knee::{Attempt, KneeSearch};
use crate::summary::{Metric, Platform};
use crate::timeline::Timeline;

/// Above this [`ChainMetric::CoreWaitShare`], the times of a real run are not to be trusted.
pub const CORE_WAIT_SHARE_MAX: f64 = CoreUse::WAIT_SHARE_MAX;

/// Something that can run cells: the simulator, or a local network of real processes.
pub trait Runner: Sync {
    /// Where the nodes run.
    fn place(&self) -> Platform;

    /// The metrics that this runner measures.
    fn metrics(&self, experiment: &Experiment) -> Vec<Metric>;

    /// The maximum number of simultaneous runs that do not disturb each other.
    fn jobs_max(&self) -> usize;

    /// Runs a cell with a seed. Returns `Ok(None)` if the run ended early because `stop` became
    /// true.
    ///
    /// # Errors
    /// The reason why the run failed.
    fn run(
        &self,
        experiment: &Experiment,
        cell: &GridCell,
        seed: u64,
        stop: &AtomicBool,
    ) -> Result<Option<(RunRecord, RunCost)>, String>;
}

/// Runs cells in the simulator.
#[derive(Clone, Copy, Debug)]
pub struct SimulationRunner;

impl Runner for SimulationRunner {
    fn place(&self) -> Platform {
        Platform::Simulated
    }

    fn metrics(&self, experiment: &Experiment) -> Vec<Metric> {
        match experiment.section() {
            Section::Attack => AttackMetric::ALL.iter().copied().map(Metric::of).collect(),
            Section::Search => {
                let metrics = SearchMetric::ALL.iter().copied();
                metrics.filter(|it| it.is_of_comparisons()).map(Metric::of).collect()
            }
            Section::Scenario => scenario_metrics(experiment),
        }
    }

    fn jobs_max(&self) -> usize {
        usize::MAX
    }

    fn run(
        &self,
        experiment: &Experiment,
        cell: &GridCell,
        seed: u64,
        stop: &AtomicBool,
    ) -> Result<Option<(RunRecord, RunCost)>, String> {
        let started_at = Instant::now();
        let cpu_before = thread_cpu();
        let only_figures = |figures: Figures| RunRecord::new(&figures, &BTreeMap::new());
        let record = match &cell.workload {
            Workload::Attack(attack) => attack.measure(seed, stop)?.map(only_figures),
            Workload::Chain(_) => measure_scenario(experiment, cell, seed, stop)?,
            Workload::Search(search) => search.measure(seed, stop)?.map(only_figures),
        };
        let cost = RunCost {
            machine: computer_name(),
            wall_seconds: started_at.elapsed().as_secs_f64(),
            cpu_seconds: thread_cpu().saturating_sub(cpu_before).as_secs_f64(),
        };
        Ok(record.map(|record| (RunRecord { cell: cell.values.clone(), seed, ..record }, cost)))
    }
}

/// The simulator's figures for a run of real nodes with a chain. There are none if the simulation
/// fails or is stopped, or if its work is not known to be small.
pub fn simulated_figures(
    experiment: &Experiment,
    cell: &GridCell,
    seed: u64,
    stop: &AtomicBool,
) -> BTreeMap<String, f64> {
    let seconds = cell.window.warm_up.secs() + cell.window.duration.secs();
    let deliveries = cell.scenario().and_then(|scenario| {
        let load = scenario.load.as_ref().filter(|load| load.changes.is_empty())?;
        Some(load.rate? * seconds * f64::from(scenario.peers))
    });
    if experiment.knee.is_some() || deliveries.is_none_or(|it| it > SIMULATED_DELIVERIES_MAX) {
        return BTreeMap::new();
    }
    let record = measure_scenario(experiment, cell, seed, stop).ok().flatten();
    record.map(|record| record.figures).unwrap_or_default()
}

/// A real run is simulated if its transactions times its nodes are at most this many.
const SIMULATED_DELIVERIES_MAX: f64 = 5e6;

/// The metrics of an experiment with chains, on any backend.
pub fn chain_metrics(experiment: &Experiment) -> impl Iterator<Item = ChainMetric> {
    let has_knee = experiment.knee.is_some();
    let has_security = experiment.has_security();
    let metrics = ChainMetric::ALL.iter().copied();
    metrics.filter(move |it| {
        (has_knee || *it != ChainMetric::Knee) && (has_security || !it.is_priced())
    })
}

/// The metrics of a scenario on a backend that has these of chains, and these without one.
pub fn with_searches(
    experiment: &Experiment,
    mut of_chain: Vec<Metric>,
    without_chain: Vec<Metric>,
) -> Vec<Metric> {
    let searches = SearchMetric::ALL.iter().copied().filter(|it| it.is_of_scenarios());
    let searches = searches.map(Metric::of);
    if !experiment.has_searches() {
        of_chain
    } else if experiment.has_chain() {
        of_chain.extend(searches);
        of_chain
    } else {
        searches.chain(without_chain).collect()
    }
}

/// The simulated metrics of a scenario.
fn scenario_metrics(experiment: &Experiment) -> Vec<Metric> {
    let chains = chain_metrics(experiment).filter(|it| it.is_simulated()).map(Metric::of);
    with_searches(experiment, chains.collect(), vec![Metric::of(ChainMetric::BytesPerPeerSecond)])
}

/// Runs a cell in the simulator. If the experiment has a `knee`, first searches for it with the
/// same seed, and then measures the cell at the configured share of it.
fn measure_scenario(
    experiment: &Experiment,
    cell: &GridCell,
    seed: u64,
    stop: &AtomicBool,
) -> Result<Option<RunRecord>, String> {
    let window_start = Time(cell.window.warm_up.nanos());
    let params = MeasureParams {
        from: window_start,
        until: window_start + cell.window.duration.duration(),
        assumed: cell.assumed,
    };
    let watch = |_| if stop.load(Ordering::Relaxed) { Watch::Stop } else { Watch::GoOn };
    let measure = |plan: ScenarioPlan, until: Time| {
        let params = MeasureParams { until, ..params };
        let measured = Measurement::of_window(plan, &params, &mut &watch);
        measured.map_err(|broken| broken.to_string())
    };
    let mut knee = None;
    if let Some(config) = &experiment.knee {
        let load = cell.scenario().and_then(|scenario| scenario.load.as_ref());
        let rate = load.and_then(|load| load.rate).ok_or("the cell has no rate")?;
        let bundle = load.and_then(|load| load.bundle).unwrap_or(Bundle::Size(1));
        let first = Attempt { rate, end: params.until, bundle };
        let search = KneeSearch::run(config, first, |attempt| {
            let mut plan = cell.plan(seed, Some(attempt.rate))?;
            attempt.apply(&mut plan, first.end);
            plan.stop.time = attempt.end;
            // Constant intervals, so that random gaps between transactions do not count as a lack
            // of capacity.
            plan.load.arrivals = Arrivals::Constant;
            let Some((measurement, world)) = measure(plan, attempt.end)? else { return Ok(None) };
            Trial::discard(world);
            Ok(Some((measurement.log, measurement.figures)))
        })?;
        let Some(search) = search else { return Ok(None) };
        knee = Some(search);
    }
    let plan = cell.plan(seed, knee.as_ref().map(|search| search.measured_rate))?;
    let Some((measurement, world)) = measure(plan, params.until)? else { return Ok(None) };
    let mut record = RunRecord::new(&measurement.figures, &measurement.log.sent);
    record.add_details(&measurement.log, world.experiment().scenario_plan());
    let actions = &world.experiment().scenario_plan().actions;
    record.timeline =
        experiment.timeline.then(|| Timeline::of(&measurement.log).with_faults(actions));
    if let Some(knee) = knee {
        knee.add_to(&mut record);
    }
    if experiment.explain && seed == experiment.first_seed {
        record.explanations = explain(&world, &params, &mut &watch);
        if watch(1.0) == Watch::Stop {
            return Ok(None);
        }
    }
    Trial::discard(world);
    Ok(Some(record))
}

/// The message of a panic.
pub(crate) fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    let reason = text.or_else(|| panic.downcast_ref::<&str>().map(ToString::to_string));
    reason.unwrap_or_else(|| "the run panicked without a message".to_owned())
}

/// The name of this computer in its Slurm cluster, or else its host name.
pub fn computer_name() -> String {
    if let Ok(name) = std::env::var("SLURMD_NODENAME") {
        return name;
    }
    gethostname().map_or_else(|_| "unknown".to_owned(), |name| name.to_string_lossy().into_owned())
}

/// The processor time that this thread has used.
fn thread_cpu() -> Duration {
    clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).map_or(Duration::ZERO, Duration::from)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{grid, presets};

    /// The runner's metrics, and the first run of each cell.
    fn run(experiment: &Experiment) -> (Vec<Metric>, Vec<RunRecord>) {
        let record = |cell: &GridCell| {
            let run = SimulationRunner.run(experiment, cell, 1, &AtomicBool::new(false));
            run.expect("the run succeeds").expect("it is not stopped").0
        };
        let cells = grid::cells(experiment, "").expect("the cells are valid");
        (SimulationRunner.metrics(experiment), cells.iter().map(record).collect())
    }

    fn restricted(text: &str, axes: &[(&str, &[&str])]) -> Experiment {
        let mut experiment = Experiment::parse(text).expect("the preset is valid");
        for (axis, labels) in axes {
            let labels = Vec::from_iter(labels.iter().map(ToString::to_string));
            experiment.restrict(axis, &labels).expect("the preset has these values");
        }
        experiment
    }

    #[test]
    fn byzantine_peers_lower_the_success_of_searches_and_no_chain_is_reported() {
        let experiment = restricted(
            presets::HOSTILE_PEERS.text,
            &[("overlay", &["chord"]), ("hostile-share", &["0.0", "0.5"]), ("peers", &["30"])],
        );
        let (metrics, records) = run(&experiment);
        experiment.check_metrics(&metrics).expect("the preset's metrics are measured");
        let success = |cell: usize| records[cell].figure(SearchMetric::Success).expect("searched");
        assert!(
            success(0) > 0.95 && success(1) < success(0) - 0.05,
            "{} and {}",
            success(0),
            success(1)
        );
        let has_column = |name: &String| metrics.iter().any(|metric| metric.name == *name);
        assert!(records[0].figures.keys().all(has_column), "{:?}", records[0].figures);
        assert_eq!(records[0].figure(ChainMetric::PaymentsPerSecond), None);
    }

    #[test]
    fn the_timeline_of_a_run_has_its_window_and_its_faults() {
        let axes: [(&str, &[&str]); 2] = [("engine", &["pbft"]), ("fault", &["leader"])];
        let (_, records) = run(&restricted(presets::FAULTS_REAL.text, &axes));
        let csv = records[0].timeline.as_ref().expect("the preset asks for it").csv();
        let rows = Vec::from_iter(csv.lines().skip(1));
        assert_eq!(rows.len(), 35);
        assert!(rows[5].starts_with("10,1,") && rows[5].ends_with(",crash"), "{csv}");
    }
}
