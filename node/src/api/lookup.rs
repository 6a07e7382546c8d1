//! Finds blocks and transactions, in memory and on disk.
//!
//! The index of transactions on disk can lag behind the driver, and the driver may be reorganising.
//! In neither case may a transaction appear lost. A lookup therefore searches recent blocks in
//! memory, too. It reports a transaction as unknown or conflicted only while the ledger is settled,
//! and after the disk has caught up.

mod double_spends;
mod opened;
mod status;

use std::collections::BTreeSet;
use std::iter;
use std::sync::Arc;
use std::time::Duration;

use synod_consensus::TxStatus;
use synod_ledger::{
    Amount, Block, BlockId, BlockNode, BlockStatus, Height, OutPoint, Tx, TxId, Undo,
};

pub use self::double_spends::double_spends;
use self::opened::OpenedBlock;
pub(super) use self::opened::OpenedBlocks;
pub use self::status::{progress, refused, transaction, would_replace};
use super::client::ErrorCode;
use super::error::Failure;
use super::types::{
    AbandonedBlock, BlockRef, RepliesInfo, TransactionInfo, TransactionOutcome, TransactionStatus,
};
use super::{Api, remote, views};
use crate::handle::{Archive, ChainView, FullChainView, View};
use crate::store::StoreError;

/// A block of the block tree.
#[derive(Clone, Debug)]
pub struct BlockPosition {
    /// Its id.
    pub id: BlockId,
    /// Its height.
    pub height: Height,
    /// Zero if it is not on the main chain.
    pub(super) confirmations: u64,
    pub(super) is_final: bool,
    /// The block itself, if it is still in memory.
    recent: Option<Block>,
}

impl BlockPosition {
    pub(super) fn by_id(view: &View<'_>, id: BlockId) -> Option<Self> {
        let height = view.tree.get(&id)?.height();
        let tip_height = view.height();
        let on_main_chain = height <= tip_height
            && view.tree.ancestor(&view.tip(), height).is_some_and(|node| node.id() == id);
        let confirmations = if on_main_chain { tip_height.0 - height.0 + 1 } else { 0 };
        Some(Self {
            id,
            height,
            confirmations,
            is_final: on_main_chain && view.is_final(height),
            recent: view.recent_block(&id),
        })
    }

    /// Finds a block by id or height.
    pub fn find(view: &View<'_>, block: BlockRef) -> Option<Self> {
        match block {
            BlockRef::Height(height) if height <= view.height() => {
                Self::by_id(view, view.tree.ancestor(&view.tip(), height)?.id())
            }
            BlockRef::Height(_) => None,
            BlockRef::Id(id) => Self::by_id(view, id),
        }
    }

    /// The main chain's blocks below the height `before`, newest first.
    pub fn newest(view: &View<'_>, before: Option<Height>, limit: usize) -> Vec<Self> {
        let tip = view.tip();
        let tip_height = view.height();
        let first = match before {
            Some(Height(0)) => None,
            Some(Height(height)) if height <= tip_height.0 => {
                view.tree.ancestor(&tip, Height(height - 1)).map(BlockNode::id)
            }
            Some(_) | None => Some(tip),
        };
        let ids =
            first.into_iter().flat_map(|first| views::ancestors_from(view, first)).take(limit);
        let positions = ids.filter_map(|id| {
            let height = view.tree.get(&id)?.height();
            let recent = view.recent_block(&id);
            Some(Self {
                id,
                height,
                confirmations: tip_height.0 - height.0 + 1,
                is_final: view.is_final(height),
                recent,
            })
        });
        positions.collect()
    }

    /// The same block at a later time.
    pub fn with_confirmations(self, confirmations: u64) -> Self {
        Self { confirmations, ..self }
    }

    /// Whether [`body`](Self::body) needs no disk.
    pub const fn is_in_memory(&self) -> bool {
        self.recent.is_some()
    }

    /// The block itself, from memory or disk. A new block may be in neither, unless the disk has
    /// been [flushed](crate::handle::NodeHandle::flush).
    pub fn body(&self, archive: &dyn Archive) -> Result<Option<Block>, Failure> {
        match &self.recent {
            Some(block) => Ok(Some(block.clone())),
            None => Ok(archive.block(&self.id)?),
        }
    }

