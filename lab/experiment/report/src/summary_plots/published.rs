//! Published points in the plots of an experiment.

use std::collections::{BTreeMap, BTreeSet};

use synod_experiment::summary::{
    Axis, CellSummary, ComparedPoint, Metric, PointVerdict, Reproduction, Summary, with_label,
};
use synod_plots::{CURVES_MAX, Plot, Point, PublishedMarker};

use super::{axis_index, by_axis, with_place};

/// The plots that have all published points, each on its curve. A curve follows the axis of a
/// saturation, or else the last axis that varies.
pub(crate) fn figures(summary: &Summary) -> Vec<Plot> {
    let groups = &summary.answer.published;
    let last = summary.varied_axes().pop().or(summary.axes.len().checked_sub(1));
    let mut plots = Vec::new();
    for metric in &summary.metrics {
        let groups = Vec::from_iter(groups.iter().filter(|group| group.metric == metric.name));
        let saturated = groups.iter().find_map(|it| axis_index(summary, it.saturation.as_ref()?));
        let Some(along) = saturated.or(last).filter(|_| !groups.is_empty()) else { continue };
        let curve_of = |labels: &[String]| with_label(labels, along, "");
        let points = groups.iter().flat_map(|group| &group.points);
        let published = points.map(|point| curve_of(&point.cell)).collect::<BTreeSet<_>>();
        let mut seen = BTreeSet::new();
        let mut curves = Vec::from_iter(summary.cells.iter().map(|cell| curve_of(&cell.values)));
        curves.retain(|curve| seen.insert(curve.clone()));
        if curves.len() > CURVES_MAX {
            curves.retain(|curve| published.contains(curve));
        }
        for curves in curves.chunks(CURVES_MAX).take(FIGURES_MAX) {
            let cells = summary.cells.iter().filter(|it| curves.contains(&curve_of(&it.values)));
            let others = summary.varied_axes().into_iter().filter(|axis| *axis != along);
            let (fixed, lines): (Vec<usize>, Vec<usize>) =
                others.partition(|axis| curves.iter().all(|it| it[*axis] == curves[0][*axis]));
            let mut plot = by_axis(summary, metric, along, &Vec::from_iter(cells), &lines);
            plot.title += &with_place(summary, &curves[0], &fixed);
            plots.push(plot);
        }
    }
    plots
}

/// The maximum number of such plots of one metric. The tables have all points.
const FIGURES_MAX: usize = 20;

/// Collects what is published about the cells of a plot.
pub(super) struct Overlay<'a> {
    /// The points that the plot can show, by the labels of their cells.
    points: BTreeMap<&'a [String], Vec<(&'a Reproduction, &'a ComparedPoint)>>,
    /// See [`Plot::published`].
    pub(super) markers: Vec<PublishedMarker>,
    /// See [`Plot::marks`].
    pub(super) saturations: Vec<(usize, f64)>,
}

impl<'a> Overlay<'a> {
    /// For a plot of this metric along this axis.
    pub(super) fn new(summary: &'a Summary, metric: &Metric, along: &Axis) -> Self {
        let is_shown = |group: &&Reproduction| {
            group.metric == metric.name
                && group.saturation.as_ref().is_none_or(|axis| *axis == along.name)
        };
        let mut points: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for group in summary.answer.published.iter().filter(is_shown) {
            for point in &group.points {
                points.entry(&point.cell[..]).or_default().push((group, point));
            }
        }
        Self { points, markers: Vec::new(), saturations: Vec::new() }
    }

    /// Adds the points of a cell, which lies at `x` in a series. Values are multiplied by `factor`.
    pub(super) fn add(&mut self, cell: &CellSummary, series: usize, x: f64, factor: f64) {
        for (group, point) in self.points.get(&cell.values[..]).into_iter().flatten() {
            if group.saturation.is_some() {
                self.saturations.push((series, point.published));
                continue;
            }
            let [low, high] = point.range.unwrap_or([point.published; 2]).map(|end| end * factor);
            self.markers.push(PublishedMarker {
                series,
                point: Point { x, y: point.published * factor, low, high },
                is_missed: point.verdict == PointVerdict::Missed,
            });
        }
    }
}
