//! The UTXOs on disk: where they come from, and those of an address.

use std::collections::{HashMap, HashSet};
use std::hash::BuildHasher as _;

use foldhash::fast::RandomState;
use foldhash::quality::FixedState;
use redb::ReadableDatabase as _;
use synod_consensus::{Chain, Record as ReplicaRecord, StoredCoin};
use synod_ledger::{Address, Coin, OutPoint, Snapshot, TxId};
use synod_machine::{Bytes, Key, wire};
use synod_peer::Record;

use super::layer::Layer;
use super::runs::{self, Label, Labels, MergeTree};
use super::tables::RECORDS;
use super::{Store, StoreError, Write, decode, storage};

/// The UTXOs, each under the name of its [`Key`]. Only a merge of all runs drops spent outputs, so
/// runs have no limit.
pub(super) fn tree() -> MergeTree<32> {
    let summaries = Some(runs::Summaries::default());
    MergeTree { table: "coins", meta: "coin_runs", full_run_blocks: u64::MAX, summaries }
}

/// An empty index of the [`tree`] by owner.
pub(super) fn owners() -> Labels<32> {
    Labels::new(|name, record| {
        let stored = stored_coin(&coin_key(*name), record)?;
        Ok(stored.map_or(0, |stored| label(&stored.coin.output.to)))
    })
}

/// The changes of UTXOs in one layer of the log.
#[derive(Debug, Default)]
pub(super) struct LoggedCoins {
    /// The keys of all UTXOs that were written or deleted.
    changed: HashSet<Key, RandomState>,
    by_owner: HashMap<Address, Vec<(OutPoint, Coin)>, RandomState>,
}

impl LoggedCoins {
    pub(super) fn of(layer: &Layer) -> Result<Self, StoreError> {
        let mut logged = Self::default();
        for (key, record) in layer.records().filter(|(key, _)| ReplicaRecord::is_coin_key(key)) {
            logged.changed.insert(*key);
            if let Some(record) = record
                && let Some(stored) = stored_coin(key, record)?
            {
                let coins = logged.by_owner.entry(stored.coin.output.to).or_default();
                coins.push((stored.outpoint(key), stored.coin));
            }
        }
        Ok(logged)
    }

    /// Applies the changes to the UTXOs of `owner`.
    fn apply(&self, owner: &Address, coins: &mut Vec<(OutPoint, Coin)>) {
        coins.retain(|(outpoint, _)| !self.changed.contains(&ReplicaRecord::coin_key(outpoint)));
        coins.extend(self.by_owner.get(owner).into_iter().flatten());
    }
}

impl Store {
    /// Moves the UTXOs of a full node to disk, if they are not there yet. The replica then connects
    /// all blocks of the store once more, and stores the UTXOs that these leave.
    pub fn prepare_coins(&self, chain: &Chain) -> Result<(), StoreError> {
        if self.get(&ReplicaRecord::snapshot_key())?.is_some() {
            return Ok(());
        }
        let records = ReplicaRecord::first_snapshot(chain).into_iter();
        let writes = records
            .map(|(key, record)| Write::Put { key, bytes: wire::encode(&Record::Replica(record)) });
        self.writer().write_through(&writes.collect::<Vec<_>>())
    }

    /// The UTXOs of `owner` on disk, or `None` if the disk has another snapshot than `snapshot`.
    /// Takes time in proportion to their number, and to what was written since the last call for
    /// any address. The first call reads all UTXOs.
    pub fn coins_of(
        &self,
        snapshot: &Snapshot,
        owner: &Address,
    ) -> Result<Option<Vec<(OutPoint, Coin)>>, StoreError> {
        self.tables.damage.catch(|| self.find_coins(snapshot, owner))
    }

    fn find_coins(
        &self,
        snapshot: &Snapshot,
        owner: &Address,
    ) -> Result<Option<Vec<(OutPoint, Coin)>>, StoreError> {
        // The snapshot and the UTXOs are those of one moment.
        let layers = self.tables.layers();
        let transaction = self.tables.database.begin_read().map_err(storage)?;
        let records = transaction.open_table(RECORDS).map_err(storage)?;
        let key = ReplicaRecord::snapshot_key();
        let in_table = records.get(&key.to_bytes()).map_err(storage)?;
        let stored = layers.get(&key).unwrap_or(in_table.as_ref().map(|bytes| bytes.value()));
        let stored = stored.map(|bytes| decode(&key, bytes)).transpose()?;
        let is_stored = matches!(
            stored,
            Some(Record::Replica(ReplicaRecord::Snapshot(stored))) if *stored == *snapshot
        );
        if !is_stored {
            return Ok(None);
        }
        let names_owner =
            |record: &[u8]| record.windows(owner.0.0.len()).any(|bytes| *bytes == owner.0.0);
        let logged: Vec<_> = layers.oldest_first().map(Layer::coins).collect::<Result<_, _>>()?;
        drop(layers);
        let runs = self.tables.coins.open(&transaction)?;
        let found = runs.find_all(&self.tables.owners, label(owner), names_owner)?;
        let mut coins = Vec::new();
        for (name, record) in found {
            let key = coin_key(name);
            coins.extend(stored_coin(&key, &record)?.map(|coin| (coin.outpoint(&key), coin.coin)));
        }
        coins.retain(|(_, coin)| coin.output.to == *owner);
        for layer in logged {
            layer.apply(owner, &mut coins);
        }
        coins.sort_unstable_by_key(|(outpoint, _)| *outpoint);
        Ok(Some(coins))
    }
}

fn label(owner: &Address) -> Label {
    FixedState::default().hash_one(owner.0.0) as Label
}

