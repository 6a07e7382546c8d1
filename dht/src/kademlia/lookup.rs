//! The iterative lookup (section 2.3): it queries the known nodes closest to a target for closer
//! ones, α at a time, until the k closest known nodes have all answered.
//!
//! As in libp2p, there are no rounds: the next node is queried as soon as a node has answered.
//! After α consecutive answers without a node closer than the closest known one, all of the k
//! closest nodes are queried at once.

use alloc::vec::Vec;

use synod_machine::{PeerId, cache_lines};

use super::message::NODES_MAX;
use crate::overlay::{Cost, Id, Node};

/// The maximum number of nodes that a lookup remembers. Those beyond the k closest replace nodes
/// that fail.
// 4·k: if three of four nodes have failed, there are still k live ones.
pub const CANDIDATES_MAX: usize = 80;
/// The maximum number of requests of one lookup. Only a lookup that Byzantine nodes mislead needs
/// more.
pub const LOOKUP_REQUESTS_MAX: u32 = 256;
/// The longest path of a lookup. Each hop comes at least one bit closer to the target, and a
/// network has fewer than 2^64 nodes.
pub const HOPS_MAX: u8 = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Answered,
    Failed,
    /// The node has not been queried yet.
    Known,
    /// The node's answer is outstanding.
    Queried,
}

#[derive(Clone, Copy, Debug)]
struct Candidate {
    id: Id,
    peer: PeerId,
    /// The length of the path that led to the node, including the node.
    depth: u8,
    state: State,
}

/// The next action of a lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// The lookup has ended.
    Done,
    /// Query this node.
    Query(Node),
    /// Wait for an answer.
    Wait,
}

/// The state of a lookup.
#[derive(Clone, Debug)]
pub(super) struct Lookup {
    target: Id,
    /// The known nodes, the closest first.
    candidates: Vec<Candidate>,
    alpha: u8,
    k: u8,
    /// The number of outstanding answers.
    pending: u8,
    /// The number of consecutive answers without a node closer than the closest known one.
    without_progress: u8,
    /// Whether the lookup has reached [`LOOKUP_REQUESTS_MAX`].
    is_lost: bool,
    /// Whether the nodes in answers are ignored.
    is_closed: bool,
    cost: Cost,
}

impl Lookup {
    /// Creates a lookup that starts with these nodes, which are sorted by their distance to the
    /// target.
    pub(super) fn new(target: Id, nodes: &[Node], alpha: u8, k: u8) -> Self {
        let mut candidates = Vec::with_capacity(2 * usize::from(k));
        let candidate =
            |node: &Node| Candidate { id: node.id, peer: node.peer, depth: 1, state: State::Known };
        candidates.extend(nodes.iter().take(CANDIDATES_MAX).map(candidate));
        Self {
            target,
            candidates,
            alpha,
            k,
            pending: 0,
            without_progress: 0,
            is_lost: false,
            is_closed: false,
            cost: Cost::default(),
        }
    }

    /// Creates a lookup that queries all of these nodes at once, and no others. They are at most
    /// [`NODES_MAX`], and sorted by their distance to the target.
    pub(super) fn among(target: Id, nodes: &[Node]) -> Self {
        let count = nodes.len() as u8;
        Self { is_closed: true, ..Self::new(target, nodes, count, count) }
    }

    pub(super) const fn target(&self) -> Id {
        self.target
    }

    /// Returns the cost so far. The hops are those to the closest node that has answered.
    pub(super) fn cost(&self) -> Cost {
        let closest = self.candidates.iter().find(|candidate| candidate.state == State::Answered);
        Cost { hops: closest.map_or(0, |closest| u32::from(closest.depth)), ..self.cost }
    }

    /// Returns the length of the path to this node.
    pub(super) fn hops_to(&self, node: Id) -> u32 {
        self.position(node).map_or(0, |index| u32::from(self.candidates[index].depth))
    }

    /// Adds messages that are not part of the lookup itself to its cost.
    pub(super) const fn add_messages(&mut self, count: u32) {
        self.cost.messages += count;
    }

    /// Adds the messages and timeouts of another lookup to the cost of this one, which has ended.
    pub(super) const fn add_cost(&mut self, other: Cost) {
        self.cost.messages += other.messages;
        self.cost.timeouts += other.timeouts;
    }

