//! Starts a supervisor on a host, through one call of the user's `ssh`.
//!
//! The remote command is always the same script. All that varies, and the key above all, goes over
//! its standard input. Once the supervisor is held, the connection is no longer needed.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read as _, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::thread;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use sha2::{Digest as _, Sha256};
use synod_machine::Bytes;

use super::patience::Patience;
use super::roster::{self, Roster};
use super::supervisor::{Assignment, Greeting, MARK};
use super::{Host, Session};
use crate::error::LocalnetError;
use crate::logs;
use crate::network::POLL;

/// Starts the supervisors of one network.
pub(super) struct Launcher<'a> {
    dir: &'a Path,
    roster: &'a Roster,
    program: Vec<u8>,
    /// The first line that the script reads: the program's digest, size and system.
    description: String,
}

impl<'a> Launcher<'a> {
    pub(super) fn new(
        dir: &'a Path,
        roster: &'a Roster,
        path: &Path,
    ) -> Result<Self, LocalnetError> {
        let failed = |error| LocalnetError::io(path, error);
        let program = fs::read(path).map_err(failed)?;
        let digest = Bytes::<32>(Sha256::digest(&program).into()).to_string();
        let system = nix::sys::utsname::uname().map_err(|error| failed(error.into()))?;
        let description = format!(
            "{} {} {} {}",
            &digest[..DIGEST_DIGITS],
            program.len(),
            system.sysname().display(),
            system.machine().display()
        );
        Ok(Self { dir, roster, program, description })
    }

    /// Starts a supervisor, which ends with the returned session.
    pub(super) fn launch(
        &self,
        host: &Host,
        patience: &Patience<'_>,
    ) -> Result<Session, LocalnetError> {
        let failed = |reason: String| LocalnetError::machine(&host.name, reason);
        let log = roster::folder(self.dir).join(format!("{}.log", host.name));
        let errors = File::create(&log).map_err(|error| LocalnetError::io(&log, error))?;
        let mut child = spawn(host, errors)
            .map_err(|error| failed(format!("cannot run ssh: {error}; is OpenSSH installed?")))?;
        let mut input = child.stdin.take().expect("the input is a pipe");
        let output = child.stdout.take().expect("the output is a pipe");
        let output = BufReader::new(output.take(OUTPUT_BYTES_MAX));
        let greeting = thread::scope(|scope| {
            let talking = scope.spawn(|| self.talk(host, &mut input, output));
            while !talking.is_finished() {
                if let Err(error) = patience.check(|| format!("starting machine {}", host.name)) {
                    // That closes the pipes, and so ends the thread.
                    let _ = killpg(Pid::from_raw(child.id().cast_signed()), Signal::SIGKILL);
                    return Err(error);
                }
                thread::sleep(POLL / 5);
            }
            Ok(talking.join().expect("the thread does not panic"))
        });
        let session = greeting.and_then(|greeting| match greeting {
            Ok(Ok(address)) => Session::hold(&host.name, address, &self.roster.key).map_err(|it| {
                failed(format!("{}; open its firewall, or give it another `address=`", it.reason()))
            }),
            Ok(Err(reason)) => Err(failed(reason)),
            Err(error) => Err(failed(last_words(&mut child, &log).unwrap_or(error.to_string()))),
        });
        // It may have ended by itself.
        let _ = child.kill();
        let _ = child.wait();
        session
    }

    fn talk(
        &self,
        host: &Host,
        input: &mut ChildStdin,
        mut output: impl BufRead,
    ) -> io::Result<Greeting> {
        writeln!(input, "{}\n{}", self.description, host.folder.as_deref().unwrap_or_default())?;
        if next_word(&mut output)? == "missing" {
            input.write_all(&self.program)?;
            next_word(&mut output)?;
        }
        let assignment = Assignment {
            machine: host.name.clone(),
            network: self.roster.id,
            key: self.roster.key,
            address: host.address,
            home: None,
        };
        writeln!(input, "{}", serde_json::to_string(&assignment)?)?;
        Ok(serde_json::from_str(&next_word(&mut output)?)?)
    }
}

