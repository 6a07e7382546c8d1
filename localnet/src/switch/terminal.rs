//! Reads the stores of the stopped nodes, and finds the block with which the era ends.

use std::collections::{BTreeMap, BTreeSet};

use synod_collections::Collect;
use synod_consensus::eras::{self, StoreSummary, Terminal, TerminalError};
use synod_ledger::{BlockId, Height};
use synod_node::api::types::IdBeginning;

use super::SwitchError;
use super::plan::Plan;
use super::stores::{StoreAnswer, StoreTask};
use crate::nodes::network::Network;

/// The stores of all nodes.
#[derive(Default)]
pub(super) struct Stores {
    /// The nodes whose stores can be read, or are missing. The honest ones come first.
    nodes: Vec<usize>,
    /// The summary of each.
    summaries: Vec<StoreSummary>,
    honest_count: usize,
    /// The nodes without a store.
    pub(super) missing: Vec<usize>,
    /// The errors of the stores that cannot be read, by node.
    unreadable: BTreeMap<usize, String>,
}

impl Stores {
    /// Reads the stores. A node whose store cannot be read will not start.
    pub(super) fn read(network: &Network, plan: &mut Plan) -> Self {
        let (mut indices, byzantine): (Vec<usize>, Vec<usize>) =
            network.indices().into_iter().partition(|index| plan.nodes[index].is_honest);
        indices.extend(byzantine);
        let mut stores = Self::default();
        for (&index, answer) in indices.iter().zip(network.on_stores(&indices, &StoreTask::Summary))
        {
            let node = &network.nodes()[index];
            let summary = match answer {
                Ok(StoreAnswer::Summary(Some(summary))) => *summary,
                Ok(_) => {
                    stores.missing.push(index);
                    StoreSummary::read(&plan.old, node.light, std::iter::empty())
                        .expect("an empty store names no era")
                }
                // Only `--force` removes such a node, and that has given its data up.
                Err(_) if !plan.new.nodes.contains(index) => continue,
                Err(error) => {
                    let name = &node.name;
                    plan.starting.remove(&index);
                    plan.warnings.push(format!("the store of {name} was left out: {error}"));
                    stores.unreadable.insert(index, error.to_string());
                    continue;
                }
            };
            stores.honest_count += usize::from(plan.nodes[&index].is_honest);
            stores.nodes.push(index);
            stores.summaries.push(summary);
        }
        stores
    }

    /// The stores that can be read, each with its node. The honest ones come first.
    pub(super) fn iter(&self) -> impl Iterator<Item = (usize, &StoreSummary)> {
        self.nodes.iter().copied().zip(&self.summaries)
    }

    /// The best block of the honest nodes, or the one that the user has chosen.
    pub(super) fn choose_terminal(
        &self,
        network: &Network,
        plan: &Plan,
        at: Option<&str>,
    ) -> Result<Terminal, SwitchError> {
        let has_blocks =
            |store: &StoreSummary| !store.is_light() && store.tip().1 > Height::GENESIS;
        let (honest, byzantine) = self.summaries.split_at(self.honest_count);
        let has_honest_store = (self.iter().take(self.honest_count))
            .any(|(index, store)| !store.is_light() && !self.missing.contains(&index));
        let is_untrusted = !has_honest_store && byzantine.iter().any(has_blocks);
        let stores = if is_untrusted { &self.summaries } else { honest };
        let best = eras::choose_terminal(&plan.old, stores, None);
        if let Some(text) = at {
            let chosen = eras::choose_terminal(&plan.old, stores, Some(find_block(stores, text)?));
            let chosen = chosen.map_err(|error| self.explain(network, error))?;
            return check_choice(stores, &chosen, best.err()).map(|()| chosen);
        }
        let best = best.map_err(|error| self.explain(network, error))?;
        let reason = match self.unreadable.iter().find(|(index, _)| plan.nodes[index].is_honest) {
            Some((index, error)) => format!(
                "the store of {} may have a final block, but cannot be read: {error}",
                network.nodes()[*index].name
            ),
            None if is_untrusted => "only Byzantine nodes have blocks".to_owned(),
            None => return Ok(best),
        };
        Err(SwitchError::Unsure { reason, best: best.id })
    }

    fn explain(&self, network: &Network, error: TerminalError) -> SwitchError {
        match error {
            TerminalError::Conflict { height, tips } => {
                let mut holders: BTreeMap<(Height, BlockId), Vec<usize>> = BTreeMap::new();
                let lowest = undisputed_height(height, &tips);
                for (store, id, height) in tips.into_iter().filter(|tip| tip.2 >= lowest) {
                    holders.entry((height, id)).or_default().push(self.nodes[store]);
                }
                let sides = holders.into_iter().rev();
                let sides = sides.map(|((height, id), it)| (id, height, network.nodes().list(&it)));
                SwitchError::Conflict { height, sides: sides.collect() }
            }
            TerminalError::EraLost { .. } => SwitchError::Lost(error),
            TerminalError::FinalBlockLost { best, .. } => {
                SwitchError::Unsure { reason: error.to_string(), best }
            }
            TerminalError::PastEra { .. } | TerminalError::Unknown { .. } => {
                SwitchError::At { reason: error.to_string() }
            }
        }
    }
}

/// Checks that a chosen block drops only final blocks that conflict or are lost. `doubt` is why no
/// block is the best.
fn check_choice(
    stores: &[StoreSummary],
    chosen: &Terminal,
    doubt: Option<TerminalError>,
) -> Result<(), SwitchError> {
    let is_allowed = match doubt {
        Some(TerminalError::Conflict { height, tips }) => {
            chosen.height >= undisputed_height(height, &tips)
        }
        Some(_) => stores.iter().all(|it| it.is_light() || it.last_final().1 <= chosen.height),
        None => false,
    };
    if is_allowed || chosen.dropped_final == 0 {
        return Ok(());
    }
    let reason = format!(
        "to end the era at height {} would drop a final block that conflicts with no other",
        chosen.height
    );
    Err(SwitchError::At { reason })
}

/// The height of the last block below a conflict that a node has.
fn undisputed_height(conflict: Height, tips: &[(usize, BlockId, Height)]) -> Height {
    let highest = tips.iter().map(|(_, _, height)| *height).max().unwrap_or(Height::GENESIS);
    highest.min(Height(conflict.0.saturating_sub(1)))
}

/// The only block with this height on a node's chain, or with an id that begins so.
fn find_block(stores: &[StoreSummary], text: &str) -> Result<BlockId, SwitchError> {
    let refuse = |reason| SwitchError::At { reason };
    let full = stores.iter().filter(|store| !store.is_light());
    let is_height = |it: &u64| it.to_string() == text && text.len() <= HEIGHT_DIGITS_MAX;
    let found: BTreeSet<BlockId> = match text.parse().ok().filter(is_height) {
        Some(height) => full.filter_map(|store| store.block_at(Height(height))).collect_set(),
        None => {
            let beginning = text.parse::<IdBeginning>().map_err(|it| refuse(it.to_string()))?;
            let (lowest, highest) = beginning.range();
            let ids = full.flat_map(StoreSummary::blocks).map(|(id, _)| id);
            ids.filter(|id| (lowest..=highest).contains(&id.0)).collect_set()
        }
    };
    match Vec::from_iter(found)[..] {
        [] => Err(refuse(format!("no honest node has block {text}"))),
        [only] => Ok(only),
        [one, other, ..] => Err(refuse(format!("{text} can mean block {one} or block {other}"))),
    }
}

/// Tables show twelve digits of an id, and all of them can be decimal.
const HEIGHT_DIGITS_MAX: usize = 11;
