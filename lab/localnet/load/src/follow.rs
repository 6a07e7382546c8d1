//! Follows the active chain, also through reorganisations, and reports the transactions of
//! connected and disconnected blocks.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use synod_ledger::{BlockId, Height, TxId};
use synod_node::api::client::{Client, ClientError, Events};
use synod_node::api::types::{ApiEvent, BlockIds, BlockInfo, BlockRef, Status};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::context::LoadContext;
use crate::{ChainRank, LoadPlan, Witness};

/// A change of the active chain by one block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ChainStep {
    /// A block was connected.
    Connected {
        /// Its transactions.
        ids: Vec<TxId>,
        /// The time at which the load learnt of the block.
        at: Instant,
    },
    /// A block was disconnected.
    Disconnected {
        /// Its transactions.
        ids: Vec<TxId>,
    },
}

/// The part of the active chain that has been reported to the listeners.
struct FollowedChain {
    /// The tip when the load started. After a reorganisation below that tip, the parent of the
    /// lowest block that was read.
    base: BlockId,
    /// The height of the first `base`.
    start_height: Height,
    /// The blocks on top of `base` with their transactions, in ascending order.
    blocks: Vec<(BlockId, Vec<TxId>)>,
    /// The rank of this chain.
    rank: ChainRank,
}

/// The time at which the node's events announced each block as the tip.
type AnnouncedTips = BTreeMap<BlockId, Instant>;

/// The highest block of a node's chain in which transactions count as confirmed.
fn followed_tip(plan: &LoadPlan, status: &Status) -> (BlockId, Height) {
    match status.last_final {
        Some(last) if plan.waits_for_finality => (last.id, last.height),
        Some(_) | None => (status.tip, status.height),
    }
}

/// Sends every step to `listeners` until the task is aborted. Moves to another node whenever that
/// node overtakes the witness.
pub(crate) async fn run(
    common: Arc<LoadContext>,
    mut witness: Witness,
    listeners: Vec<mpsc::UnboundedSender<Arc<ChainStep>>>,
) {
    let (base, start_height) = followed_tip(&common.plan, &witness.status);
    let rank = ChainRank::of(&witness.status);
    let mut followed = FollowedChain { base, start_height, blocks: Vec::new(), rank };
    let mut tips = AnnouncedTips::new();
    loop {
        witness = followed.follow(&common, witness, &mut tips, &listeners).await;
    }
}

/// Subscribes to a node's events if necessary, and then requests its status, so that no change is
/// missed. `None` if the node does not answer, or is still connecting its stored blocks.
async fn next_status(
    client: &Client,
    events: &mut Option<Events>,
    tips: &mut AnnouncedTips,
) -> Option<Status> {
    if events.is_none() {
        let subscribing = client.events_without_transactions();
        let subscription = tokio::time::timeout(SUBSCRIBE_TIMEOUT, subscribing).await;
        *events = subscription.ok().and_then(Result::ok);
    }
    tokio::select! {
        status = client.status() => status.ok().filter(|status| status.settled),
        never = note_tips(events, tips) => match never {},
    }
}

/// Requests a block's transaction ids. Falls back to the whole block, because nodes of earlier
/// releases serve only whole blocks.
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

async fn note_tips(events: &mut Option<Events>, tips: &mut AnnouncedTips) -> Infallible {
    loop {
        note_next_tip(events, tips).await;
    }
}

/// Waits for the node's next tip event. If the subscription ends, drops it and waits for ever.
async fn note_next_tip(events: &mut Option<Events>, tips: &mut AnnouncedTips) {
    while let Some(open) = events {
        match open.next().await {
            Ok(Some(ApiEvent::Tip { id, .. })) => {
                tips.insert(id, Instant::now());
                return;
            }
            Ok(Some(ApiEvent::Lagged { .. })) => return,
            Ok(Some(_)) => {}
            Ok(None) | Err(_) => *events = None,
        }
    }
    std::future::pending().await
}

/// For each of `blocks`, when the load first heard of that block or of a higher one. `blocks`
/// starts with the highest block, which was known by `seen_at` at the latest.
fn times_heard(
    blocks: impl Iterator<Item = BlockId>,
    seen_at: Instant,
    tips: &AnnouncedTips,
) -> Vec<Instant> {
    let mut earliest = seen_at;
    let times = blocks.map(|id| {
        earliest = tips.get(&id).map_or(earliest, |at| earliest.min(*at));
        earliest
    });
    times.collect()
}

/// The timeout of a subscription.
const SUBSCRIBE_TIMEOUT: Duration = Duration::from_secs(1);
/// The interval of requests for the tip, which are made even with a subscription, in case an event
/// is lost.
const POLL: Duration = Duration::from_millis(100);
/// The number of blocks that are read below the first `base` after a reorganisation disconnected
/// it. Lower blocks are ignored.
const BELOW_BASE_MAX: u64 = 1_000;

