//! What the simulated nodes have sent and computed.

use std::time::Duration;

use synod_collections::Collect;
use synod_consensus::Chain;
use synod_ledger::SignatureCount;
use synod_machine::MessageCount;
use synod_sim::{NetOf, World};

use super::{SentByKind, is_sent_per_transaction};
use crate::Trial;

/// The traffic and the work of all nodes together.
#[derive(Clone, Default)]
pub(super) struct Totals {
    pub(super) sent: SentByKind,
    pub(super) processor_time: Duration,
    /// An aggregate signature counts as one.
    pub(super) signatures: SignatureCount,
}

impl Totals {
    pub(super) fn so_far(world: &World<Trial>) -> Self {
        Self::of(world.net(), world.experiment().chain())
    }

    pub(super) fn of(net: &NetOf<Trial>, chain: &Chain) -> Self {
        let work = net.work_done();
        let checked = work.verified + work.aggregates;
        Self {
            sent: sent(net, chain).filter(|(_, sent)| sent.messages > 0).collect_map(),
            processor_time: net.processor_time(),
            signatures: SignatureCount { made: work.signed, checked },
        }
    }

    pub(super) fn since(&self, earlier: &Self) -> Self {
        let difference = |(kind, count): (&&'static str, &MessageCount)| {
            let before = earlier.sent.get(kind).copied().unwrap_or_default();
            let messages = count.messages - before.messages;
            (*kind, MessageCount { messages, bytes: count.bytes - before.bytes })
        };
        let made = self.signatures.made - earlier.signatures.made;
        let checked = self.signatures.checked - earlier.signatures.checked;
        Self {
            sent: self.sent.iter().map(difference).filter(|(_, it)| it.messages > 0).collect_map(),
            processor_time: self.processor_time - earlier.processor_time,
            signatures: SignatureCount { made, checked },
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
