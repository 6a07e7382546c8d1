//! Copies transactions from one node to another: lists, fetches and submits them through the APIs.
//!
//! A node persists the transactions that are submitted to it, so resubmitting its own mempool saves
//! the mempool to disk. The calling operations decide when to copy, and to which node.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::{join_all, try_join_all};
use synod_ledger::{BlockId, Tx, TxId};
use synod_node::api::client::{ApiError, ClientError, ErrorCode};
use synod_node::api::types::{BlockRef, MempoolEntry, MempoolPage};

use crate::error::LocalnetError;
use crate::poll::Poll;
use crate::query::reach::ReachablePeer;
use crate::query::side::Side;

/// The entries of a node's mempool, from all its pages.
pub(crate) struct Mempool {
    entries: Vec<MempoolEntry>,
    /// Whether the mempool changed between two pages, so that entries may be missing.
    pub(crate) has_shifted: bool,
}

impl Mempool {
    pub(crate) async fn of(peer: &ReachablePeer) -> Result<Self, LocalnetError> {
        let mut entries = Vec::new();
        let mut sizes = BTreeSet::new();
        loop {
            let skip = Some(entries.len() as u32);
            let query = MempoolPage { limit: Some(u32::MAX), skip, ..MempoolPage::default() };
            let page = peer.client.mempool_page(query).await.map_err(|error| peer.error(error))?;
            sizes.insert(page.payments);
            let is_empty = page.entries.is_empty();
            entries.extend(page.entries);
            if is_empty || entries.len() as u64 >= page.payments {
                return Ok(Self { entries, has_shifted: sizes.len() > 1 });
            }
        }
    }

