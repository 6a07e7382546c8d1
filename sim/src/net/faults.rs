//! Faults other than crashes: cuts, omissions, pauses and wrong clocks.

use std::collections::BTreeSet;
use std::time::Duration;

use synod_machine::{PeerId, Protocol, Time, Wire};

use super::{Action, Net};
use crate::NetEvent;
use crate::clock::Clock;
use crate::model::Chance;

/// Identifies a cut, so that it can be healed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CutId(u32);

/// The direction in which a cut blocks messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Both directions.
    Both,
    /// Messages to the group.
    In,
    /// Messages from the group.
    Out,
}

/// A network partition between a group of nodes and others.
pub(crate) struct Cut {
    id: CutId,
    /// For each node, whether it belongs to the group. `None` if the cut does not concern it.
    group: Vec<Option<bool>>,
    direction: Direction,
    /// The kinds of messages that it blocks. If there are none, it blocks all.
    kinds: Vec<String>,
    /// Whether the cut closes connections. Otherwise messages are lost without notice.
    closes_connections: bool,
    /// The nodes that have lifted their end of the cut. It holds unless both ends have.
    lifted_ends: BTreeSet<u32>,
    /// The links for which the cut has ended, the lower node first.
    lifted_links: BTreeSet<(u32, u32)>,
}

impl Cut {
    fn blocks(&self, from: u32, to: u32) -> bool {
        let is_across = match (self.group[from as usize], self.group[to as usize]) {
            (Some(true), Some(false)) => self.direction != Direction::In,
            (Some(false), Some(true)) => self.direction != Direction::Out,
            _ => false,
        };
        is_across
            && !(self.lifted_ends.contains(&from) && self.lifted_ends.contains(&to))
            && !self.lifted_links.contains(&(from.min(to), from.max(to)))
    }
}

impl<P: Protocol, A> Net<P, A> {
    /// Cuts a group of nodes off from all others.
    ///
    /// If `notice` is given, the connections between the two sides close, and both ends of each
    /// connection learn of it after that time. If it is `None`, the connections stay open and
    /// messages are lost silently.
    pub fn cut(
        &mut self,
        group: &[PeerId],
        direction: Direction,
        notice: Option<Duration>,
    ) -> CutId {
        let mut is_member = vec![Some(false); self.peer_states.len()];
        group.iter().for_each(|peer| is_member[peer.0 as usize] = Some(true));
        self.notify(NetEvent::Cut(CutId(self.next_cut), group));
        self.add_cut(is_member, direction, &[], notice)
    }

    /// Like [`cut`](Self::cut), but only between two nodes, and in both directions.
    pub fn cut_link(&mut self, one: PeerId, other: PeerId, notice: Option<Duration>) -> CutId {
        let mut is_member = vec![None; self.peer_states.len()];
        is_member[one.0 as usize] = Some(true);
        is_member[other.0 as usize] = Some(false);
        self.add_cut(is_member, Direction::Both, &[], notice)
    }

    /// Like a silent [`cut`](Self::cut), but only between one node and some others, and only for
    /// these [kinds](Wire::kind) of messages. Without any kind, it blocks all.
    pub fn cut_messages(
        &mut self,
        peer: PeerId,
        others: &[PeerId],
        direction: Direction,
        kinds: &[String],
    ) -> CutId {
        let mut is_member = vec![None; self.peer_states.len()];
        others.iter().for_each(|other| is_member[other.0 as usize] = Some(false));
        is_member[peer.0 as usize] = Some(true);
        self.add_cut(is_member, direction, kinds, None)
    }

    /// Ends all present cuts between two nodes.
    pub fn heal_link(&mut self, one: PeerId, other: PeerId) {
        let link = (one.0.min(other.0), one.0.max(other.0));
        self.cuts.iter_mut().for_each(|cut| _ = cut.lifted_links.insert(link));
        self.open(one.0, other.0);
    }

    /// Lifts a node's end of all present cuts. A link works again when both its ends have done so.
    pub fn heal_end(&mut self, peer: PeerId) {
        self.cuts.iter_mut().for_each(|cut| _ = cut.lifted_ends.insert(peer.0));
        self.open_all(peer.0);
    }

    fn add_cut(
        &mut self,
        group: Vec<Option<bool>>,
        direction: Direction,
        kinds: &[String],
        notice: Option<Duration>,
    ) -> CutId {
        self.expect_faults();
        let id = CutId(self.next_cut);
        self.next_cut += 1;
        let across = self.links_across(&group);
        self.cuts.push(Cut {
            id,
            group,
            direction,
            kinds: kinds.to_vec(),
            closes_connections: notice.is_some(),
            lifted_ends: BTreeSet::new(),
            lifted_links: BTreeSet::new(),
        });
        if notice.is_some() {
            for (one, other) in across {
                self.close(one, other, notice);
            }
        }
        id
    }

