//! Signs a transaction, submits it to a node, and waits for its confirmations.
//!
//! [`sign`] and [`submit`] are the two halves of [`pay`], which also reserves the UTXOs in between.

use std::pin::{Pin, pin};
use std::time::Duration;

use serde::Serialize;
use synod_ledger::{Address, Amount, BlockId, ChainId, Height, PaymentBuilder, Tx, TxId};
use synod_node::api::PRUNED_CONFIRMATIONS_MIN;
use synod_node::api::client::{ApiError, ClientError, ErrorCode};
use synod_node::api::types::{
    CheckedPayment, CoinInfo, ErrorDetail, Progress, Submitted, TransactionInfo,
    TransactionOutcome, WaitState,
};
use synod_text::duration::format_duration;

use crate::error::LocalnetError;
use crate::folder::reservations::{Reservations, outpoint};
use crate::folder::wallets::UnlockedWallet;
use crate::network::Network;
use crate::pay::order::{PaymentOrder, Recipient};
use crate::pay::spending::{
    self, Spender, Spending, inputs_max, is_spendable, take_until, to_coin,
};
use crate::pay::sweep::Remainder;
use crate::poll::Poll;
use crate::query::reach::ReachablePeer;
use crate::query::utxos::find_named;
use crate::query::witness::CATCH_UP_TIME;
use crate::query::{side, waiting};

/// What to wait for after a transaction was accepted.
#[derive(Clone, Copy, Debug)]
pub struct ConfirmationWait {
    /// The number of confirmations. If the chain's validators vote on blocks, the wait ends as soon
    /// as the transaction is final: after one confirmation, or after matching replies from f + 1
    /// validators.
    pub confirmations: u64,
    /// How long to wait for the confirmations.
    pub timeout: Duration,
}

/// The result of a transaction.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PaymentReceipt {
    /// The transaction's id.
    pub id: TxId,
    /// The wallets that paid, or the address of one that is not known.
    pub from: String,
    /// The first recipient's address.
    pub to: Address,
    /// The amount for all recipients.
    pub amount: Amount,
    /// Who gets how much, without the change.
    pub recipients: Vec<Recipient>,
    /// The transaction that this one has replaced. It is the submitted one if the wait has followed
    /// its replacement.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaces: Option<TxId>,
    /// The further pending transactions that it has displaced, such as the children of that one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dropped: Vec<TxId>,
    /// The fee, if known. A signed transaction does not state its fee, and a node may not know it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fee: Option<Amount>,
    /// The node that accepted the transaction, or the node that replaced it during the wait.
    pub peer: String,
    /// `accepted` without waiting. After waiting, `confirmed`, or `replied` if the node does not
    /// have the block yet, but f + 1 validators replied that the block contains the transaction. A
    /// transaction that was confirmed before it was submitted is `confirmed` at once.
    pub status: &'static str,
    /// Whether the node had the transaction already, so that nothing more is paid.
    pub known: bool,
    /// The number of confirmations. If the node has pruned the block, this is a lower bound, and
    /// `block` and `height` are missing.
    pub confirmations: u64,
    /// Whether the transaction is final. Missing whenever `block` is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub is_final: Option<bool>,
    /// The block that contains the transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub block: Option<BlockId>,
    /// The height of that block.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub height: Option<Height>,
    /// The validators that replied.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub validators: Vec<String>,
    /// The total fee of the transactions that first combined small UTXOs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub combining_fees: Option<Amount>,
    /// What stays in the wallet after a sweep.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remainder: Option<Remainder>,
}

/// A transaction that is signed but not submitted.
#[derive(Clone, Debug)]
pub struct SignedPayment {
    /// The transaction.
    pub tx: Tx,
    /// Who gets how much, without the change.
    pub recipients: Vec<Recipient>,
    /// The fee.
    pub fee: Amount,
    /// What would stay in the wallet after a sweep, unless the UTXOs were named.
    pub remainder: Option<Remainder>,
}

