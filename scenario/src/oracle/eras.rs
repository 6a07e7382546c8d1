//! Checks of switches: which blocks they keep, and what a wiped validator remembers.

use std::collections::BTreeSet;

use synod_consensus::engine::Makers;
use synod_consensus::eras::{ERA_KEY, is_engine_record, stored_era};
use synod_machine::PeerId;
use synod_sim::World;

use super::{CheckResult, Oracle, Oracles, Verdict, has_expected_fork};
use crate::trial::body;
use crate::{ObservedEra, Trial};

impl Oracles {
    /// Checks the switches since the last check, and gives the reference ledger their rules.
    pub(super) fn check_switches(&mut self, world: &World<Trial>) -> CheckResult {
        let trial = world.experiment();
        if let Some(reason) = &trial.observed().finality.dropped {
            return Err(Verdict::Unsafe(Oracle::Finality, reason.clone()));
        }
        for era in &trial.observed().eras()[self.model.switch_count()..] {
            self.check_terminal(trial, era)?;
            self.model.begin_era(&era.chain);
            self.peers.iter_mut().for_each(|history| history.tip = None);
        }
        Ok(())
    }

    /// Checks that no honest node had a heavier chain on its disk than the one that a switch keeps.
    fn check_terminal(&self, trial: &Trial, era: &ObservedEra) -> CheckResult {
        // Final blocks count more than weight, and have their own check.
        if self.model.has_finality() {
            return Ok(());
        }
        // The reference ledger lacks a block that is newer than the last check.
        let terminal = era.chain.era_block().header().parent;
        let Some(index) = self.model.find(&terminal) else { return Ok(()) };
        let byzantine: BTreeSet<PeerId> = trial.byzantine().collect();
        for (peer, history) in (0..).zip(&self.peers) {
            let tip = history.tip.and_then(|(tip, _)| self.model.find(&tip));
            if let Some(tip) = tip.map(|tip| self.model.at(tip))
                && tip.work > self.model.at(index).work
                && !byzantine.contains(&PeerId(peer))
            {
                let reason = format!(
                    "a switch ends the era at {:?}, but node {peer} had {:?}, which has more work",
                    terminal.0,
                    tip.block.id().0
                );
                return Err(Verdict::Unsafe(Oracle::ForkChoice, reason));
            }
        }
        Ok(())
    }

    /// Checks that no switch was refused. Short of a safety violation, it is right to refuse only
    /// if the honest nodes lack a block, which takes a wiped disk or a Byzantine holder.
    pub(super) fn check_refusal(&self, trial: &Trial) -> CheckResult {
        let Some(reason) = trial.refused_switch() else { return Ok(()) };
        let has_wipes = self.peers.iter().any(|history| history.wiped.is_some());
        if has_wipes || has_expected_fork(trial) || trial.byzantine().next().is_some() {
            return Ok(());
        }
        Err(Verdict::NoProgress(reason.to_owned()))
    }
}

/// Checks that no record of an earlier engine is left. That shows under proof of work, which has
/// none of its own.
pub(super) fn check_old_records(world: &World<Trial>, peer: PeerId) -> CheckResult {
    let chain = world.experiment().chain();
    if chain.genesis().era().is_none()
        || chain.makers() != Makers::Miners
        || !is_disk_current(world, peer)
    {
        return Ok(());
    }
    for (key, record) in world.net().disk(peer).records() {
        if matches!(record, synod_peer::Record::Replica(record) if is_engine_record(&key, record)) {
            let reason = format!("node {} still stores a record of an earlier engine", peer.0);
            return Err(Verdict::OverBounds(reason));
        }
    }
    Ok(())
}

/// Whether a node's disk is of the current era. Until then it has an earlier engine's records.
pub(super) fn is_disk_current(world: &World<Trial>, peer: PeerId) -> bool {
    let chain = world.experiment().chain();
    let record = match world.net().disk(peer).get(&ERA_KEY) {
        Some(synod_peer::Record::Replica(record)) => Some(record),
        Some(_) | None => None,
    };
    stored_era(chain, record).is_ok_and(|era| era == chain.genesis().era_number())
}

/// Whether the last terminal block that nodes cannot derive was wiped from all honest ones. The
/// chain can then neither go on nor begin again.
pub(super) fn is_past_lost(world: &World<Trial>) -> bool {
    let net = world.net();
    let plan = world.experiment().scenario_plan();
    let genesis = plan.chain.genesis();
    let mut terminals = genesis.eras().iter().map(|era| era.terminal);
    let stored = terminals.rfind(|id| *id != plan.chain.id() && genesis.era_begun_by(id).is_none());
    let mut honest = net.peers().filter(|peer| !plan.adversaries.contains_key(peer));
    stored.is_some_and(|id| honest.all(|peer| body(net, peer, id).is_none()))
}
