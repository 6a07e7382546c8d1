//! Search by superpeers (Gnutella 0.6, "Ultrapeers"; Skype; Yang and Garcia-Molina 2003, "Designing
//! a super-peer network"). The most capable peers are superpeers. They know what their leaves share
//! and flood queries among themselves. A leaf only sends queries, to one superpeer at a time, and
//! never receives any.
//!
//! A leaf attaches to k superpeers (the parameter `redundancy`) and registers its items with all of
//! them. It sends a query to one of them, and tries the next if it gets no answer. (The k partners
//! of Yang and Garcia-Molina share one cluster of leaves. Here each leaf has its own k superpeers,
//! as in Gnutella 0.6.) Each peer decides by itself whether to be a superpeer (`election.rs`), and
//! superpeers gather the leaves at as few of them as can hold them (`consolidation.rs`). The
//! other files have the role of a leaf, the role of a superpeer, the host's searches, and the
//! messages.

mod consolidation;
mod election;
mod leaf_role;
mod message;
mod searches;
mod superpeer_role;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Bytes, Input, Key, Out, PeerId, PrefetchHint, Protocol, Reject, Rng, Time};

pub use self::election::ElectionRule;
use self::leaf_role::Attachment;
pub use self::message::{Message, NODES_MAX};
use self::searches::SearchState;
use self::superpeer_role::SuperpeerState;
use super::active_searches::{ActiveSearches, Searcher, refused_search};
use super::neighbours::{Sampling, SearchNeighbours};
use super::query_routes::QueryRoutes;
use super::{Event, Item, SharedItems};
use crate::gossip::{Record, TickSchedule};
use crate::overlay::{Failure, Node, QueryId};

/// A command from the host. The option of a search is its TTL: the number of hops among superpeers,
/// from 1 to `ttl_max`.
pub type Command = super::Command<u8>;

/// The parameters of search by superpeers, checked by [`Superpeer::restore`](Protocol::restore).
#[derive(Clone, Debug)]
pub struct Params {
    /// The time between two heartbeats. A leaf or superpeer is dropped after more than three
    /// without a message from it.
    pub beat: Duration,
    /// The capacity of this peer, in a unit that all peers agree on, such as kilobytes a second.
    pub capacity: u32,
    /// The number of other superpeers that a superpeer connects to. It accepts up to twice as many.
    pub degree: usize,
    /// How superpeers are chosen.
    pub election: ElectionRule,
    /// The longest delay from one peer to the next.
    pub hop_wait: Duration,
    /// The maximum number of leaves of a superpeer.
    pub leaves_max: u16,
    /// This peer.
    pub own: Node,
    /// The number of superpeers that a leaf attaches to (k).
    pub redundancy: usize,
    /// The source of all random choices.
    pub rng: Rng,
    /// Peer sampling, which finds peers that may know superpeers. Without it, the connected peers
    /// are asked.
    pub sampling: Option<Sampling>,
    /// The greatest TTL of a query among superpeers, in hops.
    pub ttl_max: u8,
}

impl Params {
    /// The defaults: an election by capacity, and no peer sampling.
    pub const fn new(own: Node, capacity: u32, rng: Rng) -> Self {
        Self {
            // A leaf notices a failed superpeer after 30 s, or at its next query.
            beat: Duration::from_secs(10),
            capacity,
            // Gnutella 0.6's ultrapeers had between 6 (early LimeWire) and 30 such neighbours.
            degree: 8,
            election: ElectionRule::DEFAULT,
            hop_wait: Duration::from_millis(500), // The same as in `flood::Params`.
            leaves_max: 30,                       // The limit of LimeWire's ultrapeers.
            own,
            redundancy: 2, // Recommended by Yang and Garcia-Molina 2003, section 5.1.
            rng,
            sampling: None,
            ttl_max: 7, // The same as in `flood::Params`.
        }
    }

    fn check(&self) {
        assert!(self.ttl_max > 0, "`ttl_max` must be more than 0");
        assert!(
            self.ttl_max <= super::flood::TTL_MAX,
            "`ttl_max` must not exceed {}",
            super::flood::TTL_MAX
        );
        assert!(self.redundancy > 0, "`redundancy` must be more than 0");
        assert!(self.redundancy <= REDUNDANCY_MAX, "`redundancy` must not exceed {REDUNDANCY_MAX}");
        assert!(self.degree > 0, "`degree` must be more than 0");
        assert!(self.degree <= DEGREE_MAX, "`degree` must not exceed {DEGREE_MAX}");
        assert!(self.leaves_max > 0, "`leaves_max` must be more than 0");
    }
}

