//! Finds the transactions that have lost a double spend, and the amounts that they would spend.
//!
//! A node has them in its stale blocks, among the double spends that its mempool has noticed, and
//! among the transactions that it has acknowledged. These are few, so they are searched without an
//! index.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::BoxFuture;
use synod_ledger::{Address, BlockId, OutPoint, Tx, TxId};

use super::Api;
use super::client::ErrorCode;
use super::error::Failure;
use super::forks::ForkIndex;
use super::lookup::{self, ATTEMPTS_MAX, BlockPosition, FLUSHES_MAX, RETRY_INTERVAL};
use super::types::{
    ConflictedList, ConflictedQuery, OutputInfo, TransactionInfo, TransactionStatus,
};
use crate::handle::{Archive, ChainView, FullChainView, View};

/// Lists the conflicted transactions that `query` asks for.
pub fn list(api: &Api, query: ConflictedQuery) -> BoxFuture<'_, Result<ConflictedList, Failure>> {
    Box::pin(async move {
        let limit = query.limit.unwrap_or(LIST_DEFAULT).min(LIST_MAX) as usize;
        let mut overtaken = 0;
        for _ in 0..ATTEMPTS_MAX {
            let forks = api.forks.clone();
            let sources = api.handle.query(move |view| Sources::of(view, &forks)).await??;
            let mut candidates = Candidates::default();
            let mut flushed_tip = None;
            if !sources.is_empty() {
                let filter = Filter::new(api, query).await?;
                // A block that is not written yet may have confirmed a candidate again.
                flushed_tip = Some(api.handle.query(|view| view.tip()).await?);
                api.handle.flush().await?;
                let archive = api.handle.archive();
                candidates = api.scan(move || sources.search(&*archive, &filter)).await?;
            }
            let judge = move |view: &View<'_>| {
                let is_complete =
                    flushed_tip.is_some_and(|tip| lookup::is_in_memory_since(view, tip));
                candidates.losers(view, limit).map(|list| (list, is_complete))
            };
            match api.handle.query(judge).await?? {
                (Some(mut list), is_complete) if is_complete || list.transactions.is_empty() => {
                    add_amounts(api, &mut list.transactions).await;
                    return Ok(list);
                }
                (Some(_), _) => overtaken += 1,
                (None, _) => tokio::time::sleep(RETRY_INTERVAL).await,
            }
            if overtaken == FLUSHES_MAX {
                break;
            }
        }
        Err(Failure::unsettled())
    })
}

/// Adds the amounts of their inputs to those `transactions` that are conflicted. Their UTXOs are
/// gone, so this reads the transactions that created them, as far as this node has these.
pub fn add_amounts<'a>(api: &'a Api, transactions: &'a mut [TransactionInfo]) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let mut parents = BTreeMap::new();
        for info in transactions {
            let (TransactionStatus::Conflicted, Some(payment)) = (info.status, &mut info.payment)
            else {
                continue;
            };
            for input in &mut payment.inputs {
                let parent = input.coin.tx;
                if parents.len() < PARENTS_MAX && !parents.contains_key(&parent) {
                    // The answer is right without the amounts, too.
                    let Ok(outputs) = outputs_of(api, parent).await else { return };
                    parents.insert(parent, outputs);
                }
                let output =
                    parents.get(&parent).and_then(|all| all.get(input.coin.index as usize));
                input.amount = output.map(|output| output.amount);
            }
        }
    })
}

/// The outputs of a transaction. Empty if it is unknown or pruned.
async fn outputs_of(api: &Api, id: TxId) -> Result<Vec<OutputInfo>, Failure> {
    match lookup::find_transaction(api, id).await {
        Ok(Some(TransactionInfo { payment: Some(payment), .. })) => Ok(payment.outputs),
        Ok(Some(TransactionInfo { coinbase: Some(coinbase), .. })) => Ok(coinbase.outputs),
        Err(failure) if !failure.is(ErrorCode::Pruned) => Err(failure),
        Ok(_) | Err(_) => Ok(Vec::new()),
    }
}

/// Which transactions a query asks for.
struct Filter {
    address: Option<Address>,
    rival_of: Option<TxId>,
    /// The UTXOs that `rival_of` spends.
    utxos: BTreeSet<OutPoint>,
}

impl Filter {
    async fn new(api: &Api, query: ConflictedQuery) -> Result<Self, Failure> {
        let mut utxos = BTreeSet::new();
        if let Some(id) = query.rival_of
            && let Some(payment) =
                lookup::find_transaction(api, id).await?.and_then(|info| info.payment)
        {
            for input in payment.inputs {
                utxos.insert(OutPoint { tx: input.coin.tx, index: input.coin.index });
            }
        }
        Ok(Self { address: query.address, rival_of: query.rival_of, utxos })
    }

