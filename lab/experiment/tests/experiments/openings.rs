//! What reports say first.

use std::fs;

use synod_experiment::answer::Table;
use synod_experiment::folder::Results;
use synod_experiment::record::SimulationRunner;
use synod_experiment::{Summary, grid, summarise};

use super::SMALL;
use super::runs::run;
use super::verdicts::made_up;

/// The results of searches with the axes `peers` and `rival`, from the time in each cell. The times
/// of five runs differ by up to 4 %, and not in the same way in each cell.
fn results_of(peers: &str, rivals: &[&str], times: &[f64]) -> Results {
    let cases: Vec<String> = rivals.iter().map(|name| format!("{{ name = '{name}' }}")).collect();
    let text = format!(
        "name = 'x'\nsearch = {{ mode = 'chord', queries = 9 }}\naxes = [{{ name = 'peers', \
         fields = ['peers'], values = {peers} }}, {{ name = 'rival', cases = [{}] }}]",
        cases.join(", ")
    );
    let noise = |cell: usize, seed: u64| 0.98 + 0.01 * ((seed + cell as u64) % 5) as f64;
    made_up(&text, |cell, seed| vec![("time", times[cell] * noise(cell, seed))])
}

fn summarised(results: &Results) -> Summary {
    summarise(results, &grid::cells(&results.experiment, "").expect("the cells are valid"))
}

fn summary_of(peers: &str, rivals: &[&str], times: &[f64]) -> Summary {
    summarised(&results_of(peers, rivals, times))
}

fn sentences(peers: &str, rivals: &[&str], times: &[f64]) -> Vec<String> {
    summary_of(peers, rivals, times).answer.opening.sentences
}

#[test]
fn the_opening_is_about_the_largest_network_and_names_what_matters_most() {
    assert_eq!(
        sentences("[8, 16]", &["a", "b"], &[1.0, 3.0, 9.0, 3.0]),
        [
            "The time is lowest with b (3 s) and highest with a (9 s).",
            "Beside that, it depends most on the number of nodes: for a, it goes from 1 s with 8 \
             nodes to 9 s with 16 nodes."
        ]
    );
}

#[test]
fn the_opening_says_what_the_runs_do_not_tell_and_its_table_has_letters() {
    let opening = summary_of("[8]", &["a", "b", "c"], &[2.0, 2.01, 20.1]).answer.opening;
    let sentence = "The time is lowest with a and b (2 s to 2.01 s) and highest with c (20.1 s).";
    assert_eq!(opening.sentences, [sentence]);
    assert_eq!(opening.rankings[0].ahead, 2);
    let table = opening.table.expect("values compete");
    assert!(table.rows.iter().map(|row| &row.entries[1].letters).eq(["a", "a", "b"]));
}

#[test]
fn a_table_on_paper_does_not_ask_for_more_runs() {
    let mut results = results_of("[8]", &["a", "b"], &[2.0, 2.01]);
    results.records.retain(|record| record.seed > 3);
    let summary = summarised(&results);
    let asks = |table: &Table| table.notes.concat().contains("--repetitions");
    assert!(summary.answer.opening.table.as_ref().is_some_and(asks));
    assert!(!Table::all(&summary).iter().any(asks));
}

#[test]
fn each_setting_has_its_own_letters() {
    let letters = summary_of("[8, 16]", &["a", "b"], &[9.0, 3.0, 1.0, 3.0]).answer.letters;
    assert!(letters.iter().map(|of_cell| &of_cell["time"]).eq(["b", "a", "a", "b"]));
}

#[test]
fn the_opening_claims_nothing_about_cells_without_runs() {
    let last_without = |rivals: &[&str], times: &[f64]| {
        let mut results = results_of("[8, 32]", rivals, times);
        results.records.retain(|record| record.cell[0] != "32");
        summarised(&results).answer.opening.sentences.pop().expect("there are sentences")
    };
    assert_eq!(
        last_without(&["a", "b"], &[1.0, 9.0].repeat(2)),
        "The time is lowest with a (1 s) and highest with b (9 s)."
    );
    assert_eq!(last_without(&["a"], &[1.0, 9.0]), "There are results for only 1 of the 2 cells.");
}

#[test]
fn a_case_named_none_does_not_read_as_no_winner() {
    let said = sentences("[8]", &["none", "some"], &[1.0, 5.0]).concat();
    assert!(said.contains("lowest with rival \"none\""), "{said}");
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
    assert!(report.contains("down from the start") && !report.contains("no faults"), "{report}");
}

#[test]
fn the_page_and_the_markdown_open_with_the_answer_and_say_what_the_costs_are() {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let text = format!("headline = ['latency_p50']\n{SMALL}").replace("[4, 8]", "[4]");
    let (folder, _, summary) = run(runs.path(), &text, &SimulationRunner);
    let opening = &summary.answer.opening;
    assert_eq!(opening.setting[..2], ["4 simulated nodes", "2 tx/s"]);
    let conditions = "4 simulated nodes; 2 tx/s; a link delay of 50 ms; no faults. For pow: \
                      a block every 5 s, and a transaction counts when it is 2 deep. For pbft: a \
                      transaction counts once it is committed. Means of 2 runs, with 95 % \
                      intervals.";
    assert_eq!(opening.conditions, conditions);
    assert!(opening.sentences[0].ends_with("do not tell them apart."), "{opening:?}");
    let latex = fs::read_to_string(folder.path().join("tables/answer.tex")).expect("it is written");
    assert!(latex.contains("\nclassic & pbft & $<$ 1/3 Byzantine & immediate & "), "{latex}");
    for name in ["report.html", "summary.md"] {
        let report = fs::read_to_string(folder.path().join(name)).expect(name);
        let parts =
            ["is lowest with pbft", "figure-1", "For pbft", "processor time of the simulator"];
        let positions = parts.map(|part| report.find(part).expect(part));
        assert!(positions.is_sorted(), "{name}: {positions:?}");
    }
}

#[test]
fn without_rivals_the_opening_has_the_findings_and_the_peers() {
    let opening = summary_of("[8, 16]", &["a"], &[1.0, 2.0]).answer.opening;
    assert!(opening.sentences[0].starts_with("The time ranges from 1 s "), "{opening:?}");
    assert_eq!(opening.setting[0], "8 to 16 simulated nodes");
    assert!(opening.rankings.is_empty());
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
