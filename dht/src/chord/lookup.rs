//! Lookups, in the iterative style (SIGCOMM, section 6.1): this node queries each node on the path
//! to a key's owner, and avoids those that fail.
//!
//! The host can request a lookup. Lookups also find the replicas for reads and writes, and the
//! successor and fingers of this node.

use alloc::vec::Vec;
use core::mem;

use synod_machine::{Out, PeerId, Reject, Time};

use super::RequestKind;
use super::message::{AVOIDED_MAX, Message};
use super::quorum::QuorumState;
use super::ring::NextHop;
use super::{Chord, Event};
use crate::overlay::{Cost, Failure, Id, Node, QueryId, Quorum};

/// A lookup that is in progress.
#[derive(Debug)]
pub(super) struct Lookup {
    pub(super) id: u32,
    pub(super) purpose: LookupPurpose,
    pub(super) key: Id,
    /// The number of nodes to find: the owner and its successors.
    pub(super) count: u8,
    /// The node to query first. Without it, the lookup starts in this node's own tables.
    pub(super) start: Option<Node>,
    /// The nodes that have answered, in the order of the path.
    path: Vec<Node>,
    /// The nodes that the path must avoid.
    pub(super) avoid: Vec<Id>,
    pub(super) cost: Cost,
}

/// What a lookup is for.
#[derive(Debug)]
pub(super) enum LookupPurpose {
    /// Finds the finger for `2^exponent`.
    Finger(u32),
    /// Finds this node's successor in order to join.
    Join,
    /// Finds a key's owner for the host.
    Lookup(QueryId),
    /// Asks a lost node for this node's successor, to find out whether the lost node is on another
    /// ring.
    MergeRings,
    /// Finds the owner of entries that are stored on this node by mistake.
    Misplaced,
    /// Reads or writes entries for the host.
    Quorum(QuorumState),
}

/// The maximum number of open requests of the host.
pub const HOST_REQUESTS_MAX: usize = 256;
/// The maximum number of messages of one lookup. On a ring of sixteen million nodes, a path has 12
/// nodes on average and rarely 24.
pub const LOOKUP_MESSAGES_MAX: u32 = 256;
/// The maximum number of lookups that a node runs for itself: one each for a finger, a join,
/// misplaced entries and a lost node.
pub(super) const OWN_LOOKUPS_MAX: usize = 4;

/// A key's owner and the nodes that follow it.
pub(super) type Replicas = (Node, Vec<Node>);

impl LookupPurpose {
    const fn is_for_host(&self) -> bool {
        match self {
            Self::Lookup(_) | Self::Quorum(_) => true,
            Self::Finger(_) | Self::Join | Self::MergeRings | Self::Misplaced => false,
        }
    }
}

impl Chord {
    pub(super) fn on_lookup(&mut self, now: Time, query: QueryId, key: Id, out: &mut Out<Self>) {
        if let Err(failure) = self.admit_request() {
            return out.emit(Event::LookedUp {
                query,
                result: Err(failure),
                cost: Cost::default(),
            });
        }
        let id = self.new_lookup(key, 1, None, LookupPurpose::Lookup(query));
        self.continue_lookup(now, id, out);
    }

    /// The number of lookups, reads and writes that have not ended.
    pub(crate) const fn open_lookups(&self) -> usize {
        self.lookups.len()
    }

    /// Checks whether this node can accept another request of the host.
    pub(super) fn admit_request(&self) -> Result<(), Failure> {
        if !self.is_member() {
            return Err(Failure::Apart);
        }
        let open = self.lookups.iter().filter(|lookup| lookup.purpose.is_for_host()).count();
        if open < HOST_REQUESTS_MAX { Ok(()) } else { Err(Failure::Busy) }
    }

    /// Adds a lookup and returns its id. [`continue_lookup`](Self::continue_lookup) sends its first
    /// message.
    pub(super) fn new_lookup(
        &mut self,
        key: Id,
        count: u8,
        start: Option<Node>,
        purpose: LookupPurpose,
    ) -> u32 {
        self.last_lookup = self.last_lookup.wrapping_add(1);
        // Other nodes may know this node from an earlier time on the ring. They must not return it
        // as its own successor.
        let is_own = matches!(purpose, LookupPurpose::Join | LookupPurpose::MergeRings);
        let avoid = if is_own { [self.ring.own.id].to_vec() } else { Vec::new() };
        let path = Vec::with_capacity(PATH_CAPACITY);
        let cost = Cost::default();
        if self.lookups.is_empty() {
            self.lookups.reserve_exact(1);
        }
        self.lookups.push(Lookup {
            id: self.last_lookup,
            purpose,
            key,
            count,
            start,
            path,
            avoid,
            cost,
        });
        self.last_lookup
    }

