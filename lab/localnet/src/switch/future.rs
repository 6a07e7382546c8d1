//! Avoids ending an era with a block whose timestamp is in the future.
//!
//! A node whose clock is ahead can have the heaviest branch, which the other nodes reject. If a
//! switch made that branch final, they could make no block until their clocks had caught up.

use std::slice;
use std::time::Duration;

use synod_consensus::eras::{StoreSummary, Terminal, choose_terminal};
use synod_ledger::Height;
use synod_machine::Time;

use crate::description::{NodeId, Nodes};
use crate::folder::clock::now_unix_ms;
use crate::switch::plan::Plan;

/// The nodes that will run after a switch, and by whose clocks the terminal block is in the future.
pub(super) struct Objection {
    nodes: Vec<NodeId>,
    /// The latest timestamp that all of `nodes` accept.
    time_max: Time,
    /// Whether at least half of the honest full nodes that will run would reject the block's
    /// branch. A node whose own tip is in the future does not count as rejecting it.
    prevails: bool,
}

impl Objection {
    /// Finds the nodes that reject `terminal` under the ending era's rule, or `None` if all accept
    /// it. `stores` are the stores from which the block was chosen, and `owners` are their nodes.
    pub(super) fn find(
        plan: &Plan,
        owners: &[NodeId],
        stores: &[StoreSummary],
        terminal: &Terminal,
    ) -> Option<Self> {
        Self::by_rule(plan.old.rule().early_max()?, plan, owners, stores, terminal)
    }

    /// Returns a warning if the terminal block is in the future under the rule of either era. A new
    /// engine with instant finality is exempt: it dates each block just after its parent, and never
    /// waits.
    pub(super) fn warning(
        plan: &Plan,
        owners: &[NodeId],
        stores: &[StoreSummary],
        terminal: &Terminal,
        names: &Nodes,
    ) -> Option<String> {
        if plan.new.is_on_demand() {
            return None;
        }
        let new = if plan.chain.about().is_final() { None } else { plan.chain.rule().early_max() };
        let early_max = [plan.old.rule().early_max(), new].into_iter().flatten().min()?;
        Some(
            Self::by_rule(early_max, plan, owners, stores, terminal)?.kept_warning(names, terminal),
        )
    }

    fn by_rule(
        early_max: Duration,
        plan: &Plan,
        owners: &[NodeId],
        stores: &[StoreSummary],
        terminal: &Terminal,
    ) -> Option<Self> {
        if plan.old.genesis().is_on_demand() {
            return None; // Blocks on demand have no rule against the future.
        }
        let mut going_on = 0;
        let mut refusing = 0;
        let mut nodes = Vec::new();
        let mut time_max = terminal.time;
        for (index, store) in owners.iter().zip(stores) {
            if store.is_light() || !plan.starting.contains(index) {
                continue;
            }
            going_on += 1;
            let latest = clock_of(plan, *index) + early_max;
            if terminal.time > latest {
                nodes.push(*index);
                time_max = time_max.min(latest);
                if !has_tip_after(plan, store, latest) {
                    refusing += 1;
                }
            }
        }
        let prevails = 2 * refusing >= going_on;
        (!nodes.is_empty()).then_some(Self { nodes, time_max, prevails })
    }

    /// Chooses a terminal block to replace `refused`: the best tip that is not in the future, or
    /// the last ancestor of `refused` that is not in the future, whichever is higher. Returns
    /// `None` if the objection does not prevail, or if the replacement would drop a final block.
    pub(super) fn alternative(
        &self,
        plan: &Plan,
        stores: &[StoreSummary],
        refused: &Terminal,
    ) -> Option<Terminal> {
        if !self.prevails {
            return None;
        }
        let at = |id| choose_terminal(&plan.old, stores, Some(id)).ok();
        let holder = &stores[*refused.holders.first()?];
        let heights = Vec::from_iter(plan.old.era_block().height().0..refused.height.0);
        let at_height = |height: u64| at(holder.block_at(Height(height))?);
        let accepted = heights
            .partition_point(|it| at_height(*it).is_some_and(|block| block.time <= self.time_max));
        let ancestor = at_height(*heights[..accepted].last()?)?;

        let mut others = stores.to_vec();
        others.retain(|store| !has_tip_after(plan, store, self.time_max));
        let tip = choose_terminal(&plan.old, &others, None).ok().and_then(|best| at(best.id));
        let terminal = tip.filter(|tip| tip.height >= ancestor.height).unwrap_or(ancestor);
        (terminal.dropped_final == 0).then_some(terminal)
    }

    /// The warning for when `refused` is dropped.
    pub(super) fn dropped_warning(&self, names: &Nodes, refused: &Terminal) -> String {
        format!(
            "blocks up to height {} are dropped, because they are ahead of the clocks of {}",
            refused.height,
            names.list(&self.nodes)
        )
    }

    /// The warning for when `terminal` ends the era despite the objection.
    fn kept_warning(&self, names: &Nodes, terminal: &Terminal) -> String {
        let wait = Duration::from_secs(terminal.time.since(self.time_max).as_secs() + 1);
        format!(
            "block {} is ahead of the clocks of {}, which may make and accept no block for {}; \
             `synod fault clock` sets a clock, and `synod reset` begins a new chain",
            terminal.height,
            names.list(&self.nodes),
            humantime::format_duration(wait)
        )
    }
}

fn has_tip_after(plan: &Plan, store: &StoreSummary, time: Time) -> bool {
    let tip = choose_terminal(&plan.old, slice::from_ref(store), Some(store.tip().0));
    tip.is_ok_and(|tip| tip.time > time)
}

/// The chain time by a node's clock. A clock that is behind is treated as correct, because its node
/// would reject even the blocks on which all other nodes agree.
fn clock_of(plan: &Plan, index: NodeId) -> Time {
    let now_ms = now_unix_ms();
    let error = plan.nodes[&index].folder.faults.clock;
    let ahead_ms = error.map_or(0.0, |error| error.ahead_ms_at(now_ms as f64)).max(0.0) as u64;
    plan.old.genesis().time_at(now_ms.saturating_add(ahead_ms))
}
