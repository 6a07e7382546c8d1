//! `synod logs`: shows the logs of nodes, in the order of time.

use std::time::Duration;

use clap::{Args, ValueEnum};
use serde_json::{Value, json};
use synod_localnet::description::NodeId;
use synod_localnet::folder::node_list;
use synod_localnet::network::Network;
use synod_localnet::query::merged_log::{self, Level, LogLine, MergedLog};

use super::context::Context;
use super::signals::wait_for_signal;
use crate::error::CommandError;
use crate::shell::write_remark;

/// `synod logs`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod logs --follow
  synod logs peer1
  synod logs peer1,peer2 --level warn")]
pub(super) struct LogsArgs {
    /// A comma-separated list of nodes, or all
    #[arg(value_name = "NODES", default_value = ALL)]
    peer: String,
    /// Keep printing new lines, until Ctrl-C or the nodes are removed
    #[arg(short, long)]
    follow: bool,
    /// The number of latest lines to show
    #[arg(short = 'n', long, default_value_t = 100)]
    lines: usize,
    /// Show only lines of at least this level; nodes write `debug` only with RUST_LOG=debug.
    /// Lines without a level, such as those of a panic, are always shown
    #[arg(long, default_value = "debug")]
    level: LevelArg,
}

const ALL: &str = "all";

#[derive(Clone, Copy, Debug, ValueEnum)]
enum LevelArg {
    Debug,
    Info,
    Warn,
    Error,
}

pub(super) async fn run(context: &Context, args: LogsArgs) -> Result<(), CommandError> {
    let network = context.network()?;
    let nodes = node_list::parse_peers(&network, &args.peer)?;
    let is_one_node = network.find(&args.peer).is_ok();
    let level = match args.level {
        LevelArg::Debug => Level::Debug,
        LevelArg::Info => Level::Info,
        LevelArg::Warn => Level::Warn,
        LevelArg::Error => Level::Error,
    };
    let printer = Printer { context, has_names: !is_one_node };
    if args.follow {
        let log = MergedLog::new(level, args.lines);
        return tokio::select! {
            result = follow(&printer, network, &args.peer, nodes, log) => result,
            () = wait_for_signal() => Ok(()),
        };
    }
    let lines = merged_log::last_lines(&network, &nodes, level, args.lines)?;
    if !context.shell.json {
        printer.print(&network, &lines);
    } else if is_one_node {
        let texts = Vec::from_iter(lines.iter().map(|line| &line.text));
        context.shell.result(&json!({ "peer": args.peer, "lines": texts }), String::new);
    } else {
        let entries = Vec::from_iter(lines.iter().map(line_value));
        context.shell.result(&json!({ "entries": entries }), String::new);
    }
    Ok(())
}

async fn follow(
    printer: &Printer<'_>,
    mut network: Network,
    names: &str,
    mut nodes: Vec<NodeId>,
    mut log: MergedLog,
) -> Result<(), CommandError> {
    loop {
        network.refresh();
        if names == ALL {
            nodes = network.indices();
        }
        nodes.retain(|node| network.nodes().contains(*node));
        printer.print(&network, &log.new_lines(&network, &nodes)?);
        if nodes.is_empty() {
            let verb = if printer.has_names { "were" } else { "was" };
            write_remark("note", &format!("{names} {verb} removed"));
            return Ok(());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The interval between reads of the logs.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

struct Printer<'a> {
    context: &'a Context,
    /// Whether each line begins with its node's name.
    has_names: bool,
}

impl Printer<'_> {
    fn print(&self, network: &Network, lines: &[LogLine]) {
        let shell = self.context.shell;
        let width = network.nodes().values().map(|node| node.name.len()).max().unwrap_or(0);
        for line in lines {
            if shell.json {
                shell.json_line(&line_value(line));
            } else if self.has_names {
                shell.print_verbatim(&format!("{:width$}  {}", line.peer, line.text));
            } else {
                shell.print_verbatim(&line.text);
            }
        }
    }
}

fn line_value(line: &LogLine) -> Value {
    json!({ "peer": line.peer, "line": line.text })
}
