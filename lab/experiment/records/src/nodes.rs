//! The table of all nodes.

use synod_scenario::log::NodeCosts;
use synod_text::csv;

use crate::RunRecord;

/// The costs of the nodes within the measurement window as CSV, one line per run and node.
pub fn nodes_csv(axes: Vec<String>, records: &[RunRecord]) -> String {
    let rows = records.iter().flat_map(|record| {
        let run = || record.cell.iter().cloned().chain([record.seed.to_string()]);
        record.nodes.iter().map(move |node| run().chain(node.fields()).collect())
    });
    csv(header(axes, &[&["seed"], &NodeCosts::COLUMNS[..]].concat()), rows)
}

/// The axes and then the columns. A column with the name of an axis gets a `_` at its end.
pub(crate) fn header(mut axes: Vec<String>, columns: &[&str]) -> Vec<String> {
    for column in columns {
        let is_taken = axes.iter().any(|axis| axis == column);
        axes.push(format!("{column}{}", if is_taken { "_" } else { "" }));
    }
    axes
}
