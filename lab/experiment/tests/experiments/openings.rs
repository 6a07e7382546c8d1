//! What reports say first.

use std::fs;

use synod_experiment::folder::Results;
use synod_experiment::record::SimulationRunner;
use synod_experiment::{Summary, grid, summarise};

use super::SMALL;
use super::runs::run;
use super::verdicts::made_up;

/// The results of searches with the axes `peers` and `case`, from the time in each cell. The times
/// of five runs differ by up to 4 %, and not in the same way in each cell.
pub(super) fn results_of(peers: &str, names: &[&str], times: &[f64]) -> Results {
    let cases: Vec<String> = names.iter().map(|name| format!("{{ name = '{name}' }}")).collect();
    let text = format!(
        "name = 'x'\nsearch = {{ mode = 'chord', queries = 9 }}\naxes = [{{ name = 'peers', \
         fields = ['peers'], values = {peers} }}, {{ name = 'case', cases = [{}] }}]",
        cases.join(", ")
    );
    let noise = |cell: usize, seed: u64| 0.98 + 0.01 * ((seed + cell as u64) % 5) as f64;
    made_up(&text, |cell, seed| vec![("time", times[cell] * noise(cell, seed))])
}

pub(super) fn summarised(results: &Results) -> Summary {
    summarise(results, &grid::cells(&results.experiment, "").expect("the cells are valid"))
}

fn summary_of(peers: &str, names: &[&str], times: &[f64]) -> Summary {
    summarised(&results_of(peers, names, times))
}

#[test]
fn without_claims_a_report_has_a_table_of_the_largest_network_and_no_prose() {
    let opening =
        summary_of("[8, 16]", &["a", "b", "c"], &[1.0, 1.0, 1.0, 2.0, 2.01, 20.1]).answer.opening;
    assert_eq!((opening.sentences, &*opening.setting[0]), (vec![], "16 simulated nodes"));
    assert_eq!(opening.rankings[0].ahead, 2);
    let table = opening.table.expect("values compete");
    assert!(table.rows.iter().map(|row| &row.entries[1].letters).eq(["a", "a", "b"]));
}

#[test]
fn the_first_table_has_each_value_that_the_user_has_named() {
    let mut results = results_of("[8, 16]", &["a", "b"], &[1.0, 2.0, 3.0, 4.0]);
    results.manifest.origin.named = vec!["peers".to_owned()];
    let table = summarised(&results).answer.opening.table.expect("values compete");
    let labels = table.rows.iter().map(|row| [0, 1].map(|at| &*row.entries[at].text).join(" "));
    assert_eq!(Vec::from_iter(labels), ["a 8", "a 16", "b 8", "b 16"]);
}

#[test]
fn a_metric_that_is_zero_throughout_has_a_line_and_no_panel() {
    let answer = summary_of("[8]", &["a", "b"], &[0.0, 0.0]).answer;
    assert_eq!(answer.panels, [""; 0]);
    assert!(answer.opening.cautions.iter().any(|it| it.starts_with("Time: 0 ")), "{answer:?}");
}

#[test]
fn a_headline_metric_that_no_run_has_is_named_with_its_reason() {
    let mut results = results_of("[8]", &["a", "b"], &[1.0, 2.0]);
    for record in &mut results.records {
        record.figures.clear();
        record.unmeasured.insert("time".to_owned(), "nothing happened".to_owned());
    }
    let cautions = summarised(&results).answer.opening.cautions;
    assert!(
        cautions.contains(&"There is no figure for time, because nothing happened.".to_owned()),
        "{cautions:?}"
    );
}

#[test]
fn each_setting_has_its_own_letters() {
    let letters = summary_of("[8, 16]", &["a", "b"], &[9.0, 3.0, 1.0, 3.0]).answer.letters;
    assert!(letters.iter().map(|of_cell| &of_cell["time"]).eq(["b", "a", "a", "b"]));
}

#[test]
fn a_summary_from_before_tables_and_letters_opens() {
    let mut stored = serde_json::json!(summary_of("[8]", &["a", "b"], &[1.0, 5.0]));
    for (parent, field) in [("/answer", "letters"), ("/answer/opening", "table")] {
        let parent = stored.pointer_mut(parent).and_then(|it| it.as_object_mut());
        assert!(parent.and_then(|it| it.remove(field)).is_some(), "{field}");
    }
    let summary: Summary = serde_json::from_value(stored).expect("it can be read");
    assert!(synod_report::page(&[("old".to_owned(), summary)]).contains("Headline figures"));
}

#[test]
fn absent_peers_count_as_faults() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let text = SMALL.replace("[4, 8]", "[4]").replace("[scenario]", "[scenario]\nabsent = [1]");
    let (folder, ..) = run(runs.path(), &text, &SimulationRunner);
    let report = fs::read_to_string(folder.path().join("summary.md")).expect("it is written");
    assert!(report.contains("absent") && !report.contains("no faults"), "{report}");
}

#[test]
fn the_page_and_the_markdown_open_with_the_answer_and_say_what_the_costs_are() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let text = format!("headline = ['latency_p50']\n{SMALL}").replace("[4, 8]", "[4]");
    let (folder, _, summary) = run(runs.path(), &text, &SimulationRunner);
    let opening = &summary.answer.opening;
    assert_eq!(opening.setting[..2], ["4 simulated nodes", "2 tx/s"]);
    let conditions = "4 simulated nodes; 2 tx/s; a link delay of 50 ms; no faults. For PoW: \
                      a block every 5 s, and a transaction counts when it is 2 deep. For pBFT: a \
                      transaction counts once it is committed. Means of 2 runs, with 95 % \
                      intervals.";
    assert_eq!(opening.conditions, conditions);
    let latex = fs::read_to_string(folder.path().join("tables/answer.tex")).expect("it is written");
    assert!(latex.contains("\nclassic & pBFT & $<$ 1/3 Byzantine & immediate & "), "{latex}");
    for name in ["report.html", "summary.md"] {
        let report = fs::read_to_string(folder.path().join(name)).expect(name);
        let parts =
            ["4 simulated nodes", "figure-1", "For pBFT", "processor time of the simulator"];
        let positions = parts.map(|part| report.find(part).expect(part));
        assert!(positions.is_sorted(), "{name}: {positions:?}");
    }
}

#[test]
fn a_value_that_is_skipped_everywhere_is_not_called_measured() {
    let text = "name = 'x'
        search = { mode = 'chord', peers = 8 }
        axes = [{ name = 'queries', fields = ['queries'], values = [9, 10] }]
        skip = [{ queries = [10] }]";
    let opening = summarised(&made_up(text, |_, _| vec![("time", 1.0)])).answer.opening;
    assert!(!opening.setting.concat().contains("10"), "{opening:?}");
    assert!(opening.cautions.iter().any(|it| it.ends_with(": queries 10.")), "{opening:?}");
}
