//! Measures the searches of a run, and the load and the maintenance traffic beside them.

use synod_machine::{MessageCount, Time};
use synod_sim::{NetOf, World};

use crate::log::searches::Comparison;
use crate::trial::overlays::online_count;
use crate::{ScenarioPlan, Trial};

/// Samples a network from just before its first search until the end of the run.
pub(crate) struct SearchMeter {
    start: Time,
    end: Time,
    /// The totals at the start, once that is reached.
    before: Option<Totals>,
    /// The number of samples since then.
    samples: u64,
    /// The time that all peers together were online.
    online_secs: f64,
}

/// The number of times that the online peers are counted.
const SAMPLES: u64 = 360;

impl SearchMeter {
    /// The meter of a plan, if it has searches.
    pub(crate) fn of(plan: &ScenarioPlan) -> Option<Self> {
        let from = plan.overlays.as_ref()?.searches.as_ref()?.from;
        Some(Self::new(Time(from.0.saturating_sub(1)), plan.stop.time))
    }

    pub(crate) fn new(start: Time, end: Time) -> Self {
        Self { start: start.min(end), end, before: None, samples: 0, online_secs: 0.0 }
    }

    /// When the next sample is due, unless all are taken.
    pub(crate) fn next_sample(&self) -> Option<Time> {
        if self.before.is_none() {
            return Some(self.start);
        }
        let share = (self.samples + 1) as f64 / SAMPLES as f64;
        let at = || self.end.min(self.start + self.end.since(self.start).mul_f64(share));
        (self.samples < SAMPLES).then(at)
    }

    pub(crate) fn sample(&mut self, net: &NetOf<Trial>) {
        if self.before.is_none() {
            self.before = Some(Totals::of(net));
            return;
        }
        let span = self.end.since(self.start);
        self.samples += 1;
        self.online_secs += f64::from(online_count(net)) * span.as_secs_f64() / SAMPLES as f64;
    }

    /// The results of all overlays together. `None` before the first sample.
    pub(crate) fn finish(self, world: &World<Trial>) -> Option<Comparison> {
        let before = self.before?;
        let after = Totals::of(world.net());
        let searches = world.experiment().overlays.as_ref()?.pooled_results(world.net());
        let messages = after.sent.messages - before.sent.messages;
        let bytes = after.sent.bytes - before.sent.bytes;
        let received = after.received.iter().zip(&before.received);
        let received = received.map(|(after, before)| after - before).collect();
        let sent = MessageCount { messages, bytes };
        let mut comparison = Comparison::new(searches, sent, received, self.online_secs);
        comparison.figures.digest = world.net().digest();
        Some(comparison)
    }
}

/// Message totals from the start of the network until one moment.
struct Totals {
    sent: MessageCount,
    /// The number of received messages, by peer.
    received: Vec<u64>,
}

impl Totals {
    fn of(net: &NetOf<Trial>) -> Self {
        let mut sent = MessageCount::default();
        for traffic in net.counters().traffic.by_kind() {
            sent.add(traffic.sent.messages, traffic.sent.bytes);
        }
        let received = net.peers().map(|peer| net.traffic(peer).received.messages).collect();
        Self { sent, received }
    }
}
