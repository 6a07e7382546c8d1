//! The traffic in a span of a real or simulated run, and the number of messages per block and
//! transaction.

use serde::Serialize;
use synod_machine::MessageCount;
use synod_scenario::ScenarioPlan;
use synod_scenario::log::{NodeCosts, Stall};
use synod_scenario::metrics::Figures;

use crate::scenario::metrics_page::{GOSSIPSUB_BLOCK, GOSSIPSUB_PAYMENT};
use crate::scenario::search_meter::MeasuredSearches;

/// The length of a run, and its numbers of blocks and transactions.
#[derive(Clone, Copy, Debug)]
pub(super) struct Extent {
    pub(super) seconds: f64,
    /// The number of blocks found.
    pub(super) blocks: u64,
    /// The number of transactions acknowledged.
    pub(super) payments: u64,
}

/// The measurements of a run.
#[derive(Clone, Debug, Serialize)]
pub struct MeasuredSpan {
    /// The number of nodes.
    pub peers: u32,
    /// The gossip protocol of real nodes; `simulated` in virtual time.
    pub gossip: &'static str,
    /// The length of the span in seconds: wall time of real nodes, virtual time of simulated ones.
    pub seconds: f64,
    /// The number of blocks found, including stale ones.
    pub blocks: u64,
    /// The number of transactions acknowledged.
    pub payments: u64,
    /// The messages sent, by kind.
    pub messages: Vec<SentMessages>,
    /// The bytes that the sockets sent, including encryption, multiplexing and other protocols;
    /// `None` in virtual time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wire_bytes: Option<u64>,
    /// The number of messages per block and transaction.
    pub costs: MessageCosts,
    /// The same figures that experiments report.
    #[serde(flatten)]
    pub figures: Figures,
    /// The costs of each node.
    #[serde(rename = "node_costs", skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeCosts>,
    /// The searches in each overlay.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub searches: Vec<MeasuredSearches>,
    /// The reason why a check of the scenario failed, if one did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed: Option<String>,
    /// The final period in which no transaction was confirmed, if the run stalled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stall: Option<Stall>,
}

/// The messages of one kind that all nodes sent.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct SentMessages {
    /// The kind.
    pub kind: String,
    /// The number of messages, counted once per receiver.
    pub messages: u64,
    /// Their encoded size in bytes, without framing.
    pub bytes: u64,
}

/// The number of messages of all nodes per block and transaction.
///
/// Each push belongs to a block or a transaction. Lists of ids (`ihave`, `iwant`) are sent with
/// heartbeats for all recent blocks and transactions, so they are given as a rate.
///
/// `per_block` and `per_payment` are the sums of pushes and lists. They use the scenario's target
/// block time and transaction rate, because the number of blocks in a span of proof of work is
/// random.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct MessageCosts {
    /// Pushes of blocks, per block found.
    pub pushes_per_block: f64,
    /// Pushes of transactions, per transaction acknowledged.
    pub pushes_per_payment: f64,
    /// Lists of offered and requested ids, per second; `None` if they are not counted.
    pub lists_per_second: Option<f64>,
    /// The pushes and lists during one target block time.
    pub per_block: f64,
    /// `per_block` divided by the number of transactions in one target block time; `None` without
    /// transactions.
    pub per_payment: Option<f64>,
}

impl MeasuredSpan {
    /// The measurements of a run that sent the messages in `sent`. `figures` is left empty.
    pub(super) fn new<'a>(
        plan: &ScenarioPlan,
        gossip: &'static str,
        extent: Extent,
        sent: impl Iterator<Item = (&'a str, &'a MessageCount)>,
    ) -> Self {
        let messages: Vec<SentMessages> = sent
            .map(|(kind, &MessageCount { messages, bytes })| SentMessages {
                kind: kind.to_owned(),
                messages,
                bytes,
            })
            .collect();
        let block_time = plan.chain.block_time().as_secs_f64();
        let Extent { seconds, blocks, payments } = extent;
        Self {
            peers: plan.graph.peer_count(),
            gossip,
            seconds,
            blocks,
            payments,
            costs: MessageCosts::of(&messages, extent, block_time, plan.load.rate),
            messages,
            wire_bytes: None,
            figures: Figures::default(),
            nodes: Vec::new(),
            searches: Vec::new(),
            failed: None,
            stall: None,
        }
    }
}

impl MessageCosts {
    /// Computes the costs. `block_time` is the chain's target block time in seconds, and `rate` is
    /// the number of scheduled transactions per second.
    fn of(messages: &[SentMessages], extent: Extent, block_time: f64, rate: f64) -> Self {
        let Extent { seconds, blocks, payments } = extent;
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
        let payments_per_block = rate * block_time;
        let per_block = pushes_per_block
            + payments_per_block * pushes_per_payment
            + block_time * lists_per_second.unwrap_or_default();
        let per_payment = (payments_per_block > 0.0).then(|| per_block / payments_per_block);
        Self { pushes_per_block, pushes_per_payment, lists_per_second, per_block, per_payment }
    }
}

/// The message kind of a pushed block, as the crate `peer` names it.
pub(super) const PUSH_BLOCK: &str = "push_block";
/// The message kind of a pushed transaction.
pub(super) const PUSH_PAYMENT: &str = "push_payment";

#[cfg(test)]
mod tests {
    use super::*;

    fn costs(sent: &[(&str, u64)], extent: Extent, rate: f64) -> MessageCosts {
        let sent = sent.iter().map(|&(kind, messages)| SentMessages {
            kind: kind.to_owned(),
            messages,
            bytes: 0,
        });
        MessageCosts::of(&sent.collect::<Vec<_>>(), extent, 2.0, rate)
    }

    #[test]
    fn costs_are_per_target_block_time() {
        let sent = [
            ("push_block", 120),
            ("push_payment", 1_200),
            ("ihave", 250),
            ("iwant", 50),
            ("tip", 7),
        ];
        let expected = MessageCosts {
            pushes_per_block: 10.0,
            pushes_per_payment: 12.0,
            lists_per_second: Some(15.0),
            per_block: 10.0 + 8.0 * 12.0 + 2.0 * 15.0,
            per_payment: Some(136.0 / 8.0),
        };
        assert_eq!(
            costs(&sent, Extent { seconds: 20.0, blocks: 12, payments: 100 }, 4.0),
            expected
        );
    }

    #[test]
    fn gossipsub_has_no_rate_of_id_lists() {
        let extent = Extent { seconds: 10.0, blocks: 5, payments: 0 };
        let costs = costs(&[("gossipsub_block", 100)], extent, 0.0);
        assert_eq!(costs.lists_per_second, None);
        assert_eq!(
            (costs.pushes_per_block, costs.per_block, costs.per_payment),
            (20.0, 20.0, None)
        );
    }
}
