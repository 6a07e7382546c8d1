//! The UTXOs of the reference ledger after any block of any branch.
//!
//! Only the changes that each block makes are stored, so memory grows linearly with the chain. A
//! UTXO is what the last change among a block's ancestors made of it. The ledger under test shares
//! tables between states and undoes blocks; nothing of the kind is done here.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::BuildHasher as _;
use std::num::Wrapping;

use foldhash::quality::FixedState;
use synod_ledger::{Coin, IdMap, OutPoint, OutputKind};
use synod_machine::Bytes;

/// A UTXO of the reference ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ModelCoin {
    pub(super) amount: u64,
    pub(super) owner: Bytes<20>,
    pub(super) kind: OutputKind,
    /// The height of the block that created the UTXO.
    pub(super) height: u64,
    /// Whether a coinbase created the UTXO.
    pub(super) is_reward: bool,
}

impl ModelCoin {
    /// A UTXO of the ledger under test.
    pub(super) const fn of(coin: &Coin) -> Self {
        Self {
            amount: coin.output.amount.0,
            owner: coin.output.to.0,
            kind: coin.output.kind,
            height: coin.height.0,
            is_reward: coin.coinbase,
        }
    }
}

/// The sum of the hashes of a set of UTXOs, which does not depend on their order. Only a bug can
/// make sets differ, and no adversary, so a fast hash is enough.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Digest(Wrapping<u64>);

impl Digest {
    pub(super) fn add(&mut self, outpoint: OutPoint, coin: ModelCoin) {
        self.0 += Self::hash(outpoint, coin);
    }

    fn remove(&mut self, outpoint: OutPoint, coin: ModelCoin) {
        self.0 -= Self::hash(outpoint, coin);
    }

    fn hash(outpoint: OutPoint, coin: ModelCoin) -> u64 {
        let ModelCoin { amount, owner, kind, height, is_reward } = coin;
        let OutPoint { tx, index } = outpoint;
        let kind = std::mem::discriminant(&kind);
        FixedState::default().hash_one((tx.0, index, amount, owner, kind, height, is_reward))
    }
}

/// A tree of blocks and their changes to the UTXOs. Blocks are numbered in the order in which they
/// are added, and the genesis has the number 0.
#[derive(Default)]
pub(super) struct CoinHistory {
    blocks: Vec<Node>,
    /// By UTXO, in the order of blocks: a block, and the UTXO that it created, or `None` if it
    /// removed the UTXO.
    changes: IdMap<OutPoint, Vec<(usize, Option<ModelCoin>)>>,
    /// By block: the UTXOs that it changed.
    changed: Vec<Vec<OutPoint>>,
    /// By owner: the UTXOs that are locked in any branch.
    locked: BTreeMap<Bytes<20>, BTreeSet<OutPoint>>,
}

#[derive(Clone, Copy, Default)]
struct Node {
    parent: usize,
    height: u64,
    /// The ancestor whose height is this block's without its lowest set bit.
    shortcut: usize,
    /// The number of UTXOs after the block.
    count: usize,
    /// The sum of their amounts.
    sum: u128,
    digest: Digest,
}

/// The changes of a block that has not been added yet.
pub(super) struct Draft {
    /// `None` for the genesis.
    parent: Option<usize>,
    changes: BTreeMap<OutPoint, Option<ModelCoin>>,
    count: usize,
    sum: u128,
    digest: Digest,
}

impl CoinHistory {
    /// Begins a block on top of `parent`, or the genesis.
    pub(super) fn draft(&self, parent: Option<usize>) -> Draft {
        let Node { count, sum, digest, .. } =
            parent.map_or_else(Node::default, |at| self.blocks[at]);
        Draft { parent, changes: BTreeMap::new(), count, sum, digest }
    }

    /// Adds a block, and returns its number.
    pub(super) fn add(&mut self, draft: Draft) -> usize {
        let index = self.blocks.len();
        let Draft { count, sum, digest, .. } = draft;
        let mut node = Node { count, sum, digest, ..Node::default() };
        if let Some(parent) = draft.parent {
            node.parent = parent;
            node.height = self.blocks[parent].height + 1;
            node.shortcut = self.ancestor(parent, without_lowest_bit(node.height));
        }
        self.blocks.push(node);
        self.changed.push(draft.changes.keys().copied().collect());
        for (outpoint, coin) in draft.changes {
            if let Some(coin) = coin.filter(|coin| coin.kind != OutputKind::Plain) {
                self.locked.entry(coin.owner).or_default().insert(outpoint);
            }
            self.changes.entry(outpoint).or_default().push((index, coin));
        }
        index
    }

    /// A UTXO after the block `tip`.
    pub(super) fn coin(&self, tip: usize, outpoint: OutPoint) -> Option<ModelCoin> {
        let mut changes = self.changes.get(&outpoint)?.iter().rev();
        changes.find(|(block, _)| *block <= tip && self.is_in_chain(*block, tip))?.1
    }

    /// The UTXOs in which the states after two blocks can differ. Some may come several times.
    pub(super) fn changed_between(&self, mut one: usize, mut other: usize) -> Vec<OutPoint> {
        let mut changed = Vec::new();
        while one != other {
            // A block has a greater number than its ancestors.
            let later = if one > other { &mut one } else { &mut other };
            changed.extend(&self.changed[*later]);
            *later = self.blocks[*later].parent;
        }
        changed
    }

    /// The number of UTXOs after the block `tip`.
    pub(super) fn count(&self, tip: usize) -> usize {
        self.blocks[tip].count
    }

    /// The digest of the UTXOs after the block `tip`.
    pub(super) fn digest(&self, tip: usize) -> Digest {
        self.blocks[tip].digest
    }

