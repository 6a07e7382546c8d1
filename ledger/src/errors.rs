//! Why a transaction or a block is not valid, and the reason with which a node that sent it is
//! rejected.

use synod_machine::{Bytes, Reject};

use crate::{Amount, BlockId, ChainId, EvidenceError, Height, OutPoint, TxId};

/// Why a transaction is not valid, or why the mempool does not accept it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TxError {
    /// The sum of the inputs or of the outputs exceeds [`Amount::MAX`].
    #[error("the sum of the amounts exceeds the maximum of {} coins", Amount::MAX)]
    AmountOverflow,
    /// The transaction depends on too many unconfirmed transactions.
    #[error("depends on {got} unconfirmed transactions, but at most {expected} are allowed")]
    Ancestors {
        /// The limit of the mempool.
        expected: usize,
        /// The number found before the search stopped.
        got: usize,
    },
    /// An earlier transaction in the mempool spends the same UTXO.
    #[error("UTXO {coin} is already spent by transaction {kept}, which came first")]
    Conflict {
        /// The UTXO that both transactions spend.
        coin: OutPoint,
        /// The transaction in the mempool.
        kept: TxId,
    },
    /// The fee is below the chain's minimum for the mempool.
    #[error("the fee is {got}, but at least {expected} is required")]
    FeeTooLow {
        /// The lowest fee that the mempool accepts.
        expected: Amount,
        /// The fee of the transaction.
        got: Amount,
    },
    /// The transaction belongs to another chain.
    #[error("made for chain {got}, but this is chain {expected}")]
    ForeignChain {
        /// The id of this chain.
        expected: ChainId,
        /// The chain in the transaction.
        got: ChainId,
    },
    /// The mempool is full, and evicting the transactions with lower fee rates would not make
    /// enough room.
    #[error(
        "the mempool is full, and a fee of {got} for {bytes} bytes is too low to evict other \
         transactions"
    )]
    Full {
        /// The fee of the transaction.
        got: Amount,
        /// The length of the transaction, in bytes.
        bytes: usize,
    },
    /// The transaction spends a coinbase output or unbonding stake too early.
    #[error("UTXO {coin} can be spent from height {expected}, but this is height {got}")]
    Immature {
        /// The UTXO.
        coin: OutPoint,
        /// The first height at which the UTXO can be spent.
        expected: Height,
        /// The height of the block with the transaction.
        got: Height,
    },
    /// The transaction has no inputs or too many.
    #[error("{got} inputs, but 1 to {expected} are allowed")]
    InputCount {
        /// The maximum number of inputs allowed.
        expected: usize,
        /// The number of inputs.
        got: usize,
    },
    /// The key of an input does not belong to the UTXO's owner.
    #[error("the key of input {input} does not belong to the owner of the UTXO")]
    Key {
        /// The index of the input, from zero.
        input: usize,
    },
    /// The transaction spends an output that does not exist or was spent before.
    #[error("UTXO {coin} does not exist or is spent")]
    MissingCoin {
        /// The UTXO.
        coin: OutPoint,
    },
    /// The transaction has no outputs or too many.
    #[error("{got} outputs, but 1 to {expected} are allowed")]
    OutputCount {
        /// The maximum number of outputs allowed.
        expected: usize,
        /// The number of outputs.
        got: usize,
    },
    /// The sum of the outputs exceeds the sum of the inputs.
    #[error("the outputs are worth {got}, but the inputs only {expected}")]
    Overspend {
        /// The sum of the inputs.
        expected: Amount,
        /// The sum of the outputs.
        got: Amount,
    },
    /// The signature of an input is missing or not valid.
    #[error("the signature of input {input} is not valid")]
    Signature {
        /// The index of the input, from zero.
        input: usize,
    },
    /// The transaction is too long.
    #[error("{got} bytes long, but at most {expected} are allowed")]
    Size {
        /// The maximum number of bytes allowed.
        expected: usize,
        /// The length of the transaction, in bytes.
        got: usize,
    },
    /// The owner of a staked or unbonding output is not the owner of the inputs.
    #[error(
        "output {output} is stake for another address; only the owner of the spent outputs can \
         lock or unlock stake"
    )]
    StakeForeign {
        /// The index of the output, from zero.
        output: usize,
    },
    /// The inputs of a transaction that locks or unlocks stake have different keys.
    #[error(
        "input {input} has another key; all inputs of a transaction that locks or unlocks stake \
         must have the same key"
    )]
    StakeShared {
        /// The index of the input, from zero.
        input: usize,
    },
    /// The transaction spends stake without keeping it staked or unbonding.
    #[error(
        "spends {expected} of stake, but only {got} stays locked; pay fees and recipients with \
         other UTXOs"
    )]
    StakeSpent {
        /// The stake that the transaction spends.
        expected: Amount,
        /// The sum of the staked and unbonding outputs.
        got: Amount,
    },
    /// The chain does not use proof of stake, but an output is stake.
    #[error("output {output} is stake, but this chain does not use proof of stake")]
    StakeUnknown {
        /// The index of the output, from zero.
        output: usize,
    },
    /// The transaction unlocks more stake than it spends.
    #[error("unlocks {got}, but spends only {expected} of stake")]
    StakeUnlock {
        /// The stake that the transaction spends.
        expected: Amount,
        /// The sum of the unbonding outputs.
        got: Amount,
    },
    /// The transaction spends the same UTXO more than once.
    #[error("UTXO {coin} is spent more than once")]
    Twice {
        /// The UTXO.
        coin: OutPoint,
    },
    /// An output has an amount of zero.
    #[error("output {output} has an amount of zero")]
    ZeroOutput {
        /// The index of the output, from zero.
        output: usize,
    },
}

