//! Splits the traffic of a run by what it is for, in the same way for all engines and both hosts.

use synod_consensus::engine::About;
use synod_machine::MessageCount;

use super::MetricInfo;

/// The messages and bytes per committed payment, by purpose. They add up to `messages_per_payment`
/// and `bytes_per_payment`.
pub const TRAFFIC_METRICS: [MetricInfo; 8] = [
    ("consensus_messages", "", Some(false), "proposals and votes per committed payment"),
    ("consensus_bytes", "B", Some(false), "bytes of proposals and votes per committed payment"),
    ("payment_messages", "", Some(false), "messages that carry payments, per committed payment"),
    ("payment_bytes", "B", Some(false), "bytes that carry payments, per committed payment"),
    ("block_messages", "", Some(false), "messages that carry blocks, per committed payment"),
    ("block_bytes", "B", Some(false), "bytes that carry blocks, per committed payment"),
    (
        "upkeep_messages",
        "",
        Some(false),
        "all other messages per committed payment: heartbeats, changes of the leader, votes that \
         are sent again, tips, and the upkeep of gossip",
    ),
    ("upkeep_bytes", "B", Some(false), "bytes of all other messages per committed payment"),
];

/// What messages are for, in the order of [`TRAFFIC_METRICS`].
#[derive(Clone, Copy)]
enum Purpose {
    Consensus,
    Payments,
    Blocks,
    Upkeep,
}

/// The figures of [`TRAFFIC_METRICS`], from what was sent by kind of message while this many
/// payments were committed. Empty without payments.
pub fn traffic_figures<'a>(
    engine: &About,
    sent: impl Iterator<Item = (&'a str, MessageCount)>,
    payments: f64,
) -> Vec<(&'static str, f64)> {
    let mut sums = [0; TRAFFIC_METRICS.len()];
    for (kind, count) in sent {
        let first = 2 * purpose(engine, kind) as usize;
        sums[first] += count.messages;
        sums[first + 1] += count.bytes;
    }
    let figure = |(metric, sum): (&MetricInfo, u64)| (metric.0, sum as f64 / payments);
    TRAFFIC_METRICS.iter().zip(sums).filter(|_| payments > 0.0).map(figure).collect()
}

fn purpose(engine: &About, kind: &str) -> Purpose {
    match kind {
        _ if engine.votes.contains(&kind) => Purpose::Consensus,
        "batch" | "client" | "get_payments" | "gossipsub_payment" | "payments" | "pool"
        | "push_payment" | "reply" | "request" => Purpose::Payments,
        "announce_block" | "announce_header" | "block" | "block_payments" | "compact_block"
        | "decided" | "endorsement" | "fetched" | "fetch" | "proposal" | "get_block"
        | "get_block_payments" | "get_blocks" | "get_headers" | "gossipsub_block" | "headers"
        | "missing" | "padded_block" | "push_block" | "relay_block" => Purpose::Blocks,
        _ => Purpose::Upkeep,
    }
}
