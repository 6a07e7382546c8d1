//! Parses the counters of a node's `/metrics` page.

use std::collections::BTreeMap;

use synod_ledger::SignatureCount;
use synod_machine::MessageCount;
use synod_scenario::log::{NodeUsage, ProcessUsage, RunLog};

use crate::process::core_wait::CoreWait;

/// Adds a node's counters to a sample.
pub(super) fn add(page: &str, sample: &mut Counters) {
    for Counter { name, labels, value } in page.lines().filter_map(parse_counter) {
        let label = |key: &str| labels.get(key).copied().unwrap_or_default();
        match name {
            "synod_messages_sent_total" => sent_of_kind(sample, label("kind")).messages += value,
            "synod_messages_sent_bytes_total" => sent_of_kind(sample, label("kind")).bytes += value,
            "libp2p_gossip_topic_msg_sent_counts_total" => {
                sent_of_kind(sample, gossipsub_kind(label("hash"))).messages += value;
            }
            "libp2p_gossip_topic_msg_sent_bytes_total" => {
                sent_of_kind(sample, gossipsub_kind(label("topic_hash"))).bytes += value;
            }
            // For IWANT, libp2p counts the requested ids rather than the messages.
            "libp2p_gossip_topic_iwant_msgs_total" => {
                sent_of_kind(sample, "gossipsub_iwant_ids").messages += value
            }
            // libp2p counts IDONTWANT messages at the receiver.
            "libp2p_gossip_idontwant_msgs_total" => {
                sent_of_kind(sample, "gossipsub_idontwant").messages += value
            }
            "synod_engine_events_total" if label("event") == RunLog::ROUNDS => {
                sample.rounds = sample.rounds.max(Some(value));
            }
            "synod_signatures_checked_total" => sample.signatures.checked += value,
            "synod_signatures_made_total" => sample.signatures.made += value,
            "libp2p_bandwidth_bytes_total" if label("direction") == "Outbound" => {
                sample.wire_bytes += value
            }
            _ => {}
        }
    }
}

/// The number and size of the messages that a node has sent, according to its `/metrics` page.
pub(crate) fn sent(page: &str) -> MessageCount {
    let mut sample = Counters::default();
    add(page, &mut sample);
    sample.sent.values().fold(MessageCount::default(), |sum, count| MessageCount {
        messages: sum.messages + count.messages,
        bytes: sum.bytes + count.bytes,
    })
}

/// What a node has used, according to its `/metrics` page, without its processor time.
pub(super) fn node_usage(page: &str) -> NodeUsage {
    let mut usage = NodeUsage { sent: sent(page), ..NodeUsage::default() };
    for Counter { name, value, .. } in page.lines().filter_map(parse_counter) {
        match name {
            "synod_messages_received_total"
            | "libp2p_gossip_topic_msg_recv_counts_unfiltered_total" => {
                usage.received.messages += value;
            }
            "synod_messages_received_bytes_total"
            | "libp2p_gossip_topic_msg_recv_bytes_unfiltered_total" => {
                usage.received.bytes += value
            }
            "synod_store_syncs_total" => usage.syncs = Some(value),
            "synod_store_written_bytes_total" => usage.bytes_written = Some(value),
            _ => {}
        }
    }
    usage
}

/// The number of messages that a node has received, by kind.
pub(super) fn received(page: &str) -> BTreeMap<String, u64> {
    let counters = page.lines().filter_map(parse_counter);
    let received = counters.filter(|counter| counter.name == "synod_messages_received_total");
    received.filter_map(|it| Some(((*it.labels.get("kind")?).to_owned(), it.value))).collect()
}

fn sent_of_kind<'a>(sample: &'a mut Counters, kind: &str) -> &'a mut MessageCount {
    sample.sent.entry(kind.to_owned()).or_default()
}

/// The kind of message that a gossipsub topic carries.
fn gossipsub_kind(topic: &str) -> &'static str {
    if topic.ends_with("/blocks") { GOSSIPSUB_BLOCK } else { GOSSIPSUB_PAYMENT }
}

/// A line of the page.
struct Counter<'a> {
    name: &'a str,
    labels: BTreeMap<&'a str, &'a str>,
    value: u64,
}

/// Parses a line. Returns `None` if the value is not an integer.
fn parse_counter(line: &str) -> Option<Counter<'_>> {
    let (head, value) = line.rsplit_once(' ')?;
    let value = value.parse().ok()?;
    let (name, labels) = head.split_once('{').unwrap_or((head, ""));
    // The labels used here contain no commas or quotation marks.
    let labels = labels.trim_end_matches('}').split(',').filter_map(|label| label.split_once('='));
    let labels =
        labels.map(|(key, value)| (key, value.trim_matches('"'))).collect::<BTreeMap<_, _>>();
    Some(Counter { name, labels, value })
}

/// The counters of one node, or the total of several nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Counters {
    /// Messages sent, by kind.
    pub(crate) sent: BTreeMap<String, MessageCount>,
    /// The most rounds that a process has begun, if the engine counts them.
    pub(crate) rounds: Option<u64>,
    /// The bytes that all sockets sent.
    pub(crate) wire_bytes: u64,
    /// The signatures that all processes made and verified.
    pub(crate) signatures: SignatureCount,
    pub(crate) cpu_seconds: f64,
    /// How long threads have waited for a core, where the system reports it.
    pub(crate) core_wait: Option<CoreWait>,
    /// In the total of all nodes, the mean of their memory peaks, where the system reports them.
    pub(crate) memory_peak_bytes: Option<f64>,
    /// The counters of each node by its number, as far as it is among those that were added.
    pub(crate) nodes: Vec<NodeUsage>,
}

