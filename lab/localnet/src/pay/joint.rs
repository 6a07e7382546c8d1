//! One transaction that spends the UTXOs of several wallets.

use std::cmp::Reverse;

use synod_collections::SharedSort as _;
use synod_ledger::{Address, Amount, PaymentBuilder, PaymentError, Tx};
use synod_node::api::types::CoinInfo;

use crate::error::LocalnetError;
use crate::folder::reservations::{Reservations, Reserved, outpoint};
use crate::folder::wallets::UnlockedWallet;
use crate::pay::payments::PaymentReceipt;
use crate::pay::spending::{self, inputs_max, is_spendable, spent_coins, take_until, to_coin};
use crate::query::reach::ReachablePeer;

/// Submits a transaction that pays `amount` from the largest UTXOs of all `wallets`, with the
/// minimum fee. The owner of the last UTXO gets the change.
pub(crate) async fn pay_together(
    peer: &ReachablePeer,
    wallets: &[UnlockedWallet],
    reservations: &Reservations,
    to: Address,
    amount: Amount,
) -> Result<PaymentReceipt, LocalnetError> {
    let mut coins = Vec::new();
    for wallet in wallets {
        let utxos = peer.utxos(wallet.secret.address(), inputs_max(peer)).await?.utxos;
        let spendable = utxos.into_iter().filter(is_spendable);
        coins.extend(spendable.map(|coin| (wallet, coin)).enumerate());
    }
    // Among equal UTXOs the wallets take turns, so that none is emptied while others have coins.
    coins.shared_sort_by_key(|(turn, (_, coin))| (Reverse(coin.amount), *turn));
    let mut coins = Vec::from_iter(coins.into_iter().map(|(_, coin)| coin));
    let choose = |reserved: &Reserved| {
        coins.retain(|(wallet, coin)| reserved.is_free(&wallet.secret.address(), coin));
        let tx = build(peer, &coins, to, amount)?;
        Ok((spent_coins(&tx), tx))
    };
    let tx = reservations.reserve(choose).await?;
    match spending::submit(peer, reservations, &tx).await {
        Ok(_) => {}
        Err(error @ LocalnetError::UnknownResult { .. }) => return Err(error),
        Err(error) => {
            // If the release fails, the reservation expires by itself.
            let _ = reservations.release(&spent_coins(&tx)).await;
            return Err(error);
        }
    }
    let has_paid = |wallet: &&UnlockedWallet| {
        tx.inputs.iter().any(|input| input.key.address() == wallet.secret.address())
    };
    let from = Vec::from_iter(wallets.iter().filter(has_paid).map(|it| &*it.name)).join(", ");
    let fee = Some(peer.status.chain.fee_min);
    Ok(PaymentReceipt { from, fee, ..PaymentReceipt::new(peer, &tx, None) })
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
