//! The role of a superpeer: it knows what its leaves share, and floods queries among other
//! superpeers.

use alloc::vec::Vec;

use synod_machine::{Bytes, Out, PeerId, Reject, Time};

use super::{Message, Params, Role, SILENT_HEARTBEATS_MAX, Superpeer, Timer, is_silent};
use crate::overlay::Node;
use crate::search::catalogue::{Catalogue, page_fault};
use crate::search::{Item, PAGE_MAX, Question};

/// The state of a superpeer.
#[derive(Debug, Default)]
pub(super) struct SuperpeerState {
    /// The items of the leaves and of this peer.
    pub(super) catalogue: Catalogue,
    neighbours: Vec<SuperpeerNeighbour>,
}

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

impl SuperpeerState {
    pub(super) fn accepted_neighbours(&self) -> impl Iterator<Item = Node> {
        self.neighbours
            .iter()
            .filter(|neighbour| neighbour.is_accepted)
            .map(|neighbour| neighbour.node)
    }

    pub(super) fn leaves(&self, own: PeerId) -> impl Iterator<Item = PeerId> {
        self.catalogue.peers().filter(move |peer| *peer != own)
    }

    pub(super) fn remove_neighbour(&mut self, peer: PeerId) -> bool {
        let count = self.neighbours.len();
        self.neighbours.retain(|neighbour| neighbour.node.peer != peer);
        self.neighbours.len() < count
    }

    /// The free leaf slots of the neighbours that stay superpeers if this peer steps down: those
    /// with more capacity, or with the same capacity and a greater id.
    pub(super) fn free_slots_above(&self, own: Node, capacity: u32) -> usize {
        let accepted = self.neighbours.iter().filter(|neighbour| neighbour.is_accepted);
        let above = accepted
            .filter(|neighbour| (neighbour.capacity, neighbour.node.id) > (capacity, own.id));
        above.map(|neighbour| usize::from(neighbour.free)).sum()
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
        let mut nodes = self.suggested_superpeers(to);
        nodes.retain(|node| node.peer != self.params.own.peer);
        out.send(to, Message::Refused(nodes));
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
        if !is_leaf && (!has_room || !is_first) {
            return self.send_refused(from, out);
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
        self.add_known_superpeers([node]);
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

    /// Asks random known superpeers to be neighbours, `count` at most.
    pub(super) fn link_superpeers(&mut self, now: Time, count: usize, out: &mut Out<Self>) {
        let own = self.params.own;
        let capacity = self.params.capacity;
        let free = self.free_slots();
        let Role::Superpeer(superpeer) = &mut self.role else { return };
        let room = (2 * self.params.degree).saturating_sub(superpeer.neighbours.len());
        let is_new = |node: &&Node| {
            let is_linked =
                superpeer.neighbours.iter().any(|neighbour| neighbour.node.peer == node.peer);
            !is_linked && !superpeer.catalogue.contains(node.peer)
        };
        let mut new: Vec<Node> = self.known_superpeers.iter().filter(is_new).copied().collect();
        self.params.rng.shuffle(&mut new);
        new.truncate(count.min(room));
        for node in new {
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
        if superpeer.neighbours.len() > degree && !self.params.election.is_fixed() {
            let index = self.params.rng.below(superpeer.neighbours.len() as u64) as usize;
            let dropped = superpeer.neighbours.swap_remove(index);
            out.send(dropped.node.peer, Message::Leave);
        }
        let to = superpeer.accepted_neighbours().map(|node| node.peer).collect();
        out.broadcast(to, Message::Link { node: own, capacity, free });
        let missing = degree.saturating_sub(superpeer.neighbours.len());
        silent.into_iter().for_each(|peer| self.forget_superpeer(peer));
        self.link_superpeers(now, missing, out);
        if !self.params.election.is_fixed() {
            self.seek(out);
        }
        if self.should_demote(now) {
            return self.demote(now, out);
        }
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
