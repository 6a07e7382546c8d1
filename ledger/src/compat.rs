//! Deprecated names of this crate's items, for programs written against an earlier release.

use crate::{
    Address, Amount, Block, BlockId, BlockNode, BlockStatus, BlockTree, Certificate, Coinbase,
    ConnectedBlock, Evidence, Height, InsertedHeader, KdfCost, KeyFile, KeyFileError, Mempool,
    MempoolCoinView, NextBlockLimits, NodeIndex, Orphans, OutPoint, Output, RETARGET_WINDOW_MAX,
    RemovedPayments, Rules, SecretKey, SharedHeader, SignatureBatch, SlashedStake, State,
    TreeError, Tx, TxError, TxId, U256,
};

/// Names at the root of the crate.
pub(crate) mod root {
    #[expect(deprecated, reason = "old names stay exported")]
    pub use super::{
        Batch, Connected, Inserted, Loss, Node, Outcome, Outlook, Overlay, Place, Status,
        WINDOW_MAX, check_alone, kernel, remember_valid_signatures, seal, threshold,
    };
}

/// The old name of [`SignatureBatch`].
#[deprecated(note = "renamed to `SignatureBatch`")]
#[doc(hidden)]
pub type Batch = SignatureBatch;

/// The old name of [`RemovedPayments`].
#[deprecated(note = "renamed to `RemovedPayments`")]
#[doc(hidden)]
pub type Connected = RemovedPayments;

/// The old name of [`InsertedHeader`].
#[deprecated(note = "renamed to `InsertedHeader`")]
#[doc(hidden)]
pub type Inserted = InsertedHeader;

/// The old name of [`SlashedStake`].
#[deprecated(note = "renamed to `SlashedStake`")]
#[doc(hidden)]
pub type Loss = SlashedStake;

/// The old name of [`BlockNode`].
#[deprecated(note = "renamed to `BlockNode`")]
#[doc(hidden)]
pub type Node = BlockNode;

/// The old name of [`ConnectedBlock`].
#[deprecated(note = "renamed to `ConnectedBlock`")]
#[doc(hidden)]
pub type Outcome = ConnectedBlock;

/// The old name of [`NextBlockLimits`].
#[deprecated(note = "renamed to `NextBlockLimits`")]
#[doc(hidden)]
pub type Outlook = NextBlockLimits;

/// The old name of [`MempoolCoinView`].
#[deprecated(note = "renamed to `MempoolCoinView`")]
#[doc(hidden)]
pub type Overlay<'a> = MempoolCoinView<'a>;

/// The old name of [`NodeIndex`].
#[deprecated(note = "renamed to `NodeIndex`")]
#[doc(hidden)]
pub type Place = NodeIndex;

/// The old name of [`BlockStatus`].
#[deprecated(note = "renamed to `BlockStatus`")]
#[doc(hidden)]
pub type Status = BlockStatus;

/// The old name of [`RETARGET_WINDOW_MAX`].
#[deprecated(note = "renamed to `RETARGET_WINDOW_MAX`")]
#[doc(hidden)]
pub const WINDOW_MAX: u32 = RETARGET_WINDOW_MAX;

/// The old name of [`check_without_coins`](crate::check_without_coins).
#[deprecated(note = "renamed to `check_without_coins`")]
#[doc(hidden)]
pub fn check_alone(rules: &Rules, tx: &Tx) -> Result<(), TxError> {
    crate::check_without_coins(rules, tx)
}

/// The kernel on a chain with [`Lottery::Parent`](crate::Lottery).
#[deprecated(note = "use `stake_draw`, which takes any seed")]
#[doc(hidden)]
pub fn kernel(parent: &BlockId, owner: &Address, second: u64) -> U256 {
    crate::stake_draw(&parent.0, owner, second)
}

/// The old name of [`encrypt_key`](crate::encrypt_key).
#[deprecated(note = "renamed to `encrypt_key`")]
#[doc(hidden)]
pub fn seal(
    secret: &SecretKey,
    name: &str,
    passphrase: &[u8],
    salt: [u8; 16],
    nonce: [u8; 24],
    cost: KdfCost,
) -> KeyFile {
    crate::encrypt_key(secret, name, passphrase, salt, nonce, cost)
}

/// The old name of [`stake_threshold`](crate::stake_threshold).
#[deprecated(note = "renamed to `stake_threshold`")]
#[doc(hidden)]
pub fn threshold(balance: Amount, difficulty: u64) -> Option<U256> {
    crate::stake_threshold(balance, difficulty)
}

impl Block {
    /// The old name of [`with_certificate`](Self::with_certificate).
    #[deprecated(note = "renamed to `with_certificate`")]
    #[doc(hidden)]
    pub fn certified(&self, certificate: Certificate) -> Self {
        self.with_certificate(certificate)
    }

    /// The old name of [`root_with_evidence`](Self::root_with_evidence).
    #[deprecated(note = "renamed to `root_with_evidence`")]
    #[doc(hidden)]
    pub fn root_with(
        coinbase: &Coinbase,
        payments: &[Tx],
        evidence: &[Evidence],
    ) -> synod_machine::Bytes<32> {
        Self::root_with_evidence(coinbase, payments, evidence)
    }
}

impl BlockTree {
    /// The old name of [`index_of`](Self::index_of).
    #[deprecated(note = "renamed to `index_of`")]
    #[doc(hidden)]
    pub fn find(&self, id: &BlockId) -> Option<NodeIndex> {
        self.index_of(id)
    }

