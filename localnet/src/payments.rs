//! Payments: selects coins, submits the payment to a peer, and waits for its confirmations.

use std::pin::{Pin, pin};
use std::time::{Duration, Instant};

use serde::Serialize;
use synod_experiment::duration::format_duration;
use synod_ledger::{
    Address, Amount, BlockId, ChainId, Height, INPUTS_MAX, PaymentBuilder, Tx, TxId,
};
use synod_node::api::types::{CoinInfo, TransactionInfo, TransactionStatus};

use crate::error::LocalnetError;
use crate::reach::ReachablePeer;
use crate::reservations::Reservations;
use crate::spending::{Spender, is_spendable, outpoint, take_until, to_coin};
use crate::waiting;
use crate::wallets::UnlockedWallet;
use crate::witness::CATCH_UP_TIME;

/// A requested payment.
#[derive(Clone, Copy, Debug)]
pub struct PaymentOrder {
    /// The recipient's address.
    pub to: Address,
    /// The amount.
    pub amount: Amount,
    /// The fee; `None` for the network's lowest.
    pub fee: Option<Amount>,
}

/// What to wait for after a payment was accepted.
#[derive(Clone, Copy, Debug)]
pub struct ConfirmationWait {
    /// The number of confirmations. If the chain's validators vote on blocks, the wait ends as soon
    /// as the payment is final: after one confirmation, or after matching replies of f + 1
    /// validators.
    pub confirmations: u64,
    /// How long to wait for the confirmations.
    pub timeout: Duration,
}

/// The result of a payment.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PaymentReceipt {
    /// The payment's id.
    pub id: TxId,
    /// The wallet that paid.
    pub from: String,
    /// The recipient's address.
    pub to: Address,
    /// The amount.
    pub amount: Amount,
    /// The fee.
    pub fee: Amount,
    /// The peer that accepted the payment.
    pub peer: String,
    /// `accepted` without waiting. After waiting, `confirmed`, or `replied` if the peer does not
    /// have the block yet, but f + 1 validators replied that it contains the payment.
    pub status: &'static str,
    /// The number of confirmations.
    pub confirmations: u64,
    /// The block that contains the payment.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub block: Option<BlockId>,
    /// The height of that block.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub height: Option<Height>,
    /// The validators that replied.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub validators: Vec<String>,
}

/// Submits a payment to `peer` and, with `wait`, waits for its confirmations. Meanwhile,
/// `on_confirmations` is called repeatedly with their current number. Payments that are made at
/// once from one wallet spend different coins, also if other processes make them.
///
/// If `interrupt` completes, the error tells the state of the payment:
/// [`LocalnetError::Interrupted`] before it was submitted, [`LocalnetError::UnknownResult`] before
/// the peer answered, and [`LocalnetError::InterruptedAfterSend`] once it was accepted.
pub async fn pay(
    peer: &ReachablePeer,
    wallet: &UnlockedWallet,
    reservations: &Reservations,
    order: PaymentOrder,
    wait: Option<ConfirmationWait>,
    interrupt: impl Future<Output = ()>,
    on_confirmations: impl FnMut(u64),
) -> Result<PaymentReceipt, LocalnetError> {
    let mut interrupt = pin!(interrupt);
    let fee = order.fee.unwrap_or(peer.status.chain.fee_min);
    let spender = Spender { peer, wallet, reservations, fee };
    let build = |coins: &[CoinInfo]| build(peer.status.chain.id, wallet, order, fee, coins);
    let id = spender.spend(build, interrupt.as_mut()).await?.id();
    let info = wait_unless_interrupted(peer, id, wait, interrupt, on_confirmations).await?;
    let mut receipt = PaymentReceipt {
        id,
        from: wallet.name.clone(),
        to: order.to,
        amount: order.amount,
        fee,
        peer: peer.name.clone(),
        status: "accepted",
        confirmations: 0,
        block: None,
        height: None,
        validators: Vec::new(),
    };
    if let Some(info) = info {
        receipt.confirmations = info.confirmations;
        receipt.block = info.block;
        receipt.height = info.height;
        receipt.status = "confirmed";
        if let Some(replies) = info.replies.filter(|_| info.confirmations == 0) {
            receipt.status = "replied";
            receipt.block = Some(replies.block);
            receipt.height = Some(replies.height);
            receipt.validators = replies.validators;
        }
    }
    Ok(receipt)
}

/// Builds the payment from the wallet's unspent coins, which are sorted, largest first.
fn build(
    chain: ChainId,
    wallet: &UnlockedWallet,
    order: PaymentOrder,
    fee: Amount,
    coins: &[CoinInfo],
) -> Result<Tx, LocalnetError> {
    let from = wallet.secret.address();
    let needed = order.amount.checked_add(fee).unwrap_or(Amount::MAX);
    let chosen = choose(coins, needed).map_err(|got| LocalnetError::Funds {
        wallet: wallet.name.clone(),
        expected: needed,
        got,
    })?;
    let mut builder = PaymentBuilder::new(chain).pay(order.to, order.amount).fee(fee);
    for coin in chosen {
        builder = builder.spend(outpoint(coin), to_coin(coin, from), &wallet.secret);
    }
    Ok(builder.build(from)?)
}

