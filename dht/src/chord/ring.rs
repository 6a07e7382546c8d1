//! A node's view of the ring: its predecessor, successors and fingers, and the next hop towards a
//! key.

use alloc::vec::Vec;

use synod_machine::cache_lines;

use super::message::SUCCESSORS_MAX;
use crate::overlay::{Distance, Id, Node};

/// The other nodes of the ring that this node knows.
#[derive(Debug)]
pub(super) struct Ring {
    pub(super) own: Node,
    predecessor: Option<Node>,
    /// The successor list, the nearest first.
    successors: Vec<Node>,
    /// The distinct fingers, the nearest first. Finger i is the first node at a distance of 2^i or
    /// more, so that the list has at most one node at distances from 2^i to below 2^(i+1). If it
    /// has none there, finger i is the next node of the list.
    fingers: Vec<Node>,
    /// The version of the predecessor and the successors. It starts at a random number, increases
    /// with each change, and is never 0.
    version: u32,
    /// Whether the current input has changed the ring, so that the invariants must be checked.
    pub(super) is_changed: bool,
    /// The maximum length of the successor list.
    successors_max: u8,
    /// Whether lookups use the whole successor list, and not only its first node.
    shortcut: bool,
}

/// The next hop of a lookup, as one node on its path sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NextHop {
    /// The lookup must avoid every known node towards the key.
    DeadEnd,
    /// The lookup continues at this node.
    Forward(Node),
    /// The path ends: this node itself owns the key.
    OwnerIsSelf,
    /// The path ends: the successor with this index owns the key.
    OwnerIsSuccessor(usize),
}

impl Ring {
    pub(super) fn new(own: Node, successors_max: usize, shortcut: bool, version: u32) -> Self {
        Self {
            own,
            predecessor: None,
            successors: Vec::new(),
            fingers: Vec::new(),
            version: version.max(1),
            is_changed: true,
            successors_max: successors_max as u8,
            shortcut,
        }
    }

    pub(super) const fn predecessor(&self) -> Option<Node> {
        self.predecessor
    }

    pub(super) fn successors(&self) -> &[Node] {
        &self.successors
    }

    /// Returns the first successor. A node that is alone on its ring has none.
    pub(super) fn successor(&self) -> Option<Node> {
        self.successors.first().copied()
    }

    pub(super) fn fingers(&self) -> &[Node] {
        &self.fingers
    }

    pub(super) const fn version(&self) -> u32 {
        self.version
    }

    /// Passes to `fetch` the cache lines that [`next_hop`](Self::next_hop) usually reads.
    pub(super) fn prefetch_next_hop(&self, key: Id, fetch: impl FnMut(*const u8)) {
        let exponent = self.own.id.clockwise(key).log2().unwrap_or_default();
        self.prefetch_finger(exponent, fetch);
    }

    /// Passes to `fetch` the cache lines of the finger for `2^exponent`, the fingers next to it,
    /// and the first successor.
    pub(super) fn prefetch_finger(&self, exponent: u32, mut fetch: impl FnMut(*const u8)) {
        let index = self.finger_index_min(exponent);
        let adjacent = index.saturating_sub(1)..self.fingers.len().min(index + 2);
        cache_lines(&self.fingers[adjacent]).for_each(&mut fetch);
        cache_lines(&self.successors[..self.successors.len().min(1)]).for_each(fetch);
    }

    /// Returns a lower bound for the index of the finger for `2^exponent`. It is exact if
    /// `exponent` and each greater one have a finger of their own, as the greatest exponents do.
    /// `exponent` is at most [`Id::BITS`].
    fn finger_index_min(&self, exponent: u32) -> usize {
        let farther_max = (Id::BITS - exponent) as usize;
        self.fingers.len().saturating_sub(farther_max)
    }

    /// Returns the clockwise distance from this node to another.
    pub(super) fn distance(&self, node: &Node) -> Distance {
        self.own.id.clockwise(node.id)
    }

    /// Whether `node` has this node's identifier but not its handle, or its handle but not its
    /// identifier. No honest peer names such a node.
    pub(super) fn is_inconsistent(&self, node: &Node) -> bool {
        (node.id == self.own.id) != (node.peer == self.own.peer)
    }

