//! Runs the race of the miners, and ends it at the planned height.

mod race;

use synod_consensus::{Command as ReplicaCommand, Solution};
use synod_ledger::CompactTarget;
use synod_peer::Command;
use synod_sim::NetOf;

pub(crate) use self::race::Race;
use super::{Alarm, FullPeers, Trial};
use crate::ScenarioPlan;

impl Trial {
    /// Stops or restarts mining. If a transaction falls due while mining is stopped, the
    /// transactions end.
    pub(crate) fn set_mining(&mut self, net: &mut NetOf<Self>, is_on: bool) {
        self.over_at = if is_on { None } else { self.over_at.or(Some(net.now())) };
        self.restart_seal_timer(net);
    }

    pub(super) fn restart_seal_timer(&mut self, net: &mut NetOf<Self>) {
        self.seal_timer += 1;
        if self.race.has_miners() && self.over_at.is_none() {
            net.alarm(net.now() + self.race.wait(), Alarm::Seal(self.seal_timer));
        }
    }

    pub(super) fn on_seal(&mut self, net: &mut NetOf<Self>) {
        let winner = self.race.winner();
        let miner = if self.resting.contains(&winner) { None } else { net.full_peer(winner) };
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
        self.restart_seal_timer(net);
    }

    /// Stops mining at the planned height, and ends the run when all online nodes have the same
    /// tip. Where blocks are made for transactions only, the last transactions get theirs first.
    pub(super) fn stop_if_done(&mut self, net: &mut NetOf<Self>) {
        if self.observed.height() < self.plan.stop.blocks {
            return;
        }
        if self.over_at.is_none() {
            self.set_mining(net, false);
        }
        let is_pending = |peer| {
            let mempool = net.full_peer(peer).map(|it| it.replica().mempool());
            !self.plan.adversaries.contains_key(&peer) && mempool.is_some_and(|it| !it.is_empty())
        };
        let has_work = || self.chain().about().is_final() && net.peers().any(is_pending);
        if self.ends_at_height && self.observed.is_agreed() && !has_work() {
            net.stop(format!("all peers are on one tip at height {}", self.observed.height()));
        }
    }
}

/// The blocks per second of all miners at the era's first target, and that target. Only proof of
/// work has a mining race.
pub(super) fn mining_pace(plan: &ScenarioPlan) -> (f64, CompactTarget) {
    match plan.chain.pow() {
        Some(pow) => (plan.hash_rate / pow.block_time().as_secs_f64(), pow.params().target),
        None => (0.0, CompactTarget::MAX),
    }
}
