//! The estimators of throughput.

use std::ops::Range;

use synod_machine::Time;

use super::{LoggedTx, secs};

/// How throughput is estimated from the times of commits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Throughput {
    /// All commits within the window, divided by its length. It needs a warm-up that has filled the
    /// pipeline, which costs the simulator little.
    #[default]
    InWindow,
    /// The rate of the window's own transactions between two commits ([`carried_per_second`]). It
    /// suits the short windows of real nodes.
    BetweenCommits,
    /// The commits within the [time under load](super::RunLog::under_load), divided by its length.
    /// It suits whole runs, which may idle before and after their load.
    UnderLoad,
}

impl Throughput {
    /// The transactions per second.
    pub(super) fn of(self, transactions: &[LoggedTx], window: &Range<Time>) -> f64 {
        let span = secs(window.end.since(window.start));
        let commit = |tx: &LoggedTx| tx.committed.filter(|at| window.contains(at));
        if matches!(self, Self::InWindow | Self::UnderLoad) {
            return transactions.iter().filter_map(commit).count() as f64 / span;
        }
        let own = || transactions.iter().filter(|tx| tx.is_accepted_in(window));
        let mut commits: Vec<Time> = own().filter_map(commit).collect();
        commits.sort_unstable();
        let mut count = 0;
        // The transactions of a block are one step.
        let steps = commits.chunk_by(Time::eq).map(|block| {
            count += block.len() as u64;
            (secs(block[0].since(window.start)), count)
        });
        carried_per_second(&steps.collect::<Vec<_>>(), own().count() as f64 / span, span)
    }
}

/// The rate of confirmations in a window of `span` seconds, with `offered` transactions per second.
/// `confirmed` has their number each time that it grew, with the seconds since the window began.
///
/// The rate is taken between two commits. Before the first commit, the window's transactions are
/// still on their way, and after the last they wait for a block. With crashed leaders, commits also
/// come in bursts, and the window may end before a burst has cleared the backlog. So each end is
/// the nearby commit that leaves the smallest backlog.
pub fn carried_per_second(confirmed: &[(f64, u64)], offered: f64, span: f64) -> f64 {
    let (Some(&(first_at, _)), Some(&(last_at, total))) = (confirmed.first(), confirmed.last())
    else {
        return 0.0;
    };
    if last_at - first_at <= span / 2.0 {
        return total as f64 / span;
    }
    // A pause and the burst after it. The middle third always counts.
    let reach = (2.0 * recurring_pause(confirmed)).min((last_at - first_at) / 3.0);
    let backlog = |&(at, count): &(f64, u64)| offered * at - count as f64;
    let best_near = |end: f64| {
        let nearby = confirmed.iter().copied().filter(|(at, _)| (at - end).abs() <= reach);
        nearby.min_by(|a, b| backlog(a).total_cmp(&backlog(b))).expect("each end is a commit")
    };
    let (from, before) = best_near(first_at);
    let (until, after) = best_near(last_at);
    (after - before) as f64 / (until - from)
}

/// The second longest time between two commits. The longest may be a single outage.
fn recurring_pause(confirmed: &[(f64, u64)]) -> f64 {
    let mut pauses: Vec<f64> = confirmed.windows(2).map(|pair| pair[1].0 - pair[0].0).collect();
    pauses.sort_unstable_by(f64::total_cmp);
    pauses.into_iter().nth_back(1).unwrap_or(0.0)
}
