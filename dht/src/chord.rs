//! Chord: a ring on which the owner of any key is found in about ½·log2 N hops among N nodes.
//!
//! Comments cite these papers:
//! - *SIGCOMM*: Stoica, Morris, Karger, Kaashoek and Balakrishnan, "Chord: a scalable peer-to-peer
//!   lookup service for internet applications", SIGCOMM 2001.
//! - *ToN*: the same with Liben-Nowell and Dabek, IEEE/ACM Transactions on Networking, 2003.
//! - *Zave*: "Reasoning about identifier spaces: how to make Chord correct", 2017.
//!
//! A node knows its predecessor, a list of successors, and fingers at distances of powers of two.
//! It maintains them by Zave's rules, which she proves correct. A node adopts a successor only
//! after that successor has answered, and adopts the successor list in the answer with it. It
//! replaces its predecessor only by a nearer node, or if the predecessor has failed. The proof
//! requires a stable base: nodes that never leave or fail, one more than a successor list holds.
//! Smaller rings and rings that were split are repaired by a mechanism of this implementation
//! (`merge.rs`).
//!
//! The entries under a key are replicated on its owner and the following nodes (ToN, section
//! IV-E.3). Owners regularly offer the entries to their replicas, and nodes offer entries that do
//! not belong to them to the owner. Entries are soft state: they expire, and are not on disk.

mod api;
mod fingers;
mod handover;
mod join;
mod lookup;
mod merge;
mod message;
mod quorum;
mod ring;
mod stabilise;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{
    CompactRng, Input, Key, Out, PeerId, PrefetchHint, Protocol, Reject, Time, cache_lines,
};

pub use self::api::{Command, Event, Params, Timer};
use self::fingers::FixFingers;
use self::handover::{Handover, TRANSFERS_MAX};
use self::join::Joining;
pub use self::lookup::{HOST_REQUESTS_MAX, LOOKUP_MESSAGES_MAX};
use self::lookup::{Lookup, OWN_LOOKUPS_MAX};
pub use self::merge::LOST_NODES_MAX;
pub use self::message::{AVOIDED_MAX, FINGERS_SENT_MAX, Message, OFFERED_MAX, SUCCESSORS_MAX};
use self::ring::Ring;
use self::stabilise::{RoundState, Stable};
use crate::gossip::Record;
use crate::overlay::requests::{PendingRequest, PendingRequests};
use crate::overlay::{Entry, Id, Node, Read, Store};

/// The node's relation to the ring.
#[derive(Debug)]
enum State {
    /// The node is looking for its successor.
    Joining(Box<Joining>),
    /// The node is on the ring and hands over its entries in order to leave.
    Leaving,
    /// The node is on the ring.
    Member,
    /// The node is on no ring.
    Outside,
}

/// What a request asks for, and the lookup that it belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RequestKind {
    /// `Ping` a finger: its predecessor may be a better finger.
    CheckFinger,
    /// `Fetch` a replica's entries, for the lookup with this id.
    Fetch(u32),
    /// `Store` entries that are handed over.
    HandOver,
    /// `Offer` keys that the node may lack.
    Offer,
    /// `Ping` the owner of a key, for the lookup with this id.
    PingOwner(u32),
    /// `Ping` the predecessor.
    PingPredecessor,
    /// `Store` entries on a replica that a read found to lack them.
    ReadRepair,
    /// `Stabilise` with a successor.
    Stabilise,
    /// `Step`, for the lookup with this id.
    Step(u32),
    /// `Store` entries on a replica, for the lookup with this id.
    Store(u32),
    /// `Table`: the fingers of a successor.
    Table,
}

type Request = PendingRequest<RequestKind>;

