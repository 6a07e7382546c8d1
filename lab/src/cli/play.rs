//! Commands for devnets: blocks on demand, reorganisations, funds, time and snapshots.

use std::fs::File;
use std::time::Duration;

use clap::builder::{PathBufValueParser, TypedValueParser as _};
use clap::{Args, Subcommand};
use serde::Serialize;
use serde_json::json;
use synod_ledger::{Amount, Tx};
use synod_localnet::LocalnetError;
use synod_localnet::control::change;
use synod_localnet::description::pace::Feature;
use synod_localnet::folder::snapshots::Snapshot;
use synod_localnet::mine::{self, Reorganised};
use synod_localnet::network::Network;
use synod_localnet::pay::transaction_file::TransactionFile;
use synod_localnet::query::reach::UnreachablePeer;
use synod_localnet::query::side::{self, Side};
use synod_localnet::query::spread::Item;
use synod_localnet::snapshot::{self, Returned, SnapshotList};
use synod_node::api::types::{IdBeginning, MineRequest, MinedBlock};
use synod_text::{counted, escape};

use super::context::Context;
use super::signals::{unless_interrupted, wait_for_signal};
use super::spread::{Trace, TraceArg};
use super::stall;
use super::tx::show::Subject;
use super::up::wait_usable;
use super::violation;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{render, short, warn_once, write_remark};
use crate::units;

/// `synod mine`.
#[derive(Debug, Args)]
pub(super) struct MineArgs {
    /// The number of blocks
    #[arg(default_value_t = 1, value_name = "BLOCKS")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=1_000))]
    blocks: u32,
    /// Who gets the rewards: a wallet or an address [default: the node that makes the blocks]
    #[arg(long, value_name = "WALLET|ADDRESS")]
    to: Option<String>,
    /// The node that makes the blocks, for its side of a partition; with validators, that side
    /// makes them together [default: the first node that answers]
    #[arg(long, value_name = "NODE")]
    peer: Option<String>,
    /// Put only this transaction into the block, even one that no node knows; can be repeated.
    /// Further blocks are empty
    #[arg(long, value_name = "ID|FILE")]
    #[arg(value_parser = PathBufValueParser::new().try_map(Subject::parse))]
    tx: Vec<Subject>,
    /// Leave the pending transactions out
    #[arg(long, conflicts_with = "tx")]
    empty: bool,
    #[command(flatten)]
    trace: TraceArg,
}

/// `synod reorg`.
#[derive(Debug, Args)]
pub(super) struct ReorgArgs {
    /// The number of blocks to replace
    #[arg(long, value_name = "BLOCKS", value_parser = clap::value_parser!(u64).range(1..))]
    depth: u64,
    /// Confirm a double spend of this transaction, which returns its coins to the payer; the payer
    /// must be a test wallet
    #[arg(long, value_name = "ID|FILE")]
    #[arg(value_parser = PathBufValueParser::new().try_map(Subject::parse))]
    replace: Option<Subject>,
}

/// `synod fund`.
#[derive(Debug, Args)]
pub(super) struct FundArgs {
    /// The receiver: a wallet or an address
    #[arg(value_name = "WALLET|ADDRESS")]
    to: String,
    /// The amount in coins, such as 12.5
    #[arg(allow_negative_numbers = true)]
    amount: Amount,
    /// A node on the side of a partition that gets the transaction [default: the side with a
    /// quorum, or else the largest; with blocks on demand, that of the first node]
    #[arg(long, value_name = "NODE")]
    peer: Option<String>,
}

/// `synod time`.
#[derive(Debug, Subcommand)]
pub(super) enum TimeCommand {
    /// Move the time of the next block forward; fails unless all nodes can follow
    #[command(after_help = "Example:\n  synod time forward 1h")]
    Forward {
        /// By how much, such as 1h or 30d
        #[arg(value_parser = units::positive_duration)]
        by: Duration,
    },
    /// Show the time of the next block
    #[command(after_help = "Example:\n  synod time show")]
    Show,
}

