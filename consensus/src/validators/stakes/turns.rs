//! The order in which validators lead: the weighted round robin of CometBFT's specification
//! ("Proposer Selection Procedure"), for a stable set of validators.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::{fmt, iter};

use once_cell::race::OnceBox;
use synod_ledger::FieldValue;

use super::Stakes;
use crate::validators::ValidatorId;

/// The field of a genesis's `engine.params` that says how unequal stakes take turns. Without it,
/// they take [consecutive] turns. It is no parameter: users cannot set it, and no era inherits it.
pub(crate) const TURNS_VERSION: &str = "turns_version";
/// The value of [`TURNS_VERSION`] for the weighted round robin.
pub(crate) const ROUND_ROBIN: u64 = 2;

impl Stakes {
    /// One cycle of leaders, who take turns in proportion to their stakes: 4, 1, 1 give
    /// a a b a c a. This is CometBFT's weighted round robin, in which `order` breaks ties. So equal
    /// stakes give `order` itself.
    ///
    /// A cycle of n validators has at most 1,024 turns, or 64 n if that is more. Larger stakes are
    /// scaled down, and each validator keeps at least one turn.
    ///
    /// A chain whose genesis is older than this schedule keeps its own: a a a a b c.
    pub fn turns(&self, order: &[ValidatorId]) -> Vec<ValidatorId> {
        if self.are_equal() {
            return order.to_vec();
        }
        if self.schedule.is_consecutive {
            return consecutive(self, order);
        }
        let compute = || round_robin(order, &turn_counts(self, order));
        let Some(shared) = &self.schedule.shared else { return compute() };
        let cycle =
            shared.get_or_init(|| Box::new(Cycle { order: order.into(), turns: compute() }));
        if cycle.order == order { cycle.turns.clone() } else { compute() }
    }

    /// Whether [`turns`](Self::turns) follows the schedule of an earlier release.
    #[doc(hidden)]
    pub const fn has_consecutive_turns(&self) -> bool {
        self.schedule.is_consecutive
    }

    /// Takes the schedule of a genesis with this value of [`TURNS_VERSION`].
    pub(crate) fn set_schedule(&mut self, version: Option<&FieldValue>) -> Result<(), String> {
        if let Some(unknown) = version.filter(|it| it.as_u64() != Some(ROUND_ROBIN)) {
            return Err(format!(
                "`{TURNS_VERSION}` is {unknown}, but this release knows only {ROUND_ROBIN}; use \
                 the release that has made the genesis"
            ));
        }
        self.schedule.is_consecutive = version.is_none() && !self.are_equal();
        self.schedule.shared = Some(Arc::default());
        Ok(())
    }
}

/// How the validators of a chain take turns.
#[derive(Clone, Default)]
pub(super) struct Schedule {
    is_consecutive: bool,
    /// The first cycle that was computed. That takes up to 64 n² steps, which the n validators of a
    /// simulation would otherwise repeat.
    shared: Option<Arc<OnceBox<Cycle>>>,
}

struct Cycle {
    order: Vec<ValidatorId>,
    turns: Vec<ValidatorId>,
}

impl PartialEq for Schedule {
    fn eq(&self, other: &Self) -> bool {
        self.is_consecutive == other.is_consecutive
    }
}

impl Eq for Schedule {}

impl fmt::Debug for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_consecutive { "Consecutive" } else { "RoundRobin" })
    }
}

/// The specification's basic algorithm, until all priorities are 0 again.
fn round_robin(order: &[ValidatorId], counts: &[u64]) -> Vec<ValidatorId> {
    let total: u64 = counts.iter().sum();
    let mut priorities = alloc::vec![0_i64; order.len()];
    let mut turns = Vec::with_capacity(total as usize);
    for _ in 0..total {
        let mut first = 0;
        for (place, count) in counts.iter().enumerate() {
            priorities[place] += count.cast_signed();
            if priorities[place] > priorities[first] {
                first = place;
            }
        }
        priorities[first] -= total.cast_signed();
        turns.push(order[first]);
    }
    turns
}

