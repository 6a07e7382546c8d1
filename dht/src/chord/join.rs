//! How a node joins a ring (`join` in SIGCOMM 2001, figure 7) and leaves it (ToN 2003, section
//! IV-E.4).

use alloc::vec::Vec;

use synod_machine::{Out, PeerId, Time};

use super::RequestKind;
use super::fingers::FixFingers;
use super::lookup::LookupPurpose;
use super::merge::LOST_NODES_MAX;
use super::message::Message;
use super::stabilise::RoundState;
use super::{Chord, Event, State, Timer};
use crate::overlay::{Cost, Failure, Node};

/// A join that is in progress.
#[derive(Debug)]
pub(super) struct Joining {
    /// The nodes that may be on a ring.
    via: Vec<Node>,
    /// The index of the node in `via` that is contacted next.
    next: usize,
    /// The successor that was found. This node has joined when that successor answers `Stabilise`.
    pub(super) successor: Option<Node>,
    cost: Cost,
}

impl Chord {
    pub(super) fn on_join(&mut self, now: Time, mut via: Vec<Node>, out: &mut Out<Self>) {
        via.truncate(LOST_NODES_MAX);
        via.retain(|node| node.id != self.ring.own.id && !self.ring.is_inconsistent(node));
        match self.state {
            State::Outside => {}
            State::Joining(_) => {
                return out
                    .emit(Event::Joined { result: Err(Failure::Busy), cost: Cost::default() });
            }
            State::Leaving | State::Member => {
                out.emit(Event::Joined { result: Ok(()), cost: Cost::default() });
                return self.check_for_other_rings(now, via, out);
            }
        }
        if via.is_empty() {
            self.become_member(now, Cost::default(), out);
        } else {
            self.state = State::Joining(
                Joining { via, next: 0, successor: None, cost: Cost::default() }.into(),
            );
            self.join_via_next(now, out);
        }
    }

    /// Looks up this node's successor via the next of the given nodes. The join fails when none is
    /// left.
    pub(super) fn join_via_next(&mut self, now: Time, out: &mut Out<Self>) {
        let State::Joining(joining) = &mut self.state else { return };
        joining.successor = None;
        let Some(via) = joining.via.get(joining.next).copied() else {
            let cost = joining.cost;
            self.state = State::Outside;
            self.ring.clear();
            return out.emit(Event::Joined { result: Err(Failure::Silence), cost });
        };
        joining.next += 1;
        let id = self.new_lookup(self.ring.own.id, 1, Some(via), LookupPurpose::Join);
        self.continue_lookup(now, id, out);
    }

    /// The lookup of this node's successor has ended.
    pub(super) fn on_successor_found(
        &mut self,
        now: Time,
        cost: Cost,
        found: Result<Node, Failure>,
        out: &mut Out<Self>,
    ) {
        let State::Joining(joining) = &mut self.state else { return };
        let sum = &mut joining.cost;
        sum.hops = cost.hops;
        sum.add(cost);
        let Ok(node) = found else { return self.join_via_next(now, out) };
        joining.successor = Some(node);
        sum.messages += 1;
        self.stabilise(now, node, 0, out);
    }

    /// The successor has answered: this node has joined.
    pub(super) fn on_joined(&mut self, now: Time, successor: Node, out: &mut Out<Self>) {
        let State::Joining(joining) = &self.state else { return };
        let cost = joining.cost;
        self.become_member(now, cost, out);
        self.repair_soon(now, out);
        // A neighbour's finger table is a good first approximation (ToN, section IV-E.1).
        self.send_request(now, successor, RequestKind::Table, out, |number| Message::Table {
            number,
        });
    }

    fn become_member(&mut self, now: Time, cost: Cost, out: &mut Out<Self>) {
        self.state = State::Member;
        let round = self.random_interval(self.config.round);
        let repair = self.random_interval(self.config.repair);
        out.set(Timer::Round, now + round);
        out.set(Timer::Repair, now + repair);
        out.emit(Event::Joined { result: Ok(()), cost });
    }

    pub(super) fn on_leave_command(&mut self, now: Time, out: &mut Out<Self>) {
        match &self.state {
            State::Joining(joining) => {
                let cost = joining.cost;
                out.emit(Event::Joined { result: Err(Failure::Apart), cost });
                self.leave_ring(out);
            }
            State::Leaving => {}
            State::Member => {
                self.state = State::Leaving;
                self.hand_over_all(now, out);
            }
            State::Outside => out.emit(Event::Left),
        }
    }

    /// Leaves the ring, or ends a join that is in progress. A member must first have handed over
    /// its entries.
    pub(super) fn leave_ring(&mut self, out: &mut Out<Self>) {
        let neighbours = [self.ring.predecessor(), self.ring.successor()];
        for node in neighbours.into_iter().flatten() {
            out.send(node.peer, Message::Leave);
        }
        self.state = State::Outside;
        self.requests.clear();
        self.requests.timer_at = None;
        for timer in [Timer::Expire, Timer::Repair, Timer::Round] {
            out.cancel(timer);
        }
        self.fail_lookups(out);
        self.ring.clear();
        self.lost.clear();
        self.fixing = FixFingers::default();
        self.rounds = RoundState::default();
        self.handover.clear();
        out.emit(Event::Left);
    }

    /// Removes a node that has ended for good from all tables.
    pub(crate) fn forget(&mut self, now: Time, node: Node, out: &mut Out<Self>) {
        self.on_node_failed(now, node, out);
        self.forget_lost(node.id);
    }

    /// A neighbour leaves the ring. If it was the first successor, the next one in the successor
    /// list takes its place.
    pub(super) fn on_leave(&mut self, now: Time, from: PeerId, out: &mut Out<Self>) {
        let mut neighbours =
            self.ring.predecessor().into_iter().chain(self.ring.successors().iter().copied());
        let Some(node) = neighbours.find(|node| node.peer == from) else { return };
        self.ring.remove(node.id);
        self.forget_lost(node.id);
        self.repair_soon(now, out);
        self.on_successor_failed(now, node, out);
    }
}
