//! Fills a [`RunLog`] from a real run.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use synod_ledger::{Address, Height};
use synod_load::scenario::Sightings;
use synod_machine::{PeerId, Time};
use synod_scenario::ScenarioPlan;
use synod_scenario::assumptions::Assumptions;
use synod_scenario::log::{LoggedBlock, MeteredEra, RunLog, Saturation, Throughput};
use synod_scenario::metrics::{EraFigures, Figures};

use crate::scenario::RunningScenario;
use crate::scenario::meter::Meter;
use crate::scenario::metrics_page::Counters;

/// The log and the figures of a real run.
#[derive(Debug)]
pub struct Measured {
    /// For a comparison of searches, the log has only the messages and the processor time.
    pub log: RunLog,
    /// The metrics.
    pub figures: Figures,
}

/// How much of a run a window covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// A part of the time under load.
    Part,
    /// The whole run. `is_drained` is true if at least one node answers at the end, and all nodes
    /// that answer have empty mempools.
    Whole { is_drained: bool },
}

/// The nodes' counters within a window, excluding the pauses during consensus switches.
pub(super) struct WindowCounters<'a> {
    pub(super) total: Counters,
    by_era: Vec<(&'a MeteredEra<Counters>, Counters)>,
    meter: &'a Meter,
    /// The node that each address of rewards belongs to.
    makers: BTreeMap<Address, PeerId>,
}

impl<'a> WindowCounters<'a> {
    /// Computes the counters of `window` from `ends`, the meter's totals at the window's start and
    /// end.
    pub(super) fn new(
        run: &'a RunningScenario<'_>,
        window: &Range<Time>,
        ends: &[Counters; 2],
    ) -> Self {
        let meter = &run.runner.meter;
        let of_era = |era: &'a MeteredEra<Counters>| {
            let [first, last] = era.counters(window, ends)?;
            Some((era, last.clone().since(first)))
        };
        let by_era = Vec::from_iter(meter.eras.eras().iter().filter_map(of_era));
        let mut total = ends[1].clone().since(&ends[0]);
        if !by_era.is_empty() {
            total = Counters { memory_peak_bytes: total.memory_peak_bytes, ..Counters::default() };
            by_era.iter().for_each(|(_, counters)| total.add(counters));
        }
        let makers = run.network.nodes().iter().map(|(id, node)| (node.miner, id.peer()));
        Self { total, by_era, meter, makers: makers.collect::<BTreeMap<_, _>>() }
    }
}

/// Computes the log and the figures of a window from the observed chain and the nodes' `counters`.
pub(super) fn of_chain(
    plan: &ScenarioPlan,
    seen: &Sightings,
    window: Range<Time>,
    scope: Scope,
    counters: &WindowCounters<'_>,
    assumed: &Assumptions,
) -> Measured {
    let has_load = plan.load.rate > 0.0 || plan.load.clients.is_some();
    let usage_in = |log: &RunLog, counters: &Counters| {
        let time = log.unpaused(log.window.end).since(log.unpaused(log.window.start));
        counters.usage(time.as_secs_f64() * f64::from(plan.graph.peer_count()))
    };
    let mut log = log_of(&counters.total);
    log.busiest_second_bytes = counters.meter.bursts.busiest(&window);
    log.window = window;
    log.eras = counters.meter.eras.logged();
    log.transactions =
        has_load.then(|| seen.transactions(scope == Scope::Whole { is_drained: true }));
    log.refused = seen.refused;
    log.catch_ups = counters.meter.late_nodes.catch_ups();
    log.blocks = blocks(seen, &counters.makers);
    log.blocks
        .retain(|block| !(block.is_on_chain && counters.meter.eras.is_era_block(block.height)));
    log.reorganisation_depth = seen.reorganisation_depth;
    log.throughput = match scope {
        Scope::Part => Throughput::BetweenCommits,
        Scope::Whole { .. } => Throughput::UnderLoad,
    };
    let usage = usage_in(&log, &counters.total);
    log.saturation = Saturation::of_processes(&usage).map(|it| it.with_backlog(&log));
    let bursts = &counters.meter.bursts;
    let of_era = |(era, counters): &(&MeteredEra<Counters>, Counters)| {
        let mut own = with_counters(log.of_era(&era.logged), counters);
        own.busiest_second_bytes = bursts.busiest(&own.window);
        let usage = usage_in(&own, counters);
        let figures = Figures::of_real_run(&own, &usage, &era.plan(plan), assumed);
        EraFigures::new(log.span_of(&era.logged), own.carried_over_count(), figures)
    };
    let mut figures = Figures::of_real_run(&log, &usage, plan, assumed);
    figures.set_eras(counters.by_era.iter().map(of_era).collect());
    Measured { log, figures }
}

/// A log that has only these counters.
pub(super) fn log_of(counters: &Counters) -> RunLog {
    with_counters(RunLog::default(), counters)
}

fn with_counters(mut log: RunLog, counters: &Counters) -> RunLog {
    log.sent.clone_from(&counters.sent);
    log.nodes.clone_from(&counters.nodes);
    log.rounds = counters.rounds;
    log.cpu_seconds = Some(counters.cpu_seconds);
    log
}

fn blocks(seen: &Sightings, makers: &BTreeMap<Address, PeerId>) -> Vec<LoggedBlock> {
    let main = seen.main_chain().map(|(id, _)| id).collect::<BTreeSet<_>>();
    let mut blocks = Vec::new();
    for (id, block) in seen.blocks.iter().filter(|(_, block)| block.height > 0) {
        let logged = LoggedBlock {
            found: block.found_at,
            height: Height(block.height),
            is_on_chain: main.contains(id),
            transactions: block.payments.len(),
            bytes: block.bytes as usize,
            maker: block.rewarded.and_then(|address| makers.get(&address).copied()),
        };
        blocks.push(logged);
    }
    blocks
}
