//! Tells what happens: a line for each event, and the result.

use std::io::{IsTerminal as _, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use serde_json::json;

use crate::End;
use crate::journal::{Entry, Journal};
use crate::network::LoadedNetwork;
use crate::resources::Peaks;
use crate::schedule::Kind;

/// Writes to the terminal.
#[derive(Debug)]
pub(crate) struct Story {
    is_json: bool,
    /// The duration of the whole run.
    seconds: u64,
}

impl Story {
    pub(crate) const fn new(is_json: bool, seconds: u64) -> Self {
        Self { is_json, seconds }
    }

    /// Says which run begins or goes on, and what this system cannot do.
    pub(crate) fn begin(&self, journal: &Journal, possible: &[Kind]) {
        if self.is_json {
            return;
        }
        println!("{}", journal.plan);
        for kind in Kind::ALL.iter().filter(|kind| !possible.contains(kind)) {
            println!("left out: {}", kind.missing_tool());
        }
        if journal.events() > 0 {
            println!("{} events have happened; the run goes on", journal.events());
        }
    }

    /// Shows what happens at this moment, if somebody can see it.
    pub(crate) fn announce(&self, elapsed: Duration, kind: Kind) {
        if !self.is_json && std::io::stdout().is_terminal() {
            print!("{} {kind} …", self.time(elapsed.as_secs_f64()));
            // The terminal may be gone; the run goes on.
            let _ = std::io::stdout().flush();
        }
    }

    /// Tells what has happened.
    pub(crate) fn tell(&self, entry: &Entry) {
        if self.is_json {
            return;
        }
        let erase = if std::io::stdout().is_terminal() { "\r\x1b[K" } else { "" };
        let failed = match entry.kind {
            Some(kind) if entry.failed => format!("FAILED ({kind}): "),
            None if entry.failed => "FAILED: ".to_owned(),
            _ => String::new(),
        };
        println!("{erase}{} {failed}{}", self.time(entry.seconds), entry.text);
    }

    fn time(&self, seconds: f64) -> String {
        let percent = (100.0 * seconds / self.seconds as f64).min(100.0);
        format!("{:3}:{:02} {percent:3.0} %", seconds as u64 / 60, seconds as u64 % 60)
    }

    /// Writes the result and returns the exit code.
    pub(crate) fn end(
        &self,
        journal: &Journal,
        end: End,
        network: &LoadedNetwork<'_>,
        peaks: Peaks,
    ) -> ExitCode {
        let failures: Vec<&str> = journal
            .entries
            .iter()
            .filter(|entry| entry.failed)
            .map(|entry| entry.text.as_str())
            .collect();
        let (verdict, code) = match end {
            End::Failed => ("failed", 5),
            _ if !failures.is_empty() => ("failed", 5),
            End::Finished => ("passed", 0),
            End::Interrupted => ("unfinished", 8),
        };
        let restarts =
            || journal.entries.iter().flat_map(|entry| entry.restart_seconds.iter().copied());
        let last = journal.entries.last().filter(|entry| entry.kind.is_none());
        let restart_last = last
            .into_iter()
            .flat_map(|entry| entry.restart_seconds.iter().copied())
            .reduce(f64::max);
        let blocks = network.chain.height();
        let payments = network.acknowledgements.payments.len();
        if self.is_json {
            let result = json!({
                "verdict": verdict,
                "failures": failures,
                "plan": journal.plan,
                "events": journal.events(),
                "seconds": journal.elapsed().as_secs(),
                "acknowledged": payments,
                "blocks": blocks,
                "restart_seconds_max": restarts().reduce(f64::max),
                "restart_seconds_last": restart_last,
                "memory_bytes_max": peaks.memory,
                "disk_bytes_max": peaks.disk,
                "folder": journal.path(""),
            });
            println!("{result}");
            return ExitCode::from(code);
        }
        println!();
        println!(
            "{verdict}: {} events, {blocks} blocks, {payments} acknowledged payments",
            journal.events()
        );
        let memory = peaks.memory as f64 / 1e6;
        let disk = peaks.disk as f64 / 1e6;
        println!("at most {memory:.0} MB of memory and {disk:.0} MB of disk space a peer");
        if let Some(seconds) = restart_last {
            println!("a restart takes {seconds:.1} s at the end");
        }
        println!("events, table and plots: {}", journal.path("").display());
        match end {
            End::Failed => println!(
                "The network still runs: synod status --dir {0}\nThe same command stops it and \
                 goes on",
                network.program.dir.display()
            ),
            End::Finished => {}
            End::Interrupted => println!("The same command goes on"),
        }
        ExitCode::from(code)
    }
}
