//! `synod tx bump` and `synod tx cancel`: replace a pending transaction by a higher fee.

use clap::Args;
use serde_json::json;
use synod_ledger::Amount;
use synod_localnet::pay::payments;
use synod_localnet::pay::replace::{Original, Purpose};
use synod_node::api::types::IdBeginning;

use super::SubmitArgs;
use super::receipt::receipt_text;
use crate::cli::context::Context;
use crate::cli::obstacles::Obstacles;
use crate::cli::signals::{unless_interrupted, wait_for_signal};
use crate::error::CommandError;
use crate::shell::write_remark;

#[derive(Debug, Args)]
pub(in crate::cli) struct ReplaceArgs {
    /// The pending transaction's id, or its beginning
    id: IdBeginning,
    /// The new fee in coins [default: the least that replaces the transaction]
    #[arg(long, allow_negative_numbers = true)]
    fee: Option<Amount>,
    #[command(flatten)]
    submit: SubmitArgs,
}

pub(super) async fn run(
    context: &Context,
    args: ReplaceArgs,
    purpose: Purpose,
) -> Result<(), CommandError> {
    let names = context.wallets().names_by_address();
    let reservations = context.reservations();
    let signing = async {
        let peer = context.reach(&args.submit.peer).await?;
        let original = Original::find(&peer, &args.id).await?;
        let mut wallets = Vec::new();
        for payer in original.payers() {
            let name = names.get(&payer).ok_or_else(|| {
                CommandError::usage(format!("no wallet has the key of {payer}, which pays it"))
            })?;
            wallets.push(context.unlock(name, &args.submit.passphrase)?);
        }
        let tx =
            original.sign_replacement(&peer, &wallets, &reservations, purpose, args.fee).await?;
        let from = Vec::from_iter(wallets.iter().map(|wallet| &*wallet.name)).join(", ");
        Ok((peer, original, tx, from))
    };
    let (peer, original, tx, from) = unless_interrupted(signing).await?;

    let obstacles = Obstacles::new(context, &peer);
    let wait = args.submit.confirmation_wait();
    let submitting =
        payments::submit(&peer, &tx, &reservations, wait, wait_for_signal(), obstacles.progress());
    let mut receipt = obstacles.explain(submitting).await?;
    original.release(&reservations).await;
    receipt.from = from;
    if receipt.id == original.tx.id() {
        write_remark("warning", "the first transaction was confirmed, so nothing is replaced");
    } else {
        receipt.replaces = Some(original.tx.id());
    }
    // Unlike that of `tx submit`, this result always has the list.
    let mut value = json!(receipt);
    value["dropped"] = json!(receipt.dropped);
    context.shell.result(&value, || receipt_text(&receipt, &names));
    Ok(())
}
