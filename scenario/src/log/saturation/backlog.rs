//! Tells whether a run has kept up with its load.
//!
//! Counting commits is not enough: a pipeline takes time to fill, and blocks may come at random.
//! A run has fallen behind if even the smallest backlog grows from each quarter to the next. A
//! quarter without commits is a stall or a wait for a block, and proves nothing.

use std::ops::Range;

use synod_machine::Time;

use crate::log::{RunLog, ratio, secs};

/// The commits as a share of the arrivals, if the run has fallen behind in its window, or in the
/// last half of that.
pub(super) fn carried_share(log: &RunLog) -> Option<f64> {
    let transactions = log.transactions.as_ref()?;
    let waiting = || transactions.iter().filter(|tx| tx.accepted.is_some() && !tx.is_dropped);
    let mut arrivals = Vec::from_iter(waiting().filter_map(|tx| tx.submitted.or(tx.accepted)));
    let mut commits = Vec::from_iter(waiting().filter_map(|tx| tx.committed));
    arrivals.sort_unstable();
    commits.sort_unstable();
    let start = log.window.start.max(*commits.first()?);
    let end = log.window.end.min(*arrivals.last()?);
    if start >= end {
        return None;
    }
    let queue = Queue { arrivals, commits };
    let middle = start + end.since(start) / 2;
    queue.carried_share(start..end).or_else(|| queue.carried_share(middle..end))
}

/// The times of a run's transactions. Both lists are sorted, and neither is empty.
struct Queue {
    arrivals: Vec<Time>,
    commits: Vec<Time>,
}

impl Queue {
    fn carried_share(&self, span: Range<Time>) -> Option<f64> {
        let length = span.end.since(span.start);
        let mut backlogs = Vec::new();
        for quarter in 0..4_u32 {
            let from = span.start + length / 4 * quarter;
            backlogs.push(self.least_backlog(&(from..from + length / 4))?);
        }
        let [arrived, committed] = [&self.arrivals, &self.commits]
            .map(|times| count_until(times, span.end) - count_until(times, span.start));
        let grows = backlogs.windows(2).all(|it| it[1] - it[0] > GROWTH_MIN * arrived / 4.0);
        let first_wait = secs(self.commits[0].since(self.arrivals[0].min(self.commits[0])));
        let pipeline = arrived / secs(length) * first_wait;
        let is_behind = grows && backlogs[3] > PIPELINES_MAX * pipeline && committed < arrived;
        ratio(committed, arrived).filter(|_| is_behind)
    }

    /// The fewest transactions that a commit within `span` has left waiting.
    fn least_backlog(&self, span: &Range<Time>) -> Option<f64> {
        let blocks = self.commits.chunk_by(Time::eq).map(|block| block[0]);
        let backlog = |at| count_until(&self.arrivals, at) - count_until(&self.commits, at);
        blocks.filter(|at| span.contains(at)).map(backlog).reduce(f64::min)
    }
}

fn count_until(times: &[Time], end: Time) -> f64 {
    times.partition_point(|at| *at <= end) as f64
}

/// The backlog must grow by this share of the arrivals.
const GROWTH_MIN: f64 = 0.03;
/// What arrives during the wait of the first transaction is always on its way. Blocks that come at
/// random seldom leave this many times as much.
const PIPELINES_MAX: f64 = 3.0;
