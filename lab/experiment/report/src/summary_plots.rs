//! Makes the plots of an experiment's metrics along its axes.

pub(crate) mod published;
mod styles;

use synod_experiment::format::{self, PAYMENTS_PER_SECOND, title};
use synod_experiment::summary::{Axis, CellSummary, Estimate, Metric, Summary};
use synod_plots::{CURVES_MAX, Plot, Point, PublishedMarker, Series};
use synod_records::engine_styles;
use synod_scenario::metrics::{AttackMetric, ChainMetric, MetricId, SearchMetric};
use synod_text::capitalised;

/// The report's plot of a metric along an axis, if the summary has both.
pub fn plot(summary: &Summary, metric: &str, along: &str) -> Option<Plot> {
    Some(at_reference(summary, summary.metric(metric)?, axis_index(summary, along)?))
}

/// The file stem and the plot of each metric along each numeric axis, with a line for each
/// combination of labels on the other axes. If these lines would hide each other, the other axes
/// are held at the reference instead. `show` names the metrics to plot; if it is empty, all are
/// plotted.
pub(crate) fn all(summary: &Summary, show: &[String]) -> Vec<(String, Plot)> {
    let mut plots = Vec::new();
    let cells = cells_at_reference(summary, &[]);
    for along in
        summary.varied_axes().into_iter().filter(|axis| summary.axes[*axis].numbers().is_some())
    {
        let others: Vec<usize> =
            summary.varied_axes().into_iter().filter(|axis| *axis != along).collect();
        let lines: usize = others.iter().map(|axis| summary.axes[*axis].values.len()).product();
        for metric in
            summary.metrics.iter().filter(|metric| show.is_empty() || show.contains(&metric.name))
        {
            let name = format!("{}-by-{}", metric.name, summary.axes[along].name);
            let plot = match lines > CURVES_MAX {
                true => at_reference(summary, metric, along),
                false => by_axis(summary, metric, along, &cells, &others),
            };
            plots.push((name, plot));
        }
    }
    plots
}

pub(crate) fn axis_index(summary: &Summary, name: &str) -> Option<usize> {
    summary.axes.iter().position(|axis| axis.name == name)
}

pub(crate) fn compared_axis(summary: &Summary) -> Option<usize> {
    axis_index(summary, summary.answer.compared.as_ref()?)
}

/// A metric along an axis, with a line for each rival, and the other axes at the reference.
/// Without a reference, each combination of labels on the other axes has a line.
pub(crate) fn at_reference(summary: &Summary, metric: &Metric, along: usize) -> Plot {
    let mut fixed = summary.varied_axes();
    fixed.retain(|axis| *axis != along);
    if summary.answer.reference.is_empty() {
        return by_axis(summary, metric, along, &cells_at_reference(summary, &[]), &fixed);
    }
    let lines = compared_axis(summary).filter(|axis| *axis != along).or(fixed.first().copied());
    fixed.retain(|axis| Some(*axis) != lines);
    let cells = cells_at_reference(summary, &fixed);
    let mut plot = by_axis(summary, metric, along, &cells, &Vec::from_iter(lines));
    plot.title += &with_place(summary, &summary.answer.reference, &fixed);
    plot
}

/// One metric against another. Each rival has a line, which follows the last other axis that
/// varies.
pub(crate) fn against(summary: &Summary, vertical: &Metric, horizontal: &Metric) -> Option<Plot> {
    let mut fixed = summary.varied_axes();
    let lines = Vec::from_iter(compared_axis(summary));
    fixed.retain(|axis| !lines.contains(axis));
    let along = fixed.pop().or(lines.first().copied())?;
    let cells = cells_at_reference(summary, &fixed);
    let [mut plot, other] =
        [vertical, horizontal].map(|metric| by_axis(summary, metric, along, &cells, &lines));
    for (series, other) in plot.series.iter_mut().zip(&other.series) {
        let moved = |point: &Point| {
            let same_cell =
                other.points.iter().find(|other| other.x.total_cmp(&point.x).is_eq())?;
            Some(Point { x: same_cell.y, ..*point })
        };
        series.points = series.points.iter().filter_map(moved).collect();
        // Names have no order that a line could follow.
        let ordered = series.points.iter().filter(|_| plot.categories.is_empty());
        series.line = ordered.map(|point| (point.x, point.y)).collect();
    }
    // A published point needs both its coordinates.
    let moved = |marker: &PublishedMarker| {
        let same_cell = other.published.iter().find(|other| {
            other.series == marker.series && other.point.x.total_cmp(&marker.point.x).is_eq()
        })?;
        let point = Point { x: same_cell.point.y, ..marker.point };
        Some(PublishedMarker {
            point,
            is_missed: marker.is_missed || same_cell.is_missed,
            ..*marker
        })
    };
    plot.published = plot.published.iter().filter_map(moved).collect();
    plot.marks.clear();
    let place = with_place(summary, &summary.answer.reference, &fixed);
    let title = format!("{} against {}{place}", capitalised(&title(vertical)), title(horizontal));
    let is_log_x =
        other.is_log && other.series.iter().flat_map(|it| &it.points).all(|it| it.y > 0.0);
    Some(engine_styles::apply(Plot { title, x: other.y, is_log_x, categories: Vec::new(), ..plot }))
}

