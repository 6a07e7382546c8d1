//! Sums the counters of nodes, which begin anew with each of their processes.

use std::collections::BTreeMap;

use futures::future::join_all;
use synod_machine::MessageCount;

use super::costs::Counters;
use super::metrics_page;
use crate::nodes::network::{Network, PeerState};

/// The messages that count.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Traffic {
    All,
    Overlays,
}

/// The last counters of each process that was read.
#[derive(Debug)]
pub(crate) struct Meter {
    traffic: Traffic,
    /// By the node's index and the process id, which other machines may use as well.
    by_process: BTreeMap<(usize, u32), Counters>,
    /// The highest memory peak of each node, in bytes.
    memory_peaks: BTreeMap<usize, u64>,
}

impl Meter {
    pub(crate) const fn new(traffic: Traffic) -> Self {
        Self { traffic, by_process: BTreeMap::new(), memory_peaks: BTreeMap::new() }
    }

    /// Reads those of these nodes that answer.
    pub(crate) async fn read(&mut self, network: &Network, indices: &[usize]) {
        let traffic = self.traffic;
        let readings = indices.iter().map(async |&index| {
            let PeerState::Ready(run) = network.state(index) else { return None };
            let mut counters = Counters::default();
            let client = network.client(index);
            match traffic {
                Traffic::All => metrics_page::add(&client.metrics().await.ok()?, &mut counters),
                Traffic::Overlays => {
                    let sent = client.overlays().await.ok()?.traffic.into_iter();
                    counters.sent.extend(sent.map(|(kind, sent)| {
                        (kind, MessageCount { messages: sent.messages, bytes: sent.bytes })
                    }));
                }
            }
            Some((index, run.pid, counters))
        });
        let readings = join_all(readings).await;
        let usages = network.usage_of(indices);
        for (index, pid, mut counters) in readings.into_iter().flatten() {
            let Some(usage) = usages.get(&index) else { continue };
            counters.cpu_seconds = usage.cpu_seconds;
            counters.core_wait_seconds = usage.core_wait_seconds;
            // Where the system keeps no peak, the highest reading stands for it.
            let peak = usage.memory_peak_bytes.unwrap_or(usage.memory_bytes);
            let highest = self.memory_peaks.entry(index).or_default();
            *highest = peak.max(*highest);
            self.by_process.insert((index, pid), counters);
        }
    }

    /// Reads all nodes, and returns the sum of what they have done since the network started.
    pub(super) async fn total(&mut self, network: &Network) -> Counters {
        self.read(network, &network.indices()).await;
        let mut total = Counters { memory_peak_bytes: self.memory_peak(), ..Counters::default() };
        self.by_process.values().for_each(|counters| total.add(counters));
        total
    }

    /// The mean of the nodes' memory peaks, in bytes, where the system reports them.
    fn memory_peak(&self) -> Option<f64> {
        let count = self.memory_peaks.len() as f64;
        (count > 0.0).then(|| self.memory_peaks.values().sum::<u64>() as f64 / count)
    }
}
