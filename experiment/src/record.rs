//! Runs cells of the grid in the simulator, and defines the record that each run leaves.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use nix::time::{ClockId, clock_gettime};
use nix::unistd::gethostname;
use serde::{Deserialize, Serialize};
use synod_machine::Time;
use synod_scenario::config::Arrivals;
use synod_scenario::measure::waits::{Explanation, explain};
use synod_scenario::measure::{
    CERTIFICATE_DELAY, CLIENT_METRICS, COUNTS, GOSSIP_REACH, METRICS, MeasureParams,
    MeasuredPayment, MetricInfo, RECOVERY, SAFETY_AGAINST_PRE_MINING, THEORY_METRICS,
    TRAFFIC_METRICS, carried_per_second, measure_with_energy,
};
use synod_scenario::{ScenarioPlan, Watch};

use crate::config::Section;
use crate::grid::{GridCell, Workload};
use crate::knee::{KNEE_METRIC, find_knee};
use crate::summary::{Better, Metric, MetricSpec, Platform, RunFailure};
use crate::{Experiment, attack, search};

/// The figure by which a real run knows that the machine lacked processor time.
pub const CORE_WAIT_METRIC: MetricSpec = MetricSpec {
    name: "core_wait_share",
    unit: "",
    better: Better::Less,
    about: "the time that a node's threads waited for a core, as a share of the time measured",
};
/// Above this [`CORE_WAIT_METRIC`], the times of a real run are not to be trusted.
pub const CORE_WAIT_SHARE_MAX: f64 = 0.1;

/// The values of metrics by name.
pub type Figures = BTreeMap<String, f64>;

/// The measurements of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RunRecord {
    /// The cell's label on each axis.
    pub cell: Vec<String>,
    /// The seed.
    pub seed: u64,
    /// The metrics by name, without those that are undefined for this run.
    pub figures: Figures,
    /// The messages sent in the measurement window, by kind.
    pub sent: BTreeMap<String, SentMessages>,
    /// The payments of the measurement window: the time at which a peer acknowledged the payment,
    /// and the time from then until it was committed, or `None` if it was not committed. Both are
    /// in seconds. Only simulated scenarios record payments.
    pub payments: Vec<(f64, Option<f64>)>,
    /// The rates that the search for the knee has tried, each with the clients' median latency in
    /// seconds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub curve: Vec<(f64, f64)>,
    /// The same rates, each with the payments per second that the network carried.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub carried: Vec<(f64, f64)>,
    /// See [`Experiment::explain`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub explanations: Vec<Explanation>,
    /// The digest of all that determines the run. A record gets it from the folder in which it is
    /// saved; those of early releases have none.
    #[serde(skip)]
    pub digest: Option<String>,
}

/// The messages of one kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentMessages {
    /// The number of messages.
    pub messages: u64,
    /// Their total size in bytes.
    pub bytes: u64,
}

/// The computing time of a run. It is stored apart from the measurements, because it varies even
/// between runs of the same cell with the same seed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RunCost {
    /// The name of the computer.
    #[serde(default)]
    pub machine: String,
    /// Wall time, in seconds.
    pub wall_seconds: f64,
    /// Processor time, in seconds.
    pub cpu_seconds: f64,
}

/// The outcome of a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunOutcome {
    /// The run was completed.
    Done {
        /// The measurements.
        record: RunRecord,
        /// The computing time.
        cost: RunCost,
    },
    /// The run failed.
    Failed(RunFailure),
}

