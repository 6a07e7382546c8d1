//! The double spends and reversed transactions that `mempool` and `tx list` report.

use std::fmt::Write as _;

use serde_json::{Value, json};
use synod_ledger::{Address, TxId};
use synod_localnet::query::reach::ReachablePeer;
use synod_node::api::types::{ConflictInfo, ConflictedQuery};
use synod_text::counted;

use crate::shell::short;

/// The latest transactions that a node had confirmed, and that have lost to a double spend.
pub(in crate::cli) struct Reversed(Vec<TxId>);

impl Reversed {
    /// Asks for all of them, or for those from or to an address.
    pub(in crate::cli) async fn at(peer: &ReachablePeer, address: Option<Address>) -> Self {
        let query = ConflictedQuery { address, ..ConflictedQuery::default() };
        // A node of an earlier release lacks the route, and the rest of its answer still holds.
        let list = peer.client.conflicted(query).await.unwrap_or_default();
        let reversed = list.transactions.iter().filter(|info| !info.taken_back.is_empty());
        Self(reversed.map(|info| info.id).collect())
    }

    /// Adds the field `reversed` to a command's result, if there are any.
    pub(in crate::cli) fn add_to(&self, value: &mut Value) {
        if !self.0.is_empty() {
            value["reversed"] = json!(self.0);
        }
    }

    /// A paragraph after an empty line, or nothing.
    pub(in crate::cli) fn text(&self) -> String {
        if self.0.is_empty() {
            return String::new();
        }
        let ids: Vec<String> = self.0.iter().map(ToString::to_string).collect();
        format!("\n\nrecently reversed (`synod tx show` says why):\n  {}", ids.join("\n  "))
    }
}

/// The paragraph about a mempool's records of conflicts, of which it has `total`. It records a pair
/// again when a block confirms the transaction that it had refused, so only the last record counts.
pub(in crate::cli) fn conflicts_text(records: &[ConflictInfo], total: u64) -> String {
    if total == 0 {
        return String::new();
    }
    let mut latest: Vec<&ConflictInfo> = Vec::new();
    for record in records {
        let pair = [record.kept, record.seen];
        latest.retain(|earlier| !(pair.contains(&earlier.kept) && pair.contains(&earlier.seen)));
        latest.push(record);
    }
    let mut text = format!("\n\n{} detected:", counted(latest.len(), "double spend"));
    for ConflictInfo { coin, kept, seen } in latest {
        let utxo = format!("{}:{}", coin.tx, coin.index);
        let _ = write!(text, "\n  UTXO {utxo}: kept {}, dropped {}", short(kept), short(seen));
    }
    if total > records.len() as u64 {
        text += "\n  the node has later records; raise --limit";
    }
    text
}

#[cfg(test)]
mod tests {
    use synod_node::api::types::CoinRef;

    use super::*;

    #[test]
    fn a_double_spend_is_listed_once_with_its_last_winner() {
        let [first, second] =
            ["1", "2"].map(|digit| digit.repeat(64).parse::<TxId>().expect("an id"));
        let coin = CoinRef { tx: TxId::default(), index: 0 };
        let records = [
            ConflictInfo { coin, kept: first, seen: second },
            ConflictInfo { coin, kept: second, seen: first },
        ];
        let text = conflicts_text(&records, 2);
        assert!(text.contains("1 double spend detected"), "{text}");
        assert!(text.ends_with("kept 222222222222, dropped 111111111111"), "{text}");
        assert!(conflicts_text(&records, 3).ends_with("raise --limit"));
    }
}
