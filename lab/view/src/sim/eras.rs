//! Records the switches of a simulated run.

use std::sync::Arc;

use synod_attacks::script::simulated::planned_power;
use synod_consensus::engine::Makers;
use synod_ledger::{Block, Seal};
use synod_machine::{PeerId, Time};
use synod_peer::Peer;
use synod_peer::detail::EngineWatch;
use synod_peer::observation::Observation;
use synod_scenario::ScenarioPlan;

use super::{State, millis, name, peer};
use crate::record::{EraFacts, NodeFacts, Note};

/// The era that the records are in.
pub(super) struct EraWatch {
    /// It has that era's chain.
    plan: ScenarioPlan,
    /// When a node last started.
    pub(super) started_at: Time,
    /// From the first block of a new era until its record, the leaders that the nodes have named.
    /// A node names one as it starts, but shows its chain only after its first input.
    early_views: Option<Vec<(Time, PeerId, Observation<usize>)>>,
}

impl EraWatch {
    pub(super) fn new(plan: &ScenarioPlan) -> Self {
        Self { plan: plan.clone(), started_at: Time::ZERO, early_views: None }
    }

    pub(super) fn on_block(&mut self, block: &Block) {
        let genesis = self.plan.chain.genesis();
        if matches!(block.header().seal, Seal::Genesis)
            && block.header().height > genesis.era_height()
        {
            self.early_views.get_or_insert_default();
        }
    }
}

impl State {
    /// Records an observation, unless it must follow the record of its era.
    pub(super) fn observe_in_era(&mut self, at: Time, peer: PeerId, what: Observation<usize>) {
        match (&what, &mut self.eras.early_views) {
            (Observation::View { .. }, Some(early)) => early.push((at, peer, what)),
            _ => self.observe(at, peer, what),
        }
    }

    /// Records the era of a node, if it is new.
    pub(super) fn look_at_era(&mut self, node: &Peer) {
        let Some(chain) = node.full_replica().map(|replica| replica.chain()) else { return };
        let plan = &mut self.eras.plan;
        if chain.genesis().era_number() <= plan.chain.genesis().era_number() {
            return;
        }
        plan.chain = Arc::clone(chain);
        let note = Note::Era { facts: EraFacts::of(chain), nodes: node_facts(plan) };
        self.feed.note(millis(self.eras.started_at), &note);
        self.engines.fill(EngineWatch::default());
        for (at, peer, what) in self.eras.early_views.take().unwrap_or_default() {
            self.observe(at, peer, what);
        }
    }
}

/// The nodes in the era of a plan's chain.
pub(super) fn node_facts(plan: &ScenarioPlan) -> Vec<NodeFacts> {
    let keys = plan.chain.genesis().engine.validators();
    let validators = plan.validators();
    let power = planned_power(plan);
    let total: u64 = power.iter().sum();
    // The stakes of a later era depend on the blocks before it.
    let is_by_power =
        plan.chain.genesis().era().is_none() || plan.chain.about().makers() == Makers::Miners;
    let has_shares = keys.is_empty() && total > 0 && is_by_power;
    let facts = |(node, power): (usize, &u64)| {
        let id = validators.id_of(peer(node));
        NodeFacts {
            name: name(node),
            address: id.map(|id| keys[usize::from(id.0)].key.address()),
            share: has_shares.then(|| (1e6 * *power as f64 / total as f64).round() / 1e6),
            role: id.map(|_| "validator"),
        }
    };
    power.iter().enumerate().map(facts).collect()
}
