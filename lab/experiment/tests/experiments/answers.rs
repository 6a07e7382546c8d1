//! What experiments conclude, and whether the conclusion is fair.

use std::fs;
use std::sync::atomic::AtomicBool;

use synod_experiment::grid::GridCell;
use synod_experiment::record::{RunCost, RunRecord, Runner, SimulationRunner};
use synod_experiment::summary::{Better, Metric, Platform};
use synod_experiment::{Experiment, Summary};
use synod_machine::Rng;

use super::SMALL;
use super::runs::run;

fn summary_of(text: &str, runner: &dyn Runner) -> Summary {
    run(tempfile::tempdir().expect("a temporary directory can be created").path(), text, runner).2
}

/// The verdict and the notes.
fn said(summary: &Summary) -> String {
    [&summary.answer.verdict[..], &summary.answer.notes].concat().join("\n")
}

fn assumed(summary: &Summary) -> String {
    summary.answer.assumptions.iter().map(|(topic, text)| format!("{topic}: {text}\n")).collect()
}

/// A runner that makes up the metric `time` from the cell and a random stream of the run.
struct Formula(fn(&GridCell, &mut Rng) -> f64);

impl Runner for Formula {
    fn place(&self) -> Platform {
        Platform::Simulated
    }

    fn metrics(&self, _: &Experiment) -> Vec<Metric> {
        vec![Metric::new("time", "s", "made up", Better::Less)]
    }

    fn jobs_max(&self) -> usize {
        2
    }

    fn run(
        &self,
        _: &Experiment,
        cell: &GridCell,
        seed: u64,
        _: &AtomicBool,
    ) -> Result<Option<(RunRecord, RunCost)>, String> {
        let figures = [("time".to_owned(), self.0(cell, &mut Rng::new(seed, 0, "formula")))].into();
        Ok(Some((
            RunRecord { cell: cell.values.clone(), seed, figures, ..RunRecord::default() },
            RunCost::default(),
        )))
    }
}

/// A nearly normal number with mean 0 and deviation 1.
fn noise(rng: &mut Rng) -> f64 {
    (0..12).map(|_| rng.below(1_000_001) as f64 / 1e6).sum::<f64>() - 6.0
}

#[test]
fn mining_takes_the_energy_of_a_real_network_and_votes_take_some() {
    let unstated = &summary_of(SMALL, &SimulationRunner).cells[0];
    assert!(unstated.unmeasured["joules_per_payment"].contains("`[security]`"));
    let summary = summary_of(&format!("energy.hash-rate = 5e20\n{SMALL}"), &SimulationRunner);
    let joules =
        |summary: &Summary, cell: usize| summary.cells[cell].figures["joules_per_payment"].mean;
    // 500 EH/s at 29.5 J/TH are 14.75 GW, for two transactions a second.
    assert!((6e9..9e9).contains(&joules(&summary, 0)), "{}", joules(&summary, 0));
    assert!((0.1..100.0).contains(&joules(&summary, 1)), "{}", joules(&summary, 1));
    assert!(assumed(&summary).contains("Antminer"), "{}", assumed(&summary));
    let text = format!("headline = ['joules_per_payment']\nenergy.hash-rate = 5e17\n{SMALL}");
    let smaller = summary_of(&text, &SimulationRunner);
    assert!(
        said(&smaller).contains("assumed, not measured: miners compute 0.5 EH/s"),
        "{}",
        said(&smaller)
    );
    assert!((joules(&summary, 0) / joules(&smaller, 0) - 1_000.0).abs() < 1.0);
}

#[test]
fn energy_has_no_winner_and_its_table_names_the_assumed_prices() {
    let text = format!("headline = ['joules_per_payment', 'bytes_per_payment']\n{SMALL}");
    let text = format!("energy.hash-rate = 5e20\n{text}");
    let text = text.replace("repetitions = 2", "repetitions = 3");
    let answer = summary_of(&text.replace("[4, 8]", "[4]"), &SimulationRunner).answer;
    assert!(!answer.verdict.concat().contains("energy"), "{:?}", answer.verdict);
    assert!(answer.letters.iter().all(|it| it.keys().eq(["bytes_per_payment"])));
    let [energy] = &answer.tables[..] else { panic!("{:?}", answer.tables) };
    assert!(energy.columns.iter().any(|it| it.title == "energy per transaction (assumed prices)"));
    assert!(energy.notes[0].contains("0.06 kWh/GB"), "{:?}", energy.notes);
    let largest = |row: usize| &energy.rows[row].entries[energy.columns.len() - 1].text;
    assert_eq!(largest(0), "mining, 100 %");
    assert!(largest(1).starts_with("traffic, "), "{}", largest(1));
}

