//! The vertices that are available: they are on disk, with their batches and with their ancestors
//! down to the last certified block.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use synod_consensus::engine::{Bytes, ValidatorSet};

use crate::frontier::Frontier;
use crate::vertex::{AnyVertex, GROUPS, NEAR_DISTANCES, SharedVertex};
use crate::{Ref, RefMap, ValidatorId};

#[derive(Debug, Default)]
pub(crate) struct Dag {
    vertices: RefMap<Handle>,
    /// The vertices by their handles.
    stored: Vec<Option<Stored>>,
    /// The handles of deleted vertices, which the next ones get.
    free: Vec<Handle>,
    /// The vertices that have batches and are beyond `decided`.
    carriers: BTreeSet<Ref>,
    /// The frontier of the tip. No validator needs what it covers, because it can fetch the blocks.
    certified: Frontier,
    /// The frontier of the last commit.
    decided: Frontier,
    /// By the number of a group of parents: the hash of the last such group that was complete.
    complete_groups: [Option<Bytes<32>>; GROUPS],
}

/// The index of an available vertex, both here and in [`Typed`](crate::typed::Typed).
#[derive(Clone, Copy, Debug)]
pub(crate) struct Handle(pub(crate) usize);

#[derive(Debug)]
pub(crate) struct Stored {
    pub(crate) vertex: SharedVertex,
    pub(crate) record: u64,
}

// Protocols call the `#[inline]` methods from their own crates, for each parent of each vertex.
impl Dag {
    pub(crate) const fn decided(&self) -> &Frontier {
        &self.decided
    }

    pub(crate) const fn certified(&self) -> &Frontier {
        &self.certified
    }

    #[inline]
    pub(crate) fn find(&self, reference: &Ref) -> Option<Handle> {
        self.vertices.get(reference).copied()
    }

    pub(crate) fn get(&self, reference: &Ref) -> Option<&SharedVertex> {
        self.find(reference).map(|handle| self.vertex(handle))
    }

    pub(crate) fn vertex(&self, handle: Handle) -> &SharedVertex {
        &self.stored[handle.0].as_ref().expect("the handle is in use").vertex
    }

    /// Whether a vertex is neither here nor so old that it is not needed.
    #[inline]
    pub(crate) fn lacks(&self, reference: &Ref) -> bool {
        !self.certified.covers(reference) && !self.vertices.contains(reference)
    }

    /// The first parent that it [lacks](Self::lacks), of a vertex that has passed its checks.
    pub(crate) fn lacking_parent_of(&mut self, vertex: &dyn AnyVertex) -> Option<Ref> {
        let round = vertex.reference().round;
        // Parents come in the order of each round's vertices, so one pass through a round suffices.
        let near = NEAR_DISTANCES.map(|it| self.vertices.of_round(round.saturating_sub(it)));
        let mut unseen = near.map(<[_]>::iter);
        let mut is_here = |parent: &Ref| {
            let index = usize::try_from(round - 1 - parent.round).unwrap_or(usize::MAX);
            let Some(entries) = near.get(index) else { return self.vertices.contains(parent) };
            let is_parent = |(reference, _): &(Ref, Handle)| reference == parent;
            // In a full round, a vertex stands at its author's id.
            entries.get(usize::from(parent.author.0)).is_some_and(is_parent)
                || unseen[index].any(is_parent)
        };
        for group in vertex.parent_index().groups() {
            let complete = &mut self.complete_groups[group.number];
            if *complete != Some(group.hash) {
                let mut parents = vertex.parents()[group.places.clone()].iter();
                if let Some(lacking) = parents.find(|it| !self.certified.covers(it) && !is_here(it))
                {
                    return Some(*lacking);
                }
                *complete = Some(group.hash);
            }
        }
        None
    }

    /// The number of vertices of a round.
    #[inline]
    pub(crate) fn count_of(&self, round: u64) -> usize {
        self.vertices.of_round(round).len()
    }

    #[inline]
    pub(crate) fn of_round(&self, round: u64) -> impl Iterator<Item = Handle> {
        self.vertices.of_round(round).iter().map(|(_, handle)| *handle)
    }

    /// The vertices of a round and author.
    #[inline]
    pub(crate) fn at(&self, round: u64, author: ValidatorId) -> impl Iterator<Item = Handle> {
        self.vertices.at(round, author).map(|(_, handle)| *handle)
    }

    /// The vertices of all earlier rounds, the oldest first.
    #[inline]
    pub(crate) fn before(&self, round: u64) -> impl DoubleEndedIterator<Item = Handle> {
        self.vertices.before(round).map(|(_, handle)| *handle)
    }

    #[inline]
    pub(crate) fn highest_round(&self) -> u64 {
        self.vertices.highest_round()
    }

    pub(crate) fn has_unordered_batches(&self) -> bool {
        !self.carriers.is_empty()
    }

    /// These vertices and their ancestors, as far as they are not ordered, the oldest first.
    pub(crate) fn history(&self, last: &[Ref]) -> Vec<Handle> {
        let mut open: BTreeSet<&Ref> = last.iter().filter(|it| !self.decided.covers(it)).collect();
        let mut history = Vec::new();
        let available = open.iter().rev().find(|reference| self.vertices.contains(reference));
        let top = available.map_or(0, |reference| reference.round);
        // The vertices of a round have mostly the same parents. For each round from the top down,
        // this has the authors whose vertices are already found or ordered.
        let mut exhausted: Vec<ValidatorSet> = Vec::new();
        // Parents are of earlier rounds, so no vertex comes twice.
        while let Some(reference) = open.pop_last() {
            let Some(handle) = self.find(reference) else { continue };
            let skipped = NEAR_DISTANCES.map(|distance| {
                let depth = (top - reference.round + distance) as usize;
                exhausted.get(depth).copied().unwrap_or_default()
            });
            for parent in self.vertex(handle).parents_except(skipped) {
                let is_ordered = self.decided.covers(parent);
                if is_ordered && !NEAR_DISTANCES.contains(&(reference.round - parent.round)) {
                    continue;
                }
                let depth = (top - parent.round) as usize;
                if exhausted.len() <= depth {
                    exhausted.resize(depth + 1, ValidatorSet::default());
                }
                if exhausted[depth].contains(parent.author) {
                    continue;
                }
                if !is_ordered {
                    open.insert(parent);
                }
                if is_ordered || !self.has_twin(parent) {
                    exhausted[depth].insert(parent.author);
                }
            }
            history.push(handle);
        }
        history.reverse();
        history
    }

