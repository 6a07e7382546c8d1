//! Pays an address from the test wallets, and waits for the block. This works at any pace.

use std::cell::RefCell;
use std::pin::{Pin, pin};

use synod_ledger::{Address, Amount, TxId};
use synod_node::api::client::ClientError;
use synod_node::api::types::{MineRequest, Progress, TransactionInfo, WaitState};

use crate::control::handover;
use crate::error::LocalnetError;
use crate::folder::reservations::Reservations;
use crate::folder::wallets::Wallets;
use crate::mine::{mine, wait_followed};
use crate::network::Network;
use crate::pay::joint::pay_together;
use crate::pay::order::{PaymentOrder, Payout, Recipient};
use crate::pay::payments::{PaymentReceipt, pay};
use crate::query::reach::ReachablePeer;
use crate::query::side::Side;

/// Pays `amount` from the test wallets, and waits until all nodes of the side have the transaction
/// in a block. If an error occurs or `interrupt` completes after the transaction was sent, the
/// error includes its id.
pub async fn fund(
    network: &Network,
    side: &Side,
    to: Address,
    amount: Amount,
    interrupt: impl Future<Output = ()>,
) -> Result<PaymentReceipt, LocalnetError> {
    let mut interrupt = pin!(interrupt);
    // Other engines with validators also make blocks without a quorum.
    if network.description().chain.consensus.about().is_final() {
        side.check_quorum(network)?;
    }
    let receipt = pay_from_any(network, side, to, amount, interrupt.as_mut()).await?;
    let id = receipt.id;
    let confirmed = tokio::select! {
        confirmed = confirm(network, side, id) => confirmed,
        () = interrupt => return Err(LocalnetError::InterruptedAfterSend { id }),
    };
    let TransactionInfo { confirmations, is_final, block, height, .. } =
        confirmed.map_err(|error| match error {
            LocalnetError::Conflicted { .. } => error,
            error => LocalnetError::UnknownResult { id, reason: error.to_string() },
        })?;
    let is_final = Some(is_final);
    Ok(PaymentReceipt { status: "confirmed", confirmations, is_final, block, height, ..receipt })
}

/// Pays from the first test wallet that has enough, or else from several in one transaction.
async fn pay_from_any(
    network: &Network,
    side: &Side,
    to: Address,
    amount: Amount,
    mut interrupt: Pin<&mut impl Future<Output = ()>>,
) -> Result<PaymentReceipt, LocalnetError> {
    let wallets = Wallets::of(network.dir());
    let reservations = Reservations::of(network.dir());
    let peer = side.first();
    if network.description().is_on_demand() && network.validators().is_empty() {
        // Transactions at other nodes may spend the wallets' UTXOs.
        handover::gather(side, peer).await?;
    }
    let order = PaymentOrder {
        payout: Payout::Exactly(vec![Recipient { to, amount }]),
        fee: None,
        spend: Vec::new(),
    };
    let mut payers = Vec::new();
    let mut in_use = None;
    for payer in &network.description().chain.wallets {
        let Some(wallet) =
            wallets.unlock_test(&payer.name)?.filter(|wallet| wallet.secret.address() != to)
        else {
            continue;
        };
        match pay(peer, &wallet, &reservations, &order, None, interrupt.as_mut(), |_, _| {}).await {
            Err(
                error @ (LocalnetError::AfterCombining { .. } | LocalnetError::CoinsInUse { .. }),
            ) => in_use = Some(error),
            Err(LocalnetError::Funds { .. }) => {}
            paid => return paid,
        }
        payers.push(wallet);
    }
    if payers.is_empty() {
        let what = "the network has no other test wallet that could pay".to_owned();
        return Err(LocalnetError::Check { what });
    }
    match (pay_together(peer, &payers, &reservations, to, amount, interrupt).await, in_use) {
        (Err(LocalnetError::Funds { .. }), Some(in_use)) => Err(in_use),
        (paid, _) => paid,
    }
}

/// Waits until all running nodes have the transaction in a block. Requests blocks if the network
/// mines only on demand.
async fn confirm(
    network: &Network,
    side: &Side,
    id: TxId,
) -> Result<TransactionInfo, LocalnetError> {
    let found = RefCell::new(None);
    let is_confirmed = async |peer: &ReachablePeer| match peer.client.progress(id, 1).await {
        // The transaction was sent to the first node. Another node may have seen a conflicting
        // one earlier, but that one will lose, so keep waiting.
        Ok(Progress { state: WaitState::Lost, .. }) => {
            if peer.name == side.first().name {
                Err(LocalnetError::Conflicted { id })
            } else {
                Ok(false)
            }
        }
        Ok(Progress { state: WaitState::Replied | WaitState::Waiting, .. }) => Ok(false),
        Ok(Progress { state: WaitState::Done, transaction }) => {
            found.borrow_mut().get_or_insert(transaction);
            Ok(true)
        }
        // The node has not heard of the transaction yet, or is reorganising.
        Err(ClientError::Api(_)) => Ok(false),
        // A node that has stopped is no longer on the side. A switch starts its nodes again.
        Err(_) => Ok(!network.is_changing()
            && network.find(&peer.name).map_or(true, |it| !network.state(it).is_active())),
    };
    let first = side.first();
    if network.description().mines_on_demand() {
        // Other pending transactions may fill several blocks first.
        for _ in 0..BLOCKS_MAX {
            if is_confirmed(first).await? {
                break;
            }
            let blocks = mine(network, side, &MineRequest::default()).await?;
            wait_followed(side, &blocks).await?;
        }
    }
    side.wait_all("the transaction in a block", is_confirmed).await?;
    let last = "all nodes of the side have stopped".to_owned();
    found.take().ok_or(LocalnetError::NoPeerAnswers { last })
}

/// The maximum number of blocks that are made to confirm one transaction.
const BLOCKS_MAX: usize = 100;
