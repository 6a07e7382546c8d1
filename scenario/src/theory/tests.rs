//! Compares the formulas with published values and with slow, direct recursions.

use statrs::function::beta::beta_reg;

use super::*;

/// Checks that `got` rounds to `expected`, whose last digit has the value `last_digit`.
fn assert_close(got: f64, expected: f64, last_digit: f64) {
    assert!(
        (got - expected).abs() <= 0.500_001 * last_digit,
        "got {got}, expected {expected} to its last digit"
    );
}

#[test]
fn nakamotos_published_values_are_reproduced_to_the_last_digit() {
    let with_a_tenth = [
        1.0, 0.2045873, 0.0509779, 0.0131722, 0.0034552, 0.0009137, 0.0002428, 0.0000647,
        0.0000173, 0.0000046, 0.0000012,
    ];
    for (confirmations, printed) in (0..).zip(with_a_tenth) {
        assert_close(nakamoto(0.1, confirmations), printed, 1e-7);
    }
    // With 0, 5, 10, … confirmations.
    let with_three_tenths = [
        1.0, 0.1773523, 0.0416605, 0.0101008, 0.0024804, 0.0006132, 0.0001522, 0.0000379,
        0.0000095, 0.0000024, 0.0000006,
    ];
    for (fives, printed) in (0..).zip(with_three_tenths) {
        assert_close(nakamoto(0.3, 5 * fives), printed, 1e-7);
    }
    let needed = [(10, 5), (15, 8), (20, 11), (25, 15), (30, 24), (35, 41), (40, 89), (45, 340)];
    for (percent, printed) in needed {
        assert_eq!(
            confirmations(Wait::Held, f64::from(percent) / 100.0, 0.001),
            Some(printed),
            "{percent} per cent"
        );
    }
}

#[test]
fn rosenfelds_published_values_are_reproduced_to_the_last_digit() {
    for (share, confirmations, printed, last_digit) in [
        (0.1, 1, 0.2, 1e-4),
        (0.1, 3, 0.0171, 1e-4),
        (0.1, 6, 0.000591, 1e-6),
        (0.2, 1, 0.4, 1e-4),
        (0.2, 3, 0.1158, 1e-4),
        (0.2, 6, 0.02331, 1e-5),
        (0.3, 1, 0.6, 1e-4),
        (0.3, 3, 0.3262, 1e-4),
        (0.3, 6, 0.1564, 1e-4),
    ] {
        assert_close(rosenfeld(share, confirmations), printed, last_digit);
    }
    for (percent, printed) in [(10, 6), (20, 13), (30, 32), (40, 133)] {
        assert_eq!(
            confirmations(Wait::Raced, f64::from(percent) / 100.0, 0.001),
            Some(printed),
            "{percent} per cent"
        );
    }
}

/// Grunspan and Pérez-Marco 2018, "Double spend races", theorem 1: Rosenfeld's sum is the
/// regularised incomplete beta function of 4pq at z and ½.
#[test]
fn rosenfelds_formula_equals_the_incomplete_beta_function() {
    for share in [0.01, 0.1, 0.25, 0.4, 0.45, 0.499] {
        for confirmations in [1, 2, 7, 40, 100] {
            let sum = rosenfeld(share, confirmations);
            let beta = beta_reg(confirmations as f64, 0.5, 4.0 * share * (1.0 - share));
            assert!(
                (sum - beta).abs() <= 1e-8 * beta,
                "q = {share}, z = {confirmations}: {sum}, {beta}"
            );
        }
    }
}

