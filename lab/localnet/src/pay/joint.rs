//! One transaction that spends the UTXOs of several wallets.

use std::cell::Cell;
use std::cmp::Reverse;

use synod_ledger::{Address, Amount, PaymentBuilder, PaymentError, Tx};
use synod_node::api::types::CoinInfo;

use crate::error::LocalnetError;
use crate::folder::reservations::{Reservations, Reserved, outpoint};
use crate::folder::wallets::UnlockedWallet;
use crate::pay::payments::PaymentReceipt;
use crate::pay::spending::{
    Refusal, inputs_max, is_spendable, spent_coins, submit_reserved, take_until, to_coin,
    unanswered,
};
use crate::query::reach::ReachablePeer;

/// Submits a transaction that pays `amount` from the largest UTXOs of all `wallets`, with the
/// minimum fee. The owner of the last UTXO gets the change. `interrupt` works as for
/// [`pay`](crate::pay::payments::pay).
pub(crate) async fn pay_together(
    peer: &ReachablePeer,
    wallets: &[UnlockedWallet],
    reservations: &Reservations,
    to: Address,
    amount: Amount,
    interrupt: impl Future<Output = ()>,
) -> Result<PaymentReceipt, LocalnetError> {
    let sent = Cell::new(None);
    let paying = async {
        let mut retries = 0;
        loop {
            let mut coins = spendable_coins(peer, wallets).await?;
            let choose = |reserved: &Reserved| {
                coins.retain(|(wallet, coin)| reserved.is_free(&wallet.secret.address(), coin));
                let tx = build(peer, &coins, to, amount)?;
                Ok((spent_coins(&tx), tx))
            };
            let tx = reservations.reserve(choose).await?;
            sent.set(Some(tx.id()));
            match submit_reserved(peer, reservations, &tx).await? {
                Ok(_) => return Ok(tx),
                Err((Refusal::Outdated, _)) if retries < RETRIES_MAX => retries += 1,
                Err((_, error)) => return Err(error),
            }
            sent.set(None);
        }
    };
    let tx = tokio::select! {
        tx = paying => tx?,
        () = interrupt => return Err(sent.get().map_or(LocalnetError::Interrupted, unanswered)),
    };
    let has_paid = |wallet: &&UnlockedWallet| {
        tx.inputs.iter().any(|input| input.key.address() == wallet.secret.address())
    };
    let from = Vec::from_iter(wallets.iter().filter(has_paid).map(|it| &*it.name)).join(", ");
    let fee = Some(peer.status.chain.fee_min);
    Ok(PaymentReceipt { from, fee, ..PaymentReceipt::new(peer, &tx, None) })
}

/// How often the UTXOs are read again, because another transaction has spent one meanwhile.
const RETRIES_MAX: u32 = 10;

/// The largest UTXOs first. Among equal ones the wallets take turns, so that none is emptied while
/// others have coins.
async fn spendable_coins<'a>(
    peer: &ReachablePeer,
    wallets: &'a [UnlockedWallet],
) -> Result<Vec<(&'a UnlockedWallet, CoinInfo)>, LocalnetError> {
    let mut coins = Vec::new();
    for wallet in wallets {
        let utxos = peer.utxos(wallet.secret.address(), inputs_max(peer)).await?.utxos;
        coins.extend(utxos.into_iter().filter(is_spendable).map(|coin| (wallet, coin)).enumerate());
    }
    coins.sort_by_key(|(turn, (_, coin))| (Reverse(coin.amount), *turn));
    Ok(coins.into_iter().map(|(_, coin)| coin).collect())
}

/// Spends the first of `coins` that cover the amount and the fee.
fn build(
    peer: &ReachablePeer,
    coins: &[(&UnlockedWallet, CoinInfo)],
    to: Address,
    amount: Amount,
) -> Result<Tx, LocalnetError> {
    let fee = peer.status.chain.fee_min;
    let expected = amount.checked_add(fee).unwrap_or(Amount::MAX);
    let lack = |got| LocalnetError::Funds { wallet: "the test wallets".to_owned(), expected, got };
    let count = take_until(coins.iter().map(|(_, coin)| coin), expected).map_err(lack)?.len();
    if count > inputs_max(peer) {
        return Err(PaymentError::TooManyInputs { expected: inputs_max(peer), got: count }.into());
    }
    let mut builder = PaymentBuilder::new(peer.status.chain.id).pay(to, amount).fee(fee);
    for (wallet, coin) in &coins[..count] {
        let owner = &wallet.secret;
        builder = builder.spend(outpoint(coin), to_coin(coin, owner.address()), owner);
    }
    Ok(builder.build(coins[count - 1].0.secret.address())?)
}
