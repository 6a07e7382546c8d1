//! Measures a figure over several sizes, and compares it with the formula of its claim.

use serde::Serialize;
use synod_experiment::estimate;
use synod_experiment::plot::{Plot, Point, Series};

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
        let (points, line) = self.rows.iter().map(|row| (point(row), (x(row), row.theory))).unzip();
        let series = vec![Series { name: self.formula.to_owned(), points, line }];
        Plot {
            x: self.against.unwrap_or(self.axis).to_owned(),
            y: self.figure.to_owned(),
            series,
            ..Plot::default()
        }
    }
}

/// Returns `None` if the runs were stopped.
pub(super) fn measure(
    classic: &'static Classic,
    cost: &Cost,
    jobs: usize,
    must_stop: MustStop<'_>,
) -> Option<CostTable> {
    let row = |&at: &usize| {
        let size = match cost.axis {
            Axis::Nodes => format!("--nodes {at}"),
            Axis::Param(name) => format!("--set {name}={at}"),
        };
        let options = format!("{size} {}", cost.options);
        let findings = run_all(cost.seeds as usize, jobs, must_stop, |seed| {
            Setup::calm(classic, seed as u64).with(&options)
        });
        if findings.len() < cost.seeds as usize {
            return None;
        }
        let of = |figure: &str| {
            let value = |finding: &Finding| {
                let figures = &finding.as_ref().ok()?.figures;
                figures.iter().find(|(name, _)| *name == figure).map(|(_, value)| *value)
            };
            estimate(
                &findings
                    .iter()
                    .map(|finding| value(finding).unwrap_or(f64::NAN))
                    .collect::<Vec<_>>(),
                0.05,
            )
        };
        let measured = of(cost.figure);
        let theory = (cost.theory)(at as f64);
        let mean = measured.mean;
        let error = (measured.high - measured.low) / 2.0;
        let holds = match cost.bound {
            // Twice the interval, because all classics together have some hundred rows.
            Bound::About(share) => (mean - theory).abs() <= 2.0 * error + share * theory,
            Bound::AtMost => mean <= theory,
            Bound::Exactly => (mean - theory).abs() + error < 1e-6,
        };
        Some(CostRow {
            at,
            against: cost.against.map(|figure| of(figure).mean),
            mean,
            error,
            theory,
            holds,
        })
    };
    let &Cost { figure, formula, axis, against, .. } = cost;
    let rows = cost.values.iter().map(row).collect::<Option<_>>()?;
    Some(CostTable { figure, formula, axis: axis.name(), against, rows })
}
