//! Devnet commands that mine blocks, fund addresses, advance the chain's time and reorganise.
//!
//! Commands hold [`lock_play`](crate::folder::snapshots::lock_play), so that they run one at a
//! time. They act on a [`Side`], a group of nodes that can reach each other, once its nodes are in
//! sync.

mod reorg;

use std::time::{Duration, UNIX_EPOCH};

use synod_ledger::{Address, Amount, TxId};
use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::types::{
    ChainTime, MineRequest, MinedBlock, TransactionInfo, TransactionStatus,
};

pub use self::reorg::{Reorganised, reorganise};
use crate::control::handover;
use crate::error::LocalnetError;
use crate::folder::reservations::Reservations;
use crate::folder::wallets::Wallets;
use crate::network::Network;
use crate::pay::payments::{PaymentOrder, PaymentReceipt, pay};
use crate::pay::sweep::Quantity;
use crate::query::reach::{self, ReachablePeer};
use crate::query::side::Side;

/// Makes blocks with the transactions that are pending at any node of the side. Returns before all
/// of the side's nodes have the blocks; see [`wait_followed`].
pub async fn mine(
    network: &Network,
    side: &Side,
    request: &MineRequest,
) -> Result<Vec<MinedBlock>, LocalnetError> {
    side.check_quorum(network)?;
    // Without validators, one node makes the blocks. With validators, every node is asked, so that
    // each releases its own pending transactions.
    let has_validators = !network.validators().is_empty();
    let mut blocks = Vec::new();
    let mut refusal = None;
    for peer in side.makers() {
        if !has_validators {
            handover::gather(side, peer).await?;
        }
        match peer.client.mine(request).await {
            Ok(mined) => blocks.extend(mined.blocks),
            Err(ClientError::Api(error))
                if error.is(ErrorCode::AlreadySigned) || error.is(ErrorCode::NoPayments) =>
            {
                refusal = Some(peer.error(error.into()));
                continue;
            }
            // Keep any earlier refusal: one from a node with a stake is more informative.
            Err(ClientError::Api(error)) if error.is(ErrorCode::NoStake) => {
                refusal.get_or_insert_with(|| peer.error(error.into()));
                continue;
            }
            Err(error) => return Err(peer.error(error)),
        }
        if !has_validators {
            break;
        }
    }
    blocks.sort_unstable_by_key(|block| (block.height, block.id));
    blocks.dedup();
    match refusal {
        Some(refusal) if blocks.is_empty() => Err(refusal),
        Some(_) | None => Ok(blocks),
    }
}

/// Moves the time of the next block forward on all nodes, or on none. Returns the new time.
pub async fn forward_time(network: &Network, by: Duration) -> Result<ChainTime, LocalnetError> {
    let mut peers = Vec::new();
    for index in network.indices() {
        peers.push(reach::reach(network, index).await?);
    }
    let mut times = Vec::new();
    for peer in &peers {
        times.push(peer.client.chain_time().await.map_err(|error| peer.error(error))?);
    }
    let latest = times.iter().map(|time| time.time_unix_ms).max().unwrap_or_default();
    let by = u64::try_from(by.as_millis()).unwrap_or(u64::MAX);
    let new = ChainTime { time_unix_ms: latest.saturating_add(by) };
    let mut next = new;
    for (done, peer) in peers.iter().enumerate() {
        match peer.client.set_chain_time(new).await {
            Ok(time) => next = time,
            Err(error) => {
                for (peer, time) in peers.iter().zip(&times).take(done) {
                    // The first error is the one to report.
                    let _ = peer.client.set_chain_time(*time).await;
                }
                return Err(peer.error(error));
            }
        }
    }
    Ok(next)
}

/// The time as text, such as `2026-01-01T01:00:00Z`.
pub fn format_time(time: ChainTime) -> String {
    let time = UNIX_EPOCH + Duration::from_millis(time.time_unix_ms);
    humantime::format_rfc3339_seconds(time).to_string()
}

/// Pays `amount` from the first test wallet with enough funds, and confirms the transaction. If an
/// error occurs after the transaction was sent, the error includes the transaction's id.
pub async fn fund(
    network: &Network,
    side: &Side,
    to: Address,
    amount: Amount,
) -> Result<PaymentReceipt, LocalnetError> {
    side.check_quorum(network)?;
    let receipt = pay_from_any(
        network,
        side,
        PaymentOrder { to, amount: Quantity::Exactly(amount), fee: None },
    )
    .await?;
    let id = receipt.id;
    let TransactionInfo { confirmations, is_final, block, height, .. } =
        confirm(network, side, id).await.map_err(|error| match error {
            LocalnetError::Conflicted { .. } => error,
            error => LocalnetError::UnknownResult { id, reason: error.to_string() },
        })?;
    let is_final = Some(is_final);
    Ok(PaymentReceipt { status: "confirmed", confirmations, is_final, block, height, ..receipt })
}

async fn pay_from_any(
    network: &Network,
    side: &Side,
    order: PaymentOrder,
) -> Result<PaymentReceipt, LocalnetError> {
    let wallets = Wallets::of(network.dir());
    let reservations = Reservations::of(network.dir());
    let peer = side.first();
    if network.validators().is_empty() {
        // Transactions at other nodes may spend the wallets' UTXOs.
        handover::gather(side, peer).await?;
    }
    let mut refusal = None;
    for payer in &network.description().chain.wallets {
        let Some(wallet) =
            wallets.unlock_test(&payer.name)?.filter(|wallet| wallet.secret.address() != order.to)
        else {
            continue;
        };
        match pay(peer, &wallet, &reservations, order, None, std::future::pending(), |_, _| {})
            .await
        {
            Err(error @ (LocalnetError::Funds { .. } | LocalnetError::CoinsInUse { .. })) => {
                refusal = Some(error);
            }
            paid => return paid,
        }
    }
    Err(refusal.unwrap_or_else(|| LocalnetError::Check {
        what: "the network has no other test wallet that could pay".to_owned(),
    }))
}

/// Waits until all nodes have the transaction in a block. Requests blocks if the network mines only
/// on demand.
async fn confirm(
    network: &Network,
    side: &Side,
    id: TxId,
) -> Result<TransactionInfo, LocalnetError> {
    let is_confirmed = async |peer: &ReachablePeer| match peer.client.transaction(id).await {
        // The transaction was sent to the first node. Another node may have seen a conflicting one
        // earlier, but that one will lose, so keep waiting.
        Ok(info) if info.status == TransactionStatus::Conflicted => {
            if peer.name == side.first().name {
                Err(LocalnetError::Conflicted { id })
            } else {
                Ok(false)
            }
        }
        Ok(info) => Ok(info.confirmations > 0),
        // The node has not heard of the transaction yet, or is reorganising.
        Err(ClientError::Api(_)) => Ok(false),
        Err(error) => Err(peer.error(error)),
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
    first.client.transaction(id).await.map_err(|error| first.error(error))
}

/// The maximum number of blocks that are made to confirm one transaction.
const BLOCKS_MAX: usize = 100;

/// Waits until `blocks` are on every node's main chain. The last block must be the highest.
pub async fn wait_followed(side: &Side, blocks: &[MinedBlock]) -> Result<(), LocalnetError> {
    let Some(block) = blocks.last() else { return Ok(()) };
    let what = format!("block {}, which was made,", block.height);
    side.wait_all(&what, async |peer| peer.has_followed(block.id).await).await
}