#[test]
fn growth_is_not_fitted_where_the_gossip_mesh_links_all_peers() {
    let fitted = |sizes: &str| {
        let text = SMALL.replace("[4, 8]", sizes);
        let text = text.replace("[scenario]", "[scenario]\ngossip.kind = 'mesh'");
        let growths = summary_of(&text, &Formula(|cell, _| 1.0 + cell.number as f64)).growths;
        growths.into_iter().find(|growth| growth.at == ["pow"]).map(|growth| growth.over.join(" "))
    };
    assert_eq!(fitted("[4, 8, 16]"), None);
    assert_eq!(fitted("[12, 13, 16, 32]").as_deref(), Some("13 16 32"));
}

#[test]
fn a_dht_grows_with_each_doubling_of_its_nodes_and_by_no_power() {
    let text = "name = 'x'\nrepetitions = 2\nsearch.queries = 1\naxes = [\
                { name = 'peers', fields = ['peers'], values = [8, 16, 32] },\
                { name = 'mode', fields = ['mode'], values = ['chord', 'index'] }]";
    let summary = summary_of(text, &Formula(|cell, _| 1.0 + (cell.number / 2) as f64 / 2.0));
    let [doubling] = &summary.doublings[..] else { panic!("{:?}", summary.doublings) };
    assert_eq!(doubling.at, ["chord"]);
    assert!((doubling.step.mean - 0.5).abs() < 1e-9, "{doubling:?}");
    assert!(summary.growths.iter().map(|growth| &growth.at[0]).eq(["index"]));
}

#[test]
fn an_overloaded_chain_carries_less_than_is_offered_and_the_report_warns() {
    let text = SMALL
        .replace("rate = 2.0", "rate = 20.0")
        .replace("maturity", "block-bytes-max = 5000\nmaturity");
    let summary = summary_of(&text.replace("values = [4, 8]", "values = [4]"), &SimulationRunner);
    let figure = |metric: &str| summary.cells[0].figures[metric].mean;
    assert!(
        figure("payments_per_second") < figure("offered_per_second") / 2.0,
        "{:?}",
        summary.cells[0]
    );
    assert!(said(&summary).contains("never confirmed"), "{}", said(&summary));
}

#[test]
fn growth_is_not_fitted_across_topologies() {
    // Up to nine nodes of degree 8 are all linked.
    let text = SMALL.replace("kind = \"complete\"", "kind = \"random-regular\", degree = 8");
    let text = text.replace("values = [4, 8]", "values = [4, 8, 16, 32, 64]");
    let messages = |cell: &GridCell, _: &mut Rng| {
        let peers = cell.scenario().map_or(0, |scenario| scenario.peers);
        f64::from(peers * (peers - 1).min(8))
    };
    let growth = summary_of(&text, &Formula(messages)).growths.remove(0);
    assert_eq!(growth.over, ["16", "32", "64"]);
    assert!((growth.exponent - 1.0).abs() < 1e-6, "{growth:?}");
}

/// Without a correction, one of 60 comparisons at 5 % would find a winner in nineteen of twenty
/// experiments.
#[test]
fn many_comparisons_of_equals_find_no_winner_and_pairs_find_a_small_difference() {
    let sizes = format!("values = {:?}", (4..64).collect::<Vec<_>>());
    let text =
        SMALL.replace("values = [4, 8]", &sizes).replace("repetitions = 2", "repetitions = 6");
    let equal = |cell: &GridCell, rng: &mut Rng| {
        (0..=cell.number).map(|_| 100.0 + noise(rng)).last().unwrap_or(0.0)
    };
    let letters = |formula: Formula| -> String {
        let letters = summary_of(&text, &formula).answer.letters;
        letters.iter().map(|of_cell| of_cell["time"].as_str()).collect()
    };
    assert_eq!(letters(Formula(equal)), "aa".repeat(60));
    // The luck of a seed is a hundred times the difference, but both engines have it.
    let paired =
        |cell: &GridCell, rng: &mut Rng| 100.0 + 10.0 * noise(rng) + 0.1 * (cell.number % 2) as f64;
    assert_eq!(letters(Formula(paired)), "ab".repeat(60));
}

#[test]
fn a_diff_of_runs_with_the_same_seeds_finds_a_change_far_below_their_luck() {
    let text = SMALL.replace("repetitions = 2", "repetitions = 6");
    let results = |formula: Formula| {
        let runs = tempfile::tempdir().expect("a temporary directory can be created");
        let (folder, cells, _) = run(runs.path(), &text, &formula);
        folder.results(&cells).expect("there are results")
    };
    let before = results(Formula(|_, rng| 100.0 + 10.0 * noise(rng)));
    let after = results(Formula(|_, rng| 100.5 + 10.0 * noise(rng) + 0.01 * noise(rng)));
    assert_eq!(synod_experiment::diff::compare(&before, &after, 0.05).changes.len(), 4);
}

