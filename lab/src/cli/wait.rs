//! `synod wait`: returns when the nodes have reached a state, so that scripts need not sleep.

use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;
use synod_ledger::Height;
use synod_localnet::folder::node_list;
use synod_localnet::query::wait::{self, Condition};
use synod_node::api::types::{IdBeginning, TransactionInfo};
use synod_text::counted;

use super::context::Context;
use crate::error::CommandError;
use crate::shell::short;
use crate::units;

/// `synod wait`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod fault heal && synod wait agreement
  synod wait height 10 --peer peer1,peer2
  synod wait tx 5f1c9a --confirmations 3 --timeout 5m

The exit code is 4 after the timeout, 5 after a safety violation, and 6 after a reset or if no node
runs. The error says what was missing.")]
pub(super) struct WaitArgs {
    #[command(subcommand)]
    state: State,
    /// The nodes to wait for, such as peer1,peer2 [default: all that run and are not paused]
    #[arg(long, global = true, value_name = "NODES")]
    peer: Option<String>,
    /// How long to wait; 0s checks once
    #[arg(long, global = true, value_name = "TIME", default_value = "1m")]
    #[arg(value_parser = units::duration)]
    timeout: Duration,
}

#[derive(Debug, Subcommand)]
enum State {
    /// Wait until all nodes have followed a tip that was the best during the wait
    #[command(after_help = "Example:\n  synod wait agreement")]
    Agreement,
    /// Wait until all nodes have a height
    #[command(after_help = "Example:\n  synod wait height 10")]
    Height {
        /// The height
        height: u64,
    },
    /// Wait until the block of a height is final at all nodes
    #[command(after_help = "Example:\n  synod wait final 10")]
    Final {
        /// The height
        height: u64,
    },
    /// Wait until enough validators reach each other to decide a block; Byzantine ones count
    #[command(after_help = "Example:\n  synod wait quorum")]
    Quorum,
    /// Wait until a transaction has its confirmations at all full nodes, or is final there
    #[command(after_help = "Example:\n  synod wait tx 5f1c9a")]
    Tx {
        /// The transaction's id, or its beginning. The wait follows a replacement that pays the
        /// same
        id: IdBeginning,
        /// The number of confirmations; 0 waits until the nodes know the transaction
        #[arg(long, default_value_t = 1, value_name = "N")]
        confirmations: u64,
    },
}

pub(super) async fn run(context: &Context, args: WaitArgs) -> Result<(), CommandError> {
    let network = context.network()?;
    let named = args.peer.map(|names| node_list::parse_peers(&network, &names)).transpose()?;
    let condition = match args.state {
        State::Agreement => Condition::Agreement,
        State::Final { height } => Condition::Final(Height(height)),
        State::Height { height } => Condition::Height(Height(height)),
        State::Quorum => Condition::Quorum,
        State::Tx { id, confirmations } => Condition::Transaction(id, confirmations),
    };
    let spinner = context.shell.spinner(&format!("waiting for {condition}"));
    let reached = wait::until(network, &condition, named.as_deref(), args.timeout).await;
    spinner.finish_and_clear();
    let reached = reached?;
    let mut report = json!({
        "peers": reached.peers,
        "height": reached.height,
        "tip": reached.tip,
        "waited_ms": reached.waited.as_millis() as u64,
    });
    if let Some(info) = &reached.transaction {
        report["id"] = json!(info.id);
        report["outcome"] = json!(info.outcome);
        report["confirmations"] = json!(info.confirmations);
    }
    context.shell.result(&report, || {
        let nodes = counted(reached.peers.len(), "node");
        match (&condition, &reached.transaction) {
            (Condition::Agreement, _) => {
                format!("agreement of {nodes} on block {}, {}", reached.height, short(reached.tip))
            }
            (Condition::Quorum, _) => "there is a quorum".to_owned(),
            (Condition::Transaction(awaited, _), Some(info)) => {
                transaction_text(awaited, info, &nodes)
            }
            _ => format!("reached {condition} at {nodes}"),
        }
    });
    Ok(())
}

fn transaction_text(awaited: &IdBeginning, info: &TransactionInfo, nodes: &str) -> String {
    let id = short(info.id);
    let state = match info.confirmations {
        _ if info.is_final => "is final".to_owned(),
        0 => "is pending".to_owned(),
        count => format!("has {}", counted(count, "confirmation")),
    };
    if awaited.begins(&info.id.0) {
        format!("{id} {state} at {nodes}")
    } else {
        format!("{awaited} is replaced by {id}, which pays the same and {state} at {nodes}")
    }
}
