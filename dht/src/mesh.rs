//! Gossip over a mesh, as in gossipsub v1.1 with a single topic. Peers push items at once along a
//! mesh of bounded degree, and announce the ids to other neighbours, which request the items that
//! they lack (libp2p/specs, `pubsub/gossipsub/gossipsub-v1.0.md` and `gossipsub-v1.1.md`; Vyzovitis
//! et al. 2020, "GossipSub: attack-resilient message propagation in the Filecoin and ETH2.0
//! networks").
//!
//! This module implements the mesh with its back-off, the heartbeat, flood publishing, and the
//! limits on lists and requests. It does not implement peer scores and what depends on them
//! (opportunistic grafting, the outbound quota), peer exchange on `PRUNE`, fan-out for topics
//! without a subscription, or the `IDONTWANT` of v1.2. It adds one message,
//! [`Message::Withdraw`], with which the members stay a random sample of the neighbours instead of
//! the first that connect.
//!
//! An idle mesh sets no timer: a heartbeat is pending only while the mesh needs repair, the cache
//! has items or a request is outstanding. Ten thousand idle peers in a simulation therefore cost
//! nothing.

mod membership;
mod neighbours;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Input, Key, Out, PeerId, PrefetchHint, Protocol, Reject, Rng, Time};

use self::neighbours::MeshNeighbours;
use crate::gossip::{
    CacheAnswer, Command, Event, GossipItem, GossipVerdict, IDS_MAX, ItemId, Message, MessageCache,
    Record, TickSchedule, Timer, ValidationQueue, shuffle_front,
};

/// The parameters of a mesh, checked by [`Mesh::restore`](Protocol::restore).
#[derive(Clone, Debug)]
pub struct Params {
    /// The time after a `PRUNE` in which neither side may graft the other.
    pub back_off: Duration,
    /// The minimum degree, which is the number of neighbours in the mesh. A smaller mesh is filled
    /// up to `degree`.
    pub degree_low: usize,
    /// The target degree.
    pub degree: usize,
    /// The maximum degree. A larger mesh is pruned to `degree`. At this degree, a `GRAFT` is
    /// refused, or takes the place of an earlier one.
    pub degree_high: usize,
    /// Whether local items are pushed to all neighbours rather than to the mesh only.
    pub flood_publish: bool,
    /// The number of heartbeats at which an item is announced to neighbours outside the mesh.
    pub gossip_beats: u64,
    /// The time between heartbeats.
    pub heartbeat: Duration,
    /// The number of heartbeats for which an item can be requested.
    pub history_beats: u64,
    /// The size of the message cache, in bytes. The oldest items are dropped first.
    pub history_bytes_max: usize,
    /// The minimum number of neighbours outside the mesh that ids are announced to.
    pub lazy_min: usize,
    /// Ids are announced to at least one in this many of the neighbours outside the mesh.
    pub lazy_one_in: usize,
    /// The maximum number of times that a peer is sent the same item on request.
    pub retransmissions_max: u8,
    /// The source of all random choices.
    pub rng: Rng,
    /// The time after which a requested item may be requested from another neighbour.
    pub want_time: Duration,
}

impl Params {
    /// The defaults of gossipsub. Unless a comment says otherwise, they are those of the
    /// specification (v1.0, "Parameters"; v1.1, "Overview of New Parameters") and of rust-libp2p's
    /// `Config::default()`.
    pub const fn new(rng: Rng) -> Self {
        Self {
            back_off: Duration::from_secs(60),
            degree_low: 5, // rust-libp2p and go-libp2p; the specification recommends 4 to 5.
            degree: 6,
            degree_high: 12,
            flood_publish: true,
            gossip_beats: 3,
            heartbeat: Duration::from_secs(1),
            history_beats: 5,
            // gossipsub has no such bound. This is room for 16 blocks of the largest size that a
            // chain may allow.
            history_bytes_max: 64 << 20,
            lazy_min: 6,
            lazy_one_in: 4, // The gossip factor of 0.25.
            retransmissions_max: 3,
            rng,
            // One heartbeat: when the id is next announced, the neighbour that was asked has had
            // time to answer. gossipsub has no such limit and requests the item from every
            // neighbour that announces it.
            want_time: Duration::from_secs(1),
        }
    }

