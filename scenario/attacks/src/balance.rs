//! What a simulated double spend earns, in coins.

use serde::Serialize;
use statrs::distribution::{ContinuousCDF, Normal};
use synod_ledger::Amount;
use synod_scenario::stats::Interval;
use synod_scenario::theory;

use super::{Case, Finding, Findings, Model, SIGNIFICANCE};
use crate::direct_replica::LEDGER;

/// What a double spend can win and lose, in coins.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Prices {
    /// What the merchant is paid.
    pub amount: f64,
    /// What a block pays.
    pub reward: f64,
}

impl Prices {
    /// By default, a block pays what it does in the simulator and on a new devnet.
    pub fn new(amount: Amount, reward: Option<Amount>) -> Self {
        Self {
            amount: coins(amount.0 as f64),
            reward: coins(reward.unwrap_or(LEDGER.subsidy).0 as f64),
        }
    }

    /// The confirmations from which a [secret branch](Model::MAJORITY) does not pay, whenever the
    /// attacker gives up. `None` if there are none.
    pub fn safe_confirmations(&self, case: &Case) -> Option<u64> {
        theory::safe_confirmations(&case.duel(), self.amount / self.reward)
    }
}

/// The mean result of an attack, in coins.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Balance {
    /// What the merchant has lost.
    pub stolen: f64,
    /// The rewards of the attacker's blocks that are not in the final chain.
    pub forfeited: f64,
    /// The attacker's stake that was slashed.
    pub slashed: f64,
    /// What is left of the stolen coins. A loss is negative.
    pub gain: f64,
    /// The amount at which the gain is zero. Only [`Model::MAJORITY`] has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub break_even: Option<BreakEven>,
}

/// The amount at which an attack neither gains nor loses on average, in coins.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct BreakEven {
    /// The measured amount; `None` without a success.
    pub amount: Option<f64>,
    /// Its 99 per cent confidence interval; `None` with too few successes or failures.
    pub interval: Option<Interval>,
    /// The same for all cases together (Bonferroni).
    pub interval_together: Option<Interval>,
    /// The amount by theory, which has none for delayed blocks.
    pub expected: Option<f64>,
}

impl Case {
    /// The same case with the give-up at which a [secret branch](Model::MAJORITY) pays soonest, by
    /// the theory for blocks without delay.
    #[must_use]
    pub fn with_best_give_up(self) -> Self {
        Self { give_up: theory::best_give_up(&self.duel()), ..self }
    }
}

impl Model {
    /// Whether theory gives the amount at which it breaks even.
    pub fn has_break_even(&self) -> bool {
        std::ptr::eq(self, Self::MAJORITY)
    }
}

impl Findings {
    /// The balance of each case of a double spend.
    pub fn balances(&self, prices: Prices) -> Vec<Balance> {
        let joint_significance = SIGNIFICANCE / self.cells.len().max(1) as f64;
        let balance = |cell: &Finding| {
            let tally = &cell.tally;
            let stolen = prices.amount * tally.mean(tally.successes());
            let forfeited = prices.reward * tally.mean(tally.attacker_blocks_lost);
            let slashed = coins(tally.mean(tally.slashed));
            let break_even = (self.study.model.has_break_even())
                .then(|| BreakEven::of(cell, prices.reward, joint_significance));
            Balance { stolen, forfeited, slashed, gain: stolen - forfeited - slashed, break_even }
        };
        self.cells.iter().map(balance).collect()
    }
}

/// The normal approximation needs this many successes, and as many failures.
const EVENTS_MIN: u64 = 20;

impl BreakEven {
    /// The interval is that of the delta method, for the logarithm. No run both succeeds and
    /// forfeits, so the variance is Σl² / (Σl)² + 1/s, for the lost blocks l and s successes.
    fn of(cell: &Finding, reward: f64, joint_significance: f64) -> Self {
        let tally = &cell.tally;
        let successes = tally.successes();
        let lost = tally.attacker_blocks_lost as f64;
        let amount = (successes > 0).then(|| reward * lost / successes as f64);
        let is_enough = successes.min(tally.runs - successes) >= EVENTS_MIN && lost > 0.0;
        let deviation = (tally.lost_squares as f64 / (lost * lost) + 1.0 / successes as f64).sqrt();
        let interval_at = |significance: f64| {
            let amount = amount.filter(|_| is_enough)?;
            let factor =
                libm::exp(deviation * Normal::standard().inverse_cdf(1.0 - significance / 2.0));
            Some(Interval { low: amount / factor, high: amount * factor })
        };
        let params = cell.case.duel();
        Self {
            amount,
            interval: interval_at(SIGNIFICANCE),
            interval_together: interval_at(joint_significance),
            expected: (cell.case.delay == 0.0).then(|| reward * theory::break_even(&params)),
        }
    }
}

fn coins(units: f64) -> f64 {
    units / Amount::COIN as f64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Study;
    use crate::stake::Branches;
    use synod_scenario::Watch;

    fn balance(model: &'static Model, case: Case, runs: u64) -> Balance {
        let found = Study::new(model, case, runs..=runs, 1).run(1, &mut |_| Watch::GoOn);
        found.expect("it is valid").balances(Prices::new(Amount::from_coins(500), None))[0]
    }

    #[test]
    fn a_secret_branch_breaks_even_where_theory_says() {
        let case = Case { share: 0.3, confirmations: 3, ..Case::default() }.with_best_give_up();
        let Balance { gain, break_even, .. } = balance(Model::MAJORITY, case, 3_000);
        let BreakEven { interval, expected, .. } = break_even.expect("the model has one");
        assert!(interval.expect("many succeed").contains(expected.expect("there is no delay")));
        assert!(gain > 0.0, "500 coins are more than the 249 at which it breaks even");
    }

    #[test]
    fn a_successful_eclipse_forfeits_the_blocks_that_it_has_shown() {
        let case = Case { share: 0.2, confirmations: 3, span: 400.0, ..Case::default() };
        let Balance { stolen, forfeited, gain, break_even, .. } = balance(Model::ECLIPSE, case, 20);
        assert_eq!((stolen, forfeited, gain, break_even), (500.0, 150.0, 350.0, None));
    }

    #[test]
    fn only_a_staker_that_signs_both_branches_is_slashed() {
        let case = |branches| Case { share: 0.6, confirmations: 6, branches, ..Case::default() };
        assert_eq!(balance(Model::STAKE, case(Branches::Secret), 10).slashed, 0.0);
        assert!(balance(Model::STAKE, case(Branches::Both), 10).slashed > 500.0);
    }
}
