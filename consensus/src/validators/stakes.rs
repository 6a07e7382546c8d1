//! How much each validator's vote weighs, and how often it leads.

pub(crate) mod turns;

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::iter;

use self::turns::Schedule;
use super::{ValidatorId, ValidatorSet};

/// The stakes of a chain's validators, which say whether some of them are a quorum.
///
/// Stakes are divided by their greatest common divisor. So equal stakes are all 1, and sums of them
/// count validators. The methods that take several ids expect each at most once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stakes {
    each: Arc<[u64]>,
    total: u64,
    quorum: u64,
    schedule: Schedule,
}

/// The total stays below this, so that three times a sum fits into a `u64`.
const TOTAL_LIMIT: u128 = 1 << 62;

impl Stakes {
    /// The same stake for each of this many validators.
    pub fn equal(validators: usize) -> Self {
        Self::of_reduced(iter::repeat_n(1, validators).collect())
    }

    /// The stakes of validators 0, 1 and so on. Fails if one is 0, or if they add up to 2⁶².
    pub fn new(stakes: &[u64]) -> Result<Self, String> {
        if let Some(index) = stakes.iter().position(|stake| *stake == 0) {
            return Err(format!("`stakes` gives validator {index} nothing; each needs at least 1"));
        }
        let divisor = stakes.iter().copied().fold(0, gcd);
        let each: Arc<[u64]> = stakes.iter().map(|stake| stake / divisor).collect();
        if each.iter().copied().map(u128::from).sum::<u128>() >= TOTAL_LIMIT {
            return Err("`stakes` must add up to less than 2^62; use a larger unit".into());
        }
        Ok(Self::of_reduced(each))
    }

    fn of_reduced(each: Arc<[u64]>) -> Self {
        let total: u64 = each.iter().sum();
        // The formula of `synod_ledger::quorum`, whose `usize` may be too small.
        let quorum = (total + total.saturating_sub(1) / 3) / 2 + 1;
        Self { each, total, quorum, schedule: Schedule::default() }
    }

    pub(crate) const fn set_quorum(&mut self, quorum: u64) {
        self.quorum = quorum;
    }

    /// Whether all validators have the same stake.
    #[inline]
    pub fn are_equal(&self) -> bool {
        self.total == self.each.len() as u64
    }

    /// A validator's stake, or 0 for an unknown id.
    #[inline]
    pub fn of(&self, validator: ValidatorId) -> u64 {
        self.each.get(usize::from(validator.0)).copied().unwrap_or(0)
    }

    /// The stake of these validators together.
    #[inline]
    pub fn sum(&self, validators: impl IntoIterator<Item = ValidatorId>) -> u64 {
        validators.into_iter().fold(0, |sum, validator| sum.saturating_add(self.of(validator)))
    }

    /// The stake of all validators.
    #[inline]
    pub const fn total(&self) -> u64 {
        self.total
    }

    /// The stake that may be Byzantine: less than a third, and no more than a quorum can spare. Any
    /// more includes an honest validator.
    #[inline]
    pub const fn faulty_max(&self) -> u64 {
        let third = self.total.saturating_sub(1) / 3;
        let spare = self.total.saturating_sub(self.quorum);
        if spare < third { spare } else { third }
    }

    /// The stake that decides: what the engine [states](crate::engine::Engine::quorum), or else
    /// [`quorum`](crate::engine::quorum) of the total, which is about two thirds.
    #[inline]
    pub const fn quorum(&self) -> u64 {
        self.quorum
    }

    /// The least stake without which the others are no quorum.
    #[inline]
    pub const fn blocking(&self) -> u64 {
        self.total + 1 - self.quorum
    }

    /// Whether these validators are a [quorum](Self::quorum).
    #[inline]
    pub fn is_quorum(&self, validators: impl IntoIterator<Item = ValidatorId>) -> bool {
        self.sum(validators) >= self.quorum
    }

    /// Like [`is_quorum`](Self::is_quorum), but faster. The set must have no unknown id.
    #[doc(hidden)]
    #[inline]
    pub fn has_quorum_in(&self, set: ValidatorSet) -> bool {
        if self.are_equal() { set.len() as u64 >= self.quorum } else { self.is_quorum(set.iter()) }
    }

