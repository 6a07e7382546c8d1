//! Fixed and marginal costs, from made-up traffic.

use synod_experiment::folder::Results;
use synod_experiment::summary::{Opening, Table};
use synod_experiment::{grid, summarise};

use super::verdicts::made_up;

/// The results of the rivals `a` and `b`, whose traffic is a function of the load.
fn results(loads: &[f64], traffic: [fn(f64) -> f64; 2]) -> Results {
    let text = format!(
        "name = 'x'
        repetitions = 1
        duration = '10 s'
        fit-costs = true
        featured = ['a', 'b']
        claims = [{{ text = 'B sends less above {{crossover of b, a}}.', metric = 'time' }}]
        scenario = {{ peers = 4, topology.kind = 'complete', links.delay = '1 ms', load.rate = 1 }}
        axes = [
            {{ name = 'load', fields = ['load.rate'], values = {loads:?} }},
            {{ name = 'rival', cases = [{{ name = 'a' }}, {{ name = 'b' }}] }},
        ]"
    );
    made_up(&text, |cell, _| {
        let load = loads[cell / 2];
        vec![
            ("time", 1.0 + cell as f64),
            ("offered_per_second", load),
            ("bytes_per_peer_second", traffic[cell % 2](load)),
            ("unconfirmed_share", if load > 500.0 { 0.5 } else { 0.0 }),
        ]
    })
}

fn opening(results: &Results) -> Opening {
    let cells = grid::cells(&results.experiment, "").expect("the cells are valid");
    summarise(results, &cells).answer.opening
}

fn row(table: &Table, row: usize) -> String {
    Vec::from_iter(table.rows[row].entries.iter().map(|entry| &*entry.text)).join(" | ")
}

fn lottery(load: f64) -> f64 {
    100.0 + 50.0 * load
}

/// Each transaction has a round of its own, up to ten a second.
fn votes(load: f64) -> f64 {
    170.0 * load.min(10.0) + 10.0 * load
}

#[test]
fn the_opening_has_both_parts_of_the_cost_and_the_load_at_which_the_order_changes() {
    let opening = opening(&results(&[1.0, 20.0, 100.0, 300.0, 900.0], [lottery, votes]));
    assert_eq!(opening.sentences, ["B sends less above 40 tx/s."]);
    // The highest load was not carried.
    assert_eq!(row(&opening.cost_tables()[0], 1), "b | 1.7 kB/s | 10 B | 20 to 300 | by gossip");
}

#[test]
fn where_no_line_fits_the_loads_are_shown() {
    let opening = opening(&results(&[1.0, 5.0, 30.0], [lottery, votes]));
    assert_eq!(row(&opening.cost_tables()[0], 1), "b | – | – | no line fits | by gossip");
    assert_eq!(row(&opening.cost_tables()[1], 1), "b | 180 B/s | 900 B/s | 2 kB/s");
    assert_eq!(opening.sentences, [""; 0]);
}

#[test]
fn the_luck_of_arrivals_changes_no_order() {
    let mut results = results(&[5.0, 20.0], [lottery; 2]);
    for (record, arrived) in results.records.iter_mut().zip([4.0, 6.0, 23.0, 17.0]) {
        record.figures.insert("offered_per_second".to_owned(), arrived);
        record.figures.insert("bytes_per_peer_second".to_owned(), lottery(arrived));
    }
    assert_eq!(opening(&results).costs.expect("there are two loads").crossovers, []);
}

#[test]
fn a_line_needs_three_loads_that_are_apart() {
    let lines = |loads| opening(&results(loads, [lottery; 2])).costs.map(|it| it.lines.len());
    assert_eq!(lines(&[4.0]), None);
    assert_eq!(lines(&[4.0, 100.0]), Some(0));
    assert_eq!(lines(&[4.0, 4.9, 100.0]), Some(0));
    assert_eq!(lines(&[4.0, 5.0, 100.0]), Some(2));
}

#[test]
fn the_figures_of_a_simulation_stand_beside_those_of_its_run() {
    let loads = [20.0, 100.0, 300.0];
    let mut real = results(&loads, [lottery; 2]);
    for (record, simulated) in real.records.iter_mut().zip(results(&loads, [votes; 2]).records) {
        record.simulated = simulated.figures;
    }
    let opening = opening(&real);
    let line = row(&opening.cost_tables()[0], 0);
    assert!(line.starts_with("a | 100 B/s (simulated 1.7 kB/s) | 50 B (simulated 10 B)"), "{line}");
    assert_eq!(row(&opening.table.expect("values compete"), 0), "a | 1 s (simulated 1 s)");
}