    /// Like [`of`](Self::of), but lists the mempool again while it changes between two pages.
    async fn whole(peer: &ReachablePeer) -> Result<Self, LocalnetError> {
        let poll = Poll::within(LISTING_TIME_MAX);
        loop {
            let mempool = Self::of(peer).await?;
            if !mempool.has_shifted {
                return Ok(mempool);
            }
            if !poll.again().await {
                let what = format!("listing the mempool of {}, which keeps changing", peer.name);
                return Err(poll.timed_out(what, Vec::new()));
            }
        }
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = TxId> {
        self.entries.iter().map(|entry| entry.id)
    }

    /// The transactions that the node also has on its disk.
    pub(crate) fn stored_ids(&self) -> impl Iterator<Item = TxId> {
        self.entries.iter().filter(|entry| entry.pinned).map(|entry| entry.id)
    }
}

const LISTING_TIME_MAX: Duration = Duration::from_secs(30);

/// Submits to `target` the transactions that it lacks: those pending at other nodes on its side of
/// a partition, and those in blocks that tie with its chain. If two transactions conflict, `target`
/// keeps the one that it already has.
pub(crate) async fn gather(side: &Side, target: &ReachablePeer) -> Result<(), LocalnetError> {
    let mut known = Mempool::whole(target).await?.ids().collect::<BTreeSet<_>>();
    let mut seen_blocks = BTreeSet::from([target.status_now().await?.tip]);
    let mut missing = Vec::new();
    for peer in side.peers().iter().filter(|peer| peer.name != target.name) {
        let ids = Vec::from_iter(Mempool::whole(peer).await?.ids().filter(|id| known.insert(*id)));
        fetch(peer, &ids, &mut missing).await?;
        missing.extend(branch_payments(peer, target, &mut seen_blocks).await?);
    }
    submit_unless_contradicted(target, missing).await
}

/// Ensures that each pending transaction is on the disk of at least one node of `side`. The node
/// that acknowledged and stored a transaction may no longer be on this side.
pub(crate) async fn store_pending(side: &Side) -> Result<(), LocalnetError> {
    let mempools = try_join_all(side.peers().iter().map(Mempool::whole)).await?;
    let mut stored = mempools.iter().flat_map(Mempool::stored_ids).collect::<BTreeSet<_>>();
    for (peer, mempool) in side.peers().iter().zip(&mempools) {
        let ids = Vec::from_iter(mempool.ids().filter(|id| stored.insert(*id)));
        let mut unstored = Vec::new();
        fetch(peer, &ids, &mut unstored).await?;
        submit_unless_contradicted(peer, unstored).await?;
    }
    Ok(())
}

/// Appends the transactions with these ids to `fetched`, as far as the node still has them.
/// After an error, `fetched` keeps the transactions that were already read.
pub(crate) async fn fetch(
    peer: &ReachablePeer,
    ids: &[TxId],
    fetched: &mut Vec<Tx>,
) -> Result<(), LocalnetError> {
    for ids in ids.chunks(OPEN_REQUESTS_MAX) {
        for answer in join_all(ids.iter().map(|id| peer.client.transaction(*id))).await {
            match answer {
                Ok(info) => fetched.extend(info.payment.map(|it| it.to_tx(peer.status.chain.id))),
                // The transaction has left the mempool meanwhile.
                Err(ClientError::Api(error)) if error.is(ErrorCode::UnknownTransaction) => {}
                Err(error) => return Err(peer.error(error)),
            }
        }
    }
    Ok(())
}

/// The maximum number of transactions requested from a node concurrently.
const OPEN_REQUESTS_MAX: usize = 16;

/// The transactions in those blocks of `peer`'s main chain that are neither on `target`'s chain nor
/// in `seen`. Adds the blocks to `seen`.
pub(crate) async fn branch_payments(
    peer: &ReachablePeer,
    target: &ReachablePeer,
    seen: &mut BTreeSet<BlockId>,
) -> Result<Vec<Tx>, LocalnetError> {
    let mut payments = Vec::new();
    let mut id = peer.status_now().await?.tip;
    while seen.insert(id) && !target.has_followed(id).await? {
        let block = peer.client.block(BlockRef::Id(id)).await.map_err(|error| peer.error(error))?;
        payments.extend(block.transactions.iter().map(|tx| tx.payment.to_tx(peer.status.chain.id)));
        id = block.summary.parent;
    }
    Ok(payments)
}

/// Submits transactions, parents before children. Returns the refused transactions.
pub(crate) async fn submit(
    peer: &ReachablePeer,
    mut payments: Vec<Tx>,
) -> Result<Vec<(Tx, ApiError)>, LocalnetError> {
    let mut refused = Vec::new();
    while !payments.is_empty() {
        let ids: BTreeSet<TxId> = payments.iter().map(Tx::id).collect();
        let has_parent = |tx: &Tx| tx.inputs.iter().any(|input| ids.contains(&input.coin.tx));
        let (children, ready): (Vec<Tx>, Vec<Tx>) = payments.into_iter().partition(has_parent);
        for batch in ready.chunks(BATCH_MAX) {
            let results = peer.client.submit_batch(batch).await.map_err(|it| peer.error(it))?;
            for (tx, result) in batch.iter().zip(results) {
                refused.extend(result.err().map(|error| (tx.clone(), error)));
            }
        }
        payments = children;
    }
    Ok(refused)
}

/// The number of maximum-size transactions that fit into one request.
const BATCH_MAX: usize = (4 << 20) / synod_ledger::TX_BYTES_MAX - 1;

/// Submits transactions, and ignores refusals of those that conflict with the node's chain or
/// mempool.
async fn submit_unless_contradicted(
    peer: &ReachablePeer,
    payments: Vec<Tx>,
) -> Result<(), LocalnetError> {
    let contradictions = [ErrorCode::TxConflict, ErrorCode::TxImmature, ErrorCode::TxMissingCoin];
    for (_, error) in submit(peer, payments).await? {
        // A transaction with too many unconfirmed ancestors has to wait for a later block.
        if !error.is(ErrorCode::TooMany) && !contradictions.iter().any(|it| error.is(*it)) {
            return Err(peer.error(error.into()));
        }
    }
    Ok(())
}
