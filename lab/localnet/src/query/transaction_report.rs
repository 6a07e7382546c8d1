//! Finds out what became of a transaction, and why.
//!
//! One node decides the outcome, by its chain and its mempool. That node may never have seen the
//! branch on which the transaction was confirmed, so other nodes can be asked as well.

use std::time::Duration;

use futures::future::join_all;
use serde::Serialize;
use synod_collections::Collect;
use synod_ledger::{Height, Tx, TxId};
use synod_node::api::client::{Client, ClientError};
use synod_node::api::types::{
    AbandonedBlock, CoinRef, ConflictInfo, IdBeginning, MempoolQuery, Spender, TransactionInfo,
    TransactionStatus,
};
use tokio::time::timeout;

use crate::error::LocalnetError;
use crate::network::Network;
use crate::query::reach::ReachablePeer;
use crate::query::transaction_proof::{self, Verified};

/// What became of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    /// It is in a block of the main chain, which a reorganisation could still replace.
    Confirmed,
    /// It cannot be confirmed on this chain, because a UTXO that it spends is gone or taken.
    Conflicted,
    /// Validators have made its block final.
    Final,
    /// It waits in the mempool.
    Pending,
    /// It is conflicted, although it was confirmed before a reorganisation.
    Reversed,
    /// The node has not seen it, and knows nothing that conflicts with it.
    Unknown,
}

/// What the nodes know of a transaction.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TransactionReport {
    /// What became of it.
    pub outcome: Outcome,
    /// The transaction as the node describes it. Its `status` means nothing if the outcome is
    /// unknown.
    pub info: TransactionInfo,
    /// Whether it is confirmed, with a valid Merkle proof.
    pub is_proven: bool,
    /// The conflicting transaction, if there is a double spend.
    pub conflict: Option<Conflict>,
    /// Why the node would refuse a transaction that it has not seen.
    pub refusal: Option<String>,
    /// The other nodes that know the transaction. Empty if the transaction is confirmed, because
    /// the other nodes are then not asked.
    pub other_nodes: Vec<Sighting>,
    /// Why the search for a conflict has failed.
    pub(crate) search_error: Option<ClientError>,
}

/// Another transaction that spends the same UTXO.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Conflict {
    /// Its id.
    pub id: TxId,
    /// The UTXO that both spend.
    pub utxo: CoinRef,
    /// Whether it is confirmed or pending.
    pub status: TransactionStatus,
    /// Whether its block is final.
    pub is_final: bool,
    /// The height of its block.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub height: Option<Height>,
}

/// A transaction as another node sees it.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Sighting {
    /// The node's name.
    pub peer: String,
    /// The status at that node.
    pub status: TransactionStatus,
    /// The blocks that confirmed the transaction at that node until a reorganisation replaced them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub taken_back: Vec<AbandonedBlock>,
}

/// The nodes that are asked about a transaction.
#[derive(Debug)]
pub struct Inquiry<'a> {
    peer: &'a ReachablePeer,
    others: Vec<(String, Client)>,
}

impl<'a> Inquiry<'a> {
    /// Asks `peer`, and the other full nodes of `network` if one is given.
    pub fn new(peer: &'a ReachablePeer, network: Option<&Network>) -> Self {
        let mut others = Vec::new();
        if let Some(network) = network {
            let full = network.nodes().full();
            for index in network.ready(&full) {
                others.push((network.nodes()[index].name.clone(), network.client(index)));
            }
        }
        others.retain(|(name, _)| *name != peer.name);
        Self { peer, others }
    }

    /// Reports on the transaction whose id starts with `beginning`. It is an error if the outcome
    /// is unknown.
    pub async fn by_id(&self, beginning: &IdBeginning) -> Result<TransactionReport, LocalnetError> {
        let id = match self.peer.transaction_id(beginning).await {
            Err(error) if is_unknown(&error) => self.id_elsewhere(beginning).await.ok_or(error)?,
            id => id?,
        };
        let mut error = match self.peer.verified_transaction(id).await {
            Err(error) if is_unknown(&error) => error,
            answer => return Ok(self.report_known(answer?).await),
        };
        let answers = self.ask_others(id).await;
        let chain = self.peer.status.chain.id;
        let payment = answers.iter().find_map(|(_, info)| info.payment.as_ref());
        let Some(tx) = payment.map(|payment| payment.to_tx(chain)) else { return Err(error) };
        let report = self.peer.report_unseen(&tx, sightings(&answers)).await;
        if report.outcome != Outcome::Unknown {
            return Ok(report);
        }
        if let LocalnetError::Api { source: ClientError::Api(refusal), .. } = &mut error {
            let other = &report.other_nodes[0].peer;
            refusal.hint = Some(format!("{other} knows it; ask that node with `--peer {other}`"));
        }
        Err(error)
    }

