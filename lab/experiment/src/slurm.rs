//! Runs an experiment on a Slurm cluster, as an array job. Each task does a share of the runs. All
//! computers of the cluster must have access to the experiment's directory.
//!
//! A task is `synod run --resume DIRECTORY --part I/N`. As on a single computer, completed runs are
//! saved, and the others can be resumed. The directory also stores the id of the job. The job
//! continues even if no process follows it.

mod answer;

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use synod_text::escape;

use crate::folder::ExperimentFolder;
use crate::pool::{PlannedRun, Progress};
use crate::record::RunOutcome;
use crate::summary::{Platform, RunFailure};
use crate::{ExperimentError, protocols};

/// Access to a cluster with Slurm.
#[derive(Clone, Debug, Default)]
pub struct SlurmCluster {
    /// The directory of Slurm's commands, if they are not on the `PATH`.
    pub commands: Option<PathBuf>,
    /// The path of the `synod` program on all computers of the cluster.
    pub program: PathBuf,
    /// Options for `sbatch`, such as `--partition=long`.
    pub options: Vec<String>,
    /// The maximum number of tasks that may run at one time, if there is a limit.
    pub tasks_at_once_max: Option<usize>,
    /// The maximum number of tasks of a job. `None` stands for 1,000, the greatest index that Slurm
    /// allows by default (`MaxArraySize` is 1,001). A user's quota can be lower.
    pub tasks_max: Option<usize>,
    /// The intervals and timeouts for following a job.
    pub poll_times: PollTimes,
}

/// The intervals and timeouts for following a job.
#[derive(Clone, Copy, Debug)]
pub struct PollTimes {
    /// The time between two checks of the directory.
    pub folder_interval: Duration,
    /// The time between two queries of Slurm. Its controller serves the whole cluster, so they
    /// should be rare.
    pub queue_interval: Duration,
    /// The longest delay until a file that another computer wrote is visible here.
    pub file_delay_max: Duration,
    /// The longest time without an answer from Slurm's controller. After that,
    /// [`SlurmCluster::follow`] fails.
    pub silence_max: Duration,
}

impl Default for PollTimes {
    /// `file_delay_max` is for NFS, whose clients may see a new file up to a minute late (the
    /// default of `acdirmax`).
    fn default() -> Self {
        Self {
            folder_interval: Duration::from_millis(500),
            queue_interval: Duration::from_secs(5),
            file_delay_max: Duration::from_secs(70),
            silence_max: Duration::from_secs(600),
        }
    }
}

/// A submitted array job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlurmJob {
    /// Slurm's id of the job.
    #[serde(deserialize_with = "answer::stored_id")]
    pub id: String,
    /// The cluster of the job, if `sbatch` named one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "answer::stored_cluster")]
    pub cluster: Option<String>,
    /// The number of tasks into which all runs are divided. Task i mod `tasks` + 1 does the run
    /// with index i. Only tasks with pending runs are submitted.
    pub tasks: usize,
}