impl Counters {
    pub(crate) fn add(&mut self, other: &Self) {
        for (kind, count) in &other.sent {
            self.sent.entry(kind.clone()).or_default().add(count.messages, count.bytes);
        }
        self.rounds = self.rounds.max(other.rounds);
        self.wire_bytes += other.wire_bytes;
        self.signatures.made += other.signatures.made;
        self.signatures.checked += other.signatures.checked;
        self.cpu_seconds += other.cpu_seconds;
        self.nodes.resize(self.nodes.len().max(other.nodes.len()), NodeUsage::default());
        self.nodes.iter_mut().zip(&other.nodes).for_each(|(node, other)| node.add(other));
        if let Some(wait) = other.core_wait {
            self.core_wait = Some(wait.plus(self.core_wait.unwrap_or_default()));
        }
    }

    /// The increase of the counters since an earlier reading.
    pub(crate) fn since(mut self, earlier: &Self) -> Self {
        for (kind, count) in &mut self.sent {
            let before = earlier.sent.get(kind).copied().unwrap_or_default();
            *count = count.since(before);
        }
        self.sent.retain(|_, count| count.messages > 0);
        let rounds_before = earlier.rounds.unwrap_or_default();
        self.rounds = self.rounds.map(|rounds| rounds.saturating_sub(rounds_before));
        self.wire_bytes = self.wire_bytes.saturating_sub(earlier.wire_bytes);
        self.signatures.made = self.signatures.made.saturating_sub(earlier.signatures.made);
        self.signatures.checked =
            self.signatures.checked.saturating_sub(earlier.signatures.checked);
        self.cpu_seconds -= earlier.cpu_seconds;
        self.nodes = NodeUsage::of_each_since(&self.nodes, &earlier.nodes);
        let waited = earlier.core_wait.unwrap_or_default();
        self.core_wait = self.core_wait.map(|wait| wait.since(waited).unwrap_or_default());
        self
    }

    /// The resource usage of processes whose running times add up to `peer_seconds`.
    pub(crate) fn usage(&self, peer_seconds: f64) -> ProcessUsage {
        ProcessUsage {
            peer_seconds,
            cpu_seconds: self.cpu_seconds,
            core_wait_seconds: self.core_wait.map(CoreWait::excess_seconds),
            memory_peak_bytes: self.memory_peak_bytes,
            wire_bytes: self.wire_bytes,
            signatures: self.signatures,
        }
    }
}
/// The kind of a gossipsub message with a block, which libp2p's metrics count.
pub(crate) const GOSSIPSUB_BLOCK: &str = "gossipsub_block";
/// The kind of a gossipsub message with a transaction.
pub(crate) const GOSSIPSUB_PAYMENT: &str = "gossipsub_payment";

#[cfg(test)]
mod tests {
    use synod_ledger::SignatureCount;

    use super::*;

    #[test]
    fn the_rounds_are_those_of_the_peer_that_has_begun_the_most() {
        let sample = |counts: [u64; 2]| {
            let mut total = Counters::default();
            for count in counts {
                let page = format!(
                    "synod_engine_events_total{{event=\"rounds\"}} {count}\n\
                     synod_engine_events_total{{event=\"timeouts\"}} 99"
                );
                let mut counters = Counters::default();
                add(&page, &mut counters);
                total.add(&counters);
            }
            total
        };
        assert_eq!(sample([30, 4]).since(&sample([10, 4])).rounds, Some(20));
    }

    #[test]
    fn counters_of_several_peers_are_added_by_kind() {
        let page = "# HELP synod_messages_sent Messages sent, by \
                    kind\nsynod_messages_sent_total{kind=\"push_block\"} \
                    7\nsynod_messages_sent_bytes_total{kind=\"push_block\"} \
                    700\nsynod_messages_received_total{kind=\"push_block\"} \
                    9\nsynod_submits_total{result=\"accepted\"} \
                    3\nsynod_submits_total{result=\"tx_conflict\"} 2\nsynod_signatures_made_total \
                    5\nsynod_signatures_checked_total \
                    11\nlibp2p_gossip_topic_msg_sent_counts_total{hash=\"/synod/ab/blocks\"} \
                    4\nlibp2p_gossip_topic_msg_sent_bytes_total{partial=\"false\",topic_hash=\"/\
                    synod/ab/tx\"} \
                    50\nlibp2p_gossip_topic_iwant_msgs_total{hash=\"/synod/ab/tx\"} \
                    6\nlibp2p_gossip_idontwant_msgs_total \
                    8\nlibp2p_bandwidth_bytes_total{protocols=\"/ip4/tcp\",direction=\"Outbound\"\
                    } 1000\nlibp2p_bandwidth_bytes_total{protocols=\"/ip4/tcp\",direction=\"\
                    Inbound\"} 2000\nsynod_hash_rate 1.5\n# EOF\n";
        let mut sample = Counters::default();
        add(page, &mut sample);
        add(page, &mut sample);
        assert_eq!(sample.wire_bytes, 2_000);
        assert_eq!(sample.signatures, SignatureCount { made: 10, checked: 22 });
        let expected = [
            ("gossipsub_block", MessageCount { messages: 8, bytes: 0 }),
            ("gossipsub_idontwant", MessageCount { messages: 16, bytes: 0 }),
            ("gossipsub_iwant_ids", MessageCount { messages: 12, bytes: 0 }),
            ("gossipsub_payment", MessageCount { messages: 0, bytes: 100 }),
            ("push_block", MessageCount { messages: 14, bytes: 1_400 }),
        ];
        let sent: Vec<(&str, MessageCount)> =
            sample.sent.iter().map(|(kind, count)| (kind.as_str(), *count)).collect();
        assert_eq!(sent, expected);
    }
}
