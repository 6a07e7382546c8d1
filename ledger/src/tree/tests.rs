//! Tests of the block tree: each rule, and random changes compared with a simple model that
//! searches all blocks.

use alloc::vec;

use proptest::prelude::*;
use synod_machine::Time;

use super::*;
use crate::{ChainId, CompactTarget, Seal};

/// Returns a header. `draw` tells apart headers with the same parent.
fn header(parent: BlockId, height: u64, draw: u64) -> Header {
    let seal = Seal::Declared { target: CompactTarget::MAX, draw };
    let chain = ChainId::default();
    let root = synod_machine::Bytes::ZERO;
    Header { chain, parent, height: Height(height), time: Time::ZERO, root, seal }
}

/// Returns a tree with only the genesis, which has a weight of 1, and the id of the genesis.
fn tree() -> (BlockTree, BlockId) {
    let genesis = header(BlockId::default(), 0, 0);
    let id = genesis.id();
    (BlockTree::new(genesis, U256::from(1)), id)
}

fn weight(weight: u64) -> U256 {
    U256::from(weight)
}

/// Inserts a block with its body. `own_weight` is that of this block alone.
fn insert_block(tree: &mut BlockTree, parent: BlockId, draw: u64, own_weight: u64) -> BlockId {
    let id = insert_header(tree, parent, draw, own_weight);
    tree.set_status(&id, BlockStatus::Body);
    id
}

/// Inserts only the header of a block.
fn insert_header(tree: &mut BlockTree, parent: BlockId, draw: u64, own_weight: u64) -> BlockId {
    let height = tree.get(&parent).expect("the parent is in the tree").height().next();
    tree.insert(header(parent, height.0, draw), weight(own_weight)).expect("the header is valid").id
}

#[test]
fn a_new_tree_contains_only_the_genesis() {
    let (tree, genesis) = tree();
    assert_eq!((tree.len(), tree.best().id(), tree.best_header().id()), (1, genesis, genesis));
    assert_eq!(tree.genesis().status(), BlockStatus::Valid);
    assert_eq!(tree.locator(&genesis), [genesis]);
    assert_eq!(tree.path(&genesis, &genesis), (vec![], vec![]));
    assert_eq!(tree.tips().map(BlockNode::id).collect::<Vec<_>>(), [genesis]);
}

#[test]
fn known_orphaned_and_invalid_headers_are_rejected() {
    let (mut tree, genesis) = tree();
    let first = insert_header(&mut tree, genesis, 1, 1);
    assert_eq!(tree.insert(header(genesis, 1, 1), weight(1)), Err(TreeError::Known { id: first }));
    let unknown = BlockId(synod_machine::Bytes([9; 32]));
    let id = header(unknown, 1, 1).id();
    assert_eq!(
        tree.insert(header(unknown, 1, 1), weight(1)),
        Err(TreeError::UnknownParent { id, parent: unknown })
    );
    let error = TreeError::Height { expected: Height(2), got: Height(3) };
    assert_eq!(tree.insert(header(first, 3, 1), weight(1)), Err(error));
    tree.invalidate(&first);
    let id = header(first, 2, 1).id();
    assert_eq!(tree.insert(header(first, 2, 1), weight(1)), Err(TreeError::InvalidParent { id }));
    assert_eq!(tree.len(), 2);
}

#[test]
fn a_chain_can_be_the_best_only_when_all_its_bodies_are_stored() {
    let (mut tree, genesis) = tree();
    let one = insert_header(&mut tree, genesis, 1, 1);
    let two = insert_header(&mut tree, one, 2, 1);
    assert_eq!((tree.best().id(), tree.best_header().id()), (genesis, two));
    tree.set_status(&two, BlockStatus::Body);
    assert_eq!((tree.best().id(), tree.get(&two).and_then(BlockNode::completed)), (genesis, None));
    tree.set_status(&one, BlockStatus::Body);
    assert_eq!(tree.best().id(), two);
    assert_eq!(tree.best().weight(), weight(3));
    tree.set_status(&two, BlockStatus::Valid);
    tree.set_status(&two, BlockStatus::Body);
    assert_eq!(
        tree.best().status(),
        BlockStatus::Valid,
        "an earlier status must not replace a later one"
    );
}