/// Signs the transaction that [`pay`] would submit. Reserves nothing, so the next transaction may
/// spend the same UTXOs.
pub async fn sign(
    peer: &ReachablePeer,
    wallet: &UnlockedWallet,
    reservations: &Reservations,
    order: &PaymentOrder,
) -> Result<SignedPayment, LocalnetError> {
    let fee = order.fee.unwrap_or(peer.status.chain.fee_min);
    if order.spend.is_empty() {
        let spender = Spender { peer, wallet, reservations, fee };
        let build = |coins: &[CoinInfo]| build(peer, wallet, order, fee, coins);
        let Spending { tx, remainder, .. } = spender.sign(order.need(), build).await?;
        return Ok(SignedPayment { recipients: order.recipients_in(&tx), tx, fee, remainder });
    }
    let list = peer.utxos(wallet.secret.address(), usize::MAX).await?;
    let named = find_named(&wallet.name, &list.utxos, &order.spend)?;
    let recipients = order.recipients(worth(named.iter().copied()), fee);
    let needed = Recipient::total(&recipients).checked_add(fee).unwrap_or(Amount::MAX);
    take_until(named.iter().copied(), needed).map_err(|got| LocalnetError::Utxo {
        wallet: wallet.name.clone(),
        reason: format!("needs {needed} coins with the fee, but these UTXOs are worth {got}"),
    })?;
    let tx = build_from(peer.status.chain.id, wallet, &recipients, fee, &named)?;
    Ok(SignedPayment { recipients, tx, fee, remainder: None })
}

/// Submits a signed transaction to `peer`, even if another transaction spends the same UTXOs.
/// `wait`, `interrupt` and `on_confirmations` work as for [`pay`].
pub async fn submit(
    peer: &ReachablePeer,
    tx: &Tx,
    reservations: &Reservations,
    wait: Option<ConfirmationWait>,
    interrupt: impl Future<Output = ()>,
    on_confirmations: impl FnMut(&ReachablePeer, u64),
) -> Result<PaymentReceipt, LocalnetError> {
    let mut interrupt = pin!(interrupt);
    let id = tx.id();
    let displaced = tokio::select! {
        // A light client cannot check a transaction, and has no mempool.
        checked = peer.client.check(tx) => checked.map(|it| it.replaces).unwrap_or_default(),
        () = &mut interrupt => return Err(LocalnetError::Interrupted),
    };
    let Submitted { known, .. } = tokio::select! {
        accepted = spending::submit(peer, reservations, tx) => accepted?,
        () = &mut interrupt => return Err(spending::unanswered(id)),
    };
    let found = tokio::select! {
        found = peer.client.transaction(id) => found,
        () = &mut interrupt => return Err(LocalnetError::InterruptedAfterSend { id }),
    };
    if matches!(&found, Err(ClientError::Api(error)) if error.is(ErrorCode::Pruned)) {
        // A pruned block is too deep for any reorganisation, and waiting would reveal nothing more.
        let receipt = PaymentReceipt::new(peer, tx, None);
        let confirmations = PRUNED_CONFIRMATIONS_MIN;
        return Ok(PaymentReceipt { status: "confirmed", known, confirmations, ..receipt });
    }
    let found = found.ok();
    let (peer, awaited) =
        wait_unless_interrupted(peer, tx, wait, interrupt, on_confirmations).await?;
    let fee = awaited.iter().chain(&found).find_map(|info| info.fee);
    // Without a wait, a new transaction is `accepted`, however fast its block comes. A light client
    // cannot tell whether a transaction is new.
    let earlier = found.filter(|info| info.confirmations > 0 && (known || peer.status.light));
    let mut receipt = PaymentReceipt::new(&peer, tx, awaited.or(earlier));
    if displaced.contains(&receipt.id) {
        // The wait has followed the original, which has won after all.
        receipt.replaces = None;
    } else {
        let mut displaced = displaced.into_iter();
        receipt.replaces = receipt.replaces.or_else(|| displaced.next());
        receipt.dropped = displaced.collect();
    }
    Ok(PaymentReceipt { fee, known, ..receipt })
}

