//! Completes ids that are abbreviated to their first digits, as tables show them.

use std::fmt::Display;

use synod_ledger::{BlockId, TxId};
use synod_machine::Bytes;
use synod_node::api::client::{ApiError, ClientError};
use synod_node::api::types::{FindQuestion, IdBeginning, MatchingIds};

use crate::error::LocalnetError;
use crate::query::reach::ReachablePeer;

impl ReachablePeer {
    /// The id of the only block, on any branch, whose id starts with `beginning`.
    pub async fn block_id(&self, beginning: &IdBeginning) -> Result<BlockId, LocalnetError> {
        match beginning.whole() {
            Some(id) => Ok(BlockId(id)),
            None => self.only("block", beginning, self.matching_ids(beginning).await?.blocks),
        }
    }

    /// The id of the only transaction whose id starts with `beginning`.
    pub(crate) async fn transaction_id(
        &self,
        beginning: &IdBeginning,
    ) -> Result<TxId, LocalnetError> {
        match beginning.whole() {
            Some(id) => Ok(TxId(id)),
            None => self.only(
                "transaction",
                beginning,
                self.matching_ids(beginning).await?.transactions,
            ),
        }
    }

    async fn matching_ids(&self, beginning: &IdBeginning) -> Result<MatchingIds, LocalnetError> {
        self.client.ids(beginning).await.map_err(|error| self.error(error))
    }

    /// Returns the only id in `ids`. Several ids are an error. An empty list gives the error that
    /// the node returns for an unknown full id.
    fn only<T: Copy + Display>(
        &self,
        kind: &str,
        beginning: &IdBeginning,
        ids: Vec<T>,
    ) -> Result<T, LocalnetError> {
        let (status, code, message) = match ids.as_slice() {
            [id] => return Ok(*id),
            [] => (
                404,
                format!("unknown_{kind}"),
                format!("this node has no {kind} whose id begins with {beginning}"),
            ),
            several => (409, "ambiguous_id".to_owned(), ambiguous(kind, beginning, several)),
        };
        Err(self.error(ClientError::Api(ApiError { status, code, message, hint: None })))
    }
}

/// Completes `beginning` to the hash of an item that one of `peers` shares. `None` if no item
/// matches.
pub async fn shared_item(
    peers: &[ReachablePeer],
    beginning: &IdBeginning,
) -> Result<Option<Bytes<32>>, LocalnetError> {
    if let Some(hash) = beginning.whole() {
        return Ok(Some(hash));
    }
    match known_ids(peers, beginning).await?.items.as_slice() {
        [] => Ok(None),
        [hash] => Ok(Some(*hash)),
        several => {
            Err(LocalnetError::InvalidRequest { message: ambiguous("item", beginning, several) })
        }
    }
}

/// Builds the overlay query for the only item, block or transaction that one of `peers` knows and
/// whose id starts with `beginning`. Overlays look up blocks and transactions by name, with the id
/// as the name. If nothing matches, a full id is taken as an item's hash, and a prefix gives
/// `None`.
pub async fn question_about(
    peers: &[ReachablePeer],
    beginning: &IdBeginning,
) -> Result<Option<FindQuestion>, LocalnetError> {
    let MatchingIds { blocks, items, transactions } = known_ids(peers, beginning).await?;
    let names =
        blocks.iter().map(ToString::to_string).chain(transactions.iter().map(ToString::to_string));
    let questions: Vec<_> =
        items.into_iter().map(FindQuestion::Hash).chain(names.map(FindQuestion::Name)).collect();
    match questions.as_slice() {
        [] => Ok(beginning.whole().map(FindQuestion::Hash)),
        [question] => Ok(Some(question.clone())),
        several => {
            let message = format!("{} ids begin with {beginning}; give more digits", several.len());
            Err(LocalnetError::InvalidRequest { message })
        }
    }
}

/// The ids that start with `beginning` at any of the nodes, without duplicates.
async fn known_ids(
    peers: &[ReachablePeer],
    beginning: &IdBeginning,
) -> Result<MatchingIds, LocalnetError> {
    let mut known = MatchingIds::default();
    for peer in peers {
        let MatchingIds { blocks, items, transactions } = peer.matching_ids(beginning).await?;
        known.blocks.extend(blocks);
        known.items.extend(items);
        known.transactions.extend(transactions);
    }
    fn unique<T: Ord>(ids: &mut Vec<T>) {
        ids.sort();
        ids.dedup();
    }
    unique(&mut known.blocks);
    unique(&mut known.items);
    unique(&mut known.transactions);
    Ok(known)
}

fn ambiguous(kind: &str, beginning: &IdBeginning, ids: &[impl Display]) -> String {
    let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
    format!("several {kind}s begin with {beginning}: {}", ids.join(", "))
}