    /// Whether the node with this identifier is a known neighbour or finger.
    pub(super) fn knows(&self, id: Id) -> bool {
        let known = self.predecessor().into_iter().chain(self.successors().iter().copied());
        known.chain(self.fingers().iter().copied()).any(|node| node.id == id)
    }

    /// Whether `node` would be the first successor: it is nearer than the current one, or there is
    /// none.
    pub(super) fn precedes_successor(&self, node: &Node) -> bool {
        node.id != self.own.id
            && self.successor().is_none_or(|first| node.id.is_between(self.own.id, first.id))
    }

    pub(super) fn clear(&mut self) {
        self.fingers = Vec::new();
        self.successors = Vec::new();
        self.set_predecessor(None);
    }

    pub(super) fn set_predecessor(&mut self, predecessor: Option<Node>) {
        self.predecessor = predecessor;
        self.increase_version();
    }

    /// Replaces the successor list by `first` and the successors of `first` (Zave 2017, section 3).
    ///
    /// If `first` is a new first successor, the old successors are merged into the list: `first`
    /// may come from a ring that lacks them.
    pub(super) fn set_successors(&mut self, first: Node, its_successors: &[Node]) {
        let is_new = self.successor().is_none_or(|old| old.id != first.id);
        let mut list: Vec<Node> = Vec::with_capacity(usize::from(self.successors_max));
        list.push(first);
        list.extend(its_successors.iter().take(usize::from(self.successors_max) - 1));
        if is_new {
            list.extend(self.successors.iter().filter(|old| !its_successors.contains(old)));
        }
        // On a small ring the successors of `first` may include this node and the nodes between
        // this node and `first`.
        let is_before_first = |node: &Node| self.distance(node) < self.distance(&first);
        list.retain(|node| !is_before_first(node) && node.id != self.own.id);
        list.sort_by_key(|node| self.distance(node));
        list.dedup_by_key(|node| node.id);
        list.truncate(usize::from(self.successors_max));
        if self.successors != list {
            self.successors = list;
            self.increase_version();
        }
    }

    /// Returns the first finger at a distance of `2^exponent` or more.
    pub(super) fn finger(&self, exponent: u32) -> Option<Node> {
        let is_nearer = |node: &Node| self.distance(node).log2().is_none_or(|log2| log2 < exponent);
        self.fingers[self.finger_index_min(exponent)..]
            .iter()
            .find(|node| !is_nearer(node))
            .copied()
    }

    /// Makes `node` the first finger at a distance of `2^exponent` or more. It replaces all fingers
    /// from there to the next power of two beyond `node`. Does nothing if `node` is nearer than
    /// `2^exponent`.
    pub(super) fn set_finger(&mut self, exponent: u32, node: Node) {
        if self.finger(exponent) == Some(node) {
            return;
        }
        let distance = self.distance(&node);
        let Some(node_exponent) = distance.log2().filter(|log2| *log2 >= exponent) else { return };
        self.remove_fingers(exponent, node_exponent);
        let index =
            self.fingers.partition_point(|finger| self.own.id.clockwise(finger.id) < distance);
        if self.fingers.get(index).is_none_or(|finger| finger.id != node.id) {
            if self.fingers.len() == self.fingers.capacity() {
                self.fingers.reserve_exact(1);
            }
            self.fingers.insert(index, node);
        }
        self.is_changed = true;
    }

    /// Removes the fingers at distances from `2^first` to below `2^(last + 1)`.
    pub(super) fn remove_fingers(&mut self, first: u32, last: u32) {
        let own = self.own.id;
        self.fingers.retain(|finger| {
            let exponent = own.clockwise(finger.id).log2().expect("no node is its own finger");
            exponent < first || exponent > last
        });
    }

    /// Adopts a node that another node reported as a finger, unless a nearer one is known for the
    /// same exponent. `fix_fingers` verifies it later.
    pub(super) fn suggest_finger(&mut self, node: Node) {
        let distance = self.distance(&node);
        let Some(exponent) = distance.log2() else { return };
        let is_nearer = |finger: Node| {
            let finger_distance = self.distance(&finger);
            finger_distance.log2() == Some(exponent) && finger_distance <= distance
        };
        if !self.finger(exponent).is_some_and(is_nearer) {
            self.set_finger(exponent, node);
        }
    }

