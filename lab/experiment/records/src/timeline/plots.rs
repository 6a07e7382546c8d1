//! The plots and the table of timelines.

use std::collections::BTreeSet;

use synod_plots::{Plot, Series};

use super::{Counts, EraSpan, Step, Timeline};
use crate::engine_styles;

/// A plot has at most this many points on a line, about three in two millimetres of a column.
const POINTS_MAX: u64 = 120;
/// A table has a row for each second of a day, and longer steps beyond that.
const ROWS_MAX: u64 = 86_400;
/// Latencies that span more than this factor get a logarithmic axis.
const LINEAR_RATIO_MAX: f64 = 30.0;
/// So does throughput whose bursts pass its median by more than this factor. On a linear axis they
/// would hide the outage that caused them.
const BURST_RATIO_MAX: f64 = 10.0;
const COLUMNS: [&str; 8] = [
    "time_s",
    "step_s",
    "sent_per_second",
    "committed_per_second",
    "never_committed_per_second",
    "latency_mean_s",
    "latency_max_s",
    "faults",
];
const ERA_COLUMNS: [&str; 3] = ["era", "engine", "paused_s"];

/// The header of [`Timeline::rows`].
pub fn columns(has_eras: bool) -> Vec<String> {
    let of_eras: &[&str] = if has_eras { &ERA_COLUMNS } else { &[] };
    COLUMNS.iter().chain(of_eras).map(|name| (*name).to_owned()).collect()
}

impl Timeline {
    /// The plots of throughput and of latency.
    pub fn plots(&self) -> [Plot; 2] {
        plots("", &[("", self)])
    }

    /// Its numbers as CSV, with a row for each second.
    pub fn csv(&self) -> String {
        synod_text::csv(columns(self.has_eras()), self.rows(self.has_eras()))
    }

    /// The rows of its table, with or without the columns of eras.
    pub fn rows(&self, has_eras: bool) -> Box<dyn Iterator<Item = Vec<String>> + '_> {
        Box::new(self.steps(self.step_for(ROWS_MAX)).map(move |step| {
            let Counts { committed, sent, completed, latency_max, .. } = step.counts;
            let rate = |count| step.rate(count).to_string();
            let rounded = |seconds: Option<f64>| {
                seconds.map_or(String::new(), |it| ((it * 1e6).round() / 1e6).to_string())
            };
            let span = step.start as f64..step.start as f64 + step.length.as_secs_f64();
            let faults = self.faults.iter().filter(|(at, _)| span.contains(at));
            let mut row = vec![
                step.start.to_string(),
                step.length.as_secs().to_string(),
                rate(sent),
                rate(committed),
                rate(sent.saturating_sub(completed)),
                rounded(step.latency_mean()),
                rounded(step.latency_mean().map(|_| latency_max)),
                Vec::from_iter(faults.map(|(_, kind)| kind.as_str())).join(" "),
            ];
            if has_eras {
                let era = self.eras.iter().rfind(|era| era.from_seconds < span.end);
                row.push(era.map(|era| era.era.to_string()).unwrap_or_default());
                row.push(era.map(|era| era.engine.clone()).unwrap_or_default());
                row.push(rounded(Some(step.paused_seconds)));
            }
            row
        }))
    }

    /// The times and names of its vertical lines. That of a switch has the new engine's name.
    fn marks(&self) -> impl Iterator<Item = (f64, String)> {
        let faults = self.faults.iter().filter(|(_, kind)| kind != "switch" || !self.has_eras());
        let start = |era: &EraSpan| (era.from_seconds, format!("era {}: {}", era.era, era.engine));
        faults.cloned().chain(self.eras.iter().map(start))
    }
}

/// The plots of throughput and of latency in a setting, with a line for each named timeline.
pub fn plots(setting: &str, timelines: &[(&str, &Timeline)]) -> [Plot; 2] {
    let length = timelines.iter().map(|(_, it)| it.step_for(POINTS_MAX)).max().unwrap_or(1);
    let mut faults = Vec::from_iter(timelines.iter().flat_map(|(_, timeline)| timeline.marks()));
    faults.sort_by(|one, other| one.0.total_cmp(&other.0).then_with(|| one.1.cmp(&other.1)));
    faults.dedup();
    let kinds = faults.iter().map(|(_, kind)| kind.as_str()).collect::<BTreeSet<_>>();
    let gaps = Vec::from_iter(timelines.iter().flat_map(|(_, timeline)| timeline.pauses()));
    let key = if gaps.is_empty() { "" } else { "; grey: synod's own pause" };
    let plot = |what: &str, y: &str, value: fn(&Step) -> Option<f64>| {
        let point =
            |step: Step| Some((step.start as f64 + step.length.as_secs_f64() / 2.0, value(&step)?));
        let series = |(name, timeline): &(&str, &Timeline)| Series {
            name: (*name).to_owned(),
            points: Vec::new(),
            line: timeline
                .steps(length)
                .filter(|step| step.paused_seconds == 0.0)
                .filter_map(point)
                .collect(),
        };
        // A series without values names the vertical lines that belong to it.
        let name = |kind: &&str| Series { name: (*kind).to_owned(), points: vec![], line: vec![] };
        let mark = |(at, kind): &(f64, String)| {
            (timelines.len() + kinds.iter().take_while(|it| **it != kind.as_str()).count(), *at)
        };
        Plot {
            title: if setting.is_empty() { what.to_owned() } else { format!("{what}, {setting}") },
            x: format!("time [s], in steps of {length} s{key}"),
            y: y.to_owned(),
            series: timelines.iter().map(series).chain(kinds.iter().map(name)).collect(),
            marks: faults.iter().map(mark).collect(),
            gaps: gaps.clone(),
            ..Plot::default()
        }
    };
    let mut throughput =
        plot("Throughput", "committed [tx/s]", |step| Some(step.rate(step.counts.committed)));
    let mut latency = plot("Latency by time of sending", "mean latency [s]", Step::latency_mean);
    if let [least, .., most] = positive_values(&latency)[..] {
        latency.is_log = most > LINEAR_RATIO_MAX * least;
    }
    let rates = positive_values(&throughput);
    if let [_, .., most] = rates[..] {
        throughput.is_log = most > BURST_RATIO_MAX * rates[rates.len() / 2];
    }
    [throughput, latency].map(engine_styles::apply)
}

/// The values above 0 of all lines, in ascending order.
fn positive_values(plot: &Plot) -> Vec<f64> {
    let points = plot.series.iter().flat_map(|series| &series.line);
    let mut values = Vec::from_iter(points.map(|(_, y)| *y).filter(|y| *y > 0.0));
    values.sort_by(f64::total_cmp);
    values
}
