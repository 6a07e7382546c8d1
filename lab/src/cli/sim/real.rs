//! `synod sim run --real`: runs a scenario with real nodes and in the simulator, and shows both
//! results side by side.

use std::time::Duration;

use serde::Serialize;
use synod_experiment::record::CORE_WAIT_SHARE_MAX;
use synod_localnet::description::settings::Gossip;
use synod_localnet::folder::files::ScratchDir;
use synod_localnet::measure::{self, MeasuredSpan, Options};
use synod_localnet::process::machines::Placement;
use synod_scenario::metrics::ChainMetric;
use synod_text::escape;

use super::file::ScenarioFile;
use super::searches;
use crate::cli::context::program;
use crate::cli::era_figures;
use crate::cli::signals::{is_interrupted, stop_flag, unless_interrupted, workers};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, render, write_remark};
use crate::units::format_duration;

/// A simulated run that is longer than this gets a warning before the real one.
const PATIENCE: Duration = Duration::from_secs(600);

/// A metric in the table.
struct Row {
    label: &'static str,
    metric: ChainMetric,
    /// The factor from the metric's unit to that of the label.
    factor: f64,
}

const ROWS: [Row; 10] = [
    Row { label: "throughput, tx/s", metric: ChainMetric::PaymentsPerSecond, factor: 1.0 },
    Row {
        label: "median latency of clients, ms",
        metric: ChainMetric::ClientLatencyP50,
        factor: 1e3,
    },
    Row {
        label: "99th percentile of clients, ms",
        metric: ChainMetric::ClientLatencyP99,
        factor: 1e3,
    },
    Row {
        label: "median until half of the nodes, ms",
        metric: ChainMetric::LatencyP50,
        factor: 1e3,
    },
    Row {
        label: "busiest node, kB/s",
        metric: ChainMetric::BusiestNodeBytesPerSecond,
        factor: 1e-3,
    },
    Row { label: "busiest second, kB", metric: ChainMetric::BusiestSecondBytes, factor: 1e-3 },
    Row { label: "recovery, s", metric: ChainMetric::RecoveryTime, factor: 1.0 },
    Row { label: "unconfirmed, %", metric: ChainMetric::UnconfirmedShare, factor: 100.0 },
    Row { label: "stale blocks, %", metric: ChainMetric::StaleRate, factor: 100.0 },
    Row {
        label: "all messages per transaction",
        metric: ChainMetric::MessagesPerPayment,
        factor: 1.0,
    },
];

/// The measurements of the simulated and the real run.
#[derive(Debug, Serialize)]
struct RunComparison {
    file: String,
    seed: u64,
    simulated: MeasuredSpan,
    real: MeasuredSpan,
    /// The region of each node, if the scenario has regions.
    locations: Vec<String>,
    /// The ways in which the real nodes only approximate the scenario.
    approximations: Vec<&'static str>,
    /// Whether the real nodes waited for cores so long that their times are not to be trusted.
    lacked_cores: bool,
    #[serde(skip)]
    has_chain: bool,
}

/// Runs a seed in the simulator and with real nodes, and prints the measurements side by side.
pub(super) async fn run(
    shell: Shell,
    file: &ScenarioFile,
    seed: u64,
    gossip: Option<Gossip>,
) -> Result<Exit, CommandError> {
    let mut real_scenario = file.real_scenario(seed)?;
    if let Some(gossip) = gossip {
        real_scenario = real_scenario.with_gossip(gossip)?;
    }
    let copy = real_scenario.clone();
    let simulated = workers::compute(move || measure::simulate(&copy, workers::watch))?;
    let expected = Duration::from_secs_f64(simulated.seconds);
    if expected > PATIENCE {
        let advice =
            "shorten it with --set, such as `--set chain.block-time=2s --set stop.time=2min`";
        write_remark(
            "warning",
            &format!("the real run takes about {}; {advice}", format_duration(expected)),
        );
    }
    let scratch = ScratchDir::new("real")?;
    let options = Options {
        program: program()?,
        dir: scratch.path().join("net"),
        placement: Placement::Here,
        stop: stop_flag(),
    };
    let spinner = shell.spinner("starting real nodes");
    let on_stage = |stage| spinner.set_message(stage);
    let measured =
        unless_interrupted(async { Ok(measure::run(&real_scenario, &options, on_stage).await?) })
            .await;
    spinner.finish_and_clear();
    // After a failure the folder stays, because the error refers to the logs in it.
    if measured.is_err() && !is_interrupted() {
        scratch.keep();
    }
    let real = measured?;
    let comparison = RunComparison {
        file: file.path.display().to_string(),
        seed,
        locations: real_scenario.locations(),
        approximations: real_scenario.approximations(),
        lacked_cores: excessive_core_wait(&real).is_some(),
        has_chain: real_scenario.plan().has_chain(),
        simulated,
        real,
    };
    shell.result(&comparison, || text(shell, &comparison));
    let has_failed = comparison.simulated.failed.is_some() || comparison.real.failed.is_some();
    Ok(if has_failed { Exit::Check } else { Exit::Ok })
}

