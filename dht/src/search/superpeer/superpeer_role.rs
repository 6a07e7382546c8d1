//! The role of a superpeer: it knows what its leaves share, and floods queries among other
//! superpeers.

use alloc::vec::Vec;
use core::cmp::Reverse;

use synod_machine::{Bytes, Out, PeerId, Reject, Time};

use super::consolidation::Invitations;
use super::{Message, Params, Role, SILENT_HEARTBEATS_MAX, Superpeer, Timer, is_silent};
use crate::overlay::{Id, Node};
use crate::search::catalogue::{Catalogue, page_fault};
use crate::search::{Item, PAGE_MAX, Question};

/// The state of a superpeer.
#[derive(Debug, Default)]
pub(super) struct SuperpeerState {
    /// The items of the leaves and of this peer.
    pub(super) catalogue: Catalogue,
    neighbours: Vec<SuperpeerNeighbour>,
    pub(super) invitations: Invitations,
    /// Whether this peer may ask one advised superpeer more than it needs to be its neighbour.
    may_explore: bool,
}

/// On average, a superpeer tries a neighbour that it does not need after one in this many
/// heartbeats. Until one is dropped again, two superpeers then have one too many.
const EXPLORE_ONE_IN: u64 = 2;

/// Another superpeer that this one is connected to.
#[derive(Debug)]
struct SuperpeerNeighbour {
    node: Node,
    last_heard: Time,
    /// Whether both superpeers have agreed to be neighbours.
    is_accepted: bool,
    capacity: u32,
    /// The number of further leaves that the neighbour accepts.
    free: u16,
}

impl SuperpeerNeighbour {
    /// Of two superpeers with the same capacity, the one with the greater id counts as more
    /// capable.
    const fn rank(&self) -> (u32, Id) {
        (self.capacity, self.node.id)
    }
}

impl SuperpeerState {
    pub(super) fn accepted_neighbours(&self) -> impl Iterator<Item = Node> {
        self.accepted().map(|neighbour| neighbour.node)
    }

    pub(super) fn leaves(&self, own: PeerId) -> impl Iterator<Item = PeerId> {
        self.catalogue.peers().filter(move |peer| *peer != own)
    }

    pub(super) fn remove_neighbour(&mut self, peer: PeerId) -> bool {
        let count = self.neighbours.len();
        self.neighbours.retain(|neighbour| neighbour.node.peer != peer);
        self.neighbours.len() < count
    }

    /// The neighbours, those with room for the most leaves first.
    pub(super) fn neighbours_by_room(&self) -> Vec<Node> {
        let mut neighbours: Vec<_> = self.accepted().collect();
        neighbours.sort_by_key(|neighbour| Reverse(neighbour.free));
        neighbours.into_iter().map(|neighbour| neighbour.node).collect()
    }

    /// The free places of each more capable neighbour that has some.
    pub(super) fn room_above(&self, own: Node, capacity: u32) -> Vec<usize> {
        let above = self.accepted().filter(|neighbour| neighbour.rank() > (capacity, own.id));
        above.map(|neighbour| usize::from(neighbour.free)).filter(|free| *free > 0).collect()
    }

    /// The neighbour with this handle, if it is more capable.
    pub(super) fn neighbour_above(&self, peer: PeerId, own: Node, capacity: u32) -> Option<Node> {
        let neighbour = self.accepted().find(|neighbour| neighbour.node.peer == peer)?;
        (neighbour.rank() > (capacity, own.id)).then_some(neighbour.node)
    }

    /// The less capable neighbours with their free places, the least capable first.
    pub(super) fn neighbours_below(&self, own: Node, capacity: u32) -> Vec<(PeerId, u16)> {
        let mut below: Vec<_> =
            self.accepted().filter(|neighbour| neighbour.rank() < (capacity, own.id)).collect();
        below.sort_by_key(|neighbour| neighbour.rank());
        below.into_iter().map(|neighbour| (neighbour.node.peer, neighbour.free)).collect()
    }

    fn accepted(&self) -> impl Iterator<Item = &SuperpeerNeighbour> {
        self.neighbours.iter().filter(|neighbour| neighbour.is_accepted)
    }

    pub(super) fn check(&self, params: &Params) {
        assert!(
            self.catalogue.holder_count() <= usize::from(params.leaves_max) + 1,
            "there are too many leaves"
        );
        assert!(self.neighbours.len() <= 2 * params.degree, "there are too many neighbours");
        let is_leaf = |neighbour: &SuperpeerNeighbour| self.catalogue.contains(neighbour.node.peer);
        assert!(!self.neighbours.iter().any(is_leaf), "a leaf must not be a neighbour as well");
    }

    fn neighbour(&mut self, peer: PeerId) -> Option<&mut SuperpeerNeighbour> {
        self.neighbours.iter_mut().find(|neighbour| neighbour.node.peer == peer)
    }
}

impl Superpeer {
    /// This peer's state as a superpeer, or `None` if it is a leaf.
    fn superpeer_state(&mut self) -> Option<&mut SuperpeerState> {
        match &mut self.role {
            Role::Leaf(_) => None,
            Role::Superpeer(superpeer) => Some(superpeer),
        }
    }

