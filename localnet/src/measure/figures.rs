//! Fills a [`RunLog`] from a real run.

use std::ops::Range;

use synod_collections::Collect;
use synod_ledger::Height;
use synod_load::scenario::Sightings;
use synod_machine::Time;
use synod_scenario::ScenarioPlan;
use synod_scenario::energy::EnergyModel;
use synod_scenario::measure::{LoggedBlock, RunLog, Saturation, Throughput};
use synod_scenario::metrics::Figures;

use super::costs::Counters;

/// The log and the figures of a real run.
pub(super) struct Measured {
    /// That of searches has only the messages and the processor time.
    pub(super) log: RunLog,
    pub(super) figures: Figures,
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
    log.transactions =
        has_load.then(|| seen.transactions(scope == Scope::Whole { is_drained: true }));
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

fn blocks(seen: &Sightings) -> Vec<LoggedBlock> {
    let main = seen.main_chain().map(|(id, _)| id).collect_set();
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
