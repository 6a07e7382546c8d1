//! Makes sure that every node can get to the terminal block.
//!
//! The terminal block may exist only on a crashed node, or on another side of a partition. So
//! missing blocks are copied from store to store. A long range of blocks is not copied if the node
//! can download it later, because the whole network would wait for the copy.

use std::collections::BTreeMap;

use synod_consensus::eras::{StoreSummary, Terminal};
use synod_ledger::BlockId;

use crate::description::NodeId;
use crate::error::{LocalnetError, SwitchError};
use crate::folder::store_task::{StoreAnswer, StoreTask};
use crate::network::Network;
use crate::switch::plan::Plan;
use crate::switch::terminal::Stores;

/// The stores to create and the blocks to copy before the commit.
#[derive(Default)]
pub(super) struct Copies {
    /// The nodes that need a store.
    new_stores: Vec<NodeId>,
    /// Groups nodes by the blocks that they lack. Each key lists the missing ranges, lowest first.
    receivers: BTreeMap<Vec<Part>, Vec<NodeId>>,
}

/// Consecutive blocks in one node's store.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Part {
    source: NodeId,
    blocks: Vec<BlockId>,
}

/// Finds a source for each block that a node lacks, and writes nothing. A node that is down and
/// cannot get its blocks will not start.
pub(super) fn find_copies(
    network: &Network,
    plan: &mut Plan,
    stores: &Stores,
    terminal: &Terminal,
) -> Result<Copies, LocalnetError> {
    let mut sources = Sources { network, stores, has_body: BTreeMap::new() };
    let mut copies = Copies::default();
    let sides = plan.sides();
    for (index, store) in stores.iter() {
        let Some(node) = plan.new.nodes.get(index) else { continue };
        let Some(mut parts) = sources.parts_for(index, store, terminal)? else {
            let pruned = SwitchError::Pruned { node: node.name.clone() };
            if !plan.is_running || plan.nodes[&index].has_process() {
                return Err(pruned.into());
            }
            plan.warnings.push(format!("{pruned}; {}", pruned.hint()));
            plan.starting.remove(&index);
            continue;
        };
        if let [Part { source, blocks }] = &parts[..]
            && blocks.len() > SHORT_COPY_BLOCKS_MAX
            && can_download(plan, &sides, index, *source)
        {
            parts.clear();
        }
        if stores.missing.contains(&index) && (plan.nodes[&index].is_wiped() || !parts.is_empty()) {
            copies.new_stores.push(index);
        }
        copies.receivers.entry(parts).or_default().push(index);
    }
    Ok(copies)
}

/// Ranges of up to this many blocks are always copied, so that the era does not depend on a single
/// disk. The value is the greatest pipeline depth of any engine.
const SHORT_COPY_BLOCKS_MAX: usize = 64;

/// Whether `source` will keep its blocks, and serve them to node `index` once that node runs.
fn can_download(plan: &Plan, sides: &[Vec<NodeId>], index: NodeId, source: NodeId) -> bool {
    let side_of = |node: NodeId| sides.iter().find(|side| side.contains(&node));
    let Some(side) = side_of(source) else { return false };
    // With fixed neighbours, the only path may go through a node that is down.
    let is_sound = |node: &NodeId| {
        !plan.nodes[node].is_impaired() && plan.new.nodes[*node].neighbours.is_none()
    };
    let config = &plan.configs[&source];
    let is_linked = side_of(index).is_none_or(|own| own == side && side.iter().all(is_sound));
    is_linked && !config.prune && config.adversary.is_none()
}

impl Copies {
    pub(super) async fn make(&self, network: &Network) -> Result<(), LocalnetError> {
        let on_each = |nodes: &[NodeId], task: StoreTask| {
            network.on_stores(nodes, &task).into_iter().try_for_each(|answer| answer.map(drop))
        };
        on_each(&self.new_stores, StoreTask::Create)?;
        synod_crash::point("switch/stores-created");
        for (parts, receivers) in &self.receivers {
            for Part { source, blocks } in parts {
                let mut rest = &blocks[..];
                while !rest.is_empty() {
                    let wanted = rest.iter().copied().take(BATCH_BLOCKS_MAX).collect();
                    let batch = match network.on_store(*source, &StoreTask::ReadBlocks(wanted))? {
                        StoreAnswer::Blocks(batch) if !batch.is_empty() => batch,
                        _ => {
                            let node = network.nodes()[receivers[0]].name.clone();
                            return Err(SwitchError::Pruned { node }.into());
                        }
                    };
                    rest = rest.get(batch.len()..).unwrap_or_default();
                    on_each(receivers, StoreTask::AddBlocks(batch))?;
                    tokio::task::yield_now().await;
                }
            }
        }
        Ok(())
    }
}

/// The most blocks to copy at once, which bounds the size of a request to another machine.
const BATCH_BLOCKS_MAX: usize = 8_192;

struct Sources<'a> {
    network: &'a Network,
    stores: &'a Stores,
    /// Cached results of `has_body`, because each query opens a store.
    has_body: BTreeMap<(NodeId, BlockId), bool>,
}

impl Sources<'_> {
    /// Finds the stores that have a node's missing blocks. Returns `None` if all stores have pruned
    /// one of those blocks, or if the node has pruned a block that it must undo.
    fn parts_for(
        &mut self,
        index: NodeId,
        store: &StoreSummary,
        terminal: &Terminal,
    ) -> Result<Option<Vec<Part>>, LocalnetError> {
        if !store.is_light()
            && let Some(undone) = store.lowest_undone(terminal)
            && !self.has_body(index, undone)?
        {
            return Ok(None);
        }
        let missing = store.missing(terminal);
        let mut rest = &missing[..];
        let mut parts = Vec::new();
        while !rest.is_empty() {
            let Some(part) = self.longest_part(rest)? else { return Ok(None) };
            rest = &rest[part.blocks.len()..];
            parts.push(part);
        }
        Ok(Some(parts))
    }

    /// Finds the store that has the longest prefix of `blocks`. Pruning removes the oldest bodies
    /// first, so if the first block has its body, the rest do too.
    fn longest_part(&mut self, blocks: &[BlockId]) -> Result<Option<Part>, LocalnetError> {
        let mut longest: Option<Part> = None;
        for (source, store) in self.stores.iter().filter(|(_, store)| !store.is_light()) {
            let count = blocks.iter().take_while(|id| store.has_block(id)).count();
            let is_longer = count > longest.as_ref().map_or(0, |part| part.blocks.len());
            if is_longer && self.has_body(source, blocks[0])? {
                longest = Some(Part { source, blocks: blocks[..count].to_vec() });
            }
        }
        Ok(longest)
    }

    fn has_body(&mut self, index: NodeId, block: BlockId) -> Result<bool, LocalnetError> {
        if let Some(known) = self.has_body.get(&(index, block)) {
            return Ok(*known);
        }
        let answer = self.network.on_store(index, &StoreTask::HasBody(block))?;
        let has_body = matches!(answer, StoreAnswer::HasBody(true));
        self.has_body.insert((index, block), has_body);
        Ok(has_body)
    }
}
