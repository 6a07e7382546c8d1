//! `synod tx show`: says what became of a transaction, and why.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use clap::builder::{PathBufValueParser, TypedValueParser as _};
use serde_json::{Value, json};
use synod_ledger::{Address, Tx};
use synod_localnet::pay::transaction_file::TransactionFile;
use synod_localnet::query::fork::Fork;
use synod_localnet::query::transaction_report::{Inquiry, TransactionReport};
use synod_node::api::types::{
    AbandonedBlock, ConflictingTransaction, EraInfo, IdBeginning, TransactionInfo,
    TransactionOutcome as Outcome, TransactionStatus,
};
use synod_text::counted;

use crate::cli::context::{Context, PeerArg};
use crate::cli::violation;
use crate::error::CommandError;
use crate::shell::short;

/// `synod tx show`.
#[derive(Debug, Args)]
pub(in crate::cli) struct ShowArgs {
    /// The transaction's id or its beginning, or the transaction itself: a file of `synod tx sign`,
    /// - for standard input, or hexadecimal
    #[arg(value_name = "ID|FILE", value_parser = PathBufValueParser::new().try_map(Subject::parse))]
    transaction: Subject,
    #[command(flatten)]
    peer: PeerArg,
}

/// How the user names the transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::cli) enum Subject {
    File(PathBuf),
    Id(IdBeginning),
}

impl Subject {
    /// What can be an id is one, so that a file in the current folder never changes its meaning.
    pub(in crate::cli) fn parse(path: PathBuf) -> Result<Self, &'static str> {
        let text = path.to_string_lossy();
        if let Ok(id) = text.parse() {
            return Ok(Self::Id(id));
        }
        if text.contains(['.', '/'])
            || text == "-"
            || TransactionFile::is_hexadecimal(&text)
            || path.exists()
        {
            return Ok(Self::File(path));
        }
        Err("expected an id, its first hexadecimal digits, or a file")
    }
}

pub(super) async fn run(context: &Context, args: ShowArgs) -> Result<(), CommandError> {
    // A user who names a node wants its view alone.
    let network = if args.peer.peer.is_none() { context.network().ok() } else { None };
    let (report, peer) = match &args.transaction {
        Subject::File(path) => {
            let file = TransactionFile::read(path)?;
            let peer = match context.reach_without_warning(&args.peer).await {
                Err(error) if args.peer.peer.is_none() => {
                    decode(context, file.transaction(), &error);
                    return Ok(());
                }
                peer => peer?,
            };
            let tx = file.on_chain_of(&peer)?;
            (Inquiry::new(&peer, network.as_ref()).by_content(&tx).await?, peer)
        }
        Subject::Id(id) => {
            let peer = context.reach_without_warning(&args.peer).await?;
            (Inquiry::new(&peer, network.as_ref()).by_id(id).await?, peer)
        }
    };
    if network.is_some() {
        crate::cli::absent::note_left_out(context);
    }
    let eras = peer.eras().await?;
    let era = report.info.height.and_then(|height| eras.iter().rfind(|era| era.height <= height));
    let mut value = to_json(&report, era, &peer.name);
    let fork = peer.fork();
    violation::add_to_json(&mut value, fork.as_ref());
    context.shell.result(&value, || {
        let mut lines = outcome_lines(&report, era, &peer.name, fork.as_ref());
        lines.extend(content_lines(&report.info, &context.wallets().names_by_address()));
        violation::append(labelled(&lines), fork.as_ref())
    });
    Ok(())
}

/// Shows the content of a transaction about which no node can be asked, for this `reason`.
fn decode(context: &Context, tx: &Tx, reason: &CommandError) {
    let info = synod_node::api::lookup::unknown(tx);
    let mut value = json!(info);
    value["chain"] = json!(tx.chain);
    context.shell.result(&value, || {
        let mut lines = vec![
            ("transaction", info.id.to_string()),
            ("status", format!("unknown, because no node was asked: {reason}")),
            ("chain", tx.chain.to_string()),
        ];
        lines.extend(content_lines(&info, &context.wallets().names_by_address()));
        labelled(&lines)
    });
}