    fn check(&self) {
        assert!(self.degree_low <= self.degree, "`degree_low` must not exceed `degree`");
        assert!(self.degree <= self.degree_high, "`degree` must not exceed `degree_high`");
        assert!(
            self.gossip_beats <= self.history_beats,
            "`gossip_beats` must not exceed `history_beats`"
        );
        assert!(self.history_beats > 0, "`history_beats` must be more than 0");
        assert!(self.lazy_one_in > 0, "`lazy_one_in` must be more than 0");
    }
}

/// Gossip over a mesh.
#[derive(Debug)]
#[repr(C)]
pub struct Mesh<T: GossipItem> {
    validation: ValidationQueue<T>,
    neighbours: MeshNeighbours,
    cache: MessageCache<T>,
    requests: BTreeMap<ItemId, Request>,
    /// The time of the pending heartbeat.
    next_heartbeat_at: Option<Time>,
    /// The times of all heartbeats.
    heartbeats: TickSchedule,
    /// Boxed, so that the fields that every step reads stay close together.
    params: Box<Params>,
}

/// An outstanding request for an item.
#[derive(Clone, Copy, Debug)]
struct Request {
    /// The neighbour that was asked for the item.
    from: PeerId,
    deadline: Time,
}

/// The maximum number of outstanding requests: as many ids as one peer may announce in one
/// heartbeat.
pub const WANTED_MAX: usize = IDS_MAX;
/// The maximum number of `IHAVE` messages that a peer may send in one heartbeat, as in gossipsub
/// v1.1. The same limit applies to `IWANT` messages.
pub(crate) const LISTS_MAX: u8 = 10;

impl<T: GossipItem> Mesh<T> {
    /// Whether an item is a duplicate of one of the latest few. This is quick enough to decide what
    /// to prefetch.
    pub fn is_recent(&self, item: &T) -> bool {
        self.validation.is_recent(item)
    }

    /// The number of neighbours in the mesh.
    pub const fn degree(&self) -> usize {
        self.neighbours.degree()
    }

    fn on_command(&mut self, now: Time, command: Command<T>, out: &mut Out<Self>) {
        match command {
            Command::Publish(item) => self.on_publish(now, item, out),
            Command::Verdict { id, verdict } => self.on_verdict(now, id, verdict, out),
        }
    }

    fn on_publish(&mut self, now: Time, item: T, out: &mut Out<Self>) {
        let id = item.fingerprint();
        if !self.validation.publish(now, id, self.cache.next_seq()) {
            return;
        }
        self.requests.remove(&id);
        let to = if self.params.flood_publish {
            self.neighbours.all()
        } else {
            self.neighbours.in_mesh(None)
        };
        self.forward(now, to, id, item, out);
    }

    fn on_verdict(&mut self, now: Time, id: ItemId, verdict: GossipVerdict, out: &mut Out<Self>) {
        let Some((from, item)) = self.validation.resolve(now, id, verdict, self.cache.next_seq())
        else {
            return;
        };
        let to = self.neighbours.in_mesh(Some(from));
        self.forward(now, to, id, item, out);
    }

    fn forward(&mut self, now: Time, to: Vec<PeerId>, id: ItemId, item: T, out: &mut Out<Self>) {
        self.cache.insert(
            self.heartbeats.tick_number(now),
            id,
            item.clone(),
            self.params.history_bytes_max,
        );
        out.broadcast(to, Message::Push(item));
        self.schedule_heartbeat(now, out);
    }

    fn on_message(&mut self, now: Time, from: PeerId, message: Message<T>, out: &mut Out<Self>) {
        match message {
            Message::Graft => self.on_graft(now, from, out),
            Message::IHave(ids) => self.on_ihave(now, from, ids, out),
            Message::IWant(ids) => self.on_iwant(now, from, &ids, out),
            Message::Prune => self.on_prune(now, from, out),
            Message::Push(item) => self.on_push(now, from, item, out),
            Message::Withdraw => self.on_withdraw(now, from, out),
            Message::Cast { .. }
            | Message::Known(_)
            | Message::Pull
            | Message::Shuffle(_)
            | Message::Shuffled(_) => {
                out.reject(from, Reject::Unsolicited);
            }
        }
    }

    fn on_push(&mut self, now: Time, from: PeerId, item: T, out: &mut Out<Self>) {
        let Some(arrived) = self.validation.receive(now, from, item) else { return };
        if !self.requests.is_empty() {
            let Event::Arrived { id, .. } = &arrived;
            self.requests.remove(id);
        }
        out.emit(arrived);
    }

