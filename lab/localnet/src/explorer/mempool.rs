//! The nodes' pending transactions, and the double spends that they have noticed.

use std::collections::BTreeMap;

use futures::FutureExt as _;
use serde::Serialize;
use synod_ledger::TxId;
use synod_node::api::types::{CoinRef, MempoolInfo, MempoolPage, MempoolQuery};

use crate::explorer::Explorer;
use crate::explorer::poll::{Groups, Reason};
use crate::explorer::rows::{PAGE_ROWS, Page, TransactionRow};
use crate::query::reach::ReachablePeer;

#[derive(Serialize)]
pub(super) struct MempoolReport {
    groups: Groups<Mempool>,
    /// One list for all nodes. A node that has not noticed a double spend does not disagree.
    conflicts: Page<Conflict>,
}

#[derive(PartialEq, Serialize)]
struct Mempool {
    bytes: u64,
    transactions: Page<TransactionRow>,
}

/// Two transactions that spend the same UTXO.
#[derive(Serialize)]
struct Conflict {
    utxo: CoinRef,
    sides: [Side; 2],
}

#[derive(Serialize)]
struct Side {
    id: TxId,
    /// The nodes that have noticed the double spend, and keep this transaction.
    kept_by: Vec<String>,
}

impl Explorer {
    pub(super) async fn mempool(&self, skip: u32, skip_conflicts: u32) -> MempoolReport {
        let answers = self.poll.ask_each(self.poll.full(), |peer| read(peer, skip).boxed()).await;
        let mut groups = Groups::new();
        for (peer, info) in &answers {
            let rows = info.entries.iter().filter_map(|entry| {
                let tx = entry.payment.as_ref()?;
                let mut row = self.names.transaction_row(entry.id, &tx.inputs, &tx.outputs);
                // The mempool knows the fee even without the amounts of the inputs.
                row.fee = Some(entry.fee.into());
                Some(row)
            });
            let transactions = Page::new(rows, skip, info.payments);
            groups.add(peer, Mempool { bytes: info.bytes, transactions });
        }
        let conflicts = conflicts(&answers);
        let total = conflicts.len() as u64;
        let rows = conflicts.into_iter().skip(skip_conflicts as usize);
        MempoolReport { groups, conflicts: Page::new(rows, skip_conflicts, total) }
    }
}

/// One page of a node's pending transactions, and all its double spends.
async fn read(peer: &ReachablePeer, skip: u32) -> Result<MempoolInfo, Reason> {
    let page = MempoolPage {
        limit: Some(PAGE_ROWS),
        skip: Some(skip),
        skip_conflicts: None,
        content: Some(true),
    };
    let mut info = peer.client.mempool_page(page).await?;
    if info.conflicts_total > info.conflicts.len() as u64 {
        let query = MempoolQuery { limit: info.conflicts_total.try_into().ok() };
        info.conflicts = peer.client.mempool(query).await?.conflicts;
    }
    Ok(info)
}

/// The double spends that any node has noticed, each once, in the order of the first node.
fn conflicts(answers: &[(&ReachablePeer, MempoolInfo)]) -> Vec<Conflict> {
    let mut conflicts = Vec::new();
    let mut positions = BTreeMap::new();
    for (peer, info) in answers {
        for it in &info.conflicts {
            let pair = [it.kept.min(it.seen), it.kept.max(it.seen)];
            let position = *positions.entry(pair).or_insert_with(|| {
                let sides = [it.kept, it.seen].map(|id| Side { id, kept_by: Vec::new() });
                conflicts.push(Conflict { utxo: it.coin, sides });
                conflicts.len() - 1
            });
            let [first, second] = &mut conflicts[position].sides;
            let kept = if first.id == it.kept { first } else { second };
            kept.kept_by.push(peer.name.clone());
        }
    }
    conflicts
}
