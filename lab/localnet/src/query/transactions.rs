//! Lists a node's latest transactions, or an address's transactions from the node's index.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use serde::Serialize;
use synod_ledger::{Address, Height, TxId};
use synod_node::api::client::{ApiError, ClientError, ErrorCode};
use synod_node::api::types::{
    BlockRef, BlockSummary, ChainQuery, HistoryPage, HistoryQuery, MempoolQuery, OutputInfo,
    PaymentInfo, TransactionStatus,
};

use crate::error::LocalnetError;
use crate::query::reach::ReachablePeer;
use crate::query::transaction_report::is_unknown;

/// A transaction in a list.
#[derive(Clone, Debug, Serialize)]
pub struct ListedTransaction {
    /// The transaction's id.
    pub id: TxId,
    /// Whether it is confirmed.
    pub status: TransactionStatus,
    /// The height of its block.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub height: Option<Height>,
    /// The number of UTXOs that it spends.
    pub inputs: usize,
    /// The owners of the UTXOs that it spends, without duplicates.
    pub from: Vec<Address>,
    /// Its outputs.
    pub outputs: Vec<OutputInfo>,
}

/// The result of [`ReachablePeer::transactions`].
#[derive(Clone, Debug, Default, Serialize)]
pub struct TransactionList {
    /// The transactions.
    pub transactions: Vec<ListedTransaction>,
    /// Why more transactions may exist. `None` if the list is complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partial: Option<Partial>,
}

/// Why a list of transactions ends early.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "reason")]
pub enum Partial {
    /// The search reached the requested number of blocks.
    Blocks {
        /// The highest block that was not searched.
        height: Height,
    },
    /// The list has as many transactions as were asked for, and there are more.
    Limit,
    /// More transactions are pending than the API lists.
    Mempool,
    /// The node has deleted the older blocks.
    Pruned {
        /// The highest pruned block that the list needs.
        height: Height,
    },
}

/// Repeats a request while the node builds its index for it. The node indexes only during a
/// request, so a pause would not help.
pub(super) async fn until_indexed<T, F: Future<Output = Result<T, ClientError>>>(
    request: impl Fn() -> F,
) -> Result<T, ClientError> {
    let deadline = Instant::now() + INDEXING_TIME_MAX;
    loop {
        match request().await {
            Err(ClientError::Api(error))
                if error.is(ErrorCode::Indexing) && Instant::now() < deadline => {}
            answer => return answer,
        }
    }
}

impl ReachablePeer {
    /// Lists up to `limit` transactions, pending ones first, then those of the last `blocks`
    /// blocks. With an address, only transactions from or to it are listed.
    pub async fn transactions(
        &self,
        address: Option<Address>,
        blocks: u64,
        limit: usize,
    ) -> Result<TransactionList, LocalnetError> {
        // Fetch one extra transaction to detect whether the limit truncates the list.
        let wanted = limit.saturating_add(1);
        let end = self.status.height.0.saturating_sub(blocks);
        let mut list = match address {
            Some(address) => self.indexed_transactions(address, end, wanted).await?,
            None => self.latest_transactions(end, wanted).await?,
        };
        if list.transactions.len() > limit {
            list.transactions.truncate(limit);
            list.partial = Some(Partial::Limit);
        }
        let unsearched = (end > 0).then_some(Partial::Blocks { height: Height(end) });
        list.partial = list.partial.or(unsearched);
        Ok(list)
    }

    /// Reads the mempool and the blocks above height `end`, until it has `wanted` transactions.
    async fn latest_transactions(
        &self,
        end: u64,
        wanted: usize,
    ) -> Result<TransactionList, LocalnetError> {
        let mut list = TransactionList::default();
        let mempool = self.client.mempool(MempoolQuery { limit: Some(PENDING_MAX) }).await;
        for entry in mempool.map_err(|error| self.error(error))?.entries {
            if list.transactions.len() >= wanted {
                break;
            }
            list.transactions.extend(self.pending_transaction(entry.id).await?);
        }
        if self.status.mempool.payments > PENDING_MAX.into() {
            list.partial = Some(Partial::Mempool);
        }
        let mut height = self.status.height.0;
        while height > end && list.transactions.len() < wanted {
            let Some(summaries) = self.summaries(height, end).await? else {
                return Ok(list.pruned_up_to(Height(height)));
            };
            for summary in summaries {
                height = summary.height.0.saturating_sub(1);
                if summary.payments == 0 || list.transactions.len() >= wanted {
                    continue;
                }
                match self.transactions_in(BlockRef::Id(summary.id), None).await? {
                    Some(found) => list.transactions.extend(found),
                    None => return Ok(list.pruned_up_to(summary.height)),
                }
            }
        }
        Ok(list)
    }

    /// Like `latest_transactions`, for one address. Reads only the blocks that the node's index
    /// lists for the address.
    async fn indexed_transactions(
        &self,
        address: Address,
        end: u64,
        wanted: usize,
    ) -> Result<TransactionList, LocalnetError> {
        for _ in 0..READINGS_MAX {
            if let Some(list) = self.read_index(address, end, wanted).await? {
                return Ok(list);
            }
        }
        let what = format!("{} keeps reorganising its chain; try again", self.name);
        Err(LocalnetError::Check { what })
    }

