//! Stabilisation: a node regularly checks its successor and predecessor, and adopts nodes that have
//! joined next to it.
//!
//! The operations are those of SIGCOMM 2001, figure 7, with the corrections of Zave 2017,
//! section 3. Beyond the papers, a node notifies its neighbours of changes at once (`Between`,
//! `Hello`), so that they need not wait for the next round.

use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Out, PeerId, Reject, Time};

use super::RequestKind;
use super::message::{Message, SUCCESSORS_MAX};
use super::{Chord, State, Timer};
use crate::overlay::{Id, Node};

/// What a node remembers from one round to the next.
#[derive(Debug, Default)]
pub(super) struct RoundState {
    /// The number of rounds since the predecessor last stabilised with this node or answered a
    /// ping.
    pub(super) rounds_without_predecessor: u8,
    /// The number of rounds, modulo 256.
    count: u8,
    /// The number of nodes that the host has reported and that must still be checked for another
    /// ring. They come first in the list of lost nodes.
    pub(super) reported_count: u8,
    /// The first successor, and the version of its neighbours in its last answer.
    successor_version: Option<SuccessorVersion>,
}

#[derive(Clone, Copy, Debug)]
struct SuccessorVersion {
    id: Id,
    version: u32,
}

/// The fields of [`Message::Stable`].
pub(super) struct Stable {
    pub(super) version: u32,
    pub(super) predecessor: Option<Node>,
    pub(super) successors: Vec<Node>,
}

/// The maximum number of rounds without a message from the predecessor. In the next round it is
/// pinged. The predecessor's rounds may be three times as long as this node's.
const PREDECESSOR_SILENT_MAX: u8 = 2;
/// A lost node is queried once in this number of rounds (see `merge.rs`).
const MERGE_ROUNDS: u8 = 4;

impl Chord {
    /// Returns a random interval between 0.5 and 1.5 times `mean`.
    pub(super) fn random_interval(&mut self, mean: Duration) -> Duration {
        let nanos = u64::try_from(mean.as_nanos()).unwrap_or(u64::MAX / 2);
        Duration::from_nanos(nanos / 2 + self.config.rng.draw(|rng| rng.below(nanos)))
    }

    pub(super) fn on_round(&mut self, now: Time, out: &mut Out<Self>) {
        if !self.is_member() {
            return;
        }
        let round = self.random_interval(self.config.round);
        out.set(Timer::Round, now + round);
        self.stabilise_with_successor(now, out);
        if let Some(predecessor) = self.ring.predecessor() {
            self.rounds.rounds_without_predecessor =
                self.rounds.rounds_without_predecessor.saturating_add(1);
            if self.rounds.rounds_without_predecessor > PREDECESSOR_SILENT_MAX {
                self.ping_predecessor(now, predecessor, 0, out);
            }
        }
        self.rounds.count = self.rounds.count.wrapping_add(1);
        if self.rounds.count.is_multiple_of(MERGE_ROUNDS) || self.ring.successors().is_empty() {
            self.query_lost_node(now, out);
        }
        self.fix_fingers(now, self.config.fingers_per_round, out);
    }

    /// Stabilises with the first successor. If all successors have failed, the nearest finger or
    /// else the predecessor takes their place.
    fn stabilise_with_successor(&mut self, now: Time, out: &mut Out<Self>) {
        let replacement = || self.ring.fingers().first().copied().or(self.ring.predecessor());
        if let Some(node) = self.ring.successor().or_else(replacement) {
            self.stabilise(now, node, 0, out);
        }
    }

    /// Requests the neighbours of a node that is or may become the first successor, and notifies it
    /// of this node: the paper's stabilise and notify in one message.
    pub(super) fn stabilise(&mut self, now: Time, node: Node, retries: u8, out: &mut Out<Self>) {
        if self.requests.is_pending(&node, RequestKind::Stabilise) {
            return;
        }
        let version_of = |SuccessorVersion { id, version }| if id == node.id { version } else { 0 };
        let seen = self.rounds.successor_version.map_or(0, version_of);
        let own = self.ring.own;
        let message = |number| Message::Stabilise { number, node: own, seen };
        self.send_attempt(now, node, RequestKind::Stabilise, retries, out, message);
    }

