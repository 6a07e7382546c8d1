//! What a validator of pBFT reports to a client (Castro and Liskov 1999, section 4.1).

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, ChainId, Height, TxId, digest};
use synod_machine::{Bytes, Reject};

use super::INVENTORY_MAX;
use crate::pbft::{Statement, View, VotingRules};
use crate::validators::ValidatorId;

/// A validator's report that it executed transactions of a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reply {
    /// The validator's view, from which the client knows the primary.
    pub view: View,
    /// The block's height.
    pub height: Height,
    /// The block that contains the transactions.
    pub block: BlockId,
    /// The transactions.
    pub payments: Vec<TxId>,
}

impl Statement for Reply {
    fn digest(&self, chain: ChainId) -> Bytes<32> {
        digest("reply", &(chain, self))
    }

    fn check_content(&self, _: ValidatorId, _: &VotingRules) -> Result<(), Reject> {
        if self.payments.len() <= INVENTORY_MAX { Ok(()) } else { Err(Reject::TooMany) }
    }
}
