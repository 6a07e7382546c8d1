//! `synod node add` adds nodes to a network, and waits until they have caught up.

use std::time::Duration;

use clap::Args;
use serde::Serialize;
use synod_localnet::description::settings::NODES_MAX;
use synod_localnet::folder::node_list;
use synod_localnet::membership::add::{self, CatchUp, NewNodes};
use synod_localnet::network::Network;
use synod_localnet::query::status;
use synod_localnet::search::census::{self, MovedRecords};
use synod_localnet::search::overlays;
use synod_node::config::parse_hash_rate;
use synod_text::list;

use super::report::{NodeReport, moved_line, names};
use super::set::mining;
use crate::cli::context::Context;
use crate::cli::overlay::warn_unformed;
use crate::cli::signals::unless_interrupted;
use crate::cli::stall;
use crate::cli::violation;
use crate::error::CommandError;
use crate::passphrase::PassphraseArg;
use crate::shell::{warn_once, write_remark};
use crate::units;

/// `synod node add`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod node add                       # the next node joins and catches up
  synod node add --count 3 --light
  synod node add --miner alice         # mines for alice, or mints with her stake
  synod node add --beside peer2        # on peer2's side of a partition
  synod node add --link peer1,peer6    # in a network with a topology

Under an engine with validators, an added node follows the chain. It votes after
`synod validator add`.")]
pub(in crate::cli) struct AddArgs {
    /// The number of nodes to add
    #[arg(long, value_name = "N", default_value_t = 1)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..NODES_MAX as i64))]
    count: u16,
    /// Add light clients, which store headers only and fetch blocks and transactions from others
    #[arg(long, conflicts_with_all = ["miner", "hash_rate"])]
    light: bool,
    /// Pay the block rewards to this wallet or address; under proof of stake, mint with this
    /// wallet's stake [default: a new wallet for each node]
    #[arg(long, value_name = "WALLET")]
    miner: Option<String>,
    #[command(flatten)]
    passphrase: PassphraseArg,
    /// The hashes per second of each node under proof of work; with 0, it does not mine [default:
    /// the network's]
    #[arg(long, value_name = "RATE", value_parser = parse_hash_rate)]
    hash_rate: Option<u64>,
    /// In a partition, join the side of this node [default: one with the best chain]
    #[arg(long, value_name = "NODE")]
    beside: Option<String>,
    /// In a network with a topology, the neighbours of each new node, separated by commas [default:
    /// the last full node that runs, or all of a complete graph]
    #[arg(long, value_name = "NODES", conflicts_with = "beside")]
    link: Option<String>,
    /// The machine that runs them, in a network that spans machines [default: the one with the
    /// fewest nodes]
    #[arg(long, value_name = "NAME")]
    machine: Option<String>,
    /// How long to wait for a node that makes no progress
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = units::duration)]
    timeout: Duration,
}

/// The result of `node add`.
#[derive(Debug, Serialize)]
struct AddReport {
    added: Vec<NodeReport>,
    /// The earlier nodes on their side, in a partition.
    side: Option<Vec<String>>,
    /// The earlier nodes to which they are linked, in a network with a topology.
    #[serde(skip_serializing_if = "Option::is_none")]
    links: Option<Vec<String>>,
    /// Whether the nodes were started.
    running: bool,
    moved_records: Vec<MovedRecords>,
}

pub(super) async fn run(context: &Context, args: AddArgs) -> Result<(), CommandError> {
    let mut network = context.network()?;
    let links = args.link.map(|names| node_list::parse_peers(&network, &names)).transpose()?;
    let request = NewNodes {
        count: args.count.into(),
        light: args.light,
        mining: mining(context, &network, args.hash_rate, args.miner.as_deref(), &args.passphrase)?,
        beside: args.beside,
        links: links.unwrap_or_default(),
        machine: args.machine,
    };
    let first = network.nodes().index_end();
    let result = unless_interrupted(add(context, &mut network, &request, args.timeout)).await;
    let report = result.inspect_err(|_| note_nodes_from(&network, first))?;
    stall::warn(&network).await;
    context.shell.result(&report, || text(&network, &report));
    Ok(())
}

async fn add(
    context: &Context,
    network: &mut Network,
    request: &NewNodes,
    limit: Duration,
) -> Result<AddReport, CommandError> {
    violation::warn(status::status(network).await.fork().as_ref());
    let step = if network.is_changing() { "waiting for another command" } else { "starting" };
    let spinner = context.shell.spinner(step);
    let before = census::record_census(network).await;
    let addition = add::add_nodes(network, request, limit).await?;
    spinner.finish_and_clear();
    warn_once(addition.stale.iter().map(ToString::to_string));

    let bar = context.shell.bar(0).with_message("catching up");
    let show = |CatchUp { height, goal }| {
        bar.set_length(goal.0);
        bar.set_position(height.0);
    };
    let heights = add::wait_caught_up(network, &addition, limit, show).await?;
    bar.finish_and_clear();
    if addition.is_running() {
        let spinner = context.shell.spinner("the overlays are forming");
        // Another command may have added or removed nodes meanwhile.
        network.refresh();
        let lacking = overlays::settle_overlays(network, limit).await;
        spinner.finish_and_clear();
        warn_unformed(&lacking);
    }

    let mut added = NodeReport::of_each(network, &addition.indices);
    for (node, height) in added.iter_mut().zip(heights) {
        node.height = Some(height.0);
    }
    let side = addition.side.as_ref().map(|side| names(network, side));
    let moved_records = census::record_census(network).await.moved_since(&before);
    let links = network.nodes()[addition.indices[0]].neighbours.clone().map(|mut links| {
        links.retain(|other| !addition.indices.contains(other));
        names(network, &links)
    });
    Ok(AddReport { added, side, links, running: addition.is_running(), moved_records })
}

/// After an error, names the nodes that the network has gained all the same.
fn note_nodes_from(network: &Network, first: usize) {
    let mut added = network.indices();
    added.retain(|index| index.0 >= first);
    if !added.is_empty() {
        let added = list(&names(network, &added), "and");
        write_remark("note", &format!("the network now has {added}; see `synod status`"));
    }
}

fn text(network: &Network, report: &AddReport) -> String {
    let mut lines = Vec::new();
    for node in &report.added {
        let mut line = format!("added {}", node.name);
        line.extend(node.machine.as_ref().map(|machine| format!(" on {machine}")));
        line.extend(node.height.map(|height| format!(" at height {height}")));
        lines.push(format!("{line}: it {}; API on http://{}", node.role(network), node.api));
    }
    if let Some(links) = &report.links {
        lines.push(format!("linked to {}", list(links, "and")));
    }
    if let Some(side) = &report.side {
        lines.push(format!("joined the side of {}", list(side, "and")));
    }
    lines.extend(report.moved_records.iter().map(moved_line));
    if !report.running {
        lines.push("no node is running; `synod up` starts them all".to_owned());
    }
    lines.join("\n")
}
