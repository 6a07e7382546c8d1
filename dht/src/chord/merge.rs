//! Merges rings, which the papers do not describe. A small ring may fall apart when several nodes
//! fail at once, and a ring splits when the network does.
//!
//! A node therefore remembers nodes that did not answer, the *lost* nodes, and regularly asks one
//! of them for this node's successor. If the answer is another node than the current successor,
//! this node stabilises with it. Either that is a nearer successor, or this node is a nearer
//! predecessor for it, and so the two rings merge.

use alloc::vec::Vec;

use synod_machine::{Out, Time};

use super::Chord;
use super::lookup::LookupPurpose;
use crate::overlay::{Id, Node};

/// The maximum number of lost nodes that a node remembers: those that did not answer, and those
/// that the host reported in order to merge two rings.
pub const LOST_NODES_MAX: usize = 16;

impl Chord {
    pub(super) fn remember_lost(&mut self, node: Node) {
        self.forget_lost(node.id);
        if self.lost.len() >= LOST_NODES_MAX {
            self.lost.remove(0);
        }
        self.lost.push(node);
    }

    pub(super) fn forget_lost(&mut self, id: Id) {
        if !self.lost.is_empty() {
            self.lost.retain(|node| node.id != id);
        }
    }

    /// Checks whether nodes reported by the host are on another ring, one after the other.
    pub(super) fn check_for_other_rings(
        &mut self,
        now: Time,
        reported: Vec<Node>,
        out: &mut Out<Self>,
    ) {
        // Nodes in this node's tables are on its ring.
        for node in
            reported.into_iter().filter(|node| !self.ring.knows(node.id)).collect::<Vec<_>>()
        {
            self.remember_lost(node);
            self.lost.rotate_right(1);
            self.rounds.reported_count = (self.rounds.reported_count + 1).min(LOST_NODES_MAX as u8);
        }
        self.check_next_reported(now, out);
    }

    fn check_next_reported(&mut self, now: Time, out: &mut Out<Self>) {
        let is_merging = |purpose: &LookupPurpose| matches!(purpose, LookupPurpose::MergeRings);
        if self.rounds.reported_count > 0 && self.is_member() && !self.has_lookup(is_merging) {
            self.rounds.reported_count -= 1;
            self.query_lost_node(now, out);
        }
    }

    /// Asks the next lost node for this node's successor, unless another lost node is being asked.
    pub(super) fn query_lost_node(&mut self, now: Time, out: &mut Out<Self>) {
        if self.lost.is_empty()
            || self.has_lookup(|purpose| matches!(purpose, LookupPurpose::MergeRings))
        {
            return;
        }
        let node = self.lost.remove(0);
        self.lost.push(node);
        let id = self.new_lookup(self.ring.own.id, 1, Some(node), LookupPurpose::MergeRings);
        self.continue_lookup(now, id, out);
    }

    /// A lost node has returned the successor that this node would have on the ring of the lost
    /// node, or has not answered.
    pub(super) fn on_other_successor(
        &mut self,
        now: Time,
        lost: Option<Node>,
        successor: Option<Node>,
        out: &mut Out<Self>,
    ) {
        let Some(successor) = successor else { return self.check_next_reported(now, out) };
        if let Some(lost) = lost {
            self.forget_lost(lost.id);
        }
        let is_known = successor.id == self.ring.own.id || Some(successor) == self.ring.successor();
        if self.is_member() && !is_known {
            self.stabilise(now, successor, 0, out);
        }
        self.check_next_reported(now, out);
    }
}