/// The maximum number of superpeers of one leaf.
pub const REDUNDANCY_MAX: usize = 8;
/// The greatest `degree` of a superpeer.
pub const DEGREE_MAX: usize = 64;
/// The maximum number of superpeers that a peer remembers.
pub(crate) const KNOWN_SUPERPEERS_MAX: usize = 32;
/// A leaf or superpeer is dropped after more than this many heartbeats without a message from it.
const SILENT_HEARTBEATS_MAX: u32 = 3;
/// The number of refusals between two heartbeats after which a leaf tries another superpeer at
/// once.
const RETRIES_MAX: u8 = 4;

/// The timers of search by superpeers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The next heartbeat.
    Beat,
    /// A superpeer has not answered a query in time, or the flood of a search has ended.
    Search(QueryId),
    /// The next shuffle of the view.
    Shuffle,
}

/// Search by superpeers. Despite the name, the peer is a leaf or a superpeer.
#[derive(Debug)]
pub struct Superpeer {
    routes: QueryRoutes,
    role: Role,
    shared: SharedItems,
    /// Peers that can be asked for superpeers.
    contacts: SearchNeighbours,
    searches: ActiveSearches<SearchState>,
    /// The latest last.
    known_superpeers: Vec<Node>,
    /// The contact that was last asked for superpeers, until it answers.
    seek_sent_to: Option<PeerId>,
    started_at: Time,
    /// When this peer took on its current role.
    role_since: Time,
    /// When this leaf becomes a superpeer, unless it has found one by then.
    promote_at: Option<Time>,
    /// When a superpeer last had no room for this leaf.
    found_full_at: Option<Time>,
    /// How many more suggestions this leaf follows at once, before its next heartbeat.
    retries_left: u8,
    heartbeats: TickSchedule,
    pub(crate) params: Box<Params>,
}

/// The role of a peer.
#[derive(Debug)]
enum Role {
    Leaf(Vec<Attachment>),
    Superpeer(Box<SuperpeerState>),
}

impl Superpeer {
    /// Whether this peer is a superpeer now.
    pub const fn is_superpeer(&self) -> bool {
        matches!(self.role, Role::Superpeer(_))
    }

    /// The superpeers that have accepted this peer, as their leaf or as their neighbour.
    pub fn superpeers(&self) -> Vec<Node> {
        match &self.role {
            Role::Leaf(attachments) => attachments
                .iter()
                .filter(|attachment| attachment.is_accepted)
                .map(|attachment| attachment.node)
                .collect(),
            Role::Superpeer(superpeer) => superpeer.accepted_neighbours().collect(),
        }
    }

    /// The leaves of a superpeer.
    pub fn leaves(&self) -> Vec<PeerId> {
        match &self.role {
            Role::Leaf(_) => Vec::new(),
            Role::Superpeer(superpeer) => superpeer.leaves(self.params.own.peer).collect(),
        }
    }

    /// Whether this leaf has superpeers and all of them have confirmed its items. Always true for a
    /// superpeer.
    #[cfg(test)]
    fn is_registered(&self) -> bool {
        match &self.role {
            Role::Leaf(attachments) => {
                !attachments.is_empty()
                    && attachments.iter().all(|attachment| attachment.is_registered)
            }
            Role::Superpeer(_) => true,
        }
    }

    /// A connection has closed. A leaf or superpeer stays one, because it can be dialled again.
    pub(crate) fn on_disconnected(&mut self, peer: PeerId) {
        self.contacts.on_disconnected(peer);
    }

    /// Ends a search, because the host has enough hits.
    pub(crate) fn stop(&mut self, query: QueryId, out: &mut Out<Self>) {
        self.searches.end(query, Failure::NotFound, out);
    }

