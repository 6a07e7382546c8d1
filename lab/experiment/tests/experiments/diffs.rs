//! What a comparison of two executions passes, and what it names as not compared.

use synod_experiment::diff::compare;
use synod_experiment::folder::Results;
use synod_experiment::summary::{Platform, RunFailure};

use super::SMALL;
use super::verdicts::made_up;

/// The small experiment with times that depend on the seed.
fn results(text: &str) -> Results {
    made_up(text, |_, seed| vec![("time", 10.0 + seed as f64), ("votes", 24.0)])
}

fn with_repetitions(count: u32) -> Results {
    results(&SMALL.replace("repetitions = 2", &format!("repetitions = {count}")))
}

fn changed(mut results: Results, change: impl FnOnce(&mut Results)) -> Results {
    change(&mut results);
    results
}

fn set(results: &mut Results, metric: &str, value: f64) {
    for record in &mut results.records {
        record.figures.insert(metric.to_owned(), value);
    }
}

/// What was not compared. The comparison must fail exactly if there is any.
fn omissions(before: &Results, after: &Results) -> Vec<String> {
    let comparison = compare(before, after, 0.05);
    assert_eq!(comparison.changes, []);
    assert_eq!(comparison.passes(), comparison.not_compared.is_empty(), "{comparison:?}");
    comparison.not_compared.iter().map(ToString::to_string).collect()
}

const NONE: [&str; 0] = [];

#[test]
fn identical_records_new_metrics_and_more_repetitions_pass() {
    for repetitions in [1, 2] {
        let before = with_repetitions(repetitions);
        assert_eq!(omissions(&before, &before), NONE);
        assert_eq!(omissions(&before, &changed(before.clone(), |it| set(it, "new", 1.0))), NONE);
    }
    assert_eq!(omissions(&with_repetitions(2), &with_repetitions(4)), NONE);
}

#[test]
fn cells_meet_however_their_values_are_written_and_their_axes_ordered() {
    let axis = |name: &str, field: &str, value: &str| {
        format!("[[axes]]\nname = '{name}'\nfields = ['{field}']\nvalues = [{value}]\n")
    };
    let load = |value| axis("load", "load.rate", value);
    let delay = |value| axis("delay", "links.delay", value);
    let before = results(&format!("{SMALL}{}{}", load("2"), delay("'1 s'")));
    let after = results(&format!("{SMALL}{}{}", delay("'1000 ms'"), load("2.0")));
    assert_eq!(omissions(&before, &after), NONE);
    assert_eq!(
        compare(&before, &changed(after, |it| set(it, "votes", 9.0)), 0.05).changes.len(),
        4
    );
}

#[test]
fn failed_and_missing_runs_are_named_on_either_side() {
    let whole = with_repetitions(3);
    let failed = changed(whole.clone(), |results| {
        let record = results.records.remove(0);
        results.failures.push(RunFailure { cell: record.cell, seed: 1, reason: "broken".into() });
    });
    assert_eq!(
        omissions(&whole, &failed),
        ["cell 4 pow: 1 of 3 newer runs failed (seed 1: broken)"]
    );
    assert_eq!(
        omissions(&failed, &whole),
        ["cell 4 pow: 1 of 3 older runs failed (seed 1: broken)"]
    );
    let empty = changed(whole.clone(), |results| results.records.clear());
    assert_eq!(
        omissions(&whole, &empty)[0],
        "cell 4 pbft: 3 of 3 newer runs are missing; `synod run --resume` adds them"
    );
    assert_eq!(omissions(&empty, &empty).len(), 8);
}

#[test]
fn cells_and_metrics_that_a_side_lacks_are_named() {
    let before = results(SMALL);
    let other_cells = omissions(&before, &results(&SMALL.replace("[4, 8]", "[4, 16]")));
    assert_eq!(other_cells.len(), 4);
    assert_eq!(other_cells[0], "cell 8 pbft: only the older experiment has it");
    assert_eq!(other_cells[3], "cell 16 pow: only the newer experiment has it");
    for runs in [1, 2] {
        let after = changed(before.clone(), |results| {
            results.records[..runs].iter_mut().for_each(|it| _ = it.figures.remove("votes"));
        });
        assert_eq!(
            omissions(&before, &after)[0],
            "cell 4 pow: newer runs lack metrics that the older have: votes"
        );
    }
}

#[test]
fn single_runs_that_differ_are_not_compared() {
    let before = with_repetitions(1);
    let after = changed(before.clone(), |it| set(it, "time", 99.0));
    assert_eq!(
        omissions(&before, &after)[0],
        "cell 4 pbft: values differ, and a test needs two runs on each side (add --repetitions): \
         time"
    );
    assert_eq!(compare(&before, &after, 0.05).unjudged, 4);
}

#[test]
fn a_constant_that_changes_is_found_but_a_share_only_with_enough_trials() {
    for place in [Platform::Simulated, Platform::Real] {
        let changes = |asked: f64| {
            let side = |votes: f64, success: f64| {
                let figures = vec![("votes", votes), ("success", success), ("asked", asked)];
                changed(made_up(SMALL, |_, _| figures.clone()), |it| it.manifest.place = place)
            };
            let changes = compare(&side(24.0, 1.0), &side(27.0, 0.9), 0.05).changes;
            let of_one_cell = changes.into_iter().filter(|change| change.cell == ["4", "pow"]);
            of_one_cell.map(|change| change.metric).collect::<Vec<_>>()
        };
        assert_eq!(changes(10.0), ["votes"]);
        assert_eq!(changes(1_000.0), ["votes", "success"]);
    }
}
