//! The reasons for which a protocol rejects what a remote peer sent.

use core::fmt;

/// A mistake of a remote peer. Hosts count mistakes, and metrics show each count under the
/// mistake's [`name`](Reject::name).
///
/// `Block…` variants are about a block or its header, `Tx…` about a transaction, `Vote…` about
/// Byzantine agreement, and `Node…`, `Query…` and `Value…` about overlays.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Reject {
    /// The coinbase is invalid. If it only pays too much, the reason is `BlockSubsidy`.
    BlockCoinbase,
    /// Evidence of double signing is invalid or was already used, or there is too much of it.
    BlockEvidence,
    /// Evidence of double signing, on a chain that does not punish it.
    BlockEvidenceOff,
    /// A header of another chain.
    BlockForeignChain,
    /// The height is not the parent's height plus one.
    BlockHeight,
    /// The parent is unknown or invalid.
    BlockParent,
    /// The Merkle root does not match the transactions.
    BlockRoot,
    /// The seal (proof of work, proof of stake or certificate) is invalid.
    BlockSeal,
    /// The block is larger than the chain allows.
    BlockSize,
    /// The minter's stake did not win this block.
    BlockStake,
    /// The coinbase pays more than the subsidy, the fees and the rewards for evidence.
    BlockSubsidy,
    /// The difficulty target is not the one that the retarget rule gives.
    BlockTarget,
    /// The timestamp is too far in the future.
    BlockTimeFuture,
    /// The timestamp is too early: not later than the median of the preceding blocks with proof of
    /// work, or not later than the parent's with another engine.
    BlockTimePast,
    /// A transaction is invalid in this block.
    BlockTransaction,
    /// Content that does not match the requested hash.
    ContentHash,
    /// Bytes that are not the canonical encoding of a message, or a list of headers that does not
    /// form a chain.
    Malformed,
    /// An overlay message names another node where it must name its sender, or gives this peer's id
    /// to another node.
    NodeForeign,
    /// An overlay message names a node whose id cannot be at that position on the ring.
    NodePlace,
    /// A message has more bytes, or a gossip message more list items, than its type allows.
    Oversized,
    /// A query or an answer with more hops than allowed.
    QueryHops,
    /// A list in a query or an answer is too long, out of order, or has duplicates.
    QueryList,
    /// More requests, announcements or list items than one peer may send, or a transaction that
    /// depends on too many unconfirmed ones.
    TooMany,
    /// The sum of the amounts overflows.
    TxAmountOverflow,
    /// The number of inputs or outputs is not allowed, or an output has amount 0.
    TxForm,
    /// A transaction for another chain.
    TxForeignChain,
    /// The fee is below the minimum of the mempool.
    TxFeeTooLow,
    /// The transaction spends a coinbase output that is not mature yet.
    TxImmature,
    /// The public key does not match the address of the spent output.
    TxKey,
    /// The transaction spends an output that does not exist or is already spent.
    TxMissingCoin,
    /// The outputs are worth more than the inputs.
    TxOverspend,
    /// The transaction spends an output that another transaction in the mempool spends.
    TxConflict,
    /// The mempool is full.
    TxPoolFull,
    /// The transaction is larger than allowed.
    TxSize,
    /// A signature is invalid.
    TxSignature,
    /// The transaction creates, spends or unlocks stake in a way that is not allowed.
    TxStake,
    /// The transaction spends the same output twice.
    TxTwice,
    /// An answer without a request, or a message that this peer does not serve.
    Unsolicited,
    /// A stored value, or an answer that contains values, has the wrong form, for example the wrong
    /// length.
    ValueForm,
    /// A certificate does not prove its claim.
    VoteCertificate,
    /// A view change with invalid proofs.
    VoteChange,
    /// A new view that does not follow from the view changes that it includes.
    VoteNewView,
    /// A backup sent what only the primary may send, or the primary sent what only backups may
    /// send.
    VotePrimary,
    /// A proposal is invalid, or does not match the pre-prepare or certificate that names it.
    VoteProposal,
    /// The signature is not the validator's.
    VoteSignature,
    /// The voter is not a validator.
    VoteStranger,
}

impl Reject {
    /// Whether only a faulty or malicious peer causes this.
    ///
    /// The other mistakes also happen between honest peers, for example when a transaction arrives
    /// after a block that confirms a conflicting transaction, or when a sender's clock is slightly
    /// fast.
    pub const fn is_fault(self) -> bool {
        !matches!(
            self,
            Self::BlockParent
                | Self::BlockTimeFuture
                | Self::TxConflict
                | Self::TxFeeTooLow
                | Self::TxImmature
                | Self::TxMissingCoin
                | Self::TxPoolFull
                | Self::TooMany
                | Self::Unsolicited
        )
    }

    /// The name in metrics, logs and JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::BlockCoinbase => "block_coinbase",
            Self::BlockEvidence => "block_evidence",
            Self::BlockEvidenceOff => "block_evidence_off",
            Self::BlockForeignChain => "block_foreign_chain",
            Self::BlockHeight => "block_height",
            Self::BlockParent => "block_parent",
            Self::BlockRoot => "block_root",
            Self::BlockSeal => "block_seal",
            Self::BlockSize => "block_size",
            Self::BlockStake => "block_stake",
            Self::BlockSubsidy => "block_subsidy",
            Self::BlockTarget => "block_target",
            Self::BlockTimeFuture => "block_time_future",
            Self::BlockTimePast => "block_time_past",
            Self::BlockTransaction => "block_transaction",
            Self::ContentHash => "content_hash",
            Self::Malformed => "malformed",
            Self::NodeForeign => "node_foreign",
            Self::NodePlace => "node_place",
            Self::Oversized => "oversized",
            Self::QueryHops => "query_hops",
            Self::QueryList => "query_list",
            Self::TooMany => "too_many",
            Self::TxAmountOverflow => "tx_amount_overflow",
            Self::TxForm => "tx_form",
            Self::TxForeignChain => "tx_foreign_chain",
            Self::TxFeeTooLow => "tx_fee_too_low",
            Self::TxImmature => "tx_immature",
            Self::TxKey => "tx_key",
            Self::TxMissingCoin => "tx_missing_coin",
            Self::TxOverspend => "tx_overspend",
            Self::TxConflict => "tx_conflict",
            Self::TxPoolFull => "tx_pool_full",
            Self::TxSize => "tx_size",
            Self::TxSignature => "tx_signature",
            Self::TxStake => "tx_stake",
            Self::TxTwice => "tx_twice",
            Self::Unsolicited => "unsolicited",
            Self::ValueForm => "value_form",
            Self::VoteCertificate => "vote_certificate",
            Self::VoteChange => "vote_change",
            Self::VoteNewView => "vote_new_view",
            Self::VotePrimary => "vote_primary",
            Self::VoteProposal => "vote_proposal",
            Self::VoteSignature => "vote_signature",
            Self::VoteStranger => "vote_stranger",
        }
    }
}

impl fmt::Display for Reject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