    /// Removes a node. Returns whether it was the predecessor or a successor.
    pub(super) fn remove(&mut self, id: Id) -> bool {
        let old_finger_count = self.fingers.len();
        let old_successor_count = self.successors.len();
        self.fingers.retain(|node| node.id != id);
        self.successors.retain(|node| node.id != id);
        self.is_changed |= self.fingers.len() != old_finger_count;
        let was_predecessor = self.predecessor.is_some_and(|node| node.id == id);
        if was_predecessor {
            self.predecessor = None;
        }
        let was_neighbour = was_predecessor || self.successors.len() != old_successor_count;
        if was_neighbour {
            self.increase_version();
        }
        was_neighbour
    }

    /// Returns the next hop towards a key. This is one iteration of `find_predecessor` (SIGCOMM
    /// 2001, figure 4), but searches the successor list as well as the fingers (ToN 2003, section
    /// IV-E.3).
    ///
    /// The lookup needs `count` nodes: the owner and its successors. If this node knows the owner
    /// but not all of these successors, the lookup continues at a known node between this node and
    /// the owner, if there is one.
    pub(super) fn next_hop(&self, key: Id, count: u8, avoid: &[Id]) -> NextHop {
        let is_allowed = |node: &Node| avoid.is_empty() || !avoid.contains(&node.id);
        let distance = self.own.id.clockwise(key);
        let owns_key = distance == Distance::ZERO
            || match self.predecessor {
                Some(predecessor) => distance > self.distance(&predecessor),
                None => self.successors.is_empty(),
            };
        if owns_key && is_allowed(&self.own) {
            return NextHop::OwnerIsSelf;
        }
        if distance == Distance::ZERO {
            return NextHop::DeadEnd;
        }
        // All successors but the first may be several rounds out of date. Joining nodes, and
        // lookups that avoid a failed node, need up-to-date successors. Both name nodes to avoid,
        // and therefore take no shortcut.
        let shortcut = self.shortcut && avoid.is_empty();
        let is_full = self.successors.len() == usize::from(self.successors_max);
        let mut next = None;
        for (index, node) in self.successors.iter().enumerate().filter(|(_, node)| is_allowed(node))
        {
            if distance <= self.distance(node) {
                // A list that is not full contains the whole ring.
                let knows_all = !is_full || index + usize::from(count) <= self.successors.len();
                if next.is_none() || (shortcut && knows_all) {
                    return NextHop::OwnerIsSuccessor(index);
                }
                break;
            }
            if next.is_none() || shortcut {
                next = Some(*node);
            }
            if !shortcut {
                break;
            }
        }
        let finger = self.closest_preceding_finger(distance, avoid);
        let distance_of = |node: Option<Node>| node.map(|node| self.distance(&node));
        if distance_of(finger) > distance_of(next) {
            next = finger
        }
        next.map_or_else(|| self.without_next_hop(avoid), NextHop::Forward)
    }

    /// Returns the result of a lookup that no known node can continue. If the lookup must avoid all
    /// nodes but this one, this node owns every key, as on a ring of one node.
    fn without_next_hop(&self, avoid: &[Id]) -> NextHop {
        let mut known = self.fingers.iter().chain(&self.successors).chain(&self.predecessor);
        let is_alone = known.all(|node| avoid.contains(&node.id)) && !avoid.contains(&self.own.id);
        if is_alone { NextHop::OwnerIsSelf } else { NextHop::DeadEnd }
    }

    /// Returns the farthest finger that is nearer than `distance` and not in `avoid`.
    fn closest_preceding_finger(&self, distance: Distance, avoid: &[Id]) -> Option<Node> {
        let exponent = distance.log2()?;
        let mut end = self.finger_index_min(exponent + 1);
        while self.fingers.get(end).is_some_and(|node| self.distance(node) < distance) {
            end += 1;
        }
        let is_allowed = |node: &&Node| {
            self.distance(node) < distance && (avoid.is_empty() || !avoid.contains(&node.id))
        };
        self.fingers[..end].iter().rev().find(is_allowed).copied()
    }