    pub(super) fn remove_lookup(&mut self, index: usize) -> Lookup {
        let lookup = self.lookups.swap_remove(index);
        if self.lookups.is_empty() {
            // Most nodes have no lookup in progress most of the time, and need no memory for one.
            self.lookups = Vec::new();
        }
        lookup
    }

    pub(super) fn lookup(&mut self, id: u32) -> Option<&mut Lookup> {
        self.lookups.iter_mut().find(|lookup| lookup.id == id)
    }

    pub(super) fn lookup_index(&self, id: u32) -> Option<usize> {
        self.lookups.iter().position(|lookup| lookup.id == id)
    }

    pub(super) fn has_lookup(&self, is_match: impl Fn(&LookupPurpose) -> bool) -> bool {
        self.lookups.iter().any(|lookup| is_match(&lookup.purpose))
    }

    /// Continues a lookup: asks the last node on the path that need not be avoided for another next
    /// hop. If there is none, the lookup starts again, at `start` or in this node's own tables.
    pub(super) fn continue_lookup(&mut self, now: Time, id: u32, out: &mut Out<Self>) {
        let Some(index) = self.lookup_index(id) else { return };
        let lookup = &mut self.lookups[index];
        // A node that named itself as the owner is on the path as well, and may have failed since.
        while let Some(node) = lookup.path.pop() {
            if !lookup.avoid.contains(&node.id) {
                return self.send_step(now, id, node, true, out);
            }
        }
        if let Some(node) = lookup.start {
            if lookup.avoid.contains(&node.id) {
                return self.on_path_end(now, id, Err(Failure::Silence), out);
            }
            return self.send_step(now, id, node, false, out);
        }
        let hop = self.ring.next_hop(lookup.key, lookup.count, &lookup.avoid);
        match hop {
            NextHop::DeadEnd => self.on_path_end(now, id, Err(Failure::Silence), out),
            NextHop::Forward(node) => self.send_step(now, id, node, false, out),
            NextHop::OwnerIsSelf | NextHop::OwnerIsSuccessor(_) => {
                // `hops` may still count an earlier path that has failed.
                lookup.cost.hops = 0;
                let replicas = self.ring.replicas(hop, lookup.count, &lookup.avoid);
                self.on_path_end(now, id, replicas.ok_or(Failure::Silence), out);
            }
        }
    }

    /// Queries the next node on a lookup's path. `was_queried` tells whether this lookup has
    /// queried it before.
    fn send_step(
        &mut self,
        now: Time,
        id: u32,
        node: Node,
        was_queried: bool,
        out: &mut Out<Self>,
    ) {
        let Some(lookup) = self.lookup(id) else { return };
        if lookup.cost.messages >= LOOKUP_MESSAGES_MAX {
            return self.on_path_end(now, id, Err(Failure::Lost), out);
        }
        lookup.cost.messages += 1;
        lookup.cost.asked += u32::from(!was_queried);
        let key = lookup.key;
        let count = lookup.count;
        let avoid = lookup.avoid.clone();
        self.send_request(now, node, RequestKind::Step(id), out, |number| Message::Step {
            number,
            key,
            count,
            avoid,
        });
    }

    pub(super) fn on_step(
        &mut self,
        from: PeerId,
        number: u32,
        key: Id,
        count: u8,
        avoid: &[Id],
        out: &mut Out<Self>,
    ) {
        if avoid.len() > AVOIDED_MAX || count == 0 || count > Quorum::REPLICAS_MAX {
            return out.reject(from, Reject::QueryList);
        }
        if !self.is_member() {
            return out.send(from, Message::Helpless { number });
        }
        let hop = self.ring.next_hop(key, count, avoid);
        let answer = match hop {
            NextHop::DeadEnd => Message::Helpless { number },
            NextHop::Forward(node) => Message::Next { number, node },
            NextHop::OwnerIsSelf | NextHop::OwnerIsSuccessor(_) => {
                match self.ring.replicas(hop, count, avoid) {
                    Some((node, more)) => Message::Owner { number, node, more },
                    None => Message::Helpless { number },
                }
            }
        };
        out.send(from, answer);
    }

