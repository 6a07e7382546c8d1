//! Carries transactions from one node to another, through their APIs.

use std::collections::BTreeSet;

use synod_ledger::{BlockId, Tx, TxId};
use synod_node::api::client::ApiError;
use synod_node::api::types::BlockRef;

use crate::error::LocalnetError;
use crate::query::reach::ReachablePeer;

/// The transactions in the blocks of `peer`'s main chain that are neither on `target`'s nor `seen`.
pub(crate) async fn branch_payments(
    peer: &ReachablePeer,
    target: &ReachablePeer,
    seen: &mut BTreeSet<BlockId>,
) -> Result<Vec<Tx>, LocalnetError> {
    let mut payments = Vec::new();
    let mut id = peer.status_now().await?.tip;
    while seen.insert(id) && !target.has_followed(id).await? {
        let block = peer.client.block(BlockRef::Id(id)).await.map_err(|error| peer.error(error))?;
        payments.extend(block.transactions.iter().map(|tx| tx.payment.to_tx(peer.status.chain.id)));
        id = block.summary.parent;
    }
    Ok(payments)
}

/// Submits transactions, each after those whose outputs it spends. Returns the refused ones.
pub(crate) async fn submit(
    peer: &ReachablePeer,
    mut payments: Vec<Tx>,
) -> Result<Vec<(Tx, ApiError)>, LocalnetError> {
    let mut refused = Vec::new();
    while !payments.is_empty() {
        let ids: BTreeSet<TxId> = payments.iter().map(Tx::id).collect();
        let has_parent = |tx: &Tx| tx.inputs.iter().any(|input| ids.contains(&input.coin.tx));
        let (children, ready): (Vec<Tx>, Vec<Tx>) = payments.into_iter().partition(has_parent);
        for batch in ready.chunks(BATCH_MAX) {
            let results = peer.client.submit_batch(batch).await.map_err(|it| peer.error(it))?;
            for (tx, result) in batch.iter().zip(results) {
                refused.extend(result.err().map(|error| (tx.clone(), error)));
            }
        }
        payments = children;
    }
    Ok(refused)
}

/// So many of the largest transactions fit into a request.
const BATCH_MAX: usize = (4 << 20) / synod_ledger::TX_BYTES_MAX - 1;
