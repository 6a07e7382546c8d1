//! Tests that each field of an experiment changes its results or gets a warning, and never both.
//! Every field of `[attack]` and `[search]` is tried with every kind.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicBool;

use serde::Deserialize;
use synod_experiment::folder::{ComputerInfo, Manifest, Origin, Results};
use synod_experiment::grid::{GridCell, cells};
use synod_experiment::record::{Runner as _, SimulationRunner};
use synod_experiment::summary::Platform;
use synod_experiment::{Experiment, idle_fields, inputs, summarise};
use toml::{Table, Value};

use super::cases::with_value;
use super::names;
use crate::cli::manual_tests::program::program;

/// `experiments.toml`, which explains its fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Cases {
    exceptions: BTreeMap<String, String>,
    groups: BTreeMap<String, Group>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Group {
    base: Value,
    values: Table,
    variants: Vec<Variant>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Variant {
    with: Table,
    skip: Vec<String>,
}

#[test]
fn every_field_and_kind_of_an_experiment_is_tried() {
    let Cases { exceptions, groups } = read();
    let schema = Experiment::schema();
    let mut missing = BTreeSet::new();
    names::walk(&schema, &schema, "", &mut missing);
    let is_within = |name: &str, path: &str| {
        name.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '(']))
    };
    for path in groups.values().flat_map(|group| group.values.keys()).chain(exceptions.keys()) {
        missing.retain(|name| !is_within(name, path) && !is_within(path, name));
    }
    for variant in &groups["attack"].variants {
        let kind = variant.with["attack.kind"].as_str().expect("a name");
        missing.retain(|name| !is_within(&format!("attack.kind({kind})"), name));
    }
    assert_eq!(missing, BTreeSet::new());
}

#[test]
fn every_field_of_an_attack_changes_the_records_or_gets_a_warning() {
    check("attack", records);
}

#[test]
fn every_field_of_searches_changes_the_records_or_gets_a_warning() {
    check("search", records);
}

#[test]
fn every_field_of_the_measurement_changes_the_records_or_gets_a_warning() {
    check("measurement", records);
    check("knee", records);
    check("ramp", records);
    check("security", records);
}

#[test]
fn every_field_of_the_report_changes_the_summary() {
    check("report", |results, cells| format!("{:?}", summarise(results, cells)));
}

#[test]
fn a_field_is_idle_only_if_no_cell_that_has_it_uses_it() {
    let selfish = "name = 'a'\nattack = { kind = 'selfish-mining', delay = 0.5 }\n";
    assert_eq!(
        warnings(selfish),
        ["`attack.delay` has no effect on `selfish-mining` here; remove it"]
    );
    let axis = "axes = [{ name = 'k', fields = ['kind'], values = ['race', 'selfish-mining'] }]";
    assert_eq!(warnings(&format!("{selfish}{axis}")), [""; 0]);
}

#[test]
fn a_number_that_is_capped_or_rounded_gets_a_warning() {
    let file = |fields: &str| {
        format!(
            "name = 'a'\nduration = '1 s'\n[scenario]\nlinks.delay = '1 ms'\n\
             topology = {{ kind = 'random-regular', degree = 4 }}\n\
             chain.engine.kind = 'hotstuff'\n{fields}"
        )
    };
    assert_eq!(warnings(&file("peers = 128")), [""; 0]);
    assert_eq!(warnings(&file("peers = 129\nchain.engine.validators = 128")), [""; 0]);
    let capped = warnings(&file("peers = 129"));
    assert!(capped[0].starts_with("only 128 of the 129 nodes are validators"), "{capped:?}");
    let scenario = parse(&file("peers = 129")).1[0].scenario_for(1).expect("a scenario");
    let plan = scenario.draw(1, |_| unreachable!("it names no file")).expect("a valid scenario");
    assert_eq!(plan.warnings(), capped);

    assert_eq!(
        warnings(&file("peers = 4")),
        ["`topology.degree = 4` does not fit 4 nodes; each gets 3 links"]
    );
    let saved = file("peers = 4").replace("'a'", "'censorship'");
    assert_eq!(warnings(&saved), [""; 0]);
    // A copy of `consensus` has this degree, under whatever name.
    assert_eq!(warnings(&file("peers = 4").replace("degree = 4", "degree = 127")), [""; 0]);
    assert_eq!(
        warnings("name = 'a'\nattack = { kind = 'validators', share = 0.35 }"),
        ["`attack.share = 0.35` gives the attacker 3 of 10 validators, which is 30 %"]
    );
}

