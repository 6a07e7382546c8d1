//! Fills a [`RunLog`] from a real run, and adds the figures that only processes have.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;

use synod_experiment::record::CORE_WAIT_METRIC;
use synod_ledger::TxId;
use synod_machine::Time;
use synod_scenario::ScenarioPlan;
use synod_scenario::energy::EnergyModel;
use synod_scenario::measure::{LoggedBlock, LoggedTx, RunLog, Throughput};

use super::costs::Counters;
use crate::scenario::{Payment, Sightings};

pub(super) type Figures = BTreeMap<&'static str, f64>;

/// A payment on the main chain.
pub(super) struct Commit {
    id: TxId,
    pub(super) payment: Payment,
    /// When half of the peers had committed it.
    pub(super) at_half: Option<Time>,
    /// When the peer that had accepted it had.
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

/// The figures of a window, in which the peers have done what `counters` says.
pub(super) fn of_chain(
    plan: &ScenarioPlan,
    seen: &Sightings,
    (window, counters): (&Range<Time>, &Counters),
    energy: &EnergyModel,
) -> Figures {
    let has_load = plan.load.rate > 0.0 || plan.load.clients.is_some();
    let mut log = RunLog::default();
    log.window = window.clone();
    log.transactions = has_load.then(|| transactions(seen));
    log.refused = seen.refused;
    log.blocks = blocks(seen);
    log.reorganisation_depth = seen.reorganisation_depth;
    log.sent.clone_from(&counters.sent);
    log.cpu_seconds = counters.cpu_seconds;
    log.throughput = Throughput::BetweenCommits;
    let mut figures = log.figures(plan, energy);

    let seconds = window.end.since(window.start).as_secs_f64();
    figures.extend(of_processes(counters, seconds * f64::from(plan.graph.peer_count())));
    if has_load {
        figures.insert("payments_accepted", log.accepted().count() as f64);
    }
    let committed = log.committed_count() as f64;
    set_ratios(
        &mut figures,
        [
            ("wire_bytes_per_payment", counters.wire_bytes as f64, committed),
            ("signatures_made_per_payment", counters.signatures.made as f64, committed),
            ("signatures_checked_per_payment", counters.signatures.checked as f64, committed),
        ],
    );
    figures
}

fn transactions(seen: &Sightings) -> Vec<LoggedTx> {
    let commits: HashMap<TxId, Commit> = commits(seen).map(|it| (it.id, it)).collect();
    let logged = |(id, payment): (&TxId, &Payment)| {
        let commit = commits.get(id);
        let at_own_peer = commit.and_then(|commit| commit.at_own_peer);
        let mut tx = LoggedTx::default();
        tx.accepted = Some(payment.accepted_at);
        tx.committed = commit.and_then(|commit| commit.at_half);
        tx.client_latency = at_own_peer.map(|at| at.since(payment.due_at));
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
        logged.is_on_chain = main.contains(id);
        logged.transactions = block.payments.len();
        blocks.push(logged);
    }
    blocks
}

/// The figures of processes that have run for so many seconds together.
pub(super) fn of_processes(counters: &Counters, peer_seconds: f64) -> Figures {
    let wait = counters.core_wait_seconds.map(|it| (CORE_WAIT_METRIC.name, it, peer_seconds));
    let mut figures = Figures::new();
    set_ratios(&mut figures, [("cpu_cores_per_peer", counters.cpu_seconds, peer_seconds)]);
    set_ratios(&mut figures, wait);
    figures
}

pub(super) fn sorted(values: impl Iterator<Item = f64>) -> Vec<f64> {
    let mut values: Vec<f64> = values.collect();
    values.sort_unstable_by(f64::total_cmp);
    values
}

/// The nearest-rank percentile of sorted values, as in the simulator.
pub(super) fn percentile(values: &[f64], share: f64) -> Option<f64> {
    let rank = (share * values.len() as f64).ceil() as usize;
    values.get(rank.saturating_sub(1)).copied()
}

/// Sets figures that are a part of a whole, unless the whole is 0.
fn set_ratios(figures: &mut Figures, ratios: impl IntoIterator<Item = (&'static str, f64, f64)>) {
    let defined = ratios.into_iter().filter(|(_, _, whole)| *whole > 0.0);
    figures.extend(defined.map(|(name, part, whole)| (name, part / whole)));
}
