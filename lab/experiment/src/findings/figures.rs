//! Chooses the figures of a report: the main one, and further ones that show every axis.

use crate::Experiment;
use crate::summary::{Metric, Summary};

/// One plot tells this many curves apart.
const CURVES_MAX: usize = 6;
/// An experiment that names no plots gets this many, unless it has more axes.
const DEFAULT_PLOTS: usize = 4;

/// The metrics of the main figure's panels, or none if the first plot shows all cases better.
pub(super) fn panels(
    summary: &Summary,
    experiment: &Experiment,
    headline: &[String],
    compared: Option<usize>,
    plots: &[(String, String)],
) -> Vec<String> {
    let is_numeric = |name: &String| {
        summary.axes.iter().any(|axis| axis.name == *name && axis.numbers().is_some())
    };
    let has_curves = plots.first().is_some_and(|(_, along)| is_numeric(along));
    let is_plot_first = match compared {
        Some(axis) => {
            let is_asked_for = experiment.panels.is_empty() && !experiment.plots.is_empty();
            has_curves && is_asked_for && summary.axes[axis].values.len() <= CURVES_MAX
        }
        None => has_curves,
    };
    let names = if experiment.panels.is_empty() { headline } else { &experiment.panels };
    names.iter().filter(|name| !is_plot_first && summary.metric(name).is_some()).cloned().collect()
}

/// The experiment's plots whose axes have several values, or else the headline metrics along such
/// axes. An axis that is in none of them gets a plot of the first headline metric.
pub(super) fn plots(
    summary: &Summary,
    experiment: &Experiment,
    headline: &[&Metric],
    compared: Option<usize>,
) -> Vec<(String, String)> {
    let varied =
        Vec::from_iter(summary.varied_axes().into_iter().map(|it| &*summary.axes[it].name));
    let is_known = |along: &str| {
        varied.contains(&along) || summary.metric(along).is_some() && !varied.is_empty()
    };
    let chosen = experiment.plots.iter();
    let chosen = chosen.filter_map(|plot| plot.split_once(" by ").or(plot.split_once(" against ")));
    let mut plots = Vec::from_iter(
        chosen.filter(|(metric, along)| summary.metric(metric).is_some() && is_known(along)),
    );

    // The compared axis gives every plot its lines.
    let compared = compared.map(|axis| summary.axes[axis].name.as_str());
    let others = Vec::from_iter(varied.iter().copied().filter(|axis| Some(*axis) != compared));
    let of_metric = |metric: &'_ &Metric| {
        Vec::from_iter(others.iter().map(|axis| (metric.name.clone(), (*axis).to_owned())))
    };
    let owned = |(metric, along): (&str, &str)| (metric.to_owned(), along.to_owned());
    if plots.is_empty() {
        return headline.iter().flat_map(of_metric).take(DEFAULT_PLOTS.max(others.len())).collect();
    }
    for axis in &others {
        if plots.iter().all(|(_, along)| along != axis) {
            plots.extend(headline.first().map(|metric| (metric.name.as_str(), *axis)));
        }
    }
    plots.into_iter().map(owned).collect()
}
