//! Whose store a file is, and which layout it has.

use redb::{ReadOnlyTable, ReadableDatabase, TableDefinition, TableError, WriteTransaction};
use synod_ledger::Genesis;
use synod_machine::Bytes;

use super::tables::{RECORDS, Tables};
use super::{StoreError, storage};

/// The version of the layout. Increment it when older programs cannot read the new layout.
pub const SCHEMA: u32 = 9;
/// The oldest version that opens.
pub(super) const SCHEMA_MIN: u32 = 2;

pub(super) const META: TableDefinition<&str, &[u8]> = TableDefinition::new("meta");

const META_CHAIN: &str = "chain";
const META_GENESIS: &str = "genesis";
const META_PEER: &str = "peer";
pub(super) const META_SCHEMA: &str = "schema";

/// The owner of a store. It is written into a new store and compared when an existing one is
/// opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreIdentity {
    /// The chain's name.
    pub chain: String,
    /// The digest of the chain's genesis.
    pub genesis: Bytes<32>,
    /// The node's public key. With the store of another node, a node could contradict its own
    /// earlier messages.
    pub peer: Bytes<32>,
}

impl StoreIdentity {
    /// That of the node with the public key `peer`. It is the same in all eras of the chain.
    pub fn new(genesis: &Genesis, peer: Bytes<32>) -> Self {
        Self { chain: genesis.name.clone(), genesis: genesis.digest(), peer }
    }
}

/// Makes an empty database a store.
pub(super) fn initialise(tables: &Tables, identity: &StoreIdentity) -> Result<(), StoreError> {
    let transaction = tables.begin()?;
    {
        let mut meta = transaction.open_table(META).map_err(storage)?;
        meta.insert(META_CHAIN, identity.chain.as_bytes()).map_err(storage)?;
        meta.insert(META_GENESIS, identity.genesis.as_slice()).map_err(storage)?;
        meta.insert(META_PEER, identity.peer.as_slice()).map_err(storage)?;
        meta.insert(META_SCHEMA, SCHEMA.to_le_bytes().as_slice()).map_err(storage)?;
    }
    // Readers expect this table to exist.
    transaction.open_table(RECORDS).map_err(storage)?;
    transaction.commit().map_err(storage)
}

/// Checks that a database is a store of a known schema with this identity.
pub(super) fn check_identity(
    database: &impl ReadableDatabase,
    identity: &StoreIdentity,
) -> Result<(), StoreError> {
    let transaction = database.begin_read().map_err(storage)?;
    let meta = match transaction.open_table(META) {
        Err(TableError::TableDoesNotExist(_)) => return Err(StoreError::Foreign),
        opened => opened.map_err(storage)?,
    };
    let schema = schema(&meta)?;
    if schema < SCHEMA_MIN {
        return Err(StoreError::OlderSchema { expected: SCHEMA_MIN, got: schema });
    }
    if schema > SCHEMA {
        return Err(StoreError::NewerSchema { expected: SCHEMA, got: schema });
    }
    let genesis: Bytes<32> = meta_bytes(&meta, META_GENESIS)?;
    if genesis != identity.genesis {
        let name = meta.get(META_CHAIN).map_err(storage)?;
        let name = name
            .map_or_else(String::new, |name| String::from_utf8_lossy(name.value()).into_owned());
        return Err(StoreError::OtherNetwork {
            expected: network(&identity.chain, &identity.genesis),
            got: network(&name, &genesis),
        });
    }
    let peer = meta_bytes(&meta, META_PEER)?;
    if peer != identity.peer {
        return Err(StoreError::OtherPeer { expected: identity.peer, got: peer });
    }
    Ok(())
}

/// Replaces the public key of the store's node.
pub(super) fn write_peer(tables: &Tables, peer: &Bytes<32>) -> Result<(), StoreError> {
    let transaction = tables.begin()?;
    {
        let mut meta = transaction.open_table(META).map_err(storage)?;
        meta.insert(META_PEER, peer.as_slice()).map_err(storage)?;
    }
    transaction.commit().map_err(storage)
}

/// Raises the schema, so that older programs refuse the store.
pub(super) fn write_schema(transaction: &WriteTransaction) -> Result<(), StoreError> {
    let mut meta = transaction.open_table(META).map_err(storage)?;
    meta.insert(META_SCHEMA, SCHEMA.to_le_bytes().as_slice()).map_err(storage)?;
    Ok(())
}

pub(super) fn schema(meta: &ReadOnlyTable<&'static str, &'static [u8]>) -> Result<u32, StoreError> {
    Ok(u32::from_le_bytes(meta_bytes(meta, META_SCHEMA)?.0))
}

pub(super) fn meta_bytes<const N: usize>(
    meta: &ReadOnlyTable<&'static str, &'static [u8]>,
    name: &str,
) -> Result<Bytes<N>, StoreError> {
    let bytes = meta.get(name).map_err(storage)?;
    let bytes =
        bytes.ok_or_else(|| StoreError::Corrupt(format!("the table `meta` has no `{name}`")))?;
    let bytes = bytes.value().try_into();
    bytes.map(Bytes).map_err(|_| {
        StoreError::Corrupt(format!("`{name}` in the table `meta` has a wrong length"))
    })
}

fn network(name: &str, genesis: &Bytes<32>) -> String {
    format!("{name} (genesis {genesis})")
}