    /// Adds a timeout that is not part of the lookup itself to its cost.
    pub(super) const fn add_timeout(&mut self) {
        self.cost.timeouts += 1;
    }

    /// Whether the lookup has ended because it took too many requests.
    pub(super) const fn is_lost(&self) -> bool {
        self.is_lost
    }

    /// Returns the nodes that have answered, the closest first.
    pub(super) fn answered(&self) -> impl Iterator<Item = Node> {
        let answered =
            self.candidates.iter().filter(|candidate| candidate.state == State::Answered);
        answered.map(|candidate| Node { id: candidate.id, peer: candidate.peer })
    }

    /// Returns the next action. The caller must carry out a [`Next::Query`], because the node now
    /// counts as queried.
    pub(super) fn next(&mut self) -> Next {
        let parallel = if self.without_progress >= self.alpha { self.k } else { self.alpha };
        let mut is_waiting = false;
        let live = self.candidates.iter_mut().filter(|candidate| candidate.state != State::Failed);
        for candidate in live.take(usize::from(self.k)) {
            match candidate.state {
                State::Answered | State::Failed => {}
                State::Queried => is_waiting = true,
                State::Known if self.pending >= parallel => return Next::Wait,
                State::Known if self.cost.messages >= LOOKUP_REQUESTS_MAX => {
                    self.is_lost = true;
                    return Next::Done;
                }
                State::Known => {
                    candidate.state = State::Queried;
                    self.pending += 1;
                    self.cost.messages += 1;
                    self.cost.asked += 1;
                    return Next::Query(Node { id: candidate.id, peer: candidate.peer });
                }
            }
        }
        if is_waiting { Next::Wait } else { Next::Done }
    }

    /// A queried node has not answered, or its answer was invalid.
    pub(super) fn on_failed(&mut self, node: Id, timed_out: bool) {
        self.pending -= 1;
        self.cost.timeouts += u32::from(timed_out);
        if let Some(index) = self.position(node) {
            self.candidates[index].state = State::Failed;
        }
    }

    /// A queried node has answered with these nodes, which are sorted by their distance to the
    /// target.
    pub(super) fn on_answered(&mut self, node: Id, nodes: &[Node]) {
        self.pending -= 1;
        // If closer nodes have displaced the candidate meanwhile, the nodes in its answer are
        // ignored.
        let mut depth = HOPS_MAX;
        if let Some(index) = self.position(node) {
            self.candidates[index].state = State::Answered;
            depth = self.candidates[index].depth;
        }
        let closest = self.candidates.first().map(|candidate| candidate.id);
        if depth < HOPS_MAX && !self.is_closed {
            self.merge(nodes, depth + 1);
        }
        let is_closer = self.candidates.first().map(|candidate| candidate.id) != closest;
        self.without_progress = if is_closer { 0 } else { self.without_progress.saturating_add(1) };
    }

    /// Adds the nodes that are not known yet, and keeps the closest [`CANDIDATES_MAX`] candidates.
    /// Both lists are sorted by distance.
    fn merge(&mut self, nodes: &[Node], depth: u8) {
        // For each new node, its index in `nodes` and the index of the first candidate that is
        // farther away.
        let mut new = [(0, 0); NODES_MAX];
        let old_len = self.candidates.len();
        let mut count = 0;
        let mut next = 0;
        for (index, node) in nodes.iter().enumerate() {
            while self
                .candidates
                .get(next)
                .is_some_and(|old| old.id.is_closer(node.id, self.target))
            {
                next += 1;
            }
            if next + count >= CANDIDATES_MAX {
                break;
            }
            if self.candidates.get(next).is_none_or(|old| old.id != node.id) {
                new[count] = (index, next);
                count += 1;
            }
        }
        let Some((placeholder, _)) = nodes.split_first().filter(|_| count > 0) else { return };
        let candidate =
            |node: &Node| Candidate { id: node.id, peer: node.peer, depth, state: State::Known };
        // The lists are merged from the end, so that each candidate is moved only once.
        let merged_len = old_len + count;
        self.candidates.resize(merged_len.min(CANDIDATES_MAX), candidate(placeholder));
        let mut unmoved = old_len;
        for to in (0..merged_len).rev() {
            let Some(&(index, next)) = new[..count].last() else { return };
            let merged = if next >= unmoved {
                count -= 1;
                candidate(&nodes[index])
            } else {
                unmoved -= 1;
                self.candidates[unmoved]
            };
            if let Some(candidate) = self.candidates.get_mut(to) {
                *candidate = merged;
            }
        }
    }

