//! Executes the runs of an experiment, on this machine or on a cluster.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use serde::Serialize;
use synod_experiment::folder::{ExperimentFolder, file_digest, now};
use synod_experiment::pool::{self, PlannedRun, RunShare};
use synod_experiment::record::{self, Runner, SimulationRunner};
use synod_experiment::summary::{Platform, RunFailure};
use synod_experiment::{Experiment, ExperimentError, slurm};
use synod_localnet::process::machines::{Host, Placement};
use synod_report::write_results;
use synod_resources::slurm::{PollTimes, SlurmCluster};
use synod_scenario::real;
use synod_subprocess::protocols;
use synod_text::{counted, escape};

use super::progress::ExperimentProgress;
use super::real_runner::RealRunner;
use super::recordings::record_runs;
use super::text::{ExperimentResults, results_text, warn_of_letters};
use super::{GridArgs, RunLocation, StoredExperiment};
use crate::cli::context::program;
use crate::cli::signals::workers::{self, Awaited};
use crate::cli::signals::{is_interrupted, stop_flag};
use crate::cli::sim::silence_panics;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::quote::{quote, quote_path};
use crate::shell::{Shell, path_text, write_remark};

/// How the runs are executed.
#[derive(Clone)]
pub(super) struct Execution {
    /// Runs real nodes. `None` if the runs are simulated.
    real: Option<RealRunner>,
    /// The number of parallel runs on this machine.
    jobs: usize,
    /// The cluster that executes the runs. `None` if this machine does.
    cluster: Option<SlurmCluster>,
    /// Whether runs are recorded for the report.
    records: bool,
    /// Whether the terminal also gets what the report folds away.
    prints_details: bool,
    /// The file with the machines of real nodes.
    hosts: Option<PathBuf>,
}

impl Execution {
    pub(super) fn runner(&self) -> &dyn Runner {
        self.real.as_ref().map_or(&SimulationRunner, |real| real as &dyn Runner)
    }

    /// Makes real nodes store their logs in the results folder.
    pub(super) fn log_to(&mut self, folder: &ExperimentFolder) {
        if let Some(real) = &mut self.real {
            real.logs = Some(folder.path().join(LOGS));
        }
    }

    /// Copies the file of hosts to the results, so that further runs use the same machines.
    pub(super) fn save_hosts(&self, folder: &ExperimentFolder) -> Result<(), CommandError> {
        let (Some(file), Some(real)) = (&self.hosts, &self.real) else { return Ok(()) };
        Ok(real.placement.save_hosts(file, folder.path())?)
    }

    /// The command that continues an experiment with the same options.
    fn resume_command(&self, folder: &ExperimentFolder) -> String {
        let mut command = format!("synod run --resume {}", quote_path(folder.path()));
        if let Some(slurm) = &self.cluster {
            command += " --on slurm";
            command
                .extend(slurm.options.iter().map(|option| format!(" --sbatch={}", quote(option))));
            command.extend(slurm.tasks_at_once_max.iter().map(|count| format!(" --jobs {count}")));
            command.extend(slurm.tasks_max.iter().map(|count| format!(" --tasks {count}")));
        }
        command + &protocols::options()
    }

    pub(super) fn new(is_real: bool, args: &GridArgs) -> Result<Self, CommandError> {
        let program = program()?;
        let cluster = (args.on == RunLocation::Slurm).then(|| SlurmCluster {
            commands: None,
            program: program.clone(),
            options: args.sbatch.clone(),
            tasks_at_once_max: args.jobs.map(usize::from),
            tasks_max: args.tasks.map(|count| count as usize),
            poll_times: PollTimes::default(),
        });
        if cluster.is_none() && !args.sbatch.is_empty() {
            return Err(CommandError::Usage {
                message: "`--sbatch` needs `--on slurm`".to_owned(),
            });
        }
        if cluster.is_none() && args.tasks.is_some() {
            return Err(CommandError::Usage { message: "`--tasks` needs `--on slurm`".to_owned() });
        }
        let placement = match &args.hosts {
            Some(file) if is_real && cluster.is_none() => Placement::Hosts(Host::load_all(file)?),
            Some(_) => return Err(CommandError::usage("`--hosts` needs `--real`, without Slurm")),
            None => Placement::Here,
        };
        let digest = is_real.then(program_digest).transpose()?;
        let real = digest.map(|digest| RealRunner { program, digest, logs: None, placement });
        let cores = || std::thread::available_parallelism().map_or(1, usize::from);
        Ok(Self {
            real,
            jobs: args.jobs.map_or_else(cores, usize::from),
            cluster,
            records: args.record_pages,
            prints_details: args.details,
            hosts: args.hosts.clone(),
        })
    }
}

/// The digest of this program's file, which tells it from every other build.
pub(super) fn program_digest() -> Result<String, CommandError> {
    let program =
        std::env::current_exe().map_err(|error| CommandError::io("synod".as_ref(), error))?;
    file_digest(&program).map_err(|error| CommandError::io(&program, error))
}

