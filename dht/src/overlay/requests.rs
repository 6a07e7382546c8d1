//! Pending requests: those that were sent and not answered yet, ordered by their deadlines.

use alloc::vec::Vec;

use synod_machine::{PeerId, Time, cache_lines};

use super::Node;

/// A request to one node that is not answered yet. `K` tells what it asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingRequest<K> {
    pub(crate) number: u32,
    pub(crate) kind: K,
    /// How often the request was sent before.
    pub(crate) retries: u8,
    pub(crate) node: Node,
    pub(crate) deadline: Time,
}

/// All pending requests, the one with the earliest deadline first.
#[derive(Debug)]
pub(crate) struct PendingRequests<K> {
    pending: Vec<PendingRequest<K>>,
    /// The number of the request that was sent last.
    pub(crate) last_number: u32,
    /// When the timer for the deadlines fires, if it is set.
    pub(crate) timer_at: Option<Time>,
}

impl<K: Copy + PartialEq> PendingRequests<K> {
    pub(crate) const fn new() -> Self {
        Self { pending: Vec::new(), last_number: 0, timer_at: None }
    }

    /// Adds a request that must be answered by `deadline`, and returns its number.
    #[inline(always)]
    pub(crate) fn add(&mut self, node: Node, kind: K, retries: u8, deadline: Time) -> u32 {
        self.last_number = self.last_number.wrapping_add(1);
        let number = self.last_number;
        // Most requests have the same timeout, so the new one mostly belongs at the end.
        let index = self
            .pending
            .iter()
            .rposition(|request| request.deadline <= deadline)
            .map_or(0, |index| index + 1);
        if self.pending.len() == self.pending.capacity() {
            // A Chord node seldom has more than two requests, and would get room for four by
            // default.
            self.pending.reserve_exact(self.pending.len().max(2));
        }
        self.pending.insert(index, PendingRequest { number, kind, retries, node, deadline });
        number
    }

    /// Removes the request that `from` answers: it has this number, was sent to `from`, and is of a
    /// kind that `is_expected` accepts.
    #[inline(always)]
    pub(crate) fn take(
        &mut self,
        number: u32,
        from: PeerId,
        is_expected: impl Fn(K) -> bool,
    ) -> Option<PendingRequest<K>> {
        self.remove(|request| {
            request.number == number && request.node.peer == from && is_expected(request.kind)
        })
    }

    /// Removes the first request that matches.
    #[inline(always)]
    pub(crate) fn remove(
        &mut self,
        is_match: impl Fn(&PendingRequest<K>) -> bool,
    ) -> Option<PendingRequest<K>> {
        let index = self.pending.iter().position(is_match)?;
        Some(self.pending.remove(index))
    }

    /// Removes a request whose deadline has passed.
    pub(crate) fn pop_expired(&mut self, now: Time) -> Option<PendingRequest<K>> {
        (self.pending.first()?.deadline <= now).then(|| self.pending.remove(0))
    }

    /// Removes a request to this peer.
    pub(crate) fn pop_to(&mut self, peer: PeerId) -> Option<PendingRequest<K>> {
        self.remove(|request| request.node.peer == peer)
    }

    pub(crate) fn is_pending(&self, node: &Node, kind: K) -> bool {
        self.pending.iter().any(|request| request.kind == kind && request.node == *node)
    }

    /// Returns the time to which the timer must be set, unless it already fires by the next
    /// deadline. The timer is not cancelled when a request is answered.
    pub(crate) fn timer_to_set(&mut self) -> Option<Time> {
        let deadline = self.pending.first()?.deadline;
        self.timer_at.is_none_or(|at| deadline < at).then(|| *self.timer_at.insert(deadline))
    }

    pub(crate) fn all(&self) -> &[PendingRequest<K>] {
        &self.pending
    }

    /// Returns the cache lines of the oldest requests, to prefetch them: as many as two lookups of
    /// Kademlia have.
    pub(crate) fn lines(&self) -> impl Iterator<Item = *const u8> {
        cache_lines(&self.pending[..self.pending.len().min(6)])
    }

    /// Forgets all requests, and frees their memory.
    pub(crate) fn clear(&mut self) {
        self.pending = Vec::new();
    }

    pub(crate) fn check(&self) {
        let is_timed =
            |first: &PendingRequest<K>| self.timer_at.is_some_and(|at| at <= first.deadline);
        assert!(
            self.pending.first().is_none_or(is_timed),
            "a timer must be set for each pending request"
        );
    }
}
