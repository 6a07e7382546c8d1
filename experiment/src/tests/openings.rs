//! What reports say first.

use std::fs;

use super::SMALL;
use super::runs::run;
use super::verdicts::made_up;
use crate::folder::Results;
use crate::record::SimulationRunner;
use crate::{Summary, grid, summarise};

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
fn the_opening_says_what_won_by_how_much_and_with_how_many_peers() {
    assert_eq!(
        sentences("[8]", &["a", "b", "c"], &[30.0, 2.0, 9.0]),
        [
            "With 8 simulated peers, b wins on time with 2 s, ahead of c at 9 s (4.5 times as \
             much).",
            "No other setting was measured."
        ]
    );
    assert_eq!(
        sentences("[8, 16]", &["a", "b"], &[1.0, 3.0, 2.0, 3.0]),
        [
            "With 16 simulated peers, a wins on time with 2 s, ahead of b at 3 s (50 % more).",
            "The leaders stay unbeaten in both settings (8 to 16 peers)."
        ]
    );
}

#[test]
fn the_opening_names_a_setting_with_another_winner() {
    assert_eq!(
        sentences("[8, 16]", &["a", "b"], &[9.0, 3.0, 1.0, 3.0])[1],
        "The result is not the same in both settings (8 to 16 peers): with 8 peers, b wins on \
         time."
    );
}

#[test]
fn the_opening_names_no_winner_where_the_runs_do_not_decide() {
    assert_eq!(
        sentences("[8]", &["a", "b", "c"], &[2.0, 2.01, 20.1])[0],
        "With 8 simulated peers, a and b lead together on time with 2 s to 2.01 s (undecided \
         among them), ahead of c at 20.1 s (10 times as much)."
    );
    assert_eq!(
        sentences("[8]", &["a", "b"], &[2.0, 2.01])[0],
        "With 8 simulated peers, time is undecided (2 s for a to 2.01 s for b)."
    );
}

#[test]
fn the_margin_over_a_group_reaches_that_of_the_details() {
    let answer = summary_of("[8]", &["a", "b", "c"], &[2.0, 2.02, 19.0]).answer;
    assert!(answer.opening.sentences[0].ends_with("(9.4 to 9.5 times as much)."), "{answer:?}");
    assert!(answer.verdict[0].contains("(9.5 times as much"), "{answer:?}");
}

#[test]
fn the_details_name_a_leading_group_whichever_of_it_has_the_best_mean() {
    let verdict = |rivals: &[&str], peers, times: &[f64]| {
        summary_of(peers, rivals, times).answer.verdict.remove(0)
    };
    let said = verdict(&["a", "b", "c"], "[8, 16]", &[2.0, 2.01, 90.0, 2.01, 2.0, 90.0]);
    assert!(
        said.starts_with("Time: a and b lead (undecided among them) in both settings."),
        "{said}"
    );
    let times = [
        [2.0, 2.01, 90.0, 90.0, 90.0, 90.0],
        [2.01, 2.0, 90.0, 90.0, 90.0, 90.0],
        [90.0, 90.0, 2.0, 90.0, 90.0, 90.0],
        [90.0, 90.0, 90.0, 2.0, 90.0, 90.0],
    ];
    let said = verdict(&["a", "b", "c", "d", "e", "f"], "[8, 16, 32, 64]", &times.concat());
    let tally = "Time: a and b lead (undecided among them) in 2 of 4 settings; c is best in 1; d \
                 is best in 1.";
    assert!(said.starts_with(tally), "{said}");
}

#[test]
fn the_opening_claims_nothing_about_cells_without_runs() {
    let last_without = |peers: &str, rivals: &[&str], times: &[f64]| {
        let mut results = results_of(peers, rivals, times);
        results.records.retain(|record| record.cell[0] != "32");
        summarised(&results).answer.opening.sentences.pop().expect("there are sentences")
    };
    assert_eq!(
        last_without("[8, 16, 32]", &["a", "b"], &[1.0, 9.0].repeat(3)),
        "The leaders stay unbeaten in the 2 of 3 settings that have runs to compare."
    );
    assert_eq!(
        last_without("[8, 32]", &["a", "b"], &[1.0, 9.0].repeat(2)),
        "No other setting has runs to compare."
    );
    assert_eq!(
        last_without("[8, 32]", &["a"], &[1.0, 9.0]),
        "There are results for only 1 of the 2 cells."
    );
}

#[test]
fn a_case_named_none_does_not_read_as_no_winner() {
    let answer = summary_of("[8]", &["none", "some"], &[1.0, 5.0]).answer;
    let said = [answer.opening.sentences, answer.verdict].concat().join(" ");
    assert!(
        said.contains("rival \"none\" wins") && said.contains("rival \"none\" is best"),
        "{said}"
    );
    assert!(!said.contains("none "), "{said}");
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
    assert!(opening.sentences[0].starts_with("With 4 simulated peers and 2 payments/s, "));
    let conditions = "4 simulated peers; 2 payments/s; a link delay of 50 ms; no faults. For pow: \
                      a block every 5 s, and a payment counts when it is 2 deep. For pbft: blocks \
                      are final at once. Means of 2 runs, with 95 % intervals.";
    assert_eq!(opening.conditions, conditions);
    for name in ["report.html", "summary.md"] {
        let report = fs::read_to_string(folder.path().join(name)).expect(name);
        let parts =
            ["With 4 simulated peers", "For pbft", "Details", "processor time of the simulator"];
        let positions = parts.map(|part| report.find(part).expect(part));
        assert!(positions.is_sorted(), "{name}: {positions:?}");
    }
}

#[test]
fn without_rivals_the_opening_has_the_findings_and_the_peers() {
    let opening = summary_of("[8, 16]", &["a"], &[1.0, 2.0]).answer.opening;
    assert!(opening.sentences[0].starts_with("Time: from 1.00 "), "{opening:?}");
    assert_eq!(opening.sentences[1], "This was measured with 8 to 16 simulated peers.");
    assert!(opening.rankings.is_empty());
}
