//! The comparison with published points in words, for the terminal, the page and Markdown.

use synod_text::{capitalised, list, number, percent};

use crate::findings::published::SATURATION_FACTOR;
use crate::format::{self, title};
use crate::summary::{
    Better, Column, ComparedPoint, Entry, Metric, Platform, PointVerdict, Reproduction, Row,
    Summary, Table,
};

/// A table for each group of published points.
pub fn published_tables(summary: &Summary) -> Vec<Table> {
    let ours = match summary.place {
        Platform::Real => "real",
        Platform::Simulated => "simulated",
    };
    let mut tables = Vec::new();
    let mut last_source = None;
    for (group, number) in summary.answer.published.iter().zip(1..) {
        let unmeasured = || Metric::new(&group.metric, "", "", Better::Neither);
        let metric = summary.metric(&group.metric).cloned().unwrap_or_else(unmeasured);
        let mut axes = summary.varied_axes();
        axes.retain(|axis| Some(&summary.axes[*axis].name) != group.saturation.as_ref());
        let row = |point: &ComparedPoint| {
            let labels = axes.iter().map(|axis| point.cell[*axis].clone());
            let texts = labels.chain(columns(group, &metric, point));
            Row { family: None, entries: texts.map(|text| Entry::text(&text)).collect() }
        };
        let is_same_source = last_source.replace(&group.source) == Some(&group.source);
        let source = if is_same_source { "as above" } else { group.source.trim_end_matches('.') };
        let labels = axes.iter().map(|axis| Column::label(&summary.axes[*axis].name));
        let figures = ["published", ours, "difference"].map(Column::figure);
        tables.push(Table {
            name: format!("published-{number}"),
            caption: format!("{} Source: {source}.", explanation(group, &metric)),
            columns: labels.chain(figures).chain([Column::text("verdict")]).collect(),
            rows: group.points.iter().map(row).collect(),
            notes: Vec::new(),
        });
    }
    tables
}

/// A sentence on how many points are met, unless there are none.
pub(super) fn tally(groups: &[Reproduction]) -> Option<String> {
    let counts = |fitted: bool| {
        let groups = groups.iter().filter(|group| group.fitted == fitted);
        let points = Vec::from_iter(groups.clone().flat_map(|group| &group.points));
        let derived = Vec::from_iter(groups.filter(|it| it.derived).flat_map(|it| &it.points));
        let verdicts = [
            PointVerdict::Met,
            PointVerdict::Missed,
            PointVerdict::Undecided,
            PointVerdict::NotMeasured,
        ];
        let count = |verdict: PointVerdict| {
            let count = points.iter().filter(|point| point.verdict == verdict).count();
            let remark = match derived.iter().filter(|point| point.verdict == verdict).count() {
                0 => String::new(),
                count => format!(" ({count} derived, not measured)"),
            };
            (count > 0).then(|| format!("{count} {}{remark}", verdict.name()))
        };
        let counts = Vec::from_iter(verdicts.into_iter().filter_map(count));
        (!counts.is_empty()).then(|| list(&counts, "and"))
    };
    Some(match (counts(false), counts(true)) {
        (Some(predicted), Some(fitted)) => {
            format!(
                "Checks against published figures: {predicted}; of those that are {FITTED}, {fitted}."
            )
        }
        (Some(predicted), None) => format!("Checks against published figures: {predicted}."),
        (None, Some(fitted)) => format!("Checks against published figures, {FITTED}: {fitted}."),
        (None, None) => return None,
    })
}

const FITTED: &str = "fitted, not predicted";

impl PointVerdict {
    const fn name(self) -> &'static str {
        match self {
            Self::Met => "met",
            Self::Missed => "missed",
            Self::NotMeasured => "not measured",
            Self::Undecided => "undecided",
        }
    }
}

fn explanation(group: &Reproduction, metric: &Metric) -> String {
    let tolerance = percent(group.tolerance);
    let mut sentences = vec![match &group.saturation {
        Some(axis) => format!(
            "Saturation, with a tolerance of {tolerance}. Ours is the {axis} at which the {} has \
             grown to {SATURATION_FACTOR} times its first value, on a straight line between two \
             cells.",
            title(metric)
        ),
        None => format!("{}, with a tolerance of {tolerance}.", capitalised(&title(metric))),
    }];
    if group.points.iter().any(|point| point.range.is_some()) {
        sentences.push("A result within a published range is met, too.".to_owned());
    }
    sentences.extend(group.fitted.then(|| format!("These points are {FITTED}.")));
    sentences.extend((!group.note.is_empty()).then(|| group.note.clone()));
    sentences.join(" ")
}

fn columns(group: &Reproduction, metric: &Metric, point: &ComparedPoint) -> [String; 4] {
    let quantity = |value: f64| match group.saturation {
        Some(_) => number(value),
        None => format::quantity(metric, value),
    };
    let mut published = quantity(point.published);
    if let Some([low, high]) = point.range {
        published += &format!(" ({} to {})", quantity(low), quantity(high));
    }
    let is_undecided = point.verdict == PointVerdict::Undecided;
    let ours = match (point.ours, point.above, point.below) {
        (_, Some(above), Some(below)) if is_undecided => {
            format!("{} to {}", quantity(above), quantity(below))
        }
        (Some(ours), ..) => quantity(ours),
        (None, Some(above), _) => format!("above {}", quantity(above)),
        (None, None, _) => "-".to_owned(),
    };
    let difference = match point.difference.filter(|_| !is_undecided) {
        Some(difference) => format!("{:+.1} %", 100.0 * difference),
        None => "-".to_owned(),
    };
    let fitted = if group.fitted { " (fitted)" } else { "" };
    let derived = if group.derived { " (derived)" } else { "" };
    [published, ours, difference, format!("{}{fitted}{derived}", point.verdict.name())]
}
