//! The tables of the index. They have all that a page shows, so a page reads no block.
//!
//! A row costs far more than its bytes, so each holds many transactions of a block, and no table is
//! sorted by transaction id.

mod earlier;

use std::collections::BTreeMap;
use std::path::Path;

use redb::backends::InMemoryBackend;
use redb::{
    Builder, Database, Durability, ReadOnlyTable, ReadTransaction, ReadableDatabase as _,
    ReadableTable as _, Table, TableDefinition, WriteTransaction,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_ledger::{Address, BlockId, Height, OutPoint, TxId};
use synod_machine::{Bytes, wire};

use self::earlier::EarlierRows;
use super::{Transfer, TxPlace};
use crate::api::types::{HistoryEntry, Spender};

/// The indexed blocks of the main chain by height: the id, and the [`Gaps`] up to this one, with 0
/// for none.
const BLOCKS: TableDefinition<u64, BlockRow> = TableDefinition::new("chain");
/// The [`Transfer`]s by height and number of their chunk.
const TRANSFERS: TableDefinition<(u64, u32), Encoded> = TableDefinition::new("chunks");
/// By address and height: the positions of the transactions that concern the address.
const ENTRIES: TableDefinition<([u8; 20], u64), Encoded> = TableDefinition::new("positions");
/// The [`Spend`]s by the heights at which the outputs were created and spent.
const SPENDS: TableDefinition<(u64, u64), Encoded> = TableDefinition::new("spends");
/// By height: the heights whose outputs the block spends. A reorganisation finds its rows by them.
const SOURCES: TableDefinition<u64, Encoded> = TableDefinition::new("sources");

type BlockRow = ([u8; 32], (u64, u64));

/// A list in the wire format.
type Encoded = &'static [u8];

/// The index of transactions by address.
pub(super) struct Index {
    database: Database,
}

/// A block of the main chain.
pub(super) struct IndexedBlock {
    pub(super) id: BlockId,
    pub(super) height: Height,
    /// `None` if it was pruned.
    pub(super) content: Option<Content>,
}

/// What the index keeps of a block.
pub(super) struct Content {
    pub(super) transfers: Vec<Transfer>,
    /// The outputs that it spends, by the heights of the blocks that created them.
    pub(super) spends: BTreeMap<Height, Vec<Spend>>,
}

/// A spent output, and the position of the spending transaction in its block.
type Spend = (OutPoint, u32);

/// Confirmed transactions of an address.
pub(super) struct Page {
    /// The transactions, newest first.
    pub(super) entries: Vec<HistoryEntry>,
    /// Where the next page begins, if there is one.
    pub(super) next: Option<TxPlace>,
}

/// The last block that was pruned before it could be indexed, for each use of the index.
pub(super) struct Gaps {
    pub(super) history: Option<Height>,
    pub(super) spenders: Option<Height>,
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
        let mut tables = Tables::open(&transaction)?;
        tables.remove_from(first.0)?;
        for block in new {
            tables.push(block)?;
        }
        drop(tables);
        Ok(transaction.commit()?)
    }

    pub(super) fn gaps(&self) -> Result<Gaps, redb::Error> {
        let blocks = self.database.begin_read()?.open_table(BLOCKS)?;
        let (history, spenders) = blocks.last()?.map_or((0, 0), |(_, block)| block.value().1);
        let gap = |height| (height > 0).then_some(Height(height));
        Ok(Gaps { history: gap(history), spenders: gap(spenders) })
    }

    /// At most `count_max` transactions of `address` before a place.
    pub(super) fn page(
        &self,
        address: Address,
        before: Option<TxPlace>,
        count_max: usize,
    ) -> Result<Page, redb::Error> {
        let transaction = self.database.begin_read()?;
        let mut transfers = TransferReader::open(&transaction)?;
        let end = before.unwrap_or(TxPlace { height: Height(u64::MAX), index: u32::MAX });
        let rows = transaction.open_table(ENTRIES)?;
        let mut entries = Vec::new();
        let mut last = None;
        for row in rows.range((address.0.0, 0)..=(address.0.0, end.height.0))?.rev() {
            let (key, positions) = row?;
            let height = Height(key.value().1);
            let positions = decode::<u32>(positions.value())?.into_iter().rev();
            for place in positions.map(|index| TxPlace { height, index }).filter(|it| *it < end) {
                if entries.len() == count_max {
                    return Ok(Page { entries, next: last });
                }
                entries.extend(transfers.get(place)?.entry(address, Some(height)));
                last = Some(place);
            }
        }
        Ok(Page { entries, next: None })
    }

    /// The transactions that spend outputs of `id`, which was confirmed at the height `created`.
    pub(super) fn spenders(&self, id: TxId, created: Height) -> Result<Vec<Spender>, redb::Error> {
        let transaction = self.database.begin_read()?;
        let mut transfers = TransferReader::open(&transaction)?;
        let mut found = Vec::new();
        for row in transaction.open_table(SPENDS)?.range((created.0, 0)..=(created.0, u64::MAX))? {
            let (key, spends) = row?;
            let height = Height(key.value().1);
            for (outpoint, index) in decode::<Spend>(spends.value())? {
                if outpoint.tx == id {
                    let tx = transfers.get(TxPlace { height, index })?.id;
                    found.push(Spender { output: outpoint.index, tx, height: Some(height) });
                }
            }
        }
        Ok(found)
    }
}

