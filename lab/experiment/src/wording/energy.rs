//! Energy is what a run has counted, times assumed prices. A report shows both, and names no winner
//! by it.

use synod_scenario::energy::{EnergyModel, Usage};
use synod_scenario::metrics::ChainMetric;

use crate::findings::lineup::{Lineup, Member};
use crate::findings::{Evidence, Findings};
use crate::summary::{Column, Entry, Metric, Platform, Table};

/// What a transaction takes, and the energy that follows. `None` unless the experiment shows it,
/// and a run has it.
pub(super) fn table(
    Evidence { summary, experiment, .. }: Evidence<'_>,
    findings: &Findings<'_>,
) -> Option<Table> {
    let (lineup, model) = (&findings.lineup, &experiment.energy);
    let mut shown = findings.headline.iter().map(|metric| &metric.name).chain(&experiment.show);
    shown.find(|name| *name == ChainMetric::JoulesPerPayment.spec().name)?;
    lineup.members.iter().find_map(|member| mean(lineup, member, ChainMetric::JoulesPerPayment))?;
    // Records without processor time are from a version without this model.
    if !summary.has(ChainMetric::CpuSecondsPerPayment) {
        return None;
    }
    let metrics = [
        ChainMetric::BytesPerPayment,
        ChainMetric::SignaturesCheckedPerPayment,
        ChainMetric::CpuSecondsPerPayment,
        ChainMetric::HashesPerPayment,
        ChainMetric::JoulesPerPayment,
    ];
    let metrics: Vec<Metric> =
        metrics.into_iter().filter(|id| summary.has(*id)).map(Metric::of).collect();
    let mut columns = Vec::from_iter(metrics.iter().map(Column::of_metric));
    columns.push(Column::text("largest part"));
    let caption = format!("Energy at assumed prices{}", lineup.place(None));
    let mut table = lineup.table("energy", caption, columns, |member| {
        let figure = |metric: &Metric| Entry::figure(&summary.cells[member.index], metric, None);
        let part = largest_part(lineup, member, model).unwrap_or_default();
        metrics.iter().map(figure).chain([Entry::text(&part)]).collect()
    });
    table.notes.push(format!("Assumed: {}.", prices(model)));
    if summary.place == Platform::Simulated {
        let note = "Processor time is simulated, from assumed times for signatures and messages.";
        table.notes.push(note.to_owned());
    }
    Some(table)
}

/// The assumed prices in words.
pub(super) fn prices(model: &EnergyModel) -> String {
    Vec::from_iter(model.assumptions().into_iter().map(|(_, _, words, _)| words)).join("; ")
}

/// What takes most of a member's energy: `traffic, 99 %`.
fn largest_part(lineup: &Lineup<'_>, member: &Member<'_>, model: &EnergyModel) -> Option<String> {
    let total = mean(lineup, member, ChainMetric::JoulesPerPayment).filter(|it| *it > 0.0)?;
    let bytes = mean(lineup, member, ChainMetric::BytesPerPayment)?;
    let cpu_seconds = mean(lineup, member, ChainMetric::CpuSecondsPerPayment)?;
    let traffic = model.joules(Usage { bytes, ..Usage::default() });
    let processors = model.joules(Usage { cpu_seconds, ..Usage::default() });
    let parts = [
        ("mining", total - traffic - processors),
        ("processors", processors),
        ("traffic", traffic),
    ];
    let (name, joules) = parts.into_iter().max_by(|one, other| one.1.total_cmp(&other.1))?;
    Some(format!("{name}, {:.0} %", 100.0 * joules / total))
}

fn mean(lineup: &Lineup<'_>, member: &Member<'_>, metric: ChainMetric) -> Option<f64> {
    lineup.summary.cells[member.index].figure(metric).map(|figure| figure.mean)
}