/// Asks a node whether it would accept a transaction, and changes nothing. If it would not, the
/// error is that of [`submit`].
pub async fn check(peer: &ReachablePeer, tx: &Tx) -> Result<CheckedPayment, LocalnetError> {
    let mut checked = peer.client.check(tx).await.map_err(|error| peer.error(error))?;
    match checked.reason.take() {
        Some(ErrorDetail { code, message, hint }) => {
            Err(peer.error(ApiError { status: UNPROCESSABLE, code, message, hint }.into()))
        }
        None => Ok(checked),
    }
}

/// The HTTP status with which a node refuses a transaction.
const UNPROCESSABLE: u16 = 422;

/// Submits a transaction to `peer` and, with `wait`, waits for its confirmations. Meanwhile,
/// `on_confirmations` is called repeatedly with the polled node and the number of confirmations
/// there. Concurrent transactions from one wallet spend different UTXOs, even across processes.
///
/// If `interrupt` completes, the error shows the state of the transaction:
/// [`LocalnetError::Interrupted`] before it was submitted, [`LocalnetError::UnknownResult`] before
/// the node answered, and [`LocalnetError::InterruptedAfterSend`] once it was accepted.
pub async fn pay(
    peer: &ReachablePeer,
    wallet: &UnlockedWallet,
    reservations: &Reservations,
    order: &PaymentOrder,
    wait: Option<ConfirmationWait>,
    interrupt: impl Future<Output = ()>,
    on_confirmations: impl FnMut(&ReachablePeer, u64),
) -> Result<PaymentReceipt, LocalnetError> {
    let mut interrupt = pin!(interrupt);
    if !order.spend.is_empty() {
        let SignedPayment { tx, recipients, fee, .. } = tokio::select! {
            signed = sign(peer, wallet, reservations, order) => signed?,
            () = &mut interrupt => return Err(LocalnetError::Interrupted),
        };
        let receipt = submit(peer, &tx, reservations, wait, interrupt, on_confirmations).await?;
        return Ok(PaymentReceipt {
            from: wallet.name.clone(),
            to: recipients[0].to,
            amount: Recipient::total(&recipients),
            recipients,
            fee: receipt.fee.or(Some(fee)),
            ..receipt
        });
    }
    let fee = order.fee.unwrap_or(peer.status.chain.fee_min);
    let spender = Spender { peer, wallet, reservations, fee };
    let build = |coins: &[CoinInfo]| build(peer, wallet, order, fee, coins);
    let Spending { tx, combining_fees, remainder } =
        spender.spend(order.need(), build, interrupt.as_mut()).await?;
    let (peer, info) =
        wait_unless_interrupted(peer, &tx, wait, interrupt, on_confirmations).await?;
    let receipt = PaymentReceipt::with(&peer, &tx, order.recipients_in(&tx), info);
    Ok(PaymentReceipt {
        from: wallet.name.clone(),
        fee: receipt.fee.or(Some(fee)),
        combining_fees,
        remainder,
        ..receipt
    })
}

impl PaymentReceipt {
    /// The receipt for a transaction that `peer` has accepted. `info` is the result of the wait.
    pub(crate) fn new(peer: &ReachablePeer, tx: &Tx, info: Option<TransactionInfo>) -> Self {
        Self::with(peer, tx, Recipient::all_of(tx), info)
    }

    fn with(
        peer: &ReachablePeer,
        tx: &Tx,
        recipients: Vec<Recipient>,
        info: Option<TransactionInfo>,
    ) -> Self {
        let from = tx.inputs.first().map(|input| input.key.address()).unwrap_or_default();
        let mut receipt = Self {
            id: tx.id(),
            from: from.to_string(),
            to: recipients.first().map(|first| first.to).unwrap_or_default(),
            amount: Recipient::total(&recipients),
            recipients,
            replaces: None,
            dropped: Vec::new(),
            fee: None,
            peer: peer.name.clone(),
            status: "accepted",
            known: false,
            confirmations: 0,
            is_final: None,
            block: None,
            height: None,
            validators: Vec::new(),
            combining_fees: None,
            remainder: None,
        };
        let Some(info) = info else { return receipt };
        if info.id != receipt.id {
            receipt.replaces = Some(receipt.id);
            receipt.id = info.id;
            receipt.fee = info.fee;
        }
        receipt.confirmations = info.confirmations;
        receipt.is_final = Some(info.outcome == TransactionOutcome::Final);
        receipt.block = info.block;
        receipt.height = info.height;
        receipt.status = "confirmed";
        if let Some(replies) = info.replies.filter(|_| info.confirmations == 0) {
            receipt.status = "replied";
            receipt.block = Some(replies.block);
            receipt.height = Some(replies.height);
            receipt.validators = replies.validators;
        }
        receipt
    }
}

