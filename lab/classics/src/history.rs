//! Histories of reads and writes, and checkers of their consistency.
//!
//! Each key is a register, and no value is written twice to one key, so a read names the write that
//! it has seen. With that, linearizability and causal consistency take polynomial time. Sequential
//! consistency stays NP-complete (Gibbons and Korach, "Testing Shared Memories", 1997), so its
//! search has a bound, beyond which it is undecided. So has the search among operations that a
//! coarse clock gives the same time.

mod causal;
mod drawing;
mod file;
mod linearizable;
mod sequential;
mod slide;
#[cfg(test)]
mod tests;
mod ties;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::Serialize;

pub use self::file::{HistoryError, OPERATIONS_MAX, PROCESSES_MAX};

/// A read or a write.
#[derive(Clone, Debug, PartialEq)]
pub struct Operation {
    /// The client. Its operations do not overlap, unless one never ends.
    pub process: String,
    /// Whether it is a write.
    pub is_write: bool,
    /// The register.
    pub key: String,
    /// What is written or read. `None` is the value before the first write.
    pub value: Option<String>,
    /// When it was invoked.
    pub begin: f64,
    /// When it returned. Infinite for a write without an answer, which may take effect at any later
    /// time, or never.
    pub end: f64,
}

/// Operations, in the order in which they began.
#[derive(Clone, Debug)]
pub struct History {
    operations: Vec<Operation>,
    /// For each operation, the index of the write whose value it has; for a write, its own.
    /// `Some(None)` for the first value, and `None` for a value that nobody has written.
    sources: Vec<Option<Option<usize>>>,
    times: Times,
    /// The keys and values of the writes that failed. They are no operations.
    failed_writes: BTreeSet<(String, String)>,
    origin: u128,
    warnings: Vec<String>,
}

/// What the times of a history's operations are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Times {
    /// The columns in which a slide has them.
    Columns,
    /// Times of a clock.
    Given,
    /// Only places in the diagram. Nothing is known but the order of each process.
    Unknown,
}

/// What a checker says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "answer", content = "reason", rename_all = "lowercase")]
pub enum Answer {
    /// The history has the property.
    Yes,
    /// It has not, for this reason.
    No(String),
    /// The checker cannot tell, for this reason.
    Undecided(String),
}

impl History {
    /// A history in which no value is written twice to a key. Writes without an answer that nobody
    /// has read are dropped.
    pub(crate) fn new(mut operations: Vec<Operation>) -> Self {
        let name = |it: &Operation| (it.key.clone(), it.value.clone());
        let read: BTreeSet<_> = operations.iter().filter(|it| !it.is_write).map(name).collect();
        operations.retain(|it| it.end.is_finite() || read.contains(&name(it)));
        operations.sort_by(Operation::order);
        let writes: BTreeMap<_, _> = operations
            .iter()
            .zip(0..)
            .filter(|(it, _)| it.is_write)
            .map(|(it, at)| (name(it), at))
            .collect();
        let source = |it: &Operation| {
            if it.value.is_none() { Some(None) } else { writes.get(&name(it)).copied().map(Some) }
        };
        Self {
            sources: operations.iter().map(source).collect(),
            operations,
            times: Times::Given,
            failed_writes: BTreeSet::new(),
            origin: 0,
            warnings: Vec::new(),
        }
    }

    /// The time in the file from which its times count. It is 0 unless they have more digits than a
    /// float.
    pub const fn origin(&self) -> u128 {
        self.origin
    }

    /// What its file has and is not used, such as a column.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// What its times are.
    pub const fn times(&self) -> Times {
        self.times
    }

    /// The operations that count.
    pub fn operations(&self) -> &[Operation] {
        &self.operations
    }

