//! How busy the limited resources of the nodes are.

use serde::{Deserialize, Serialize};
use synod_machine::{PeerId, Protocol, Time};

use crate::Net;

/// Something of a node that messages or inputs can wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Resource {
    /// The downlink.
    Downlink,
    /// The cores that it shares with other nodes.
    SharedCores,
    /// The protocol's thread. With a single core of its own, it is also busy during commits.
    Thread,
    /// The uplink, or the limit that a fault has put on it.
    Uplink,
    /// The window of the busiest connection on which it sends. A window is busy while it is used up
    /// and bytes wait for it.
    Window,
    /// The [worker](crate::model::Worker).
    Worker,
}

impl Resource {
    /// The name in reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Downlink => "downlink",
            Self::SharedCores => "shared cores",
            Self::Thread => "protocol thread",
            Self::Uplink => "uplink",
            Self::Window => "connection window",
            Self::Worker => "worker",
        }
    }
}

/// How busy a resource of a node was within some time.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct BusyShare {
    /// The resource.
    pub resource: Resource,
    /// Its node.
    pub peer: PeerId,
    /// The share of the time, from 0 to 1.
    pub share: f64,
}

/// For how long each limited resource has been busy until some moment. The default is the start of
/// a run.
#[derive(Clone, Debug, Default)]
pub struct BusyTimes {
    at: Time,
    /// In nanoseconds, sorted.
    times: Vec<(Part, u64)>,
}

/// A resource of a node, and a number that tells several of one kind apart.
type Part = (Resource, u32, u64);

impl BusyTimes {
    /// The shares since an earlier moment of the run, sorted by resource and node. Resources
    /// without a limit have none, nor have windows that were never used up.
    pub fn shares_since(&self, earlier: &Self) -> Vec<BusyShare> {
        let nanos = self.at.0.saturating_sub(earlier.at.0).max(1) as f64;
        let share = |(part, time): &(Part, u64)| {
            let index = earlier.times.binary_search_by_key(part, |(part, _)| *part);
            let before = index.map_or(0, |index| earlier.times[index].1);
            (time.saturating_sub(before) as f64 / nanos).min(1.0)
        };
        let busiest = |parts: &[(Part, u64)]| {
            let ((resource, peer, _), _) = parts[0];
            let share = parts.iter().map(share).fold(0.0, f64::max);
            BusyShare { resource, peer: PeerId(peer), share }
        };
        let by_peer =
            self.times.chunk_by(|(one, _), (other, _)| (one.0, one.1) == (other.0, other.1));
        by_peer.map(busiest).collect()
    }

    pub(crate) fn add(&mut self, resource: Resource, peer: u32, number: u64, nanos: u64) {
        self.times.push(((resource, peer, number), nanos));
    }
}

impl<P: Protocol, A> Net<P, A> {
    /// For how long each limited resource has been busy until now.
    pub fn busy_times(&self) -> BusyTimes {
        let now = self.now;
        let mut times = BusyTimes { at: now, times: Vec::new() };
        for (peer, (line, meters)) in (0..).zip(self.lines.iter().zip(&self.line_meters)) {
            if line.upload.is_some() {
                times.add(Resource::Uplink, peer, 0, meters.uplink.nanos(now));
            }
            if line.download.is_some() {
                times.add(Resource::Downlink, peer, 0, meters.downlink.nanos(now));
            }
        }
        for (peer, meter) in &self.shape_meters {
            times.add(Resource::Uplink, *peer, 1, meter.nanos(now));
        }
        if let Some(connections) = &self.tcp {
            connections.add_busy_times(now, &mut times);
        }
        if let Some(processors) = &self.processors {
            processors.add_busy_times(now, &mut times);
        }
        times.times.sort_unstable();
        times
    }
}

/// The meters of a node's links, where they carry one message at a time.
#[derive(Clone, Copy, Default)]
pub(crate) struct LineMeters {
    pub(crate) uplink: Meter,
    pub(crate) downlink: Meter,
}

/// Adds up the times in which something is busy. They are known when they are scheduled, so the sum
/// includes a part that has not passed yet.
#[derive(Clone, Copy, Default)]
pub(crate) struct Meter {
    /// In nanoseconds.
    sum: u64,
    free_at: Time,
}

impl Meter {
    /// Counts the time from `begin` to `end`, as far as it lies after all earlier ones.
    pub(crate) fn add(&mut self, begin: Time, end: Time) {
        self.sum += end.0.saturating_sub(begin.max(self.free_at).0);
        self.free_at = self.free_at.max(end);
    }

    /// Takes back what has not passed yet.
    pub(crate) fn stop(&mut self, now: Time) {
        self.sum = self.nanos(now);
        self.free_at = self.free_at.min(now);
    }

    /// The busy time until now.
    pub(crate) const fn nanos(&self, now: Time) -> u64 {
        self.sum.saturating_sub(self.free_at.0.saturating_sub(now.0))
    }
}
