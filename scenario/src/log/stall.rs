//! Whether a run has stopped confirming transactions.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_consensus::Chain;
use synod_machine::Time;

use super::{LoggedTx, RunLog, secs};
use crate::plan::blocks_above;

/// At the end of a run, transactions were pending and none had been confirmed for a long time.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Stall {
    /// When it began, in seconds of the run: at the last commit or, if nothing was pending then,
    /// with the next transaction.
    pub since_seconds: f64,
    /// How long it had lasted at the end.
    pub seconds: f64,
    /// The number of pending transactions.
    pub pending: u64,
    /// When the oldest of them was acknowledged, in seconds of the run.
    pub oldest_seconds: f64,
}

impl RunLog {
    /// The stall at the time `end`, if there is one. It must have lasted longer than
    /// [`patience`](Stall::patience), and several times as long as the run's usual wait. Only the
    /// last era counts for both.
    pub fn stall(&self, end: Time, patience: Duration) -> Option<Stall> {
        let transactions = self.transactions.as_deref()?;
        let pending = || transactions.iter().filter(|tx| tx.is_pending());
        let oldest = pending().filter_map(|tx| tx.accepted).min()?;
        let since = transactions.iter().filter_map(|tx| tx.committed).fold(oldest, Time::max);
        let (time, usual) = match self.eras.last() {
            Some(era) => (era.within(&(since..end)), usual_wait(&self.of_era(era).transactions?)),
            None => (since..end, usual_wait(transactions)),
        };
        let lasted = time.end.since(time.start);
        (lasted > patience && lasted > usual * USUAL_WAITS).then(|| Stall {
            since_seconds: secs(time.start.since(Time::ZERO)),
            seconds: secs(lasted),
            pending: self.bundling.transactions(pending().count()) as u64,
            oldest_seconds: secs(oldest.since(Time::ZERO)),
        })
    }
}

/// A stall is longer than this many [usual waits](usual_wait).
const USUAL_WAITS: u32 = 3;

impl Stall {
    /// The stall of two groups of clients that ran at the same time.
    #[must_use]
    pub fn joined(self, other: Self) -> Self {
        let later = if self.since_seconds < other.since_seconds { other } else { self };
        let oldest_seconds = self.oldest_seconds.min(other.oldest_seconds);
        Self { pending: self.pending + other.pending, oldest_seconds, ..later }
    }

    /// For how long a healthy chain may confirm nothing. `confirmations` counts only where no block
    /// becomes final.
    pub fn patience(chain: &Chain, confirmations: u64) -> Duration {
        let to_finality = chain.rule().time_to_finality().unwrap_or_default();
        let by_blocks = Self::patience_for(
            blocks_above(chain, confirmations),
            chain.about().is_final(),
            chain.block_time(),
        );
        // With long epochs, the first block takes up to twice the mean time to become final.
        by_blocks.max(to_finality.saturating_mul(2))
    }

    /// The same without a chain; see [`blocks_above`](crate::ScenarioPlan::blocks_above).
    pub fn patience_for(
        blocks_above: Option<usize>,
        is_final: bool,
        block_time: Duration,
    ) -> Duration {
        let blocks = match blocks_above {
            _ if is_final => 0,
            None => FINALITY_BLOCKS,
            Some(above) => (above as u64 + 1).saturating_mul(2).saturating_add(UNLUCKY_BLOCKS),
        };
        let blocks = u32::try_from(blocks).unwrap_or(u32::MAX);
        block_time.saturating_mul(blocks).max(PATIENCE_MIN)
    }
}

/// Many round trips between continents.
const PATIENCE_MIN: Duration = Duration::from_secs(3);
/// Four default epochs of Casper FFG, which makes a block final within three.
const FINALITY_BLOCKS: u64 = 32;
/// A Poisson process pauses for this many block times with a probability of e^-10.
const UNLUCKY_BLOCKS: u64 = 10;

impl fmt::Display for Stall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { since_seconds, seconds, pending, oldest_seconds } = self;
        write!(f, "stalled since {since_seconds:.1} s, for {seconds:.1} s: ")?;
        match pending {
            1 => write!(f, "1 transaction is pending, from {oldest_seconds:.1} s"),
            _ => write!(
                f,
                "{pending} transactions are pending, the oldest from {oldest_seconds:.1} s"
            ),
        }
    }
}

/// The median time between two commits, or the least latency if that is longer. Unlike the median
/// latency, neither grows with a backlog.
fn usual_wait(transactions: &[LoggedTx]) -> Duration {
    let mut commits = Vec::from_iter(transactions.iter().filter_map(|tx| tx.committed));
    commits.sort_unstable();
    commits.dedup();
    let mut pauses = Vec::from_iter(commits.windows(2).map(|pair| pair[1].since(pair[0])));
    pauses.sort_unstable();
    let latency_min = transactions.iter().filter_map(LoggedTx::latency).min();
    pauses.get(pauses.len() / 2).copied().max(latency_min).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tx(accepted: u64, committed: Option<u64>) -> LoggedTx {
        LoggedTx {
            accepted: Some(Time::from_secs(accepted)),
            committed: committed.map(Time::from_secs),
            ..LoggedTx::default()
        }
    }

    fn stall_at(end: u64, transactions: &[LoggedTx]) -> Option<String> {
        let log = RunLog { transactions: Some(transactions.into()), ..RunLog::default() };
        log.stall(Time::from_secs(end), PATIENCE_MIN).map(|stall| stall.to_string())
    }

    #[test]
    fn a_stall_begins_with_the_last_commit_or_the_first_transaction_after_it() {
        assert_eq!(
            stall_at(20, &[tx(3, None), tx(4, Some(5)), tx(9, None)]).as_deref(),
            Some(
                "stalled since 5.0 s, for 15.0 s: 2 transactions are pending, the oldest from 3.0 s"
            )
        );
        assert_eq!(
            stall_at(20, &[tx(4, Some(5)), tx(9, None)]).as_deref(),
            Some("stalled since 9.0 s, for 11.0 s: 1 transaction is pending, from 9.0 s")
        );
    }

    #[test]
    fn an_idle_or_slow_network_has_not_stalled() {
        let dropped = LoggedTx { is_dropped: true, ..tx(6, None) };
        assert_eq!(stall_at(300, &[tx(4, Some(5)), dropped]), None);
        assert_eq!(stall_at(12, &[tx(9, None)]), None);
        let slow = [tx(0, Some(10)), tx(10, None)];
        assert_eq!(stall_at(40, &slow), None);
        assert!(stall_at(41, &slow).is_some());
    }
}
