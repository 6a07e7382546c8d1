//! The cost of a year, at the prices of `[security]`.

use synod_experiment::record::SimulationRunner;
use synod_experiment::{Experiment, grid};

use super::SMALL;
use super::runs::run;

#[test]
fn an_axis_sets_the_capital_and_the_table_marks_what_is_hypothetical() {
    let axis = "[[axes]]\nname = 'capital'\nfields = ['security.capital']\nvalues = [1e6, 1e9]";
    let text = format!("security.interest = 0.1\n{}\n{axis}", SMALL.replace("[4, 8]", "[4]"));
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let summary = run(runs.path(), &text, &SimulationRunner).2;
    let mean = |cell: usize, metric: &str| summary.cells[cell].figures[metric].mean;
    assert!((mean(1, "mining_cost") / mean(0, "mining_cost") - 1e3).abs() < 1e-6);
    assert_eq!(mean(0, "server_cost"), mean(1, "server_cost"));
    assert_eq!(mean(2, "resource_cost"), mean(2, "server_cost"));

    let year = summary.answer.opening.year.expect("the experiment has prices");
    let interest = year.rows.iter().filter_map(|row| Some(&row.entries.last()?.text));
    assert_eq!(Vec::from_iter(interest), ["–", "none; $300,000 if bonded"]);
    assert!(year.notes[0].contains("interest is 10 %"), "{:?}", year.notes);
    assert!(summary.answer.letters.iter().all(|letters| !letters.contains_key("resource_cost")));
}

#[test]
fn prices_that_make_no_sense_are_refused() {
    let axis = "[[axes]]\nname = 'years'\nfields = ['security.miner-years']\nvalues = [0]";
    for (text, expected) in [
        (format!("security = {{}}\nenergy.hash-rate = 1e9\n{SMALL}"), "beside [security]"),
        (format!("security.capital = -1\n{SMALL}"), "security.capital: expected a number above 0"),
        (format!("security.interest = 5\n{SMALL}"), "such as 0.05"),
        (format!("{SMALL}\n{axis}"), "security.miner-years: expected a number above 0"),
        ("name = 'a'\nsecurity = {}\nattack.share = 0.1".to_owned(), "without a [scenario]"),
    ] {
        let cells = Experiment::parse(&text).and_then(|it| grid::cells(&it, &text));
        let error = cells.expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}
