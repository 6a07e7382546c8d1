//! The transactions of each address, newest first.
//!
//! The index is a file of its own beside the store. It is brought up to date when somebody asks:
//! nodes whose users never ask pay nothing for it, and stores of earlier releases need no
//! migration. The file can be deleted at any time, and a damaged one is replaced.

mod index;
mod transfer;

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::{Arc, Mutex, PoisonError};

use synod_ledger::{Address, BlockId, Height, STAKE_HISTORY_BLOCKS};

pub use self::index::Page;
use self::index::{Index, IndexedBlock};
use self::transfer::Transfer;
use super::Api;
use super::error::Failure;
use super::lookup::BlockPosition;
use super::types::HistoryEntry;
use crate::handle::{Archive, ChainView, FullChainView, View};
use crate::store::{StoreError, catch_damage};

/// The name of the index in a node's data folder.
pub const FILE: &str = "history.redb";

/// The index, which is opened by the first request.
pub(super) struct History {
    /// Its file. Without one, it is kept in memory.
    path: Option<PathBuf>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    index: Option<Index>,
    /// How often the index was replaced.
    failures: u32,
}

/// The place of a transaction on the main chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

/// Indexes further blocks of the main chain. Returns the last one, or `None` if there may be more.
pub async fn extend(api: &Api) -> Result<Option<BlockId>, Failure> {
    let history = Arc::clone(&api.history);
    let last = api.scan(move || Ok(history.with_index(Index::last).flatten())).await?;
    let next = api.handle.query(move |view: &View<'_>| match view.chain_view {
        ChainView::Full(_) => Ok(NextBlocks::find(view, last)),
        ChainView::Light(_) => Err(Failure::light("the contents of blocks")),
    });
    let next = next.await??;
    let history = Arc::clone(&api.history);
    let archive = api.handle.archive();
    api.scan(move || {
        let blocks = next.read(&*archive)?;
        let is_complete = blocks.len() == next.blocks.len() && blocks.len() < BLOCKS_MAX;
        let extend = |index: &Index| {
            // Another request may have extended or replaced the index meanwhile.
            if index.last()? != last {
                return Ok(None);
            }
            index.extend(next.first, &blocks)?;
            index.last()
        };
        Ok(history.with_index(extend).flatten().filter(|_| is_complete))
    })
    .await
}

/// At most `count_max` transactions of `address` before a place. `None` if the index no longer ends
/// at `tip`.
pub async fn page(
    api: &Api,
    tip: BlockId,
    address: Address,
    before: Option<TxPlace>,
    count_max: usize,
) -> Result<Option<Page>, Failure> {
    let history = Arc::clone(&api.history);
    let read = move |index: &Index| {
        (index.last()? == Some(tip)).then(|| index.page(address, before, count_max)).transpose()
    };
    api.scan(move || Ok(history.with_index(read).flatten())).await
}

/// The unconfirmed transactions of `address`.
pub fn pending(full: &FullChainView<'_>, address: Address) -> Vec<HistoryEntry> {
    full.mempool.iter().filter_map(|tx| Transfer::pending(full, tx).entry(address, None)).collect()
}

impl History {
    /// The index in a node's data folder, or in memory.
    pub(super) fn new(folder: Option<PathBuf>) -> Self {
        Self { path: folder.map(|folder| folder.join(FILE)), state: Mutex::default() }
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

/// What follows the indexed blocks on the main chain.
struct NextBlocks {
    /// The height above the highest indexed block that is on the main chain.
    first: Height,
    /// The blocks from there on, at most [`BLOCKS_MAX`].
    blocks: Vec<BlockPosition>,
    /// The time of the genesis.
    start_unix_ms: u64,
}

impl NextBlocks {
    /// Finds them. `last` is the last indexed block.
    fn find(view: &View<'_>, last: Option<BlockId>) -> Self {
        let tip = view.tip();
        // After a change of the store by hand, the block may be unknown, and the index begins anew.
        let common = last.filter(|last| view.tree.contains(last));
        let common = common.map(|last| view.tree.common_ancestor(&tip, &last).height());
        let first = common.map_or(Height::GENESIS, Height::next);
        let heights = (first.0..=view.height().0).take(BLOCKS_MAX);
        let id = |height| view.tree.ancestor(&tip, Height(height)).map(|node| node.id());
        Self {
            first,
            blocks: heights.filter_map(|height| BlockPosition::by_id(view, id(height)?)).collect(),
            start_unix_ms: view.chain.genesis().time_unix_ms,
        }
    }

    /// Reads the blocks, until one is still on its way to the disk or the batch is full.
    fn read(&self, archive: &dyn Archive) -> Result<Vec<IndexedBlock>, Failure> {
        let mut blocks = Vec::new();
        let mut count = 0;
        for position in &self.blocks {
            let transfers = self.transfers(position, archive)?;
            if transfers.is_none() && position.confirmations <= STAKE_HISTORY_BLOCKS as u64 {
                break; // No node prunes so new a block.
            }
            count += transfers.as_ref().map_or(0, Vec::len);
            blocks.push(IndexedBlock { id: position.id, height: position.height, transfers });
            if count >= TRANSACTIONS_MAX {
                break;
            }
        }
        Ok(blocks)
    }

    /// The transactions of a block. `None` if the block or its undo data are not on disk.
    fn transfers(
        &self,
        position: &BlockPosition,
        archive: &dyn Archive,
    ) -> Result<Option<Vec<Transfer>>, Failure> {
        let Some(block) = position.body(archive)? else { return Ok(None) };
        let time_unix_ms = self.start_unix_ms.saturating_add(block.header().time.as_millis());
        if block.payments().is_empty() {
            return Ok(Some(Transfer::of_block(&block, std::iter::empty(), time_unix_ms)));
        }
        Ok(archive.undo(&position.id)?.map(|undo| {
            let spent = undo.spent.iter().map(|(_, coin)| coin.output.amount);
            Transfer::of_block(&block, spent, time_unix_ms)
        }))
    }
}

/// The maximum number of blocks that are indexed in one batch.
const BLOCKS_MAX: usize = 500;
/// A batch ends with the block in which it reaches this many transactions, some megabytes.
const TRANSACTIONS_MAX: usize = 10_000;
/// After so many failures the disk is the cause, and the index is kept in memory.
const FILE_FAILURES_MAX: u32 = 3;

#[cfg(test)]
mod tests {
    use std::fs;

    use synod_machine::Bytes;

    use super::*;
    use crate::testing::{ALICE, address, chain};

    /// Indexes the genesis if the index is empty, and returns the number of Alice's transactions.
    fn ask(history: &History) -> Option<usize> {
        let transfers = Some(Transfer::of_block(chain().block(), std::iter::empty(), 0));
        let genesis = IndexedBlock { id: BlockId(Bytes::ZERO), height: Height(0), transfers };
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
