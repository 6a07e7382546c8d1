//! Reads committed records, from any thread.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use synod_consensus::Record as ReplicaRecord;
use synod_dht::content;
use synod_dht::content_routing::{self, Source};
use synod_dht::search::Item;
use synod_ledger::{Address, Block, BlockId, Coin, OutPoint, Snapshot, TxId, Undo};
use synod_peer::Record;

use crate::handle::Archive;
use crate::ledger_items;
use crate::store::{Store, StoreError, StoreSizes};

/// The store as an [`Archive`].
#[derive(Clone, Debug)]
pub struct Records(pub Arc<Store>);

impl Archive for Records {
    fn folder(&self) -> Option<PathBuf> {
        self.0.path().and_then(Path::parent).map(Path::to_path_buf)
    }

    fn files(&self) -> Result<Vec<Item>, StoreError> {
        self.0.files()
    }

    fn content(&self, source: &Source) -> Result<Option<Vec<u8>>, StoreError> {
        let key = match source {
            Source::Disk(key) => key,
            Source::Owner(item) => return ledger_items::content(self, item),
        };
        Ok(match self.0.record(&synod_peer::content_key(*key))? {
            Some(Record::Discovery(content_routing::Record::Content(content::Record::Piece(
                bytes,
            )))) => Some(bytes),
            Some(_) | None => None,
        })
    }

    fn coins_of(
        &self,
        snapshot: &Snapshot,
        owner: &Address,
    ) -> Result<Option<Vec<(OutPoint, Coin)>>, StoreError> {
        self.0.coins_of(snapshot, owner)
    }

    fn block(&self, id: &BlockId) -> Result<Option<Block>, StoreError> {
        Ok(match self.0.record(&ReplicaRecord::body_key(*id))? {
            Some(Record::Replica(ReplicaRecord::Body(block))) => Some(block),
            Some(_) | None => None,
        })
    }

    fn sizes(&self) -> Result<StoreSizes, StoreError> {
        self.0.sizes()
    }

    fn tx_blocks(&self, tx: &TxId) -> Result<Vec<(BlockId, u32)>, StoreError> {
        let blocks = self.0.tx_blocks(&tx.0)?;
        Ok(blocks.into_iter().map(|(block, position)| (BlockId(block), position)).collect())
    }

    fn tx_ids(&self, first: &TxId, last: &TxId, count_max: usize) -> Result<Vec<TxId>, StoreError> {
        Ok(self.0.txs_between(&first.0, &last.0, count_max)?.into_iter().map(TxId).collect())
    }

    fn undo(&self, id: &BlockId) -> Result<Option<Arc<Undo>>, StoreError> {
        Ok(match self.0.record(&ReplicaRecord::undo_key(*id))? {
            Some(Record::Replica(ReplicaRecord::Undo(undo))) => Some(undo),
            Some(_) | None => None,
        })
    }
}