/// Explains why the node called `name` can confirm nothing, if the engine needs a quorum to make
/// blocks and the node reaches too few validators. The node cannot detect this itself, because
/// validators beyond a partition merely look silent.
pub async fn lack_of_quorum(network: &Network, name: &str) -> Option<String> {
    if !network.description().chain.consensus.about().is_final() || network.is_changing() {
        return None;
    }
    let side = side::reach_sides(network).await.ok()?.into_iter().find(|side| side.has(name))?;
    let lack = side.check_quorum(network).err()?;
    // A switch stops the validators for a moment, and may replace them.
    (!network.is_changing() && network.refreshed().is_none()).then(|| lack.to_string())
}

/// Builds the transaction from some of `coins`, the wallet's UTXOs, sorted largest first.
fn build(
    peer: &ReachablePeer,
    wallet: &UnlockedWallet,
    order: &PaymentOrder,
    fee: Amount,
    coins: &[CoinInfo],
) -> Result<Tx, LocalnetError> {
    let recipients = order.recipients(worth(coins.iter().filter(|coin| is_spendable(coin))), fee);
    let needed = Recipient::total(&recipients).checked_add(fee).unwrap_or(Amount::MAX);
    let chosen = choose(coins, needed, inputs_max(peer)).map_err(|got| LocalnetError::Funds {
        wallet: wallet.name.clone(),
        expected: needed,
        got,
    })?;
    build_from(peer.status.chain.id, wallet, &recipients, fee, &chosen)
}

fn worth<'a>(coins: impl Iterator<Item = &'a CoinInfo>) -> Amount {
    Amount::checked_sum(coins.map(|coin| coin.amount)).unwrap_or(Amount::MAX)
}

/// Builds and signs the transaction that spends exactly these UTXOs.
fn build_from(
    chain: ChainId,
    wallet: &UnlockedWallet,
    recipients: &[Recipient],
    fee: Amount,
    chosen: &[&CoinInfo],
) -> Result<Tx, LocalnetError> {
    let from = wallet.secret.address();
    let mut builder = PaymentBuilder::new(chain).fee(fee);
    for recipient in recipients {
        builder = builder.pay(recipient.to, recipient.amount);
    }
    for coin in chosen {
        builder = builder.spend(outpoint(coin), to_coin(coin, from), &wallet.secret);
    }
    Ok(builder.build(from)?)
}

/// Chooses UTXOs for a transaction. Fails with the sum of all spendable UTXOs if that is less than
/// `needed`.
fn choose(coins: &[CoinInfo], needed: Amount, inputs_max: usize) -> Result<Vec<&CoinInfo>, Amount> {
    let spendable = || coins.iter().filter(|coin| is_spendable(coin));
    // Every node knows confirmed UTXOs, so they come first.
    let confirmed = spendable().filter(|coin| !coin.pending);
    let chosen = take_until(confirmed.chain(spendable().filter(|coin| coin.pending)), needed)?;
    // With too many inputs, choose by size instead: combining small UTXOs leaves a large one that
    // is still pending.
    if chosen.len() > inputs_max { take_until(spendable(), needed) } else { Ok(chosen) }
}

/// With `wait`, waits for the confirmations of an accepted transaction. Returns the last node that
/// was polled, and its information on the transaction. `interrupt` works as for [`pay`].
pub(crate) async fn wait_unless_interrupted(
    peer: &ReachablePeer,
    tx: &Tx,
    wait: Option<ConfirmationWait>,
    interrupt: Pin<&mut impl Future<Output = ()>>,
    on_confirmations: impl FnMut(&ReachablePeer, u64),
) -> Result<(ReachablePeer, Option<TransactionInfo>), LocalnetError> {
    let mut peer = peer.clone();
    let Some(wait) = wait.filter(|wait| wait.confirmations > 0) else { return Ok((peer, None)) };
    let info = tokio::select! {
        info = wait_confirmed(&mut peer, tx, wait, on_confirmations) => info?,
        () = interrupt => return Err(LocalnetError::InterruptedAfterSend { id: tx.id() }),
    };
    Ok((peer, Some(info)))
}

