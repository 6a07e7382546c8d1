//! Puts a claim to the test: one run that is shown, many seeds with faults, and costs over sizes.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use serde::Serialize;
use synod_experiment::estimate;
use synod_experiment::plot::{Plot, Point, Series};

use crate::classic::{Axis, Bound, Classic, Cost};
use crate::diagram::Diagram;
use crate::process::{Finding, violation};
use crate::setup::Setup;

/// The usual number of seeds.
pub const SEEDS: u64 = 1_000;

/// How much to run.
#[derive(Clone, Copy, Debug)]
pub struct Effort {
    /// The number of seeds.
    pub seeds: u64,
    /// The number of threads.
    pub jobs: usize,
    /// Whether the seeds repeat the setup's own faults, and costs are left out. Otherwise each
    /// draws faults from the model.
    pub keeps_faults: bool,
    /// Whether the claim must fail. The run that is shown is then the first in which it does.
    pub must_fail: bool,
}

/// What was claimed, and what was seen.
#[derive(Debug, Serialize)]
pub struct Report {
    /// The classic's name.
    pub name: &'static str,
    /// Its claim.
    pub claim: &'static str,
    /// The options of the run that is shown.
    pub options: String,
    /// What that run has that the claim does not cover.
    pub excluded: Option<&'static str>,
    /// What was seen in it.
    pub seen: String,
    /// The other seeds.
    pub seeds: Sweep,
    /// The costs.
    pub costs: Vec<CostTable>,
    /// The result of it all.
    pub verdict: Verdict,
    /// Whether seeds or costs are missing, because the caller stopped the runs.
    pub interrupted: bool,
    /// The run that is shown.
    #[serde(skip)]
    pub diagram: Diagram,
}

/// The result of a [`Report`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Verdict {
    /// The claim holds in all runs.
    #[serde(rename = "holds")]
    Holds,
    /// The claim fails in the case that is meant to break it.
    #[serde(rename = "fails as it must")]
    FailsAsItMust,
    /// The claim fails with faults that its model excludes.
    #[serde(rename = "fails, as it may")]
    FailsAsItMay,
    /// The claim fails within its model: the program or the claim is wrong.
    #[serde(rename = "FAILS")]
    Fails,
    /// The claim holds in the case that is meant to break it.
    #[serde(rename = "DOES NOT FAIL")]
    DoesNotFail,
    /// The runs were stopped, and those so far decide nothing.
    #[serde(rename = "interrupted")]
    Interrupted,
}

/// The results of many seeds.
#[derive(Debug, Default, Serialize)]
pub struct Sweep {
    /// The number of runs.
    pub runs: u64,
    /// Those in which nothing has happened that could have violated the claim.
    pub idle: u64,
    /// Those in which it fails.
    pub failed: u64,
    /// The options of the first of these, and the violation.
    pub first_failure: Option<(String, String)>,
}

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

/// Tells whether to stop. Each thread asks before each of its runs.
pub type MustStop<'a> = &'a (dyn Fn() -> bool + Sync);

/// Runs a setup, further seeds, and the costs of its classic. Once `must_stop` returns true, no
/// further seed is run, and the report has the seeds and the whole tables of costs so far.
pub fn examine(setup: &Setup, effort: Effort, must_stop: MustStop<'_>) -> Report {
    let classic = setup.classic;
    let of_seed = |index: usize| {
        let seed = setup.seed.wrapping_add(index as u64);
        if effort.keeps_faults {
            Setup { seed, ..setup.clone() }
        } else {
            Setup::random(classic, seed)
        }
    };
    let findings = run_all(effort.seeds as usize, effort.jobs, must_stop, of_seed);
    let first_failure = findings
        .iter()
        .enumerate()
        .find_map(|(index, it)| Some((of_seed(index), violation(it)?.clone())));
    let shown =
        first_failure.as_ref().filter(|_| effort.must_fail).map_or(setup, |(failing, _)| failing);
    let outcome = shown.show();
    let claimed_costs = if effort.keeps_faults { &[] } else { classic.costs };
    let costs =
        claimed_costs.iter().map_while(|cost| measure(classic, cost, effort.jobs, must_stop));
    let costs: Vec<CostTable> = costs.collect();
    let runs = findings.len() as u64;
    let interrupted = runs < effort.seeds || costs.len() < claimed_costs.len();
    let is_wrong = costs.iter().flat_map(|table| &table.rows).any(|row| !row.holds)
        || first_failure.as_ref().is_some_and(|(failing, _)| failing.excluded().is_none())
        || (violation(&outcome.finding).is_some() && shown.excluded().is_none());
    let verdict = match (
        violation(&outcome.finding).is_some() || first_failure.is_some(),
        effort.must_fail,
    ) {
        _ if is_wrong => Verdict::Fails,
        (true, true) => Verdict::FailsAsItMust,
        (true, false) => Verdict::FailsAsItMay,
        (false, _) if interrupted => Verdict::Interrupted,
        (false, true) => Verdict::DoesNotFail,
        (false, false) => Verdict::Holds,
    };
    let seeds = Sweep {
        runs,
        idle: findings.iter().flatten().filter(|seen| seen.is_idle).count() as u64,
        failed: findings.iter().filter(|finding| violation(finding).is_some()).count() as u64,
        first_failure: first_failure
            .as_ref()
            .map(|(failing, violation)| (failing.options(), violation.clone())),
    };
    let name = classic.name;
    let claim = classic.claim;
    let options = shown.options();
    let excluded = shown.excluded();
    let seen = outcome.finding.map_or_else(|violation| violation, |seen| seen.text);
    let diagram = outcome.diagram;
    Report { name, claim, options, excluded, seen, seeds, costs, verdict, interrupted, diagram }
}

/// Returns `None` if the runs were stopped.
fn measure(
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

/// The findings of so many runs, in their order; of the first ones only if they were stopped.
fn run_all(
    runs: usize,
    jobs: usize,
    must_stop: MustStop<'_>,
    setup: impl Fn(usize) -> Setup + Sync,
) -> Vec<Finding> {
    let next = AtomicUsize::new(0);
    let work = || {
        let indices =
            std::iter::from_fn(|| (!must_stop()).then(|| next.fetch_add(1, Ordering::Relaxed)))
                .take_while(|index| *index < runs);
        let run = |index| {
            let setup = setup(index);
            (index, (setup.classic.run)(&setup).finding)
        };
        indices.map(run).collect::<Vec<_>>()
    };
    let mut findings: Vec<_> = thread::scope(|scope| {
        let threads: Vec<_> = (0..jobs.max(1)).map(|_| scope.spawn(work)).collect();
        threads
            .into_iter()
            .flat_map(|it| it.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    });
    findings.sort_by_key(|(index, _)| *index);
    findings.into_iter().map(|(_, finding)| finding).collect()
}

impl Verdict {
    /// The verdict in words.
    pub const fn words(self) -> &'static str {
        match self {
            Self::Holds => "holds",
            Self::FailsAsItMust => "fails as it must",
            Self::FailsAsItMay => "fails, as it may",
            Self::Fails => "FAILS",
            Self::DoesNotFail => "DOES NOT FAIL",
            Self::Interrupted => "interrupted",
        }
    }

    /// Whether nothing contradicts theory.
    pub const fn is_expected(self) -> bool {
        !matches!(self, Self::Fails | Self::DoesNotFail)
    }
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
