//! `synod tx`: signs, submits and lists transactions, and shows what became of them.

pub(super) mod double_spends;
pub(super) mod quantity;
pub(super) mod show;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;
use synod_ledger::{Address, Amount, Tx};
use synod_localnet::LocalnetError;
use synod_localnet::folder::wallets::{Named, UnlockedWallet};
use synod_localnet::pay::payments::{
    self, ConfirmationWait, PaymentOrder, PaymentReceipt, SignedPayment,
};
use synod_localnet::pay::transaction_file::TransactionFile;
use synod_localnet::query::reach::ReachablePeer;
use synod_localnet::query::transactions::{ListedTransaction, Partial};
use synod_localnet::query::utxos::UtxoName;
use synod_node::api::client::{ClientError, ErrorCode};
use synod_text::{counted, escape};

use self::double_spends::Reversed;
use self::quantity::{QuantityArgs, combining_line, remainder_line};
use self::show::ShowArgs;
use super::context::{Context, PeerArg};
use super::obstacles::Obstacles;
use super::signals::{unless_interrupted, wait_for_signal};
use crate::error::CommandError;
use crate::passphrase::PassphraseArg;
use crate::shell::{render, short, write_remark};
use crate::units;

/// `synod tx`.
#[derive(Debug, Subcommand)]
pub(super) enum TxCommand {
    /// Sign a transaction and submit it
    #[command(after_help = "\
Example:
  synod tx send --from alice --to bob --amount 12.5
  synod tx send --from alice --to syn1... --amount 1 --fee 0.0001 --wait 3 --json
  synod tx send --from alice --to bob --all

--all sends the whole balance less the fee, with pending change. Stake, immature block rewards and
UTXOs that another command has reserved stay in the wallet.

The last line of the output is the transaction's id. `accepted` means that the node has stored
the transaction on disk. Exit code 9 means that it was sent, but it is unknown whether it will be
confirmed; check it later with `synod tx show`.")]
    Send(SendArgs),
    /// Sign a transaction and write it to a file, without submitting it
    #[command(after_help = "\
Example:
  synod tx sign --from alice --to bob --amount 5 --out pay.tx
  synod tx sign --from alice --spend 3fa1:0 --to bob --amount 5 --out honest.tx
  synod tx sign --from alice --spend 3fa1:0 --to alice --amount 5 --out back.tx   # a double spend

Signing reserves nothing, so two files can spend the same UTXO, also without --spend. A chain
confirms at most one of them. What is left of the UTXOs returns to the wallet as change. With
--spend, --all means all of the named UTXOs.

Only unspent outputs can be signed, so sign both halves of a double spend before you submit one.
There is no replace-by-fee: a node keeps the transaction that it saw first.")]
    Sign(SignArgs),
    /// Submit a transaction that `synod tx sign` has written to a file
    #[command(after_help = "\
Example:
  synod tx submit honest.tx
  synod tx submit honest.tx --peer peer1 --wait 1

To submit a file again pays nothing more. Exit code 9 means that the transaction was sent, but it
is unknown whether it will be confirmed; check it later with `synod tx show`.")]
    Submit(SubmitFileArgs),
    /// Show what became of a transaction and why, and verify its Merkle proof
    #[command(after_help = "\
Example:
  synod tx show 5f1c...
  synod tx show honest.tx --peer peer1

A transaction is unknown, pending, confirmed, final, conflicted (another one spends the same
UTXO) or reversed (conflicted after it was confirmed). Without --peer, the output also says what
the other nodes know of a transaction that is not confirmed.")]
    Show(ShowArgs),
    /// List pending transactions and those of the latest blocks, or all of one wallet
    #[command(after_help = "\
Example:
  synod tx list --blocks 500
  synod tx list --wallet bob --limit 50

With --wallet or --address, the node's index of addresses finds transactions of any age. The node
builds it at the first request, which takes a while on a long chain. Block rewards are not listed.")]
    List(ListArgs),
}

/// `synod tx send`.
#[derive(Debug, Args)]
pub(super) struct SendArgs {
    #[command(flatten)]
    order: OrderArgs,
    #[command(flatten)]
    submit: SubmitArgs,
}

/// `synod tx sign`.
#[derive(Debug, Args)]
pub(super) struct SignArgs {
    #[command(flatten)]
    order: OrderArgs,
    /// Spend this UTXO, as `synod wallet utxos` lists it or with fewer digits; can be repeated
    /// [default: those that `synod tx send` would choose]
    #[arg(long, value_name = "ID:INDEX")]
    spend: Vec<UtxoName>,
    /// The file to write, which must not exist yet
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    #[command(flatten)]
    peer: PeerArg,
    #[command(flatten)]
    passphrase: PassphraseArg,
}

/// `synod tx submit`.
#[derive(Debug, Args)]
pub(super) struct SubmitFileArgs {
    /// The file with the signed transaction
    file: PathBuf,
    /// Wait for N confirmations, or until the transaction is final, whichever comes first. Without
    /// `--peer`, change to another node if the first falls behind
    #[arg(long, value_name = "N")]
    wait: Option<u64>,
    /// How long to wait for the confirmations [default: 5m, or 5s if the node reaches no quorum of
    /// validators]
    #[arg(long, value_name = "TIME", requires = "wait", value_parser = units::duration)]
    timeout: Option<Duration>,
    #[command(flatten)]
    peer: PeerArg,
}

