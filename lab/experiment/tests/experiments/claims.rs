//! When the claims of an experiment are printed.

use synod_experiment::config::Claim;
use synod_experiment::folder::Results;

use super::openings::{results_of, summarised};

/// With 16 nodes, `a` takes 2 s, `b` takes 2.01 s and `c` takes 20 s. With 8 it is half of that.
fn results() -> Results {
    results_of("[8, 16]", &["a", "b", "c"], &[1.0, 1.005, 10.0, 2.0, 2.01, 20.0])
}

fn printed(mut results: Results, text: &str, when: &[&str]) -> Vec<String> {
    let when = when.iter().map(|it| (*it).to_owned()).collect();
    let claim = Claim { text: text.to_owned(), metric: "time".to_owned(), at: String::new(), when };
    results.experiment.claims = vec![claim];
    summarised(&results).answer.opening.sentences
}

#[test]
fn a_claim_has_the_values_of_the_reports_setting_unless_it_names_others() {
    let text = "{c} is {c / a} times {a}, or {a, peers=8}.";
    assert_eq!(printed(results(), text, &["a < c"]), ["20 s is 10 times 2 s, or 1 s."]);
}

#[test]
fn a_claim_is_printed_only_if_each_condition_holds_beyond_chance() {
    for (when, holds) in [
        (&["a < c"][..], true),
        (&["c > a", "b < c"], true),
        (&["c < a"], false),
        (&["a < b"], false),
        (&["a < c", "a < b"], false),
        (&["5 * a < c"], true),
        (&["11 * a < c"], false),
        (&["a, peers=8 < a"], true),
        (&["a < 3"], true),
        (&["a < 2.01"], false),
        (&["a > 1"], true),
    ] {
        assert_eq!(printed(results(), "So.", when).len(), usize::from(holds), "{when:?}");
    }
}

#[test]
fn single_runs_bear_out_only_a_stated_factor() {
    let mut single = results();
    single.records.retain(|record| record.seed == 1);
    assert_eq!(printed(single.clone(), "So.", &["a < c"]), [""; 0]);
    assert_eq!(printed(single, "So.", &["2 * a < c"]), ["So."]);
}

#[test]
fn a_claim_about_a_cell_without_runs_is_not_printed() {
    let mut partial = results();
    partial.records.retain(|record| record.cell[1] != "c");
    assert_eq!(printed(partial.clone(), "{c}", &[]), [""; 0]);
    assert_eq!(printed(partial, "{a}", &["a < c"]), [""; 0]);
}

#[test]
fn beside_a_table_of_several_settings_a_claim_names_its_own() {
    let mut named = results();
    named.manifest.origin.named = vec!["peers".to_owned()];
    assert_eq!(printed(named, "A takes {a}.", &[]), ["With 16 nodes: A takes 2 s."]);
}
