//! `synod attack censor`: hides an item from the searches of a DHT, with Sybils next to its key.

mod simulated;

use std::time::Duration;

use clap::Args;
use comfy_table::Table;
use indicatif::ProgressBar;
use serde::Serialize;
use synod_attacks::script::TimelineEntry;
use synod_dht::OverlayKind;
use synod_dht::overlay::{PROVIDER_LIFETIME, Quorum};
use synod_dht::search::Name;
use synod_localnet::attack::{self, CensorOptions, CensorReport, CensoredOverlay};
use synod_node::config::Defence;
use synod_text::counted;
use synod_text::duration::format_duration;

use super::page::{Page, Shown};
use super::story::Story;
use super::{PageArg, exit, marked};
use crate::cli::context::Context;
use crate::cli::signals::wait_for_signal;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, render};
use crate::units;

/// `synod attack censor`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod up --nodes 12 --dht chord,kademlia-lab --search flood,superpeer --detach
  synod attack censor notes.txt
  synod attack censor notes.txt --sybils 10 --for 5m   # meanwhile: synod find --name notes.txt
  synod attack censor notes.txt --sim                  # 500 nodes, with and without defences

The attacker draws keys until their ids are closer to the item's key than those of all honest nodes,
and joins with them. These Sybils receive the records of who has the item, and answer searches with
nothing. If no node shares the item yet, an honest one does so once the Sybils are in place. All
nodes that the attack has started are stopped when it ends.")]
pub(in crate::cli) struct CensorArgs {
    /// The item's name, or the hash of a shared item
    #[arg(value_parser = Name::new)]
    item: Name,
    /// The number of Sybils, on real nodes at most 50 [default: as many as a record has replicas]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=NODES_MAX))]
    sybils: Option<u32>,
    /// The number of searches in each overlay [default: one from each node, or 100 with --sim]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=SEARCHES_MAX))]
    searches: Option<u32>,
    /// Say what the ids would cost if each needed a proof of work of this time on one core
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = units::positive_duration)]
    id_work: Duration,
    /// Keep the Sybils for this time after the searches, and then search again
    #[arg(long = "for", value_name = "TIME", conflicts_with = "sim")]
    #[arg(value_parser = units::positive_duration)]
    stay: Option<Duration>,
    /// Give up if a step takes longer than this
    #[arg(long, value_name = "TIME", default_value = "2m", conflicts_with = "sim")]
    #[arg(value_parser = units::positive_duration)]
    timeout: Duration,
    #[command(flatten)]
    page: PageArg,
    /// Simulate the attack in each overlay instead of attacking the network
    #[arg(long, help_heading = "Simulation")]
    sim: bool,
    /// With --sim: the number of honest nodes [default: 500]
    #[arg(long, value_name = "N", requires = "sim", help_heading = "Simulation")]
    #[arg(value_parser = clap::value_parser!(u32).range(8..=NODES_MAX))]
    nodes: Option<u32>,
    /// With --sim: the number of nodes that store a provider record [default: 20]
    #[arg(long, value_name = "N", requires = "sim", help_heading = "Simulation")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=i64::from(Quorum::REPLICAS_MAX)))]
    replicas: Option<u8>,
    /// With --sim: the seed of the random numbers
    #[arg(long, value_name = "N", default_value_t = 1, requires = "sim")]
    #[arg(help_heading = "Simulation")]
    seed: u64,
    /// With --sim: the number of parallel runs [default: one per core]
    #[arg(long, value_name = "N", requires = "sim", help_heading = "Simulation")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=1_024))]
    jobs: Option<u16>,
}

/// The maximum number of honest nodes, and of Sybils: each half of what a simulation can have.
const NODES_MAX: i64 = 500_000;
/// The maximum number of searches in one overlay.
const SEARCHES_MAX: i64 = 100_000;

pub(super) async fn run(context: &Context, args: CensorArgs) -> Result<Exit, CommandError> {
    let shell = context.shell;
    if args.sim {
        return simulated::run(shell, &args);
    }
    let CensorArgs { item, sybils, searches, stay, timeout, id_work, page, .. } = args;
    let options = CensorOptions { item, sybils, searches, stay, timeout };
    let story = Story::new(shell, ProgressBar::hidden());
    let mut show = |step: &TimelineEntry| story.event(step);
    let report = attack::censor(context.network()?, &options, wait_for_signal(), &mut show).await?;
    let conclusion = conclusion(&report, id_work);
    let output = Output { report: &report, id_work_ms: id_work.as_millis() };
    let table = table(shell, &report.overlays);
    shell.result(&output, || match report.overlays.is_empty() {
        true => format!("\n{conclusion}"),
        false => format!("\n{}\n\n{conclusion}", render(&table)),
    });
    let found = |row: &CensoredOverlay| {
        let share = row.found as f64 / (row.searches as f64).max(1.0);
        Shown::new(row.overlay.node_name(), 100.0 * share)
    };
    let shown = Page {
        question: QUESTION.to_owned(),
        conclusion,
        setting: vec![format!("the item is {}", options.item.as_str())],
        measured: ("Searches that found the item", "%"),
        values: report.overlays.iter().map(found).collect(),
        table: Some(table),
    };
    page.write(&shown, &output)?;
    Ok(exit(report.is_complete))
}

