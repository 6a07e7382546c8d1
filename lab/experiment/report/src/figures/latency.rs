//! The latency of clients in the reference setting: its distribution, and its phases.

use synod_experiment::format;
use synod_experiment::summary::{CellSummary, Metric, Summary};
use synod_plots::{Marks, Panel, Plot, Rows, Series};
use synod_scenario::metrics::ChainMetric;

use super::overview;
use crate::summary_plots::with_place;

/// Whether the report is about the latency of clients, in a few cases.
fn is_asked_for(summary: &Summary) -> bool {
    let answer = &summary.answer;
    let is_about_it =
        answer.headline.iter().filter_map(|it| summary.metric(it)).any(Metric::is_client_latency);
    is_about_it && !answer.panels.is_empty()
}

/// The end of a title that names the setting.
fn place(summary: &Summary) -> String {
    let mut held = summary.varied_axes();
    held.retain(|axis| Some(*axis) != overview::axis(summary));
    with_place(summary, &summary.answer.reference, &held)
}

/// The share of all transactions that are confirmed within each time.
pub(super) fn distribution(summary: &Summary) -> Option<Plot> {
    let mut cases = overview::cases(summary);
    cases.retain(|(cell, _)| !cell.latencies.is_empty());
    let times = || cases.iter().flat_map(|(cell, _)| &cell.latencies).map(|(time, _)| *time);
    let (shortest, longest) = (times().reduce(f64::min)?, times().reduce(f64::max)?);
    let curve = |cell: &CellSummary| cell.latencies.iter().map(|(x, y)| (*x, 100.0 * y)).collect();
    let series = |(cell, row): &(&CellSummary, synod_plots::Row)| Series {
        name: row.name.clone(),
        points: Vec::new(),
        line: curve(cell),
    };
    is_asked_for(summary).then(|| Plot {
        title: format!("Distribution of the client's latency{}", place(summary)),
        x: "latency [s]".to_owned(),
        y: "transactions confirmed [%]".to_owned(),
        is_log_x: shortest > 0.0 && longest > 10.0 * shortest,
        series: cases.iter().map(series).collect(),
        styles: cases.iter().map(|(_, row)| row.style).collect(),
        groups: cases.iter().map(|(_, row)| row.group).collect(),
        ..Plot::default()
    })
}

const PHASES: [(ChainMetric, &str); 4] = [
    (ChainMetric::AcceptShare, "acceptance"),
    (ChainMetric::WaitShare, "a block"),
    (ChainMetric::AgreeShare, "gossip or votes"),
    (ChainMetric::ConfirmShare, "confirmations"),
];

/// The phases as stacked bars, with the mean latency at the end of each.
pub(super) fn phases(summary: &Summary) -> Option<Rows> {
    let mean = summary.metric(ChainMetric::ClientLatencyMean.spec().name)?;
    let shares_of = |cell: &CellSummary| -> Option<Vec<f64>> {
        PHASES.iter().map(|(phase, _)| Some(100.0 * cell.figure(*phase)?.mean)).collect()
    };
    let mut cases = overview::cases(summary);
    cases.retain(|(cell, _)| shares_of(cell).is_some());
    let (cells, rows): (Vec<_>, Vec<_>) = cases.into_iter().unzip();
    let text =
        |cell: &&CellSummary| cell.figures.get(&mean.name).map(|it| format::in_short(mean, it));
    let title = format!("Phases of the client's mean latency{}", place(summary));
    let panel = Panel {
        title: title.clone(),
        unit: "%".to_owned(),
        marks: Marks::Shares {
            parts: PHASES.map(|(_, name)| name.to_owned()).into(),
            shares: cells.iter().filter_map(|cell| shares_of(cell)).collect(),
        },
        texts: cells.iter().map(|cell| text(cell).unwrap_or_default()).collect(),
    };
    (is_asked_for(summary) && !rows.is_empty()).then(|| Rows { title, rows, panels: vec![panel] })
}