/// Computes the success probability block by block, and after delivery by iterating until the
/// values converge.
fn by_recursion(params: &DuelParams) -> f64 {
    let share = params.attacker as f64 / (params.honest + params.attacker) as f64;
    // The probability of winning after delivery, for each deficit. The values converge.
    let mut win_chances = vec![0.0; params.behind_max as usize];
    for _ in 0..20_000 {
        let previous = win_chances.clone();
        for deficit in 0..win_chances.len() {
            let smaller = if deficit == 0 { 1.0 } else { previous[deficit - 1] };
            let larger = previous.get(deficit + 1).copied().unwrap_or(0.0);
            win_chances[deficit] = share * smaller + (1.0 - share) * larger;
        }
    }
    /// Returns the probability of winning while the payment still needs `honest_left` honest
    /// blocks.
    fn before_delivery(share: f64, win_chances: &[f64], honest_left: u64, deficit: i64) -> f64 {
        if honest_left == 0 {
            return usize::try_from(deficit)
                .map_or(1.0, |deficit| win_chances.get(deficit).copied().unwrap_or(0.0));
        }
        // The attacker stays ahead even if the honest miners find all remaining blocks.
        if deficit + (honest_left as i64) < 0 {
            return 1.0;
        }
        share * before_delivery(share, win_chances, honest_left, deficit - 1)
            + (1.0 - share) * before_delivery(share, win_chances, honest_left - 1, deficit + 1)
    }
    before_delivery(share, &win_chances, params.confirmations, -(params.in_hand as i64))
}

#[test]
fn the_formula_agrees_with_the_recursion_if_the_attacker_gives_up() {
    for (honest, attacker) in [(9, 1), (7, 3), (6, 4), (1, 1), (45, 55), (2, 3), (1, 9)] {
        for confirmations in [1, 2, 5, 6] {
            for in_hand in [0, 1, 3, 9] {
                for behind_max in [1, 2, 6, 20] {
                    let params = DuelParams {
                        honest,
                        attacker,
                        confirmations,
                        in_hand,
                        wait: Wait::Raced,
                        behind_max,
                    };
                    let fast = success(&params);
                    let slow = by_recursion(&params);
                    assert!(
                        (fast - slow).abs() < 1e-9,
                        "{params:?}: formula {fast}, recursion {slow}"
                    );
                }
            }
        }
    }
}

#[test]
fn the_probability_approaches_the_published_one_when_the_attacker_gives_up_later() {
    for wait in [Wait::Held, Wait::Raced] {
        for attacker in [10, 30, 45] {
            let published = match wait {
                Wait::Held => nakamoto(attacker as f64 / 100.0, 6),
                Wait::Raced => rosenfeld(attacker as f64 / 100.0, 6),
            };
            let chance_with = |behind_max| {
                success(&DuelParams {
                    honest: 100 - attacker,
                    attacker,
                    confirmations: 6,
                    in_hand: 1,
                    wait,
                    behind_max,
                })
            };
            let chances: Vec<f64> = [1, 2, 4, 8, 16, 32, 64].map(chance_with).into();
            assert!(chances.is_sorted(), "{chances:?}");
            assert!(
                chances[0] < 0.8 * published,
                "giving up early must lower the probability: {chances:?}, {published}"
            );
            assert!(
                (chance_with(400) - published).abs() < 1e-12 * published,
                "{chances:?}, {published}"
            );
            let params = DuelParams {
                honest: 100 - attacker,
                attacker,
                confirmations: 6,
                in_hand: 1,
                wait,
                behind_max: 1,
            };
            assert_eq!(success_without_end(&params), published);
        }
    }
}

#[test]
fn an_attacker_without_a_block_mined_in_advance_succeeds_less_often() {
    let params = DuelParams {
        honest: 70,
        attacker: 30,
        confirmations: 6,
        in_hand: 0,
        wait: Wait::Raced,
        behind_max: 400,
    };
    assert_close(success(&params), 0.089, 1e-3);
}

