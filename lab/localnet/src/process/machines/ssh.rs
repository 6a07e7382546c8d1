//! Starts a supervisor on a host, through one call of the user's `ssh`.
//!
//! The remote command is always the same script. Everything that varies, above all the key, is sent
//! over the script's standard input. Once a session holds the supervisor, the SSH connection is no
//! longer needed.

mod login;
mod payload;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read as _, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use self::login::{Login, Turn};
use self::payload::Payload;
use super::deadline::Deadline;
use super::hosts::{Destination, Host, folder};
use super::launch::{Assignment, Greeting, MARK};
use super::request::Session;
use super::roster::{self, Roster};
use crate::error::LocalnetError;
use crate::folder::wallets::PASSPHRASE_VARIABLE;
use crate::poll::{POLL, Poll};
use crate::process::logs;

/// Starts the supervisors of one network.
pub(crate) struct Launcher<'a> {
    dir: &'a Path,
    roster: &'a Roster,
    /// The programs to copy, by [`Host::program`].
    payloads: BTreeMap<Option<PathBuf>, Payload>,
    /// Whether a host has failed. Hosts that still wait for their turn then give up.
    has_failed: AtomicBool,
}

/// How a call of `ssh` has ended.
enum Attempt {
    /// `ssh` itself failed, with this output.
    NoLogin(String),
    Started(Session),
}

impl<'a> Launcher<'a> {
    /// Reads the programs to copy to `hosts`. A host that names no program gets `own`.
    pub(crate) fn new(
        dir: &'a Path,
        roster: &'a Roster,
        own: &Path,
        hosts: &[Host],
    ) -> Result<Self, LocalnetError> {
        let mut payloads = BTreeMap::new();
        for named in hosts.iter().map(|host| &host.program).collect::<BTreeSet<_>>() {
            let payload = match named {
                Some(path) => Payload::named(path, own)?,
                None => Payload::own(own)?,
            };
            payloads.insert(named.clone(), payload);
        }
        Ok(Self { dir, roster, payloads, has_failed: AtomicBool::new(false) })
    }

    /// Starts a supervisor, which ends with the returned session. The launch is
    /// [interrupted](LocalnetError::Interrupted) if another host fails while `host` waits for its
    /// turn.
    pub(crate) fn launch(
        &self,
        host: &Host,
        deadline: &Deadline<'_>,
    ) -> Result<Session, LocalnetError> {
        self.log_in(host, deadline).inspect_err(|_| self.has_failed.store(true, Ordering::Relaxed))
    }

    fn log_in(&self, host: &Host, deadline: &Deadline<'_>) -> Result<Session, LocalnetError> {
        // An error must not quote an earlier command's log.
        self.new_log(host)?;
        let mut login = Login::new();
        loop {
            let Some(turn) = login.turn(Instant::now()) else {
                if self.has_failed.load(Ordering::Relaxed) {
                    return Err(LocalnetError::Interrupted);
                }
                self.check(host, deadline)?;
                thread::sleep(POLL);
                continue;
            };
            match self.attempt(host, &login, turn, deadline)? {
                Attempt::NoLogin(printed) if login.retry(&printed, Instant::now()) => {}
                Attempt::NoLogin(printed) => {
                    let reason =
                        format!("{printed} (check that `ssh` reaches it, without any prompt)");
                    return Err(LocalnetError::machine(&host.name, reason));
                }
                Attempt::Started(session) => return Ok(session),
            }
        }
    }

