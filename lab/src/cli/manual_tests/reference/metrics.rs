//! The page of metrics, from their table in the code.

use synod_scenario::metrics::{AttackMetric, ChainMetric, MetricSpec, SearchMetric};

use super::text::{Markdown, escape};

pub(super) fn page() -> String {
    let chains = |has: fn(ChainMetric) -> bool| {
        Vec::from_iter(ChainMetric::ALL.iter().filter(|it| has(**it)).map(|it| it.spec()))
    };
    let sections = [
        ("Chains, on both backends", chains(|it| it.is_simulated() && it.is_real())),
        ("Chains, simulated only", chains(|it| !it.is_real())),
        ("Chains, real only", chains(|it| !it.is_simulated())),
        ("Searches", SearchMetric::ALL.iter().map(|it| it.spec()).collect()),
        ("Attacks", AttackMetric::ALL.iter().map(|it| it.spec()).collect()),
    ];
    let row = |MetricSpec { name, unit, about, .. }| {
        [format!("`{name}`"), unit.symbol().to_owned(), escape(about)]
    };
    let mut page = Markdown::default();
    for (title, metrics) in sections {
        page.heading(2, title);
        page.table(["Metric", "Unit", "Definition"], metrics.into_iter().map(row));
    }
    page.finish()
}
