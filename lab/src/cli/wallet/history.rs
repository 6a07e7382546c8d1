//! `synod wallet history`: all changes of a balance, as a table or as CSV.

use std::path::PathBuf;

use clap::Args;
use serde::Serialize;
use serde_json::json;
use synod_ledger::Address;
use synod_localnet::folder::files;
use synod_localnet::mine::format_time;
use synod_localnet::query::history::{self, Entry, History, Status};
use synod_node::api::types::ChainTime;
use synod_text::{counted, escape};

use crate::cli::context::{Context, PeerArg};
use crate::error::CommandError;
use crate::shell::{render, short, write_remark};
use crate::units::signed_coins;

#[derive(Debug, Args)]
pub(in crate::cli) struct HistoryArgs {
    /// A wallet's name or an address
    name: String,
    /// Write the history to this file as CSV, or with - to standard output
    #[arg(long, value_name = "FILE")]
    csv: Option<PathBuf>,
    #[command(flatten)]
    peer: PeerArg,
}

/// The result of `wallet history`.
#[derive(Serialize)]
struct HistoryReport<'a> {
    address: Address,
    peer: &'a str,
    #[serde(flatten)]
    history: &'a History,
}

const COLUMNS: [&str; 11] = [
    "time",
    "id",
    "kind",
    "status",
    "height",
    "confirmations",
    "amount",
    "fee",
    "unconfirmed_amount",
    "balance",
    "others",
];

pub(super) async fn run(context: &Context, args: HistoryArgs) -> Result<(), CommandError> {
    let to_stdout = args.csv.as_ref().is_some_and(|path| path.as_os_str() == "-");
    if to_stdout && context.shell.json {
        return Err(CommandError::usage("`--csv -` and `--json` both need standard output"));
    }
    let address = context.wallets().resolve(&args.name)?.address;
    let peer = context.reach(&args.peer).await?;
    let spinner = context.shell.spinner("reading the history");
    let history = history::of(&peer, address).await;
    spinner.finish_and_clear();
    let history = history?;
    if history.is_partial {
        write_remark("warning", "older transactions that have lost to a double spend are missing");
    }
    let rows = || rows(context, &history);
    let report = HistoryReport { address, peer: &peer.name, history: &history };
    match &args.csv {
        Some(_) if to_stdout => context.shell.print_verbatim(csv_text(&rows()).trim_end()),
        Some(path) => {
            files::write(path, csv_text(&rows()).as_bytes())?;
            let file = escape::line(&path.to_string_lossy()).into_owned();
            let count = counted(history.entries.len(), "row");
            context.shell.result(&report, || format!("wrote {count} to {file}"));
        }
        None => context.shell.result(&report, || table(context, rows())),
    }
    Ok(())
}

fn rows(context: &Context, history: &History) -> Vec<[String; 11]> {
    let names = context.wallets().names_by_address();
    let mut balance = 0;
    let row = |entry: &Entry| {
        balance += entry.amount;
        let others =
            entry.others.iter().map(|it| names.get(it).cloned().unwrap_or_else(|| it.to_string()));
        let word = |value: serde_json::Value| value.as_str().unwrap_or_default().to_owned();
        let cells = [
            entry.time_unix_ms.map(|time_unix_ms| format_time(ChainTime { time_unix_ms })),
            entry.id.map(|id| id.to_string()),
            Some(word(json!(entry.kind))),
            Some(word(json!(entry.status))),
            entry.height.map(|height| height.to_string()),
            Some(entry.confirmations.to_string()),
            Some(signed_coins(entry.amount)),
            entry.fee.map(|fee| fee.to_string()),
            entry.unconfirmed_amount.map(signed_coins),
            (entry.status == Status::Confirmed).then(|| signed_coins(balance)),
            Some(Vec::from_iter(others).join(" ")),
        ];
        cells.map(Option::unwrap_or_default)
    };
    history.entries.iter().map(row).collect()
}

fn csv_text(rows: &[[String; 11]]) -> String {
    synod_text::csv(COLUMNS.map(str::to_owned).into(), rows.iter().map(|row| row.to_vec()))
}

fn table(context: &Context, rows: Vec<[String; 11]>) -> String {
    let header = ["TIME", "ID", "KIND", "STATUS", "#AMOUNT", "#FEE", "#BALANCE", "FROM OR TO"];
    let mut table = context.shell.table(&header);
    for [time, id, kind, status, _, _, amount, fee, unconfirmed, balance, others] in rows {
        let amount = if unconfirmed.is_empty() { amount } else { format!("({unconfirmed})") };
        table.add_row([time, short(id), kind, status, amount, fee, balance, others]);
    }
    render(&table)
}
