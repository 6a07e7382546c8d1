//! Batches of transactions, and those that a validator holds.
//!
//! A batch is in memory from its arrival, and on disk while a stored vertex refers to it.

mod limits;
mod maker;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use once_cell::race::OnceBox;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use synod_consensus::engine::{
    Bytes, Context, IdMap, IdSet, Reject, Tx, ValidatorId, ValidatorSet, digest, wire,
};

pub(crate) use self::limits::BatchLimits;
use self::limits::OVERHEAD_BYTES;
pub(crate) use self::maker::{Maker, Pace};
use crate::records::{Numbers, encode_batch};

pub(crate) type BatchId = Bytes<32>;

/// Batches are fetched from a validator until this many of these bytes are held. They may be
/// anybody's.
const FETCHED_BYTES_MAX: usize = 64 << 20;
/// Another's batch is dropped if no vertex refers to it after this many timeouts.
const AGE_MAX: u32 = 120;

/// Transactions that are ordered together. A clone only increments a reference count.
#[derive(Clone)]
pub struct Batch {
    pub(crate) id: BatchId,
    /// Gives transactions that are batched again a new id.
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

#[derive(Debug)]
pub(crate) struct Batches {
    limits: BatchLimits,
    held: IdMap<BatchId, Held>,
    /// The batches that this validator may propose, in the order of their arrival.
    open: Vec<BatchId>,
    /// Its own batches that wait for a quorum, each with the validators that have it.
    unacknowledged: BTreeMap<BatchId, ValidatorSet>,
    bytes_from: BTreeMap<Origin, usize>,
}

#[derive(Debug)]
struct Held {
    batch: Batch,
    origin: Origin,
    /// The number of timeouts since it has arrived.
    age: u32,
    is_open: bool,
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
    pub(crate) fn new(limits: BatchLimits) -> Self {
        Self {
            limits,
            held: IdMap::default(),
            open: Vec::new(),
            unacknowledged: BTreeMap::new(),
            bytes_from: BTreeMap::new(),
        }
    }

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

    pub(crate) fn own_overdue(&self) -> impl Iterator<Item = BatchId> {
        self.overdue().filter(|id| self.held[id].origin == Origin::Own)
    }

    pub(crate) fn overdue_unacknowledged(&self) -> Vec<BatchId> {
        self.unacknowledged.keys().copied().filter(|id| self.held[id].age > 1).collect()
    }

    /// Whether no batch waits for a proposal or for acknowledgements.
    pub(crate) fn is_idle(&self) -> bool {
        self.open.is_empty() && self.unacknowledged.is_empty()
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
            *count <= self.limits.proposed_max
        })
    }

    pub(crate) fn check_room(&self, batch: &Batch, origin: Origin) -> Result<(), Reject> {
        let is_fetched = matches!(origin, Origin::Fetched(_));
        let bytes_max =
            if is_fetched { FETCHED_BYTES_MAX } else { self.limits.unasked_bytes_max() };
        if batch.bytes > self.limits.batch_bytes_max {
            Err(Reject::Oversized)
        } else if self.bytes_from.get(&origin).is_some_and(|bytes| *bytes >= bytes_max) {
            Err(Reject::TooMany)
        } else {
            Ok(())
        }
    }

    /// An own batch that is not open waits for acknowledgements.
    pub(crate) fn insert(&mut self, batch: Batch, origin: Origin, is_open: bool) {
        if self.held.contains_key(&batch.id) {
            return;
        }
        if let Origin::Fetched(_) | Origin::Peer(_) = origin {
            *self.bytes_from.entry(origin).or_default() += batch.bytes;
        }
        if is_open {
            self.open.push(batch.id);
        } else if origin == Origin::Own {
            self.unacknowledged.insert(batch.id, ValidatorSet::default());
        }
        let record = if let Origin::Disk(number) = origin { Some(number) } else { None };
        self.held.insert(
            batch.id,
            Held { batch, origin, age: 0, is_open, is_ordered: false, references: 0, record },
        );
    }

    /// Notes that a validator has a batch. Returns all that have it, if it waits for them.
    pub(crate) fn acknowledge(&mut self, id: BatchId, by: ValidatorId) -> Option<ValidatorSet> {
        let holders = self.unacknowledged.get_mut(&id)?;
        holders.insert(by);
        Some(*holders)
    }

    /// Lets this validator propose a batch, unless it is ordered. Returns whether that is new.
    pub(crate) fn open_up(&mut self, id: BatchId) -> bool {
        self.unacknowledged.remove(&id);
        let Some(held) = self.held.get_mut(&id).filter(|it| !it.is_open && !it.is_ordered) else {
            return false;
        };
        held.is_open = true;
        self.open.push(id);
        true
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
            let is_awaited = held.is_open || self.unacknowledged.contains_key(id);
            if held.references == 0 && !is_awaited {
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
            held.is_open = false;
            held.is_ordered = true;
            self.unacknowledged.remove(id);
            ordered.push(held.batch.clone());
        }
        self.open.retain(|id| !seen.contains(id));
        ordered
    }

    /// Leaves the batches of others to them, because commits that were missed may have had them.
    pub(crate) fn propose_only_own(&mut self) {
        self.open.retain(|id| {
            let held = self.held.get_mut(id).expect("an open batch is held");
            held.is_open = held.origin == Origin::Own;
            held.is_open
        });
    }

    /// Stops proposing own batches that are overdue, but whose transactions are confirmed or
    /// invalid.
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
        expired.sort();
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
        let limits = BatchLimits::new(None, 10, 4);
        let full = |nonce| Batch { bytes: limits.batch_bytes_max, ..Batch::new(nonce, Vec::new()) };
        let sender = ValidatorId(1);
        let mut batches = Batches::new(limits);
        for nonce in 0..limits.unasked_bytes_max().div_ceil(limits.batch_bytes_max) as u64 {
            assert_eq!(batches.check_room(&full(nonce), Origin::Peer(sender)), Ok(()));
            batches.insert(full(nonce), Origin::Peer(sender), true);
        }
        let next = full(u64::MAX);
        assert_eq!(batches.check_room(&next, Origin::Peer(sender)), Err(Reject::TooMany));
        assert_eq!(batches.check_room(&next, Origin::Fetched(sender)), Ok(()));
        assert_eq!(batches.check_room(&next, Origin::Peer(ValidatorId(2))), Ok(()));
        let long = Batch { bytes: limits.batch_bytes_max + 1, ..next };
        assert_eq!(batches.check_room(&long, Origin::Fetched(sender)), Err(Reject::Oversized));
    }
}
