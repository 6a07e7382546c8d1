//! The node's metrics: chain, mempool, messages, store and submitted transactions.
//!
//! Most figures are read when `/metrics` is requested: a query to the driver gives a [`Snapshot`],
//! which is encoded after the registry that libp2p fills.

mod format;

use std::collections::BTreeMap;
use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric, text};
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::metrics::{MetricType, TypedMetric};
use prometheus_client::registry::{Registry, Unit};
use synod_consensus::engine::{EngineState, Role};
use synod_ledger::SignatureCount;
use synod_machine::{Counters, MessageCount, Traffic};
use sysinfo::{ProcessRefreshKind, ProcessesToUpdate, System};

pub use self::format::Format;
use crate::handle::{ChainView, FullChainView, View};
use crate::store::StoreSizes;

/// The content type of the page that [`encode`] returns.
pub const CONTENT_TYPE: &str = Format::OpenMetrics.content_type();

/// Submitted transactions by result: `accepted`, or the code of the refusal.
pub type Submits = Family<[(&'static str, String); 1], Counter>;

/// The metrics that the driver fills as things happen.
#[derive(Clone, Debug)]
pub struct ChainMetrics {
    pub(crate) block_delay: Histogram,
    pub(crate) reorganisation_depth: Histogram,
    pub(crate) engine_events: Family<[(&'static str, &'static str); 1], Counter>,
}

impl ChainMetrics {
    /// Creates the metrics, and adds them to `registry`.
    pub fn new(registry: &mut Registry) -> Self {
        // From 5 ms to 41 s, and from 1 to 128 blocks.
        let block_delay = Histogram::new(exponential_buckets(0.005, 2.0, 14));
        let reorganisation_depth = Histogram::new(exponential_buckets(1.0, 2.0, 8));
        let help = "Time from the date in a block's header to its first arrival without a request";
        registry.register_with_unit("synod_block_delay", help, Unit::Seconds, block_delay.clone());
        let help = "Reorganisations, by the number of blocks that left the main chain";
        registry.register("synod_reorganisation_depth", help, reorganisation_depth.clone());
        let engine_events = Family::default();
        registry.register(
            "synod_engine_events",
            "What an engine that is not built in counts",
            engine_events.clone(),
        );
        Self { block_delay, reorganisation_depth, engine_events }
    }
}

/// The driver's figures at one time.
#[derive(Clone, Debug)]
pub struct Snapshot {
    counters: Counters,
    engine: Option<EngineState>,
    era: u64,
    era_height: u64,
    final_height: Option<u64>,
    hash_rate: f64,
    hashes_total: u64,
    header_height: u64,
    height: u64,
    ledger: Option<LedgerFigures>,
    peers: u64,
    settled: bool,
    uptime_seconds: f64,
}

/// Figures that light clients do not have.
#[derive(Clone, Debug)]
struct LedgerFigures {
    mempool_bytes: u64,
    mempool_conflicts: u64,
    mempool_payments: u64,
    supply: u64,
}

impl Snapshot {
    /// Reads the figures from a view.
    pub fn take(view: &View<'_>) -> Self {
        let ledger = match &view.chain_view {
            ChainView::Full(FullChainView { mempool, state, is_loading: false, .. }) => {
                Some(LedgerFigures {
                    mempool_bytes: mempool.bytes() as u64,
                    mempool_conflicts: mempool.conflicts().count() as u64,
                    mempool_payments: mempool.len() as u64,
                    supply: state.supply().0,
                })
            }
            ChainView::Full(_) | ChainView::Light(_) => None,
        };
        Self {
            counters: view.counters.clone(),
            engine: view.engine,
            era: view.chain.genesis().era_number().into(),
            era_height: view.chain.genesis().era_height().0,
            final_height: view.last_final().map(|last| last.height().0),
            hash_rate: view.node.hash_rate,
            hashes_total: view.node.hashes_total,
            header_height: view.best_header_height().0,
            height: view.height().0,
            ledger,
            peers: view.node.link_count(),
            settled: view.settled,
            uptime_seconds: view.node.started.elapsed().as_secs_f64(),
        }
    }
}

/// Encodes the page as OpenMetrics: libp2p's `registry`, `submits`, the snapshot and the store's
/// size.
pub fn encode(
    registry: &Registry,
    submits: &Submits,
    snapshot: Snapshot,
    sizes: StoreSizes,
) -> Result<String, fmt::Error> {
    encode_as(Format::OpenMetrics, registry, submits, snapshot, sizes)
}

/// Like [`encode`], in the given format.
pub fn encode_as(
    format: Format,
    registry: &Registry,
    submits: &Submits,
    snapshot: Snapshot,
    sizes: StoreSizes,
) -> Result<String, fmt::Error> {
    let mut own_registry = Registry::default();
    own_registry.register(
        "synod_submits",
        "Transactions submitted to the API, by result",
        submits.clone(),
    );
    own_registry.register_collector(Box::new(SnapshotCollector { snapshot, sizes }));
    page_of(format, [registry, &own_registry])
}

/// A page with only the counters of messages, and libp2p's `registry`. It needs no store.
pub fn encode_traffic(
    format: Format,
    registry: &Registry,
    snapshot: Snapshot,
) -> Result<String, fmt::Error> {
    let mut own_registry = Registry::default();
    own_registry.register_collector(Box::new(TrafficCollector(snapshot)));
    page_of(format, [registry, &own_registry])
}

fn page_of(format: Format, registries: [&Registry; 2]) -> Result<String, fmt::Error> {
    let mut page = String::new();
    registries.iter().try_for_each(|registry| text::encode_registry(&mut page, registry))?;
    Ok(format.page(&page))
}

#[derive(Debug)]
struct TrafficCollector(Snapshot);

impl Collector for TrafficCollector {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        SnapshotCollector::encode_host(&self.0.counters, &mut MetricWriter(encoder))
    }
}

#[derive(Debug)]
struct SnapshotCollector {
    snapshot: Snapshot,
    sizes: StoreSizes,
}

impl Collector for SnapshotCollector {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut writer = MetricWriter(encoder);
        self.encode_chain(&mut writer)?;
        Self::encode_host(&self.snapshot.counters, &mut writer)?;
        self.encode_process(&mut writer)
    }
}

