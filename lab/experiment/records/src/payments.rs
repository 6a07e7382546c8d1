//! The table of all transactions.

use std::fmt::Write as _;
use std::iter;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_scenario::log::LoggedTx;
use synod_text::csv;

use crate::RunRecord;
use crate::nodes::header;

/// A transaction as its client saw it: its node and, once that node has committed it, the four
/// phases of the latency and the endorsement after it, in nanoseconds. A run has many, so they are
/// stored without names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientRecord(Option<u32>, Option<[u64; 4]>, Option<u64>);

impl ClientRecord {
    pub(crate) fn of(tx: &LoggedTx) -> Self {
        let nanos = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        let phases = tx.phases.map(|it| [it.accept, it.wait, it.agree, it.confirm].map(nanos));
        Self(tx.node.map(|node| node.0), phases, tx.phases.and_then(|it| it.endorsement).map(nanos))
    }

    /// The client's latency in seconds, unless its node has not committed the transaction.
    pub fn latency(&self) -> Option<f64> {
        self.1.map(|phases| seconds(phases.into_iter().fold(0, u64::saturating_add)))
    }

    /// The latency, its phases and the endorsement, in seconds.
    fn times(&self) -> impl Iterator<Item = Option<f64>> {
        let phases = (0..4).map(|index| self.1.map(|phases| seconds(phases[index])));
        iter::once(self.latency()).chain(phases).chain([self.2.map(seconds)])
    }
}

fn seconds(nanos: u64) -> f64 {
    nanos as f64 / 1e9
}

/// The columns after those of the axes. `docs/reference/metrics.md` explains them.
const COLUMNS: [&str; 11] = [
    "seed",
    "at",
    "took",
    "node",
    "region",
    "client_latency",
    "accept",
    "wait",
    "agree",
    "confirm",
    "endorsement",
];

/// The transactions of the measurement window as CSV, one line per transaction. Times are in
/// seconds, and what a transaction or its record lacks is empty.
pub fn payments_csv(axes: Vec<String>, records: &[RunRecord]) -> String {
    let mut text = csv(header(axes, &COLUMNS), iter::empty());
    // Only labels and regions need escapes, and many lines share them.
    let escaped =
        |fields: Vec<String>| csv(fields, iter::empty()).trim_end_matches('\n').to_owned();
    for record in records {
        let run = escaped(record.cell.iter().cloned().chain([record.seed.to_string()]).collect());
        let nodes =
            Vec::from_iter(record.nodes.iter().map(|it| escaped(it.fields()[..2].to_vec())));
        for (index, (at, took)) in record.payments.iter().enumerate() {
            let client = record.clients.get(index).copied().unwrap_or_default();
            let node = client.0.and_then(|node| nodes.get(node as usize));
            text += &run;
            push_times(&mut text, [Some(*at), *took]);
            text.extend([",", node.map_or(",", String::as_str)]);
            push_times(&mut text, client.times());
            text.push('\n');
        }
    }
    text
}

fn push_times(text: &mut String, times: impl IntoIterator<Item = Option<f64>>) {
    for time in times {
        text.push(',');
        if let Some(time) = time {
            write!(text, "{time}").expect("writing to a string does not fail");
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_scenario::log::NodeCosts;

    use super::*;

    #[test]
    fn each_transaction_has_a_line_with_the_escaped_labels_of_its_run() {
        let node = NodeCosts { region: Some("a,b".to_owned()), ..NodeCosts::default() };
        let earlier = RunRecord {
            cell: vec!["=a,b".to_owned()],
            seed: 7,
            payments: vec![(1.0, Some(0.25)), (2.5, None)],
            ..RunRecord::default()
        };
        let phases = [1_000_000, 2_000_000, 3_000_000, 0];
        let clients = vec![
            ClientRecord(Some(0), Some(phases), Some(500_000_000)),
            ClientRecord(Some(0), None, None),
        ];
        let record = RunRecord { clients, nodes: vec![node], ..earlier.clone() };
        assert_eq!(
            payments_csv(vec!["region".to_owned()], &[RunRecord::default(), earlier, record]),
            "region,seed,at,took,node,region_,client_latency,accept,wait,agree,confirm,endorsement\n\
             \"'=a,b\",7,1,0.25,,,,,,,,\n\
             \"'=a,b\",7,2.5,,,,,,,,,\n\
             \"'=a,b\",7,1,0.25,0,\"a,b\",0.006,0.001,0.002,0.003,0,0.5\n\
             \"'=a,b\",7,2.5,,0,\"a,b\",,,,,,\n"
        );
    }
}
