//! A steady load, and the payments that peers have acknowledged.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde::Deserialize;
use synod_ledger::TxId;
use synod_localnet::process::logs::LogFollower;
use tokio::process::Child;

use crate::program::Program;

/// A line that `synod load --out` writes.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct Acknowledged {
    pub(crate) id: TxId,
    /// The peer's name.
    pub(crate) peer: String,
    pub(crate) time_unix_ms: u64,
}

/// All payments that were acknowledged in this run and in the earlier parts.
#[derive(Debug)]
pub(crate) struct Acknowledgements {
    /// The file that the load of this part writes, and its follower as soon as the file exists.
    file: PathBuf,
    follower: Option<LogFollower>,
    pub(crate) payments: BTreeMap<TxId, Acknowledged>,
}

impl Acknowledgements {
    /// Reads what earlier parts left in `folder`.
    pub(crate) fn open(folder: &Path) -> Result<Self, String> {
        let failed = |error| format!("{}: {error}", folder.display());
        std::fs::create_dir_all(folder).map_err(failed)?;
        let mut payments = BTreeMap::new();
        for part in 1.. {
            let file = folder.join(format!("{part}.jsonl"));
            let Ok(text) = std::fs::read_to_string(&file) else {
                return Ok(Self { file, follower: None, payments });
            };
            payments.extend(text.lines().filter_map(parse));
        }
        unreachable!("there are fewer parts than numbers")
    }

    /// Reads what was acknowledged since the last call.
    pub(crate) fn update(&mut self) -> Result<(), String> {
        let failed = |error| format!("{}: {error}", self.file.display());
        let lines = match &mut self.follower {
            Some(follower) => follower.new_lines().map_err(failed)?,
            None if !self.file.exists() => return Ok(()),
            None => {
                let (follower, lines) =
                    LogFollower::after_tail(&self.file, usize::MAX - 1).map_err(failed)?;
                self.follower = Some(follower);
                lines
            }
        };
        self.payments.extend(lines.iter().filter_map(|line| parse(line)));
        Ok(())
    }
}

/// Ignores a line that was cut off when the load was killed.
fn parse(line: &str) -> Option<(TxId, Acknowledged)> {
    let payment: Acknowledged = serde_json::from_str(line).ok()?;
    Some((payment.id, payment))
}

/// A running `synod load`.
#[derive(Debug)]
pub(crate) struct Load {
    process: Child,
}

impl Load {
    /// Starts `rate` payments per second. The load ends by itself after `duration`, in case that
    /// nobody stops it. It writes its report beside the acknowledgements.
    pub(crate) fn start(
        program: &Program,
        rate: f64,
        duration: Duration,
        acknowledgements: &Acknowledgements,
    ) -> Result<Self, String> {
        let file = &acknowledgements.file;
        let report = file.with_extension("json");
        let report =
            File::create(&report).map_err(|error| format!("{}: {error}", report.display()))?;
        let rate = rate.to_string();
        let duration = format!("{}s", duration.as_secs());
        let file = file.to_str().ok_or("the folder's path must be UTF-8")?;
        let arguments = ["load", "--rate", &rate, "--duration", &duration, "--out", file];
        Ok(Self { process: program.spawn(&arguments, report.into())? })
    }

    /// Fails if the load has ended.
    pub(crate) fn check(&mut self) -> Result<(), String> {
        match self.process.try_wait() {
            Ok(None) => Ok(()),
            Ok(Some(status)) => Err(format!("`synod load` has ended by itself ({status})")),
            Err(error) => Err(format!("`synod load` cannot be observed: {error}")),
        }
    }

    /// Ends the load as Ctrl-C does.
    pub(crate) async fn stop(mut self) -> Result<(), String> {
        let pid = self
            .process
            .id()
            .and_then(|pid| i32::try_from(pid).ok())
            .ok_or("`synod load` has ended by itself")?;
        // It may end by itself at this moment.
        let _ = kill(Pid::from_raw(pid), Signal::SIGINT);
        match tokio::time::timeout(STOP_MAX, self.process.wait()).await {
            Ok(_) => Ok(()),
            Err(_) => Err(format!("`synod load` still runs {} s after Ctrl-C", STOP_MAX.as_secs())),
        }
    }
}

/// The longest time for a load to end after a signal.
const STOP_MAX: Duration = Duration::from_secs(15);