/// Polls `peer` until the transaction is confirmed. Replaces `peer` by its successor whenever the
/// node is removed, or is a witness and falls behind.
async fn wait_confirmed(
    peer: &mut ReachablePeer,
    tx: &Tx,
    wait: ConfirmationWait,
    mut on_confirmations: impl FnMut(&ReachablePeer, u64),
) -> Result<TransactionInfo, LocalnetError> {
    let poll = Poll::within(wait.timeout);
    // A light client searches an overlay for each answer.
    let poll = if peer.status.light { poll.every(POLL) } else { poll.slowing_to(POLL) };
    let mut has_moved = false;
    loop {
        let waiting = wait_at(peer, tx, has_moved, wait, poll, &mut on_confirmations);
        *peer = tokio::select! {
            result = waiting => return result,
            successor = peer.successor(CATCH_UP_TIME) => successor?,
        };
        has_moved = true;
    }
}

async fn wait_at(
    peer: &ReachablePeer,
    tx: &Tx,
    has_moved: bool,
    wait: ConfirmationWait,
    poll: Poll,
    on_confirmations: &mut impl FnMut(&ReachablePeer, u64),
) -> Result<TransactionInfo, LocalnetError> {
    let id = tx.id();
    loop {
        let reason = match peer.client.progress(id, wait.confirmations).await {
            Ok(Progress { state: WaitState::Lost, .. }) => {
                return Err(LocalnetError::Conflicted { id });
            }
            Ok(Progress { state: WaitState::Done | WaitState::Replied, transaction }) => {
                return Ok(transaction);
            }
            Ok(Progress { state: WaitState::Waiting, transaction: info }) => {
                on_confirmations(peer, info.confirmations);
                let timeout = format_duration(wait.timeout);
                format!(
                    "{} of {} confirmations after {timeout}",
                    info.confirmations, wait.confirmations
                )
            }
            Err(ClientError::Api(error)) if error.is(ErrorCode::NoOverlay) => {
                let reason = format!(
                    "{} has accepted it, but is a light client without a DHT, and cannot look it \
                     up; wait at a full node, or start the network with `--dht kademlia-libp2p`",
                    peer.name
                );
                return Err(LocalnetError::UnknownResult { id, reason });
            }
            // The previous node may have been cut off before it relayed the transaction. Submitting
            // the same transaction again cannot pay twice.
            Err(ClientError::Api(error))
                if has_moved && error.is(ErrorCode::UnknownTransaction) =>
            {
                match peer.client.submit(tx).await {
                    Ok(_) => {
                        on_confirmations(peer, 0);
                        format!("{} has only just accepted it", peer.name)
                    }
                    Err(refusal) => peer.error(refusal).to_string(),
                }
            }
            // The node may be restarting, or not have heard of the transaction yet.
            Err(error) => peer.error(error).to_string(),
        };
        if !poll.again().await {
            let waiting = peer.client.status().await.ok().and_then(|status| status.waiting);
            let obstacle =
                waiting.map_or_else(String::new, |info| format!("; {}", waiting::describe(&info)));
            return Err(LocalnetError::UnknownResult { id, reason: reason + &obstacle });
        }
    }
}

/// The interval between requests for the confirmations.
const POLL: Duration = Duration::from_millis(200);

#[cfg(test)]
mod tests {
    use synod_ledger::{INPUTS_MAX, OutputKind};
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
            let chosen = choose(&coins, Amount(needed), INPUTS_MAX)?;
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
            recipients: Vec::new(),
            replaces: None,
            dropped: Vec::new(),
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
        let value = serde_json::to_value(&receipt).expect("a receipt can be serialised");
        assert_eq!(value["amount"], 1_250_000_000_u64);
        assert_eq!(value["confirmations"], 3);
        assert_eq!(value["height"], 7);
        assert!(value["to"].as_str().is_some_and(|to| to.starts_with("syn1")));
    }
}
