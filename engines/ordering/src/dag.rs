//! The vertices that are available: they are on disk, with their batches and with their ancestors
//! down to the last certified block.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::frontier::Frontier;
use crate::{Ref, ValidatorId, Vertex};

#[derive(Debug)]
pub(crate) struct Dag<D> {
    /// The vertices of each round that has any, in the order of their references.
    rounds: BTreeMap<u64, Vec<Stored<D>>>,
    /// The vertices that have batches and are beyond `decided`.
    carriers: BTreeSet<Ref>,
    /// The frontier of the tip. No validator needs what it covers, because it can fetch the blocks.
    certified: Frontier,
    /// The frontier of the last commit.
    decided: Frontier,
}

#[derive(Debug)]
pub(crate) struct Stored<D> {
    /// That of the vertex. A search need not follow a pointer for it.
    author: ValidatorId,
    pub(crate) vertex: Vertex<D>,
    pub(crate) record: u64,
}

impl<D> Dag<D> {
    pub(crate) fn new() -> Self {
        Self {
            rounds: BTreeMap::new(),
            carriers: BTreeSet::new(),
            certified: Frontier::default(),
            decided: Frontier::default(),
        }
    }

    pub(crate) const fn decided(&self) -> &Frontier {
        &self.decided
    }

    pub(crate) fn get(&self, reference: &Ref) -> Option<&Vertex<D>> {
        self.at(reference.round, reference.author).find(|it| it.reference() == *reference)
    }

    /// Whether a vertex is neither here nor so old that it is not needed.
    pub(crate) fn lacks(&self, reference: &Ref) -> bool {
        !self.certified.covers(reference) && self.get(reference).is_none()
    }

    pub(crate) fn of_round(&self, round: u64) -> impl Iterator<Item = &Vertex<D>> {
        self.round(round).iter().map(|stored| &stored.vertex)
    }

    /// The vertices of a round and author.
    pub(crate) fn at(&self, round: u64, author: ValidatorId) -> impl Iterator<Item = &Vertex<D>> {
        let round = self.round(round);
        let rest = &round[round.partition_point(|stored| stored.author < author)..];
        rest.iter().take_while(move |stored| stored.author == author).map(|stored| &stored.vertex)
    }

    /// The vertices of all earlier rounds, the oldest first.
    pub(crate) fn before(&self, round: u64) -> impl DoubleEndedIterator<Item = &Vertex<D>> {
        self.rounds.range(..round).flat_map(|(_, round)| round).map(|stored| &stored.vertex)
    }

    pub(crate) fn highest_round(&self) -> u64 {
        self.rounds.last_key_value().map_or(0, |(last, _)| *last)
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
        let mut last_of_author = [None; 1 << u8::BITS];
        // Parents are of earlier rounds, so no vertex comes twice.
        while let Some(reference) = open.pop_last() {
            let Some(vertex) = self.get(reference) else { continue };
            open.extend(vertex.parents.iter().filter(is_open).filter(|parent| {
                last_of_author[usize::from(parent.author.0)].replace(*parent) != Some(*parent)
            }));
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
        let round = self.rounds.entry(reference.round).or_default();
        let stored = Stored { author: reference.author, vertex, record };
        match round.binary_search_by_key(&reference, |stored| stored.vertex.reference()) {
            Ok(index) => round[index] = stored,
            Err(index) => round.insert(index, stored),
        }
    }

    pub(crate) fn decide(&mut self, frontier: Frontier) {
        self.carriers.retain(|vertex| !frontier.covers(vertex));
        self.decided = frontier;
    }

    /// Removes the vertices that a new tip covers.
    pub(crate) fn certify(&mut self, frontier: Frontier) -> Vec<Stored<D>> {
        let mut covered = Vec::new();
        self.rounds.retain(|_, round| {
            covered.extend(round.extract_if(.., |it| frontier.covers(&it.vertex.reference())));
            !round.is_empty()
        });
        self.certified = frontier;
        covered
    }

    fn round(&self, round: u64) -> &[Stored<D>] {
        self.rounds.get(&round).map_or(&[], Vec::as_slice)
    }
}
