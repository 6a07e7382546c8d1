//! `synod tx`: sends payments, and shows payments and their status.

use std::fmt::Write as _;
use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;
use synod_ledger::{Address, Amount};
use synod_localnet::LocalnetError;
use synod_localnet::payments::{ConfirmationWait, PaymentOrder, PaymentReceipt, pay};
use synod_localnet::transactions::{ListedTransaction, Partial};
use synod_node::api::types::{IdBeginning, TransactionInfo, TransactionStatus};

use super::context::{Context, PeerArg};
use super::obstacles::explain_while;
use super::signals::wait_for_signal;
use crate::error::CommandError;
use crate::passphrase::PassphraseArg;
use crate::shell::{render, short};
use crate::units::{self, counted};

/// `synod tx`.
#[derive(Debug, Subcommand)]
pub(super) enum TxCommand {
    /// Send a payment
    #[command(after_help = "\
Example:
  synod tx send --from alice --to bob --amount 12.5
  synod tx send --from alice --to syn1... --amount 1 --fee 0.0001 --wait 3 --json

`accepted` means that the peer has stored the payment on disk. Exit code 9 means that the
payment was sent, but it is unknown whether it will be confirmed; check it later with
`synod tx show`.")]
    Send(SendArgs),
    /// Show a payment or coinbase, and verify its Merkle proof
    #[command(after_help = "Example:\n  synod tx show 5f1c...")]
    Show {
        /// The transaction's id, or the beginning of it
        id: IdBeginning,
        #[command(flatten)]
        peer: PeerArg,
    },
    /// List pending payments and those of the latest blocks
    #[command(after_help = "Example:\n  synod tx list\n  synod tx list --wallet bob --blocks 500 \
                            --limit 50")]
    List(ListArgs),
}

/// `synod tx send`.
#[derive(Debug, Args)]
pub(super) struct SendArgs {
    /// The wallet that pays
    #[arg(long, value_name = "WALLET")]
    from: String,
    /// The recipient: a wallet or an address
    #[arg(long, value_name = "WALLET|ADDRESS")]
    to: String,
    /// The amount in coins, such as 12.5
    #[arg(long, allow_negative_numbers = true)]
    amount: Amount,
    /// The fee in coins [default: the network's minimum]
    #[arg(long, allow_negative_numbers = true)]
    fee: Option<Amount>,
    #[command(flatten)]
    submit: SubmitArgs,
}

/// The options for submitting a transaction and waiting for its confirmation.
#[derive(Debug, Args)]
pub(super) struct SubmitArgs {
    /// Wait for N confirmations, or only until the payment is final if the engine has finality
    #[arg(long, value_name = "N")]
    wait: Option<u64>,
    /// How long to wait for the confirmations
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = units::duration)]
    timeout: Duration,
    #[command(flatten)]
    pub(super) peer: PeerArg,
    #[command(flatten)]
    pub(super) passphrase: PassphraseArg,
}

/// `synod tx list`.
#[derive(Debug, Args)]
pub(super) struct ListArgs {
    /// Show only payments to or from this address
    #[arg(long, conflicts_with = "wallet")]
    address: Option<Address>,
    /// Show only payments to or from this wallet
    #[arg(long)]
    wallet: Option<String>,
    /// The number of blocks to search, from the tip down
    #[arg(long, default_value_t = 100, value_name = "N")]
    blocks: u64,
    /// The largest number of payments to show
    #[arg(long, default_value_t = 20, value_name = "N")]
    limit: usize,
    #[command(flatten)]
    peer: PeerArg,
}

impl SubmitArgs {
    /// The confirmations to wait for, if `--wait` is given.
    pub(super) fn confirmation_wait(&self) -> Option<ConfirmationWait> {
        self.wait.map(|confirmations| ConfirmationWait { confirmations, timeout: self.timeout })
    }
}

pub(super) async fn run(context: &Context, command: TxCommand) -> Result<(), CommandError> {
    match command {
        TxCommand::Send(args) => send(context, args).await,
        TxCommand::Show { id, peer } => show(context, id, &peer).await,
        TxCommand::List(args) => list(context, args).await,
    }
}

async fn send(context: &Context, args: SendArgs) -> Result<(), CommandError> {
    let interrupt = wait_for_signal();
    tokio::pin!(interrupt);
    let prepare = async {
        let to = context.wallets().resolve(&args.to)?.address;
        let wallet = context.unlock(&args.from, &args.submit.passphrase)?;
        Ok::<_, CommandError>((to, wallet, context.reach(&args.submit.peer).await?))
    };
    let (to, wallet, peer) = tokio::select! {
        prepared = prepare => prepared?,
        () = &mut interrupt => return Err(LocalnetError::Interrupted.into()),
    };
    let order = PaymentOrder { to, amount: args.amount, fee: args.fee };
    let progress = context.shell.confirmations();
    let wait = args.submit.confirmation_wait();
    let reservations = context.reservations();
    let paying = pay(&peer, &wallet, &reservations, order, wait, interrupt, progress);
    let receipt = explain_while(context.shell, &peer, paying).await?;
    context.shell.result(&receipt, || receipt_text(&receipt));
    Ok(())
}

async fn show(context: &Context, id: IdBeginning, peer: &PeerArg) -> Result<(), CommandError> {
    let peer = context.reach(peer).await?;
    let id = peer.transaction_id(&id).await?;
    let (info, is_proven) = peer.verified_transaction(id).await?;
    let mut value = serde_json::to_value(&info).expect("the value can be serialised");
    value["peer"] = json!(peer.name);
    value["proof_verified"] = json!(is_proven);
    context.shell.result(&value, || info_text(&info, is_proven));
    Ok(())
}