#[test]
fn the_heaviest_chain_is_the_best_and_among_equals_the_first_complete_one() {
    let (mut tree, genesis) = tree();
    let early_header = insert_header(&mut tree, genesis, 1, 5);
    let early_body = insert_block(&mut tree, genesis, 2, 5);
    assert_eq!((tree.best().id(), tree.best_header().id()), (early_body, early_header));
    tree.set_status(&early_header, BlockStatus::Body);
    assert_eq!(
        tree.best().id(),
        early_body,
        "a chain of equal weight must not replace the best one"
    );
    let long = insert_block(&mut tree, early_header, 3, 1);
    assert_eq!(tree.best().id(), long);
    let heavy = insert_block(&mut tree, genesis, 4, 7);
    assert_eq!(tree.best().id(), heavy, "the best chain must be the heaviest, not the longest");
    let tips: Vec<BlockId> = tree.tips().map(BlockNode::id).collect();
    assert_eq!(tips, [heavy, long, early_body]);
}

#[test]
fn descendants_of_an_invalid_block_are_invalid_and_the_next_best_chain_takes_over() {
    let (mut tree, genesis) = tree();
    let base = insert_block(&mut tree, genesis, 1, 1);
    let bad = insert_block(&mut tree, base, 2, 1);
    let child = insert_block(&mut tree, bad, 3, 1);
    let grandchild = insert_header(&mut tree, child, 4, 1);
    assert_eq!((tree.best().id(), tree.best_header().id()), (child, grandchild));
    assert_eq!(tree.invalidate(&bad), [bad, child, grandchild]);
    assert_eq!((tree.best().id(), tree.best_header().id()), (base, base));
    assert_eq!(tree.invalidate(&bad), [], "blocks that were already invalid must not be returned");
    tree.set_status(&grandchild, BlockStatus::Body);
    let status = tree.get(&grandchild).map(BlockNode::status);
    assert_eq!(status, Some(BlockStatus::Invalid), "an invalid block must stay invalid");
    tree.set_status(&base, BlockStatus::Invalid);
    assert_eq!(tree.best().id(), genesis);
}

#[test]
fn no_chain_without_the_final_block_is_the_best_however_heavy_it_is() {
    let (mut tree, genesis) = tree();
    let kept = chain(&mut tree, genesis, 2, 1);
    let rival = chain(&mut tree, genesis, 3, 2);
    assert_eq!(tree.best().id(), rival[2]);
    tree.finalize(&kept[0]);
    assert_eq!((tree.best().id(), tree.best_header().id()), (kept[1], kept[1]));
    insert_block(&mut tree, rival[2], 3, 100);
    assert_eq!((tree.best().id(), tree.best_header().id()), (kept[1], kept[1]));
    for earlier_or_conflicting in [genesis, rival[2]] {
        tree.finalize(&earlier_or_conflicting);
        assert_eq!(tree.last_final().id(), kept[0]);
    }
}

#[test]
fn a_restored_tree_keeps_the_order_of_arrival() {
    let (mut tree, genesis) = tree();
    let one = insert_block(&mut tree, genesis, 1, 1);
    let two = insert_block(&mut tree, genesis, 2, 1);
    let mut restored = BlockTree::new(tree.genesis().shared_header().clone(), weight(1));
    for id in [two, one] {
        let node = tree.get(&id).expect("the block is in the tree");
        let header = node.shared_header().clone();
        restored
            .insert_with_arrival(header, weight(1), node.arrival())
            .expect("the header is valid");
    }
    assert_eq!(restored.best_header().id(), one, "the first header to arrive must stay the best");
    let next = insert_header(&mut restored, genesis, 3, 1);
    assert_eq!(restored.get(&next).map(BlockNode::arrival), Some(3));
}

#[test]
#[should_panic(expected = "must add weight to its chain")]
fn inserting_a_block_without_weight_panics() {
    let (mut tree, genesis) = tree();
    let _ = tree.insert(header(genesis, 1, 0), U256::ZERO);
}

/// Inserts `count` blocks one after another, starting with a child of `parent`.
fn chain(tree: &mut BlockTree, parent: BlockId, count: u64, draw: u64) -> Vec<BlockId> {
    let mut ids = vec![parent];
    for _ in 0..count {
        let last = *ids.last().expect("the list starts with the parent");
        ids.push(insert_block(tree, last, draw, 1));
    }
    ids.split_off(1)
}