/// The options that say who pays how much to whom.
#[derive(Debug, Args)]
struct OrderArgs {
    /// The wallet that pays
    #[arg(long, value_name = "WALLET")]
    from: String,
    /// The recipient: a wallet or an address
    #[arg(long, value_name = "WALLET|ADDRESS")]
    to: String,
    #[command(flatten)]
    amount: QuantityArgs,
    /// The fee in coins [default: the network's minimum]
    #[arg(long, allow_negative_numbers = true)]
    fee: Option<Amount>,
}

/// The options for submitting a transaction and waiting for its confirmation.
#[derive(Debug, Args)]
pub(super) struct SubmitArgs {
    /// Wait for N confirmations, or until the transaction is final, whichever comes first. Without
    /// `--peer`, change to another node if the first falls behind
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

impl SubmitArgs {
    /// The confirmations to wait for, if `--wait` is given.
    pub(super) fn confirmation_wait(&self) -> Option<ConfirmationWait> {
        self.wait.map(|confirmations| ConfirmationWait { confirmations, timeout: self.timeout })
    }
}

pub(super) async fn run(context: &Context, command: TxCommand) -> Result<(), CommandError> {
    match command {
        TxCommand::Send(args) => send(context, args).await,
        TxCommand::Sign(args) => unless_interrupted(sign(context, args)).await,
        TxCommand::Submit(args) => submit(context, args).await,
        TxCommand::Show(args) => show::run(context, args).await,
        TxCommand::List(args) => list(context, args).await,
    }
}

async fn send(context: &Context, args: SendArgs) -> Result<(), CommandError> {
    let interrupt = wait_for_signal();
    tokio::pin!(interrupt);
    let preparing = args.order.prepare(context, &args.submit.peer, &args.submit.passphrase);
    let Prepared { order, recipient, wallet, peer } = tokio::select! {
        prepared = preparing => prepared?,
        () = &mut interrupt => return Err(LocalnetError::Interrupted.into()),
    };
    let obstacles = Obstacles::new(context, &peer);
    let progress = obstacles.progress();
    let wait = args.submit.confirmation_wait();
    let reservations = context.reservations();
    let paying = payments::pay(&peer, &wallet, &reservations, order, wait, interrupt, progress);
    let receipt = obstacles.explain(paying).await?;
    warn_of_high_fee(order.fee, receipt.amount);
    context.shell.result(&receipt, || receipt_text(&receipt, &recipient));
    Ok(())
}

async fn sign(context: &Context, args: SignArgs) -> Result<(), CommandError> {
    let Prepared { order, recipient, wallet, peer } =
        args.order.prepare(context, &args.peer, &args.passphrase).await?;
    let SignedPayment { tx, fee, remainder, .. } =
        payments::sign(&peer, &wallet, &context.reservations(), order, &args.spend).await?;
    TransactionFile::create(&args.out, &tx)?;
    let amount = tx.outputs[0].amount;
    warn_of_high_fee(order.fee, amount);
    let change = tx.outputs.get(1).map_or(Amount::ZERO, |output| output.amount);
    let spends: Vec<_> = tx.inputs.iter().map(|input| input.coin).collect();
    let file = args.out.to_string_lossy();
    let mut value = json!({
        "id": tx.id(),
        "file": file,
        "from": wallet.name,
        "to": order.to,
        "amount": amount,
        "fee": fee,
        "change": change,
        "spends": spends,
        "peer": peer.name,
    });
    if let Some(remainder) = remainder {
        value["remainder"] = json!(remainder);
    }
    context.shell.result(&value, || {
        let spent = match spends.as_slice() {
            [utxo] => format!("UTXO {}:{}", short(utxo.tx), utxo.index),
            several => counted(several.len(), "UTXO"),
        };
        format!(
            "{} from {} to {recipient}, fee {fee}: signed, not submitted\n\
             {} spends {spent} and returns {change} as change{}\n{}",
            counted(amount, "coin"),
            wallet.name,
            escape::line(&file),
            remainder_line(&wallet.name, remainder),
            tx.id()
        )
    });
    Ok(())
}

async fn submit(context: &Context, args: SubmitFileArgs) -> Result<(), CommandError> {
    let (tx, peer) = unless_interrupted(read_for(&args.file, context.reach(&args.peer))).await?;
    let timeout = args.timeout.unwrap_or(TIMEOUT_DEFAULT);
    let wait = args.wait.map(|confirmations| ConfirmationWait { confirmations, timeout });
    let obstacles = Obstacles::new(context, &peer);
    let progress = obstacles.progress();
    let reservations = context.reservations();
    let submitting = payments::submit(&peer, &tx, &reservations, wait, wait_for_signal(), progress);
    let mut receipt = tokio::select! {
        receipt = obstacles.explain(submitting) => receipt.map_err(hint_at_spender)?,
        // Only the user can restore the quorum, and needs the prompt for that.
        reason = obstacles.quorum_lost(), if wait.is_some() && args.timeout.is_none() => {
            return Err(LocalnetError::UnknownResult { id: tx.id(), reason }.into());
        }
    };
    let names = context.wallets().names_by_address();
    if let Some(name) = tx.inputs.first().and_then(|input| names.get(&input.key.address())) {
        receipt.from.clone_from(name);
    }
    let recipient = names.get(&receipt.to).cloned().unwrap_or_else(|| receipt.to.to_string());
    context.shell.result(&receipt, || receipt_text(&receipt, &recipient));
    Ok(())
}

/// Warns of a chosen fee that is probably a mistake.
fn warn_of_high_fee(fee: Option<Amount>, amount: Amount) {
    if let Some(fee) = fee.filter(|fee| *fee > amount) {
        write_remark("warning", &format!("the fee of {fee} is more than the amount of {amount}"));
    }
}

/// A node that refuses a file does not know who has spent its UTXO, but its index does.
fn hint_at_spender(mut error: LocalnetError) -> LocalnetError {
    if let LocalnetError::Api { source: ClientError::Api(refusal), .. } = &mut error
        && refusal.is(ErrorCode::TxMissingCoin)
    {
        let hint = "if it is spent, `synod tx show` with this file names the spender";
        refusal.hint = Some(hint.to_owned());
    }
    error
}

/// How long `tx submit` waits for confirmations: as long as `tx send`.
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(300);

/// What is needed to sign a transaction.
struct Prepared {
    order: PaymentOrder,
    /// The recipient's wallet, or else its address.
    recipient: String,
    wallet: UnlockedWallet,
    peer: ReachablePeer,
}

impl OrderArgs {
    async fn prepare(
        &self,
        context: &Context,
        peer: &PeerArg,
        passphrase: &PassphraseArg,
    ) -> Result<Prepared, CommandError> {
        let Named { wallet: name, address } = context.wallets().resolve(&self.to)?;
        Ok(Prepared {
            order: PaymentOrder { to: address, amount: self.amount.quantity(), fee: self.fee },
            recipient: name.unwrap_or_else(|| address.to_string()),
            wallet: context.unlock(&self.from, passphrase)?,
            peer: context.reach(peer).await?,
        })
    }
}

/// Reads a signed transaction, and then reaches a node, which must be of its chain.
async fn read_for(
    path: &Path,
    reaching: impl Future<Output = Result<ReachablePeer, CommandError>>,
) -> Result<(Tx, ReachablePeer), CommandError> {
    let file = TransactionFile::read(path)?;
    let peer = reaching.await?;
    Ok((file.on_chain_of(&peer)?, peer))
}

async fn list(context: &Context, args: ListArgs) -> Result<(), CommandError> {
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

fn receipt_text(receipt: &PaymentReceipt, recipient: &str) -> String {
    let fee = receipt.fee.map(|fee| format!(", fee {fee}")).unwrap_or_default();
    let mut text = format!(
        "{} from {} to {recipient}{fee}: {} by {}",
        counted(receipt.amount, "coin"),
        receipt.from,
        receipt.status,
        receipt.peer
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
        None if receipt.confirmations > 0 => {
            let confirmations = counted(receipt.confirmations, "confirmation");
            let _ = write!(text, " in a pruned block, at least {confirmations}");
        }
        None => {}
    }
    if receipt.known {
        let _ = write!(
            text,
            "\n{} had this transaction already, so nothing more is paid",
            receipt.peer
        );
    }
    text += &combining_line(receipt.combining_fees);
    text += &remainder_line(&receipt.from, receipt.remainder);
    let _ = write!(text, "\n{}", receipt.id);
    text
}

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
        let received = tx.outputs.iter().find(|output| Some(output.to) == receiver);
        // The first output pays the recipient. A second one is usually the change.
        let (amount, to) = received
            .or(tx.outputs.first())
            .map_or_else(Default::default, |output| (output.amount.to_string(), name(&output.to)));
        table.add_row([
            tx.id.to_string(),
            status.to_owned(),
            height,
            tx.inputs.to_string(),
            amount,
            from,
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
            fee: Some(Amount(1_000)),
            peer: "peer1".into(),
            status: "confirmed",
            known: false,
            confirmations: 3,
            is_final: Some(false),
            block: Some(BlockId::default()),
            height: Some(Height(7)),
            validators: Vec::new(),
            combining_fees: None,
            remainder: None,
        };
        let expected = format!(
            "12.5 coins from alice to bob, fee 0.00001: confirmed by peer1 in block 7, 3 \
             confirmations\n{}",
            "0".repeat(64)
        );
        assert_eq!(receipt_text(&receipt, "bob"), expected);
        let pruned = PaymentReceipt { confirmations: 65, block: None, height: None, ..receipt };
        assert!(receipt_text(&pruned, "bob").contains("pruned block, at least 65 confirmations"));
    }
}
