//! States whose UTXOs are on disk, for real nodes: memory is bounded, and a restart begins at the
//! last snapshot.
//!
//! A [`Snapshot`] and the UTXOs of the same moment are on disk. The state in memory has the changes
//! since then, until [`State::write_snapshot`] moves them to disk. Only UTXOs that were loaded can
//! be looked up ([`State::is_loaded`], [`State::load`]).

use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::State;
use crate::coins::Coins;
use crate::stake::Stakes;
use crate::{
    Address, Amount, BlockId, ChainId, Coin, Era, Genesis, Height, OutPoint, Rules, StakeRules,
    StoredStakes,
};

/// A state without its UTXOs and stakes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    tip: BlockId,
    height: Height,
    supply: Amount,
    coin_count: u64,
}

impl Snapshot {
    /// Returns the id of the last block.
    pub const fn tip(&self) -> BlockId {
        self.tip
    }

    /// Returns the height of the last block.
    pub const fn height(&self) -> Height {
        self.height
    }
}

/// What has to be written to disk, all at once, to replace a snapshot by a later one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotUpdate {
    /// The later snapshot.
    pub snapshot: Snapshot,
    /// The changed UTXOs, sorted by outpoint. `None` marks a UTXO to delete, which need not exist.
    pub coins: Vec<(OutPoint, Option<Coin>)>,
    /// The stakes, if the chain uses proof of stake.
    pub stakes: Option<StoredStakes>,
}

impl State {
    /// Returns the state of a snapshot, whose UTXOs are on disk. A chain with several eras needs
    /// [`on_disk_in`](Self::on_disk_in).
    pub fn on_disk(rules: &Rules, snapshot: Snapshot, stakes: Option<StoredStakes>) -> Self {
        Self::restore(None, rules.stake, snapshot, stakes)
    }

    /// Returns the state of a snapshot of any era of `genesis`. `era` is the id in the header of
    /// the snapshot's last block.
    pub fn on_disk_in(
        genesis: &Genesis,
        era: ChainId,
        snapshot: Snapshot,
        stakes: Option<StoredStakes>,
    ) -> Self {
        let era = genesis.find_era(era);
        let rules = era.map_or(genesis.first_era().stake_rules(), Era::stake_rules);
        Self::restore(era.cloned(), rules, snapshot, stakes)
    }

    fn restore(
        era: Option<Era>,
        rules: Option<StakeRules>,
        snapshot: Snapshot,
        stakes: Option<StoredStakes>,
    ) -> Self {
        let Snapshot { tip, height, supply, coin_count } = snapshot;
        let len =
            usize::try_from(coin_count).expect("the number of UTXOs fits into an address space");
        let mut coins = Coins::on_disk(snapshot, len);
        let locked = stakes.iter().flat_map(StoredStakes::locked);
        coins.load(locked.map(|(outpoint, coin)| (*outpoint, Some(*coin))));
        let stakes = rules.map(|rules| {
            Arc::new(Stakes::restore(
                rules,
                height,
                stakes.expect("the stakes are written with their snapshot"),
            ))
        });
        Self { coins, height, supply, tip, stakes, era }
    }

    /// Returns what has to be written to an empty disk to keep the UTXOs there.
    pub fn first_snapshot(&self) -> SnapshotUpdate {
        let coins = self.coins().into_iter().map(|(outpoint, coin)| (outpoint, Some(coin)));
        SnapshotUpdate {
            snapshot: self.describe(),
            coins: coins.collect(),
            stakes: self.stored_stakes(),
        }
    }

    /// Returns the snapshot that is on disk, or `None` if all UTXOs are in memory.
    pub fn snapshot(&self) -> Option<&Snapshot> {
        self.coins.snapshot()
    }

    /// Returns whether [`coin`](Self::coin) can be called for this output. It always can if all
    /// UTXOs are in memory.
    pub fn is_loaded(&self, outpoint: &OutPoint) -> bool {
        self.coins.is_loaded(outpoint)
    }

    /// Adds what is on disk at some outpoints: a UTXO, or none. What is known already stays,
    /// because changes in memory are newer.
    pub fn load(&mut self, coins: impl IntoIterator<Item = (OutPoint, Option<Coin>)>) {
        self.coins.load(coins);
    }

    /// Knows the UTXOs on disk as `latest` does. `latest` must have the same
    /// [`snapshot`](Self::snapshot), or a newer one and be an ancestor of this state. Has no effect
    /// if all UTXOs are in memory.
    pub fn build_on(&mut self, latest: &Self) {
        self.coins.build_on(&latest.coins);
    }

    /// Forgets the loaded UTXOs except those that `is_needed`.
    pub fn trim_loaded(&mut self, is_needed: impl Fn(&OutPoint) -> bool) {
        self.coins.trim_loaded(is_needed);
    }

    /// Returns an upper bound of the number of UTXOs that were loaded.
    pub fn loaded_count_max(&self) -> usize {
        self.coins.loaded_len_max()
    }

    /// Returns an upper bound of the number of UTXOs that have changed since the snapshot.
    pub fn change_count_max(&self) -> usize {
        self.coins.changes_len_max()
    }