    /// The block itself. Waits for it if it is on its way to the disk.
    pub async fn load(&self, api: &Api) -> Result<Option<Block>, Failure> {
        if let Some(block) = &self.recent {
            return Ok(Some(block.clone()));
        }
        let id = self.id;
        read_flushed(api, move |archive| archive.block(&id)).await
    }

    /// The block's undo data, from which amounts and fees follow. Waits for them if they are on
    /// their way to the disk.
    pub async fn undo(&self, api: &Api) -> Result<Option<Arc<Undo>>, Failure> {
        if self.height == Height::GENESIS {
            return Ok(None);
        }
        let id = self.id;
        read_flushed(api, move |archive| archive.undo(&id)).await
    }

    /// Prepares the block for lookups. Returns `Ok(None)` if it is not on disk yet, and an error if
    /// it was pruned.
    async fn open(&self, api: &Api) -> Result<Option<Arc<OpenedBlock>>, Failure> {
        if let Some(opened) = api.opened.get(self.id) {
            return Ok(Some(opened));
        }
        let undo = self.undo(api).await?;
        let (position, archive) = (self.clone(), api.handle.archive());
        let opening = api.read(move || {
            let block = position.body(&*archive)?;
            Ok(block.map(|block| Arc::new(OpenedBlock::new(block, undo.as_deref()))))
        });
        let Some(opened) = opening.await? else {
            let failure = self.missing(Failure::unsettled);
            return if failure == Failure::unsettled() { Ok(None) } else { Err(failure) };
        };
        api.opened.offer(&opened);
        Ok(Some(opened))
    }

    /// Why the block is neither in memory nor on disk: it was pruned if it is old enough for that,
    /// or else the reason is `other`.
    pub fn missing(&self, other: impl FnOnce() -> Failure) -> Failure {
        let is_old = self.confirmations >= PRUNED_CONFIRMATIONS_MIN;
        if is_old { Failure::pruned(self.height) } else { other() }
    }
}

/// Reads a record. If it is missing, waits for the disk to catch up and reads it again.
async fn read_flushed<T: Send + 'static>(
    api: &Api,
    read: impl Fn(&dyn Archive) -> Result<Option<T>, StoreError> + Copy + Send + 'static,
) -> Result<Option<T>, Failure> {
    let attempt = || {
        let archive = api.handle.archive();
        api.read(move || Ok(read(&*archive)?))
    };
    if let Some(record) = attempt().await? {
        return Ok(Some(record));
    }
    api.handle.flush().await?;
    attempt().await
}

/// Where a transaction was found.
#[derive(Clone, Debug)]
enum FoundTx {
    Conflicted(Tx),
    InBlock { block: BlockPosition, index: u32 },
    Pending { tx: Tx, fee: Option<Amount>, amounts: Vec<Amount> },
}

impl FoundTx {
    /// Whether the transaction is pending or on the main chain.
    const fn is_accepted(&self) -> bool {
        match self {
            Self::Conflicted(_) => false,
            Self::InBlock { block, .. } => block.confirmations > 0,
            Self::Pending { .. } => true,
        }
    }
}

/// What the driver of a full node knows of a transaction.
#[derive(Default)]
struct TxState {
    found: Option<FoundTx>,
    status: Option<TxStatus>,
    /// False while the node loads its chain or reorganises.
    settled: bool,
    /// The tip, if the search may have missed blocks that are on their way to the disk.
    unflushed_tip: Option<BlockId>,
    decided: bool,
    replies: Option<RepliesInfo>,
    taken_back: Vec<AbandonedBlock>,
}

