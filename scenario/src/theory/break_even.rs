//! The amount from which a double spend with a secret branch pays.
//!
//! An attacker that succeeds keeps the goods, the payment and its rewards. One that fails has
//! bought the goods, and loses the rewards of its secret blocks. So it breaks even at the mean
//! number of forfeited blocks divided by the probability of success, in block rewards.
//!
//! Let L(d) = 1 − W(d) be the probability of losing from the deficit d, and F(d) the mean number of
//! further blocks that the attacker finds and forfeits. Then F(d) = q·(F(d − 1) + L(d − 1)) +
//! p·F(d + 1), with F(−1) = F(B) = 0. An attacker with a blocks at delivery forfeits
//! a·L(d) + F(d).

use super::{Attack, BEHIND_MAX, DuelParams, catch_up, fewest};

/// Returns the amount, in block rewards, at which this attacker neither gains nor loses on average.
/// It is infinite if the attacker cannot succeed.
pub fn break_even(params: &DuelParams) -> f64 {
    Delivery::of(params).break_even(params.behind_max)
}

/// Returns the `behind_max` with the lowest [`break_even`], up to [`BEHIND_MAX`].
pub fn best_give_up(params: &DuelParams) -> u64 {
    Delivery::of(params).best_give_up()
}

/// Returns the fewest confirmations with which no `behind_max` makes a double spend of this many
/// block rewards pay. Above half of the hash power there are none: an attacker that never gives up
/// forfeits nothing.
pub fn safe_confirmations(params: &DuelParams, rewards: f64) -> Option<u64> {
    if params.attacker > params.honest {
        return None;
    }
    fewest(|confirmations| {
        let delivery = Delivery::of(&DuelParams { confirmations, ..*params });
        confirmations > 0 && delivery.break_even(delivery.best_give_up()) >= rewards
    })
}

/// The race at the moment when the merchant delivers.
struct Delivery {
    share: f64,
    confirmations: u64,
    /// The probability that the attacker is ahead, and has won.
    ahead: f64,
    /// The probability of each deficit, from 0.
    deficits: Vec<f64>,
    /// The mean number of the attacker's blocks, with none for a race that it has won.
    at_stake: f64,
}

impl Delivery {
    fn of(params: &DuelParams) -> Self {
        let attack = Attack::new(params, Some(0));
        let DuelParams { confirmations, in_hand, .. } = *params;
        let mut deficits =
            confirmations.checked_sub(in_hand).map_or_else(Vec::new, |max| attack.chances(max));
        deficits.reverse();
        let at_stake =
            (0..).zip(&deficits).map(|(deficit, chance)| chance * (confirmations - deficit) as f64);
        Self {
            share: attack.share,
            confirmations,
            ahead: attack.success(),
            at_stake: at_stake.sum(),
            deficits,
        }
    }

    fn best_give_up(&self) -> u64 {
        let amounts = (1..=BEHIND_MAX).map(|give_up| (give_up, self.break_even(give_up)));
        amounts.min_by(|one, other| one.1.total_cmp(&other.1)).map_or(1, |(give_up, _)| give_up)
    }

    fn break_even(&self, give_up: u64) -> f64 {
        let mut success = self.ahead;
        let mut forfeited = self.at_stake;
        for ((deficit, chance), further) in
            (0..).zip(&self.deficits).zip(self.further_blocks(give_up))
        {
            let wins = catch_up(self.share, deficit as i64, Some(give_up));
            success += chance * wins;
            forfeited += chance * (further - wins * (self.confirmations - deficit) as f64);
        }
        // The difference may be rounded below zero.
        forfeited.max(0.0) / success
    }

    /// F(d) for each d below `give_up`, by Thomas's algorithm for tridiagonal systems.
    fn further_blocks(&self, give_up: u64) -> Vec<f64> {
        let share = self.share;
        // F(d) = constant + factor · F(d + 1).
        let mut rows: Vec<(f64, f64)> = Vec::new();
        for deficit in 0..give_up as i64 {
            let (constant, factor) = rows.last().copied().unwrap_or_default();
            let loses = 1.0 - catch_up(share, deficit - 1, Some(give_up));
            let pivot = 1.0 - share * factor;
            rows.push((share * (constant + loses) / pivot, (1.0 - share) / pivot));
        }
        let mut blocks = vec![0.0; rows.len()];
        let mut next = 0.0;
        for (deficit, (constant, factor)) in rows.into_iter().enumerate().rev() {
            next = constant + factor * next;
            blocks[deficit] = next;
        }
        blocks
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::theory::Wait;

    fn duel(share: f64, confirmations: u64, give_up: u64) -> DuelParams {
        let attacker = (share * 1e6).round() as u64;
        DuelParams {
            honest: 1_000_000 - attacker,
            attacker,
            confirmations,
            in_hand: 1,
            wait: Wait::Raced,
            behind_max: give_up,
        }
    }

    /// The values come from the exact Markov chain, which another program has solved.
    #[test]
    fn the_amounts_are_those_of_the_markov_chain() {
        // The share, the confirmations, the amount at a give-up of 10, the least and its give-up.
        let table = [
            (0.1, 1, 8.38, 4.26, 1),
            (0.1, 3, 133.2, 82.7, 2),
            (0.1, 6, 4_007.0, 2_896.0, 4),
            (0.2, 1, 5.67, 1.78, 1),
            (0.2, 3, 32.08, 14.26, 2),
            (0.2, 6, 188.9, 112.9, 4),
            (0.3, 1, 4.42, 0.96, 1),
            (0.3, 3, 14.86, 4.98, 2),
            (0.3, 6, 42.31, 21.04, 3),
        ];
        for (share, confirmations, at_ten, least, best) in table {
            assert_eq!(best_give_up(&duel(share, confirmations, 10)), best);
            for (give_up, expected) in [(10, at_ten), (best, least)] {
                let amount = break_even(&duel(share, confirmations, give_up));
                assert!(
                    (amount / expected - 1.0).abs() < 0.01,
                    "{share}, {confirmations}: {amount}"
                );
            }
        }
    }

    #[test]
    fn an_amount_is_safe_from_the_confirmations_that_break_even_at_it() {
        let safe = |share, rewards| safe_confirmations(&duel(share, 1, 10), rewards);
        assert_eq!([1.7, 1.8, 112.0, 114.0].map(|it| safe(0.2, it)), [1, 2, 6, 7].map(Some));
        assert_eq!([0.0, 0.51].map(|share| safe(share, 100.0)), [Some(1), None]);
    }
}