/// The tables while they are written.
struct Tables<'a> {
    blocks: Table<'a, u64, BlockRow>,
    earlier: EarlierRows<'a>,
    transfers: Table<'a, (u64, u32), Encoded>,
    entries: Table<'a, ([u8; 20], u64), Encoded>,
    spends: Table<'a, (u64, u64), Encoded>,
    sources: Table<'a, u64, Encoded>,
}

impl<'a> Tables<'a> {
    fn open(transaction: &'a WriteTransaction) -> Result<Self, redb::Error> {
        Ok(Self {
            blocks: transaction.open_table(BLOCKS)?,
            earlier: EarlierRows::open(transaction)?,
            transfers: transaction.open_table(TRANSFERS)?,
            entries: transaction.open_table(ENTRIES)?,
            spends: transaction.open_table(SPENDS)?,
            sources: transaction.open_table(SOURCES)?,
        })
    }

    /// Removes the blocks from the height `first` on.
    fn remove_from(&mut self, first: u64) -> Result<(), redb::Error> {
        self.blocks.retain_in(first.., |_, _| false)?;
        for row in self.transfers.extract_from_if((first, 0).., |_, _| true)? {
            let (key, chunk) = row?;
            let (height, _) = key.value();
            for address in decode::<Transfer>(chunk.value())?.iter().flat_map(Transfer::addresses) {
                self.entries.remove((address.0.0, height))?;
            }
        }
        for row in self.sources.extract_from_if(first.., |_, _| true)? {
            let (height, sources) = row?;
            for created in decode::<Height>(sources.value())? {
                self.spends.remove((created.0, height.value()))?;
            }
        }
        Ok(())
    }

    /// Adds the block after the last one.
    fn push(&mut self, block: &IndexedBlock) -> Result<(), redb::Error> {
        let height = block.height.0;
        let earlier = self.earlier.take(block.height, block.id)?;
        let transfers = block.content.as_ref().map_or(&earlier, |content| &content.transfers);
        let (history, spenders) = self.blocks.last()?.map_or((0, 0), |(_, block)| block.value().1);
        let gaps = match block.content {
            Some(_) => (history, spenders),
            None if earlier.is_empty() => (height, height),
            None => (history, height),
        };
        self.blocks.insert(height, (block.id.0.0, gaps))?;
        for (number, chunk) in (0..).zip(transfers.chunks(CHUNK_TRANSFERS as usize)) {
            self.transfers.insert((height, number), wire::encode(&chunk).as_slice())?;
        }
        let mut entries: BTreeMap<Address, Vec<u32>> = BTreeMap::new();
        for (position, transfer) in (0..).zip(transfers) {
            for address in transfer.addresses() {
                entries.entry(address).or_default().push(position);
            }
        }
        for (address, mut positions) in entries {
            positions.dedup();
            self.entries.insert((address.0.0, height), wire::encode(&positions).as_slice())?;
        }
        let Some(Content { spends, .. }) = &block.content else { return Ok(()) };
        for (created, outputs) in spends {
            self.spends.insert((created.0, height), wire::encode(outputs).as_slice())?;
        }
        if !spends.is_empty() {
            let sources = Vec::from_iter(spends.keys());
            self.sources.insert(height, wire::encode(&sources).as_slice())?;
        }
        Ok(())
    }
}

/// Reads transactions by their place, and keeps the last chunk for its neighbours.
struct TransferReader {
    table: ReadOnlyTable<(u64, u32), Encoded>,
    key: Option<(u64, u32)>,
    chunk: Vec<Transfer>,
}

impl TransferReader {
    fn open(transaction: &ReadTransaction) -> Result<Self, redb::Error> {
        Ok(Self { table: transaction.open_table(TRANSFERS)?, key: None, chunk: Vec::new() })
    }

    fn get(&mut self, place: TxPlace) -> Result<&Transfer, redb::Error> {
        let key = (place.height.0, place.index / CHUNK_TRANSFERS);
        if self.key != Some(key) {
            self.chunk = decode(self.table.get(key)?.ok_or_else(damaged)?.value())?;
            self.key = Some(key);
        }
        self.chunk.get((place.index % CHUNK_TRANSFERS) as usize).ok_or_else(damaged)
    }
}

fn decode<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Result<Vec<T>, redb::Error> {
    wire::decode_value(bytes).map_err(|_| damaged())
}

fn damaged() -> redb::Error {
    redb::Error::Corrupted("a transaction cannot be read".to_owned())
}

/// The number of transactions in a row. With one input and two outputs each, they fill a page.
const CHUNK_TRANSFERS: u32 = 30;
/// A page cache of the size that a page of a busy address needs.
const CACHE_BYTES_MAX: usize = 4 << 20;
