//! The main figure: each case in a row, and a panel for each metric.

use synod_experiment::format::{self, title};
use synod_experiment::summary::{CellSummary, Metric, Summary};
use synod_plots::{Dot, Marks, Panel, Row, Rows};
use synod_records::engine_styles::{engine_index, group_of, styles_of};
use synod_scenario::metrics::{AttackMetric, ChainMetric, MetricId, SearchMetric};
use synod_text::{capitalised, list};

use crate::summary_plots::{cells_at_reference, compared_axis, line_name, point, scale_of};

/// The axis whose values are the rows.
pub(super) fn axis(summary: &Summary) -> Option<usize> {
    compared_axis(summary).or(summary.varied_axes().first().copied())
}

/// The cells of the reference setting with their rows. Engines are in the order of their families.
pub(super) fn cases(summary: &Summary) -> Vec<(&CellSummary, Row)> {
    let rows = axis(summary);
    let mut held = summary.varied_axes();
    held.retain(|axis| Some(*axis) != rows);
    let mut cells = cells_at_reference(summary, &held);
    // A comparison of real chains has further cases, which only check the simulator.
    let chains = &summary.answer.chains;
    if !chains.is_empty() {
        cells.retain(|cell| chains.contains(&cell.values[0]));
    }
    cells.truncate(ROWS_MAX);
    let labels =
        Vec::from_iter(cells.iter().map(|cell| rows.map_or("", |axis| &cell.values[axis])));
    let has_engines = labels.iter().any(|label| engine_index(label).is_some());
    let styles = styles_of(&labels);
    let row = |(index, cell): (usize, &&CellSummary)| Row {
        name: line_name(summary, cell, &Vec::from_iter(rows)),
        style: styles[index],
        group: if has_engines { group_of(labels[index]) } else { 0 },
    };
    let mut cases = Vec::from_iter(cells.iter().copied().zip(cells.iter().enumerate().map(row)));
    cases.sort_by_key(|(_, row)| row.group);
    cases
}

/// More rows fit on no screen. The tables have all.
const ROWS_MAX: usize = 60;

pub(super) fn figure(summary: &Summary) -> Option<Rows> {
    let (cells, rows): (Vec<_>, Vec<_>) = cases(summary).into_iter().unzip();
    let mut metrics =
        Vec::from_iter(summary.answer.panels.iter().filter_map(|it| summary.metric(it)));
    metrics.retain(|metric| cells.iter().any(|cell| cell.figures.contains_key(&metric.name)));
    let beside = Vec::from_iter(metrics.iter().filter_map(|it| Beside::of(summary, it)?.metric()));
    // A metric that stands beside another needs no panel of its own.
    metrics.retain(|metric| metric.id.is_none_or(|id| !beside.contains(&id)));
    let titles = Vec::from_iter(metrics.iter().map(|metric| title(metric)));
    let panels = Vec::from_iter(metrics.iter().map(|metric| panel(summary, &cells, metric)));
    (!panels.is_empty()).then(|| Rows { title: capitalised(&list(&titles, "and")), rows, panels })
}

fn panel(summary: &Summary, cells: &[&CellSummary], metric: &Metric) -> Panel {
    let is_cores = metric.id == Some(ChainMetric::CpuCoresPerPeer.into());
    let (factor, unit) = if is_cores { (100.0, "% of a core") } else { scale_of(metric) };
    let beside = Beside::of(summary, metric);
    let dot = |cell: &&CellSummary| {
        let point = point(0.0, cell.figures.get(&metric.name)?, factor);
        let beside = beside.as_ref().and_then(|it| it.value(summary, cell, metric));
        Some(Dot { point, beside: beside.map(|value| value * factor) })
    };
    let dots = Vec::from_iter(cells.iter().map(dot));
    let text = |cell: &&CellSummary| match cell.figures.get(&metric.name) {
        Some(figure) if is_cores => format!("{} %", synod_text::number(figure.mean * factor)),
        Some(figure) => format::in_short(metric, figure),
        None => "–".to_owned(),
    };
    let values = || dots.iter().flatten().map(|dot| dot.point.y).filter(|value| *value > 0.0);
    let is_log = !format::is_share(metric)
        && values().fold(0.0, f64::max) > LOG_RATIO_MIN * values().fold(f64::INFINITY, f64::min);
    let has_second = dots.iter().flatten().any(|dot| dot.beside.is_some());
    Panel {
        title: capitalised(&title(metric)),
        unit: unit.to_owned(),
        texts: cells.iter().map(text).collect(),
        marks: Marks::Dots {
            key: if has_second { beside.map(Beside::key) } else { None },
            dots,
            is_log,
        },
    }
}

/// On a linear axis, values that differ by more would crowd its left end.
const LOG_RATIO_MIN: f64 = 8.0;

/// What the hollow markers of a panel are.
#[derive(Clone, Copy)]
enum Beside {
    /// Another metric, with the names of both.
    Metric(MetricId, [&'static str; 2]),
    Published,
    /// The simulation of real runs.
    Simulated,
}

impl Beside {
    fn of(summary: &Summary, metric: &Metric) -> Option<Self> {
        use ChainMetric as C;
        use MetricId::{Attack, Chain, Search};
        let is_published = |name: &String| *name == metric.name;
        if summary
            .answer
            .published
            .iter()
            .any(|it| is_published(&it.metric) && it.saturation.is_none())
        {
            return Some(Self::Published);
        }
        if summary.cells.iter().any(|cell| cell.simulated.contains_key(&metric.name)) {
            return Some(Self::Simulated);
        }
        let (tail, busiest) = (["median", "99th percentile"], ["mean", "busiest node"]);
        let (other, names) = match metric.id? {
            Chain(C::ClientLatencyP50) => (Chain(C::ClientLatencyP99), tail),
            Chain(C::LatencyP50) => (Chain(C::LatencyP99), tail),
            Chain(C::BytesPerPeerSecond) => (Chain(C::BusiestNodeBytesPerSecond), busiest),
            Chain(C::CpuCoresPerPeer) => (Chain(C::BusiestNodeCores), busiest),
            Chain(C::ResourceCost) => (Chain(C::StakeInterest), ["resources", "interest on stake"]),
            Attack(AttackMetric::AttackSuccess) => {
                (Attack(AttackMetric::SuccessRosenfeld), ["measured", "theory"])
            }
            Search(SearchMetric::MessagesPerQuestion) => {
                (Search(SearchMetric::MessagesPerQuestionTheory), ["measured", "theory"])
            }
            _ => return None,
        };
        Some(Self::Metric(other, names))
    }

    const fn metric(self) -> Option<MetricId> {
        match self {
            Self::Metric(other, _) => Some(other),
            Self::Published | Self::Simulated => None,
        }
    }

    fn value(&self, summary: &Summary, cell: &CellSummary, metric: &Metric) -> Option<f64> {
        match self {
            Self::Metric(other, _) => Some(cell.figure(*other)?.mean),
            Self::Published => {
                let groups = summary.answer.published.iter();
                let groups =
                    groups.filter(|it| it.metric == metric.name && it.saturation.is_none());
                let mut points = groups.flat_map(|group| &group.points);
                Some(points.find(|point| point.cell == cell.values)?.published)
            }
            Self::Simulated => Some(cell.simulated.get(&metric.name)?.mean),
        }
    }

    fn key(self) -> [String; 2] {
        match self {
            Self::Metric(_, names) => names,
            Self::Published => ["synod", "published"],
            Self::Simulated => ["real nodes", "simulated"],
        }
        .map(str::to_owned)
    }
}