/// The key of the UTXO with this name.
pub(super) fn coin_key(name: [u8; 32]) -> Key {
    let any_coin = OutPoint { tx: TxId(Bytes::ZERO), index: 0 };
    Key::new(ReplicaRecord::coin_key(&any_coin).shelf, Bytes(name))
}

fn stored_coin(key: &Key, bytes: &[u8]) -> Result<Option<StoredCoin>, StoreError> {
    let record: Record = decode(key, bytes)?;
    Ok(if let Record::Replica(ReplicaRecord::Coin(coin)) = record { Some(*coin) } else { None })
}

#[cfg(test)]
mod tests {
    use synod_ledger::{Amount, Height};
    use synod_machine::Bytes;

    use super::*;
    use crate::store::identity::{META, META_SCHEMA};
    use crate::store::migrate::{COINS_BY_OWNER, SCHEMA_WITH_COIN_RECORDS};
    use crate::store::tables::schema;
    use crate::store::{SCHEMA, StoreIdentity};
    use crate::testing::{ALICE, BOB, address, chain};

    #[test]
    fn a_store_gets_its_coins_once_and_finds_those_of_an_address() {
        let chain = chain();
        let folder = tempfile::tempdir().expect("a temporary folder");
        let identity =
            StoreIdentity { chain: "test".into(), genesis: Bytes([7; 32]), peer: Bytes([8; 32]) };
        let store = Store::open(&folder.path().join("store.redb"), &identity)
            .expect("a new file becomes a store");
        let snapshot = chain.state().first_snapshot().snapshot;
        assert_eq!(
            store.coins_of(&snapshot, &address(ALICE)).expect("the store is readable"),
            None
        );
        store.prepare_coins(&chain).expect("the store is writable");
        let coins =
            |user| store.coins_of(&snapshot, &address(user)).expect("the store is readable");
        for user in [ALICE, BOB, 77] {
            assert_eq!(coins(user), Some(chain.state().coins_of(&address(user))));
        }
        // A UTXO that is spent later must not come back with the next start.
        let spent = chain.state().coins_of(&address(ALICE))[0];
        store
            .commit(&[Write::Delete { key: ReplicaRecord::coin_key(&spent.0) }])
            .expect("the store is writable");
        store.prepare_coins(&chain).expect("the store is writable");
        assert_eq!(coins(ALICE).map(|coins| coins.len()), Some(9));
        // The commit that returns a UTXO may also spend it.
        let (key, record) = ReplicaRecord::coin(&spent.0, spent.1);
        let bytes = wire::encode(&Record::Replica(record));
        let [put, delete] = [Write::Put { key, bytes }, Write::Delete { key }];
        store.commit(&[put.clone(), delete.clone()]).expect("the store is writable");
        assert_eq!(coins(ALICE).map(|coins| coins.len()), Some(9));
        store.commit(&[delete, put]).expect("the store is writable");
        assert_eq!(coins(ALICE), Some(chain.state().coins_of(&address(ALICE))));
        // The log fills several times, so the changes reach runs, and these are merged.
        for round in 0..60 {
            let mut coin = spent.1;
            coin.output.to = address(100 + round);
            let (key, record) = ReplicaRecord::coin(&spent.0, coin);
            let bytes = wire::encode(&Record::Replica(record));
            store.commit(&[Write::Put { key, bytes }]).expect("the store is writable");
            assert_eq!(coins(100 + round), Some(vec![(spent.0, coin)]));
            assert_eq!(coins(99 + round), Some(Vec::new()));
            assert_eq!(coins(ALICE).map(|coins| coins.len()), Some(9));
        }
        assert_eq!((spent.1.output.amount, spent.1.height), (Amount(100), Height::GENESIS));
    }

    #[test]
    fn a_store_with_a_record_for_each_coin_is_migrated() {
        let chain = chain();
        let folder = tempfile::tempdir().expect("a temporary folder");
        let identity =
            StoreIdentity { chain: "test".into(), genesis: Bytes([7; 32]), peer: Bytes([8; 32]) };
        let path = folder.path().join("store.redb");
        let store = Store::open(&path, &identity).expect("a new file becomes a store");
        let transaction = store.tables.begin().expect("the store is writable");
        {
            let mut records = transaction.open_table(RECORDS).expect("the table exists");
            for (key, record) in ReplicaRecord::first_snapshot(&chain) {
                let bytes = wire::encode(&Record::Replica(record));
                records.insert(&key.to_bytes(), bytes.as_slice()).expect("the table is writable");
            }
            transaction.open_table(COINS_BY_OWNER).expect("a new table");
            let mut meta = transaction.open_table(META).expect("the table exists");
            let schema = SCHEMA_WITH_COIN_RECORDS.to_le_bytes();
            meta.insert(META_SCHEMA, schema.as_slice()).expect("the table is writable");
        }
        transaction.commit().expect("the store is writable");
        let record_count = store.sizes().expect("the store is readable").records;
        drop(store);
        for _ in 0..2 {
            let store = Store::open(&path, &identity).expect("the store is migrated");
            assert_eq!(schema(&store.tables.database).expect("the store is readable"), SCHEMA);
            let snapshot = chain.state().first_snapshot().snapshot;
            for user in [ALICE, BOB, 77] {
                let coins =
                    store.coins_of(&snapshot, &address(user)).expect("the store is readable");
                assert_eq!(coins, Some(chain.state().coins_of(&address(user))));
            }
            let moved = record_count - store.sizes().expect("the store is readable").records;
            assert_eq!(moved as usize, chain.state().coins().len());
        }
    }
}