impl TxError {
    /// Returns the reason with which a node that sent the transaction is rejected.
    pub const fn reason(&self) -> Reject {
        match self {
            Self::AmountOverflow => Reject::TxAmountOverflow,
            Self::Ancestors { .. } => Reject::TooMany,
            Self::Conflict { .. } => Reject::TxConflict,
            Self::FeeTooLow { .. } => Reject::TxFeeTooLow,
            Self::Full { .. } => Reject::TxPoolFull,
            Self::ForeignChain { .. } => Reject::TxForeignChain,
            Self::Immature { .. } => Reject::TxImmature,
            Self::InputCount { .. } | Self::OutputCount { .. } | Self::ZeroOutput { .. } => {
                Reject::TxForm
            }
            Self::Key { .. } => Reject::TxKey,
            Self::MissingCoin { .. } => Reject::TxMissingCoin,
            Self::Overspend { .. } => Reject::TxOverspend,
            Self::Signature { .. } => Reject::TxSignature,
            Self::Size { .. } => Reject::TxSize,
            Self::StakeForeign { .. }
            | Self::StakeShared { .. }
            | Self::StakeSpent { .. }
            | Self::StakeUnknown { .. }
            | Self::StakeUnlock { .. } => Reject::TxStake,
            Self::Twice { .. } => Reject::TxTwice,
        }
    }
}

