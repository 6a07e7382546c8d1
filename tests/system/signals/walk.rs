//! Starts a command, waits until it is at work, signals it once, and checks how it ends.

use std::ffi::OsString;
use std::fs::{self, File};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill, killpg};
use nix::sys::stat::Mode;
use nix::unistd::{Pid, mkfifo};
use serde_json::Value;
use synod_localnet::description::NodeId;
use synod_localnet::process::system::ResourceUsage;
use sysinfo::{ProcessRefreshKind, UpdateKind};

use crate::support::{Net, Running, is_listening, processes, program, wait};

/// A command that runs for long, and what it does after a signal.
pub(super) struct Case {
    pub(super) line: &'static str,
    /// The states through which it goes before it is signalled.
    states: &'static [State],
    exit: i32,
    partial: Option<Partial>,
    /// The JSON pointer of a number that must be above 0.
    count: Option<&'static str>,
    /// Whether the command can be run a second time, for its text.
    is_repeatable: bool,
}

/// The marks of a partial result.
#[derive(Clone, Copy)]
pub(super) struct Partial {
    /// A JSON pointer. `LAST` stands for the last index of a list.
    pointer: &'static str,
    value: &'static str,
    text: &'static str,
}

/// A state of a command.
#[derive(Clone, Copy, Debug)]
pub(super) enum State {
    /// The first peer's chain has grown by so many blocks since the last state.
    Blocks(u64),
    /// It has used [`COMPUTED_TICKS`] of processor time. For a command without workers.
    Busy,
    /// Its workers have used [`COMPUTED_TICKS`] of processor time. The main thread does not count:
    /// it first checks the input, however long that takes, and a signal then leaves no report.
    Computed,
    /// This file or folder has some content.
    Exists(&'static str),
    /// It catches SIGINT and SIGTERM.
    Listening,
    /// It has started so many nodes.
    Nodes(usize),
    /// Its output has this text.
    Printed(&'static str),
    /// The first peer answers from a new process.
    Restarted,
}

impl Case {
    pub(super) const fn new(line: &'static str, states: &'static [State]) -> Self {
        Self { line, states, exit: 8, partial: None, count: None, is_repeatable: true }
    }

    pub(super) const fn prints(self, partial: Partial) -> Self {
        Self { partial: Some(partial), ..self }
    }

    pub(super) const fn has(self, count: &'static str) -> Self {
        Self { count: Some(count), ..self }
    }

    /// A signal is the regular end of this command.
    pub(super) const fn succeeds(self) -> Self {
        Self { exit: 0, ..self }.only_once()
    }

    pub(super) const fn only_once(self) -> Self {
        Self { is_repeatable: false, ..self }
    }
}

impl Partial {
    pub(super) const fn new(
        pointer: &'static str,
        value: &'static str,
        text: &'static str,
    ) -> Self {
        Self { pointer, value, text }
    }
}

/// Who runs a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum User {
    /// Reads text, and presses Ctrl-C, which sends SIGINT to the process group.
    Person,
    /// Reads JSON, and sends SIGTERM to the process alone.
    Script,
}

/// Checks each case with a script, and if it is repeatable with a person, too.
pub(super) async fn walk(cases: &[Case], net: Option<&Net>) {
    for case in cases {
        check(case, User::Script, net).await;
        if case.is_repeatable {
            check(case, User::Person, net).await;
        }
    }
}

async fn check(case: &Case, user: User, net: Option<&Net>) {
    let name = format!("`synod {}` of a {user:?}", case.line);
    let scratch = tempfile::tempdir().expect("a temporary folder");
    let folder = scratch.path();
    let dir = net.map_or_else(|| folder.join("net"), |net| net.network.dir().to_owned());
    if net.is_some() {
        symlink(&dir, folder.join("net")).expect("the folder is writable");
    }
    let count_nodes = || count_processes(net.map_or(folder, |net| net.folder.path()));
    let nodes_before = count_nodes();
    let first_peer = || net.and_then(|net| net.network.state(NodeId(0)).pid());
    let first_peer_before = first_peer();
    let height = async || Some(net?.client(0).status().await.ok()?.height.0);
    let output = || fs::read_to_string(folder.join("output")).expect("the file was created");

    let mut child = start(case.line, user, folder, &dir);
    let pid = child.0.id();
    let started = Instant::now();
    for &state in case.states {
        let height_before = height().await.unwrap_or_default();
        wait(&format!("{name} to reach {state:?}"), async || {
            let ended = child.0.try_wait().expect("the process can be asked");
            assert!(ended.is_none(), "{name} ended by itself: {}", output());
            match state {
                State::Blocks(count) => height().await >= Some(height_before + count),
                State::Busy => ticks(pid) >= COMPUTED_TICKS,
                State::Computed => worker_ticks(pid) >= COMPUTED_TICKS,
                State::Exists(path) => has_content(&folder.join(path)),
                State::Listening => {
                    is_listening(pid).unwrap_or_else(|| started.elapsed() > START_TIME)
                }
                State::Nodes(count) => count_nodes() >= nodes_before + count,
                State::Printed(text) => output().contains(text),
                State::Restarted => first_peer() != first_peer_before && height().await.is_some(),
            }
        })
        .await;
    }

    let ticks_before = ticks(pid);
    let sent = match user {
        User::Person => killpg(Pid::from_raw(pid.cast_signed()), Signal::SIGINT),
        User::Script => kill(Pid::from_raw(pid.cast_signed()), Signal::SIGTERM),
    };
    sent.expect("the process runs");
    let mut status = None;
    wait(&format!("{name} to end"), async || {
        assert!(
            ticks(pid).saturating_sub(ticks_before) < ENDING_TICKS_MAX,
            "{name} works on after the signal"
        );
        status = child.0.try_wait().expect("the process can be asked");
        status.is_some()
    })
    .await;

    assert_eq!(status.and_then(|status| status.code()), Some(case.exit), "{name}: {}", output());
    assert_eq!(count_nodes(), nodes_before, "{name} must leave no process");
    let left = fs::read_dir(folder.join("tmp")).expect("the folder was created").flatten();
    let left: Vec<_> = left.filter(|entry| entry.path().is_dir()).collect();
    assert!(left.is_empty(), "{name} must leave no temporary folder: {left:?}");
    check_output(case, user, &output(), &name);
}

fn check_output(case: &Case, user: User, output: &str, name: &str) {
    let Some(partial) = case.partial else { return };
    if user == User::Person {
        assert!(output.to_lowercase().contains(partial.text), "{name}: {output}");
        return;
    }
    // The output includes standard error, where a busy machine can cause a warning.
    let json: String = output.lines().filter(|line| !line.starts_with("warning: ")).collect();
    let value: Value = serde_json::from_str(&json)
        .unwrap_or_else(|error| panic!("{name} printed invalid JSON ({error}): {output}"));
    let last = value.as_array().map_or(0, |list| list.len().saturating_sub(1));
    let mark = value.pointer(&partial.pointer.replace("LAST", &last.to_string()));
    assert_eq!(mark.map(Value::to_string).as_deref(), Some(partial.value), "{name}: {output}");
    if let Some(pointer) = case.count {
        assert!(value.pointer(pointer).and_then(Value::as_u64) > Some(0), "{name}: {output}");
    }
}

/// Starts a command in `folder`, in a process group of its own, with all its output in a file.
fn start(line: &str, user: User, folder: &Path, dir: &Path) -> Running {
    for (name, text) in FILES {
        fs::write(folder.join(name), text).expect("the folder is writable");
        fs::set_permissions(folder.join(name), fs::Permissions::from_mode(0o755))
            .expect("the file was just written");
    }
    mkfifo(&folder.join("pipe"), Mode::S_IRWXU).expect("the folder is writable");
    fs::create_dir(folder.join("tmp")).expect("the folder is writable");
    // Networks reserve their ports in this file, so it stays shared with the other tests. If it
    // does not exist, none has reserved a port yet.
    let ports = format!("synod-ports-{}", nix::unistd::getuid());
    let _ = fs::hard_link(std::env::temp_dir().join(&ports), folder.join("tmp").join(&ports));
    let output = File::create(folder.join("output")).expect("the folder is writable");
    let mut command = Command::new(program());
    command.args(line.split(' ')).args((user == User::Script).then_some("--json"));
    command.current_dir(folder).env("SYNOD_DIR", dir).env("TMPDIR", folder.join("tmp"));
    // The only commands on the path are the stand-ins for Slurm's.
    command.env("PATH", folder).process_group(0).stdin(Stdio::null());
    command.stderr(output.try_clone().expect("the file is open")).stdout(output);
    Running(command.spawn().expect("the program runs"))
}

/// The files that the commands find in their folder.
const FILES: [(&str, &str); 5] = [
    (
        "endless.toml",
        "name = 'endless'\npeers = 4\ntopology = { kind = 'complete' }\n\
         links = { delay = '20 ms' }\nstop = { time = '10000 days' }\n",
    ),
    (
        "many.toml",
        "name = 'many'\nrepetitions = 10000\n[search]\nmode = 'index'\nqueries = 10\n\
         [[axes]]\nname = 'peers'\nfields = ['peers']\nvalues = [20]\n",
    ),
    ("sbatch", "#!/bin/sh\necho 7 > submitted\necho 7\n"),
    ("squeue", "#!/bin/sh\necho RUNNING\n"),
    (
        "tiny.toml",
        "name = 'tiny'\npeers = 4\ntopology = { kind = 'complete' }\n\
         links = { delay = '20 ms' }\nstop = { blocks = 5, time = '1 day' }\n",
    ),
];

fn has_content(path: &Path) -> bool {
    match fs::read_dir(path) {
        Ok(mut entries) => entries.next().is_some(),
        Err(_) => fs::metadata(path).is_ok_and(|file| file.len() > 0),
    }
}

/// The number of processes whose command line names a path in `folder`, as that of a node does.
fn count_processes(folder: &Path) -> usize {
    let folder = folder.to_str().expect("a UTF-8 path");
    let all = processes(ProcessRefreshKind::nothing().with_cmd(UpdateKind::Always));
    let names_folder = |word: &OsString| word.to_string_lossy().contains(folder);
    all.processes().values().filter(|it| it.cmd().iter().any(names_folder)).count()
}

/// The processor time of a process, in ticks of 10 ms.
fn ticks(pid: u32) -> u64 {
    ResourceUsage::of(pid).map_or(0, |usage| (usage.cpu_seconds * 100.0).round() as u64)
}

/// The processor time of all threads of a process but the main one.
fn worker_ticks(pid: u32) -> u64 {
    ticks(pid).saturating_sub(main_thread_ticks(pid).unwrap_or(MAIN_THREAD_TICKS))
}

/// Known on Linux only. See proc(5): `utime` and `stime` are the twelfth and thirteenth fields
/// after the program's name, which is in parentheses.
fn main_thread_ticks(pid: u32) -> Option<u64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/task/{pid}/stat")).ok()?;
    let fields = stat.rsplit(')').next()?.split_whitespace();
    fields.skip(11).take(2).map(|field| field.parse::<u64>().ok()).sum()
}

/// Where the system does not tell: the time after which a command surely catches signals, and more
/// processor time than its main thread takes.
const START_TIME: Duration = Duration::from_secs(5);
const MAIN_THREAD_TICKS: u64 = 200;
/// Enough processor time for a command to have first results.
const COMPUTED_TICKS: u64 = 30;
/// The processor time that a command may use after the signal: two seconds to stop, and three for
/// its report. Unlike wall time, it does not grow on a busy machine.
const ENDING_TICKS_MAX: u64 = 500;