impl SlurmJob {
    /// Loads the job that was last submitted for an experiment. Returns `None` if there is none, or
    /// if [`SlurmCluster::follow`] has seen its end.
    pub fn load(folder: &ExperimentFolder) -> Result<Option<Self>, ExperimentError> {
        match fs::read_to_string(folder.path().join(JOB)) {
            Ok(text) => serde_json::from_str(&text)
                .map(Some)
                .map_err(|error| ExperimentError::file(folder.path().join(JOB), "reading", error)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(ExperimentError::file(folder.path().join(JOB), "reading", error)),
        }
    }
}

impl SlurmCluster {
    /// Submits an array job for the runs that have not been completed. Each task does one run, or
    /// several if there are more runs than [`tasks_max`](Self::tasks_max). Returns `None` if all
    /// runs are completed.
    pub fn submit(
        &self,
        folder: &ExperimentFolder,
        runs: &[PlannedRun<'_>],
        place: Platform,
    ) -> Result<Option<SlurmJob>, ExperimentError> {
        let path = fs::canonicalize(folder.path());
        let path = path.map_err(|error| ExperimentError::file(folder.path(), "finding", error))?;
        let tasks = runs.len().clamp(1, self.tasks_max.unwrap_or(TASKS_MAX).max(1));
        let mut pending_tasks = BTreeSet::new();
        let mut failed = Vec::new();
        for (index, (cell, seed)) in runs.iter().enumerate() {
            match folder.load(cell, *seed)? {
                Some(RunOutcome::Done { .. }) => continue,
                Some(outcome @ RunOutcome::Failed(_)) => failed.push((*cell, *seed, outcome)),
                None => {}
            }
            pending_tasks.insert(task_of_run(index, tasks));
        }
        if pending_tasks.is_empty() {
            return Ok(None);
        }
        folder.create_dir(LOGS)?;
        // Not every `sh` reads the quotes around control characters.
        let script = format!(
            "#!/usr/bin/env bash\nexec {} run --resume {} --part \
             \"$SLURM_ARRAY_TASK_ID/{tasks}\" --jobs 1{}\n",
            escape::shell(&self.program),
            escape::shell(&path),
            protocols::absolute_options()
        );
        folder.write(SCRIPT, script.as_bytes())?;
        let at_once = self.tasks_at_once_max.map_or_else(String::new, |count| format!("%{count}"));
        // Slurm replaces patterns such as `%A` in this path, so the directory's own percent signs
        // are doubled.
        let log = path.join(LOGS).display().to_string().replace('%', "%%") + "/%A-%a.log";
        let mut arguments = vec![
            "--parsable".to_owned(),
            "--job-name=synod".to_owned(),
            format!("--array={}{at_once}", ranges(&pending_tasks)),
            "--ntasks=1".to_owned(),
            format!("--output={log}"),
        ];
        match place {
            // Networks of real processes on one computer would disturb each other's measurements.
            Platform::Real => arguments.extend(self.whole_computers()),
            Platform::Simulated => arguments.push("--cpus-per-task=1".to_owned()),
        }
        arguments.extend(self.options.iter().cloned());
        arguments.push(path.join(SCRIPT).display().to_string());
        // Failed runs are repeated, so their old outcomes must not be taken for those of this job.
        for (cell, seed, _) in &failed {
            folder.remove(cell, *seed)?;
        }
        let job = self.sbatch(&arguments, tasks).inspect_err(|_| {
            for (cell, seed, outcome) in &failed {
                // If an outcome cannot be restored, its run counts as one that has not been done
                // yet.
                let _ = folder.save(cell, *seed, outcome);
            }
        })?;
        folder.write(JOB, crate::folder::to_json(&job).as_bytes())?;
        Ok(Some(job))
    }

    /// The options of `sbatch` that ask for whole computers.
    pub fn whole_computers(&self) -> Vec<String> {
        // An exclusive computer comes with all its processors, but only `--mem=0` asks for all its
        // memory. sbatch refuses it beside `--mem-per-cpu`.
        let sets_memory = |it: &String| it.starts_with("--mem=") || it.starts_with("--mem-per-");
        let mut options = vec!["--exclusive".to_owned()];
        options.extend((!self.options.iter().any(sets_memory)).then(|| "--mem=0".to_owned()));
        options
    }

    /// Submits a job of this many tasks. `--parsable` must be among the arguments.
    pub fn sbatch(&self, arguments: &[String], tasks: usize) -> Result<SlurmJob, ExperimentError> {
        let output = self.run("sbatch", arguments)?;
        if !output.status.success() {
            return Err(command_error("sbatch", arguments, &output));
        }
        let job = answer::job(&String::from_utf8_lossy(&output.stdout), tasks);
        job.ok_or_else(|| {
            ExperimentError::Slurm(format!(
                "sbatch did not return the id of a job (check with `squeue` that none is left): {}",
                answer::printed(&output)
            ))
        })
    }

    /// The state of each task of a job that is pending or running, with Slurm's reason for it.
    pub fn task_states(&self, job: &SlurmJob) -> Result<Vec<String>, ExperimentError> {
        let mut arguments = ["--noheader", "--array", "--format=%T: %r", "--jobs", &job.id]
            .map(str::to_owned)
            .to_vec();
        arguments.extend(job.cluster.iter().map(|cluster| format!("--clusters={cluster}")));
        let output = self.run("squeue", &arguments)?;
        let error = String::from_utf8_lossy(&output.stderr);
        if output.status.success() {
            return Ok(answer::task_states(&String::from_utf8_lossy(&output.stdout)));
        }
        // Slurm forgets a job some minutes after its end.
        if error.contains("Invalid job id") {
            Ok(Vec::new())
        } else {
            Err(command_error("squeue", &arguments, &output))
        }
    }

    /// Follows a job until all its tasks have ended, and records a failure for each run that none
    /// of them completed. Returns `false` if `stop` became true first; the job then continues.
    pub fn follow(
        &self,
        job: &SlurmJob,
        runs: &[PlannedRun<'_>],
        folder: &ExperimentFolder,
        stop: &AtomicBool,
        mut report: impl FnMut(&Progress),
    ) -> Result<bool, ExperimentError> {
        let mut progress = Progress { done: 0, total: runs.len(), failed: 0, last: None };
        let mut pending: Vec<(usize, PlannedRun<'_>)> = runs.iter().copied().enumerate().collect();
        let mut last_query = Instant::now();
        let mut last_answer = Instant::now();
        let mut ended_at: Option<Instant> = None;
        let mut is_first_look = true;
        loop {
            let mut still_pending = Vec::new();
            folder.refresh();
            for (index, (cell, seed)) in pending {
                match folder.load(cell, seed)? {
                    Some(outcome) => {
                        progress.done += 1;
                        progress.failed += usize::from(matches!(outcome, RunOutcome::Failed(_)));
                        // Runs that had ended before say nothing about the time that is left.
                        if !is_first_look {
                            let last = Some((cell.values.clone(), seed));
                            report(&Progress { last, ..progress.clone() });
                        }
                    }
                    None => still_pending.push((index, (cell, seed))),
                }
            }
            pending = still_pending;
            is_first_look = false;
            report(&progress);
            if ended_at.is_some_and(|at| {
                pending.is_empty() || at.elapsed() >= self.poll_times.file_delay_max
            }) {
                break;
            }
            if stop.load(Ordering::Relaxed) {
                return Ok(false);
            }
            if ended_at.is_none() && last_query.elapsed() >= self.poll_times.queue_interval {
                match self.task_states(job) {
                    Ok(tasks) => {
                        last_answer = Instant::now();
                        ended_at = tasks.is_empty().then_some(last_answer);
                    }
                    // A controller that restarts does not answer for a while, but its jobs
                    // continue.
                    Err(_) if last_answer.elapsed() < self.poll_times.silence_max => {}
                    Err(error) => return Err(error),
                }
                last_query = Instant::now();
            }
            if ended_at.is_none() || !pending.is_empty() {
                sleep(self.poll_times.folder_interval);
            }
        }
        for (index, (cell, seed)) in pending {
            let log_line = last_log_line(folder, job, index);
            let reason =
                format!("its task of job {} ended without completing the run{log_line}", job.id);
            let failure =
                RunOutcome::Failed(RunFailure { cell: cell.values.clone(), seed, reason });
            progress.done += 1;
            progress.failed += usize::from(folder.save_if_absent(cell, seed, &failure)?);
        }
        report(&progress);
        // Another process that followed the job may have removed the file, and may have submitted
        // another job since.
        if SlurmJob::load(folder)?.as_ref() == Some(job) {
            let path = folder.path().join(JOB);
            fs::remove_file(&path)
                .map_err(|error| ExperimentError::file(&path, "removing", error))?;
        }
        Ok(true)
    }

    /// Runs one of Slurm's commands and returns its standard output. An unsuccessful exit status is
    /// an error.
    pub fn output_of(
        &self,
        command: &str,
        arguments: &[String],
    ) -> Result<String, ExperimentError> {
        let output = self.run(command, arguments)?;
        if !output.status.success() {
            return Err(command_error(command, arguments, &output));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    fn run(&self, command: &str, arguments: &[String]) -> Result<Output, ExperimentError> {
        let path = self
            .commands
            .as_deref()
            .map_or_else(|| PathBuf::from(command), |folder| folder.join(command));
        let mut process = Command::new(&path);
        // The user's defaults, such as SQUEUE_STATES, would hide tasks or spare them.
        let is_filter =
            |name: &str| ["SCANCEL_", "SINFO_", "SQUEUE_"].iter().any(|it| name.starts_with(it));
        for (name, _) in std::env::vars_os().filter(|(name, _)| is_filter(&name.to_string_lossy()))
        {
            process.env_remove(name);
        }
        // A process group of its own, so that Ctrl-C does not reach the command.
        process.args(arguments).process_group(0).output().map_err(|error| {
            let hint = "are Slurm's commands installed on this computer?";
            ExperimentError::Slurm(format!("cannot run {}: {error}; {hint}", path.display()))
        })
    }
}

fn command_error(command: &str, arguments: &[String], output: &Output) -> ExperimentError {
    let message = answer::printed(output);
    let is_array = arguments.iter().any(|argument| argument.starts_with("--array="));
    let is_too_large = is_array && TOO_MANY_TASKS.iter().any(|reason| message.contains(reason));
    let advice = if is_too_large { "; `--tasks N` divides the runs among fewer tasks" } else { "" };
    ExperimentError::Slurm(format!("{command} failed ({}): {message}{advice}", output.status))
}

/// The last line in the log of the task for the run with this index, with a colon before it. An
/// empty string if the log is empty or missing.
fn last_log_line(folder: &ExperimentFolder, job: &SlurmJob, run_index: usize) -> String {
    let log = folder.path().join(LOGS).join(format!(
        "{}-{}.log",
        job.id,
        task_of_run(run_index, job.tasks)
    ));
    let text = fs::read_to_string(log).unwrap_or_default();
    text.lines()
        .rfind(|line| !line.trim().is_empty())
        .map_or_else(String::new, |line| format!(": {}", line.trim()))
}

/// The number of the task that does the run with this index. The division must be the same as that
/// of [`RunShare`](crate::pool::RunShare).
const fn task_of_run(run_index: usize, tasks: usize) -> usize {
    run_index % tasks + 1
}

/// Numbers as ranges in Slurm's notation, such as "1-3,7".
fn ranges(numbers: &BTreeSet<usize>) -> String {
    let mut ranges: Vec<(usize, usize)> = Vec::new();
    for &number in numbers {
        match ranges.last_mut() {
            Some((_, last)) if *last + 1 == number => *last = number,
            Some(_) | None => ranges.push((number, number)),
        }
    }
    let range = |(first, last): &(usize, usize)| {
        if first == last { first.to_string() } else { format!("{first}-{last}") }
    };
    ranges.iter().map(range).collect::<Vec<_>>().join(",")
}

/// The default of [`SlurmCluster::tasks_max`].
const TASKS_MAX: usize = 1_000;
/// Parts of the messages with which `sbatch` refuses a job that has too many tasks.
const TOO_MANY_TASKS: [&str; 3] =
    ["Invalid job array specification", "MaxSubmitJob", "submit limit"];
/// The file with the submitted job.
const JOB: &str = "slurm.json";
/// The script that each task runs.
const SCRIPT: &str = "slurm.sh";
/// The directory of the tasks' logs.
const LOGS: &str = "slurm";
