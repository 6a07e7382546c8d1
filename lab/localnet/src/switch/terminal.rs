//! Reads the stores of the stopped nodes, and finds the block with which the era ends.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use synod_consensus::Chain;
use synod_consensus::eras::{self, StoreSummary, Terminal, TerminalError};
use synod_ledger::{Address, Amount, BlockId, Height};
use synod_node::api::types::IdBeginning;

use crate::description::NodeId;
use crate::error::{LocalnetError, SwitchError};
use crate::folder::store_task::{StoreAnswer, StoreTask};
use crate::network::Network;
use crate::query::quorum;
use crate::switch::future::Objection;
use crate::switch::plan::Plan;

/// The stores of all nodes.
#[derive(Default)]
pub(super) struct Stores {
    /// The nodes whose stores can be read, or are missing. The honest ones come first.
    nodes: Vec<NodeId>,
    /// The summary of each store, in the order of `nodes`.
    summaries: Vec<StoreSummary>,
    honest_count: usize,
    /// The nodes without a store.
    pub(super) missing: Vec<NodeId>,
    /// The full nodes that have lost a store in this era, even if they have run since.
    wiped: Vec<NodeId>,
    /// The errors of the stores that cannot be read, by node.
    unreadable: BTreeMap<NodeId, String>,
}