    /// The answers of all checkers, from the strongest property to the weakest.
    pub fn check(&self) -> [(&'static str, Answer); 4] {
        let has_times = self.times != Times::Unknown;
        let needs_times = || Answer::Undecided("that depends on when the operations happen".into());
        let by_times = has_times.then(|| self.linearizable_with_ties(ties::STEPS_MAX));
        let (linearizable, sequential) = match by_times {
            Some(Answer::Yes) => (Answer::Yes, Answer::Yes),
            Some(answer) => match (answer, self.sequential()) {
                (Answer::Undecided(_), no @ Answer::No(_)) => (no.clone(), no),
                both => both,
            },
            None => match self.sequential() {
                no @ Answer::No(_) => (no.clone(), no),
                weaker => (needs_times(), weaker),
            },
        };
        [
            ("linearizable", linearizable),
            ("sequentially consistent", sequential),
            ("causally consistent", self.causal()),
            ("convergent", if has_times { self.convergent() } else { needs_times() }),
        ]
    }

    /// Eventual convergence, as far as a finite history shows it: after the last write to a key has
    /// ended, the last reads of all processes agree.
    pub fn convergent(&self) -> Answer {
        let mut is_shown = false;
        for (key, operations) in self.by(|it| &it.key) {
            let operations = || operations.iter().map(|index| &self.operations[*index]);
            let quiet =
                operations().filter(|it| it.is_write).map(|it| it.end).fold(f64::MIN, f64::max);
            let last: BTreeMap<_, _> = operations()
                .filter(|it| !it.is_write && it.begin > quiet)
                .map(|it| (&it.process, it))
                .collect();
            let last: Vec<&Operation> = last.into_values().collect();
            if let Some(pair) = last.windows(2).find(|pair| pair[0].value != pair[1].value) {
                return Answer::No(format!(
                    "the last reads of {key} differ: {}, and {}",
                    pair[0], pair[1]
                ));
            }
            if last.len() > 1 && last[0].value.is_none() && quiet > f64::MIN {
                return Answer::No(format!(
                    "all writes to {key} are lost: in the end, {}",
                    last[0]
                ));
            }
            is_shown |= last.len() > 1;
        }
        if is_shown {
            self.thin_air().unwrap_or(Answer::Yes)
        } else {
            Answer::Undecided("no two processes read a key after its last write".into())
        }
    }

    /// A read of a value that nobody has written violates every property.
    fn thin_air(&self) -> Option<Answer> {
        let read = &self.operations[self.sources.iter().position(Option::is_none)?];
        let name = (read.key.clone(), read.value.clone().unwrap_or_default());
        Some(Answer::No(match self.failed_writes.contains(&name) {
            true => format!("{read}, whose write has failed"),
            false => format!("{read}, which nobody has written"),
        }))
    }

    /// The indices of the operations, grouped by a field.
    fn by(&self, field: impl Fn(&Operation) -> &String) -> BTreeMap<&String, Vec<usize>> {
        let mut groups: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        self.operations
            .iter()
            .enumerate()
            .for_each(|(index, it)| groups.entry(field(it)).or_default().push(index));
        groups
    }

    /// The operations of each process. A write without an answer is a chain of its own, since
    /// nothing has to follow it.
    fn chains(&self) -> Vec<Vec<usize>> {
        let has_end = |index: &usize| self.operations[*index].end.is_finite();
        let mut chains: Vec<Vec<usize>> = self.by(|it| &it.process).into_values().collect();
        chains.iter_mut().for_each(|chain| chain.retain(has_end));
        chains.extend(
            (0..self.operations.len()).filter(|index| !has_end(index)).map(|index| vec![index]),
        );
        chains
    }

    /// For each operation, its chain and its place there.
    fn places(&self, chains: &[Vec<usize>]) -> Vec<(usize, usize)> {
        let mut places = vec![(0, 0); self.operations.len()];
        for (chain, members) in chains.iter().enumerate() {
            members.iter().enumerate().for_each(|(place, index)| places[*index] = (chain, place));
        }
        places
    }

    /// For each operation, the last earlier one of its process that has returned.
    fn predecessors(&self) -> Vec<Option<usize>> {
        let mut returned: BTreeMap<&String, Vec<usize>> = BTreeMap::new();
        let mut predecessors = Vec::new();
        for (index, operation) in self.operations.iter().enumerate() {
            let own = returned.entry(&operation.process).or_default();
            if operation.end.is_finite() {
                predecessors.push(own.last().copied());
                own.push(index);
            } else {
                // One that begins together with a write without an answer may well follow it.
                let is_earlier = |other: &usize| {
                    let other = &self.operations[*other];
                    other.begin < operation.begin && other.end <= operation.begin
                };
                predecessors.push(own[..own.partition_point(is_earlier)].last().copied());
            }
        }
        predecessors
    }

    /// Whether some operation begins at the time at which the last one of its process has ended.
    fn has_ties(&self) -> bool {
        let touches = |(operation, earlier): (&Operation, Option<usize>)| {
            earlier.is_some_and(|earlier| self.operations[earlier].end >= operation.begin)
        };
        self.operations.iter().zip(self.predecessors()).any(touches)
    }
}

impl Operation {
    fn order(&self, other: &Self) -> std::cmp::Ordering {
        self.begin.total_cmp(&other.begin).then(self.end.total_cmp(&other.end))
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.is_write { "writes" } else { "reads" };
        let value = self.value.as_deref().unwrap_or("nothing");
        write!(f, "{} {verb} {} = {value} at {}", self.process, self.key, self.begin)
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Yes => f.write_str("yes"),
            Self::No(reason) => write!(f, "no: {reason}"),
            Self::Undecided(reason) => write!(f, "undecided: {reason}"),
        }
    }
}
