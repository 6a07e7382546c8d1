//! `synod chain`, `synod block` and `synod mempool`: show the chain and its branches, a block, and
//! pending transactions.

mod tree;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::str::FromStr;

use clap::{Args, Subcommand};
use comfy_table::Cell;
use serde_json::{Value, json};
use synod_ledger::{Amount, BlockId, Height};
use synod_localnet::query::block_tree::BlockTree;
use synod_localnet::query::fork::Fork;
use synod_localnet::query::transactions::Partial;
use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::types::{
    BlockInfo, BlockRef, BlockSummary, ChainQuery, ChainTime, EraInfo, IdBeginning, MempoolEntry,
    MempoolInfo, MempoolQuery,
};
use synod_text::counted;

use super::context::{Context, PeerArg};
use super::tx::double_spends::{Reversed, conflicts_text};
use super::{layout, violation};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{SHORT_DIGITS, render, short};

/// `synod block`.
#[derive(Debug, Subcommand)]
pub(super) enum BlockCommand {
    /// Show a block with its transactions
    #[command(
        after_help = "Example:\n  synod block show 12\n  synod block show 000003f1... --json"
    )]
    Show {
        /// The block's height on the active chain, or its id or the beginning of it
        block: BlockArg,
        #[command(flatten)]
        peer: PeerArg,
    },
}

/// A block: its height, or the beginning of its id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum BlockArg {
    Height(Height),
    Id(IdBeginning),
}

impl FromStr for BlockArg {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        // Nobody writes a height with leading zeros, but the ids of blocks with proof of work have
        // them.
        let is_height = (text == "0" || !text.starts_with(['0', '+'])) && text.len() < SHORT_DIGITS;
        let height = text.parse().ok().filter(|_| is_height);
        height.map(|height| Ok(Self::Height(Height(height)))).unwrap_or_else(|| {
            text.parse()
                .map(Self::Id)
                .map_err(|_| "expected a block's height, or its id or the beginning of it")
        })
    }
}

/// `synod chain`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod chain --limit 5
  synod chain --tree --depth 30     # all branches, with the tip of each node")]
pub(super) struct ChainArgs {
    /// Show the tree of all branches, with the tip of each node
    #[arg(long)]
    tree: bool,
    /// With --tree: the number of heights to show, from the tip down
    #[arg(long, value_name = "N", requires = "tree")]
    depth: Option<u32>,
    /// The number of blocks to show, newest first, or of heights with --tree [default: 20]
    #[arg(long, value_name = "N")]
    limit: Option<u32>,
    /// Show only blocks below this height
    #[arg(long, value_name = "HEIGHT", conflicts_with = "tree")]
    before: Option<u64>,
    #[command(flatten)]
    peer: PeerArg,
}

/// `synod mempool`.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod mempool --peer peer3")]
pub(super) struct MempoolArgs {
    /// The maximum number of transactions to show
    #[arg(long, default_value_t = 20, value_name = "N")]
    limit: u32,
    #[command(flatten)]
    peer: PeerArg,
}

pub(super) async fn chain(context: &Context, args: ChainArgs) -> Result<Exit, CommandError> {
    if args.tree {
        return show_tree(context, &args).await;
    }
    let peer = context.reach_without_warning(&args.peer).await?;
    let limit = args.limit.unwrap_or(LIMIT);
    let query = ChainQuery { before: args.before, limit: Some(limit) };
    let blocks = peer.client.chain(query).await.map_err(|error| peer.error(error))?;
    let mut value = json!({ "peer": peer.name, "height": peer.status.height, "blocks": blocks });
    let mut note = String::new();
    let last = blocks.last().map_or(0, |block| block.height.0);
    if last > 0 && blocks.len() < limit as usize {
        let next = peer.client.chain(ChainQuery { before: Some(last), limit: Some(1) }).await;
        if matches!(next, Err(ClientError::Api(error)) if error.is(ErrorCode::Pruned)) {
            value["partial"] = json!(Partial::Pruned { height: Height(last - 1) });
            note = format!("\n{} has pruned the blocks up to height {}", peer.name, last - 1);
        } else {
            value["partial"] = json!(Partial::Limit);
            note = format!("\na node lists no more blocks at once; go on with --before {last}");
        }
    }
    let fork = peer.fork();
    let eras = peer.eras().await?;
    let text = || chain_table(context, &blocks, &eras) + &note + &era_table(context, &eras, limit);
    Ok(show(context, value, &eras, fork.as_ref(), text))
}