/// `synod snapshot`.
#[derive(Debug, Subcommand)]
pub(super) enum SnapshotCommand {
    /// Save the state and the faults of all nodes
    #[command(after_help = "Example:\n  synod snapshot save paid")]
    Save {
        /// The snapshot's name
        name: String,
    },
    /// Bring all nodes back to a saved state, with the chain's time and the faults; transactions
    /// since then are dropped and listed
    #[command(after_help = "Example:\n  synod snapshot revert paid")]
    Revert {
        /// The snapshot's name
        name: String,
    },
    /// List the saved states
    #[command(after_help = "Example:\n  synod snapshot list")]
    List,
    /// Remove a saved state
    #[command(after_help = "Example:\n  synod snapshot remove paid")]
    Remove {
        /// The snapshot's name
        name: String,
    },
}

pub(super) async fn mine(context: &Context, args: MineArgs) -> Result<Exit, CommandError> {
    if args.trace.trace && args.blocks > 1 {
        return Err(CommandError::usage("`--trace` follows one block; leave out the number"));
    }
    let to = args.to.as_ref().map(|to| context.wallets().resolve(to)).transpose()?;
    let blocks = Some(args.blocks).filter(|blocks| *blocks > 1);
    let request =
        MineRequest { blocks, to: to.map(|named| named.address), ..MineRequest::default() };
    let (network, _lock) = unless_interrupted(locked_network(context, Feature::Mine)).await?;
    let side = unless_interrupted(side_of(&network, args.peer.as_deref())).await?;
    let chosen = unless_interrupted(chosen_transactions(&side, &args)).await?;
    let tracer = args.trace.begin(context, side.first()).await?;
    let mining = async {
        match &chosen {
            Some(payments) => mine::mine_chosen(&network, &side, &request, payments).await,
            None => mine::mine(&network, &side, &request).await,
        }
    };
    let given_up = async {
        wait_for_signal().await;
        tokio::time::sleep(ANSWER_TIME_MAX).await;
    };
    let blocks = tokio::select! {
        blocks = mining => blocks?,
        () = given_up => return Err(LocalnetError::Interrupted.into()),
    };
    let following = async {
        mine::wait_followed(&side, &blocks).await?;
        Ok::<_, LocalnetError>(match blocks.first() {
            Some(block) => Trace::follow(context.shell, tracer, Item::Block(block.id)).await,
            None => Trace::default(),
        })
    };
    tokio::select! {
        trace = following => {
            let trace = trace?;
            let mut value = json!(trace);
            value["blocks"] = json!(blocks);
            report(context, &side, &value, || trace.before(context.shell, block_lines(&blocks)));
            Ok(Exit::Ok)
        }
        () = wait_for_signal() => {
            report(context, &side, &json!({ "blocks": blocks, "interrupted": true }), || {
                format!("{}\ninterrupted; other nodes may still lack these", block_lines(&blocks))
            });
            Ok(Exit::Interrupted)
        }
    }
}

/// The transactions of the first block, or `None` for those that are pending.
async fn chosen_transactions(
    side: &Side,
    args: &MineArgs,
) -> Result<Option<Vec<Tx>>, CommandError> {
    let mut chosen = Vec::new();
    for subject in &args.tx {
        chosen.push(match subject {
            Subject::File(path) => TransactionFile::read(path)?.on_chain_of(side.first())?,
            Subject::Id(id) => mine::find_transaction(side, id).await?,
        });
    }
    Ok((args.empty || !chosen.is_empty()).then_some(chosen))
}

/// How long `mine` waits after a signal for the blocks that it has asked for. A node makes them
/// anyway, so the user should learn of them.
const ANSWER_TIME_MAX: Duration = Duration::from_millis(1_500);

pub(super) async fn reorg(context: &Context, args: ReorgArgs) -> Result<(), CommandError> {
    let (network, _lock) = locked_network(context, Feature::Reorg).await?;
    let side = side_of(&network, None).await?;
    let replaced = match args.replace {
        Some(Subject::File(path)) => {
            let id = TransactionFile::read(&path)?.on_chain_of(side.first())?.id();
            Some(id.to_string().parse::<IdBeginning>().expect("an id begins with itself"))
        }
        Some(Subject::Id(id)) => Some(id),
        None => None,
    };
    let result = mine::reorganise(&side, &context.wallets(), args.depth, replaced.as_ref()).await?;
    // The blocks are replaced, and must be reported even if the node no longer answers.
    let pending = side.first().client.status().await.map_or(0, |status| status.mempool.payments);
    report(context, &side, &result, || reorg_text(&result, pending));
    Ok(())
}

