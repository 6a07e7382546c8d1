//! Devnets: blocks on demand, and the chain's time.

use serde::{Deserialize, Serialize};
use synod_ledger::{Address, BlockId, Height, Tx};
use synod_machine::wire;
use utoipa::ToSchema;

/// The body of `POST /v1/mine`. An empty object makes one block with the transactions that wait.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct MineRequest {
    /// The number of blocks; 1 by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blocks: Option<u32>,
    /// Who gets the rewards; this node's wallet by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub to: Option<Address>,
    /// The first block's parent, if it is not the last block: another branch begins there.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub parent: Option<BlockId>,
    /// The first block's transactions, as hexadecimal. By default those that wait, and none on
    /// another branch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub payments: Option<Vec<String>>,
}

impl MineRequest {
    /// One block with these transactions only, on any parent.
    pub fn branch(parent: BlockId, payments: &[Tx]) -> Self {
        let payments = payments.iter().map(|tx| const_hex::encode(wire::encode(tx))).collect();
        Self { parent: Some(parent), payments: Some(payments), ..Self::default() }
    }
}

/// The answer of `POST /v1/mine`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Mined {
    /// The new blocks, the lowest first.
    pub blocks: Vec<MinedBlock>,
}

/// A block that was made on demand.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MinedBlock {
    /// Its id.
    #[schema(value_type = String)]
    pub id: BlockId,
    /// Its height.
    #[schema(value_type = u64)]
    pub height: Height,
}

/// The time of a devnet with blocks on demand.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ChainTime {
    /// The time of the next block, at the earliest, in milliseconds since 1970.
    pub time_unix_ms: u64,
}
