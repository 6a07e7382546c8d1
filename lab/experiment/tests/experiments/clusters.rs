//! Array jobs on a mock of Slurm, whose commands are shell scripts.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use synod_experiment::folder::ExperimentFolder;
use synod_experiment::grid::{self, GridCell};
use synod_experiment::pool::{self, Progress, RunShare};
use synod_experiment::record::{RunCost, RunOutcome, RunRecord, SimulationRunner};
use synod_experiment::summary::{Platform, RunFailure};
use synod_experiment::{Experiment, ExperimentError, slurm};
use synod_resources::slurm::{PollTimes, SlurmCluster, SlurmJob};

use super::SMALL;
use super::runs::manifest;

/// Writes an executable shell script with this name into a directory.
fn write_command(folder: &Path, name: &str, script: &str) {
    let path = folder.join(name);
    fs::write(&path, format!("#!/bin/sh\n{script}\n")).expect("the file can be written");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("the mode can be set");
}

fn mock_cluster(commands: &Path) -> SlurmCluster {
    SlurmCluster {
        commands: Some(commands.to_path_buf()),
        program: "/opt/it's synod".into(),
        options: vec!["--partition=long".to_owned()],
        tasks_at_once_max: Some(7),
        tasks_max: None,
        poll_times: PollTimes {
            folder_interval: Duration::from_millis(5),
            queue_interval: Duration::from_millis(20),
            file_delay_max: Duration::from_millis(50),
            silence_max: Duration::ZERO,
        },
    }
}

/// Creates the directory of an experiment with eight runs, none of which has an outcome yet.
fn create_small_experiment(runs: &Path) -> (ExperimentFolder, Experiment, Vec<GridCell>) {
    let experiment = Experiment::parse(SMALL).expect("the experiment is valid");
    let cells = grid::cells(&experiment, SMALL).expect("the cells are valid");
    let folder =
        ExperimentFolder::create(runs, &experiment, &manifest(&SimulationRunner, &experiment))
            .expect("the directory can be created");
    (folder, experiment, cells)
}

fn completed(run: &pool::PlannedRun<'_>) -> RunOutcome {
    let cell = run.0.values.clone();
    let seed = run.1;
    let record =
        RunRecord { cell, seed, figures: [].into(), sent: [].into(), ..RunRecord::default() };
    RunOutcome::Done { record, cost: RunCost::default() }
}

#[test]
fn a_job_has_a_task_for_each_pending_run_and_a_run_without_an_outcome_counts_as_failed() {
    let runs_dir = tempfile::tempdir().expect("a temporary directory can be created");
    let bin = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, experiment, cells) = create_small_experiment(runs_dir.path());
    let runs = pool::planned_runs(&experiment, &cells, &folder).expect("the runs can be planned");
    assert_eq!(runs.len(), 8);
    write_command(
        bin.path(),
        "sbatch",
        &format!(
            "printf '%s\\n' \"$@\" > {}/arguments; echo Welcome; echo '42;here'",
            bin.path().display()
        ),
    );
    let slurm = mock_cluster(bin.path());
    // The first run is completed, and the third has failed before.
    folder.save(runs[0].0, runs[0].1, &completed(&runs[0])).expect("the file can be written");
    let failure = RunFailure {
        cell: runs[2].0.values.clone(),
        seed: runs[2].1,
        reason: "an earlier failure".to_owned(),
    };
    folder
        .save(runs[2].0, runs[2].1, &RunOutcome::Failed(failure))
        .expect("the file can be written");
    let job = slurm::submit(&slurm, &folder, &runs, Platform::Simulated)
        .expect("the job is submitted")
        .expect("runs are pending");
    assert_eq!(job, SlurmJob { id: "42".to_owned(), cluster: Some("here".to_owned()), tasks: 8 });
    assert_eq!(slurm::load_job(&folder).expect("the job's file can be read"), Some(job.clone()));
    let path = fs::canonicalize(folder.path()).expect("the directory exists").display().to_string();
    let arguments = fs::read_to_string(bin.path().join("arguments")).expect("`sbatch` was called");
    let expected = format!(
        "--parsable\n--job-name=synod\n--array=2-8%7\n--ntasks=1\n\
         --output={path}/slurm/%A-%a.log\n--cpus-per-task=1\n--partition=long\n{path}/slurm.sh\n"
    );
    assert_eq!(arguments, expected);
    let script =
        fs::read_to_string(folder.path().join("slurm.sh")).expect("the job's script was written");
    let call = format!(
        "exec \"/opt/it's synod\" run --resume {} --part \"$SLURM_ARRAY_TASK_ID/8\" \
         --jobs 1\n",
        synod_text::escape::shell(&path)
    );
    assert!(script.ends_with(&call), "{script}");

    // All tasks except 3 and 4, whose runs have the indices 2 and 3, complete their runs. Only task
    // 4 has a log.
    for index in [1, 4, 5, 6, 7] {
        folder
            .save(runs[index].0, runs[index].1, &completed(&runs[index]))
            .expect("the file can be written");
    }
    fs::write(folder.path().join("slurm/42-4.log"), "loading\nout of memory\n\n")
        .expect("the file can be written");
    // The first query finds a running task. After that, Slurm no longer knows the job.
    let flag = bin.path().join("queried").display().to_string();
    write_command(
        bin.path(),
        "squeue",
        &format!(
            "echo \"$@\" > {flag}.arguments; \
             test -e {flag} && echo 'slurm_load_jobs error: Invalid job id specified' >&2 \
             && exit 1; \
             touch {flag}; echo 'CLUSTER: here'; echo RUNNING"
        ),
    );
    let mut last = None;
    let followed =
        slurm::follow(&slurm, &job, &runs, &folder, &AtomicBool::new(false), |progress| {
            last = Some(progress.clone())
        });
    assert!(followed.expect("the job ends"));
    let Progress { done, total, failed, .. } = last.expect("progress was reported");
    assert_eq!((done, total, failed), (8, 8, 2));
    let reason = |index: usize| match folder
        .load(runs[index].0, runs[index].1)
        .expect("the outcome can be read")
    {
        Some(RunOutcome::Failed(failure)) => failure.reason,
        Some(RunOutcome::Done { .. }) | None => panic!("run {index} must have failed"),
    };
    assert_eq!(
        reason(2),
        "its task of job 42 ended without completing the run",
        "the old failure must be replaced"
    );
    let arguments = fs::read_to_string(format!("{flag}.arguments")).expect("`squeue` was called");
    assert_eq!(arguments, "--noheader --array --format=%T: %r --jobs 42 --clusters=here\n");
    assert_eq!(reason(3), "its task of job 42 ended without completing the run: out of memory");
    let job_file = slurm::load_job(&folder).expect("a missing file is not an error");
    assert_eq!(job_file, None, "the job's file must be removed when the job ends");
}

