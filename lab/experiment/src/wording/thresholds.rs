//! Says where a metric exceeds its threshold.

use synod_text::{capitalised, list};

use crate::findings::Findings;
use crate::findings::thresholds::{Extent, Line, Threshold};
use crate::format;
use crate::summary::{Axis, Column, Entry, Row, Summary, Table, with_label};

/// The sentence about the line through the reference cell.
pub(super) fn sentence(threshold: &Threshold<'_>, findings: &Findings<'_>) -> Option<String> {
    let summary = findings.rows.summary;
    let setting = |labels: &[String]| with_label(labels, threshold.along, "");
    let line =
        threshold.lines.iter().find(|it| setting(it.labels) == setting(&findings.reference))?;
    let place = format::place(&summary.axes, line.labels, &other_axes(threshold, summary));
    let place = if place.is_empty() { place } else { format!(", with {place}") };
    let open = undecided(line).map(|it| format!(" That is undecided at {it}.")).unwrap_or_default();
    let extent = extent(line, &summary.axes[threshold.along]);
    Some(format!("{}{place}: {extent}.{open}", caption(threshold)))
}

/// The table of all lines, if there are several.
pub(super) fn table(threshold: &Threshold<'_>, summary: &Summary) -> Option<Table> {
    let others = other_axes(threshold, summary);
    let row = |line: &Line<'_>| {
        let labels = others.iter().map(|axis| Entry::text(&line.labels[*axis]));
        let texts =
            [extent(line, &summary.axes[threshold.along]), undecided(line).unwrap_or_default()];
        Row { family: None, entries: labels.chain(texts.map(|text| Entry::text(&text))).collect() }
    };
    let labels = others.iter().map(|axis| Column::label(&summary.axes[*axis].name));
    (threshold.lines.len() > 1).then(|| Table {
        name: format!("threshold-{}", threshold.metric.name),
        caption: caption(threshold),
        columns: labels.chain(["where", "undecided at"].map(Column::text)).collect(),
        rows: threshold.lines.iter().map(row).collect(),
        notes: Vec::new(),
    })
}

fn other_axes(threshold: &Threshold<'_>, summary: &Summary) -> Vec<usize> {
    summary.varied_axes().into_iter().filter(|axis| *axis != threshold.along).collect()
}

fn caption(Threshold { metric, value, .. }: &Threshold<'_>) -> String {
    format!("{} above {}", capitalised(&format::title(metric)), format::quantity(metric, *value))
}

fn extent(Line { extent, ends: [from, to], .. }: &Line<'_>, axis: &Axis) -> String {
    let throughout =
        |word| format!("{word} for {}", format::setting(axis, &[format!("{from} to {to}")]));
    let beyond = |side, at| {
        let limit =
            format::setting(axis, &[format!("about {}", with_unit(at, axis.numbers_unit()))]);
        format!("{side} {limit} (between {from} and {to})")
    };
    match *extent {
        Extent::Above(at) => beyond("above", at),
        Extent::Always => throughout("always"),
        Extent::Below(at) => beyond("below", at),
        Extent::Never => throughout("never"),
        Extent::NotObserved => throughout("not observed"),
    }
}

fn undecided(line: &Line<'_>) -> Option<String> {
    let place = match line.undecided[..] {
        [] => return None,
        [first, _, .., last] => format!("{} values from {first} to {last}", line.undecided.len()),
        _ => list(&line.undecided, "and"),
    };
    Some(format!("{place} ({} would decide)", about_runs(line.runs_needed)))
}

/// An estimate of runs in words, rounded up to two digits: `about 40 runs`.
fn about_runs(runs: u64) -> String {
    if runs > RUNS_NAMED_MAX {
        return format!("more than {RUNS_NAMED_MAX} runs");
    }
    let step = 10_u64.pow(runs.max(10).ilog10() - 1);
    format!("about {} runs", runs.next_multiple_of(step))
}

/// A greater estimate says only that the difference is tiny.
const RUNS_NAMED_MAX: u64 = 100_000;

/// An interpolated value of an axis. Units that the sentence has named are left out.
fn with_unit(value: f64, unit: &str) -> String {
    match unit {
        "" | format::PAYMENTS_PER_SECOND => format::two_digits(value),
        unit => format::amount(format::two_digits(value).parse().unwrap_or(value), unit),
    }
}
