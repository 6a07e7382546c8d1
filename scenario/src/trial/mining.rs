//! [`Mining`]: runs the race of the miners, and ends it at the planned height.

mod race;

use std::collections::BTreeSet;

use synod_consensus::{Command as ReplicaCommand, Solution};
use synod_ledger::CompactTarget;
use synod_machine::{PeerId, Time};
use synod_peer::Command;
use synod_sim::NetOf;

pub use self::race::Race;
use super::{Alarm, Context, FullPeers, Trial};
use crate::ScenarioPlan;

/// The miners of a run.
pub(crate) struct Mining {
    race: Race,
    /// The number of the current timer; ticks of earlier timers are ignored.
    timer: u64,
    stopped_at: Option<Time>,
    /// Whether the run ends when nodes agree at the planned height.
    ends_at_height: bool,
    /// The nodes whose mining and minting is suspended.
    resting: BTreeSet<PeerId>,
}

impl Mining {
    pub(super) fn new(plan: &ScenarioPlan) -> Self {
        let (rate, target) = mining_pace(plan);
        Self {
            race: Race::new(plan.seed, &plan.power, rate, target),
            timer: 0,
            stopped_at: None,
            ends_at_height: true,
            resting: BTreeSet::new(),
        }
    }

    /// When mining stopped, if it has. A transaction that falls due after that ends the load.
    pub(crate) const fn stopped_at(&self) -> Option<Time> {
        self.stopped_at
    }

    /// Stops or restarts mining.
    pub(crate) fn set_running(&mut self, net: &mut NetOf<Trial>, is_running: bool) {
        self.stopped_at = if is_running { None } else { self.stopped_at.or(Some(net.now())) };
        self.restart_timer(net);
    }

    /// Lets the run go on after the nodes agree at the planned height, so that the oracles can
    /// watch a healed network settle.
    pub(crate) const fn keep_run_going(&mut self) {
        self.ends_at_height = false;
    }

    pub(super) fn is_resting(&self, peer: PeerId) -> bool {
        self.resting.contains(&peer)
    }

    /// Suspends or resumes a node's mining and minting.
    pub(super) fn set_resting(&mut self, net: &mut NetOf<Trial>, peer: PeerId, is_resting: bool) {
        let has_changed =
            if is_resting { self.resting.insert(peer) } else { self.resting.remove(&peer) };
        if has_changed && net.is_up(peer) {
            let command = ReplicaCommand::SuspendMinting(is_resting);
            net.command(net.now(), peer, Command::Replica(command));
        }
    }

    /// A node rests on after a restart.
    pub(super) fn on_start(&self, net: &mut NetOf<Trial>, peer: PeerId) {
        if self.is_resting(peer) {
            net.command(net.now(), peer, Command::Replica(ReplicaCommand::SuspendMinting(true)));
        }
    }

    /// A miner has begun to work on a block with this target.
    pub(super) fn on_job(&mut self, net: &mut NetOf<Trial>, target: CompactTarget) {
        if self.race.on_job(target) {
            self.restart_timer(net);
        }
    }

    /// Draws the miner that may have found a block now.
    pub(super) fn on_timer(&mut self, net: &mut NetOf<Trial>, number: u64) {
        if number != self.timer {
            return;
        }
        let winner = self.race.winner();
        let miner = if self.is_resting(winner) { None } else { net.full_peer(winner) };
        let job = miner.and_then(|peer| peer.replica().job()).map(|job| (job.id, job.target));
        if self.race.is_accepted(job.map(|(_, target)| target))
            && let Some((job, _)) = job
        {
            let seen = Solution::Declared { draw: self.race.draw_nonce() };
            net.command(net.now(), winner, Command::Replica(ReplicaCommand::Mined { job, seen }));
        }
        if self.race.is_bound_loose() {
            let jobs =
                net.peers().filter_map(|peer| Some(net.full_peer(peer)?.replica().job()?.target));
            self.race.tighten_bound(jobs.collect::<Vec<_>>().into_iter());
        }
        self.restart_timer(net);
    }

    /// Stops mining at the planned height, and ends the run when all online nodes have the same
    /// tip. Where blocks are made for transactions only, the last transactions get theirs first.
    pub(super) fn stop_if_done(&mut self, context: &mut Context) {
        let Context { net, plan, recorder, .. } = context;
        let observed = recorder.observed();
        if observed.height() < plan.stop.blocks {
            return;
        }
        if self.stopped_at.is_none() {
            self.set_running(net, false);
        }
        let is_pending = |peer| {
            let mempool = net.full_peer(peer).map(|it| it.replica().mempool());
            !plan.adversaries.contains_key(&peer) && mempool.is_some_and(|it| !it.is_empty())
        };
        let has_work = || plan.chain.about().is_final() && net.peers().any(is_pending);
        if self.ends_at_height && observed.is_agreed() && !has_work() {
            net.stop(format!("all peers are on one tip at height {}", observed.height()));
        }
    }

    /// Takes the pace of the era that the plan has entered.
    pub(super) fn on_switch(&mut self, net: &mut NetOf<Trial>, plan: &ScenarioPlan) {
        let (rate, target) = mining_pace(plan);
        self.race.set_pace(rate, target);
        self.restart_timer(net);
    }

    pub(super) fn restart_timer(&mut self, net: &mut NetOf<Trial>) {
        self.timer += 1;
        if self.race.has_miners() && self.stopped_at.is_none() {
            net.alarm(net.now() + self.race.wait(), Alarm::Seal(self.timer));
        }
    }
}

/// The blocks per second of all miners at the era's first target, and that target. Only proof of
/// work has a mining race.
fn mining_pace(plan: &ScenarioPlan) -> (f64, CompactTarget) {
    match plan.chain.pow() {
        Some(pow) => (plan.hash_rate / pow.block_time().as_secs_f64(), pow.params().target),
        None => (0.0, CompactTarget::MAX),
    }
}
