//! Submits jobs to a Slurm cluster, and asks for their states.

mod answer;

use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::time::Duration;

use serde::{Deserialize, Serialize};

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
    /// The longest time without an answer from Slurm's controller. After that, following a job
    /// fails.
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

/// Why one of Slurm's commands failed.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct SlurmError(pub String);

impl SlurmCluster {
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
    pub fn sbatch(&self, arguments: &[String], tasks: usize) -> Result<SlurmJob, SlurmError> {
        let output = self.run("sbatch", arguments)?;
        if !output.status.success() {
            return Err(command_error("sbatch", arguments, &output));
        }
        let job = answer::job(&String::from_utf8_lossy(&output.stdout), tasks);
        job.ok_or_else(|| {
            SlurmError(format!(
                "sbatch did not return the id of a job (check with `squeue` that none is left): {}",
                answer::printed(&output)
            ))
        })
    }

    /// The state of each task of a job that is pending or running, with Slurm's reason for it.
    pub fn task_states(&self, job: &SlurmJob) -> Result<Vec<String>, SlurmError> {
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

    /// Runs one of Slurm's commands and returns its standard output. An unsuccessful exit status is
    /// an error.
    pub fn output_of(&self, command: &str, arguments: &[String]) -> Result<String, SlurmError> {
        let output = self.run(command, arguments)?;
        if !output.status.success() {
            return Err(command_error(command, arguments, &output));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    fn run(&self, command: &str, arguments: &[String]) -> Result<Output, SlurmError> {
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
            SlurmError(format!("cannot run {}: {error}; {hint}", path.display()))
        })
    }
}

fn command_error(command: &str, arguments: &[String], output: &Output) -> SlurmError {
    let message = answer::printed(output);
    let is_array = arguments.iter().any(|argument| argument.starts_with("--array="));
    let is_too_large = is_array && TOO_MANY_TASKS.iter().any(|reason| message.contains(reason));
    let advice = if is_too_large { "; `--tasks N` divides the runs among fewer tasks" } else { "" };
    SlurmError(format!("{command} failed ({}): {message}{advice}", output.status))
}

/// Parts of the messages with which `sbatch` refuses a job that has too many tasks.
const TOO_MANY_TASKS: [&str; 3] =
    ["Invalid job array specification", "MaxSubmitJob", "submit limit"];
