//! Follows the tips of all full nodes, to record when each node commits each transaction.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::BoxFuture;
use synod_consensus::engine;
use synod_ledger::{Address, BlockId, TxId};
use synod_machine::Time;
use synod_node::api::client::{Client, ClientError};
use synod_node::api::types::{ApiEvent, BlockRef};
use synod_scenario::ScenarioPlan;
use tokio::sync::oneshot;

use super::Clock;

/// The wait before a node that does not answer is asked again.
const RETRY: Duration = Duration::from_millis(50);

/// The blocks and transactions that have been observed during a run.
#[derive(Debug, Default)]
pub struct Sightings {
    /// [`ScenarioPlan::blocks_above`] for each engine of the plan, by its name.
    blocks_above: HashMap<&'static str, Option<usize>>,
    /// Whether a switch is under way, during which users submit nothing.
    pub is_switching: bool,
    /// The number of full nodes.
    full_count: usize,
    /// The tip of each full node, by node index; `None` while the node does not answer.
    pub tips: Vec<Option<BlockId>>,
    /// All blocks that have been on a node's chain.
    pub blocks: HashMap<BlockId, SeenBlock>,
    /// When a node has decided a block, if that was before it had a certificate.
    pub(super) decided_at: HashMap<(BlockId, usize), Time>,
    /// The transactions that a node has accepted.
    pub payments: HashMap<TxId, Payment>,
    /// The number of transactions that a node has refused.
    pub refused: u64,
    /// The depth of the deepest reorganisation.
    pub reorganisation_depth: u64,
    /// The clients that wait until half of the nodes have committed their transactions.
    pub(super) waiting: HashMap<TxId, oneshot::Sender<()>>,
}

/// A block that has been on a node's chain.
#[derive(Debug, Default)]
pub struct SeenBlock {
    parent: BlockId,
    /// Its height.
    pub height: u64,
    /// Its transactions.
    pub payments: Vec<TxId>,
    /// Its encoded length.
    pub bytes: u64,
    /// When the block was first seen at any node.
    pub found_at: Time,
    /// The address that its coinbase pays.
    pub rewarded: Option<Address>,
    /// When it was mined or, if it is final at once, proposed.
    pub(super) made_at: Time,
    /// When each node first had the block on its chain.
    pub(super) arrived_at: BTreeMap<usize, Time>,
    /// When each node committed the block: when it was final there, or had enough confirmations.
    pub committed_at: BTreeMap<usize, Time>,
    /// When half of the full nodes had committed the block.
    pub half_at: Option<Time>,
}

/// A transaction that a node has accepted.
#[derive(Clone, Copy, Debug)]
pub struct Payment {
    /// The node that has accepted it.
    pub peer: usize,
    /// When it was due.
    pub due_at: Time,
    /// When the node acknowledged it.
    pub accepted_at: Time,
}

/// Locks a mutex, even if a panicking task has poisoned it.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Sightings {
    /// Creates an empty record for the full nodes with these indices.
    pub fn new(full_peers: &[usize], plan: &ScenarioPlan) -> Self {
        let mut blocks_above = HashMap::new();
        for chain in plan.later_eras().iter().map(|era| &era.chain).chain([&plan.chain]) {
            blocks_above.insert(chain.about().name, plan.in_era_of(chain).blocks_above());
        }
        let tips = vec![None; full_peers.iter().max().map_or(0, |last| last + 1)];
        Self { blocks_above, full_count: full_peers.len(), tips, ..Self::default() }
    }

    /// The height of the highest block.
    pub fn height(&self) -> u64 {
        self.tips.iter().flatten().map(|tip| self.blocks[tip].height).max().unwrap_or(0)
    }

    /// The main chain, from its tip down. Among the highest tips, picks the tip that most nodes
    /// have.
    pub fn main_chain(&self) -> impl Iterator<Item = (BlockId, &SeenBlock)> {
        let holders = |tip: &BlockId| self.tips.iter().filter(|it| **it == Some(*tip)).count();
        let tip =
            self.tips.iter().flatten().max_by_key(|tip| (self.blocks[tip].height, holders(tip)));
        self.ancestors(tip.copied())
    }

    fn ancestors(&self, tip: Option<BlockId>) -> impl Iterator<Item = (BlockId, &SeenBlock)> {
        let entry = |id: BlockId| Some((id, self.blocks.get(&id)?));
        std::iter::successors(tip.and_then(entry), move |(_, block)| entry(block.parent))
    }

    /// Records a node's tip, which commits the block that is `above` blocks below the tip. The tip
    /// and its ancestors must already be known.
    fn on_tip(&mut self, peer: usize, tip: BlockId, above: Option<usize>, at: Time) {
        self.tips[peer] = Some(tip);
        let mut next = tip;
        while let Some(block) = self.blocks.get_mut(&next)
            && let Entry::Vacant(arrival) = block.arrived_at.entry(peer)
        {
            arrival.insert(at);
            next = block.parent;
        }
        let confirmed = above.and_then(|count| self.ancestors(Some(tip)).nth(count));
        self.commit(peer, confirmed.map(|(id, _)| id), at);
    }

    /// Records that a node has committed a block and its ancestors.
    fn commit(&mut self, peer: usize, mut next: Option<BlockId>, at: Time) {
        while let Some(block) = next.and_then(|id| self.blocks.get_mut(&id)) {
            if block.committed_at.contains_key(&peer) {
                break;
            }
            block.committed_at.insert(peer, at);
            if block.half_at.is_none() && 2 * block.committed_at.len() >= self.full_count {
                block.half_at = Some(at);
                // Dropping a client's sender wakes that client.
                block.payments.iter().for_each(|id| drop(self.waiting.remove(id)));
            }
            next = Some(block.parent);
        }
    }
}