impl FollowedChain {
    /// Follows one witness, and returns its successor.
    async fn follow(
        &mut self,
        common: &LoadContext,
        witness: Witness,
        tips: &mut AnnouncedTips,
        listeners: &[mpsc::UnboundedSender<Arc<ChainStep>>],
    ) -> Witness {
        let client = witness.client;
        let mut first_status = Some(witness.status);
        // The task ends when the set is dropped.
        let mut successor = JoinSet::new();
        successor.spawn(witness.successor);
        let mut events = None;
        // The previous witness's chain may have grown while the new witness was being chosen.
        let mut has_caught_up = false;
        loop {
            // A busy node makes new blocks faster than the load reads them. The reading time must
            // not count as latency, so tip events are timestamped meanwhile.
            let earlier = std::mem::take(tips);
            let is_first = first_status.is_some();
            let status = match first_status.take() {
                Some(status) => Some(status).filter(|status| status.settled),
                None => tokio::select! {
                    biased;
                    Some(Ok(next)) = successor.join_next() => {
                        tips.extend(earlier);
                        return next;
                    }
                    status = next_status(&client, &mut events, tips) => status,
                },
            };
            if let Some(status) = status.as_ref().filter(|_| !is_first) {
                common.on_status(status);
            }
            // Reverting to a snapshot can restore an earlier era, which never reaches `self.rank`.
            let rank = status.as_ref().map(ChainRank::of);
            has_caught_up |= rank.is_some_and(|it| it >= self.rank || it.era != self.rank.era);
            if let Some(status) = status.filter(|_| has_caught_up) {
                let steps = tokio::select! {
                    steps = self.catch_up(&common.plan, &client, &status, &earlier) => steps,
                    never = note_tips(&mut events, tips) => match never {},
                };
                for step in steps.into_iter().flatten().map(Arc::new) {
                    for listener in listeners {
                        // A finished client has dropped its receiver.
                        let _ = listener.send(Arc::clone(&step));
                    }
                }
            }
            if tips.is_empty() && !is_first {
                // After the timeout, the node is asked for its tip anyway.
                let _ = tokio::time::timeout(POLL, note_next_tip(&mut events, tips)).await;
            }
        }
    }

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

    /// Updates the chain to the tip in the node's status. Returns the steps that lead there, or
    /// `None` if the node does not answer.
    async fn catch_up(
        &mut self,
        plan: &LoadPlan,
        client: &Client,
        status: &Status,
        tips: &AnnouncedTips,
    ) -> Option<Vec<ChainStep>> {
        let seen_at = Instant::now();
        let (tip, _) = followed_tip(plan, status);
        // If the load waits for finality, a block was not yet confirmed when it became the tip, so
        // ignore the times of tip events.
        let tips = if tip == status.tip { tips } else { &AnnouncedTips::new() };
        if tip == self.tip() {
            return Some(Vec::new());
        }
        let (new_blocks, kept) = self.read_new_blocks(tip, |id| block_ids(client, id)).await?;
        self.rank = ChainRank::of(status);
        let mut steps: Vec<ChainStep> = Vec::new();
        for (_, ids) in self.blocks.drain(kept..).rev() {
            steps.push(ChainStep::Disconnected { ids });
        }
        let times = times_heard(new_blocks.iter().map(|block| block.id), seen_at, tips);
        for (block, at) in new_blocks.into_iter().zip(times).rev() {
            let ids = block.transactions;
            self.blocks.push((block.id, ids.clone()));
            steps.push(ChainStep::Connected { ids, at });
        }
        Some(steps)
    }

    /// Reads blocks from `tip` down to a known one. Returns them, and how many known blocks stay.
    async fn read_new_blocks<Reading: Future<Output = Option<BlockIds>>>(
        &mut self,
        tip: BlockId,
        read: impl Fn(BlockId) -> Reading,
    ) -> Option<(Vec<BlockIds>, usize)> {
        let mut new_blocks = Vec::new();
        let mut next = tip;
        loop {
            if let Some(kept) = self.height_above_base(&next) {
                return Some((new_blocks, kept));
            }
            let block = read(next).await?;
            let is_lowest = block.height.0 <= self.start_height.0.saturating_sub(BELOW_BASE_MAX);
            next = block.parent;
            new_blocks.push(block);
            if is_lowest {
                self.base = next;
                return Some((new_blocks, 0));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;

    use super::*;

    #[tokio::test]
    async fn any_gap_is_read_whole_and_a_reorganisation_only_to_its_bound() {
        let id = |height: u64| BlockId(synod_ledger::digest("block", &height));
        let heights = BTreeMap::from_iter((1..=9_000).map(|height| (id(height), height)));
        let read = |block: BlockId| {
            let height = heights[&block];
            let (parent, height) = (id(height - 1), Height(height));
            std::future::ready(Some(BlockIds { id: block, parent, height, transactions: vec![] }))
        };
        let replaced = BlockId(Bytes([0; 32]));
        for (base, lowest) in [(id(5_000), 5_001), (replaced, 5_000 - BELOW_BASE_MAX)] {
            let (start_height, rank) = (Height(5_000), ChainRank::default());
            let mut followed = FollowedChain { base, start_height, blocks: Vec::new(), rank };
            let (blocks, _) = followed.read_new_blocks(id(9_000), read).await.expect("an answer");
            assert_eq!(blocks.last().map(|block| block.height), Some(Height(lowest)));
        }
    }

    #[test]
    fn a_block_is_confirmed_when_it_or_a_later_one_is_first_announced() {
        let start = Instant::now();
        let at = |millis| start + Duration::from_millis(millis);
        let block = |height| BlockId(Bytes([height; 32]));
        let tips = AnnouncedTips::from([(block(1), at(10)), (block(3), at(30))]);
        let times = times_heard([4, 3, 2, 1].into_iter().map(block), at(90), &tips);
        assert_eq!(times, [90, 30, 30, 10].map(at));
    }
}
