//! What each node has used: messages, processor time and disk syncs.
//!
//! A message counts in the step that sends it, as it does in a host's counters. So the nodes add up
//! to [`Net::counters`], even while messages wait for a processor or a disk.

use std::time::Duration;

use synod_machine::{Effect, MessageCount, Out, PeerId, Protocol, Time, Wire};

use crate::Net;

const SECOND: u64 = 1_000_000_000;

/// What a node has used since the start of the run, across restarts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PeerUsage {
    /// The messages that its steps have sent. A broadcast counts once per receiver.
    pub sent: MessageCount,
    /// The messages that it has received.
    pub received: MessageCount,
    /// Its processor time, if work is counted.
    pub processor_time: Option<Duration>,
    /// The syncs that its disk has begun, if a sync takes time.
    pub syncs: Option<u64>,
}

/// The most bytes that a node has sent within one whole second of a run, for any recent part of
/// that run.
///
/// A second is forgotten as soon as a later one is as busy, so the list stays short.
#[derive(Clone, Debug, Default)]
pub struct BusiestSeconds(Vec<(u64, u64)>);

impl BusiestSeconds {
    /// The bytes of the busiest second that has begun at this time or later.
    pub fn since(&self, start: Time) -> Option<u64> {
        let first = start.0.div_ceil(SECOND);
        self.0.iter().find(|(second, _)| *second >= first).map(|(_, bytes)| *bytes)
    }

    #[inline]
    fn note(&mut self, second: u64, bytes: u64) {
        if self.0.last().is_some_and(|last| last.0 == second && last.1 >= bytes) {
            return;
        }
        while self.0.last().is_some_and(|last| last.1 <= bytes) {
            self.0.pop();
        }
        self.0.push((second, bytes));
    }
}

/// The counters in a node's state.
#[derive(Default)]
pub(crate) struct PeerMeter {
    sent: MessageCount,
    /// The last second in which the node has sent.
    second: u64,
    bytes_in_second: u64,
    pub(crate) syncs: u64,
}

/// The counters of all nodes.
#[derive(Default)]
pub(crate) struct NetMeter {
    /// The part of the hosts' counters that was given to nodes.
    attributed: MessageCount,
    busiest_seconds: BusiestSeconds,
    bundles: Option<Bundles>,
}

/// Messages that each stand for several.
struct Bundles {
    is_bundled: fn(&str) -> bool,
    /// How many each stands for, beside itself.
    further: u64,
    /// The further messages that each node has received.
    received: Vec<u64>,
}

impl NetMeter {
    /// Adds what a received message stands for beside itself.
    #[inline]
    pub(crate) fn on_received(&mut self, peer: u32, kind: impl FnOnce() -> &'static str) {
        if let Some(bundles) = &mut self.bundles
            && (bundles.is_bundled)(kind())
        {
            bundles.received[peer as usize] += bundles.further;
        }
    }
}

impl Bundles {
    fn further_sent<P: Protocol>(&self, out: &Out<P>) -> u64 {
        let copies = |effect: &Effect<P>| match effect {
            Effect::Broadcast { to, message } if (self.is_bundled)(message.kind()) => to.len(),
            Effect::Send { message, .. } if (self.is_bundled)(message.kind()) => 1,
            _ => 0,
        };
        self.further * out.iter().map(copies).sum::<usize>() as u64
    }
}

impl<P: Protocol, A> Net<P, A> {
    /// What a node has used since the start of the run.
    pub fn usage(&self, peer: PeerId) -> PeerUsage {
        let index = peer.0 as usize;
        let meter = &self.peer_states[index].meter;
        let mut received = self.traffic(peer).received;
        received.messages += self.meter.bundles.as_ref().map_or(0, |it| it.received[index]);
        PeerUsage {
            sent: meter.sent,
            received,
            processor_time: self.processors.as_ref().map(|all| all.threads[index].used),
            syncs: (!self.disk_sync.is_zero()).then_some(meter.syncs),
        }
    }

    /// The busiest seconds of all nodes so far.
    pub const fn busiest_seconds(&self) -> &BusiestSeconds {
        &self.meter.busiest_seconds
    }

    /// From now on, [`usage`](Self::usage) counts each message of some kinds `size` times.
    #[doc(hidden)]
    pub fn count_as_bundles(&mut self, size: u32, is_bundled: fn(&str) -> bool) {
        self.meter.bundles = (size > 1).then(|| Bundles {
            is_bundled,
            further: u64::from(size) - 1,
            received: vec![0; self.len()],
        });
    }

    /// Gives a node the messages that were counted in its last step, whose effects `out` has.
    #[inline]
    pub(crate) fn count_step(&mut self, peer: u32, out: &Out<P>) {
        let total = self.counters.traffic.sent();
        if total.messages == self.meter.attributed.messages {
            return;
        }
        let sent = total.since(std::mem::replace(&mut self.meter.attributed, total));
        let further = self.meter.bundles.as_ref().map_or(0, |it| it.further_sent(out));
        let meter = &mut self.peer_states[peer as usize].meter;
        meter.sent.add(sent.messages + further, sent.bytes);
        let second = self.now.0 / SECOND;
        if std::mem::replace(&mut meter.second, second) != second {
            meter.bytes_in_second = 0;
        }
        meter.bytes_in_second += sent.bytes;
        self.meter.busiest_seconds.note(second, meter.bytes_in_second);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_busiest_second_is_known_for_every_start() {
        let mut seconds = BusiestSeconds::default();
        for (second, bytes) in [(0, 90), (1, 10), (1, 40), (1, 20), (2, 5), (4, 30), (5, 7)] {
            seconds.note(second, bytes);
        }
        let since = |millis| seconds.since(Time::from_millis(millis));
        let expected = [Some(90), Some(40), Some(40), Some(30), Some(7), None];
        assert_eq!([0, 1, 1_000, 2_000, 4_500, 6_000].map(since), expected);
    }
}
