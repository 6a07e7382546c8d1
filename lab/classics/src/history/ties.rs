//! Linearizability where a clock is coarse, so that an operation often begins at the time at which
//! the last one of its process has ended.
//!
//! Zones take two such operations for concurrent. Their order ties keys together, and if all times
//! are equal, the question is that of sequential consistency. So this is a search for one order of
//! all operations. It goes forward in time, and seldom has a choice:
//!
//! - A read comes as soon as it can, and so does a write that all its reads can follow at once.
//! - Any other write occupies its key, and comes only when the operation that ends next waits for
//!   it. The choice is among a stubborn set (Valmari 1991) of the writes that may come before it.

use std::collections::BTreeSet;

use super::{Answer, History, Operation};

/// The search gives up after so many steps, which take a few seconds.
pub(super) const STEPS_MAX: usize = 50_000_000;

/// A write and its reads.
#[derive(Clone, Default)]
struct Cluster {
    /// In the order of their beginnings.
    reads: Vec<usize>,
    first_end: f64,
    last_begin: f64,
    /// Its place among all operations by `first_end`.
    rank: usize,
}

/// What is still to come of a key.
#[derive(Clone, Default)]
struct Register {
    /// The reads of its present value.
    awaited: BTreeSet<usize>,
    /// Its writes, in the order of their beginnings.
    writes: BTreeSet<usize>,
    /// Its writes, each after the rank of its cluster.
    by_first_end: BTreeSet<(usize, usize)>,
}

struct Search<'a> {
    operations: &'a [Operation],
    sources: Vec<Option<usize>>,
    chains: Vec<Vec<usize>>,
    places: Vec<(usize, usize)>,
    predecessors: Vec<Option<usize>>,
    /// For each operation, the index of its register.
    keys: Vec<usize>,
    /// By the index of the write.
    clusters: Vec<Cluster>,
    registers: Vec<Register>,
    /// For each chain, the number of its operations that have come.
    taken: Vec<usize>,
    /// The operations that have come.
    order: Vec<usize>,
    /// The work spent on choices. Operations that come without one do not count.
    steps: usize,
}

/// A place in the search where several writes could come next.
struct Choice {
    /// The number of operations before it.
    len: usize,
    /// The writes that were not tried yet, the best one last.
    writes: Vec<usize>,
}

impl History {
    /// Whether one order of all operations keeps their times and the order of each process, and has
    /// each read see the last write before it.
    pub(super) fn linearizable_with_ties(&self, steps_max: usize) -> Answer {
        match self.linearizable() {
            Answer::Yes if self.has_ties() => match self.causal() {
                Answer::Yes => Search::new(self).run(steps_max),
                no => no,
            },
            answer => answer,
        }
    }
}

impl<'a> Search<'a> {
    fn new(history: &'a History) -> Self {
        let operations = &history.operations[..];
        let sources: Vec<_> = history.sources.iter().map(|source| source.flatten()).collect();
        let by_key = history.by(|it| &it.key);
        let mut keys = vec![0; operations.len()];
        for (key, members) in by_key.values().enumerate() {
            members.iter().for_each(|index| keys[*index] = key);
        }
        let mut registers = vec![Register::default(); by_key.len()];
        let alone = |it: &Operation| Cluster {
            first_end: it.end,
            last_begin: it.begin,
            ..Cluster::default()
        };
        let mut clusters: Vec<Cluster> = operations.iter().map(alone).collect();
        for (index, read) in operations.iter().enumerate().filter(|(_, it)| !it.is_write) {
            let Some(write) = sources[index] else {
                registers[keys[index]].awaited.insert(index);
                continue;
            };
            let cluster = &mut clusters[write];
            cluster.reads.push(index);
            cluster.first_end = cluster.first_end.min(read.end);
            cluster.last_begin = cluster.last_begin.max(read.begin);
        }
        let mut writes: Vec<usize> =
            (0..keys.len()).filter(|it| operations[*it].is_write).collect();
        writes
            .sort_by(|one, other| clusters[*one].first_end.total_cmp(&clusters[*other].first_end));
        for (rank, write) in writes.into_iter().enumerate() {
            clusters[write].rank = rank;
            registers[keys[write]].writes.insert(write);
            registers[keys[write]].by_first_end.insert((rank, write));
        }
        let chains = history.chains();
        Self {
            operations,
            sources,
            places: history.places(&chains),
            predecessors: history.predecessors(),
            keys,
            clusters,
            registers,
            taken: vec![0; chains.len()],
            chains,
            order: Vec::new(),
            steps: 0,
        }
    }

    fn run(mut self, steps_max: usize) -> Answer {
        let mut choices: Vec<Choice> = Vec::new();
        let mut seen = BTreeSet::new();
        let mut furthest = 0.0;
        loop {
            let Some(due) = self.take_harmless() else { return Answer::Yes };
            furthest = self.operations[due].end.max(furthest);
            let writes = self.stubborn_writes(due);
            if writes.len() < 2 || seen.insert(self.taken.clone()) {
                self.steps += writes.len().saturating_sub(1) * self.chains.len();
                choices.push(Choice { len: self.order.len(), writes });
            }
            loop {
                let Some(choice) = choices.last_mut() else {
                    return Answer::No(format!(
                        "no order that keeps that of each process explains the reads up to time \
                         {furthest}"
                    ));
                };
                let Some(write) = choice.writes.pop() else {
                    choices.pop();
                    continue;
                };
                self.steps += (self.order.len() - choice.len) * self.chains.len();
                if self.steps > steps_max {
                    return Answer::Undecided(format!(
                        "too many operations share the time {furthest}; use a finer clock"
                    ));
                }
                self.undo(choice.len);
                self.take(write);
                if !self.is_deadlocked(write) {
                    break;
                }
            }
        }
    }