    fn on_prune(&mut self, now: Time, from: PeerId, out: &mut Out<Self>) {
        self.neighbours.prune(from, now + self.params.back_off);
        self.schedule_heartbeat(now, out);
    }

    fn on_ihave(&mut self, now: Time, from: PeerId, mut ids: Vec<ItemId>, out: &mut Out<Self>) {
        let heartbeat = self.heartbeats.tick_number(now);
        let Some(neighbour) = self.neighbours.get_mut(from) else { return };
        if ids.len() > IDS_MAX {
            return out.reject(from, Reject::Oversized);
        }
        let counts = neighbour.counts(heartbeat);
        if counts.ihave_lists == LISTS_MAX {
            return out.reject(from, Reject::TooMany);
        }
        counts.ihave_lists += 1;
        let deadline = now + self.params.want_time;
        ids.retain(|&id| {
            if usize::from(counts.ids_requested) == IDS_MAX
                || self.validation.seen_tag(now, &id).is_some()
            {
                return false;
            }
            let is_full = self.requests.len() >= WANTED_MAX;
            match self.requests.get_mut(&id) {
                Some(request) if now < request.deadline => return false,
                Some(request) => *request = Request { from, deadline },
                None if is_full => return false,
                None => drop(self.requests.insert(id, Request { from, deadline })),
            }
            counts.ids_requested += 1;
            true
        });
        if !ids.is_empty() {
            out.send(from, Message::IWant(ids));
            self.schedule_heartbeat(now, out);
        }
    }

    fn on_iwant(&mut self, now: Time, from: PeerId, ids: &[ItemId], out: &mut Out<Self>) {
        let heartbeat = self.heartbeats.tick_number(now);
        let Some(neighbour) = self.neighbours.get_mut(from) else { return };
        if ids.len() > IDS_MAX {
            return out.reject(from, Reject::Oversized);
        }
        let counts = neighbour.counts(heartbeat);
        if counts.iwant_lists == LISTS_MAX {
            return out.reject(from, Reject::TooMany);
        }
        counts.iwant_lists += 1;
        let mut is_limit_reached = false;
        for id in ids {
            let seq = self.validation.seen_tag(now, id).flatten();
            match self.cache.request(seq, id, from, self.params.retransmissions_max) {
                CacheAnswer::NotFound => {}
                CacheAnswer::Found(item) => out.send(from, Message::Push(item)),
                CacheAnswer::LimitReached => is_limit_reached = true,
            }
        }
        if is_limit_reached {
            out.reject(from, Reject::TooMany);
        }
    }

    /// Drops the requests to this peer, so that the items can be requested from the next neighbour
    /// that announces them.
    fn on_peer_down(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        self.neighbours.remove(peer);
        self.requests.retain(|_, request| request.from != peer);
        self.schedule_heartbeat(now, out);
    }

    /// The heartbeat of v1.0: maintains the mesh, announces ids, and expires old items and
    /// requests.
    fn on_heartbeat(&mut self, now: Time, out: &mut Out<Self>) {
        self.next_heartbeat_at = None;
        self.maintain_mesh(now, out);
        let heartbeat = self.heartbeats.tick_number(now);
        self.send_ihaves(heartbeat, out);
        self.cache.expire_before((heartbeat + 1).saturating_sub(self.params.history_beats));
        self.requests.retain(|_, request| now < request.deadline);
        self.schedule_heartbeat(now, out);
    }

    fn maintain_mesh(&mut self, now: Time, out: &mut Out<Self>) {
        let degree = self.neighbours.degree();
        if degree < self.params.degree_low {
            let mut added = self.neighbours.graftable(now);
            keep_random(&mut self.params.rng, &mut added, self.params.degree - degree);
            for &peer in &added {
                self.neighbours.choose(peer);
            }
            out.broadcast(added, Message::Graft);
        }
        if degree > self.params.degree_high {
            let mut surplus = self.neighbours.in_mesh(None);
            keep_random(&mut self.params.rng, &mut surplus, degree - self.params.degree);
            for &peer in &surplus {
                self.neighbours.prune(peer, now + self.params.back_off);
            }
            out.broadcast(surplus, Message::Prune);
        }
    }

