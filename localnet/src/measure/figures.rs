//! Computes the figures of a real run. They mean what those of [`synod_scenario::measure`] mean.

use std::collections::BTreeMap;
use std::ops::Range;

use synod_consensus::engine::Makers;
use synod_experiment::knee::carried_per_second;
use synod_experiment::record::CORE_WAIT_METRIC;
use synod_machine::Time;
use synod_scenario::ScenarioPlan;
use synod_scenario::energy::{EnergyModel, Usage};
use synod_scenario::measure::{RECOVERY, traffic_figures};

use super::costs::Counters;
use crate::scenario::{Payment, Sightings};

pub(super) type Figures = BTreeMap<&'static str, f64>;

/// A payment on the main chain.
pub(super) struct Commit {
    pub(super) payment: Payment,
    /// When half of the peers had committed it.
    pub(super) at_half: Option<Time>,
    /// When the peer that had accepted it had.
    pub(super) at_own_peer: Option<Time>,
}

pub(super) fn commits(seen: &Sightings) -> impl Iterator<Item = Commit> {
    seen.main_chain().flat_map(move |block| {
        block.payments.iter().filter_map(|id| seen.payments.get(id)).map(|&payment| Commit {
            payment,
            at_half: block.half_at,
            at_own_peer: block.committed_at.get(&payment.peer).copied(),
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
    let seconds = window.end.since(window.start).as_secs_f64();
    let peers = f64::from(plan.graph.peer_count());
    let mut figures = of_processes(counters, seconds * peers);
    let paid = set_payment_figures(&mut figures, plan, seen, window);
    let blocks =
        seen.main_chain().filter(|block| block.height > 0 && window.contains(&block.found_at));
    let payment_counts: Vec<usize> = blocks.map(|block| block.payments.len()).collect();
    let blocks = payment_counts.len() as f64;
    let found = blocks_found(seen, window) as f64;
    let engine = plan.chain.about();
    let sent = &counters.sent;
    let messages = sent.values().map(|count| count.messages).sum::<u64>() as f64;
    let bytes = sent.values().map(|count| count.bytes).sum::<u64>() as f64;
    let votes = engine.votes.iter().filter_map(|kind| sent.get(*kind)).map(|count| count.messages);
    let votes = votes.sum::<u64>() as f64;
    let mining_seconds =
        if engine.makers() == Makers::Miners { plan.hash_rate * seconds } else { 0.0 };
    let cpu_seconds = counters.cpu_seconds;
    set_ratios(
        &mut figures,
        [
            ("messages_per_payment", messages, paid),
            ("bytes_per_payment", bytes, paid),
            ("wire_bytes_per_payment", counters.wire_bytes as f64, paid),
            ("messages_per_block", messages, blocks),
            ("votes_per_block", votes, if votes > 0.0 { blocks } else { 0.0 }),
            ("bytes_per_block", bytes, blocks),
            ("bytes_per_peer_second", bytes, seconds * peers),
            ("blocks_per_second", blocks, seconds),
            ("payments_per_block", payment_counts.iter().sum::<usize>() as f64, blocks),
            ("stale_rate", found - blocks, found),
            ("signatures_made_per_payment", counters.signatures.made as f64, paid),
            ("signatures_checked_per_payment", counters.signatures.checked as f64, paid),
            ("cpu_seconds_per_payment", cpu_seconds, paid),
            (
                "joules_per_payment",
                energy.joules(Usage { mining_seconds, cpu_seconds, bytes }),
                paid,
            ),
        ],
    );
    figures.insert("blocks_found", found);
    figures.insert("reorganisation_depth", seen.reorganisation_depth as f64);
    let by_kind = sent.iter().map(|(kind, count)| (kind.as_str(), *count));
    figures.extend(traffic_figures(engine, by_kind, paid));
    figures
}

/// The figures of processes that have run for so many seconds together.
pub(super) fn of_processes(counters: &Counters, peer_seconds: f64) -> Figures {
    let wait = counters.core_wait_seconds.map(|it| (CORE_WAIT_METRIC.name, it, peer_seconds));
    let mut figures = Figures::new();
    set_ratios(&mut figures, [("cpu_cores_per_peer", counters.cpu_seconds, peer_seconds)]);
    set_ratios(&mut figures, wait);
    figures
}

/// The number of blocks that were found in a window, on the main chain or not.
pub(super) fn blocks_found(seen: &Sightings, window: &Range<Time>) -> usize {
    seen.blocks
        .values()
        .filter(|block| block.height > 0 && window.contains(&block.found_at))
        .count()
}

/// Returns the number of the window's payments that were committed.
fn set_payment_figures(
    figures: &mut Figures,
    plan: &ScenarioPlan,
    seen: &Sightings,
    window: &Range<Time>,
) -> f64 {
    if plan.load.rate == 0.0 && plan.load.clients.is_none() {
        return 0.0;
    }
    let seconds = |end: Time, begin: Time| end.0.saturating_sub(begin.0) as f64 / 1e9;
    let all: Vec<Commit> = commits(seen).collect();
    let own = || all.iter().filter(|commit| window.contains(&commit.payment.accepted_at));
    let latencies =
        sorted(own().filter_map(|it| Some(seconds(it.at_half?, it.payment.accepted_at))));
    let of_clients =
        sorted(own().filter_map(|it| Some(seconds(it.at_own_peer?, it.payment.due_at))));
    let percentiles = [
        ("latency_p50", &latencies, 0.5),
        ("latency_p95", &latencies, 0.95),
        ("latency_p99", &latencies, 0.99),
        ("latency_max", &latencies, 1.0),
        ("client_latency_p50", &of_clients, 0.5),
        ("client_latency_p99", &of_clients, 0.99),
    ];
    for (name, times, share) in percentiles {
        figures.extend(percentile(times, share).map(|time| (name, time)));
    }
    let span = seconds(window.end, window.start);
    let accepted =
        seen.payments.values().filter(|it| window.contains(&it.accepted_at)).count() as f64;
    let (paid, refused) = (latencies.len() as f64, seen.refused as f64);
    set_ratios(
        figures,
        [
            ("latency_mean", latencies.iter().sum(), paid),
            ("client_latency_mean", of_clients.iter().sum(), of_clients.len() as f64),
            ("offered_per_second", accepted, span),
            ("unconfirmed_share", accepted - paid, accepted),
            ("refused_share", refused, refused + seen.payments.len() as f64),
        ],
    );
    figures.insert("payments_accepted", accepted);
    let in_window = own().filter_map(|commit| commit.at_half).filter(|at| window.contains(at));
    let carried: Vec<(f64, u64)> =
        sorted(in_window.map(|at| seconds(at, window.start))).into_iter().zip(1..).collect();
    // The payments of a block are one step.
    let steps =
        carried.chunk_by(|one, other| one.0 == other.0).filter_map(|step| step.last().copied());
    let rate = carried_per_second(&steps.collect::<Vec<_>>(), accepted / span, span);
    figures.insert("payments_per_second", rate);
    let recovery = plan.recovery_start().and_then(|start| {
        let later = all.iter().filter(|commit| commit.payment.accepted_at >= start);
        Some(seconds(later.filter_map(|commit| commit.at_half).min()?, start))
    });
    figures.extend(recovery.map(|time| (RECOVERY.0, time)));
    paid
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
