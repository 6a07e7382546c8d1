//! Search by flooding (Gnutella 0.4, "The Gnutella protocol specification v0.4"). A peer sends its
//! query to all neighbours, which forward it to theirs until its time to live (TTL) is used up.
//! Query hits travel back along the path of the query.
//!
//! Two other strategies are from Lv et al. (2002, "Search and replication in unstructured
//! peer-to-peer networks", section 4). An expanding ring repeats the flood with a greater TTL while
//! there are too few hits. A random walker is a query that each peer forwards to one random
//! neighbour; the walker regularly asks the searching peer whether to continue (`random_walk.rs`).
//! Iterative deepening (Yang and Garcia-Molina 2002) also uses a list of depths, but continues a
//! flood where it ended, whereas an expanding ring sends a new query for each depth.
//!
//! A peer remembers for two to four minutes ([`SEEN_TIME_MIN`](crate::gossip::SEEN_TIME_MIN)) which
//! neighbour sent a query. It drops duplicates of the query, and sends hits back to that neighbour.

mod message;
mod random_walk;

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Input, Key, Out, PeerId, PrefetchHint, Protocol, Reject, Rng, Time};

pub use self::message::{Message, Walk};
pub use self::random_walk::{WAITING_WALKERS_MAX, WALK_HOPS_MAX};
use self::random_walk::{WaitingWalker, WalkParams};
use super::active_searches::{ActiveSearches, Searcher, new_message_query_id, refused_search};
use super::neighbours::{Sampling, SearchNeighbours};
use super::query_routes::QueryRoutes;
use super::{Event, HITS_MAX, Hit, Question, SharedItems};
use crate::gossip::Record;
use crate::overlay::{Failure, Node, QueryId};

/// A command from the host.
pub type Command = super::Command<Strategy>;

/// The parameters of searches by flooding, checked by [`FloodSearch::restore`](Protocol::restore).
#[derive(Clone, Debug)]
pub struct Params {
    /// The longest delay from one peer to the next. A flood with a TTL of T hops ends after 2T
    /// times this delay.
    pub hop_wait: Duration,
    /// This peer's own node.
    pub own: Node,
    /// The source of all random choices.
    pub rng: Rng,
    /// Peer sampling. Without it, the neighbours are the connected peers.
    pub sampling: Option<Sampling>,
    /// The greatest TTL of a query, in hops.
    pub ttl_max: u8,
}

impl Params {
    /// The defaults, without peer sampling.
    pub const fn new(own: Node, rng: Rng) -> Self {
        Self {
            // More than the delay of nearly all pairs of peers that Saroiu et al. 2002 measured.
            hop_wait: Duration::from_millis(500),
            own,
            rng,
            sampling: None,
            ttl_max: 7, // Gnutella's default (Ripeanu, Foster and Iamnitchi 2002).
        }
    }

    fn check(&self) {
        assert!(self.ttl_max > 0, "`ttl_max` must be more than 0");
        assert!(self.ttl_max <= TTL_MAX, "`ttl_max` must not exceed {TTL_MAX}");
        assert!(!self.hop_wait.is_zero(), "`hop_wait` must be more than 0");
    }
}

/// How a query spreads.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Strategy {
    /// Floods with these TTLs, one after the other until there are enough hits. At most
    /// [`DEPTHS_MAX`] are used, and none exceeds `ttl_max`. An empty list means a single flood with
    /// `ttl_max`.
    Floods(Vec<u8>),
    /// Random walkers, from 1 to [`WALKERS_MAX`]. Each takes `hops_max` hops, up to
    /// [`WALK_HOPS_MAX`], and asks whether to continue after every `check_every`.
    Walks { walkers: u16, hops_max: u16, check_every: u8 },
}

impl Strategy {
    /// A single flood.
    pub fn flood(ttl: u8) -> Self {
        Self::Floods(vec![ttl])
    }

    /// An expanding ring: floods with the TTLs `first`, `first + step`, and so on up to `last`.
    pub fn ring(first: u8, step: u8, last: u8) -> Self {
        Self::Floods((first..=last).step_by(usize::from(step.max(1))).collect())
    }

