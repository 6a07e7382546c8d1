//! Decides whether nodes agree on a tip.
//!
//! Among many nodes, a new block is nearly always on its way, so a single poll rarely shows one
//! tip. So the nodes that share the best tip in a poll form a group, and groups with a common node
//! are merged. The nodes of a side agree once they are one group.

use std::collections::{BTreeMap, BTreeSet};

use synod_ledger::{BlockId, Height};
use synod_load::ChainRank;
use synod_node::api::types::Status;

use crate::description::{Description, NodeId};

#[derive(Clone)]
pub(super) struct Tip {
    id: BlockId,
    height: Height,
    rank: ChainRank,
}

impl Tip {
    pub(super) fn of(status: &Status) -> Self {
        Self { id: status.tip, height: status.height, rank: ChainRank::of(status) }
    }
}

#[derive(Default)]
pub(super) struct TipWatch {
    /// Only the next block breaks a tie, and none may come if blocks are made on demand.
    allows_ties: bool,
    is_final: bool,
    /// The greatest height in the first poll that all nodes answered.
    first_height: Option<Height>,
    groups: Vec<BTreeSet<NodeId>>,
}

impl TipWatch {
    pub(super) fn of(description: &Description) -> Self {
        Self {
            allows_ties: description.is_on_demand() && description.validators.is_empty(),
            is_final: description.chain.consensus.about().is_final(),
            ..Self::default()
        }
    }

    /// Forgets the groups. Call it while the nodes are not all connected.
    pub(super) fn forget(&mut self) {
        self.groups.clear();
    }

    /// Takes the tips of one poll, and returns whether the nodes of each side agree.
    pub(super) fn observe(&mut self, sides: &[Vec<NodeId>], tips: &BTreeMap<NodeId, Tip>) -> bool {
        if !sides.iter().flatten().all(|node| tips.contains_key(node)) {
            return false;
        }
        self.first_height = self.first_height.or(tips.values().map(|tip| tip.height).max());
        let mut agree = true;
        for side in sides {
            let best = side.iter().map(|node| &tips[node]).max_by_key(|tip| &tip.rank);
            let has_best = |node: &NodeId| best.is_some_and(|best| self.matches(&tips[node], best));
            let holders: BTreeSet<NodeId> = side.iter().copied().filter(has_best).collect();
            let overlapping = self.groups.extract_if(.., |group| !group.is_disjoint(&holders));
            let merged = BTreeSet::from_iter(overlapping.flatten().chain(holders.iter().copied()));
            agree &= merged.len() == side.len();
            self.groups.push(merged);
        }
        agree
    }

    fn matches(&self, tip: &Tip, best: &Tip) -> bool {
        // Some tips need only reach the height seen at the start. A light client learns of blocks
        // some seconds late, so a fast chain is always ahead of it. And under load, blocks become
        // final faster than all nodes can answer.
        let may_lag = !tip.rank.is_full || self.is_final && tip.height != best.height;
        tip.id == best.id
            || self.allows_ties && tip.rank.weight == best.rank.weight
            || may_lag && self.first_height.is_some_and(|first| tip.height >= first)
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;

    use super::*;

    /// Whether three nodes agree after a poll that shows these tips, of which higher is better.
    fn observe(watch: &mut TipWatch, heights: [u8; 3]) -> bool {
        let tip = |height: u8| Tip {
            id: BlockId(Bytes([height; 32])),
            height: Height(height.into()),
            rank: ChainRank { is_full: true, weight: height.to_string(), ..ChainRank::default() },
        };
        let nodes = [0, 1, 2].map(NodeId);
        watch.observe(&[nodes.to_vec()], &nodes.into_iter().zip(heights.map(tip)).collect())
    }

    #[test]
    fn nodes_agree_once_shared_best_tips_connect_them() {
        let mut watch = TipWatch::default();
        assert!(!observe(&mut watch, [1, 1, 5]));
        assert!(!observe(&mut watch, [6, 3, 6]), "sharing an old tip does not count");
        assert!(observe(&mut watch, [6, 7, 7]));
    }

    #[test]
    fn branches_that_lead_in_turns_do_not_agree() {
        let mut watch = TipWatch::default();
        assert!(!observe(&mut watch, [5, 5, 6]));
        assert!(!observe(&mut watch, [7, 7, 6]));
    }

    #[test]
    fn agreement_before_the_nodes_were_connected_does_not_count() {
        let mut watch = TipWatch::default();
        assert!(observe(&mut watch, [0, 0, 0]));
        watch.forget();
        assert!(!observe(&mut watch, [0, 1, 0]));
    }
}
