//! Interrupts commands at their crash points, which the crate `synod-crash` explains.
//!
//! A command that passes a point several times is stopped the first time, or the Nth for `NAME#N`.

use std::mem::ManuallyDrop;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

use crate::outside::NetDir;
use crate::support::{PATIENCE, Running};

/// Runs a command on a network, and kills it at a crash point. Panics if it does not get there.
#[track_caller]
pub(crate) fn crash_at(net: &NetDir, line: &str, point: &str) {
    drop(stop_at(net.command(line), point));
}

/// Runs a command until it has stopped at a crash point. Panics if it does not get there.
#[track_caller]
pub(crate) fn stop_at(mut command: Command, point: &str) -> Running {
    let (name, passes) = point.split_once('#').unwrap_or((point, "1"));
    let passes: usize = passes.parse().expect("a number follows `#`");
    synod_crash::stop_at(&mut command, name);
    // If the test is killed, the system ends a stopped process that has its own group.
    let mut child = command.process_group(0).spawn().expect("the program can be started");
    for pass in 1..=passes {
        if pass > 1 {
            send(&child, Signal::SIGCONT);
        }
        if let ended @ (WaitStatus::Exited(..) | WaitStatus::Signaled(..)) = wait(&mut child) {
            panic!("{command:?} did not reach the crash point `{point}`, but ended: {ended:?}");
        }
    }
    Running(child)
}

/// Presses Ctrl-C while a command stands at its crash point. Returns the command's exit code.
pub(crate) fn interrupt(stopped: Running) -> Option<i32> {
    // `wait` reaps the process, whose id must not be killed afterwards.
    let mut process = ManuallyDrop::new(stopped);
    send(&process.0, Signal::SIGINT);
    loop {
        send(&process.0, Signal::SIGCONT);
        match wait(&mut process.0) {
            WaitStatus::Stopped(..) => {} // It has passed its point again.
            WaitStatus::Exited(_, code) => return Some(code),
            _ => return None,
        }
    }
}

/// Waits until a process has stopped itself or has ended.
fn wait(child: &mut Child) -> WaitStatus {
    let flags = WaitPidFlag::WNOHANG | WaitPidFlag::WUNTRACED;
    let begin = Instant::now();
    while begin.elapsed() < PATIENCE {
        match waitpid(pid(child), Some(flags)).expect("a child") {
            WaitStatus::StillAlive => std::thread::sleep(POLL),
            status => return status,
        }
    }
    child.kill().and_then(|()| child.wait()).expect("a child");
    panic!("after {PATIENCE:?}, the command has neither reached its crash point nor ended");
}

/// The time between two looks at a process. It waits at its point, so none is missed.
const POLL: Duration = Duration::from_millis(20);

fn send(child: &Child, signal: Signal) {
    kill(pid(child), signal).expect("the process exists");
}

fn pid(child: &Child) -> Pid {
    Pid::from_raw(child.id().cast_signed())
}
