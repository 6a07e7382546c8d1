//! Makes the tables of a report.

use std::collections::{BTreeMap, BTreeSet};

use synod_scenario::metrics::{ChainMetric, SearchMetric};
use synod_text::{capitalised, list};

use super::{conditions, costs, engines, published_tables};
use crate::findings::capacity::Cause;
use crate::findings::lineup::{Lineup, Member};
use crate::findings::{Evidence, Findings};
use crate::format;
use crate::summary::{
    CellSummary, Column, ColumnKind, Entry, Estimate, Metric, Row, Summary, Table,
};

/// The table of the answer, if values compete.
pub(super) fn first(
    Evidence { summary, experiment, .. }: Evidence<'_>,
    findings: &Findings<'_>,
) -> Table {
    let Findings { rows, headline, letters, causes, .. } = findings;
    let has = |id: ChainMetric| headline.iter().any(|metric| metric.id == Some(id.into()));
    let caption = capitalised(&conditions::shared(summary, experiment, &rows.cells()).join("; "));
    let columns = headline.iter().map(|metric| Column::of_metric(metric)).collect();
    let mut table = rows.table("answer", caption, columns, |member| {
        let cell = &summary.cells[member.index];
        headline
            .iter()
            .map(|metric| Entry::figure(cell, metric, letters.get(member.index)))
            .collect()
    });
    let mut add =
        |at: Option<usize>, column: Column, text: &dyn Fn(&Member<'_>) -> Option<String>| {
            let at = at.unwrap_or(table.columns.len());
            table.columns.insert(at, column);
            for (row, member) in table.rows.iter_mut().zip(&rows.members) {
                row.entries.insert(at, Entry::text(&text(member).unwrap_or_default()));
            }
        };
    if has(ChainMetric::Knee) {
        add(None, Column::essential_text("limited by"), &|it| causes[it.index].as_ref().map(limit));
        add(None, Column::text("transactions travel"), &|it| {
            Some(costs::dissemination(it.cell).into())
        });
    }
    if rows.compares_engines() {
        let first = Some(rows.axes.len());
        add(first, Column::text("finality"), &|it| Some(engines::finality(it)?.to_owned()));
        if summary.has(ChainMetric::ResourceCost) {
            add(first, Column::text("an attacker loses"), &|it| {
                Some(engines::loss(it.engine?).to_owned())
            });
        }
        add(first, Column::text("tolerates"), &|it| it.engine.map(engines::tolerance));
        if headline.iter().any(|metric| metric.is_latency()) {
            let waits =
                BTreeSet::from_iter(rows.members.iter().map(|it| engines::awaited(it.cell)));
            let column =
                Column { is_essential: waits.len() > 1, ..Column::text("latency waits for") };
            add(None, column, &|member| engines::awaited(member.cell));
        }
        if has(ChainMetric::MessagesPerPayment) || has(ChainMetric::BytesPerPeerSecond) {
            let formula = |it: &Member<'_>| Some(it.engine?.profile().messages.to_owned());
            add(None, Column::text("messages for a block"), &formula);
            table.notes.push(FORMULAS.to_owned());
        }
        for (row, member) in table.rows.iter_mut().zip(&rows.members) {
            row.family = member.engine.map(|about| about.profile().family.name().to_owned());
        }
    }
    if has(ChainMetric::Knee) {
        table.notes.push(CAPACITIES.to_owned());
    }
    table
}

const FORMULAS: &str =
    "The formulas count only the consensus of n validators. The measured figures are all traffic.";
const CAPACITIES: &str = "A capacity spans the search's last step (`knee.precision`), and with \
                          several runs also their variation. Capacities with the same limit show \
                          that limit, and rank no protocols.";

fn limit(cause: &Cause) -> String {
    match cause {
        Cause::Backlog => "a growing backlog".to_owned(),
        Cause::Saturated(kinds) => {
            list(&Vec::from_iter(kinds.iter().map(ToString::to_string)), "and")
        }
        Cause::Search => "the longest wait".to_owned(),
    }
}

