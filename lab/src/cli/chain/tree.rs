//! Draws the block tree as text, with its forks and the tip of each node.

use std::collections::{BTreeMap, BTreeSet};

use synod_ledger::BlockId;
use synod_localnet::query::block_tree::{BlockTree, TreeBlock};
use synod_node::api::types::{EraInfo, NodeStatus, TreeNode};

use super::era_mark;
use crate::shell::short;

/// Draws the tree, lowest block first. All branches are indented but the heaviest that is followed.
/// Of the blocks below those that were asked for, only those are drawn at which branches join.
pub(super) fn draw(tree: &BlockTree, eras: &[EraInfo]) -> String {
    let mut children: BTreeMap<BlockId, Vec<BlockId>> = BTreeMap::new();
    // For each block, the weight of the heaviest branch that contains it.
    let mut branch_weights: BTreeMap<BlockId, Weight> = BTreeMap::new();
    // The highest blocks come first, so all descendants of a block precede it.
    for block in tree.all_blocks() {
        let node = &block.node;
        let branch_weight =
            branch_weights.get(&node.id).cloned().unwrap_or_default().max(weight(node));
        branch_weights.insert(node.id, branch_weight.clone());
        if tree.get(&node.parent).is_some() {
            children.entry(node.parent).or_default().push(node.id);
            let parent_weight = branch_weights.entry(node.parent).or_default();
            *parent_weight = parent_weight.clone().max(branch_weight);
        }
    }
    // An engine that chooses the head may leave the heaviest branch.
    let followers = |id: &BlockId| tree.get(id).map_or(0, |block| block.active_at.len());
    for siblings in children.values_mut() {
        siblings.sort_by_key(|id| {
            (followers(id) > 0, branch_weights.get(id).cloned(), followers(id), *id)
        });
    }
    let mut drawing = Drawing { tree, eras, children, lines: Vec::new() };
    for root in tree.roots() {
        if !drawing.lines.is_empty() {
            drawing.lines.push("⋮  another branch, which joins further below:".to_owned());
        }
        drawing.branch(root.node.id, "", "");
    }
    drawing.lines.join("\n")
}

struct Drawing<'a> {
    tree: &'a BlockTree,
    eras: &'a [EraInfo],
    /// The children of each block. The one that is not indented comes last.
    children: BTreeMap<BlockId, Vec<BlockId>>,
    lines: Vec<String>,
}

impl Drawing<'_> {
    /// Draws a block and its descendants. `first` indents the block's own line, `rest` all later
    /// lines.
    fn branch(&mut self, root: BlockId, first: &str, rest: &str) {
        let mut next = Some(root);
        let mut prefix = first;
        let mut drawn = BTreeSet::new();
        let mut has_omitted_blocks = false;
        while let Some(id) = next {
            // A faulty node can report a cycle.
            if !drawn.insert(id) {
                return;
            }
            let Some(block) = self.tree.get(&id) else { return };
            let children = self.children.get(&id).cloned().unwrap_or_default();
            if let [only] = children.as_slice()
                && self.tree.is_lower(&id)
            {
                has_omitted_blocks = true;
                next = Some(*only);
                continue;
            }
            // The blocks below the lowest join belong to all branches.
            if std::mem::take(&mut has_omitted_blocks) && !self.lines.is_empty() {
                self.lines.push(format!("{prefix}⋮"));
                prefix = rest;
            }
            self.lines.push(format!("{prefix}{}", line(block, self.eras)));
            prefix = rest;
            let Some((main, sides)) = children.split_last() else { return };
            for side in sides {
                self.branch(*side, &format!("{rest}├─ "), &format!("{rest}│  "));
            }
            next = Some(*main);
        }
    }
}

/// A hexadecimal number without leading zeros. With the length first, weights compare like numbers.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Weight {
    length: usize,
    digits: String,
}

fn weight(node: &TreeNode) -> Weight {
    Weight { length: node.weight.len(), digits: node.weight.clone() }
}

fn line(block: &TreeBlock, eras: &[EraInfo]) -> String {
    let status = match block.node.status {
        NodeStatus::Body => "  (not validated)",
        NodeStatus::Header => "  (header only)",
        NodeStatus::Invalid => "  (invalid)",
        NodeStatus::Valid => "",
    };
    let tips = if block.tip_of.is_empty() {
        String::new()
    } else {
        format!("  <- {}", block.tip_of.join(", "))
    };
    let era = era_mark(eras, block.node.id).map_or_else(String::new, |mark| format!("  {mark}"));
    format!("{}  {}{era}{status}{tips}", block.node.height, short(block.node.id))
}

#[cfg(test)]
mod tests {
    use synod_ledger::Height;
    use synod_machine::Bytes;

    use super::*;

    fn id(number: u8) -> BlockId {
        BlockId(Bytes([number; 32]))
    }