/// The end of a title that names the axes which are held at these values.
pub(crate) fn with_place(summary: &Summary, values: &[String], fixed: &[usize]) -> String {
    let place = format::place(&summary.axes, values, fixed);
    if place.is_empty() { place } else { format!(", with {place}") }
}

pub(crate) fn cells_at_reference<'a>(summary: &'a Summary, axes: &[usize]) -> Vec<&'a CellSummary> {
    let reference = &summary.answer.reference;
    summary
        .cells
        .iter()
        .filter(|cell| axes.iter().all(|&axis| cell.values.get(axis) == reference.get(axis)))
        .collect()
}

/// A metric along an axis. Cells that have the same labels on the axes `lines` form a line.
fn by_axis(
    summary: &Summary,
    metric: &Metric,
    along: usize,
    cells: &[&CellSummary],
    lines: &[usize],
) -> Plot {
    let axis = &summary.axes[along];
    let numbers = axis.numbers();
    let (factor, unit) = scale_of(metric);
    // Published points are compared with the curve, so the line is the curve's.
    let is_published = summary.answer.published.iter().any(|it| it.metric == metric.name);
    let usual = metric.id.and_then(theory_of).map(|theory| theory.spec().name);
    let theory = metric.theory.as_deref().or(usual).filter(|_| !is_published);
    let theory = theory.filter(|theory| numbers.is_some() && summary.metric(theory).is_some());
    let mut series: Vec<Series> = Vec::new();
    let mut first_cells = Vec::new();
    let mut overlay = published::Overlay::new(summary, metric, axis);
    for cell in cells {
        let name = line_name(summary, cell, lines);
        // A rival keeps its colour in plots in which another has no figures.
        let index = series.iter().position(|series| series.name == name).unwrap_or_else(|| {
            series.push(Series { name, points: Vec::new(), line: Vec::new() });
            first_cells.push(*cell);
            series.len() - 1
        });
        let position = axis.values.iter().position(|label| *label == cell.values[along]);
        let Some(position) = position else { continue };
        let x = numbers.as_ref().map_or(position as f64, |numbers| numbers[position]);
        overlay.add(cell, index, x, factor);
        let Some(figure) = cell.figures.get(&metric.name) else { continue };
        series[index].points.push(point(x, figure, factor));
        series[index]
            .line
            .extend(theory.and_then(|theory| Some((x, cell.figures.get(theory)?.mean * factor))));
    }
    if theory.is_some() {
        series
            .iter_mut()
            .for_each(|series| series.line.sort_by(|one, other| one.0.total_cmp(&other.0)));
    } else if numbers.is_some() {
        series.iter_mut().for_each(connect);
    }
    let (mut styles, groups) = styles::of_lines(summary, &first_cells, lines);
    if numbers.is_none() && series.len() == 1 {
        styles = engine_styles::styles_of(&axis.values);
    }
    let lacks_line = |series: &Series| series.line.is_empty() && !series.points.is_empty();
    let lines = match theory {
        Some(_) if series.iter().any(lacks_line) => " (lines: theory, where known)",
        Some(_) => " (lines: theory)",
        None => "",
    };
    if metric.id == Some(AttackMetric::RevenueShare.into()) && axis.name == "share" {
        // An honest miner earns its share of the hash rate.
        let shares = numbers.iter().flatten().map(|share| (*share, share * factor));
        series.push(Series { name: "honest".to_owned(), points: vec![], line: shares.collect() });
    }
    engine_styles::apply(Plot {
        title: format!(
            "{} by {}{lines}",
            capitalised(&title(metric)),
            format::axis_title(&axis.name)
        ),
        x: axis_label(axis),
        y: with_unit(&title(metric), unit),
        is_log_x: numbers.clone().is_some_and(grows_by_factors),
        is_log: is_log(
            &series,
            if format::is_share(metric) { LOG_SHARE_RATIO_MIN } else { LOG_RATIO_MIN },
        ),
        categories: if numbers.is_some() {
            Vec::new()
        } else {
            axis.values
                .iter()
                .map(|label| engine_styles::category(&format::label_title(&axis.name, label)))
                .collect()
        },
        series,
        marks: overlay.saturations,
        marks_name: "published saturation".to_owned(),
        published: overlay.markers,
        styles,
        groups,
        gaps: Vec::new(),
    })
}

