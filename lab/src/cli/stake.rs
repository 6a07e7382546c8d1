//! `synod stake`: locks, unlocks and shows the stake of wallets on a proof-of-stake network.

use std::fmt::Write as _;

use clap::{Args, Subcommand};
use serde::Serialize;
use serde_json::json;
use synod_ledger::{Address, Amount};
use synod_localnet::LocalnetError;
use synod_localnet::control::miner::external_node_key;
use synod_localnet::pay::minters::Minters;
use synod_localnet::pay::stake::{
    StakeAction, StakeOrder, StakeReceipt, StakeStatus, change_stake, draws_by_stake, stake_status,
};
use synod_localnet::query::reach::ReachablePeer;
use synod_text::counted;

use super::context::{Context, PeerArg};
use super::signals::wait_for_signal;
use super::tx::SubmitArgs;
use super::tx::quantity::{QuantityArgs, combining_line, remainder_line};
use crate::error::CommandError;
use crate::shell::{render, write_remark};

/// `synod stake`.
#[derive(Debug, Subcommand)]
pub(super) enum StakeCommand {
    /// Lock a wallet's coins as stake, which can then produce blocks
    #[command(after_help = "\
Example:
  synod stake lock --wallet alice --amount 100
  synod stake lock --wallet alice --amount 100 --wait 1 --json
  synod stake lock --wallet alice --all     # keeps the fee for unlocking

New stake counts after 192 blocks, or 32 with `synod up --lottery parent`; the parameter
`stake_depth` changes that. `synod stake show` then lists it as active. It only produces blocks if a
node mints with the wallet's key: `synod node add --miner alice` adds one.")]
    Lock(ChangeArgs),
    /// Start to unlock a wallet's stake, which can be slashed until it becomes spendable
    #[command(after_help = "\
Example:
  synod stake unlock --wallet alice --amount 40 --wait 1
  synod stake unlock --wallet alice --all

The coins can be spent after 256 blocks; the parameter `unbonding` changes that.")]
    Unlock(ChangeArgs),
    /// Show the locked, active, unlocking and slashed stake of wallets, and who mints for it
    #[command(after_help = "\
Example:
  synod stake show                     # all wallets
  synod stake show miner-peer1 --json
  synod stake show syn1... --peer peer2

NODE has reported the stake. MINTED BY lists the running nodes that have the wallet's key. A node
that has joined by an invitation is asked only if --peer has its API address.")]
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
    #[command(flatten)]
    amount: QuantityArgs,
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
    let order = StakeOrder { action, amount: args.amount.quantity(), fee: args.fee };
    let mut progress = context.shell.confirmations();
    let wait = args.submit.confirmation_wait();
    let receipt = change_stake(
        &peer,
        &wallet,
        &context.reservations(),
        order,
        wait,
        &mut interrupt,
        |_, confirmations| progress(confirmations),
    )
    .await?;
    context.shell.result(&receipt, || receipt_text(action, &receipt));
    if action == StakeAction::Lock && !context.shell.json && !note_if_unused(&peer) {
        let network = context.network().ok();
        tokio::select! {
            minters = Minters::ask(&peer, network.as_ref()) => {
                note_if_idle(context, &peer, &minters, Some(&receipt.wallet), receipt.address);
            }
            // The stake is locked, so the command has succeeded.
            () = interrupt => {}
        }
    }
    Ok(())
}

async fn show(context: &Context, name: Option<&str>, peer: &PeerArg) -> Result<(), CommandError> {
    let wallets = context.wallets().resolve_or_all(name)?;
    let peer = context.reach(peer).await?;
    let minters = Minters::ask(&peer, context.network().ok().as_ref()).await;
    let mut stakes = Vec::new();
    for wallet in wallets {
        let minted_by = minters.of(wallet.address);
        stakes.push(ShownStake { status: stake_status(&peer, wallet).await?, minted_by });
    }
    let text = || show_table(context, &stakes);
    match (name, stakes.as_slice()) {
        (Some(_), [stake]) => context.shell.result(stake, text),
        _ => context.shell.result(&json!({ "stakes": stakes }), text),
    }
    if context.shell.json || note_if_unused(&peer) {
        return Ok(());
    }
    for ShownStake { status, .. } in &stakes {
        if status.stake.locked > Amount::ZERO {
            note_if_idle(context, &peer, &minters, status.wallet.as_deref(), status.address);
        }
    }
    Ok(())
}

/// A stake with the nodes that mint for it.
#[derive(Serialize)]
struct ShownStake<'a> {
    #[serde(flatten)]
    status: StakeStatus,
    minted_by: Vec<&'a str>,
}

/// Says so if the current engine has no use for stake, and returns whether it did.
fn note_if_unused(peer: &ReachablePeer) -> bool {
    let engine = &peer.status.chain.engine;
    let is_unused = !draws_by_stake(engine);
    if is_unused {
        let note = format!("stake makes no blocks under {engine}, only after `synod switch pos`");
        write_remark("note", &note);
    }
    is_unused
}

/// Says what to do if no node was seen to mint for a stake.
fn note_if_idle(
    context: &Context,
    peer: &ReachablePeer,
    minters: &Minters,
    wallet: Option<&str>,
    address: Address,
) {
    if !minters.of(address).is_empty() {
        return;
    }
    let owner = wallet.map_or_else(|| address.to_string(), str::to_owned);
    let silent = minters.silent_of(address).join(",");
    let external_node_key =
        external_node_key(&context.dir, &peer.status.chain.id.to_string(), address);
    let note = if let Some(key) = external_node_key {
        format!("a guest has the key of {owner}, in {}, and mints while it runs", key.display())
    } else if silent.is_empty() {
        format!(
            "no node of this network mints for {owner}; `synod node add --miner {}` adds one",
            wallet.unwrap_or("WALLET")
        )
    } else {
        format!(
            "{silent} should mint for {owner}, but does not report it; try `synod fault restart \
             {silent}`"
        )
    };
    write_remark("note", &note);
}

fn show_table(context: &Context, stakes: &[ShownStake<'_>]) -> String {
    let mut table = context.shell.table(&[
        "WALLET",
        "NODE",
        "#LOCKED",
        "#ACTIVE",
        "#SHARE",
        "#UNLOCKING",
        "SLASHED",
        "MINTED BY",
    ]);
    for ShownStake { status, minted_by } in stakes {
        let StakeStatus { wallet, address, peer, stake, .. } = status;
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
            if minted_by.is_empty() { "-".to_owned() } else { minted_by.join(", ") },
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
        "{} of {} {change}, fee {}: {} by {}",
        counted(receipt.amount, "coin"),
        receipt.wallet,
        receipt.fee,
        receipt.status,
        receipt.peer
    );
    if let Some(height) = receipt.height {
        let confirmations = counted(receipt.confirmations, "confirmation");
        let _ = write!(text, " in block {height}, {confirmations}");
    }
    text += &combining_line(receipt.combining_fees);
    text += &remainder_line(&receipt.wallet, receipt.remainder);
    if action == StakeAction::Lock && receipt.remainder.is_some() {
        let _ = write!(text, "\n{} coins stay spendable, as the fee for unlocking", receipt.fee);
    }
    let _ = write!(text, "\n{}", receipt.id);
    text
}

#[cfg(test)]
mod tests {
    use synod_ledger::{BlockId, Height, TxId};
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
            combining_fees: None,
            remainder: None,
        };
        let text = receipt_text(StakeAction::Unlock, &receipt);
        let expected =
            "12.5 coins of alice being unlocked, fee 0.00001: confirmed by peer1 in block 7";
        assert!(text.starts_with(expected), "{text}");
    }
}
