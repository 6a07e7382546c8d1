//! The vertices that are available: they are on disk, with their batches and with their ancestors
//! down to the last certified block.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::frontier::Frontier;
use crate::{Ref, RefMap, ValidatorId, Vertex};

/// A walk through the DAG remembers the last parent of this many authors.
const REMEMBERED: usize = 128;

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

    pub(crate) fn get(&self, reference: &Ref) -> Option<&Vertex<D>> {
        self.vertices.get(reference).map(|stored| &stored.vertex)
    }

    /// Whether a vertex is neither here nor so old that it is not needed.
    pub(crate) fn lacks(&self, reference: &Ref) -> bool {
        !self.certified.covers(reference) && !self.vertices.contains(reference)
    }

    pub(crate) fn of_round(&self, round: u64) -> impl Iterator<Item = &Vertex<D>> {
        self.vertices.of_round(round).iter().map(|(_, stored)| &stored.vertex)
    }

    /// The vertices of a round and author.
    pub(crate) fn at(&self, round: u64, author: ValidatorId) -> impl Iterator<Item = &Vertex<D>> {
        self.vertices.at(round, author).map(|stored| &stored.vertex)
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
        let is_open = |reference: &&Ref| !self.decided.covers(reference);
        let mut open: BTreeSet<&Ref> = last.iter().filter(is_open).collect();
        let mut history = Vec::new();
        // The vertices of a round have mostly the same parents, and the set is slow to notice that.
        let mut last_of_author = [None; REMEMBERED];
        // Parents are of earlier rounds, so no vertex comes twice.
        while let Some(reference) = open.pop_last() {
            let Some(vertex) = self.get(reference) else { continue };
            for parent in vertex.parents.iter().filter(is_open) {
                let last = &mut last_of_author[usize::from(parent.author.0) % REMEMBERED];
                if *last != Some(parent) {
                    *last = Some(parent);
                    open.insert(parent);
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
}