fn labelled(lines: &[Line]) -> String {
    Vec::from_iter(lines.iter().map(|(label, text)| format!("{label:<15}{text}"))).join("\n")
}

fn to_json(report: &TransactionReport, era: Option<&EraInfo>, node: &str) -> Value {
    let mut value = json!(report.info);
    value["peer"] = json!(node);
    value["proof_verified"] = json!(report.is_proven);
    if let Some(era) = era {
        value["era"] = json!(era.number);
    }
    if let Some(conflict) = &report.info.conflicts_with {
        value["conflict"] = json!(conflict);
    }
    if let Some(refusal) = &report.refusal {
        value["refusal"] = json!(refusal);
    }
    if !report.other_nodes.is_empty() {
        value["other_nodes"] = json!(report.other_nodes);
    }
    value
}

/// A label and its text.
type Line = (&'static str, String);

fn outcome_lines(
    report: &TransactionReport,
    era: Option<&EraInfo>,
    node: &str,
    fork: Option<&Fork>,
) -> Vec<Line> {
    let info = &report.info;
    let mut lines =
        vec![("transaction", info.id.to_string()), ("status", status(report, node, fork))];
    if let (Some(block), Some(height)) = (info.block, info.height) {
        let confirmations = counted(info.confirmations, "confirmation");
        lines.push(("block", format!("{block} at height {height}, {confirmations}")));
    }
    lines.extend(era.map(|era| ("era", format!("{} ({})", era.number, era.engine))));
    if report.is_proven {
        lines.push(("merkle proof", "valid for the block's root".to_owned()));
    }
    lines.extend(info.conflicts.iter().map(|conflict| ("conflict", describe_conflict(conflict))));
    if let Some(parent) = info.conflicted_parent {
        let text = format!("it spends an output of {}, which is conflicted", short(parent));
        lines.push(("cause", text));
    }
    if info.outcome == Outcome::Unknown {
        lines.extend(report.refusal.clone().map(|refusal| ("obstacle", refusal)));
    }
    let mut abandoned: BTreeMap<AbandonedBlock, Vec<&str>> = BTreeMap::new();
    let others = report.other_nodes.iter().map(|other| (other.peer.as_str(), &other.taken_back));
    for (name, blocks) in others.chain([(node, &info.taken_back)]) {
        for block in blocks {
            abandoned.entry(*block).or_default().push(name);
        }
    }
    for (AbandonedBlock { height, block }, names) in abandoned {
        let text = format!("block {} at height {height}, by {}", short(block), list(names));
        lines.push(("stale block", text));
    }
    // The outcome is that of one node. The others matter where they disagree.
    for (status, text) in [
        (TransactionStatus::Confirmed, "confirmed"),
        (TransactionStatus::Pending, "pending"),
        (TransactionStatus::Conflicted, "conflicted"),
    ] {
        let nodes = report.other_nodes.iter().filter(|other| other.status == status);
        let names: Vec<&str> = nodes.map(|other| other.peer.as_str()).collect();
        if !names.is_empty() && status != info.status {
            lines.push(("other nodes", format!("{text} at {}", list(names))));
        }
    }
    lines
}

fn status(report: &TransactionReport, node: &str, fork: Option<&Fork>) -> String {
    // Only a block that is known to lie below the fork is safe.
    let is_disputed = fork.is_some_and(|fork| match (report.info.height, fork.height()) {
        (Some(height), Some(fork_height)) => height >= fork_height,
        (None, _) | (_, None) => true,
    });
    if let Some(replacement) = report.info.replacement() {
        let outcome =
            if report.info.outcome == Outcome::Reversed { "reversed" } else { "conflicted" };
        return format!("{outcome}: replaced by {}, which pays the same", short(replacement));
    }
    let text = match report.info.outcome {
        Outcome::Confirmed => "confirmed, but not final: a reorganisation could still reverse it",
        Outcome::Conflicted if !report.info.conflicts.is_empty() => {
            "conflicted: another transaction spends the same UTXO"
        }
        Outcome::Conflicted if report.info.coinbase.is_some() => {
            "conflicted: its block is not on the main chain"
        }
        Outcome::Conflicted => "conflicted: one of its UTXOs is spent, or is not on this chain",
        Outcome::Final if is_disputed => "final on its side of a fork, which a switch can drop",
        Outcome::Final if report.is_proven => {
            "confirmed and final: no reorganisation can reverse it"
        }
        Outcome::Final => "final: validators have executed it, and its block is on the way",
        Outcome::Pending if report.info.decided => "pending: decided, but not yet in a block",
        Outcome::Pending => return format!("pending: it waits for a block at {node}"),
        Outcome::Reversed => "reversed: it was confirmed, but a reorganisation replaced its block",
        Outcome::Unknown => return format!("unknown: {node} has not seen it"),
    };
    text.to_owned()
}

fn describe_conflict(conflict: &ConflictingTransaction) -> String {
    let state = match conflict.height {
        Some(height) if conflict.is_final => format!("final in block {height}"),
        Some(height) => format!("confirmed in block {height}"),
        None => "pending".to_owned(),
    };
    let utxo = format!("{}:{}", short(conflict.utxo.tx), conflict.utxo.index);
    format!("{} also spends {utxo}, and is {state}", short(conflict.id))
}

fn content_lines(info: &TransactionInfo, wallets: &BTreeMap<Address, String>) -> Vec<Line> {
    let owner = |address: Address| match wallets.get(&address) {
        Some(wallet) => format!("{wallet} ({address})"),
        None => address.to_string(),
    };
    let mut lines = Vec::from_iter(info.fee.map(|fee| ("fee", fee.to_string())));
    lines.push(("size", format!("{} bytes", info.bytes)));
    for input in info.payment.iter().flat_map(|payment| &payment.inputs) {
        let utxo = format!("{}:{}", short(input.coin.tx), input.coin.index);
        let amount = input.amount.map(|amount| format!(", worth {amount},")).unwrap_or_default();
        lines.push(("spends", format!("{utxo}{amount} of {}", owner(input.key.address()))));
    }
    let paid = info.payment.iter().flat_map(|payment| &payment.outputs);
    for output in paid.chain(info.coinbase.iter().flat_map(|coinbase| &coinbase.outputs)) {
        lines.push(("pays", format!("{} to {}", output.amount, owner(output.to))));
    }
    lines
}

/// Lists a few nodes, and counts the rest.
fn list(mut names: Vec<&str>) -> String {
    // Of two numbered names, the shorter one has the lower number.
    names.sort_by_key(|name| (name.len(), *name));
    match names.split_at_checked(NAMES_MAX) {
        Some((first, rest)) if !rest.is_empty() => {
            format!("{} and {} more", first.join(", "), rest.len())
        }
        Some(_) | None => names.join(", "),
    }
}

/// The number of names that fit into a line.
const NAMES_MAX: usize = 5;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hexadecimal_digits_are_an_id_and_a_path_is_a_file() {
        let parse = |text: &str| Subject::parse(text.into());
        assert_eq!(parse("cafe..."), Ok(Subject::Id("cafe".parse().expect("four digits"))));
        assert_eq!(parse("./cafe"), Ok(Subject::File("./cafe".into())));
        assert_eq!(parse("cafe.tx"), Ok(Subject::File("cafe.tx".into())));
        assert!(parse("coffee").is_err());
    }

    #[test]
    fn a_long_list_of_nodes_is_cut() {
        assert_eq!(list(vec!["p10", "p4", "p3", "p2", "p1"]), "p1, p2, p3, p4, p10");
        assert_eq!(list(vec!["a", "b", "c", "d", "e", "f"]), "a, b, c, d, e and 1 more");
    }
}
