//! The Merkle tree of a block's transactions, and proofs that a transaction is in the tree.
//!
//! No two lists of leaves have the same root: leaves, inner nodes and the root are hashed with
//! different tags, the root includes the number of leaves, and a node without a sibling moves up a
//! level unchanged. (Bitcoin hashes such a node with a copy of itself, so that two lists can have
//! the same root: CVE-2012-2459.)

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use synod_machine::Bytes;

/// Returns the Merkle root of `leaves`.
pub fn root(leaves: &[Bytes<32>]) -> Bytes<32> {
    let mut level = leaves.to_vec();
    while level.len() > 1 {
        level = next_level(&level);
    }
    hash_root(leaves.len() as u64, level.first().unwrap_or(&Bytes::ZERO))
}

/// A whole tree, which gives many proofs without hashing again.
#[derive(Clone, Debug)]
pub struct Tree {
    /// The leaves, and then each level above them.
    levels: Vec<Vec<Bytes<32>>>,
}

impl Tree {
    /// Hashes the tree over `leaves`.
    pub fn new(leaves: Vec<Bytes<32>>) -> Self {
        let above = |level: &Vec<Bytes<32>>| (level.len() > 1).then(|| next_level(level));
        Self { levels: core::iter::successors(Some(leaves), above).collect() }
    }

    /// Returns the leaves.
    pub fn leaves(&self) -> &[Bytes<32>] {
        &self.levels[0]
    }

    /// Returns the proof for the leaf at `index`, if there is one.
    pub fn proof(&self, index: usize) -> Option<Proof> {
        self.leaves().get(index)?;
        let sibling = |(up, level): (usize, &Vec<_>)| level.get((index >> up) ^ 1).copied();
        let siblings = self.levels.iter().enumerate().filter_map(sibling).collect();
        Some(Proof { index: index as u64, leaves: self.leaves().len() as u64, siblings })
    }
}

/// A proof that a leaf is at a certain position of a Merkle tree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// The position of the leaf, from zero.
    pub index: u64,
    /// The number of leaves in the tree.
    pub leaves: u64,
    /// The siblings of the nodes on the path from the leaf to the root. A level where the node has
    /// no sibling is left out.
    pub siblings: Vec<Bytes<32>>,
}

impl Proof {
    /// Creates the proof for the leaf at `index`. Panics if `leaves` has no such leaf.
    pub fn new(leaves: &[Bytes<32>], index: usize) -> Self {
        Tree::new(leaves.to_vec()).proof(index).expect("the index must be that of a leaf")
    }

    /// Returns whether `leaf` is at position `index` of the tree with this root.
    pub fn verify(&self, leaf: &Bytes<32>, root: &Bytes<32>) -> bool {
        if self.index >= self.leaves {
            return false;
        }
        let mut position = self.index;
        let mut width = self.leaves;
        let mut siblings = self.siblings.iter();
        let mut hash = *leaf;
        while width > 1 {
            if position ^ 1 < width {
                let Some(sibling) = siblings.next() else { return false };
                hash = if position.is_multiple_of(2) {
                    hash_node(&hash, sibling)
                } else {
                    hash_node(sibling, &hash)
                };
            }
            position /= 2;
            width = width.div_ceil(2);
        }
        siblings.next().is_none() && hash_root(self.leaves, &hash) == *root
    }
}

fn next_level(level: &[Bytes<32>]) -> Vec<Bytes<32>> {
    let parent = |pair: &[Bytes<32>]| match pair {
        [left, right] => hash_node(left, right),
        single => single[0],
    };
    level.chunks(2).map(parent).collect()
}

fn hash_node(left: &Bytes<32>, right: &Bytes<32>) -> Bytes<32> {
    let mut hasher = Sha256::new();
    // The first byte is the length of the tag, as in the encoding that `digest` hashes.
    hasher.update(b"\x0bmerkle node");
    hasher.update(left);
    hasher.update(right);
    Bytes(hasher.finalize().into())
}

fn hash_root(leaf_count: u64, top: &Bytes<32>) -> Bytes<32> {
    let mut hasher = Sha256::new();
    hasher.update(b"\x0bmerkle root");
    hasher.update(leaf_count.to_le_bytes());
    hasher.update(top);
    Bytes(hasher.finalize().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbered_leaves(count: u8) -> Vec<Bytes<32>> {
        (0..count).map(|number| Bytes([number; 32])).collect()
    }

    #[test]
    fn a_proof_is_valid_only_for_its_leaf_position_and_root() {
        for count in 1..=33 {
            let leaves = numbered_leaves(count);
            let root = root(&leaves);
            for (index, leaf) in leaves.iter().enumerate() {
                let proof = Proof::new(&leaves, index);
                assert!(proof.verify(leaf, &root), "leaf {index} of {count}");
                assert!(!proof.verify(&Bytes([0xff; 32]), &root), "accepted a wrong leaf");
                assert!(!proof.verify(leaf, &Bytes([0xff; 32])), "accepted a wrong root");
                check_modified_proofs(&proof, leaf, &root);
            }
        }
    }

    /// Checks that `proof` is no longer valid after a change of any of its fields.
    fn check_modified_proofs(proof: &Proof, leaf: &Bytes<32>, root: &Bytes<32>) {
        for index in 0..=proof.leaves {
            let modified = Proof { index, ..proof.clone() };
            assert_eq!(
                modified.verify(leaf, root),
                index == proof.index,
                "index {index} for {proof:?}"
            );
        }
        for leaves in 0..=proof.leaves + 2 {
            let modified = Proof { leaves, ..proof.clone() };
            assert_eq!(
                modified.verify(leaf, root),
                leaves == proof.leaves,
                "{leaves} leaves for {proof:?}"
            );
        }
        for position in 0..proof.siblings.len() {
            let mut modified = proof.clone();
            modified.siblings[position].0[31] ^= 1;
            assert!(!modified.verify(leaf, root), "accepted a wrong sibling");
            modified = proof.clone();
            modified.siblings.remove(position);
            assert!(!modified.verify(leaf, root), "accepted a proof without a sibling");
        }
        let mut longer = proof.clone();
        longer.siblings.push(Bytes([9; 32]));
        assert!(!longer.verify(leaf, root), "accepted an additional sibling");
    }

    #[test]
    fn no_two_lists_of_leaves_share_a_root() {
        let mut roots: Vec<_> = (0..=33).map(|count| root(&numbered_leaves(count))).collect();
        // CVE-2012-2459: the last leaf is repeated.
        let [first, second, third] = [Bytes([0; 32]), Bytes([1; 32]), Bytes([2; 32])];
        roots.push(root(&[first, second, third, third]));
        roots.push(root(&[first, first]));
        // Two leaves are exchanged.
        roots.push(root(&[second, first]));
        // An inner node instead of two leaves.
        roots.push(root(&[hash_node(&first, &second), third]));
        let count = roots.len();
        roots.sort_unstable();
        roots.dedup();
        assert_eq!(roots.len(), count, "two lists of leaves have the same root");
    }

    #[test]
    fn a_node_without_a_sibling_moves_up_unchanged() {
        let [first, second, third] = [Bytes([0; 32]), Bytes([1; 32]), Bytes([2; 32])];
        assert_eq!(
            root(&[first, second, third]),
            hash_root(3, &hash_node(&hash_node(&first, &second), &third))
        );
    }
}