    /// Random walkers with the parameters that Lv et al. 2002 recommend (section 4.2).
    pub const fn walks() -> Self {
        Self::Walks { walkers: 32, hops_max: WALK_HOPS_MAX, check_every: 4 }
    }
}

/// The greatest TTL that can be configured.
pub const TTL_MAX: u8 = 64;
/// The maximum number of floods of one search. Each has its own TTL, the depth of the flood.
pub const DEPTHS_MAX: usize = 8;
/// The maximum number of walkers of one search.
pub const WALKERS_MAX: u16 = 256;

/// The timers of searches by flooding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The next flood of a search starts, or the search ends.
    Search(QueryId),
    /// The next shuffle of the view.
    Shuffle,
}

/// Search by flooding.
#[derive(Debug)]
#[repr(C)]
pub struct FloodSearch {
    routes: QueryRoutes,
    shared: SharedItems,
    neighbours: SearchNeighbours,
    searches: ActiveSearches<SearchState>,
    waiting_walkers: Vec<WaitingWalker>,
    /// Boxed, so that the fields that every step reads stay close together.
    pub(crate) params: Box<Params>,
}

/// The strategy and the progress of one of the host's searches.
#[derive(Debug)]
enum SearchState {
    /// The query ids of the floods so far, and the TTLs of the next ones.
    Floods { ids: Vec<u64>, depths: vec::IntoIter<u8> },
    /// The id of the walkers' query, and how often they may still ask whether to continue.
    Walks { id: u64, check_every: u8, checks_left: u32 },
}

impl SearchState {
    fn has_query_id(&self, query: u64) -> bool {
        match self {
            Self::Floods { ids, .. } => ids.contains(&query),
            Self::Walks { id, .. } => *id == query,
        }
    }
}

impl FloodSearch {
    /// The peers that searches are sent to.
    pub fn neighbours(&self) -> Vec<PeerId> {
        self.neighbours.peers(None)
    }

    /// A connection has closed. The peer stays in the view, because it can be dialled again.
    pub(crate) fn on_disconnected(&mut self, peer: PeerId) {
        self.neighbours.on_disconnected(peer);
    }

    fn on_command(&mut self, now: Time, command: Command, out: &mut Out<Self>) {
        match command {
            Command::Find { query, question, wanted, options } => {
                self.on_find(now, query, question, wanted, options, out);
            }
            Command::Meet(node) => self.neighbours.add_node(node, &mut self.params.rng),
            Command::Share(item) => drop(self.shared.insert(item)),
            Command::Unshare(hash) => drop(self.shared.remove(&hash)),
        }
    }

    fn on_find(
        &mut self,
        now: Time,
        query: QueryId,
        question: Question,
        wanted: u16,
        strategy: Strategy,
        out: &mut Out<Self>,
    ) {
        if !self.searches.can_start(query) {
            return out.emit(refused_search(query, Failure::Busy));
        }
        if self.neighbours.is_empty() {
            return out.emit(refused_search(query, Failure::Apart));
        }
        match strategy {
            Strategy::Floods(mut depths) => {
                depths.truncate(DEPTHS_MAX);
                if depths.is_empty() {
                    depths.push(self.params.ttl_max);
                }
                let state = SearchState::Floods { ids: Vec::new(), depths: depths.into_iter() };
                self.searches.insert(query, question, wanted, state);
                self.send_next_flood(now, query, out);
            }
            Strategy::Walks { walkers, hops_max, check_every } => {
                let hops_max = hops_max.clamp(1, WALK_HOPS_MAX);
                let params = WalkParams { walkers, hops_max, check_every: check_every.max(1) };
                self.send_walkers(now, query, question, wanted, params, out);
            }
        }
    }