/// A [`knee_plot`] for each group of rivals, that of the reference first.
pub(crate) fn knee_plots(summary: &Summary) -> Vec<Plot> {
    if !summary.has(ChainMetric::Knee) {
        return Vec::new();
    }
    let compared = compared_axis(summary);
    let mut fixed = summary.varied_axes();
    fixed.retain(|axis| Some(*axis) != compared);
    let mut groups = vec![(with_place(summary, &summary.answer.reference, &fixed), Vec::new())];
    for cell in &summary.cells {
        let place = with_place(summary, &cell.values, &fixed);
        match groups.iter_mut().find(|(known, _)| *known == place) {
            Some((_, rivals)) => rivals.push(cell),
            None => groups.push((place, vec![cell])),
        }
    }
    groups.iter().filter_map(|(place, rivals)| knee_plot(summary, rivals, place)).collect()
}

/// Latency against carried transactions, from the rates that the search for the knee has tried.
fn knee_plot(summary: &Summary, cells: &[&CellSummary], place: &str) -> Option<Plot> {
    let compared = compared_axis(summary);
    let line = |cell: &&CellSummary| {
        let line = latency_by_carried_rate(cell);
        // Most rates have too few runs for an interval.
        let points = line.iter().map(|&(x, y)| Point { x, y, low: y, high: y }).collect();
        Series { name: line_name(summary, cell, &Vec::from_iter(compared)), points, line }
    };
    let series: Vec<Series> = cells.iter().map(line).collect();
    let knee =
        |(index, cell): (usize, &&CellSummary)| Some((index, cell.figure(ChainMetric::Knee)?.mean));
    let (styles, groups) = styles::of_lines(summary, cells, &Vec::from_iter(compared));
    let latency = ChainMetric::ClientLatencyP50.spec();
    series.iter().any(|series| !series.points.is_empty()).then(|| {
        engine_styles::apply(Plot {
            title: format!("Latency by load{place}"),
            x: with_unit("throughput", PAYMENTS_PER_SECOND),
            y: with_unit(latency.title, latency.unit.symbol()),
            is_log_x: ratio(series.iter().flat_map(|it| &it.points).map(|it| it.x)) > LOG_RATIO_MIN,
            is_log: is_log(&series, LOG_RATIO_MIN),
            series,
            categories: Vec::new(),
            marks: cells.iter().enumerate().filter_map(knee).collect(),
            marks_name: "capacity".to_owned(),
            published: Vec::new(),
            styles,
            groups,
            gaps: Vec::new(),
        })
    })
}

/// The points are in the order of the offered rates, so the curve of an engine that carries less
/// under overload bends back. It ends at the first rate above the capacity, because latency under
/// overload only says how long the run was. Results of early releases have only the offered rates.
fn latency_by_carried_rate(cell: &CellSummary) -> Vec<(f64, f64)> {
    let point = |(offered, latency): &(f64, Estimate)| {
        let carried = cell.carried.iter().find(|(rate, _)| rate == offered);
        (carried.map_or(*offered, |(_, carried)| carried.mean), latency.mean)
    };
    let capacity = cell.figure(ChainMetric::Knee).map_or(f64::INFINITY, |it| it.mean);
    // The mean of equal rates may be rounded down.
    let held = cell.curve.iter().take_while(|(offered, _)| *offered <= capacity * 1.001).count();
    // The axis may be logarithmic.
    cell.curve.iter().take(held + 1).map(point).filter(|(carried, _)| *carried > 0.0).collect()
}