    fn attempt(
        &self,
        host: &Host,
        login: &Login,
        turn: Turn,
        deadline: &Deadline<'_>,
    ) -> Result<Attempt, LocalnetError> {
        let failed = |reason: String| LocalnetError::machine(&host.name, reason);
        let folder = host.folder.as_deref().map(folder::split).transpose().map_err(failed)?;
        let folder = folder.unwrap_or_default().join("\n");
        let log = self.new_log(host)?;
        let mut command = command(host, login).map_err(failed)?;
        let mut child = log
            .try_clone()
            .and_then(|errors| command.stderr(errors).spawn())
            .map_err(|error| failed(format!("cannot run ssh: {error}; is OpenSSH installed?")))?;
        let mut input = child.stdin.take().expect("the input is a pipe");
        let output = child.stdout.take().expect("the output is a pipe");
        let mut output = Output { lines: BufReader::new(output.take(OUTPUT_BYTES_MAX)), log };
        let greeting = thread::scope(|scope| {
            let talking = scope.spawn(|| {
                let greeting = self.talk(host, &folder, turn, &mut input, &mut output);
                // The remote side has stopped reading. Copy its output, which says why, to the log.
                if greeting.as_ref().is_err_and(|it| it.kind() == io::ErrorKind::BrokenPipe) {
                    return output.next_word().and(greeting);
                }
                greeting
            });
            while !talking.is_finished() {
                if let Err(error) = self.check(host, deadline) {
                    // Killing `ssh` closes the pipes, and so ends the thread.
                    let _ = killpg(Pid::from_raw(child.id().cast_signed()), Signal::SIGKILL);
                    return Err(error);
                }
                thread::sleep(POLL / 5);
            }
            Ok(talking.join().expect("the thread does not panic"))
        });
        let attempt = greeting.and_then(|greeting| match greeting {
            Ok(Ok(address)) => {
                let session = Session::hold(&host.name, address, &self.roster.key);
                let advice = "open its firewall, or give it another `address=`";
                session
                    .map(Attempt::Started)
                    .map_err(|it| failed(format!("{}; {advice}", it.reason())))
            }
            Ok(Err(reason)) => Err(failed(reason)),
            Err(error) => {
                // The errors may arrive a moment after the output has ended.
                let is_ssh = exit_code(&mut child) == Some(SSH_FAILED);
                let printed = logs::last_words(&self.log_path(host)).unwrap_or(error.to_string());
                if is_ssh { Ok(Attempt::NoLogin(printed)) } else { Err(failed(printed)) }
            }
        });
        // The process may already have ended.
        let _ = child.kill();
        let _ = child.wait();
        attempt
    }

    fn talk(
        &self,
        host: &Host,
        folder: &str,
        turn: Turn,
        input: &mut ChildStdin,
        output: &mut Output<impl BufRead>,
    ) -> io::Result<Greeting> {
        let payload = &self.payloads[&host.program];
        writeln!(input, "{}\n{folder}\n", payload.description())?;
        let word = output.next_word()?;
        drop(turn);
        if word == "missing" {
            input.write_all(&payload.bytes)?;
            output.next_word()?;
        }
        let assignment = Assignment {
            machine: host.name.clone(),
            network: self.roster.id,
            key: self.roster.key,
            address: host.address,
            home: None,
        };
        writeln!(input, "{}", serde_json::to_string(&assignment)?)?;
        Ok(serde_json::from_str(&output.next_word()?)?)
    }

    fn check(&self, host: &Host, deadline: &Deadline<'_>) -> Result<(), LocalnetError> {
        deadline.check(|| {
            format!("starting machine {}{}", host.name, logs::printed(&self.log_path(host)))
        })
    }

    /// Creates an empty log, to which `ssh` and this process both append.
    fn new_log(&self, host: &Host) -> Result<File, LocalnetError> {
        let path = self.log_path(host);
        synod_files::remove_all(&path)
            .and_then(|()| File::options().create(true).append(true).open(&path))
            .map_err(|error| LocalnetError::io(&path, error))
    }

    fn log_path(&self, host: &Host) -> PathBuf {
        roster::folder(self.dir).join(format!("{}.log", host.name))
    }
}

/// The standard output of `ssh`.
struct Output<R> {
    lines: R,
    log: File,
}

impl<R: BufRead> Output<R> {
    /// Returns the next message of the script or the supervisor. Other output, such as the login's,
    /// goes to the log.
    fn next_word(&mut self) -> io::Result<String> {
        for line in (&mut self.lines).split(b'\n') {
            let line = String::from_utf8_lossy(&line?).into_owned();
            if let Some((_, word)) = line.split_once(MARK) {
                return Ok(word.trim().to_owned());
            }
            self.log.write_all(format!("{line}\n").as_bytes())?;
        }
        Err(io::Error::other("ssh ended without starting synod"))
    }
}

fn command(host: &Host, login: &Login) -> Result<Command, String> {
    let mut command = Command::new(if host.is_local() { "sh" } else { "ssh" });
    if host.is_local() {
        command.args(["-c", &script()]);
    } else {
        command.args(login.arguments()).args(Destination::parse(&host.destination)?.arguments());
        command.arg(format!("sh -c '{}'", script()));
    }
    command.env_remove(PASSPHRASE_VARIABLE);
    // Ctrl-C must reach only this process, which stops the machines in order.
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0);
    Ok(command)
}

/// The script in one line, which every login shell passes on unchanged within single quotes.
fn script() -> String {
    let lines = include_str!("launch.sh").lines().map(str::trim);
    lines.filter(|line| !line.starts_with('#')).collect::<Vec<_>>().join(" ")
}

/// The exit code of a process, if it ends soon.
fn exit_code(child: &mut Child) -> Option<i32> {
    Poll::within(EXIT_TIME_MAX).until_blocking(|| !matches!(child.try_wait(), Ok(None)));
    child.try_wait().ok()??.code()
}