    /// Starts the next flood of a search, or ends the search after the last one.
    fn send_next_flood(&mut self, now: Time, query: QueryId, out: &mut Out<Self>) {
        let Some(search) = self.searches.get(query) else { return };
        let next = match &mut search.state {
            SearchState::Floods { ids, depths } => depths.next().map(|depth| (ids, depth)),
            SearchState::Walks { .. } => None,
        };
        let Some((ids, depth)) = next else {
            return self.searches.end(query, Failure::NotFound, out);
        };
        let ttl = depth.clamp(1, self.params.ttl_max);
        let id = new_message_query_id(&mut self.params.rng, now);
        ids.push(id);
        self.routes.insert(now, id, None);
        let to = self.neighbours.peers(None);
        search.cost.messages += to.len() as u32;
        search.cost.asked = search.cost.asked.max(to.len() as u32);
        let question = search.question.clone();
        out.broadcast(to, Message::Query { id, ttl, hops: 0, question });
        out.set(Timer::Search(query), now + self.params.hop_wait * 2 * u32::from(ttl));
    }

    fn on_message(&mut self, now: Time, from: PeerId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Check { id } => self.on_check(now, from, id, out),
            Message::Checked { id, goes_on } => self.on_checked(from, id, goes_on, out),
            Message::Hit { id, hops, hits } => self.on_hit(now, from, id, hops, hits, out),
            Message::Query { id, ttl, hops, question } => {
                self.on_query(now, from, id, ttl, hops, question, out)
            }
            Message::Shuffle(descriptors) => {
                match self.neighbours.on_shuffle(from, &descriptors, &mut self.params.rng) {
                    Ok(answer) => out.send(from, Message::Shuffled(answer)),
                    Err(reason) => out.reject(from, reason),
                }
            }
            Message::Shuffled(descriptors) => {
                self.neighbours
                    .on_shuffled(from, &descriptors)
                    .unwrap_or_else(|reason| out.reject(from, reason));
            }
            Message::Walk(walk) => self.on_walk(now, from, walk, out),
        }
    }

    /// Rules 3 to 5 of "Descriptor routing" in Gnutella's specification: a duplicate of a query is
    /// dropped. A new query is answered, and forwarded with a lower TTL to all neighbours except
    /// its sender.
    #[expect(clippy::too_many_arguments, reason = "they are the fields of a message")]
    fn on_query(
        &mut self,
        now: Time,
        from: PeerId,
        id: u64,
        ttl: u8,
        hops: u8,
        question: Question,
        out: &mut Out<Self>,
    ) {
        if ttl == 0 || ttl.checked_add(hops).is_none_or(|sum| sum > self.params.ttl_max) {
            return out.reject(from, Reject::QueryHops);
        }
        if self.routes.contains(now, id) {
            return;
        }
        self.routes.insert(now, id, Some(from));
        let hits = self.shared.hits(&question, self.params.own);
        if !hits.is_empty() {
            out.send(from, Message::Hit { id, hops: 0, hits });
        }
        if ttl > 1 {
            let to = self.neighbours.peers(Some(from));
            out.broadcast(to, Message::Query { id, ttl: ttl - 1, hops: hops + 1, question });
        }
    }

    /// Hits that no peer has forwarded must name their sender as the holder. The holder of
    /// forwarded hits cannot be checked, but the host checks the hash of what it fetches.
    fn on_hit(
        &mut self,
        now: Time,
        from: PeerId,
        id: u64,
        hops: u16,
        hits: Vec<Hit>,
        out: &mut Out<Self>,
    ) {
        if hits.is_empty() || hits.len() > HITS_MAX {
            return out.reject(from, Reject::QueryList);
        }
        let own = self.params.own;
        let Some(search) = self.searches.find_by_state(|state| state.has_query_id(id)) else {
            return self.forward_hits(now, from, id, hops, hits, out);
        };
        let (hops_max, is_from_holder) = match search.state {
            SearchState::Floods { .. } => (u16::from(self.params.ttl_max), hops == 0),
            SearchState::Walks { .. } => (WALK_HOPS_MAX, true),
        };
        if hops >= hops_max {
            return out.reject(from, Reject::QueryHops);
        }
        if is_from_holder && names_other_holder(from, &hits) {
            return out.reject(from, Reject::NodeForeign);
        }
        search.report_hits(own, from, hits, hops + 1, out);
        if search.has_enough_hits() {
            let query = search.query;
            self.searches.end(query, Failure::NotFound, out);
        }
    }

    /// Rule 2 of "Descriptor routing": hits go back to the neighbour that sent the query.
    fn forward_hits(
        &mut self,
        now: Time,
        from: PeerId,
        id: u64,
        hops: u16,
        hits: Vec<Hit>,
        out: &mut Out<Self>,
    ) {
        let Some(sender) = self.routes.sender(now, id) else {
            return out.reject(from, Reject::Unsolicited);
        };
        if hops >= u16::from(self.params.ttl_max) {
            return out.reject(from, Reject::QueryHops);
        }
        if hops == 0 && names_other_holder(from, &hits) {
            return out.reject(from, Reject::NodeForeign);
        }
        // Without a sender, the query was this peer's own, and its search has ended. The sender
        // would blame this peer for hits that have come too far.
        if let Some(sender) = sender.filter(|_| hops + 1 < u16::from(self.params.ttl_max))
            && self.routes.insert_hits(now, id, &hits)
        {
            out.send(sender, Message::Hit { id, hops: hops + 1, hits });
        }
    }

    fn on_shuffle_timer(&mut self, now: Time, out: &mut Out<Self>) {
        let Some(at) = self.neighbours.next_shuffle(now) else { return };
        out.set(Timer::Shuffle, at);
        if let Some((peer, descriptors)) = self.neighbours.begin_shuffle(&mut self.params.rng) {
            out.send(peer, Message::Shuffle(descriptors));
        }
    }

    fn on_peer_down(&mut self, peer: PeerId) {
        self.neighbours.on_peer_down(peer);
        self.waiting_walkers.retain(|waiting| waiting.walk.asker.peer != peer);
    }
}