    /// Whether every quorum has one of these validators.
    #[inline]
    pub fn is_blocking(&self, validators: impl IntoIterator<Item = ValidatorId>) -> bool {
        self.sum(validators) >= self.blocking()
    }

    /// The maximum number of votes that it takes to reach a quorum: those of the lightest
    /// validators.
    pub fn quorum_votes_max(&self) -> usize {
        self.count_max(self.quorum)
    }

    /// The number of validators that have this much stake together, whichever they are.
    pub(crate) fn count_max(&self, stake: u64) -> usize {
        let mut lightest_first = self.each.to_vec();
        lightest_first.sort();
        count_to_reach(stake, lightest_first)
    }

    /// The number of votes that a [tally](crate::engine::Description::tally) with these `voters`
    /// needs, if the heaviest of the others vote next.
    pub fn votes_needed(&self, voters: &[ValidatorId]) -> usize {
        let others = self.heaviest_first().into_iter().filter(|it| !voters.contains(it));
        count_to_reach(self.quorum, voters.iter().copied().chain(others).map(|it| self.of(it)))
    }

    /// All validators by descending stake, and those of equal stake by their ids.
    pub fn heaviest_first(&self) -> Vec<ValidatorId> {
        let mut all: Vec<ValidatorId> =
            (0..=u8::MAX).take(self.each.len()).map(ValidatorId).collect();
        all.sort_by_key(|validator| Reverse(self.of(*validator)));
        all
    }
}

/// How many of the first `stakes` add up to `goal`.
fn count_to_reach(goal: u64, stakes: impl IntoIterator<Item = u64>) -> usize {
    let mut sum = 0;
    let needed = stakes.into_iter().take_while(|stake| {
        let is_lacking = sum < goal;
        sum += stake;
        is_lacking
    });
    needed.count()
}

const fn gcd(a: u64, b: u64) -> u64 {
    if b == 0 { a } else { gcd(b, a % b) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(ids: impl IntoIterator<Item = u8>) -> Vec<ValidatorId> {
        ids.into_iter().map(ValidatorId).collect()
    }

    #[test]
    fn equal_stakes_of_any_size_count_validators() {
        for validators in 1..=128 {
            let stakes =
                Stakes::new(&alloc::vec![u64::MAX; validators]).expect("the stakes are valid");
            assert_eq!(stakes, Stakes::equal(validators));
            assert!(stakes.are_equal());
            assert_eq!(stakes.quorum() as usize, synod_ledger::quorum(validators));
            assert_eq!(stakes.quorum_votes_max(), synod_ledger::quorum(validators));
            assert_eq!(stakes.faulty_max() as usize, synod_ledger::faulty_max(validators));
            let order = ids((0..validators as u8).rev());
            assert_eq!(stakes.turns(&order), order);
        }
    }

    #[test]
    fn a_heavy_validator_blocks_a_quorum_and_three_light_ones_do_not() {
        let stakes = Stakes::new(&[40, 10, 10, 10, 10, 10, 10]).expect("the stakes are valid");
        assert_eq!((stakes.total(), stakes.quorum(), stakes.blocking()), (10, 7, 4));
        assert!(stakes.is_quorum(ids(0..4)));
        assert!(!stakes.is_quorum(ids(1..=200)));
        assert!(stakes.is_blocking(ids([0])));
        assert!(!stakes.is_blocking(ids(1..4)));
        assert_eq!(stakes.quorum_votes_max(), 7);
        assert_eq!([ids([1]), ids(1..7)].map(|voters| stakes.votes_needed(&voters)), [4, 7]);
    }

    #[test]
    fn a_stake_of_zero_and_too_large_a_total_are_refused() {
        assert!(Stakes::new(&[1, 0]).is_err_and(|error| error.contains("validator 1")));
        assert!(Stakes::new(&[(1 << 62) - 2, 1]).is_ok());
        assert!(Stakes::new(&[(1 << 62) - 1, 1]).is_err_and(|error| error.contains("2^62")));
    }
}