    /// Reports on a signed transaction, even if no node has seen it.
    pub async fn by_content(&self, tx: &Tx) -> Result<TransactionReport, LocalnetError> {
        match self.peer.verified_transaction(tx.id()).await {
            Err(error) if is_unknown(&error) => {
                Ok(self.peer.report_unseen(tx, sightings(&self.ask_others(tx.id()).await)).await)
            }
            answer => Ok(self.report_known(answer?).await),
        }
    }

    async fn report_known(&self, known: Verified) -> TransactionReport {
        let other_nodes = match known.info.status {
            TransactionStatus::Confirmed => Vec::new(),
            TransactionStatus::Conflicted | TransactionStatus::Pending => {
                sightings(&self.ask_others(known.info.id).await)
            }
        };
        self.peer.report_known(known, other_nodes).await
    }

    /// The answers of the other nodes that know the transaction.
    async fn ask_others(&self, id: TxId) -> Vec<Answer> {
        let chain = self.peer.status.chain.id;
        let answers = self.others.iter().map(async |(name, client)| {
            let info = timeout(ANSWER_TIME_MAX, client.transaction(id)).await.ok()?.ok()?;
            let is_valid = info.id == id && transaction_proof::check(&info, chain, None).is_ok();
            is_valid.then(|| (name.clone(), info))
        });
        join_all(answers).await.into_iter().flatten().collect()
    }

    /// Completes an id prefix at the other nodes. `None` unless exactly one id matches.
    async fn id_elsewhere(&self, beginning: &IdBeginning) -> Option<TxId> {
        let answers = self.others.iter().map(async |(_, client)| {
            Some(timeout(ANSWER_TIME_MAX, client.ids(beginning)).await.ok()?.ok()?.transactions)
        });
        let ids: Vec<TxId> = join_all(answers).await.into_iter().flatten().flatten().collect();
        ids.first().copied().filter(|first| ids.iter().all(|id| id == first))
    }
}

/// Looks up a transaction, or the one that has replaced it and pays the same.
pub(crate) async fn transaction_or_bump(
    client: &Client,
    id: TxId,
) -> Result<TransactionInfo, ClientError> {
    let info = client.transaction(id).await?;
    match info.conflicts_with {
        Some(other) if other.pays_the_same => {
            let bump = client.transaction(other.id).await?;
            // It may have been replaced in turn, which the next lookup shows.
            Ok(match bump.status {
                TransactionStatus::Conflicted => {
                    TransactionInfo { status: TransactionStatus::Pending, ..bump }
                }
                TransactionStatus::Confirmed | TransactionStatus::Pending => bump,
            })
        }
        Some(_) | None => Ok(info),
    }
}

impl ReachablePeer {
    /// Reports on a transaction that this node knows.
    pub(crate) async fn report_known(
        &self,
        Verified { info, root }: Verified,
        other_nodes: Vec<Sighting>,
    ) -> TransactionReport {
        let search = match &info.payment {
            Some(payment) if info.status == TransactionStatus::Conflicted => {
                self.find_conflict(&payment.to_tx(self.status.chain.id)).await
            }
            Some(_) | None => Ok(None),
        };
        TransactionReport {
            outcome: outcome(&info, &other_nodes),
            info,
            is_proven: root.is_some(),
            conflict: search.clone().unwrap_or_default(),
            refusal: None,
            other_nodes,
            search_error: search.err(),
        }
    }

    /// Reports on a transaction that this node has not seen.
    pub(crate) async fn report_unseen(
        &self,
        tx: &Tx,
        other_nodes: Vec<Sighting>,
    ) -> TransactionReport {
        let info = synod_node::api::lookup::conflicted(tx);
        // A light client cannot check a transaction, and so names no reason.
        let checked = self.client.check(tx).await.ok();
        let refusal = checked.and_then(|checked| checked.reason).map(|reason| reason.message);
        let search = if refusal.is_some() { self.find_conflict(tx).await } else { Ok(None) };
        let conflict = search.clone().unwrap_or_default();
        let outcome =
            if conflict.is_some() { outcome(&info, &other_nodes) } else { Outcome::Unknown };
        TransactionReport {
            outcome,
            info,
            is_proven: false,
            conflict,
            refusal,
            other_nodes,
            search_error: search.err(),
        }
    }