#[test]
fn a_job_continues_if_no_process_follows_it_and_an_unreachable_controller_is_an_error() {
    let runs_dir = tempfile::tempdir().expect("a temporary directory can be created");
    let bin = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, experiment, cells) = create_small_experiment(runs_dir.path());
    let runs = pool::planned_runs(&experiment, &cells, &folder).expect("the runs can be planned");
    let slurm = mock_cluster(bin.path());
    let missing = slurm::submit(&slurm, &folder, &runs, Platform::Real)
        .expect_err("there is no `sbatch`")
        .to_string();
    assert!(
        missing.contains("cannot run") && missing.contains("Slurm's commands installed"),
        "{missing}"
    );
    write_command(
        bin.path(),
        "sbatch",
        "echo 'sbatch: error: invalid partition specified: long' >&2; exit 1",
    );
    let refused =
        slurm::submit(&slurm, &folder, &runs, Platform::Real).expect_err("`sbatch` fails");
    assert!(
        matches!(&refused, ExperimentError::Slurm(text) if text.contains("invalid partition")),
        "{refused}"
    );
    assert_eq!(slurm::load_job(&folder).expect("a missing file is not an error"), None);
    for exit in [0, 1] {
        write_command(
            bin.path(),
            "sbatch",
            &format!("echo 'No project'; echo Bye >&2; exit {exit}"),
        );
        let error =
            slurm::submit(&slurm, &folder, &runs, Platform::Real).expect_err("there is no id");
        assert!(error.to_string().ends_with(": No project; Bye"), "{error}");
    }
    write_command(bin.path(), "sbatch", "echo 43");
    write_command(bin.path(), "squeue", "echo 'Unable to contact slurm controller' >&2; exit 1");
    let job = slurm::submit(&slurm, &folder, &runs, Platform::Real)
        .expect("the job is submitted")
        .expect("all runs are pending");
    assert!(
        !slurm::follow(&slurm, &job, &runs, &folder, &AtomicBool::new(true), |_| {})
            .expect("Slurm is not queried")
    );
    assert_eq!(
        slurm::load_job(&folder).expect("the file can be read"),
        Some(job.clone()),
        "the job must continue"
    );
    let unreachable = slurm.task_states(&job).expect_err("`squeue` fails").to_string();
    assert!(unreachable.contains("Unable to contact"), "{unreachable}");
    slurm::follow(&slurm, &job, &runs, &folder, &AtomicBool::new(false), |_| {})
        .expect_err("Slurm has not answered for too long");
    // A failed query is repeated until `silence_max` has passed.
    let flag = bin.path().join("queried").display().to_string();
    write_command(
        bin.path(),
        "squeue",
        &format!("test -e {flag} && exit 0; touch {flag}; echo 'Socket timed out' >&2; exit 1"),
    );
    let retrying = SlurmCluster {
        poll_times: PollTimes { silence_max: Duration::from_secs(60), ..slurm.poll_times },
        ..slurm.clone()
    };
    let mut failed = 0;
    let followed =
        slurm::follow(&retrying, &job, &runs, &folder, &AtomicBool::new(false), |progress| {
            failed = progress.failed
        });
    assert!(followed.expect("the job ends"));
    assert_eq!(failed, 8, "all runs must count as failed, because none was completed");
    // Completed runs need no task.
    for run in &runs {
        folder.save(run.0, run.1, &completed(run)).expect("the file can be written");
    }
    assert_eq!(
        slurm::submit(&slurm, &folder, &runs, Platform::Real).expect("Slurm is not called"),
        None
    );
}

