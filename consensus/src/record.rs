//! The records that a replica stores on disk.

pub(crate) mod era;
mod tx_status;

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_ledger::{
    Block, BlockId, BlockStatus, Coin, OutPoint, SharedHeader, Snapshot, SnapshotUpdate,
    StoredStakeHistory, StoredStakes, Tx, TxId, Undo,
};
use synod_machine::{Bytes, Key, Time, Wire};

pub use self::tx_status::TxStatus;
use crate::chain::Chain;
use crate::pbft;

const KEYSPACE_HEADER: u8 = 0x00;
const KEYSPACE_PAYMENT: u8 = 0x01;
/// The first of the keyspaces of [`pbft::Record`].
pub(crate) const KEYSPACE_AGREEMENT: u8 = 0x02;
const KEYSPACE_STAKES: u8 = 0x0b;
const KEYSPACE_STAKE_HISTORY: u8 = 0x0c;
const KEYSPACE_DECIDED: u8 = 0x0d;
const KEYSPACE_SNAPSHOT: u8 = 0x0e;
const KEYSPACE_SIGNED: u8 = 0x0f;
const KEYSPACE_PLAY_TIME: u8 = 0x10;
const KEYSPACE_OTHER: u8 = 0x11;
const KEYSPACE_ERA: u8 = 0x12;
const KEYSPACE_RELAYED: u8 = 0x13;
const KEYSPACE_BODY: u8 = Key::COLD;
const KEYSPACE_UNDO: u8 = Key::COLD + 1;
const KEYSPACE_COIN: u8 = Key::COLD + 2;

/// A header, with the state of its block and its place in the order of arrival.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StoredHeader {
    /// The header, shared with the block tree.
    pub header: SharedHeader,
    /// The header's position in the order of arrival. Of two header chains with equal weight, the
    /// one that arrived first wins, also after a restart.
    pub arrival: u64,
    /// The block's position in the order in which blocks became complete, or `None` if the replica
    /// never had the bodies of the block and all its ancestors. Of two complete branches with equal
    /// weight, the one that was completed first wins, also after a restart.
    pub completed: Option<u64>,
    /// Whether the replica has the block's body, and whether the block is valid.
    pub status: BlockStatus,
}

/// A UTXO on disk. With its [key](Record::coin_key) it tells the output that created it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredCoin {
    /// The UTXO.
    pub coin: Coin,
    /// The end of the transaction's id, which the key has no room for.
    tx_end: [u8; 4],
}

impl StoredCoin {
    /// The output that created the UTXO. `key` is the record's key.
    pub fn outpoint(&self, key: &Key) -> OutPoint {
        let mut tx = key.name;
        let mut index = [0; 4];
        index.copy_from_slice(&tx.0[28..]);
        tx.0[28..].copy_from_slice(&self.tx_end);
        OutPoint { tx: TxId(tx), index: u32::from_be_bytes(index) }
    }
}

/// A record of a replica. The order of the variants determines their tags on disk.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// A block with its body, in a cold keyspace ([`Key::COLD`]).
    Body(Block),
    /// A header.
    Header(StoredHeader),
    /// A transaction that this node has acknowledged and that is not yet deep in the chain.
    Payment(Tx),
    /// The data for disconnecting a block, in a cold keyspace ([`Key::COLD`]).
    Undo(Arc<Undo>),
    /// A record of the PBFT protocol.
    Agreement(pbft::Record<Block>),
    /// The last block that this node signed with its stake. It is stored before the block is sent.
    /// After a crash in between, the block is sent at the next start.
    Signed(Block),
    /// A UTXO after the block of the [`Snapshot`](Self::Snapshot), in a cold keyspace
    /// ([`Key::COLD`]).
    Coin(Box<StoredCoin>),
    /// The ledger's state whose UTXOs are on disk. A replica without this record has all UTXOs in
    /// memory, and connects all blocks again after a restart.
    Snapshot(Box<Snapshot>),
    /// The [`Tx`](Self::Payment)s that the blocks up to the [`Snapshot`](Self::Snapshot) have
    /// decided.
    Decided(Vec<(TxId, TxStatus)>),
    /// The stakes after the block of the [`Snapshot`](Self::Snapshot), on a proof-of-stake chain.
    Stakes(Box<StoredStakes>),
    /// The stakes of the blocks before it, for judging other branches.
    StakeHistory(Box<StoredStakeHistory>),
    /// The earliest time of the next block, on a devnet.
    OnDemandTime(Time),
    /// The encoded record of a plugin engine or, in a keyspace of its own, the id of the disk's
    /// era.
    Other(#[serde(with = "serde_bytes")] Vec<u8>),
}

impl Record {
    /// From this number on, a plugin engine saves what is mostly the same at all validators.
    /// Simulated disks share such records.
    pub const COMMON_NUMBER_MIN: u64 = 1 << 63;

    /// The records with which a replica keeps its UTXOs on disk. A host writes them, all at once,
    /// to a disk that has no [`snapshot_key`](Self::snapshot_key); it may have blocks.
    pub fn first_snapshot(chain: &Chain) -> Vec<(Key, Self)> {
        let SnapshotUpdate { snapshot, coins, stakes } = chain.state().first_snapshot();
        let coins =
            coins.into_iter().filter_map(|(outpoint, coin)| Some(Self::coin(&outpoint, coin?)));
        let stakes = stakes.map(|stakes| (Self::stakes_key(), Self::Stakes(Box::new(stakes))));
        coins
            .chain(stakes)
            .chain([(Self::snapshot_key(), Self::Snapshot(Box::new(snapshot)))])
            .collect()
    }

    /// The key of a block's body.
    pub const fn body_key(id: BlockId) -> Key {
        Key::new(KEYSPACE_BODY, id.0)
    }