pub(super) async fn fund(context: &Context, args: FundArgs) -> Result<(), CommandError> {
    let to = context.wallets().resolve(&args.to)?.address;
    let mut network = context.network()?;
    let preparing = async {
        let lock = change::lock_blocks(&network).await?;
        network.refresh();
        // Other commands need not wait for a timed block.
        let lock = network.description().is_on_demand().then_some(lock);
        Ok((lock, side_of(&network, args.peer.as_deref()).await?))
    };
    let (_lock, side) = unless_interrupted(preparing).await?;
    let spinner = context.shell.spinner("waiting for a block");
    let paid = mine::fund(&network, &side, to, args.amount, wait_for_signal()).await;
    spinner.finish_and_clear();
    if matches!(paid, Err(LocalnetError::Funds { .. })) && !context.shell.json {
        write_remark(
            "note",
            "coins that other commands are spending do not count. For more, create the network \
             with richer `[[wallets]]` in `up --config`",
        );
    }
    let receipt = paid?;
    report(context, &side, &receipt, || {
        let height =
            receipt.height.map_or_else(String::new, |height| format!(" in block {height}"));
        format!(
            "{} from {} to {}: {}{height}\n{}",
            counted(receipt.amount, "coin"),
            receipt.from,
            args.to,
            receipt.status,
            receipt.id
        )
    });
    Ok(())
}

pub(super) async fn time(context: &Context, command: TimeCommand) -> Result<(), CommandError> {
    let (network, _lock) = locked_network(context, Feature::Time).await?;
    let text = |time| format!("the next block will be from {}", mine::format_time(time));
    match command {
        TimeCommand::Forward { by } => {
            let time = mine::forward_time(&network, by).await?;
            context.shell.result(&time, || text(time));
        }
        TimeCommand::Show => {
            let side = side_of(&network, None).await?;
            let peer = side.first();
            let time = peer.client.chain_time().await.map_err(|error| peer.error(error))?;
            report(context, &side, &time, || text(time));
        }
    }
    Ok(())
}

pub(super) async fn snapshot(
    context: &Context,
    command: SnapshotCommand,
) -> Result<(), CommandError> {
    let mut network = context.network()?;
    match command {
        SnapshotCommand::Save { name } => {
            let snapshot = snapshot::save(&mut network, &name).await?;
            context.shell.result(&snapshot, || format!("saved {}", describe(&snapshot)));
        }
        SnapshotCommand::Revert { name } => {
            let spinner = context.shell.spinner("reverting");
            let returned = snapshot::revert(&mut network, &name, RETURN_TIME_MAX).await?;
            wait_usable(&network, &network.indices(), RETURN_TIME_MAX, &spinner).await;
            spinner.finish_and_clear();
            warn_once(&returned.warnings);
            context.shell.result(&returned, || returned_text(&network, &returned));
            stall::warn(&network).await;
        }
        SnapshotCommand::List => {
            let list = snapshot::list(&network)?;
            context.shell.result(&list, || list_text(context, &list));
        }
        SnapshotCommand::Remove { name } => match snapshot::delete(&network, &name).await? {
            Some(snapshot) => {
                context.shell.result(&snapshot, || format!("removed {}", describe(&snapshot)));
            }
            None => context.shell.result(&json!({ "name": name }), || format!("removed {name}")),
        },
    }
    Ok(())
}

/// The side on which the command acts. Warns if its nodes show a fork.
async fn side_of(network: &Network, node: Option<&str>) -> Result<Side, CommandError> {
    let side = match node {
        Some(name) => side::acting_at(network, network.find(name)?).await?,
        None => side::acting(network).await?,
    };
    violation::warn(side.fork().await.as_ref());
    Ok(side)
}

