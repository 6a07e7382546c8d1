//! Measures whether the nodes lacked processor time during a load.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use synod_load::LoadProgress;

use crate::description::NodeId;
use crate::network::Network;
use crate::process::core_wait::CoreWait;
use crate::query::processes;

/// Reads how long the nodes have waited for a core, at the start and the end of a load's schedule.
/// A consensus switch restarts the processes, so the measurement then starts again.
#[derive(Debug)]
pub struct CoreWatch {
    network: Network,
    duration: Duration,
    start: Option<Instant>,
    paused: Duration,
    first: Option<Reading>,
    last: Option<Reading>,
}

#[derive(Debug)]
struct Reading {
    at: Instant,
    /// How long each node has waited for a core so far.
    waits: BTreeMap<NodeId, CoreWait>,
}

impl CoreWatch {
    /// Creates a watch for a load that sends for `duration`.
    pub const fn new(network: Network, duration: Duration) -> Self {
        Self { network, duration, start: None, paused: Duration::ZERO, first: None, last: None }
    }

    /// Takes a reading if one is due. Call this whenever the load reports its progress.
    pub fn on_progress(&mut self, progress: LoadProgress) {
        if self.last.is_some() {
            return;
        }
        let start = *self.start.get_or_insert_with(Instant::now);
        if self.first.is_none() || progress.paused != self.paused {
            self.paused = progress.paused;
            self.first = Some(self.read());
        } else if start.elapsed() >= self.duration + self.paused {
            // No node can be read during the pause of a switch, so discard an empty reading.
            self.last = Some(self.read()).filter(|it| !it.waits.is_empty());
        }
    }

    /// The metric `core_wait_share`; `None` if the system does not report waiting times.
    pub fn wait_share(mut self) -> Option<f64> {
        let last = self.last.take().unwrap_or_else(|| self.read());
        last.share_since(&self.first?)
    }

    fn read(&self) -> Reading {
        let usages = processes::usage_of(&self.network, &self.network.indices()).into_iter();
        let waits = usages.filter_map(|(index, usage)| Some((index, usage.core_wait?)));
        Reading { at: Instant::now(), waits: waits.collect::<BTreeMap<_, _>>() }
    }
}

impl Reading {
    /// The mean fraction of the time since `first` that a node waited for a core. Leaves out nodes
    /// that have stopped or whose counter shows a restart.
    fn share_since(&self, first: &Self) -> Option<f64> {
        let waited = |(index, wait): (&NodeId, &CoreWait)| wait.since(*first.waits.get(index)?);
        let waits: Vec<f64> =
            self.waits.iter().filter_map(waited).map(CoreWait::excess_seconds).collect();
        let node_seconds = waits.len() as f64 * (self.at - first.at).as_secs_f64();
        (node_seconds > 0.0).then(|| waits.iter().sum::<f64>() / node_seconds)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_nodes_that_ran_throughout_count() {
        let start = Instant::now();
        let wait = |seconds: f64| CoreWait { nanos: (seconds * 1e9) as u64, turns: 0 };
        let reading = |seconds, waits: &[(NodeId, f64)]| Reading {
            at: start + Duration::from_secs(seconds),
            waits: waits.iter().map(|(index, seconds)| (*index, wait(*seconds))).collect(),
        };
        let first =
            reading(0, &[(NodeId(0), 1.0), (NodeId(1), 2.0), (NodeId(2), 9.0), (NodeId(3), 9.0)]);
        let last =
            reading(10, &[(NodeId(0), 2.0), (NodeId(1), 6.0), (NodeId(2), 0.5), (NodeId(4), 7.0)]);
        assert_eq!(last.share_since(&first), Some(0.25));
        assert_eq!(reading(10, &[]).share_since(&first), None);
    }
}