fn spawn(host: &Host, errors: File) -> io::Result<Child> {
    let mut command = Command::new(if host.is_local() { "sh" } else { "ssh" });
    if host.is_local() {
        command.args(["-c", &script()]);
    } else {
        // Many hosts at once cannot share a terminal to ask for passwords.
        command.args(["-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "--"]);
        command.arg(&host.destination).arg(format!("sh -c '{}'", script()));
    }
    command.env_remove(crate::wallets::PASSPHRASE_VARIABLE);
    // Ctrl-C must reach only this process, which stops the machines in order.
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(errors).process_group(0).spawn()
}

/// The script in one line, which every login shell passes on unchanged within single quotes.
fn script() -> String {
    let lines = include_str!("launch.sh").lines().map(str::trim);
    lines.filter(|line| !line.starts_with('#')).collect::<Vec<_>>().join(" ")
}

/// What the script or the supervisor says next. A login may print other lines.
fn next_word(output: &mut impl BufRead) -> io::Result<String> {
    for line in output.split(b'\n') {
        if let Some((_, word)) = String::from_utf8_lossy(&line?).split_once(MARK) {
            return Ok(word.trim().to_owned());
        }
    }
    Err(io::Error::other("ssh ended without starting synod"))
}

/// What `ssh` or the script has said about its failure.
fn last_words(child: &mut Child, log: &Path) -> Option<String> {
    // The errors may arrive a moment after the output has ended.
    for _ in 0..EXIT_POLLS_MAX {
        if matches!(child.try_wait(), Ok(None)) {
            thread::sleep(POLL);
        }
    }
    let words = logs::last_words(log)?;
    let is_ssh = matches!(child.try_wait(), Ok(Some(status)) if status.code() == Some(SSH_FAILED));
    Some(if is_ssh {
        format!("{words} (check that `ssh` reaches it, without any prompt)")
    } else {
        words
    })
}

/// Enough to tell the builds of one user apart.
const DIGEST_DIGITS: usize = 16;
/// Far more than any login prints.
const OUTPUT_BYTES_MAX: u64 = 1 << 20;
const EXIT_POLLS_MAX: usize = 40;
/// The exit code of `ssh` for its own errors.
const SSH_FAILED: i32 = 255;

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;
    use std::time::Duration;

    use super::*;
    use crate::machines::Placement;

    #[test]
    fn the_script_has_nothing_that_a_login_shell_reads_within_single_quotes() {
        assert_eq!(script().find(['\'', '\\', '!', '\n']), None);
    }

    #[test]
    fn a_machine_on_which_the_program_cannot_run_is_refused() {
        let base = tempfile::tempdir().expect("a directory");
        let dir = base.path();
        let _lock = Roster::lock(dir).expect("a writable directory");
        let program = dir.join("program");
        fs::write(&program, "#!/bin/sh\necho 'libc is too old' >&2; exit 1").expect("a new file");
        let roster = Roster::new(dir, Placement::Here).expect("random numbers");
        let mut launcher = Launcher::new(dir, &roster, &program).expect("a readable program");
        let host = Host {
            name: "rack1".to_owned(),
            destination: "localhost".to_owned(),
            folder: Some(dir.display().to_string()),
            ..Host::default()
        };
        let stop = AtomicBool::new(false);
        let patience = Patience::new(Duration::from_secs(60), &stop);
        let error = launcher.launch(&host, &patience).expect_err("it fails").to_string();
        assert!(
            error.starts_with("machine rack1: libc is too old; synod cannot run in"),
            "{error}"
        );
        launcher.description = "0 1 Plan9 mips".to_owned();
        let error = launcher.launch(&host, &patience).expect_err("it differs").to_string();
        assert!(error.ends_with("but this synod is built for Plan9 mips"), "{error}");
    }
}
