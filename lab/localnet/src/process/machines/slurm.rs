//! Starts a supervisor on each machine of a Slurm job. The supervisors see the network's directory,
//! where they read the roster and write their addresses.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, ToSocketAddrs as _};
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use synod_resources::slurm::{SlurmCluster, SlurmJob};
use synod_text::escape;

use super::deadline::Deadline;
use super::launch::{Assignment, Greeting};
use super::own_address_towards;
use super::request::Session;
use super::roster::{self, Roster};
use crate::error::LocalnetError;
use crate::folder::files;
use crate::poll::{POLL, Poll};
use crate::process::logs;

/// Submits a job, records it in the roster, and waits for its supervisors. The supervisors end with
/// the returned sessions.
pub(crate) fn launch(
    dir: &Path,
    roster: &mut Roster,
    cluster: &SlurmCluster,
    deadline: &Deadline<'_>,
    on_progress: &dyn Fn(String),
) -> Result<Vec<Session>, LocalnetError> {
    let job = submit(dir, roster, cluster)?;
    roster.job = Some(job.clone());
    roster.save(dir)?;
    let folder = job_folder(dir);
    let mut sessions: Vec<Session> = Vec::new();
    let mut state = String::new();
    let mut query_at = Instant::now();
    loop {
        // Listing the folder refreshes NFS's cache of it.
        let _ = fs::read_dir(&folder).map(Iterator::count);
        let names = fs::read_to_string(folder.join("machines")).unwrap_or_default();
        let mut missing = Vec::new();
        for name in names.lines() {
            if sessions.iter().all(|session| session.machine != name) {
                match greeting_of(&folder, name)? {
                    Some(Ok(address)) => sessions.push(Session::hold(name, address, &roster.key)?),
                    Some(Err(reason)) => return Err(LocalnetError::machine(name, reason)),
                    None => missing.push(name),
                }
            }
        }
        if !sessions.is_empty() && missing.is_empty() {
            sessions.sort_by_key(|it| names.lines().position(|name| name == it.machine));
            return Ok(sessions);
        }
        if Instant::now() >= query_at {
            query_at = Instant::now() + cluster.poll_times.queue_interval;
            state = match cluster.task_states(&job).map(|states| states.into_iter().next()) {
                Ok(Some(state)) => state,
                Ok(None) => return Err(ended_early(&job, &folder)),
                // The error may be transient: a Slurm controller keeps its jobs when it restarts.
                Err(error) => error.to_string(),
            };
        }
        let awaited =
            if missing.is_empty() { "the machines".to_owned() } else { missing.join(", ") };
        let what = format!("waiting for {awaited} of Slurm's job {} ({state})", job.id);
        on_progress(what.clone());
        let log = missing.first().map_or("output".to_owned(), |name| format!("{name}.log"));
        deadline.check(|| what + &logs::printed(&folder.join(log)))?;
        sleep(4 * POLL);
    }
}

/// Cancels the job of a roster, and waits a little for its end.
pub(crate) fn cancel(roster: &Roster, job: &SlurmJob) -> Result<(), LocalnetError> {
    let cluster = SlurmCluster::default();
    if cluster.task_states(job).is_ok_and(|states| states.is_empty()) {
        return Ok(());
    }
    // Match the job's name too, so that an id that Slurm has reused cannot cancel another job.
    let mut arguments = vec!["--quiet".into(), format!("--name={}", job_name(roster))];
    arguments.extend(job.cluster.iter().map(|cluster| format!("--clusters={cluster}")));
    arguments.push(job.id.clone());
    cluster.output_of("scancel", &arguments).map_err(failure)?;
    Poll::within(END_TIME_MAX)
        .every(10 * POLL)
        .until_blocking(|| !cluster.task_states(job).is_ok_and(|it| !it.is_empty()));
    Ok(())
}

/// The assignment of the machine on which this process runs as a step of the job.
pub(crate) fn assignment(dir: &Path) -> Result<Assignment, LocalnetError> {
    let roster = Roster::load(dir)?.ok_or(LocalnetError::NoNetwork { dir: dir.to_owned() })?;
    let machine = std::env::var("SLURMD_NODENAME").map_err(|_| failure("this is not a job"))?;
    let address = Some(own_address(&machine)?);
    Ok(Assignment { machine, network: roster.id, key: roster.key, address, home: Some(dir.into()) })
}