    /// Returns the owner at the end of a path and the nodes that follow it: `count` nodes in all,
    /// or as many as this node knows. Returns `None` if `hop` does not end the path.
    pub(super) fn replicas(
        &self,
        hop: NextHop,
        count: u8,
        avoid: &[Id],
    ) -> Option<(Node, Vec<Node>)> {
        let mut all = match hop {
            NextHop::DeadEnd | NextHop::Forward(_) => return None,
            NextHop::OwnerIsSelf if count == 1 => return Some((self.own, Vec::new())),
            NextHop::OwnerIsSuccessor(index) if count == 1 => {
                return Some((self.successors[index], Vec::new()));
            }
            NextHop::OwnerIsSelf => [&[self.own], &self.successors[..]].concat(),
            // A list that is not full contains the whole ring: its last node is followed by this
            // node and the first successor.
            NextHop::OwnerIsSuccessor(index)
                if self.successors.len() < usize::from(self.successors_max) =>
            {
                [&self.successors[index..], &[self.own], &self.successors[..index]].concat()
            }
            NextHop::OwnerIsSuccessor(index) => self.successors[index..].to_vec(),
        };
        all.retain(|node| !avoid.contains(&node.id));
        all.truncate(usize::from(count));
        if all.is_empty() {
            return None;
        }
        let owner = all.remove(0);
        Some((owner, all))
    }

    fn increase_version(&mut self) {
        self.is_changed = true;
        self.version = self.version.wrapping_add(1).max(1);
    }

    /// Asserts those invariants of [`Chord::check`](super::Chord) that concern the ring.
    pub(super) fn check(&self) {
        if !self.is_changed {
            return;
        }
        assert!(
            self.predecessor.is_none_or(|node| node.id != self.own.id),
            "a node must not be its own predecessor"
        );
        assert!(
            self.successors.len() <= usize::from(self.successors_max),
            "the successor list must not be too long"
        );
        assert!(
            usize::from(self.successors_max) <= SUCCESSORS_MAX,
            "a successor list must fit into a message"
        );
        let is_ascending = |pair: &[Node]| self.distance(&pair[0]) < self.distance(&pair[1]);
        assert!(
            self.successors.windows(2).all(is_ascending),
            "successors must be in ring order, without duplicates"
        );
        assert!(
            self.successors.iter().all(|node| node.id != self.own.id),
            "a node must not be its own successor"
        );
        let exponent = |node: &Node| self.distance(node).log2();
        assert!(
            self.fingers.iter().all(|node| exponent(node).is_some()),
            "a node must not be its own finger"
        );
        let is_ascending = |pair: &[Node]| exponent(&pair[0]) < exponent(&pair[1]);
        assert!(
            self.fingers.windows(2).all(is_ascending),
            "fingers must be in ring order, with at most one for each exponent"
        );
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::PeerId;

    use super::*;

    /// Returns the ring of a node that has a finger at the distance `2^exponent` for each of the
    /// exponents.
    fn ring(exponents: impl IntoIterator<Item = u32>) -> Ring {
        let mut ring = Ring::new(Node { id: Id::ZERO, peer: PeerId(0) }, 8, true, 1);
        ring.fingers = exponents
            .into_iter()
            .map(|exponent| Node {
                id: Id::ZERO.finger_start(exponent),
                peer: PeerId(exponent + 1),
            })
            .collect();
        ring.check();
        ring
    }

    #[test]
    fn every_finger_is_found_and_prefetched() {
        let lists: [Vec<u32>; 7] = [
            Vec::new(),
            (0..256).collect(),
            (240..256).collect(),
            [239, 240, 242, 243, 244, 250, 251, 252, 254, 255].to_vec(),
            [3, 4, 5, 100].to_vec(),
            [255].to_vec(),
            [0].to_vec(),
        ];
        for exponents in lists {
            let ring = ring(exponents.iter().copied());
            for exponent in 0..=Id::BITS {
                let expected = exponents
                    .iter()
                    .find(|finger| **finger >= exponent)
                    .map(|finger| PeerId(finger + 1));
                assert_eq!(
                    ring.finger(exponent).map(|node| node.peer),
                    expected,
                    "{exponent} of {exponents:?}"
                );
                let mut fetched = 0;
                ring.prefetch_finger(exponent, |_| fetched += 1);
                assert!(
                    fetched <= 4,
                    "three adjacent fingers must occupy at most four cache lines, not {fetched}"
                );
                assert!(
                    exponents.is_empty() || fetched > 0,
                    "nothing was prefetched for {exponent} of {exponents:?}"
                );
            }
        }
    }
}