    fn node(own: u8, parent: u8, height: u64, weight: &str) -> TreeNode {
        TreeNode {
            id: id(own),
            parent: id(parent),
            height: Height(height),
            status: NodeStatus::Valid,
            active: true,
            weight: weight.to_owned(),
        }
    }

    #[test]
    fn a_fork_is_indented_beside_the_heaviest_branch() {
        let mut tree = BlockTree::default();
        let common = [node(1, 0, 4, "4"), node(2, 1, 5, "5")];
        let left = [node(3, 2, 6, "6"), node(4, 3, 7, "7"), node(5, 4, 8, "f")];
        let right = [node(6, 2, 6, "6"), node(7, 6, 7, "10")];
        tree.add("peer1", id(5), common.iter().chain(&left).cloned().collect());
        tree.add("peer2", id(7), common.iter().chain(&right).cloned().collect());
        let expected = "4  010101010101\n5  020202020202\n├─ 6  030303030303\n│  7  \
                        040404040404\n│  8  050505050505  <- peer1\n6  060606060606\n7  \
                        070707070707  <- peer2";
        assert_eq!(draw(&tree, &[]), expected);
        assert_eq!(tree.blocks().len(), 7);
        assert_eq!(tree.blocks()[6].active_at, ["peer1", "peer2"]);
    }

    #[test]
    fn a_heavier_branch_that_no_node_follows_is_indented() {
        let left = TreeNode { active: false, ..node(3, 1, 5, "9") };
        let mut tree = BlockTree::default();
        tree.add("peer1", id(2), vec![node(1, 0, 4, "4"), node(2, 1, 5, "5"), left]);
        let expected = "4  010101010101\n├─ 5  030303030303\n5  020202020202  <- peer1";
        assert_eq!(draw(&tree, &[]), expected);
    }

    #[test]
    fn in_a_tie_the_minority_is_indented_and_has_validated_its_tip() {
        let rival = TreeNode { active: false, status: NodeStatus::Body, ..node(3, 1, 5, "5") };
        let mut tree = BlockTree::default();
        for peer in ["a", "b"] {
            tree.add(peer, id(2), vec![node(1, 0, 4, "4"), node(2, 1, 5, "5"), rival.clone()]);
        }
        tree.add("c", id(3), vec![node(1, 0, 4, "4"), node(3, 1, 5, "5")]);
        let expected = "4  010101010101\n├─ 5  030303030303  <- c\n5  020202020202  <- a, b";
        assert_eq!(draw(&tree, &[]), expected);
    }

    #[test]
    fn branches_that_join_below_the_requested_heights_are_drawn_from_there() {
        let left = [node(5, 4, 8, "8"), node(6, 5, 9, "9")];
        let right = [node(9, 8, 8, "7"), node(10, 9, 9, "8")];
        let mut tree = BlockTree::default();
        tree.add("peer1", id(6), left.to_vec());
        tree.add("peer2", id(10), right.to_vec());
        assert_eq!(
            draw(&tree, &[]),
            "8  050505050505\n9  060606060606  <- peer1\n⋮  another branch, which joins further \
             below:\n8  090909090909\n9  0a0a0a0a0a0a  <- peer2"
        );
        let mut deeper = BlockTree::default();
        let common = [node(1, 0, 4, "4"), node(2, 1, 5, "5")];
        let to_left = [node(3, 2, 6, "6"), node(4, 3, 7, "7")];
        let to_right = [node(7, 2, 6, "5"), node(8, 7, 7, "6")];
        deeper.add("peer1", id(6), common.iter().chain(&to_left).chain(&left).cloned().collect());
        deeper.add(
            "peer2",
            id(10),
            common.iter().chain(&to_right).chain(&right).cloned().collect(),
        );
        tree.add_lower(deeper);
        let expected = "5  020202020202\n├─ ⋮\n│  8  090909090909\n│  9  0a0a0a0a0a0a  <- \
                        peer2\n⋮\n8  050505050505\n9  060606060606  <- peer1";
        assert_eq!(draw(&tree, &[]), expected);
        assert_eq!(tree.blocks().len(), 4, "only the requested blocks are listed");
    }

    #[test]
    fn a_block_that_is_its_own_parent_is_not_drawn() {
        let mut tree = BlockTree::default();
        tree.add("peer1", id(1), vec![node(1, 1, 9, "1")]);
        assert_eq!(draw(&tree, &[]), "");
    }

    #[test]
    fn a_block_with_an_unknown_body_is_marked() {
        let header = TreeNode { status: NodeStatus::Header, active: false, ..node(1, 0, 9, "1") };
        let mut tree = BlockTree::default();
        tree.add("peer1", id(9), vec![header]);
        assert_eq!(draw(&tree, &[]), "9  010101010101  (header only)");
    }
}