/// Gives each field of a group its other value, in each variant, and compares what `observe` sees.
fn check(group: &str, observe: fn(&Results, &[GridCell]) -> String) {
    let Group { base, values, variants } = &read().groups[group];
    let text = |file: &Value| toml::to_string(file).expect("an experiment is a table");
    let outcome = |file: &Value| {
        let (experiment, cells) = parse(&text(file));
        observe(&run(experiment, &cells), &cells)
    };
    let mut problems = Vec::new();
    for Variant { with, skip } in variants {
        let base = with.iter().fold(base.clone(), |base, (path, it)| with_value(&base, path, it));
        let before = outcome(&base);
        let mut with_idle = base.clone();
        for (path, value) in values.iter().filter(|(path, _)| !skip.contains(path)) {
            let changed = with_value(&base, path, value);
            let section = path.split('.').next().unwrap_or_default();
            let warned = warnings(&text(&changed)).concat();
            if [path.as_str(), section]
                .iter()
                .any(|it| warned.contains(&format!("`{it}` has no effect")))
            {
                with_idle = with_value(&with_idle, path, value);
            } else if outcome(&changed) == before {
                problems.push(format!("no effect and no warning: {path} with {with}"));
            }
        }
        if with_idle != base && outcome(&with_idle) != before {
            problems.push(format!("one of these is wrong: {:?}", warnings(&text(&with_idle))));
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

fn read() -> Cases {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/cli/sim/effect_tests/experiments.toml");
    let text = std::fs::read_to_string(path).expect("the file exists");
    toml::from_str(&text).unwrap_or_else(|error| panic!("{error}"))
}

fn parse(text: &str) -> (Experiment, Vec<GridCell>) {
    let _ = program();
    let experiment = Experiment::parse(text).unwrap_or_else(|error| panic!("{error}, in {text}"));
    let cells = cells(&experiment, text).unwrap_or_else(|error| panic!("{error}, in {text}"));
    (experiment, cells)
}

fn warnings(text: &str) -> Vec<String> {
    let (experiment, cells) = parse(text);
    let mut warnings = idle_fields::warnings(&experiment, &cells, Platform::Simulated);
    warnings.extend(inputs::check(&cells, 1).expect("it names no file"));
    warnings
}

fn run(experiment: Experiment, cells: &[GridCell]) -> Results {
    let mut runs = Vec::new();
    for cell in cells {
        for seed in experiment.seeds(experiment.first_stage()) {
            let run = SimulationRunner.run(&experiment, cell, seed, &AtomicBool::new(false));
            runs.extend(run.unwrap_or_else(|error| panic!("{error}, in {}", experiment.to_toml())));
        }
    }
    let manifest = Manifest {
        version: String::new(),
        commit: String::new(),
        command: Vec::new(),
        place: Platform::Simulated,
        metrics: SimulationRunner.metrics(&experiment),
        machine: ComputerInfo::this(),
        begun: String::new(),
        ended: None,
        origin: Origin::default(),
    };
    let (records, costs) = runs.into_iter().unzip();
    Results { experiment, manifest, records, costs, failures: Vec::new() }
}

fn records(results: &Results, _: &[GridCell]) -> String {
    format!("{:?}", results.records)
}