    /// Takes all operations that keep no other from coming. Returns the one that is then due.
    fn take_harmless(&mut self) -> Option<usize> {
        loop {
            let due = self.due()?;
            let before = self.order.len();
            for chain in 0..self.chains.len() {
                while let Some(next) = self.next_of(chain)
                    && self.take_with_reads(next, due)
                {}
            }
            if self.order.len() == before {
                return Some(due);
            }
        }
    }

    /// Takes an operation and all its reads, or nothing.
    fn take_with_reads(&mut self, index: usize, due: usize) -> bool {
        let before = self.order.len();
        if self.clusters[index].last_begin > self.operations[due].end {
            return false;
        }
        for at in 0..=self.clusters[index].reads.len() {
            let next = at.checked_sub(1).map_or(index, |read| self.clusters[index].reads[read]);
            if self.blocker(next, due).is_some() {
                self.undo(before);
                return false;
            }
            self.take(next);
        }
        true
    }

    /// The writes of which one can come next if any order is left, the most promising one last.
    fn stubborn_writes(&mut self, due: usize) -> Vec<usize> {
        let now = self.operations[due].end;
        let mut writes = Vec::new();
        let mut reached = BTreeSet::from([due]);
        let mut stack = vec![due];
        while let Some(index) = stack.pop() {
            self.steps += 1;
            if let Some(blocker) = self.blocker(index, due) {
                stack.extend(reached.insert(blocker).then_some(blocker));
                continue;
            }
            writes.push(index);
            let rivals = self.registers[self.keys[index]].writes.iter().copied();
            let rivals = rivals.take_while(|rival| self.operations[*rival].begin <= now);
            let rivals = rivals.inspect(|_| self.steps += 1);
            let first_end = self.clusters[index].first_end;
            let earlier = rivals.filter(|rival| self.clusters[*rival].last_begin <= first_end);
            stack.extend(earlier.filter(|rival| reached.insert(*rival)));
        }
        // The write whose reads are over first frees its key first.
        let last = |write: &usize| self.clusters[*write].reads.last().copied().max(Some(*write));
        writes.sort_by_key(|write| std::cmp::Reverse(last(write)));
        writes
    }

    /// Whether a read of the last write waits, through whatever, for another write to its key.
    fn is_deadlocked(&mut self, write: usize) -> bool {
        let Some(due) = self.due() else { return false };
        let has_begun = |index: &usize| self.operations[*index].begin <= self.operations[due].end;
        let mut stack: Vec<usize> =
            self.clusters[write].reads.iter().copied().take_while(has_begun).collect();
        let mut reached = BTreeSet::new();
        while let Some(index) = stack.pop() {
            self.steps += 1;
            if self.has_come(index) || !reached.insert(index) {
                continue;
            }
            stack.extend(self.predecessors[index]);
            if !self.operations[index].is_write {
                stack.extend(self.sources[index]);
            } else if self.keys[index] == self.keys[write] {
                return true;
            } else {
                let awaited = self.registers[self.keys[index]].awaited.iter().copied();
                stack.extend(awaited.take_while(has_begun));
            }
        }
        false
    }

    /// The operation that ends first among those that have not come.
    fn due(&self) -> Option<usize> {
        let next = (0..self.chains.len()).filter_map(|chain| self.next_of(chain));
        next.min_by(|one, other| self.operations[*one].end.total_cmp(&self.operations[*other].end))
    }

    /// An operation that has not come, and must come before this one.
    fn blocker(&self, index: usize, due: usize) -> Option<usize> {
        let operation = &self.operations[index];
        if operation.begin > self.operations[due].end {
            return Some(due);
        }
        let missing = |other: Option<usize>| other.filter(|other| !self.has_come(*other));
        if !operation.is_write {
            return missing(self.predecessors[index]).or(missing(self.sources[index]));
        }
        let register = &self.registers[self.keys[index]];
        let earlier_write = || {
            let (_, first) = register.by_first_end.iter().find(|(_, other)| *other != index)?;
            (self.clusters[*first].first_end < self.clusters[index].last_begin).then_some(*first)
        };
        register
            .awaited
            .last()
            .copied()
            .or(missing(self.predecessors[index]))
            .or_else(earlier_write)
    }

    fn next_of(&self, chain: usize) -> Option<usize> {
        self.chains[chain].get(self.taken[chain]).copied()
    }

    fn has_come(&self, index: usize) -> bool {
        let (chain, place) = self.places[index];
        place < self.taken[chain]
    }

    fn take(&mut self, index: usize) {
        let register = &mut self.registers[self.keys[index]];
        if self.operations[index].is_write {
            register.writes.remove(&index);
            register.by_first_end.remove(&(self.clusters[index].rank, index));
            register.awaited.extend(&self.clusters[index].reads);
        } else {
            register.awaited.remove(&index);
        }
        self.taken[self.places[index].0] += 1;
        self.order.push(index);
    }

    /// Takes back all operations but the first `len`.
    fn undo(&mut self, len: usize) {
        for index in self.order.drain(len..).rev() {
            let register = &mut self.registers[self.keys[index]];
            if self.operations[index].is_write {
                register.writes.insert(index);
                register.by_first_end.insert((self.clusters[index].rank, index));
                register.awaited.clear();
            } else {
                register.awaited.insert(index);
            }
            self.taken[self.places[index].0] -= 1;
        }
    }
}