async fn list(context: &Context, args: ListArgs) -> Result<(), CommandError> {
    let address = match (&args.wallet, args.address) {
        (Some(wallet), _) => Some(context.wallets().resolve(wallet)?.address),
        (None, address) => address,
    };
    let peer = context.reach(&args.peer).await?;
    let list = peer.transactions(address, args.blocks, args.limit).await?;
    let mut value = json!(list);
    value["peer"] = json!(peer.name);
    let note = match list.partial {
        Some(Partial::Blocks { height }) => {
            format!("\nthe blocks up to height {height} were not searched; raise --blocks")
        }
        Some(Partial::Limit) => "\nthere are more payments; raise --limit".to_owned(),
        Some(Partial::Mempool) => format!("\nmore payments are pending than {} lists", peer.name),
        Some(Partial::Pruned { height }) => format!(
            "\n{} has pruned the blocks up to height {height}, whose payments are missing",
            peer.name
        ),
        None => String::new(),
    };
    context.shell.result(&value, || list_table(context, &list.transactions) + &note);
    Ok(())
}

fn receipt_text(receipt: &PaymentReceipt) -> String {
    let mut text = format!(
        "{} coins from {} to {}, fee {}: {} by {}",
        receipt.amount, receipt.from, receipt.to, receipt.fee, receipt.status, receipt.peer
    );
    match receipt.height {
        Some(height) if !receipt.validators.is_empty() => {
            let _ =
                write!(text, ", in block {height}, confirmed by {}", receipt.validators.join(", "));
        }
        Some(height) => {
            let confirmations = counted(receipt.confirmations, "confirmation");
            let _ = write!(text, " in block {height}, {confirmations}");
        }
        None => {}
    }
    let _ = write!(text, "\n{}", receipt.id);
    text
}

fn info_text(info: &TransactionInfo, is_proven: bool) -> String {
    let mut text = format!("transaction    {}\n", info.id);
    let status = match info.status {
        TransactionStatus::Confirmed => "confirmed",
        TransactionStatus::Conflicted => "conflicted: another payment spent one of its coins",
        TransactionStatus::Pending => "pending",
    };
    let _ = writeln!(text, "status         {status}");
    if let (Some(block), Some(height)) = (info.block, info.height) {
        let _ = writeln!(
            text,
            "block          {block} at height {height}, {}",
            counted(info.confirmations, "confirmation")
        );
    }
    for abandoned in &info.taken_back {
        let block = short(abandoned.block);
        let height = abandoned.height;
        let _ =
            writeln!(text, "taken back     its confirmation in block {block} at height {height}");
    }
    if is_proven {
        let _ = writeln!(text, "merkle proof   valid for the block's root");
    }
    if let Some(fee) = info.fee {
        let _ = writeln!(text, "fee            {fee}");
    }
    let _ = writeln!(text, "size           {} bytes", info.bytes);
    for input in info.payment.iter().flat_map(|payment| &payment.inputs) {
        let tx = input.coin.tx;
        let index = input.coin.index;
        let owner = input.key.address();
        let amount = input.amount.map(|amount| format!("{amount} of ")).unwrap_or_default();
        let _ = writeln!(text, "spends         {amount}{owner} in {tx}:{index}");
    }
    let payment_outputs = info.payment.iter().flat_map(|payment| &payment.outputs);
    for output in payment_outputs.chain(info.coinbase.iter().flat_map(|coinbase| &coinbase.outputs))
    {
        let _ = writeln!(text, "pays           {} to {}", output.amount, output.to);
    }
    text.trim_end().to_owned()
}

fn list_table(context: &Context, transactions: &[ListedTransaction]) -> String {
    let mut table = context.shell.table(&["ID", "STATUS", "#HEIGHT", "#INPUTS", "#AMOUNT", "TO"]);
    for tx in transactions {
        let height = tx.height.map_or("-".to_owned(), |height| height.to_string());
        let status = if tx.height.is_some() { "confirmed" } else { "pending" };
        // The first output is the payment. A second one is usually the change.
        let (amount, to) = tx.outputs.first().map_or_else(Default::default, |output| {
            (output.amount.to_string(), output.to.to_string())
        });
        table.add_row([
            tx.id.to_string(),
            status.to_owned(),
            height,
            tx.inputs.to_string(),
            amount,
            to,
        ]);
    }
    render(&table)
}

#[cfg(test)]
mod tests {
    use synod_ledger::{BlockId, Height, TxId};
    use synod_machine::Bytes;

    use super::*;

    #[test]
    fn a_receipt_names_the_wallets_and_the_block() {
        let receipt = PaymentReceipt {
            id: TxId::default(),
            from: "alice".into(),
            to: Address(Bytes([1; 20])),
            amount: Amount(1_250_000_000),
            fee: Amount(1_000),
            peer: "peer1".into(),
            status: "confirmed",
            confirmations: 3,
            block: Some(BlockId::default()),
            height: Some(Height(7)),
            validators: Vec::new(),
        };
        let text = receipt_text(&receipt);
        assert!(text.starts_with("12.5 coins from alice to syn1"), "{text}");
        assert!(
            text.contains("fee 0.00001: confirmed by peer1 in block 7, 3 confirmations"),
            "{text}"
        );
    }
}
