//! Finds the attacker's stale blocks on real nodes.

use std::collections::BTreeSet;

use synod_attacks::script::Forfeit;
use synod_node::api::types::{BlockRef, NodeStatus, TreeQuery};

use super::Host;
use crate::error::LocalnetError;

/// The most heights that a node lists. Longer branches are followed by their parents.
const TREE_DEPTH: u32 = 1_000;

impl Host<'_> {
    /// The attacker's blocks above a height that its node's chain has left.
    pub(super) async fn forfeit(&self, above: u64) -> Result<Forfeit, LocalnetError> {
        let node = self.attackers()[0];
        let client = self.client(node);
        let failed = |error| self.error(node, error);
        let mut tree = client.tree(TreeQuery { depth: Some(TREE_DEPTH) }).await.map_err(failed)?;
        tree.retain(|known| known.height.0 > above);
        let mut seen = BTreeSet::from_iter(tree.iter().map(|known| known.id));
        tree.retain(|it| !it.active && matches!(it.status, NodeStatus::Body | NodeStatus::Valid));
        let mut stale = Vec::from_iter(tree.iter().map(|known| known.id));
        let mut forfeit = Forfeit::default();
        while let Some(id) = stale.pop() {
            let block = client.block(BlockRef::Id(id)).await.map_err(failed)?;
            if block.active || !self.is_own(&block.summary) {
                continue;
            }
            forfeit.add_block(block.coinbase.outputs.iter().map(|output| output.amount));
            if block.summary.height.0 > above + 1 && seen.insert(block.summary.parent) {
                stale.push(block.summary.parent);
            }
        }
        Ok(forfeit)
    }
}