pub(crate) fn line_name(summary: &Summary, cell: &CellSummary, axes: &[usize]) -> String {
    let name = |&index: &usize| {
        let (axis, label) = (&summary.axes[index], cell.values[index].as_str());
        // Such labels say nothing without their axis.
        if axis.numbers().is_some() || matches!(label, "no" | "yes") {
            format::setting(axis, &[label])
        } else {
            format::label_title(&axis.name, label)
        }
    };
    axes.iter().map(name).collect::<Vec<_>>().join(", ")
}

pub(crate) fn point(x: f64, figure: &Estimate, factor: f64) -> Point {
    Point {
        x,
        y: figure.mean * factor,
        low: figure.low.max(0.0) * factor,
        high: figure.high * factor,
    }
}

/// The factor from a metric's values to those of a figure, and their unit there.
pub(crate) fn scale_of(metric: &Metric) -> (f64, &str) {
    if format::is_share(metric) {
        (100.0, "%")
    } else if format::is_throughput(metric) {
        (1.0, "tx/s")
    } else {
        (1.0, metric.unit.as_str())
    }
}

fn connect(series: &mut Series) {
    series.points.sort_by(|one, other| one.x.total_cmp(&other.x));
    series.line = series.points.iter().map(|point| (point.x, point.y)).collect();
}

fn axis_label(axis: &Axis) -> String {
    with_unit(
        &format::axis_title(&axis.name),
        if axis.numbers().is_some() { axis.numbers_unit() } else { "" },
    )
}

fn with_unit(name: &str, unit: &str) -> String {
    let unit = if unit == PAYMENTS_PER_SECOND { "tx/s" } else { unit };
    if unit.is_empty() { name.to_owned() } else { format!("{name} [{unit}]") }
}

/// Whether the positive values need a logarithmic axis. Zeros then stand at its lower end.
fn is_log(series: &[Series], ratio_min: f64) -> bool {
    ratio(series.iter().flat_map(|series| &series.points).map(|point| point.y).filter(|y| *y > 0.0))
        > ratio_min
}

/// Whether the values of an axis span a wide range, and do not crowd its upper half as the loads
/// around a saturation do.
fn grows_by_factors(mut values: Vec<f64>) -> bool {
    values.sort_by(f64::total_cmp);
    let [lowest, .., highest] = values[..] else { return false };
    let median = values[(values.len() - 1) / 2];
    ratio(values.into_iter()) >= LOG_X_RATIO_MIN && median <= lowest.midpoint(highest)
}

/// The highest value divided by the lowest, or 0 unless all are positive.
fn ratio(values: impl Iterator<Item = f64>) -> f64 {
    let (low, high) =
        values.fold((f64::MAX, 0.0_f64), |(low, high), value| (low.min(value), high.max(value)));
    if low > 0.0 { high / low } else { 0.0 }
}

/// The metric that a plot of this one has as its lines.
const fn theory_of(metric: MetricId) -> Option<MetricId> {
    use MetricId::{Attack, Chain, Search};
    Some(match metric {
        Attack(AttackMetric::AttackSuccess) => Attack(AttackMetric::SuccessRosenfeld),
        Attack(AttackMetric::RevenueShare) => Attack(AttackMetric::RevenueTheory),
        Chain(ChainMetric::ClientLatencyMean) => Chain(ChainMetric::LatencyTheory),
        Chain(ChainMetric::HonestStaleRate) => Chain(ChainMetric::HonestStaleRateTheory),
        Chain(ChainMetric::MessagesToDecide) => Chain(ChainMetric::MessagesToDecideTheory),
        Search(SearchMetric::BusiestPerQuestion) => Search(SearchMetric::BusiestPerQuestionTheory),
        Search(SearchMetric::Hops) => Search(SearchMetric::HopsTheory),
        Search(SearchMetric::MessagesPerQuestion) => {
            Search(SearchMetric::MessagesPerQuestionTheory)
        }
        Search(SearchMetric::Superpeers) => Search(SearchMetric::SuperpeersTheory),
        _ => return None,
    })
}

/// The values of an axis with this ratio usually grow by factors, as 4, 8 and 16 do.
const LOG_X_RATIO_MIN: f64 = 4.0;
/// An axis of results is logarithmic if the values differ by more than this factor.
const LOG_RATIO_MIN: f64 = 20.0;
/// The same for shares, which are easier to read from a linear axis.
const LOG_SHARE_RATIO_MIN: f64 = 100.0;
