//! Draining a node before it leaves its network.

use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, Height};
use utoipa::{IntoParams, ToSchema};

use crate::ItemInfo;

/// The query of `GET /v1/drain`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct DrainQuery {
    /// List the transactions and the files, too.
    #[serde(default)]
    pub transactions: bool,
}

/// The answer of `GET /v1/drain`: what other nodes must have before this one can leave.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DrainInfo {
    /// The last block of its main chain, which is on its disk. For a light client, the genesis.
    #[schema(value_type = String)]
    pub tip: BlockId,
    /// The height of that block.
    #[schema(value_type = u64)]
    pub height: Height,
    /// The transactions that the node has acknowledged and that the blocks up to `tip` have not
    /// decided, in hexadecimal. Left out unless they were asked for and there are any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub transactions: Vec<String>,
    /// The files on its disk, even if it runs without overlays. Left out like the transactions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<ItemInfo>,
}
