//! Prints the results of simulated runs as text or JSON, and failures with the commands that replay
//! them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Serialize;
use synod_machine::Reject;
use synod_scenario::log::searches::SearchResults;
use synod_scenario::log::{NodeCosts, Saturation, Stall};
use synod_scenario::measure::Measurement;
use synod_scenario::measure::waits::Explanation;
use synod_scenario::metrics::{ChainMetric, Figures};
use synod_scenario::{Broken, Outcome, Spread, Trial};
use synod_sim::World;
use synod_subprocess::protocols;
use synod_text::escape;

use super::file::ScenarioFile;
use super::searches;
use crate::cli::{COMMIT, era_figures};
use crate::shell::{Shell, format_figure, render};
use crate::units::{format_count, format_duration};

/// The result of a run.
#[derive(Clone, Debug, Serialize)]
pub(super) struct RunReport {
    /// The scenario's file or name.
    pub(super) file: String,
    /// The seed.
    pub(super) seed: u64,
    /// The commit that the program was built from.
    pub(super) commit: &'static str,
    /// Whether a signal interrupted the run.
    pub(super) interrupted: bool,
    /// A sentence for each move of the scenario's schedule.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) moves: Vec<String>,
    /// The kinds of messages that the moves name.
    #[serde(skip)]
    pub(super) named_kinds: BTreeSet<String>,
    /// The failed check or broken invariant, if any.
    pub(super) failed: Option<RunFailure>,
    /// The measurements. `None` if the run failed or was interrupted before it began.
    pub(super) outcome: Option<Outcome>,
    /// Why the validators made no blocks at the end, if they were kept from it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) stalled: Option<String>,
    /// Since when nothing was confirmed, if the run has stalled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) stall: Option<Stall>,
    /// The beginning and the end of the time that rates refer to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) under_load_seconds: Option<[f64; 2]>,
    /// What was saturated in words, and why the figures may not be the protocol's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) saturated: Option<String>,
    /// The same in figures. Both are missing if the run has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) saturation: Option<Saturation>,
    /// What the searches found and cost, for each overlay.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) searches: Vec<SearchResults>,
    /// The costs of each node over the whole run.
    #[serde(skip_serializing_if = "are_unlisted")]
    pub(super) node_costs: Vec<NodeCosts>,
    /// With `--explain`: what a median and a slow commit have waited for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) explanations: Option<Vec<Explanation>>,
    /// The metrics of experiments over the whole run, unless it has failed or has no chain.
    #[serde(flatten)]
    pub(super) figures: Option<Figures>,
    #[serde(skip)]
    pub(super) has_chain: bool,
}

/// The JSON of a larger network would be mostly its nodes. `outputs.nodes` writes them at any size.
const LISTED_NODES_MAX: usize = 1_000;

const fn are_unlisted(nodes: &[NodeCosts]) -> bool {
    nodes.is_empty() || nodes.len() > LISTED_NODES_MAX
}

/// A failed check or broken invariant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct RunFailure {
    /// The number of simulation steps before the failure.
    pub(super) step: u64,
    /// The virtual time of the failure, in seconds with nine decimals.
    pub(super) time: String,
    /// The reason, on one line unless it is the failure of a protocol of `--protocol`.
    pub(super) reason: String,
    /// The command that replays the run.
    pub(super) replay: String,
}

impl RunReport {
    pub(super) fn of(
        file: &ScenarioFile,
        outcome: Outcome,
        broken: Option<Broken>,
        interrupted: bool,
    ) -> Self {
        let seed = outcome.seed;
        let failed = broken.map(|broken| RunFailure::of(file, seed, &broken));
        Self { interrupted, failed, outcome: Some(outcome), ..Self::unfinished(file, seed) }
    }

    /// The report of a run that failed before it began.
    pub(super) fn before_start(file: &ScenarioFile, seed: u64, broken: Broken) -> Self {
        let failed = Some(RunFailure::of(file, seed, &broken));
        Self { interrupted: false, failed, ..Self::unfinished(file, seed) }
    }

    /// The report of a run that a signal left without measurements.
    pub(super) fn unfinished(file: &ScenarioFile, seed: u64) -> Self {
        Self {
            file: file.path.display().to_string(),
            seed,
            commit: COMMIT,
            interrupted: true,
            moves: file.scenario.schedule.iter().map(ToString::to_string).collect(),
            named_kinds: file
                .scenario
                .schedule
                .iter()
                .flat_map(|it| it.messages.clone())
                .collect::<BTreeSet<_>>(),
            failed: None,
            outcome: None,
            stalled: None,
            stall: None,
            under_load_seconds: None,
            saturated: None,
            saturation: None,
            searches: Vec::new(),
            node_costs: Vec::new(),
            explanations: None,
            figures: None,
            has_chain: file.scenario.chain.enabled,
        }
    }

