//! `synod load`: sends transactions at a steady rate and measures throughput and latency.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::{Duration, SystemTime};

use clap::Args;
use serde::Serialize;
use synod_experiment::record::CORE_WAIT_SHARE_MAX;
use synod_ledger::Amount;
use synod_localnet::control::journal;
use synod_localnet::description::{NodeId, Nodes};
use synod_localnet::folder::wallets::UnlockedWallet;
use synod_localnet::load::{
    self, CoreWatch, Latencies, LoadLimit, LoadPlan, LoadReport, MachineLoad, StoppedNode, Targets,
};
use synod_localnet::network::Network;
use synod_localnet::query::processes;
use synod_scenario::log::Stall;
use synod_sim::model::ModelError;
use synod_text::escape;
use tokio::sync::watch;

use super::context::{Context, PeerArg};
use super::machines::{clock_text, warn_of_silent};
use super::signals::wait_for_signal;
use super::timeline::TimelineFiles;
use super::{era_figures, loans};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::passphrase::PassphraseArg;
use crate::shell::{format_figure, render, warn_once, write_remark};
use crate::units;

/// `synod load`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod load --rate 50 --duration 60s
  synod load --rate max --duration 60s
  synod load --rate 50 --duration 60s --timeline load
  synod load --rate 100 --duration 60s --transaction-bytes 512
  synod load --rate 200 --duration 5m --clients 16 --wallets alice,bob --out acknowledged.jsonl

Transactions are sent on a fixed schedule, even if the network is slow, and latency counts from the
scheduled time. Throughput counts what is confirmed within --duration, so a run should last many
block times. A transaction without an answer counts as `unknown`, not as `accepted`.

A load goes on through `synod switch`. Its schedule stands still while the nodes restart, and the
result has figures for each era.

A transaction has one input and two outputs, unless a large --amount needs several UTXOs. If the
wallets have too few UTXOs for the clients and the rate, they are split first.")]
pub(super) struct LoadArgs {
    /// The number of transactions per second (tx/s), or `max` to saturate the network
    #[arg(long, value_parser = rate, allow_negative_numbers = true)]
    rate: Rate,
    /// The maximum number of transactions in one request; none waits for a request to fill
    #[arg(long, value_name = "N", default_value_t = load::BATCH_MAX as u16)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=load::BATCH_MAX as i64))]
    batch: u16,
    /// How long to send transactions, such as 60s or 5m
    #[arg(long, value_name = "TIME", value_parser = units::positive_duration)]
    duration: Duration,
    /// The number of concurrent clients that send the transactions
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    clients: u16,
    /// The wallets that pay each other [default: the network's test wallets]
    #[arg(long, value_delimiter = ',', value_name = "NAMES")]
    #[arg(help_heading = "Transactions")]
    wallets: Vec<String>,
    /// Pay from this many temporary keys, which borrow from the wallets; the signatures of many
    /// keys cost more to check. With 0, the wallets pay [default: 1000 with `--rate max`, else 0]
    #[arg(long, value_name = "N", help_heading = "Transactions")]
    #[arg(value_parser = clap::value_parser!(u16).range(0..=i64::from(load::PAYERS_MAX)))]
    payers: Option<u16>,
    /// The amount of each transaction, in coins
    #[arg(long, default_value_t = load::AMOUNT_DEFAULT, allow_negative_numbers = true)]
    #[arg(value_parser = units::positive_amount, help_heading = "Transactions")]
    amount: Amount,
    /// The fee of each transaction, in coins [default: the network's minimum]
    #[arg(long, allow_negative_numbers = true, help_heading = "Transactions")]
    fee: Option<Amount>,
    /// Pad each transaction to this size with small outputs, which cost up to 0.008 coins
    #[arg(long, value_name = "N", value_parser = transaction_bytes, allow_negative_numbers = true)]
    #[arg(help_heading = "Transactions")]
    transaction_bytes: Option<u32>,
    /// How long to wait for the last confirmations after sending
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = units::duration)]
    settle: Duration,
    /// Write every acknowledged transaction to this file, one JSON object per line
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    out: Option<PathBuf>,
    /// Plot throughput and latency over time, with the faults marked, as SVG, PDF and CSV files
    /// whose names begin with NAME
    #[arg(long, value_name = "NAME", help_heading = "Output")]
    timeline: Option<PathBuf>,
    #[command(flatten)]
    peer: PeerArg,
    #[command(flatten, next_help_heading = "Transactions")]
    passphrase: PassphraseArg,
}

