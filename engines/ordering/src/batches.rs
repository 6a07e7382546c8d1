//! Batches of payments, and those that a validator holds.
//!
//! A batch is in memory from its arrival, and on disk while a stored vertex refers to it.

mod maker;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use once_cell::race::OnceBox;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use synod_consensus::engine::{
    Bytes, Context, IdMap, IdSet, Reject, Tx, ValidatorId, digest, wire,
};

pub(crate) use self::maker::Maker;
use crate::records::{Numbers, encode_batch};

pub(crate) type BatchId = Bytes<32>;

/// The most bytes of a batch. It holds the longest payment, or some 600 usual ones.
const BATCH_BYTES_MAX: usize = 128 << 10;
/// What a batch takes in memory besides its payments.
const OVERHEAD_BYTES: usize = 256;
/// A validator's batches are taken unasked until this many of its bytes are held.
const UNASKED_BYTES_MAX: usize = 4 * maker::OPEN_BYTES_MAX;
/// The same for batches that were fetched from it, which may be anybody's.
const FETCHED_BYTES_MAX: usize = 64 << 20;
/// The most batches of one origin that a vertex gets.
const PROPOSED_MAX: usize = 16;
/// Another's batch is dropped if no vertex refers to it after this many timeouts.
const AGE_MAX: u32 = 120;

/// Payments that are ordered together. A clone only increments a reference count.
#[derive(Clone)]
pub struct Batch {
    pub(crate) id: BatchId,
    /// Gives payments that are batched again a new id.
    nonce: u64,
    pub(crate) payments: Arc<[Tx]>,
    bytes: usize,
    /// Simulated receivers share a batch, so only the first encodes it for its disk.
    encoding: Arc<OnceBox<Vec<u8>>>,
}

impl Batch {
    fn new(nonce: u64, payments: Vec<Tx>) -> Self {
        let fingerprints: Vec<_> = payments.iter().map(Tx::fingerprint).collect();
        let bytes = OVERHEAD_BYTES + payments.iter().map(Tx::len).sum::<usize>();
        Self {
            id: digest("batch", &(nonce, fingerprints)),
            nonce,
            payments: payments.into(),
            bytes,
            encoding: Arc::default(),
        }
    }

    pub(crate) fn encoding(&self) -> &[u8] {
        self.encoding.get_or_init(|| Box::new(wire::encode(self)))
    }
}

#[derive(Debug, Default)]
pub(crate) struct Batches {
    held: IdMap<BatchId, Held>,
    /// The batches that this validator may propose, in the order of their arrival.
    open: Vec<BatchId>,
    bytes_from: BTreeMap<Origin, usize>,
}

#[derive(Debug)]
struct Held {
    batch: Batch,
    origin: Origin,
    /// The number of timeouts since it has arrived.
    age: u32,
    is_ordered: bool,
    /// The number of references in stored vertices.
    references: usize,
    record: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    Disk(u64),
    Fetched(ValidatorId),
    Own,
    Peer(ValidatorId),
}

impl Batches {
    pub(crate) fn get(&self, id: &BatchId) -> Option<&Batch> {
        self.held.get(id).map(|held| &held.batch)
    }

    pub(crate) fn open(&self) -> &[BatchId] {
        &self.open
    }

    /// The open batches that have waited for a whole timeout.
    pub(crate) fn overdue(&self) -> impl Iterator<Item = BatchId> {
        self.open.iter().copied().filter(|id| self.held[id].age > 1)
    }

    /// In no particular order.
    pub(crate) fn payments(&self) -> impl Iterator<Item = &Tx> {
        self.held.values().flat_map(|held| held.batch.payments.iter())
    }

    /// The open batches but these, as far as no origin crowds out the others.
    pub(crate) fn proposable(&self, included: &IdSet<&BatchId>) -> impl Iterator<Item = BatchId> {
        let mut counts: BTreeMap<Origin, usize> = BTreeMap::new();
        self.open.iter().copied().filter(|id| !included.contains(id)).filter(move |id| {
            let count = counts.entry(self.held[id].origin).or_default();
            *count += 1;
            *count <= PROPOSED_MAX
        })
    }

    pub(crate) fn check_room(&self, batch: &Batch, origin: Origin) -> Result<(), Reject> {
        let is_fetched = matches!(origin, Origin::Fetched(_));
        let bytes_max = if is_fetched { FETCHED_BYTES_MAX } else { UNASKED_BYTES_MAX };
        if batch.bytes > BATCH_BYTES_MAX {
            Err(Reject::Oversized)
        } else if self.bytes_from.get(&origin).is_some_and(|bytes| *bytes >= bytes_max) {
            Err(Reject::TooMany)
        } else {
            Ok(())
        }
    }

    pub(crate) fn insert(&mut self, batch: Batch, origin: Origin, may_propose: bool) {
        if self.held.contains_key(&batch.id) {
            return;
        }
        if let Origin::Fetched(_) | Origin::Peer(_) = origin {
            *self.bytes_from.entry(origin).or_default() += batch.bytes;
        }
        self.open.extend(may_propose.then_some(batch.id));
        let record = if let Origin::Disk(number) = origin { Some(number) } else { None };
        self.held.insert(
            batch.id,
            Held { batch, origin, age: 0, is_ordered: false, references: 0, record },
        );
    }

