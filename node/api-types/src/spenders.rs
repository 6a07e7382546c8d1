//! Where the outputs of a transaction went.

use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, Height, TxId};
use utoipa::ToSchema;

/// The answer of `GET /v1/transactions/{id}/spenders`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Spenders {
    /// The transaction that created the outputs.
    #[schema(value_type = String)]
    pub id: TxId,
    /// The height of the chain when the list was made.
    #[schema(value_type = u64)]
    pub height: Height,
    /// Its last block.
    #[schema(value_type = String)]
    pub tip: BlockId,
    /// One entry for each output that is spent on the main chain or in the mempool, in order.
    pub spenders: Vec<Spender>,
    /// Present if the list may be partial: the node has pruned blocks up to this height, and their
    /// transactions are missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub pruned_up_to: Option<Height>,
}

/// The transaction that spends an output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct Spender {
    /// The index of the output, from 0.
    pub output: u32,
    /// The id of the spending transaction.
    #[schema(value_type = String)]
    pub tx: TxId,
    /// The height of its block; left out while it is pending.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub height: Option<Height>,
}
