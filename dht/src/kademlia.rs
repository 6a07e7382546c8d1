//! Kademlia: finds nodes and values by the exclusive or of identifiers, read as a distance
//! (Maymounkov and Mazières 2002, "Kademlia: a peer-to-peer information system based on the XOR
//! metric").
//!
//! Comments cite the sections of this paper. A node knows up to k contacts in each subtree that it
//! is not in (`routing_table.rs`). It finds the k closest nodes to a target by querying the closest
//! known ones, α at a time (`lookup.rs`), and stores entries for others until they expire. Where
//! the paper leaves a choice, this implementation follows libp2p (libp2p/specs,
//! `kad-dht/README.md`). Three parts of the paper are not implemented: the relaxed splitting of
//! buckets in unbalanced trees (section 2.4), lookups by b bits per hop (section 4.2), and random
//! request ids against forged addresses (section 2.3). Request ids need not be random, because the
//! transport authenticates the sender.
//!
//! A node answers requests from the start, but joins only on command. Nothing is on disk, and the
//! host publishes its entries again before they expire.
//!
//! Content routing can give a node [`Defences`] against Sybils that surround a key.

mod answers;
mod api;
mod defences;
mod handover;
mod lookup;
mod message;
mod network_size;
mod operation;
mod region;
mod republish;
mod routing_table;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{
    CompactRng, Input, Key, Out, PeerId, PrefetchHint, Protocol, Reject, Time, cache_lines,
};

pub use self::api::{Command, Event, Params, Timer};
use self::defences::Defender;
pub use self::defences::{DIVERGENCE_MAX, Defences, INSPECTIONS_MAX, Inspection};
pub use self::handover::HANDOVER_ENTRIES_MAX;
use self::handover::Handover;
pub use self::lookup::{CANDIDATES_MAX, HOPS_MAX, LOOKUP_REQUESTS_MAX};
pub use self::message::{Message, NODES_MAX, StoredEntry};
use self::operation::{LookupPurpose, Operation};
pub use self::region::REGION_LOOKUPS_MAX;
pub use self::republish::REPUBLISHING_MAX;
pub use self::routing_table::{Bucket, BucketContact};
use self::routing_table::{BucketParams, RoutingTable, Seen};
use crate::gossip::Record;
use crate::overlay::requests::{PendingRequest, PendingRequests};
use crate::overlay::{Cost, ENTRIES_MAX, Entry, Failure, Id, Node, Read, Store};

/// The state machine of a Kademlia node. The fields that most messages need come first, so that
/// they share cache lines.
#[derive(Debug)]
#[repr(C)]
pub struct Kademlia {
    table: RoutingTable,
    bucket_params: BucketParams,
    node: Node,
    requests: PendingRequests<RequestKind>,
    operations: Vec<Operation>,
    pub(crate) request_timeout: Duration,
    is_joined: bool,
    /// Whether [`republish`](Self::republish) is running.
    is_republishing: bool,
    is_refreshing: bool,
    /// The number of running lookups that republish entries.
    republish_lookups: u8,
    /// The id of the operation that was started last.
    last_operation: u32,
    pub(crate) store: Store,
    /// The contacts that are being sent the entries that they must store. The first is in progress.
    handovers: Vec<Handover>,
    /// When [`Timer::Keep`] fires, or [`Time::MAX`] if it is not set.
    keep_timer_at: Time,
    /// The rest of the configuration. It is boxed because it is rarely read.
    config: Box<Config>,
}

#[derive(Debug)]
struct Config {
    alpha: u8,
    /// `None` without defences.
    defender: Option<Box<Defender>>,
    expire: Duration,
    republish: Duration,
    rng: CompactRng,
}

/// What a request asks for, and the operation that it belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RequestKind {
    /// `FindNode`, for the operation with this id.
    FindNode(u32),
    /// `FindValue`, for the operation with this id.
    FindValue(u32),
    /// `Ping`, to check whether a contact is alive.
    Ping,
    /// `Store`, to replicate an entry. No operation waits for the answer.
    Replicate,
    /// `Store`, for the operation with this id.
    Store(u32),
}

