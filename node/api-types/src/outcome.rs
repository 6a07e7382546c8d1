//! What became of a transaction, and when a wait for it is over.
//!
//! A node applies both rules, and every command, page and client reads its answer.

use serde::{Deserialize, Serialize};
use synod_ledger::{Height, TxId};
use utoipa::{IntoParams, ToSchema};

use super::transactions::{CoinRef, TransactionInfo};

/// The status of a transaction, according to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum TransactionStatus {
    /// It is in a block of the main chain.
    Confirmed,
    /// Another transaction spends one of its UTXOs, so it cannot be confirmed on this chain.
    Conflicted,
    /// It is in the mempool.
    Pending,
    /// This node has not seen it. Only `POST /v1/transactions/status` answers so.
    Unknown,
}

/// What became of a transaction, according to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum TransactionOutcome {
    /// It is in a block of the main chain, which a reorganisation could still replace.
    Confirmed,
    /// It cannot be confirmed on this chain, because a UTXO that it spends is gone or taken.
    Conflicted,
    /// Validators have made its block final.
    Final,
    /// It waits for a block.
    Pending,
    /// It is conflicted, although it was confirmed before a reorganisation.
    Reversed,
    /// This node has not seen it, and it has not lost to another transaction.
    Unknown,
}

/// A transaction to which another has lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ConflictingTransaction {
    /// Its id.
    #[schema(value_type = String)]
    pub id: TxId,
    /// The first UTXO that both spend.
    pub utxo: CoinRef,
    /// Whether it is confirmed or pending.
    pub status: TransactionStatus,
    /// Whether its block is final.
    pub is_final: bool,
    /// The height of its block.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub height: Option<Height>,
    /// Whether it pays the same recipients the same amounts, and its first input is one of the
    /// other's. It then replaces the other transaction, and a wait follows it.
    pub pays_the_same: bool,
}

/// The query of `GET /v1/transactions/{id}/progress`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct ProgressQuery {
    /// The number of confirmations that end the wait (default 1).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confirmations: Option<u64>,
}

/// The answer of `GET /v1/transactions/{id}/progress`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Progress {
    /// Whether the wait is over.
    pub state: WaitState,
    /// The transaction, or the one that has replaced it and pays the same.
    pub transaction: TransactionInfo,
}

/// How far the wait for a transaction has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum WaitState {
    /// It has enough confirmations, or is in a final block.
    Done,
    /// It is conflicted, and no other transaction pays the same.
    Lost,
    /// It is final by the replies of f + 1 validators, but this node lacks its block.
    Replied,
    /// It needs more confirmations.
    Waiting,
}

impl TransactionInfo {
    /// Sets `outcome` and `conflicts_with`, which follow from the other fields.
    #[must_use]
    pub fn judged(mut self) -> Self {
        self.outcome = match self.status {
            // The replies of f + 1 validators can arrive before the block.
            _ if self.is_final || self.replies.is_some() => TransactionOutcome::Final,
            TransactionStatus::Confirmed => TransactionOutcome::Confirmed,
            TransactionStatus::Conflicted if self.taken_back.is_empty() => {
                TransactionOutcome::Conflicted
            }
            TransactionStatus::Conflicted => TransactionOutcome::Reversed,
            TransactionStatus::Pending => TransactionOutcome::Pending,
            TransactionStatus::Unknown => TransactionOutcome::Unknown,
        };
        if self.status == TransactionStatus::Conflicted {
            self.conflicts_with = self.conflicts.first().copied();
        }
        self
    }

    /// The transaction that has replaced it, and pays the same.
    pub fn replacement(&self) -> Option<TxId> {
        self.conflicts_with.filter(|other| other.pays_the_same).map(|other| other.id)
    }

    /// How far a wait for this many confirmations has come.
    pub fn wait_state(&self, confirmations: u64) -> WaitState {
        match self.status {
            TransactionStatus::Conflicted if self.replacement().is_none() => WaitState::Lost,
            TransactionStatus::Conflicted | TransactionStatus::Unknown => WaitState::Waiting,
            _ if self.is_final || self.confirmations >= confirmations => WaitState::Done,
            _ if self.replies.is_some() => WaitState::Replied,
            TransactionStatus::Confirmed | TransactionStatus::Pending => WaitState::Waiting,
        }
    }
}