impl SnapshotCollector {
    fn encode_chain(&self, writer: &mut MetricWriter<'_>) -> fmt::Result {
        let snapshot = &self.snapshot;
        writer.gauge(
            "synod_chain_height",
            "Height of the main chain's last block",
            None,
            snapshot.height,
        )?;
        writer.gauge(
            "synod_chain_header_height",
            "Height of the best known header",
            None,
            snapshot.header_height,
        )?;
        let help = "1 if the ledger's state is that of the best known block";
        writer.gauge("synod_chain_settled", help, None, u64::from(snapshot.settled))?;
        writer.gauge("synod_chain_era", "Number of the current era, from 1", None, snapshot.era)?;
        let help = "Height of the current era's first block";
        writer.gauge("synod_chain_era_height", help, None, snapshot.era_height)?;
        if let Some(height) = snapshot.final_height {
            let help = "Height of the main chain's last final block";
            writer.gauge("synod_chain_final_height", help, None, height)?;
        }
        if let Some((round, role)) = snapshot.engine.and_then(|it| Some((it.round?, it.role))) {
            let help = "Number of the engine's view, term, round or slot";
            writer.gauge("synod_engine_round", help, None, round.number)?;
            let help = "1 if this node is the leader of that round";
            writer.gauge("synod_engine_leader", help, None, u64::from(role == Role::Leader))?;
        }
        let Some(ledger) = &snapshot.ledger else { return Ok(()) };
        writer.gauge(
            "synod_chain_supply_units",
            "The sum of all UTXOs, in units",
            None,
            ledger.supply,
        )?;
        writer.gauge(
            "synod_mempool_payments",
            "Unconfirmed transactions",
            None,
            ledger.mempool_payments,
        )?;
        let help = "Encoded size of the unconfirmed transactions";
        writer.gauge("synod_mempool", help, Some(&Unit::Bytes), ledger.mempool_bytes)?;
        writer.gauge(
            "synod_mempool_conflicts",
            "Double spends kept as evidence",
            None,
            ledger.mempool_conflicts,
        )
    }

