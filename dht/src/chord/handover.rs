//! Moves stored entries to the nodes that must have them: to a node that joins, to the replicas of
//! this node's keys, to the owner of misplaced keys, and to the successor when this node leaves.
//!
//! The sender first offers keys with digests of their entries. The receiver answers for which of
//! the keys it has other entries or none, and only the entries of these keys are sent.

use alloc::vec::Vec;
use core::mem;

use synod_machine::{Out, PeerId, Reject, Time};

use super::RequestKind;
use super::lookup::{LookupPurpose, Replicas};
use super::message::{Message, OFFERED_MAX};
use super::{Chord, State, Timer};
use crate::overlay::provider::provider_expiry;
use crate::overlay::{ENTRIES_MAX, Entry, FNV_BASIS, FNV_PRIME, Id, Lease, Node, PutResult, fnv};

/// The transfer of an arc's entries to one node.
#[derive(Debug)]
struct Transfer {
    to: Node,
    /// The last key that was offered, or the beginning of the arc.
    cursor: Id,
    /// The end of the arc.
    end: Id,
}

/// The transfers and their progress.
#[derive(Debug, Default)]
pub(super) struct Handover {
    /// The queued transfers. The first is in progress.
    transfers: Vec<Transfer>,
    /// The keys of the current offer.
    batch: Vec<Id>,
    /// The number of pages of entries that were sent and not confirmed yet.
    unconfirmed: u16,
    /// The beginning of the arc that is searched for misplaced keys, while the search is in
    /// progress.
    misplaced_from: Option<Id>,
    /// When the replicas are checked next.
    repair_at: Time,
    is_running: bool,
}

/// The maximum number of queued transfers. Those that do not fit are left to the next repair.
pub(super) const TRANSFERS_MAX: usize = 64;

/// The delay of a repair after a neighbour has changed, as a multiple of the request timeout. By
/// then, the ring is mostly stable again.
const REPAIR_DELAY_FACTOR: u32 = 4;

impl Handover {
    pub(super) const fn transfer_count(&self) -> usize {
        self.transfers.len()
    }

    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }
}

impl Chord {
    /// Offers a node the entries of the arc (`begin`, `end`].
    pub(super) fn hand_over(
        &mut self,
        now: Time,
        to: Node,
        begin: Id,
        end: Id,
        out: &mut Out<Self>,
    ) {
        self.add_transfer(Transfer { to, cursor: begin, end });
        self.start_transfer(now, out);
    }

    /// Returns the first stored key after `begin` on the circle, if it lies in the arc (`begin`,
    /// `end`].
    fn next_key(&self, begin: Id, end: Id) -> Option<Id> {
        self.store
            .keys_after(Some(begin))
            .chain(self.store.keys())
            .next()
            .filter(|key| key.in_arc(begin, end))
    }

    fn add_transfer(&mut self, new: Transfer) {
        let is_same = |other: &Transfer| {
            other.to == new.to && other.cursor == new.cursor && other.end == new.end
        };
        let is_empty = new.cursor == new.end || self.next_key(new.cursor, new.end).is_none();
        let is_to_self = new.to.id == self.ring.own.id;
        let transfers = &mut self.handover.transfers;
        if !is_to_self
            && !is_empty
            && transfers.len() < TRANSFERS_MAX
            && !transfers.iter().any(is_same)
        {
            transfers.push(new);
        }
    }

    /// Offers the successor all of this node's keys before this node leaves (ToN 2003, section
    /// IV-E.4).
    pub(super) fn hand_over_all(&mut self, now: Time, out: &mut Out<Self>) {
        if let (Some(to), Some(predecessor)) = (self.ring.successor(), self.ring.predecessor()) {
            self.add_transfer(Transfer { to, cursor: predecessor.id, end: self.ring.own.id });
        }
        self.start_transfer(now, out);
    }

    fn start_transfer(&mut self, now: Time, out: &mut Out<Self>) {
        if !self.handover.is_running {
            self.send_offer(now, out);
        }
    }

