//! Joins the transactions that a load sends to one node into requests.
//!
//! One request is on its way at a time, and the next one takes all that have come meanwhile. So a
//! transaction leaves at once while the node is idle, and the requests grow with the rate.

use std::sync::Arc;

use synod_ledger::{TX_BYTES_MAX, Tx};
use synod_node::api::client::ClientError;
use synod_node::api::types::Submitted;
use tokio::sync::{mpsc, oneshot};

use crate::context::LoadContext;

/// A transaction that waits for a request. The reply is dropped if it is not sent.
pub(crate) struct Queued {
    pub(crate) tx: Tx,
    pub(crate) reply: oneshot::Sender<Result<Submitted, ClientError>>,
}

/// The maximum number of transactions in a request, which is the API's limit.
pub const BATCH_MAX: usize = 1_000;
/// A request of transactions with this many bytes is well below the API's limit.
const BYTES_MAX: usize = 1 << 20;

/// Sends the transactions of `queue` to the target with this index, until the task is aborted. The
/// clients bound the queue.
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
        // The last request has failed while these waited. They can still go to another node.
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
