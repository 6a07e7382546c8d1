//! The transactions of each address, newest first, and the transaction that spent each output.
//!
//! The index is a file of its own beside the store. It is brought up to date when somebody asks:
//! nodes whose users never ask pay nothing for it, and stores of earlier releases need no
//! migration. The file can be deleted at any time, and a damaged one is replaced.

mod index;
mod next_blocks;
mod request;
mod transfer;

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::{Mutex, PoisonError};

use futures::future::BoxFuture;
use synod_ledger::{Address, BlockId, Height, Tx, TxId};

use self::index::Index;
use self::request::{Moment, Request};
use self::transfer::Transfer;
use super::Api;
use super::error::Failure;
use super::types::{HistoryEntry, HistoryPage, Spender, Spenders};
use crate::handle::{FullChainView, View};
use crate::store::{StoreError, catch_damage};

/// The name of the index in a node's data folder.
pub const FILE: &str = "history.redb";

/// The index, which is opened by the first request.
pub(super) struct History {
    /// Its file. Without one, it is kept in memory.
    path: Option<PathBuf>,
    state: Mutex<State>,
    /// Requests take turns, so that no block is read twice.
    turn: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    index: Option<Index>,
    /// How often the index was replaced.
    failures: u32,
}

/// The place of a transaction on the main chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TxPlace {
    pub(super) height: Height,
    pub(super) index: u32,
}

impl fmt::Display for TxPlace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.height, self.index)
    }
}

impl FromStr for TxPlace {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (height, index) = text.split_once(':').ok_or(())?;
        Ok(Self {
            height: Height(height.parse().map_err(drop)?),
            index: index.parse().map_err(drop)?,
        })
    }
}

/// At most `count_max` confirmed transactions of `address` before a place. The first page begins
/// with the unconfirmed ones.
pub fn page(
    api: &Api,
    address: Address,
    before: Option<TxPlace>,
    count_max: usize,
) -> BoxFuture<'_, Result<HistoryPage, Failure>> {
    let pending = move |full: &FullChainView<'_>| match before {
        Some(_) => Vec::new(),
        None => pending_entries(full, address),
    };
    Box::pin(async move {
        let request = Request::begin(api).await?;
        loop {
            let Moment { height, tip, pending: mut transactions } =
                request.catch_up(pending).await?;
            let read = move |index: &Index| {
                Ok((index.page(address, before, count_max)?, index.gaps()?.history))
            };
            let Some((page, pruned_up_to)) = request.read(tip, read).await? else { continue };
            transactions.extend(page.entries);
            let next = page.next.map(|place| place.to_string());
            return Ok(HistoryPage { address, height, tip, transactions, next, pruned_up_to });
        }
    })
}

/// The transactions of the main chain and the mempool that spend outputs of the transaction `id`.
pub fn spenders(api: &Api, id: TxId) -> BoxFuture<'_, Result<Spenders, Failure>> {
    let pending = move |full: &FullChainView<'_>| pending_spenders(full, id);
    Box::pin(async move {
        let request = Request::begin(api).await?;
        loop {
            let Moment { height, tip, pending: mut spenders } = request.catch_up(pending).await?;
            // If a spender is indexed, then the block of `id` has reached the disk before it.
            let created = height_of(api, id, tip).await?;
            let read = move |index: &Index| {
                let confirmed = created.map(|created| index.spenders(id, created)).transpose()?;
                Ok((confirmed.unwrap_or_default(), index.gaps()?.spenders))
            };
            let Some((confirmed, pruned)) = request.read(tip, read).await? else { continue };
            spenders.extend(confirmed);
            spenders.sort();
            let pruned_up_to = pruned.filter(|pruned| created.is_some_and(|it| it <= *pruned));
            return Ok(Spenders { id, height, tip, spenders, pruned_up_to });
        }
    })
}

fn pending_entries(full: &FullChainView<'_>, address: Address) -> Vec<HistoryEntry> {
    let is_concerned = |tx: &&Tx| {
        tx.outputs.iter().any(|output| output.to == address)
            || tx.inputs.iter().any(|input| input.key.address() == address)
    };
    let concerned = full.mempool.iter().filter(is_concerned);
    concerned.filter_map(|tx| Transfer::pending(full, tx).entry(address, None)).collect()
}

fn pending_spenders(full: &FullChainView<'_>, id: TxId) -> Vec<Spender> {
    let mut spenders = Vec::new();
    for tx in full.mempool.unordered() {
        for input in tx.inputs.iter().filter(|input| input.coin.tx == id) {
            spenders.push(Spender { output: input.coin.index, tx: tx.id(), height: None });
        }
    }
    spenders
}