/// Writes a supervisor's greeting to the file that the launching command waits for.
pub(crate) fn greet(dir: &Path, machine: &str, greeting: &str) -> Result<(), LocalnetError> {
    files::write(&job_folder(dir).join(format!("{machine}.json")), greeting.as_bytes())
}

/// Whether a supervisor of the job has already written a greeting for `machine`.
pub(crate) fn has_greeted(dir: &Path, machine: &str) -> bool {
    job_folder(dir).join(format!("{machine}.json")).exists()
}

fn submit(dir: &Path, roster: &Roster, cluster: &SlurmCluster) -> Result<SlurmJob, LocalnetError> {
    let folder = job_folder(dir);
    synod_files::remove_all(&folder).map_err(|error| LocalnetError::io(&folder, error))?;
    files::create_dir(&folder)?;
    let script = format!(
        "#!/usr/bin/env bash\nprogram={}\nnetwork={}\n{}",
        escape::shell(&cluster.program),
        escape::shell(dir),
        include_str!("job.sh")
    );
    files::write(&folder.join("job.sh"), script.as_bytes())?;
    // The job goes on without a machine that fails, and is not started a second time.
    let mut arguments = ["--parsable", "--no-kill", "--no-requeue"].map(String::from).to_vec();
    arguments.push(format!("--output={}/output", folder.display().to_string().replace('%', "%%")));
    arguments.extend(cluster.whole_computers());
    arguments.extend(cluster.options.iter().cloned());
    arguments.push(format!("--job-name={}", job_name(roster)));
    arguments.push(folder.join("job.sh").display().to_string());
    cluster.sbatch(&arguments, 1).map_err(|error| {
        // The job may be in the queue although `sbatch` has not printed its id.
        let name = format!("--name={}", job_name(roster));
        let _ = cluster.output_of("scancel", &["--quiet".to_owned(), name]);
        failure(error)
    })
}

/// A machine's greeting, or why its step has ended without one.
fn greeting_of(folder: &Path, machine: &str) -> Result<Option<Greeting>, LocalnetError> {
    let [greeting, ended, log] =
        ["json", "ended", "log"].map(|kind| folder.join(format!("{machine}.{kind}")));
    let has_ended = ended.exists();
    if greeting.exists() {
        return serde_json::from_str(&files::read(&greeting)?).map(Some).map_err(failure);
    }
    let reason = || format!("synod did not start: {}", logs::last_words(&log).unwrap_or_default());
    Ok(has_ended.then(|| Err(reason())))
}

fn ended_early(job: &SlurmJob, folder: &Path) -> LocalnetError {
    let reason = logs::last_words(&folder.join("output"))
        .unwrap_or("it was cancelled, or its machines do not see the network's directory".into());
    failure(format!("job {} ended before the network started: {reason}", job.id))
}

/// The address by which Slurm knows this machine. Many systems resolve their own name to loopback;
/// the result is then the address from which this machine reaches the others.
fn own_address(machine: &str) -> Result<IpAddr, LocalnetError> {
    let variable = |name| std::env::var(name).unwrap_or_default();
    let mut arguments =
        ["--all", "--noheader", "--Node", "--format=%N %o"].map(String::from).to_vec();
    arguments.push(format!("--nodes={}", variable("SLURM_JOB_NODELIST")));
    let table = SlurmCluster::default().output_of("sinfo", &arguments).map_err(failure)?;
    let mut rows: Vec<_> = table.lines().filter_map(|line| line.split_once(' ')).collect();
    rows.sort_by_key(|(name, _)| *name != machine);
    let submitter = variable("SLURM_SUBMIT_HOST");
    let hosts = rows.into_iter().map(|(_, host)| host.trim()).chain([submitter.as_str()]);
    let addresses = hosts.flat_map(|host| (host, 0).to_socket_addrs()).flatten();
    let mut own = addresses.flat_map(|address| own_address_towards(address.ip()));
    Ok(own.find(|address| !address.is_loopback()).unwrap_or(Ipv4Addr::LOCALHOST.into()))
}

fn job_name(roster: &Roster) -> String {
    format!("synod-{}", roster.id)
}

fn job_folder(dir: &Path) -> PathBuf {
    roster::folder(dir).join("job")
}

fn failure(reason: impl ToString) -> LocalnetError {
    LocalnetError::Slurm { reason: reason.to_string() }
}

/// How long `cancel` waits. It is short, because a job with a failed machine stays in the queue
/// until Slurm has given that machine up.
const END_TIME_MAX: Duration = Duration::from_secs(5);
