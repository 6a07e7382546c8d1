//! Starts, finds and signals nodes' processes.
//!
//! The operating system reuses process ids. Before each signal, the process's command line is
//! therefore checked for the path of the node's configuration file.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use std::{io, thread};

use nix::errno::Errno;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::{self, Signal};
use nix::unistd::{Pid, getpgid};
use serde::{Deserialize, Serialize};
use synod_subprocess::protocols;
use sysinfo::{ProcessRefreshKind, ProcessStatus, ProcessesToUpdate, System, UpdateKind};

use super::core_wait::CoreWait;
use crate::error::LocalnetError;
use crate::folder::Folder;
use crate::folder::names::{PLAYER_PID, SCENARIO};
use crate::folder::wallets::PASSPHRASE_VARIABLE;
use crate::poll::Poll;
use crate::process::STOP_GRACE;

/// The state of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// Stopped by SIGSTOP.
    Paused,
    /// Running.
    Running,
}

/// Starts `program WORDS --config CONFIG` in its own process group, with its output appended to
/// `log`. The new process ends when the process `supervisor` does, if one is given.
pub fn spawn(
    program: &Path,
    words: &[&str],
    config: &Path,
    log: &Path,
    supervisor: Option<u32>,
) -> io::Result<Child> {
    let output = File::options().create(true).append(true).open(log)?;
    let mut command = Command::new(program);
    protocols::pass_to(&mut command).args(words).arg("--config").arg(config);
    if let Some(pid) = supervisor {
        command.arg("--attached").arg(pid.to_string());
    }
    let mut child = command
        .env("NO_COLOR", "1")
        // Other programs of this user can read a process's environment.
        .env_remove(PASSPHRASE_VARIABLE)
        .stdin(Stdio::null())
        .stdout(output.try_clone()?)
        .stderr(output)
        // Ctrl-C in a terminal must reach only this process, which stops the nodes in order.
        .process_group(0)
        .spawn()?;
    // Wait until the system lists the new process with its command line, by which it is recognised.
    // That takes microseconds.
    let deadline = Instant::now() + VISIBLE_TIMEOUT;
    while activity(child.id(), config).is_none() && child.try_wait()?.is_none() {
        if Instant::now() >= deadline {
            // No supervisor could find the process, so it would run for ever.
            child.kill()?;
            child.wait()?;
            return Err(io::Error::other(
                "the new process does not appear in the list of processes",
            ));
        }
        thread::yield_now();
    }
    Ok(child)
}

/// The maximum time for a new process to appear in the list of processes.
const VISIBLE_TIMEOUT: Duration = Duration::from_secs(10);

/// Checks that this system lists processes with their command lines, by which nodes are recognised.
/// Linux does if `/proc` is mounted; macOS always does.
pub fn check_visible() -> Result<(), LocalnetError> {
    let kind = ProcessRefreshKind::nothing().with_cmd(UpdateKind::Always);
    let is_visible = inspect(std::process::id(), kind, |process| !process.cmd().is_empty());
    if is_visible == Some(true) { Ok(()) } else { Err(LocalnetError::NoProcessList) }
}

/// Sends SIGTERM to this process as soon as the process `pid` has ended.
pub fn end_with(pid: u32) -> io::Result<()> {
    let watch = move || {
        Poll::endless().every(SUPERVISOR_CHECK_INTERVAL).until_blocking(|| has_ended(pid));
        signal::kill(Pid::this(), Signal::SIGTERM).expect("a process can signal itself");
    };
    thread::Builder::new().name("synod-attached".into()).spawn(watch).map(|_| ())
}

/// The interval at which a node checks that its supervisor is alive.
const SUPERVISOR_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Raises the limit on open files for this process and its children as far as is allowed. Returns
/// the resulting limit.
pub fn raise_open_files() -> u64 {
    let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) else { return u64::MAX };
    let raised = hard.min(OPEN_FILES);
    let is_raised = raised > soft && setrlimit(Resource::RLIMIT_NOFILE, raised, hard).is_ok();
    if is_raised { raised } else { soft }
}

/// The limit on open files to ask for. No command needs more, and macOS allows no more
/// (`OPEN_MAX`).
const OPEN_FILES: u64 = 10_240;

/// The state of process `pid`, if it is the node started with `config`.
pub fn activity(pid: u32, config: &Path) -> Option<Activity> {
    inspect(pid, ProcessRefreshKind::nothing().with_cmd(UpdateKind::Always), |process| {
        if !process.cmd().iter().any(|argument| is_config(argument, config)) {
            return None;
        }
        match process.status() {
            ProcessStatus::Stop | ProcessStatus::Tracing => Some(Activity::Paused),
            status if is_dead(status) => None,
            _ => Some(Activity::Running),
        }
    })?
}

