//! Searches for nodes, wallets, addresses, blocks and transactions.

use futures::{FutureExt as _, TryFutureExt as _};
use serde::Serialize;
use synod_ledger::{BlockId, Height, TxId};
use synod_node::api::types::{BlockRef, IdBeginning};

use crate::description::Nodes;
use crate::explorer::Explorer;
use crate::explorer::poll::Groups;
use crate::explorer::rows::{Owner, PAGE_ROWS};

#[derive(Serialize)]
pub(super) struct Matches {
    node: Option<NodeMatch>,
    addresses: Vec<Owner>,
    blocks: Groups<BlockMatch>,
    transactions: Groups<TransactionMatch>,
}

#[derive(Serialize)]
struct NodeMatch {
    name: String,
    /// Who gets its rewards. `None` for a light client.
    miner: Option<Owner>,
}

#[derive(PartialEq, Serialize)]
struct BlockMatch {
    id: BlockId,
    height: Option<Height>,
    /// If it was found by its height: whether it is in the main chain of these nodes.
    is_main: Option<bool>,
}

#[derive(PartialEq, Serialize)]
struct TransactionMatch {
    id: TxId,
}

impl Explorer {
    pub(super) async fn search(&self, nodes: &Nodes, text: &str) -> Matches {
        let mut blocks = Groups::new();
        let mut transactions = Groups::new();
        let key = without_label(text);
        if let Some(height) = height(key) {
            for (peer, headers) in self.headers(BlockRef::Height(height)).await {
                for header in headers {
                    let is_main = Some(header.active);
                    blocks.add(peer, BlockMatch { id: header.id, height: Some(height), is_main });
                }
            }
        }
        if let Some(beginning) = &id_beginning(key) {
            let peers = self.poll.all();
            let answers =
                self.poll.ask_each(peers, |peer| peer.client.ids(beginning).err_into().boxed());
            for (peer, ids) in answers.await {
                for id in ids.blocks {
                    blocks.add(peer, BlockMatch { id, height: None, is_main: None });
                }
                for id in ids.transactions {
                    transactions.add(peer, TransactionMatch { id });
                }
            }
        }
        let node =
            nodes.find(&text.to_lowercase()).map(|index| &nodes[index]).map(|node| NodeMatch {
                name: node.name.clone(),
                miner: (!node.light).then(|| self.names.owner(node.miner)),
            });
        Matches { node, addresses: self.owners(text), blocks, transactions }
    }

    /// The address or wallet that `text` names, or else the wallets whose name or address starts
    /// with `text`.
    fn owners(&self, text: &str) -> Vec<Owner> {
        if let Ok(address) = text.parse() {
            return vec![self.names.owner(address)];
        }
        let wallets = self.names.wallets();
        if let Some(named) = wallets.iter().find(|owner| owner.wallet.as_deref() == Some(text)) {
            return vec![named.clone()];
        }
        let text = text.trim_end_matches(['.', '…']).to_lowercase();
        let begins_so = |name: &str| !text.is_empty() && name.to_lowercase().starts_with(&text);
        let found = wallets.into_iter().filter(|owner| {
            owner.wallet.as_deref().is_some_and(begins_so) || begins_so(&owner.address.to_string())
        });
        found.take(PAGE_ROWS as usize).collect()
    }
}

/// The height or id in a text such as `block 3`, `#3` or `tx 12cd`. The page itself writes
/// `block 3 (12cd)`, where the id tells which.
fn without_label(text: &str) -> &str {
    let mut rest = text;
    for label in ["block", "height", "transaction", "tx", "#"] {
        if let Some((start, after)) = rest.split_at_checked(label.len())
            && start.eq_ignore_ascii_case(label)
        {
            rest = after.trim_start();
        }
    }
    let in_brackets = rest.strip_suffix(')').and_then(|it| it.split_once('('));
    in_brackets.map_or(rest, |(_, id)| id)
}

/// Parses a height. Digits with leading zeros are not a height, but the prefix of a mined block's
/// id.
fn height(text: &str) -> Option<Height> {
    let digits = text.replace(',', "");
    digits.parse().ok().filter(|height: &u64| height.to_string() == digits).map(Height)
}

/// Parses an id prefix. For a UTXO, `ID:INDEX`, returns the prefix of its transaction's id.
fn id_beginning(text: &str) -> Option<IdBeginning> {
    if text.len() < NUMERIC_ID_DIGITS_MIN && height(text).is_some() {
        return None;
    }
    let text = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")).unwrap_or(text);
    let utxo = text.split_once(':').filter(|(_, index)| index.parse::<u32>().is_ok());
    utxo.map_or(text, |(id, _)| id).parse().ok()
}

/// The minimum number of digits for a number to be searched as an id prefix too. A shorter number
/// is only a height, because many ids would start with it by chance.
const NUMERIC_ID_DIGITS_MIN: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_a_height_the_beginning_of_an_id_both_or_neither() {
        for (text, expected_height, expected_id) in [
            ("0", Some(0), None),
            ("999", Some(999), None),
            ("1000", Some(1_000), Some("1000")),
            ("1,000", Some(1_000), None),
            ("007", None, Some("007")),
            ("12CD:2", None, Some("12cd")),
            ("12cd:x", None, None),
            ("Block 3", Some(3), None),
            ("#3", Some(3), None),
            ("block #3", Some(3), None),
            ("block 3 (12cd)", None, Some("12cd")),
            ("tx 0x12cd:2", None, Some("12cd")),
            ("0x3", None, Some("3")),
            ("block", None, None),
            ("+7", None, None),
            ("<b>", None, None),
            ("", None, None),
        ] {
            let key = without_label(text);
            assert_eq!(height(key), expected_height.map(Height), "{text}");
            let id = id_beginning(key).map(|id| id.to_string());
            assert_eq!(id.as_deref(), expected_id, "{text}");
        }
    }
}