    /// Queries the node that `Next` names. That node must lie between the sender and the key, so
    /// that every path ends, even one of Byzantine nodes.
    pub(super) fn on_next(
        &mut self,
        now: Time,
        from: PeerId,
        number: u32,
        node: Node,
        out: &mut Out<Self>,
    ) {
        let Some(request) =
            self.requests.take(number, from, |kind| matches!(kind, RequestKind::Step(_)))
        else {
            return out.reject(from, Reject::Unsolicited);
        };
        let RequestKind::Step(id) = request.kind else { return };
        let is_inconsistent = self.ring.is_inconsistent(&node);
        let own = self.ring.own.id;
        let Some(lookup) = self.lookup(id) else { return };
        // If this node looks up its own identifier, the path goes all the way round the ring. It
        // must stop before this node.
        let is_progress = node.id.is_between(request.node.id, lookup.key) && node.id != own;
        if !is_progress || is_inconsistent || lookup.avoid.contains(&node.id) {
            out.reject(from, if is_inconsistent { Reject::NodeForeign } else { Reject::NodePlace });
            return self.on_step_failed(now, id, request.node, false, out);
        }
        lookup.path.push(request.node);
        self.send_step(now, id, node, false, out);
    }

    pub(super) fn on_owner(
        &mut self,
        now: Time,
        from: PeerId,
        number: u32,
        node: Node,
        more: Vec<Node>,
        out: &mut Out<Self>,
    ) {
        let Some(request) =
            self.requests.take(number, from, |kind| matches!(kind, RequestKind::Step(_)))
        else {
            return out.reject(from, Reject::Unsolicited);
        };
        let RequestKind::Step(id) = request.kind else { return };
        let Some(lookup) = self.lookups.iter_mut().find(|lookup| lookup.id == id) else { return };
        // If a node names itself as the owner, this cannot be checked.
        let is_after_key =
            node.id == request.node.id || lookup.key.in_arc(request.node.id, node.id);
        let reason =
            replicas_fault(&node, &more, lookup.count, |node| self.ring.is_inconsistent(node));
        let reason = reason
            .or((!is_after_key || lookup.avoid.contains(&node.id)).then_some(Reject::NodePlace));
        if let Some(reason) = reason {
            out.reject(from, reason);
            return self.on_step_failed(now, id, request.node, false, out);
        }
        lookup.path.push(request.node);
        lookup.cost.hops = lookup.path.len() as u32;
        self.on_path_end(now, id, Ok((node, more)), out);
    }

    /// A node on the path failed. The nodes before it are asked for a path that avoids it (ToN,
    /// section IV-E.3).
    pub(super) fn on_step_failed(
        &mut self,
        now: Time,
        id: u32,
        node: Node,
        is_unanswered: bool,
        out: &mut Out<Self>,
    ) {
        let Some(lookup) = self.lookup(id) else { return };
        lookup.cost.timeouts += u32::from(is_unanswered);
        if lookup.avoid.len() >= AVOIDED_MAX {
            return self.on_path_end(now, id, Err(Failure::Silence), out);
        }
        if !lookup.avoid.contains(&node.id) {
            lookup.avoid.push(node.id);
        }
        self.continue_lookup(now, id, out);
    }

    /// The path has led to the key's owner, or cannot continue.
    pub(super) fn on_path_end(
        &mut self,
        now: Time,
        id: u32,
        result: Result<Replicas, Failure>,
        out: &mut Out<Self>,
    ) {
        let Some(index) = self.lookup_index(id) else { return };
        match (&self.lookups[index].purpose, &result) {
            (LookupPurpose::Quorum(_), _) => self.on_replicas(now, index, result, out),
            (LookupPurpose::Lookup(_), Ok((owner, _))) if owner.id != self.ring.own.id => {
                self.ping_owner(now, id, *owner, 0, out);
            }
            _ => self.end_lookup(now, index, result, out),
        }
    }

    /// Checks whether the owner is alive. If it has failed, the key belongs to the next live node,
    /// but other nodes may still return the failed one until their next round.
    fn ping_owner(&mut self, now: Time, id: u32, owner: Node, retries: u8, out: &mut Out<Self>) {
        let Some(index) = self.lookup_index(id) else { return };
        let cost = &mut self.lookups[index].cost;
        if cost.messages >= LOOKUP_MESSAGES_MAX {
            return self.end_lookup(now, index, Err(Failure::Lost), out);
        }
        cost.messages += 1;
        cost.asked += u32::from(retries == 0);
        self.send_attempt(now, owner, RequestKind::PingOwner(id), retries, out, |number| {
            Message::Ping { number }
        });
    }

    /// Pings the owner again after a first ping timed out.
    pub(super) fn retry_owner(&mut self, now: Time, id: u32, owner: Node, out: &mut Out<Self>) {
        let Some(lookup) = self.lookup(id) else { return };
        lookup.cost.timeouts += 1;
        self.ping_owner(now, id, owner, 1, out);
    }

