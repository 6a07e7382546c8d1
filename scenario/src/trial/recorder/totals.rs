//! What the simulated nodes have sent and computed.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_consensus::Chain;
use synod_ledger::SignatureCount;
use synod_machine::{MessageCount, PeerId};
use synod_sim::{BusiestSeconds, NetOf, World};

use crate::Trial;
use crate::log::NodeUsage;
use crate::log::traffic::is_sent_per_transaction;

/// The traffic and the work of all nodes together, and of each.
#[derive(Clone, Default)]
pub(crate) struct Totals {
    pub(crate) sent: SentByKind,
    pub(crate) processor_time: Duration,
    /// An aggregate signature counts as one.
    pub(crate) signatures: SignatureCount,
    pub(crate) nodes: Vec<NodeUsage>,
    /// Those since the start of the run, also in a difference of totals.
    pub(crate) busiest_seconds: BusiestSeconds,
}

impl Totals {
    pub(crate) fn so_far(world: &World<Trial>) -> Self {
        let trial = world.experiment();
        trial.recorder().totals(world.net(), trial.chain())
    }

    pub(super) fn of(net: &NetOf<Trial>, chain: &Chain, written_bytes: &[u64]) -> Self {
        let work = net.work_done();
        let checked = work.verified + work.verified_singly + work.aggregates;
        let of_node = |peer: PeerId| {
            let usage = net.usage(peer);
            NodeUsage {
                sent: usage.sent,
                received: usage.received,
                cpu_seconds: usage.processor_time.map(|time| time.as_secs_f64()),
                syncs: usage.syncs,
                bytes_written: written_bytes.get(peer.0 as usize).copied(),
            }
        };
        Self {
            sent: sent(net, chain)
                .filter(|(_, sent)| sent.messages > 0)
                .collect::<BTreeMap<_, _>>(),
            processor_time: net.processor_time(),
            signatures: SignatureCount { made: work.signed, checked },
            nodes: net.peers().map(of_node).collect(),
            busiest_seconds: net.busiest_seconds().clone(),
        }
    }

    pub(crate) fn since(&self, earlier: &Self) -> Self {
        let difference = |(kind, count): (&&'static str, &MessageCount)| {
            let before = earlier.sent.get(kind).copied().unwrap_or_default();
            (*kind, count.since(before))
        };
        let made = self.signatures.made - earlier.signatures.made;
        let checked = self.signatures.checked - earlier.signatures.checked;
        Self {
            sent: self
                .sent
                .iter()
                .map(difference)
                .filter(|(_, it)| it.messages > 0)
                .collect::<BTreeMap<_, _>>(),
            processor_time: self.processor_time - earlier.processor_time,
            signatures: SignatureCount { made, checked },
            nodes: NodeUsage::of_each_since(&self.nodes, &earlier.nodes),
            busiest_seconds: self.busiest_seconds.clone(),
        }
    }
}

/// What all peers have sent since the start of the run, as single transactions would count it.
pub(crate) fn sent_by_kind(
    world: &World<Trial>,
) -> impl Iterator<Item = (&'static str, MessageCount)> {
    sent(world.net(), world.experiment().chain())
}

fn sent(net: &NetOf<Trial>, chain: &Chain) -> impl Iterator<Item = (&'static str, MessageCount)> {
    let bundle = chain.bundling().size();
    net.counters().traffic.by_kind().into_iter().map(move |mut traffic| {
        if is_sent_per_transaction(traffic.kind) {
            traffic.sent.messages *= u64::from(bundle);
        }
        (traffic.kind, traffic.sent)
    })
}

/// The messages and bytes sent, by kind of message.
pub(crate) type SentByKind = BTreeMap<&'static str, MessageCount>;