/// The number of turns that each validator of `order` has in a cycle.
///
/// Scaling rounds the running sum down, from the largest stake on. So errors do not add up, and the
/// k largest validators never have more than their share of the turns.
fn turn_counts(stakes: &Stakes, order: &[ValidatorId]) -> Vec<u64> {
    let mut counts = Vec::from_iter(order.iter().map(|validator| stakes.of(*validator).max(1)));
    let total: u128 = counts.iter().copied().map(u128::from).sum();
    let validators = order.len() as u64;
    let turns_max = SMALL_CYCLE_TURNS_MAX.max(MEAN_TURNS_MAX * validators);
    if total <= u128::from(turns_max) {
        return counts;
    }
    let mut heaviest_first = Vec::from_iter(0..order.len());
    heaviest_first.sort_by_key(|place| Reverse(counts[*place]));
    let mut sum = 0;
    let mut dealt = 0;
    for place in heaviest_first {
        sum += u128::from(counts[place]);
        // The rest is for those that would get no turn.
        let due = (sum * u128::from(turns_max - validators) / total) as u64;
        counts[place] = (due - dealt).max(1);
        dealt = due;
    }
    counts
}

/// The cycle of a genesis without [`TURNS_VERSION`]: passes through `order`, in each of which a
/// validator's turns are consecutive. Stored networks could fork if its result changed.
fn consecutive(stakes: &Stakes, order: &[ValidatorId]) -> Vec<ValidatorId> {
    let validators = order.len() as u64;
    let total = stakes.sum(order.iter().copied());
    let turns_of = |validator: &ValidatorId| {
        let stake = stakes.of(*validator);
        if total <= MEAN_TURNS_MAX * validators {
            return stake.max(1);
        }
        // Rounding adds at most one turn for each validator.
        let scaled = u128::from(stake) * u128::from((MEAN_TURNS_MAX - 1) * validators);
        (((scaled + u128::from(total / 2)) / u128::from(total)) as u64).max(1)
    };
    let counts: Vec<u64> = order.iter().map(turns_of).collect();
    let passes = (counts.iter().sum::<u64>() / (PASS_TURNS * validators).max(1)).max(1);
    let mut turns = Vec::new();
    for pass in 0..passes {
        // The turns of the whole cycle are dealt to the passes like cards.
        let mut dealt = 0;
        for (validator, count) in order.iter().zip(&counts) {
            let in_pass = |cards: u64| (cards + passes - 1 - pass) / passes;
            let own = in_pass(dealt + count) - in_pass(dealt);
            turns.extend(iter::repeat_n(*validator, own as usize));
            dealt += count;
        }
    }
    turns
}

/// The maximum of the mean number of a validator's turns in a cycle.
const MEAN_TURNS_MAX: u64 = 64;
/// A small committee may still have this many turns, so that stakes in thousandths stay exact.
const SMALL_CYCLE_TURNS_MAX: u64 = 1_024;
/// The mean number of a validator's [consecutive] turns.
const PASS_TURNS: u64 = 2;

#[cfg(test)]
mod tests {
    use synod_machine::Rng;

    use super::*;

    fn stakes(list: &[u64], version: Option<u64>) -> Stakes {
        let mut stakes = Stakes::new(list).expect("the stakes are valid");
        stakes.set_schedule(version.map(FieldValue::from).as_ref()).expect("a known version");
        stakes
    }

    fn turns(list: &[u64], version: Option<u64>) -> Vec<u8> {
        let order = Vec::from_iter((0..list.len() as u8).map(ValidatorId));
        stakes(list, version).turns(&order).iter().map(|it| it.0).collect()
    }

    fn counts<const N: usize>(turns: &[u8]) -> [usize; N] {
        let mut counts = [0; N];
        for id in turns {
            counts[usize::from(*id)] += 1;
        }
        counts
    }

