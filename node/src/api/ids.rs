//! Finds the ids that begin with some digits, in memory and on disk.

use futures::future::BoxFuture;
use synod_ledger::{BlockNode, Tx, TxId};
use synod_machine::Bytes;

use super::error::Failure;
use super::lookup::RECENT_BLOCKS;
use super::types::{IdBeginning, MatchingIds};
use super::{Api, views};
use crate::handle::{ChainView, View};

/// The lowest ids of blocks, transactions and shared items with this beginning.
pub fn matching_ids(
    api: &Api,
    beginning: IdBeginning,
) -> BoxFuture<'_, Result<MatchingIds, Failure>> {
    Box::pin(async move {
        let (first, last) = beginning.range();
        api.handle.flush().await?;
        let archive = api.handle.archive();
        // Read before memory: a block that arrives in between is found there, unless a long branch
        // displaces it at once.
        let stored =
            api.read(move || Ok(archive.tx_ids(&TxId(first), &TxId(last), MATCHES_MAX)?)).await?;
        let is_match = move |id: &Bytes<32>| (first..=last).contains(id);
        let matches = api.handle.query(move |view: &View<'_>| MatchingIds {
            blocks: lowest(view.tree.iter().map(BlockNode::id).filter(|id| is_match(&id.0))),
            items: lowest(shared_items(view).filter(is_match)),
            transactions: lowest(
                stored.into_iter().chain(transactions(view).filter(|id| is_match(&id.0))),
            ),
        });
        Ok(matches.await?)
    })
}

fn shared_items(view: &View<'_>) -> impl Iterator<Item = Bytes<32>> {
    let items = view.overlays.as_ref().map(|overlays| overlays.machine.content().items());
    items.into_iter().flatten().map(|item| item.hash)
}

/// The transactions in memory: pending ones, those that have lost to others, and those of recent
/// blocks.
fn transactions(view: &View<'_>) -> impl Iterator<Item = TxId> {
    let full = match &view.chain_view {
        ChainView::Full(full) => Some(full),
        ChainView::Light(_) => None,
    };
    let pending = full.into_iter().flat_map(|full| {
        let noticed = full.mempool.conflicts().flat_map(|it| [it.kept, it.seen.id()]);
        let displaced = full.recent.displaced_transactions().into_iter().map(|tx| tx.id());
        full.mempool.unordered().map(Tx::id).chain(noticed).chain(displaced)
    });
    // The index does not have the genesis.
    let recent =
        views::ancestors_from(view, view.tip()).take(RECENT_BLOCKS).chain([view.chain.id()]);
    let blocks = recent.filter_map(move |id| view.recent_block(&id));
    let confirmed = blocks.flat_map(|block| {
        let payments: Vec<TxId> = block.payments().iter().map(Tx::id).collect();
        payments.into_iter().chain([block.coinbase().id()])
    });
    pending.chain(confirmed)
}

/// The lowest ids in order, each once.
fn lowest<T: Ord>(ids: impl Iterator<Item = T>) -> Vec<T> {
    let mut lowest = Vec::new();
    for id in ids {
        if let Err(position) = lowest.binary_search(&id) {
            lowest.insert(position, id);
            lowest.truncate(MATCHES_MAX);
        }
    }
    lowest
}

/// The maximum number of ids of each kind in an answer. Two already show that a beginning is
/// ambiguous.
const MATCHES_MAX: usize = 10;