    /// The number of further leaves that this peer accepts.
    fn free_slots(&self) -> u16 {
        match &self.role {
            Role::Leaf(_) => 0,
            Role::Superpeer(superpeer) => {
                let leaves = superpeer.leaves(self.params.own.peer).count();
                self.params.leaves_max.saturating_sub(leaves as u16)
            }
        }
    }

    /// Refuses a peer as a leaf or neighbour, and suggests other superpeers.
    fn send_refused(&self, to: PeerId, out: &mut Out<Self>) {
        out.send(to, Message::Refused(self.other_superpeers(to)));
    }

    fn other_superpeers(&self, to: PeerId) -> Vec<Node> {
        let mut nodes = self.suggested_superpeers(to);
        nodes.retain(|node| node.peer != self.params.own.peer);
        nodes
    }

    /// Accepts or refuses a leaf. If it was a neighbour, it has been demoted, and is removed from
    /// the neighbours.
    pub(super) fn on_attach(
        &mut self,
        now: Time,
        from: PeerId,
        node: Node,
        is_first: bool,
        items: Vec<Item>,
        out: &mut Out<Self>,
    ) {
        if let Some(reason) = page_fault(from, node, &items) {
            return out.reject(from, reason);
        }
        let has_room = self.free_slots() > 0;
        let Some(superpeer) = self.superpeer_state() else { return self.send_refused(from, out) };
        let is_leaf = superpeer.catalogue.contains(from);
        if !is_leaf && !is_first {
            return self.send_refused(from, out);
        }
        if !is_leaf && !has_room {
            return out.send(from, Message::Full(self.other_superpeers(from)));
        }
        superpeer.remove_neighbour(from);
        if let Err(reason) = superpeer.catalogue.register(now, node, is_first, items) {
            out.reject(from, reason);
        }
        let digest = superpeer
            .catalogue
            .record_contact(now, from)
            .expect("the leaf has just been registered");
        self.forget_superpeer(from);
        out.send(from, Message::Attached { digest });
    }

    pub(super) fn on_ping(&mut self, now: Time, from: PeerId, out: &mut Out<Self>) {
        let digest = self
            .superpeer_state()
            .and_then(|superpeer| superpeer.catalogue.record_contact(now, from));
        match digest {
            Some(digest) => out.send(from, Message::Attached { digest }),
            None => self.send_refused(from, out),
        }
    }

    pub(super) fn on_withdraw(&mut self, from: PeerId, hashes: &[Bytes<32>], out: &mut Out<Self>) {
        if hashes.len() > PAGE_MAX {
            return out.reject(from, Reject::QueryList);
        }
        match self.superpeer_state().filter(|superpeer| superpeer.catalogue.contains(from)) {
            Some(superpeer) => {
                hashes.iter().for_each(|hash| superpeer.catalogue.withdraw(from, hash))
            }
            None => self.send_refused(from, out),
        }
    }

    /// Accepts or refuses a neighbour. If it was a leaf, it has been promoted, and is removed from
    /// the leaves.
    pub(super) fn on_link(
        &mut self,
        now: Time,
        from: PeerId,
        node: Node,
        capacity: u32,
        free: u16,
        out: &mut Out<Self>,
    ) {
        if node.peer != from {
            return out.reject(from, Reject::NodeForeign);
        }
        let neighbours_max = 2 * self.params.degree;
        let Some(superpeer) = self.superpeer_state() else { return self.send_refused(from, out) };
        let is_full = superpeer.neighbours.len() >= neighbours_max;
        let neighbour =
            SuperpeerNeighbour { node, last_heard: now, is_accepted: true, capacity, free };
        match superpeer.neighbour(from) {
            Some(known) => *known = neighbour,
            None if is_full => return self.send_refused(from, out),
            None => superpeer.neighbours.push(neighbour),
        }
        superpeer.catalogue.remove(from);
        out.send(from, Message::Linked { capacity: self.params.capacity, free: self.free_slots() });
    }

    pub(super) fn on_linked(
        &mut self,
        now: Time,
        from: PeerId,
        capacity: u32,
        free: u16,
        out: &mut Out<Self>,
    ) {
        // This peer has stepped down and become a leaf of the sender, whom it must not leave.
        if let Role::Leaf(attachments) = &self.role
            && attachments.iter().any(|attachment| attachment.node.peer == from)
        {
            return;
        }
        let Some(neighbour) =
            self.superpeer_state().and_then(|superpeer| superpeer.neighbour(from))
        else {
            out.reject(from, Reject::Unsolicited);
            return out.send(from, Message::Leave);
        };
        neighbour.last_heard = now;
        neighbour.is_accepted = true;
        neighbour.capacity = capacity;
        neighbour.free = free;
    }

    /// Asks random known superpeers to be neighbours, until there are enough.
    pub(super) fn link_missing(&mut self, now: Time, out: &mut Out<Self>) {
        let Role::Superpeer(superpeer) = &self.role else { return };
        let missing = self.params.degree.saturating_sub(superpeer.neighbours.len());
        if missing > 0 {
            self.link(now, self.known_superpeers.clone(), missing, out);
        }
    }