#[test]
fn a_majority_always_succeeds_unless_it_gives_up() {
    for share in [0.5, 0.51, 0.9] {
        assert_close(rosenfeld(share, 6), 1.0, 1e-9);
        assert_close(nakamoto(share, 6), 1.0, 1e-9);
        assert_eq!(confirmations(Wait::Raced, share, 0.001), None);
    }
    assert_close(catch_up(0.5, 4, Some(9)), 0.5, 1e-12);
    // For shares close to one half, both powers of r are almost equal; the result must keep its
    // precision.
    assert_close(catch_up(0.5 + 1e-13, 4, Some(9)), 0.5, 1e-11);
    assert_close(catch_up(0.5 - 1e-13, 4, Some(9)), 0.5, 1e-11);
    assert_eq!(catch_up(0.6, 10, Some(10)), 0.0);
    assert_eq!(catch_up(0.1, -1, Some(10)), 1.0);
    assert_eq!(catch_up(0.0, 0, Some(10)), 0.0);
}

/// Computes the success probability with a delay in time steps so short that two events in one step
/// are negligible.
fn by_time_steps(params: &DuelParams, delay: f64) -> f64 {
    let share = params.attacker as f64 / (params.honest + params.attacker) as f64;
    let time_steps = 1_000;
    let rate = share * delay / f64::from(time_steps);
    // While a block is in transit, the attacker finds at most one block per time step and moves one
    // index down, but not below index 0.
    let transmit = |mut chances: Vec<f64>| {
        for _ in 0..time_steps {
            for index in 1..chances.len() {
                let moved = chances[index] * rate;
                chances[index] -= moved;
                chances[index - 1] += moved;
            }
        }
        chances
    };
    // Before delivery, being ahead does not end the race. Index `tie` is a tie, and index 0 is
    // never reached.
    let tie = 60;
    let mut waiting = vec![0.0; tie + 1 + params.confirmations as usize];
    waiting[tie - params.in_hand as usize] = 1.0;
    for _ in 0..params.confirmations {
        let mut found = vec![0.0; waiting.len()];
        for _ in 0..400 {
            for index in 0..waiting.len() - 1 {
                found[index + 1] += waiting[index] * (1.0 - share);
            }
            waiting = (0..waiting.len())
                .map(|index| waiting.get(index + 1).copied().unwrap_or(0.0) * share)
                .collect();
        }
        waiting = transmit(found);
    }
    // After delivery, index 0 means that the attacker is ahead, and the last index is one block
    // before it gives up.
    let behind_max = params.behind_max as usize;
    let mut chances = vec![0.0; behind_max + 1];
    chances[0] = waiting[..tie].iter().sum();
    for (index, chance) in waiting[tie..].iter().enumerate().take(behind_max) {
        chances[index + 1] = *chance;
    }
    for _ in 0..400 {
        // The next honest block. Before it, the attacker can find any number of blocks.
        let mut found = vec![0.0; behind_max + 1];
        for _ in 0..200 {
            found[0] += chances[0];
            chances[0] = 0.0;
            for index in 1..behind_max {
                found[index + 1] += chances[index] * (1.0 - share);
            }
            chances = (0..=behind_max)
                .map(|index| chances.get(index + 1).copied().unwrap_or(0.0) * share)
                .collect();
        }
        chances = transmit(found);
    }
    chances[0]
}

#[test]
fn the_formula_with_a_delay_agrees_with_time_steps_and_for_no_delay_with_the_simple_formula() {
    for (honest, attacker) in [(9, 1), (7, 3), (45, 55)] {
        for (confirmations, in_hand) in [(1, 1), (3, 0), (4, 2), (2, 5)] {
            let params = DuelParams {
                honest,
                attacker,
                confirmations,
                in_hand,
                wait: Wait::Raced,
                behind_max: 5,
            };
            let without = success(&params);
            assert!((success_with_delay(&params, 0.0) - without).abs() < 1e-11, "{params:?}");
            let chances =
                [0.0, 0.02, 0.1, 0.5, 1.0].map(|delay| success_with_delay(&params, delay));
            assert!(chances.is_sorted(), "{params:?}: {chances:?}");
            for (delay, chance) in [(0.1, chances[2]), (0.5, chances[3])] {
                let slow = by_time_steps(&params, delay);
                assert!(
                    (chance - slow).abs() < 1e-4,
                    "{params:?}, {delay}: formula {chance}, time steps {slow}"
                );
            }
        }
    }
}

