//! The stakes of the last blocks of a chain, for judging blocks on other branches.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Stakes, old_amounts};
use crate::{Address, Amount, Height, State};

/// The number of blocks whose stakes are kept. Nobody can judge a branch that begins further below
/// the tip, so this is the maximum depth of a reorganisation. With a block every ten seconds, both
/// sides of a partition of eleven hours can still join.
pub const STAKE_HISTORY_BLOCKS: usize = 4_096;

/// Every so many blocks, the amounts from before the first known block are removed.
const SWEEP_INTERVAL: u64 = 64;

/// The stakes after each of the last [`STAKE_HISTORY_BLOCKS`] blocks of a chain. Empty unless the
/// chain uses proof of stake.
///
/// Only changes are stored, so an address that keeps its stake has one entry however long the
/// history is.
#[derive(Debug)]
pub struct StakeHistory {
    /// What each address had staked: its first known amount and each later change, oldest first.
    amounts: BTreeMap<Address, VecDeque<(Height, Amount)>>,
    /// The height of the first block whose stakes are known.
    first: Height,
    /// The stakes after the last block.
    last: Option<Arc<Stakes>>,
    blocks_max: usize,
}

/// A [`StakeHistory`] as it is stored on disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredStakeHistory {
    first: Height,
    amounts: Vec<(Address, Vec<(Height, Amount)>)>,
}

impl StakeHistory {
    /// Creates the history of a chain that begins with `state`.
    pub fn new(state: &State) -> Self {
        let amounts = BTreeMap::new();
        let first = state.height();
        let mut history = Self { amounts, first, last: None, blocks_max: STAKE_HISTORY_BLOCKS };
        history.set_tip(state);
        history
    }

    /// Returns the history for storing.
    pub fn to_stored(&self) -> StoredStakeHistory {
        let amounts =
            self.amounts.iter().map(|(owner, amounts)| (*owner, amounts.iter().copied().collect()));
        StoredStakeHistory { first: self.first, amounts: amounts.collect() }
    }

    /// Returns the stored history, which ends with `state`.
    pub fn restore(stored: StoredStakeHistory, state: &State) -> Self {
        let StoredStakeHistory { first, amounts } = stored;
        let amounts = amounts.into_iter().map(|(owner, amounts)| (owner, VecDeque::from(amounts)));
        let amounts: BTreeMap<_, _> = amounts.collect();
        let last = state.stake_tables().cloned();
        Self { amounts, first, last, blocks_max: STAKE_HISTORY_BLOCKS }
    }

    /// Updates the history after a block was connected or disconnected. `state` is the state after
    /// that step.
    pub fn set_tip(&mut self, state: &State) {
        let Some(stakes) = state.stake_tables() else {
            self.last = None;
            return;
        };
        let height = stakes.height();
        // The stakes of earlier eras do not limit those that are eligible in this one.
        if self.last.is_none() || !(state.era_height()..=height).contains(&self.first) {
            self.amounts.clear();
            self.first = height;
            self.last = None;
        }
        let last = self.last.replace(stakes.clone());
        let changed = match &last {
            Some(last) => old_amounts(stakes.newest(), last.newest()),
            None => stakes.iter().collect(),
        };
        let is_connected = last.is_none_or(|last| last.height() < height);
        for (owner, amount) in changed {
            let amounts = self.amounts.entry(owner).or_default();
            if is_connected {
                amounts.push_back((height, amount));
            } else {
                while amounts.back().is_some_and(|(changed_at, _)| *changed_at > height) {
                    amounts.pop_back();
                }
            }
        }
        if height.0 - self.first.0 >= self.blocks_max as u64 {
            self.first = self.first.next();
            if self.first.0.is_multiple_of(SWEEP_INTERVAL) {
                self.forget_old_amounts();
            }
        }
    }

    /// Drops the amounts that were replaced before the first known block.
    fn forget_old_amounts(&mut self) {
        self.amounts.retain(|_, amounts| {
            while amounts.get(1).is_some_and(|(changed_at, _)| *changed_at <= self.first) {
                amounts.pop_front();
            }
            amounts.len() > 1 || amounts.front().is_some_and(|(_, amount)| *amount > Amount::ZERO)
        });
    }

    /// Returns whether the stakes after the block at this height are known.
    pub fn covers(&self, height: Height) -> bool {
        self.last.as_ref().is_some_and(|last| (self.first..=last.height()).contains(&height))
    }

