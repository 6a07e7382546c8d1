//! Eras: the parts of a chain between the switches of its consensus.

use serde::{Deserialize, Serialize};
use synod_ledger::{Amount, BlockId, ChainId, Height};
use utoipa::ToSchema;

/// An element of `GET /v1/eras`: a part of the chain with one engine and one set of validators.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EraInfo {
    /// Its number. The genesis begins era 1.
    pub number: u32,
    /// The id that its headers and votes name. Transactions name the chain's id in every era.
    #[schema(value_type = String)]
    pub id: ChainId,
    /// Its consensus engine.
    pub engine: String,
    /// Its first block.
    #[schema(value_type = String)]
    pub block: BlockId,
    /// That block's height.
    #[schema(value_type = u64)]
    pub height: Height,
    /// That block's timestamp.
    pub time_unix_ms: u64,
    /// The names of its validators. Empty under proof of work and proof of stake.
    pub validators: Vec<String>,
    /// The stake that the switch has added to the supply, in base units. 0 in era 1.
    #[schema(value_type = u64)]
    pub created_stake: Amount,
}
