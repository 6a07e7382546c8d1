//! The double spends and reversed transactions that `mempool` and `tx list` report.

use std::fmt::Write as _;

use serde_json::{Value, json};
use synod_ledger::{Address, TxId};
use synod_localnet::query::reach::ReachablePeer;
use synod_node::api::types::{ConflictInfo, ConflictedQuery, TransactionOutcome};
use synod_text::counted;

use crate::shell::short;

/// The latest transactions that a node had confirmed, and that have lost to a double spend.
pub(in crate::cli) struct Reversed(Vec<TxId>);

impl Reversed {
    /// Asks for all of them, or for those from or to an address.
    pub(in crate::cli) async fn at(peer: &ReachablePeer, address: Option<Address>) -> Self {
        let query = ConflictedQuery { address, ..ConflictedQuery::default() };
        // A light client or a reorganising node has no list, and the rest of its answer holds.
        let list = peer.client.conflicted(query).await.unwrap_or_default();
        let reversed =
            list.transactions.iter().filter(|info| info.outcome == TransactionOutcome::Reversed);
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

/// The paragraph about the double spends that a node has noticed, of which it has `total`.
pub(in crate::cli) fn conflicts_text(listed: &[ConflictInfo], total: u64) -> String {
    if total == 0 {
        return String::new();
    }
    let mut text = format!("\n\n{} detected:", counted(total, "double spend"));
    for ConflictInfo { coin, kept, seen } in listed {
        let utxo = format!("{}:{}", coin.tx, coin.index);
        let _ = write!(text, "\n  UTXO {utxo}: kept {}, dropped {}", short(kept), short(seen));
    }
    if total > listed.len() as u64 {
        text += "\n  the node has later ones; raise --limit";
    }
    text
}
