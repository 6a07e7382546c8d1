//! The choice of the block with which an era ends.
//!
//! A node stores a block before it reports or sends it. So the stores of the honest nodes have
//! every block that one of them has seen final, unless all its holders were wiped.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::cmp::Reverse;

use synod_ledger::{BlockId, Height};
use synod_machine::Time;

use super::StoreSummary;
use crate::chain::Chain;

/// The last block of an era.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Terminal {
    /// Its id.
    pub id: BlockId,
    /// Its height.
    pub height: Height,
    /// The earliest time of the next era: that of the block, or of a devnet's clock if it is later.
    pub time: Time,
    /// The stores that have connected it.
    pub holders: Vec<usize>,
    /// The blocks of the ending era that a node follows, and that are dropped.
    pub dropped: Vec<BlockId>,
    /// How many of these a node holds final.
    pub dropped_final: usize,
    /// The ids of its chain, by height.
    pub(super) chain: Vec<BlockId>,
    /// How many era blocks the chain ends with.
    derived_count: usize,
}

/// Why no block can end the era. A store is named by its index.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TerminalError {
    /// Safety was violated, so the owner has to choose a side.
    #[error("two different blocks of height {height} are final")]
    Conflict {
        /// The height of the two blocks.
        height: Height,
        /// The tips of the full nodes that have reached the current era.
        tips: Vec<(usize, BlockId, Height)>,
    },
    /// All nodes that had reached the current era have lost their stores.
    #[error("no node has the blocks up to height {height}, where the current era begins")]
    EraLost {
        /// The height of the era block.
        height: Height,
    },
    /// Only a light client knows a final block.
    #[error("block {id} at height {height} is final, but no full node has it")]
    FinalBlockLost {
        /// The light client.
        store: usize,
        /// The block.
        id: BlockId,
        /// Its height.
        height: Height,
        /// The best block that the owner can choose instead.
        best: BlockId,
    },
    /// The chosen block is not in the current era.
    #[error("block {id} belongs to a past era; the current one begins at height {first}")]
    PastEra {
        /// The block.
        id: BlockId,
        /// The height of the era block.
        first: Height,
    },
    /// No store has connected the chosen block.
    #[error("no honest node has block {id}")]
    Unknown {
        /// The block.
        id: BlockId,
    },
}

/// Chooses the terminal block from the stores of all honest nodes: the heaviest tip that descends
/// from every final block, and of equal ones that with the lowest id. `at` is the owner's choice,
/// which may drop final blocks.
pub fn choose_terminal(
    chain: &Chain,
    stores: &[StoreSummary],
    at: Option<BlockId>,
) -> Result<Terminal, TerminalError> {
    let id = match at {
        Some(id) => id,
        None => best_block(chain, stores)?,
    };
    let holder = stores.iter().find_map(|store| Some((store, store.connected(&id)?)));
    let (ids, time) = match holder {
        Some((_, block)) if block.is_past => {
            return Err(TerminalError::PastEra { id, first: chain.era_block().height() });
        }
        Some((store, block)) => (store.chain_to(id), block.time),
        None if id == chain.era_block().id() && is_derived(chain) => {
            let blocks = [chain.block()].into_iter().chain(chain.era_blocks());
            (blocks.map(|block| block.id()).collect(), chain.era_block().header().time)
        }
        None => return Err(TerminalError::Unknown { id }),
    };
    let mut dropped = BTreeSet::new();
    let mut dropped_final = BTreeSet::new();
    for store in stores {
        // Those of past eras were counted at an earlier switch.
        let beside = |tip| store.beside(tip, &ids).filter(|(_, block)| !block.is_past);
        dropped.extend(beside(store.tip().0).map(|(id, _)| id));
        dropped_final.extend(beside(store.last_final().0).map(|(id, _)| id));
    }
    let begins_era = |id: &&BlockId| chain.genesis().era_begun_by(id).is_some();
    Ok(Terminal {
        id,
        height: Height(ids.len() as u64 - 1),
        time: stores.iter().map(|store| store.on_demand_time).fold(time, Time::max),
        holders: (0..stores.len()).filter(|it| stores[*it].connected(&id).is_some()).collect(),
        dropped: dropped.into_iter().collect(),
        dropped_final: dropped_final.len(),
        derived_count: ids.iter().rev().take_while(begins_era).count(),
        chain: ids,
    })
}

impl Terminal {
    /// Whether a block is this one or an ancestor.
    pub fn keeps(&self, block: &BlockId) -> bool {
        self.chain.contains(block)
    }

    /// Its chain without the era blocks at the end, which no node may have stored yet.
    pub(super) fn stored_blocks(&self) -> &[BlockId] {
        &self.chain[..self.chain.len() - self.derived_count]
    }
}

/// Whether the genesis alone gives all blocks up to the era block.
fn is_derived(chain: &Chain) -> bool {
    chain.era_block().height().0 == chain.era_blocks().len() as u64
}

fn best_block(chain: &Chain, stores: &[StoreSummary]) -> Result<BlockId, TerminalError> {
    let first = chain.era_block();
    let is_in_era = |store: &StoreSummary| store.connected(&first.id()).is_some();
    let in_era = || stores.iter().enumerate().filter(|(_, store)| is_in_era(store));
    if in_era().next().is_none() && !is_derived(chain) {
        return Err(TerminalError::EraLost { height: first.height() });
    }
    let highest = stores.iter().enumerate().max_by_key(|(_, store)| store.last_final().1);
    let Some((index, highest)) = highest else { return Ok(first.id()) };
    let (id, height) = highest.last_final();
    let final_chain = highest.chain_to(id);
    if let Some(height) = first_conflict(stores, &final_chain) {
        let tips = in_era().map(|(index, store)| (index, store.tip().0, store.tip().1));
        return Err(TerminalError::Conflict { height, tips: tips.collect() });
    }
    let heaviest = |is_allowed: &dyn Fn(&StoreSummary) -> bool| {
        let allowed = in_era().map(|(_, store)| store).filter(|store| is_allowed(store));
        allowed.max_by_key(|store| (store.weight, Reverse(store.tip().0))).map(|it| it.tip().0)
    };
    if height <= first.height() {
        return Ok(heaviest(&|_| true).unwrap_or(first.id()));
    }
    match heaviest(&|store| store.block_at(height) == Some(id)) {
        Some(tip) => Ok(tip),
        None if stores.iter().any(|store| store.connected(&id).is_some()) => Ok(id),
        None => {
            let best = heaviest(&|_| true).unwrap_or(first.id());
            Err(TerminalError::FinalBlockLost { store: index, id, height, best })
        }
    }
}

/// The lowest height at which a node has halted, or holds a block final that is not on the longest
/// `final_chain`.
fn first_conflict(stores: &[StoreSummary], final_chain: &[BlockId]) -> Option<Height> {
    let others = stores.iter().flat_map(|store| store.beside(store.last_final().0, final_chain));
    let violations = stores.iter().filter_map(|store| store.violation);
    others.map(|(_, block)| block.height).chain(violations).min()
}
