//! The eras of a run that switches its consensus, and the pauses between them.
//!
//! A pause is the time in which synod restarts the nodes, so it is no cost of an engine. For the
//! figures of a whole run, the clock stands still meanwhile. The latencies of an era are those of
//! the transactions that were both sent and committed in it.

use std::borrow::Cow;
use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_machine::Time;

use super::{LoggedTx, RunLog, secs};
use crate::metrics::EraSpan;

/// The time of a run in which one engine ran.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedEra {
    /// Its number on the chain, from 1.
    pub number: u32,
    /// The name of its engine.
    pub engine: String,
    /// From the end of the pause before it to the start of the next, or to [`Time::MAX`].
    pub span: Range<Time>,
}

impl LoggedEra {
    /// An era that has not ended.
    pub fn new(number: u32, engine: &str, from: Time) -> Self {
        Self { number, engine: engine.to_owned(), span: from..Time::MAX }
    }

    /// Its part of a window, which may be empty.
    pub fn within(&self, window: &Range<Time>) -> Range<Time> {
        self.span.start.max(window.start)..self.span.end.min(window.end)
    }
}

impl RunLog {
    /// The eras that have a part of the window.
    pub fn measured_eras(&self) -> impl Iterator<Item = &LoggedEra> {
        self.eras.iter().filter(|era| !era.within(&self.window).is_empty())
    }

    /// An era's part of the window.
    pub fn span_of(&self, era: &LoggedEra) -> EraSpan {
        let time = era.within(&self.window);
        let pause = self.pauses().find(|pause| pause.end == time.start);
        EraSpan {
            era: era.number,
            engine: era.engine.clone(),
            from_seconds: secs(time.start.since(Time::ZERO)),
            until_seconds: secs(time.end.since(Time::ZERO)),
            pause_seconds: pause.map_or(0.0, |pause| secs(pause.end.since(pause.start))),
        }
    }

    /// A time on a clock that stands still in the pauses.
    pub fn unpaused(&self, at: Time) -> Time {
        at - self.pauses().map(|pause| at.min(pause.end).since(pause.start)).sum::<Duration>()
    }

    /// The log with all its times [on that clock](Self::unpaused), and without eras.
    pub fn without_pauses(&self) -> Cow<'_, Self> {
        if self.eras.is_empty() {
            return Cow::Borrowed(self);
        }
        let time = |at| self.unpaused(at);
        let mut log = self.clone();
        log.eras.clear();
        log.window = time(self.window.start)..time(self.window.end);
        log.wound_down = self.wound_down.map(time);
        for tx in log.transactions.iter_mut().flatten() {
            if let Some((submitted, latency)) = tx.submitted.zip(tx.client_latency) {
                tx.client_latency = Some(time(submitted + latency).since(time(submitted)));
            }
            for at in [&mut tx.submitted, &mut tx.accepted, &mut tx.committed] {
                *at = at.map(time);
            }
        }
        for block in &mut log.blocks {
            block.found = time(block.found);
        }
        Cow::Owned(log)
    }

    /// The transactions and blocks of one era, without counters. Its throughput includes the
    /// earlier transactions that its engine has committed.
    pub fn of_era(&self, era: &LoggedEra) -> Self {
        let pause = self.pauses().find(|pause| pause.start == era.span.end);
        let next_start = pause.map_or(Time::MAX, |pause| pause.end);
        let in_era = |tx: &LoggedTx| tx.in_era(&era.span, next_start);
        let transactions = self.transactions.as_ref();
        Self {
            window: era.within(&self.window),
            transactions: transactions.map(|all| all.iter().filter_map(in_era).collect()),
            bundling: self.bundling,
            blocks: self.blocks.iter().filter(|it| era.span.contains(&it.found)).copied().collect(),
            throughput: self.throughput,
            wound_down: self.wound_down,
            ..Self::default()
        }
    }

    /// In the log [of an era](Self::of_era), the number of the window's transactions that were
    /// still pending at its end. They have no latency there.
    pub fn carried_over_count(&self) -> usize {
        self.bundling.transactions(self.accepted().filter(|tx| tx.is_carried_over).count())
    }

    /// The pause after each era that has ended.
    fn pauses(&self) -> impl Iterator<Item = Range<Time>> {
        let next_starts = self.eras.iter().skip(1).map(|era| era.span.start).chain([Time::MAX]);
        self.eras.iter().zip(next_starts).map(|(era, next)| era.span.end..next)
    }
}