    /// Adds the figures of a run that has not failed.
    pub(super) fn measure(&mut self, world: &World<Trial>) {
        self.searches = world.experiment().search_results(world.net());
        let measurement = Measurement::so_far(world);
        self.stall = measurement.stall(world.experiment().scenario_plan());
        let Measurement { log, figures, .. } = measurement;
        self.under_load_seconds = log
            .under_load()
            .map(|time| [time.start, time.end].map(|at| Duration::from_nanos(at.0).as_secs_f64()));
        self.figures = self.has_chain.then_some(figures);
        self.node_costs = log.node_costs(world.experiment().scenario_plan());
        self.saturated = log.saturation.as_ref().map(|saturation| saturated(saturation, &[]));
        self.saturation = log.saturation;
    }

    /// Adds the stall of a run that has failed, which may be why it has.
    pub(super) fn find_stall(&mut self, world: &World<Trial>) {
        self.stall = Measurement::so_far(world).stall(world.experiment().scenario_plan());
    }

    pub(super) fn json(&self) -> String {
        serde_json::to_string_pretty(self).expect("the value can be serialised")
    }

    /// The lines that tell the moves.
    pub(super) fn move_lines(&self) -> impl Iterator<Item = String> {
        self.moves.iter().map(|sentence| format!("move       {}", escape::line(sentence)))
    }

    /// The two lines that describe a failure. Other programs parse them.
    pub(super) fn failure(&self) -> Option<String> {
        let Self { seed, commit, .. } = self;
        let file = escape::line(&self.file);
        let RunFailure { step, time, reason, replay } = self.failed.as_ref()?;
        Some(format!(
            "FAILED scenario={file} seed={seed} commit={commit} step={step} time={time}: \
             {reason}\nreplay: {replay}"
        ))
    }
}

impl RunFailure {
    pub(super) fn of(file: &ScenarioFile, seed: u64, broken: &Broken) -> Self {
        let lines: Vec<&str> =
            broken.reason.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
        let step = broken.step;
        let time = broken.at.to_string();
        let has_traceback = protocols::is_failure(&broken.reason);
        let reason = if has_traceback { broken.reason.clone() } else { lines.join("; ") };
        Self { step, time, reason, replay: file.replay_command(seed) }
    }
}

/// Prints a single run in full, or several runs as a table in the order of their seeds.
pub(super) fn print(shell: Shell, runs: &[RunReport], is_single: bool) {
    if shell.json {
        match runs {
            [run] if is_single => shell.print(&run.json()),
            runs => shell
                .print(&serde_json::to_string_pretty(runs).expect("the value can be serialised")),
        }
        return;
    }
    match runs {
        [] => {}
        [RunReport { outcome: None, interrupted: true, .. }] => {
            shell.print("interrupted before the first run had results")
        }
        [run @ RunReport { outcome: Some(outcome), .. }] if is_single => {
            shell.print(&run_text(shell, run, outcome))
        }
        runs => {
            shell.print(&runs_table(shell, runs));
            saturation_lines(runs).iter().for_each(|line| shell.print(line));
            let all = runs.iter().flat_map(|run| run.searches.iter().map(|it| (run.seed, it)));
            searches::table(shell, all).iter().for_each(|table| shell.print(&format!("\n{table}")));
        }
    }
    for run in runs {
        if let Some(stall) = &run.stall {
            shell.print(&format!("seed {} has {stall}", run.seed));
        }
        if let Some(reason) = &run.stalled {
            shell.print(&format!("at the end of seed {}, the chain waited: {reason}", run.seed));
        }
    }
    for failure in runs.iter().filter_map(RunReport::failure) {
        shell.print(&failure);
    }
}

