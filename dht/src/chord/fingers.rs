//! The finger table's maintenance. A joining node adopts the fingers of its successor.
//! `fix_fingers` then checks one finger after the other, until finger i is the first node at a
//! distance of 2^i or more.

use synod_machine::{Out, PeerId, Reject, Time};

use super::Chord;
use super::RequestKind;
use super::lookup::LookupPurpose;
use super::message::{FINGERS_SENT_MAX, Message};
use super::ring::Ring;
use crate::overlay::{Id, Node};

/// The progress of `fix_fingers`.
#[derive(Debug, Default)]
pub(super) struct FixFingers {
    /// The finger to check is the one for `2^exponent`.
    exponent: u32,
    /// The number of fingers still to check in this round.
    remaining: u16,
    /// Whether a check is in progress.
    is_running: bool,
    /// How many predecessors were followed from the finger towards a better one.
    steps_back: u8,
}

/// How many predecessors are followed from a finger towards a better one, before a lookup is
/// started instead.
const STEPS_BACK_MAX: u8 = 4;

impl FixFingers {
    /// Passes to `fetch` the cache lines that the next check reads.
    pub(super) fn prefetch(&self, ring: &Ring, fetch: impl FnMut(*const u8)) {
        ring.prefetch_finger(self.exponent, fetch);
    }
}

impl Chord {
    pub(super) fn on_table(&mut self, from: PeerId, number: u32, out: &mut Out<Self>) {
        let fingers = self.ring.fingers();
        let first = fingers.len().saturating_sub(FINGERS_SENT_MAX);
        out.send(from, Message::Tabled { number, fingers: fingers[first..].to_vec() });
    }

    pub(super) fn on_tabled(
        &mut self,
        now: Time,
        from: PeerId,
        number: u32,
        fingers: &[Node],
        out: &mut Out<Self>,
    ) {
        if self.requests.take(number, from, |kind| kind == RequestKind::Table).is_none() {
            return out.reject(from, Reject::Unsolicited);
        }
        if fingers.len() > FINGERS_SENT_MAX {
            return out.reject(from, Reject::QueryList);
        }
        if fingers.iter().any(|node| self.ring.is_inconsistent(node)) {
            return out.reject(from, Reject::NodeForeign);
        }
        fingers.iter().for_each(|node| self.ring.suggest_finger(*node));
        let successors = self.ring.successors().to_vec();
        successors.into_iter().for_each(|node| self.ring.suggest_finger(node));
        self.fix_fingers(now, u16::MAX, out);
    }

    pub(super) fn on_pong(
        &mut self,
        now: Time,
        from: PeerId,
        number: u32,
        predecessor: Option<Node>,
        out: &mut Out<Self>,
    ) {
        let is_ping = |kind| {
            matches!(
                kind,
                RequestKind::CheckFinger | RequestKind::PingOwner(_) | RequestKind::PingPredecessor
            )
        };
        let Some(request) = self.requests.take(number, from, is_ping) else {
            return out.reject(from, Reject::Unsolicited);
        };
        if request.kind == RequestKind::PingPredecessor {
            self.rounds.rounds_without_predecessor = 0;
            return;
        }
        if let Some(reason) =
            predecessor.and_then(|node| self.predecessor_fault(&node, request.node))
        {
            out.reject(from, reason);
            return self.on_request_failed(now, &request, false, out);
        }
        if let RequestKind::PingOwner(lookup) = request.kind {
            return self.on_owner_alive(now, lookup, request.node, predecessor, out);
        }
        self.on_finger_alive(now, request.node, predecessor, out);
    }

    /// Returns why `node` cannot be the predecessor of `successor`, or `None` if it can.
    fn predecessor_fault(&self, node: &Node, successor: Node) -> Option<Reject> {
        if self.ring.is_inconsistent(node) {
            return Some(Reject::NodeForeign);
        }
        (node.id == successor.id).then_some(Reject::NodePlace)
    }