/// Why a block cannot be connected to the state after its parent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BlockError {
    /// The header belongs to another chain.
    #[error("made for chain {got}, but this is chain {expected}")]
    Chain {
        /// The id of this chain.
        expected: ChainId,
        /// The chain in the header.
        got: ChainId,
    },
    /// The coinbase belongs to another chain.
    #[error("the coinbase was made for chain {got}, but this is chain {expected}")]
    CoinbaseChain {
        /// The id of this chain.
        expected: ChainId,
        /// The chain in the coinbase.
        got: ChainId,
    },
    /// The coinbase has another height than the block.
    #[error("the coinbase was made for height {got}, but the block has height {expected}")]
    CoinbaseHeight {
        /// The height of the block.
        expected: Height,
        /// The height in the coinbase.
        got: Height,
    },
    /// The coinbase has too many outputs.
    #[error("the coinbase has {got} outputs, but at most {expected} are allowed")]
    CoinbaseOutputCount {
        /// The maximum number of outputs allowed.
        expected: usize,
        /// The number of outputs.
        got: usize,
    },
    /// An output of the coinbase is stake.
    #[error("output {output} of the coinbase is stake, which only other transactions can create")]
    CoinbaseStake {
        /// The index of the output, from zero.
        output: usize,
    },
    /// An output of the coinbase has an amount of zero.
    #[error("output {output} of the coinbase has an amount of zero")]
    CoinbaseZeroOutput {
        /// The index of the output, from zero.
        output: usize,
    },
    /// Evidence of double signing is not valid.
    #[error("evidence {index}: {error}")]
    Evidence {
        /// The index of the evidence, from zero.
        index: usize,
        /// Why the evidence is not valid.
        error: EvidenceError,
    },
    /// The block has too much evidence.
    #[error("evidence of {got} cases of double signing, but at most {expected} are allowed")]
    EvidenceCount {
        /// The maximum number of pieces of evidence.
        expected: usize,
        /// The number of pieces of evidence in the block.
        got: usize,
    },
    /// The height is not one more than the parent's.
    #[error("height {got}, but {expected} was expected")]
    Height {
        /// One more than the height of the parent.
        expected: Height,
        /// The height in the header.
        got: Height,
    },
    /// The parent is not the tip of the state to which the block is connected.
    #[error("the parent is {got}, but the tip of the state is {expected}")]
    Parent {
        /// The tip of the state.
        expected: BlockId,
        /// The parent in the header.
        got: BlockId,
    },
    /// A transaction is not valid.
    #[error("transaction {index}: {error}")]
    Payment {
        /// The index of the transaction, from zero. The coinbase does not count.
        index: usize,
        /// Why the transaction is not valid.
        error: TxError,
    },
    /// The Merkle root in the header does not match the content.
    ///
    /// This is the only error that does not make the block's id invalid: another block with the
    /// same header can have content that matches.
    #[error("the Merkle root of the content is {got}, but the header has {expected}")]
    Root {
        /// The root in the header.
        expected: Bytes<32>,
        /// The root of the content.
        got: Bytes<32>,
    },
    /// The block is too long.
    #[error("{got} bytes long, but at most {expected} are allowed")]
    Size {
        /// The maximum number of bytes allowed.
        expected: usize,
        /// The length of the block, in bytes, without its certificate.
        got: usize,
    },
    /// The producer's stake did not win the right to this block, or the seal is not proof of stake.
    #[error("a stake of {got} did not win this second at difficulty {difficulty}")]
    Stake {
        /// The difficulty in the seal; zero if the seal is not proof of stake.
        difficulty: u64,
        /// The eligible stake of the producer.
        got: Amount,
    },
    /// The coinbase pays more than the subsidy, the fees and the rewards for evidence.
    #[error("the coinbase pays {got}, but at most {expected} is allowed")]
    Subsidy {
        /// The maximum amount that the coinbase may pay.
        expected: Amount,
        /// The sum of the coinbase's outputs, or `u64::MAX` if the sum exceeds [`Amount::MAX`].
        got: Amount,
    },
}

impl BlockError {
    /// Returns the reason with which a node that sent the block is rejected.
    pub const fn reason(&self) -> Reject {
        match self {
            Self::Chain { .. } => Reject::BlockForeignChain,
            Self::Parent { .. } => Reject::BlockParent,
            Self::CoinbaseChain { .. }
            | Self::CoinbaseHeight { .. }
            | Self::CoinbaseOutputCount { .. }
            | Self::CoinbaseStake { .. }
            | Self::CoinbaseZeroOutput { .. } => Reject::BlockCoinbase,
            Self::Evidence { error, .. } => error.reason(),
            Self::EvidenceCount { .. } => Reject::BlockEvidence,
            Self::Height { .. } => Reject::BlockHeight,
            Self::Payment { .. } => Reject::BlockTransaction,
            Self::Root { .. } => Reject::BlockRoot,
            Self::Size { .. } => Reject::BlockSize,
            Self::Stake { .. } => Reject::BlockStake,
            Self::Subsidy { .. } => Reject::BlockSubsidy,
        }
    }
}
