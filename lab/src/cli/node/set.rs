//! `synod node set` changes how nodes of a network mine.

use std::time::Duration;

use clap::{ArgGroup, Args};
use serde::Serialize;
use synod_localnet::LocalnetError;
use synod_localnet::control::miner::Miner;
use synod_localnet::membership::set::{self, NodeChange};
use synod_localnet::network::Network;
use synod_node::config::{load_genesis, parse_hash_rate};

use super::report::{NodeReport, names};
use crate::cli::context::Context;
use crate::cli::signals::unless_interrupted;
use crate::cli::stall;
use crate::cli::up::wait_usable;
use crate::error::CommandError;
use crate::passphrase::PassphraseArg;
use crate::shell::warn_once;

/// `synod node set`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("change").required(true).multiple(true))]
#[command(after_help = "\
Example:
  synod node set peer2 --hash-rate 20k
  synod node set peer1,peer3 --hash-rate 0     # they stop mining
  synod node set peer2 --miner alice

A running node takes the new values at once, and keeps them when the network is started again.")]
pub(in crate::cli) struct SetArgs {
    /// The nodes, separated by commas or spaces, or `all`
    #[arg(value_name = "NODES", required = true)]
    nodes: Vec<String>,
    /// The hashes per second of each node under proof of work; with 0, it does not mine
    #[arg(long, value_name = "RATE", value_parser = parse_hash_rate, group = "change")]
    hash_rate: Option<u64>,
    /// Pay the block rewards to this wallet or address; under proof of stake, restart the node and
    /// mint with this wallet's stake
    #[arg(long, value_name = "WALLET", group = "change")]
    miner: Option<String>,
    #[command(flatten)]
    passphrase: PassphraseArg,
}

/// The result of `node set`.
#[derive(Debug, Serialize)]
struct SetReport {
    changed: Vec<NodeReport>,
    restarted: Vec<String>,
}

pub(super) async fn run(context: &Context, args: SetArgs) -> Result<(), CommandError> {
    let mut network = context.network()?;
    let change =
        mining(context, &network, args.hash_rate, args.miner.as_deref(), &args.passphrase)?;
    let step = if network.is_changing() { "waiting for another command" } else { "changing" };
    let spinner = context.shell.spinner(step);
    let nodes = args.nodes.join(",");
    let setting =
        async { Ok(set::set_nodes(&mut network, &nodes, &change, RESTART_TIMEOUT).await?) };
    let changed = unless_interrupted(setting).await?;
    if !changed.restarted.is_empty() {
        let waiting = async {
            wait_usable(&network, &changed.restarted, RESTART_TIMEOUT, &spinner).await;
            Ok(())
        };
        // The change is made, so a signal only ends the wait.
        let _ = unless_interrupted(waiting).await;
    }
    spinner.finish_and_clear();
    warn_once(changed.stale.iter().map(ToString::to_string));
    if change.miner.as_ref().is_some_and(Miner::mints) && network.running_count() == 0 {
        warn_once(["the node's earlier stake makes no more blocks; `synod up` warns if none does"]);
    }
    stall::warn(&network).await;
    let report = SetReport {
        changed: NodeReport::of_each(&network, &changed.indices),
        restarted: names(&network, &changed.restarted),
    };
    context.shell.result(&report, || {
        let restarts = report.restarted.iter().map(|name| format!("restarted {name}"));
        let roles = report.changed.iter().map(|it| format!("{} {}", it.name, it.role(&network)));
        Vec::from_iter(restarts.chain(roles)).join("\n")
    });
    Ok(())
}

/// The time that a node gets to start with another key.
const RESTART_TIMEOUT: Duration = Duration::from_secs(60);

/// Reads the options `--hash-rate` and `--miner`. It may ask for the wallet's passphrase.
pub(super) fn mining(
    context: &Context,
    network: &Network,
    hash_rate: Option<u64>,
    miner: Option<&str>,
    passphrase: &PassphraseArg,
) -> Result<NodeChange, CommandError> {
    let genesis = load_genesis(&network.genesis_path()).map_err(LocalnetError::from)?;
    let miner =
        miner.map(|text| super::miner::choose(context, text, passphrase, &genesis)).transpose()?;
    Ok(NodeChange { hash_rate, miner })
}