async fn show_tree(context: &Context, args: &ChainArgs) -> Result<Exit, CommandError> {
    let peers = match &args.peer.peer {
        Some(_) => vec![context.reach_without_warning(&args.peer).await?],
        None => {
            let peers = context.reachable().await?;
            super::absent::note_left_out(context);
            peers
        }
    };
    let tree = BlockTree::of(&peers, args.depth.or(args.limit).unwrap_or(LIMIT)).await?;
    let tips = peers.iter().map(|peer| (&peer.name, peer.status.tip)).collect::<BTreeMap<_, _>>();
    let fork = Fork::among(&Vec::from_iter(&peers)).await;
    let value = json!({ "tips": tips, "nodes": tree.blocks() });
    let eras = peers[0].eras().await?;
    Ok(show(context, value, &eras, fork.as_ref(), || tree::draw(&tree, &eras)))
}

/// Prints a result, and the fork if there is one. Returns the exit code.
fn show(
    context: &Context,
    mut value: Value,
    eras: &[EraInfo],
    fork: Option<&Fork>,
    text: impl FnOnce() -> String,
) -> Exit {
    if !eras.is_empty() {
        value["eras"] = json!(eras);
    }
    violation::add_to_json(&mut value, fork);
    context.shell.result(&value, || violation::append(text(), fork));
    violation::exit(fork)
}

pub(super) async fn block(context: &Context, command: BlockCommand) -> Result<(), CommandError> {
    let BlockCommand::Show { block, peer } = command;
    let peer = context.reach(&peer).await?;
    let block = match block {
        BlockArg::Height(height) => BlockRef::Height(height),
        BlockArg::Id(beginning) => BlockRef::Id(peer.block_id(&beginning).await?),
    };
    let info = peer.client.block(block).await.map_err(|error| peer.error(error))?;
    let eras = peer.eras().await?;
    context.shell.result(&info, || block_text(context, &info, &eras));
    Ok(())
}

pub(super) async fn mempool(context: &Context, args: MempoolArgs) -> Result<(), CommandError> {
    let peer = context.reach(&args.peer).await?;
    let query = MempoolQuery { limit: Some(args.limit) };
    let info = peer.client.mempool(query).await.map_err(|error| peer.error(error))?;
    let mut value = serde_json::to_value(&info).expect("the value can be serialised");
    value["peer"] = json!(peer.name);
    for (position, entry) in info.entries.iter().enumerate() {
        value["entries"][position]["fee_per_kb"] = json!(fee_per_kb(entry));
    }
    let reversed = Reversed::at(&peer, None).await;
    reversed.add_to(&mut value);
    context.shell.result(&value, || mempool_text(context, &peer.name, &info) + &reversed.text());
    Ok(())
}

fn chain_table(context: &Context, blocks: &[BlockSummary], eras: &[EraInfo]) -> String {
    let names = context.wallets().names_by_address();
    let mut rows = Vec::new();
    for (index, block) in blocks.iter().enumerate() {
        // The time since the parent, which is the next block in the list. The parent of the last
        // block is not listed.
        let interval = blocks
            .get(index + 1)
            .map(|parent| block.time_unix_ms as f64 - parent.time_unix_ms as f64);
        let seconds = interval.map_or("-".to_owned(), |millis| format!("{:.1}", millis / 1_000.0));
        let wallet = block.miner.and_then(|address| names.get(&address));
        let name = block.maker.as_ref().or(wallet).cloned();
        let miner = name.or_else(|| Some(block.miner?.to_string()));
        let miner = era_mark(eras, block.id).or(miner).unwrap_or_else(|| "-".to_owned());
        let height = block.height.to_string();
        let payments = block.payments.to_string();
        let bytes = block.bytes.to_string();
        rows.push(
            [height, short(block.id), payments, bytes, seconds, miner].map(Cell::new).to_vec(),
        );
    }
    let maker = if blocks.iter().any(|block| block.maker.is_some()) { "PRODUCER" } else { "MINER" };
    let header = ["#HEIGHT", "ID", "#TXS", "#BYTES", "#INTERVAL (s)", maker];
    layout::table(context.shell, &header, &rows, &[maker])
}

/// Says that a block begins an era, if it does.
fn era_mark(eras: &[EraInfo], block: BlockId) -> Option<String> {
    let era = eras.iter().find(|era| era.block == block)?;
    Some(format!("(era {} begins: {})", era.number, era.engine))
}

