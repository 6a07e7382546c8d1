//! The transactions of each address, newest first.
//!
//! The index is a file of its own beside the store. It is brought up to date when somebody asks:
//! peers whose users never ask pay nothing for it, and stores of earlier releases need no
//! migration. The file can be deleted at any time.

use std::fmt;
use std::path::Path;
use std::str::FromStr;
use std::sync::Arc;

use redb::{
    Builder, Database, ReadableDatabase as _, ReadableTable as _, ReadableTableMetadata as _,
    TableDefinition, backends::InMemoryBackend,
};
use synod_ledger::{Address, Block, BlockId, Height};
use synod_machine::Bytes;

use super::error::Failure;
use super::lookup::BlockPosition;
use super::types::HistoryEntry;
use super::{Api, views};
use crate::handle::{Archive, ChainView, View};

/// An address, followed by the height of a block and the position of a transaction in it, both in
/// big endian.
type EntryKey = [u8; 32];

const ENTRIES: TableDefinition<&EntryKey, ()> = TableDefinition::new("entries");
/// The indexed blocks of the main chain by height.
const BLOCKS: TableDefinition<u64, &[u8; 32]> = TableDefinition::new("blocks");

/// The name of the index in a peer's data folder.
pub const FILE: &str = "history.redb";
/// The number of blocks that are indexed in one transaction.
pub(super) const BLOCKS_MAX: usize = 500;
/// A page cache of the size that a page of a busy address needs.
const CACHE_BYTES_MAX: usize = 4 << 20;

/// The index of transactions by address.
pub(super) struct History {
    database: Database,
}

/// The place of a transaction on the main chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TxPlace {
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

/// What follows the indexed blocks on the main chain.
pub(super) struct NextBlocks {
    /// The highest indexed block that is on the main chain.
    common: Option<Height>,
    /// The blocks above it, the lowest first, at most [`BLOCKS_MAX`].
    blocks: Vec<BlockPosition>,
}

impl NextBlocks {
    /// Finds them. `last` is the last indexed block.
    pub(super) fn find(view: &View<'_>, last: Option<BlockId>) -> Self {
        let tip = view.tip();
        // After a change of the store by hand, the block may be unknown, and the index begins anew.
        let common = last.filter(|last| view.tree.contains(last));
        let common = common.map(|last| view.tree.common_ancestor(&tip, &last).height());
        let first = common.map_or(0, |height| height.0 + 1);
        let heights = (first..=view.height().0).take(BLOCKS_MAX);
        let id = |height| view.tree.ancestor(&tip, Height(height)).map(|node| node.id());
        Self {
            common,
            blocks: heights.filter_map(|height| BlockPosition::by_id(view, id(height)?)).collect(),
        }
    }
}

impl History {
    /// Opens the index at `path`, or one in memory. A damaged file is replaced.
    pub(super) fn open(path: Option<&Path>) -> Result<Self, redb::Error> {
        let mut builder = Builder::new();
        builder.set_cache_size(CACHE_BYTES_MAX);
        let Some(path) = path else {
            return Ok(Self { database: builder.create_with_backend(InMemoryBackend::new())? });
        };
        let database = builder.create(path).or_else(|_| {
            std::fs::remove_file(path)?;
            Ok::<_, redb::Error>(builder.create(path)?)
        });
        Ok(Self { database: database? })
    }

    /// The last indexed block.
    pub(super) fn last(&self) -> Result<Option<BlockId>, redb::Error> {
        let blocks = match self.database.begin_read()?.open_table(BLOCKS) {
            Err(redb::TableError::TableDoesNotExist(_)) => return Ok(None),
            blocks => blocks?,
        };
        Ok(blocks.last()?.map(|(_, id)| BlockId(Bytes(*id.value()))))
    }

    /// Adds the `next` blocks. Returns whether there may be more, or a block is not on disk yet.
    pub(super) fn extend(
        &self,
        next: &NextBlocks,
        archive: &dyn Archive,
    ) -> Result<bool, redb::Error> {
        let mut transaction = self.database.begin_write()?;
        // What is lost in a crash is indexed again.
        transaction
            .set_durability(redb::Durability::None)
            .map_err(|error| redb::Error::Corrupted(error.to_string()))?;
        let mut is_behind = next.blocks.len() == BLOCKS_MAX;
        {
            let mut entries = transaction.open_table(ENTRIES)?;
            let mut blocks = transaction.open_table(BLOCKS)?;
            if next.common.is_none() && !blocks.is_empty()? {
                entries.retain(|_, ()| false)?;
                blocks.retain(|_, _| false)?;
            }
            loop {
                let last = blocks.last()?.map(|(height, id)| (height.value(), *id.value()));
                let Some((height, id)) =
                    last.filter(|(height, _)| next.common.is_some_and(|it| *height > it.0))
                else {
                    break;
                };
                // The store keeps the blocks of other branches.
                let block = archive.block(&BlockId(Bytes(id))).ok().flatten();
                for key in block.iter().flat_map(keys) {
                    entries.remove(&key)?;
                }
                blocks.remove(height)?;
            }
            for position in &next.blocks {
                match position.body(archive) {
                    Ok(Some(block)) => {
                        for key in keys(&block) {
                            entries.insert(&key, ())?;
                        }
                    }
                    // The block was pruned, so its transactions cannot be listed.
                    Ok(None) if position.is_old() => {}
                    Ok(None) | Err(_) => {
                        is_behind = true;
                        break;
                    }
                }
                blocks.insert(position.height.0, &position.id.0.0)?;
            }
        }
        transaction.commit()?;
        Ok(is_behind)
    }

