//! Random walkers (Lv et al. 2002, section 4.2).
//!
//! A peer that a walker visits sends its hits directly to the searching peer, whose address the
//! walker carries. Walkers regularly ask the searching peer whether to continue. If a message with
//! a walker, its check or the answer is lost, the walker ends. The search ends when no check has
//! arrived for some time.
//!
//! Any peer can write another's address into a walker. Beyond the paper, a walker therefore also
//! checks before hits are sent, so that a peer that does not search gets one short message and no
//! more.

use synod_machine::{Out, PeerId, Reject, Time};

use super::super::Question;
use super::{FloodSearch, Message, SearchState, Timer, WALKERS_MAX, Walk};
use crate::overlay::QueryId;
use crate::search::active_searches::new_message_query_id;

/// The greatest length of a walk, in hops: the TTL of walkers in Lv et al.
pub const WALK_HOPS_MAX: u16 = 1_024;
/// The maximum number of walkers that wait at one peer for the answers to their checks. Further
/// walkers are dropped.
pub const WAITING_WALKERS_MAX: usize = 256;

/// A waiting walker is dropped after this many times `hop_wait`. A check and its answer should take
/// two.
const CHECK_WAIT_HOPS: u32 = 8;
/// A search ends when it has received no check for this many times the usual interval between two
/// checks.
const MISSED_CHECKS_MAX: u32 = 3;

/// A walker that waits for the answer to its check.
#[derive(Debug)]
pub(super) struct WaitingWalker {
    pub(super) walk: Walk,
    /// The neighbour that sent the walker.
    from: PeerId,
    /// The time of the check.
    since: Time,
}

/// The fields of [`Strategy::Walks`](super::Strategy::Walks), within their bounds.
pub(super) struct WalkParams {
    pub(super) walkers: u16,
    pub(super) hops_max: u16,
    pub(super) check_every: u8,
}

impl FloodSearch {
    pub(super) fn send_walkers(
        &mut self,
        now: Time,
        query: QueryId,
        question: Question,
        wanted: u16,
        WalkParams { walkers, hops_max, check_every }: WalkParams,
        out: &mut Out<Self>,
    ) {
        let id = new_message_query_id(&mut self.params.rng, now);
        let walkers = walkers.clamp(1, WALKERS_MAX);
        let checks_left = u32::from(walkers) * u32::from(hops_max);
        let state = SearchState::Walks { id, check_every, checks_left };
        let search = self.searches.insert(query, question.clone(), wanted, state);
        search.cost.messages = u32::from(walkers);
        let mut neighbours = self.neighbours.peers(None);
        search.cost.asked = u32::from(walkers).min(neighbours.len() as u32);
        // The walkers are distributed evenly over the neighbours, in random order.
        self.params.rng.shuffle(&mut neighbours);
        let walk =
            Walk { id, asker: self.params.own, left: hops_max, hops: 0, check_every, question };
        for (_, &to) in (0..walkers).zip(neighbours.iter().cycle()) {
            out.send(to, Message::Walk(walk.clone()));
        }
        self.set_search_timeout(now, query, check_every, out);
    }

    /// Ends the search if too many checks are missed from now on.
    fn set_search_timeout(&self, now: Time, query: QueryId, check_every: u8, out: &mut Out<Self>) {
        // A check and its answer take two more hops.
        let check_interval = self.params.hop_wait * (u32::from(check_every) + 2);
        out.set(Timer::Search(query), now + MISSED_CHECKS_MAX * check_interval);
    }

    pub(super) fn on_walk(&mut self, now: Time, from: PeerId, walk: Walk, out: &mut Out<Self>) {
        let is_too_far = walk.left.checked_add(walk.hops).is_none_or(|sum| sum > WALK_HOPS_MAX);
        if walk.left == 0 || walk.check_every == 0 || is_too_far {
            return out.reject(from, Reject::QueryHops);
        }
        if walk.hops == 0 && walk.asker.peer != from {
            return out.reject(from, Reject::NodeForeign);
        }
        let is_own = walk.asker.peer == self.params.own.peer;
        let walk = Walk { left: walk.left - 1, hops: walk.hops + 1, ..walk };
        let must_check = walk.left > 0 && walk.hops.is_multiple_of(u16::from(walk.check_every));
        if is_own {
            // The walker has come back to the searching peer, so no check has to be sent.
            if !must_check || self.take_check(walk.id).is_some() {
                self.forward_walker(from, walk, out);
            }
        } else if must_check || !self.shared.hits(&walk.question, self.params.own).is_empty() {
            self.pause_walker(now, from, walk, out);
        } else {
            self.forward_walker(from, walk, out);
        }
    }

    /// Sends a walker to a random neighbour, unless it has ended. It goes back to `from`, its
    /// sender, only if there is no other neighbour.
    fn forward_walker(&mut self, from: PeerId, walk: Walk, out: &mut Out<Self>) {
        if walk.left > 0
            && let Some(to) = self.neighbours.pick(Some(from), &mut self.params.rng)
        {
            out.send(to, Message::Walk(walk));
        }
    }

    /// Asks the searching peer whether the walker should continue, and keeps the walker until the
    /// answer arrives.
    fn pause_walker(&mut self, now: Time, from: PeerId, walk: Walk, out: &mut Out<Self>) {
        let wait_max = self.params.hop_wait * CHECK_WAIT_HOPS;
        self.waiting_walkers.retain(|waiting| now.since(waiting.since) < wait_max);
        if self.waiting_walkers.len() >= WAITING_WALKERS_MAX {
            return;
        }
        out.send(walk.asker.peer, Message::Check { id: walk.id });
        self.waiting_walkers.push(WaitingWalker { walk, from, since: now });
    }

    pub(super) fn on_check(&mut self, now: Time, from: PeerId, id: u64, out: &mut Out<Self>) {
        let continued = self.take_check(id);
        out.send(from, Message::Checked { id, goes_on: continued.is_some() });
        if let Some((query, check_every)) = continued {
            self.searches.get(query).into_iter().for_each(|it| it.cost.messages += 1);
            self.set_search_timeout(now, query, check_every, out);
        }
    }

    /// A walker continues while its search is in progress. Each of its hops allows one check, so
    /// walkers that a link duplicates cannot multiply for ever. Returns the search and its
    /// `check_every` if the walker may continue.
    fn take_check(&mut self, id: u64) -> Option<(QueryId, u8)> {
        let search = self.searches.find_by_state(|state| state.has_query_id(id))?;
        let SearchState::Walks { check_every, checks_left, .. } = &mut search.state else {
            return None;
        };
        *checks_left = checks_left.checked_sub(1)?;
        Some((search.query, *check_every))
    }

    pub(super) fn on_checked(&mut self, from: PeerId, id: u64, goes_on: bool, out: &mut Out<Self>) {
        let is_match =
            |waiting: &WaitingWalker| waiting.walk.id == id && waiting.walk.asker.peer == from;
        let Some(index) = self.waiting_walkers.iter().position(is_match) else {
            return out.reject(from, Reject::Unsolicited);
        };
        let WaitingWalker { walk, from: sender, .. } = self.waiting_walkers.swap_remove(index);
        if self.waiting_walkers.is_empty() {
            self.waiting_walkers = alloc::vec::Vec::new();
        }
        if goes_on {
            let hits = self.shared.hits(&walk.question, self.params.own);
            if !hits.is_empty() {
                out.send(from, Message::Hit { id, hops: walk.hops - 1, hits });
            }
            self.forward_walker(sender, walk, out);
        }
    }
}
