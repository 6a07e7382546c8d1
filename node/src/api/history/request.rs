//! Brings the index up to date for one request.

use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use synod_ledger::{BlockId, Height};
use tokio::sync::MutexGuard;
use tokio::time::{Instant, sleep, timeout_at};

use super::index::Index;
use super::next_blocks::NextBlocks;
use crate::api::Api;
use crate::api::error::Failure;
use crate::handle::{ChainView, FullChainView, View};

/// A request that has its turn at the index.
pub(super) struct Request<'a> {
    api: &'a Api,
    deadline: Instant,
    _turn: MutexGuard<'a, ()>,
}

/// The tip and the mempool at one moment, so that no transaction is lost between them.
pub(super) struct Moment<T> {
    pub(super) height: Height,
    pub(super) tip: BlockId,
    pub(super) pending: T,
}

impl<'a> Request<'a> {
    /// Waits for earlier requests.
    pub(super) async fn begin(api: &'a Api) -> Result<Self, Failure> {
        let deadline = Instant::now() + INDEXING_TIME_MAX;
        let turn = timeout_at(deadline, api.history.turn.lock()).await.map_err(|_| indexing())?;
        Ok(Self { api, deadline, _turn: turn })
    }

    /// Reads the mempool with `pending`, and extends the index to the tip of that moment. Later
    /// blocks are left to the next request, so that a fast chain cannot outrun this one.
    pub(super) async fn catch_up<T: Send + 'static>(
        &self,
        pending: impl Fn(&FullChainView<'_>) -> T + Copy + Send + 'static,
    ) -> Result<Moment<T>, Failure> {
        let read_view = move |view: &View<'_>| {
            let ChainView::Full(full) = &view.chain_view else {
                return Err(Failure::light("the contents of blocks"));
            };
            let moment =
                || Moment { height: view.height(), tip: view.tip(), pending: pending(full) };
            Ok(view.settled.then(moment))
        };
        while Instant::now() < self.deadline {
            if let Some(moment) = self.api.handle.query(read_view).await??
                && self.extend_to(moment.tip).await?
            {
                return Ok(moment);
            }
            sleep(RETRY_INTERVAL).await;
        }
        Err(indexing())
    }

    /// Reads the index. Returns `None` if it was damaged, or no longer ends at `tip`.
    pub(super) async fn read<T: Send + 'static>(
        &self,
        tip: BlockId,
        read: impl FnOnce(&Index) -> Result<T, redb::Error> + Send + 'static,
    ) -> Result<Option<T>, Failure> {
        let history = Arc::clone(&self.api.history);
        let read =
            move |index: &Index| (index.last()? == Some(tip)).then(|| read(index)).transpose();
        self.api.scan(move || Ok(history.with_index(read).flatten())).await
    }

    /// Returns false if the time is up, or `tip` has left the main chain.
    async fn extend_to(&self, tip: BlockId) -> Result<bool, Failure> {
        let api = self.api;
        let history = Arc::clone(&api.history);
        let mut last = api.scan(move || Ok(history.with_index(Index::last).flatten())).await?;
        while last != Some(tip) && Instant::now() < self.deadline {
            let next = api.handle.query(move |view| NextBlocks::find(view, last, tip)).await?;
            let Some(next) = next else { break };
            let history = Arc::clone(&api.history);
            let archive = api.handle.archive();
            let extended = api.scan(move || {
                let blocks = next.read(&*archive)?;
                let extend = |index: &Index| {
                    // The last batch of a cancelled request may have arrived meanwhile.
                    if index.last()? == last {
                        index.extend(next.first, &blocks)?;
                    }
                    index.last()
                };
                Ok(history.with_index(extend).flatten())
            });
            let reached = extended.await?;
            if reached == last {
                sleep(RETRY_INTERVAL).await;
            }
            last = reached;
        }
        Ok(last == Some(tip))
    }
}

fn indexing() -> Failure {
    let message = "the node is still reading old blocks for this list";
    Failure::new(StatusCode::SERVICE_UNAVAILABLE, "indexing", message).hint("ask again")
}

/// How long a request reads old blocks.
const INDEXING_TIME_MAX: Duration = Duration::from_secs(5);
/// How long a request waits for the node to settle, or for a block to reach the disk.
const RETRY_INTERVAL: Duration = Duration::from_millis(10);
