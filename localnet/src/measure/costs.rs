//! The traffic in a span of a real or simulated run, and the number of messages per block and
//! payment.

use std::collections::BTreeMap;

use serde::Serialize;
use synod_ledger::SignatureCount;
use synod_machine::MessageCount;

/// The sum of all peers' counters at one moment of a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Counters {
    /// The time in seconds, relative to the same origin for all samples of a run.
    pub(super) at: f64,
    /// The number of blocks found.
    pub(super) blocks: u64,
    /// The number of payments acknowledged.
    pub(super) payments: u64,
    /// Messages sent, by kind.
    pub(super) sent: BTreeMap<String, MessageCount>,
    /// The bytes that all sockets sent, if known.
    pub(super) wire_bytes: Option<u64>,
    /// The signatures that all processes made and verified.
    pub(super) signatures: SignatureCount,
}

/// The parameters of a run.
#[derive(Clone, Copy, Debug)]
pub(super) struct RunParams {
    pub(super) peers: u32,
    /// The chain's target block time, in seconds.
    pub(super) block_time: f64,
    /// The scheduled payments per second.
    pub(super) rate: f64,
}

/// The measurements of a span of a run.
#[derive(Clone, Debug, Serialize)]
pub struct MeasuredSpan {
    /// The number of peers.
    pub peers: u32,
    /// The gossip protocol of real peers; `simulated` in virtual time.
    pub gossip: &'static str,
    /// The length of the span in seconds: wall time of real peers, virtual time of simulated ones.
    pub seconds: f64,
    /// The number of blocks found, including stale ones.
    pub blocks: u64,
    /// The number of payments acknowledged.
    pub payments: u64,
    /// The messages sent, by kind.
    pub messages: Vec<SentMessages>,
    /// The bytes that the sockets sent, including encryption, multiplexing and other protocols;
    /// `None` in virtual time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wire_bytes: Option<u64>,
    /// The number of messages per block and payment.
    pub costs: MessageCosts,
}

/// The messages of one kind that all peers sent.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct SentMessages {
    /// The kind.
    pub kind: String,
    /// The number of messages, counted once per receiver.
    pub messages: u64,
    /// Their encoded size in bytes, without framing.
    pub bytes: u64,
}

/// The number of messages of all peers per block and payment.
///
/// Each push belongs to a block or a payment. Lists of ids (`ihave`, `iwant`) are sent with
/// heartbeats for all recent blocks and payments, so they are given as a rate.
///
/// `per_block` and `per_payment` are the sums of pushes and lists. They use the scenario's target
/// block time and payment rate, because the number of blocks in a span of proof of work is random.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct MessageCosts {
    /// Pushes of blocks, per block found.
    pub pushes_per_block: f64,
    /// Pushes of payments, per payment acknowledged.
    pub pushes_per_payment: f64,
    /// Lists of offered and requested ids, per second; `None` if they are not counted.
    pub lists_per_second: Option<f64>,
    /// The pushes and lists during one target block time.
    pub per_block: f64,
    /// `per_block` divided by the number of payments in one target block time; `None` without
    /// payments.
    pub per_payment: Option<f64>,
}

impl MeasuredSpan {
    /// The measurements of the span between two samples.
    pub(super) fn between(
        params: RunParams,
        gossip: &'static str,
        from: &Counters,
        to: &Counters,
    ) -> Self {
        let seconds = to.at - from.at;
        let blocks = to.blocks - from.blocks;
        let payments = to.payments - from.payments;
        let sent = |(kind, count): (&String, &MessageCount)| {
            let before = from.sent.get(kind).copied().unwrap_or_default();
            SentMessages {
                kind: kind.clone(),
                messages: count.messages - before.messages,
                bytes: count.bytes - before.bytes,
            }
        };
        let messages: Vec<SentMessages> =
            to.sent.iter().map(sent).filter(|sent| sent.messages > 0).collect();
        let wire_bytes = to.wire_bytes.zip(from.wire_bytes).map(|(to, from)| to - from);
        let costs = MessageCosts::of(params, &messages, seconds, blocks, payments);
        Self { peers: params.peers, gossip, seconds, blocks, payments, messages, wire_bytes, costs }
    }
}

