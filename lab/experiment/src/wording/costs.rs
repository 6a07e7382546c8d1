//! The tables of the fixed and the marginal cost.

use synod_consensus::PaymentRoute;
use synod_consensus::engine::BlockRoute;
use synod_scenario::metrics::ChainMetric;
use synod_text::{number, percent};

use crate::findings::Findings;
use crate::findings::costs::{TOLERANCE, Traffic};
use crate::findings::lineup::Lineup;
use crate::format;
use crate::grid::{self, GridCell};
use crate::summary::{Column, Costs, Entry, Metric, Table, with_label};

pub(super) fn of(traffic: &Traffic, findings: &Findings<'_>) -> Costs {
    let mut tables =
        Vec::from_iter((!traffic.lines.is_empty()).then(|| lines(traffic, &findings.lineup)));
    tables.push(loads(traffic, &findings.lineup));
    let Traffic { lines, crossovers, curves, .. } = traffic;
    Costs { lines: lines.clone(), crossovers: crossovers.clone(), tables, curves: curves.clone() }
}

fn lines(traffic: &Traffic, lineup: &Lineup<'_>) -> Table {
    let per_second = Metric::of(ChainMetric::BytesPerPeerSecond);
    let per_transaction = Metric::of(ChainMetric::BytesPerPayment);
    let columns = vec![
        Column::figure("fixed, each second"),
        Column::figure("for each further transaction"),
        Column::text("holds at tx/s"),
        Column::text("transactions travel"),
    ];
    let caption = format!("What a node sends{}", lineup.place(Some(traffic.axis)));
    let mut table = lineup.table("costs", caption, columns, |member| {
        let route = dissemination(member.cell);
        let Some(line) = traffic.lines.get(lineup.label(member)) else {
            return ["", "", "no line fits", route].map(Entry::text).into();
        };
        let simulated = traffic.simulated_lines.get(lineup.label(member));
        vec![
            Entry::estimate(&per_second, &line.fixed, simulated.map(|it| &it.fixed)),
            Entry::estimate(&per_transaction, &line.marginal, simulated.map(|it| &it.marginal)),
            Entry::text(&format!("{} to {}", number(line.load_min), number(line.load_max))),
            Entry::text(route),
        ]
    });
    table.notes.push(format!(
        "Each row is a straight line that fits a node's mean traffic within {} at three or more \
         loads. It says nothing outside their range: the fixed part is not the traffic of an idle \
         node.",
        percent(TOLERANCE)
    ));
    table
}

fn loads(traffic: &Traffic, lineup: &Lineup<'_>) -> Table {
    let summary = lineup.summary;
    let metric = Metric::of(ChainMetric::BytesPerPeerSecond);
    let rates = summary.axes[traffic.axis].ascending().unwrap_or_default();
    let titles = rates.iter().map(|(_, rate)| format::payments_per_second(&number(*rate)));
    let columns = titles.map(|title| Column::figure(&title)).collect();
    let caption = format!("What a node sends at each load{}", lineup.place(Some(traffic.axis)));
    lineup.table("loads", caption, columns, |member| {
        let entry = |(label, _): &(&String, f64)| match summary.cell_index(&with_label(
            &member.cell.values,
            traffic.axis,
            label,
        )) {
            Some(cell) => Entry::figure(&summary.cells[cell], &metric, None),
            None => Entry::text(""),
        };
        rates.iter().map(entry).collect()
    })
}

/// How the transactions of a cell travel.
pub(super) fn dissemination(cell: &GridCell) -> &'static str {
    let Some(scenario) = cell.scenario() else { return "" };
    let is_derived = scenario.chain.engine.about().block_route() == BlockRoute::Derived;
    match grid::payment_route(scenario) {
        PaymentRoute::Announce => "on request",
        PaymentRoute::Batches => "in batches",
        PaymentRoute::Leader if is_derived => "directly to all",
        PaymentRoute::Leader => "via the leader",
        _ => "by gossip",
    }
}