fn text(shell: Shell, comparison: &RunComparison) -> String {
    let RunComparison { file, seed, simulated, real, .. } = comparison;
    let mut text = format!("{file}, seed {seed}, {} nodes", real.peers);
    if comparison.has_chain {
        text += &format!(", gossip by {}\n{}", real.gossip, chain_text(shell, simulated, real));
    } else {
        for (backend, span) in [("simulated", simulated), ("real", real)] {
            text.extend(span.failed.iter().map(|reason| format!("\n{backend} FAILED: {reason}")));
        }
    }
    if !real.searches.is_empty() {
        text +=
            &format!("\n\n{}", searches::of_backends(shell, &simulated.searches, &real.searches));
    }
    if !comparison.locations.is_empty() {
        text +=
            &format!("\n\nThe nodes are in {}.", escape::line(&comparison.locations.join(", ")));
    }
    if let Some(share) = excessive_core_wait(real) {
        text += &format!(
            "\n\nDo not trust the real times: the machine lacked processor time, and nodes waited \
             for a core for {:.0} % of the run. Use fewer nodes or an idle machine.",
            100.0 * share
        );
    }
    if !comparison.approximations.is_empty() {
        text += &format!(
            "\n\nReal nodes only approximate\n  {}",
            comparison.approximations.join("\n  ")
        );
    }
    text
}

/// The figures of both chains.
fn chain_text(shell: Shell, simulated: &MeasuredSpan, real: &MeasuredSpan) -> String {
    let mut table = shell.table(&["", "#SIMULATED", "#REAL", "#REAL/SIMULATED"]);
    let mut row = |name: &str, figure: &dyn Fn(&MeasuredSpan) -> Option<f64>| {
        let (simulated, real) = (figure(simulated), figure(real));
        let show = |value: Option<f64>| value.map_or("-".to_owned(), |value| format!("{value:.2}"));
        let ratio = simulated.zip(real).filter(|(simulated, _)| *simulated > 0.0);
        let ratio = ratio.map(|(simulated, real)| real / simulated);
        if [simulated, real].into_iter().flatten().any(|value| value != 0.0) {
            table.add_row([name.to_owned(), show(simulated), show(real), show(ratio)]);
        }
    };
    for Row { label, metric, factor } in ROWS {
        row(label, &|span| Some(span.figures.get(metric).ok()? * factor));
    }
    row("pushes per block", &|span| (span.blocks > 0).then_some(span.costs.pushes_per_block));
    row("pushes per transaction", &|span| {
        (span.payments > 0).then_some(span.costs.pushes_per_payment)
    });
    row("lists per second", &|span| span.costs.lists_per_second);
    row("gossip messages per block", &|span| Some(span.costs.per_block));
    row("gossip messages per transaction", &|span| span.costs.per_payment);
    let totals = |span: &MeasuredSpan| {
        let duration = format_duration(Duration::from_secs_f64(span.seconds));
        let failure = span.failed.as_ref().map(|it| format!("; FAILED: {it}")).unwrap_or_default();
        let stall = span.stall.map(|stall| format!("\n           {stall}")).unwrap_or_default();
        format!(
            "{} blocks and {} transactions in {duration}{failure}{stall}",
            span.blocks, span.payments
        )
    };
    let mut text = format!(
        "simulated  {}\nreal       {}\n\n{}",
        totals(simulated),
        totals(real),
        render(&table)
    );
    for (backend, span) in [("Simulated", simulated), ("Real", real)] {
        if let Some(table) = era_figures::of_run(shell, span.figures.eras()) {
            text += &format!("\n\n{backend} eras\n{table}");
        }
    }
    let unmeasured = unmeasured(simulated, real);
    if !unmeasured.is_empty() {
        text += &format!("\n\nNot measured\n  {}", unmeasured.join("\n  "));
    }
    text
}

/// A line for each metric of the table that a run lacks, with the reason.
fn unmeasured(simulated: &MeasuredSpan, real: &MeasuredSpan) -> Vec<String> {
    let mut lines = Vec::new();
    for Row { metric, .. } in ROWS {
        let title = metric.spec().title;
        match [simulated, real].map(|span| span.figures.get(metric).err()) {
            [Some(one), Some(other)] if one == other => lines.push(format!("{title}: {one}")),
            [simulated, real] => {
                lines.extend(simulated.map(|reason| format!("{title} (simulated): {reason}")));
                lines.extend(real.map(|reason| format!("{title} (real): {reason}")));
            }
        }
    }
    lines
}

/// The share of the time that nodes waited for a core, if that spoils their times.
fn excessive_core_wait(real: &MeasuredSpan) -> Option<f64> {
    real.figures.get(ChainMetric::CoreWaitShare).ok().filter(|share| *share > CORE_WAIT_SHARE_MAX)
}
