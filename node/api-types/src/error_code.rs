//! The codes of the API's errors on which the node or its clients act.

use synod_machine::Reject;

/// An error code on which programs act. The API has further codes, which they only report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorCode {
    /// This node's wallet would lose its stake by signing the block.
    AlreadySigned,
    /// A transaction of the requested block is invalid.
    BlockInvalid,
    /// The node has halted and takes no transactions.
    Halted,
    /// The node is still reading old blocks into its index. The same request goes on with that.
    Indexing,
    /// The node is a light client, which stores only headers.
    Light,
    /// The node takes part in no overlay. A light client then cannot look anything up.
    NoOverlay,
    /// No transaction waits for the validators.
    NoPayments,
    /// This node has no stake with which it could make the block.
    NoStake,
    /// The node has deleted the old block.
    Pruned,
    /// The node is stopping.
    Stopping,
    /// The transaction has too many unconfirmed ancestors.
    TooMany,
    /// Too many submitted transactions wait for their result.
    TooManyPending,
    /// An earlier transaction spends one of the UTXOs.
    TxConflict,
    /// The fee is below the minimum.
    TxFeeTooLow,
    /// The transaction spends a coinbase that is not mature yet.
    TxImmature,
    /// One of the UTXOs is spent, or the node does not know it yet.
    TxMissingCoin,
    /// The mempool is full.
    TxPoolFull,
    /// The node does not know whether it has accepted the submitted transaction.
    UnknownResult,
    /// The node does not know the transaction.
    UnknownTransaction,
    /// The node is loading its chain or reorganising.
    Unsettled,
}

impl ErrorCode {
    /// The code with this name, if it is one of these.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|code| code.name() == name)
    }

    /// The code as it is written in the body of an error.
    pub const fn name(self) -> &'static str {
        match self {
            Self::AlreadySigned => "already_signed",
            Self::BlockInvalid => "block_invalid",
            Self::Halted => "halted",
            Self::Indexing => "indexing",
            Self::Light => "light",
            Self::NoOverlay => "no_overlay",
            Self::NoPayments => "no_payments",
            Self::NoStake => "no_stake",
            Self::Pruned => "pruned",
            Self::Stopping => "stopping",
            Self::TooMany => Reject::TooMany.name(),
            Self::TooManyPending => "too_many_pending",
            Self::TxConflict => Reject::TxConflict.name(),
            Self::TxFeeTooLow => Reject::TxFeeTooLow.name(),
            Self::TxImmature => Reject::TxImmature.name(),
            Self::TxMissingCoin => Reject::TxMissingCoin.name(),
            Self::TxPoolFull => Reject::TxPoolFull.name(),
            Self::UnknownResult => "unknown_result",
            Self::UnknownTransaction => "unknown_transaction",
            Self::Unsettled => "unsettled",
        }
    }

    const ALL: [Self; 20] = [
        Self::AlreadySigned,
        Self::BlockInvalid,
        Self::Halted,
        Self::Indexing,
        Self::Light,
        Self::NoOverlay,
        Self::NoPayments,
        Self::NoStake,
        Self::Pruned,
        Self::Stopping,
        Self::TooMany,
        Self::TooManyPending,
        Self::TxConflict,
        Self::TxFeeTooLow,
        Self::TxImmature,
        Self::TxMissingCoin,
        Self::TxPoolFull,
        Self::UnknownResult,
        Self::UnknownTransaction,
        Self::Unsettled,
    ];
}