    /// The node that was returned as the owner is alive. If its predecessor also follows the key,
    /// the predecessor has joined recently and is the actual owner.
    pub(super) fn on_owner_alive(
        &mut self,
        now: Time,
        id: u32,
        owner: Node,
        predecessor: Option<Node>,
        out: &mut Out<Self>,
    ) {
        let Some(index) = self.lookup_index(id) else { return };
        let lookup = &self.lookups[index];
        let may_own_key = |node: &Node, successor: Node| {
            !lookup.key.in_arc(node.id, successor.id) && !lookup.avoid.contains(&node.id)
        };
        // If the new owner would be this node itself, its own predecessor is the next candidate.
        let own = self.ring.own;
        let new_owner = match predecessor.filter(|node| may_own_key(node, owner)) {
            Some(node) if node.id == own.id => {
                self.ring.predecessor().filter(|node| may_own_key(node, own)).or(Some(own))
            }
            candidate => candidate,
        };
        match new_owner {
            Some(node) if node.id == own.id => {
                self.end_lookup(now, index, Ok((own, Vec::new())), out)
            }
            Some(node) => self.ping_owner(now, id, node, 0, out),
            None => self.end_lookup(now, index, Ok((owner, Vec::new())), out),
        }
    }

    fn end_lookup(
        &mut self,
        now: Time,
        index: usize,
        result: Result<Replicas, Failure>,
        out: &mut Out<Self>,
    ) {
        let lookup = self.remove_lookup(index);
        match lookup.purpose {
            LookupPurpose::Finger(exponent) => {
                self.on_finger_found(now, exponent, result.ok().map(|(node, _)| node), out);
            }
            LookupPurpose::Quorum(_) => unreachable!("reads and writes end in `end_quorum`"),
            LookupPurpose::Join => {
                self.on_successor_found(now, lookup.cost, result.map(|(node, _)| node), out)
            }
            LookupPurpose::Lookup(query) => {
                let result = result.map(|(node, _)| node);
                out.emit(Event::LookedUp { query, result, cost: lookup.cost });
            }
            LookupPurpose::MergeRings => {
                self.on_other_successor(now, lookup.start, result.ok().map(|(node, _)| node), out);
            }
            LookupPurpose::Misplaced => self.on_owner_of_misplaced(now, result.ok(), out),
        }
    }

    /// Looks up nodes that replace failed replicas. Returns false if there are too many failed
    /// nodes to avoid.
    pub(super) fn replace_replicas(
        &mut self,
        now: Time,
        index: usize,
        failed: &[Id],
        out: &mut Out<Self>,
    ) -> bool {
        let lookup = &mut self.lookups[index];
        let new =
            failed.iter().filter(|id| !lookup.avoid.contains(id)).copied().collect::<Vec<Id>>();
        if lookup.avoid.len() + new.len() > AVOIDED_MAX {
            return false;
        }
        lookup.avoid.extend(new);
        lookup.path.clear();
        let id = lookup.id;
        self.continue_lookup(now, id, out);
        true
    }

    /// Ends all requests of the host with a failure, because this node has left the ring.
    pub(super) fn fail_lookups(&mut self, out: &mut Out<Self>) {
        for Lookup { purpose, cost, .. } in mem::take(&mut self.lookups) {
            let failure = Failure::Apart;
            match purpose {
                LookupPurpose::Finger(_)
                | LookupPurpose::Join
                | LookupPurpose::MergeRings
                | LookupPurpose::Misplaced => {}
                LookupPurpose::Lookup(query) => {
                    out.emit(Event::LookedUp { query, result: Err(failure), cost });
                }
                LookupPurpose::Quorum(mut state) => state.answer(Err(failure), cost, out),
            }
        }
    }
}

/// The path length that memory is reserved for: enough on a ring of some thousand nodes.
const PATH_CAPACITY: usize = 8;

/// Returns why an owner and the nodes that follow it are invalid, if they are.
fn replicas_fault(
    owner: &Node,
    more: &[Node],
    count: u8,
    is_inconsistent: impl Fn(&Node) -> bool,
) -> Option<Reject> {
    if more.len() >= usize::from(count) {
        return Some(Reject::QueryList);
    }
    if is_inconsistent(owner) || more.iter().any(is_inconsistent) {
        return Some(Reject::NodeForeign);
    }
    let distance = |other: &Node| owner.id.clockwise(other.id);
    let is_ascending = more.windows(2).all(|pair| distance(&pair[0]) < distance(&pair[1]));
    let excludes_owner = more.first().is_none_or(|first| first.id != owner.id);
    (!is_ascending || !excludes_owner).then_some(Reject::NodePlace)
}