/// The devnet, as it is when this command gets its turn.
async fn locked_network(
    context: &Context,
    feature: Feature,
) -> Result<(Network, File), CommandError> {
    let mut network = context.network()?;
    let lock = mine::lock(&mut network, feature).await?;
    Ok((network, lock))
}

/// Prints the result of a command that has acted on a side, and the nodes that it has left out.
fn report<T: Serialize>(context: &Context, side: &Side, result: &T, text: impl FnOnce() -> String) {
    #[derive(Serialize)]
    struct Report<'a, T> {
        #[serde(flatten)]
        result: &'a T,
        #[serde(skip_serializing_if = "<[_]>::is_empty")]
        left_out: &'a [UnreachablePeer],
    }
    let left_out = side.left_out();
    context.shell.result(&Report { result, left_out }, || {
        left_out.iter().fold(text(), |text, peer| format!("{text}\nleft out: {}", peer.error))
    });
}

fn list_text(context: &Context, list: &SnapshotList) -> String {
    let has_eras = list.snapshots.iter().any(|snapshot| snapshot.era.is_some());
    let mut header = vec!["NAME", "#HEIGHT", "TIP"];
    header.extend(has_eras.then_some("#ERA"));
    let mut table = context.shell.table(&header);
    for snapshot in &list.snapshots {
        let mut row = vec![snapshot.name.clone(), snapshot.height.to_string(), short(snapshot.tip)];
        row.extend(has_eras.then(|| snapshot.era.unwrap_or(1).to_string()));
        table.add_row(row);
    }
    list.damaged.iter().fold(render(&table), |text, snapshot| {
        format!("{text}\n{} is damaged: {}", snapshot.name, snapshot.error)
    })
}

fn block_lines(blocks: &[MinedBlock]) -> String {
    let lines = blocks.iter().map(|block| format!("block {}  {}", block.height, block.id));
    lines.collect::<Vec<_>>().join("\n")
}

fn reorg_text(result: &Reorganised, pending: u64) -> String {
    let count = result.replaced.len();
    let mut text =
        format!("replaced {} by these {}:\n", counted(count, "block"), result.blocks.len());
    text += &block_lines(&result.blocks);
    if let Some(id) = result.double_spend {
        text += &format!("\nthe transaction was replaced by {id}");
    }
    if pending > 0 {
        text += &format!("\npending until the next block: {}", counted(pending, "transaction"));
    }
    text
}

fn describe(snapshot: &Snapshot) -> String {
    format!("{}: height {}, tip {}", snapshot.name, snapshot.height, short(snapshot.tip))
}

fn returned_text(network: &Network, returned: &Returned) -> String {
    let mut text = String::new();
    // This list can be long, and must not push the other lines off the screen.
    if !returned.dropped.is_empty() {
        text += "dropped transactions:\n";
        returned.dropped.iter().for_each(|id| text += &format!("  {id}\n"));
    }
    if !returned.dropped_files.is_empty() {
        text += "dropped files:\n";
        for name in &returned.dropped_files {
            text += &format!("  {}\n", escape::line(name));
        }
    }
    text += &format!("back at {}", describe(&returned.snapshot));
    if let Some(era) = &returned.entered_era {
        text += &format!("\nthe chain is in era {} again, with {}", era.number, era.engine);
        if !era.missing_validators.is_empty() {
            text += &format!(
                "\nvalidators without a node: {}; they count as crashed until `synod switch`",
                era.missing_validators.join(", ")
            );
        }
    }
    if !returned.added_since.is_empty() {
        text +=
            &format!("\nadded since, and given that chain: {}", returned.added_since.join(", "));
    }
    if !returned.removed_since.is_empty() {
        text += &format!("\nremoved since, and still gone: {}", returned.removed_since.join(", "));
    }
    if !network.description().chain.is_always_private {
        text += "\nnodes that joined by an invitation need a new one, and a new folder";
    }
    text
}

/// How long the nodes may take to start again.
const RETURN_TIME_MAX: Duration = Duration::from_secs(60);