    /// Returns what replaces the snapshot on disk by this state. From here on, the state builds on
    /// the new snapshot. Older states must no longer load UTXOs.
    pub fn write_snapshot(&mut self) -> SnapshotUpdate {
        let snapshot = self.describe();
        let stakes = self.stored_stakes();
        SnapshotUpdate { snapshot, coins: self.coins.write(snapshot), stakes }
    }

    /// Returns all UTXOs of `owner`, sorted by outpoint. `stored` are those on the disk of the
    /// [`snapshot`](Self::snapshot). Takes time in proportion to their number.
    pub fn all_coins_of(
        &self,
        owner: &Address,
        stored: Vec<(OutPoint, Coin)>,
    ) -> Vec<(OutPoint, Coin)> {
        let unchanged = stored
            .into_iter()
            .filter(|(outpoint, coin)| !self.is_loaded(outpoint) && !self.is_slashed(coin));
        let mut coins: Vec<_> = unchanged.chain(self.coins_of(owner)).collect();
        coins.sort_unstable_by_key(|(outpoint, _)| *outpoint);
        coins
    }

    /// Returns the stakes for storing, if the chain uses proof of stake.
    pub fn stored_stakes(&self) -> Option<StoredStakes> {
        let coin =
            |outpoint: &OutPoint| *self.coins.get(outpoint).expect("a locked UTXO is unspent");
        self.stakes.as_ref().map(|stakes| stakes.to_stored(coin))
    }

