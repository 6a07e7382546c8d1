//! Measures a scenario in the simulator, to compare it with real peers.

use std::time::Duration;

use synod_machine::Time;
use synod_scenario::{RunPlan, Stop, Trial, advance};
use synod_sim::{RunStatus, World};

use super::costs::{Counters, MeasuredSpan, RunParams};
use super::scenario::WARM_UP;
use crate::error::LocalnetError;

/// Simulates a plan. Like [`run`](super::run()), measures as many blocks as the plan's stop rule
/// names, after the same warm-up.
pub fn simulate(plan: &RunPlan) -> Result<MeasuredSpan, LocalnetError> {
    let blocks = plan.stop.blocks;
    let params = RunParams {
        peers: plan.graph.peer_count(),
        block_time: plan.chain.block_time().as_secs_f64(),
        rate: plan.load.rate,
    };
    let warm_up_end = plan.load.from + WARM_UP;
    // The measured span ends later than the plan, because it starts after the warm-up.
    let mut endless = plan.clone();
    endless.stop = Stop { blocks: u64::MAX, time: END_OF_TIME };
    endless.load.until = END_OF_TIME;
    let mut world = Trial::world(endless);
    run_until(&mut world, warm_up_end, |_| false)?;
    let first = height(&world) + 1;
    run_until(&mut world, END_OF_TIME, |world| height(world) >= first)?;
    let from = sample(&world);
    run_until(&mut world, END_OF_TIME, |world| height(world) >= first + blocks)?;
    Ok(MeasuredSpan::between(params, "simulated", &from, &sample(&world)))
}

/// Runs the world until the time `until`, or until `is_reached` returns true.
fn run_until(
    world: &mut World<Trial>,
    until: Time,
    is_reached: impl Fn(&World<Trial>) -> bool,
) -> Result<(), LocalnetError> {
    loop {
        let broken =
            |error: synod_scenario::Broken| LocalnetError::Check { what: error.to_string() };
        let status = advance(world, until, STEP_EVENTS).map_err(broken)?;
        if status != RunStatus::Paused || is_reached(world) {
            return Ok(());
        }
    }
}

fn height(world: &World<Trial>) -> u64 {
    world.experiment().observed().height()
}

fn sample(world: &World<Trial>) -> Counters {
    let net = world.net();
    let trial = world.experiment();
    let sent = net
        .counters()
        .traffic
        .by_kind()
        .into_iter()
        .map(|of| (of.kind.to_owned(), of.sent))
        .collect();
    Counters {
        at: Duration::from_nanos(net.now().0).as_secs_f64(),
        // The genesis is not counted.
        blocks: trial.observed().found().len() as u64 - 1,
        payments: trial.acknowledged().len() as u64,
        sent,
        wire_bytes: None,
        signatures: synod_ledger::SignatureCount::default(),
    }
}

/// The number of events between checks of the chain, small enough that the span starts right after
/// its first block.
const STEP_EVENTS: u64 = 10;
/// A century, longer than any run.
const END_OF_TIME: Time = Time::from_secs(3_155_760_000);