    /// Finds a confirmed or pending transaction that spends one of the UTXOs of `tx`. Searches the
    /// double spends that the node has noticed first, because that needs no index.
    async fn find_conflict(&self, tx: &Tx) -> Result<Option<Conflict>, ClientError> {
        let spent: Vec<CoinRef> = (tx.inputs.iter())
            .map(|input| CoinRef { tx: input.coin.tx, index: input.coin.index })
            .collect();
        let mempool = self.client.mempool(MempoolQuery { limit: Some(SEARCHED_MAX) }).await?;
        for ConflictInfo { coin: utxo, kept: id, .. } in mempool.conflicts {
            if id != tx.id()
                && spent.contains(&utxo)
                && let Ok(TransactionInfo { status, is_final, height, .. }) =
                    self.client.transaction(id).await
                && status != TransactionStatus::Conflicted
            {
                return Ok(Some(Conflict { id, utxo, status, is_final, height }));
            }
        }
        let parents = spent.iter().map(|utxo| utxo.tx).collect_set();
        for parent in parents {
            for Spender { output, tx: id, height, .. } in
                self.client.spenders(parent).await?.spenders
            {
                let utxo = CoinRef { tx: parent, index: output };
                if id == tx.id() || !spent.contains(&utxo) {
                    continue;
                }
                let status = match height {
                    Some(_) => TransactionStatus::Confirmed,
                    None => TransactionStatus::Pending,
                };
                let is_final = self.client.transaction(id).await.is_ok_and(|info| info.is_final);
                return Ok(Some(Conflict { id, utxo, status, is_final, height }));
            }
        }
        Ok(None)
    }
}

impl Sighting {
    pub(crate) fn of(peer: &str, info: &TransactionInfo) -> Self {
        Self { peer: peer.to_owned(), status: info.status, taken_back: info.taken_back.clone() }
    }
}

/// A node's name, and what it knows of a transaction.
type Answer = (String, TransactionInfo);

fn sightings(answers: &[Answer]) -> Vec<Sighting> {
    answers.iter().map(|(peer, info)| Sighting::of(peer, info)).collect()
}

pub(crate) fn outcome(info: &TransactionInfo, other_nodes: &[Sighting]) -> Outcome {
    // The replies of f + 1 validators can arrive before the block.
    if info.is_final || info.replies.is_some() {
        return Outcome::Final;
    }
    // After an ordinary fork, a node confirms the transaction again. So a replaced block counts as
    // a reversal only if the transaction is now conflicted at that node.
    let has_reversed = |node: &Sighting| {
        node.status == TransactionStatus::Conflicted && !node.taken_back.is_empty()
    };
    let was_confirmed = !info.taken_back.is_empty() || other_nodes.iter().any(has_reversed);
    match info.status {
        TransactionStatus::Confirmed => Outcome::Confirmed,
        TransactionStatus::Conflicted if was_confirmed => Outcome::Reversed,
        TransactionStatus::Conflicted => Outcome::Conflicted,
        TransactionStatus::Pending => Outcome::Pending,
    }
}

/// Whether a node has answered that it does not know a transaction.
pub(crate) fn is_unknown(error: &LocalnetError) -> bool {
    let LocalnetError::Api { source: ClientError::Api(error), .. } = error else { return false };
    error.status == 404
}

/// The maximum number of noticed double spends that are searched for a conflict.
const SEARCHED_MAX: u32 = 1_000;
/// How long another node may take to answer, so that a hung node does not hold up the report.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests {
    use synod_ledger::{BlockId, Payment};

    use super::*;

    #[test]
    fn a_fork_at_another_node_reverses_a_transaction_only_if_it_has_lost_there() {
        let info = synod_node::api::lookup::conflicted(&Tx::from(Payment::default()));
        for (status, expected) in [
            (TransactionStatus::Confirmed, Outcome::Conflicted),
            (TransactionStatus::Conflicted, Outcome::Reversed),
            (TransactionStatus::Pending, Outcome::Conflicted),
        ] {
            let taken_back = vec![AbandonedBlock { height: Height(1), block: BlockId::default() }];
            let other = Sighting { peer: "peer2".to_owned(), status, taken_back };
            assert_eq!(outcome(&info, &[other]), expected, "{status:?}");
        }
    }
}
