//! The path of a message: the sender's uplink, the link, and the receiver's downlink. Here each of
//! them carries one message at a time; [`super::tcp`] has the other transport.
//!
//! Each random number is a hash of the seed, its purpose, the message's sequence number and the
//! receiver. The numbers for one message therefore do not depend on how many were needed for
//! earlier messages.

use synod_machine::{PeerId, Protocol, Time, Wire, wire};

use super::duplicates::Flooded;
use super::envelopes::Header;
use super::{EntryKind, Net};
use crate::model::{Chance, CounterRng};
use crate::peer_state::Link;
use crate::queue::Entry;
use crate::trace::{LossCause, TraceEventKind};

/// What a random number decides. Each purpose has its own random stream.
#[derive(Clone, Copy)]
enum Purpose {
    Duplicate = 1,
    Jitter,
    Loss,
    OmitReceived,
    OmitSent,
    Reorder,
}

/// The copy of a message for one receiver, with what chance has decided about it.
#[derive(Clone, Copy)]
pub(super) struct Outgoing {
    pub(super) envelope: u32,
    pub(super) sequence: u64,
    /// In nanoseconds.
    pub(super) jitter: u64,
    pub(super) is_reordered: bool,
    pub(super) is_duplicated: bool,
}

impl<P: Protocol, A> Net<P, A> {
    /// Sends one message to several nodes, in random order. The order matters where they share the
    /// sender's uplink or a processor, and where equal delays make messages arrive at the same
    /// time.
    #[inline]
    pub(crate) fn broadcast(
        &mut self,
        from: u32,
        mut to: Vec<PeerId>,
        message: P::Message,
        flooded_id: Option<u64>,
    ) {
        self.shuffle(from, self.peer_states[from as usize].traffic.sent.messages, &mut to);
        self.transmit(from, &to, message, flooded_id);
    }

    /// Sends one message to any number of nodes. The message is stored only once.
    #[inline(never)]
    pub(crate) fn transmit(
        &mut self,
        from: u32,
        to: &[PeerId],
        message: P::Message,
        flooded_id: Option<u64>,
    ) {
        if to.len() > 1 {
            self.peer_states[from as usize].prefetch_links();
        }
        let sender = self.peer_states[from as usize].host.as_ref();
        let len =
            sender.map_or_else(|| message.encoded_len(), |it| it.protocol().weighed_len(&message));
        // Only a derived block of the largest bundles can be longer.
        let len = u32::try_from(len).unwrap_or(u32::MAX);
        let item = flooded_id.and_then(|id| self.flooded(id, &message, len));
        let envelope = self.envelopes.insert(message, from, len);
        self.envelopes.set_item(envelope, item);
        if let Some(recorder) = &mut self.recorder {
            let message = self.envelopes.message(envelope);
            recorder.sent(self.now, from, envelope, message, len, to.len());
        }
        self.peer_states[from as usize]
            .traffic
            .sent
            .add(to.len() as u64, u64::from(len) * to.len() as u64);
        for to in to {
            self.transmit_one(from, to.0, envelope, len, item);
        }
        self.lost_to.clear();
        self.finish_delivery(envelope);
    }

    #[inline]
    fn transmit_one(&mut self, from: u32, to: u32, envelope: u32, len: u32, item: Option<Flooded>) {
        let sequence = self.queue.next_sequence();
        if let Some(cause) = self.loss_at_sender(from, to, envelope, sequence) {
            // A lost message uses up its sequence number. Otherwise the next message to this
            // receiver would have the same random numbers and would be lost, too.
            self.queue.skip();
            return self.count_loss(from, to, envelope, cause);
        }
        let is_reordered = self.happens(self.link_model.reorder(), Purpose::Reorder, to, sequence);
        let is_duplicated =
            self.happens(self.link_model.duplicate(), Purpose::Duplicate, to, sequence);
        let jitter = self.link_model.jitter(self.random(Purpose::Jitter, to, sequence));
        if self.tcp.is_some() {
            self.queue.skip();
            let copy = Outgoing { envelope, sequence, jitter, is_reordered, is_duplicated };
            return self.send_over_tcp(from, to, copy);
        }
        let sent_at = if self.lines.is_empty() { self.now } else { self.pass_uplink(from, len) };
        let sent_at = if self.shaped.is_empty() {
            sent_at
        } else {
            self.pass_shapes(from, to, len, sequence, sent_at)
        };
        let link = self.peer_states[from as usize].link_mut(to);
        // Without a connection, the receiver may not have started.
        let item = item.filter(|_| link.as_ref().is_some_and(|link| link.is_connected));
        if item.is_none() {
            self.envelopes.set_item(envelope, None);
        }
        let mut at = match link {
            Some(link) if is_reordered => Time(sent_at.0 + link.latency + jitter),
            Some(link) => {
                link.last_arrival = link.last_arrival.max(Time(sent_at.0 + link.latency + jitter));
                link.last_arrival
            }
            None => Time(
                sent_at.0
                    + self.link_model.base_latency(self.link_end(from), self.link_end(to))
                    + jitter,
            ),
        };
        for _ in 0..=u32::from(is_duplicated) {
            if let Some(item) = item.filter(|item| self.duplicates.is_duplicate(*item, to, at)) {
                self.skip_duplicate(at, from, to, item);
            } else {
                self.envelopes.add_delivery(envelope);
                let kind = if self.lines.is_empty() {
                    EntryKind::Delivery(envelope)
                } else {
                    EntryKind::Arrival(envelope)
                };
                self.push(at, to, kind);
            }
            // The duplicate arrives one nanosecond later.
            at = Time(at.0 + 1);
        }
    }

