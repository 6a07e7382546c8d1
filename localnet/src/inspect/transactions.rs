//! Lists of transactions: the pending ones, and those of the last blocks.

use serde::Serialize;
use synod_ledger::{Address, Height, TxId};
use synod_node::api::client::{ApiError, ClientError, ErrorCode};
use synod_node::api::types::{
    BlockRef, BlockSummary, ChainQuery, MempoolQuery, OutputInfo, PaymentInfo, TransactionStatus,
};

use crate::error::LocalnetError;
use crate::nodes::reach::ReachablePeer;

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
    /// What it pays.
    pub outputs: Vec<OutputInfo>,
}

/// The result of [`ReachablePeer::transactions`].
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct TransactionList {
    /// The transactions.
    pub transactions: Vec<ListedTransaction>,
    /// Why further transactions may exist, unless the list is complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partial: Option<Partial>,
}

/// Why a list of transactions ends early.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "reason")]
pub enum Partial {
    /// Only so many blocks were to be searched.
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
        /// The highest of them.
        height: Height,
    },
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
        // One transaction more tells whether the limit cuts the list.
        let wanted = limit.saturating_add(1);
        let mut found = self.pending_transactions(address, wanted).await?;
        let mut partial =
            (self.status.mempool.payments > PENDING_MAX.into()).then_some(Partial::Mempool);
        let mut height = self.status.height.0;
        let end = height.saturating_sub(blocks);
        while height > end && found.len() < wanted {
            let Some(summaries) = self.summaries(height, end).await? else {
                partial = Some(Partial::Pruned { height: Height(height) });
                break;
            };
            for summary in summaries {
                height = summary.height.0.saturating_sub(1);
                if summary.payments == 0 || found.len() >= wanted {
                    continue;
                }
                let block = self
                    .client
                    .block(BlockRef::Id(summary.id))
                    .await
                    .map_err(|error| self.error(error))?;
                let confirmed =
                    block.transactions.into_iter().filter(|tx| involves(&tx.payment, address));
                found.extend(confirmed.map(|tx| ListedTransaction {
                    id: tx.id,
                    status: TransactionStatus::Confirmed,
                    height: Some(summary.height),
                    inputs: tx.payment.inputs.len(),
                    outputs: tx.payment.outputs,
                }));
            }
        }
        if found.len() > limit {
            found.truncate(limit);
            partial = Some(Partial::Limit);
        }
        let unsearched = (end > 0).then_some(Partial::Blocks { height: Height(end) });
        Ok(TransactionList { transactions: found, partial: partial.or(unsearched) })
    }

    /// The blocks from height `top` down to height `end`, which is excluded. If these are more than
    /// the API lists at once, the lower blocks are left out. `None` if block `top` is pruned.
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

    async fn pending_transactions(
        &self,
        address: Option<Address>,
        limit: usize,
    ) -> Result<Vec<ListedTransaction>, LocalnetError> {
        let mempool = self.client.mempool(MempoolQuery { limit: Some(PENDING_MAX) }).await;
        let mut found = Vec::new();
        for entry in mempool.map_err(|error| self.error(error))?.entries {
            if found.len() >= limit {
                break;
            }
            let info = match self.client.transaction(entry.id).await {
                Ok(info) => info,
                // The transaction has left the mempool in the meantime.
                Err(ClientError::Api(ApiError { status: 404, .. })) => continue,
                Err(error) => return Err(self.error(error)),
            };
            let Some(payment) = info.payment.filter(|payment| involves(payment, address)) else {
                continue;
            };
            found.push(ListedTransaction {
                id: entry.id,
                status: info.status,
                height: info.height,
                inputs: payment.inputs.len(),
                outputs: payment.outputs,
            });
        }
        Ok(found)
    }
}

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