    /// The old name of [`insert_with_arrival`](Self::insert_with_arrival).
    #[deprecated(note = "renamed to `insert_with_arrival`")]
    #[doc(hidden)]
    pub fn insert_as(
        &mut self,
        header: impl Into<SharedHeader>,
        weight: U256,
        arrival: u64,
    ) -> Result<InsertedHeader, TreeError> {
        self.insert_with_arrival(header, weight, arrival)
    }
}

impl Coinbase {
    /// The old name of [`created_outputs`](Self::created_outputs).
    #[deprecated(note = "renamed to `created_outputs`")]
    #[doc(hidden)]
    pub fn made(&self) -> impl Iterator<Item = (OutPoint, Output)> + '_ {
        self.created_outputs()
    }
}

impl crate::Engine {
    /// Like [`as_str`](Self::as_str), but returns `other` for all engines that are not built in.
    #[deprecated(note = "use `as_str`")]
    #[doc(hidden)]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Other(_) => "other",
            Self::Pbft(_) => "pbft",
            Self::Pos(_) => "pos",
            Self::Pow(_) => "pow",
        }
    }
}

impl KeyFile {
    /// The old name of [`decrypt`](Self::decrypt).
    #[deprecated(note = "renamed to `decrypt`")]
    #[doc(hidden)]
    pub fn open(&self, passphrase: &[u8]) -> Result<SecretKey, KeyFileError> {
        self.decrypt(passphrase)
    }
}

impl Mempool {
    /// The old name of [`check_signatures_ahead`](Self::check_signatures_ahead).
    #[deprecated(note = "renamed to `check_signatures_ahead`")]
    #[doc(hidden)]
    pub fn check_ahead(&self, state: &State, rules: &Rules, payments: &[Tx]) {
        self.check_signatures_ahead(state, rules, payments);
    }

    /// The old name of [`remove_for_block`](Self::remove_for_block).
    #[deprecated(note = "renamed to `remove_for_block`")]
    #[doc(hidden)]
    pub fn connected(&mut self, block: &Block) -> RemovedPayments {
        self.remove_for_block(block)
    }

    /// The old name of [`spender`](Self::spender).
    #[deprecated(note = "renamed to `spender`")]
    #[doc(hidden)]
    pub fn is_spent(&self, coin: &OutPoint) -> Option<TxId> {
        self.spender(coin)
    }

    /// The old name of [`coin_view`](Self::coin_view).
    #[deprecated(note = "renamed to `coin_view`")]
    #[doc(hidden)]
    pub const fn over<'a>(&'a self, state: &'a State) -> MempoolCoinView<'a> {
        self.coin_view(state)
    }

    /// The old name of [`mark_verified`](Self::mark_verified).
    #[deprecated(note = "renamed to `mark_verified`")]
    #[doc(hidden)]
    pub fn vouch(&self, payments: &[Tx]) {
        self.mark_verified(payments);
    }
}

impl Orphans {
    /// The old name of [`missing_ancestor`](Self::missing_ancestor).
    #[deprecated(note = "renamed to `missing_ancestor`")]
    #[doc(hidden)]
    pub fn missing_root(&self, id: &BlockId) -> Option<BlockId> {
        self.missing_ancestor(id)
    }
}

impl SharedHeader {
    /// The old name of [`next_difficulty`](Self::next_difficulty).
    #[deprecated(note = "renamed to `next_difficulty`")]
    #[doc(hidden)]
    pub fn difficulty(&self, compute: impl FnOnce() -> u64) -> u64 {
        self.next_difficulty(compute)
    }

    /// The old name of [`next_block_limits`](Self::next_block_limits).
    #[deprecated(note = "renamed to `next_block_limits`")]
    #[doc(hidden)]
    pub fn outlook(&self, compute: impl FnOnce() -> NextBlockLimits) -> NextBlockLimits {
        self.next_block_limits(compute)
    }

    /// The old name of [`has_valid_seal`](Self::has_valid_seal).
    #[deprecated(note = "renamed to `has_valid_seal`")]
    #[doc(hidden)]
    pub fn sealed(&self, compute: impl FnOnce() -> bool) -> bool {
        self.has_valid_seal(compute)
    }
}

impl State {
    /// The old name of [`last_slashed_at`](Self::last_slashed_at).
    #[deprecated(note = "renamed to `last_slashed_at`")]
    #[doc(hidden)]
    pub fn loss_of(&self, owner: &Address) -> Option<Height> {
        self.last_slashed_at(owner)
    }

    /// The old name of [`eligible_stake`](Self::eligible_stake).
    #[deprecated(note = "renamed to `eligible_stake`")]
    #[doc(hidden)]
    pub fn recorded_stake(&self, owner: &Address) -> Amount {
        self.eligible_stake(owner)
    }

    /// The old name of [`eligible_stake_max`](Self::eligible_stake_max).
    #[deprecated(note = "renamed to `eligible_stake_max`")]
    #[doc(hidden)]
    pub fn stake_bound(&self, owner: &Address, shared: Height, parent: Height) -> Option<Amount> {
        self.eligible_stake_max(owner, shared, parent)
    }
}

impl Tx {
    /// The old name of [`created_outputs`](Self::created_outputs).
    #[deprecated(note = "renamed to `created_outputs`")]
    #[doc(hidden)]
    pub fn made(&self) -> impl Iterator<Item = (OutPoint, Output)> + '_ {
        self.created_outputs()
    }
}

/// Does nothing. It was a cache, so it must not make further signatures valid.
#[deprecated(note = "simulations use `accept_keyed_hashes` and `SecretKey::simulated`")]
#[doc(hidden)]
pub fn remember_valid_signatures() {}
