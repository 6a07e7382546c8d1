//! Verdicts on made-up records: who is best, and what the runs do not tell.

use std::sync::atomic::AtomicBool;

use synod_experiment::folder::Results;
use synod_experiment::grid::{self, GridCell};
use synod_experiment::record::{RunCost, RunRecord, Runner};
use synod_experiment::summary::{Better, Estimate, Growth, Metric, Platform};
use synod_experiment::{Experiment, summarise};
use synod_report::table;

use super::runs::run;

/// The results of an experiment whose figures follow from the cell's number and the seed.
pub(super) fn made_up(
    text: &str,
    figures: impl Fn(usize, u64) -> Vec<(&'static str, f64)> + Sync,
) -> Results {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, cells, _) = run(runs.path(), text, &MadeUp(&figures));
    folder.results(&cells).expect("there are results")
}

struct MadeUp<'a>(&'a (dyn Fn(usize, u64) -> Vec<(&'static str, f64)> + Sync));

impl Runner for MadeUp<'_> {
    fn place(&self) -> Platform {
        Platform::Simulated
    }

    fn metrics(&self, _: &Experiment) -> Vec<Metric> {
        vec![
            Metric::new("time", "s", "", Better::Less),
            Metric::new("success", "", "", Better::More),
        ]
    }

    fn jobs_max(&self) -> usize {
        1
    }

    fn run(
        &self,
        _: &Experiment,
        cell: &GridCell,
        seed: u64,
        _: &AtomicBool,
    ) -> Result<Option<(RunRecord, RunCost)>, String> {
        let figures = self.0(cell.number, seed).into_iter().map(|it| (it.0.to_owned(), it.1));
        let record = RunRecord {
            cell: cell.values.clone(),
            seed,
            figures: figures.collect(),
            ..RunRecord::default()
        };
        Ok(Some((record, RunCost::default())))
    }
}

/// The verdict on cases `a`, `b` and so on, and their letters. Each
/// case has a row of values, in which a NaN is no value.
fn verdict(name: &'static str, asked: f64, cases: &[&[f64]]) -> String {
    let names = ('a'..).take(cases.len()).map(|case| format!("{{ name = '{case}' }}"));
    let axis = format!("name = 'case', cases = [{}]", names.collect::<Vec<_>>().join(", "));
    verdict_with(&format!("axes = [{{ {axis} }}]"), name, asked, cases)
}

fn verdict_with(fields: &str, name: &'static str, asked: f64, rows: &[&[f64]]) -> String {
    let text = format!(
        "name = 'x'\nrepetitions = {}\nsearch = {{ mode = 'chord', peers = 8, queries = 1 \
         }}\n{fields}",
        rows[0].len()
    );
    let results = made_up(&text, |cell, seed| {
        let figures = [(name, rows[cell][seed as usize - 1]), ("asked", asked)];
        figures.into_iter().filter(|(_, value)| !value.is_nan()).collect()
    });
    let cells = grid::cells(&results.experiment, &text).expect("the grid is valid");
    let answer = summarise(&results, &cells).answer;
    let letters = answer.letters.iter().map(|it| it.get(name).map_or("-", String::as_str));
    let letters = format!("[{}]", Vec::from_iter(letters).join(" "));
    [answer.verdict, vec![letters]].concat().join("\n")
}

fn assert_says(verdict: &str, parts: &[&str]) {
    for part in parts {
        assert!(verdict.contains(part), "no `{part}` in: {verdict}");
    }
}

#[test]
fn a_noisy_case_behind_a_beaten_one_is_undecided_and_never_a_leader() {
    let said = verdict("time", 0.0, &[&[1.0; 3], &[2.0; 3], &[1.5, 3.0, 9.0]]);
    assert_says(&said, &["[a b ab]"]);
}

#[test]
fn runs_that_are_too_few_for_a_test_get_no_letters() {
    let parts = ["[- -]"];
    assert_says(&verdict("time", 0.0, &[&[0.2, 0.3], &[70.0, 20.0]]), &parts);
    assert_says(&verdict("time", 0.0, &[&[1.0; 3], &[3.1, 3.2, 900.0]]), &parts);
    assert_says(&verdict("success", 1.0, &[&[0.0; 3], &[1.0; 3]]), &parts);
}

#[test]
fn zero_shares_a_letter_with_a_noisy_value_but_not_with_a_steady_one() {
    assert_says(&verdict("time", 0.0, &[&[0.0; 3], &[0.01, 0.02, 0.9]]), &["[a a]"]);
    let said = verdict("success", 1.0, &[&[0.0; 3], &[1.0, 0.97, 0.99]]);
    assert_says(&said, &["[- -]"]);
}

#[test]
fn only_equal_cases_share_the_lead() {
    assert_says(&verdict("time", 0.0, &[&[1.0; 2], &[1.0; 2], &[2.0; 2]]), &["[a a b]"]);
    assert_says(&verdict("time", 0.0, &[&[0.3; 2], &[0.1 + 0.2; 2]]), &["[a a]"]);
    assert_says(&verdict("time", 0.0, &[&[1.0], &[2.0]]), &["[- -]"]);
}

#[test]
fn further_settings_do_not_weaken_the_letters_of_the_answer() {
    let pair: [&[f64]; 2] = [&[1.0; 3], &[1.8, 2.0, 2.2]];
    let cases = "{ name = 'case', cases = [{ name = 'a' }, { name = 'b' }] }";
    let sizes = Vec::from_iter(8..18);
    let axes =
        format!("axes = [{{ name = 'peers', fields = ['peers'], values = {sizes:?} }}, {cases}]");
    assert_says(&verdict_with(&axes, "time", 0.0, &pair.repeat(10)), &["a a a a a b]"]);
}

#[test]
fn a_share_wins_by_its_counts() {
    let cases: [&[f64]; 2] = [&[0.9; 3], &[1.0; 3]];
    assert_says(&verdict("success", 10.0, &cases), &["[a a]"]);
    assert_says(&verdict("success", 1_000.0, &cases), &["[b a]"]);
}

#[test]
fn the_case_with_the_best_mean_is_not_beaten_by_its_ratios() {
    // `b` takes half as long in all runs but one, which makes its mean the worse.
    let mut usual = [1.0; 30];
    let mut halved = [0.5; 30];
    usual[0] = 100.0;
    halved[0] = 200.0;
    assert_says(&verdict("time", 0.0, &[&usual, &halved]), &["[a a]"]);
}

#[test]
fn a_case_without_a_value_has_no_letter() {
    let said = verdict("time", 0.0, &[&[1.0; 2], &[2.0; 2], &[f64::NAN; 2]]);
    assert_says(&said, &["[a b -]"]);
}

#[test]
fn a_threshold_within_an_interval_is_undecided() {
    let fields =
        "thresholds.time = 5\naxes = [{ name = 'peers', fields = ['peers'], values = [8, 16] }]";
    let said = verdict_with(fields, "time", 0.0, &[&[1.0; 3], &[3.0, 4.0, 5.0]]);
    assert_says(
        &said,
        &["above 5 s: never for 8 to 16 nodes.", "undecided at 16 (about 38 runs would decide)"],
    );
}

#[test]
fn a_table_shows_both_ends_of_an_interval_that_is_not_symmetric() {
    let show = |mean, low, high| table::format_estimate(&Estimate { mean, low, high, runs: 2 });
    assert_eq!(show(1.0, 0.964, 1.0), "1.00 (0.964 to 1.00)");
    assert_eq!(show(12.3, 11.85, 12.75), "12.3 ± 0.450");
}

#[test]
fn an_exponent_whose_interval_covers_other_laws_confirms_no_theory() {
    let comparison = |low: f64, high: f64| {
        let growth = Growth {
            metric: String::new(),
            axis: String::new(),
            at: Vec::new(),
            over: Vec::new(),
            exponent: (low + high) / 2.0,
            low,
            high,
            theory: Some(2.0),
        };
        growth.comparison()
    };
    assert_eq!(comparison(1.9, 2.1), Some("as in theory"));
    assert_eq!(comparison(-3.0, 7.0), Some("undecided"));
    assert_eq!(comparison(2.5, 7.0), Some("above theory"));
}