/// Chooses coins for a payment. Returns their sum if it is less than `needed`.
fn choose(coins: &[CoinInfo], needed: Amount) -> Result<Vec<&CoinInfo>, Amount> {
    let spendable = || coins.iter().filter(|coin| is_spendable(coin));
    // Every peer knows confirmed coins, so they come first.
    let confirmed = spendable().filter(|coin| !coin.pending);
    let chosen = take_until(confirmed.chain(spendable().filter(|coin| coin.pending)), needed)?;
    // If these are too many, small coins may have been combined: the result is large, and pending.
    if chosen.len() > INPUTS_MAX { take_until(spendable(), needed) } else { Ok(chosen) }
}

/// With `wait`, waits for the confirmations of an accepted transaction. `interrupt` works as for
/// [`pay`].
pub(crate) async fn wait_unless_interrupted(
    peer: &ReachablePeer,
    id: TxId,
    wait: Option<ConfirmationWait>,
    interrupt: Pin<&mut impl Future<Output = ()>>,
    on_confirmations: impl FnMut(u64),
) -> Result<Option<TransactionInfo>, LocalnetError> {
    let Some(wait) = wait.filter(|wait| wait.confirmations > 0) else { return Ok(None) };
    tokio::select! {
        info = wait_confirmed(peer, id, wait, on_confirmations) => info.map(Some),
        () = interrupt => Err(LocalnetError::InterruptedAfterSend { id }),
    }
}

/// Waits at `peer`, and at its successors if it is a witness that falls behind.
async fn wait_confirmed(
    peer: &ReachablePeer,
    id: TxId,
    wait: ConfirmationWait,
    mut on_confirmations: impl FnMut(u64),
) -> Result<TransactionInfo, LocalnetError> {
    let deadline = Instant::now() + wait.timeout;
    let mut peer = peer.clone();
    loop {
        peer = tokio::select! {
            result = wait_at(&peer, id, wait, deadline, &mut on_confirmations) => return result,
            successor = peer.successor(CATCH_UP_TIME) => successor,
        };
    }
}

async fn wait_at(
    peer: &ReachablePeer,
    id: TxId,
    wait: ConfirmationWait,
    deadline: Instant,
    on_confirmations: &mut impl FnMut(u64),
) -> Result<TransactionInfo, LocalnetError> {
    loop {
        let reason = match peer.client.transaction(id).await {
            Ok(info) if info.status == TransactionStatus::Conflicted => {
                return Err(LocalnetError::Conflicted { id });
            }
            Ok(info) if info.confirmations >= wait.confirmations || info.is_final => {
                return Ok(info);
            }
            // f + 1 validators replied, so the payment is final even if this peer does not have its
            // block yet.
            Ok(info) if info.replies.is_some() => return Ok(info),
            Ok(info) => {
                on_confirmations(info.confirmations);
                let timeout = format_duration(wait.timeout);
                format!(
                    "{} of {} confirmations after {timeout}",
                    info.confirmations, wait.confirmations
                )
            }
            // The peer may be restarting, or not have heard of the payment yet.
            Err(error) => peer.error(error).to_string(),
        };
        if Instant::now() >= deadline {
            let waiting = peer.client.status().await.ok().and_then(|status| status.waiting);
            let obstacle =
                waiting.map_or_else(String::new, |info| format!("; {}", waiting::describe(&info)));
            return Err(LocalnetError::UnknownResult { id, reason: reason + &obstacle });
        }
        tokio::time::sleep(POLL).await;
    }
}

/// The interval between requests for the confirmations.
const POLL: Duration = Duration::from_millis(200);

#[cfg(test)]
mod tests {
    use synod_ledger::OutputKind;
    use synod_machine::Bytes;

    use super::*;

    #[test]
    fn a_payment_spends_confirmed_coins_first_unless_they_are_too_many() {
        let coin = |amount, pending: bool| CoinInfo {
            tx: TxId::default(),
            index: 0,
            amount: Amount(amount),
            height: None,
            coinbase: false,
            mature: !pending,
            kind: OutputKind::Plain,
            pending,
            spent_by_pending: false,
        };
        let mut coins = vec![coin(500, true)];
        coins.extend([coin(1, false); 700]);
        let amounts = |needed| {
            let chosen = choose(&coins, Amount(needed))?;
            Ok((chosen.len(), chosen.iter().filter(|coin| coin.pending).count()))
        };
        assert_eq!(amounts(512), Ok((512, 0)));
        assert_eq!(amounts(600), Ok((101, 1)));
        assert_eq!(amounts(1_200), Ok((701, 1)), "these have to be combined first");
        assert_eq!(amounts(1_201), Err(Amount(1_200)));
    }

    #[test]
    fn a_receipt_has_stable_names_in_json() {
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
        let value = serde_json::to_value(&receipt).expect("a receipt can be serialised");
        assert_eq!(value["amount"], 1_250_000_000_u64);
        assert_eq!(value["confirmations"], 3);
        assert_eq!(value["height"], 7);
        assert!(value["to"].as_str().is_some_and(|to| to.starts_with("syn1")));
    }
}
