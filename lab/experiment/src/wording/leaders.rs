//! The settings of the ordering engines' leaders, timeouts and dissemination, in words. They decide
//! what a crash costs, so a report states them even if the experiment sets none.

use synod_consensus::engine::EngineType;
use synod_scenario::Scenario;
use synod_text::counted;

use crate::format::{self, Group};
use crate::grid::GridCell;
use crate::summary::Summary;

/// A sentence for each group of cells with the same settings.
pub(super) fn sentences(summary: &Summary, cells: &[GridCell]) -> Vec<String> {
    let texts = cells.iter().map(|cell| (&cell.values[..], cell.scenario().and_then(settings)));
    let sentence = |Group { value, place }: Group<Option<String>>| {
        let place = match place.as_str() {
            "" => String::new(),
            "otherwise" => " in the other cells".to_owned(),
            place => format!(" {place}"),
        };
        Some(format!("Leaders and timeouts{place}: {}.", value?))
    };
    format::group(&summary.axes, &Vec::from_iter(texts)).into_iter().filter_map(sentence).collect()
}

/// `None` for an engine without such settings.
pub(super) fn settings(scenario: &Scenario) -> Option<String> {
    let engine = scenario.chain.with_params_in_place().ok()?.engine;
    let mut params = engine.added_params()?.clone();
    // They may still be the path of a file.
    params.remove("stakes");
    let effective = EngineType::named(engine.about().name).ok()?.shared_in_effect(&params).ok()?;
    let given = |name: &str| {
        params.iter().find(|(known, _)| known.replace('-', "_") == name).map(|(_, value)| value)
    };
    let is_random = given("leaders").is_some_and(|leaders| leaders == "random");
    let rounds = counted(effective.get("leader_rounds")?.as_u64()?, "round");
    let order = match (is_random, given("leader_seed")) {
        (true, _) => "drawn at random",
        (false, Some(_)) => "in a shuffled order",
        (false, None) => "in turn",
    };
    let waits = effective.get("wait_for_disconnected")?.as_bool()?;
    let grows = effective.get("timeouts_grow")?.as_bool()?;
    let dissemination = effective.get("dissemination")?.as_str()?;
    Some(format!(
        "{rounds} for each leader, {order}; a disconnected leader is {}; timeouts {}; the \
         dissemination is `{dissemination}`",
        if waits { "waited for" } else { "not waited for" },
        if grows { "grow" } else { "do not grow" },
    ))
}
