//! Says from which share of the hash rate selfish mining earns more than honest mining.

use std::collections::BTreeMap;

use synod_scenario::metrics::AttackMetric;
use synod_text::{list, percent};

use crate::grid::{GridCell, Workload};
use crate::summary::Summary;
use crate::words;

/// The sentence, if pools of several sizes have mined selfishly.
pub(super) fn sentence(summary: &Summary, cells: &[GridCell]) -> Option<String> {
    let mut others = summary.varied_axes();
    others.retain(|axis| summary.axes[*axis].name != "share");
    let mut settings: BTreeMap<String, Vec<Pool>> = BTreeMap::new();
    for (cell, results) in cells.iter().zip(&summary.cells) {
        if let Workload::Attack(attack) = &cell.workload
            && let Some(revenue) = results.figure(AttackMetric::RevenueShare)
        {
            let pool = Pool { share: attack.share, gains: revenue.low > attack.share };
            let setting = words::place(&summary.axes, &cell.values, &others);
            settings.entry(setting).or_default().push(pool);
        }
    }
    if settings.len() > SETTINGS_MAX || settings.values().all(|pools| pools.len() < 2) {
        return None;
    }
    let clause = |(setting, pools): (&String, &Vec<Pool>)| {
        let sizes = match break_even(pools) {
            Some(share) => format!("from a share of {}", percent(share)),
            None => "at none of these shares".to_owned(),
        };
        if setting.is_empty() { sizes } else { format!("{sizes} with {setting}") }
    };
    let clauses = list(&Vec::from_iter(settings.iter().map(clause)), "and");
    Some(format!("Withholding clearly pays {clauses}."))
}

/// A sentence names the break-even of so many settings at most.
const SETTINGS_MAX: usize = 4;

struct Pool {
    share: f64,
    /// Whether the whole interval of its revenue lies above its share.
    gains: bool,
}

/// The least share from which all pools gain.
fn break_even(pools: &[Pool]) -> Option<f64> {
    let losers = pools.iter().filter(|pool| !pool.gains).map(|pool| pool.share);
    let largest_loser = losers.fold(f64::NEG_INFINITY, f64::max);
    pools.iter().map(|pool| pool.share).filter(|share| *share > largest_loser).reduce(f64::min)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_pool_that_gains_by_chance_is_not_the_break_even() {
        let pools = |gains: [bool; 4]| {
            let pools = [0.1, 0.2, 0.3, 0.4].into_iter().zip(gains);
            Vec::from_iter(pools.map(|(share, gains)| Pool { share, gains }))
        };
        assert_eq!(break_even(&pools([true, false, true, true])), Some(0.3));
        assert_eq!(break_even(&pools([true; 4])), Some(0.1));
        assert_eq!(break_even(&pools([false, true, true, false])), None);
    }
}
