//! Converts signed transactions to the API's types and back, for clients that keep them in files.

use synod_ledger::Tx;
use synod_machine::wire;

use super::types::{SubmitRequest, TransactionInfo};
use super::{hex, lookup, routes};

impl SubmitRequest {
    /// The request that submits `tx`.
    pub fn new(tx: &Tx) -> Self {
        Self { transaction: hex::encode(&wire::encode(tx)) }
    }

    /// Decodes the transaction. The error is the message with which a node refuses the request.
    pub fn decode(&self) -> Result<Tx, String> {
        routes::transactions::decode(&self.transaction)
            .map_err(|failure| failure.into_body().error.message)
    }
}

impl TransactionInfo {
    /// Describes a transaction that is neither in the main chain nor in the mempool.
    pub fn conflicted(tx: &Tx) -> Self {
        lookup::conflicted(tx)
    }
}
