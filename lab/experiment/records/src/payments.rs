//! The table of all transactions.

use std::fmt::Write as _;
use std::iter;

use synod_text::csv;

use crate::RunRecord;

/// The transactions of the measurement window as CSV, one line per transaction. `at` is the time at
/// which a node acknowledged the transaction, and `took` is the time from then until it was
/// committed, both in seconds. `took` is empty if the transaction was not committed.
pub fn payments_csv(axes: Vec<String>, records: &[RunRecord]) -> String {
    let header = axes.into_iter().chain(["seed", "at", "took"].map(str::to_owned));
    let mut text = csv(header.collect(), iter::empty());
    for record in records {
        // Only the labels need escapes, and they are the same in all lines of a run.
        let labels = record.cell.iter().cloned().chain([record.seed.to_string()]);
        let run = csv(labels.collect(), iter::empty());
        let run = run.trim_end_matches('\n');
        for (at, took) in &record.payments {
            let written = match took {
                Some(took) => writeln!(text, "{run},{at},{took}"),
                None => writeln!(text, "{run},{at},"),
            };
            written.expect("writing to a string does not fail");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_transaction_has_a_line_with_the_escaped_labels_of_its_run() {
        let record = RunRecord {
            cell: vec!["=a,b".to_owned()],
            seed: 7,
            payments: vec![(1.0, Some(0.25)), (2.5, None)],
            ..RunRecord::default()
        };
        assert_eq!(
            payments_csv(vec!["case".to_owned()], &[RunRecord::default(), record]),
            "case,seed,at,took\n\"'=a,b\",7,1,0.25\n\"'=a,b\",7,2.5,\n"
        );
    }
}