/// The state machine of a Chord node.
#[derive(Debug)]
pub struct Chord {
    ring: Ring,
    state: State,
    requests: PendingRequests<RequestKind>,
    lookups: Vec<Lookup>,
    /// The id of the lookup that was started last.
    last_lookup: u32,
    fixing: FixFingers,
    rounds: RoundState,
    /// Nodes that may be on another ring, the next to be queried first (see `merge.rs`).
    lost: Vec<Node>,
    pub(crate) store: Store,
    handover: Handover,
    pub(crate) request_timeout: Duration,
    /// The rest of the configuration. It is boxed because it is rarely read.
    config: Box<Config>,
}

#[derive(Debug)]
struct Config {
    fingers_per_round: u16,
    repair: Duration,
    replicas: u8,
    rng: CompactRng,
    round: Duration,
}

impl Chord {
    /// Whether the node is on a ring.
    pub const fn is_member(&self) -> bool {
        matches!(self.state, State::Leaving | State::Member)
    }

    /// Returns this node.
    pub const fn node(&self) -> Node {
        self.ring.own
    }

    /// Returns the predecessor, if it is known.
    pub const fn predecessor(&self) -> Option<Node> {
        self.ring.predecessor()
    }

    /// Returns the successor list, the nearest node first. It is empty if the node is alone on its
    /// ring.
    pub fn successors(&self) -> &[Node] {
        self.ring.successors()
    }

    /// Returns the distinct fingers, the nearest first. Finger i is the first of them at a distance
    /// of 2^i or more.
    pub fn fingers(&self) -> &[Node] {
        self.ring.fingers()
    }

    /// Returns the keys of the stored entries, in order.
    pub fn keys(&self) -> impl Iterator<Item = Id> {
        self.store.keys()
    }

    /// Returns the entries that this node stores under a key.
    pub fn entries(&self, key: Id) -> &[Entry] {
        self.store.get(key)
    }

    fn on_command(&mut self, now: Time, command: Command, out: &mut Out<Self>) {
        match command {
            Command::Get { query, key, quorum } => {
                self.read(now, query, Read::first(key, quorum), out)
            }
            Command::Join { via } => self.on_join(now, via, out),
            Command::Leave => self.on_leave_command(now, out),
            Command::Lookup { query, key } => self.on_lookup(now, query, key, out),
            Command::Put { query, key, entry, quorum } => {
                self.on_put(now, query, key, entry, quorum, out)
            }
        }
    }