    fn position(&self, node: Id) -> Option<usize> {
        let index =
            self.candidates.partition_point(|candidate| candidate.id.is_closer(node, self.target));
        self.candidates.get(index).is_some_and(|candidate| candidate.id == node).then_some(index)
    }

    /// Returns the cache lines of the k closest nodes, to prefetch them.
    pub(super) fn lines(&self) -> impl Iterator<Item = *const u8> {
        cache_lines(&self.candidates[..self.candidates.len().min(usize::from(self.k))])
    }

    /// Asserts that the numbers of remembered and queried nodes are bounded.
    pub(super) fn check(&self) {
        assert!(
            self.candidates.len() <= CANDIDATES_MAX,
            "a lookup must remember at most {CANDIDATES_MAX} nodes"
        );
        assert!(
            self.cost.asked <= LOOKUP_REQUESTS_MAX,
            "a lookup must send at most {LOOKUP_REQUESTS_MAX} requests"
        );
    }
}

const _: () = assert!(size_of::<Candidate>() == 40, "a candidate must take 40 bytes");

#[cfg(test)]
mod tests {
    use synod_machine::Rng;

    use super::*;

    /// Returns `count` of the nodes, selected at random, in the same order. If there are fewer
    /// nodes, returns all.
    fn sample(rng: &mut Rng, nodes: &[Node], count: usize) -> Vec<Node> {
        let mut left = count.min(nodes.len());
        let mut sample = Vec::new();
        for (index, node) in nodes.iter().enumerate() {
            if rng.below((nodes.len() - index) as u64) < left as u64 {
                sample.push(*node);
                left -= 1;
            }
        }
        sample
    }

    fn fields(candidates: &[Candidate]) -> Vec<(Id, PeerId, u8, State)> {
        candidates.iter().map(|known| (known.id, known.peer, known.depth, known.state)).collect()
    }

    #[test]
    fn merging_gives_the_same_as_sorting_all_nodes_and_keeping_the_closest() {
        let states = [State::Answered, State::Queried, State::Failed, State::Known];
        let mut full = 0;
        let mut cut = 0;
        let mut overlaps = 0;
        for seed in 0..4_000 {
            let mut rng = Rng::new(seed, 0, "merge");
            let target = Id::random(&mut rng);
            let mut all: Vec<Node> = (0..90 + rng.below(60) as u32)
                .map(|peer| Node { id: Id::random(&mut rng), peer: PeerId(peer) })
                .collect();
            all.sort_by_key(|node| node.id.xor(target));
            let known = sample(&mut rng, &all, 60 + seed as usize % 21);
            // The answer is drawn from all nodes, or from 25 adjacent ones.
            let from = if rng.below(2) == 0 { 0 } else { rng.below(all.len() as u64) as usize };
            let to = if from == 0 { all.len() } else { all.len().min(from + 25) };
            let count = rng.below(NODES_MAX as u64 + 1) as usize;
            let mut answer = sample(&mut rng, &all[from..to], count);

            let mut lookup = Lookup::new(target, &known, 3, 20);
            for candidate in &mut lookup.candidates {
                candidate.state = states[rng.below(4) as usize];
                candidate.depth = 1 + rng.below(9) as u8;
            }
            // A known node must keep its `peer`, even if the answer has a different one.
            answer.iter_mut().for_each(|node| node.peer.0 += 1_000);

            let mut expected = fields(&lookup.candidates);
            for node in &answer {
                if expected.iter().any(|known| known.0 == node.id) {
                    overlaps += 1;
                } else {
                    expected.push((node.id, node.peer, 42, State::Known));
                }
            }
            expected.sort_by_key(|known| known.0.xor(target));
            expected.dedup_by_key(|known| known.0);
            full += u32::from(expected.len() == CANDIDATES_MAX);
            cut += u32::from(expected.len() > CANDIDATES_MAX);
            expected.truncate(CANDIDATES_MAX);

            lookup.merge(&answer, 42);
            assert_eq!(fields(&lookup.candidates), expected, "seed {seed}");
        }
        assert!(full > 50, "too few cases reach the bound exactly: {full}");
        assert!(cut > 500, "too few cases exceed the bound: {cut}");
        assert!(overlaps > 4_000, "too few nodes are in both lists: {overlaps}");
    }
}
