//! Chooses the cells that a report opens with.

use std::collections::{BTreeMap, BTreeSet};

use crate::Experiment;
use crate::config::claims::ParsedClaim;
use crate::summary::{Summary, with_label};

/// The experiment's featured labels, if the compared axis has them all.
pub(super) fn featured(
    summary: &Summary,
    experiment: &Experiment,
    compared: Option<usize>,
) -> Vec<String> {
    let competes = |label| compared.is_some_and(|axis| summary.axes[axis].values.contains(label));
    if experiment.featured.iter().all(competes) { experiment.featured.clone() } else { Vec::new() }
}

pub(super) fn compared_axis(summary: &Summary, experiment: &Experiment) -> Option<usize> {
    let is_chosen = |index: &usize| match &experiment.compare {
        Some(name) => summary.axes[*index].name == *name,
        None => experiment.chains.is_empty() && summary.axes[*index].numbers().is_none(),
    };
    summary
        .varied_axes()
        .into_iter()
        .find(is_chosen)
        .filter(|axis| summary.axes[*axis].values.len() <= COMPARED_MAX)
}

/// All pairs of competing values are compared, and each may need a letter of its own.
const COMPARED_MAX: usize = 26;

/// A cell in whose setting as many values compete as in any, in as many headline metrics. Among
/// these, it has the labels of the first claim's `at`. On other axes, it has the most nodes, a
/// number from the middle, and else the first label. Where costs are fitted, it has the scenario's
/// load.
pub(super) fn reference(
    summary: &Summary,
    experiment: &Experiment,
    compared: Option<usize>,
    headline: &[String],
) -> Vec<String> {
    let setting = |labels: &[String]| {
        compared.map_or_else(|| labels.to_vec(), |axis| with_label(labels, axis, ""))
    };
    let mut cases: BTreeMap<Vec<String>, usize> = BTreeMap::new();
    let mut metrics: BTreeMap<Vec<String>, BTreeSet<&String>> = BTreeMap::new();
    for cell in summary.cells.iter().filter(|cell| cell.runs > 0) {
        *cases.entry(setting(&cell.values)).or_default() += 1;
        let measured = headline.iter().filter(|name| cell.figures.contains_key(*name));
        metrics.entry(setting(&cell.values)).or_default().extend(measured);
    }
    let ranks = |axis: usize| -> BTreeMap<&String, usize> {
        let Some(labels) = summary.axes[axis].ascending() else {
            return summary.axes[axis].values.iter().zip(0..).collect();
        };
        let best = if summary.axes[axis].name == "peers" {
            labels.len() - 1
        } else {
            let load = experiment.reference_load().filter(|_| experiment.cost_axis() == Some(axis));
            let own = labels.iter().position(|(label, _)| Some(*label) == load.as_ref());
            own.unwrap_or((labels.len() - 1) / 2)
        };
        labels
            .into_iter()
            .enumerate()
            .map(|(index, (label, _))| (label, index.abs_diff(best)))
            .collect::<BTreeMap<_, _>>()
    };
    let mut ranks: Vec<_> = (0..summary.axes.len()).map(ranks).collect();
    let claims = experiment.parsed_claims();
    for (axis, ranks) in ranks.iter_mut().enumerate() {
        let Some(first) = claims.iter().find_map(|claim| claim.at[axis].as_ref()) else { continue };
        for (label, rank) in ranks {
            *rank = if *label == first { 0 } else { *rank + 1 };
        }
    }
    let best = summary.cells.iter().min_by_key(|cell| {
        let distances: Vec<usize> =
            cell.values.iter().zip(&ranks).map(|(label, ranks)| ranks[label]).collect();
        let setting = setting(&cell.values);
        let content = (cases.get(&setting), metrics.get(&setting).map(BTreeSet::len));
        (std::cmp::Reverse(content), distances)
    });
    best.map(|cell| cell.values.clone()).unwrap_or_default()
}

/// The axes on which the rows of the first table differ: the compared one, those that the user has
/// named, and those along which claims compare, if they fit. If no values compete, a small grid is
/// shown whole, and a large one along its last axis.
pub(super) fn row_axes(
    summary: &Summary,
    experiment: &Experiment,
    compared: Option<usize>,
    named: &[String],
) -> Vec<usize> {
    let varied = summary.varied_axes();
    if compared.is_none() && summary.cells.len() <= ROWS_MAX {
        return varied;
    }
    let main = compared.or(varied.last().copied());
    let is_asked = |axis: &usize| Some(*axis) == main || named.contains(&summary.axes[*axis].name);
    let claims = experiment.parsed_claims();
    let is_claimed = |axis: usize| {
        let values = claims.iter().flat_map(ParsedClaim::values);
        BTreeSet::from_iter(values.filter_map(|value| value.labels[axis].as_ref())).len() > 1
    };
    let mut axes = varied;
    axes.retain(|axis| is_asked(axis) || is_claimed(*axis));
    if axes.iter().map(|axis| summary.axes[*axis].values.len()).product::<usize>() > ROWS_MAX {
        axes.retain(is_asked);
    }
    axes.sort_by_key(|axis| Some(*axis) != compared);
    axes
}

/// More rows would push the answer off a terminal.
const ROWS_MAX: usize = 20;