impl MessageCosts {
    fn of(
        params: RunParams,
        messages: &[SentMessages],
        seconds: f64,
        blocks: u64,
        payments: u64,
    ) -> Self {
        let count = |kinds: &[&str]| {
            let of_kinds = messages.iter().filter(|sent| kinds.contains(&sent.kind.as_str()));
            of_kinds.map(|sent| sent.messages).sum::<u64>() as f64
        };
        let ratio = |part: f64, whole: f64| if whole > 0.0 { part / whole } else { 0.0 };
        let pushes_per_block = ratio(count(&[PUSH_BLOCK, GOSSIPSUB_BLOCK]), blocks as f64);
        let pushes_per_payment = ratio(count(&[PUSH_PAYMENT, GOSSIPSUB_PAYMENT]), payments as f64);
        // libp2p does not count gossipsub's lists of ids.
        let are_lists_counted = count(&[GOSSIPSUB_BLOCK, GOSSIPSUB_PAYMENT]) == 0.0;
        let lists_per_second =
            are_lists_counted.then(|| ratio(count(&["ihave", "iwant"]), seconds));
        let payments_per_block = params.rate * params.block_time;
        let per_block = pushes_per_block
            + payments_per_block * pushes_per_payment
            + params.block_time * lists_per_second.unwrap_or_default();
        let per_payment = (payments_per_block > 0.0).then(|| per_block / payments_per_block);
        Self { pushes_per_block, pushes_per_payment, lists_per_second, per_block, per_payment }
    }
}

/// The kind of a pushed block in the crate `peer`.
pub(super) const PUSH_BLOCK: &str = "push_block";
/// The kind of a pushed payment.
pub(super) const PUSH_PAYMENT: &str = "push_payment";
/// The kind of a gossipsub message with a block, which libp2p's metrics count.
pub(super) const GOSSIPSUB_BLOCK: &str = "gossipsub_block";
/// The kind of a gossipsub message with a payment.
pub(super) const GOSSIPSUB_PAYMENT: &str = "gossipsub_payment";

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(at: f64, blocks: u64, payments: u64, sent: &[(&str, u64)]) -> Counters {
        let count = |messages| MessageCount { messages, bytes: 10 * messages };
        let sent =
            sent.iter().map(|(kind, messages)| (kind.to_string(), count(*messages))).collect();
        Counters {
            at,
            blocks,
            payments,
            sent,
            wire_bytes: Some(1_000 * blocks),
            ..Counters::default()
        }
    }

    #[test]
    fn a_span_has_the_difference_of_two_samples_and_the_costs_per_target_block_time() {
        let from = sample(10.0, 3, 50, &[("push_block", 100), ("tip", 7)]);
        let sent = [
            ("push_block", 220),
            ("push_payment", 1_200),
            ("ihave", 250),
            ("iwant", 50),
            ("tip", 7),
        ];
        let to = sample(30.0, 15, 150, &sent);
        let params = RunParams { peers: 12, block_time: 2.0, rate: 4.0 };
        let span = MeasuredSpan::between(params, "mesh", &from, &to);
        assert_eq!((span.seconds, span.blocks, span.payments), (20.0, 12, 100));
        assert_eq!(span.wire_bytes, Some(12_000));
        let kinds: Vec<(&str, u64)> =
            span.messages.iter().map(|sent| (sent.kind.as_str(), sent.messages)).collect();
        assert_eq!(
            kinds,
            [("ihave", 250), ("iwant", 50), ("push_block", 120), ("push_payment", 1_200)]
        );
        let expected = MessageCosts {
            pushes_per_block: 10.0,
            pushes_per_payment: 12.0,
            lists_per_second: Some(15.0),
            per_block: 10.0 + 8.0 * 12.0 + 2.0 * 15.0,
            per_payment: Some(136.0 / 8.0),
        };
        assert_eq!(span.costs, expected);
    }

    #[test]
    fn gossipsub_has_no_rate_of_id_lists() {
        let to = sample(10.0, 5, 0, &[("gossipsub_block", 100)]);
        let params = RunParams { peers: 12, block_time: 2.0, rate: 0.0 };
        let costs = MeasuredSpan::between(params, "gossipsub", &Counters::default(), &to).costs;
        assert_eq!(costs.lists_per_second, None);
        assert_eq!(
            (costs.pushes_per_block, costs.per_block, costs.per_payment),
            (20.0, 20.0, None)
        );
    }
}
