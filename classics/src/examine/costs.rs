//! Measures a figure over several sizes, and compares it with the formula of its claim.

use serde::Serialize;
use synod_experiment::estimate;
use synod_experiment::plot::{Plot, Point, Series};
use synod_experiment::summary::Estimate;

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
    /// The measured points, and the formula as a line.
    pub fn plot(&self) -> Plot {
        let x = |row: &CostRow| row.against.unwrap_or(row.at as f64);
        let point = |row: &CostRow| Point {
            x: x(row),
            y: row.mean,
            low: row.mean - row.error,
            high: row.mean + row.error,
        };
        let points = self.rows.iter().map(point).collect();
        let line = self.rows.iter().map(|row| (x(row), row.theory)).collect();
        let series = vec![Series { name: self.formula.to_owned(), points, line }];
        Plot {
            x: self.against.unwrap_or(self.axis).to_owned(),
            y: self.figure.to_owned(),
            series,
            ..Plot::default()
        }
    }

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
    let Estimate { mean, low, high, .. } = estimate_figure(cost.figure, findings);
    let error = (high - low) / 2.0;
    let theory = (cost.theory)(at as f64);
    let holds = match cost.bound {
        // Twice the interval, because all classics together have some hundred rows.
        Bound::About(share) => (mean - theory).abs() <= 2.0 * error + share * theory,
        Bound::AtMost => mean <= theory,
        Bound::Exactly => (mean - theory).abs() + error < 1e-6,
    };
    let against = cost.against.map(|figure| estimate_figure(figure, findings).mean);
    CostRow { at, against, mean, error, theory, holds }
}

/// The mean of a figure over the runs. A run that lacks it counts as NaN.
fn estimate_figure(figure: &str, findings: &[Finding]) -> Estimate {
    let value = |finding: &Finding| finding.as_ref().ok()?.figure(figure);
    let values: Vec<f64> =
        findings.iter().map(|finding| value(finding).unwrap_or(f64::NAN)).collect();
    estimate(&values, SIGNIFICANCE_LEVEL)
}

/// It gives intervals of 95 %.
const SIGNIFICANCE_LEVEL: f64 = 0.05;
