//! The vertices that are available: they are on disk, with their batches and with their ancestors
//! down to the last certified block.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::authors::Authors;
use crate::frontier::Frontier;
use crate::{Ref, RefMap, ValidatorId, Vertex};

#[derive(Debug)]
pub(crate) struct Dag<D> {
    vertices: RefMap<Stored<D>>,
    /// The vertices that have batches and are beyond `decided`.
    carriers: BTreeSet<Ref>,
    /// The frontier of the tip. No validator needs what it covers, because it can fetch the blocks.
    certified: Frontier,
    /// The frontier of the last commit.
    decided: Frontier,
}

#[derive(Debug)]
pub(crate) struct Stored<D> {
    pub(crate) vertex: Vertex<D>,
    pub(crate) record: u64,
}

impl<D> Dag<D> {
    pub(crate) fn new() -> Self {
        Self {
            vertices: RefMap::default(),
            carriers: BTreeSet::new(),
            certified: Frontier::default(),
            decided: Frontier::default(),
        }
    }

    pub(crate) const fn decided(&self) -> &Frontier {
        &self.decided
    }

    pub(crate) const fn certified(&self) -> &Frontier {
        &self.certified
    }

    pub(crate) fn get(&self, reference: &Ref) -> Option<&Vertex<D>> {
        self.vertices.get(reference).map(|stored| &stored.vertex)
    }

    /// Whether a vertex is neither here nor so old that it is not needed.
    pub(crate) fn lacks(&self, reference: &Ref) -> bool {
        !self.certified.covers(reference) && !self.vertices.contains(reference)
    }

    /// Whether it [lacks](Self::lacks) a parent of a vertex that has passed its checks.
    pub(crate) fn lacks_parent_of(&self, vertex: &Vertex<D>) -> bool {
        // Nearly all are of the round before, and in the order of its vertices.
        let mut before = self.vertices.of_round(vertex.round - 1).iter();
        let mut needed = vertex.parents.iter().filter(|parent| !self.certified.covers(parent));
        !needed.all(|parent| match parent.round + 1 == vertex.round {
            true => before.any(|(reference, _)| reference == parent),
            false => self.vertices.contains(parent),
        })
    }

    pub(crate) fn of_round(&self, round: u64) -> impl Iterator<Item = &Vertex<D>> {
        self.vertices.of_round(round).iter().map(|(_, stored)| &stored.vertex)
    }

    /// The vertices of a round and author.
    pub(crate) fn at(&self, round: u64, author: ValidatorId) -> impl Iterator<Item = &Vertex<D>> {
        self.vertices.at(round, author).map(|(_, stored)| &stored.vertex)
    }

    /// The vertices of all earlier rounds, the oldest first.
    pub(crate) fn before(&self, round: u64) -> impl DoubleEndedIterator<Item = &Vertex<D>> {
        self.vertices.before(round).map(|(_, stored)| &stored.vertex)
    }

    pub(crate) fn highest_round(&self) -> u64 {
        self.vertices.highest_round()
    }

    pub(crate) fn has_unordered_batches(&self) -> bool {
        !self.carriers.is_empty()
    }

    /// These vertices and their ancestors, as far as they are not ordered, the oldest first.
    pub(crate) fn history(&self, last: &[Ref]) -> Vec<&Vertex<D>> {
        let mut open: BTreeSet<&Ref> = last.iter().filter(|it| !self.decided.covers(it)).collect();
        let mut history = Vec::new();
        let available = open.iter().rev().find(|reference| self.vertices.contains(reference));
        let top = available.map_or(0, |reference| reference.round);
        // The vertices of a round have mostly the same parents. For each round from the top down,
        // this has the authors whose vertices are already found or ordered.
        let mut exhausted: Vec<Authors> = Vec::new();
        // Parents are of earlier rounds, so no vertex comes twice.
        while let Some(reference) = open.pop_last() {
            let Some(vertex) = self.get(reference) else { continue };
            let before = exhausted.get((top - vertex.round) as usize + 1);
            for parent in vertex.parents_except(before.copied().unwrap_or_default()) {
                let is_ordered = self.decided.covers(parent);
                if is_ordered && parent.round + 1 < vertex.round {
                    continue;
                }
                let depth = (top - parent.round) as usize;
                if exhausted.len() <= depth {
                    exhausted.resize(depth + 1, Authors::default());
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
            history.push(vertex);
        }
        history.reverse();
        history
    }

    pub(crate) fn insert(&mut self, vertex: Vertex<D>, record: u64) {
        let reference = vertex.reference();
        if !vertex.batches.is_empty() && !self.decided.covers(&reference) {
            self.carriers.insert(reference);
        }
        self.vertices.insert(reference, Stored { vertex, record });
    }

    pub(crate) fn decide(&mut self, frontier: Frontier) {
        self.carriers.retain(|vertex| !frontier.covers(vertex));
        self.decided = frontier;
    }

    /// Removes the vertices that a new tip covers.
    pub(crate) fn certify(&mut self, frontier: Frontier) -> Vec<Stored<D>> {
        self.certified = frontier;
        self.vertices.remove_if(|reference| self.certified.covers(reference))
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

    const AUTHORS: [u8; 5] = [0, 1, 2, 64, 127];

    /// Six rounds with twins, weak parents and gaps. The DAG lacks some of these vertices.
    fn draw_vertices(rng: &mut Rng) -> Vec<Vertex<u8>> {
        let mut all: Vec<Vertex<u8>> = Vec::new();
        for (round, author) in (1..=6).flat_map(|round| AUTHORS.map(|author| (round, author))) {
            for twin in 0..rng.below(3) as u8 {
                let parent_by = |author| {
                    let oldest = round - 1 - rng.below(2).min(round - 1);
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

    fn add_history(dag: &Dag<u8>, last: Ref, history: &mut BTreeSet<Ref>) {
        if let Some(vertex) = dag.get(&last).filter(|_| !dag.decided.covers(&last))
            && history.insert(last)
        {
            vertex.parents.iter().for_each(|parent| add_history(dag, *parent, history));
        }
    }

    #[test]
    fn histories_and_missing_parents_are_those_of_a_plain_search() {
        for seed in 0..200 {
            let rng = &mut Rng::new(seed, 0, "test");
            let all = draw_vertices(rng);
            let mut dag = Dag::new();
            all.iter().filter(|_| rng.below(8) > 0).for_each(|it| dag.insert(it.clone(), 0));
            let ordered =
                Vec::from_iter(all.iter().take(rng.below(8) as usize).map(Vertex::reference));
            let frontier = Frontier::default().after_history(Ref::first_of(3), &ordered, 128);
            dag.decide(frontier.clone());
            if seed % 2 == 0 {
                dag.certify(frontier);
            }
            for vertex in &all {
                let mut expected = BTreeSet::new();
                add_history(&dag, vertex.reference(), &mut expected);
                let history = dag.history(&[vertex.reference()]);
                assert!(history.into_iter().map(Vertex::reference).eq(expected), "seed {seed}");
                let lacks_one = vertex.parents.iter().any(|parent| dag.lacks(parent));
                assert_eq!(dag.lacks_parent_of(vertex), lacks_one, "seed {seed}");
            }
        }
    }
}
