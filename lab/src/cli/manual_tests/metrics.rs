//! The manual's tables of metrics, which are made from the table in the code.

use std::fs;

use synod_scenario::metrics::{AttackMetric, ChainMetric, MetricSpec, SearchMetric};

use super::root;

/// With `SYNOD_WRITE_METRICS=1`, this test writes the tables.
#[test]
fn the_manual_lists_the_metrics_of_the_table() {
    let path = root().join("docs/reference/metrics.md");
    let text = fs::read_to_string(&path).expect("the page can be read");
    let (introduction, written) = text.split_once(FIRST_HEADING).expect("the page has the heading");
    let chains = |has: fn(ChainMetric) -> bool| {
        table(ChainMetric::ALL.iter().filter(|it| has(**it)).map(|it| it.spec()))
    };
    let tables = format!(
        "{}\n## Chains, simulated only\n\n{}\n## Chains, real only\n\n{}\n## Searches\n\n{}\n\
         ## Attacks\n\n{}",
        chains(|it| it.is_simulated() && it.is_real()),
        chains(|it| !it.is_real()),
        chains(|it| !it.is_simulated()),
        table(SearchMetric::ALL.iter().map(|it| it.spec())),
        table(AttackMetric::ALL.iter().map(|it| it.spec())),
    );
    if std::env::var_os("SYNOD_WRITE_METRICS").is_some() {
        fs::write(path, [introduction, FIRST_HEADING, &tables].concat()).expect("it is writable");
        return;
    }
    assert_eq!(written, tables, "run this test with SYNOD_WRITE_METRICS=1 to update the page");
}

const FIRST_HEADING: &str = "## Chains, on both backends\n\n";

fn table(metrics: impl Iterator<Item = MetricSpec>) -> String {
    let mut text = "| Metric | Unit | Definition |\n|---|---|---|\n".to_owned();
    for MetricSpec { name, unit, about, .. } in metrics {
        text += &format!("| `{name}` | {} | {about} |\n", unit.symbol());
    }
    text
}
