//! `synod swarm --overlay`: simulates many small overlay networks with random faults, and checks
//! lookups and searches.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde::Serialize;
use synod_scenario::overlay::{Overlay, OverlayRun, replay_command};

use super::{SlowestRun, SwarmArgs};
use crate::cli::COMMIT;
use crate::cli::sim::batch;
use crate::exit::Exit;
use crate::shell::{Shell, render};
use crate::units::format_duration;

/// The combined result of all runs.
#[derive(Debug, Serialize)]
struct OverlaySwarmReport {
    /// The commit that the program was built from.
    commit: &'static str,
    /// The name of the tested protocol.
    overlay: &'static str,
    /// Whether a signal interrupted the command.
    interrupted: bool,
    /// The first seed.
    from: u64,
    /// The number of finished runs.
    runs: u64,
    /// The number of runs by verdict.
    verdicts: BTreeMap<String, u64>,
    /// Wall time, in seconds.
    wall_seconds: f64,
    /// Seeds per second of wall time.
    seeds_per_second: f64,
    /// The run that took the most wall time.
    slowest: SlowestRun,
    /// The failed runs.
    failures: Vec<OverlayFailure>,
}

/// A failed run.
#[derive(Debug, Serialize)]
struct OverlayFailure {
    seed: u64,
    /// The verdict and its reason.
    reason: String,
    /// The command that replays the run.
    replay: String,
}

impl OverlayFailure {
    fn text(&self, overlay: Overlay) -> String {
        let Self { seed, reason, replay } = self;
        format!(
            "FAILED scenario=swarm/{overlay} seed={seed} commit={COMMIT}: {reason}\nreplay: \
             {replay}"
        )
    }
}

/// Runs all seeds that `args` select and prints the report.
pub(super) fn run(shell: Shell, args: &SwarmArgs, overlay: Overlay) -> Exit {
    let start = Instant::now();
    let bar = shell.bar(args.seeds);
    let mut report = OverlaySwarmReport::new(overlay, args.first_seed);
    let work = move |seed| overlay.run_seed(seed);
    let unfinished = batch(args.range(), args.jobs(), work, |seed, run| {
        match run {
            Ok(run) => report.add(&run),
            Err(broken) => {
                let failed = Some(format!("broken: {}", broken.reason));
                report.add(&OverlayRun { overlay, seed, failed, wall: Duration::ZERO });
            }
        }
        if let Some(failure) =
            report.failures.last().filter(|failure| failure.seed == seed && !shell.json)
        {
            bar.suspend(|| shell.print(&failure.text(overlay)));
        }
        bar.inc(1);
    });
    bar.finish_and_clear();
    report.interrupted = unfinished.is_some();
    report.wall_seconds = start.elapsed().as_secs_f64();
    report.seeds_per_second = report.runs as f64 / report.wall_seconds.max(1e-9);
    shell.result(&report, || text(shell, &report));
    super::exit(report.failures.is_empty(), report.interrupted)
}

impl OverlaySwarmReport {
    const fn new(overlay: Overlay, from: u64) -> Self {
        Self {
            commit: COMMIT,
            overlay: overlay.name(),
            interrupted: false,
            from,
            runs: 0,
            verdicts: BTreeMap::new(),
            wall_seconds: 0.0,
            seeds_per_second: 0.0,
            slowest: SlowestRun { seed: 0, wall: Duration::ZERO },
            failures: Vec::new(),
        }
    }

    fn add(&mut self, run: &OverlayRun) {
        *self.verdicts.entry(run.verdict().to_owned()).or_default() += 1;
        self.runs += 1;
        self.slowest.update(run.seed, run.wall);
        if let Some(reason) = run.failed.clone() {
            self.failures.push(OverlayFailure {
                seed: run.seed,
                reason,
                replay: replay_command(run.overlay, run.seed),
            });
        }
    }
}

fn text(shell: Shell, report: &OverlaySwarmReport) -> String {
    let mut table = shell.table(&["VERDICT", "#SEEDS"]);
    for (verdict, count) in &report.verdicts {
        table.add_row([verdict.clone(), count.to_string()]);
    }
    let took = format_duration(Duration::from_secs_f64(report.wall_seconds));
    let slowest = format_duration(report.slowest.wall);
    let runs = report.runs;
    let rate = report.seeds_per_second;
    let seed = report.slowest.seed;
    let partial = super::partial(report.interrupted);
    format!(
        "{}\n\n{partial}{runs} seeds in {took}, {rate:.1} per second, the slowest ({seed}) in \
         {slowest}",
        render(&table)
    )
}