    /// Handles the paper's notify, and answers with this node's neighbours if they have changed.
    pub(super) fn on_stabilise(
        &mut self,
        now: Time,
        from: PeerId,
        number: u32,
        node: Node,
        seen: u32,
        out: &mut Out<Self>,
    ) {
        if node.peer != from || node.id == self.ring.own.id {
            return out.reject(from, Reject::NodeForeign);
        }
        if !self.is_member() {
            return out.send(from, Message::Helpless { number });
        }
        self.rectify(now, node, out);
        let version = self.ring.version();
        if seen == version {
            return out.send(from, Message::Same { number });
        }
        let predecessor = self.ring.predecessor();
        let successors = self.ring.successors().to_vec();
        out.send(from, Message::Stable { number, version, predecessor, successors });
    }

    /// Adopts a node that claims to be the predecessor, if it is nearer than the current one
    /// (Zave's rectify). The old predecessor is notified, because the new one may be its successor.
    /// The new predecessor is offered the keys that it now owns.
    fn rectify(&mut self, now: Time, node: Node, out: &mut Out<Self>) {
        let own = self.ring.own.id;
        match self.ring.predecessor() {
            Some(known) if known.id == node.id => {
                self.rounds.rounds_without_predecessor = 0;
                return;
            }
            // A farther node can be the predecessor only if the current one has failed.
            Some(known) if !node.id.is_between(known.id, own) => {
                return self.ping_predecessor(now, known, 0, out);
            }
            Some(old) => {
                out.send(old.peer, Message::Between { node });
                self.ring.set_predecessor(Some(node));
                self.hand_over(now, node, old.id, node.id, out);
            }
            None => {
                let was_alone = self.ring.successors().is_empty();
                self.ring.set_predecessor(Some(node));
                if was_alone {
                    self.hand_over(now, node, own, node.id, out);
                }
            }
        }
        self.rounds.rounds_without_predecessor = 0;
        if self.ring.successors().is_empty() {
            // On a ring of two nodes the predecessor is the successor, too.
            self.stabilise(now, node, 0, out);
        }
        self.repair_soon(now, out);
    }

    pub(super) fn on_same(&mut self, from: PeerId, number: u32, out: &mut Out<Self>) {
        let Some(request) = self.requests.take(number, from, |kind| kind == RequestKind::Stabilise)
        else {
            return out.reject(from, Reject::Unsolicited);
        };
        // The sender was dropped since it was asked. The new successor must name it again.
        if self.ring.precedes_successor(&request.node) {
            self.rounds.successor_version = None;
        }
    }

    /// Adopts the sender's successor list, if the sender is the first successor or nearer than it.
    /// As Zave requires, a new successor is adopted only after it has answered, and together with
    /// its list.
    pub(super) fn on_stable(
        &mut self,
        now: Time,
        from: PeerId,
        number: u32,
        stable: Stable,
        out: &mut Out<Self>,
    ) {
        let Some(request) = self.requests.take(number, from, |kind| kind == RequestKind::Stabilise)
        else {
            return out.reject(from, Reject::Unsolicited);
        };
        let node = request.node;
        if let Some(reason) = self.stable_fault(node, &stable) {
            out.reject(from, reason);
            self.ring.remove(node.id);
            return self.on_successor_failed(now, node, out);
        }
        let is_joining = match &self.state {
            State::Joining(joining) if joining.successor == Some(node) => true,
            State::Joining(_) | State::Outside => return,
            State::Leaving | State::Member => false,
        };
        let old = self.ring.successor();
        if !is_joining && old != Some(node) && !self.ring.precedes_successor(&node) {
            return;
        }
        self.forget_lost(node.id);
        self.ring.set_successors(node, &stable.successors);
        self.rounds.successor_version =
            Some(SuccessorVersion { id: node.id, version: stable.version });
        if let Some(old) = old.filter(|old| *old != node) {
            out.send(old.peer, Message::Between { node });
        }
        if self.ring.is_changed {
            self.repair_soon(now, out);
            // The predecessor updates its list in turn, so that a change reaches all lists without
            // waiting for the next rounds.
            if let Some(predecessor) = self.ring.predecessor() {
                out.send(predecessor.peer, Message::Hello { node: self.ring.own });
            }
        }
        if is_joining {
            self.on_joined(now, node, out);
        }
        if let Some(nearer) = stable.predecessor.filter(|node| self.ring.precedes_successor(node)) {
            self.stabilise(now, nearer, 0, out);
        }
    }