    fn describe(&self) -> Snapshot {
        let Self { height, supply, tip, .. } = *self;
        Snapshot { tip, height, supply, coin_count: self.coins.len() as u64 }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use alloc::collections::BTreeMap;
    use alloc::vec;

    use super::*;
    use crate::testing::{block, chain, coin, pay};
    use crate::{Block, Signatures, Undo};

    /// A disk, and a state that keeps its UTXOs there.
    pub(in crate::state) struct Node {
        rules: Rules,
        disk: BTreeMap<OutPoint, Coin>,
        snapshot: Snapshot,
        stakes: Option<StoredStakes>,
        pub(in crate::state) state: State,
    }

    impl Node {
        pub(in crate::state) fn new(rules: &Rules, genesis: &State) -> Self {
            let first = genesis.first_snapshot();
            let snapshot = first.snapshot;
            let stakes = first.stakes.clone();
            let state = State::on_disk(rules, snapshot, stakes.clone());
            let mut node = Self { rules: *rules, disk: BTreeMap::new(), snapshot, stakes, state };
            node.write(first);
            node
        }

        pub(in crate::state) fn restarted(&self) -> Self {
            let state = State::on_disk(&self.rules, self.snapshot, self.stakes.clone());
            Self { disk: self.disk.clone(), stakes: self.stakes.clone(), state, ..*self }
        }

        /// Writes a snapshot, and forgets the UTXOs that were loaded.
        pub(in crate::state) fn write_snapshot(&mut self) {
            let update = self.state.write_snapshot();
            self.write(update);
            self.state.trim_loaded(|_| false);
        }

        fn write(&mut self, update: SnapshotUpdate) {
            self.snapshot = update.snapshot;
            self.stakes = update.stakes;
            for (outpoint, coin) in update.coins {
                match coin {
                    Some(coin) => self.disk.insert(outpoint, coin),
                    None => self.disk.remove(&outpoint),
                };
            }
        }

        fn load(&mut self, outpoint: OutPoint) {
            self.state.load([(outpoint, self.disk.get(&outpoint).copied())]);
        }

        pub(in crate::state) fn connect(
            &mut self,
            rules: &Rules,
            block: &Block,
        ) -> alloc::sync::Arc<Undo> {
            block
                .payments()
                .iter()
                .flat_map(|tx| &tx.inputs)
                .for_each(|input| self.load(input.coin));
            let (state, undo) =
                self.state.connect(rules, block, Signatures::Check).expect("the block is valid");
            self.state = state;
            undo
        }

        /// Compares all UTXOs with those of a state that has them in memory.
        pub(in crate::state) fn assert_equals(&self, expected: &State) {
            let mut state = self.state.clone();
            state.load(self.disk.iter().map(|(outpoint, coin)| (*outpoint, Some(*coin))));
            assert!(state == *expected, "{state:?} must equal {expected:?}");
            assert_eq!(
                (state.coin_count(), state.audit()),
                (expected.coin_count(), expected.audit())
            );
        }
    }

    /// A chain on which user 1 spends one UTXO in each block, and the states after its blocks.
    fn chain_of_payments(blocks: usize) -> (Rules, Vec<State>, Vec<Block>) {
        let (rules, genesis) = chain();
        let mut states = vec![genesis.clone()];
        let mut chain = vec![];
        for index in 0..blocks {
            let state = &states[index];
            let payment = pay(&rules, 1, coin(&genesis, 1, index), 2, 60, 5);
            chain.push(block(&rules, state, 4, 55, vec![payment]));
            states.push(
                state
                    .connect(&rules, &chain[index], Signatures::Check)
                    .expect("the block is valid")
                    .0,
            );
        }
        (rules, states, chain)
    }

    #[test]
    fn a_state_on_disk_equals_one_in_memory_before_and_after_each_snapshot() {
        let (rules, states, blocks) = chain_of_payments(8);
        for interval in 1..8 {
            let mut node = Node::new(&rules, &states[0]);
            for (index, block) in blocks.iter().enumerate() {
                node.connect(&rules, block);
                node.assert_equals(&states[index + 1]);
                if (index + 1) % interval == 0 {
                    node.write_snapshot();
                    node.assert_equals(&states[index + 1]);
                }
                // A restart begins with the snapshot and connects the blocks after it.
                let mut restarted = node.restarted();
                let first = node.snapshot.height().0 as usize;
                restarted.assert_equals(&states[first]);
                blocks[first..=index]
                    .iter()
                    .for_each(|block| drop(restarted.connect(&rules, block)));
                restarted.assert_equals(&states[index + 1]);
            }
        }
    }

    #[test]
    fn blocks_below_the_snapshot_are_disconnected_without_loading_coins() {
        let (rules, states, blocks) = chain_of_payments(6);
        let mut node = Node::new(&rules, &states[0]);
        let undo: Vec<_> = blocks.iter().map(|block| node.connect(&rules, block)).collect();
        let update = node.state.write_snapshot();
        node.write(update);
        node.state.trim_loaded(|_| false);
        for index in (0..6).rev() {
            node.state = node.state.disconnect(&blocks[index], &undo[index]);
            node.assert_equals(&states[index]);
        }
        // The new snapshot has the older state.
        let update = node.state.write_snapshot();
        node.write(update);
        assert_eq!(node.disk.into_iter().collect::<Vec<_>>(), states[0].coins());
    }

    #[test]
    fn what_memory_knows_is_newer_than_the_disk() {
        let (rules, states, blocks) = chain_of_payments(1);
        let mut node = Node::new(&rules, &states[0]);
        node.connect(&rules, &blocks[0]);
        let spent = blocks[0].payments()[0].inputs[0].coin;
        assert!(node.disk.contains_key(&spent));
        node.load(spent);
        assert_eq!(node.state.coin(&spent), None);
        drop(node.state.write_snapshot());
        node.load(spent);
        assert_eq!(node.state.coin(&spent), None);
    }

    #[test]
    fn a_state_that_is_older_than_the_snapshot_of_an_ancestor_builds_on_it() {
        let (rules, states, blocks) = chain_of_payments(4);
        let mut node = Node::new(&rules, &states[0]);
        blocks[..2].iter().for_each(|block| drop(node.connect(&rules, block)));
        let mut ancestor = node.state.clone();
        blocks[2..].iter().for_each(|block| drop(node.connect(&rules, block)));
        node.write(ancestor.write_snapshot());
        node.state.build_on(&ancestor);
        node.assert_equals(&states[4]);
        assert!(
            node.state.change_count_max() < 10,
            "the changes on disk must not be written again"
        );
        let update = node.state.write_snapshot();
        node.write(update);
        node.assert_equals(&states[4]);
    }

    #[test]
    fn open_proposals_of_any_depth_build_on_snapshots_of_any_ancestor() {
        let (rules, states, blocks) = chain_of_payments(8);
        for (first, second) in (0..8).flat_map(|first| (first..8).map(move |it| (first, it))) {
            let mut node = Node::new(&rules, &states[0]);
            let connect = |block| {
                node.connect(&rules, block);
                node.state.clone()
            };
            let proposals: Vec<State> = blocks.iter().map(connect).collect();
            let mut tip = proposals[first].clone();
            for height in [first, second] {
                let previous = core::mem::replace(&mut tip, proposals[height].clone());
                tip.build_on(&previous);
                node.write(tip.write_snapshot());
                tip.trim_loaded(|_| false);
                for index in height..8 {
                    node.state = proposals[index].clone();
                    node.state.build_on(&tip);
                    node.assert_equals(&states[index + 1]);
                }
            }
        }
    }

    #[test]
    fn the_coins_of_an_address_come_from_memory_and_disk() {
        let (rules, states, blocks) = chain_of_payments(4);
        let mut node = Node::new(&rules, &states[0]);
        for (block, expected) in blocks.iter().zip(&states[1..]) {
            node.connect(&rules, block);
            for owner in [1, 2, 3, 4].map(crate::testing::address) {
                let stored = node.disk.iter().filter(|(_, coin)| coin.output.to == owner);
                let stored = stored.map(|(outpoint, coin)| (*outpoint, *coin)).collect();
                assert_eq!(node.state.all_coins_of(&owner, stored), expected.coins_of(&owner));
            }
            if block.height() == Height(2) {
                node.write_snapshot();
            }
        }
    }

    #[test]
    #[should_panic(expected = "a UTXO on disk must be loaded before it is looked up")]
    fn a_coin_that_was_not_loaded_cannot_be_looked_up() {
        let (rules, genesis) = chain();
        let _ = Node::new(&rules, &genesis).state.coin(&coin(&genesis, 1, 0).0);
    }
}
