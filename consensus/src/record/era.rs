//! The records that name a disk's era, and the writes that bring a disk into a new one.

use alloc::boxed::Box;
use alloc::vec::Vec;

use synod_ledger::{BlockId, ChainId};
use synod_machine::{Bytes, Key, Out, Protocol, wire};

use super::{KEYSPACE_ERA, Record};
use crate::chain::Chain;

/// The key of the era's id. A disk without this record is in the first era.
pub const ERA_KEY: Key = Key::new(KEYSPACE_ERA, Bytes::ZERO);

/// The key of [`keep_final_record`](crate::eras::StoreSummary::keep_final_record).
pub(crate) const KEPT_KEY: Key = Key::new(KEYSPACE_ERA, Bytes([1; 32]));

/// A disk is from an era that the genesis lacks. Its validator has forgotten its earlier votes, so
/// it must not go back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the store belongs to an era that the genesis does not have")]
pub struct UnknownEra;

/// The first records of a new disk that replaces a lost one, to be written at once. Without the
/// era, the [marker](Record::disk_loss_marker) would be deleted as a record of the first era.
pub fn lost_disk_records(chain: &Chain) -> Vec<(Key, Record)> {
    let era = chain.genesis().era().map(|era| (ERA_KEY, era_record(era.id())));
    era.into_iter().chain([Record::disk_loss_marker()]).collect()
}

/// Whether a record belongs to the engine, and so ends with its era.
pub const fn is_engine_record(key: &Key, record: &Record) -> bool {
    use Record::{Agreement, Other, Signed, StakeHistory};
    key.shelf != KEYSPACE_ERA
        && matches!(record, Agreement(_) | Other(_) | Signed(_) | StakeHistory(_))
}

/// The number of a disk's era, from its record under [`ERA_KEY`]. A host must not start a peer on
/// a disk for which this fails.
pub fn stored_era(chain: &Chain, record: Option<&Record>) -> Result<u32, UnknownEra> {
    let Some(record) = record else { return Ok(1) };
    let era = chain.genesis().eras().iter().find(|era| era_record(era.id()) == *record);
    era.map(|era| era.number()).ok_or(UnknownEra)
}

fn era_record(id: ChainId) -> Record {
    Record::Other(wire::encode(&id))
}

/// What the records of a disk say about eras.
#[derive(Default)]
pub(crate) struct DiskEra {
    pub(crate) record: Option<Record>,
    pub(crate) engine_keys: Vec<Key>,
    /// See [`keep_final_record`](crate::eras::StoreSummary::keep_final_record).
    pub(crate) kept: Option<BlockId>,
    /// The last tip, if the engine of the disk's era chooses the head.
    pub(crate) head: Option<BlockId>,
}

impl DiskEra {
    pub(crate) fn read(&mut self, key: &Key, record: &Record) {
        if is_engine_record(key, record) {
            self.engine_keys.push(*key);
            if *key == Record::head_key()
                && let Record::Other(bytes) = record
            {
                self.head = wire::decode_value(bytes).ok();
            }
        } else if *key == ERA_KEY {
            self.record = Some(record.clone());
        } else if *key == KEPT_KEY
            && let Record::Other(bytes) = record
        {
            self.kept = wire::decode_value(bytes).ok();
        }
    }

    /// `None` if the disk is in the current era.
    pub(crate) fn entrance(self, chain: &Chain) -> Option<Box<Entrance>> {
        let stored = stored_era(chain, self.record.as_ref());
        let stored = stored.expect("the host refuses a disk whose era the genesis lacks");
        let is_past = stored < chain.genesis().era_number();
        is_past.then(|| Box::new(Entrance { era: chain.era_id(), obsolete: self.engine_keys }))
    }
}

/// The writes that bring a disk into the current era.
#[derive(Debug)]
pub(crate) struct Entrance {
    era: ChainId,
    obsolete: Vec<Key>,
}

impl Entrance {
    pub(crate) fn persist<P: Protocol<Record = Record>>(&self, out: &mut Out<P>) {
        for key in &self.obsolete {
            out.forget(*key);
        }
        out.persist(ERA_KEY, era_record(self.era));
    }
}
