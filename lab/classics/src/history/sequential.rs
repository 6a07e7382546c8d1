//! Sequential consistency (Lamport 1979), by a search over the interleavings of the processes.
//!
//! A write may come only when all reads of the value that it replaces have come. So the set of
//! operations that have come determines all else, and the search visits each such set once. A read
//! that can come does so at once, which loses nothing.

use std::collections::{BTreeMap, BTreeSet};

use super::{Answer, History};

/// The search gives up after so many steps, which take about a second.
const STEPS_MAX: usize = 20_000_000;

/// A node of the search.
#[derive(Clone)]
struct Prefix<'a> {
    /// For each chain, the number of its operations that have come.
    taken: Vec<usize>,
    /// For each key, the number of reads of its value that have not come.
    awaited: BTreeMap<&'a String, usize>,
}

struct Search<'a> {
    history: &'a History,
    chains: Vec<Vec<usize>>,
    places: Vec<(usize, usize)>,
    predecessors: Vec<Option<usize>>,
    readers: Vec<usize>,
}

impl History {
    /// Whether one order of all operations keeps the order of each process, and has each read see
    /// the last write before it.
    pub fn sequential(&self) -> Answer {
        match self.causal() {
            no @ Answer::No(_) => no,
            // By their times alone, operations of a process that touch are concurrent.
            _ if self.linearizable() == Answer::Yes && !self.has_ties() => Answer::Yes,
            _ => self.search_order(),
        }
    }

    pub(super) fn search_order(&self) -> Answer {
        let (search, start) = Search::new(self);
        let mut stack = vec![start];
        let mut seen = BTreeSet::new();
        let mut steps = 0;
        while let Some(mut prefix) = stack.pop() {
            while let Some(read) =
                search.enabled(&prefix).find(|index| !self.operations[*index].is_write)
            {
                search.take(&mut prefix, read);
                steps += search.chains.len();
            }
            if prefix.taken.iter().sum::<usize>() == self.operations.len() {
                return Answer::Yes;
            }
            let mut writes: Vec<usize> = search.enabled(&prefix).collect();
            // The write that began first is tried first.
            writes.sort_unstable_by(|one, other| other.cmp(one));
            steps += (1 + writes.len()) * (search.chains.len() + prefix.awaited.len());
            if steps > STEPS_MAX {
                return Answer::Undecided(format!("no order was found in {STEPS_MAX} steps"));
            }
            for write in writes {
                let mut longer = prefix.clone();
                search.take(&mut longer, write);
                stack.extend(seen.insert(longer.taken.clone()).then_some(longer));
            }
        }
        Answer::No("no order of all operations explains all reads".into())
    }
}

impl<'a> Search<'a> {
    fn new(history: &'a History) -> (Self, Prefix<'a>) {
        let operations = &history.operations;
        let chains = history.chains();
        let places = history.places(&chains);
        let mut readers = vec![0; operations.len()];
        let mut awaited = BTreeMap::new();
        for (read, source) in operations.iter().zip(&history.sources).filter(|(it, _)| !it.is_write)
        {
            *source.flatten().map_or_else(
                || awaited.entry(&read.key).or_default(),
                |write| &mut readers[write],
            ) += 1;
        }
        let start = Prefix { taken: vec![0; chains.len()], awaited };
        (Self { history, chains, places, predecessors: history.predecessors(), readers }, start)
    }

    /// The operations that can come next.
    fn enabled(&self, prefix: &Prefix<'_>) -> impl Iterator<Item = usize> + use<> {
        let has_come = |index: usize| self.places[index].1 < prefix.taken[self.places[index].0];
        let can_come = |&index: &usize| {
            let operation = &self.history.operations[index];
            let is_free = || prefix.awaited.get(&operation.key).is_none_or(|reads| *reads == 0);
            let sees_its_write = || self.history.sources[index].flatten().is_none_or(has_come);
            self.predecessors[index].is_none_or(has_come)
                && if operation.is_write { is_free() } else { sees_its_write() }
        };
        let next = self
            .chains
            .iter()
            .zip(&prefix.taken)
            .filter_map(|(chain, taken)| chain.get(*taken).copied());
        next.filter(can_come).collect::<Vec<_>>().into_iter()
    }

    fn take(&self, prefix: &mut Prefix<'a>, index: usize) {
        let operation = &self.history.operations[index];
        prefix.taken[self.places[index].0] += 1;
        let awaited = prefix.awaited.entry(&operation.key).or_default();
        *awaited = if operation.is_write { self.readers[index] } else { *awaited - 1 };
    }
}