#[test]
fn a_second_stage_makes_intervals_as_narrow_as_asked_and_they_keep_their_promise() {
    let sizes = format!("values = {:?}", (4..54).collect::<Vec<_>>());
    let text = format!("precision = '5 %'\n{}", SMALL.replace("values = [4, 8]", &sizes));
    let time = |cell: &GridCell, rng: &mut Rng| {
        100.0 + 12.0 * noise(&mut Rng::new(rng.below(u64::MAX), cell.number as u64, "cell"))
    };
    let summary = summary_of(&text, &Formula(time));
    let times = || summary.cells.iter().map(|cell| &cell.figures["time"]);
    // The width is planned from the first stage's mean.
    assert!(times().all(|time| time.high - time.mean < 6.0));
    assert!(
        summary.cells.iter().all(|cell| cell.runs >= 10)
            && summary.cells.iter().any(|cell| cell.runs > 30)
    );
    let missed = times().filter(|time| !(time.low..=time.high).contains(&100.0)).count();
    assert!(missed <= 11, "{missed} of 100 intervals miss the true mean");
}

#[test]
fn a_duration_is_an_axis_with_a_plot_and_a_threshold() {
    let text = "name = 'times'\nrepetitions = 3\nblocks = 150\nwarm-up = '1 s'\nsettle = '5 \
                s'\nheadline = ['stale_rate']\nthresholds.stale_rate = 0.1\nscenario = { peers = \
                8, topology.kind = 'complete', links.delay = '200 ms' }\n[[axes]]\nname = \
                'block-time'\nfields = ['chain.block-time']\nvalues = ['500 ms', '5 s', '1 min']";
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, _, summary) = run(runs.path(), text, &SimulationRunner);
    assert!(said(&summary).contains("(between 500 ms and 5 s)"), "{}", said(&summary));
    let plot =
        |kind: &str| fs::read(folder.path().join(format!("plots/figure-1.{kind}"))).expect(kind);
    assert!(plot("pdf").starts_with(b"%PDF-"));
    let svg = String::from_utf8(plot("svg")).expect("SVG is text");
    let labels: Vec<&str> =
        svg.split("</text>").filter_map(|part| Some(part.rsplit_once('>')?.1.trim())).collect();
    assert!(
        labels.contains(&"block time [s]")
            && !labels.iter().any(|it| it.contains("e-0") || it.contains("999")),
        "{labels:?}"
    );
}

#[test]
fn floods_that_end_early_are_named_and_their_reach_can_be_set() {
    let text = "name = 'floods'\nrepetitions = 2\nsearch = { mode = 'flood', peers = 200, queries \
                = 20 }\n[[axes]]\nname = 'ttl'\nfields = ['ttl']\nvalues = [2, 12]";
    let summary = summary_of(text, &SimulationRunner);
    let messages = |cell: usize| summary.cells[cell].figures["messages_per_question"].mean;
    assert!(messages(0) < 30.0 && messages(1) > 500.0, "{} and {}", messages(0), messages(1));
    assert!(
        said(&summary).contains("Floods end before they reach every node with ttl 2"),
        "{}",
        said(&summary)
    );
}

#[test]
fn an_index_server_leaves_like_every_peer_unless_it_is_said_to_be_stable() {
    let text = "name = 'servers'\nrepetitions = 3\n[search]\nmode = 'index'\npeers = 50\nqueries \
                = 200\nreplicas = 1\nchurn = { sessions = '10 min', gaps = '10 min' \
                }\n[[axes]]\nname = 'stable'\nfields = ['stable-servers']\nvalues = [false, true]";
    let summary = summary_of(text, &SimulationRunner);
    let success = |cell: usize| summary.cells[cell].figures["success"].mean;
    assert!(success(0) < success(1) - 0.2, "{} and {}", success(0), success(1));
}

#[test]
fn a_double_spend_is_an_experiment_that_names_both_theories_and_the_safe_depth() {
    let text = "name = 'spend'\nrepetitions = 4\nattack = { share = 0.3, tries = 250 \
                }\n[[axes]]\nname = 'confirmations'\nfields = ['confirmations']\nvalues = [1, 6]";
    let summary = summary_of(text, &SimulationRunner);
    let figure = |metric: &str| summary.cells[1].figures[metric].mean;
    assert!(
        (figure("success_rosenfeld") - 0.1564).abs() < 1e-4
            && (figure("success_nakamoto") - 0.1321).abs() < 1e-4
    );
    assert!((figure("attack_success") - 0.1564).abs() < 0.04, "{}", figure("attack_success"));
    let said = said(&summary);
    assert!(said.contains("below 1 % from 20 confirmations (Nakamoto: 16)"), "{said}");
}