    /// Counts the references of a vertex that is stored.
    pub(crate) fn refer(&mut self, ids: &[BatchId]) {
        for id in ids {
            self.held.entry(*id).and_modify(|held| held.references += 1);
        }
    }

    pub(crate) fn save(&mut self, ids: &[BatchId], numbers: &mut Numbers, cx: &mut Context<'_>) {
        for id in ids {
            if let Some(held) = self.held.get_mut(id).filter(|held| held.record.is_none()) {
                let number = *held.record.insert(numbers.next());
                cx.save_encoded(number, encode_batch(number, &held.batch));
            }
        }
    }

    /// Takes back the references of a vertex that is deleted.
    pub(crate) fn release(&mut self, ids: &[BatchId], cx: &mut Context<'_>) {
        for id in ids {
            let Some(held) = self.held.get_mut(id) else { continue };
            held.references -= 1;
            if held.references == 0 && (held.is_ordered || !self.open.contains(id)) {
                self.remove(id, cx);
            }
        }
    }

    /// The batches of a commit, each once.
    pub(crate) fn order<'a>(&mut self, ids: impl Iterator<Item = &'a BatchId>) -> Vec<Batch> {
        let mut seen = IdSet::default();
        let mut ordered = Vec::new();
        for id in ids.filter(|id| seen.insert(**id)) {
            let held = self.held.get_mut(id).expect("a vertex is stored after its batches");
            held.is_ordered = true;
            ordered.push(held.batch.clone());
        }
        self.open.retain(|id| !seen.contains(id));
        ordered
    }

    /// Leaves the batches of others to them, because commits that were missed may have had them.
    pub(crate) fn propose_only_own(&mut self) {
        self.open.retain(|id| self.held[id].origin == Origin::Own);
    }

    /// Stops proposing own batches that are overdue, but whose payments are confirmed or invalid.
    pub(crate) fn close_needless(&mut self, cx: &Context<'_>) -> Vec<Batch> {
        let is_needless = |held: &&Held| {
            let mut payments = held.batch.payments.iter();
            held.origin == Origin::Own && !payments.any(|tx| cx.mempool().contains(&tx.id()))
        };
        let overdue = self.overdue().map(|id| &self.held[&id]);
        let needless = Vec::from_iter(overdue.filter(is_needless).map(|held| held.batch.id));
        self.order(needless.iter())
    }

    pub(crate) fn on_tick(&mut self, cx: &mut Context<'_>) {
        let mut expired = Vec::new();
        for (id, held) in &mut self.held {
            held.age = held.age.saturating_add(1);
            let may_expire = held.origin != Origin::Own || held.is_ordered;
            if held.age > AGE_MAX && held.references == 0 && may_expire {
                expired.push(*id);
            }
        }
        expired.sort_unstable();
        expired.iter().for_each(|id| self.remove(id, cx));
        self.open.retain(|id| self.held.contains_key(id));
    }

    fn remove(&mut self, id: &BatchId, cx: &mut Context<'_>) {
        let Some(held) = self.held.remove(id) else { return };
        held.record.into_iter().for_each(|number| cx.forget(number));
        self.bytes_from.entry(held.origin).and_modify(|bytes| *bytes -= held.batch.bytes);
    }
}

impl fmt::Debug for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} payments", self.payments.len())
    }
}

impl Serialize for Batch {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.nonce, &*self.payments).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Batch {
    fn deserialize<T: Deserializer<'de>>(deserializer: T) -> Result<Self, T::Error> {
        let (nonce, payments) = Deserialize::deserialize(deserializer)?;
        Ok(Self::new(nonce, payments))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sender_that_has_used_up_its_room_must_wait_until_it_is_asked() {
        let full = |nonce| Batch { bytes: BATCH_BYTES_MAX, ..Batch::new(nonce, Vec::new()) };
        let sender = ValidatorId(1);
        let mut batches = Batches::default();
        for nonce in 0..(UNASKED_BYTES_MAX / BATCH_BYTES_MAX) as u64 {
            assert_eq!(batches.check_room(&full(nonce), Origin::Peer(sender)), Ok(()));
            batches.insert(full(nonce), Origin::Peer(sender), true);
        }
        let next = full(u64::MAX);
        assert_eq!(batches.check_room(&next, Origin::Peer(sender)), Err(Reject::TooMany));
        assert_eq!(batches.check_room(&next, Origin::Fetched(sender)), Ok(()));
        assert_eq!(batches.check_room(&next, Origin::Peer(ValidatorId(2))), Ok(()));
        let long = Batch { bytes: BATCH_BYTES_MAX + 1, ..next };
        assert_eq!(batches.check_room(&long, Origin::Fetched(sender)), Err(Reject::Oversized));
    }
}