/// Whether any hit names a holder other than `from`, the peer that sent the hits.
fn names_other_holder(from: PeerId, hits: &[Hit]) -> bool {
    hits.iter().any(|hit| hit.holder.peer != from)
}

impl Searcher for FloodSearch {
    const TIMER: fn(QueryId) -> Timer = Timer::Search;
}

impl Protocol for FloodSearch {
    type Params = Params;
    type Message = Message;
    type Timer = Timer;
    type Command = Command;
    type Event = Event;
    type Record = Record;

    /// There are no records: after a restart, the host shares its items again.
    fn restore(mut params: Params, _: impl Iterator<Item = (Key, Record)>) -> Self {
        params.check();
        let sampling = params.sampling.take();
        Self {
            routes: QueryRoutes::new(&mut params.rng),
            shared: SharedItems::default(),
            neighbours: SearchNeighbours::new(params.own, sampling, &mut params.rng),
            searches: ActiveSearches::new(),
            waiting_walkers: Vec::new(),
            params: Box::new(params),
        }
    }

    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        if let Some(at) = self.neighbours.next_shuffle(now) {
            out.set(Timer::Shuffle, at);
        }
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::PeerDown(peer) => self.on_peer_down(peer),
            Input::PeerUp(peer) => self.neighbours.on_peer_up(peer),
            Input::Timer(Timer::Search(query)) => self.send_next_flood(now, query, out),
            Input::Timer(Timer::Shuffle) => self.on_shuffle_timer(now, out),
        }
    }

    fn prefetch(&self, message: &Message, hint: PrefetchHint, mut fetch: impl FnMut(*const u8)) {
        let Message::Query { id, .. } = message else { return };
        match hint {
            PrefetchHint::First => {
                fetch((&raw const *self.params).cast());
                self.routes.slot_address(*id).into_iter().for_each(&mut fetch);
                self.neighbours.cache_lines().for_each(&mut fetch);
                self.shared.cache_lines().for_each(fetch);
            }
            PrefetchHint::Second => self.shared.name_addresses().for_each(fetch),
        }
    }

    /// 1. The number of neighbours is bounded. 2. So is the number of searches. 3. So is the number
    ///    of waiting walkers.
    fn check(&self) {
        self.neighbours.check();
        self.searches.check();
        assert!(
            self.waiting_walkers.len() <= WAITING_WALKERS_MAX,
            "at most {WAITING_WALKERS_MAX} walkers may wait"
        );
    }
}

#[cfg(test)]
mod tests;