/// Whether a node's argument is the path `config`, or was its path until the network's directory
/// was renamed.
fn is_config(argument: &OsStr, config: &Path) -> bool {
    let named = Path::new(argument);
    // PEER/node.toml
    let have_same_end = || named.iter().rev().take(2).eq(config.iter().rev().take(2));
    named == config || (named.is_absolute() && have_same_end() && !named.exists())
}

const fn is_dead(status: ProcessStatus) -> bool {
    matches!(status, ProcessStatus::Dead | ProcessStatus::Zombie)
}

/// A node's process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerProcess {
    /// Its process id.
    pub pid: u32,
    /// The configuration file that it was started with.
    pub config: PathBuf,
}

impl PeerProcess {
    /// The node's name, which is the name of its folder.
    pub fn name(&self) -> String {
        let folder = self.config.parent().and_then(Path::file_name);
        folder.unwrap_or_default().to_string_lossy().into_owned()
    }
}

/// The processes that [`spawn`] started with a configuration `DIR/PEER/node.toml`. The directory
/// `dir` must be absolute, and need not exist any more.
pub fn find_peers(dir: &Path) -> Vec<PeerProcess> {
    let mut system = System::new();
    let kind = ProcessRefreshKind::nothing().without_tasks().with_cmd(UpdateKind::Always);
    system.refresh_processes_specifics(ProcessesToUpdate::All, true, kind);
    let mut found = Vec::new();
    for (pid, process) in system.processes() {
        let mut arguments = process.cmd().windows(3);
        let config = arguments.find_map(|window| match window {
            [node, option, config] if node == "node" && option == "--config" => {
                Some(Path::new(config))
            }
            _ => None,
        });
        if let Some(config) = config.filter(|config| config.ancestors().nth(2) == Some(dir))
            && !is_dead(process.status())
        {
            found.push(PeerProcess { pid: pid.as_u32(), config: config.to_owned() });
        }
    }
    found.sort_by(|left, right| left.config.cmp(&right.config));
    found
}

/// The processor time and memory that a process has used.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct ResourceUsage {
    /// User and system time, in seconds.
    pub cpu_seconds: f64,
    /// Resident memory, in bytes.
    pub memory_bytes: u64,
    /// The peak of the resident memory, in bytes; known on Linux only.
    pub memory_peak_bytes: Option<u64>,
    /// How long its threads were ready to run but had no core; known on Linux only.
    pub core_wait: Option<CoreWait>,
}

impl ResourceUsage {
    /// The resource usage of process `pid`; `None` if it does not exist.
    pub fn of(pid: u32) -> Option<Self> {
        let kind = ProcessRefreshKind::nothing().with_cpu().with_memory();
        inspect(pid, kind, |process| Self {
            cpu_seconds: process.accumulated_cpu_time() as f64 / 1_000.0,
            memory_bytes: process.memory(),
            memory_peak_bytes: memory_peak_bytes(pid),
            core_wait: CoreWait::of(pid),
        })
    }
}

fn inspect<T>(
    pid: u32,
    kind: ProcessRefreshKind,
    read: impl FnOnce(&sysinfo::Process) -> T,
) -> Option<T> {
    let sysinfo_pid = sysinfo::Pid::from_u32(pid);
    // On a busy machine, reading an existing process sometimes fails. Retry, so that the process is
    // not taken for dead.
    for _ in 0..INSPECTIONS_MAX {
        let mut system = System::new();
        system.refresh_processes_specifics(
            ProcessesToUpdate::Some(&[sysinfo_pid]),
            true,
            kind.without_tasks(),
        );
        if let Some(process) = system.process(sysinfo_pid) {
            return Some(read(process));
        }
        if !exists(pid) {
            return None;
        }
        thread::sleep(INSPECTION_INTERVAL);
    }
    None
}

/// Whether a process is gone, or is a zombie.
fn has_ended(pid: u32) -> bool {
    let is_zombie = |process: &sysinfo::Process| is_dead(process.status());
    !exists(pid) || inspect(pid, ProcessRefreshKind::nothing(), is_zombie) == Some(true)
}

/// Whether the process exists and can be inspected. Zombies can be inspected on Linux but not on
/// macOS. `getpgid` matches that on each system, whereas `kill` finds zombies on both.
fn exists(pid: u32) -> bool {
    let Ok(pid) = i32::try_from(pid) else { return false };
    getpgid(Some(Pid::from_raw(pid))) != Err(Errno::ESRCH)
}

/// The maximum number of attempts to read an existing process, and the time between them.
const INSPECTIONS_MAX: u32 = 100;
const INSPECTION_INTERVAL: Duration = Duration::from_millis(5);

/// Reads the peak of the resident memory from `/proc`, because `sysinfo` does not report it.
fn memory_peak_bytes(pid: u32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    Some(line.split_whitespace().next()?.parse::<u64>().ok()? * 1_024)
}

