//! The status of a transaction that this node has acknowledged.

use serde::{Deserialize, Serialize};
use synod_ledger::Height;

/// The status of an accepted transaction on the active chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TxStatus {
    /// The block at this height contains the transaction.
    Confirmed(Height),
    /// The block at this height spends a UTXO that the transaction needs.
    Conflicted(Height),
    /// The transaction waits for a block.
    Open,
}

impl TxStatus {
    /// The height of the block that has decided the transaction.
    pub(crate) const fn height(self) -> Option<Height> {
        match self {
            Self::Confirmed(height) | Self::Conflicted(height) => Some(height),
            Self::Open => None,
        }
    }
}
