//! The host's searches, and the path of query hits.

use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Out, PeerId, Reject, Time};

use super::leaf_role::Attachment;
use super::{Message, Role, Superpeer, Timer};
use crate::overlay::{Failure, QueryId};
use crate::search::active_searches::new_message_query_id;
use crate::search::{HITS_MAX, Hit};

/// For this many heartbeats after its start, a peer repeats a query that has found nothing.
/// Superpeers that were elected at the same time may not have met yet.
const FORMING_HEARTBEATS: u32 = 8;
/// It does so until it has sent this many.
const ATTEMPTS_MAX: usize = 4;

/// The state of a search.
#[derive(Debug)]
pub(super) struct SearchState {
    /// The ids of the queries sent so far, one for each attempt.
    query_ids: Vec<u64>,
    ttl: u8,
    /// The superpeers that were asked.
    tried: Vec<PeerId>,
    /// The superpeer that is handling the query, or `None` if this peer floods it.
    superpeer: Option<PeerId>,
    /// Whether the superpeer has answered, with or without hits. Always true if this peer floods
    /// the query.
    is_acknowledged: bool,
}

impl SearchState {
    pub(super) const fn new(ttl: u8) -> Self {
        Self {
            query_ids: Vec::new(),
            ttl,
            tried: Vec::new(),
            superpeer: None,
            is_acknowledged: false,
        }
    }
}

impl Superpeer {
    /// Sends the query of a search. A superpeer floods it. A leaf sends it to one of its superpeers
    /// that it has not asked yet, or ends the search if there is none.
    pub(super) fn send_query(&mut self, now: Time, query: QueryId, out: &mut Out<Self>) {
        let own = self.params.own;
        let id = new_message_query_id(&mut self.params.rng, now);
        let Some(search) = self.searches.get(query) else { return };
        let ttl = search.state.ttl;
        search.state.query_ids.push(id);
        let message = Message::Query { id, ttl, hops: 0, question: search.question.clone() };
        match &self.role {
            Role::Leaf(attachments) => {
                let is_untried = |attachment: &&Attachment| {
                    attachment.is_accepted && !search.state.tried.contains(&attachment.node.peer)
                };
                let untried = attachments.iter().filter(is_untried);
                let untried: Vec<PeerId> = untried.map(|attachment| attachment.node.peer).collect();
                let Some(&to) = self.params.rng.pick(&untried) else {
                    let failure = if search.state.tried.is_empty() {
                        Failure::Apart
                    } else {
                        Failure::Silence
                    };
                    return self.searches.end(query, failure, out);
                };
                search.state.superpeer = Some(to);
                search.state.tried.push(to);
                search.cost.messages += 1;
                search.cost.asked += 1;
                out.send(to, message);
                // Twice the longest round trip.
                out.set(Timer::Search(query), now + self.params.hop_wait * 4);
            }
            Role::Superpeer(superpeer) => {
                let hits = superpeer.catalogue.hits(&search.question);
                search.report_hits(own, own.peer, hits, 0, out);
                search.state.superpeer = None;
                search.state.is_acknowledged = true;
                let to: Vec<PeerId> =
                    superpeer.accepted_neighbours().map(|node| node.peer).collect();
                search.cost.messages += to.len() as u32;
                search.cost.asked += to.len() as u32;
                self.routes.insert(now, id, None);
                let is_over = search.has_enough_hits() || to.is_empty();
                out.broadcast(to, message);
                out.set(Timer::Search(query), now + self.flood_wait(ttl));
                if is_over {
                    self.searches.end(query, Failure::NotFound, out);
                }
            }
        }
    }

    /// The time after which a superpeer's flood has ended: the longest round trip over `ttl` hops
    /// and, as a margin, one more.
    fn flood_wait(&self, ttl: u8) -> Duration {
        self.params.hop_wait * 2 * (u32::from(ttl) + 1)
    }

    pub(super) fn on_search_timer(&mut self, now: Time, query: QueryId, out: &mut Out<Self>) {
        let Some(search) = self.searches.get(query) else { return };
        if search.state.is_acknowledged {
            let is_forming = now.since(self.started_at) < FORMING_HEARTBEATS * self.params.beat;
            if !is_forming || search.has_hits() || search.state.query_ids.len() >= ATTEMPTS_MAX {
                return self.searches.end(query, Failure::NotFound, out);
            }
            search.state.tried.clear();
            search.state.is_acknowledged = false;
            return self.send_query(now, query, out);
        }
        search.cost.timeouts += 1;
        if let Some(silent) = search.state.superpeer.take() {
            self.drop_superpeer(now, silent, out);
        }
        self.send_query(now, query, out);
    }

    /// Reports hits for this peer's own searches, and forwards all others.
    pub(super) fn on_hit(
        &mut self,
        now: Time,
        from: PeerId,
        id: u64,
        hops: u8,
        hits: Vec<Hit>,
        out: &mut Out<Self>,
    ) {
        if hits.len() > HITS_MAX {
            return out.reject(from, Reject::QueryList);
        }
        if hops > self.params.ttl_max {
            return out.reject(from, Reject::QueryHops);
        }
        let hop_wait = self.params.hop_wait;
        let Some(search) = self.searches.find_by_state(|state| state.query_ids.contains(&id))
        else {
            return self.forward_hits(now, from, id, hops, hits, out);
        };
        let query = search.query;
        if search.state.superpeer == Some(from) && !search.state.is_acknowledged {
            search.state.is_acknowledged = true;
            let ttl = u32::from(search.state.ttl);
            // `flood_wait`, and the round trip to the superpeer.
            out.set(Timer::Search(query), now + hop_wait * 2 * (ttl + 2));
        }
        search.report_hits(self.params.own, from, hits, u16::from(hops) + 1, out);
        if search.has_enough_hits() {
            self.searches.end(query, Failure::NotFound, out);
        }
    }

    /// Sends hits back to the neighbour or leaf that sent the query.
    fn forward_hits(
        &mut self,
        now: Time,
        from: PeerId,
        id: u64,
        hops: u8,
        hits: Vec<Hit>,
        out: &mut Out<Self>,
    ) {
        match self.routes.sender(now, id) {
            None => out.reject(from, Reject::Unsolicited),
            // A late acknowledgement of a query that this peer has sent as a leaf.
            Some(_) if hits.is_empty() => out.reject(from, Reject::Unsolicited),
            Some(Some(sender)) if hops < self.params.ttl_max => {
                if self.routes.insert_hits(now, id, &hits) {
                    out.send(sender, Message::Hit { id, hops: hops + 1, hits });
                }
            }
            // The query was this peer's own, and its search has ended. Or the hits have come so far
            // that the next peer would blame this one.
            Some(_) => {}
        }
    }

    /// Sends the queries that a lost superpeer had not answered to another superpeer.
    pub(super) fn retry_searches(&mut self, now: Time, lost: PeerId, out: &mut Out<Self>) {
        let is_lost = |state: &SearchState| state.superpeer == Some(lost) && !state.is_acknowledged;
        for query in self.searches.queries_by_state(is_lost) {
            self.send_query(now, query, out);
        }
    }
}
