//! What a node is asked to do on a devnet ([`synod_consensus::on_demand`]).

use synod_consensus::on_demand::DraftError;
use synod_ledger::{Address, BlockId, Height, Tx};
use synod_machine::Time;
use tokio::sync::oneshot;

/// A request to the protocol thread.
#[derive(Debug)]
pub enum PlayRequest {
    /// Make blocks. The reply is sent once they are on disk.
    Mine {
        /// The blocks.
        order: MineOrder,
        /// Receives their ids, the lowest first.
        reply: oneshot::Sender<Result<Vec<BlockId>, MineError>>,
    },
    /// Set the time of the next block. The reply is sent once it is on disk.
    SetTime {
        /// The time, which must not be before the last block.
        time: Time,
        /// Receives the time of the last block if the new time is before it.
        reply: oneshot::Sender<Result<(), MineError>>,
    },
}

/// The blocks to make.
#[derive(Clone, Debug, Default)]
pub struct MineOrder {
    /// Their number.
    pub blocks: u32,
    /// Who gets the rewards; this node's wallet by default.
    pub to: Option<Address>,
    /// The parent, if another branch begins there.
    pub parent: Option<BlockId>,
    /// The transactions in the first block, by default those in the mempool.
    pub payments: Option<Vec<Tx>>,
}

/// Why no block was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MineError {
    /// The block cannot be drafted.
    #[error(transparent)]
    Draft(#[from] DraftError),
    /// The time is too far in the future.
    #[error("the chain's time cannot be more than 200 years after its beginning")]
    Future,
    /// The block is invalid, because a transaction is.
    #[error("the block of height {height} is invalid, because one of its transactions is")]
    Invalid {
        /// Its height.
        height: Height,
    },
    /// The node is light.
    #[error("a light client makes no blocks")]
    Light,
    /// The node is connecting blocks.
    #[error("the node is loading its chain or reorganising")]
    Loading,
    /// Nothing waits for the validators.
    #[error("no transaction waits at this node, and validators make no empty blocks")]
    NoPayments,
    /// The time is before the last block.
    #[error("the chain's time cannot go back behind its last block")]
    Past,
    /// The parent belongs to an earlier era.
    #[error("no branch can begin before block {first}, the first of the current era")]
    PastEra {
        /// The height of the era block.
        first: Height,
    },
}
