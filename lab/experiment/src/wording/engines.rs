//! What an engine promises, in the words of a table. All of it comes from the engine.

use synod_consensus::engine::{About, EngineType, Faults, Makers};
use synod_scenario::Scenario;
use synod_text::counted;

use super::conditions::time;
use crate::findings::lineup::Member;
use crate::grid::GridCell;
use crate::presets::probe;

/// The faults that an engine tolerates.
pub(super) fn tolerance(about: &About) -> String {
    let percent_max = about.faulty_max(100);
    let kind = if about.faults == Faults::Crashes { "crashed" } else { "Byzantine" };
    match (about.makers(), about.faults) {
        (_, faults) if percent_max < faults.faulty_max(100) => format!("{percent_max} % {kind}"),
        (Makers::Miners, _) => "< 1/2 of work".to_owned(),
        (Makers::Stakers, _) => "< 1/2 of stake".to_owned(),
        (_, Faults::Byzantine) => format!("< 1/3 {kind}"),
        (_, Faults::Crashes | Faults::Minority) => format!("< 1/2 {kind}"),
    }
}

/// What an attacker loses by undoing a transaction, beside the capital that it needs.
pub(super) fn loss(about: &About) -> &'static str {
    let weighs_stakes = EngineType::find(about.name).is_some_and(EngineType::weighs_stakes);
    match about.makers() {
        Makers::Miners => "its running costs",
        Makers::Validators if weighs_stakes => "its stake, if slashed",
        _ => "nothing",
    }
}

/// When a block of a member's engine can no longer be replaced.
pub(super) fn finality(member: &Member<'_>) -> Option<&'static str> {
    let about = member.engine?;
    let is_delayed = || match member.cell.scenario() {
        Some(scenario) => has_delayed_finality(scenario),
        None => probe(about.name, "'10 s'").as_ref().is_some_and(has_delayed_finality),
    };
    Some(if about.is_final() && !about.profile().is_probabilistic {
        "immediate"
    } else if is_delayed() {
        "delayed"
    } else {
        "probabilistic"
    })
}

/// What the latency of a cell's transactions has waited for. `None` without a chain.
pub(super) fn awaited(cell: &GridCell) -> Option<String> {
    let scenario = cell.scenario().filter(|scenario| scenario.chain.enabled)?;
    let interval = time(scenario.chain.block_time);
    Some(if scenario.chain.engine.about().is_final() {
        "the commit".to_owned()
    } else if has_delayed_finality(scenario) {
        format!("finality, with blocks of {interval}")
    } else {
        format!("{} of {interval}", counted(scenario.confirmations, "block"))
    })
}

/// Whether blocks become final later than they are made.
pub(super) fn has_delayed_finality(scenario: &Scenario) -> bool {
    let about = scenario.chain.engine.about();
    // To build a chain derives a key for each stake, and only validators make blocks final.
    !about.is_final()
        && about.makers() == Makers::Validators
        && scenario.chain().is_ok_and(|chain| chain.has_finality())
}