    /// Ends a cut and reopens the connections that it closed. Has no effect if the cut was already
    /// healed.
    pub fn heal(&mut self, id: CutId) {
        let Some(index) = self.cuts.iter().position(|cut| cut.id == id) else { return };
        let cut = self.cuts.remove(index);
        self.notify(NetEvent::Healed(id));
        if cut.closes_connections {
            for (one, other) in self.links_across(&cut.group) {
                self.open(one, other);
            }
        }
    }

    /// Ends all cuts.
    pub fn heal_all(&mut self) {
        while let Some(id) = self.cuts.first().map(|cut| cut.id) {
            self.heal(id);
        }
    }

    /// Makes a node omit messages. `sent` is the probability, from 0 to 1, that the node fails to
    /// send a message, and `received` that it fails to receive one.
    pub fn omit(&mut self, peer: PeerId, sent: f64, received: f64) {
        self.expect_faults();
        let faults = self.peer_states[peer.0 as usize].faults_mut();
        faults.send_omission = Chance::new(sent);
        faults.receive_omission = Chance::new(received);
        self.notify(NetEvent::Omitting(peer, sent, received));
    }

    /// Pauses a node: its inputs and timers wait until it resumes. Has no effect if the node is
    /// down.
    pub fn pause(&mut self, peer: PeerId) {
        self.expect_faults();
        if self.is_up(peer) {
            let faults = self.peer_states[peer.0 as usize].faults_mut();
            faults.is_paused = true;
            faults.is_resuming = false;
            self.notify(NetEvent::Paused(peer));
        }
    }

    /// Resumes a paused node. It first handles the inputs that arrived during the pause, in order.
    pub fn resume(&mut self, peer: PeerId) {
        if self.peer_states[peer.0 as usize].is_paused() {
            self.peer_states[peer.0 as usize].faults_mut().is_resuming = true;
            self.schedule(self.now, peer.0, Action::Resume(peer.0));
            self.notify(NetEvent::Resumed(peer));
        }
    }

    /// Sets a node's clock forward by `ahead_ns`, and makes it run fast by `drift_ppm` parts per
    /// million.
    ///
    /// Negative values set the clock back or make it run slow. The protocol never sees time run
    /// backwards: after its clock was set back, its time stands still until the clock has caught
    /// up.
    pub fn adjust_clock(&mut self, peer: PeerId, ahead_ns: i64, drift_ppm: i64) {
        self.expect_faults();
        let now = self.now;
        let faults = self.peer_states[peer.0 as usize].faults_mut();
        faults.clock = faults.clock.adjusted(now, ahead_ns, drift_ppm);
        self.peer_states[peer.0 as usize].timer_check_at = Time::MAX;
        self.schedule_timer_check(peer.0);
    }

    /// Sets a node's clock to the current virtual time and ends its drift.
    pub fn reset_clock(&mut self, peer: PeerId) {
        if let Some(faults) = &mut self.peer_states[peer.0 as usize].faults {
            faults.clock = Clock::TRUE;
            self.peer_states[peer.0 as usize].timer_check_at = Time::MAX;
            self.schedule_timer_check(peer.0);
        }
    }

    /// Whether a cut blocks a message from one node to another.
    pub(super) fn is_cut(&self, from: u32, to: u32, envelope: u32) -> bool {
        let is_its_kind = |kind: &String| kind == self.envelopes.message(envelope).kind();
        let mut across = self.cuts.iter().filter(|cut| cut.blocks(from, to));
        across.any(|cut| cut.kinds.is_empty() || cut.kinds.iter().any(is_its_kind))
    }

    /// Whether a cut keeps the connection between two nodes closed.
    pub(super) fn is_disconnected_by_cut(&self, one: u32, other: u32) -> bool {
        self.cuts
            .iter()
            .any(|cut| cut.closes_connections && (cut.blocks(one, other) || cut.blocks(other, one)))
    }

    /// The links between a group and the others whom a cut concerns.
    fn links_across(&self, is_member: &[Option<bool>]) -> Vec<(u32, u32)> {
        let mut across = Vec::new();
        for (one, state) in (0..).zip(&self.peer_states) {
            let others = state.links.iter().map(|link| link.to);
            let Some(is_inside) = is_member[one as usize] else { continue };
            let others =
                others.filter(|&to| one < to && is_member[to as usize] == Some(!is_inside));
            across.extend(others.map(|to| (one, to)));
        }
        across
    }
}