/// Formats the result of one run.
pub(super) fn run_text(shell: Shell, run: &RunReport, outcome: &Outcome) -> String {
    let cost = &outcome.cost;
    let mut lines = vec![
        format!("scenario   {}, seed {}, {} nodes", outcome.scenario, outcome.seed, outcome.peers),
        format!("ended      {} at {}", outcome.ended, format_seconds(outcome.virtual_seconds)),
        format!("trace      {}", outcome.trace_hash),
    ];
    lines.extend(run.move_lines());
    // Engines do not declare all their kinds, so only a run shows that one is misspelt.
    for kind in &run.named_kinds {
        if !outcome.messages.iter().any(|sent| sent.kind == kind) {
            lines.push(format!("warning    a move names {kind:?}, but no such message was sent"));
        }
    }
    lines.push(String::new());
    lines.extend(run.has_chain.then(|| chain_lines(run, outcome)).into_iter().flatten());
    lines.extend(run.figures.as_ref().and_then(latency_line));
    lines.extend(busiest_line(run));
    lines.extend([
        format!("rejects    {}", format_counts(&outcome.rejects, "none")),
        format!("lost       {} messages", outcome.messages_lost),
    ]);
    lines.extend(
        run.saturated
            .iter()
            .map(|words| format!("saturated  {}", words.replace("; ", ";\n           "))),
    );
    let counted = (!outcome.engine_events.is_empty())
        .then(|| format!("engine     {}", format_counts(&outcome.engine_events, "")));
    lines.extend(counted.into_iter().chain([String::new()]));
    if let Some(table) = run.figures.as_ref().and_then(|it| era_figures::of_run(shell, it.eras())) {
        lines.extend([table, String::new()]);
    }
    lines.extend(run.has_chain.then(|| block_tables(shell, outcome)).into_iter().flatten());
    let searches = searches::table(shell, run.searches.iter().map(|it| (run.seed, it)));
    lines.extend(searches.into_iter().flat_map(|table| [table, String::new()]));
    let mut messages = shell.table(&["MESSAGE", "#SENT", "#BYTES", "#PER BLOCK AND NODE"]);
    for kind in &outcome.messages {
        let sent = format_count(kind.messages as f64);
        let bytes = format_count(kind.bytes as f64);
        messages.add_row([
            kind.kind.to_owned(),
            sent,
            bytes,
            format_figure(kind.per_node_block, three_decimals),
        ]);
    }
    lines.extend([render(&messages), String::new()]);
    let rate = |count: u64, per_second: f64| {
        format!("{} ({}/s)", format_count(count as f64), format_count(per_second))
    };
    let memory = cost
        .memory_peak_bytes
        .map_or_else(|| "unknown".to_owned(), |bytes| format!("{} MiB", bytes >> 20));
    lines.extend([
        format!("took       {:.2} s, peak memory {memory}", cost.wall_seconds),
        format!("events     {}", rate(cost.events, cost.events_per_second)),
        format!("delivered  {}", rate(cost.delivered, cost.delivered_per_second)),
    ]);
    let blocks = rate(cost.node_blocks, cost.node_blocks_per_second);
    lines.extend(run.has_chain.then(|| format!("blocks     {blocks} processed by all nodes")));
    lines.extend(run.explanations.iter().flat_map(|all| explanation_lines(all)));
    lines.join("\n")
}

/// The waits of each commit, one in a line.
fn explanation_lines(explanations: &[Explanation]) -> Vec<String> {
    if explanations.is_empty() {
        return vec![
            "\nNo commit can be explained: none was made, or its trace is too long.".into(),
        ];
    }
    let mut lines = Vec::new();
    for Explanation { rank, waits, .. } in explanations {
        let total: f64 = waits.iter().map(|wait| wait.seconds).sum();
        lines.push(format!("\nA {rank} commit took {:.1} ms. It waited", 1e3 * total));
        for wait in waits {
            lines.push(format!("{:>10.1} ms for {}", 1e3 * wait.seconds, escape::line(&wait.what)));
        }
    }
    lines
}

/// What was saturated in a run and in those that are like it, and whether a bound was the limit.
fn saturated(run: &Saturation, alike: &[&Saturation]) -> String {
    let words = run.describe_with(alike.iter().copied());
    match run.caution() {
        Some(reason) => format!("{words}; the figures are not the protocol's: {reason}"),
        None => words,
    }
}

/// A line for each group of runs in which the same was saturated.
fn saturation_lines(runs: &[RunReport]) -> Vec<String> {
    let mut groups: Vec<Vec<&Saturation>> = Vec::new();
    for run in runs.iter().filter_map(|run| run.saturation.as_ref()) {
        let is_like = |other: &Saturation| run.is_like(other) && run.caution() == other.caution();
        match groups.iter_mut().find(|group| is_like(group[0])) {
            Some(group) => group.push(run),
            None => groups.push(vec![run]),
        }
    }
    let line = |group: &Vec<&Saturation>| {
        format!("saturated in {} of them: {}", group.len(), saturated(group[0], group))
    };
    groups.iter().map(line).collect()
}

