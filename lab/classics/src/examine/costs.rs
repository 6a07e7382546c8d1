//! Measures a figure over several sizes, and compares it with the formula of its claim.

use serde::Serialize;
use synod_scenario::stats::{self, Interval};

use super::{MustStop, run_all};
use crate::classic::{Axis, Bound, Classic, Cost};
use crate::process::Finding;
use crate::setup::Setup;

/// A measured figure beside its formula.
#[derive(Debug, Serialize)]
pub struct CostTable {
    /// What is measured.
    pub figure: &'static str,
    /// The formula.
    pub formula: &'static str,
    /// What varies between the rows.
    pub axis: &'static str,
    /// Another figure, against which this one is a curve.
    pub against: Option<&'static str>,
    /// The rows.
    pub rows: Vec<CostRow>,
}

/// A row of a [`CostTable`].
#[derive(Debug, Serialize)]
pub struct CostRow {
    /// The value on the axis.
    pub at: usize,
    /// The mean of the other figure.
    pub against: Option<f64>,
    /// The mean over the seeds.
    pub mean: f64,
    /// Half the width of its 95 % interval.
    pub error: f64,
    /// The formula's value.
    pub theory: f64,
    /// Whether the two agree.
    pub holds: bool,
}

impl CostTable {
    /// Whether all rows agree with the formula.
    pub(super) fn holds(&self) -> bool {
        self.rows.iter().all(|row| row.holds)
    }
}

/// Measures the costs in their order. If the runs are stopped, it returns the complete tables.
pub(super) fn measure_all(
    classic: &'static Classic,
    costs: &[Cost],
    jobs: usize,
    must_stop: MustStop<'_>,
) -> Vec<CostTable> {
    let mut tables = Vec::new();
    for cost in costs {
        let mut rows = Vec::new();
        for &at in cost.values {
            let options = match cost.axis {
                Axis::Nodes => format!("--nodes {at} {}", cost.options),
                Axis::Param(name) => format!("--set {name}={at} {}", cost.options),
            };
            let setup = |seed: usize| Setup::calm(classic, seed as u64).with_options(&options);
            let findings = run_all(cost.seeds as usize, jobs, must_stop, setup);
            if findings.len() < cost.seeds as usize {
                return tables;
            }
            rows.push(row(cost, at, &findings));
        }
        let &Cost { figure, formula, axis, against, .. } = cost;
        tables.push(CostTable { figure, formula, axis: axis.name(), against, rows });
    }
    tables
}

/// Compares the runs at one value of the axis with the formula.
fn row(cost: &Cost, at: usize, findings: &[Finding]) -> CostRow {
    let (mean, Interval { low, high }) = estimate_figure(cost.figure, findings);
    let error = (high - low) / 2.0;
    let theory = (cost.theory)(at as f64);
    let holds = match cost.bound {
        // Twice the interval, because all classics together have some hundred rows.
        Bound::About(share) => (mean - theory).abs() <= 2.0 * error + share * theory,
        Bound::AtMost => mean <= theory,
        Bound::Exactly => (mean - theory).abs() + error < 1e-6,
    };
    let against = cost.against.map(|figure| estimate_figure(figure, findings).0);
    CostRow { at, against, mean, error, theory, holds }
}

/// The mean of a figure over the runs, and its interval. A run that lacks it counts as NaN.
fn estimate_figure(figure: &str, findings: &[Finding]) -> (f64, Interval) {
    let value = |finding: &Finding| finding.as_ref().ok()?.figure(figure);
    let values: Vec<f64> =
        findings.iter().map(|finding| value(finding).unwrap_or(f64::NAN)).collect();
    // A sum of equal values would miss their mean by rounding.
    let first = values[0];
    if values.iter().all(|value| *value == first) {
        return (first, Interval { low: first, high: first });
    }
    let mean = values.iter().sum::<f64>() / values.len() as f64;
    (mean, stats::mean(&values, SIGNIFICANCE_LEVEL))
}

/// It gives intervals of 95 %.
const SIGNIFICANCE_LEVEL: f64 = 0.05;

#[cfg(test)]
mod tests {
    use super::*;

    /// The tables of these classics end earlier, because their largest sizes take seconds.
    #[test]
    fn the_formulas_hold_at_the_largest_size() {
        let largest: [(&str, &[usize]); 4] =
            [("can", &[1_024]), ("pastry", &[1_024]), ("swim", &[256]), ("tapestry", &[1_024])];
        for (name, values) in largest {
            let classic = crate::find(name).expect(name);
            let fewer_seeds = |cost: &Cost| Cost { values, seeds: cost.seeds.div_ceil(3), ..*cost };
            let costs = Vec::from_iter(classic.costs.iter().map(fewer_seeds));
            let tables = measure_all(classic, &costs, 1, &|| false);
            assert!(tables.iter().all(CostTable::holds), "{name}: {tables:?}");
        }
    }
}
