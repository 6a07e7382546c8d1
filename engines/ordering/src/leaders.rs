//! Who leads which turn. It follows from the genesis alone, so all validators agree on it.

use alloc::vec::Vec;

use synod_consensus::engine::{Rng, Stakes, ValidatorId};

use crate::authors::Authors;
use crate::settings::Policy;

#[derive(Debug)]
pub(crate) struct Leaders {
    /// One cycle, in which each validator has turns in proportion to its stake.
    pub(crate) cycle: Vec<ValidatorId>,
    /// How often each entry of the cycle is repeated.
    pub(crate) rounds: u64,
}

impl Leaders {
    pub(crate) fn of(policy: &Policy, validators: usize, stakes: &Stakes) -> Self {
        let order = (0..validators as u8).map(ValidatorId).collect();
        Self::new(order, stakes, policy.leader_seed, policy.leader_rounds)
    }

    fn new(mut order: Vec<ValidatorId>, stakes: &Stakes, seed: Option<u64>, rounds: u64) -> Self {
        if let Some(seed) = seed {
            Rng::new(seed, 0, "leaders").shuffle(&mut order);
        }
        Self { cycle: stakes.turns(&order), rounds: rounds.max(1) }
    }

    pub(crate) fn in_turn(&self, turn: u64) -> ValidatorId {
        self.cycle[self.place_of(turn)]
    }

    /// Each validator once, in the order of their next turns from this one on.
    pub(crate) fn starting_at(&self, turn: u64) -> impl Iterator<Item = ValidatorId> {
        let (earlier, later) = self.cycle.split_at(self.place_of(turn));
        let mut seen = Authors::default();
        later.iter().chain(earlier).copied().filter(move |leader| seen.insert(*leader))
    }

    /// The number of turns after which the order repeats.
    pub(crate) fn period(&self) -> u64 {
        self.cycle.len() as u64 * self.rounds
    }

    /// Whether live leaders have this many turns in a row, somewhere in the order.
    pub(crate) fn has_run(&self, turns: u64, is_live: &dyn Fn(ValidatorId) -> bool) -> bool {
        let has_run_from = |place: u64| {
            let first = place * self.rounds;
            (first..first + turns).all(|turn| is_live(self.in_turn(turn)))
        };
        (0..self.cycle.len() as u64).any(has_run_from)
    }

    fn place_of(&self, turn: u64) -> usize {
        (turn / self.rounds % self.cycle.len() as u64) as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leaders(count: u8, seed: Option<u64>, rounds: u64) -> Leaders {
        let order = (0..count).map(ValidatorId).collect();
        Leaders::new(order, &Stakes::equal(count.into()), seed, rounds)
    }

    fn first_turns(leaders: &Leaders) -> [u8; 8] {
        core::array::from_fn(|turn| leaders.in_turn(turn as u64).0)
    }

    #[test]
    fn each_leader_keeps_its_turn_for_its_rounds() {
        let leaders = leaders(3, None, 2);
        assert_eq!(first_turns(&leaders), [0, 0, 1, 1, 2, 2, 0, 0]);
        assert!(leaders.starting_at(2).map(|it| it.0).eq([1, 2, 0]));
    }

    #[test]
    fn a_seed_shuffles_the_order_and_leaves_nobody_out() {
        let [mut first, second] = [1, 2].map(|seed| first_turns(&leaders(8, Some(seed), 1)));
        assert_ne!(first, second);
        first.sort_unstable();
        assert_eq!(first, [0, 1, 2, 3, 4, 5, 6, 7]);
    }

    #[test]
    fn one_crash_of_four_leaves_four_turns_in_a_row_only_with_two_rounds_each() {
        let is_live = |validator: ValidatorId| validator.0 != 1;
        assert!(leaders(4, None, 1).has_run(3, &is_live));
        assert!(!leaders(4, None, 1).has_run(4, &is_live));
        assert!(leaders(4, None, 2).has_run(4, &is_live));
    }
}