fn chain_lines(run: &RunReport, outcome: &Outcome) -> Vec<String> {
    let Outcome { chain, payments, .. } = outcome;
    let time = run.under_load_seconds.map(|[from, to]| format!(" from {from:.1} s to {to:.1} s"));
    let lacks_coins = payments.refused.contains_key(Reject::TxMissingCoin.name());
    let remedy = if lacks_coins { MISSING_COIN_REMEDY } else { "" };
    vec![
        format!("chain      height {}, {} blocks made", chain.height, chain.found),
        format!(
            "forks      {} stale blocks ({}), {} of heights have a fork",
            chain.stale,
            percent(chain.stale_rate),
            percent(chain.fork_rate)
        ),
        format!(
            "           depth of reorganisations: {}",
            format_counts(&chain.reorganisations, "none")
        ),
        format!(
            "intervals  {} on average",
            format_figure(chain.interval_mean_seconds, format_seconds)
        ),
        format!(
            "blocks     {} bytes on average",
            format_figure(chain.block_bytes_mean, format_count)
        ),
        format!(
            "txs        {} acknowledged, {} confirmed",
            payments.acknowledged, payments.confirmed
        ),
        format!("           refused: {}{remedy}", format_counts(&payments.refused, "none")),
        format!("           double spends detected: {}", payments.conflicts_seen),
        format!(
            "throughput {} tx/s{}",
            format_figure(payments.confirmed_per_second, |rate| format!("{rate:.1}")),
            time.unwrap_or_default()
        ),
    ]
}

/// How long clients have waited for their transactions, if any was confirmed.
fn latency_line(figures: &Figures) -> Option<String> {
    let time = |metric: ChainMetric| Some(format_figure(figures.get(metric).ok()?, format_seconds));
    Some(format!(
        "latency    median {}, p99 {}, as clients see it",
        time(ChainMetric::ClientLatencyP50)?,
        time(ChainMetric::ClientLatencyP99)?
    ))
}

fn busiest_line(run: &RunReport) -> Option<String> {
    let figure = |metric: ChainMetric| run.figures.as_ref()?.get(metric).ok();
    let busiest = run.node_costs.iter().rev().max_by_key(|node| node.bytes_sent)?;
    Some(format!(
        "busiest    node {} sent {:.2} times the mean bytes; the most in one second were {}",
        busiest.node,
        figure(ChainMetric::BusiestNodeRatio)?,
        format_count(figure(ChainMetric::BusiestSecondBytes)?)
    ))
}

/// A load with too few UTXOs spends change that the receiving node does not know yet.
const MISSING_COIN_REMEDY: &str = "\n           unless a missing coin was spent twice, the load \
                                   has too few UTXOs; raise `chain.coins`";

/// Formats the delays of blocks, and the stakes.
fn block_tables(shell: Shell, outcome: &Outcome) -> Vec<String> {
    let spread = &outcome.spread;
    let mut lines = Vec::new();
    let mut delays = shell.table(&["DELAY (s)", "#MEAN", "#P50", "#P90", "#P99", "#MAX"]);
    let delay = |percentile: &str| format_delay(&outcome.spread, percentile);
    let mean = format_figure(spread.delay_mean, three_decimals);
    delays.add_row([
        "block to node".to_owned(),
        mean,
        delay("50"),
        delay("90"),
        delay("99"),
        delay("100"),
    ]);
    lines.push(render(&delays));
    let reaches = spread.reach_mean.iter().filter(|(_, secs)| secs.is_finite());
    let mut reaches: Vec<(u32, f64)> =
        reaches.filter_map(|(share, secs)| Some((share.parse().ok()?, *secs))).collect();
    reaches.sort_by_key(|(share, _)| *share);
    if !reaches.is_empty() {
        let reaches = reaches.iter().map(|(share, secs)| format!("{share} % after {secs:.3}"));
        lines.push(format!(
            "average time for a block to reach nodes: {}",
            reaches.collect::<Vec<_>>().join(", ")
        ));
    }
    lines.push(String::new());
    lines.extend(stakes_table(shell, outcome));
    lines
}

