//! Follows the nodes that begin late until they have caught up.

use std::collections::BTreeMap;

use synod_ledger::Height;
use synod_machine::{PeerId, Time};
use synod_sim::NetOf;

use crate::Trial;
use crate::log::CatchUp;

/// The absent nodes that have started.
#[derive(Default)]
pub(crate) struct LateNodes(BTreeMap<PeerId, LateNode>);

struct LateNode {
    started: Time,
    /// The height of the highest block at that time.
    target: Height,
    caught_up: Option<CatchUp>,
}

impl LateNodes {
    /// An entry for each of them that had missed a block.
    pub(crate) fn catch_ups(&self) -> Vec<Option<CatchUp>> {
        let late = self.0.values().filter(|node| node.target > Height::GENESIS);
        late.map(|node| node.caught_up).collect()
    }

    /// An absent node has started. Only its first start counts.
    pub(super) fn on_start(&mut self, now: Time, peer: PeerId, target: Height) {
        self.0.entry(peer).or_insert(LateNode { started: now, target, caught_up: None });
    }

    pub(super) fn on_tip(&mut self, net: &NetOf<Trial>, peer: PeerId, height: Height) {
        if let Some(node) = self.0.get_mut(&peer).filter(|node| height >= node.target) {
            node.caught_up.get_or_insert_with(|| CatchUp {
                took: net.now().since(node.started),
                bytes: net.usage(peer).received.bytes,
            });
        }
    }
}