impl Stores {
    /// Reads the stores. A node whose store cannot be read will not start.
    pub(super) fn read(network: &Network, plan: &mut Plan) -> Self {
        let (mut indices, byzantine): (Vec<NodeId>, Vec<NodeId>) =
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
                // This node is being removed, so skip its unreadable store. The user has accepted
                // the loss with `--force`.
                Err(_) if !plan.new.nodes.contains(index) => continue,
                Err(error) => {
                    let name = &node.name;
                    plan.starting.remove(&index);
                    plan.warnings.push(format!("the store of {name} was left out: {error}"));
                    stores.unreadable.insert(index, error.to_string());
                    continue;
                }
            };
            if !node.light && (plan.nodes[&index].is_wiped() || summary.has_lost_disk()) {
                stores.wiped.push(index);
            }
            stores.honest_count += usize::from(plan.nodes[&index].is_honest);
            stores.nodes.push(index);
            stores.summaries.push(summary);
        }
        if !stores.wiped.is_empty() {
            stores.wiped.sort_unstable();
            let names = network.nodes().list(&stores.wiped);
            plan.warnings.push(format!("any block that only wiped nodes had ({names}) is gone"));
        }
        stores
    }

    /// The stores that can be read, each with its node. The honest ones come first.
    pub(super) fn iter(&self) -> impl Iterator<Item = (NodeId, &StoreSummary)> {
        self.nodes.iter().copied().zip(&self.summaries)
    }

    /// Chooses the terminal block: the one that `at` names, or else the honest nodes' best block.
    /// Avoids a block that is in the future for the nodes that will run.
    pub(super) fn choose_terminal(
        &self,
        network: &Network,
        plan: &mut Plan,
        at: Option<&str>,
    ) -> Result<Terminal, SwitchError> {
        let has_blocks =
            |store: &StoreSummary| !store.is_light() && store.tip().1 > Height::GENESIS;
        let (honest, byzantine) = self.summaries.split_at(self.honest_count);
        let has_honest_store = (self.iter().take(self.honest_count))
            .any(|(index, store)| !store.is_light() && !self.missing.contains(&index));
        let is_untrusted = !has_honest_store && byzantine.iter().any(has_blocks);
        // A scenario's switch skips this check, as the simulator does, because it cannot answer a
        // refusal with `--at`.
        let may_be_lost = !plan.is_scheduled && self.may_have_lost_chain(network, plan);
        let stores = if is_untrusted || may_be_lost { &self.summaries } else { honest };
        let best = eras::choose_terminal(&plan.old, stores, None);
        if let Some(text) = at {
            let chosen = eras::choose_terminal(&plan.old, stores, Some(find_block(stores, text)?));
            let chosen = chosen.map_err(|error| self.explain(network, error))?;
            check_choice(stores, &chosen, best.err())?;
            let warning = Objection::warning(plan, &self.nodes, stores, &chosen, network.nodes());
            plan.warnings.extend(warning);
            return Ok(chosen);
        }
        let mut best = best.map_err(|error| self.explain(network, error))?;
        if !plan.is_scheduled
            && let Some(objection) = Objection::find(plan, &self.nodes, stores, &best)
            && let Some(alternative) = objection.alternative(plan, stores, &best)
        {
            plan.warnings.push(objection.dropped_warning(network.nodes(), &best));
            best = alternative;
        }
        let warning = Objection::warning(plan, &self.nodes, stores, &best, network.nodes());
        plan.warnings.extend(warning);
        let reason = match self.unreadable.iter().find(|(index, _)| plan.nodes[index].is_honest) {
            Some((index, error)) => format!(
                "the store of {} may have a final block, but cannot be read: {error}",
                network.nodes()[*index].name
            ),
            None if is_untrusted => "only Byzantine nodes have blocks".to_owned(),
            None if may_be_lost => format!(
                "confirmed blocks may be lost, because the wiped nodes ({}) may have been the \
                 only honest ones that had them",
                network.nodes().list(&self.wiped)
            ),
            None => return Ok(best),
        };
        Err(SwitchError::Unsure { reason, best: best.id })
    }

    /// Returns the stakes after the terminal block, from the first store that can compute them.
    pub(super) fn stakes_after(
        &self,
        network: &Network,
        chain: &Arc<Chain>,
        terminal: &Terminal,
    ) -> Result<Vec<(Address, Amount)>, LocalnetError> {
        let mut failure = None;
        for index in terminal.holders.iter().map(|holder| self.nodes[*holder]) {
            failure = Some(match network.on_store(index, &StoreTask::Stakes(terminal.id)) {
                Ok(StoreAnswer::Stakes(Some(stakes))) => return Ok(stakes),
                Ok(_) => SwitchError::Pruned { node: network.nodes()[index].name.clone() }.into(),
                Err(error) => error,
            });
        }
        if let Some(error) = failure {
            return Err(error);
        }
        let stakes = eras::stakes_after(chain, terminal.id, &mut std::iter::empty(), &mut |_| None);
        Ok(stakes.expect("a terminal block without holders follows from the genesis"))
    }

    /// Whether a final block may be missing from all stores. That is so if the validators without
    /// an intact, honest store could form a quorum of the old era, or if every full node has lost
    /// its store.
    fn may_have_lost_chain(&self, network: &Network, plan: &Plan) -> bool {
        let has_no_past = |index| self.wiped.contains(&index) || self.missing.contains(&index);
        let are_all = self.iter().all(|(index, store)| store.is_light() || has_no_past(index));
        let validators = &network.description().validators;
        let honest = &self.nodes[..self.honest_count];
        let mut unheard = network.indices();
        unheard.retain(|index| self.wiped.contains(index) || !honest.contains(index));
        let voters = Vec::from_iter(unheard.iter().filter_map(|index| validators.id_of(*index)));
        !self.wiped.is_empty() && (are_all || quorum::may_have_decided(&plan.old, &voters))
    }

    fn explain(&self, network: &Network, error: TerminalError) -> SwitchError {
        match error {
            TerminalError::Conflict { height, tips } => {
                let mut holders: BTreeMap<(Height, BlockId), Vec<NodeId>> = BTreeMap::new();
                let lowest = undisputed_height(height, &tips);
                let common = last_final_up_to(&self.summaries[..self.honest_count], lowest);
                let is_side = |(store, _, height): &(usize, BlockId, Height)| {
                    let has = |(height, id)| self.summaries[*store].block_at(height) == Some(id);
                    *height >= lowest && common.is_none_or(has)
                };
                for (store, id, height) in tips.into_iter().filter(is_side) {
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

/// Refuses the user's block if it would drop a final block, unless that block is already lost or
/// conflicts with another final block. `doubt` is why the automatic choice has failed, if it has.
fn check_choice(
    stores: &[StoreSummary],
    chosen: &Terminal,
    doubt: Option<TerminalError>,
) -> Result<(), SwitchError> {
    let keeps_up_to = |limit| last_final_up_to(stores, limit).is_none_or(|it| chosen.keeps(&it.1));
    let is_allowed = match doubt {
        Some(TerminalError::Conflict { height, tips }) => {
            let lowest = undisputed_height(height, &tips);
            chosen.height >= lowest && keeps_up_to(lowest)
        }
        Some(_) => keeps_up_to(Height(u64::MAX)),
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

/// The highest block, up to height `limit`, that a full node considers final.
fn last_final_up_to(stores: &[StoreSummary], limit: Height) -> Option<(Height, BlockId)> {
    let blocks = stores.iter().filter(|store| !store.is_light()).filter_map(|store| {
        let height = store.last_final().1.min(limit);
        Some((height, store.block_at(height)?))
    });
    blocks.max()
}

/// The height just below `conflict`, or the height of the highest tip if that is lower.
fn undisputed_height(conflict: Height, tips: &[(usize, BlockId, Height)]) -> Height {
    let highest = tips.iter().map(|(_, _, height)| *height).max().unwrap_or(Height::GENESIS);
    highest.min(Height(conflict.0.saturating_sub(1)))
}

/// Finds the block that `text` names: a height on a node's chain, or a prefix of an id. Fails
/// unless exactly one block matches.
fn find_block(stores: &[StoreSummary], text: &str) -> Result<BlockId, SwitchError> {
    let refuse = |reason| SwitchError::At { reason };
    let full = stores.iter().filter(|store| !store.is_light());
    let is_height = |it: &u64| it.to_string() == text && text.len() <= HEIGHT_DIGITS_MAX;
    let found: BTreeSet<BlockId> = match text.parse().ok().filter(is_height) {
        Some(height) => {
            full.filter_map(|store| store.block_at(Height(height))).collect::<BTreeSet<_>>()
        }
        None => {
            let beginning = text.parse::<IdBeginning>().map_err(|it| refuse(it.to_string()))?;
            let (lowest, highest) = beginning.range();
            let ids = full.flat_map(StoreSummary::blocks).map(|(id, _)| id);
            ids.filter(|id| (lowest..=highest).contains(&id.0)).collect::<BTreeSet<_>>()
        }
    };
    match Vec::from_iter(found)[..] {
        [] => Err(refuse(format!("no honest node has block {text}"))),
        [only] => Ok(only),
        [one, other, ..] => Err(refuse(format!("{text} can mean block {one} or block {other}"))),
    }
}

/// The most digits of a height. A longer number is an id prefix, because tables show twelve digits
/// of an id, and all of them can be decimal.
const HEIGHT_DIGITS_MAX: usize = 11;
