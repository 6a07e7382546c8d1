//! `synod tx`: signs, submits, replaces and lists transactions, and shows what became of them.

pub(super) mod double_spends;
mod list;
mod order;
pub(super) mod quantity;
mod receipt;
mod replace;
pub(super) mod show;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use serde::Serialize;
use serde_json::json;
use synod_ledger::{Amount, Tx};
use synod_localnet::LocalnetError;
use synod_localnet::pay::order::Recipient;
use synod_localnet::pay::payments::{self, ConfirmationWait, PaymentReceipt, SignedPayment};
use synod_localnet::pay::replace::Purpose;
use synod_localnet::pay::transaction_file::TransactionFile;
use synod_localnet::query::reach::ReachablePeer;
use synod_localnet::query::spread::{Item, Tracer};
use synod_node::api::client::{ClientError, ErrorCode};
use synod_text::{counted, escape};

use self::list::ListArgs;
use self::order::OrderArgs;
use self::quantity::remainder_line;
use self::receipt::{receipt_text, recipients_text};
use self::replace::ReplaceArgs;
use self::show::ShowArgs;
use super::context::{Context, PeerArg};
use super::obstacles::Obstacles;
use super::signals::{unless_interrupted, wait_for_signal};
use super::spread::{Trace, TraceArg};
use crate::error::CommandError;
use crate::passphrase::PassphraseArg;
use crate::shell::{short, write_remark};
use crate::units;

/// `synod tx`.
#[derive(Debug, Subcommand)]
pub(super) enum TxCommand {
    /// Sign a transaction and submit it
    #[command(after_help = "\
Example:
  synod tx send --from alice --to bob --amount 12.5
  synod tx send --from alice --to bob --amount 1 --fee 0.0001 --wait 3
  synod tx send --from alice --to bob --amount 1 --peer peer1 --trace
  synod tx send --from alice --to syn1... --all --json
  synod tx send --from alice --spend 3fa1:0 --to bob --amount 5
  synod tx send --from alice --to bob=2 --to carol=3.25
  synod tx send --from alice --outputs payroll.csv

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
A node keeps the transaction that it saw first, unless it runs with `up --replace-by-fee`.")]
    Sign(SignArgs),
    /// Submit a transaction that `synod tx sign` has written to a file
    #[command(after_help = "\
Example:
  synod tx submit honest.tx
  synod tx submit honest.tx --peer peer1 --wait 1
  synod tx submit honest.tx --dry-run
  synod tx submit - < honest.tx

To submit a file again pays nothing more. Exit code 9 means that the transaction was sent, but it
is unknown whether it will be confirmed; check it later with `synod tx show`.")]
    Submit(SubmitFileArgs),
    /// Replace a pending transaction by one that pays the same with a higher fee
    #[command(after_help = "\
Example:
  synod tx bump 5f1c9a --fee 0.001

The node must run with `up --replace-by-fee`. The fee comes from the change, or else from a further
UTXO. A node that does not replace keeps the original, so either of the two can be confirmed.")]
    Bump(ReplaceArgs),
    /// Replace a pending transaction by one that returns its coins to the payer
    #[command(after_help = "\
Example:
  synod tx cancel 5f1c9a --wait 1

The node must run with `up --replace-by-fee`. The original can be confirmed until the replacement is.")]
    Cancel(ReplaceArgs),
    /// Show what became of a transaction and why, and verify its Merkle proof
    #[command(after_help = "\
Example:
  synod tx show 5f1c...
  synod tx show honest.tx --peer peer1

A transaction is unknown, pending, confirmed, final, conflicted (another one spends the same
UTXO) or reversed (conflicted after it was confirmed). Without --peer, the output also says what
the other nodes know of a transaction that is not confirmed. A file needs no network.")]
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
    #[command(flatten)]
    trace: TraceArg,
}

/// `synod tx sign`.
#[derive(Debug, Args)]
pub(super) struct SignArgs {
    #[command(flatten)]
    order: OrderArgs,
    /// The file to write, which must not exist yet, or - to print only the transaction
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
    /// The signed transaction's file, - for standard input, or the transaction in hexadecimal
    file: PathBuf,
    /// Wait for N confirmations, or until the transaction is final, whichever comes first. Without
    /// `--peer`, change to another node if the first falls behind
    #[arg(long, value_name = "N")]
    wait: Option<u64>,
    /// How long to wait for the confirmations [default: 5m, or 5s if the node reaches no quorum of
    /// validators]
    #[arg(long, value_name = "TIME", requires = "wait", value_parser = units::duration)]
    timeout: Option<Duration>,
    /// Only ask the node whether it would accept the transaction
    #[arg(long, conflicts_with_all = ["wait", "trace"])]
    dry_run: bool,
    #[command(flatten)]
    peer: PeerArg,
    #[command(flatten)]
    trace: TraceArg,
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
        TxCommand::Bump(args) => replace::run(context, args, Purpose::Bump).await,
        TxCommand::Cancel(args) => replace::run(context, args, Purpose::Cancel).await,
        TxCommand::List(args) => list::run(context, args).await,
    }
}

