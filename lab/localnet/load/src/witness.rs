//! The node whose chain a load follows, and the ranking by which that node is chosen.

use futures::future::BoxFuture;
use synod_ledger::Height;
use synod_node::api::client::Client;
use synod_node::api::types::Status;

/// The node whose chain a load follows.
pub struct Witness {
    /// A client of its API.
    pub client: Client,
    /// Its status when it was chosen.
    pub status: Status,
    /// Completes with the next witness when another node overtakes this node, or this node is
    /// removed.
    pub successor: BoxFuture<'static, Self>,
}

/// How good a node's chain is. The fields are compared in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ChainRank {
    /// Whether the node stores blocks.
    pub is_full: bool,
    /// Whether the node is honest. A Byzantine node may have blocks that it shows to nobody.
    pub is_honest: bool,
    /// Whether the node has connected its stored blocks.
    pub is_settled: bool,
    /// The number of the node's era. It outranks the final height, because a switch can drop final
    /// blocks.
    pub era: u32,
    /// The height of its last final block.
    pub final_height: Option<Height>,
    /// The length of `weight`. The weight is a hexadecimal number without leading zeros, so a
    /// longer weight is greater.
    pub weight_digits: usize,
    /// The weight of its chain.
    pub weight: String,
}

impl ChainRank {
    /// The rank of the node with this status.
    pub fn of(status: &Status) -> Self {
        Self {
            is_full: !status.light,
            is_honest: status.adversary.as_deref().is_none_or(|name| name == "honest"),
            is_settled: status.settled,
            era: status.era_number(),
            final_height: status.last_final.map(|block| block.height),
            weight_digits: status.work.len(),
            weight: status.work.clone(),
        }
    }
}