/// Formats the stake and the blocks of each wallet. Empty if there is no stake.
fn stakes_table(shell: Shell, outcome: &Outcome) -> Vec<String> {
    if outcome.stakes.is_empty() {
        return Vec::new();
    }
    let mut table = shell.table(&[
        "WALLET OF NODE",
        "#STAKE",
        "#MAIN CHAIN BLOCKS",
        "#SHARE",
        "#BLOCKS MADE",
        "SLASHED",
    ]);
    for wallet in &outcome.stakes {
        let slashed = wallet.lost_at.map_or("-".to_owned(), |height| format!("at height {height}"));
        let stake = percent(wallet.stake_share);
        let share = percent(wallet.block_share);
        table.add_row([
            wallet.peer.to_string(),
            stake,
            wallet.blocks.to_string(),
            share,
            wallet.found.to_string(),
            slashed,
        ]);
    }
    vec![render(&table), String::new()]
}

/// Formats several runs as a table with averages.
fn runs_table(shell: Shell, runs: &[RunReport]) -> String {
    let header = [
        "#SEED",
        "TRACE",
        "#HEIGHT",
        "#STALE",
        "#P50 (s)",
        "#P90 (s)",
        "#TXS",
        "#TOOK (s)",
        "#BLOCKS/S",
        "ENDED",
    ];
    let mut table = shell.table(&header);
    for run in runs {
        let Some(outcome) = &run.outcome else {
            let mut row = vec![run.seed.to_string()];
            row.resize(header.len() - 1, "-".to_owned());
            row.push(if run.interrupted { "interrupted" } else { "FAILED" }.to_owned());
            table.add_row(row);
            continue;
        };
        let delay = |percentile: &str| format_delay(&outcome.spread, percentile);
        table.add_row([
            outcome.seed.to_string(),
            outcome.trace_hash.clone(),
            outcome.chain.height.to_string(),
            percent(outcome.chain.stale_rate),
            delay("50"),
            delay("90"),
            outcome.payments.confirmed.to_string(),
            format!("{:.2}", outcome.cost.wall_seconds),
            format_count(outcome.cost.node_blocks_per_second),
            if run.failed.is_some() { "FAILED".to_owned() } else { outcome.ended.clone() },
        ]);
    }
    let failed = runs.iter().filter(|run| run.failed.is_some()).count();
    let ended = || runs.iter().filter(|run| !run.interrupted);
    let stale = mean(ended().filter_map(|run| Some(run.outcome.as_ref()?.chain.stale_rate)));
    let delay = mean(ended().filter_map(|run| Some(run.outcome.as_ref()?.spread.delay_mean)));
    let average = if stale.is_nan() {
        "no run has blocks".to_owned()
    } else {
        format!(
            "on average {} stale blocks and {} s from block to node",
            percent(stale),
            format_figure(delay, three_decimals)
        )
    };
    let count = ended().count();
    let partial = if count < runs.len() { "interrupted after " } else { "" };
    format!("{}\n\n{partial}{count} runs, {failed} failed; {average}", render(&table))
}

/// The mean of the figures that exist.
fn mean(values: impl Iterator<Item = f64>) -> f64 {
    let (count, sum) = values
        .filter(|value| !value.is_nan())
        .fold((0_u32, 0.0), |(count, sum), value| (count + 1, sum + value));
    if count == 0 { f64::NAN } else { sum / f64::from(count) }
}

fn format_delay(spread: &Spread, percentile: &str) -> String {
    spread
        .delay_percentiles
        .get(percentile)
        .map_or_else(String::new, |secs| format_figure(*secs, three_decimals))
}

fn three_decimals(value: f64) -> String {
    format!("{value:.3}")
}

fn percent(share: f64) -> String {
    format_figure(share, |share| format!("{:.2} %", share * 100.0))
}

fn format_seconds(seconds: f64) -> String {
    format_duration(Duration::from_secs_f64(seconds))
}

fn format_counts<T: ToString>(counts: &BTreeMap<T, u64>, none: &str) -> String {
    if counts.is_empty() {
        return none.to_owned();
    }
    counts
        .iter()
        .map(|(name, count)| format!("{} ({count} times)", name.to_string()))
        .collect::<Vec<_>>()
        .join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latency_is_shown_only_if_it_was_measured() {
        let metrics = [ChainMetric::ClientLatencyP50, ChainMetric::ClientLatencyP99];
        let measured = Figures::from_iter(metrics.into_iter().zip([Ok(0.25), Ok(0.5)]));
        let line = "latency    median 250 ms, p99 500 ms, as clients see it";
        assert_eq!(latency_line(&measured).as_deref(), Some(line));
        assert_eq!(latency_line(&Figures::from_iter(metrics.map(|it| (it, Err("idle"))))), None);
    }
}
