//! Sums the nodes' counters, which restart from zero with each new process.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use synod_consensus::Chain;
use synod_machine::Time;
use synod_scenario::log::{EraMeter, NodeUsage};

use crate::description::NodeId;
use crate::network::Network;
use crate::process::PeerState;
use crate::query::processes;
use crate::scenario::bursts::Bursts;
use crate::scenario::late_nodes::LateNodes;
use crate::scenario::metrics_page::{self, Counters};
use crate::scenario::search_meter::SearchMeter;

/// The last counters of each process that was read.
#[derive(Debug)]
pub(crate) struct Meter {
    /// The counters of the overlays, if the run has searches.
    pub(crate) searches: Option<SearchMeter>,
    /// The counters, keyed by node index and process id. A process id alone is not unique across
    /// machines.
    by_process: BTreeMap<(NodeId, u32), Counters>,
    /// The highest memory peak of each node, in bytes.
    memory_peaks: BTreeMap<NodeId, u64>,
    pub(crate) eras: EraMeter<Counters>,
    pause: Option<Pause>,
    /// What the nodes have sent in each second, once the run follows that.
    pub(crate) bursts: Bursts,
    pub(crate) late_nodes: LateNodes,
}

/// The state of the network just before the current switch.
#[derive(Debug)]
struct Pause {
    since: Time,
    chain: Arc<Chain>,
    counters: Counters,
}

impl Meter {
    pub(crate) fn new() -> Self {
        Self {
            searches: None,
            by_process: BTreeMap::new(),
            memory_peaks: BTreeMap::new(),
            eras: EraMeter::new(),
            pause: None,
            bursts: Bursts::default(),
            late_nodes: LateNodes::default(),
        }
    }

    /// Reads the counters of the nodes among `indices` that answer.
    pub(crate) async fn read(&mut self, network: &Network, indices: &[NodeId]) {
        let has_searches = self.searches.is_some();
        let readings = indices.iter().map(async |&index| {
            let PeerState::Ready(run) = network.state(index) else { return None };
            let client = network.client(index);
            let page = client.metrics().await.ok()?;
            let overlays = if has_searches { client.overlays().await.ok() } else { None };
            Some((index, run.pid, page, overlays))
        });
        let readings = join_all(readings).await;
        let usages = processes::usage_of(network, indices);
        for (index, pid, page, overlays) in readings.into_iter().flatten() {
            let Some(usage) = usages.get(&index) else { continue };
            if let (Some(meter), Some(overlays)) = (&mut self.searches, overlays) {
                meter.on_read(index, pid, overlays, &page);
            }
            let mut counters = Counters::default();
            metrics_page::add(&page, &mut counters);
            counters.cpu_seconds = usage.cpu_seconds;
            counters.core_wait = usage.core_wait;
            counters.nodes = vec![NodeUsage::default(); network.indices().len().max(index.0 + 1)];
            counters.nodes[index.0] = metrics_page::node_usage(&page);
            counters.nodes[index.0].cpu_seconds = Some(usage.cpu_seconds);
            // If the system does not record a peak, use the highest reading.
            let peak = usage.memory_peak_bytes.unwrap_or(usage.memory_bytes);
            let highest = self.memory_peaks.entry(index).or_default();
            *highest = peak.max(*highest);
            self.by_process.insert((index, pid), counters);
        }
    }

    /// Records the counters and the chain. Call it before a switch.
    pub(crate) async fn pause(&mut self, network: &Network, now: Time) {
        let counters = self.total(network).await;
        self.pause = network.chain().ok().map(|chain| Pause { since: now, chain, counters });
    }

    /// Starts measuring the new era. Call it after a switch; a failed switch adds no era.
    pub(crate) async fn resume(&mut self, network: &Network, now: Time) {
        let (Some(pause), Ok(chain)) = (self.pause.take(), network.chain()) else { return };
        if chain.era_id() == pause.chain.era_id() {
            return;
        }
        self.eras.pause(pause.since, &pause.chain, pause.counters);
        // The new engine counts its own rounds.
        for counters in self.by_process.values_mut() {
            counters.rounds = None;
        }
        let counters = self.total(network).await;
        self.eras.resume(now, &chain, counters);
    }

    /// Reads all nodes, and returns the sum of their counters since the network started.
    pub(crate) async fn total(&mut self, network: &Network) -> Counters {
        self.read(network, &network.indices()).await;
        self.sum()
    }

    /// The sum of all nodes' counters at the last reading.
    pub(crate) fn sum(&self) -> Counters {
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
