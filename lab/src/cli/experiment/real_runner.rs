//! Runs an experiment's cells with real processes.

mod metrics;

use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::time::Instant;

use synod_experiment::Experiment;
use synod_experiment::folder::file_digest;
use synod_experiment::grid::{GridCell, Workload};
use synod_experiment::knee::{Attempt, KneeSearch};
use synod_experiment::record::{RunCost, RunRecord, Runner, computer_name, simulated_figures};
use synod_experiment::summary::{Metric, Platform};
use synod_experiment::timeline::Timeline;
use synod_localnet::LocalnetError;
use synod_localnet::folder::files::ScratchDir;
use synod_localnet::folder::scenario::RealScenario;
use synod_localnet::measure::{self, Measured, Options};
use synod_localnet::process::machines::Placement;
use synod_machine::Time;
use synod_scenario::config::Bundle;
use synod_scenario::overlay::compare::ShortComparison;
use synod_scenario::real::PEERS_MAX;

/// Runs cells with real processes, one at a time.
#[derive(Clone, Debug)]
pub(super) struct RealRunner {
    /// The `synod` program that runs the nodes.
    pub(super) program: PathBuf,
    /// The [digest](file_digest) that its file must keep.
    pub(super) digest: String,
    /// The directory where each run's logs are kept, if any.
    pub(super) logs: Option<PathBuf>,
    /// The machines of each network.
    pub(super) placement: Placement,
}

impl Runner for RealRunner {
    fn place(&self) -> Platform {
        Platform::Real
    }

    fn metrics(&self, experiment: &Experiment) -> Vec<Metric> {
        if experiment.search.is_empty() {
            return metrics::of_scenarios(experiment);
        }
        metrics::of_searches().map(Metric::of).collect()
    }

    /// One, because two networks on one machine would disturb each other's measurements.
    fn jobs_max(&self) -> usize {
        1
    }

    fn run(
        &self,
        experiment: &Experiment,
        cell: &GridCell,
        seed: u64,
        stop: &AtomicBool,
    ) -> Result<Option<(RunRecord, RunCost)>, String> {
        self.check_program()?;
        // Simulate first, so that an interruption of the simulation loses no finished real run.
        let simulated = simulated_figures(experiment, cell, seed, stop);
        let started_at = Instant::now();
        let measure = |attempt| self.measure(cell, seed, attempt, stop);
        let end = Time(cell.window.warm_up.nanos()) + cell.window.duration.duration();
        let at_rate = |rate| Attempt { rate, end, bundle: Bundle::Size(1) };
        let mut knee = None;
        if let Some((config, scenario)) = experiment.knee.as_ref().zip(cell.scenario()) {
            let rate = scenario.load.as_ref().and_then(|load| load.rate).unwrap_or(1.0);
            let run = |attempt| Ok(measure(Some(attempt))?.map(|it| (it.log, it.figures)));
            let Some(search) = KneeSearch::run(config, at_rate(rate), run)? else {
                return Ok(None);
            };
            knee = Some(search);
        }
        let attempt = knee.as_ref().map(|knee| at_rate(knee.measured_rate));
        let Some(Measured { log, figures }) = measure(attempt)? else { return Ok(None) };
        self.check_program()?;
        let mut record = RunRecord::new(&figures, &log.sent);
        record.cell.clone_from(&cell.values);
        record.seed = seed;
        record.simulated = simulated;
        if cell.scenario().is_some() {
            record.add_details(&log, &cell.plan(seed, None)?);
        }
        if experiment.timeline {
            let actions = cell.scenario_for(seed)?.actions;
            record.timeline = Some(Timeline::of(&log).with_faults(&actions));
        }
        if let Some(knee) = knee {
            knee.add_to(&mut record);
        }
        let cost = RunCost {
            machine: match &self.placement {
                Placement::Hosts(hosts) => {
                    Vec::from_iter(hosts.iter().map(|it| &*it.name)).join(" ")
                }
                Placement::Here | Placement::Slurm(_) => computer_name(),
            },
            wall_seconds: started_at.elapsed().as_secs_f64(),
            cpu_seconds: log.cpu_seconds.unwrap_or_default(),
        };
        Ok(Some((record, cost)))
    }
}

impl RealRunner {
    /// Nodes start from the program's file, which an upgrade or a build may replace at any time.
    fn check_program(&self) -> Result<(), String> {
        let path = self.program.display();
        match file_digest(&self.program) {
            Ok(digest) if digest == self.digest => Ok(()),
            Ok(_) => Err(format!("another build has replaced {path} since the experiment began")),
            Err(error) => Err(format!("reading {path}: {error}")),
        }
    }

    /// Starts a network and measures it, with the rate and the window of `attempt` if one is given.
    /// Returns `None` if `stop` is true.
    fn measure(
        &self,
        cell: &GridCell,
        seed: u64,
        attempt: Option<Attempt>,
        stop: &AtomicBool,
    ) -> Result<Option<Measured>, String> {
        let name = format!("{:04}-{seed}", cell.number);
        let scratch = ScratchDir::new("experiment").map_err(|error| error.to_string())?;
        let dir = scratch.path().join(&name);
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
        let measured = runtime.map_err(|error| error.to_string())?.block_on(async {
            let options = Options {
                program: self.program.clone(),
                dir: dir.clone(),
                placement: self.placement.clone(),
                stop,
            };
            options.unless_stopped(measure_cell(cell, seed, attempt, &options)).await
        });
        let logs_copied =
            self.logs.as_deref().map_or(Ok(()), |logs| measure::keep_logs(&dir, &logs.join(&name)));
        let measured = measured.map_err(|error| error.to_string())?;
        logs_copied.map_err(|error| format!("keeping the nodes' logs: {error}"))?;
        Ok(measured)
    }
}

async fn measure_cell(
    cell: &GridCell,
    seed: u64,
    attempt: Option<Attempt>,
    options: &Options<'_>,
) -> Result<Measured, LocalnetError> {
    let invalid = |message| LocalnetError::InvalidRequest { message };
    match &cell.workload {
        Workload::Attack(_) => {
            Err(LocalnetError::unreal("attack", "`synod attack` attacks real nodes"))
        }
        Workload::Chain(_) => {
            let scenario = cell.scenario_to_run(seed).map_err(invalid)?;
            let real_scenario = RealScenario::new(&scenario, seed, |name| cell.read(name))?;
            let mut plan = real_scenario.plan().clone();
            let warm_up = Time(cell.window.warm_up.nanos());
            let mut window = warm_up..warm_up + cell.window.duration.duration();
            if let Some(attempt) = attempt {
                attempt.apply(&mut plan, window.end);
                window.end = attempt.end;
            }
            measure::window(&real_scenario, &plan, window, &cell.assumed, options).await
        }
        Workload::Search(search) => {
            let (config, settings) =
                search.comparison(seed).map_err(|error| invalid(error.to_string()))?;
            if config.peers as usize > PEERS_MAX {
                return Err(LocalnetError::unreal(
                    "search.peers",
                    "a network has at most 500 nodes",
                ));
            }
            measure::comparison(&ShortComparison::new(&config, settings), seed, options).await
        }
    }
}