#[test]
fn a_locator_has_the_last_blocks_and_then_blocks_at_doubling_distances() {
    let (mut tree, genesis) = tree();
    let ids = chain(&mut tree, genesis, 100, 0);
    let locator = tree.locator(&ids[99]);
    let heights: Vec<u64> = locator
        .iter()
        .map(|id| tree.get(id).expect("the block is in the tree").height().0)
        .collect();
    assert_eq!(heights, [100, 99, 98, 97, 96, 95, 94, 93, 92, 91, 89, 85, 77, 61, 29, 0]);
}

#[test]
fn headers_after_a_locator_start_above_the_highest_common_block_in_it() {
    let (mut tree, genesis) = tree();
    let main = chain(&mut tree, genesis, 30, 0);
    let branch = chain(&mut tree, main[9], 15, 1);
    let locator = tree.locator(&branch[14]);
    let headers = tree.headers_after(&locator, &main[29], 5);
    // The fork is at height 10, and the highest common block in the locator may be some blocks
    // below it.
    let first = headers.first().expect("the tip is above the fork").height.0;
    assert!((1..=11).contains(&first), "the headers start at height {first}");
    assert_eq!(headers.len(), 5);
    assert_eq!(
        headers.iter().map(SharedHeader::id).collect::<Vec<_>>(),
        main[first as usize - 1..][..5]
    );
    assert_eq!(tree.headers_after(&[main[27]], &main[29], 5).len(), 2);
    assert_eq!(tree.headers_after(&[main[29]], &main[29], 5), []);
    assert_eq!(
        tree.headers_after(&[], &main[29], 3).first().map(|header| header.height),
        Some(Height(1))
    );
    assert_eq!(tree.headers_after(&[], &main[29], 0), []);
    assert_eq!(tree.headers_after(&[], &BlockId::default(), 3), []);
}

#[test]
fn walks_to_distant_ancestors_take_a_logarithmic_number_of_steps() {
    let (mut tree, genesis) = tree();
    let ids = chain(&mut tree, genesis, 4_096, 0);
    let top = tree.known_index(&ids[4_095]);
    for height in [0_u64, 1, 63, 2_047, 2_048, 4_095] {
        // The same walk as in `ancestor_index`, with a count of the steps.
        let mut index = top;
        let mut steps = 0;
        while tree.at(index).height().0 > height {
            let node = tree.at(index);
            let can_jump = tree.at(node.jump).height().0 >= height;
            index = if can_jump { node.jump } else { node.parent };
            steps += 1;
        }
        // The bound is 2.5 times the binary logarithm of the greatest distance.
        assert!(steps <= 30, "{steps} steps to height {height}");
        assert_eq!(
            tree.ancestor(&ids[4_095], Height(height)).map(BlockNode::height),
            Some(Height(height))
        );
    }
}

/// A simple model of a tree: a list that each method searches from scratch.
#[derive(Default)]
struct Model(Vec<ModelNode>);

struct ModelNode {
    id: BlockId,
    parent: usize,
    /// The weight of this block alone.
    weight: u64,
    has_body: bool,
    /// The position in the order of completion.
    completed: Option<u64>,
    /// Whether this block itself was marked as invalid, and not only an ancestor.
    invalid: bool,
}

impl Model {
    fn is_invalid(&self, at: usize) -> bool {
        self.0[at].invalid || (at != 0 && self.is_invalid(self.0[at].parent))
    }

    /// Returns the ids from the genesis to a block.
    fn chain(&self, mut at: usize) -> Vec<BlockId> {
        let mut ids = vec![self.0[at].id];
        while at != 0 {
            at = self.0[at].parent;
            ids.push(self.0[at].id);
        }
        ids.reverse();
        ids
    }

    /// Returns the total weight of a block and all its ancestors.
    fn weight(&self, at: usize) -> u64 {
        self.0[at].weight + if at == 0 { 0 } else { self.weight(self.0[at].parent) }
    }

    fn is_complete(&self, at: usize) -> bool {
        self.0[at].has_body && (at == 0 || self.is_complete(self.0[at].parent))
    }

    /// Returns the block with the greatest total weight among those that are not invalid and have a
    /// position. Among blocks of equal weight, the lowest position wins.
    fn best(&self, position: impl Fn(usize) -> Option<u64>) -> BlockId {
        let candidates = (0..self.0.len()).filter(|&at| !self.is_invalid(at));
        let ranked = candidates
            .filter_map(|at| Some((core::cmp::Reverse(self.weight(at)), position(at)?, at)));
        self.0[ranked.min().expect("the genesis is always valid").2].id
    }