    /// Schedules the delivery of a message whose last byte has reached the receiver's downlink. The
    /// downlink takes bytes while the uplink still sends, so the slower of the two sets the
    /// time, and not their sum.
    pub(crate) fn arrive(&mut self, entry: Entry, envelope: u32) {
        let state = &mut self.peer_states[entry.peer as usize];
        if state.host.is_none() || entry.sequence < state.first_sequence {
            // The receiver is down, or has restarted: the message will be lost and takes no
            // bandwidth.
            return self.queue.push_again(entry.at, entry, EntryKind::Delivery(envelope).pack());
        }
        let Header { from, len, .. } = *self.envelopes.header(envelope);
        let first_byte =
            entry.at.0.saturating_sub(transfer_nanos(len, self.lines[from as usize].upload));
        let begin = state.download_free_at.0.max(first_byte);
        let end = begin + transfer_nanos(len, self.lines[entry.peer as usize].download);
        self.line_meters[entry.peer as usize].downlink.add(Time(begin), Time(end));
        state.download_free_at = entry.at.max(Time(end));
        self.queue.push_again(state.download_free_at, entry, EntryKind::Delivery(envelope).pack());
    }

    /// Decides whether a message that has passed the downlink is lost or skipped. If not, returns
    /// its sender and its length in bytes, and the caller must [take](Self::take) the message.
    #[inline]
    pub(crate) fn deliver(&mut self, entry: Entry, envelope: u32) -> Option<(PeerId, u32)> {
        if self.skip_if_overtaken(entry, envelope) {
            return None;
        }
        let Header { from, len, .. } = *self.envelopes.header(envelope);
        let state = &self.peer_states[entry.peer as usize];
        let cause = if state.host.is_none() || entry.sequence < state.first_sequence {
            Some(LossCause::Down)
        } else if self.has_faults {
            self.loss_at_receiver(from, entry, envelope)
        } else {
            None
        };
        if let Some(cause) = cause {
            self.count_loss(entry.peer, entry.peer, envelope, cause);
            self.finish_delivery(envelope);
            return None;
        }
        if let Some(recorder) = &mut self.recorder {
            recorder.delivering(envelope);
        }
        self.stats.delivered += 1;
        self.stats.delivered_bytes += u64::from(len);
        Some((PeerId(from), len))
    }

    /// The message for one receiver: a clone if other deliveries are pending, and otherwise the
    /// message itself.
    #[inline(always)]
    pub(crate) fn take(&mut self, envelope: u32) -> P::Message {
        if self.codec {
            let message = encode_and_decode(self.envelopes.message(envelope));
            self.finish_delivery(envelope);
            return message;
        }
        if self.envelopes.finish_delivery(envelope) {
            return self.remove(envelope);
        }
        self.envelopes.message(envelope).clone()
    }

    pub(super) fn finish_delivery(&mut self, envelope: u32) {
        if self.envelopes.finish_delivery(envelope) {
            self.remove(envelope);
        }
    }

    #[inline]
    fn remove(&mut self, envelope: u32) -> P::Message {
        if let Some(recorder) = &mut self.recorder {
            recorder.forget(envelope);
        }
        self.envelopes.remove(envelope)
    }