/// How the headline metrics grow with the number of nodes, if that was fitted for any case.
pub(super) fn growth(Findings { lineup, headline, .. }: &Findings<'_>) -> Option<Table> {
    let summary = lineup.summary;
    let peers = summary.axis_index("peers").filter(|axis| !lineup.axes.contains(axis))?;
    let mut metrics = headline.clone();
    metrics.retain(|metric| !format::is_share(metric) && format::assumption(metric).is_none());
    let fit = |member: &Member<'_>, metric: &Metric| {
        let mut at = member.cell.values.clone();
        at.remove(peers);
        let mut powers = summary.growths.iter().filter(|it| it.axis == "peers");
        if let Some(power) = powers.find(|it| it.metric == metric.name && it.at == at) {
            // Adding 0 turns a rounded −0 into 0.
            let exponent = (power.exponent * 100.0).round() / 100.0 + 0.0;
            let text = format!("{exponent:.2} ± {:.2}", (power.high - power.low) / 2.0);
            return Some((Entry { mean: Some(power.exponent), ..Entry::text(&text) }, &power.over));
        }
        let line = summary.doublings.iter().find(|it| it.metric == metric.name && it.at == at)?;
        Some((
            Entry::text(&format!("{} a doubling", format::estimate(metric, &line.step))),
            &line.over,
        ))
    };
    let mut columns = Vec::from_iter(metrics.iter().map(|metric| Column::of_metric(metric)));
    columns.push(Column::text("fitted over nodes"));
    let caption = format!("Growth with the number of nodes{}", lineup.place(Some(peers)));
    let mut table = lineup.table("growth", caption, columns, |member| {
        let fits = Vec::from_iter(metrics.iter().map(|metric| fit(member, metric)));
        let over = fits.iter().flatten().next().map(|(_, over)| over.join(", "));
        let entries = fits.into_iter().map(|fit| fit.map_or(Entry::text(""), |(entry, _)| entry));
        entries.chain([Entry::text(&over.unwrap_or_default())]).collect()
    });
    table.notes.push(GROWTH.to_owned());
    let mut fits =
        lineup.members.iter().flat_map(|it| metrics.iter().map(|metric| fit(it, metric)));
    fits.any(|fit| fit.is_some()).then_some(table)
}

const GROWTH: &str = "A plain number is the exponent of a power law. A DHT grows with log n, so it \
                      has what each doubling of the nodes adds. A fit needs three sizes, not \
                      counting those at which a gossip mesh can link all nodes.";

impl<'a> Lineup<'a> {
    /// A table with a row for each member. Its labels come before `columns`.
    pub(super) fn table(
        &self,
        name: &str,
        caption: String,
        columns: Vec<Column>,
        entries: impl Fn(&Member<'a>) -> Vec<Entry>,
    ) -> Table {
        let axes = || self.axes.iter().map(|&index| (index, &self.summary.axes[index].name));
        let row = |member: &Member<'a>| {
            let labels = axes()
                .map(|(at, axis)| Entry::text(&format::label_title(axis, &member.cell.values[at])));
            Row { family: None, entries: labels.chain(entries(member)).collect() }
        };
        Table {
            name: name.to_owned(),
            caption,
            columns: axes().map(|(_, axis)| Column::label(axis)).chain(columns).collect(),
            rows: self.members.iter().map(row).collect(),
            notes: Vec::new(),
        }
    }

    /// The members' labels on the other varied axes but `except`, after a comma and "with". Empty
    /// if there are none.
    pub(super) fn place(&self, except: Option<usize>) -> String {
        let mut axes = self.summary.varied_axes();
        axes.retain(|axis| !self.axes.contains(axis) && Some(*axis) != except);
        match self.members.first().filter(|_| !axes.is_empty()) {
            Some(it) => {
                format!(", with {}", format::place(&self.summary.axes, &it.cell.values, &axes))
            }
            None => String::new(),
        }
    }
}

impl Table {
    /// The headline metrics of each cell in which a run has ended.
    pub fn of_cells(summary: &Summary) -> Self {
        let metrics: Vec<&Metric> =
            summary.answer.headline.iter().filter_map(|name| summary.metric(name)).collect();
        Self::of_metrics(summary, "cells", "Headline figures", &metrics)
    }

    /// The one table that a report shows in the open.
    pub fn main(summary: &Summary) -> Self {
        let answer = &summary.answer;
        if let Some(table) = &answer.opening.table {
            return table.clone();
        }
        let mut held = summary.varied_axes();
        held.retain(|axis| !answer.rows.contains(&summary.axes[*axis].name));
        let mut shown = summary.clone();
        shown
            .cells
            .retain(|cell| held.iter().all(|it| cell.values.get(*it) == answer.reference.get(*it)));
        Self::of_cells(&shown)
    }

    /// The means of the metrics in `show`, or of all if it is empty, in tables that fit on a page.
    pub fn of_means(summary: &Summary, show: &[String]) -> Vec<Self> {
        let is_shown = |metric: &&Metric| show.is_empty() || show.contains(&metric.name);
        let metrics = Vec::from_iter(summary.metrics.iter().filter(is_shown));
        let table = |metrics| Self::of_metrics(summary, "means", "Means of all cells", metrics);
        let has_pairs = summary.cells.iter().any(|cell| !cell.simulated.is_empty());
        let across = if has_pairs { METRICS_ACROSS_MAX / 2 } else { METRICS_ACROSS_MAX };
        metrics.chunks(across).map(table).collect()
    }

