//! Finds the transactions that lose their confirmation, because a switch drops their blocks.

use std::collections::BTreeSet;

use synod_consensus::eras::Terminal;
use synod_ledger::{BlockId, Height, TxId};

use crate::error::LocalnetError;
use crate::folder::store_task::{StoreAnswer, StoreTask};
use crate::network::Network;
use crate::switch::terminal::Stores;

/// Returns the transactions that are in a dropped block and in no kept block.
pub(super) fn find(
    network: &Network,
    stores: &Stores,
    terminal: &Terminal,
) -> Result<Vec<TxId>, LocalnetError> {
    let dropped = BTreeSet::from_iter(terminal.dropped.iter().copied());
    let mut unconfirmed = transactions_in(network, stores, dropped.clone())?;
    if unconfirmed.is_empty() {
        return Ok(Vec::new());
    }
    // Below the lowest dropped block, all branches have the same transactions.
    let blocks = || stores.iter().flat_map(|(_, store)| store.blocks());
    let lowest = blocks().filter(|(id, _)| dropped.contains(id)).map(|(_, height)| height).min();
    let lowest = lowest.unwrap_or(Height::GENESIS);
    let kept = blocks().filter(|(id, height)| *height >= lowest && terminal.keeps(id));
    let confirmed = transactions_in(network, stores, kept.map(|(id, _)| id).collect())?;
    unconfirmed.retain(|id| !confirmed.contains(id));
    Ok(Vec::from_iter(unconfirmed))
}

/// Returns the ids of the transactions in `blocks`, reading each block from the first full node
/// that has it. Skips blocks that all nodes have pruned.
fn transactions_in(
    network: &Network,
    stores: &Stores,
    mut blocks: BTreeSet<BlockId>,
) -> Result<BTreeSet<TxId>, LocalnetError> {
    let mut transactions = BTreeSet::new();
    for (index, store) in stores.iter().filter(|(_, store)| !store.is_light()) {
        let wanted = Vec::from_iter(blocks.iter().copied().filter(|id| store.has_block(id)));
        if wanted.is_empty() {
            continue;
        }
        if let StoreAnswer::TxIds(lists) = network.on_store(index, &StoreTask::TxIds(wanted))? {
            for (block, ids) in lists {
                blocks.remove(&block);
                transactions.extend(ids);
            }
        }
    }
    Ok(transactions)
}
