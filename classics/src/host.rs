//! Runs a [`Process`] in the simulator. All classics are one [`Protocol`] there, so the event loop
//! is compiled once.

mod arrivals;
mod environment;
mod node;
mod packet;
mod run;

use synod_sim::TraceEvent;

use self::environment::Stage;
use self::node::Typed;
pub(crate) use self::node::{Event, Host};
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
    let (mut world, is_cut_off) =
        Stage::run(setup, || Box::new(Typed::<P> { process: None, timers: Vec::new() }));
    let facts = std::mem::take(&mut world.parts_mut().0.facts).into_iter();
    let facts = facts
        .map(|Reported { at, by, fact }| {
            let fact = *fact.downcast().expect("all nodes are of one type");
            Reported { at, by, fact }
        })
        .collect();
    let (diagram, trace) = Stage::draw(&world);
    if is_cut_off {
        let seen = Seen::idle("the run has too many events, and was cut off");
        return Outcome { finding: Ok(Seen { is_cut_off, ..seen }), diagram, trace };
    }
    let is_silent = world.net().stats().delivered == 0;
    let finding = match world.experiment().broken_order() {
        // Messages that wait for ever are no fault of the protocol.
        Some(reason) => Ok(Seen::idle(reason)),
        None => judge(&Run { setup: setup.clone(), n: setup.nodes, facts, world }),
    };
    // Nodes that stop without having heard from each other have had no chance to go wrong.
    let finding =
        finding.map(|seen| Seen { is_idle: seen.is_idle || seen.is_stuck && is_silent, ..seen });
    Outcome { finding, diagram, trace }
}
