//! Published points: how they are read, compared and shown.

use std::fs;
use std::sync::atomic::AtomicBool;

use synod_experiment::grid::GridCell;
use synod_experiment::record::{RunCost, RunRecord, Runner};
use synod_experiment::summary::{Better, Metric, Platform, PointVerdict, Row};
use synod_experiment::wording::published_tables;
use synod_experiment::{Experiment, Summary};

use super::runs::run;

const GRID: &str = "
name = 'curve'
repetitions = 1
search = { mode = 'chord' }
axes = [
    { name = 'peers', fields = ['peers'], values = [10, 20] },
    { name = 'rate', fields = ['queries'], values = [10, 100, 110, 120] },
]
";

/// Its `time` is 2 s up to a rate of ten times the nodes, and grows by 0.25 s for each above.
struct Server;

impl Runner for Server {
    fn place(&self) -> Platform {
        Platform::Simulated
    }

    fn metrics(&self, _: &Experiment) -> Vec<Metric> {
        ["time", "never"].map(|name| Metric::new(name, "s", "made up", Better::Less)).into()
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
        let [peers, rate] = [0, 1].map(|axis| cell.values[axis].parse::<f64>().expect("a number"));
        let figures = [("time".to_owned(), 2.0 + 0.25 * (rate - 10.0 * peers).max(0.0))].into();
        let record = RunRecord { cell: cell.values.clone(), seed, figures, ..RunRecord::default() };
        Ok(Some((record, RunCost::default())))
    }
}

/// The grid with points of the metric `time`.
fn with_points(fields: &str) -> String {
    format!("{GRID}[[published]]\nsource = 'Ann'\nmetric = 'time'\n{fields}\n")
}

fn summary_of(text: &str) -> Summary {
    run(tempfile::tempdir().expect("a temporary directory can be created").path(), text, &Server).2
}

fn rows(summary: &Summary) -> Vec<String> {
    let line = |row: &Row| Vec::from_iter(row.entries.iter().map(|it| &*it.text)).join(" | ");
    published_tables(summary).iter().flat_map(|it| &it.rows).map(line).collect()
}

fn restricted(text: &str, axis: &str, labels: &[&str]) -> Summary {
    let mut experiment = Experiment::parse(text).expect("the experiment is valid");
    let labels = Vec::from_iter(labels.iter().map(ToString::to_string));
    experiment.restrict(axis, &labels).expect("the axis takes these values");
    summary_of(&experiment.to_toml())
}

const LATENCIES: &str = "at.peers = 10
points = [
    { at.rate = 10, value = 1.8 },
    { at.rate = 100.0, value = 2.5 },
    { at.rate = 110, value = 3, range = [2, 5] },
    { at = { peers = 20, rate = 120 }, value = 0 },
]";

#[test]
fn a_point_is_met_within_its_tolerance_or_its_range_and_else_missed() {
    let summary = summary_of(&with_points(LATENCIES));
    let expected = [
        "10 | 10 | 1.8 s | 2 s | +11.1 % | met",
        "10 | 100 | 2.5 s | 2 s | -20.0 % | missed",
        "10 | 110 | 3 s (2 s to 5 s) | 4.5 s | +50.0 % | met",
        "20 | 120 | 0 s | 2 s | - | missed",
    ];
    assert_eq!(rows(&summary), expected);
    assert_eq!(summary.answer.verdict[0], "Checks against published figures: 2 met and 2 missed.");
    let derived = summary_of(&with_points(&format!("derived = true\n{LATENCIES}")));
    assert!(rows(&derived)[0].ends_with("met (derived)"));
    assert!(derived.answer.verdict[0].contains("2 met (2 derived, not measured) and"));
    let lenient = summary_of(&with_points(&format!("tolerance = 0.25\n{LATENCIES}")));
    assert_eq!(lenient.answer.published[0].points[1].verdict, PointVerdict::Met);
}

#[test]
fn a_point_holds_for_all_values_of_an_axis_that_it_does_not_name_except_in_skipped_cells() {
    let text = with_points("points = [{ at.rate = 110, value = 2 }]");
    let expected =
        ["10 | 110 | 2 s | 4.5 s | +125.0 % | missed", "20 | 110 | 2 s | 2 s | +0.0 % | met"];
    assert_eq!(rows(&summary_of(&text)), expected);
    assert_eq!(rows(&summary_of(&format!("skip = [{{ peers = [10] }}]{text}"))), expected[1..]);
}

#[test]
fn a_point_whose_metric_no_run_has_is_not_measured() {
    let text = with_points("points = [{ at = { peers = 10, rate = 10 }, value = 2 }]");
    let summary = summary_of(&text.replace("'time'", "'never'"));
    assert_eq!(rows(&summary), ["10 | 10 | 2 | - | - | not measured"]);
}

#[test]
fn a_saturation_is_read_from_the_curve_as_far_as_the_curve_tells() {
    let text = with_points(
        "saturation = 'rate'
        fitted = true
        points = [
            { at.peers = 10, value = 100 },
            { at.peers = 10, value = 130 },
            { at.peers = 20, value = 100 },
            { at.peers = 20, value = 200 },
        ]",
    );
    let summary = summary_of(&text);
    let expected = [
        "10 | 100 | 104 | +4.0 % | met (fitted)",
        "10 | 130 | 104 | -20.0 % | missed (fitted)",
        "20 | 100 | above 120 | - | missed (fitted)",
        "20 | 200 | above 120 | - | undecided (fitted)",
    ];
    assert_eq!(rows(&summary), expected);
    assert_eq!(
        summary.answer.verdict[0],
        "Checks against published figures, fitted, not predicted: 1 met, 2 missed and 1 undecided."
    );
    assert_eq!(crate::plots_of(&summary)[0].marks[..2], [(0, 100.0), (0, 130.0)]);
    let coarse = restricted(&text, "rate", &["10", "300"]);
    assert_eq!(rows(&coarse)[0], "10 | 100 | 10 to 300 | - | undecided (fitted)");
    // Without its first cell, a curve may begin beyond its saturation.
    for labels in [&["110", "120"][..], &["10"]] {
        assert_eq!(restricted(&text, "rate", labels).answer.published, []);
    }
}