/// A report, with the proof of work that its conclusion assumes.
#[derive(Serialize)]
struct Output<'a, T> {
    #[serde(flatten)]
    report: &'a T,
    id_work_ms: u128,
}

fn table(shell: Shell, overlays: &[CensoredOverlay]) -> Table {
    let mut table = shell.table(&["OVERLAY", "#SEARCHES", "#FOUND", "#CONTROL FOUND", "#ALARMS"]);
    for row in overlays {
        table.add_row([
            row.overlay.node_name().to_owned(),
            row.searches.to_string(),
            row.found.to_string(),
            row.control_found.to_string(),
            if row.inspected == 0 { "-".to_owned() } else { row.alarms.to_string() },
        ]);
    }
    table
}

const QUESTION: &str = "Can Sybils hide an item?";

fn conclusion(report: &CensorReport, id_work: Duration) -> String {
    let hidden = report.overlays.iter().filter(|row| row.found == 0);
    let hidden = Vec::from_iter(hidden.map(|row| row.overlay.node_name()));
    let attackers = format!("{} among {} nodes", counted(report.sybils, "Sybil"), report.nodes);
    let outcome = match hidden.as_slice() {
        [] if report.overlays.is_empty() => "No search was made.".to_owned(),
        [] => format!("{attackers} did not hide the item."),
        names => format!("{attackers} hid the item in {}.", names.join(" and ")),
    };
    let mut lines = vec![marked(&outcome, report.is_complete)];
    lines.extend(report.overlays.iter().filter_map(|row| explanation(report, row)));
    lines.extend(report.overlays.iter().filter_map(alarms));
    if report
        .overlays
        .iter()
        .any(|row| [OverlayKind::Flood, OverlayKind::Superpeer].contains(&row.overlay))
    {
        lines.push(WITHOUT_KEYS.to_owned());
    }
    if report.tries > 0 {
        let time = format_duration(Duration::from_secs_f64(report.grinding_ms / 1e3));
        lines.push(format!("The ids cost {} tries and {time} of one core.", report.tries));
        lines.push(with_proof_of_work(report.tries, id_work));
    }
    lines.join("\n")
}

/// Why a DHT has found the item, or what would make it do so.
fn explanation(report: &CensorReport, row: &CensoredOverlay) -> Option<String> {
    let is_kademlia = row.overlay == OverlayKind::KademliaLab;
    let has_regions = is_kademlia && report.defences.contains(&Defence::Regions);
    let reason = if !is_kademlia && row.overlay != OverlayKind::Chord {
        return None;
    } else if row.found == 0 {
        let cure = "`synod up --defences regions` stores and asks beyond the Sybils";
        (is_kademlia && !has_regions).then_some(cure)?.to_owned()
    } else if report.sybils < report.replicas.into() {
        format!("a record has {} replicas, so it takes as many Sybils", report.replicas)
    } else if has_regions {
        "with regions, honest nodes around the Sybils have the record, and are asked".to_owned()
    } else if report.was_shared {
        let lifetime = PROVIDER_LIFETIME.as_secs() / 60;
        format!(
            "honest nodes still have the record from before; outwait it with `--for {lifetime}m`, \
             or name a new item"
        )
    } else {
        return None;
    };
    Some(format!("{}: {reason}.", row.overlay.node_name()))
}

fn alarms(row: &CensoredOverlay) -> Option<String> {
    let text = match (row.inspected, row.alarms) {
        (0, _) => return None,
        (_, 0) => "no search raised an alarm; so few Sybils could be chance".to_owned(),
        (_, alarms) => format!(
            "{alarms} of {} searches raised an alarm, and {} for the control item",
            row.searches, row.control_alarms
        ),
    };
    Some(format!("{}: {text}.", row.overlay.node_name()))
}

const WITHOUT_KEYS: &str =
    "Flooding and superpeers have no keys: Sybils harm them by their number, not by their ids.";

/// What ids would cost if each were the result of a proof of work, as in S/Kademlia (Baumgart and
/// Mies 2007). The attacker then learns an id only after that work, and pays for every try.
fn with_proof_of_work(tries: u64, id_work: Duration) -> String {
    let total = Duration::try_from_secs_f64(id_work.as_secs_f64() * tries as f64);
    format!(
        "With a proof of work of {} for an id, which an honest node pays once, they would cost {}.",
        format_duration(id_work),
        format_duration(total.unwrap_or(Duration::MAX)),
    )
}