    /// Makes one attempt to list an address's transactions. Returns `None` if a reorganisation has
    /// replaced one of their blocks since the index was read.
    async fn read_index(
        &self,
        address: Address,
        end: u64,
        wanted: usize,
    ) -> Result<Option<TransactionList>, LocalnetError> {
        let mut list = TransactionList::default();
        let mut last_read = None;
        let mut page =
            self.history_page(address, &HistoryQuery { limit: None, before: None }).await?;
        loop {
            if let Some(height) = page.pruned_up_to.filter(|height| height.0 > end) {
                list = list.pruned_up_to(height);
            }
            for entry in page.transactions {
                if list.transactions.len() >= wanted {
                    return Ok(Some(list));
                }
                let Some(height) = entry.height else {
                    list.transactions.extend(self.pending_transaction(entry.id).await?);
                    continue;
                };
                if height.0 <= end {
                    return Ok(Some(list));
                }
                if entry.coinbase || last_read == Some(height) {
                    continue;
                }
                last_read = Some(height);
                let found =
                    match self.transactions_in(BlockRef::Height(height), Some(address)).await {
                        Err(error) if is_unknown(&error) => return Ok(None),
                        found => found?,
                    };
                let Some(found) = found else { return Ok(Some(list.pruned_up_to(height))) };
                if !found.iter().any(|tx| tx.id == entry.id) {
                    return Ok(None);
                }
                list.transactions.extend(found);
            }
            if page.next.is_none() {
                return Ok(Some(list));
            }
            page = self
                .history_page(address, &HistoryQuery { limit: None, before: page.next })
                .await?;
        }
    }

    /// A page of an address's history. Waits while the node builds its index.
    pub(crate) async fn history_page(
        &self,
        address: Address,
        query: &HistoryQuery,
    ) -> Result<HistoryPage, LocalnetError> {
        until_indexed(|| self.client.history(address, query)).await.map_err(|it| self.error(it))
    }

    /// A block's transactions, or those that involve an address. `None` if the block is pruned.
    async fn transactions_in(
        &self,
        block: BlockRef,
        address: Option<Address>,
    ) -> Result<Option<Vec<ListedTransaction>>, LocalnetError> {
        let block = match self.client.block(block).await {
            Err(ClientError::Api(error)) if error.is(ErrorCode::Pruned) => return Ok(None),
            block => block.map_err(|error| self.error(error))?,
        };
        let height = Some(block.summary.height);
        let found = block.transactions.into_iter().filter(|tx| involves(&tx.payment, address));
        let status = TransactionStatus::Confirmed;
        Ok(Some(
            found.map(|tx| ListedTransaction::new(tx.id, status, height, tx.payment)).collect(),
        ))
    }

    /// The blocks from height `top` down to height `end`, which is excluded. If the range exceeds
    /// the API's limit, the lower blocks are left out. `None` if block `top` is pruned.
    async fn summaries(
        &self,
        top: u64,
        end: u64,
    ) -> Result<Option<Vec<BlockSummary>>, LocalnetError> {
        let limit = u32::try_from((top - end).min(BLOCKS_MAX))
            .expect("the API's maximum fits into 32 bits");
        let query = ChainQuery { before: Some(top + 1), limit: Some(limit) };
        let found = match self.client.chain(query).await {
            Err(ClientError::Api(error)) if error.is(ErrorCode::Pruned) => return Ok(None),
            found => found.map_err(|error| self.error(error))?,
        };
        if found.is_empty() {
            return Err(LocalnetError::Check {
                what: format!("{} has no block at height {top}", self.name),
            });
        }
        Ok(Some(found))
    }

    /// Fetches a transaction that was listed as pending. `None` if the node has dropped it since.
    async fn pending_transaction(
        &self,
        id: TxId,
    ) -> Result<Option<ListedTransaction>, LocalnetError> {
        let info = match self.client.transaction(id).await {
            Err(ClientError::Api(ApiError { status: 404, .. })) => return Ok(None),
            info => info.map_err(|error| self.error(error))?,
        };
        Ok(info
            .payment
            .map(|payment| ListedTransaction::new(id, info.status, info.height, payment)))
    }
}

impl ListedTransaction {
    fn new(
        id: TxId,
        status: TransactionStatus,
        height: Option<Height>,
        payment: PaymentInfo,
    ) -> Self {
        let owners =
            payment.inputs.iter().map(|input| input.key.address()).collect::<BTreeSet<_>>();
        let from = Vec::from_iter(owners);
        Self { id, status, height, inputs: payment.inputs.len(), from, outputs: payment.outputs }
    }
}

impl TransactionList {
    fn pruned_up_to(self, height: Height) -> Self {
        Self { partial: Some(Partial::Pruned { height }), ..self }
    }
}

/// The maximum number of attempts to read a list that reorganisations keep interrupting.
const READINGS_MAX: usize = 5;
/// How long to wait for the node to build its index. After a timeout, the next request resumes the
/// indexing.
const INDEXING_TIME_MAX: Duration = Duration::from_secs(300);
/// The maximum number of blocks that the API lists at once.
const BLOCKS_MAX: u64 = 500;
/// The maximum number of pending transactions that the API lists.
const PENDING_MAX: u32 = 10_000;

/// Whether a transaction pays the address or spends its UTXOs. Without an address, this is true for
/// every transaction.
fn involves(payment: &PaymentInfo, address: Option<Address>) -> bool {
    let Some(address) = address else { return true };
    payment.outputs.iter().any(|output| output.to == address)
        || payment.inputs.iter().any(|input| input.key.address() == address)
}

#[cfg(test)]
mod tests {
    use synod_ledger::{Amount, OutputKind};
    use synod_machine::Bytes;

    use super::*;

    #[test]
    fn a_payment_involves_the_address_that_it_pays() {
        let to = Address(Bytes([1; 20]));
        let payment = PaymentInfo {
            inputs: Vec::new(),
            outputs: vec![OutputInfo { amount: Amount(1), to, kind: OutputKind::Plain }],
        };
        assert!(involves(&payment, None));
        assert!(involves(&payment, Some(to)));
        assert!(!involves(&payment, Some(Address(Bytes([2; 20])))));
    }
}