    fn on_command(&mut self, now: Time, command: Command, out: &mut Out<Self>) {
        match command {
            Command::Find { query, question, wanted, options } => {
                if !self.searches.can_start(query) {
                    return out.emit(refused_search(query, Failure::Busy));
                }
                let state = SearchState::new(options.clamp(1, self.params.ttl_max));
                self.searches.insert(query, question, wanted, state);
                self.send_query(now, query, out);
            }
            Command::Meet(node) => self.on_meet(node, out),
            Command::Share(item) => self.on_share(now, item, out),
            Command::Unshare(hash) => self.on_unshare(hash, out),
        }
    }

    /// Asks the new contact for superpeers. After a partition, it may know those of the other side.
    fn on_meet(&mut self, node: Node, out: &mut Out<Self>) {
        self.contacts.add_node(node, &mut self.params.rng);
        self.seek_sent_to = Some(node.peer);
        out.send(node.peer, Message::Seek);
    }

    fn on_share(&mut self, now: Time, item: Item, out: &mut Out<Self>) {
        if !self.shared.insert(item.clone()) {
            return;
        }
        let node = self.params.own;
        match &mut self.role {
            Role::Leaf(attachments) => {
                let to = attachments.iter().map(|attachment| attachment.node.peer).collect();
                attachments.iter_mut().for_each(|attachment| attachment.is_registered = false);
                out.broadcast(to, Message::Attach { node, is_first: false, items: [item].into() });
            }
            Role::Superpeer(superpeer) => {
                let items = [item].into();
                superpeer
                    .catalogue
                    .register(now, node, false, items)
                    .expect("shared items have the same limit");
            }
        }
    }

    fn on_unshare(&mut self, hash: Bytes<32>, out: &mut Out<Self>) {
        if !self.shared.remove(&hash) {
            return;
        }
        match &mut self.role {
            Role::Leaf(attachments) => {
                let to = attachments.iter().map(|attachment| attachment.node.peer).collect();
                out.broadcast(to, Message::Withdraw([hash].into()));
            }
            Role::Superpeer(superpeer) => superpeer.catalogue.withdraw(self.params.own.peer, &hash),
        }
    }