    fn encode_host(counters: &Counters, writer: &mut MetricWriter<'_>) -> fmt::Result {
        writer.counter("synod_steps", "Steps of the node's state machine", counters.steps)?;
        let rejects = counters
            .rejects
            .iter()
            .map(|(reason, &count)| (reason.name(), count))
            .collect::<BTreeMap<_, _>>();
        writer.counters("synod_rejects", "Rejected messages, by reason", "reason", &rejects)?;
        let traffic = counters.traffic.by_kind();
        let directions: [(&str, Direction); 2] =
            [("sent", |traffic| traffic.sent), ("received", |traffic| traffic.received)];
        for (direction, select) in directions {
            let nonzero = || {
                traffic
                    .iter()
                    .map(|traffic| (traffic.kind, select(traffic)))
                    .filter(|(_, count)| count.messages > 0)
            };
            let messages = nonzero().map(|(kind, count)| (kind, count.messages)).collect();
            let bytes = nonzero().map(|(kind, count)| (kind, count.bytes)).collect();
            let help = format!("Messages {direction}, by kind");
            writer.counters(&format!("synod_messages_{direction}"), &help, "kind", &messages)?;
            let help = format!("Bytes of messages {direction}, by kind");
            writer.counters(&format!("synod_messages_{direction}_bytes"), &help, "kind", &bytes)?;
        }
        Ok(())
    }

    fn encode_process(&self, writer: &mut MetricWriter<'_>) -> fmt::Result {
        let snapshot = &self.snapshot;
        writer.gauge("synod_peers", "Connected peers", None, snapshot.peers)?;
        let signatures = SignatureCount::of_process();
        writer.counter(
            "synod_signatures_made",
            "Signatures made since the start",
            signatures.made,
        )?;
        let help = "Signatures checked since the start, alone or in batches";
        writer.counter("synod_signatures_checked", help, signatures.checked)?;
        writer.counter("synod_hashes", "Hashes tried since the start", snapshot.hashes_total)?;
        writer.gauge(
            "synod_hash_rate",
            "Hashes per second over the last five seconds",
            None,
            snapshot.hash_rate,
        )?;
        if let Some((cpu_seconds, memory_bytes)) = process_usage() {
            let help = "Processor time of the process since the start";
            let cpu = writer.0.encode_descriptor(
                "synod_process_cpu",
                help,
                Some(&Unit::Seconds),
                MetricType::Counter,
            )?;
            ConstCounter::new(cpu_seconds).encode(cpu)?;
            writer.gauge(
                "synod_process_memory",
                "Resident memory of the process",
                Some(&Unit::Bytes),
                memory_bytes,
            )?;
        }
        let help = "Time since the start";
        writer.gauge("synod_uptime", help, Some(&Unit::Seconds), snapshot.uptime_seconds)?;
        writer.gauge(
            "synod_store_file",
            "Size of the store's file",
            Some(&Unit::Bytes),
            self.sizes.file_bytes,
        )?;
        writer.gauge("synod_store_records", "Records in the store", None, self.sizes.records)?;
        let help = "Syncs of the store's log since the start, one for each commit";
        writer.counter("synod_store_syncs", help, self.sizes.commits)?;
        let help = "Bytes written to the store's log since the start";
        writer.counter("synod_store_written_bytes", help, self.sizes.committed_bytes)?;
        let help = "Entries in the store's index of transactions";
        writer.gauge("synod_store_index_entries", help, None, self.sizes.index_entries)
    }
}

/// The processor time of this process in seconds, and its resident memory in bytes.
fn process_usage() -> Option<(f64, u64)> {
    let pid = sysinfo::get_current_pid().ok()?;
    let mut system = System::new();
    let kind = ProcessRefreshKind::nothing().with_cpu().with_memory().without_tasks();
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[pid]), true, kind);
    system
        .process(pid)
        .map(|process| (process.accumulated_cpu_time() as f64 / 1_000.0, process.memory()))
}

/// Selects the count of the messages sent, or of those received, from the traffic of one kind.
type Direction = fn(&Traffic) -> MessageCount;

struct MetricWriter<'a>(DescriptorEncoder<'a>);

impl MetricWriter<'_> {
    fn counter(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        let metric = ConstCounter::new(value);
        metric.encode(self.0.encode_descriptor(name, help, None, MetricType::Counter)?)
    }

    fn counters(
        &mut self,
        name: &str,
        help: &str,
        label: &'static str,
        counts: &BTreeMap<&'static str, u64>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, None, MetricType::Counter)?;
        for (&label_value, &count) in counts {
            ConstCounter::new(count).encode(family.encode_family(&[(label, label_value)])?)?;
        }
        Ok(())
    }

    fn gauge<N>(&mut self, name: &str, help: &str, unit: Option<&Unit>, value: N) -> fmt::Result
    where
        ConstGauge<N>: EncodeMetric + TypedMetric,
    {
        ConstGauge::new(value).encode(self.0.encode_descriptor(
            name,
            help,
            unit,
            MetricType::Gauge,
        )?)
    }
}