    /// Adds a vertex, or replaces the one with its reference.
    pub(crate) fn insert(&mut self, vertex: SharedVertex, record: u64) -> Handle {
        let reference = vertex.reference();
        if !vertex.batches().is_empty() && !self.decided.covers(&reference) {
            self.carriers.insert(reference);
        }
        let handle = self.find(&reference).or_else(|| self.free.pop());
        let handle = handle.unwrap_or(Handle(self.stored.len()));
        if handle.0 == self.stored.len() {
            self.stored.push(None);
        }
        self.stored[handle.0] = Some(Stored { vertex, record });
        self.vertices.insert(reference, handle);
        handle
    }

    pub(crate) fn decide(&mut self, frontier: Frontier) {
        self.carriers.retain(|vertex| !frontier.covers(vertex));
        self.decided = frontier;
    }

    /// Removes the vertices that a new tip covers.
    pub(crate) fn certify(&mut self, frontier: Frontier) -> Vec<(Handle, Stored)> {
        self.certified = frontier;
        self.complete_groups = Default::default();
        let removed = self.vertices.remove_if(|reference| self.certified.covers(reference));
        self.free.extend(&removed);
        let mut take = |handle: Handle| self.stored[handle.0].take().expect("the handle is in use");
        removed.into_iter().map(|handle| (handle, take(handle))).collect()
    }

    /// Whether another vertex of the same round and author is here.
    fn has_twin(&self, reference: &Ref) -> bool {
        self.vertices.at(reference.round, reference.author).any(|(other, _)| other != reference)
    }
}

#[cfg(test)]
mod tests {
    use synod_consensus::engine::Rng;

    use super::*;
    use crate::Vertex;

    const AUTHORS: [u8; 5] = [0, 1, 64, 128, 254];

    /// Six rounds with twins, weak parents and gaps. The DAG lacks some of these vertices.
    fn draw_vertices(rng: &mut Rng) -> Vec<Vertex<u8>> {
        let mut all: Vec<Vertex<u8>> = Vec::new();
        for (round, author) in (1..=6).flat_map(|round| AUTHORS.map(|author| (round, author))) {
            for twin in 0..rng.below(3) as u8 {
                let parent_by = |author| {
                    let oldest = round - 1 - rng.below(3).min(round - 1);
                    let is_eligible =
                        |it: &Ref| it.author.0 == author && (oldest..round).contains(&it.round);
                    let eligible =
                        Vec::from_iter(all.iter().map(Vertex::reference).filter(is_eligible));
                    rng.pick(&eligible).copied()
                };
                let parents = AUTHORS.into_iter().filter_map(parent_by).collect();
                all.push(Vertex::unsigned(round, author, parents, twin));
            }
        }
        all
    }

    fn add_history(dag: &Dag, last: Ref, history: &mut BTreeSet<Ref>) {
        if let Some(vertex) = dag.get(&last).filter(|_| !dag.decided.covers(&last))
            && history.insert(last)
        {
            vertex.parents().iter().for_each(|parent| add_history(dag, *parent, history));
        }
    }

    #[test]
    fn a_new_vertex_gets_the_handle_of_a_deleted_one() {
        let [first, second, third] =
            [1, 2, 3].map(|round| Vertex::unsigned(round, 0, Vec::new(), 0));
        let mut dag = Dag::default();
        assert_eq!([&first, &second].map(|it| dag.insert(it.to_shared(), 0).0), [0, 1]);
        dag.certify(Frontier::default().after_link(first.reference()));
        assert_eq!(dag.insert(third.to_shared(), 0).0, 0);
        let round_of = |it: Vertex<u8>| Some(dag.get(&it.reference())?.reference().round);
        assert_eq!([first, second, third].map(round_of), [None, Some(2), Some(3)]);
    }

    #[test]
    fn histories_and_missing_parents_are_those_of_a_plain_search() {
        for seed in 0..200 {
            let rng = &mut Rng::new(seed, 0, "test");
            let all = draw_vertices(rng);
            let mut dag = Dag::default();
            for vertex in all.iter().filter(|_| rng.below(8) > 0) {
                dag.insert(vertex.to_shared(), 0);
            }
            let ordered =
                Vec::from_iter(all.iter().take(rng.below(8) as usize).map(Vertex::reference));
            let frontier = Frontier::default().after_history(Ref::first_of(3), &ordered, 255);
            dag.decide(frontier.clone());
            if seed % 2 == 0 {
                dag.certify(frontier);
            }
            for vertex in &all {
                let mut expected = BTreeSet::new();
                add_history(&dag, vertex.reference(), &mut expected);
                let history = dag.history(&[vertex.reference()]);
                let found = history.into_iter().map(|handle| dag.vertex(handle).reference());
                assert!(found.eq(expected), "seed {seed}");
                let lacking = vertex.parents.iter().copied().find(|parent| dag.lacks(parent));
                assert_eq!(dag.lacking_parent_of(&*vertex.to_shared()), lacking, "seed {seed}");
            }
        }
    }
}
