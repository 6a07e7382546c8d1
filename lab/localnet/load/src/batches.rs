//! Batches the transactions that a load sends to one node into requests.
//!
//! Only one request is in flight at a time, and the next request carries all transactions that were
//! queued meanwhile. So a transaction is sent at once while the node is idle, and batches grow with
//! the rate.

use std::sync::Arc;

use synod_ledger::{TX_BYTES_MAX, Tx};
use synod_node::api::client::ClientError;
use synod_node::api::types::Submitted;
use tokio::sync::{mpsc, oneshot};

use crate::context::LoadContext;

/// A transaction that waits for the next request. If it is never sent, `reply` is dropped.
pub(crate) struct Queued {
    pub(crate) tx: Tx,
    pub(crate) reply: oneshot::Sender<Result<Submitted, ClientError>>,
}

/// The maximum number of transactions in a request, which is the API's limit.
pub const BATCH_MAX: usize = 1_000;
/// The maximum size of the transactions in a request, in bytes. It is well below the API's limit.
const BYTES_MAX: usize = 1 << 20;

/// Sends the transactions of `queue` to the target with this index, until the task is aborted. The
/// queue is bounded by the clients' limit on transactions in flight.
pub(crate) async fn run(
    common: Arc<LoadContext>,
    peer: usize,
    mut queue: mpsc::UnboundedReceiver<Queued>,
) {
    while let Some(first) = queue.recv().await {
        let mut bytes = first.tx.len();
        let mut batch = vec![first];
        while batch.len() < common.plan.batch_max
            && bytes + TX_BYTES_MAX <= BYTES_MAX
            && let Ok(next) = queue.try_recv()
        {
            bytes += next.tx.len();
            batch.push(next);
        }
        // The last request failed while this batch was queued. Dropping the batch lets the clients
        // try another node.
        if !common.is_up(peer) {
            continue;
        }
        let payments: Vec<Tx> = batch.iter().map(|queued| queued.tx.clone()).collect();
        let results = match common.client(peer).submit_batch(&payments).await {
            Ok(results) => results.into_iter().map(|it| it.map_err(ClientError::Api)).collect(),
            Err(error) => {
                if !matches!(error, ClientError::Api(_)) {
                    common.set_down(peer);
                }
                vec![Err(error); batch.len()]
            }
        };
        for (queued, result) in batch.into_iter().zip(results) {
            // A stopped client no longer waits.
            let _ = queued.reply.send(result);
        }
    }
}
