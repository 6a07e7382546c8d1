//! The coinbase: the first transaction of a block. It pays the block's producer and spends no
//! UTXOs.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::Bytes;

use crate::{Amount, ChainId, Height, OutPoint, Output, TxId, digest};

/// A coinbase transaction. It pays at most the sum of the subsidy, the block's fees and the rewards
/// for evidence. The coinbase of the genesis creates the initial balances.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coinbase {
    /// The chain on which the coinbase is valid.
    pub chain: ChainId,
    /// The height of the block. Because of it, no two coinbases on a branch have the same id.
    pub height: Height,
    /// An arbitrary number, with which a miner can vary the Merkle root of the block.
    pub extra: u64,
    /// The outputs that the coinbase creates. Empty if the producer claims nothing.
    pub outputs: Vec<Output>,
}

impl Coinbase {
    /// Returns the transaction id.
    pub fn id(&self) -> TxId {
        TxId(digest("coinbase", self))
    }

    /// Returns the Merkle leaf. Like the id, it is a digest of the whole coinbase, but with another
    /// tag.
    pub fn leaf(&self) -> Bytes<32> {
        digest("coinbase leaf", self)
    }

    /// Returns the outputs that the coinbase creates, in order, each with its outpoint.
    pub fn created_outputs(&self) -> impl Iterator<Item = (OutPoint, Output)> + '_ {
        let tx = self.id();
        (0..).zip(&self.outputs).map(move |(index, output)| (OutPoint { tx, index }, *output))
    }

    /// Returns the sum of the outputs, or `None` if it exceeds [`Amount::MAX`].
    pub fn total(&self) -> Option<Amount> {
        Amount::checked_sum(self.outputs.iter().map(|output| output.amount))
    }
}
