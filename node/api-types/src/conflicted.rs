//! The transactions that have lost a double spend.

use serde::{Deserialize, Serialize};
use synod_ledger::{Address, TxId};
use utoipa::{IntoParams, ToSchema};

use super::transactions::TransactionInfo;

/// The query of `GET /v1/conflicted`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct ConflictedQuery {
    /// List only transactions from or to this address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(value_type = Option<String>)]
    pub address: Option<Address>,
    /// List only transactions that spend one of the same UTXOs as the one with this id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(value_type = Option<String>)]
    pub rival_of: Option<TxId>,
    /// The number of transactions (default 25, at most 100).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u32>,
}

/// The answer of `GET /v1/conflicted`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ConflictedList {
    /// Those of stale blocks, from the highest down, and then those that the mempool refused.
    pub transactions: Vec<TransactionInfo>,
    /// Whether there may be more: beyond the limit, or in stale blocks that were not searched.
    pub is_partial: bool,
}