/// Transactions per second; `None` is `max`.
#[derive(Clone, Copy, Debug)]
struct Rate(Option<f64>);

fn rate(text: &str) -> Result<Rate, ModelError> {
    if text == "max" { Ok(Rate(None)) } else { units::rate(text).map(|rate| Rate(Some(rate))) }
}

fn transaction_bytes(text: &str) -> Result<u32, String> {
    let sizes = load::transaction_sizes();
    text.parse().ok().filter(|bytes| sizes.contains(bytes)).ok_or_else(|| {
        let (min, max) = sizes.into_inner();
        format!("expected a number of bytes from {min}, the size without padding, to {max}")
    })
}

pub(super) async fn run(context: &Context, args: LoadArgs) -> Result<Exit, CommandError> {
    let result = measure(context, &args).await;
    if result.is_err()
        && let Ok(Some(network)) = own_network(context, &args.peer)
    {
        // The error may say only that a node does not answer.
        for (index, failure) in processes::failures(&network, &network.indices()) {
            let name = &network.nodes()[index].name;
            warn_once([format!("{name} has stopped: {}", failure.into_text())]);
        }
    }
    result
}

async fn measure(context: &Context, args: &LoadArgs) -> Result<Exit, CommandError> {
    let targets = targets(context, &context.by_name(&args.peer))?;
    let wallets = wallets(context, args)?;
    loans::repay(context, context.by_name(&args.peer).address(), &wallets).await?;
    // This also warns of a fork. With `--fee`, the load itself reports that no node answers.
    let peer = context.reach(&args.peer).await;
    let fee = match args.fee {
        Some(fee) => fee,
        None => peer?.status.chain.fee_min,
    };
    let network = own_network(context, &args.peer)?;
    let were_running = network.as_ref().map(load::running_nodes).unwrap_or_default();
    let plan = plan(args, fee, network.as_ref());
    if plan.payers.is_some() && network.as_ref().is_some_and(mines_on_demand) {
        write_remark("note", "the payers wait for a block with their money; run `synod mine`");
    }
    let timeline_files = args.timeline.as_deref().map(TimelineFiles::new).transpose()?;
    let mut file = args.out.as_deref().map(create).transpose()?;
    let out = file.as_mut().map(|file| file as &mut (dyn Write + Send));
    let (stop_sender, stop) = watch::channel(false);
    // Without a schedule, the bar counts seconds.
    let scheduled = plan.rate.map(|rate| load::Schedule::new(rate, plan.duration).count());
    let bar = context.shell.bar(scheduled.unwrap_or(plan.duration.as_secs()));
    bar.set_message("preparing UTXOs and signatures");
    let start = OnceLock::new();
    let mut cores =
        own_network(context, &args.peer)?.map(|network| CoreWatch::new(network, plan.duration));
    let on_progress = |progress: load::LoadProgress| {
        if let Some(cores) = &mut cores {
            cores.on_progress(progress);
        }
        let elapsed = start.get_or_init(SystemTime::now).elapsed().unwrap_or_default();
        let seconds = elapsed.saturating_sub(progress.paused).as_secs();
        bar.set_position(scheduled.map_or(seconds, |_| progress.done));
        bar.set_message(format!(
            "{} accepted, {} confirmed",
            progress.accepted, progress.confirmed
        ));
    };
    let running = load::run(plan, targets, wallets, &context.dir, out, stop, on_progress);
    let report = until_signal(running, &stop_sender).await?;
    bar.finish_and_clear();
    let mut measured = MeasuredLoad::new(&report, cores.and_then(CoreWatch::wait_share));
    if let Some(before) = &network
        && let Ok(network) = context.network()
    {
        measured.compare_nodes(before.nodes(), network.nodes());
        measured.note_stopped(&network, &were_running);
    }
    context.shell.result(&measured, || text(context, &measured));
    measured.warn();
    if let Some((files, timeline)) = timeline_files.zip(report.timeline.clone()) {
        // It is not opened again, because it may have switched to a protocol that is not loaded.
        let faults = match network.zip(start.get()) {
            Some((network, start)) => journal::actions_since(&network, *start)?,
            None => Vec::new(),
        };
        files.write(&timeline.with_faults(&faults))?;
        files.announce(context.shell);
    }
    Ok(measured.exit())
}

