//! The cells of the reference setting, which are the rows of an answer's tables.

use synod_text::list;

use super::engines::{self, EngineFacts};
use super::table::{Column, Entry, Row, Table};
use crate::format;
use crate::grid::GridCell;
use crate::summary::{Metric, Summary};

/// The cells that differ from the reference only on the compared axis. Engines are in the order of
/// their families.
pub(super) struct Lineup<'a> {
    pub(super) summary: &'a Summary,
    pub(super) compared: Option<usize>,
    pub(super) members: Vec<Member<'a>>,
}

/// A cell of a [`Lineup`].
pub(super) struct Member<'a> {
    /// Its index in the summary.
    pub(super) index: usize,
    pub(super) cell: &'a GridCell,
    /// Its label on the compared axis, or nothing without one.
    pub(super) label: &'a str,
    /// `None` unless engines are compared.
    pub(super) engine: Option<EngineFacts>,
}

impl<'a> Lineup<'a> {
    pub(super) fn new(
        summary: &'a Summary,
        cells: &'a [GridCell],
        compared: Option<usize>,
        reference: &[String],
    ) -> Self {
        let is_member = |cell: &GridCell| {
            let mut labels = cell.values.iter().zip(reference).enumerate();
            labels.all(|(axis, (label, expected))| Some(axis) == compared || label == expected)
        };
        let (indices, cells): (Vec<usize>, Vec<&GridCell>) =
            cells.iter().enumerate().filter(|(_, cell)| is_member(cell)).unzip();
        let mut facts = engines::facts(&cells).into_iter();
        let member = |(index, cell): (usize, &'a GridCell)| Member {
            index,
            cell,
            label: compared.map_or("", |axis| cell.values[axis].as_str()),
            engine: facts.next(),
        };
        let mut members: Vec<Member<'a>> = indices.into_iter().zip(cells).map(member).collect();
        members.sort_by_key(|member| member.engine.as_ref().map(|engine| engine.family));
        Self { summary, compared, members }
    }

    /// The members that the experiment features.
    pub(super) fn featured(&self) -> impl Iterator<Item = &Member<'a>> {
        let labels = self.summary.answer.featured.iter();
        labels.filter_map(|label| self.members.iter().find(|member| member.label == *label))
    }

    /// A table with a row for each member. Its label comes before `columns`.
    pub(super) fn table(
        &self,
        name: &str,
        caption: String,
        columns: Vec<Column>,
        entries: impl Fn(&Member<'a>) -> Vec<Entry>,
    ) -> Table {
        let label = self.compared.map(|axis| Column::label(&self.summary.axes[axis].name));
        let row = |member: &Member<'a>| {
            let label = self.compared.map(|axis| {
                Entry::text(format::label_title(&self.summary.axes[axis].name, member.label))
            });
            Row { family: None, entries: label.into_iter().chain(entries(member)).collect() }
        };
        Table {
            name: name.to_owned(),
            caption,
            columns: label.into_iter().chain(columns).collect(),
            rows: self.members.iter().map(row).collect(),
            notes: Vec::new(),
        }
    }

    /// The members' labels on the varied axes but `except`, after "with". Empty if there are none.
    pub(super) fn place(&self, except: Option<usize>) -> String {
        let mut axes = self.summary.varied_axes();
        axes.retain(|axis| ![self.compared, except].contains(&Some(*axis)));
        match self.members.first().filter(|_| !axes.is_empty()) {
            Some(it) => {
                format!(" with {}", format::place(&self.summary.axes, &it.cell.values, &axes))
            }
            None => String::new(),
        }
    }

    /// How these metrics grow with the number of nodes, if that was fitted for any member.
    pub(super) fn growth(&self, metrics: &[&Metric]) -> Option<Table> {
        let summary = self.summary;
        let peers = summary.axes.iter().position(|axis| axis.name == "peers");
        let peers = peers.filter(|axis| Some(*axis) != self.compared)?;
        let fit = |member: &Member<'_>, metric: &Metric| {
            let mut others = member.cell.values.clone();
            others.remove(peers);
            let mut fits = summary.growths.iter();
            fits.find(|it| it.metric == metric.name && it.axis == "peers" && it.at == others)
        };
        let mut metrics = metrics.to_vec();
        metrics.retain(|metric| !format::is_share(metric));
        let mut columns = Vec::from_iter(metrics.iter().map(|metric| Column::of_metric(metric)));
        columns.push(Column::text("fitted over nodes"));
        let caption =
            format!("Growth as a power of the number of nodes{}", self.place(Some(peers)));
        let mut table = self.table("growth", caption, columns, |member| {
            let fits = Vec::from_iter(metrics.iter().map(|metric| fit(member, metric)));
            let over = fits.iter().flatten().next().map(|growth| growth.over.join(", "));
            let exponents = fits.iter().map(|growth| {
                let Some(growth) = growth else { return Entry::text("") };
                // Adding 0 turns a rounded −0 into 0.
                let exponent = (growth.exponent * 100.0).round() / 100.0 + 0.0;
                let text = format!("{exponent:.2} ± {:.2}", (growth.high - growth.low) / 2.0);
                Entry { mean: Some(growth.exponent), ..Entry::text(&text) }
            });
            exponents.chain([Entry::text(&over.unwrap_or_default())]).collect()
        });
        let is_fitted = |row: &Row| row.entries.iter().any(|entry| entry.mean.is_some());
        let lacking = table.rows.iter().filter(|row| !is_fitted(row));
        let lacking = Vec::from_iter(lacking.map(|row| row.entries[0].text.clone()));
        if !lacking.is_empty() {
            let is_chain = self.members.iter().any(|member| member.cell.scenario().is_some());
            let meshes = if is_chain {
                ", not counting those at which a gossip mesh can link all nodes: by default, up \
                 to 12"
            } else {
                ""
            };
            table.notes.push(format!(
                "There is no fit for {}. A fit needs figures above 0 for three sizes{meshes}.",
                list(&lacking, "or")
            ));
        }
        table.rows.retain(is_fitted);
        (!table.rows.is_empty()).then_some(table)
    }
}
