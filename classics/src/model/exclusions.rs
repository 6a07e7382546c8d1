//! Finds the faults of a run that a [`Model`] excludes.

use super::{DELAY_MAX, DELAY_MIN, DRIFT_MAX, Failures, Links, Model, Timing};
use crate::faults::{Episode, Faults};
use crate::process::{Id, ms};
use crate::setup::Setup;

impl Model {
    /// The first of a setup's faults that the model excludes.
    pub(crate) fn excluded(&self, setup: &Setup) -> Option<&'static str> {
        let Faults {
            crashes,
            pauses,
            partitions,
            omitters,
            traitors,
            loss,
            delay,
            reorder,
            arrivals,
            amnesia,
            drift,
        } = &setup.faults;
        let mut crashed: Vec<Id> =
            crashes.iter().flat_map(|crash| crash.nodes.iter().copied()).collect();
        crashed.sort_unstable();
        crashed.dedup();
        let returns = |crash: &Episode| crash.lasts.is_some();
        let (crashes_max, traitors_max) = match self.failures {
            Failures::Lie(some) => (0, some.of(setup.nodes - self.spared)),
            Failures::None => (0, 0),
            Failures::Recover(some) | Failures::Stop(some) => {
                (some.of(setup.nodes - self.spared), 0)
            }
        };
        let is_timed = self.is_synchronous();
        // For safety, a fault that never ends is no worse than one that lasts long.
        let must_end = setup.classic.promises_progress;
        let is_lossy = self.links == Links::Lossy;
        let is_slow = delay.max > ms(250)
            || *drift > 0.0
            || pauses.iter().any(|pause| pause.lasts > Some(ms(1_000)));
        let cases = [
            (self.timing == Timing::Bounded && is_slow, "such delays, pauses or clocks"),
            (*amnesia, "lost disks"),
            (
                crashed.iter().chain(traitors).any(|node| *node < self.spared),
                "a fault of this node",
            ),
            (
                crashed.len() > crashes_max,
                if crashes_max == 0 { "crashes" } else { "so many crashes" },
            ),
            (
                traitors.len() > traitors_max,
                if traitors_max == 0 { "traitors" } else { "so many traitors" },
            ),
            (matches!(self.failures, Failures::Stop(_)) && crashes.iter().any(returns), "restarts"),
            (
                matches!(self.failures, Failures::Recover(_))
                    && must_end
                    && !crashes.iter().all(returns),
                "crashes for good",
            ),
            (!is_lossy && !partitions.is_empty(), "partitions"),
            (!is_lossy && (*loss > 0.0 || !omitters.is_empty()), "lost messages"),
            (*reorder && self.links == Links::Ordered, "messages that overtake each other"),
            (is_timed && (delay.min < DELAY_MIN || delay.max > DELAY_MAX), "such delays"),
            (
                pauses.iter().any(|pause| is_timed || (must_end && pause.lasts.is_none())),
                "such pauses",
            ),
            // A message that is held back outlasts any bound, and also the notice of a crash.
            (
                !arrivals.is_empty()
                    && (self.timing != Timing::Asynchronous
                        || (matches!(self.failures, Failures::Stop(_)) && !crashes.is_empty())),
                "messages that are held back",
            ),
            (
                is_timed && *drift > if self.timing == Timing::Drifting { DRIFT_MAX } else { 0.0 },
                "such clocks",
            ),
        ];
        cases.into_iter().find_map(|(applies, what)| applies.then_some(what))
    }
}