/// Executes the remaining runs, then writes and prints the results.
pub(super) fn run_all(
    shell: Shell,
    stored: &StoredExperiment,
    execution: &Execution,
) -> Result<Exit, CommandError> {
    let StoredExperiment { folder, cells, .. } = stored;
    let to_error = |source| CommandError::Experiment { file: folder.path().to_path_buf(), source };
    if execution.real.is_some() {
        let scenarios = cells.iter().filter_map(|cell| cell.scenario());
        for approximation in scenarios.flat_map(real::approximations).collect::<BTreeSet<_>>() {
            write_remark("note", &format!("real nodes only approximate {approximation}"));
        }
    }
    let is_complete = on_worker(stored, execution, move |stored, execution| {
        run_stages(shell, stored, execution)
    })?;
    let mut manifest = folder.manifest().map_err(to_error)?;
    manifest.ended = Some(now());
    folder.write_manifest(&manifest).map_err(to_error)?;
    let summary = match write_results(folder, cells) {
        Ok(summary) => Some(summary),
        Err(ExperimentError::Empty(_)) if !is_complete => None,
        Err(error) => return Err(to_error(error)),
    };
    summary.iter().for_each(warn_of_letters);
    let failed = summary.as_ref().map_or(0, |summary| summary.failures.len());
    let results = ExperimentResults {
        folder: folder.path().to_path_buf(),
        interrupted: !is_complete,
        resume_command: execution.resume_command(folder),
        summary,
    };
    shell.result(&results, || {
        format!("\n{}", results_text(shell, &results, execution.prints_details))
    });
    Ok(match (is_complete, failed) {
        (false, _) => Exit::Interrupted,
        (true, 0) => Exit::Ok,
        (true, _) => Exit::Check,
    })
}

/// Runs `work`, which saves each outcome and returns whether it has completed. After a signal, a
/// simulation that does not notice it is left behind.
fn on_worker(
    stored: &StoredExperiment,
    execution: &Execution,
    work: impl FnOnce(&StoredExperiment, &Execution) -> Result<bool, CommandError> + Send + 'static,
) -> Result<bool, CommandError> {
    // Real nodes must be stopped, and their folders removed.
    let _awaited = (execution.real.is_some() && execution.cluster.is_none()).then(Awaited::begin);
    let stored = StoredExperiment {
        folder: stored.folder.clone(),
        experiment: stored.experiment.clone(),
        cells: stored.cells.clone(),
    };
    let execution = execution.clone();
    workers::compute(move || work(&stored, &execution)).unwrap_or(Ok(false))
}

/// Executes the remaining runs, and records the pages. Returns `false` if a signal came first.
fn run_stages(
    shell: Shell,
    stored: &StoredExperiment,
    execution: &Execution,
) -> Result<bool, CommandError> {
    let StoredExperiment { folder, experiment, cells } = stored;
    let to_error = |source| CommandError::Experiment { file: folder.path().to_path_buf(), source };
    let plan = || pool::planned_runs(experiment, cells, folder).map_err(to_error);
    let mut runs = plan()?;
    // With a precision, the first stage decides on further runs.
    loop {
        if !run_stage(shell, experiment, &runs, folder, execution, stop_flag())? {
            return Ok(false);
        }
        let count = std::mem::replace(&mut runs, plan()?).len();
        if runs.len() <= count {
            break;
        }
    }
    if !execution.records {
        return Ok(true);
    }
    record_runs(shell, folder, cells, stop_flag()).map_err(to_error)?;
    Ok(!is_interrupted())
}

