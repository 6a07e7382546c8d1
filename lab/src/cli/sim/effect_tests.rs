//! Tests that everything in a scenario has an effect, or is refused.
//!
//! The names of all fields, kinds and values come from the schema and from the engines. Each needs
//! a comparison in `effect_tests/cases.toml`, or an exception there with its reason.
//! `experiments` does the same for the files of experiments.

mod cases;
mod experiments;
mod names;
mod real;

use std::collections::{BTreeMap, BTreeSet};

use synod_scenario::checked_run::{RunOptions, examine};
use synod_scenario::{Scenario, Watch};
use toml::Value;

use self::cases::{Cases, TIMES, parse};

#[test]
fn every_field_and_action_changes_the_run() {
    let cases = Cases::read();
    let mut problems = Vec::new();
    let mut covered = BTreeSet::new();
    let mut results = BTreeMap::new();
    for comparison in cases.comparisons() {
        for [one, other] in comparison.pairs() {
            let [first, second] = [one, other].map(|it| {
                let simulate = || parse(it).and_then(|scenario| simulate(&cases, &scenario));
                results.entry(it.to_string()).or_insert_with(simulate).clone()
            });
            match (first, second) {
                (Err(error), _) | (_, Err(error)) => problems.push(error),
                (Ok(first), Ok(second)) if first == second => {
                    problems.push(format!("no effect: {}", comparison.describe(one, other)));
                }
                (Ok(_), Ok(_)) => covered.extend(comparison.covers(one, other)),
            }
        }
    }
    let all = names::all(&TIMES);
    let excepted = BTreeSet::from_iter(cases.exceptions.keys().cloned());
    let missing = &all - &covered;
    problems.extend(missing.difference(&excepted).map(|name| format!("no comparison: {name}")));
    problems.extend(excepted.difference(&missing).map(|name| format!("idle exception: {name}")));
    problems.dedup();
    println!(
        "{} fields, kinds and values: {} change the run, {} are exceptions; {} runs",
        all.len(),
        all.len() - missing.len(),
        excepted.len(),
        results.len()
    );
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn every_table_refuses_a_field_that_it_does_not_have() {
    let mut tried = BTreeSet::new();
    let mut accepted = Vec::new();
    for scenario in Cases::read().comparisons().iter().flat_map(|it| &it.scenarios) {
        for (table, changed) in names::with_unknown_field("", scenario) {
            if tried.insert(table.clone()) && parse(&changed).is_ok() {
                accepted.push(table);
            }
        }
    }
    assert!(tried.contains("chain.engine(pow)") && tried.contains("actions(heal)"), "{tried:?}");
    assert_eq!(accepted, [""; 0]);
}

/// The trace hash and the results of a run, as text.
fn simulate(cases: &Cases, scenario: &Scenario) -> Result<String, String> {
    let plan = scenario.draw(scenario.seed, |name| cases.file(name));
    let plan = plan.map_err(|error| error.to_string())?;
    let options = RunOptions { checks: scenario.checks.clone(), ..RunOptions::default() };
    let run = examine(plan, &options, |_| Watch::GoOn);
    // Only the comparison of `checks` fails a run on purpose, by a height that it cannot reach.
    if let Some(broken) = run.broken.as_ref().filter(|_| scenario.stop.blocks.is_none()) {
        return Err(format!("{broken}, in\n{}", scenario.to_toml()));
    }
    let mut outcome = serde_json::to_value(&run.outcome).expect("an outcome is JSON");
    // The cost differs by chance, and the tip's id with every field of the genesis, used or not.
    outcome["cost"].take();
    outcome["chain"]["tip"].take();
    let searches = run.world.experiment().search_results(run.world.net());
    Ok(format!("{outcome} {searches:?} {:?}", run.broken))
}

/// The `kind`, `rule` or `do` of a table.
fn tag(table: &Value) -> Option<&str> {
    TAGS.iter().find_map(|name| table.get(name)?.as_str())
}

const TAGS: [&str; 3] = ["do", "kind", "rule"];
