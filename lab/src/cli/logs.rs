//! `synod logs`: shows the log of a node.

use std::time::Duration;

use clap::Args;
use serde_json::json;
use synod_localnet::query::processes;

use super::context::Context;
use super::signals::wait_for_signal;
use crate::error::CommandError;
use crate::shell::write_remark;

/// `synod logs`.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod logs peer1\n  synod logs peer2 -f")]
pub(super) struct LogsArgs {
    /// The node's name
    #[arg(value_name = "NODE")]
    peer: String,
    /// Keep printing new lines, until Ctrl-C or the node is removed
    #[arg(short, long)]
    follow: bool,
    /// The number of latest lines to show
    #[arg(short = 'n', long, default_value_t = 100)]
    lines: usize,
}

pub(super) async fn run(context: &Context, args: LogsArgs) -> Result<(), CommandError> {
    let mut network = context.network()?;
    if args.peer == "all" {
        return Err(CommandError::usage(
            "`synod logs` shows one node; the logs of all are the files */node.log in the \
             network's directory",
        ));
    }
    let index = network.find(&args.peer)?;
    let print = |lines: Vec<String>| {
        for line in lines {
            match context.shell.json {
                true => context.shell.json_line(&json!({ "peer": args.peer, "line": line })),
                false => context.shell.print_verbatim(&line),
            }
        }
    };
    if !args.follow {
        let lines = processes::log_lines(&network, index, args.lines)?;
        match context.shell.json {
            true => {
                context.shell.result(&json!({ "peer": args.peer, "lines": lines }), String::new)
            }
            false => print(lines),
        }
        return Ok(());
    }
    let mut follower = processes::follow_log(&network, index, args.lines)?;
    let signal = wait_for_signal();
    let following = async {
        loop {
            network.refresh();
            print(follower.new_lines()?);
            if !network.nodes().contains(index) {
                write_remark("note", &format!("{} was removed", args.peer));
                return Ok(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    tokio::select! {
        result = following => result,
        () = signal => Ok(()),
    }
}

/// The interval between reads of the log.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
