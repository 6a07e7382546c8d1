//! The churn of real nodes that search.

use std::time::Duration;

use synod_machine::{PeerId, Rng, Time};
use synod_scenario::ChurnSchedule;
use synod_scenario::overlay::compare::ComparisonConfig;
use synod_sim::model::ChurnEvent;

/// The nodes that are offline when the measurement begins leave within this time before it, one
/// after the other, so that tables can repair themselves as usual.
pub(super) const LEAD: Duration = Duration::from_secs(15);
/// The time in which a node has started.
const START_TIME: Duration = Duration::from_secs(1);
/// No measurement lasts a year.
const END: Time = Time::from_secs(31_536_000);

/// The schedules of all nodes but the first two. As in the simulator, one node is always there to
/// join through, and so is the server of the index.
pub(super) fn schedules(comparison: &ComparisonConfig) -> Vec<(PeerId, ChurnSchedule)> {
    let Some(churn) = &comparison.churn else { return Vec::new() };
    let model = churn.compile().expect("the churn was checked");
    let schedule = |peer: u32| {
        let rng = |role| Rng::new(comparison.seed, u64::from(peer), role);
        let from = Time(1 + rng("parting").below(LEAD.as_nanos() as u64));
        (PeerId(peer), ChurnSchedule::new(model.process(from, rng("churn")), from, END))
    };
    (2..comparison.peers).map(schedule).collect()
}

/// Whether a node can take a query at a time.
pub(super) fn is_up(schedules: &[(PeerId, ChurnSchedule)], peer: PeerId, time: Time) -> bool {
    let own = schedules.iter().filter(|(other, _)| *other == peer);
    let last = own.flat_map(|(_, events)| events.clone().take_while(|(at, _)| *at <= time)).last();
    last.is_none_or(|(at, event)| event == ChurnEvent::Up && at + START_TIME <= time)
}
