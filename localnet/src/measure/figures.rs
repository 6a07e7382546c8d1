//! Fills a [`RunLog`] from a real run.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;

use synod_ledger::{Height, TxId};
use synod_machine::Time;
use synod_scenario::ScenarioPlan;
use synod_scenario::energy::EnergyModel;
use synod_scenario::measure::{LoggedBlock, LoggedTx, RunLog, Saturation, Throughput};
use synod_scenario::metrics::Figures;

use super::costs::Counters;
use crate::scenario::{Payment, Sightings};

/// The log and the figures of a real run.
pub(super) struct Measured {
    /// That of searches has only the messages and the processor time.
    pub(super) log: RunLog,
    pub(super) figures: Figures,
}

/// A transaction on the main chain.
pub(super) struct Commit {
    id: TxId,
    pub(super) payment: Payment,
    /// When half of the nodes had committed it.
    pub(super) at_half: Option<Time>,
    /// When the node that had accepted it had.
    pub(super) at_own_peer: Option<Time>,
}

pub(super) fn commits(seen: &Sightings) -> impl Iterator<Item = Commit> {
    seen.main_chain().flat_map(move |(_, block)| {
        block.payments.iter().filter_map(move |&id| {
            let payment = *seen.payments.get(&id)?;
            let at_own_peer = block.committed_at.get(&payment.peer).copied();
            Some(Commit { id, payment, at_half: block.half_at, at_own_peer })
        })
    })
}

/// What a window is of its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// A part of the time under load.
    Part,
    /// The whole run. It `is_drained` if nodes answer at its end, and all have empty mempools.
    Whole { is_drained: bool },
}

/// Measures a window, in which the nodes have done what `counters` says.
pub(super) fn of_chain(
    plan: &ScenarioPlan,
    seen: &Sightings,
    window: Range<Time>,
    scope: Scope,
    counters: &Counters,
    energy: &EnergyModel,
) -> Measured {
    let has_load = plan.load.rate > 0.0 || plan.load.clients.is_some();
    let seconds = window.end.since(window.start).as_secs_f64();
    let usage = counters.usage(seconds * f64::from(plan.graph.peer_count()));
    let mut log = log_of(counters);
    log.window = window;
    log.transactions = has_load.then(|| transactions(seen, scope));
    log.refused = seen.refused;
    log.blocks = blocks(seen);
    log.reorganisation_depth = seen.reorganisation_depth;
    log.throughput = match scope {
        Scope::Part => Throughput::BetweenCommits,
        Scope::Whole { .. } => Throughput::UnderLoad,
    };
    log.saturation = Saturation::of_processes(&usage);
    Measured { figures: Figures::of_real_run(&log, &usage, plan, energy), log }
}

/// A log that has only these counters.
pub(super) fn log_of(counters: &Counters) -> RunLog {
    let mut log = RunLog::default();
    log.sent.clone_from(&counters.sent);
    log.rounds = counters.rounds;
    log.cpu_seconds = Some(counters.cpu_seconds);
    log
}

fn transactions(seen: &Sightings, scope: Scope) -> Vec<LoggedTx> {
    let commits: HashMap<TxId, Commit> = commits(seen).map(|it| (it.id, it)).collect();
    let logged = |(id, payment): (&TxId, &Payment)| {
        let commit = commits.get(id);
        let at_own_peer = commit.and_then(|commit| commit.at_own_peer);
        let mut tx = LoggedTx::default();
        tx.submitted = Some(payment.due_at);
        tx.accepted = Some(payment.accepted_at);
        tx.committed = commit.and_then(|commit| commit.at_half);
        tx.client_latency = at_own_peer.map(|at| at.since(payment.due_at));
        tx.is_dropped = commit.is_none() && scope == Scope::Whole { is_drained: true };
        tx
    };
    seen.payments.iter().map(logged).collect()
}

fn blocks(seen: &Sightings) -> Vec<LoggedBlock> {
    let main: BTreeSet<_> = seen.main_chain().map(|(id, _)| id).collect();
    let mut blocks = Vec::new();
    for (id, block) in seen.blocks.iter().filter(|(_, block)| block.height > 0) {
        let mut logged = LoggedBlock::default();
        logged.found = block.found_at;
        logged.height = Height(block.height);
        logged.is_on_chain = main.contains(id);
        logged.transactions = block.payments.len();
        blocks.push(logged);
    }
    blocks
}