    /// The transactions of `address` before a place, newest first, at most `count_max`, each with
    /// its block.
    pub(super) fn page(
        &self,
        address: &Address,
        before: Option<TxPlace>,
        count_max: usize,
    ) -> Result<Vec<(TxPlace, BlockId)>, redb::Error> {
        let transaction = self.database.begin_read()?;
        let entries = transaction.open_table(ENTRIES)?;
        let blocks = transaction.open_table(BLOCKS)?;
        let first = key(address, TxPlace { height: Height(0), index: 0 });
        let end =
            key(address, before.unwrap_or(TxPlace { height: Height(u64::MAX), index: u32::MAX }));
        let mut page = Vec::new();
        for entry in entries.range::<&EntryKey>(&first..&end)?.rev().take(count_max) {
            let place = place(entry?.0.value());
            if let Some(id) = blocks.get(place.height.0)? {
                page.push((place, BlockId(Bytes(*id.value()))));
            }
        }
        Ok(page)
    }
}

/// Indexes further blocks of the main chain. Returns the last one, or `None` if there may be more.
pub(super) async fn extend(api: &Api) -> Result<Option<BlockId>, Failure> {
    let index = Arc::clone(&api.history);
    let archive = api.handle.archive();
    let open = move || {
        if index.get().is_none() {
            let path = archive.folder().map(|folder| folder.join(FILE));
            // Another request may have opened it meanwhile.
            let _ = index.set(History::open(path.as_deref())?);
        }
        Ok(index.get().expect("the index was opened").last()?)
    };
    let last = api.scan(open).await?;
    let next = api.handle.query(move |view: &View<'_>| match view.chain_view {
        ChainView::Full(_) => Ok(NextBlocks::find(view, last)),
        ChainView::Light(_) => Err(Failure::light("the contents of blocks")),
    });
    let next = next.await??;
    let index = Arc::clone(&api.history);
    let archive = api.handle.archive();
    api.scan(move || {
        let index = index.get().expect("the index was opened");
        Ok(if index.extend(&next, &*archive)? { None } else { index.last()? })
    })
    .await
}

/// The transactions of `address` before a place, and where the next page begins. `None` if a block
/// is still on its way to the disk, or if another request has moved the index away from `tip`.
pub(super) async fn page(
    api: &Api,
    tip: BlockId,
    address: Address,
    before: Option<TxPlace>,
    count_max: usize,
) -> Result<Option<(Vec<HistoryEntry>, Option<TxPlace>)>, Failure> {
    let index = Arc::clone(&api.history);
    let archive = api.handle.archive();
    let genesis = |view: &View<'_>| (view.chain.block().clone(), view.chain.genesis().time_unix_ms);
    let (genesis, start) = api.handle.query(genesis).await?;
    let read = move || {
        let index = index.get().expect("the index was opened");
        let mut places = index.page(&address, before, count_max + 1)?;
        if index.last()? != Some(tip) {
            return Ok(None);
        }
        let has_more = places.len() > count_max;
        places.truncate(count_max);
        let next = places.last().filter(|_| has_more).map(|(place, _)| *place);
        let mut entries = Vec::new();
        let mut block = genesis.clone();
        for (place, id) in places {
            if block.id() != id {
                let read =
                    if id == genesis.id() { Some(genesis.clone()) } else { archive.block(&id)? };
                let Some(read) = read else { continue }; // It was pruned.
                block = read;
            }
            let time_unix_ms = Some(start + block.header().time.as_millis());
            let entry = match (place.index as usize).checked_sub(1) {
                None => Some(views::reward_entry(address, block.coinbase())),
                Some(index) => {
                    let Some(undo) = archive.undo(&id)? else { return Ok(None) };
                    let amounts = views::spent_amounts(&block, &undo, place.index);
                    block.payments().get(index).and_then(|tx| {
                        views::history_entry(address, tx, &amounts.unwrap_or_default())
                    })
                }
            };
            entries.extend(entry.map(|entry| HistoryEntry {
                height: Some(place.height),
                time_unix_ms,
                ..entry
            }));
        }
        Ok(Some((entries, next)))
    };
    api.scan(read).await
}

fn key(address: &Address, place: TxPlace) -> EntryKey {
    let mut key = [0; 32];
    key[..20].copy_from_slice(address.0.as_slice());
    key[20..28].copy_from_slice(&place.height.0.to_be_bytes());
    key[28..].copy_from_slice(&place.index.to_be_bytes());
    key
}

fn place(key: &EntryKey) -> TxPlace {
    let mut height = [0; 8];
    let mut index = [0; 4];
    height.copy_from_slice(&key[20..28]);
    index.copy_from_slice(&key[28..]);
    TxPlace { height: Height(u64::from_be_bytes(height)), index: u32::from_be_bytes(index) }
}

/// The entries of a block: each transaction once for every address that it concerns.
fn keys(block: &Block) -> Vec<EntryKey> {
    let place = |index| TxPlace { height: block.height(), index };
    let rewarded = block.coinbase().outputs.iter().map(|output| key(&output.to, place(0)));
    let payments = (1..).zip(block.payments()).flat_map(|(index, tx)| {
        let owners = tx.inputs.iter().map(|input| input.key.address());
        owners
            .chain(tx.outputs.iter().map(|output| output.to))
            .map(move |address| key(&address, place(index)))
    });
    rewarded.chain(payments).collect()
}
