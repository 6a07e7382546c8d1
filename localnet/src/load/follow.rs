//! Follows the active chain, also through reorganisations, and reports the payments of connected
//! and disconnected blocks.

use std::sync::Arc;
use std::time::Duration;

use synod_ledger::{BlockId, TxId};
use synod_node::api::client::{Client, ClientError, Events};
use synod_node::api::types::{ApiEvent, BlockIds, BlockInfo, BlockRef, Status};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::{LoadContext, LoadPlan};

/// A change of the active chain by one block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ChainStep {
    /// A block was connected.
    Connected {
        /// Its payments.
        ids: Vec<TxId>,
        /// The time at which the load learnt of the block.
        at: Instant,
    },
    /// A block was disconnected.
    Disconnected {
        /// Its payments.
        ids: Vec<TxId>,
    },
}

/// The active chain as far as it was reported.
struct FollowedChain {
    /// The tip when the load started. After a reorganisation below it, the parent of the lowest
    /// block that was read.
    base: BlockId,
    /// The blocks on top of `base` with their payments, in ascending order.
    blocks: Vec<(BlockId, Vec<TxId>)>,
}

/// The last block of a peer whose payments count as confirmed.
pub(super) fn followed_tip(plan: &LoadPlan, status: &Status) -> BlockId {
    status.last_final.filter(|_| plan.waits_for_finality).map_or(status.tip, |last| last.id)
}

/// Sends every step to `listeners` until the task is aborted. Switches to the next peer when one
/// does not answer.
pub(super) async fn run(
    common: Arc<LoadContext>,
    base: BlockId,
    listeners: Vec<mpsc::UnboundedSender<Arc<ChainStep>>>,
) {
    let mut followed = FollowedChain { base, blocks: Vec::new() };
    let mut peer = 0;
    let mut events = None;
    loop {
        // Subscribe before requesting the tip, so that no change is missed.
        if events.is_none() {
            let subscribing = common.targets[peer].client.events_without_transactions();
            let subscription = tokio::time::timeout(SUBSCRIBE_TIMEOUT, subscribing).await;
            events = subscription.ok().and_then(Result::ok);
        }
        match followed.catch_up(&common.plan, &common.targets[peer].client).await {
            Some(steps) => {
                for step in steps.into_iter().map(Arc::new) {
                    for listener in &listeners {
                        // A finished client has dropped its receiver.
                        let _ = listener.send(Arc::clone(&step));
                    }
                }
            }
            None => {
                peer = (peer + 1) % common.targets.len();
                events = None;
            }
        }
        let is_subscribed = tokio::time::timeout(POLL, next_tip(&mut events)).await;
        if matches!(is_subscribed, Ok(false)) {
            events = None;
            tokio::time::sleep(POLL).await;
        }
    }
}

/// Nodes of earlier releases serve only whole blocks.
async fn block_ids(client: &Client, id: BlockId) -> Option<BlockIds> {
    match client.block_ids(BlockRef::Id(id)).await {
        Err(ClientError::Api(_)) => {
            let BlockInfo { summary, transactions, .. } =
                client.block(BlockRef::Id(id)).await.ok()?;
            let transactions = transactions.iter().map(|tx| tx.id).collect();
            Some(BlockIds { id, parent: summary.parent, height: summary.height, transactions })
        }
        answer => answer.ok(),
    }
}

/// Waits for the peer's next tip event. Returns whether the subscription is still open.
async fn next_tip(events: &mut Option<Events>) -> bool {
    let Some(events) = events else { return false };
    loop {
        match events.next().await {
            Ok(Some(ApiEvent::Tip { .. } | ApiEvent::Lagged { .. })) => return true,
            Ok(Some(_)) => {}
            Ok(None) | Err(_) => return false,
        }
    }
}

/// The timeout of a subscription.
const SUBSCRIBE_TIMEOUT: Duration = Duration::from_secs(1);
/// The interval of requests for the tip, which are made even with a subscription, in case an event
/// is lost.
const POLL: Duration = Duration::from_millis(100);
/// The number of blocks that are read below `base` after a reorganisation disconnected it. Lower
/// blocks are ignored.
const BELOW_BASE_MAX: usize = 1_000;

impl FollowedChain {
    fn tip(&self) -> BlockId {
        self.blocks.last().map_or(self.base, |(id, _)| *id)
    }

    /// The number of blocks on top of `base` up to and including `id`, if `id` is known.
    fn height_above_base(&self, id: &BlockId) -> Option<usize> {
        if *id == self.base {
            return Some(0);
        }
        self.blocks.iter().rposition(|(known, _)| known == id).map(|index| index + 1)
    }

    /// Updates the chain to the peer's tip. Returns the steps that lead there, or `None` if the
    /// peer does not answer or is still connecting the blocks that it has stored.
    async fn catch_up(&mut self, plan: &LoadPlan, client: &Client) -> Option<Vec<ChainStep>> {
        let status = client.status().await.ok().filter(|status| status.settled)?;
        let mut next = followed_tip(plan, &status);
        if next == self.tip() {
            return Some(Vec::new());
        }
        // Read blocks from the new tip down to a known one.
        let mut new_blocks: Vec<BlockIds> = Vec::new();
        let kept = loop {
            if let Some(kept) = self.height_above_base(&next) {
                break kept;
            }
            let block = block_ids(client, next).await?;
            let is_lowest =
                block.height.0 == 0 || new_blocks.len() > self.blocks.len() + BELOW_BASE_MAX;
            next = block.parent;
            new_blocks.push(block);
            if is_lowest {
                self.base = next;
                break 0;
            }
        };
        let mut steps: Vec<ChainStep> = Vec::new();
        for (_, ids) in self.blocks.drain(kept..).rev() {
            steps.push(ChainStep::Disconnected { ids });
        }
        let at = Instant::now();
        for block in new_blocks.into_iter().rev() {
            let ids = block.transactions;
            self.blocks.push((block.id, ids.clone()));
            steps.push(ChainStep::Connected { ids, at });
        }
        Some(steps)
    }
}