    fn accepts(&self, tx: &Tx) -> bool {
        let is_rival =
            |id| tx.inputs.iter().any(|input| self.utxos.contains(&input.coin)) && tx.id() != id;
        let involves = |address| {
            tx.outputs.iter().any(|output| output.to == address)
                || tx.inputs.iter().any(|input| input.key.address() == address)
        };
        self.rival_of.is_none_or(is_rival) && self.address.is_none_or(involves)
    }
}

/// The places where a node has conflicted transactions.
struct Sources {
    /// Highest first.
    stale: Vec<BlockPosition>,
    /// The displaced ones that it has acknowledged, and then the double spends, oldest first.
    refused: Vec<Tx>,
    /// Whether there may be older stale blocks.
    is_partial: bool,
}

impl Sources {
    fn of(view: &View<'_>, forks: &ForkIndex) -> Result<Self, Failure> {
        let full = full(view)?;
        let mut refused = full.recent.displaced_transactions();
        refused.extend(full.mempool.conflicts().map(|conflict| conflict.seen.clone()));
        let ids = forks.stale(view.tree, view.tip(), STALE_BLOCKS_MAX);
        Ok(Self {
            stale: ids.iter().filter_map(|id| BlockPosition::by_id(view, *id)).collect(),
            refused,
            is_partial: ids.len() == STALE_BLOCKS_MAX,
        })
    }

    const fn is_empty(&self) -> bool {
        self.stale.is_empty() && self.refused.is_empty()
    }

    fn search(self, archive: &dyn Archive, filter: &Filter) -> Result<Candidates, Failure> {
        let mut candidates = Candidates { is_partial: self.is_partial, ..Candidates::default() };
        let mut bytes = 0;
        for position in &self.stale {
            let block = if bytes < STALE_BYTES_MAX { position.body(archive)? } else { None };
            match block {
                Some(block) => {
                    bytes += block.len();
                    candidates.add(archive, filter, block.payments())?;
                }
                None => candidates.is_partial = true,
            }
        }
        candidates.add(archive, filter, &self.refused)?;
        Ok(candidates)
    }
}

/// Transactions that may be conflicted. Most of a stale block's are in the main chain as well.
#[derive(Default)]
struct Candidates {
    /// Each with the blocks that contain it, and its position there.
    list: Vec<(Tx, Vec<(BlockId, u32)>)>,
    ids: BTreeSet<TxId>,
    is_partial: bool,
}

impl Candidates {
    fn add(&mut self, archive: &dyn Archive, filter: &Filter, txs: &[Tx]) -> Result<(), Failure> {
        for tx in txs.iter().rev().filter(|tx| filter.accepts(tx)) {
            if self.list.len() == CANDIDATES_MAX {
                self.is_partial = true;
                break;
            }
            if self.ids.insert(tx.id()) {
                self.list.push((tx.clone(), archive.tx_blocks(&tx.id())?));
            }
        }
        Ok(())
    }

    /// The first `limit` that are conflicted, or `None` while the node is not settled.
    fn losers(&self, view: &View<'_>, limit: usize) -> Result<Option<ConflictedList>, Failure> {
        let full = full(view)?;
        if !view.settled {
            return Ok(None);
        }
        let mut losers = self
            .list
            .iter()
            .filter_map(|(tx, blocks)| lookup::if_conflicted(view, full, tx, blocks));
        let transactions = losers.by_ref().take(limit).collect();
        let is_partial = self.is_partial || losers.next().is_some();
        Ok(Some(ConflictedList { transactions, is_partial }))
    }
}

fn full<'a>(view: &'a View<'_>) -> Result<&'a FullChainView<'a>, Failure> {
    match &view.chain_view {
        ChainView::Full(full) => Ok(full),
        ChainView::Light(_) => Err(Failure::light("conflicted transactions")),
    }
}

/// The default number of transactions in the list, which fill one screen.
const LIST_DEFAULT: u32 = 25;
/// The maximum number of transactions in the list. The protocol thread searches its recent blocks
/// for each.
const LIST_MAX: u32 = 100;
/// The maximum number of stale blocks that one request reads.
const STALE_BLOCKS_MAX: usize = 1_000;
/// A request reads no further stale block after this many bytes.
const STALE_BYTES_MAX: usize = 2 * synod_ledger::BLOCK_BYTES_MAX;
/// The maximum number of transactions that one request looks up in the index.
const CANDIDATES_MAX: usize = 2_000;
/// The maximum number of transactions that one request reads for amounts. Each takes a whole block.
const PARENTS_MAX: usize = 32;