    fn send_ihaves(&mut self, heartbeat: u64, out: &mut Out<Self>) {
        let ids = self.cache.ids_since(heartbeat.saturating_sub(self.params.gossip_beats));
        if ids.is_empty() || !self.neighbours.has_outside_mesh() {
            return;
        }
        let mut to = self.neighbours.outside_mesh();
        let count = self.params.lazy_min.max(to.len() / self.params.lazy_one_in);
        keep_random(&mut self.params.rng, &mut to, count);
        out.broadcast(to, Message::IHave(ids));
    }

    /// Sets the timer for the next heartbeat, or cancels it if there is nothing to do. A pending
    /// heartbeat that is earlier stays.
    fn schedule_heartbeat(&mut self, now: Time, out: &mut Out<Self>) {
        let next = self.next_useful_heartbeat(now);
        match (next, self.next_heartbeat_at) {
            (None, None) => return,
            (None, Some(_)) => out.cancel(Timer::Round),
            (Some(at), Some(pending)) if pending <= at => return,
            (Some(at), None | Some(_)) => out.set(Timer::Round, at),
        }
        self.next_heartbeat_at = next;
    }

    /// The next heartbeat that has something to do. Heartbeats between an item's last announcement
    /// and its expiry are skipped.
    fn next_useful_heartbeat(&self, now: Time) -> Option<Time> {
        let next = self.heartbeats.next_tick(now);
        let degree = self.neighbours.degree();
        if !self.requests.is_empty() || degree > self.params.degree_high {
            return Some(next);
        }
        let graft = match self.neighbours.first_graftable_at() {
            Some(at) if degree < self.params.degree_low => {
                Some(self.heartbeats.next_tick(at.max(now)))
            }
            Some(_) | None => None,
        };
        let gossip = self.cache.heartbeats().map(|cached| {
            let is_recent =
                self.heartbeats.tick_number(now) < cached.end() + self.params.gossip_beats;
            let must_announce = is_recent && self.neighbours.has_outside_mesh();
            if must_announce {
                next
            } else {
                self.heartbeats.tick_time(cached.start() + self.params.history_beats)
            }
        });
        [graft, gossip].into_iter().flatten().min()
    }
}

/// Keeps `count` random peers and drops the others.
fn keep_random(rng: &mut Rng, peers: &mut Vec<PeerId>, count: usize) {
    shuffle_front(rng, peers, count);
    peers.truncate(count);
}

impl<T: GossipItem> Protocol for Mesh<T> {
    type Params = Params;
    type Message = Message<T>;
    type Timer = Timer;
    type Command = Command<T>;
    type Event = Event<T>;
    type Record = Record;

    fn restore(mut params: Params, _: impl Iterator<Item = (Key, Record)>) -> Self {
        params.check();
        let heartbeats = TickSchedule::random(params.heartbeat, &mut params.rng);
        Self {
            validation: ValidationQueue::new(&mut params.rng),
            neighbours: MeshNeighbours::new(),
            cache: MessageCache::new(),
            requests: BTreeMap::new(),
            next_heartbeat_at: None,
            heartbeats,
            params: Box::new(params),
        }
    }

    fn start(&mut self, _: Time, _: &mut Out<Self>) {}

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        self.validation.begin_step();
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::PeerDown(peer) => self.on_peer_down(now, peer, out),
            Input::PeerUp(peer) => self.on_peer_up(now, peer, out),
            Input::Timer(Timer::Round) => self.on_heartbeat(now, out),
            // A mesh never sets this timer.
            Input::Timer(Timer::Shuffle) => {}
        }
    }

    fn prefetch(&self, message: &Message<T>, _: PrefetchHint, fetch: impl FnMut(*const u8)) {
        self.validation.prefetch(message, fetch);
    }

    /// Asserts these invariants:
    /// 1. The pending items, neighbours, cache and requests are bounded.
    /// 2. While the cache has items or a request is outstanding, a heartbeat is pending, so that
    ///    both expire.
    /// 3. The mesh consists of neighbours.
    fn check(&self) {
        if self.validation.is_unchanged() {
            return;
        }
        self.validation.check();
        self.neighbours.check();
        assert!(
            self.cache.bytes() <= self.params.history_bytes_max,
            "the cache must not exceed `history_bytes_max`"
        );
        assert!(self.requests.len() <= WANTED_MAX, "there must be at most {WANTED_MAX} requests");
        assert!(
            self.cache.is_empty() || self.next_heartbeat_at.is_some(),
            "cached items must expire"
        );
        assert!(
            self.requests.is_empty() || self.next_heartbeat_at.is_some(),
            "requests must expire"
        );
    }
}

#[cfg(test)]
mod tests;
