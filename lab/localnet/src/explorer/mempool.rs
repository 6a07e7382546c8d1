//! The nodes' pending transactions, and the double spends that they have noticed.

use futures::{FutureExt as _, TryFutureExt as _};
use serde::Serialize;
use synod_ledger::TxId;
use synod_node::api::types::{CoinRef, MempoolPage};

use crate::explorer::Explorer;
use crate::explorer::poll::Groups;
use crate::explorer::rows::{PAGE_ROWS, Page, TransactionRow};

#[derive(Serialize)]
pub(super) struct MempoolReport {
    groups: Groups<Mempool>,
}

#[derive(PartialEq, Serialize)]
struct Mempool {
    bytes: u64,
    transactions: Page<TransactionRow>,
    conflicts: Page<Conflict>,
}

#[derive(PartialEq, Serialize)]
struct Conflict {
    utxo: CoinRef,
    kept: TxId,
    refused: TxId,
}

impl Explorer {
    pub(super) async fn mempool(&self, skip: u32, skip_conflicts: u32) -> MempoolReport {
        let answers = self.poll.ask_each(self.poll.full(), |peer| {
            let page = MempoolPage {
                limit: Some(PAGE_ROWS),
                skip: Some(skip),
                skip_conflicts: Some(skip_conflicts),
                content: Some(true),
            };
            peer.client.mempool_page(page).err_into().boxed()
        });
        let mut groups = Groups::new();
        for (peer, info) in answers.await {
            let rows = info.entries.iter().filter_map(|entry| {
                let tx = entry.payment.as_ref()?;
                let mut row = self.names.transaction_row(entry.id, &tx.inputs, &tx.outputs);
                // The mempool knows the fee even without the amounts of the inputs.
                row.fee = Some(entry.fee.into());
                Some(row)
            });
            let conflicts = (info.conflicts.iter()).map(|it| Conflict {
                utxo: it.coin,
                kept: it.kept,
                refused: it.seen,
            });
            let mempool = Mempool {
                bytes: info.bytes,
                transactions: Page::new(rows, skip, info.payments),
                conflicts: Page::new(conflicts, skip_conflicts, info.conflicts_total),
            };
            groups.add(peer, mempool);
        }
        MempoolReport { groups }
    }
}
