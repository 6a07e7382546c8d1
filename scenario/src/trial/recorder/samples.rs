//! Samples of how busy the network is, from which a report finds what was saturated.

use synod_machine::Time;
use synod_sim::{BusyTimes, NetOf};

use super::limits::LimitLog;
use super::observe::Observed;
use crate::trial::Trial;

/// The totals of a run at one moment. The default is its start.
#[derive(Default)]
pub(crate) struct Sample {
    pub(crate) at: Time,
    pub(crate) busy: BusyTimes,
    pub(crate) limits: LimitLog,
}

impl Sample {
    pub(super) fn new(net: &NetOf<Trial>, limits: &LimitLog) -> Self {
        Self { at: net.now(), busy: net.busy_times(), limits: limits.clone() }
    }
}

/// The totals at the first transaction, and about at the last block that has any.
#[derive(Default)]
pub(crate) struct LoadSamples {
    pub(crate) first: Option<Sample>,
    pub(crate) last: Option<Sample>,
}

impl LoadSamples {
    pub(super) fn on_load(&mut self, net: &NetOf<Trial>, limits: &LimitLog) {
        self.first.get_or_insert_with(|| Sample::new(net, limits));
    }

    pub(super) fn on_tip(&mut self, net: &NetOf<Trial>, limits: &LimitLog, observed: &Observed) {
        let (Some(first), Some(block)) = (&self.first, observed.found().last()) else { return };
        let sampled = self.last.as_ref().unwrap_or(first).at;
        if block.payments > 0 && block.at > sampled + sampled.since(first.at) / SAMPLE_PARTS {
            self.last = Some(Sample::new(net, limits));
        }
    }
}

/// A sample reads all links, so the next waits until the load is older by one of this many parts.
const SAMPLE_PARTS: u32 = 20;
