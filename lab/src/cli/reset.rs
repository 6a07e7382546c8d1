//! `synod reset` deletes a network's chain and begins a new one.

use std::io::{self, IsTerminal as _, Write as _};
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use synod_localnet::LocalnetError;
use synod_localnet::control::{change, down};
use synod_localnet::network::Network;
use synod_localnet::reset::{self, OldChain};
use synod_text::{counted, escape};
use tokio::task::block_in_place;

use super::context::Context;
use super::signals::unless_interrupted;
use super::stall;
use super::up;
use crate::error::CommandError;
use crate::shell::{warn_once, write_remark};
use crate::units;

/// `synod reset`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod reset          # says what it deletes, and asks
  synod reset --yes    # in a script

It deletes all blocks, transactions, shared files, faults and snapshots. Each wallet keeps its key,
and has its first balance again. Under proof of stake, the stakes follow the present nodes: removed
ones have none, and added ones get one. After a switch, the new chain has the last engine and its
validators. A network that was running runs again afterwards.")]
pub(super) struct ResetArgs {
    /// Do not ask for a confirmation
    #[arg(long, short)]
    yes: bool,
    /// How long to wait for all nodes to start and connect, and for a leader
    #[arg(long, value_name = "TIME", default_value = "2m")]
    #[arg(value_parser = units::positive_duration)]
    timeout: Duration,
}

/// The result of `reset`.
#[derive(Debug, Serialize)]
struct ResetReport<'a> {
    /// The id of the new chain.
    chain_id: &'a str,
    deleted: OldChain,
    nodes: Vec<&'a str>,
    running: bool,
    /// The missing or damaged files that were made again.
    repaired: Vec<String>,
}

pub(super) async fn run(context: &Context, args: ResetArgs) -> Result<(), CommandError> {
    let mut network = context.network()?;
    if !args.yes {
        // No lock is held while the user thinks.
        confirm(&network, &reset::old_chain(&network).await?)?;
    }
    let bar = context.shell.spinner("deleting the chain");
    let (lock, deleted) = unless_interrupted(async {
        Ok((change::lock_changes(&mut network).await?, reset::old_chain(&network).await?))
    })
    .await?;
    // A signal lets this finish, so that the command can say which chain the network has.
    let reset = reset::run(&mut network, &lock).await?;
    bar.finish_and_clear();
    warn_once(&reset.warnings);
    let running = reset.was_running;
    let repaired = reset.repaired.clone();
    if running
        && let Err(error) = unless_interrupted(start(context, &mut network, args.timeout)).await
    {
        // If this fails too, only the first error is reported.
        let _ = down::stop_all(&mut network).await;
        write_remark("note", "the network has its new chain, but is stopped; run `synod up`");
        return Err(error);
    }
    // To print can end this process, which would leave the network marked as abandoned.
    drop((reset, lock));
    stall::warn(&network).await;
    let chain_id = &network.description().chain.id;
    let report = ResetReport { chain_id, deleted, nodes: network.names(), running, repaired };
    context.shell.result(&report, || text(&network, &report));
    Ok(())
}

/// Says what would be deleted, and fails unless the user agrees.
fn confirm(network: &Network, old: &OldChain) -> Result<(), CommandError> {
    let what = describe(network, old);
    if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        return Err(CommandError::usage(format!(
            "this would delete {what}; there is no terminal to ask, so confirm it with `--yes`"
        )));
    }
    let ask = || {
        let kept = "The settings, the nodes and the wallets' keys stay.";
        write!(io::stderr(), "This deletes {what}.\n{kept}\nBegin a new chain? [y/N] ")?;
        let mut answer = String::new();
        io::stdin().read_line(&mut answer).map(|_| answer.trim().to_lowercase())
    };
    if block_in_place(ask).is_ok_and(|answer| answer == "y" || answer == "yes") {
        return Ok(());
    }
    write_remark("note", "nothing was deleted");
    Err(LocalnetError::Interrupted.into())
}

async fn start(
    context: &Context,
    network: &mut Network,
    limit: Duration,
) -> Result<(), CommandError> {
    let bar = context.shell.spinner("starting");
    let total = network.nodes().count();
    reset::start_after_reset(network, limit, |now| bar.set_message(up::progress_text(now, total)))
        .await?;
    up::wait_usable(network, &network.indices(), limit, &bar).await;
    bar.finish_and_clear();
    Ok(())
}

fn describe(network: &Network, old: &OldChain) -> String {
    let blocks = old.height.map_or("its blocks".to_owned(), |it| counted(it.0, "block"));
    let mut text = format!(
        "chain {} in {}: {blocks}, all transactions, shared files and faults",
        old.chain_id,
        network.dir().display()
    );
    if !old.snapshots.is_empty() {
        let count = counted(old.snapshots.len(), "snapshot");
        text += &format!(", and {count} ({})", old.snapshots.join(", "));
    }
    escape::line(&text).to_string()
}

fn text(network: &Network, report: &ResetReport<'_>) -> String {
    let mut lines = vec![format!("Deleted {}.", describe(network, &report.deleted))];
    if !report.repaired.is_empty() {
        lines.push(format!("Repaired {}.", report.repaired.join(", ")));
    }
    let nodes = counted(report.nodes.len(), "node");
    lines.push(if report.running {
        format!("The new chain {} is running on {nodes}.", report.chain_id)
    } else {
        format!("The new chain is {}. `synod up` starts its {nodes}.", report.chain_id)
    });
    if network.description().has_scenario {
        lines.push("The scenario's transactions and faults are not played again.".to_owned());
    }
    if !network.description().is_private() {
        lines.push("Nodes that joined by an invitation need a new one.".to_owned());
    }
    lines.join("\n")
}