/// Sends `signal` to the node that was started with `config`, if `pid` is still that node. Returns
/// false if it is not.
pub fn send(pid: u32, config: &Path, signal: Signal) -> io::Result<bool> {
    if activity(pid, config).is_none() {
        return Ok(false);
    }
    let Ok(raw) = i32::try_from(pid) else { return Ok(false) };
    match signal::kill(Pid::from_raw(raw), signal) {
        Ok(()) => Ok(true),
        Err(Errno::ESRCH) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Stops processes with SIGTERM, and kills any that still run after [`STOP_GRACE`] with SIGKILL.
/// Returns the killed processes.
pub(crate) async fn stop_processes(
    processes: Vec<PeerProcess>,
) -> Result<Vec<PeerProcess>, LocalnetError> {
    // A paused process handles SIGTERM only after it is resumed.
    let killed = signal_until_ended(processes, &[Signal::SIGTERM, Signal::SIGCONT]).await?;
    let remaining = signal_until_ended(killed.clone(), &[Signal::SIGKILL]).await?;
    match remaining.first() {
        None => Ok(killed),
        Some(process) => {
            let what = format!("killing {}", process.name());
            Err(LocalnetError::TimedOut { what, limit: STOP_GRACE, log: Vec::new() })
        }
    }
}

/// Sends `signals` to the processes. Returns those that have not ended after [`STOP_GRACE`].
async fn signal_until_ended(
    mut processes: Vec<PeerProcess>,
    signals: &[Signal],
) -> Result<Vec<PeerProcess>, LocalnetError> {
    for PeerProcess { pid, config } in &processes {
        for &signal in signals {
            send(*pid, config, signal).map_err(|error| LocalnetError::io(config, error))?;
        }
    }
    Poll::within(STOP_GRACE)
        .until(|| {
            processes.retain(|process| activity(process.pid, &process.config).is_some());
            processes.is_empty()
        })
        .await;
    Ok(processes)
}

/// The process that runs the network's scenario, if there is one.
pub(crate) fn scenario_player(folder: &Folder) -> Option<PeerProcess> {
    let pid = fs::read_to_string(folder.dir().join(PLAYER_PID)).ok()?.trim().parse().ok()?;
    let config = folder.dir().join(SCENARIO);
    activity(pid, &config).map(|_| PeerProcess { pid, config })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A waiting process with the argument `600`.
    fn waiting() -> Child {
        let child = Command::new("sleep").arg("600").spawn().expect("sleep can be started");
        while activity(child.id(), Path::new("600")).is_none() {
            thread::yield_now();
        }
        child
    }

    #[test]
    fn a_process_is_recognised_by_its_arguments_and_not_only_by_its_id() {
        let mut child = waiting();
        let pid = child.id();
        assert_eq!(activity(pid, Path::new("600")), Some(Activity::Running));
        assert_eq!(activity(pid, Path::new("/nowhere/node.toml")), None);
        assert!(
            !send(pid, Path::new("/nowhere/node.toml"), Signal::SIGKILL)
                .expect("no signal is sent")
        );
        assert!(send(pid, Path::new("600"), Signal::SIGKILL).expect("the signal is sent"));
        child.wait().expect("the child can be waited for");
        assert_eq!(activity(pid, Path::new("600")), None);
        assert!(
            !send(pid, Path::new("600"), Signal::SIGTERM)
                .expect("a missing process is not an error")
        );
    }

    #[test]
    fn a_peer_is_recognised_after_its_network_was_renamed() {
        let base = tempfile::tempdir().expect("a directory");
        let old = base.path().join("old/peer1/node.toml");
        let new = base.path().join("new/peer1/node.toml");
        assert!(is_config(old.as_os_str(), &new));
        assert!(!is_config(old.as_os_str(), &base.path().join("new/peer2/node.toml")));
        fs::create_dir_all(old.parent().expect("a path with a folder")).expect("a new directory");
        fs::write(&old, "").expect("a writable directory");
        assert!(!is_config(old.as_os_str(), &new), "the process belongs to the other network");
    }

    #[test]
    fn a_zombie_process_does_not_count_as_running() {
        let mut child = waiting();
        assert!(!has_ended(child.id()));
        signal::kill(Pid::from_raw(child.id() as i32), Signal::SIGKILL)
            .expect("the signal is sent");
        while !has_ended(child.id()) {
            std::thread::yield_now();
        }
        assert_eq!(activity(child.id(), Path::new("600")), None);
        child.wait().expect("the child can be waited for");
    }

    #[test]
    fn the_resource_usage_of_a_process_is_reported() {
        let usage = ResourceUsage::of(std::process::id()).expect("this process exists");
        assert!(usage.memory_bytes > 100_000, "{usage:?}");
        assert!(usage.memory_peak_bytes.is_none_or(|peak| peak >= 100_000), "{usage:?}");
    }
}
