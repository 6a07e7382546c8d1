//! When a stall counts as a deadlock. No run can show that a block never comes, so the search waits
//! for many timeouts, and the longer the more these may have grown.

use std::time::Duration;

use synod_machine::Time;
use synod_scenario::history::{MoveChange, Stall};
use synod_sim::model::Span;

use crate::explain::{seconds, timeout};
use crate::run::Run;
use crate::target::Target;

/// A stall of this many timeouts is worth telling.
const NOTABLE_TIMEOUTS: u32 = 5;
/// A shorter timeout counts as this one, because a lost request for a block costs ten seconds.
const TIMEOUT_MIN: Duration = Duration::from_secs(2);
/// A timeout that doubles is about as long as the disturbance was, and the next leader may be down.
const PATIENCE_FACTOR: u32 = 4;
/// A try may last this many times as long as the run without faults.
const LENGTH_FACTOR: u64 = 20;

/// The time after which a try ends without a verdict, given that of the run without faults.
pub(crate) const fn length_max(usual: Span) -> Span {
    Span::from_nanos(usual.nanos().saturating_mul(LENGTH_FACTOR))
}

/// The shortest stall that is reported.
pub(crate) fn notable(target: &Target) -> Duration {
    let finality = target.chain.rule().time_to_finality().unwrap_or_default();
    timeout(target).max(TIMEOUT_MIN) * NOTABLE_TIMEOUTS + finality * 2
}

/// The longest stall that is no deadlock after these moves, in whole seconds.
pub(crate) fn patience(target: &Target, changes: &[MoveChange]) -> Duration {
    let ends = changes.first().zip(changes.last());
    let disturbed = ends.map_or(Duration::ZERO, |(first, last)| last.at.since(first.at));
    // Each further leader that is down costs a further timeout.
    let factor = PATIENCE_FACTOR * target.tolerated.max(1);
    Duration::from_secs(((notable(target) + disturbed) * factor).as_secs())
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
