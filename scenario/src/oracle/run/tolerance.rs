//! Checks that validators make progress while the faults last, if the engine claims to tolerate
//! them. After healing, even an engine that tolerates nothing would pass.

use std::collections::BTreeSet;
use std::time::Duration;

use synod_consensus::engine::{Faults, Role, ValidatorId};
use synod_consensus::{Chain, Replica};
use synod_ledger::TxId;
use synod_machine::{PeerId, Time};
use synod_sim::{RunStatus, World};

use super::OracleRun;
use crate::config::{Action, Impact};
use crate::oracle::{CheckResult, Verdict, pause_max};
use crate::trial::FullPeers;
use crate::{ScenarioPlan, Trial};

/// How much later than the last faults an era may begin.
const ERA_DELAY_MAX: Duration = Duration::from_secs(1);

/// How long the last faults must stay before the oracle demands progress. `start` is their
/// beginning. The second half of the stretch is as long as the longest pause.
pub(crate) fn stretch_min(chain: &Chain, faulty: usize, start: Time) -> Duration {
    2 * pause_max(chain, faulty as u32, start.since(Time::ZERO))
}

impl OracleRun<'_> {
    /// If the same faults last long enough before the network heals, runs until then. In the second
    /// half of that stretch, the chain of each healthy validator must grow unless it has no reason
    /// to.
    pub(super) fn check_progress_under_faults(&mut self, healed_at: Time) -> CheckResult {
        let Some(start) = stretch_start(self.world.experiment().scenario_plan(), healed_at) else {
            return Ok(());
        };
        let middle = start + healed_at.since(start) / 2;
        if self.check_safety(middle)? == RunStatus::Stopped {
            return Ok(());
        }
        // A fast clock can date the terminal block, and so the era, in the future.
        if self.plan.chain.era_block().header().time > start + ERA_DELAY_MAX {
            return Ok(());
        }
        let Some(healthy) = healthy_validators(self.world) else { return Ok(()) };
        let note = |peer: &PeerId| {
            let replica = replica_of(self.world, *peer).expect("a healthy node is up");
            (*peer, replica.state().height(), replica.mempool().ids().collect::<Vec<TxId>>())
        };
        let before: Vec<_> = healthy.iter().map(note).collect();
        if self.check_safety(healed_at - Duration::from_nanos(1))? == RunStatus::Stopped {
            return Ok(());
        }
        for (peer, height, pending) in before {
            let replica = replica_of(self.world, peer).expect("a healthy node is up");
            let has_reason = !self.plan.chain.about().is_final()
                || pending.iter().any(|id| replica.mempool().contains(id));
            if has_reason && replica.state().height() <= height {
                return Err(Verdict::NoProgress(format!(
                    "node {} stays at height {height} from {middle} to {healed_at}, although the \
                     engine tolerates the faults of that time",
                    peer.0
                )));
            }
        }
        Ok(())
    }
}

fn replica_of(world: &World<Trial>, peer: PeerId) -> Option<&Replica> {
    world.net().full_peer(peer).map(|peer| peer.replica())
}

/// When the last faults before the healing begin, if they stay long enough to demand progress.
fn stretch_start(plan: &ScenarioPlan, healed_at: Time) -> Option<Time> {
    let chain = plan.later_eras().last().map_or(&plan.chain, |era| &era.chain);
    // Nothing tells how long an engine without leaders and without a pace may wait.
    if chain.about().is_final() && chain.rule().leader_timeout().is_none() {
        return None;
    }
    let start = Time(plan.actions.iter().rev().nth(1).map_or(0, |action| action.at().nanos()));
    // With more faulty validators than it tolerates, the engine owes no progress anyway.
    let tolerated = chain.about().faulty_max(chain.genesis().engine.validators().len());
    let faulty = faulty_peers(plan).len();
    let faulty = if chain.stakes().are_equal() { faulty.min(tolerated) } else { faulty };
    let length_min = stretch_min(chain, faulty, start);
    (healed_at.since(start) >= length_min && plan.stop.blocks == u64::MAX).then_some(start)
}