impl LoggedTx {
    /// What counts of it in the era with this span. One that was sent in the pause after the era,
    /// which ends at `next_start`, belongs to the era too, so that each belongs to exactly one.
    fn in_era(&self, span: &Range<Time>, next_start: Time) -> Option<Self> {
        let sent_at = self.submitted.or(self.accepted);
        if !sent_at.is_some_and(|at| (span.start..next_start).contains(&at)) {
            // What is committed at the very start, the switch has made final.
            let committed = self.committed.filter(|at| span.start < *at && *at < span.end)?;
            return Some(Self { committed: Some(committed), ..Self::default() });
        }
        let is_carried_over = match self.committed {
            Some(at) => at >= span.end,
            None => span.end != Time::MAX && !self.is_dropped,
        };
        let is_in_time = |took: &Duration| self.submitted.is_some_and(|at| at + *took < span.end);
        let client_latency = self.client_latency.filter(is_in_time);
        let phases = client_latency.and(self.phases);
        let mut tx = Self { client_latency, phases, is_carried_over, ..*self };
        if self.accepted.is_some_and(|at| at >= span.end) {
            // It counts at the era's last moment. The wait for its acknowledgement is no latency
            // of this engine.
            tx.submitted = None;
            tx.accepted = Some(span.end - Duration::from_nanos(1));
        }
        Some(tx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::throughput::Throughput;

    /// Work until 10 s, a pause of 5 s, and pBFT until 25 s.
    fn log(times: &[(u64, Option<u64>)]) -> RunLog {
        let time = Time::from_secs;
        let tx = |&(sent, committed): &(u64, Option<u64>)| LoggedTx {
            submitted: Some(time(sent)),
            accepted: Some(time(sent)),
            committed: committed.map(time),
            client_latency: committed.map(|at| Duration::from_secs(at - sent)),
            ..LoggedTx::default()
        };
        let work = LoggedEra { span: time(0)..time(10), ..LoggedEra::new(1, "pow", time(0)) };
        RunLog {
            window: time(0)..time(25),
            transactions: Some(times.iter().map(tx).collect()),
            eras: vec![work, LoggedEra::new(2, "pbft", time(15))],
            ..RunLog::default()
        }
    }

    const TIMES: [(u64, Option<u64>); 5] =
        [(1, Some(5)), (8, Some(10)), (9, Some(17)), (12, Some(17)), (20, Some(21))];

    fn latencies(log: &RunLog) -> Vec<u64> {
        assert!(log.accepted().all(|tx| tx.latency() == tx.client_latency));
        log.accepted().filter_map(|tx| Some(tx.latency()?.as_secs())).collect()
    }

    #[test]
    fn a_pause_counts_in_no_latency_and_no_rate_of_the_whole_run() {
        let log = log(&TIMES).without_pauses().into_owned();
        assert_eq!(latencies(&log), [4, 2, 3, 2, 1]);
        assert_eq!(log.throughput_by(Throughput::InWindow), 0.25);
    }

    #[test]
    fn an_era_has_the_commits_of_its_engine_and_the_latencies_that_lie_within_it() {
        let log = log(&TIMES);
        let [work, pbft] = [0, 1].map(|index| log.of_era(&log.eras[index]));
        assert_eq!((latencies(&work), work.carried_over_count()), (vec![4], 3));
        assert_eq!((latencies(&pbft), pbft.carried_over_count()), (vec![1], 0));
        assert_eq!([work, pbft].map(|it| it.throughput_by(Throughput::InWindow)), [0.1, 0.3]);
        assert_eq!(log.span_of(&log.eras[1]).pause_seconds, 5.0);
    }

    #[test]
    fn each_accepted_transaction_belongs_to_one_era() {
        let mut log = log(&TIMES);
        // The old nodes stopped before they answered, and a new one did.
        log.transactions.as_mut().expect("the log has them")[2].accepted =
            Some(Time::from_secs(16));
        let [work, pbft] = [0, 1].map(|index| log.of_era(&log.eras[index]));
        assert_eq!((log.accepted_count(), work.accepted_count(), pbft.accepted_count()), (5, 4, 1));
        assert_eq!(work.carried_over_count(), 3);
        assert_eq!(work.acceptance_latencies().count(), 2);
    }

    #[test]
    fn a_stall_begins_no_earlier_than_the_last_era() {
        let log = log(&[(0, Some(9)), (9, None)]);
        let stall = |end| log.stall(Time::from_secs(end), Duration::from_secs(3));
        assert_eq!(stall(18), None);
        assert_eq!(stall(19).map(|stall| stall.since_seconds), Some(15.0));
    }
}