    /// Returns an upper bound of the eligible stake of `owner` for a block whose parent has the
    /// height `parent`. That block may be on another branch, which has the blocks up to the height
    /// `shared` in common with this chain. Returns `None` if no known stakes are relevant for the
    /// block.
    pub fn eligible_stake_max(
        &self,
        owner: &Address,
        shared: Height,
        parent: Height,
    ) -> Option<Amount> {
        let last = self.last.as_ref().filter(|_| self.covers(shared))?;
        let oldest = Height(parent.0.saturating_sub(u64::from(last.rules.depth))).max(self.first);
        if oldest > shared {
            return None;
        }
        let Some(amounts) = self.amounts.get(owner) else { return Some(Amount::ZERO) };
        let later = amounts.partition_point(|(changed_at, _)| *changed_at <= oldest);
        let at_oldest = later.checked_sub(1).map_or(Amount::ZERO, |index| amounts[index].1);
        let changes = amounts.range(later..).take_while(|(changed_at, _)| *changed_at <= shared);
        Some(changes.fold(at_oldest, |minimum, (_, amount)| minimum.min(*amount)))
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::testing::{address, coin, payment, stake_block, stake_genesis, state_after};
    use crate::{Output, OutputKind, Rules, Signatures};

    #[test]
    fn a_history_covers_the_last_blocks_and_follows_the_tip() {
        let genesis = stake_genesis();
        let rules = genesis.rules();
        let mut states = vec![State::genesis(&genesis)];
        let mut history = StakeHistory { blocks_max: 3, ..StakeHistory::new(&states[0]) };
        let covered = |history: &StakeHistory| {
            (0..9).filter(|height| history.covers(Height(*height))).collect::<Vec<_>>()
        };
        for _ in 0..5 {
            let state = &states[states.len() - 1];
            let block = stake_block(&rules, state, 1, 0, vec![], vec![]);
            states.push(
                state.connect(&rules, &block, Signatures::Check).expect("the block is valid").0,
            );
            history.set_tip(&states[states.len() - 1]);
        }
        assert_eq!(covered(&history), [3, 4, 5]);
        history.set_tip(&states[4]);
        assert_eq!(covered(&history), [3, 4]);
        let stake_at = |user, shared| {
            history.eligible_stake_max(&address(user), Height(shared), Height(shared))
        };
        assert_eq!(
            [stake_at(1, 3), stake_at(4, 3), stake_at(1, 2)],
            [Some(Amount(400)), Some(Amount::ZERO), None]
        );
    }

    /// A state after each block of a chain in which user 4 locks and unlocks a UTXO in turns, with
    /// an empty block after each.
    fn chain_with_changing_stakes(rules: &Rules, genesis: State, count: usize) -> Vec<State> {
        let mut states = vec![genesis];
        for height in 1..=count {
            let parent = &states[states.len() - 1];
            let (from, to) = match height % 4 {
                1 => (OutputKind::Plain, OutputKind::Stake),
                3 => (OutputKind::Stake, OutputKind::Unbonding),
                _ => {
                    states.push(state_after(
                        rules,
                        parent,
                        &stake_block(rules, parent, 1, 0, vec![], vec![]),
                    ));
                    continue;
                }
            };
            let index =
                parent.coins_of(&address(4)).iter().position(|(_, coin)| coin.output.kind == from);
            let (outpoint, coin) = coin(parent, 4, index.expect("user 4 has such a coin"));
            let tx = payment(rules, 4, &[outpoint], &[Output { kind: to, ..coin.output }]);
            states.push(state_after(
                rules,
                parent,
                &stake_block(rules, parent, 1, 0, vec![tx], vec![]),
            ));
        }
        states
    }

    #[test]
    fn a_history_knows_the_same_bounds_as_each_state_did() {
        let genesis = stake_genesis();
        let states = chain_with_changing_stakes(&genesis.rules(), State::genesis(&genesis), 20);
        let mut history = StakeHistory { blocks_max: 8, ..StakeHistory::new(&states[0]) };
        let back_and_forth = (1..=20).chain((15..20).rev()).chain(16..=20);
        for tip in back_and_forth {
            history.set_tip(&states[tip]);
            history.forget_old_amounts();
            for (shared, state) in states.iter().enumerate().take(tip + 1) {
                for parent in shared..=tip + 3 {
                    let owner = address(4);
                    let shared = Height(shared as u64);
                    let parent = Height(parent as u64);
                    let expected = state
                        .eligible_stake_max(&owner, shared, parent)
                        .filter(|_| history.covers(shared));
                    let got = history.eligible_stake_max(&owner, shared, parent);
                    // At the lower end of the history, fewer blocks are known than the state had.
                    let is_at_end = parent.0 < history.first.0 + 2;
                    assert!(
                        got == expected || is_at_end && got > expected,
                        "{tip}: {shared:?}, {parent:?}"
                    );
                }
            }
        }
        assert!(history.amounts[&address(4)].len() <= 8, "old amounts must be forgotten");
    }
}