    /// The specification's whole `ProposerSelection`, which also scales and centres the priorities.
    fn select_proposer(priorities: &mut [i64], powers: &[u64]) -> u8 {
        let highest = |all: &[i64]| *all.iter().max().expect("a validator");
        let total = powers.iter().sum::<u64>().cast_signed();
        let diff = highest(priorities) - priorities.iter().min().expect("a validator");
        let scale = if diff > 2 * total { diff / (2 * total) } else { 1 };
        let count = i64::try_from(powers.len()).expect("a small table");
        let mean = priorities.iter().map(|it| it / scale).sum::<i64>() / count;
        for (priority, power) in priorities.iter_mut().zip(powers) {
            *priority = *priority / scale - mean + power.cast_signed();
        }
        let max = highest(priorities);
        let proposer = priorities.iter().position(|it| *it == max).expect("it is among them");
        priorities[proposer] -= total;
        proposer as u8
    }

    #[test]
    fn the_proposers_of_small_tables_are_those_of_cometbfts_specification() {
        assert_eq!(turns(&[1, 3], Some(2)), [1, 0, 1, 1], "the specification's example");
        assert_eq!(turns(&[4, 1, 1], Some(2)), [0, 0, 1, 0, 2, 0]);
        for seed in 0..100 {
            let mut rng = Rng::new(seed, 0, "stakes");
            let stake_max = if seed < 50 { 5 } else { 100 };
            let validators = 2 + rng.below(9);
            let powers = Vec::from_iter((0..validators).map(|_| 1 + rng.below(stake_max)));
            let mut priorities = alloc::vec![0; powers.len()];
            for leader in turns(&powers, Some(2)).repeat(3) {
                assert_eq!(leader, select_proposer(&mut priorities, &powers), "seed {seed}");
            }
        }
    }

    #[test]
    fn large_stakes_get_a_bounded_cycle_with_a_turn_for_everybody() {
        assert_eq!(counts(&turns(&[1_023, 1], Some(2))), [1_023, 1]);
        assert_eq!(counts(&turns(&[1_024, 1], Some(2))), [1_021, 1]);
        let skewed = [600_000_001, 300_000_000, 100_000_000, 1];
        assert_eq!(counts(&turns(&skewed, Some(2))), [611, 306, 102, 1]);
        let mut dust = [1; 255];
        dust[7] = 1 << 61;
        let turns = turns(&dust, Some(2));
        assert!(turns.len() <= 64 * 255);
        assert!(!counts::<255>(&turns).contains(&0));
    }

    #[test]
    fn a_validator_with_just_under_a_third_leaves_three_turns_in_a_row_to_any_committee() {
        for others in 3..40 {
            let mut list = alloc::vec![2_000_000; others + 1];
            list[0] = 1_000_000 * others as u64 - 1;
            let turns = turns(&list, Some(2)).repeat(2);
            assert!(turns.windows(3).any(|row| !row.contains(&0)), "{others}");
            assert!(!turns.windows(3).any(|row| row == [0; 3]), "{others}");
        }
    }

    #[test]
    fn each_order_breaks_its_own_ties() {
        let stakes = stakes(&[2, 1, 1], Some(2));
        for (order, expected) in [([0, 1, 2], [0, 1, 2, 0]), ([2, 1, 0], [0, 2, 1, 0])] {
            assert_eq!(stakes.turns(&order.map(ValidatorId)), expected.map(ValidatorId));
        }
    }

    #[test]
    fn without_a_version_a_validators_turns_are_consecutive_within_a_pass() {
        assert_eq!(turns(&[4, 1, 1], None), [0, 0, 0, 0, 1, 2]);
        assert_eq!(turns(&[8, 3, 1], None), [0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 1, 2]);
        let turns = turns(&[600_000_001, 300_000_000, 100_000_000, 1], None);
        assert_eq!(counts(&turns), [151, 76, 25, 1]);
        assert_eq!(turns.chunk_by(|a, b| a == b).map(<[_]>::len).max(), Some(5));
    }

    #[test]
    fn an_unknown_version_is_refused() {
        let result = Stakes::equal(4).set_schedule(Some(&FieldValue::from(3)));
        assert!(result.is_err_and(|error| error.contains("`turns_version` is 3")));
    }
}
