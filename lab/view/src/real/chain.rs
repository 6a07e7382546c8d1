//! Asks the nodes how their chain relates to the blocks that the feed has.
//!
//! A node that is followed anew *greets* with its last blocks and its tip. It does not say what has
//! happened to the blocks that were seen before. The records `dropped` and `gap` add that.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use synod_ledger::Height;
use synod_node::api::client::Client;
use synod_node::api::types::{BlockRef, HeaderInfo};
use synod_peer::observation::{BlockFacts, ShortId, short_id};
use tokio::time::{sleep, timeout};

use super::seen::SeenBlocks;
use super::{ANSWER_TIME_MAX, RealNetwork, lock};
use crate::record::Note;

/// The interval at which greetings are checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// What the feed says about the chain.
#[derive(Default)]
pub(super) struct ChainView {
    blocks: SeenBlocks,
    tips: BTreeMap<usize, ShortId>,
    /// When each node whose greeting is incomplete was followed anew.
    watched_ms: BTreeMap<usize, f64>,
    /// Nodes and the tips with which they have greeted, until these are linked to earlier blocks.
    unlinked: BTreeSet<(usize, ShortId)>,
    /// The tips that nodes had before their greetings, until it is known whether they still exist.
    doubted: BTreeMap<ShortId, Greeting>,
}

#[derive(Clone, Copy)]
struct Greeting {
    time_ms: f64,
    /// The height of its tip.
    height: u64,
}

impl ChainView {
    pub(super) fn on_watch(&mut self, node: usize, time_ms: f64) {
        self.watched_ms.insert(node, time_ms);
    }

    /// Returns whether the feed needs the block.
    pub(super) fn on_block(&mut self, block: &BlockFacts) -> bool {
        self.blocks.add(block.id, block.parent, block.height)
    }

    pub(super) fn on_tip(&mut self, node: usize, time_ms: f64, id: ShortId, height: u64) {
        let earlier = self.tips.insert(node, id);
        let Some(&watched_ms) = self.watched_ms.get(&node).filter(|it| **it <= time_ms) else {
            return;
        };
        self.watched_ms.remove(&node);
        self.unlinked.insert((node, id));
        if let Some(earlier) = earlier.filter(|earlier| *earlier != id) {
            self.doubted.entry(earlier).or_insert(Greeting { time_ms: watched_ms, height });
        }
    }
}

impl RealNetwork {
    /// Checks each greeting. A check that fails is repeated.
    pub(super) async fn follow_chain(&self) {
        loop {
            sleep(CHECK_INTERVAL).await;
            let unlinked = lock(&self.chain_view).unlinked.clone();
            for (node, tip) in unlinked {
                if self.link(node, tip).await.is_some() {
                    lock(&self.chain_view).unlinked.remove(&(node, tip));
                }
            }
            let doubted = lock(&self.chain_view).doubted.clone();
            // During a revert, the nodes that have a block may not run yet.
            if doubted.is_empty() || self.network().is_changing() {
                continue;
            }
            if self.find_dropped(&doubted).await.is_some() {
                lock(&self.chain_view).doubted.retain(|id, _| !doubted.contains_key(id));
            }
        }
    }

    /// Links the blocks with which a node has greeted to those of its main chain that were seen
    /// before. Returns `None` if the node does not answer.
    async fn link(&self, node: usize, tip: ShortId) -> Option<()> {
        let Some(client) = self.ready_client(node) else { return Some(()) };
        let (block, heights) = {
            let blocks = &lock(&self.chain_view).blocks;
            let lowest = blocks.lowest_under(tip);
            (lowest, blocks.heights_below(blocks.height(lowest).unwrap_or_default()))
        };
        for height in heights.into_iter().rev() {
            let headers = headers(&client, height).await?;
            // The node may have left that chain since it has greeted.
            let Some(active) = headers.iter().find(|header| header.active) else { break };
            let ancestor = short_id(active.id.0);
            let blocks = &mut lock(&self.chain_view).blocks;
            if blocks.height(ancestor).is_some() {
                blocks.bridge(block, ancestor);
                self.note(&Note::Gap { block, ancestor });
                break;
            }
        }
        Some(())
    }

    /// If a doubted tip is gone, records all blocks that no running node has. Returns `None` if a
    /// node does not answer.
    async fn find_dropped(&self, doubted: &BTreeMap<ShortId, Greeting>) -> Option<()> {
        let network = self.network();
        let ready = network.ready(&network.indices());
        let clients = Vec::from_iter(ready.into_iter().map(|index| network.client(index)));
        let mut first: Option<Greeting> = None;
        for (&tip, &greeting) in doubted {
            let height = {
                let blocks = &lock(&self.chain_view).blocks;
                blocks.height(tip).filter(|_| blocks.is_present(tip))
            };
            if let Some(height) = height
                && !is_known(&clients, height, tip).await?
                && first.is_none_or(|first| greeting.time_ms < first.time_ms)
            {
                first = Some(greeting);
            }
        }
        let Some(greeting) = first else { return Some(()) };

        let seen = lock(&self.chain_view).blocks.highest_first();
        let mut kept = BTreeSet::new();
        let mut dropped = Vec::new();
        for (height, id) in seen {
            if kept.remove(&id) || is_known(&clients, height, id).await? {
                kept.extend(lock(&self.chain_view).blocks.below(id));
            } else {
                dropped.push((height, id));
            }
        }
        self.note_dropped(greeting, &dropped);
        Some(())
    }

    /// `dropped` has heights and ids, the highest first.
    fn note_dropped(&self, greeting: Greeting, dropped: &[(u64, ShortId)]) {
        let (Some(&(to, _)), Some(&(mut from, lowest))) = (dropped.first(), dropped.last()) else {
            return;
        };
        let seen = &mut lock(&self.chain_view).blocks;
        if !seen.has_parent(lowest) {
            // Blocks that were never seen are gone too.
            from = from.min(greeting.height + 1);
        }
        let blocks = Vec::from_iter(dropped.iter().map(|(_, id)| *id));
        for id in &blocks {
            seen.mark_dropped(*id);
        }
        // They were gone before the greeting, so the next block competes with none of them.
        self.feed.note(greeting.time_ms, &Note::Dropped { blocks, from, to });
    }
}

/// Whether any of the nodes has a block, on any branch. `None` unless all of them answer.
async fn is_known(clients: &[Client], height: u64, id: ShortId) -> Option<bool> {
    if clients.is_empty() {
        return None;
    }
    let mut is_known = false;
    for answer in join_all(clients.iter().map(|client| headers(client, height))).await {
        is_known |= answer?.iter().any(|header| short_id(header.id.0) == id);
    }
    Some(is_known)
}

async fn headers(client: &Client, height: u64) -> Option<Vec<HeaderInfo>> {
    timeout(ANSWER_TIME_MAX, client.headers(BlockRef::Height(Height(height)))).await.ok()?.ok()
}
