//! When a stall counts as a deadlock: after the longest pause that the swarm's oracle allows, too.

use std::time::Duration;

use synod_machine::Time;
use synod_scenario::history::{MoveChange, Stall};
use synod_scenario::oracle::{notable_pause, pause_max};
use synod_sim::model::Span;

use crate::attempt::Attempt;
use crate::explain::seconds;
use crate::run::Run;
use crate::target::Target;

/// A try may last this many times as long as the run without faults.
const LENGTH_FACTOR: u64 = 20;

/// The time after which a try ends without a verdict, given that of the run without faults. It
/// leaves room for the longest pause after moves that take all of that run.
pub(crate) fn length_max(target: &Target, usual: Span) -> Span {
    let pause = pause_max(&target.chain, target.tolerated, usual.duration()).as_nanos() as u64;
    let with_pause = usual.nanos().saturating_mul(2).saturating_add(pause);
    Span::from_nanos(usual.nanos().saturating_mul(LENGTH_FACTOR).max(with_pause))
}

/// The shortest stall that is reported.
pub(crate) fn notable(target: &Target) -> Duration {
    notable_pause(&target.chain)
}

/// The longest stall that is no deadlock after these moves of an attempt, in whole seconds.
pub(crate) fn patience(target: &Target, attempt: &Attempt, changes: &[MoveChange]) -> Duration {
    let ends = changes.first().zip(changes.last());
    let disturbed = ends.map_or(Duration::ZERO, |(first, last)| last.at.since(first.at));
    let faulty = attempt.culprits(target.validators).len() as u32;
    Duration::from_secs(pause_max(&target.chain, faulty, disturbed).as_secs())
}

/// Sentences on the stall with which a run has ended.
pub(crate) fn effects(run: &Run, stall: Stall) -> Vec<String> {
    let since = seconds(stall.since.since(Time::ZERO).as_secs_f64());
    let length = seconds(stall.length().as_secs_f64());
    let (first, last) = (run.round_at(stall.since), run.round_at(stall.until));
    let rounds = if first == last {
        format!("No validator gets beyond round {last}.")
    } else {
        format!("The rounds go on meanwhile, from {first} to {last}.")
    };
    let height = stall.height;
    let stall = format!(
        "From {since} on, all running nodes hear each other, but no block above height {height} \
         of the ledger becomes final in {length}."
    );
    vec![stall, rounds]
}
