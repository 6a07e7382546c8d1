//! The cells that are the rows of a report's tables.

use synod_consensus::engine::{self, About};

use super::Evidence;
use crate::grid::{GridCell, Workload};
use crate::summary::Summary;

/// The cells that differ from the reference only on some axes. Featured ones come first, and
/// engines are in the order of their families.
pub(crate) struct Lineup<'a> {
    pub(crate) summary: &'a Summary,
    /// The axes on which its cells differ.
    pub(crate) axes: Vec<usize>,
    pub(crate) members: Vec<Member<'a>>,
}

/// A cell of a [`Lineup`].
pub(crate) struct Member<'a> {
    /// Its index in the summary.
    pub(crate) index: usize,
    pub(crate) cell: &'a GridCell,
    /// The engine that it measures or attacks.
    pub(crate) engine: Option<&'static About>,
}

impl<'a> Lineup<'a> {
    pub(super) fn new(
        Evidence { summary, cells, .. }: Evidence<'a>,
        axes: Vec<usize>,
        reference: &[String],
        featured: &[String],
    ) -> Self {
        let mut members = Vec::new();
        for (index, cell) in cells.iter().enumerate() {
            let mut labels = cell.values.iter().zip(reference).enumerate();
            if labels.all(|(axis, (label, expected))| axes.contains(&axis) || label == expected) {
                members.push(Member { index, cell, engine: engine_of(cell) });
            }
        }
        members.sort_by_key(|member| {
            let rank = featured.iter().position(|label| member.cell.values.contains(label));
            let family = member.engine.map(|about| about.profile().family);
            let place = axes.first().and_then(|&axis| {
                summary.axes[axis].values.iter().position(|it| *it == member.cell.values[axis])
            });
            (rank.unwrap_or(usize::MAX), family, place)
        });
        Self { summary, axes, members }
    }

    pub(crate) fn cells(&self) -> Vec<&'a GridCell> {
        self.members.iter().map(|member| member.cell).collect()
    }

    /// Whether all members have an engine, and these differ.
    pub(crate) fn compares_engines(&self) -> bool {
        let mut names = self.members.iter().map(|member| member.engine.map(|about| about.name));
        let first = names.next().flatten();
        names.clone().all(|name| name.is_some()) && first.is_some() && names.any(|it| it != first)
    }

    /// The label of a member on the first of the lineup's axes, or nothing without one.
    pub(crate) fn label(&self, member: &Member<'a>) -> &'a str {
        self.axes.first().map_or("", |axis| &member.cell.values[*axis])
    }

    /// Whether a metric is 0 in all members that have it, and any has.
    pub(super) fn is_zero(&self, metric: &str) -> bool {
        let figure = |it: &Member<'_>| self.summary.cells[it.index].figures.get(metric);
        let mut figures = self.members.iter().filter_map(figure).peekable();
        figures.peek().is_some() && figures.all(|figure| figure.mean == 0.0)
    }
}

fn engine_of(cell: &GridCell) -> Option<&'static About> {
    match &cell.workload {
        Workload::Attack(attack) => engine::find(attack.attacked_engine()),
        Workload::Chain(scenario) => scenario.chain.enabled.then(|| scenario.chain.engine.about()),
        Workload::Search(_) => None,
    }
}
