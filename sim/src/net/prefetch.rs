//! Fetches the memory of upcoming steps into the cache, while the processor is busy with earlier
//! ones. Without this, a large simulation waits for memory half of the time. Wrong guesses make a
//! step slower, but never change its result.

use prefetch_index::prefetch_index;
use synod_machine::{PrefetchHint, Protocol, Time};

use super::{EntryKind, Net};
use crate::peer_state::PeerState;
use crate::queue::{Entry, LOOKAHEAD_MAX};

/// How many turns ahead memory is prefetched. A turn is the processing of one entry. It takes about
/// 100 ns, so this leaves time for several dependent memory accesses, and the prefetched lines
/// still fit into the first-level cache.
pub(super) const LOOKAHEAD: usize = 12;
const _: () =
    assert!(LOOKAHEAD < LOOKAHEAD_MAX, "the queue must be able to look that many entries ahead");
/// How many turns before a message is due its receiver is asked for addresses, and what is in the
/// cache by then.
const PROTOCOL_PREFETCHES: [(usize, PrefetchHint); 2] =
    [(8, PrefetchHint::First), (4, PrefetchHint::Second)];
/// Cache lines of a node's state that are prefetched for a message. Most messages are duplicates,
/// which need only the fields of [`PeerState`], the host's timers, and the gossip router's most
/// recent items.
const MESSAGE_LINES: usize = 6;
/// A state of at most this many cache lines is prefetched as a whole. The state of a single
/// protocol is that small, the state of a whole blockchain node is not.
const SMALL_STATE_LINES: usize = 12;
/// Cache lines of a node's state that are prefetched for a timer or an action, which may need any
/// part of it.
const TIMER_LINES: usize = 32;
/// Of more links, a node needs too few for all to be prefetched.
const LINKS_MAX: usize = 16;
/// Fewer nodes stay in the cache anyway.
const PEERS_MIN: usize = 256;

impl<P: Protocol, A> Net<P, A> {
    /// Prefetches for the next entries of the queue. The ring that remembers them can be wrong: it
    /// lacks entries that were scheduled at short notice, and the envelope of a lost message may
    /// have been reused.
    #[inline]
    pub(crate) fn look_ahead(&mut self) {
        if self.len() < PEERS_MIN {
            return;
        }
        let entry = self.queue.ahead(LOOKAHEAD).copied().unwrap_or(Entry::NONE);
        self.prefetch_entry(&entry);
        self.lookahead_last = (self.lookahead_last + 1) % LOOKAHEAD;
        self.lookahead[self.lookahead_last] = entry;
        if self.short_notice.peer != Entry::NONE.peer {
            let entry = std::mem::replace(&mut self.short_notice, Entry::NONE);
            self.prefetch_for_protocol(&entry, PrefetchHint::First);
            self.prefetch_for_protocol(&entry, PrefetchHint::Second);
        }
        for (turns, hint) in PROTOCOL_PREFETCHES {
            self.prefetch_for_protocol(
                &self.lookahead[(self.lookahead_last + turns) % LOOKAHEAD],
                hint,
            );
        }
    }

    /// Prefetches a node whose new entry is due before the last one that
    /// [`look_ahead`](Self::look_ahead) has seen. Between two blocks, when only timers are
    /// scheduled, that is nearly every message.
    #[inline]
    pub(super) fn prefetch_at_short_notice(&mut self, at: Time, peer: u32, kind: u32) {
        if at < self.lookahead[self.lookahead_last].at
            && let Some(state) = self.peer_states.get(peer as usize)
        {
            state.prefetch(TIMER_LINES);
            self.short_notice = Entry { at, sequence: 0, peer, kind };
        }
    }

    #[inline]
    fn prefetch_entry(&self, entry: &Entry) {
        let lines = envelope_of(entry).map_or(TIMER_LINES, |envelope| {
            self.envelopes.prefetch(envelope);
            if PeerState::<P>::LINES <= SMALL_STATE_LINES {
                SMALL_STATE_LINES
            } else {
                MESSAGE_LINES
            }
        });
        if let Some(state) = self.peer_states.get(entry.peer as usize) {
            state.prefetch(lines);
        }
    }

    /// Prefetches the addresses that a protocol names for its message or timer.
    #[inline]
    fn prefetch_for_protocol(&self, entry: &Entry, hint: PrefetchHint) {
        let Some(state) = self.peer_states.get(entry.peer as usize) else { return };
        let Some(host) = &state.host else { return };
        let mut has_work = false;
        let prefetch = |address| {
            has_work = true;
            prefetch_address(address);
        };
        match envelope_of(entry) {
            Some(envelope) if self.overtaken(entry, envelope).is_none() => {
                let Some(message) = self.envelopes.get(envelope) else { return };
                host.protocol().prefetch(message, hint, prefetch);
            }
            None if host.next_deadline() == Some(entry.at) => {
                host.protocol().prefetch_for_timer(hint, prefetch);
            }
            Some(_) | None => {}
        }
        // Such a node will probably send something.
        if has_work && hint == PrefetchHint::First && state.links.len() <= LINKS_MAX {
            state.prefetch_links();
            host.timer_memory().for_each(prefetch_address);
        }
        if has_work && hint == PrefetchHint::First {
            state.prefetch(TIMER_LINES);
        } else if has_work {
            prefetch_address(state.disk.next_address());
        }
    }
}

#[inline]
const fn envelope_of(entry: &Entry) -> Option<u32> {
    match EntryKind::unpack(entry.kind) {
        EntryKind::Arrival(envelope) | EntryKind::Delivery(envelope) => Some(envelope),
        EntryKind::Action(_) | EntryKind::Timer => None,
    }
}

/// Prefetches the cache line of an address. The address is not read, so it may be invalid.
#[inline]
fn prefetch_address(address: *const u8) {
    let nothing: &[u8] = &[];
    prefetch_index(nothing, address.addr().wrapping_sub(nothing.as_ptr().addr()));
}