    /// Checks that `tree` returns the same results as the model.
    fn compare(&self, tree: &BlockTree, one: usize, other: usize) {
        assert_eq!(tree.best_header().id(), self.best(|at| Some(at as u64)));
        assert_eq!(tree.best().id(), self.best(|at| self.0[at].completed));
        let left = self.chain(one);
        let right = self.chain(other);
        let from = self.0[one].id;
        let to = self.0[other].id;
        let common_count =
            left.iter().zip(&right).take_while(|(left, right)| left == right).count();
        assert_eq!(tree.common_ancestor(&from, &to).id(), left[common_count - 1]);
        let down: Vec<BlockId> = left[common_count..].iter().rev().copied().collect();
        assert_eq!(tree.path(&from, &to), (down, right[common_count..].to_vec()));
        for height in 0..=left.len() {
            let found = tree.ancestor(&from, Height(height as u64)).map(BlockNode::id);
            assert_eq!(found, left.get(height).copied());
        }
        assert_eq!(tree.is_on_chain(&from, &to), right.contains(&from));
        assert_eq!(tree.locator(&from).last(), Some(&self.0[0].id));
        for (at, expected) in self.0.iter().enumerate() {
            let node = tree.get(&expected.id).expect("the block is in the tree");
            assert_eq!(node.weight(), weight(self.weight(at)));
            assert_eq!(node.status() == BlockStatus::Invalid, self.is_invalid(at));
            let children = (1..self.0.len()).filter(|&child| self.0[child].parent == at);
            let children: Vec<BlockId> = children.map(|child| self.0[child].id).collect();
            assert_eq!(
                tree.children(&expected.id).map(BlockNode::id).collect::<Vec<_>>(),
                children
            );
            let is_tip = !self.is_invalid(at)
                && children.iter().all(|id| {
                    let child = self
                        .0
                        .iter()
                        .position(|node| node.id == *id)
                        .expect("the block is in the model");
                    self.is_invalid(child)
                });
            assert_eq!(tree.tips().any(|tip| tip.id() == expected.id), is_tip);
        }
    }
}

proptest! {
    #[test]
    fn random_changes_have_the_same_effect_as_in_a_simple_model(
        steps in prop::collection::vec((0_u8..8, any::<u16>(), any::<u16>(), 1_u64..4), 1..60),
    ) {
        let (mut tree, genesis) = tree();
        let root = ModelNode {
            id: genesis,
            parent: 0,
            weight: 1,
            has_body: true,
            completed: Some(0),
            invalid: false,
        };
        let mut model = Model(vec![root]);
        let mut next_completion = 1;
        for (kind, pick, draw, own_weight) in steps {
            let at = usize::from(pick) % model.0.len();
            let id = model.0[at].id;
            match kind {
                0..=3 => {
                    let height = tree.get(&id).expect("the block is in the tree").height().next();
                    let header = header(id, height.0, u64::from(draw));
                    let new = header.id();
                    let result = tree.insert(header, weight(own_weight));
                    let known = model.0.iter().any(|node| node.id == new);
                    prop_assert_eq!(result.is_ok(), !known && !model.is_invalid(at));
                    if result.is_ok() {
                        model.0.push(ModelNode {
                            id: new,
                            parent: at,
                            weight: own_weight,
                            has_body: false,
                            completed: None,
                            invalid: false,
                        });
                    }
                }
                4..=6 => {
                    tree.set_status(
                        &id,
                        if kind == 6 { BlockStatus::Valid } else { BlockStatus::Body },
                    );
                    if !model.is_invalid(at) {
                        model.0[at].has_body = true;
                    }
                    // Newly complete blocks are numbered after their parents.
                    let mut stack = vec![at];
                    while let Some(at) = stack.pop() {
                        let is_new = model.0[at].completed.is_none()
                            && model.is_complete(at)
                            && !model.is_invalid(at);
                        if is_new {
                            model.0[at].completed = Some(next_completion);
                            next_completion += 1;
                            stack.extend(
                                (at + 1..model.0.len())
                                    .rev()
                                    .filter(|&child| model.0[child].parent == at),
                            );
                        }
                    }
                }
                // The genesis cannot be invalidated.
                _ if at == 0 => {}
                _ => {
                    tree.invalidate(&id);
                    model.0[at].invalid = true;
                }
            }
            // The draw also picks the second block for the comparison.
            let other = usize::from(draw) % model.0.len();
            model.compare(&tree, at, other);
        }
    }
}
