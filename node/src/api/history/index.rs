//! The tables of the index. They have all that a page shows, so a page reads no block.

use std::path::Path;

use redb::backends::InMemoryBackend;
use redb::{
    Builder, Database, Durability, ReadableDatabase as _, ReadableTable as _, TableDefinition,
};
use synod_ledger::{Address, BlockId, Height};
use synod_machine::{Bytes, wire};

use super::{Transfer, TxPlace};
use crate::api::types::HistoryEntry;

/// The height of a block and the position of a transaction in it.
type Place = (u64, u32);

/// The indexed blocks of the main chain by height: the id, and the height of the last pruned block
/// up to this one, or 0.
const BLOCKS: TableDefinition<u64, ([u8; 32], u64)> = TableDefinition::new("blocks");
/// The encoded [`Transfer`] of each transaction.
const TRANSFERS: TableDefinition<Place, &[u8]> = TableDefinition::new("transfers");
/// Each transaction once for every address that it concerns.
const ENTRIES: TableDefinition<([u8; 20], Place), ()> = TableDefinition::new("entries");

/// The index of transactions by address.
pub(super) struct Index {
    database: Database,
}

/// A block of the main chain.
pub(super) struct IndexedBlock {
    pub(super) id: BlockId,
    pub(super) height: Height,
    /// Its transactions, or `None` if it was pruned.
    pub(super) transfers: Option<Vec<Transfer>>,
}

/// Confirmed transactions of an address.
pub struct Page {
    /// The transactions, newest first.
    pub entries: Vec<HistoryEntry>,
    /// Where the next page begins, if there is one.
    pub next: Option<TxPlace>,
    /// The last block that was pruned before it could be indexed.
    pub pruned_up_to: Option<Height>,
}

impl Index {
    /// Opens the index at `path`, or one in memory. It is an error if the file is damaged or has
    /// other tables.
    pub(super) fn open(path: Option<&Path>) -> Result<Self, redb::Error> {
        let mut builder = Builder::new();
        builder.set_cache_size(CACHE_BYTES_MAX);
        let mut database = match path {
            Some(path) => builder.create(path)?,
            None => builder.create_with_backend(InMemoryBackend::new())?,
        };
        // Reads do not compare checksums, so a changed amount would go unnoticed.
        database.check_integrity()?;
        let index = Self { database };
        // This creates the tables, and removes nothing.
        index.extend(Height(u64::MAX), &[])?;
        Ok(index)
    }

    /// The last indexed block.
    pub(super) fn last(&self) -> Result<Option<BlockId>, redb::Error> {
        let blocks = self.database.begin_read()?.open_table(BLOCKS)?;
        Ok(blocks.last()?.map(|(_, block)| BlockId(Bytes(block.value().0))))
    }

    /// Replaces the blocks from the height `first` on by `new`.
    pub(super) fn extend(&self, first: Height, new: &[IndexedBlock]) -> Result<(), redb::Error> {
        let mut transaction = self.database.begin_write()?;
        // What is lost in a crash is indexed again.
        transaction
            .set_durability(Durability::None)
            .map_err(|error| redb::Error::Corrupted(error.to_string()))?;
        {
            let mut blocks = transaction.open_table(BLOCKS)?;
            let mut transfers = transaction.open_table(TRANSFERS)?;
            let mut entries = transaction.open_table(ENTRIES)?;
            blocks.retain_in(first.0.., |_, _| false)?;
            for removed in transfers.extract_from_if((first.0, 0).., |_, _| true)? {
                let (place, transfer) = removed?;
                for address in decode(transfer.value())?.addresses() {
                    entries.remove((address.0.0, place.value()))?;
                }
            }
            let mut pruned_up_to = blocks.last()?.map_or(0, |(_, block)| block.value().1);
            for block in new {
                if block.transfers.is_none() {
                    pruned_up_to = block.height.0;
                }
                blocks.insert(block.height.0, (block.id.0.0, pruned_up_to))?;
                for (index, transfer) in (0..).zip(block.transfers.iter().flatten()) {
                    let place = (block.height.0, index);
                    transfers.insert(place, wire::encode(transfer).as_slice())?;
                    for address in transfer.addresses() {
                        entries.insert((address.0.0, place), ())?;
                    }
                }
            }
        }
        Ok(transaction.commit()?)
    }

    /// At most `count_max` transactions of `address` before a place.
    pub(super) fn page(
        &self,
        address: Address,
        before: Option<TxPlace>,
        count_max: usize,
    ) -> Result<Page, redb::Error> {
        let transaction = self.database.begin_read()?;
        let blocks = transaction.open_table(BLOCKS)?;
        let transfers = transaction.open_table(TRANSFERS)?;
        let entries = transaction.open_table(ENTRIES)?;
        let pruned_up_to = blocks.last()?.map(|(_, block)| Height(block.value().1));
        let pruned_up_to = pruned_up_to.filter(|height| *height > Height::GENESIS);
        let end = before.map_or((u64::MAX, u32::MAX), |place| (place.height.0, place.index));
        let mut keys = entries.range((address.0.0, (0, 0))..(address.0.0, end))?.rev();
        let mut found = Vec::new();
        let mut last = None;
        for key in keys.by_ref().take(count_max) {
            let (_, (height, index)) = key?.0.value();
            let transfer = transfers.get((height, index))?.ok_or_else(damaged)?;
            found.extend(decode(transfer.value())?.entry(address, Some(Height(height))));
            last = Some(TxPlace { height: Height(height), index });
        }
        Ok(Page { entries: found, next: keys.next().and(last), pruned_up_to })
    }
}

fn decode(bytes: &[u8]) -> Result<Transfer, redb::Error> {
    wire::decode_value(bytes).map_err(|_| damaged())
}

fn damaged() -> redb::Error {
    redb::Error::Corrupted("a transaction cannot be read".to_owned())
}

/// A page cache of the size that a page of a busy address needs.
const CACHE_BYTES_MAX: usize = 4 << 20;