type Request = PendingRequest<RequestKind>;

/// With this many operations, a node refuses further requests of the host. Refreshes and
/// republishing count as well.
pub const HOST_REQUESTS_MAX: usize = 256;
/// With this many pending requests, a node starts no new operations except a join, and replicates
/// no entries.
pub(crate) const PENDING_REQUESTS_MAX: usize = 4_096;

impl Kademlia {
    /// Returns the buckets, ordered by the length of the prefix that their contacts share with this
    /// node.
    pub fn buckets(&self) -> impl ExactSizeIterator<Item = Bucket<'_>> {
        self.table.buckets()
    }

    /// Returns the keys of the entries that this node stores for others, in order.
    pub fn keys(&self) -> impl Iterator<Item = Id> {
        self.store.keys()
    }

    /// Returns the entries that this node stores under a key, sorted by publisher.
    pub fn entries(&self, now: Time, key: Id) -> impl Iterator<Item = &Entry> {
        self.store.live(now, key, None).map(|(entry, _)| entry)
    }

    /// Whether the node has joined the overlay.
    pub const fn is_joined(&self) -> bool {
        self.is_joined
    }

    /// Whether the node has neither operations nor pending requests.
    pub fn is_idle(&self) -> bool {
        self.operations.is_empty() && self.requests.all().is_empty()
    }

    /// Returns this node.
    pub const fn node(&self) -> Node {
        self.node
    }

    /// Asserts the invariants of the whole routing table. [`check`](Protocol::check) checks only
    /// the bucket that was changed last.
    pub fn check_all(&self) {
        self.table.check_all(&self.bucket_params);
    }

    fn on_command(&mut self, now: Time, command: Command, out: &mut Out<Self>) {
        match command {
            Command::Get { query, key, quorum } => {
                self.read(now, query, Read::first(key, quorum), out)
            }
            Command::Join { via } => self.on_join(now, via, out),
            Command::Lookup { query, key } => {
                if let Some(failure) = self.refusal() {
                    return out.emit(Event::Found {
                        query,
                        result: Err(failure),
                        cost: Cost::default(),
                    });
                }
                let nodes = self.starting_nodes(key);
                self.start_lookup(now, key, LookupPurpose::Lookup { query }, &nodes, out);
            }
            Command::Put { query, key, entry, quorum } => {
                self.on_put(now, query, key, entry, quorum, out)
            }
        }
    }

    /// Returns the reason to refuse a request of the host now, if there is one.
    fn refusal(&self) -> Option<Failure> {
        if !self.is_joined {
            return Some(Failure::Apart);
        }
        let is_busy = self.operations.len() >= HOST_REQUESTS_MAX
            || self.requests.all().len() >= PENDING_REQUESTS_MAX;
        is_busy.then_some(Failure::Busy)
    }

    /// Looks up the node's own identifier, starting at the given nodes and the known contacts
    /// (section 2.3, last paragraph).
    fn on_join(&mut self, now: Time, via: Vec<Node>, out: &mut Out<Self>) {
        let own = self.node;
        if self.operations.iter().any(|operation| matches!(operation.purpose, LookupPurpose::Join))
        {
            return out.emit(Event::Joined { result: Err(Failure::Busy), cost: Cost::default() });
        }
        let mut nodes = self.table.closest(own.id, usize::from(self.bucket_params.k), |_| true);
        nodes.extend(
            via.into_iter()
                .take(CANDIDATES_MAX)
                .filter(|node| node.id != own.id && node.peer != own.peer),
        );
        nodes.sort_by_key(|node| node.id.xor(own.id));
        nodes.dedup_by_key(|node| node.id);
        self.start_lookup(now, own.id, LookupPurpose::Join, &nodes, out);
    }

    /// The lookup of the node's own identifier has ended. If it succeeded, it has found the closest
    /// neighbours, so only the farther buckets must be refreshed.
    fn on_joined(
        &mut self,
        now: Time,
        result: Result<(), Failure>,
        cost: Cost,
        out: &mut Out<Self>,
    ) {
        out.emit(Event::Joined { result, cost });
        if result.is_ok() {
            self.is_joined = true;
            self.table.refresh_all();
            self.refresh(now, out);
            self.republish(now, out);
            self.sample_network_size(now, out);
        }
    }

    fn on_message(&mut self, now: Time, from: PeerId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::FindNode { request, node, target } => {
                if self.accept_sender(now, from, node, out) {
                    // Only a node that joins looks up its own identifier. If it has restarted, its
                    // entries are gone.
                    if target == node.id {
                        self.hand_over(now, node, out);
                    }
                    out.send(
                        from,
                        Message::Nodes { request, nodes: self.closest_for(node, target) },
                    );
                }
            }
            Message::FindValue { request, node, key } => {
                self.on_find_value(now, from, request, node, (key, None), out)
            }
            Message::FindValueAfter { request, node, key, after } => {
                self.on_find_value(now, from, request, node, (key, Some(*after)), out);
            }
            Message::Nodes { request, nodes } => self.on_nodes(now, from, request, &nodes, out),
            Message::Ping { request, node } => {
                if self.accept_sender(now, from, node, out) {
                    out.send(from, Message::Pong { request });
                }
            }
            Message::Pong { request } => {
                match self.take_request(request, from, |kind| kind == RequestKind::Ping) {
                    Some(request) => self.on_contact_seen(now, request.node, out),
                    None => out.reject(from, Reject::Unsolicited),
                }
            }
            Message::Store { request, node, key, held } => {
                if self.has_fault(key, None, core::slice::from_ref(&held)) {
                    return out.reject(from, Reject::ValueForm);
                }
                if self.accept_sender(now, from, node, out) {
                    let is_kept = self.store_entry(now, from, key, &held, out);
                    out.send(from, Message::Stored { request, is_kept });
                }
            }
            Message::Stored { request, is_kept } => {
                self.on_stored(now, from, request, is_kept, out)
            }
            Message::Values { request, values, nodes } => {
                self.on_values(now, from, request, values, &nodes, out)
            }
        }
    }

    fn on_find_value(
        &mut self,
        now: Time,
        from: PeerId,
        request: u32,
        node: Node,
        page: (Id, Option<Id>),
        out: &mut Out<Self>,
    ) {
        if self.accept_sender(now, from, node, out) {
            let values = self.stored_entries(now, page.0, page.1).take(ENTRIES_MAX).collect();
            out.send(
                from,
                Message::Values { request, values, nodes: self.closest_for(node, page.0) },
            );
        }
    }

    /// Pings a peer that has connected, if this node has too few contacts to do without it, or took
    /// it for failed.
    pub(crate) fn meet(&mut self, now: Time, node: Node, out: &mut Out<Self>) {
        let contacts = || self.buckets().flat_map(Bucket::contacts);
        let has_few = contacts().filter(|contact| contact.failures == 0).count()
            < usize::from(self.bucket_params.k);
        if contacts()
            .find(|contact| contact.id == node.id)
            .map_or(has_few, |contact| contact.failures > 0)
        {
            self.ping(now, node, out);
        }
    }

    /// Removes a node that has ended for good. One that has only failed keeps its place until
    /// another node needs it.
    pub(crate) fn forget(&mut self, node: Node) {
        self.table.forget(node.id);
    }

    /// The host has failed to reach a peer, perhaps for another protocol. If it is a contact, a
    /// ping finds out whether it has failed.
    pub(crate) fn on_unreachable(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        self.on_peer_down(now, peer, out);
        let is_suspect = |contact: &&BucketContact| contact.peer == peer && contact.failures == 0;
        let suspect = self.buckets().flat_map(Bucket::contacts).find(is_suspect).copied();
        if let Some(contact) = suspect {
            self.ping(now, contact.node(), out);
        }
    }

    /// Adds the sender of a request to the routing table, or rejects the request if `node` cannot
    /// be the sender. Returns whether the request must be answered.
    fn accept_sender(&mut self, now: Time, from: PeerId, node: Node, out: &mut Out<Self>) -> bool {
        let is_valid = node.peer == from && node.id != self.node.id;
        if is_valid {
            self.on_contact_seen(now, node, out);
        } else {
            out.reject(from, Reject::NodeForeign);
        }
        is_valid
    }

    /// Updates the routing table after a message from a node (section 2.2).
    fn on_contact_seen(&mut self, now: Time, node: Node, out: &mut Out<Self>) {
        match self.table.on_seen(now, node, &self.bucket_params) {
            Seen::Added => self.hand_over(now, node, out),
            Seen::Known | Seen::Spare(None) => {}
            Seen::Spare(Some(contact)) => self.ping(now, contact, out),
        }
    }

    /// Returns the contacts closest to a target, without the requester and without contacts that
    /// failed to answer.
    fn closest_for(&self, requester: Node, target: Id) -> Vec<Node> {
        let is_wanted =
            |contact: &BucketContact| contact.failures == 0 && contact.id != requester.id;
        self.table.closest(target, usize::from(self.bucket_params.k), is_wanted)
    }

    /// Sends a request to a node.
    fn send_request(
        &mut self,
        now: Time,
        to: Node,
        kind: RequestKind,
        message: impl FnOnce(u32) -> Message,
        out: &mut Out<Self>,
    ) {
        let number = self.requests.add(to, kind, 0, now + self.request_timeout);
        out.send(to.peer, message(number));
        if let Some(at) = self.requests.timer_to_set() {
            out.set(Timer::Request, at);
        }
    }

    fn ping(&mut self, now: Time, node: Node, out: &mut Out<Self>) {
        if self.requests.all().len() < PENDING_REQUESTS_MAX
            && !self.requests.is_pending(&node, RequestKind::Ping)
        {
            let own = self.node;
            self.send_request(
                now,
                node,
                RequestKind::Ping,
                |request| Message::Ping { request, node: own },
                out,
            );
        }
    }

    /// Stores an entry on a node. No operation waits for the answer.
    fn replicate(
        &mut self,
        now: Time,
        node: Node,
        key: Id,
        entry: &StoredEntry,
        out: &mut Out<Self>,
    ) {
        let own = self.node;
        if node.id == own.id {
            self.store_entry(now, own.peer, key, entry, out);
        } else if self.requests.all().len() < PENDING_REQUESTS_MAX {
            let message =
                |request| Message::Store { request, node: own, key, held: entry.clone().into() };
            self.send_request(now, node, RequestKind::Replicate, message, out);
        }
    }

    /// Refreshes the bucket whose refresh is due first. When that refresh ends, this method is
    /// called again.
    fn refresh(&mut self, now: Time, out: &mut Out<Self>) {
        if !self.is_joined || self.is_refreshing {
            return;
        }
        let Some((index, due)) = self.table.next_refresh() else {
            return out.set(Timer::Refresh, now + self.bucket_params.refresh);
        };
        if due > now || self.requests.all().len() >= PENDING_REQUESTS_MAX {
            return out.set(Timer::Refresh, due.max(now + self.request_timeout));
        }
        self.is_refreshing = true;
        let target = self.config.rng.draw(|rng| self.table.refresh_target(index, rng));
        let nodes = self.table.closest(target, usize::from(self.bucket_params.k), |_| true);
        self.start_lookup(now, target, LookupPurpose::Refresh, &nodes, out);
    }
}