/// Follows a node through its restarts, until the task is aborted.
#[inline(never)]
pub fn follow(
    seen: Arc<Mutex<Sightings>>,
    peer: usize,
    client: Client,
    clock: Clock,
) -> BoxFuture<'static, ()> {
    let follower = Follower { seen, peer, client, clock };
    Box::pin(async move {
        loop {
            // An error means that the node is down.
            let _ = follower.follow_events().await;
            lock(&follower.seen).tips[peer] = None;
            tokio::time::sleep(RETRY).await;
        }
    })
}

/// What commits a block under a node's engine.
#[derive(Clone, Copy)]
struct CommitRule {
    /// See [`ScenarioPlan::blocks_above`].
    above: Option<usize>,
    /// Whether a block is final when it joins the chain.
    is_final: bool,
}

struct Follower {
    seen: Arc<Mutex<Sightings>>,
    peer: usize,
    client: Client,
    clock: Clock,
}

impl Follower {
    async fn follow_events(&self) -> Result<(), ClientError> {
        let mut events = self.client.events_with_decisions().await?;
        // A switch restarts the node, so it has one engine for as long as this stream lasts.
        let engine = self.client.status().await?.chain.engine;
        let is_final = engine::find(&engine).is_some_and(|about| about.is_final());
        // The user may have switched to an engine that the plan lacks.
        let above = lock(&self.seen).blocks_above.get(engine.as_str()).copied().unwrap_or(Some(0));
        let rule = CommitRule { above, is_final };
        self.on_tip(None, rule).await?;
        while let Some(event) = events.next().await? {
            match event {
                ApiEvent::Decided { id } => {
                    lock(&self.seen).decided_at.entry((id, self.peer)).or_insert(self.clock.now());
                }
                ApiEvent::Lagged { .. } => self.on_tip(None, rule).await?,
                ApiEvent::Tip { id, reorg_depth, .. } => {
                    self.on_tip(Some(id), rule).await?;
                    let mut seen = lock(&self.seen);
                    seen.reorganisation_depth = seen.reorganisation_depth.max(reorg_depth);
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Fetches the unknown blocks up to `tip`, and records the tip. With `None`, uses the node's
    /// current tip.
    async fn on_tip(&self, tip: Option<BlockId>, rule: CommitRule) -> Result<(), ClientError> {
        let CommitRule { above, is_final } = rule;
        let at = self.clock.now();
        let has_checkpoints = above.is_none();
        let (tip, last_final) = match tip {
            Some(tip) if !has_checkpoints => (tip, None),
            _ => {
                let status = self.client.status().await?;
                (status.tip, status.last_final.map(|block| block.id))
            }
        };
        let mut new_blocks = Vec::new();
        let mut next = Some(tip);
        while let Some(id) = next.filter(|id| !lock(&self.seen).blocks.contains_key(id)) {
            let block = self.client.block(BlockRef::Id(id)).await?;
            let (parent, height) = (block.summary.parent, block.summary.height.0);
            let stamp = self.clock.at_unix_ms(block.summary.time_unix_ms);
            let seen = SeenBlock {
                parent,
                height,
                payments: block.transactions.iter().map(|tx| tx.id).collect(),
                bytes: block.summary.bytes,
                found_at: at,
                rewarded: block.summary.miner,
                made_at: if is_final { stamp.min(at) } else { at },
                ..SeenBlock::default()
            };
            new_blocks.push((id, seen));
            next = (height > 0).then_some(parent);
        }
        let mut seen = lock(&self.seen);
        new_blocks.into_iter().for_each(|(id, block)| _ = seen.blocks.entry(id).or_insert(block));
        seen.on_tip(self.peer, tip, above, at);
        // Under every engine, the first block of an era is final.
        seen.commit(self.peer, last_final, at);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;

    use super::*;

    #[test]
    fn a_block_is_committed_when_half_of_the_peers_have_its_confirmations() {
        let id = |number: u8| BlockId(Bytes([number; 32]));
        let mut seen = Sightings { full_count: 4, tips: vec![None; 4], ..Sightings::default() };
        // The chain 1, 2, 3, 4, and the stale block 5 on top of 2.
        for (number, parent, height) in [(1, 0, 0), (2, 1, 1), (3, 2, 2), (4, 3, 3), (5, 2, 2)] {
            let block = SeenBlock { parent: id(parent), height, ..SeenBlock::default() };
            seen.blocks.insert(id(number), block);
        }
        let tips = [(0, 2), (1, 2), (0, 5), (1, 3), (0, 4), (2, 4)];
        for (second, (peer, tip)) in (1..).zip(tips) {
            seen.on_tip(peer, id(tip), Some(1), Time::from_secs(second));
        }
        let times: Vec<Option<Time>> = seen.main_chain().map(|(_, block)| block.half_at).collect();
        assert_eq!(times, [None, Some(6), Some(4), Some(2)].map(|it| it.map(Time::from_secs)));
        assert_eq!(seen.blocks[&id(2)].committed_at[&0], Time::from_secs(3));
        assert_eq!(seen.height(), 3);
    }
}