#[test]
fn the_smallest_sufficient_number_of_confirmations_is_returned() {
    for share in [0.01, 0.2, 0.35, 0.49] {
        for risk in [0.5, 0.01, 1e-9] {
            let min = confirmations(Wait::Raced, share, risk).expect(
                "a number of confirmations suffices against less than half of the hash power",
            );
            assert!(rosenfeld(share, min) <= risk);
            assert!(rosenfeld(share, min - 1) > risk, "{share}, {risk}: {min}");
        }
    }
    assert_eq!(confirmations(Wait::Raced, 0.0, 0.001), Some(1));
    assert_eq!(confirmations(Wait::Raced, 0.3, 1.0), Some(0));
    assert_eq!(confirmations(Wait::Raced, 0.3, 0.0), None);
    assert_eq!(confirmations(Wait::Raced, 0.4999, 0.001), None);
}

#[test]
fn selfish_revenue_agrees_with_the_published_values() {
    let table = [
        (0.25, [0.195, 0.250, 0.305]),
        (0.30, [0.273, 0.327, 0.381]),
        (1.0 / 3.0, [0.333, 0.385, 0.436]),
        (0.40, [0.484, 0.526, 0.567]),
    ];
    for (alpha, revenues) in table {
        for (gamma, revenue) in [0.0, 0.5, 1.0].into_iter().zip(revenues) {
            assert_close(selfish_revenue(alpha, gamma), revenue, 1e-3);
        }
    }
    assert_close(selfish_threshold(0.0), 1.0 / 3.0, 1e-12);
    assert_close(selfish_threshold(0.5), 0.25, 1e-12);
    assert_close(selfish_threshold(1.0), 0.0, 1e-12);
}

#[test]
fn at_the_threshold_selfish_mining_earns_as_much_as_honest_mining() {
    for gamma in [0.0, 0.25, 0.5, 0.75, 0.99] {
        let threshold = selfish_threshold(gamma);
        assert_close(selfish_revenue(threshold, gamma), threshold, 1e-12);
        assert!(selfish_revenue(threshold - 0.005, gamma) < threshold - 0.005);
        assert!(selfish_revenue(threshold + 0.005, gamma) > threshold + 0.005);
    }
    assert_eq!(selfish_revenue(0.0, 1.0), 0.0);
    assert_close(selfish_revenue(0.5 - 1e-9, 0.0), 1.0, 1e-6);
}

/// The first two values are (1 − e^−1)(1 − 5e^−4) and 1 − e^−0.7. The others were computed by an
/// independent implementation in another language.
#[test]
fn eclipse_probabilities_agree_with_independent_calculations() {
    for (share, merchant, confirmations, span, expected) in [
        (0.2, 0.0, 1, 5.0, 0.574_232_10),
        (0.3, 0.0, 0, 1.0, 0.503_414_70),
        (0.1, 0.0, 6, 40.0, 0.214_869_61),
        (0.3, 0.0, 3, 10.0, 0.529_646_82),
        (0.2, 0.2, 3, 20.0, 0.928_937_84),
        (0.0001, 0.3, 2, 10.0, 0.671_798_21),
    ] {
        assert_close(eclipse(share, merchant, confirmations, span), expected, 1e-8);
    }
}

#[test]
fn a_long_eclipse_always_succeeds_unless_one_side_has_no_hash_power() {
    assert_close(eclipse(0.2, 0.0, 6, 500.0), 1.0, 1e-9);
    // Also for a majority, because the attacker stops mining after delivery.
    assert_close(eclipse(0.6, 0.0, 6, 500.0), 1.0, 1e-9);
    assert_eq!(eclipse(0.0, 0.0, 1, 100.0), 0.0);
    // If no miners are outside the eclipse, nothing is reversed, even if rounding makes the
    // remaining share slightly negative, as it does for twenty of these shares.
    for hundredth in 1..95 {
        let share = f64::from(hundredth) / 100.0;
        assert!(eclipse(share, 1.0 - share, 1, 10.0) < 1e-6, "{share}");
        assert!((0.0..1e-9).contains(&vector76(share, 1.0 - share, 1)), "{share}");
    }
    let chances: Vec<f64> = [1.0, 3.0, 9.0, 27.0].map(|span| eclipse(0.2, 0.0, 3, span)).into();
    assert!(chances.is_sorted() && chances[0] < 0.001 && chances[3] > 0.9, "{chances:?}");
}