/// The validators that vote and have no fault. `None` unless they are all linked, and the engine
/// claims to do without the others.
fn healthy_validators(world: &World<Trial>) -> Option<Vec<PeerId>> {
    let trial = world.experiment();
    let plan = trial.scenario_plan();
    let faulty = faulty_peers(plan);
    let validators = plan.validators();
    let (faulty, mut healthy): (Vec<PeerId>, Vec<PeerId>) =
        validators.nodes().partition(|peer| faulty.contains(peer));
    // An engine may have fewer members than the chain has validators.
    let votes = |replica: &Replica| replica.engine_state().role != Role::Follower;
    let is_behind = |replica: &Replica| !replica.has_reached_era();
    healthy.retain(|peer| replica_of(world, *peer).is_some_and(|it| votes(it) || is_behind(it)));
    // The blocks of earlier eras may be on faulty nodes only.
    if healthy.iter().filter_map(|peer| replica_of(world, *peer)).all(is_behind) {
        return None;
    }
    let about = plan.chain.about();
    let are_linked = |one: &PeerId| {
        healthy.iter().all(|other| one == other || plan.graph.has_link(one.0, other.0))
    };
    let stakes = plan.chain.stakes();
    let stake_of =
        |peers: &[PeerId]| stakes.sum(peers.iter().filter_map(|it| validators.id_of(*it)));
    let members = stake_of(&faulty) + stake_of(&healthy);
    let voters = Vec::from_iter(
        validators.nodes().filter(|it| !faulty.contains(it)).filter_map(|it| validators.id_of(it)),
    );
    let is_tolerated = stake_of(&faulty) <= about.faulty_max(members as usize) as u64
        && plan.chain.planned_quorums().iter().all(|planned| planned.is_met_by(&voters))
        && has_enough_leaders(plan, |peer| healthy.contains(&peer))
        && (about.faults != Faults::Crashes || plan.adversaries.is_empty())
        && trial.faults().twins().is_empty()
        && plan.schedule.is_empty()
        && healthy.iter().all(are_linked);
    is_tolerated.then_some(healthy)
}

/// Whether enough of the live validators lead in a row for the engine to commit.
fn has_enough_leaders(plan: &ScenarioPlan, is_live: impl Fn(PeerId) -> bool) -> bool {
    let is_live = |validator: ValidatorId| is_live(plan.validators().node_of(validator));
    plan.chain.has_enough_leaders(&is_live)
}

/// Whether the engine has enough leaders in the healed network. Adversaries stay, and validators
/// that have lost their disks in the current era retire.
pub(crate) fn has_enough_leaders_after_healing(plan: &ScenarioPlan) -> bool {
    let wipes = plan.actions.iter().filter(|action| matches!(action, Action::Wipe { .. }));
    let wipes = wipes.filter(|action| Time(action.at().nanos()) >= plan.era_start());
    let wiped: BTreeSet<PeerId> = wipes.flat_map(Action::peers).collect();
    has_enough_leaders(plan, |peer| !plan.adversaries.contains_key(&peer) && !wiped.contains(&peer))
}

/// The nodes that have any fault after all actions but the last.
fn faulty_peers(plan: &ScenarioPlan) -> BTreeSet<PeerId> {
    let mut lasting: BTreeSet<PeerId> = plan.adversaries.keys().copied().collect();
    lasting.extend(plan.churn.iter().map(|(peer, _)| *peer));
    let mut down: BTreeSet<PeerId> = plan.absent.iter().copied().collect();
    let mut paused = BTreeSet::new();
    let mut cut = BTreeSet::new();
    let actions = &plan.actions;
    for action in &actions[..actions.len() - 1] {
        let peers = action.peers();
        match action {
            Action::Crash { .. } => down.extend(peers),
            Action::Start { .. } => down.retain(|peer| !peers.contains(peer)),
            Action::Pause { .. } => paused.extend(peers),
            Action::Resume { .. } => paused.retain(|peer| !peers.contains(peer)),
            Action::Cut { .. } => cut.extend(peers),
            Action::Partition { .. } => cut = peers.into_iter().collect(),
            Action::Heal { .. } | Action::Reconnect { .. } => cut.clear(),
            other => match other.impact() {
                Impact::Degrades | Impact::Interrupts => lasting.extend(peers),
                Impact::Harmless | Impact::Repairs => {}
            },
        }
    }
    [lasting, down, paused, cut].into_iter().flatten().collect()
}
