//! The results of a study, each held against theory.

use serde::{Serialize, Serializer};
use serde_json::{Map, json};
use synod_scenario::stats::{self, Counts, Interval};

use super::SIGNIFICANCE;
use super::case::Case;
use super::depth::ReorgDepth;
use super::model::{Measure, Model};
use super::study::Study;
use super::tally::{SampleSize, Tally};

/// The results of a [`Study`].
#[derive(Clone, Debug)]
pub struct Findings {
    /// The study.
    pub study: Study,
    /// The result of each case, in the study's order.
    pub cells: Vec<Finding>,
    /// Whether all runs were completed. If not, the results are those of the first runs.
    pub is_complete: bool,
}

/// The result of one case.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The parameters.
    pub case: Case,
    /// The number of completed runs.
    pub runs: u64,
    /// The measured [`Measure`]; 0 without runs.
    pub value: f64,
    /// Its 99 per cent confidence interval, for this case alone.
    pub interval: Interval,
    /// Its confidence interval at 99 per cent for all tested cases together (Bonferroni).
    pub interval_together: Interval,
    /// Its value or bound by theory, if there is one.
    pub expected: Option<f64>,
    /// Whether the runs can neither confirm nor refute theory.
    pub is_untested: bool,
    /// Whether the result is compatible with theory.
    pub is_as_expected: bool,
    /// What else the model measures or calculates, by name.
    pub figures: Vec<(&'static str, Option<f64>)>,
    pub(crate) tally: Tally,
}

impl Findings {
    pub(crate) fn new(
        study: &Study,
        plans: Vec<(Option<f64>, SampleSize)>,
        tallies: Vec<Tally>,
        is_complete: bool,
    ) -> Self {
        let tests = plans.iter().filter(|(_, size)| !size.is_untested).count();
        let joint_significance = SIGNIFICANCE / tests.max(1) as f64;
        let cells = study.cases.iter().zip(plans).zip(tallies).map(|((case, plan), tally)| {
            Finding::new(study.model, case, plan, tally, joint_significance)
        });
        Self { study: study.clone(), cells: cells.collect(), is_complete }
    }

    /// The number of runs of all cases.
    pub fn runs(&self) -> u64 {
        self.cells.iter().map(|cell| cell.runs).sum()
    }

    /// The number of cases that were compared with theory.
    pub fn cells_tested(&self) -> u64 {
        self.tests().iter().filter(|of_case| !of_case.is_empty()).count() as u64
    }

    /// For each case, how often a reorganisation had at least each depth. It is empty unless the
    /// model [has depths](Model::has_depths).
    pub fn depths(&self) -> Vec<Vec<ReorgDepth>> {
        self.study.model.depths.map_or_else(Vec::new, |depths| depths(self))
    }

    /// Whether a test contradicts theory.
    pub fn is_refuted(&self) -> bool {
        self.tests().concat().contains(&false)
    }

    /// Whether there were tests, and all of them agree with theory. A revenue can be tested
    /// wherever theory has a value, so none of those may be undecided.
    pub fn is_as_expected(&self) -> bool {
        let is_undecided = |cell: &Finding| cell.is_untested && cell.expected.is_some();
        let is_revenue = self.study.model.measure != Measure::Success;
        let is_open = is_revenue && self.cells.iter().any(is_undecided);
        self.cells_tested() > 0 && !is_open && !self.is_refuted()
    }

    /// For each case, whether each of its tests agrees with theory. It has one for its measure, or
    /// one for each depth, unless the runs are too few.
    fn tests(&self) -> Vec<Vec<bool>> {
        let of_depths = |depths: Vec<ReorgDepth>| {
            depths.iter().filter(|it| !it.is_untested).map(ReorgDepth::is_as_expected).collect()
        };
        let of_measure =
            |cell: &Finding| Vec::from_iter((!cell.is_untested).then_some(cell.is_as_expected));
        if self.study.model.tests_depths {
            self.depths().into_iter().map(of_depths).collect()
        } else {
            self.cells.iter().map(of_measure).collect()
        }
    }
}

impl Finding {
    fn new(
        model: &Model,
        case: &Case,
        (expected, size): (Option<f64>, SampleSize),
        tally: Tally,
        joint_significance: f64,
    ) -> Self {
        let interval_at = |significance| match model.measure {
            Measure::Success => stats::probability(tally.successes(), tally.runs, significance),
            // Without hash power, a pool has no chance that further blocks could reveal.
            Measure::Revenue if case.attacker() == 0 && tally.runs >= 2 => {
                Interval { low: 0.0, high: 0.0 }
            }
            Measure::BoundedRevenue | Measure::Revenue => stats::share(&tally.chains, significance),
        };
        let interval = interval_at(SIGNIFICANCE);
        let interval_together = interval_at(joint_significance);
        let is_bound = model.measure == Measure::BoundedRevenue;
        let tested = if is_bound { interval } else { interval_together };
        let agrees = |value| if is_bound { tested.low <= value } else { tested.contains(value) };
        Self {
            case: *case,
            runs: tally.runs,
            value: match model.measure {
                Measure::BoundedRevenue | Measure::Revenue => {
                    tally.chains.iter().copied().sum::<Counts>().share()
                }
                Measure::Success => tally.mean(tally.successes()),
            },
            interval,
            interval_together,
            expected,
            is_untested: size.is_untested
                || expected.is_some_and(|it| tested.is_too_wide_to_test(it)),
            is_as_expected: expected.is_none_or(agrees),
            figures: model.figures.iter().map(|(name, of)| (*name, of(case, &tally))).collect(),
            tally,
        }
    }

    /// The number of runs in which the attacker succeeded.
    pub fn successes(&self) -> u64 {
        self.tally.successes()
    }

    /// One of the [`figures`](Self::figures).
    pub fn figure(&self, name: &str) -> Option<f64> {
        self.figures.iter().find(|(other, _)| *other == name)?.1
    }

    fn to_json(&self, model: &Model) -> serde_json::Value {
        let mut fields = Map::new();
        for parameter in model.parameters {
            fields.insert(parameter.name.to_owned(), json!((parameter.value)(&self.case)));
        }
        fields.extend(self.figures.iter().map(|(name, value)| ((*name).to_owned(), json!(value))));
        fields.insert("runs".to_owned(), json!(self.runs));
        // Such a model counts every run as a success, to tally its depth.
        if model.tests_depths {
            return fields.into();
        }
        if model.measure == Measure::Success {
            fields.insert("successes".to_owned(), json!(self.successes()));
        }
        let results = [
            (model.measure.name(), json!(self.value)),
            ("interval", json!(self.interval)),
            ("interval_together", json!(self.interval_together)),
            ("expected", json!(self.expected)),
            ("is_untested", json!(self.is_untested)),
        ];
        fields.extend(results.map(|(name, value)| (name.to_owned(), value)));
        fields.into()
    }
}

/// A cell has its parameters, its results, its figures and any depths as fields.
impl Serialize for Findings {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Study { model, runs, seed, .. } = &self.study;
        let mut cells: Vec<_> = self.cells.iter().map(|cell| cell.to_json(model)).collect();
        for (cell, depths) in cells.iter_mut().zip(self.depths()) {
            cell["depths"] = json!(depths);
        }
        let report = json!({
            "grid": {
                "strategy": model.name,
                "runs_min": runs.start(),
                "runs_max": runs.end(),
                "seed": seed,
            },
            "cells": cells,
            "runs": self.runs(),
            "is_complete": self.is_complete,
            "cells_tested": self.cells_tested(),
            "is_as_expected": self.is_as_expected(),
        });
        report.serialize(serializer)
    }
}