/// Executes those of the runs that remain. Returns `false` if `stop` became true before all of them
/// ended.
fn run_stage(
    shell: Shell,
    experiment: &Experiment,
    runs: &[PlannedRun<'_>],
    folder: &ExperimentFolder,
    execution: &Execution,
    stop: &AtomicBool,
) -> Result<bool, CommandError> {
    let to_error = |source| CommandError::Experiment { file: folder.path().to_path_buf(), source };
    if let Some(slurm) = &execution.cluster {
        return submit_and_follow(shell, slurm, execution.runner().place(), runs, folder, stop)
            .map_err(to_error);
    }
    if let Some(job) = slurm::load_job(folder).map_err(to_error)? {
        let dir = quote_path(folder.path());
        let message = format!(
            "Slurm job {} runs this experiment; follow it with `synod run --resume {dir} --on \
             slurm`",
            job.id
        );
        return Err(CommandError::Usage { message });
    }
    let _lock = folder.lock().map_err(to_error)?;
    let remaining = runs.iter().filter(|(cell, seed)| !folder.has_ended(cell, *seed)).count();
    let jobs = execution.jobs.min(execution.runner().jobs_max()).min(remaining);
    if jobs > 0 {
        shell.print_text(&format!("{}, {jobs} at a time", counted(remaining, "run")));
        if experiment.knee.is_some() {
            shell.print_text("each run tries several rates, so even the first can take minutes");
        }
    }
    run_here(shell, experiment, runs, folder, execution, stop).map_err(to_error)
}

/// Executes one part of the runs. It writes no combined results, because other processes execute
/// the other parts.
pub(super) fn run_part(
    shell: Shell,
    stored: &StoredExperiment,
    part: RunShare,
    execution: &Execution,
) -> Result<Exit, CommandError> {
    let StoredExperiment { folder, experiment, cells } = stored;
    let to_error = |source| CommandError::Experiment { file: folder.path().to_path_buf(), source };
    let runs = part.select(pool::planned_runs(experiment, cells, folder).map_err(to_error)?);
    let is_complete = on_worker(stored, execution, move |stored, execution| {
        let StoredExperiment { folder, experiment, cells } = stored;
        let run = || {
            let runs = part.select(pool::planned_runs(experiment, cells, folder)?);
            let _lock = folder.lock_shared_within(SUBMISSION_LIMIT)?;
            run_here(shell, experiment, &runs, folder, execution, stop_flag())
        };
        run().map_err(|source| CommandError::Experiment { file: folder.path().into(), source })
    })?;
    let mut failures = Vec::new();
    for (cell, seed) in &runs {
        if let Some(record::RunOutcome::Failed(failure)) =
            folder.load(cell, *seed).map_err(to_error)?
        {
            failures.push(failure);
        }
    }
    let results = PartResults {
        folder: folder.path().to_path_buf(),
        interrupted: !is_complete,
        runs: runs.len(),
        failures,
    };
    shell.result(&results, || {
        let failures = results.failures.iter();
        let mut lines: Vec<String> = failures
            .map(|run| format!("FAILED {}, seed {}: {}", run.cell.join(" "), run.seed, run.reason))
            .map(|line| escape::line(&line).into_owned())
            .collect();
        let of = part.of;
        let part = part.number;
        let state = if is_complete { "finished" } else { "interrupted" };
        lines.push(format!("part {part} of {of} with {} runs: {state}", results.runs));
        lines.join("\n")
    });
    Ok(match (is_complete, results.failures.is_empty()) {
        (false, _) => Exit::Interrupted,
        (true, true) => Exit::Ok,
        (true, false) => Exit::Check,
    })
}

/// Executes the remaining runs on this machine. Returns `false` if `stop` became true before all of
/// them ended.
fn run_here(
    shell: Shell,
    experiment: &Experiment,
    runs: &[PlannedRun<'_>],
    folder: &ExperimentFolder,
    execution: &Execution,
    stop: &AtomicBool,
) -> Result<bool, ExperimentError> {
    silence_panics();
    let mut bar = ExperimentProgress::new(shell, folder, execution.runner().place(), runs);
    let is_complete = pool::run(
        experiment,
        runs,
        folder,
        (execution.runner(), execution.jobs),
        stop,
        |progress| bar.show(progress),
    );
    bar.finish();
    is_complete
}

/// Submits the remaining runs as a Slurm job, unless the experiment already has a job, and waits
/// for the job. Returns `false` if `stop` became true before the job ended.
fn submit_and_follow(
    shell: Shell,
    slurm: &SlurmCluster,
    platform: Platform,
    runs: &[PlannedRun<'_>],
    folder: &ExperimentFolder,
    stop: &AtomicBool,
) -> Result<bool, ExperimentError> {
    let submitted = match slurm::load_job(folder)? {
        Some(job) => Some(job),
        None => {
            // A job whose id is not saved could never be followed.
            let _awaited = Awaited::begin();
            if is_interrupted() {
                return Ok(false);
            }
            // Another process may have submitted the job before this process got the lock.
            let _lock = folder.lock()?;
            match slurm::load_job(folder)? {
                Some(job) => Some(job),
                None => slurm::submit(slurm, folder, runs, platform)?,
            }
        }
    };
    // Without a job, all runs are already completed.
    let Some(job) = submitted else { return Ok(true) };
    // The job's tasks hold shared locks, too.
    let _lock = folder.lock_shared()?;
    let cluster_option =
        job.cluster.as_ref().map_or_else(String::new, |cluster| format!(" --clusters={cluster}"));
    shell.print_text(&format!(
        "following Slurm job {}; Ctrl-C leaves it running, `scancel{cluster_option} {}` stops it",
        job.id, job.id
    ));
    let mut bar = ExperimentProgress::new(shell, folder, platform, runs);
    let is_complete = slurm::follow(slurm, &job, runs, folder, stop, |progress| bar.show(progress));
    bar.finish();
    is_complete
}

/// The result of executing a part of the runs.
#[derive(Debug, Serialize)]
struct PartResults {
    #[serde(serialize_with = "path_text")]
    folder: PathBuf,
    interrupted: bool,
    runs: usize,
    failures: Vec<RunFailure>,
}

/// How long a part waits for another process that has locked the folder: longer than it takes to
/// submit a job.
const SUBMISSION_LIMIT: Duration = Duration::from_secs(60);
/// The subfolder for the logs of real nodes, with a folder for each run.
const LOGS: &str = "logs";
