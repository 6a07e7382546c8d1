//! Returns the coins that an interrupted `synod load` has borrowed, before a command uses wallets.

use std::time::Duration;

use synod_ledger::Amount;
use synod_localnet::folder::loans::{LoanRecord, Loans};
use synod_localnet::folder::wallets::UnlockedWallet;
use synod_localnet::load::{self, Debt, Targets};
use synod_localnet::query::reach::ReachablePeer;
use synod_localnet::query::witness;

use super::context::Context;
use super::signals::unless_interrupted;
use crate::error::CommandError;
use crate::shell::write_remark;

/// Repays the loans of test wallets and of the `unlocked` wallets, through the node at `address` or
/// else through the network. Fails only after a signal: a loan that cannot be repaid now stays open
/// for the next command.
pub(super) async fn repay(
    context: &Context,
    address: Option<&str>,
    unlocked: &[UnlockedWallet],
) -> Result<(), CommandError> {
    let records = Loans::of(&context.dir).abandoned();
    if records.is_empty() {
        return Ok(());
    }
    let spinner = context.shell.spinner("looking for coins that a load has borrowed");
    let repaying = async { Ok(try_repay(context, address, unlocked, records).await) };
    let repaid = unless_interrupted(repaying).await?;
    spinner.finish_and_clear();
    let Ok(Repayments { returned, locked }) = repaid else { return Ok(()) };
    if returned > Amount::ZERO {
        write_remark("note", &format!("returned {returned} coins that a load had borrowed"));
    }
    for name in locked {
        let text = format!(
            "a load may still have coins of {name}; the next `synod tx send` or `synod load` that \
             unlocks this wallet returns them"
        );
        write_remark("note", &text);
    }
    Ok(())
}

struct Repayments {
    returned: Amount,
    /// The lenders whose passphrase is needed.
    locked: Vec<String>,
}

async fn try_repay(
    context: &Context,
    address: Option<&str>,
    unlocked: &[UnlockedWallet],
    records: Vec<LoanRecord>,
) -> Result<Repayments, CommandError> {
    let mut wait = BLOCK_WAIT_MAX;
    let (peer, targets) = if let Some(address) = address {
        // One node alone may be behind, or on the other side of a partition.
        let targets = match context.network() {
            Ok(network) => Targets::all(&network),
            Err(_) => Targets::at(address, address),
        };
        (ReachablePeer::at(address).await?, targets)
    } else {
        let network = context.network()?;
        if network.description().mines_on_demand() {
            wait = Duration::ZERO;
        }
        (witness::witness(&network).await?, Targets::all(&network))
    };
    let mut debts = Vec::new();
    let mut locked = Vec::new();
    for record in records.into_iter().filter(|record| record.chain() == peer.status.chain.id) {
        let test_wallet = context.wallets().unlock_test(record.wallet()).ok().flatten();
        let mut keys = unlocked.iter().chain(&test_wallet).map(|wallet| &wallet.secret);
        match keys.find(|key| key.address() == record.lender()) {
            Some(key) => debts.push(Debt { record, lender: key.clone() }),
            None => locked.push(record.wallet().to_owned()),
        }
    }
    let returned = load::repay(&mut debts, &peer, &targets, wait).await?.returned;
    Ok(Repayments { returned, locked })
}

/// How long a command waits for the block with the repayments, so that it finds the coins in their
/// wallets.
const BLOCK_WAIT_MAX: Duration = Duration::from_secs(10);