async fn send(context: &Context, args: SendArgs) -> Result<(), CommandError> {
    let interrupt = wait_for_signal();
    tokio::pin!(interrupt);
    let order = args.order.order(&context.wallets())?;
    let wallet = context.unlock(&args.order.from, &args.submit.passphrase)?;
    super::loans::repay(context, args.submit.peer.address(), std::slice::from_ref(&wallet)).await?;
    let peer = tokio::select! {
        peer = context.reach(&args.submit.peer) => peer?,
        () = &mut interrupt => return Err(LocalnetError::Interrupted.into()),
    };
    let tracer = args.trace.begin(context, &peer).await?;
    let obstacles = Obstacles::new(context, &peer);
    let progress = obstacles.progress();
    let wait = args.submit.confirmation_wait();
    let reservations = context.reservations();
    let paying = payments::pay(&peer, &wallet, &reservations, &order, wait, interrupt, progress);
    let receipt = obstacles.explain(paying).await?;
    warn_of_high_fee(order.fee, receipt.amount);
    note_early_finality(&receipt, wait);
    report(context, &receipt, tracer).await
}

/// Prints a receipt, after the transaction's trace if there is a tracer.
async fn report(
    context: &Context,
    receipt: &PaymentReceipt,
    tracer: Option<Tracer>,
) -> Result<(), CommandError> {
    #[derive(Serialize)]
    struct Report<'a> {
        #[serde(flatten)]
        receipt: &'a PaymentReceipt,
        #[serde(flatten)]
        trace: &'a Trace,
    }
    let id = receipt.id;
    let trace = tokio::select! {
        biased; // Without a tracer, the receipt is printed in any case.
        trace = Trace::follow(context.shell, tracer, Item::Transaction(id)) => trace,
        () = wait_for_signal() => return Err(LocalnetError::InterruptedAfterSend { id }.into()),
    };
    context.shell.result(&Report { receipt, trace: &trace }, || {
        trace.before(context.shell, receipt_text(receipt, &context.wallets().names_by_address()))
    });
    Ok(())
}

async fn sign(context: &Context, args: SignArgs) -> Result<(), CommandError> {
    let order = args.order.order(&context.wallets())?;
    let wallet = context.unlock(&args.order.from, &args.passphrase)?;
    let peer = context.reach(&args.peer).await?;
    let SignedPayment { tx, recipients, fee, remainder, .. } =
        payments::sign(&peer, &wallet, &context.reservations(), &order).await?;
    let amount = Recipient::total(&recipients);
    warn_of_high_fee(order.fee, amount);
    if args.out == Path::new("-") {
        context.shell.print_verbatim(&TransactionFile::text(&tx));
        return Ok(());
    }
    TransactionFile::create(&args.out, &tx)?;
    let change = tx.outputs.get(recipients.len()).map_or(Amount::ZERO, |output| output.amount);
    let spends: Vec<_> = tx.inputs.iter().map(|input| input.coin).collect();
    let file = args.out.to_string_lossy();
    let mut value = json!({
        "id": tx.id(),
        "file": file,
        "from": wallet.name,
        "to": recipients[0].to,
        "recipients": recipients,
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
        let recipient = recipients_text(&recipients, &context.wallets().names_by_address());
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
    if args.dry_run {
        return unless_interrupted(check(context, &peer, &tx)).await;
    }
    let tracer = args.trace.begin(context, &peer).await?;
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
    note_early_finality(&receipt, wait);
    report(context, &receipt, tracer).await
}

async fn check(context: &Context, peer: &ReachablePeer, tx: &Tx) -> Result<(), CommandError> {
    let checked = payments::check(peer, tx).await.map_err(hint_at_spender)?;
    let mut value = json!(checked);
    value["peer"] = json!(peer.name);
    context.shell.result(&value, || {
        let mut text = format!("{} would accept the transaction", peer.name);
        text.extend(checked.fee.map(|fee| format!(", with a fee of {fee}")));
        text += "; it was not submitted";
        text.extend(checked.replaces.iter().map(|id| format!("\nit would replace {}", short(id))));
        format!("{text}\n{}", checked.id)
    });
    Ok(())
}

/// Says why a wait has ended before its number of confirmations.
fn note_early_finality(receipt: &PaymentReceipt, wait: Option<ConfirmationWait>) {
    let is_early = wait.is_some_and(|wait| wait.confirmations > receipt.confirmations.max(1));
    if is_early && receipt.is_final == Some(true) {
        write_remark("note", "the transaction is final, so it needs no further confirmations");
    }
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

/// Reads a signed transaction, and then reaches a node, which must be of its chain.
async fn read_for(
    path: &Path,
    reaching: impl Future<Output = Result<ReachablePeer, CommandError>>,
) -> Result<(Tx, ReachablePeer), CommandError> {
    let file = TransactionFile::read(path)?;
    let peer = reaching.await?;
    Ok((file.on_chain_of(&peer)?, peer))
}