#[test]
fn a_quota_divides_the_runs_among_fewer_tasks_and_real_peers_get_a_whole_computer() {
    let runs_dir = tempfile::tempdir().expect("a temporary directory can be created");
    let bin = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, experiment, cells) = create_small_experiment(runs_dir.path());
    let runs = pool::planned_runs(&experiment, &cells, &folder).expect("the runs can be planned");
    let slurm = mock_cluster(bin.path());
    write_command(bin.path(), "sbatch", "echo 'error: AssocMaxSubmitJobLimit' >&2; exit 1");
    let refused = slurm::submit(&slurm, &folder, &runs, Platform::Real)
        .expect_err("the quota is exceeded")
        .to_string();
    assert!(refused.contains("`--tasks N`"), "{refused}");
    let path = bin.path().join("arguments");
    write_command(
        bin.path(),
        "sbatch",
        &format!("printf '%s\\n' \"$@\" > {}; echo 44", path.display()),
    );
    let mut limited = SlurmCluster { tasks_max: Some(3), ..slurm };
    let job = slurm::submit(&limited, &folder, &runs, Platform::Real)
        .expect("the job is submitted")
        .expect("runs are pending");
    assert_eq!(job.tasks, 3);
    let arguments = fs::read_to_string(&path).expect("`sbatch` was called");
    assert!(
        arguments.contains("--array=1-3%7\n") && arguments.contains("--exclusive\n--mem=0\n"),
        "{arguments}"
    );
    // A user's own limit of memory takes the place of ours.
    limited.options.push("--mem-per-cpu=4G".to_owned());
    slurm::submit(&limited, &folder, &runs, Platform::Real).expect("the job is submitted");
    let arguments = fs::read_to_string(&path).expect("`sbatch` was called");
    assert!(
        arguments.contains("--mem-per-cpu=4G\n") && !arguments.contains("--mem=0"),
        "{arguments}"
    );
}

#[test]
fn the_users_defaults_for_squeue_are_ignored() {
    if std::env::var_os("SQUEUE_STATES").is_none() {
        // Only a new process can have another environment.
        let program = std::env::current_exe().expect("the test's program is known");
        let this_test = "tests::clusters::the_users_defaults_for_squeue_are_ignored";
        let output = Command::new(program)
            .args(["--exact", this_test])
            .env("SQUEUE_STATES", "PENDING")
            .output();
        let output = output.expect("the test can be started again");
        assert!(output.status.success(), "{output:?}");
        return;
    }
    let bin = tempfile::tempdir().expect("a temporary directory can be created");
    write_command(bin.path(), "squeue", "env | grep -q '^SQUEUE_' && echo PENDING; exit 0");
    let job = SlurmJob { id: "45".to_owned(), cluster: None, tasks: 1 };
    assert_eq!(mock_cluster(bin.path()).task_states(&job).expect("`squeue` succeeds").len(), 0);
}

#[test]
fn a_share_waits_while_its_job_is_being_submitted() {
    let runs_dir = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, _, _) = create_small_experiment(runs_dir.path());
    let submitting = folder.lock().expect("no process runs");
    folder.lock_shared_within(Duration::ZERO).expect_err("the directory is locked");
    let task =
        std::thread::spawn(move || folder.lock_shared_within(Duration::from_secs(60)).map(drop));
    drop(submitting);
    task.join().expect("the thread ends").expect("the share can run after the submission");
}

#[test]
fn every_run_belongs_to_exactly_one_share() {
    for of in 1..=9 {
        let mut all: Vec<usize> = (1..=of)
            .flat_map(|number| RunShare { number, of }.select((0..8).collect::<Vec<_>>()))
            .collect();
        all.sort_unstable();
        assert_eq!(
            all,
            (0..8).collect::<Vec<_>>(),
            "each run must belong to exactly one of {of} shares"
        );
    }
    assert_eq!("3/8".parse(), Ok(RunShare { number: 3, of: 8 }));
    for wrong in ["0/8", "9/8", "3", "3/", "-1/8", "a/b"] {
        wrong.parse::<RunShare>().expect_err(wrong);
    }
}

#[test]
fn shares_can_run_at_the_same_time_but_not_while_the_whole_experiment_runs() {
    let runs_dir = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, _, _) = create_small_experiment(runs_dir.path());
    let first = folder.lock_shared().expect("no process runs");
    let second = folder.lock_shared().expect("shares can run together");
    folder.lock().expect_err("two shares are running");
    drop(first);
    folder.lock().expect_err("one share is running");
    drop(second);
    let whole = folder.lock().expect("no process runs");
    folder.lock_shared().expect_err("the whole experiment is running");
    drop(whole);
}