    /// Counts and traces a message that was lost at `peer`, which is its sender or its receiver.
    pub(super) fn count_loss(&mut self, peer: u32, to: u32, envelope: u32, cause: LossCause) {
        self.stats.lost += 1;
        if let Some(recorder) = &mut self.recorder {
            let Header { from, len, .. } = *self.envelopes.header(envelope);
            let what = TraceEventKind::Lost {
                from: PeerId(from),
                to: PeerId(to),
                bytes: len,
                to_what: cause,
            };
            recorder.lost(self.now, peer, what, self.envelopes.message(envelope));
        }
    }

    /// Passes a message through the sender's uplink, and returns the time at which its last byte
    /// leaves the uplink.
    fn pass_uplink(&mut self, from: u32, len: u32) -> Time {
        let state = &mut self.peer_states[from as usize];
        let begin = state.upload_free_at.max(self.now);
        state.upload_free_at =
            Time(begin.0 + transfer_nanos(len, self.lines[from as usize].upload));
        self.line_meters[from as usize].uplink.add(begin, state.upload_free_at);
        state.upload_free_at
    }

    #[inline]
    fn loss_at_sender(
        &mut self,
        from: u32,
        to: u32,
        envelope: u32,
        sequence: u64,
    ) -> Option<LossCause> {
        if to as usize >= self.peer_states.len() {
            return Some(LossCause::Unknown);
        }
        let cause = if self.has_faults {
            self.loss_by_sender_fault(from, to, envelope, sequence)
        } else {
            None
        };
        cause.or_else(|| {
            self.happens(self.link_model.loss(), Purpose::Loss, to, sequence)
                .then_some(LossCause::Link)
        })
    }

    fn loss_by_sender_fault(
        &mut self,
        from: u32,
        to: u32,
        envelope: u32,
        sequence: u64,
    ) -> Option<LossCause> {
        let is_cut = !self.cuts.is_empty() && self.is_cut(from, to, envelope);
        if is_cut || self.lost_to.contains(&PeerId(to)) {
            return Some(LossCause::Cut);
        }
        let state = &mut self.peer_states[from as usize];
        if state.link_mut(to).is_some_and(|link| !link.is_connected) {
            return Some(LossCause::Closed);
        }
        let omission = state.faults.as_ref().map(|faults| faults.send_omission);
        let is_omitted =
            omission.is_some_and(|chance| self.happens(chance, Purpose::OmitSent, to, sequence));
        is_omitted.then_some(LossCause::OmitSent)
    }

    fn loss_at_receiver(&mut self, from: u32, entry: Entry, envelope: u32) -> Option<LossCause> {
        if !self.cuts.is_empty() && self.is_cut(from, entry.peer, envelope) {
            return Some(LossCause::Cut);
        }
        let state = &mut self.peer_states[entry.peer as usize];
        let is_closed =
            |link: &mut Link| !link.is_connected || entry.sequence < link.first_sequence;
        if state.link_mut(from).is_some_and(is_closed) {
            return Some(LossCause::Closed);
        }
        let omission = state.faults.as_ref().map(|faults| faults.receive_omission);
        let is_omitted = omission.is_some_and(|chance| {
            self.happens(chance, Purpose::OmitReceived, entry.peer, entry.sequence)
        });
        is_omitted.then_some(LossCause::OmitReceived)
    }

    #[inline]
    fn happens(&self, chance: Chance, purpose: Purpose, to: u32, sequence: u64) -> bool {
        !chance.is_never() && chance.hits(self.random(purpose, to, sequence))
    }

    fn random(&self, purpose: Purpose, to: u32, sequence: u64) -> u64 {
        CounterRng::at(self.seed ^ (purpose as u64) << 56, sequence, u64::from(to))
    }
}

/// How long a message takes to pass an uplink or downlink, in nanoseconds. Without a limit it takes
/// no time.
pub(super) fn transfer_nanos(len: u32, bytes_per_second: Option<u64>) -> u64 {
    bytes_per_second.map_or(0, |rate| u64::from(len) * 1_000_000_000 / rate.max(1))
}

/// Encodes and decodes a message or record, as a real network or disk would require.
pub(crate) fn encode_and_decode<T: Wire>(value: &T) -> T {
    let bytes = wire::encode(value);
    assert!(
        bytes.len() == value.encoded_len(),
        "`encoded_len` of {} must match its encoding",
        value.kind()
    );
    wire::decode(&bytes).expect("an encoded value must be decodable")
}