    fn on_message(&mut self, now: Time, from: PeerId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Between { node } => self.on_between(now, from, node, out),
            Message::Fetch { number, key } => self.on_fetch(now, from, number, key, None, out),
            Message::FetchAfter { number, key, after } => {
                self.on_fetch(now, from, number, key, Some(after), out)
            }
            Message::Fetched { number, entries } => {
                self.on_fetched(now, from, number, entries, out)
            }
            Message::Hello { node } => self.on_hello(now, from, node, out),
            Message::Helpless { number } => self.on_helpless(now, from, number, out),
            Message::Leave => self.on_leave(now, from, out),
            Message::Next { number, node } => self.on_next(now, from, number, node, out),
            Message::Offer { number, keys } => self.on_offer(from, number, &keys, out),
            Message::Owner { number, node, more } => {
                self.on_owner(now, from, number, node, more, out)
            }
            Message::Ping { number } => self.on_ping(from, number, out),
            Message::Pong { number, predecessor } => {
                self.on_pong(now, from, number, predecessor, out)
            }
            Message::Same { number } => self.on_same(from, number, out),
            Message::Stable { number, version, predecessor, successors } => {
                self.on_stable(now, from, number, Stable { version, predecessor, successors }, out);
            }
            Message::Stabilise { number, node, seen } => {
                self.on_stabilise(now, from, number, node, seen, out)
            }
            Message::Step { number, key, count, avoid } => {
                self.on_step(from, number, key, count, &avoid, out)
            }
            Message::Store { number, key, entries } => {
                self.on_store(now, from, number, key, &entries, out)
            }
            Message::Stored { number, kept } => self.on_stored(now, from, number, kept, out),
            Message::Table { number } => self.on_table(from, number, out),
            Message::Tabled { number, fingers } => self.on_tabled(now, from, number, &fingers, out),
            Message::Wanted { number, keys } => self.on_wanted(now, from, number, keys, out),
        }
    }

    /// Sends a request to a node.
    fn send_request(
        &mut self,
        now: Time,
        node: Node,
        kind: RequestKind,
        out: &mut Out<Self>,
        message: impl FnOnce(u32) -> Message,
    ) {
        self.send_attempt(now, node, kind, 0, out, message);
    }

    /// Sends a request that was sent `retries` times before.
    fn send_attempt(
        &mut self,
        now: Time,
        node: Node,
        kind: RequestKind,
        retries: u8,
        out: &mut Out<Self>,
        message: impl FnOnce(u32) -> Message,
    ) {
        let number = self.requests.add(node, kind, retries, now + self.request_timeout);
        out.send(node.peer, message(number));
        // The timer is set last, so that the host can remove it without moving the message.
        self.set_expire_timer(out);
    }

    fn set_expire_timer(&mut self, out: &mut Out<Self>) {
        if let Some(at) = self.requests.timer_to_set() {
            out.set(Timer::Expire, at);
        }
    }

    fn on_expire(&mut self, now: Time, out: &mut Out<Self>) {
        self.requests.timer_at = None;
        while let Some(request) = self.requests.pop_expired(now) {
            self.on_unanswered(now, &request, true, out);
        }
        self.set_expire_timer(out);
    }

    fn on_peer_down(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        // The first of these calls removes the peer from all tables, so that no new request is sent
        // to it.
        for _ in 0..self.requests.all().len() {
            let Some(request) = self.requests.pop_to(peer) else { return };
            self.on_unanswered(now, &request, false, out);
        }
    }

    /// A request was not answered: either it timed out, or its receiver cannot be reached.
    fn on_unanswered(
        &mut self,
        now: Time,
        request: &Request,
        timed_out: bool,
        out: &mut Out<Self>,
    ) {
        // Three kinds of request are sent a second time, because a lost message must change neither
        // the ring nor the owner that a lookup returns.
        if timed_out && request.retries == 0 {
            match request.kind {
                RequestKind::PingOwner(lookup) => {
                    return self.retry_owner(now, lookup, request.node, out);
                }
                RequestKind::PingPredecessor => {
                    return self.ping_predecessor(now, request.node, 1, out);
                }
                RequestKind::Stabilise => return self.stabilise(now, request.node, 1, out),
                RequestKind::CheckFinger
                | RequestKind::Fetch(_)
                | RequestKind::HandOver
                | RequestKind::Offer
                | RequestKind::ReadRepair
                | RequestKind::Step(_)
                | RequestKind::Store(_)
                | RequestKind::Table => {}
            }
        }
        self.on_node_failed(now, request.node, out);
        self.on_request_failed(now, request, true, out);
    }

    /// A request failed: either it was not answered (`is_unanswered`), or the answer did not help.
    fn on_request_failed(
        &mut self,
        now: Time,
        request: &Request,
        is_unanswered: bool,
        out: &mut Out<Self>,
    ) {
        let node = request.node;
        match request.kind {
            RequestKind::CheckFinger => self.on_finger_failed(now, node, out),
            RequestKind::Fetch(lookup) | RequestKind::Store(lookup) => {
                self.on_replica_failed(now, lookup, node, is_unanswered, out);
            }
            RequestKind::HandOver => self.on_handed_over(now, out),
            RequestKind::Offer => self.abort_transfer(now, out),
            RequestKind::PingOwner(lookup) | RequestKind::Step(lookup) => {
                self.on_step_failed(now, lookup, node, is_unanswered, out);
            }
            RequestKind::PingPredecessor | RequestKind::ReadRepair => {}
            RequestKind::Stabilise => self.on_successor_failed(now, node, out),
            RequestKind::Table => self.fix_fingers(now, u16::MAX, out),
        }
    }

    fn on_helpless(&mut self, now: Time, from: PeerId, number: u32, out: &mut Out<Self>) {
        let is_expected = |kind| matches!(kind, RequestKind::Stabilise | RequestKind::Step(_));
        let Some(request) = self.requests.take(number, from, is_expected) else {
            return out.reject(from, Reject::Unsolicited);
        };
        if request.kind == RequestKind::Stabilise {
            self.ring.remove(request.node.id);
        }
        self.on_request_failed(now, &request, false, out);
    }
}