    /// Offers the next keys of the first transfer that has any left. If there is none and this node
    /// wants to leave, it leaves the ring.
    fn send_offer(&mut self, now: Time, out: &mut Out<Self>) {
        self.handover.batch.clear();
        while let Some(transfer) = self.handover.transfers.first() {
            let mut cursor = transfer.cursor;
            let mut keys = Vec::new();
            while keys.len() < OFFERED_MAX
                && cursor != transfer.end
                && let Some(key) = self.next_key(cursor, transfer.end)
            {
                keys.push((key, digest(self.store.get(key))));
                cursor = key;
            }
            if keys.is_empty() {
                self.handover.transfers.remove(0);
                continue;
            }
            self.handover.is_running = true;
            self.handover.batch.extend(keys.iter().map(|(key, _)| *key));
            let to = transfer.to;
            return self.send_request(now, to, RequestKind::Offer, out, |number| Message::Offer {
                number,
                keys,
            });
        }
        self.handover.is_running = false;
        self.handover.batch = Vec::new();
        match self.state {
            State::Leaving => self.leave_ring(out),
            State::Joining(_) | State::Member | State::Outside => {}
        }
    }

    pub(super) fn on_offer(
        &mut self,
        from: PeerId,
        number: u32,
        keys: &[(Id, u64)],
        out: &mut Out<Self>,
    ) {
        let is_ordered = |begin: Id| {
            keys.windows(2).all(|pair| begin.clockwise(pair[0].0) < begin.clockwise(pair[1].0))
        };
        let Some((first, _)) = keys.first() else { return out.reject(from, Reject::QueryList) };
        if keys.len() > OFFERED_MAX || !is_ordered(*first) {
            return out.reject(from, Reject::QueryList);
        }
        let mut wanted = 0;
        for (index, (key, offered)) in keys.iter().enumerate() {
            if digest(self.store.get(*key)) != *offered {
                wanted |= 1 << index;
            }
        }
        out.send(from, Message::Wanted { number, keys: wanted });
    }

    pub(super) fn on_wanted(
        &mut self,
        now: Time,
        from: PeerId,
        number: u32,
        wanted: u32,
        out: &mut Out<Self>,
    ) {
        let Some(request) = self.requests.take(number, from, |kind| kind == RequestKind::Offer)
        else {
            return out.reject(from, Reject::Unsolicited);
        };
        let batch = mem::take(&mut self.handover.batch);
        if u64::from(wanted) >> batch.len() != 0 {
            out.reject(from, Reject::QueryList);
            self.handover.batch = batch;
            return self.abort_transfer(now, out);
        }
        for (_, &key) in (0_u8..).zip(&batch).filter(|(index, _)| wanted >> index & 1 == 1) {
            let pages: Vec<Vec<Entry>> =
                self.store.get(key).chunks(ENTRIES_MAX).map(<[Entry]>::to_vec).collect();
            for entries in pages {
                self.handover.unconfirmed += 1;
                let store = |number| Message::Store { number, key, entries };
                self.send_request(now, request.node, RequestKind::HandOver, out, store);
            }
        }
        self.handover.batch = batch;
        if self.handover.unconfirmed == 0 {
            self.end_batch(now, out);
        }
    }

    /// The receiver has stored or refused a page of entries, or did not answer.
    pub(super) fn on_handed_over(&mut self, now: Time, out: &mut Out<Self>) {
        self.handover.unconfirmed = self.handover.unconfirmed.saturating_sub(1);
        if self.handover.unconfirmed == 0 {
            self.end_batch(now, out);
        }
    }

    /// Moves on to the next keys.
    fn end_batch(&mut self, now: Time, out: &mut Out<Self>) {
        let Handover { transfers, batch, .. } = &mut self.handover;
        if let (Some(transfer), Some(last)) = (transfers.first_mut(), batch.last()) {
            transfer.cursor = *last;
        }
        self.send_offer(now, out);
    }

    /// Ends the current transfer, because its receiver has not answered, or its answer was invalid.
    pub(super) fn abort_transfer(&mut self, now: Time, out: &mut Out<Self>) {
        if !self.handover.transfers.is_empty() {
            self.handover.transfers.remove(0);
        }
        self.send_offer(now, out);
    }

    /// Schedules a repair soon, because this node's neighbours have changed.
    pub(super) fn repair_soon(&mut self, now: Time, out: &mut Out<Self>) {
        if self.store.is_empty() || !self.is_member() {
            return;
        }
        let at = now + self.request_timeout * REPAIR_DELAY_FACTOR;
        if at < self.handover.repair_at || self.handover.repair_at <= now {
            self.handover.repair_at = at;
            out.set(Timer::Repair, at);
        }
    }