    /// Checks the next `count` fingers, one after the other, and stops after the farthest
    /// (`fix_fingers` in SIGCOMM 2001, figure 7).
    pub(super) fn fix_fingers(&mut self, now: Time, count: u16, out: &mut Out<Self>) {
        self.fixing.remaining = self.fixing.remaining.max(count);
        if !self.fixing.is_running {
            if self.fixing.exponent >= Id::BITS {
                self.fixing.exponent = 0;
            }
            self.check_next_finger(now, out);
        }
    }

    fn check_next_finger(&mut self, now: Time, out: &mut Out<Self>) {
        self.fixing.is_running = false;
        let successor = self.ring.successor().filter(|_| self.is_member());
        // The first successor is the finger for all distances up to its own. Any nearer finger is
        // out of date, and would never be checked, because the checks start beyond the successor.
        if let Some(successor) = successor {
            self.ring.set_finger(0, successor);
        }
        let exponent_of = |successor| self.ring.distance(&successor).log2();
        let exponent_min =
            successor.and_then(exponent_of).map_or(Id::BITS, |exponent| exponent + 1);
        let exponent = self.fixing.exponent.max(exponent_min);
        self.fixing.exponent = exponent;
        if exponent >= Id::BITS || self.fixing.remaining == 0 {
            self.fixing.remaining = 0;
            return;
        }
        self.fixing.remaining -= 1;
        self.fixing.steps_back = 0;
        self.fixing.is_running = true;
        match self.ring.finger(exponent) {
            Some(node) => self.send_request(now, node, RequestKind::CheckFinger, out, |number| {
                Message::Ping { number }
            }),
            None => self.look_up_finger(now, None, out),
        }
    }

    /// Handles the answer of a finger. If the finger's predecessor is also at a distance of
    /// `2^exponent` or more, the predecessor is a better finger, and is checked next.
    fn on_finger_alive(
        &mut self,
        now: Time,
        node: Node,
        predecessor: Option<Node>,
        out: &mut Out<Self>,
    ) {
        let exponent = self.fixing.exponent;
        let start = self.ring.own.id.finger_start(exponent);
        let is_better =
            |predecessor: &Node| start.clockwise(predecessor.id) < start.clockwise(node.id);
        match predecessor.filter(is_better) {
            Some(_) if self.fixing.steps_back >= STEPS_BACK_MAX => {
                self.look_up_finger(now, None, out)
            }
            Some(better) if better.id != self.ring.own.id => {
                self.fixing.steps_back += 1;
                self.send_request(now, better, RequestKind::CheckFinger, out, |number| {
                    Message::Ping { number }
                });
            }
            Some(_) | None => self.on_finger_found(now, exponent, Some(node), out),
        }
    }

    /// Looks up a replacement for a failed finger. The lookup avoids the failed node, because the
    /// predecessor of that node may still return it until its next round.
    pub(super) fn on_finger_failed(&mut self, now: Time, failed: Node, out: &mut Out<Self>) {
        self.look_up_finger(now, Some(failed.id), out);
    }

    fn look_up_finger(&mut self, now: Time, avoid: Option<Id>, out: &mut Out<Self>) {
        if !self.is_member() {
            self.fixing.is_running = false;
            return;
        }
        let exponent = self.fixing.exponent;
        let start = self.ring.own.id.finger_start(exponent);
        let id = self.new_lookup(start, 1, None, LookupPurpose::Finger(exponent));
        if let Some(lookup) = self.lookup(id) {
            lookup.avoid.extend(avoid);
        }
        self.continue_lookup(now, id, out);
    }

    /// The finger for `2^exponent` was found, or its lookup failed.
    pub(super) fn on_finger_found(
        &mut self,
        now: Time,
        exponent: u32,
        node: Option<Node>,
        out: &mut Out<Self>,
    ) {
        let found = node.map(|node| (node, self.ring.distance(&node).log2()));
        self.fixing.exponent = match found {
            None => {
                self.fixing.remaining = 0;
                exponent + 1
            }
            Some((node, Some(node_exponent))) if node_exponent >= exponent => {
                self.ring.set_finger(exponent, node);
                node_exponent + 1
            }
            // The lookup went all the way round the ring, so no node is that far away.
            Some(_) => {
                self.ring.remove_fingers(exponent, Id::BITS - 1);
                Id::BITS
            }
        };
        self.check_next_finger(now, out);
    }
}
