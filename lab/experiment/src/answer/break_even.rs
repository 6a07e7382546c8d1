//! Says from which share of the hash rate selfish mining earns more than honest mining.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use synod_scenario::metrics::AttackMetric;
use synod_text::{list, percent};

use crate::format;
use crate::grid::{GridCell, Workload};
use crate::summary::Summary;

/// The sentence, if pools of several sizes have mined selfishly.
pub(super) fn sentence(summary: &Summary, cells: &[GridCell]) -> Option<String> {
    let mut others = summary.varied_axes();
    others.retain(|axis| summary.axes[*axis].name != "share");
    let mut settings: BTreeMap<String, Vec<Pool>> = BTreeMap::new();
    for (cell, results) in cells.iter().zip(&summary.cells) {
        if let Workload::Attack(attack) = &cell.workload
            && let Some(revenue) = results.figure(AttackMetric::RevenueShare)
        {
            let pool = Pool { share: attack.share, revenue: revenue.low..=revenue.high };
            let setting = format::place(&summary.axes, &cell.values, &others);
            settings.entry(setting).or_default().push(pool);
        }
    }
    if settings.len() > SETTINGS_MAX || settings.values().all(|pools| pools.len() < 2) {
        return None;
    }
    let clause = |(setting, pools): (&String, &Vec<Pool>)| {
        let share = break_even(pools).map_or_else(|| "none of these".to_owned(), percent);
        if setting.is_empty() { share } else { format!("{share} with {setting}") }
    };
    let clauses = list(&Vec::from_iter(settings.iter().map(clause)), "and");
    Some(format!("The least share at which withholding clearly pays is {clauses}."))
}

/// A sentence names the break-even of so many settings at most.
const SETTINGS_MAX: usize = 4;

struct Pool {
    share: f64,
    /// The interval of its share of the rewards.
    revenue: RangeInclusive<f64>,
}

/// The least share that clearly gains, and is above all that clearly lose.
fn break_even(pools: &[Pool]) -> Option<f64> {
    let losers = pools.iter().filter(|pool| *pool.revenue.end() < pool.share);
    let largest_loser = losers.map(|pool| pool.share).fold(f64::NEG_INFINITY, f64::max);
    let winners = pools.iter().filter(|pool| *pool.revenue.start() > pool.share);
    winners.map(|pool| pool.share).filter(|share| *share > largest_loser).reduce(f64::min)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clear_loss_rules_smaller_shares_out_but_an_undecided_one_does_not() {
        let gain = (0.01, 0.02);
        let loss = (-0.02, -0.01);
        let undecided = (-0.01, 0.01);
        let of = |surpluses: [(f64, f64); 3]| {
            let pool = |(share, (low, high))| Pool { share, revenue: share + low..=share + high };
            break_even(&Vec::from_iter([0.1, 0.2, 0.3].into_iter().zip(surpluses).map(pool)))
        };
        assert_eq!(of([gain, loss, gain]), Some(0.3));
        assert_eq!(of([undecided, gain, undecided]), Some(0.2));
        assert_eq!(of([loss, undecided, undecided]), None);
    }
}
