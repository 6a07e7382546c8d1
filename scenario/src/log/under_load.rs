//! The part of a run in which it had work. Rates of whole runs leave out the idle time around it.

use std::ops::Range;

use synod_machine::Time;

use super::{LoggedTx, RunLog, Throughput, secs};

impl RunLog {
    /// The time from the first transaction to the last one or to the last commit, whichever is
    /// later. `None` without transactions.
    pub fn under_load(&self) -> Option<Range<Time>> {
        let offered = self.time_of_offers()?;
        let commits = self.load().filter_map(|tx| tx.committed);
        let end = commits.map(|at| Time(at.0 + 1)).fold(offered.end, Time::max);
        Some(offered.start..end.min(self.window.end)).filter(|time| !time.is_empty())
    }

    /// The time by which an estimator divides.
    pub(super) fn time_of_rates(&self, estimator: Throughput) -> Range<Time> {
        let under_load = match estimator {
            Throughput::BetweenCommits | Throughput::InWindow => None,
            Throughput::UnderLoad => self.under_load(),
        };
        under_load.unwrap_or_else(|| self.window.clone())
    }

    /// The seconds by which the offered load is divided.
    pub(crate) fn seconds_of_offers(&self) -> f64 {
        match self.time_of_offers() {
            Some(time) if self.throughput == Throughput::UnderLoad && !time.is_empty() => {
                seconds(&time)
            }
            // A burst may take no time at all.
            _ => seconds(&self.time_of_rates(self.throughput)),
        }
    }

    /// The blocks of the main chain per second, for an engine that makes none while it is idle.
    pub(crate) fn blocks_per_loaded_second(&self) -> f64 {
        let time = self.time_of_rates(self.throughput);
        self.on_chain().filter(|block| time.contains(&block.found)).count() as f64 / seconds(&time)
    }

    /// From the first transaction until one more would have been due: n of them take n intervals.
    /// A single one takes no time.
    fn time_of_offers(&self) -> Option<Range<Time>> {
        let first = self.load().filter_map(|tx| tx.submitted.or(tx.accepted)).min()?;
        let first = first.max(self.window.start);
        let last = self.load().filter_map(|tx| tx.accepted).max()?;
        let intervals = self.load().count() as u64 - 1;
        let interval_ns = last.0.saturating_sub(first.0).checked_div(intervals);
        let end = interval_ns.map_or(first, |interval_ns| Time(last.0 + interval_ns));
        Some(first..end.min(self.load_end_max()))
    }

    /// The window's transactions, without those with which the oracles probe a healed network.
    fn load(&self) -> impl Iterator<Item = &LoggedTx> {
        self.accepted().filter(|tx| tx.submitted.or(tx.accepted) < Some(self.load_end_max()))
    }

    fn load_end_max(&self) -> Time {
        self.wound_down.unwrap_or(Time::MAX).min(self.window.end)
    }
}

fn seconds(time: &Range<Time>) -> f64 {
    secs(time.end.since(time.start))
}