/// Something that can run cells: the simulator, or a local network of real processes.
pub trait Runner: Sync {
    /// Where the peers run.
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
            Section::Attack => attack::METRICS.map(Metric::from).into(),
            Section::Search => search::METRICS.map(Metric::from).into(),
            Section::Scenario => {
                let knee = experiment.knee.is_some().then(|| Metric::from(KNEE_METRIC));
                let measured = METRICS
                    .iter()
                    .chain([&RECOVERY, &SAFETY_AGAINST_PRE_MINING])
                    .chain(&CLIENT_METRICS)
                    .chain(&COUNTS)
                    .chain([&CERTIFICATE_DELAY, &GOSSIP_REACH])
                    .chain(&THEORY_METRICS)
                    .chain(&TRAFFIC_METRICS);
                knee.into_iter().chain(measured.map(metric)).collect()
            }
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
        let only_figures = |figures| RunRecord { figures, ..RunRecord::default() };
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

/// Runs a cell in the simulator. If the experiment has a `knee`, first searches for it with the
/// same seed, and then measures the cell at the configured share of it.
fn measure_scenario(
    experiment: &Experiment,
    cell: &GridCell,
    seed: u64,
    stop: &AtomicBool,
) -> Result<Option<RunRecord>, String> {
    let mut plan = cell.plan(seed)?;
    let window_start = Time(cell.window.warm_up.nanos());
    let params = MeasureParams {
        from: window_start,
        until: window_start + cell.window.duration.duration(),
        attacker_share: experiment.attacker.share,
        risk: experiment.attacker.risk,
        joules_per_hash: experiment.energy.joules_per_hash,
    };
    let watch = |_| if stop.load(Ordering::Relaxed) { Watch::Stop } else { Watch::GoOn };
    let measure = |plan: ScenarioPlan| {
        let measured = measure_with_energy(plan, &params, &experiment.energy, &mut &watch);
        measured.map_err(|broken| broken.to_string())
    };
    let mut knee_rate = None;
    let mut curve = Vec::new();
    let mut carried = Vec::new();
    if let Some(knee) = &experiment.knee {
        knee_rate = find_knee(knee, plan.load.rate, |rate| {
            let mut attempt = plan.clone();
            attempt.load.rate = rate;
            attempt.stop.time = params.until;
            // Constant intervals, so that random gaps between payments do not count as a lack of
            // capacity.
            attempt.load.arrivals = Arrivals::Constant;
            let Some((measured, _)) = measure(attempt)? else { return Ok(None) };
            curve
                .extend(measured.figures.get("client_latency_p50").map(|latency| (rate, *latency)));
            let carried_rate = carried_rate(&measured.payments, &params);
            carried.push((rate, carried_rate));
            Ok(Some(carried_rate >= knee.committed * rate))
        })?;
        let Some(knee_rate) = knee_rate else { return Ok(None) };
        plan.load.rate = knee.share * knee_rate;
    }
    let Some((measured, world)) = measure(plan)? else { return Ok(None) };
    let mut explanations = Vec::new();
    if experiment.explain && seed == experiment.first_seed {
        explanations = explain(&world, &params, &mut &watch);
        if watch(1.0) == Watch::Stop {
            return Ok(None);
        }
    }
    let sent = measured.sent.into_iter().map(|(kind, count)| {
        let sent = SentMessages { messages: count.messages, bytes: count.bytes };
        (kind.to_owned(), sent)
    });
    let figures =
        measured.figures.into_iter().chain(knee_rate.map(|rate| (KNEE_METRIC.name, rate)));
    Ok(Some(RunRecord {
        figures: figures.map(|(name, figure)| (name.to_owned(), figure)).collect(),
        sent: sent.collect(),
        payments: measured.payments.into_iter().map(|payment| (payment.at, payment.took)).collect(),
        curve,
        carried,
        explanations,
        ..RunRecord::default()
    }))
}

/// The payments per second that the network carried, estimated as for real peers.
fn carried_rate(payments: &[MeasuredPayment], params: &MeasureParams) -> f64 {
    let from = params.from.since(Time::ZERO).as_secs_f64();
    let span = params.until.since(params.from).as_secs_f64();
    let commits = payments.iter().filter_map(|payment| Some(payment.at + payment.took? - from));
    let mut commits: Vec<f64> = commits.filter(|at| *at <= span).collect();
    commits.sort_by(f64::total_cmp);
    let mut count = 0;
    // The times of one block's payments differ by rounding.
    let blocks = commits.chunk_by(|first, second| second - first < 1e-5).map(|block| {
        count += block.len() as u64;
        (block[0], count)
    });
    carried_per_second(&blocks.collect::<Vec<_>>(), payments.len() as f64 / span, span)
}

/// The description of one of the simulator's metrics.
pub fn metric((name, unit, more_is_better, about): &MetricInfo) -> Metric {
    let better = match more_is_better {
        None => Better::Neither,
        Some(false) => Better::Less,
        Some(true) => Better::More,
    };
    Metric {
        name: (*name).to_owned(),
        unit: (*unit).to_owned(),
        about: (*about).to_owned(),
        better,
    }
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