    /// The figures of real searches, each beside that of their simulation.
    pub(super) fn of_backends(summary: &Summary) -> Option<Self> {
        let pair = |simulated: &SearchMetric| {
            let real = summary.metric(simulated.simulation_of()?.spec().name)?;
            Some([real, summary.metric(simulated.spec().name)?])
        };
        let metrics = Vec::from_iter(SearchMetric::ALL.iter().filter_map(pair).flatten());
        let caption = "Real nodes beside the simulation of the same runs";
        let mut table = Self::of_metrics(summary, "backends", caption, &metrics);
        for entry in table.rows.iter_mut().flat_map(|row| &mut row.entries) {
            entry.letters.clear();
        }
        table.notes.clear();
        (!metrics.is_empty()).then_some(table)
    }

    fn of_metrics(summary: &Summary, name: &str, caption: &str, metrics: &[&Metric]) -> Self {
        let axes = summary.varied_axes();
        let labels = axes.iter().map(|axis| Column::label(&summary.axes[*axis].name));
        let mut table = Self {
            name: name.to_owned(),
            caption: caption.to_owned(),
            columns: labels.chain(metrics.iter().map(|it| Column::of_metric(it))).collect(),
            ..Self::default()
        };
        for (at, cell) in summary.cells.iter().enumerate() {
            if cell.runs + cell.failed > 0 {
                let labels = axes.iter().map(|&axis| {
                    Entry::text(&format::label_title(&summary.axes[axis].name, &cell.values[axis]))
                });
                let figures = metrics
                    .iter()
                    .map(|metric| Entry::figure(cell, metric, summary.answer.letters.get(at)));
                table.rows.push(Row { family: None, entries: labels.chain(figures).collect() });
            }
        }
        if table.has_letters() && axes.len() > 1 {
            let axis = summary.answer.compared.as_deref().unwrap_or_default();
            table.notes.push(format!("Letters compare the rows that differ only in {axis}."));
            if table.rows.iter().any(|row| row.entries.iter().all(|it| it.letters.is_empty())) {
                table.notes.push(
                    "Rows without letters have too few runs, or nothing to compare with."
                        .to_owned(),
                );
            }
        }
        table
    }

    /// All tables of a report, except that of all means.
    pub fn of_report(summary: &Summary) -> Vec<Self> {
        let answer = &summary.answer;
        let mut tables = Vec::from_iter(answer.opening.table.clone());
        tables.extend(answer.opening.year.clone());
        tables.extend_from_slice(answer.opening.cost_tables());
        tables.extend_from_slice(&answer.tables);
        tables.push(Self::of_cells(summary));
        tables.extend(published_tables(summary));
        tables.retain(|table| !table.columns.is_empty());
        tables
    }
}

/// So many means with their intervals fit across a printed page, beside their labels.
const METRICS_ACROSS_MAX: usize = 4;

impl Column {
    /// The column of an axis.
    pub(super) fn label(axis: &str) -> Self {
        Self::new(format::axis_title(axis), ColumnKind::Label)
    }

    pub(super) fn text(title: &str) -> Self {
        Self::new(title.to_owned(), ColumnKind::Text)
    }

    pub(super) fn essential_text(title: &str) -> Self {
        Self { is_essential: true, ..Self::text(title) }
    }

    pub(super) fn figure(title: &str) -> Self {
        Self::new(title.to_owned(), ColumnKind::Figure)
    }

    pub(super) fn of_metric(metric: &Metric) -> Self {
        Self::new(format::title(metric), ColumnKind::Figure)
    }

    const fn new(title: String, kind: ColumnKind) -> Self {
        Self { title, kind, is_essential: false }
    }
}

impl Entry {
    /// Words, or a dash if there are none.
    pub(super) fn text(text: &str) -> Self {
        Self { text: if text.is_empty() { "–" } else { text }.to_owned(), ..Self::default() }
    }

    /// The estimate of a metric in a cell. `letters` are those of the cell, by metric.
    pub(super) fn figure(
        cell: &CellSummary,
        metric: &Metric,
        letters: Option<&BTreeMap<String, String>>,
    ) -> Self {
        let Some(figure) = cell.figures.get(&metric.name) else { return Self::text("") };
        Self {
            letters: letters.and_then(|it| it.get(&metric.name)).cloned().unwrap_or_default(),
            ..Self::estimate(metric, figure, cell.simulated.get(&metric.name))
        }
    }

    /// An estimate, and beside that of real nodes the simulator's.
    pub(super) fn estimate(metric: &Metric, own: &Estimate, simulated: Option<&Estimate>) -> Self {
        let beside = simulated.map(|it| format!(" (simulated {})", format::in_short(metric, it)));
        let beside = beside.unwrap_or_default();
        Self {
            text: format::estimate(metric, own) + &beside,
            mean: Some(own.mean),
            short: Some(format::in_short(metric, own) + &beside),
            letters: String::new(),
        }
    }
}
