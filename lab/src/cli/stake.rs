//! `synod stake`: locks, unlocks and shows the stake of wallets on a proof-of-stake network.

use std::fmt::Write as _;

use clap::{Args, Subcommand};
use serde_json::json;
use synod_ledger::Amount;
use synod_localnet::LocalnetError;
use synod_localnet::pay::stake::{
    StakeAction, StakeOrder, StakeReceipt, StakeStatus, change_stake, stake_status,
};
use synod_text::counted;

use super::context::{Context, PeerArg};
use super::signals::wait_for_signal;
use super::tx::SubmitArgs;
use crate::error::CommandError;
use crate::shell::render;

/// `synod stake`.
#[derive(Debug, Subcommand)]
pub(super) enum StakeCommand {
    /// Lock a wallet's coins as stake, which can then produce blocks
    #[command(after_help = "\
Example:
  synod stake lock --wallet alice --amount 100
  synod stake lock --wallet alice --amount 100 --wait 1 --json

New stake counts after 192 blocks, or 32 with `synod up --lottery parent`; the parameter
`stake_depth` changes that. `synod stake show` then lists it as active. It only produces blocks if a
node mints with the wallet's key.")]
    Lock(ChangeArgs),
    /// Start to unlock a wallet's stake, which can be slashed until it becomes spendable
    #[command(after_help = "\
Example:
  synod stake unlock --wallet alice --amount 40 --wait 1

The coins can be spent after 256 blocks; the parameter `unbonding` changes that.")]
    Unlock(ChangeArgs),
    /// Show the locked, active, unlocking and slashed stake of wallets
    #[command(after_help = "\
Example:
  synod stake show                     # all wallets
  synod stake show miner-peer1 --json
  synod stake show syn1... --peer peer2")]
    Show {
        /// A wallet's name or an address [default: all wallets]
        name: Option<String>,
        #[command(flatten)]
        peer: PeerArg,
    },
}

/// `synod stake lock` and `unlock`.
#[derive(Debug, Args)]
pub(super) struct ChangeArgs {
    /// The wallet whose stake changes
    #[arg(long, value_name = "WALLET")]
    wallet: String,
    /// The amount in coins, such as 12.5
    #[arg(long, allow_negative_numbers = true)]
    amount: Amount,
    /// The fee in coins, paid with coins that are not locked [default: the network's minimum]
    #[arg(long, allow_negative_numbers = true)]
    fee: Option<Amount>,
    #[command(flatten)]
    submit: SubmitArgs,
}

pub(super) async fn run(context: &Context, command: StakeCommand) -> Result<(), CommandError> {
    match command {
        StakeCommand::Lock(args) => change(context, args, StakeAction::Lock).await,
        StakeCommand::Unlock(args) => change(context, args, StakeAction::Unlock).await,
        StakeCommand::Show { name, peer } => show(context, name.as_deref(), &peer).await,
    }
}

async fn change(
    context: &Context,
    args: ChangeArgs,
    action: StakeAction,
) -> Result<(), CommandError> {
    let interrupt = wait_for_signal();
    tokio::pin!(interrupt);
    let prepare = async {
        let wallet = context.unlock(&args.wallet, &args.submit.passphrase)?;
        Ok::<_, CommandError>((wallet, context.reach(&args.submit.peer).await?))
    };
    let (wallet, peer) = tokio::select! {
        prepared = prepare => prepared?,
        () = &mut interrupt => return Err(LocalnetError::Interrupted.into()),
    };
    let order = StakeOrder { action, amount: args.amount, fee: args.fee };
    let progress = context.shell.confirmations();
    let wait = args.submit.confirmation_wait();
    let receipt =
        change_stake(&peer, &wallet, &context.reservations(), order, wait, interrupt, progress)
            .await?;
    context.shell.result(&receipt, || receipt_text(action, &receipt));
    Ok(())
}

async fn show(context: &Context, name: Option<&str>, peer: &PeerArg) -> Result<(), CommandError> {
    let wallets = context.wallets().resolve_or_all(name)?;
    let peer = context.reach(peer).await?;
    let mut stakes = Vec::new();
    for wallet in wallets {
        stakes.push(stake_status(&peer, wallet).await?);
    }
    let text = || show_table(context, &stakes);
    match (name, stakes.as_slice()) {
        (Some(_), [stake]) => context.shell.result(stake, text),
        _ => context.shell.result(&json!({ "stakes": stakes }), text),
    }
    Ok(())
}

fn show_table(context: &Context, stakes: &[StakeStatus]) -> String {
    let mut table = context.shell.table(&[
        "WALLET",
        "NODE",
        "#LOCKED",
        "#ACTIVE",
        "#SHARE",
        "#UNLOCKING",
        "SLASHED",
    ]);
    for StakeStatus { wallet, address, peer, stake, .. } in stakes {
        let name = wallet.clone().unwrap_or_else(|| address.to_string());
        let share = 100.0 * stake.locked.0 as f64 / stake.total.0.max(1) as f64;
        let slashed = stake.lost_at.map_or("-".to_owned(), |height| format!("at height {height}"));
        table.add_row([
            name,
            peer.clone(),
            stake.locked.to_string(),
            stake.counting.to_string(),
            format!("{share:.2} %"),
            stake.unlocking.to_string(),
            slashed,
        ]);
    }
    render(&table)
}

fn receipt_text(action: StakeAction, receipt: &StakeReceipt) -> String {
    let change = match action {
        StakeAction::Lock => "locked as stake",
        StakeAction::Unlock => "being unlocked",
    };
    let mut text = format!(
        "{} coins of {} {change}, fee {}: {} by {}",
        receipt.amount, receipt.wallet, receipt.fee, receipt.status, receipt.peer
    );
    if let Some(height) = receipt.height {
        let confirmations = counted(receipt.confirmations, "confirmation");
        let _ = write!(text, " in block {height}, {confirmations}");
    }
    let _ = write!(text, "\n{}", receipt.id);
    text
}

#[cfg(test)]
mod tests {
    use synod_ledger::{Address, BlockId, Height, TxId};
    use synod_machine::Bytes;

    use super::*;

    #[test]
    fn a_receipt_names_the_change_and_the_block() {
        let receipt = StakeReceipt {
            id: TxId::default(),
            wallet: "alice".into(),
            address: Address(Bytes([1; 20])),
            action: "unlock",
            amount: Amount(1_250_000_000),
            fee: Amount(1_000),
            peer: "peer1".into(),
            status: "confirmed",
            confirmations: 3,
            block: Some(BlockId::default()),
            height: Some(Height(7)),
        };
        let text = receipt_text(StakeAction::Unlock, &receipt);
        let expected =
            "12.5 coins of alice being unlocked, fee 0.00001: confirmed by peer1 in block 7";
        assert!(text.starts_with(expected), "{text}");
    }
}
