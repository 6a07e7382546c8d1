//! A child process that reads and writes lines, within limits of time and size.

use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{self, Child, Stdio};
use std::time::{Duration, Instant};

use crate::command::Command;
use crate::{Mode, mode};

/// The longest answer.
const LINE_BYTES_MAX: u64 = 4 << 20;
/// How long a child may be silent. A step takes far less than a millisecond, but an interpreter
/// starts slowly on a busy machine.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// A few steps of a protocol in Python.
const POLL_TIME_MAX: Duration = Duration::from_micros(500);

#[derive(Debug)]
pub(crate) struct Process {
    child: Child,
    /// Leads the child's process group, and kills it when its own input closes. That happens
    /// however this program ends, and also reaches a child that hangs or has children itself.
    guard: Option<Child>,
    /// The child's standard input. Unlike a pipe, a socket has timeouts.
    requests: UnixStream,
    /// Its standard output. On a shared socket, Linux would wake a side that waits for a line
    /// whenever the other side reads one.
    answers: BufReader<UnixStream>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Main,
    /// It repeats steps of the main child, so its standard error says nothing new.
    Second,
}

impl Process {
    pub(crate) fn start(command: &Command, role: Role) -> Result<Self, String> {
        let mut command = command.to_process();
        if role == Role::Second {
            command.stderr(Stdio::null());
        }
        let program = command.get_program().display().to_string();
        Self::spawn(command).map_err(|error| format!("cannot start `{program}`: {error}"))
    }

    pub(crate) fn write(&mut self, line: &str) -> Result<(), String> {
        self.requests.write_all(line.as_bytes()).map_err(|error| self.explain(&error))
    }

    pub(crate) fn read(&mut self) -> Result<String, String> {
        // A search has work for every core, so polling would take time from its other runs.
        if mode() != Mode::Search {
            self.poll_briefly().map_err(|error| self.explain(&error))?;
        }
        let mut line = Vec::new();
        let result = self.answers.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line);
        match result {
            Ok(_) if line.ends_with(b"\n") => Ok(String::from_utf8_lossy(&line).into_owned()),
            Ok(length) if length as u64 == LINE_BYTES_MAX => {
                Err(format!("its answer is longer than {} MiB", LINE_BYTES_MAX >> 20))
            }
            Ok(_) => Err(self.explain(&ErrorKind::UnexpectedEof.into())),
            Err(error) => Err(self.explain(&error)),
        }
    }

    /// Stays awake until the answer begins, if that is soon. A core that has gone to sleep takes
    /// about as long to wake as a step takes, above all in a virtual machine.
    fn poll_briefly(&mut self) -> io::Result<()> {
        let deadline = Instant::now() + POLL_TIME_MAX;
        self.answers.get_ref().set_nonblocking(true)?;
        while self.answers.fill_buf().is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
            && Instant::now() < deadline
        {
            // The child may need this core.
            std::thread::yield_now();
        }
        self.answers.get_ref().set_nonblocking(false)
    }

    fn spawn(mut command: process::Command) -> io::Result<Self> {
        let (requests, input) = UnixStream::pair()?;
        let (answers, output) = UnixStream::pair()?;
        command.stdin(OwnedFd::from(input)).stdout(OwnedFd::from(output));
        let mut guard = None;
        // Only the terminal's own process group may read from it.
        if mode() != Mode::Debug {
            answers.set_read_timeout(Some(SILENCE_MAX))?;
            requests.set_write_timeout(Some(SILENCE_MAX))?;
            let leader = process::Command::new("/bin/sh")
                .args(["-c", "read line; kill -s KILL 0"])
                .stdin(Stdio::piped())
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .process_group(0)
                .spawn()?;
            command.process_group(leader.id() as i32);
            guard = Some(leader);
        }
        match command.spawn() {
            Ok(child) => Ok(Self { child, guard, requests, answers: BufReader::new(answers) }),
            Err(error) => {
                end_group(&mut guard);
                Err(error)
            }
        }
    }

    fn explain(&mut self, error: &io::Error) -> String {
        if matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::WouldBlock) {
            return format!(
                "it has not answered for {} s; look for an endless loop, or for output that is \
                 not flushed",
                SILENCE_MAX.as_secs()
            );
        }
        // A process closes its files a moment before it can be waited for.
        for _ in 0..100 {
            if let Ok(Some(status)) = self.child.try_wait() {
                return format!("its process has ended without an answer ({status})");
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        "its process has closed its input or output without an answer".into()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        end_group(&mut self.guard);
        // These fail only if the child is gone.
        _ = self.child.kill();
        _ = self.child.wait();
    }
}

fn end_group(guard: &mut Option<Child>) {
    if let Some(guard) = guard {
        // This closes its input first.
        _ = guard.wait();
    }
}