    /// The stake of an owner after the block `tip`.
    pub(super) fn stake(&self, tip: usize, owner: Bytes<20>) -> u64 {
        let coins = self.ever_locked(owner).filter_map(|outpoint| self.coin(tip, outpoint));
        coins.filter(|coin| coin.kind == OutputKind::Stake).map(|coin| coin.amount).sum()
    }

    /// Whether `block` is `tip` or one of its ancestors.
    pub(super) fn is_in_chain(&self, block: usize, tip: usize) -> bool {
        self.ancestor(tip, self.blocks[block].height) == block
    }

    /// The highest block of the chain that ends with `tip` whose height is at most `height`.
    pub(super) fn ancestor(&self, tip: usize, height: u64) -> usize {
        let mut at = tip;
        while self.blocks[at].height > height {
            let node = &self.blocks[at];
            let is_too_far = without_lowest_bit(node.height) < height;
            at = if is_too_far { node.parent } else { node.shortcut };
        }
        at
    }

    /// A block and its ancestors, the newest first.
    pub(super) fn chain_of(&self, tip: usize) -> impl Iterator<Item = usize> + '_ {
        std::iter::successors(Some(tip), |&at| (at > 0).then(|| self.blocks[at].parent))
    }

    fn ever_locked(&self, owner: Bytes<20>) -> impl Iterator<Item = OutPoint> + '_ {
        self.locked.get(&owner).into_iter().flatten().copied()
    }
}

impl Draft {
    /// Adds UTXOs. One that exists is replaced.
    pub(super) fn create(
        &mut self,
        history: &CoinHistory,
        coins: impl Iterator<Item = (OutPoint, ModelCoin)>,
    ) {
        for (outpoint, coin) in coins {
            self.remove(history, outpoint);
            self.changes.insert(outpoint, Some(coin));
            self.count += 1;
            self.sum += u128::from(coin.amount);
            self.digest.add(outpoint, coin);
        }
    }

    /// Removes a UTXO and returns it, if it exists.
    pub(super) fn remove(&mut self, history: &CoinHistory, at: OutPoint) -> Option<ModelCoin> {
        let coin = self.coin(history, at)?;
        self.changes.insert(at, None);
        self.count -= 1;
        self.sum -= u128::from(coin.amount);
        self.digest.remove(at, coin);
        Some(coin)
    }

    /// The UTXOs of an owner that are staked or unbonding.
    pub(super) fn locked(
        &self,
        history: &CoinHistory,
        owner: Bytes<20>,
    ) -> BTreeMap<OutPoint, ModelCoin> {
        let outpoints = history.ever_locked(owner).chain(self.changes.keys().copied());
        let coins = outpoints.filter_map(|at| Some((at, self.coin(history, at)?)));
        coins.filter(|(_, coin)| coin.owner == owner && coin.kind != OutputKind::Plain).collect()
    }

    /// The sum of all UTXOs.
    pub(super) const fn sum(&self) -> u128 {
        self.sum
    }

    fn coin(&self, history: &CoinHistory, at: OutPoint) -> Option<ModelCoin> {
        match self.changes.get(&at) {
            Some(changed) => *changed,
            None => history.coin(self.parent?, at),
        }
    }
}

const fn without_lowest_bit(height: u64) -> u64 {
    height & (height - 1)
}

#[cfg(test)]
mod tests {
    use synod_ledger::TxId;
    use synod_machine::Rng;

    use super::*;

    const OWNER: Bytes<20> = Bytes([1; 20]);

    fn outpoint(number: u64) -> OutPoint {
        OutPoint { tx: TxId(Bytes([number as u8; 32])), index: 0 }
    }

    #[test]
    fn every_block_of_a_random_tree_has_the_coins_that_a_copy_for_each_block_has() {
        let mut rng = Rng::new(1, 0, "test");
        let mut history = CoinHistory::default();
        history.add(history.draft(None));
        let mut copies = vec![BTreeMap::new()];
        for index in 1..400_u64 {
            let parent = (index - 1 - rng.below(index.min(4))) as usize;
            let mut draft = history.draft(Some(parent));
            let mut copy = copies[parent].clone();
            let kind = if index % 3 == 0 { OutputKind::Stake } else { OutputKind::Plain };
            let coin = ModelCoin { amount: index, owner: OWNER, kind, height: 0, is_reward: false };
            let created = outpoint(rng.below(40));
            draft.create(&history, [(created, coin)].into_iter());
            copy.insert(created, coin);
            let spent = outpoint(rng.below(40));
            assert_eq!(draft.remove(&history, spent), copy.remove(&spent));
            assert_eq!(draft.sum(), copy.values().map(|coin| u128::from(coin.amount)).sum());
            history.add(draft);
            copies.push(copy);
        }
        for (tip, copy) in copies.iter().enumerate() {
            let coins = (0..40).map(outpoint).filter_map(|at| Some((at, history.coin(tip, at)?)));
            assert_eq!(coins.collect::<BTreeMap<_, _>>(), *copy, "block {tip}");
            assert_eq!(history.count(tip), copy.len());
            let mut digest = Digest::default();
            copy.iter().rev().for_each(|(at, coin)| digest.add(*at, *coin));
            assert_eq!(history.digest(tip), digest, "block {tip}");
            let is_same = |other: usize| history.digest(other) == digest;
            assert!((0..copies.len()).all(|other| is_same(other) == (copies[other] == *copy)));
            let stakes = copy.values().filter(|coin| coin.kind == OutputKind::Stake);
            assert_eq!(history.stake(tip, OWNER), stakes.map(|coin| coin.amount).sum::<u64>());
        }
        assert!(history.changes.len() <= 2 * copies.len(), "a block changes two coins");
    }
}
