//! A load that rises during the warm-up.

use synod_scenario::config::{LoadConfig, RateChange};
use synod_scenario::{Scenario, ScenarioError};
use synod_sim::model::Span;

use crate::error::field_error;

const STEPS: u32 = 8;
const STEP_MIN: Span = Span::from_millis(1);

/// Checks that the load of a scenario can rise until `end`.
pub(crate) fn check(scenario: &Scenario, end: Span) -> Result<(), ScenarioError> {
    let is_steady = |load: &&LoadConfig| load.rate.is_some() && load.changes.is_empty();
    let Some(load) = scenario.load.as_ref().filter(is_steady) else {
        return Err(field_error("load.rate", "a steady rate, to which `ramp` rises", "none"));
    };
    if step(load, end) < STEP_MIN {
        let expected = format!("a time after `load.from`, which is {}, for `ramp`", load.from);
        return Err(field_error("warm-up", &expected, end));
    }
    Ok(())
}

/// Lets a checked load rise in equal steps. The last has the full rate, and lasts until `end`.
pub(crate) fn apply(load: &mut LoadConfig, end: Span) {
    let full = load.rate.unwrap_or_default();
    let rate_of = |number: u32| full * f64::from(number + 1) / f64::from(STEPS);
    let step = step(load, end);
    load.rate = Some(rate_of(0));
    for number in 1..STEPS {
        let change = RateChange {
            at: Span::from_nanos(load.from.nanos() + step.nanos() * u64::from(number)),
            rate: rate_of(number),
        };
        load.changes.push(change);
    }
}

fn step(load: &LoadConfig, end: Span) -> Span {
    Span::from_nanos(end.nanos().saturating_sub(load.from.nanos()) / u64::from(STEPS))
}
