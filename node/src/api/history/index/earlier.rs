//! The rows that releases cf49993 and 5606efa wrote. They lack the spenders, so their blocks are
//! indexed again. Of a block that was pruned since, they are all that is left.
//!
//! A block's old rows go in the transaction that writes its new ones, so a crash loses neither.

use redb::{Table, TableDefinition, WriteTransaction};
use synod_ledger::{BlockId, Height};
use synod_machine::wire;

use super::{Encoded, Transfer, damaged};

/// By height: the block's id, and the last pruned height.
const BLOCKS: TableDefinition<u64, ([u8; 32], u64)> = TableDefinition::new("blocks");
/// One [`Transfer`] by its height and position.
const TRANSFERS: TableDefinition<(u64, u32), Encoded> = TableDefinition::new("transfers");
/// Follows from the transfers, and is only deleted.
const ENTRIES: TableDefinition<(), ()> = TableDefinition::new("entries");

pub(super) struct EarlierRows<'a> {
    blocks: Table<'a, u64, ([u8; 32], u64)>,
    transfers: Table<'a, (u64, u32), Encoded>,
}

impl<'a> EarlierRows<'a> {
    pub(super) fn open(transaction: &'a WriteTransaction) -> Result<Self, redb::Error> {
        transaction.delete_table(ENTRIES)?;
        Ok(Self {
            blocks: transaction.open_table(BLOCKS)?,
            transfers: transaction.open_table(TRANSFERS)?,
        })
    }

    /// Removes the rows of a height, and returns its transactions if its block was `id`.
    pub(super) fn take(
        &mut self,
        height: Height,
        id: BlockId,
    ) -> Result<Vec<Transfer>, redb::Error> {
        let Some(block) = self.blocks.remove(height.0)? else { return Ok(Vec::new()) };
        let places = (height.0, 0)..=(height.0, u32::MAX);
        let mut transfers = Vec::new();
        for row in self.transfers.extract_from_if(places, |_, _| true)? {
            transfers.push(wire::decode_value(row?.1.value()).map_err(|_| damaged())?);
        }
        Ok(if block.value().0 == id.0.0 { transfers } else { Vec::new() })
    }
}

#[cfg(test)]
mod tests {
    use std::error::Error;

    use synod_machine::Bytes;

    use super::super::{Index, IndexedBlock};
    use super::*;
    use crate::testing::{ALICE, address, chain};

    #[test]
    fn the_history_of_a_pruned_block_is_kept_unless_the_block_is_stale()
    -> Result<(), Box<dyn Error>> {
        type EntryKey = ([u8; 20], (u64, u32));
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("index");
        let transfer = wire::encode(&Transfer::of_block(chain().block(), std::iter::empty(), 0)[0]);
        let database = redb::Database::create(&path)?;
        let transaction = database.begin_write()?;
        for height in [1, 2] {
            transaction.open_table(BLOCKS)?.insert(height, ([1; 32], 0))?;
            transaction.open_table(TRANSFERS)?.insert((height, 0), transfer.as_slice())?;
            let entries = TableDefinition::<EntryKey, ()>::new("entries");
            transaction.open_table(entries)?.insert((address(ALICE).0.0, (height, 0)), ())?;
        }
        transaction.commit()?;
        drop(database);

        // The node restarts between the two blocks.
        for (number, gap) in [(1, None), (2, Some(Height(2)))] {
            let index = Index::open(Some(&path))?;
            let height = Height(number.into());
            let id = BlockId(Bytes([number; 32]));
            index.extend(height, &[IndexedBlock { id, height, content: None }])?;
            assert_eq!(index.page(address(ALICE), None, 10)?.entries.len(), 1);
            let gaps = index.gaps()?;
            assert_eq!((gaps.history, gaps.spenders), (gap, Some(height)));
        }
        Ok(())
    }
}