fn plan(args: &LoadArgs, fee: Amount, network: Option<&Network>) -> LoadPlan {
    let chain = network.and_then(|network| network.chain().ok());
    let usual = LoadPlan::new(args.rate.0, args.duration, fee);
    LoadPlan {
        batch_max: usize::from(args.batch),
        clients: usize::from(args.clients),
        payers: args.payers.map(usize::from).or(usual.payers).filter(|count| *count > 0),
        amount: args.amount,
        transaction_bytes: args.transaction_bytes,
        settle: args.settle,
        patience: chain.map(|chain| Stall::patience(&chain, 1)),
        has_timeline: args.timeline.is_some(),
        ..usual
    }
}

/// Runs a load to its end. A signal tells it to stop.
async fn until_signal<T>(running: impl Future<Output = T>, stop: &watch::Sender<bool>) -> T {
    tokio::pin!(running);
    tokio::select! {
        result = &mut running => result,
        () = wait_for_signal() => {
            stop.send_replace(true);
            running.await
        }
    }
}

/// A load's report, whether the nodes had enough processor time, and which came and went.
#[derive(Serialize)]
struct MeasuredLoad<'a> {
    #[serde(flatten)]
    report: &'a LoadReport,
    core_wait_share: Option<f64>,
    lacked_cores: bool,
    /// The names of the nodes that were added during the load.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    added: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    removed: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    stopped: Vec<StoppedNode>,
    /// Whether the stopped nodes make the load fail.
    #[serde(skip)]
    has_lost_nodes: bool,
}

impl<'a> MeasuredLoad<'a> {
    fn new(report: &'a LoadReport, core_wait_share: Option<f64>) -> Self {
        let lacked_cores = core_wait_share.is_some_and(|share| share > CORE_WAIT_SHARE_MAX);
        Self {
            report,
            core_wait_share,
            lacked_cores,
            added: Vec::new(),
            removed: Vec::new(),
            stopped: Vec::new(),
            has_lost_nodes: false,
        }
    }

    /// A killed node is a usual fault to measure, as long as the other nodes go on confirming.
    fn note_stopped(&mut self, network: &Network, were_running: &[NodeId]) {
        self.stopped = load::stopped_nodes(network, were_running);
        let is_halted = self.report.stall.is_some() || network.running_count() == 0;
        self.has_lost_nodes = self.stopped.iter().any(|node| node.error.is_some() || is_halted);
    }

    fn exit(&self) -> Exit {
        let has_no_answer = self.report.accepted == 0 && self.report.refused.is_empty();
        if self.report.interrupted {
            Exit::Interrupted
        } else if has_no_answer || self.has_lost_nodes {
            Exit::Network
        } else {
            Exit::Ok
        }
    }

    fn compare_nodes(&mut self, before: &Nodes, after: &Nodes) {
        for (index, node) in after.ever() {
            let is_new = index.0 >= before.index_end();
            if is_new {
                self.added.push(node.name.clone());
            }
            if (is_new || before.contains(index)) && !after.contains(index) {
                self.removed.push(node.name.clone());
            }
        }
    }

    fn warn(&self) {
        let LoadReport { accepted, combined, unreturned, .. } = *self.report;
        for (change, names) in [("added", &self.added), ("removed", &self.removed)] {
            if !names.is_empty() {
                write_remark("note", &format!("{change} during the load: {}", names.join(", ")));
            }
        }
        if self.lacked_cores {
            let text = "the machine lacked processor time: nodes waited for a core, so these \
                        figures show its limit. Use fewer nodes, a lower rate or an idle machine";
            write_remark("warning", text);
        }
        if combined > 0 {
            let text = format!(
                "{combined} of {accepted} transactions needed several inputs, which cost the nodes \
                 more; use a smaller --amount or richer wallets"
            );
            write_remark("warning", &text);
        }
        if let Some(amount) = unreturned.filter(|amount| *amount > Amount::ZERO) {
            let text = format!(
                "no node acknowledged the return of {amount} coins to the wallets; `synod status` \
                 returns them when the nodes answer"
            );
            write_remark("warning", &text);
        }
    }
}

/// The network under load, unless its node is named by an address.
fn own_network(context: &Context, peer: &PeerArg) -> Result<Option<Network>, CommandError> {
    context.by_name(peer).address().is_none().then(|| context.network()).transpose()
}

fn mines_on_demand(network: &Network) -> bool {
    network.description().mines_on_demand()
}

