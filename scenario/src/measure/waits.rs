//! Why a commit took as long as it did: the chain of messages that it waited for.
//!
//! A step follows from one input, which is the last thing that it needed, such as the vote that
//! completes a quorum. So the run is repeated with a trace, and the causes are followed backwards
//! from the step in which the client's peer has committed.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_machine::{PeerId, Time};
use synod_sim::trace::{TraceEvent, TraceEventKind, TraceFilter};
use synod_sim::{RunStatus, World};

use super::MeasureParams;
use super::simulated::payment_heights;
use crate::config::Action;
use crate::drive::EVENTS_PER_REPORT;
use crate::{Found, ScenarioPlan, Trial, Watch, advance};

/// The transactions that are explained, by the share of those that were faster.
const RANKS: [(&str, f64); 2] = [("median", 0.5), ("slow", 0.99)];
/// Of the transactions whose latency differs from a rank's by at most this share, the first to be
/// committed is explained, because the run is repeated up to there.
const LATENCY_TOLERANCE: f64 = 0.005;

/// What one transaction has waited for, from its submission until its client's peer has committed
/// it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Explanation {
    /// `median`, or `slow` for the 99th percentile.
    pub rank: String,
    /// The waits in their order. They add up to the transaction's latency.
    pub waits: Vec<Wait>,
}

/// A part of a transaction's latency.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Wait {
    /// Its length.
    pub seconds: f64,
    /// What was waited for, in words.
    pub what: String,
}

struct Journey<'a> {
    peer: PeerId,
    block: &'a Found,
    submitted: Time,
    committed: Time,
}

/// Explains a median and a slow transaction of a run that was [measured](super::measure). That
/// needs blocks that are final at once, and no more peers and events than a trace can have.
pub fn explain(
    world: &World<Trial>,
    params: &MeasureParams,
    watch: &mut dyn FnMut(f64) -> Watch,
) -> Vec<Explanation> {
    let trial = world.experiment();
    if why_unexplained(trial.scenario_plan()).is_some() {
        return Vec::new();
    }
    let main = trial.observed().main_chain();
    let journey = |(id, height): (_, usize)| {
        let peer = trial.acknowledged().get(&id).filter(|it| params.contains(it.at))?.by;
        let block = *main.get(height)?;
        let decided = trial.recorder().engine_log().decided.get(&(block.id, peer)).copied();
        let submitted = trial.clients().submitted_at(&id)?;
        Some(Journey { peer, block, submitted, committed: decided.or(block.arrival(peer))? })
    };
    let heights = BTreeMap::from_iter(payment_heights(world));
    let mut journeys = Vec::from_iter(heights.into_iter().filter_map(journey));
    let latency = |journey: &Journey<'_>| journey.committed.since(journey.submitted);
    journeys.sort_by_key(latency);
    let explain = |(rank, share): (&str, f64)| {
        let wanted = latency(journeys.get((journeys.len() as f64 * share) as usize)?);
        let tolerance = wanted.mul_f64(LATENCY_TOLERANCE);
        let close = journeys.iter().filter(|it| latency(it).abs_diff(wanted) <= tolerance);
        let journey = close.min_by_key(|journey| journey.committed)?;
        let traced = repeat_with_trace(trial, journey, watch)?;
        Some(Explanation { rank: rank.to_owned(), waits: waits(&traced, journey)? })
    };
    RANKS.into_iter().filter_map(explain).collect()
}

/// Like [`explain`], for a run from its beginning until now. It needs [`Trial::keep_arrivals`].
pub fn explain_so_far(
    world: &World<Trial>,
    watch: &mut dyn FnMut(f64) -> Watch,
) -> Vec<Explanation> {
    explain(world, &MeasureParams::so_far(world), watch)
}

/// Why the commits of a plan cannot be explained, if they cannot.
pub fn why_unexplained(plan: &ScenarioPlan) -> Option<&'static str> {
    if !plan.has_chain() {
        Some("the scenario has no chain")
    } else if plan.actions.iter().any(|action| matches!(action, Action::Switch(_))) {
        Some("it needs one engine, and the scenario has a `switch`")
    } else if !plan.chain.about().is_final() {
        Some("it needs an engine whose blocks are final at once, such as pbft")
    } else if TraceFilter::default().check(plan.graph.peer_count() as usize).is_err() {
        Some("the scenario has more peers than a trace can have")
    } else {
        None
    }
}

fn repeat_with_trace(
    trial: &Trial,
    journey: &Journey<'_>,
    watch: &mut dyn FnMut(f64) -> Watch,
) -> Option<World<Trial>> {
    let mut world = Trial::world(trial.scenario_plan().clone());
    world.net_mut().count_work();
    let mut run_to = |world: &mut World<Trial>, until| {
        while advance(world, until, EVENTS_PER_REPORT).ok()? == RunStatus::Paused {
            if watch(1.0) == Watch::Stop {
                return None;
            }
        }
        Some(())
    };
    run_to(&mut world, journey.submitted - Duration::from_nanos(1))?;
    world.record(TraceFilter::default());
    run_to(&mut world, journey.committed)?;
    Some(world)
}

fn waits(world: &World<Trial>, journey: &Journey<'_>) -> Option<Vec<Wait>> {
    let trace = world.recorder()?;
    let last = world
        .experiment()
        .recorder()
        .engine_log()
        .commit_steps
        .get(&(journey.block.id, journey.peer))?;
    let cause = |event: &&TraceEvent| trace.event(event.cause?);
    let chain = Vec::from_iter(std::iter::successors(Some(trace.event(*last)?), cause));
    let place = |peer: PeerId| match world.experiment().scenario_plan().links.regions() {
        Some(all) => {
            format!("p{} ({})", peer.0, all.regions[usize::from(world.net().region(peer))].name)
        }
        None => format!("p{}", peer.0),
    };
    let work_of = |peer| format!("the processor and disk of {}", place(peer));
    let describe = |event: &TraceEvent| match event.what {
        TraceEventKind::Message { from, .. } => {
            format!("{} from {} to {}", event.name, place(from), place(event.peer))
        }
        TraceEventKind::Sent { .. } => work_of(event.peer),
        TraceEventKind::Timer => format!("a timer of {}", place(event.peer)),
        _ => format!("{} at {}", event.title(place), place(event.peer)),
    };
    let ends = chain.into_iter().rev().map(|event| (event.at, describe(event)));
    let mut begin = journey.submitted;
    let mut waits = Vec::new();
    for (end, what) in ends.chain([(journey.committed, work_of(journey.peer))]) {
        if end > begin {
            waits.push(Wait { seconds: end.since(begin).as_secs_f64(), what });
        }
        begin = end;
    }
    Some(waits)
}
