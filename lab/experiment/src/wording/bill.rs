//! The table of what a year costs. It stands apart from what was measured, with its prices.

use synod_scenario::assumptions::Assumptions;
use synod_scenario::metrics::ChainMetric;
use synod_scenario::security::{NO_BOUND, NO_PROTECTION};
use synod_text::{number, percent};

use crate::findings::lineup::Lineup;
use crate::format::{self, dollars};
use crate::summary::{CellSummary, Column, Entry, Metric, Table};

/// `None` unless a row has prices.
pub(super) fn table(rows: &Lineup<'_>) -> Option<Table> {
    let summary = rows.summary;
    if !summary.has(ChainMetric::ResourceCost) {
        return None;
    }
    let mut figures = vec![("resources used", ChainMetric::ResourceCost)];
    if summary.has(ChainMetric::MiningCost) {
        figures.push(("of these, servers", ChainMetric::ServerCost));
        figures.push(("energy of mining", ChainMetric::MiningEnergy));
    }
    let titles = figures.iter().map(|(title, _)| *title).chain(["interest forgone on stake"]);
    let caption = "A year at equal attack capital, by assumed prices".to_owned();
    let mut table = rows.table("year", caption, titles.map(Column::figure).collect(), |member| {
        let cell = &summary.cells[member.index];
        let entries = figures.iter().map(|(_, id)| entry(cell, *id).unwrap_or(Entry::text("")));
        entries.chain([interest(cell)]).collect()
    });
    let of_rows = Vec::from_iter(rows.members.iter().map(|member| prices(&member.cell.assumed)));
    let mut shared = of_rows.first()?.clone();
    shared.retain(|price| of_rows.iter().all(|prices| prices.contains(price)));
    table.notes.push(format!("Assumed: {}.", shared.join("; ")));
    table.notes.push(NOT_ADDED.to_owned());
    Some(table)
}

const NOT_ADDED: &str = "Resources are servers that store a year's chain, and the electricity, wear \
                         and interest of mining machines. Stake ties up nothing real, so its \
                         interest stands apart. Mining and stake grow with the attacker's capital. \
                         Rewards and fees are transfers.";

/// A mean without an interval, which would hide that the prices decide it.
fn entry(cell: &CellSummary, id: ChainMetric) -> Option<Entry> {
    let mean = cell.figure(id)?.mean;
    Some(Entry { mean: Some(mean), ..Entry::text(&format::quantity(&Metric::of(id), mean)) })
}

fn interest(cell: &CellSummary) -> Entry {
    if let Some(entry) = entry(cell, ChainMetric::StakeInterest) {
        return entry;
    }
    if let Some(bonded) = entry(cell, ChainMetric::BondInterest) {
        return Entry::text(&format!("none; {} if bonded", bonded.text));
    }
    let reason = cell.unmeasured.get(ChainMetric::StakeInterest.spec().name);
    Entry::text(match reason.map(String::as_str) {
        Some(NO_BOUND) => "no known bound",
        Some(NO_PROTECTION) => "no protection",
        _ => "",
    })
}

fn prices(Assumptions { energy, security, .. }: &Assumptions) -> Vec<String> {
    let Some(it) = security else { return Vec::new() };
    vec![
        format!("an attacker must control {}", dollars(it.capital)),
        format!("interest is {}", percent(it.interest)),
        format!("miners cost {} per TH/s", dollars(it.miner_price)),
        format!("miners last {} years", number(it.miner_years)),
        format!("hashing takes {} J/TH", number(energy.joules_per_hash * 1e12)),
        format!("a kWh costs {}", dollars(it.electricity_price)),
        format!("a core {} an hour", dollars(it.core_price)),
        format!("a GB sent {}", dollars(it.traffic_price)),
        format!("a GB stored {} a month", dollars(it.storage_price)),
    ]
}
