//! The closed form for an attacker that always mines on a secret branch.
//!
//! Before the payment, its lead rises with the probability q, and falls with p unless it is 0. At a
//! moment that it cannot choose, the lead is therefore k with the probability (1 − r)·r^k, where
//! r = q/p. The blocks that it finds until delivery add to that.
//!
//! From a deficit of d blocks, it reaches a tie with the probability h(d) of a gambler's ruin. In a
//! tie, the next block is on its branch with the probability q + γp, and else the deficit is 1. So
//! it wins a tie with the probability (q + γp) / (1 − (1 − γ)·p·h(1)).

use super::{Attack, TERM_SHARE_MIN, Wait, catch_up, fewest_confirmations};

/// Returns the probability that a pre-mining attacker with this share of the hash power reverses a
/// payment with this number of confirmations. In a tie, the share `gamma` of the honest miners
/// mines on its branch. It gives up `behind_max` blocks behind, or never.
pub fn pre_mining(share: f64, confirmations: u64, gamma: f64, behind_max: Option<u64>) -> f64 {
    if share >= 0.5 {
        return 1.0;
    }
    let honest = 1.0 - share;
    let ratio = share / honest;
    let ties_from = |deficit: i64| {
        catch_up(share, deficit - 1, behind_max.map(|behind_max| behind_max.saturating_sub(1)))
    };
    let wins_tie = (share + gamma * honest) / (1.0 - (1.0 - gamma) * honest * ties_from(1));
    let race = Attack { share, confirmations, in_hand: 0, wait: Wait::Raced, behind_max };
    let mut log_of_found = race.log_of_none();
    // The probability that the secret branch has `blocks` at delivery.
    let mut chance = 0.0;
    let mut sum = 0.0;
    for blocks in 0_u64.. {
        chance = ratio * chance + (1.0 - ratio) * libm::exp(log_of_found);
        let deficit = confirmations as i64 - blocks as i64;
        sum += chance * if deficit < 0 { 1.0 } else { ties_from(deficit) * wins_tie };
        if deficit < 0 && chance <= (TERM_SHARE_MIN * sum).max(f64::MIN_POSITIVE) {
            break;
        }
        log_of_found += race.log_of_one_more(blocks);
    }
    sum.min(1.0)
}

/// Like [`confirmations`](super::confirmations), against a pre-mining attacker that wins all ties.
pub fn confirmations_against_pre_mining(share: f64, risk: f64) -> Option<u64> {
    fewest_confirmations(share, risk, |confirmations| pre_mining(share, confirmations, 1.0, None))
}

/// Returns the mean number of block times until a secret branch first has this lead, if the
/// attacker begins anew whenever it falls behind.
pub fn time_to_lead(share: f64, lead: u64) -> f64 {
    // The time from each lead to the next: one block, and after an honest one the way back.
    let steps = (0..lead).scan(0.0, |time, _| {
        *time = (1.0 + (1.0 - share) * *time) / share;
        Some(*time)
    });
    steps.sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tenth_of_the_hash_rate_has_the_chances_of_the_reference() {
        let table = [(1, 1.0, 0.28889), (3, 1.0, 0.02891), (6, 1.0, 0.00107), (6, 0.0, 0.00022)];
        for (confirmations, gamma, expected) in table {
            let chance = pre_mining(0.1, confirmations, gamma, None);
            assert!((chance - expected).abs() < 0.000_005, "{confirmations}, {gamma}: {chance}");
        }
    }

    #[test]
    fn it_takes_one_confirmation_more_than_rosenfelds_attacker() {
        assert_eq!(super::super::confirmations(Wait::Raced, 0.1, 0.001), Some(6));
        assert_eq!(confirmations_against_pre_mining(0.1, 0.001), Some(7));
        assert_eq!(confirmations_against_pre_mining(0.5, 0.001), None);
        assert_eq!(pre_mining(0.0, 1, 1.0, None), 0.0);
    }

    #[test]
    fn a_fair_walk_takes_the_square_of_the_lead() {
        assert_eq!([1, 2, 6].map(|lead| time_to_lead(0.5, lead)), [2.0, 6.0, 42.0]);
    }
}