/// The latest eras, after an empty line. Their first blocks may lie far below the listed ones.
fn era_table(context: &Context, eras: &[EraInfo], limit: u32) -> String {
    if eras.is_empty() {
        return String::new();
    }
    let mut table = context.shell.table(&["#ERA", "ENGINE", "#FIRST BLOCK", "#VALIDATORS"]);
    for era in eras.iter().rev().take(limit.max(LIMIT) as usize) {
        let validators = match era.validators.len() {
            0 => "-".to_owned(),
            count => count.to_string(),
        };
        table.add_row([
            era.number.to_string(),
            era.engine.clone(),
            era.height.to_string(),
            validators,
        ]);
    }
    format!("\n\n{}", render(&table))
}

fn block_text(context: &Context, info: &BlockInfo, eras: &[EraInfo]) -> String {
    let summary = &info.summary;
    let active = if info.active { "on the active chain" } else { "not on the active chain" };
    let mut text = format!(
        "block          {}\nheight         {}\nparent         {}\nroot           {}\n\
         confirmations  {} ({active})\nsize           {} bytes\n",
        summary.id, summary.height, summary.parent, info.root, info.confirmations, summary.bytes
    );
    let time = ChainTime { time_unix_ms: summary.time_unix_ms };
    let _ = writeln!(text, "time           {}", synod_localnet::mine::format_time(time));
    if let Some(era) = eras.iter().find(|era| Some(era.number) == summary.era) {
        let begins = if era.block == summary.id { ", which this block begins" } else { "" };
        let _ = writeln!(text, "era            {} ({}){begins}", era.number, era.engine);
    }
    for output in &info.coinbase.outputs {
        let _ = writeln!(text, "coinbase       {} to {}", output.amount, output.to);
    }
    for evidence in &info.evidence {
        let [first, second] = evidence.headers.as_slice() else { continue };
        let _ = writeln!(
            text,
            "slashes the stake of {}, who signed both {} and {}",
            evidence.owner, first.id, second.id
        );
    }
    if info.transactions.is_empty() {
        return text.trim_end().to_owned();
    }
    let mut table =
        context.shell.table(&["#INDEX", "TRANSACTION", "#INPUTS", "#OUTPUTS", "#BYTES"]);
    for tx in &info.transactions {
        let inputs = tx.payment.inputs.len().to_string();
        let outputs = tx.payment.outputs.len().to_string();
        table.add_row([
            tx.index.to_string(),
            tx.id.to_string(),
            inputs,
            outputs,
            tx.bytes.to_string(),
        ]);
    }
    format!("{text}\n{}", render(&table))
}

/// The fee for 1,000 bytes, by which blocks are filled.
fn fee_per_kb(entry: &MempoolEntry) -> Amount {
    Amount(entry.fee.0.saturating_mul(1_000) / entry.bytes.max(1))
}

fn mempool_text(context: &Context, peer: &str, info: &MempoolInfo) -> String {
    let verb = if info.payments == 1 { "is" } else { "are" };
    let mut text = format!(
        "{} {verb} pending at {peer}, {} bytes in total; the minimum fee is {}",
        counted(info.payments, "transaction"),
        info.bytes,
        info.fee_min
    );
    if !info.entries.is_empty() {
        let mut table = context.shell.table(&[
            "TRANSACTION",
            "#FEE",
            "#FEE PER KB",
            "#BYTES",
            "#INPUTS",
            "#OUTPUTS",
            "SUBMITTED TO",
        ]);
        for entry in &info.entries {
            let inputs = entry.inputs.to_string();
            let outputs = entry.outputs.to_string();
            let submitted = if entry.pinned { "this node" } else { "another node" };
            let id = entry.id.to_string();
            table.add_row([
                id,
                entry.fee.to_string(),
                fee_per_kb(entry).to_string(),
                entry.bytes.to_string(),
                inputs,
                outputs,
                submitted.to_owned(),
            ]);
        }
        let _ = write!(text, "\n\n{}", render(&table));
    }
    text + &conflicts_text(&info.conflicts, info.conflicts_total)
}

/// The default number of blocks or heights, which fill one screen.
const LIMIT: u32 = 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_is_named_by_its_height_or_the_beginning_of_its_id() {
        let id = |text: &str| BlockArg::Id(text.parse().expect("hexadecimal digits"));
        assert_eq!("12".parse(), Ok(BlockArg::Height(Height(12))));
        assert_eq!("0".parse(), Ok(BlockArg::Height(Height(0))));
        assert_eq!("000012".parse(), Ok(id("000012")));
        // Tables show twelve digits of an id. They can happen to be decimal.
        for text in ["000003f12ab4", "000003412345", "12f", &"7".repeat(64)] {
            assert_eq!(text.parse(), Ok(id(text)), "{text}");
        }
        for text in ["", "-1", "tip", "0x12"] {
            assert!(text.parse::<BlockArg>().is_err(), "{text:?}");
        }
    }
}
