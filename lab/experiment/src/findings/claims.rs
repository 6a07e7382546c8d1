//! Decides which claims of an experiment its runs bear out.
//!
//! Two cells that the table's letters compare get the same verdict here. Other conditions share
//! the experiment's significance level in equal parts (Bonferroni).

use super::Evidence;
use super::contest::{self, Contest};
use crate::config::claims::{Condition, Measured, ParsedClaim, Part, Term};
use crate::format;
use crate::summary::{Crossover, Estimate, Metric, PointVerdict, Reproduction};

/// A claim that holds, with its values.
pub(crate) struct HeldClaim<'a> {
    pub(crate) pieces: Vec<Piece<'a>>,
    /// The axes on which any of its values has the label of the reference.
    pub(crate) held_axes: Vec<usize>,
}

/// A part of a claim's sentence, with its value.
pub(crate) enum Piece<'a> {
    Load(f64),
    Points { met: usize, all: usize },
    Ratio(f64),
    Text(String),
    Value(&'a Metric, &'a Estimate),
}

pub(super) struct Judge<'a, 'b> {
    pub(super) evidence: Evidence<'a>,
    pub(super) reference: &'b [String],
    pub(super) compared: Option<usize>,
    pub(super) contest: Option<&'b Contest<'b>>,
    pub(super) crossovers: &'b [Crossover],
    pub(super) published: &'b [Reproduction],
}

/// A value that the runs have measured.
struct Found<'a> {
    metric: &'a Metric,
    labels: &'a [String],
    figure: &'a Estimate,
}

impl<'a> Judge<'a, '_> {
    pub(super) fn held_claims(&self) -> Vec<HeldClaim<'a>> {
        let experiment = self.evidence.experiment;
        let claims = experiment.parsed_claims();
        let conditions: usize = claims.iter().map(|claim| claim.conditions.len()).sum();
        let level = experiment.doubt / conditions.max(1) as f64;
        claims.iter().filter_map(|claim| self.held(claim, level)).collect()
    }

    fn held(&self, claim: &ParsedClaim, level: f64) -> Option<HeldClaim<'a>> {
        for condition in &claim.conditions {
            if !self.holds(condition, level)? {
                return None;
            }
        }
        // Crossovers are found only in the setting of the reference.
        let has_crossover = claim.parts.iter().any(|part| matches!(part, Part::Crossover(_)));
        let mut labels = claim.at.iter().zip(self.reference);
        if has_crossover && labels.any(|(at, held)| at.as_ref().is_some_and(|at| at != held)) {
            return None;
        }
        let pieces = claim.parts.iter().map(|part| self.piece(part)).collect::<Option<_>>()?;
        let along = [self.compared, self.evidence.experiment.cost_axis()];
        let is_held = |axis: &usize| {
            claim.values().any(|value| value.labels[*axis].is_none())
                || has_crossover && !along.contains(&Some(*axis))
        };
        Some(HeldClaim { pieces, held_axes: (0..self.reference.len()).filter(is_held).collect() })
    }

    /// `None` if a value is missing.
    fn holds(&self, condition: &Condition, level: f64) -> Option<bool> {
        Some(match (&condition.less, &condition.greater) {
            (Term::Number(less), Term::Number(greater)) => less < greater,
            (Term::Number(bound), Term::Scaled(factor, value)) => {
                *bound < factor * self.find(value)?.figure.low
            }
            (Term::Scaled(factor, value), Term::Number(bound)) => {
                factor * self.find(value)?.figure.high < *bound
            }
            (Term::Scaled(own, less), Term::Scaled(other, greater)) => {
                self.is_less(&self.find(less)?, &self.find(greater)?, own / other, level)
            }
        })
    }

    /// Whether `factor` times one value is less than another.
    fn is_less(&self, less: &Found<'_>, greater: &Found<'_>, factor: f64, level: f64) -> bool {
        let are_apart = factor * less.figure.high < greater.figure.low;
        // A factor below 1 allows the first value to be the greater one, so no test applies.
        if factor < 1.0 || less.metric != greater.metric {
            return are_apart;
        }
        let is_assumed = format::assumption(less.metric).is_some();
        if is_assumed || less.figure.runs.min(greater.figure.runs) < 2 {
            return factor > 1.0 && are_apart;
        }
        let metric = less.metric;
        let one = less.labels;
        let other = greater.labels;
        let tested = self.contest.and_then(|contest| contest.verdict(&metric.name, one, other));
        let is_significant = tested.unwrap_or_else(|| {
            let p_value = contest::contrast(self.evidence.runs, metric, one, other).p_value();
            p_value.is_some_and(|p_value| p_value <= level)
        });
        is_significant && factor * less.figure.mean < greater.figure.mean
    }

    fn piece(&self, part: &Part) -> Option<Piece<'a>> {
        Some(match part {
            Part::Crossover([cheaper, dearer]) => {
                let mut all = self.crossovers.iter();
                Piece::Load(all.find(|it| it.cheaper == *cheaper && it.dearer == *dearer)?.load)
            }
            Part::Published => {
                let predicted = self.published.iter().filter(|group| !group.fitted);
                let verdicts = predicted.flat_map(|it| &it.points).map(|point| point.verdict);
                let all = verdicts.clone().filter(|it| *it != PointVerdict::NotMeasured).count();
                let met = verdicts.filter(|verdict| *verdict == PointVerdict::Met).count();
                (all > 0).then_some(Piece::Points { met, all })?
            }
            Part::Ratio([one, other]) => {
                let ratio = self.find(one)?.figure.mean / self.find(other)?.figure.mean;
                ratio.is_finite().then_some(Piece::Ratio(ratio))?
            }
            Part::Text(text) => Piece::Text(text.clone()),
            Part::Value(value) => {
                let Found { metric, figure, .. } = self.find(value)?;
                Piece::Value(metric, figure)
            }
        })
    }

    fn find(&self, value: &Measured) -> Option<Found<'a>> {
        let summary = self.evidence.summary;
        let labels = value.labels.iter().zip(self.reference);
        let labels = Vec::from_iter(labels.map(|(own, held)| own.as_ref().unwrap_or(held).clone()));
        let cell = &summary.cells[summary.cell_index(&labels)?];
        let metric = summary.metric(&value.metric)?;
        Some(Found { metric, labels: &cell.values, figure: cell.figures.get(&metric.name)? })
    }
}
