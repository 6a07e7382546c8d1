//! How many transactions a pace brings: in all, and in its busiest stretch of time.

use synod_machine::Time;

use super::Pace;
use crate::Load;

impl Pace {
    /// The expected number of transactions of a load in a run that ends at `end`.
    pub(crate) fn count(&self, load: &Load, end: Time) -> f64 {
        self.counter(load, end)(u64::MAX)
    }

    /// The most transactions that are expected within any `secs` seconds of such a run.
    pub(crate) fn peak(&self, load: &Load, end: Time, secs: f64) -> f64 {
        let window = (secs * 1e9) as u64;
        // The busiest window begins or ends where the pace changes.
        let peak_from = |starts: &mut dyn Iterator<Item = u64>| {
            let mut before = self.counter(load, end);
            let mut after = self.counter(load, end);
            starts.map(|at| after(at.saturating_add(window)) - before(at)).fold(0.0, f64::max)
        };
        match self {
            Self::Changing(rates) => {
                let last = load.until.min(end).0;
                let changes = || rates.iter().map(|(at, _)| at.0.min(last)).chain([last]);
                let ending = peak_from(&mut changes().map(|at| at.saturating_sub(window)));
                peak_from(&mut changes()).max(ending)
            }
            Self::Listed(times) => peak_from(&mut times.iter().map(|time| load.from.0 + time)),
            Self::Steady => peak_from(&mut [load.from.0].into_iter()),
        }
    }

    /// Returns a function for the expected number of transactions before a time in nanoseconds. It
    /// must be called with ascending times.
    fn counter<'a>(&'a self, load: &'a Load, end: Time) -> impl FnMut(u64) -> f64 + 'a {
        let last = load.until.min(end).0;
        let secs = move |from: Time, to: u64| to.min(last).saturating_sub(from.0) as f64 / 1e9;
        let mut index = 0;
        let mut sum = 0.0;
        move |at| match self {
            Self::Changing(rates) => {
                while let Some((next, _)) = rates.get(index + 1).filter(|(next, _)| next.0 <= at) {
                    sum += rates[index].1 * secs(rates[index].0, next.0);
                    index += 1;
                }
                sum + rates[index].1 * secs(rates[index].0, at)
            }
            Self::Listed(times) => {
                let limit = at.min(last.saturating_add(1)).saturating_sub(load.from.0);
                index += times[index..].iter().take_while(|time| **time < limit).count();
                index as f64
            }
            Self::Steady => load.rate * secs(load.from, at),
        }
    }
}
