//! Asks the nodes what became of a transaction, and why.
//!
//! One node decides the outcome, by its chain and its mempool. That node may never have seen the
//! branch on which the transaction was confirmed, so other nodes can be asked as well.

use std::time::Duration;

use futures::future::join_all;
use serde::Serialize;
use synod_ledger::{Tx, TxId};
use synod_node::api::client::{Client, ClientError};
use synod_node::api::lookup;
use synod_node::api::types::{
    AbandonedBlock, IdBeginning, TransactionInfo, TransactionOutcome, TransactionStatus,
};
use tokio::time::timeout;

use crate::error::LocalnetError;
use crate::network::Network;
use crate::query::reach::ReachablePeer;
use crate::query::transaction_proof::{self, Verified};
use crate::query::transactions::until_indexed;

/// What the nodes know of a transaction.
#[derive(Clone, Debug)]
pub struct TransactionReport {
    /// The transaction as the node describes it. It counts as reversed if it is conflicted there,
    /// and another node has reversed it.
    pub info: TransactionInfo,
    /// Whether it is confirmed, with a valid Merkle proof.
    pub is_proven: bool,
    /// Why the node would refuse a transaction that it has not seen.
    pub refusal: Option<String>,
    /// The other nodes that know the transaction. Empty if the transaction is confirmed, because
    /// the other nodes are then not asked.
    pub other_nodes: Vec<Sighting>,
}

/// A transaction as another node sees it.
#[derive(Clone, Debug, Serialize)]
pub struct Sighting {
    /// The node's name.
    pub peer: String,
    /// The status at that node.
    pub status: TransactionStatus,
    /// The blocks that confirmed the transaction at that node until a reorganisation replaced them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub taken_back: Vec<AbandonedBlock>,
    #[serde(skip)]
    outcome: TransactionOutcome,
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
        let report = self.report_unseen(&tx, &answers).await?;
        if report.info.outcome != TransactionOutcome::Unknown {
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
                self.report_unseen(tx, &self.ask_others(tx.id()).await).await
            }
            answer => Ok(self.report_known(answer?).await),
        }
    }

    async fn report_known(&self, Verified { info, root }: Verified) -> TransactionReport {
        let other_nodes = match info.status {
            TransactionStatus::Confirmed => Vec::new(),
            _ => sightings(&self.ask_others(info.id).await),
        };
        let info = TransactionInfo { outcome: outcome_among(&info, &other_nodes), ..info };
        TransactionReport { info, is_proven: root.is_some(), refusal: None, other_nodes }
    }

    async fn report_unseen(
        &self,
        tx: &Tx,
        answers: &[Answer],
    ) -> Result<TransactionReport, LocalnetError> {
        let client = &self.peer.client;
        let other_nodes = sightings(answers);
        // A light client cannot check a transaction, and so names no reason.
        if self.peer.status.light {
            let info = lookup::unknown(tx);
            return Ok(TransactionReport { info, is_proven: false, refusal: None, other_nodes });
        }
        let failed = |error| self.peer.error(error);
        let info = until_indexed(|| client.transaction_status(tx)).await.map_err(failed)?;
        let refusal = client.check(tx).await.map_err(failed)?.reason.map(|it| it.message);
        let info = TransactionInfo { outcome: outcome_among(&info, &other_nodes), ..info };
        Ok(TransactionReport { info, is_proven: false, refusal, other_nodes })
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

impl Sighting {
    pub(crate) fn of(peer: &str, info: &TransactionInfo) -> Self {
        Self {
            peer: peer.to_owned(),
            status: info.status,
            taken_back: info.taken_back.clone(),
            outcome: info.outcome,
        }
    }
}

/// A node's name, and what it knows of a transaction.
type Answer = (String, TransactionInfo);

fn sightings(answers: &[Answer]) -> Vec<Sighting> {
    answers.iter().map(|(peer, info)| Sighting::of(peer, info)).collect()
}

/// A node's outcome, with what other nodes add: only those that have followed a transaction's block
/// know that it was reversed.
pub(crate) fn outcome_among(info: &TransactionInfo, others: &[Sighting]) -> TransactionOutcome {
    let was_confirmed = others.iter().any(|other| other.outcome == TransactionOutcome::Reversed);
    match info.outcome {
        TransactionOutcome::Conflicted if was_confirmed => TransactionOutcome::Reversed,
        outcome => outcome,
    }
}

/// Whether a node has answered that it does not know a transaction.
pub(crate) fn is_unknown(error: &LocalnetError) -> bool {
    let LocalnetError::Api { source: ClientError::Api(error), .. } = error else { return false };
    error.status == 404
}

/// How long another node may take to answer, so that a hung node does not hold up the report.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests {
    use synod_ledger::{BlockId, Height, Payment};

    use super::*;

    #[test]
    fn a_fork_at_another_node_reverses_a_transaction_only_if_it_has_lost_there() {
        let info = lookup::conflicted(&Tx::from(Payment::default()));
        for (status, expected) in [
            (TransactionStatus::Confirmed, TransactionOutcome::Conflicted),
            (TransactionStatus::Conflicted, TransactionOutcome::Reversed),
            (TransactionStatus::Pending, TransactionOutcome::Conflicted),
        ] {
            let taken_back = vec![AbandonedBlock { height: Height(1), block: BlockId::default() }];
            let there = TransactionInfo { status, taken_back, ..info.clone() }.judged();
            let other = Sighting::of("peer2", &there);
            assert_eq!(outcome_among(&info, &[other]), expected, "{status:?}");
        }
    }
}
