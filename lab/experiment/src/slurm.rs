//! Runs an experiment on a Slurm cluster, as an array job. Each task does a share of the runs. All
//! computers of the cluster must have access to the experiment's directory.
//!
//! A task is `synod run --resume DIRECTORY --part I/N`. As on a single computer, completed runs are
//! saved, and the others can be resumed. The directory also stores the id of the job. The job
//! continues even if no process follows it.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::Instant;
use std::{fs, io};

use synod_resources::slurm::{SlurmCluster, SlurmJob};
use synod_subprocess::protocols;
use synod_text::escape;

use crate::ExperimentError;
use crate::folder::ExperimentFolder;
use crate::pool::{PlannedRun, Progress};
use crate::record::RunOutcome;
use crate::summary::{Platform, RunFailure};

/// Loads the job that was last submitted for an experiment. Returns `None` if there is none, or
/// if [`follow`] has seen its end.
pub fn load_job(folder: &ExperimentFolder) -> Result<Option<SlurmJob>, ExperimentError> {
    match fs::read_to_string(folder.path().join(JOB)) {
        Ok(text) => serde_json::from_str(&text)
            .map(Some)
            .map_err(|error| ExperimentError::file(folder.path().join(JOB), "reading", error)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(ExperimentError::file(folder.path().join(JOB), "reading", error)),
    }
}

/// Submits an array job for the runs that have not been completed. Each task does one run, or
/// several if there are more runs than [`tasks_max`](SlurmCluster::tasks_max). Returns `None` if
/// all runs are completed.
pub fn submit(
    cluster: &SlurmCluster,
    folder: &ExperimentFolder,
    runs: &[PlannedRun<'_>],
    place: Platform,
) -> Result<Option<SlurmJob>, ExperimentError> {
    let path = fs::canonicalize(folder.path());
    let path = path.map_err(|error| ExperimentError::file(folder.path(), "finding", error))?;
    let tasks = runs.len().clamp(1, cluster.tasks_max.unwrap_or(TASKS_MAX).max(1));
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
        escape::shell(&cluster.program),
        escape::shell(&path),
        protocols::absolute_options()
    );
    folder.write(SCRIPT, script.as_bytes())?;
    let at_once = cluster.tasks_at_once_max.map_or_else(String::new, |count| format!("%{count}"));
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
        Platform::Real => arguments.extend(cluster.whole_computers()),
        Platform::Simulated => arguments.push("--cpus-per-task=1".to_owned()),
    }
    arguments.extend(cluster.options.iter().cloned());
    arguments.push(path.join(SCRIPT).display().to_string());
    // Failed runs are repeated, so their old outcomes must not be taken for those of this job.
    for (cell, seed, _) in &failed {
        folder.remove(cell, *seed)?;
    }
    let job = cluster.sbatch(&arguments, tasks).inspect_err(|_| {
        for (cell, seed, outcome) in &failed {
            // If an outcome cannot be restored, its run counts as one that has not been done
            // yet.
            let _ = folder.save(cell, *seed, outcome);
        }
    })?;
    folder.write(JOB, crate::folder::to_json(&job).as_bytes())?;
    Ok(Some(job))
}

/// Follows a job until all its tasks have ended, and records a failure for each run that none
/// of them completed. Returns `false` if `stop` became true first; the job then continues.
pub fn follow(
    cluster: &SlurmCluster,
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
            pending.is_empty() || at.elapsed() >= cluster.poll_times.file_delay_max
        }) {
            break;
        }
        if stop.load(Ordering::Relaxed) {
            return Ok(false);
        }
        if ended_at.is_none() && last_query.elapsed() >= cluster.poll_times.queue_interval {
            match cluster.task_states(job) {
                Ok(tasks) => {
                    last_answer = Instant::now();
                    ended_at = tasks.is_empty().then_some(last_answer);
                }
                // A controller that restarts does not answer for a while, but its jobs
                // continue.
                Err(_) if last_answer.elapsed() < cluster.poll_times.silence_max => {}
                Err(error) => return Err(error.into()),
            }
            last_query = Instant::now();
        }
        if ended_at.is_none() || !pending.is_empty() {
            sleep(cluster.poll_times.folder_interval);
        }
    }
    for (index, (cell, seed)) in pending {
        let log_line = last_log_line(folder, job, index);
        let reason =
            format!("its task of job {} ended without completing the run{log_line}", job.id);
        let failure = RunOutcome::Failed(RunFailure { cell: cell.values.clone(), seed, reason });
        progress.done += 1;
        progress.failed += usize::from(folder.save_if_absent(cell, seed, &failure)?);
    }
    report(&progress);
    // Another process that followed the job may have removed the file, and may have submitted
    // another job since.
    if load_job(folder)?.as_ref() == Some(job) {
        let path = folder.path().join(JOB);
        fs::remove_file(&path).map_err(|error| ExperimentError::file(&path, "removing", error))?;
    }
    Ok(true)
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
/// The file with the submitted job.
const JOB: &str = "slurm.json";
/// The script that each task runs.
const SCRIPT: &str = "slurm.sh";
/// The directory of the tasks' logs.
const LOGS: &str = "slurm";