/// With one confirmation, the probability is q(1 − m/(1 − q))(1 − m). The other values were
/// computed by an independent implementation in another language.
#[test]
fn vector76_probabilities_agree_with_independent_calculations() {
    for (share, merchant, confirmations, expected) in [
        (0.1, 0.18, 1, 0.0656),
        (0.3, 0.14, 2, 0.148_608),
        (0.3, 0.14, 3, 0.112_199_04),
        (0.3, 0.0, 1, 0.3),
    ] {
        assert_close(vector76(share, merchant, confirmations), expected, 1e-8);
    }
}

/// For equal parts and two block times, the probabilities are (1 − e^−1)² for one block and
/// (1 − 2e^−1)² for two.
#[test]
fn partition_depths_agree_with_a_manual_calculation() {
    assert_close(partition_depth(0.5, 2.0, 1), 0.399_576_40, 1e-8);
    assert_close(partition_depth(0.5, 2.0, 2), 0.069_823_37, 1e-8);
    assert_eq!(partition_depth(0.0, 100.0, 1), 0.0);
    assert_close(partition_depth(0.3, 5.0, 4), partition_depth(0.7, 5.0, 4), 1e-12);
}

/// Compares with a manual calculation: the attacker has a quarter of the hash power, no block mined
/// in advance, and gives up two blocks behind; the merchant waits for one confirmation.
#[test]
fn reorganisation_depths_agree_with_a_manual_calculation() {
    let params = DuelParams {
        honest: 3,
        attacker: 1,
        confirmations: 1,
        in_hand: 0,
        wait: Wait::Raced,
        behind_max: 2,
    };
    let all = depths(&params, 1e-9);
    assert_close(all[0], success(&params), 1e-12);
    let p = 0.75_f64;
    let q = 0.25_f64;
    // The attacker finds 0, 1, or at least 2 blocks before the first honest one with the
    // probabilities p, pq and q². With two it wins. There is a tie if it found one, or if it found
    // none and finds the next.
    let tie = p * q + p * q;
    assert_close(all[0] - all[1], q * q + tie * q, 1e-12);
    // After a tie and a second honest block, the attacker must find the next two blocks to replace
    // two. If there was no tie, a second honest block makes it give up.
    assert_close(all[1] - all[2], tie * p * q * q, 1e-12);
    assert!(all.is_sorted_by(|shallower, deeper| shallower > deeper));
    let longer_race = DuelParams {
        honest: 6,
        attacker: 4,
        confirmations: 6,
        in_hand: 1,
        wait: Wait::Raced,
        behind_max: 10,
    };
    assert_close(depths(&longer_race, 1e-9)[0], success(&longer_race), 1e-12);
    assert!(
        depths(&DuelParams { attacker: 0, ..longer_race }, 0.0).is_empty(),
        "an attacker without hash power must not replace any block"
    );
}

#[test]
fn forks_raise_the_confirmations_until_none_are_enough() {
    for (stale_rate, counts_as, needed) in [
        (0.0, 1.0 / 4.0, Some(20)),
        (0.2, 19.0 / 67.0, Some(27)),
        (0.5, 7.0 / 19.0, Some(76)),
        (0.84, 79.0 / 127.0, None),
    ] {
        let share = share_with_forks(0.25, stale_rate);
        assert_close(share, counts_as, 1e-12);
        assert_eq!(confirmations(Wait::Raced, share, 0.001), needed, "{stale_rate}");
    }
    assert_close(share_with_delay(0.25, 1.0), 7.0 / 19.0, 1e-12);
}