    fn on_message(&mut self, now: Time, from: PeerId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Advice(nodes) => self.on_advice(now, from, nodes, out),
            Message::Attach { node, is_first, items } => {
                self.on_attach(now, from, node, is_first, items, out)
            }
            Message::Attached { digest } => self.on_attached(now, from, digest, out),
            Message::Full(nodes) => {
                self.found_full_at = Some(now);
                self.on_refused(now, from, nodes, out);
            }
            Message::Hit { id, hops, hits } => self.on_hit(now, from, id, hops, hits, out),
            Message::Invite(count) => self.on_invite(from, count, out),
            Message::Leave => self.on_leave(now, from, out),
            Message::Link { node, capacity, free } => {
                self.on_link(now, from, node, capacity, free, out)
            }
            Message::Linked { capacity, free } => self.on_linked(now, from, capacity, free, out),
            Message::Move(host) => self.on_move(now, from, host, out),
            Message::Ping => self.on_ping(now, from, out),
            Message::Query { id, ttl, hops, question } => {
                self.on_query(now, from, id, (ttl, hops), question, out)
            }
            Message::Refused(nodes) => self.on_refused(now, from, nodes, out),
            Message::Seek => out.send(from, Message::Advice(self.suggested_superpeers(from))),
            Message::Shuffle(descriptors) => {
                match self.contacts.on_shuffle(from, &descriptors, &mut self.params.rng) {
                    Ok(answer) => out.send(from, Message::Shuffled(answer)),
                    Err(reason) => out.reject(from, reason),
                }
            }
            Message::Shuffled(descriptors) => {
                self.contacts
                    .on_shuffled(from, &descriptors)
                    .unwrap_or_else(|reason| out.reject(from, reason));
            }
            Message::Withdraw(hashes) => self.on_withdraw(from, &hashes, out),
        }
    }

    /// The superpeers to suggest to another peer: this one, and those that it is in touch with.
    /// Others may have stepped down long ago, and their names would go round for ever.
    fn suggested_superpeers(&self, to: PeerId) -> Vec<Node> {
        let mut nodes = match &self.role {
            Role::Leaf(_) => self.superpeers(),
            Role::Superpeer(superpeer) => {
                [self.params.own].into_iter().chain(superpeer.neighbours_by_room()).collect()
            }
        };
        nodes.retain(|node| node.peer != to);
        nodes.truncate(NODES_MAX);
        nodes
    }

    /// Remembers superpeers, of which the first is the best, and returns those that are new. If the
    /// list is full, they replace the oldest entries.
    fn add_known_superpeers(&mut self, nodes: &[Node]) -> Vec<Node> {
        let known = &mut self.known_superpeers;
        let mut new = Vec::new();
        for &node in nodes.iter().rev().filter(|node| node.peer != self.params.own.peer) {
            match known.iter().position(|other| other.peer == node.peer) {
                Some(index) => _ = known.remove(index),
                None => new.insert(0, node),
            }
            if known.len() >= KNOWN_SUPERPEERS_MAX {
                known.remove(0);
            }
            known.push(node);
        }
        new
    }

    fn forget_superpeer(&mut self, peer: PeerId) {
        self.known_superpeers.retain(|node| node.peer != peer);
    }

    /// Asks a random contact for superpeers.
    fn seek(&mut self, out: &mut Out<Self>) {
        self.seek_sent_to = self.contacts.pick(None, &mut self.params.rng);
        if let Some(to) = self.seek_sent_to {
            out.send(to, Message::Seek);
        }
    }

    /// Remembers suggested superpeers. A leaf passes new ones on to its superpeers. In this way,
    /// superpeers with no contact in common find each other.
    fn on_advice(&mut self, now: Time, from: PeerId, nodes: Vec<Node>, out: &mut Out<Self>) {
        if nodes.len() > NODES_MAX {
            return out.reject(from, Reject::QueryList);
        }
        let is_from_leaf =
            matches!(&self.role, Role::Superpeer(superpeer) if superpeer.catalogue.contains(from));
        if self.seek_sent_to != Some(from) && !is_from_leaf {
            return out.reject(from, Reject::Unsolicited);
        }
        if self.seek_sent_to == Some(from) {
            self.seek_sent_to = None;
        }
        let new = self.add_known_superpeers(&nodes);
        match &self.role {
            Role::Leaf(attachments) if !new.is_empty() => {
                let accepted = attachments.iter().filter(|attachment| attachment.is_accepted);
                out.broadcast(
                    accepted.map(|attachment| attachment.node.peer).collect(),
                    Message::Advice(new),
                );
                self.attach(now, out);
            }
            Role::Leaf(_) => self.attach(now, out),
            Role::Superpeer(_) => self.link_advised(now, &nodes, out),
        }
    }

    /// The sender refuses this peer as a leaf or neighbour, and suggests other superpeers.
    fn on_refused(&mut self, now: Time, from: PeerId, nodes: Vec<Node>, out: &mut Out<Self>) {
        if nodes.len() > NODES_MAX {
            return out.reject(from, Reject::QueryList);
        }
        if !self.remove_superpeer(from) {
            return out.reject(from, Reject::Unsolicited);
        }
        self.add_known_superpeers(&nodes);
        self.forget_superpeer(from);
        self.retry_searches(now, from, out);
        if let Some(left) = self.retries_left.checked_sub(1) {
            self.retries_left = left;
            self.attach(now, out);
            self.link_missing(now, out);
        }
        if matches!(self.role, Role::Leaf(_)) {
            self.set_leaf_timer(now, out);
        }
    }

    fn on_leave(&mut self, now: Time, from: PeerId, out: &mut Out<Self>) {
        if let Role::Superpeer(superpeer) = &mut self.role
            && from != self.params.own.peer
            && superpeer.catalogue.remove(from)
        {
            return;
        }
        if self.remove_superpeer(from) {
            self.forget_superpeer(from);
            self.retry_searches(now, from, out);
            self.maintain_attachments(now, out);
        }
    }

    fn on_peer_down(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        self.contacts.on_peer_down(peer);
        if self.seek_sent_to == Some(peer) {
            self.seek_sent_to = None;
        }
        self.on_leave(now, peer, out);
    }

    /// Removes a leaf's superpeer or a superpeer's neighbour. Returns `false` if the peer is
    /// neither.
    fn remove_superpeer(&mut self, peer: PeerId) -> bool {
        match &mut self.role {
            Role::Leaf(attachments) => {
                let count = attachments.len();
                attachments.retain(|attachment| attachment.node.peer != peer);
                attachments.len() < count
            }
            Role::Superpeer(superpeer) => superpeer.remove_neighbour(peer),
        }
    }

    fn on_heartbeat(&mut self, now: Time, out: &mut Out<Self>) {
        self.retries_left = RETRIES_MAX;
        match &self.role {
            Role::Leaf(_) => self.on_leaf_heartbeat(now, out),
            Role::Superpeer(_) => self.on_superpeer_heartbeat(now, out),
        }
    }

    fn on_shuffle_timer(&mut self, now: Time, out: &mut Out<Self>) {
        let Some(at) = self.contacts.next_shuffle(now) else { return };
        out.set(Timer::Shuffle, at);
        if let Some((peer, descriptors)) = self.contacts.begin_shuffle(&mut self.params.rng) {
            out.send(peer, Message::Shuffle(descriptors));
        }
    }
}