#[test]
fn points_outside_the_chosen_cells_are_left_out() {
    let text = with_points(LATENCIES);
    assert_eq!(rows(&restricted(&text, "peers", &["20"])), ["120 | 0 s | 2 s | - | missed"]);
    let elsewhere = restricted(&text, "rate", &["25"]);
    assert_eq!(elsewhere.answer.published, []);
    assert!(elsewhere.answer.verdict.iter().all(|it| !it.contains("Published")));
}

#[test]
fn the_first_figure_has_every_point_on_the_series_of_its_cell() {
    let summary = summary_of(&with_points(LATENCIES));
    let figure = crate::plots_of(&summary).remove(0);
    let markers =
        figure.published.iter().map(|it| (it.series, it.point.x, it.point.y, it.is_missed));
    let expected = [
        (0, 10.0, 1.8, false),
        (0, 100.0, 2.5, true),
        (0, 110.0, 3.0, false),
        (1, 120.0, 0.0, true),
    ];
    assert_eq!(Vec::from_iter(markers), expected);
    // Three rings for the first series, and two in the legend.
    let svg = figure.svg();
    assert_eq!(svg.matches(" r=\"14\"").count(), 5, "{svg}");
    assert!(svg.contains("published, not matched"), "{svg}");
    let mut moved = figure.clone();
    moved.published[0].point.y = 2.2;
    assert_ne!(moved.pdf(), figure.pdf());
}

#[test]
fn a_single_cell_has_a_figure_with_its_point() {
    let text = with_points("points = [{ value = 2.1 }]");
    let text = text.replace("[10, 20]", "[10]").replace("[10, 100, 110, 120]", "[10]");
    assert_eq!(crate::plots_of(&summary_of(&text))[0].published.len(), 1);
}

#[test]
fn every_report_has_the_points_and_shows_their_source_as_text() {
    let text = with_points(&format!("fitted = true\nnote = '*a* | b'\n{LATENCIES}"));
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    let (folder, _, summary) = run(runs.path(), &text.replace("Ann", "<b>Ann</b>"), &Server);
    let read = |name: &str| fs::read_to_string(folder.path().join(name)).expect(name);
    for name in ["report.html", "summary.md"] {
        let report = read(name);
        for part in ["&lt;b&gt;Ann", "20.0 %", "missed (fitted)", "are fitted, not predicted."] {
            assert!(report.contains(part), "{name} lacks {part}");
        }
        assert!(!report.contains("<b>Ann"), "{name}");
    }
    assert!(read("summary.md").contains("\\*a\\* \\| b"));
    let json: serde_json::Value = serde_json::from_str(&read("summary.json")).expect("it is JSON");
    let group = &json["answer"]["published"][0];
    assert_eq!(
        (&group["fitted"], &group["points"][1]["verdict"]),
        (&true.into(), &"missed".into())
    );
    assert_eq!(serde_json::from_value::<Summary>(json).ok(), Some(summary));
}

#[test]
fn wrong_points_are_refused_with_their_field_and_line() {
    for (fields, expected) in [
        ("points = []", "points: expected at least one point"),
        ("points = [{ at.load = 1, value = 1 }]", "at.load: expected the name of an axis"),
        ("points = [{ at.peers = 30, value = 1 }]", "at.peers: expected one of 10, 20, got 30"),
        ("at.peers = 30\npoints = [{ value = 1 }]", "published[0].at.peers: expected one of"),
        ("points = [{ value = nan }]", "points[0].value: expected a number from 0"),
        ("points = [{ value = 3, range = [1, 2] }]", "range: expected a lower and an upper end"),
        ("tolerance = 15\npoints = [{ value = 1 }]", "tolerance: expected a share from 0 to 1"),
        ("saturation = 'x'\npoints = [{ value = 1 }]", "expected the name of an axis with several"),
        ("saturation = 'rate'\npoints = [{ at.rate = 10, value = 1 }]", "expected no value for"),
    ] {
        let error = Experiment::parse(&with_points(fields)).expect_err(fields).to_string();
        assert!(error.starts_with("line ") && error.contains(expected), "{fields}: {error}");
    }
    let text = with_points("points = [{ value = 1 }]");
    assert!(Experiment::parse(&text.replace("Ann", " ")).is_err());
    let experiment = Experiment::parse(&text.replace("'time'", "'tim'")).expect("it parses");
    let error = experiment.check_metrics(&Server.metrics(&experiment)).expect_err("no such metric");
    assert!(error.to_string().starts_with("published: expected one of the metrics"), "{error}");
}

#[test]
fn the_points_and_their_cells_are_limited() {
    let is_valid = |points: usize, rates: &str| {
        let text = with_points(&format!("points = [{}]", "{ value = 1 },".repeat(points)));
        Experiment::parse(&text.replace("120]", rates)).is_ok()
    };
    assert_eq!([is_valid(1_000, "120, 130]"), is_valid(1_001, "120]")], [true, false]);
    assert!(!is_valid(1_000, "120, 130, 140]"));
}
