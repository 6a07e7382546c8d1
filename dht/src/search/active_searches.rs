//! The host's searches that are in progress.

use alloc::vec::Vec;

use synod_machine::{Bytes, Out, PeerId, Protocol, Reject, Rng, Time};

use super::catalogue::hash_prefix;
use super::{Event, Hit, Question};
use crate::overlay::{Cost, Failure, Node, QueryId, fnv};

/// The maximum number of the host's searches at one time. Further searches fail with
/// [`Failure::Busy`].
pub const SEARCHES_MAX: usize = 64;
/// The maximum number of hits that one search reports. After the last of them, the search ends.
pub(super) const REPORTED_HITS_MAX: u16 = 512;

/// The searches in progress. `S` is the protocol's state of a search.
#[derive(Debug)]
pub(super) struct ActiveSearches<S>(Vec<ActiveSearch<S>>);

/// A protocol that searches.
pub(super) trait Searcher: Protocol<Event = Event> {
    /// The timer of a search.
    const TIMER: fn(QueryId) -> Self::Timer;
}

/// A search in progress.
#[derive(Debug)]
pub(super) struct ActiveSearch<S> {
    pub(super) query: QueryId,
    pub(super) question: Question,
    pub(super) wanted: u16,
    pub(super) cost: Cost,
    /// The hits reported so far.
    reported: Vec<HitId>,
    pub(super) state: S,
}

/// Prefixes of the holder's id and of the item's hash.
#[derive(Debug, PartialEq, Eq)]
struct HitId {
    holder: u64,
    item: u64,
}

impl<S> ActiveSearches<S> {
    pub(super) const fn new() -> Self {
        Self(Vec::new())
    }

    /// Whether there is room for another search, and the id is not in use.
    pub(super) fn can_start(&self, query: QueryId) -> bool {
        self.0.len() < SEARCHES_MAX && self.0.iter().all(|search| search.query != query)
    }

    pub(super) fn insert(
        &mut self,
        query: QueryId,
        question: Question,
        wanted: u16,
        state: S,
    ) -> &mut ActiveSearch<S> {
        assert!(self.0.len() < SEARCHES_MAX, "`can_start` must be checked first");
        let wanted = wanted.clamp(1, REPORTED_HITS_MAX);
        self.0.push(ActiveSearch {
            query,
            question,
            wanted,
            cost: Cost::default(),
            reported: Vec::new(),
            state,
        });
        self.0.last_mut().expect("a search has just been added")
    }

    pub(super) fn get(&mut self, query: QueryId) -> Option<&mut ActiveSearch<S>> {
        self.0.iter_mut().find(|search| search.query == query)
    }

    /// The search whose state matches.
    pub(super) fn find_by_state(
        &mut self,
        is_match: impl Fn(&S) -> bool,
    ) -> Option<&mut ActiveSearch<S>> {
        self.0.iter_mut().find(|search| is_match(&search.state))
    }

    /// The ids of all searches whose state matches.
    pub(super) fn queries_by_state(&self, is_match: impl Fn(&S) -> bool) -> Vec<QueryId> {
        self.0.iter().filter(|search| is_match(&search.state)).map(|search| search.query).collect()
    }

    /// Ends a search. Its result is `failure` if there were no hits.
    pub(super) fn end<P: Searcher>(&mut self, query: QueryId, failure: Failure, out: &mut Out<P>) {
        let Some(index) = self.0.iter().position(|search| search.query == query) else { return };
        let ActiveSearch { cost, reported, .. } = self.0.swap_remove(index);
        let result = if reported.is_empty() { Err(failure) } else { Ok(reported.len() as u16) };
        if self.0.is_empty() {
            self.0 = Vec::new();
        }
        out.cancel(P::TIMER(query));
        out.emit(Event::Ended { query, cost, result });
    }

    pub(super) fn check(&self) {
        assert!(self.0.len() <= SEARCHES_MAX, "there must be at most {SEARCHES_MAX} searches");
    }
}

impl<S> ActiveSearch<S> {
    /// Reports hits to the host until there are enough, except for duplicates and this peer's own
    /// items. Rejects `from` if any hit does not answer the question.
    pub(super) fn report_hits<P: Searcher>(
        &mut self,
        own: Node,
        from: PeerId,
        hits: Vec<Hit>,
        hops: u16,
        out: &mut Out<P>,
    ) {
        let mut are_answers = true;
        for hit in hits {
            if !self.question.is_answered_by(&hit.item) {
                are_answers = false;
                continue;
            }
            let hit_id = HitId {
                holder: hash_prefix(&Bytes::from(hit.holder.id)),
                item: fnv(hash_prefix(&hit.item.hash), hit.item.name.as_str().as_bytes()),
            };
            if hit.holder.id == own.id || self.has_enough_hits() || self.reported.contains(&hit_id)
            {
                continue;
            }
            if self.reported.is_empty() {
                self.cost.hops = u32::from(hops);
            }
            self.reported.push(hit_id);
            out.emit(Event::Hit { query: self.query, hit, hops });
        }
        if !are_answers {
            out.reject(from, Reject::Unsolicited);
        }
    }

    pub(super) fn has_hits(&self) -> bool {
        !self.reported.is_empty()
    }

    pub(super) fn has_enough_hits(&self) -> bool {
        self.reported.len() >= usize::from(self.wanted)
    }
}

/// The event of a search that fails before it starts.
pub(super) const fn refused_search(query: QueryId, failure: Failure) -> Event {
    Event::Ended {
        query,
        cost: Cost { hops: 0, messages: 0, asked: 0, timeouts: 0 },
        result: Err(failure),
    }
}

/// A random id for a query. The time is part of it, because a restarted peer may draw the same
/// random numbers again while other peers still remember its earlier queries.
pub(super) fn new_message_query_id(rng: &mut Rng, now: Time) -> u64 {
    // 2^64 over the golden ratio, so each bit of the time changes many id bits.
    const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
    rng.next_u64() ^ now.0.wrapping_mul(ODD)
}
