//! A network of real nodes that a test uses through the command line alone.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use serde_json::Value;
use synod_localnet::folder::names::LOG;
use synod_node::api::types::{Status, TransactionInfo, TransactionStatus};
use synod_subprocess::protocols;
use tempfile::TempDir;

use crate::cli::signals::is_interrupted;
use crate::exit::Exit;

/// How long a state may take. On an idle machine none takes a tenth of that.
const PATIENCE: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(100);

/// A network in a temporary folder. It is stopped when the value is dropped.
pub(super) struct Network<'a> {
    program: &'a Path,
    folder: TempDir,
}

impl<'a> Network<'a> {
    pub(super) fn new(program: &'a Path) -> Self {
        Self { program, folder: tempfile::tempdir().expect("a temporary folder") }
    }

    /// Starts the peers. Returns the reason if the program refuses the options.
    pub(super) fn try_up(&self, options: &[&str]) -> Result<(), String> {
        let args = [&["up", "--detach"], options].concat();
        let output = self.output(&args);
        let is_refusal = |exit| output.status.code() == Some(i32::from(exit as u8));
        if is_refusal(Exit::Config) || is_refusal(Exit::Usage) {
            let error: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
            return Err(error["error"]["message"].as_str().expect("a reason").to_owned());
        }
        parse(&args, &output);
        Ok(())
    }

    pub(super) fn up(&self, options: &[&str]) {
        self.try_up(options).unwrap_or_else(|reason| panic!("{options:?} was refused: {reason}"));
    }

    /// Runs a command that must succeed, and returns its JSON.
    pub(super) fn run(&self, args: &[&str]) -> Value {
        parse(args, &self.output(args))
    }

    /// Submits a payment at a peer, and returns its id. Each wallet should pay once only: its next
    /// payment could need this one's change.
    pub(super) fn pay(&self, from: &str, peer: &str) -> String {
        let order = ["--from", from, "--to", "dave", "--amount", "1", "--wait", "0"];
        let sent = self.run(&[&["tx", "send", "--peer", peer], &order[..]].concat());
        sent["id"].as_str().expect("an id").to_owned()
    }

    /// What a peer knows of a payment.
    pub(super) fn payment(&self, id: &str, peer: &str) -> Option<TransactionInfo> {
        serde_json::from_slice(&self.output(&["tx", "show", id, "--peer", peer]).stdout).ok()
    }

    pub(super) fn is_confirmed(&self, id: &str, peer: &str) -> bool {
        self.payment(id, peer).is_some_and(|info| info.status == TransactionStatus::Confirmed)
    }

    pub(super) fn wait_confirmed(&self, id: &str, peers: &[&str]) {
        for peer in peers {
            self.wait(&format!("{peer} to confirm {id}"), || {
                self.is_confirmed(id, peer).then_some(())
            });
        }
    }

    /// A peer's status, if it answers.
    pub(super) fn status(&self, peer: &str) -> Option<Status> {
        let network = self.run(&["status"]);
        let found = network["peers"].as_array()?.iter().find(|it| it["name"] == peer)?;
        serde_json::from_value(found["status"].clone()).ok()
    }

    /// Removes the store of a peer that does not run.
    pub(super) fn wipe(&self, peer: &str) {
        fs::remove_file(self.dir().join(peer).join("data/store.redb")).expect("it has a store");
    }

    /// Polls until `reached` returns something.
    pub(super) fn wait<T>(&self, state: &str, mut reached: impl FnMut() -> Option<T>) -> T {
        let start = Instant::now();
        loop {
            if let Some(value) = reached() {
                return value;
            }
            if start.elapsed() > PATIENCE {
                let status = self.command(&["status"]).output().expect("the program runs").stdout;
                panic!("timed out waiting for {state}\n{}", String::from_utf8_lossy(&status));
            }
            std::thread::sleep(POLL);
        }
    }

    fn dir(&self) -> PathBuf {
        self.folder.path().join("net")
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(self.program);
        protocols::pass_to(&mut command).args(args).env("SYNOD_DIR", self.dir());
        command
    }

    fn output(&self, args: &[&str]) -> Output {
        assert!(!is_interrupted(), "interrupted");
        let output = self.command(args).arg("--json").output();
        if let Some(failure) = self.protocol_failure() {
            panic!("{failure}");
        }
        output.unwrap_or_else(|error| panic!("cannot run {}: {error}", self.program.display()))
    }

    /// The last words of a node that has stopped because a protocol of `--protocol` has failed.
    fn protocol_failure(&self) -> Option<String> {
        fs::read_dir(self.dir()).ok()?.flatten().find_map(|node| {
            let log = fs::read_to_string(node.path().join(LOG)).ok()?;
            let error = log.rsplit_once("error: the protocol")?.1;
            Some(format!("{}: the protocol{}", node.file_name().display(), error.trim_end()))
        })
    }
}

impl Drop for Network<'_> {
    fn drop(&mut self) {
        // It fails if the network was never created.
        let _ = self.command(&["down"]).output();
    }
}

fn parse(args: &[&str], output: &Output) -> Value {
    let text = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{args:?} failed: {text}\n{errors}");
    serde_json::from_str(&text).unwrap_or_else(|error| panic!("{args:?}: {error}: {text}"))
}
