//! `synod node remove` removes nodes from a network, once others have what only they had.

use std::time::Duration;

use clap::Args;
use synod_localnet::membership::remove::{self, IdleStake, Removal, RemoveRequest};
use synod_localnet::network::Network;
use synod_localnet::search::{census, overlays};
use synod_text::{counted, escape, percent};

use super::report::moved_line;
use crate::cli::context::Context;
use crate::cli::overlay::warn_unformed;
use crate::cli::signals::unless_interrupted;
use crate::cli::stall;
use crate::cli::{switch, up};
use crate::error::CommandError;
use crate::shell::{warn_once, write_remark};
use crate::units;

/// `synod node remove`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod node remove peer3
  synod node remove peer6 peer7
  synod node remove peer2 --force      # even if its store is damaged

A node first hands on the transactions, blocks and files that only it has. Then it stops, and its
folder is deleted. Its wallet stays, and its name is never used again. The last node that makes
blocks cannot be removed. If a validator leaves, a new era begins, as with `synod switch`.")]
pub(in crate::cli) struct RemoveArgs {
    /// The nodes, such as peer3 or peer6,peer7
    #[arg(value_name = "NODES", required = true)]
    nodes: Vec<String>,
    /// Give up what cannot be handed on, instead of refusing
    #[arg(long)]
    force: bool,
    /// How long to wait for each step, such as the other nodes catching up
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = units::duration)]
    timeout: Duration,
}

pub(super) async fn run(context: &Context, args: RemoveArgs) -> Result<(), CommandError> {
    let mut network = context.network()?;
    let limit = args.timeout;
    let request = RemoveRequest { nodes: args.nodes.join(","), force: args.force, limit };
    let step = if network.is_changing() { "waiting for another command" } else { "checking" };
    let spinner = context.shell.spinner(step);
    let show = |step| spinner.set_message(step);
    let before = unless_interrupted(async { Ok(census::record_census(&network).await) }).await?;
    let handover = remove::hand_over(&mut network, &request, &show);
    let handover = unless_interrupted(async { Ok(handover.await?) }).await?;
    // A signal does not interrupt this short step, which would leave the nodes stopped.
    spinner.set_message("stopping");
    let mut removal = handover.complete().await?;
    if removal.running {
        spinner.set_message("the overlays are forming");
        // The nodes are removed, so a signal only ends the wait.
        let settling = unless_interrupted(async {
            if removal.switch.is_some() {
                up::wait_for_leader(&network, limit).await;
            }
            let lacking = overlays::settle_overlays(&network, limit).await;
            removal.moved_records = census::record_census(&network).await.moved_since(&before);
            Ok(lacking)
        });
        let lacking = settling.await.unwrap_or_default();
        spinner.suspend(|| warn_unformed(&lacking));
    }
    spinner.finish_and_clear();
    warn_once(removal.stale.iter().map(ToString::to_string));
    warn_once(removal.switch.iter().flat_map(|switched| &switched.warnings));
    for loss in removal.removed.iter().flat_map(|node| &node.lost) {
        write_remark("warning", &format!("removed by force, although {loss}"));
    }
    if removal.switch.is_none() {
        stall::warn(&network).await;
    }
    context.shell.result(&removal, || text(&network, &removal));
    Ok(())
}

fn text(network: &Network, removal: &Removal) -> String {
    let mut lines = Vec::from_iter(removal.switch.as_ref().map(|it| switch::text(network, it)));
    for node in &removal.removed {
        lines.push(format!("removed {}; the wallet {} stays", node.name, node.wallet));
        for (successor, count) in &node.transactions {
            lines.push(format!("  {successor} took over {}", counted(count, "transaction")));
        }
        for file in &node.files {
            lines.push(format!("  {} now shares {}", file.to, escape::line(&file.item.name)));
        }
    }
    lines.extend(removal.moved_records.iter().map(moved_line));
    if let Some(server) = &removal.index_server {
        lines.push(format!("{server} is now the index server"));
    }
    for IdleStake { wallet, locked, total } in &removal.idle_stakes {
        let share = percent(locked.0 as f64 / total.0 as f64);
        lines.push(format!(
            "{wallet} keeps {share} of the stake, which makes no blocks until `synod node add \
             --miner {wallet}`"
        ));
    }
    lines.join("\n")
}