/// The height of a transaction on the chain that ends at `tip`, if its block has reached the disk.
async fn height_of(api: &Api, id: TxId, tip: BlockId) -> Result<Option<Height>, Failure> {
    let archive = api.handle.archive();
    let blocks = api.read(move || Ok(archive.tx_blocks(&id)?)).await?;
    let find = move |view: &View<'_>| {
        // The store does not index the genesis.
        if blocks.is_empty() && view.chain.block().coinbase().id() == id {
            return Some(Height::GENESIS);
        }
        blocks.iter().find_map(|(block, _)| {
            let height = view.tree.get(block)?.height();
            (view.tree.ancestor(&tip, height)?.id() == *block).then_some(height)
        })
    };
    Ok(api.handle.query(find).await?)
}

impl History {
    /// The index in a node's data folder, or in memory.
    pub(super) fn new(folder: Option<PathBuf>) -> Self {
        Self {
            path: folder.map(|folder| folder.join(FILE)),
            state: Mutex::default(),
            turn: tokio::sync::Mutex::default(),
        }
    }

    /// Runs `work` on the index. If that fails, the index begins anew, and the result is `None`.
    fn with_index<T>(&self, work: impl FnOnce(&Index) -> Result<T, redb::Error>) -> Option<T> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let path = self.path.as_deref().filter(|_| state.failures < FILE_FAILURES_MAX);
        let open_and_work = || {
            let index = match &mut state.index {
                Some(index) => index,
                closed @ None => closed.insert(Index::open(path)?),
            };
            work(index)
        };
        let failed = |error: redb::Error| StoreError::Corrupt(error.to_string());
        let error = match catch_damage(|| open_and_work().map_err(failed)) {
            Ok(result) => return Some(result),
            Err(error) => error,
        };
        tracing::warn!(%error, "the index of addresses, {FILE}, is made anew");
        state.failures += 1;
        // Closing a damaged file may fail too.
        let _ = catch_damage(|| Ok(state.index.take().map(drop)));
        // If the file stays, it fails again, and the index moves to memory.
        let _ = path.map(std::fs::remove_file);
        None
    }
}

/// After so many failures the disk is the cause, and the index is kept in memory.
const FILE_FAILURES_MAX: u32 = 3;

#[cfg(test)]
mod tests {
    use std::fs;

    use synod_machine::Bytes;

    use super::index::{Content, IndexedBlock};
    use super::*;
    use crate::testing::{ALICE, address, chain};

    /// Indexes the genesis if the index is empty, and returns the number of Alice's transactions.
    fn ask(history: &History) -> Option<usize> {
        let transfers = Transfer::of_block(chain().block(), std::iter::empty(), 0);
        let content = Some(Content { transfers, spends: Default::default() });
        let genesis = IndexedBlock { id: BlockId(Bytes::ZERO), height: Height(0), content };
        history.with_index(|index| {
            if index.last()?.is_none() {
                index.extend(Height(0), &[genesis])?;
            }
            Ok(index.page(address(ALICE), None, 10)?.entries.len())
        })
    }

    #[test]
    fn an_index_with_any_page_damaged_is_replaced() {
        let folder = tempfile::tempdir().expect("a directory");
        let open = || History::new(Some(folder.path().to_owned()));
        assert_eq!(ask(&open()), Some(1));
        let path = folder.path().join(FILE);
        let whole = fs::read(&path).expect("the index is a file");
        let is_used = |page: &(usize, &[u8])| page.1.iter().any(|byte| *byte != 0);
        for (number, _) in whole.chunks(4_096).enumerate().filter(is_used) {
            for fill in [0, 0xff] {
                let mut damaged = whole.clone();
                damaged[number * 4_096..][..4_096].fill(fill);
                fs::write(&path, damaged).expect("a writable file");
                let history = open();
                assert_eq!(ask(&history).or_else(|| ask(&history)), Some(1), "page {number}");
            }
        }
    }

    #[test]
    fn an_index_that_cannot_have_its_file_is_kept_in_memory() {
        let folder = tempfile::tempdir().expect("a directory");
        fs::create_dir(folder.path().join(FILE)).expect("a writable directory");
        let history = History::new(Some(folder.path().to_owned()));
        assert_eq!([(); 4].map(|()| ask(&history)), [None, None, None, Some(1)]);
    }
}
