//! The figures of real runs.

use synod_experiment::record::{CORE_WAIT_METRIC, metric};
use synod_experiment::summary::{Better, Metric, MetricSpec};
use synod_scenario::measure::{CLIENT_METRICS, COUNTS, METRICS, RECOVERY, TRAFFIC_METRICS};

/// The figures of a chain, in the order of their columns. Those of traffic follow.
const NAMES: [&str; 33] = [
    "payments_per_second",
    "offered_per_second",
    "unconfirmed_share",
    "latency_mean",
    "latency_p50",
    "latency_p95",
    "latency_p99",
    "latency_max",
    "messages_per_payment",
    "bytes_per_payment",
    "wire_bytes_per_payment",
    "messages_per_block",
    "votes_per_block",
    "bytes_per_block",
    "bytes_per_peer_second",
    "blocks_per_second",
    "payments_per_block",
    "stale_rate",
    "signatures_made_per_payment",
    "signatures_checked_per_payment",
    "cpu_cores_per_peer",
    "memory_peak",
    "client_latency_mean",
    "client_latency_p50",
    "client_latency_p99",
    "blocks_found",
    "cpu_seconds_per_payment",
    "joules_per_payment",
    "payments_accepted",
    "refused_share",
    "reorganisation_depth",
    "recovery_time",
    CORE_WAIT_METRIC.name,
];

/// The figures that do not depend on what the peers do, and are also reported for searches.
const OF_PROCESSES: [&str; 3] = ["cpu_cores_per_peer", "memory_peak", CORE_WAIT_METRIC.name];

/// The figures that the simulator lacks, or finds in another way.
const OWN: [MetricSpec; 9] = [
    MetricSpec {
        name: "payments_per_second",
        unit: "1/s",
        better: Better::More,
        about: "payments carried: those that were confirmed within the window, per second",
    },
    MetricSpec {
        name: "wire_bytes_per_payment",
        unit: "B",
        better: Better::Less,
        about: "bytes sent by all sockets per confirmed payment",
    },
    MetricSpec {
        name: "signatures_made_per_payment",
        unit: "",
        better: Better::Less,
        about: "signatures made by all peers per confirmed payment, without the payer's own",
    },
    MetricSpec {
        name: "signatures_checked_per_payment",
        unit: "",
        better: Better::Less,
        about: "signatures verified by all peers per confirmed payment, singly or in batches",
    },
    MetricSpec {
        name: "cpu_cores_per_peer",
        unit: "",
        better: Better::Less,
        about: "processor cores used by a peer, on average; miners hash at a toy rate",
    },
    MetricSpec {
        name: "memory_peak",
        unit: "B",
        better: Better::Less,
        about: "the peak memory of a peer, on average",
    },
    MetricSpec {
        name: "cpu_seconds_per_payment",
        unit: "s",
        better: Better::Less,
        about: "processor time of all peers per confirmed payment; miners hash at a toy rate",
    },
    MetricSpec {
        name: "payments_accepted",
        unit: "",
        better: Better::Neither,
        about: "the window's payments that were accepted",
    },
    CORE_WAIT_METRIC,
];

pub(super) fn of_chains() -> impl Iterator<Item = Metric> {
    NAMES.into_iter().map(named).chain(TRAFFIC_METRICS.iter().map(metric))
}

pub(super) fn of_processes() -> impl Iterator<Item = Metric> {
    OF_PROCESSES.into_iter().map(named)
}

fn named(name: &str) -> Metric {
    let simulated = METRICS.iter().chain(&CLIENT_METRICS).chain(&COUNTS).chain([&RECOVERY]);
    let mut all = OWN.into_iter().map(Metric::from).chain(simulated.map(metric));
    all.find(|metric| metric.name == name).expect("each figure is described")
}