impl Protocol for Kademlia {
    type Params = Params;
    type Message = Message;
    type Timer = Timer;
    type Command = Command;
    type Event = Event;
    type Record = Record;

    fn restore(params: Params, _: impl Iterator<Item = (Key, Record)>) -> Self {
        params.check();
        let Params { alpha, expire, failures_max, k, node, probe, .. } = params;
        let Params { refresh, republish, request_time, rng, spares_max, .. } = params;
        Self {
            table: RoutingTable::new(node.id),
            bucket_params: BucketParams { k, spares_max, failures_max, probe, refresh },
            node,
            requests: PendingRequests::new(),
            operations: Vec::new(),
            request_timeout: request_time,
            is_joined: false,
            is_republishing: false,
            is_refreshing: false,
            republish_lookups: 0,
            last_operation: 0,
            store: Store::default(),
            handovers: Vec::new(),
            keep_timer_at: Time::MAX,
            config: Box::new(Config {
                alpha,
                defender: None,
                expire,
                republish,
                rng: rng.to_compact(),
            }),
        }
    }

    fn start(&mut self, _: Time, _: &mut Out<Self>) {}

    #[inline]
    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::PeerDown(peer) => self.on_peer_down(now, peer, out),
            // A peer becomes a contact when it sends a message.
            Input::PeerUp(_) => {}
            Input::Timer(Timer::Keep) => self.on_keep_timer(now, out),
            Input::Timer(Timer::Refresh) => self.refresh(now, out),
            Input::Timer(Timer::Request) => self.on_request_timer(now, out),
        }
    }

    fn prefetch(&self, message: &Message, hint: PrefetchHint, mut fetch: impl FnMut(*const u8)) {
        match message {
            Message::FindNode { node, target: key, .. } | Message::FindValue { node, key, .. } => {
                self.table.prefetch(node.id, *key, hint, fetch);
            }
            Message::Nodes { request, nodes } | Message::Values { request, nodes, .. } => {
                match hint {
                    PrefetchHint::First => {
                        cache_lines(nodes).for_each(&mut fetch);
                        cache_lines(&self.operations).for_each(&mut fetch);
                        self.requests.lines().for_each(fetch);
                    }
                    PrefetchHint::Second => {
                        if let Some(pending) =
                            self.requests.all().iter().find(|pending| pending.number == *request)
                        {
                            self.table.prefetch_bucket(pending.node.id, &mut fetch);
                        }
                        if let Some(operation) = self.operations.first() {
                            operation.lookup.lines().for_each(fetch);
                        }
                    }
                }
            }
            Message::FindValueAfter { .. }
            | Message::Ping { .. }
            | Message::Pong { .. }
            | Message::Store { .. }
            | Message::Stored { .. } => {}
        }
    }

    /// Asserts these invariants:
    /// 1. The bucket that was changed last has at most k contacts and `spares_max` spares, and has
    ///    spares only if it is full.
    /// 2. Its most recently seen contact has the prefix of the bucket.
    /// 3. The stored entries are bounded.
    /// 4. Operations and pending requests are bounded, and so are the nodes and requests of a
    ///    lookup.
    /// 5. There is a pending request while there are operations, and a timer while there are
    ///    pending requests.
    fn check(&self) {
        self.table.check(&self.bucket_params);
        self.store.check();
        let operations = self.operations.len();
        // Besides the requests of the host and the republishing lookups, there may be a join, a
        // refresh and a sample of the network's size.
        let operations_max = HOST_REQUESTS_MAX + usize::from(REPUBLISHING_MAX) + 3;
        assert!(operations <= operations_max, "too many operations: {operations}");
        // `PENDING_REQUESTS_MAX` prevents only new operations. Those that are running still send
        // requests.
        let requests_max = PENDING_REQUESTS_MAX + 2 * NODES_MAX * (operations + 1) + NODES_MAX;
        assert!(
            self.requests.all().len() <= requests_max,
            "too many pending requests: {}",
            self.requests.all().len()
        );
        assert!(
            operations == 0 || !self.requests.all().is_empty(),
            "operations must wait for a pending request"
        );
        self.requests.check();
        if let Some(operation) = self.operations.last() {
            operation.lookup.check();
        }
    }
}

#[cfg(test)]
mod tests;
