//! Runs a [`Process`] in the simulator, and lets it judge the run. All classics are one
//! [`Protocol`](synod_machine::Protocol) there, so the event loop is compiled once.

mod arrival_order;
mod environment;
mod node;
mod packet;
mod run;

use synod_machine::Time;
use synod_sim::{RunStatus, TraceEvent, World};

use self::environment::Environment;
use self::node::{AnyProcess, TypedProcess};
pub(crate) use self::node::{Event, Node};
pub(crate) use self::packet::Packet;
pub(crate) use self::run::Crash;
pub use self::run::{Reported, Run};
use crate::diagram::Diagram;
use crate::process::{Finding, Process, Seen};
use crate::setup::Setup;

/// What a run has shown.
#[derive(Debug)]
pub struct Outcome {
    pub(crate) finding: Finding,
    /// Empty unless the run was [shown](Setup::show).
    pub diagram: Diagram,
    /// The simulator's trace, from which the diagram is made.
    pub trace: Vec<TraceEvent>,
}

/// Runs a process on all nodes, and lets it judge the run.
pub(crate) fn simulate<P: Process>(setup: &Setup) -> Outcome {
    simulate_with(setup, P::judge)
}

/// Like [`simulate`], for another claim about the same process.
pub(crate) fn simulate_with<P: Process>(setup: &Setup, judge: fn(&Run<P>) -> Finding) -> Outcome {
    let judge = |setup, world| judge(&Run::new(setup, world));
    simulate_any(setup, || Box::new(TypedProcess::<P>::new()), &judge)
}

fn simulate_any(
    setup: &Setup,
    new_process: fn() -> Box<dyn AnyProcess>,
    judge: &dyn Fn(Setup, Box<World<Environment>>) -> Finding,
) -> Outcome {
    let mut world = Box::new(Environment::world(setup, new_process));
    let is_cut_off = run_to_horizon(&mut world, setup);
    let (diagram, trace) = Environment::diagram_and_trace(&world);
    let finding = if is_cut_off {
        Ok(Seen { is_cut_off, ..Seen::idle("the run has too many events, and was cut off") })
    } else if let Some(reason) = world.experiment().broken_order() {
        // Messages that wait for ever are no fault of the protocol.
        Ok(Seen::idle(reason))
    } else {
        // Nodes that stop without having heard from each other have had no chance to go wrong.
        let is_silent = world.net().stats().delivered == 0;
        judge(setup.clone(), world).map(|mut seen| {
            seen.is_idle |= seen.is_stuck && is_silent;
            seen
        })
    };
    Outcome { finding, diagram, trace }
}

/// Returns whether the run was cut off after [`EVENTS_MAX`] events.
fn run_to_horizon(world: &mut World<Environment>, setup: &Setup) -> bool {
    world.run(Time::ZERO + setup.horizon(), EVENTS_MAX) == RunStatus::Paused
}

/// Ends a run in which a fault makes messages multiply. The largest run that a classic means to
/// make has a fifth of it.
const EVENTS_MAX: u64 = 20_000_000;