    /// Returns why the neighbours that `node` reports are invalid, if they are.
    fn stable_fault(&self, node: Node, stable: &Stable) -> Option<Reject> {
        let Stable { predecessor, successors, .. } = stable;
        if successors.len() > SUCCESSORS_MAX {
            return Some(Reject::QueryList);
        }
        if successors.iter().chain(predecessor).any(|node| self.ring.is_inconsistent(node)) {
            return Some(Reject::NodeForeign);
        }
        let distance = |other: &Node| node.id.clockwise(other.id);
        let is_ascending =
            successors.windows(2).all(|pair| distance(&pair[0]) < distance(&pair[1]));
        let is_itself = |other: &Node| other.id == node.id;
        let names_itself = successors.first().is_some_and(is_itself)
            || predecessor.as_ref().is_some_and(is_itself);
        (!is_ascending || names_itself).then_some(Reject::NodePlace)
    }

    /// The first successor, or a node that might have become it, has failed.
    pub(super) fn on_successor_failed(&mut self, now: Time, node: Node, out: &mut Out<Self>) {
        self.rounds.successor_version = None;
        match &self.state {
            State::Joining(joining) if joining.successor == Some(node) => {
                self.join_via_next(now, out)
            }
            State::Joining(_) | State::Outside => {}
            State::Leaving | State::Member => self.stabilise_with_successor(now, out),
        }
    }

    /// Remembers a failed node as lost, and removes it from this node's tables.
    pub(super) fn on_node_failed(&mut self, now: Time, node: Node, out: &mut Out<Self>) {
        if node.id == self.ring.own.id {
            return;
        }
        self.remember_lost(node);
        let was_successor = self.ring.successor().is_some_and(|successor| successor.id == node.id);
        if self.ring.remove(node.id) {
            // The first successor must send its whole list, even if it has not changed.
            self.rounds.successor_version = None;
            self.repair_soon(now, out);
        }
        if was_successor {
            self.on_successor_failed(now, node, out);
        }
    }

    /// A neighbour names a node that may lie between that neighbour and this node.
    pub(super) fn on_between(&mut self, now: Time, from: PeerId, node: Node, out: &mut Out<Self>) {
        if self.ring.is_inconsistent(&node) {
            return out.reject(from, Reject::NodeForeign);
        }
        let is_named =
            |neighbour: Option<Node>| neighbour.is_some_and(|neighbour| neighbour.id == node.id);
        if is_named(self.ring.successor()) || is_named(self.ring.predecessor()) {
            return;
        }
        let is_from_successor =
            self.ring.successor().is_some_and(|successor| successor.peer == from);
        let sending_predecessor =
            self.ring.predecessor().filter(|predecessor| predecessor.peer == from);
        if !self.is_member() || (!is_from_successor && sending_predecessor.is_none()) {
            return out.reject(from, Reject::Unsolicited);
        }
        if is_from_successor && self.ring.precedes_successor(&node) {
            self.stabilise(now, node, 0, out);
        }
        if sending_predecessor
            .is_some_and(|predecessor| node.id.is_between(predecessor.id, self.ring.own.id))
        {
            out.send(node.peer, Message::Hello { node: self.ring.own });
        }
    }

    pub(super) fn on_hello(&mut self, now: Time, from: PeerId, node: Node, out: &mut Out<Self>) {
        if node.peer != from || self.ring.is_inconsistent(&node) {
            return out.reject(from, Reject::NodeForeign);
        }
        if self.is_member()
            && (self.ring.precedes_successor(&node) || self.ring.successor() == Some(node))
        {
            self.stabilise(now, node, 0, out);
        }
    }

    pub(super) fn ping_predecessor(
        &mut self,
        now: Time,
        node: Node,
        retries: u8,
        out: &mut Out<Self>,
    ) {
        if !self.requests.is_pending(&node, RequestKind::PingPredecessor) {
            let ping = |number| Message::Ping { number };
            self.send_attempt(now, node, RequestKind::PingPredecessor, retries, out, ping);
        }
    }

    pub(super) fn on_ping(&mut self, from: PeerId, number: u32, out: &mut Out<Self>) {
        // A node outside the ring does not answer, so that others remove it from their tables.
        if self.is_member() {
            out.send(from, Message::Pong { number, predecessor: self.ring.predecessor() });
        }
    }
}
