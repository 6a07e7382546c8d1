//! Finds the transaction that has won a double spend. The mempool's records say who won when it
//! saw the conflict, which a replacement or a reorganisation may have changed since.

use std::collections::{BTreeMap, BTreeSet};

use synod_consensus::TxStatus;
use synod_ledger::{BlockId, OutPoint, Tx, TxId};

use super::{BlockPosition, RECENT_BLOCKS, find_transaction};
use crate::api::error::Failure;
use crate::api::types::{ConflictInfo, ConflictingTransaction, PaymentInfo, TransactionStatus};
use crate::api::{Api, history, views};
use crate::handle::{ChainView, View};

/// The maximum number of conflicting transactions that are looked up, the latest first.
const CANDIDATES_MAX: usize = 8;

/// The pending or confirmed transaction that spends a UTXO of the transaction `id`.
pub(super) async fn of(
    api: &Api,
    id: TxId,
    payment: &PaymentInfo,
) -> Result<Option<ConflictingTransaction>, Failure> {
    let spent = payment.inputs.iter().map(|it| OutPoint { tx: it.coin.tx, index: it.coin.index });
    let spent = BTreeSet::from_iter(spent);
    let candidates = api.handle.query(move |view| {
        let ChainView::Full(full) = &view.chain_view else { return None };
        let records = full.mempool.conflicts().filter(|it| spent.contains(&it.coin));
        let mut ids = Vec::from_iter(records.flat_map(|it| [it.seen.id(), it.kept]));
        ids.extend(spent.iter().filter_map(|coin| full.mempool.spender(coin)));
        Some(ids)
    });
    let mut asked = BTreeSet::from([id]);
    let Some(mut candidates) = candidates.await? else { return Ok(None) };
    candidates.reverse();
    candidates.retain(|other| asked.insert(*other));
    for other in candidates.into_iter().take(CANDIDATES_MAX) {
        if let Some(winner) = if_accepted(api, other, payment).await {
            return Ok(Some(winner));
        }
    }
    // A restart has erased the records, or later ones have.
    for input in payment.inputs.iter().take(CANDIDATES_MAX) {
        let Ok(found) = history::spenders(api, input.coin.tx).await else { break };
        if let Some(spender) = found.spenders.iter().find(|it| it.output == input.coin.index) {
            return Ok(if_accepted(api, spender.tx, payment).await);
        }
    }
    Ok(None)
}

/// Describes the transaction `id` if it is pending or confirmed. A pruned or unsettled lookup only
/// leaves it unnamed.
async fn if_accepted(api: &Api, id: TxId, loser: &PaymentInfo) -> Option<ConflictingTransaction> {
    let info = find_transaction(api, id).await.ok()??;
    let pays_the_same = info.payment.is_some_and(|winner| winner.is_bump_of(loser));
    (info.status != TransactionStatus::Conflicted)
        .then_some(ConflictingTransaction { id, pays_the_same })
}

/// Whether an acknowledged transaction is outside the mempool because a replacement has displaced
/// it or one of its ancestors.
pub(super) async fn is_replaced(api: &Api, tx: &Tx) -> Result<bool, Failure> {
    let mut seen = BTreeSet::new();
    let mut generation = vec![tx.clone()];
    while !generation.is_empty() {
        let inputs = generation.iter().flat_map(|tx| tx.inputs.iter().map(|it| (tx.id(), it.coin)));
        let inputs = Vec::from_iter(inputs);
        let find_parents = move |view: &View<'_>| {
            let ChainView::Full(full) = &view.chain_view else { return Some(Vec::new()) };
            let mut parents = Vec::new();
            for (id, coin) in inputs {
                if full.mempool.spender(&coin).is_some_and(|spender| spender != id) {
                    return None;
                }
                if full.recent.tx_status(&coin.tx) == Some(TxStatus::Open) {
                    parents.push(coin.tx);
                }
            }
            Some(parents)
        };
        let Some(mut parents) = api.handle.query(find_parents).await? else { return Ok(true) };
        parents.retain(|id| seen.insert(*id));
        let archive = api.handle.archive();
        let read = move || {
            Ok(parents.iter().map(|id| archive.payment(id)).collect::<Result<Vec<_>, _>>()?)
        };
        generation = api.read(read).await?.into_iter().flatten().collect();
    }
    Ok(false)
}

/// Makes each record name as kept the transaction that is now pending or on the main chain.
pub async fn correct_conflicts(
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
