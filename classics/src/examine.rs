//! Puts a claim to the test: one run that is shown, many seeds with faults, and costs over sizes.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::Serialize;
use synod_experiment::estimate;
use synod_experiment::plot::{Plot, Point, Series};
use synod_parallel::ParallelMap;

use crate::classic::{Axis, Bound, Classic, Cost};
use crate::diagram::Diagram;
use crate::process::{Finding, standstill, violation};
use crate::setup::{Chosen, Setup};

/// The usual number of seeds.
pub const SEEDS: u64 = 1_000;

/// How much to run.
#[derive(Clone, Copy, Debug)]
pub struct Effort {
    /// The number of seeds.
    pub seeds: u64,
    /// The number of threads.
    pub jobs: usize,
    /// Whether the seeds repeat the setup's faults even if the user has not chosen them. Otherwise
    /// each draws faults from the model.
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
    /// Whether what must never happen has happened, if the claim tells that from progress.
    pub safety: Option<Part>,
    /// Whether what should happen in the end has happened, if the judge looks at that.
    pub progress: Option<Part>,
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
    /// No run has put the claim to the test, or one was cut off.
    #[serde(rename = "not tried")]
    NotTried,
}

/// The result for the safety of a claim, or for its progress.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Part {
    /// What it says.
    pub claim: &'static str,
    /// Whether the claim fails if this does.
    pub promised: bool,
    /// The result over the seeds and the run that is shown.
    pub verdict: PartVerdict,
    /// The number of seeds in which it fails.
    pub failed: u64,
    /// The options of the first of these, and what was seen.
    pub first_failure: Option<(String, String)>,
}

/// The result of a [`Part`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub enum PartVerdict {
    /// It fails in some run.
    #[serde(rename = "fails")]
    Fails,
    /// It holds in all runs, and some have put it to the test.
    #[serde(rename = "holds")]
    Holds,
    /// No run has put it to the test, or one was cut off.
    #[serde(rename = "not tried")]
    NotTried,
}

