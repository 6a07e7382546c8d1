//! The double spends that the mempool has noticed. Its records say who won when it saw the
//! conflict, which a replacement or a reorganisation may have changed since.

use std::collections::{BTreeMap, BTreeSet};

use synod_ledger::{BlockId, Tx, TxId};

use super::{BlockPosition, RECENT_BLOCKS};
use crate::api::error::Failure;
use crate::api::types::ConflictInfo;
use crate::api::{Api, views};
use crate::handle::{ChainView, View};

/// Turns all records of a mempool into one for each pair of transactions, oldest first. Each names
/// as kept the transaction that is now pending or on the main chain.
pub async fn double_spends(
    api: &Api,
    mut conflicts: Vec<ConflictInfo>,
) -> Result<Vec<ConflictInfo>, Failure> {
    if conflicts.is_empty() {
        return Ok(conflicts);
    }
    let flushed_tip = api.handle.query(|view| view.tip()).await?;
    api.handle.flush().await?;
    let archive = api.handle.archive();
    let spenders = conflicts.iter().flat_map(|it| [(it.coin, it.seen), (it.coin, it.kept)]);
    let spenders = BTreeSet::from_iter(spenders);
    let read = move || {
        let with_blocks = |(coin, id)| archive.tx_blocks(&id).map(|blocks| (coin, id, blocks));
        Ok(spenders.into_iter().map(with_blocks).collect::<Result<Vec<_>, _>>()?)
    };
    let spenders = api.read(read).await?;
    let correct = move |view: &View<'_>| {
        let ChainView::Full(full) = &view.chain_view else { return conflicts };
        let unindexed = confirmed_since(view, flushed_tip);
        let mut winners = BTreeMap::new();
        for (coin, id, blocks) in spenders {
            let mut blocks = blocks.iter().filter_map(|(id, _)| BlockPosition::by_id(view, *id));
            if full.mempool.contains(&id)
                || unindexed.contains(&id)
                || blocks.any(|it| it.confirmations > 0)
            {
                winners.insert(coin, id);
            }
        }
        for conflict in &mut conflicts {
            let Some(&winner) = winners.get(&conflict.coin) else { continue };
            if winner == conflict.seen {
                conflict.seen = conflict.kept;
            }
            conflict.kept = winner;
        }
        let mut pairs = BTreeSet::new();
        conflicts.retain(|it| pairs.insert((it.kept.min(it.seen), it.kept.max(it.seen))));
        conflicts
    };
    Ok(api.handle.query(correct).await?)
}

/// The transactions of the main chain's blocks after `tip`, as far as these are in memory.
fn confirmed_since(view: &View<'_>, tip: BlockId) -> BTreeSet<TxId> {
    let later =
        views::ancestors_from(view, view.tip()).take(RECENT_BLOCKS).take_while(|id| *id != tip);
    let mut ids = BTreeSet::new();
    for block in later.filter_map(|id| view.recent_block(&id)) {
        ids.extend(block.payments().iter().map(Tx::id));
    }
    ids
}
