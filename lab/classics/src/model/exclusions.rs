//! Finds the faults of a run that a [`Model`] excludes. Each function returns the first one, in
//! words.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{DELAY_MAX, DELAY_MIN, DRIFT_MAX, Failures, Links, Model, Timing};
use crate::faults::{Episode, Faults};
use crate::process::{Id, ms};
use crate::setup::Setup;

impl Model {
    /// The first of a setup's faults that the model excludes.
    pub(crate) fn excluded(&self, setup: &Setup) -> Option<&'static str> {
        if self.timing == Timing::Bounded && exceeds_wide_bounds(&setup.faults) {
            return Some("such delays, pauses or clocks");
        }
        self.excluded_failures(setup)
            .or_else(|| self.excluded_links(&setup.faults))
            .or_else(|| self.excluded_timing(setup))
    }

    fn excluded_failures(&self, setup: &Setup) -> Option<&'static str> {
        let Faults { crashes, traitors, amnesia, .. } = &setup.faults;
        if *amnesia {
            return Some("lost disks");
        }
        let crashed: BTreeSet<Id> =
            crashes.iter().flat_map(|crash| &crash.nodes).copied().collect();
        if crashed.iter().chain(traitors).any(|&node| node < self.spared) {
            return Some("a fault of this node");
        }
        let crashes_max = self.crashes_max(setup.nodes);
        if crashed.len() > crashes_max {
            return Some(if crashes_max == 0 { "crashes" } else { "so many crashes" });
        }
        let traitors_max = self.traitors_max(setup.nodes);
        if traitors.len() > traitors_max {
            return Some(if traitors_max == 0 {
                "Byzantine nodes"
            } else {
                "so many Byzantine nodes"
            });
        }
        match self.failures {
            Failures::Lie(_) | Failures::None => None,
            Failures::Recover(_) => lasts_too_long(crashes, setup).then_some("crashes for good"),
            Failures::Stop(_) => crashes.iter().any(Episode::ends).then_some("restarts"),
        }
    }

    fn excluded_links(&self, faults: &Faults) -> Option<&'static str> {
        if self.links == Links::Lossy {
            return None;
        }
        let mut cut_off = faults.partitions.iter().flat_map(|partition| &partition.nodes);
        if self.links != Links::Cut && !faults.partitions.is_empty() {
            return Some("partitions");
        }
        if cut_off.any(|&node| node < self.spared) {
            return Some("a fault of this node");
        }
        if faults.loss > 0.0 || !faults.omitters.is_empty() {
            return Some("lost messages");
        }
        if faults.reorder && self.links == Links::Ordered {
            return Some("messages that overtake each other");
        }
        None
    }

    fn excluded_timing(&self, setup: &Setup) -> Option<&'static str> {
        let Faults { crashes, pauses, delay, arrivals, drift, .. } = &setup.faults;
        let is_synchronous = self.is_synchronous();
        if is_synchronous && (delay.min < DELAY_MIN || delay.max > DELAY_MAX) {
            return Some("such delays");
        }
        if (is_synchronous && !pauses.is_empty()) || lasts_too_long(pauses, setup) {
            return Some("such pauses");
        }
        // A message that is held back outlasts any bound, and also the notice of a crash.
        let has_bounds = self.timing != Timing::Asynchronous;
        let detects_a_crash = matches!(self.failures, Failures::Stop(_)) && !crashes.is_empty();
        if !arrivals.is_empty() && (has_bounds || detects_a_crash) {
            return Some("messages that are held back");
        }
        let drift_max = if self.timing == Timing::Drifting { DRIFT_MAX } else { 0.0 };
        if is_synchronous && *drift > drift_max {
            return Some("such clocks");
        }
        None
    }

    const fn crashes_max(&self, nodes: usize) -> usize {
        match self.failures {
            Failures::Lie(_) | Failures::None => 0,
            Failures::Recover(tolerated) | Failures::Stop(tolerated) => {
                tolerated.of(nodes - self.spared)
            }
        }
    }

    const fn traitors_max(&self, nodes: usize) -> usize {
        match self.failures {
            Failures::Lie(tolerated) => tolerated.of(nodes - self.spared),
            Failures::None | Failures::Recover(_) | Failures::Stop(_) => 0,
        }
    }
}

/// Whether one of the episodes never ends although the claim promises liveness. For safety, that
/// is no worse than one that lasts long.
fn lasts_too_long(episodes: &[Episode], setup: &Setup) -> bool {
    setup.classic.promises_progress && !episodes.iter().all(Episode::ends)
}

/// Whether the faults exceed the bounds of [`Timing::Bounded`].
fn exceeds_wide_bounds(faults: &Faults) -> bool {
    let is_long = |pause: &Episode| pause.lasts.is_some_and(|lasts| lasts > BOUNDED_PAUSE_MAX);
    faults.delay.max > BOUNDED_DELAY_MAX || faults.drift > 0.0 || faults.pauses.iter().any(is_long)
}

const BOUNDED_DELAY_MAX: Duration = ms(250);
const BOUNDED_PAUSE_MAX: Duration = ms(1_000);