    /// Asks superpeers that another peer has just suggested. Now and then this peer asks one even
    /// if it has enough neighbours, and the next heartbeat drops a random one. In this way,
    /// neighbours stay random, and the two parts of a divided network find each other again.
    pub(super) fn link_advised(&mut self, now: Time, advised: &[Node], out: &mut Out<Self>) {
        let Role::Superpeer(superpeer) = &mut self.role else { return };
        let missing = self.params.degree.saturating_sub(superpeer.neighbours.len());
        let count = missing.max(core::mem::take(&mut superpeer.may_explore).into());
        self.link(now, advised.to_vec(), count, out);
    }

    /// Asks random candidates to be neighbours, `count` at most.
    fn link(&mut self, now: Time, mut candidates: Vec<Node>, count: usize, out: &mut Out<Self>) {
        let Params { own, capacity, degree, .. } = *self.params;
        let free = self.free_slots();
        let Role::Superpeer(superpeer) = &mut self.role else { return };
        let neighbours_max = (superpeer.neighbours.len() + count).min(2 * degree);
        self.params.rng.shuffle(&mut candidates);
        for node in candidates {
            let is_new = node.peer != own.peer
                && superpeer.neighbour(node.peer).is_none()
                && !superpeer.catalogue.contains(node.peer);
            if is_new && superpeer.neighbours.len() < neighbours_max {
                superpeer.neighbours.push(SuperpeerNeighbour {
                    node,
                    last_heard: now,
                    is_accepted: false,
                    capacity: 0,
                    free: 0,
                });
                out.send(node.peer, Message::Link { node: own, capacity, free });
            }
        }
    }

    /// Drops silent leaves and neighbours, tells the other neighbours that this peer is alive, and
    /// keeps the number of neighbours near `degree`.
    pub(super) fn on_superpeer_heartbeat(&mut self, now: Time, out: &mut Out<Self>) {
        let Params { own, capacity, degree, beat, .. } = *self.params;
        let free = self.free_slots();
        let Role::Superpeer(superpeer) = &mut self.role else { return };
        superpeer.catalogue.expire(now - beat * SILENT_HEARTBEATS_MAX, own.peer);
        let is_expired = |neighbour: &SuperpeerNeighbour| {
            is_silent(now, neighbour.last_heard, neighbour.is_accepted, beat)
        };
        let silent = superpeer.neighbours.iter().filter(|neighbour| is_expired(neighbour));
        let silent: Vec<PeerId> = silent.map(|neighbour| neighbour.node.peer).collect();
        superpeer.neighbours.retain(|neighbour| !is_expired(neighbour));
        while superpeer.neighbours.len() > degree {
            let index = self.params.rng.below(superpeer.neighbours.len() as u64) as usize;
            let dropped = superpeer.neighbours.swap_remove(index);
            out.send(dropped.node.peer, Message::Leave);
        }
        let to = superpeer.accepted_neighbours().map(|node| node.peer).collect();
        out.broadcast(to, Message::Link { node: own, capacity, free });
        superpeer.may_explore = self.params.rng.below(EXPLORE_ONE_IN) == 0;
        silent.into_iter().for_each(|peer| self.forget_superpeer(peer));
        if self.should_demote(now) {
            return self.demote(now, out);
        }
        self.link_missing(now, out);
        self.seek(out);
        self.invite_leaves(out);
        out.set(Timer::Beat, self.heartbeats.next_tick(now));
    }

    /// Answers a query and floods it among the neighbours. A leaf always gets an answer, which
    /// confirms that the superpeer is searching. A neighbour only gets an answer if there are hits.
    pub(super) fn on_query(
        &mut self,
        now: Time,
        from: PeerId,
        id: u64,
        (ttl, hops): (u8, u8),
        question: Question,
        out: &mut Out<Self>,
    ) {
        if ttl == 0 || ttl.checked_add(hops).is_none_or(|sum| sum > self.params.ttl_max) {
            return out.reject(from, Reject::QueryHops);
        }
        let Role::Superpeer(superpeer) = &mut self.role else {
            return self.send_refused(from, out);
        };
        let is_leaf = superpeer.catalogue.contains(from);
        if !is_leaf && superpeer.neighbour(from).is_none() {
            return self.send_refused(from, out);
        }
        if self.routes.contains(now, id) {
            return;
        }
        self.routes.insert(now, id, Some(from));
        let hits = superpeer.catalogue.hits(&question);
        if is_leaf || !hits.is_empty() {
            out.send(from, Message::Hit { id, hops: 0, hits });
        }
        let to = superpeer
            .accepted_neighbours()
            .map(|node| node.peer)
            .filter(|peer| *peer != from)
            .collect();
        if is_leaf {
            out.broadcast(to, Message::Query { id, ttl, hops: 0, question });
        } else if ttl > 1 {
            out.broadcast(to, Message::Query { id, ttl: ttl - 1, hops: hops + 1, question });
        }
    }
}