/// Whether a superpeer has been silent for too long. Until it has accepted this peer, one heartbeat
/// is too long.
fn is_silent(now: Time, last_heard: Time, is_accepted: bool, heartbeat: Duration) -> bool {
    now.since(last_heard) > if is_accepted { heartbeat * SILENT_HEARTBEATS_MAX } else { heartbeat }
}

impl Searcher for Superpeer {
    const TIMER: fn(QueryId) -> Timer = Timer::Search;
}

impl Protocol for Superpeer {
    type Params = Params;
    type Message = Message;
    type Timer = Timer;
    type Command = Command;
    type Event = Event;
    type Record = Record;

    /// There are no records: after a restart, the host shares its items again, and the peer looks
    /// for superpeers again.
    fn restore(mut params: Params, _: impl Iterator<Item = (Key, Record)>) -> Self {
        params.check();
        let sampling = params.sampling.take();
        Self {
            routes: QueryRoutes::new(&mut params.rng),
            role: Role::Leaf(Vec::new()),
            shared: SharedItems::default(),
            contacts: SearchNeighbours::new(params.own, sampling, &mut params.rng),
            searches: ActiveSearches::new(),
            known_superpeers: Vec::new(),
            seek_sent_to: None,
            started_at: Time::ZERO,
            role_since: Time::ZERO,
            promote_at: None,
            found_full_at: None,
            retries_left: RETRIES_MAX,
            heartbeats: TickSchedule::random(params.beat, &mut params.rng),
            params: Box::new(params),
        }
    }

    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        self.started_at = now;
        self.role_since = now;
        if let Some(at) = self.contacts.next_shuffle(now) {
            out.set(Timer::Shuffle, at);
        }
        self.maintain_attachments(now, out);
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::PeerDown(peer) => self.on_peer_down(now, peer, out),
            Input::PeerUp(peer) => self.contacts.on_peer_up(peer),
            Input::Timer(Timer::Beat) => self.on_heartbeat(now, out),
            Input::Timer(Timer::Search(query)) => self.on_search_timer(now, query, out),
            Input::Timer(Timer::Shuffle) => self.on_shuffle_timer(now, out),
        }
    }

    fn prefetch(&self, message: &Message, hint: PrefetchHint, fetch: impl FnMut(*const u8)) {
        if let (Message::Query { id, .. }, PrefetchHint::First) = (message, hint) {
            self.routes.slot_address(*id).into_iter().for_each(fetch);
        }
    }

    /// 1. The contacts, searches and known superpeers are bounded. 2. A leaf has at most
    ///    `redundancy` superpeers and one that it moves to, all different. 3. The leaves and
    ///    neighbours of a superpeer are bounded, and no peer is both.
    fn check(&self) {
        self.contacts.check();
        self.searches.check();
        assert!(
            self.known_superpeers.len() <= KNOWN_SUPERPEERS_MAX,
            "there are too many known superpeers"
        );
        match &self.role {
            Role::Leaf(attachments) => {
                assert!(
                    attachments.len() <= self.params.redundancy + 1,
                    "the leaf has too many superpeers"
                );
                let peers = || attachments.iter().map(|attachment| attachment.node.peer);
                assert!(
                    peers().all(|peer| peers().filter(|other| *other == peer).count() == 1),
                    "a leaf must not attach to a superpeer twice"
                );
            }
            Role::Superpeer(superpeer) => superpeer.check(&self.params),
        }
    }
}

#[cfg(test)]
mod tests;