/// Looks a transaction up, without its outcome and its conflicts. Returns `Ok(None)` if this node
/// does not know it.
pub(super) async fn find_transaction(
    api: &Api,
    id: TxId,
) -> Result<Option<TransactionInfo>, Failure> {
    let mut flushed_tip = None;
    let mut flushes = 0;
    for _ in 0..ATTEMPTS_MAX {
        let archive = api.handle.archive();
        let indexed = api.read(move || Ok(archive.tx_blocks(&id)?)).await?;
        let read_view = move |view: &View<'_>| match &view.chain_view {
            // The last blocks have not been checked yet.
            ChainView::Full(full) if full.is_loading => Some(TxState::default()),
            ChainView::Full(full) => {
                let replies = full
                    .recent
                    .accepted_reply(&id)
                    .map(|answer| views::replies(view.chain, &answer));
                let is_complete = flushed_tip.is_some_and(|tip| is_in_memory_since(view, tip));
                Some(TxState {
                    found: find(view, full, id, &indexed),
                    status: full.recent.tx_status(&id),
                    settled: view.settled,
                    unflushed_tip: (!is_complete).then(|| view.tip()),
                    decided: full.recent.is_decided(&id),
                    replies,
                    taken_back: abandoned_blocks(view, &indexed),
                })
            }
            ChainView::Light(_) => None,
        };
        let Some(TxState { found, status, settled, unflushed_tip, decided, replies, taken_back }) =
            api.handle.query(read_view).await?
        else {
            return remote::transaction(api, id).await.map(Some);
        };
        // A confirmed transaction may be in a block that is no longer in memory and still being
        // written to disk.
        if settled && unflushed_tip.is_some() && !found.as_ref().is_some_and(FoundTx::is_accepted) {
            if flushes == FLUSHES_MAX {
                break;
            }
            api.handle.flush().await?;
            flushes += 1;
            flushed_tip = unflushed_tip;
            continue;
        }
        let settled =
            settled && !(found.is_none() && matches!(status, Some(TxStatus::Confirmed(_))));
        match found {
            Some(FoundTx::Pending { tx, fee, amounts }) => {
                return Ok(Some(TransactionInfo {
                    decided,
                    replies,
                    taken_back,
                    fee,
                    ..pending(&tx, &amounts)
                }));
            }
            Some(FoundTx::InBlock { block, index }) if settled || block.confirmations > 0 => {
                let opened = block.open(api).await?;
                if let Some(info) = opened.and_then(|it| in_block(&it, &block, id, index)) {
                    return Ok(Some(TransactionInfo { replies, taken_back, ..info }));
                }
                // The block is still being written to disk.
            }
            Some(FoundTx::Conflicted(tx)) if settled => {
                return Ok(Some(TransactionInfo { taken_back, ..conflicted(&tx) }));
            }
            None if settled => return Ok(None),
            Some(FoundTx::Conflicted(_) | FoundTx::InBlock { .. }) | None => {}
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    Err(Failure::unsettled())
}

/// Whether a block on this node's disk confirms the transaction.
pub async fn is_confirmed(api: &Api, id: TxId) -> Result<bool, Failure> {
    let found = match find_transaction(api, id).await {
        // The index has the transaction in an old block of the main chain.
        Err(failure) if failure.is(ErrorCode::Pruned) => return Ok(true),
        found => found?.filter(|info| info.status == TransactionStatus::Confirmed),
    };
    let Some(block) = found.and_then(|info| info.block) else { return Ok(false) };
    let find_entry = move |archive: &dyn Archive| {
        Ok(archive.tx_blocks(&id)?.into_iter().find(|(durable, _)| *durable == block))
    };
    read_flushed(api, find_entry).await?.map(|_| true).ok_or_else(Failure::unsettled)
}

/// Whether the main chain extends `tip`, and [`find`] searches all later blocks in memory. If `tip`
/// was seen before a flush, and the index was read after it, a search then misses no block.
pub(super) fn is_in_memory_since(view: &View<'_>, tip: BlockId) -> bool {
    let mut blocks = views::ancestors_from(view, view.tip()).take(RECENT_BLOCKS + 1);
    blocks.find(|id| *id == tip || view.recent_block(id).is_none()) == Some(tip)
}

/// Describes `tx` if it is neither confirmed nor pending. The node must be settled.
pub(super) fn if_conflicted(
    view: &View<'_>,
    full: &FullChainView<'_>,
    tx: &Tx,
    indexed: &[(BlockId, u32)],
) -> Option<TransactionInfo> {
    if find(view, full, tx.id(), indexed)?.is_accepted() {
        return None;
    }
    let taken_back = abandoned_blocks(view, indexed);
    Some(TransactionInfo { taken_back, ..conflicted(tx) }.judged())
}

/// Finds a transaction in the driver's state. `indexed` has the blocks, on any branch, that contain
/// it according to the index on disk, and its index in each of them.
fn find(
    view: &View<'_>,
    full: &FullChainView<'_>,
    id: TxId,
    indexed: &[(BlockId, u32)],
) -> Option<FoundTx> {
    let indexed = indexed
        .iter()
        .filter_map(|(block, index)| Some((BlockPosition::by_id(view, *block)?, *index)));
    let mut on_other_branch = None;
    for (block, index) in indexed {
        if block.confirmations > 0 {
            return Some(FoundTx::InBlock { block, index });
        }
        on_other_branch = Some(FoundTx::InBlock { block, index });
    }
    if let Some(tx) = full.mempool.get(&id) {
        let amounts = views::pending_amounts(full, tx).unwrap_or_default();
        return Some(FoundTx::Pending { tx: tx.clone(), fee: full.mempool.fee(&id), amounts });
    }
    // The index does not have the genesis.
    let genesis = BlockPosition::by_id(view, view.chain.id());
    for block in BlockPosition::newest(view, None, RECENT_BLOCKS).into_iter().chain(genesis) {
        let index = block.recent.as_ref().and_then(|block| index_in(block, id));
        if let Some(index) = index {
            return Some(FoundTx::InBlock { block, index });
        }
    }
    let conflicting =
        full.mempool.conflicts().map(|conflict| &conflict.seen).find(|seen| seen.id() == id);
    on_other_branch
        .or_else(|| conflicting.map(|tx| FoundTx::Conflicted(tx.clone())))
        .or_else(|| find_acknowledged(full, id))
}

/// Finds a transaction that this node has acknowledged, and that is outside its mempool. So such a
/// transaction is never unknown.
fn find_acknowledged(full: &FullChainView<'_>, id: TxId) -> Option<FoundTx> {
    let tx = full.recent.acknowledged_transaction(&id)?.clone();
    match full.recent.tx_status(&id)? {
        TxStatus::Confirmed(_) => None,
        TxStatus::Open if displacement(full, &tx).is_none() => {
            Some(FoundTx::Pending { tx, fee: None, amounts: Vec::new() })
        }
        TxStatus::Conflicted(_) | TxStatus::Open => Some(FoundTx::Conflicted(tx)),
    }
}

/// The UTXO and the pending transaction by which an acknowledged transaction, or one of its
/// ancestors, was displaced from the mempool.
pub(super) fn displacement(full: &FullChainView<'_>, tx: &Tx) -> Option<(OutPoint, TxId)> {
    let mut seen = BTreeSet::new();
    let mut unchecked = vec![tx];
    while let Some(tx) = unchecked.pop() {
        for coin in tx.inputs.iter().map(|input| input.coin) {
            if let Some(spender) = full.mempool.spender(&coin).filter(|it| *it != tx.id()) {
                return Some((coin, spender));
            }
            if full.recent.tx_status(&coin.tx) == Some(TxStatus::Open) && seen.insert(coin.tx) {
                unchecked.extend(full.recent.acknowledged_transaction(&coin.tx));
            }
        }
    }
    None
}

/// The blocks among `indexed` that this node's main chain has left. A block is valid only once it
/// was connected.
fn abandoned_blocks(view: &View<'_>, indexed: &[(BlockId, u32)]) -> Vec<AbandonedBlock> {
    if !view.settled {
        return Vec::new(); // The main chain is not complete.
    }
    let abandoned = indexed.iter().filter_map(|(block, _)| {
        let node = view.tree.get(block).filter(|node| node.status() == BlockStatus::Valid)?;
        let is_active = node.height() <= view.height()
            && view
                .tree
                .ancestor(&view.tip(), node.height())
                .is_some_and(|active| active.id() == *block);
        (!is_active).then_some(AbandonedBlock { height: node.height(), block: *block })
    });
    let mut abandoned: Vec<AbandonedBlock> = abandoned.collect();
    abandoned.sort();
    abandoned
}

fn index_in(block: &Block, id: TxId) -> Option<u32> {
    if block.coinbase().id() == id {
        return Some(0);
    }
    (1..).zip(block.payments()).find(|(_, tx)| tx.id() == id).map(|(index, _)| index)
}

fn pending(tx: &Tx, amounts: &[Amount]) -> TransactionInfo {
    let info = TransactionInfo { status: TransactionStatus::Pending, ..conflicted(tx) };
    with_amounts(info, tx, amounts)
}

/// Adds what follows from the amounts that the transaction spends. They are empty if they are
/// unknown.
fn with_amounts(info: TransactionInfo, tx: &Tx, amounts: &[Amount]) -> TransactionInfo {
    let fee = views::fee(tx, amounts);
    TransactionInfo { payment: Some(views::payment(tx, amounts.iter().copied())), fee, ..info }
}

/// Describes a transaction that no node has seen.
pub fn unknown(tx: &Tx) -> TransactionInfo {
    TransactionInfo { status: TransactionStatus::Unknown, ..conflicted(tx) }.judged()
}

/// Describes a transaction that is in no block of the main chain because another transaction spends
/// its UTXOs. For other transactions, callers replace the fields that differ.
pub fn conflicted(tx: &Tx) -> TransactionInfo {
    TransactionInfo {
        id: tx.id(),
        status: TransactionStatus::Conflicted,
        outcome: TransactionOutcome::Conflicted,
        confirmations: 0,
        is_final: false,
        decided: false,
        replies: None,
        block: None,
        height: None,
        index: None,
        proof: None,
        payment: Some(views::payment(tx, iter::empty())),
        coinbase: None,
        fee: None,
        bytes: tx.len() as u64,
        taken_back: Vec::new(),
        conflicts: Vec::new(),
        conflicts_with: None,
        conflicted_parent: None,
    }
}

/// Describes the transaction at the leaf `index` of a block.
fn in_block(
    opened: &OpenedBlock,
    position: &BlockPosition,
    id: TxId,
    index: u32,
) -> Option<TransactionInfo> {
    let block = &opened.block;
    let is_confirmed = position.confirmations > 0;
    let info = match (index as usize).checked_sub(1) {
        None => TransactionInfo {
            id,
            payment: None,
            coinbase: Some(views::coinbase(block.coinbase())),
            bytes: synod_machine::wire::encoded_len(block.coinbase()) as u64,
            ..conflicted(&Tx::from(synod_ledger::Payment::default()))
        },
        Some(at) => {
            let tx = block.payments().get(at)?;
            let amounts = if is_confirmed { opened.spent_by(at) } else { None };
            with_amounts(conflicted(tx), tx, amounts.unwrap_or_default())
        }
    };
    if !is_confirmed {
        // The transaction is only on a losing branch and not in the mempool, so its UTXOs are spent
        // or missing on the main chain.
        return Some(info);
    }
    Some(TransactionInfo {
        status: TransactionStatus::Confirmed,
        confirmations: position.confirmations,
        is_final: position.is_final,
        block: Some(position.id),
        height: Some(position.height),
        index: Some(index),
        proof: opened.proof(index as usize),
        ..info
    })
}

/// The number of recent blocks to search in memory, which is as many as a replica keeps there.
pub(super) const RECENT_BLOCKS: usize = 64;
/// A block that the API calls pruned has at least this many confirmations.
pub const PRUNED_CONFIRMATIONS_MIN: u64 = RECENT_BLOCKS as u64 + 1;

/// The interval at which a lookup tries again while the driver is not settled.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// The maximum number of attempts of a lookup, which take about a second in all.
pub(super) const ATTEMPTS_MAX: usize = 50;

/// A lookup gives up if new blocks overtake so many of its flushes, as on a node that catches up.
pub(super) const FLUSHES_MAX: usize = 4;
