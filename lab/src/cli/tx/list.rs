//! `synod tx list`: lists pending transactions and those of the latest blocks.

use clap::Args;
use serde_json::json;
use synod_ledger::Address;
use synod_localnet::pay::order::Recipient;
use synod_localnet::query::transactions::{ListedTransaction, Partial};

use super::double_spends::Reversed;
use super::receipt::recipients_text;
use crate::cli::context::{Context, PeerArg};
use crate::error::CommandError;
use crate::shell::render;

/// `synod tx list`.
#[derive(Debug, Args)]
pub(in crate::cli) struct ListArgs {
    /// Show only transactions to or from this address
    #[arg(long, conflicts_with = "wallet")]
    address: Option<Address>,
    /// Show only transactions to or from this wallet
    #[arg(long)]
    wallet: Option<String>,
    /// The number of blocks to search, from the tip down [default: 100, or all with --wallet or
    /// --address]
    #[arg(long, value_name = "N")]
    blocks: Option<u64>,
    /// The largest number of transactions to show
    #[arg(long, default_value_t = 20, value_name = "N")]
    limit: usize,
    #[command(flatten)]
    peer: PeerArg,
}

pub(super) async fn run(context: &Context, args: ListArgs) -> Result<(), CommandError> {
    let address = match (&args.wallet, args.address) {
        (Some(wallet), _) => Some(context.wallets().resolve(wallet)?.address),
        (None, address) => address,
    };
    let peer = context.reach(&args.peer).await?;
    let blocks = args.blocks.unwrap_or(if address.is_some() { u64::MAX } else { BLOCKS_DEFAULT });
    let spinner = context.shell.spinner("searching the chain");
    let list = peer.transactions(address, blocks, args.limit).await;
    spinner.finish_and_clear();
    let list = list?;
    let mut value = json!(list);
    value["peer"] = json!(peer.name);
    let reversed = Reversed::at(&peer, address).await;
    reversed.add_to(&mut value);
    let note = match list.partial {
        Some(Partial::Blocks { height }) => {
            format!("\nthe blocks up to height {height} were not searched; raise --blocks")
        }
        Some(Partial::Limit) => "\nthere are more transactions; raise --limit".to_owned(),
        Some(Partial::Mempool) => {
            format!("\nmore transactions are pending than {} lists", peer.name)
        }
        Some(Partial::Pruned { height }) => format!(
            "\n{} has pruned the blocks up to height {height}, whose transactions are missing",
            peer.name
        ),
        None => String::new(),
    };
    context.shell.result(&value, || {
        list_table(context, &list.transactions, address) + &note + &reversed.text()
    });
    Ok(())
}

/// The number of blocks that `tx list` searches where no index helps.
const BLOCKS_DEFAULT: u64 = 100;

fn list_table(
    context: &Context,
    transactions: &[ListedTransaction],
    owner: Option<Address>,
) -> String {
    let names = context.wallets().names_by_address();
    let name =
        |address: &Address| names.get(address).cloned().unwrap_or_else(|| address.to_string());
    let mut table =
        context.shell.table(&["ID", "STATUS", "#HEIGHT", "#INPUTS", "#AMOUNT", "FROM", "TO"]);
    for tx in transactions {
        let height = tx.height.map_or("-".to_owned(), |height| height.to_string());
        let status = if tx.height.is_some() { "confirmed" } else { "pending" };
        let from = match tx.from.as_slice() {
            [payer] => name(payer),
            payers => format!("{} addresses", payers.len()),
        };
        let receiver = owner.filter(|owner| !tx.from.contains(owner));
        let mut paid = Vec::from_iter(tx.outputs.iter().filter(|output| match receiver {
            Some(receiver) => output.to == receiver,
            None => !output.is_change(&tx.from),
        }));
        if paid.is_empty() {
            paid.extend(tx.outputs.first());
        }
        let paid = Vec::from_iter(paid.iter().map(|it| Recipient { to: it.to, amount: it.amount }));
        table.add_row([
            tx.id.to_string(),
            status.to_owned(),
            height,
            tx.inputs.to_string(),
            Recipient::total(&paid).to_string(),
            from,
            recipients_text(&paid, &names),
        ]);
    }
    render(&table)
}
