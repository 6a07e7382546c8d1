//! The vertices that are available: they are on disk, with their batches and with their ancestors
//! down to the last certified block.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::frontier::Frontier;
use crate::{Ref, Vertex};

#[derive(Debug)]
pub(crate) struct Dag<D> {
    vertices: BTreeMap<Ref, Stored<D>>,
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
            vertices: BTreeMap::new(),
            carriers: BTreeSet::new(),
            certified: Frontier::default(),
            decided: Frontier::default(),
        }
    }

    pub(crate) const fn decided(&self) -> &Frontier {
        &self.decided
    }

    pub(crate) fn get(&self, reference: &Ref) -> Option<&Vertex<D>> {
        self.vertices.get(reference).map(|stored| &stored.vertex)
    }

    /// Whether a vertex is neither here nor so old that it is not needed.
    pub(crate) fn lacks(&self, reference: &Ref) -> bool {
        !self.certified.covers(reference) && !self.vertices.contains_key(reference)
    }

    /// The vertices from `first` on, and before `end`.
    pub(crate) fn between(
        &self,
        first: Ref,
        end: Ref,
    ) -> impl DoubleEndedIterator<Item = &Vertex<D>> {
        self.vertices.range(first..end).map(|(_, stored)| &stored.vertex)
    }

    pub(crate) fn highest_round(&self) -> u64 {
        self.vertices.last_key_value().map_or(0, |(last, _)| last.round)
    }

    pub(crate) fn has_unordered_batches(&self) -> bool {
        !self.carriers.is_empty()
    }

    /// These vertices and their ancestors, as far as they are not ordered, the oldest first.
    pub(crate) fn history(&self, last: &[Ref]) -> Vec<&Vertex<D>> {
        let is_open = |reference: &&Ref| !self.decided.covers(reference);
        let mut open: BTreeSet<&Ref> = last.iter().filter(is_open).collect();
        let mut history = Vec::new();
        // Parents are of earlier rounds, so no vertex comes twice.
        while let Some(reference) = open.pop_last() {
            let Some(vertex) = self.get(reference) else { continue };
            open.extend(vertex.parents.iter().filter(is_open));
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
        let covered = self.vertices.keys().filter(|vertex| frontier.covers(vertex));
        let covered: Vec<Ref> = covered.copied().collect();
        self.certified = frontier;
        covered.iter().filter_map(|vertex| self.vertices.remove(vertex)).collect()
    }
}