/// The results of many seeds.
#[derive(Debug, Default, Serialize)]
pub struct Sweep {
    /// The number of runs.
    pub runs: u64,
    /// Those in which nothing has happened that could have violated the claim.
    pub idle: u64,
    /// Those that had too many events to be judged. No seed is run after such a one.
    pub cut_off: u64,
    /// Whether each has drawn its own faults. Otherwise all have those of the run that is shown.
    pub random_faults: bool,
    /// Those in which the claim fails.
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
///
/// The seeds keep the size and the parameters that the user has chosen, and draw their faults
/// unless the user has chosen those, too. Costs are measured only if nothing is chosen.
pub fn examine(setup: &Setup, effort: Effort, must_stop: MustStop<'_>) -> Report {
    let classic = setup.classic;
    let random_faults = !effort.keeps_faults && !setup.keeps_faults();
    let of_seed = |index: usize| {
        let seed = setup.seed.wrapping_add(index as u64);
        if random_faults { setup.with_random_faults(seed) } else { Setup { seed, ..setup.clone() } }
    };
    let wanted = if setup.chosen == Chosen::Events { 0 } else { effort.seeds };
    let findings = run_all(wanted as usize, effort.jobs, must_stop, of_seed);
    let failures = |failure: &dyn Fn(&Finding) -> Option<&String>| -> Vec<(usize, String)> {
        let failures = findings.iter().map(failure).enumerate();
        failures.filter_map(|(index, text)| Some((index, text?.clone()))).collect()
    };
    let example = |(index, text): &(usize, String)| (of_seed(*index).options(), text.clone());
    let failed = failures(&|finding| failure(classic, finding));
    let first_failing = failed.first().filter(|_| effort.must_fail);
    let shown = first_failing.map_or_else(|| setup.clone(), |(index, _)| of_seed(*index));
    let outcome = shown.show();

    let has_costs = random_faults && setup.chosen == Chosen::Nothing;
    let claimed_costs = if has_costs { classic.costs } else { &[] };
    let costs =
        claimed_costs.iter().map_while(|cost| measure(classic, cost, effort.jobs, must_stop));
    let costs: Vec<CostTable> = costs.collect();
    let seeds = Sweep {
        runs: findings.len() as u64,
        idle: findings.iter().flatten().filter(|seen| seen.is_idle).count() as u64,
        cut_off: findings.iter().flatten().filter(|seen| seen.is_cut_off).count() as u64,
        random_faults,
        failed: failed.len() as u64,
        first_failure: failed.first().map(example),
    };
    let interrupted =
        (seeds.runs < wanted && seeds.cut_off == 0) || costs.len() < claimed_costs.len();

    let all = || findings.iter().chain([&outcome.finding]);
    let is_tried =
        all().flatten().any(|seen| !seen.is_idle) && !all().flatten().any(|seen| seen.is_cut_off);
    let part = |claim: &'static str, promised, failure: fn(&Finding) -> Option<&String>| {
        let failed = failures(&failure);
        let verdict = match all().find_map(failure) {
            Some(_) => PartVerdict::Fails,
            None if is_tried => PartVerdict::Holds,
            None => PartVerdict::NotTried,
        };
        let first_failure = failed.first().map(example);
        let part = Part { claim, promised, verdict, failed: failed.len() as u64, first_failure };
        (!claim.is_empty()).then_some(part)
    };
    let shown_fails = failure(classic, &outcome.finding).is_some();
    let is_wrong = costs.iter().flat_map(|table| &table.rows).any(|row| !row.holds)
        || failed.iter().any(|(index, _)| of_seed(*index).excluded().is_none())
        || (shown_fails && shown.excluded().is_none());
    let verdict = match (shown_fails || !failed.is_empty(), effort.must_fail) {
        _ if is_wrong => Verdict::Fails,
        (true, true) => Verdict::FailsAsItMust,
        (true, false) => Verdict::FailsAsItMay,
        (false, _) if interrupted => Verdict::Interrupted,
        (false, true) => Verdict::DoesNotFail,
        (false, false) if is_tried => Verdict::Holds,
        (false, false) => Verdict::NotTried,
    };
    Report {
        name: classic.name,
        claim: classic.claim,
        options: shown.options(),
        excluded: shown.excluded(),
        safety: part(classic.safety, true, violation),
        progress: part(classic.progress, classic.promises_progress, standstill),
        seen: outcome.finding.map_or_else(|violation| violation, |seen| seen.text),
        seeds,
        costs,
        verdict,
        interrupted,
        diagram: outcome.diagram,
    }
}

/// How a run violates the claim, if it does.
fn failure<'a>(classic: &Classic, finding: &'a Finding) -> Option<&'a String> {
    violation(finding).or(standstill(finding).filter(|_| classic.promises_progress))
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

/// The findings of so many runs, in their order; of the first ones only if they were stopped, or if
/// one was cut off.
fn run_all(
    runs: usize,
    jobs: usize,
    must_stop: MustStop<'_>,
    setup: impl Fn(usize) -> Setup + Sync,
) -> Vec<Finding> {
    let is_cut_off = |finding: &Finding| finding.as_ref().is_ok_and(|seen| seen.is_cut_off);
    let run = |index, is_stopped: &AtomicBool| {
        let setup = setup(index);
        let finding = (setup.classic.run)(&setup).finding;
        is_stopped.fetch_or(is_cut_off(&finding), Ordering::Relaxed);
        Some(finding)
    };
    let mut findings = Vec::new();
    _ = ParallelMap::new(jobs).run((0..runs).take_while(|_| !must_stop()), run, |finding| {
        findings.extend(finding);
        if findings.last().is_some_and(is_cut_off) {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    });
    findings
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
            Self::NotTried => "not tried",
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