    /// A UTXO with its key.
    pub fn coin(outpoint: &OutPoint, coin: Coin) -> (Key, Self) {
        let mut tx_end = [0; 4];
        tx_end.copy_from_slice(&outpoint.tx.0.0[28..]);
        (Self::coin_key(outpoint), Self::Coin(Box::new(StoredCoin { coin, tx_end })))
    }

    /// The key of a UTXO: the first 28 bytes of its transaction's id, and its index.
    pub fn coin_key(outpoint: &OutPoint) -> Key {
        let mut name = outpoint.tx.0;
        name.0[28..].copy_from_slice(&outpoint.index.to_be_bytes());
        Key::new(KEYSPACE_COIN, name)
    }

    /// Whether this is the key of a UTXO. Such a record may be missing.
    pub const fn is_coin_key(key: &Key) -> bool {
        key.shelf == KEYSPACE_COIN
    }

    /// The key of the decided transactions.
    pub(crate) const fn decided_key() -> Key {
        Key::new(KEYSPACE_DECIDED, Bytes::ZERO)
    }

    /// The key of a block's header.
    pub const fn header_key(id: BlockId) -> Key {
        Key::new(KEYSPACE_HEADER, id.0)
    }

    /// The key of a plugin engine's record. `twin` is 0 unless a validator runs its engine twice.
    pub(crate) fn other_key(twin: u8, number: u64) -> Key {
        let mut name = Bytes::ZERO;
        name.0[0] = twin;
        name.0[24..].copy_from_slice(&number.to_be_bytes());
        Key::new(KEYSPACE_OTHER, name)
    }

    /// The key of the tip's id, if the engine chooses the head. It lies among the engine's records,
    /// and so ends with its era, but belongs to no twin.
    pub(crate) const fn head_key() -> Key {
        let mut name = Bytes::ZERO;
        name.0[0] = u8::MAX;
        Key::new(KEYSPACE_OTHER, name)
    }

    /// Whether this is the key of a [common](Self::COMMON_NUMBER_MIN) record of a plugin engine.
    #[inline]
    pub fn is_common_key(key: &Key) -> bool {
        let is_common = |number: &[u8; 8]| u64::from_be_bytes(*number) >= Self::COMMON_NUMBER_MIN;
        key.shelf == KEYSPACE_OTHER && key.name.0.last_chunk().is_some_and(is_common)
    }

    /// The key of an acknowledged transaction.
    pub const fn payment_key(id: TxId) -> Key {
        Key::new(KEYSPACE_PAYMENT, id.0)
    }

    /// The key of a transaction that a light client has acknowledged. It deletes these after a
    /// while, and must leave those alone that it has acknowledged as a full node.
    pub(crate) const fn relayed_key(id: TxId) -> Key {
        Key::new(KEYSPACE_RELAYED, id.0)
    }

    /// Whether this is the key of an acknowledged transaction.
    pub const fn is_payment_key(key: &Key) -> bool {
        key.shelf == KEYSPACE_PAYMENT
    }

    /// The first record of a new disk that replaces a lost one. It prevents a validator from voting
    /// before everything that the validator may have voted for is decided, and a staker from making
    /// blocks for a while. It holds for the disk's era only, which is the first unless the disk
    /// names another.
    pub fn disk_loss_marker() -> (Key, Self) {
        (
            Self::agreement_key(pbft::Record::<Block>::REJOINING),
            Self::Agreement(pbft::Record::Rejoining(None)),
        )
    }

    /// The key of a record of the PBFT protocol. `key` is one of [`pbft::Record`].
    pub const fn agreement_key(key: Key) -> Key {
        Key::new(key.shelf + KEYSPACE_AGREEMENT, key.name)
    }

    /// The key of the last block that this node signed with its stake.
    pub(crate) const fn signed_key() -> Key {
        Key::new(KEYSPACE_SIGNED, Bytes::ZERO)
    }

    /// The key of the earliest time of the next block.
    pub(crate) const fn on_demand_time_key() -> Key {
        Key::new(KEYSPACE_PLAY_TIME, Bytes::ZERO)
    }

    /// The key of the snapshot.
    pub const fn snapshot_key() -> Key {
        Key::new(KEYSPACE_SNAPSHOT, Bytes::ZERO)
    }

    /// The key of the stakes.
    pub(crate) const fn stakes_key() -> Key {
        Key::new(KEYSPACE_STAKES, Bytes::ZERO)
    }

    /// The key of the stakes' history.
    pub(crate) const fn stake_history_key() -> Key {
        Key::new(KEYSPACE_STAKE_HISTORY, Bytes::ZERO)
    }

    /// The key of a block's undo data.
    pub const fn undo_key(id: BlockId) -> Key {
        Key::new(KEYSPACE_UNDO, id.0)
    }
}

impl Wire for Record {
    // The largest records are undo data, a proposal with prepared certificates, and the status of
    // many transactions.
    const BYTES_MAX: usize = 2 * Block::BYTES_MAX + pbft::PROOFS_BYTES_MAX;

    fn kind(&self) -> &'static str {
        match self {
            Self::Agreement(record) => record.kind(),
            Self::Body(_) => "body",
            Self::Coin(_) => "coin",
            Self::Decided(_) => "decided",
            Self::Header(_) => "header",
            Self::Other(_) => "engine",
            Self::Payment(_) => "payment",
            Self::OnDemandTime(_) => "play_time",
            Self::Signed(_) => "signed",
            Self::Snapshot(_) => "snapshot",
            Self::StakeHistory(_) => "stake_history",
            Self::Stakes(_) => "stakes",
            Self::Undo(_) => "undo",
        }
    }
}
