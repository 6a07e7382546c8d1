//! Finds the transaction that has won a double spend. The mempool's records say who won when it
//! saw the conflict, which a replacement or a reorganisation may have changed since.

use std::collections::BTreeSet;

use synod_ledger::{OutPoint, TxId};

use super::{BlockPosition, find_transaction};
use crate::api::Api;
use crate::api::error::Failure;
use crate::api::types::{ConflictInfo, ConflictingTransaction, PaymentInfo, TransactionStatus};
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
        let ChainView::Full(full) = &view.chain_view else { return Vec::new() };
        let records = full.mempool.conflicts().filter(|it| spent.contains(&it.coin));
        let mut ids = Vec::from_iter(records.flat_map(|it| [it.seen.id(), it.kept]));
        ids.extend(spent.iter().filter_map(|coin| full.mempool.spender(coin)));
        ids
    });
    let mut asked = BTreeSet::from([id]);
    let mut candidates = candidates.await?;
    candidates.reverse();
    candidates.retain(|other| asked.insert(*other));
    for other in candidates.into_iter().take(CANDIDATES_MAX) {
        // A pruned or unsettled lookup only leaves the winner unnamed.
        if let Ok(Some(info)) = find_transaction(api, other).await
            && info.status != TransactionStatus::Conflicted
        {
            let pays_the_same = info.payment.is_some_and(|it| it.paid().eq(payment.paid()));
            return Ok(Some(ConflictingTransaction { id: other, pays_the_same }));
        }
    }
    Ok(None)
}

/// Makes each record name as kept the transaction that is now pending or on the main chain.
pub async fn correct_conflicts(
    api: &Api,
    mut conflicts: Vec<ConflictInfo>,
) -> Result<Vec<ConflictInfo>, Failure> {
    if conflicts.is_empty() {
        return Ok(conflicts);
    }
    let archive = api.handle.archive();
    let ids = Vec::from_iter(conflicts.iter().map(|conflict| conflict.seen));
    let read =
        move || Ok(ids.iter().map(|id| archive.tx_blocks(id)).collect::<Result<Vec<_>, _>>()?);
    let indexed = api.read(read).await?;
    let correct = move |view: &View<'_>| {
        let ChainView::Full(full) = &view.chain_view else { return conflicts };
        for (conflict, blocks) in conflicts.iter_mut().zip(indexed) {
            let mut blocks = blocks.iter().filter_map(|(id, _)| BlockPosition::by_id(view, *id));
            if full.mempool.contains(&conflict.seen) || blocks.any(|it| it.confirmations > 0) {
                std::mem::swap(&mut conflict.kept, &mut conflict.seen);
            }
        }
        conflicts
    };
    Ok(api.handle.query(correct).await?)
}
