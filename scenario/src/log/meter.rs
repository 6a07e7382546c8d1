//! Reads a run's counters at both ends of each pause, so that every era has its own costs.

use std::ops::Range;
use std::sync::Arc;

use synod_consensus::Chain;
use synod_ledger::Height;
use synod_machine::Time;

use super::eras::LoggedEra;
use crate::ScenarioPlan;

/// The eras of a run, with a backend's counters `T`. It is empty until the first switch.
#[derive(Debug, Default)]
pub struct EraMeter<T>(Vec<MeteredEra<T>>);

/// An era of an [`EraMeter`].
#[derive(Debug)]
pub struct MeteredEra<T> {
    /// The era's span, as the log has it.
    pub logged: LoggedEra,
    /// The chain in this era.
    pub chain: Arc<Chain>,
    at_start: Option<T>,
    at_end: Option<T>,
}

impl<T> EraMeter<T> {
    /// A meter that has seen no switch.
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Ends the era of the chain `old`.
    pub fn pause(&mut self, now: Time, old: &Arc<Chain>, counters: T) {
        let mut era = self.0.pop().unwrap_or_else(|| MeteredEra::new(old, Time::ZERO, None));
        era.logged.span.end = now;
        era.at_end = Some(counters);
        self.0.push(era);
    }

    /// Begins the era of the chain `new`.
    pub fn resume(&mut self, now: Time, new: &Arc<Chain>, counters: T) {
        self.0.push(MeteredEra::new(new, now, Some(counters)));
    }

    /// The eras in their order, or none before the first switch.
    pub fn eras(&self) -> &[MeteredEra<T>] {
        &self.0
    }

    /// See [`RunLog::eras`](super::RunLog::eras).
    pub fn logged(&self) -> Vec<LoggedEra> {
        self.0.iter().map(|era| era.logged.clone()).collect()
    }

    /// Whether a switch has made the block at this height of the main chain.
    pub fn is_era_block(&self, height: Height) -> bool {
        self.0.iter().any(|era| era.chain.genesis().era_height() == height)
    }
}

impl<T> MeteredEra<T> {
    fn new(chain: &Arc<Chain>, from: Time, at_start: Option<T>) -> Self {
        let logged = LoggedEra::new(chain.genesis().era_number(), chain.about().name, from);
        Self { logged, chain: Arc::clone(chain), at_start, at_end: None }
    }

    /// The counters at both ends of its part of a window, if it has one. `ends` has those at the
    /// ends of the window.
    pub fn counters<'a>(&'a self, window: &Range<Time>, ends: &'a [T; 2]) -> Option<[&'a T; 2]> {
        let span = &self.logged.span;
        let first = self.at_start.as_ref().filter(|_| span.start >= window.start);
        let last = self.at_end.as_ref().filter(|_| span.end <= window.end);
        let has_part = !self.logged.within(window).is_empty();
        has_part.then(|| [first.unwrap_or(&ends[0]), last.unwrap_or(&ends[1])])
    }

    /// A run's plan with this era's chain.
    pub fn plan(&self, of_run: &ScenarioPlan) -> ScenarioPlan {
        of_run.in_era_of(&self.chain)
    }
}
