//! Compares the results with the points that others have published.

use std::collections::BTreeMap;

use crate::Experiment;
use crate::config::{Published, PublishedPoint};
use crate::summary::{CellSummary, ComparedPoint, PointVerdict, Reproduction, Summary, with_label};

/// The published points of the summary's cells.
pub(super) fn compare(summary: &Summary, experiment: &Experiment) -> Vec<Reproduction> {
    let cells: Cells<'_> =
        summary.cells.iter().map(|cell| (&cell.values[..], cell)).collect::<BTreeMap<_, _>>();
    let reproduction = |published: &Published| {
        let mut points = Vec::new();
        for point in &published.points {
            let comparison = Comparison { summary, cells: &cells, published, point };
            let places = places(experiment, published, point);
            points.extend(places.into_iter().filter_map(|place| comparison.at(place)));
        }
        Reproduction {
            source: published.source.clone(),
            note: published.note.clone(),
            metric: published.metric.clone(),
            saturation: published.saturation.clone(),
            tolerance: published.tolerance,
            fitted: published.fitted,
            derived: published.derived,
            points,
        }
    };
    experiment.published.iter().map(reproduction).filter(|it| !it.points.is_empty()).collect()
}

/// The cells by their labels.
type Cells<'a> = BTreeMap<&'a [String], &'a CellSummary>;

/// The labels of all cells that a point holds for, including skipped ones.
fn places(
    experiment: &Experiment,
    published: &Published,
    point: &PublishedPoint,
) -> Vec<Vec<String>> {
    let mut places = vec![Vec::new()];
    for axis in &experiment.axes {
        let labels = published.labels(point, axis);
        let mut longer = Vec::new();
        for place in &places {
            longer.extend(labels.iter().map(|label| [place, std::slice::from_ref(label)].concat()));
        }
        places = longer;
    }
    places
}

struct Comparison<'a> {
    summary: &'a Summary,
    cells: &'a Cells<'a>,
    published: &'a Published,
    point: &'a PublishedPoint,
}

impl Comparison<'_> {
    /// `None` if the cell is skipped.
    fn at(&self, cell: Vec<String>) -> Option<ComparedPoint> {
        let figure = self.cells.get(&cell[..])?.figures.get(&self.published.metric);
        let mean = figure.map(|figure| figure.mean);
        let reading = match (&self.published.saturation, mean) {
            (Some(axis), Some(first)) => self.saturation(axis, &cell, first)?,
            (None, _) | (_, None) => Reading { value: mean, above: None, below: None },
        };
        let difference = reading.value.map(|ours| ours / self.point.value - 1.0);
        Some(ComparedPoint {
            cell,
            published: self.point.value,
            range: self.point.range,
            ours: reading.value,
            above: reading.above,
            below: reading.below,
            difference: difference.filter(|difference| difference.is_finite()),
            verdict: self.verdict(&reading),
        })
    }

    /// Where the curve that begins with the value `first` passes its limit for the last time.
    fn saturation(&self, axis: &str, cell: &[String], first: f64) -> Option<Reading> {
        let axis = self.summary.axes.iter().position(|known| known.name == axis)?;
        let measured = |(label, x): (&String, f64)| {
            let cell = self.cells.get(&with_label(cell, axis, label)[..])?;
            // A run without a latency has committed nothing.
            let y = cell.figures.get(&self.published.metric).map_or(f64::INFINITY, |it| it.mean);
            (cell.runs > 0).then_some((x, y))
        };
        let curve =
            Vec::from_iter(self.summary.axes[axis].ascending()?.into_iter().filter_map(measured));
        let limit = SATURATION_FACTOR * first;
        let last = curve.iter().rposition(|(_, y)| *y <= limit)?;
        let (above, y) = curve[last];
        let next = curve.get(last + 1);
        Some(Reading {
            value: next.map(|(below, next)| above + (below - above) * (limit - y) / (next - y)),
            above: Some(above),
            below: next.map(|(below, _)| *below),
        })
    }

    fn verdict(&self, reading: &Reading) -> PointVerdict {
        let value = self.point.value;
        let margin = self.published.tolerance * value;
        let [low, high] = self.point.range.unwrap_or([value; 2]);
        let accepted = low.min(value - margin)..=high.max(value + margin);
        if let Some(above) = reading.above {
            let below = reading.below.unwrap_or(f64::INFINITY);
            if above > *accepted.end() || below < *accepted.start() {
                return PointVerdict::Missed;
            }
            let is_inside = accepted.contains(&above) && accepted.contains(&below);
            if below - above > margin && !is_inside {
                return PointVerdict::Undecided;
            }
        }
        match reading.value {
            Some(ours) if accepted.contains(&ours) => PointVerdict::Met,
            Some(_) => PointVerdict::Missed,
            None => PointVerdict::NotMeasured,
        }
    }
}

/// Our value for a point. The fields are those of [`ComparedPoint`].
struct Reading {
    value: Option<f64>,
    above: Option<f64>,
    below: Option<f64>,
}

/// A curve saturates where it has grown by this factor. Applied to the latencies that the authors
/// of Bullshark and Jolteon have measured, it finds their three saturations within 4 %.
pub(crate) const SATURATION_FACTOR: f64 = 1.5;