fn targets(context: &Context, peer: &PeerArg) -> Result<Targets, CommandError> {
    if let Some(address) = peer.address() {
        return Ok(Targets::at(address, address));
    }
    let network = context.network()?;
    warn_of_silent(&network);
    let Some(name) = &peer.peer else { return Ok(Targets::all(&network)) };
    let index = network.find(name)?;
    network.check_not_paused(index)?;
    Ok(Targets::one(&network, index))
}

fn wallets(context: &Context, args: &LoadArgs) -> Result<Vec<UnlockedWallet>, CommandError> {
    let mut names = args.wallets.clone();
    if names.is_empty() {
        let network = context.network()?;
        names =
            network.description().chain.wallets.iter().map(|wallet| wallet.name.clone()).collect();
    }
    names.sort();
    names.dedup();
    names.iter().map(|name| context.unlock(name, &args.passphrase)).collect()
}

fn create(path: &Path) -> Result<File, CommandError> {
    File::create(path).map_err(|error| CommandError::io(path, error))
}

fn text(context: &Context, measured: &MeasuredLoad<'_>) -> String {
    let report = measured.report;
    let refused: u64 = report.refused.values().sum();
    let mut lines = vec![
        format!("scheduled   {}", report.scheduled),
        format!(
            "accepted    {} ({:.1} tx/s) in {:.1} s",
            report.accepted,
            report.accepted_rate,
            report.elapsed_ms as f64 / 1_000.0
        ),
        format!("payers      {}", report.payers),
        format!("refused     {refused}"),
    ];
    lines.extend(report.refused.iter().map(|(code, count)| format!("  {code}  {count}")));
    lines.push(format!(
        "unknown     {} ({} of them confirmed)",
        report.unknown, report.unknown_confirmed
    ));
    lines.push(format!("not sent    {}", report.not_sent));
    let of_which = if report.unknown_confirmed > 0 { " of the accepted" } else { "" };
    lines.push(format!("confirmed   {}{of_which}", report.confirmed));
    lines.push(format!("throughput  {:.1} tx/s confirmed while sending", report.confirmed_rate));
    lines.extend(report.machines.iter().map(machine_line));
    lines.extend(measured.stopped.iter().map(stopped_line));
    lines.extend(report.stall.map(|stall| stall.to_string()));
    lines.extend(report.limit.map(|limit| limit_text(limit).to_owned()));
    lines.extend(report.interrupted.then(|| "interrupted before the load's end".to_owned()));
    let mut table = context.shell.table(&["LATENCY (ms)", "#P50", "#P95", "#P99", "#MAX", "#MEAN"]);
    for (name, latency) in
        [("acceptance", report.acceptance), ("confirmation", report.confirmation)]
    {
        table.add_row(row(name, latency));
    }
    let mut text = format!("{}\n\n{}", lines.join("\n"), render(&table));
    for (name, reason) in &report.unmeasured {
        text += &format!("\nlatency of {name} not measured: {reason}");
    }
    if let Some(table) = era_figures::of_load(context.shell, &report.eras) {
        text += &format!("\n\n{table}");
    }
    text
}

fn stopped_line(node: &StoppedNode) -> String {
    let reason = node.error.as_deref().unwrap_or("a command or a signal has ended it");
    format!("{} has stopped: {}", node.name, escape::line(reason))
}

fn machine_line(machine: &MachineLoad) -> String {
    let MachineLoad { name, accepted, clock, error, .. } = machine;
    let end = match error {
        Some(error) => format!("then it FAILED ({error}), and its latencies are missing"),
        None => clock_text(*clock),
    };
    escape::line(&format!("from {name}: {accepted} accepted; {end}")).into_owned()
}

const fn limit_text(limit: LoadLimit) -> &'static str {
    match limit {
        LoadLimit::Coins => {
            "transactions waited for blocks to confirm their UTXOs; use a smaller --amount, more \
             --wallets, or a network with faster or larger blocks"
        }
        LoadLimit::Processor => {
            "the load generator took most of a core, so the network's throughput may be higher"
        }
    }
}

fn row(name: &str, latency: Latencies) -> Vec<String> {
    let values = [latency.p50_ms, latency.p95_ms, latency.p99_ms, latency.max_ms, latency.mean_ms];
    let mut cells = vec![name.to_owned()];
    cells.extend(values.map(|value| format_figure(value, |value| format!("{value:.1}"))));
    cells
}