/// The limit on the output of `ssh`: far more than any login prints.
const OUTPUT_BYTES_MAX: u64 = 1 << 20;
const EXIT_TIME_MAX: Duration = Duration::from_secs(2);
/// The exit code of `ssh` for its own errors.
const SSH_FAILED: i32 = 255;

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::MetadataExt as _;
    use std::time::Duration;

    use super::*;

    #[test]
    fn the_script_has_nothing_that_a_login_shell_reads_within_single_quotes() {
        assert_eq!(script().find(['\'', '\\', '!', '\n']), None);
    }

    /// A network's directory with a shell script that stands in for the program.
    struct Site {
        base: tempfile::TempDir,
        roster: Roster,
    }

    impl Site {
        fn new(script: &str) -> Self {
            let base = tempfile::tempdir().expect("a directory");
            Roster::lock(base.path()).expect("a writable directory");
            let program = base.path().join("program");
            fs::write(program, format!("#!/bin/sh\n{script}")).expect("a new file");
            let roster = Roster::new(base.path()).expect("random numbers");
            Self { base, roster }
        }

        fn launcher(&self) -> Launcher<'_> {
            let dir = self.base.path();
            Launcher::new(dir, &self.roster, &dir.join("program"), &[Host::default()])
                .expect("a readable program")
        }
    }

    /// Launches a supervisor on this machine, with `folder` inside the network's directory, and
    /// returns the error.
    fn failure(launcher: &Launcher<'_>, folder: &str) -> String {
        let host = Host {
            name: "rack1".to_owned(),
            destination: "localhost".to_owned(),
            folder: Some(format!("{}/{folder}", launcher.dir.display())),
            ..Host::default()
        };
        let stop = AtomicBool::new(false);
        let deadline = Deadline::new(Duration::from_secs(60), &stop);
        launcher.launch(&host, &deadline).expect_err("no supervisor starts").to_string()
    }

    #[test]
    fn a_machine_on_which_the_program_cannot_run_is_refused() {
        let site = Site::new("echo 'libc is too old' >&2; exit 1");
        let mut launcher = site.launcher();
        let error = failure(&launcher, "");
        assert!(
            error.starts_with("machine rack1: libc is too old; synod cannot run in"),
            "{error}"
        );
        launcher.payloads.get_mut(&None).expect("our program").system = "Plan9 mips".to_owned();
        let error = failure(&launcher, "");
        assert!(error.contains("but this synod is built for Plan9 mips; add program="), "{error}");
    }

    #[test]
    fn the_error_has_what_the_other_side_printed_on_either_output() {
        let site = Site::new("[ $1 = machine ] || exit 0; seq 5; echo 'over quota' >&2");
        let error = failure(&site.launcher(), "");
        assert!(error.contains("1; ") && error.contains("5") && error.contains("over quota"));
    }

    #[test]
    fn a_folder_gets_the_variables_of_its_machine_and_stays_text() {
        let site = Site::new("echo \"in $SYNOD_MACHINE_DIR\"");
        let name = std::env::var("CARGO_PKG_NAME").expect("Cargo runs the tests");
        let error = failure(&site.launcher(), " a;b#\\*/${CARGO_PKG_NAME}_1");
        assert!(error.ends_with(&format!("/ a;b#\\*/{name}_1")), "{error}");
        let error = failure(&site.launcher(), "$NO_SUCH");
        assert!(error.ends_with("has the variable NO_SUCH, which is not set there"), "{error}");
    }

    #[test]
    fn a_copy_of_the_program_never_replaces_one_that_was_faster() {
        let site = Site::new("");
        let launcher = site.launcher();
        let payload = &launcher.payloads[&None];
        let host = Host { destination: "localhost".to_owned(), ..Host::default() };
        let copying = [(); 2].map(|()| {
            let mut command = command(&host, &Login::new()).expect("a valid host");
            let mut child = command.spawn().expect("sh starts");
            let mut input = child.stdin.take().expect("a pipe");
            writeln!(input, "{}\n{}\n", payload.description(), launcher.dir.display())
                .expect("open");
            let lines = BufReader::new(child.stdout.take().expect("a pipe"));
            let mut output = Output { lines, log: tempfile::tempfile().expect("a file") };
            assert_eq!(output.next_word().expect("it answers"), "missing");
            (child, input, output)
        });
        let inodes = copying.map(|(mut child, mut input, _output)| {
            input.write_all(&payload.bytes).expect("the script reads");
            assert!(child.wait().expect("it ends").success());
            let digest = &payload.digest;
            let copy = format!("synod-{}/program-{digest}/synod", nix::unistd::getuid());
            launcher.dir.join(copy).metadata().expect("the copy exists").ino()
        });
        assert_eq!(inodes[0], inodes[1]);
    }
}