    /// Sweeps out expired entries, offers this node's keys to their replicas, and starts a search
    /// for misplaced keys.
    pub(super) fn on_repair(&mut self, now: Time, out: &mut Out<Self>) {
        self.handover.repair_at = now + self.random_interval(self.config.repair);
        out.set(Timer::Repair, self.handover.repair_at);
        self.store.sweep(now);
        if !self.is_member() || self.store.is_empty() {
            return;
        }
        if let Some(predecessor) = self.ring.predecessor() {
            let replicas = usize::from(self.config.replicas) - 1;
            let receivers: Vec<Node> =
                self.ring.successors().iter().take(replicas).copied().collect();
            for to in receivers {
                self.add_transfer(Transfer { to, cursor: predecessor.id, end: self.ring.own.id });
            }
            self.start_transfer(now, out);
        }
        if self.handover.misplaced_from.is_none() {
            self.handover.misplaced_from = Some(self.ring.own.id);
            self.find_misplaced(now, out);
        }
    }

    /// Looks up the owner of the next stored key that this node does not own.
    fn find_misplaced(&mut self, now: Time, out: &mut Out<Self>) {
        let from = self.handover.misplaced_from.take();
        let (Some(from), Some(predecessor)) = (from, self.ring.predecessor()) else { return };
        if from == predecessor.id
            || self.has_lookup(|purpose| matches!(purpose, LookupPurpose::Misplaced))
        {
            return;
        }
        let Some(key) = self.next_key(from, predecessor.id) else { return };
        self.handover.misplaced_from = Some(from);
        let id = self.new_lookup(key, self.config.replicas, None, LookupPurpose::Misplaced);
        self.continue_lookup(now, id, out);
    }

    /// Offers misplaced keys to their owner. This node keeps them until they expire, because the
    /// answer may be false.
    pub(super) fn on_owner_of_misplaced(
        &mut self,
        now: Time,
        found: Option<Replicas>,
        out: &mut Out<Self>,
    ) {
        let (Some((owner, _)), Some(cursor)) = (found, self.handover.misplaced_from) else {
            self.handover.misplaced_from = None;
            return;
        };
        let own = self.ring.own.id;
        if owner.id == own {
            // The predecessor has changed during the lookup.
            self.handover.misplaced_from = None;
            return;
        }
        self.add_transfer(Transfer { to: owner, cursor, end: owner.id });
        self.start_transfer(now, out);
        let has_more =
            self.ring.predecessor().is_some_and(|node| owner.id.is_between(cursor, node.id));
        self.handover.misplaced_from = has_more.then_some(owner.id);
        self.find_misplaced(now, out);
    }

    pub(super) fn on_store(
        &mut self,
        now: Time,
        from: PeerId,
        number: u32,
        key: Id,
        entries: &[Entry],
        out: &mut Out<Self>,
    ) {
        if let Some(reason) = self.store.fault(key, None, entries.iter()) {
            return out.reject(from, reason);
        }
        let kept = self.is_member() && self.store_entries(now, from, key, entries);
        out.send(from, Message::Stored { number, kept });
    }

    /// Stores entries. Returns whether this node has all of them, or later ones.
    pub(super) fn store_entries(
        &mut self,
        now: Time,
        sender: PeerId,
        key: Id,
        entries: &[Entry],
    ) -> bool {
        let replicas = self.config.replicas;
        let mut has_all = true;
        for entry in entries {
            let result = provider_expiry(now, entry).map(|expires_at| {
                self.store.put(key, entry, Lease { expires_at, replicas, sender })
            });
            has_all &= result.is_some_and(|result| result != PutResult::Full);
        }
        has_all
    }
}

/// Returns a hash of the entries, by which replicas find out whether they store the same. It does
/// not resist deliberate collisions, and need not: only honest replicas rely on it.
pub(super) fn digest(entries: &[Entry]) -> u64 {
    // FNV-1a by words, not by bytes. The rotation carries the high bits of each word into the low
    // ones.
    let add = |hash: u64, word: u64| (hash ^ word).wrapping_mul(FNV_PRIME).rotate_left(23);
    entries.iter().fold(FNV_BASIS, |hash, Entry { publisher, version, value }| {
        let (words, rest) = value.as_chunks();
        let hash =
            [publisher.leading_64_bits(), *version, value.len() as u64].into_iter().fold(hash, add);
        fnv(words.iter().copied().map(u64::from_le_bytes).fold(hash, add), rest)
    })
}