impl Protocol for Chord {
    type Params = Params;
    type Message = Message;
    type Timer = Timer;
    type Command = Command;
    type Event = Event;
    type Record = Record;

    fn restore(mut params: Params, _: impl Iterator<Item = (Key, Record)>) -> Self {
        params.check();
        let version = params.rng.next_u64() as u32;
        Self {
            ring: Ring::new(params.own, params.successors, params.shortcut, version),
            state: State::Outside,
            requests: PendingRequests::new(),
            lookups: Vec::new(),
            last_lookup: 0,
            fixing: FixFingers::default(),
            rounds: RoundState::default(),
            lost: Vec::new(),
            store: Store::default(),
            handover: Handover::default(),
            request_timeout: params.time_out,
            config: Box::new(Config {
                fingers_per_round: params.fingers_per_round,
                repair: params.repair,
                replicas: params.replicas,
                rng: params.rng.to_compact(),
                round: params.round,
            }),
        }
    }

    fn start(&mut self, _: Time, _: &mut Out<Self>) {}

    #[inline]
    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        self.ring.is_changed = false;
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::PeerDown(peer) => self.on_peer_down(now, peer, out),
            // A peer is only used after it has answered a request.
            Input::PeerUp(_) => {}
            Input::Timer(Timer::Expire) => self.on_expire(now, out),
            Input::Timer(Timer::Repair) => self.on_repair(now, out),
            Input::Timer(Timer::Round) => self.on_round(now, out),
        }
    }

    fn prefetch(&self, message: &Message, hint: PrefetchHint, mut fetch: impl FnMut(*const u8)) {
        match (message, hint) {
            (Message::Step { key, .. }, PrefetchHint::First) => {
                self.ring.prefetch_next_hop(*key, fetch);
            }
            // The answer needs only this struct, which the host has already fetched.
            (Message::Ping { .. } | Message::Stabilise { .. }, _) => {}
            (_, PrefetchHint::First) => {
                self.requests.lines().for_each(&mut fetch);
                cache_lines(&self.lookups).for_each(fetch);
            }
            // After these answers, the next finger is checked.
            (Message::Pong { .. } | Message::Owner { .. }, PrefetchHint::Second) => {
                self.fixing.prefetch(&self.ring, fetch);
            }
            (_, PrefetchHint::Second) => {}
        }
    }

    /// Asserts these invariants:
    /// 1. The successor list is in ring order, without duplicates and without the node itself, and
    ///    not longer than configured (Zave's NoDuplicates and OrderedSuccessorLists).
    /// 2. Fingers are in ring order, and for each i at most one has a distance from 2^i up to
    ///    2^(i+1).
    /// 3. A node is not its own predecessor.
    /// 4. A node outside the ring has no successors.
    /// 5. A timer is set for each pending request.
    /// 6. Lookups, transfers, stored keys and lost nodes are bounded.
    fn check(&self) {
        self.ring.check();
        if let State::Outside = self.state {
            assert!(
                self.ring.successors().is_empty(),
                "a node outside the ring must have no successors"
            );
        }
        self.requests.check();
        assert!(
            self.lookups.len() <= HOST_REQUESTS_MAX + OWN_LOOKUPS_MAX,
            "too many lookups: {}",
            self.lookups.len()
        );
        assert!(
            self.handover.transfer_count() <= TRANSFERS_MAX,
            "there must be at most {TRANSFERS_MAX} transfers"
        );
        assert!(
            self.lost.len() <= LOST_NODES_MAX,
            "there must be at most {LOST_NODES_MAX} lost nodes"
        );
        self.store.check();
    }
}

#[cfg(test)]
mod tests;
