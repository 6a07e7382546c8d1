//! Parsing experiments, and making the cells of their grids.

use synod_experiment::presets::{self, FAULTS, GOSSIP, SCALING};
use synod_experiment::{Experiment, grid};
use synod_scenario::config::EngineConfig;
use synod_sim::model::Span;

use super::SMALL;

fn scenario(cell: &grid::GridCell) -> &synod_scenario::Scenario {
    cell.scenario().expect("the cell runs a scenario")
}

fn cells(text: &str) -> Result<Vec<grid::GridCell>, String> {
    let experiment = Experiment::parse(text).map_err(|error| error.to_string())?;
    grid::cells(&experiment, text).map_err(|error| error.to_string())
}

#[test]
fn cells_are_all_combinations_of_values_and_can_refer_to_other_fields() {
    let cells = cells(SMALL).expect("the experiment is valid");
    let values: Vec<String> = cells.iter().map(|cell| cell.values.join(" ")).collect();
    assert_eq!(values, ["4 pow", "4 pbft", "8 pow", "8 pbft"]);
    assert_eq!(cells.iter().map(|cell| cell.number).collect::<Vec<_>>(), [0, 1, 2, 3]);
    assert_eq!(scenario(&cells[0]).chain.engine, EngineConfig::Pow);
    assert_eq!(scenario(&cells[0]).confirmations, 2);
    assert!(matches!(scenario(&cells[3]).chain.engine, EngineConfig::Pbft { validators: 8, .. }));
    assert_eq!((scenario(&cells[3]).confirmations, scenario(&cells[3]).peers), (1, 8));
    let until = scenario(&cells[3])
        .load
        .as_ref()
        .and_then(|load| load.until)
        .map(|until| until.to_string());
    assert_eq!(
        until,
        Some("1m 10s".to_owned()),
        "transactions must end with the measurement window"
    );
    assert_eq!(scenario(&cells[3]).stop.time.to_string(), "2m 10s");
}

#[test]
fn a_field_with_a_question_mark_is_only_set_if_it_exists() {
    let text = SMALL.replace("validators = \"= peers\"", "validators = 4").replace(
        "name = \"peers\"\nfields = [\"peers\"]\nvalues = [4, 8]\n",
        "name = \"peers\"\nfields = [\"peers\"]\nvalues = [8]\n",
    );
    let text = format!(
        "{text}\n[[axes]]\nname = \"voters\"\nfields = [\"chain.engine.validators?\"]\nvalues = \
         [5, 6]\n"
    );
    let cells = cells(&text).expect("the experiment is valid");
    assert_eq!(
        scenario(&cells[0]).chain.engine,
        EngineConfig::Pow,
        "proof of work must not get validators"
    );
    assert!(matches!(scenario(&cells[3]).chain.engine, EngineConfig::Pbft { validators: 6, .. }));
}

#[test]
fn an_axis_cannot_set_what_the_experiment_sets() {
    for (field, value) in [("stop.time", "'5 s'"), ("seed", "7"), ("checks", "['oracles']")] {
        let axis = format!("[[axes]]\nname = 'own'\nfields = ['{field}']\nvalues = [{value}]");
        let error = cells(&format!("{SMALL}\n{axis}")).expect_err(field);
        assert!(error.contains("no such field, because the experiment sets it"), "{error}");
    }
}

#[test]
fn skipped_cells_are_left_out_and_an_empty_grid_is_an_error() {
    let with_skip = |rule: &str| format!("{SMALL}\n[[skip]]\n{rule}\n");
    let values: Vec<String> = cells(&with_skip("engine = [\"pbft\"]\npeers = [8]"))
        .expect("three cells remain")
        .iter()
        .map(|cell| cell.values.join(" "))
        .collect();
    assert_eq!(values, ["4 pow", "4 pbft", "8 pow"]);
    assert_eq!(
        cells(&with_skip("peers = [4, 8]")).expect_err("no cell remains"),
        "`skip` leaves no cell to run: the experiment skips peers = [4, 8]; choose other values"
    );
}

#[test]
fn errors_name_the_line_the_field_and_what_was_expected() {
    let error_after = |from: &str, to: &str| cells(&SMALL.replace(from, to)).expect_err(to);
    let cases = [
        (
            "repetitions = 2",
            "repetition = 2",
            "line 3, column 1: unknown field `repetition`, expected one of `name`",
        ),
        (
            "repetitions = 2",
            "repetitions = 0",
            "line 3, column 15: repetitions: expected from 1 to 10000, got 0",
        ),
        (
            "\"small\"",
            "\"a b\"",
            "line 2, column 8: name: expected 1 to 48 letters, digits, - and _, got a b",
        ),
        (
            "duration = \"60 s\"",
            "duration = \"0 s\"",
            "line 5, column 12: duration: expected more than 0, got 0s",
        ),
        (
            "duration = \"60 s\"",
            "duration = 60",
            "line 5, column 12: expected a duration of at most 100 years with its unit",
        ),
        (
            "rate = 2.0",
            "rate = -2.0",
            "line 18, column 8: peers = 4, engine = pow: load.rate: expected",
        ),
        ("rate = 2.0", "rat = 2.0", "peers = 4, engine = pow: unknown field `rat`"),
        (
            "values = [4, 8]",
            "values = [4, 4]",
            "line 23, column 10: axes[0].values: expected unique values, got `4` twice",
        ),
        (
            "values = [4, 8]",
            "",
            "axes[0].values: expected either `values` or `cases`, got both or neither",
        ),
        ("name = \"engine\"", "name = \"en/gine\"", "axes[1].name: expected up to 192 bytes of"),
        ("name = \"engine\"", "name = \"hops\"", "axes[1].name: expected up to 192 bytes of"),
        (
            "name = \"engine\"",
            "name = \"peers\"",
            "line 26, column 8: axes[1].name: expected up to 192 bytes of letters, digits and -",
        ),
        (
            "\"= peers\"",
            "\"= pears\"",
            "expected the path of a field after `= `, such as `= peers`, the name of an axis, or \
             in a scenario `seed`, got `= pears`",
        ),
        (
            "[scenario]",
            "[search]\nmode = \"chord\"\n[scenario]",
            "expected one of [scenario], [search] and [attack], got several",
        ),
        (
            "confirmations = 2",
            "seed = 3",
            "scenario.seed: expected no such field, because the experiment sets it, got one",
        ),
        ("values = [4, 8]", "values = [4, 129]", "chain.engine.validators: expected at most 128"),
        (
            "[scenario]",
            "[knee]\nshare = 1.5\n[scenario]",
            "line 9, column 9: knee.share: expected a share above 0 and at most 1, such as 0.7, \
             got 1.5",
        ),
        (
            "[scenario]",
            "[knee]\ncommitted = 1.0\n[scenario]",
            "line 9, column 13: knee.committed: expected a share between 0 and 1",
        ),
        (
            "[scenario]",
            "[knee]\nprecision = 0.0\n[scenario]",
            "line 9, column 13: knee.precision: expected from 0.001 to 1, got 0",
        ),
        ("name = \"engine\"", "name = \"knee\"", "axes[1].name: expected up to 192 bytes of"),
    ];
    for (from, to, expected) in cases {
        let error = error_after(from, to);
        assert!(error.contains(expected), "{to}: {error}");
    }
}

#[test]
fn restricting_an_axis_also_restricts_the_skip_rules() {
    let mut experiment = Experiment::parse(SCALING.text).expect("the experiment is valid");
    let all = grid::cells(&experiment, SCALING.text).expect("the cells are valid").len();
    // 8 sizes and 3 engines, without 2 sizes for pBFT, on 3 networks and with 6 loads.
    assert_eq!(all, (8 * 3 - 2) * 3 * 6);
    for (axis, values) in SCALING.small {
        let values: Vec<String> = values.iter().map(ToString::to_string).collect();
        experiment.restrict(axis, &values).expect("the axis has these values");
    }
    let written = experiment.to_toml();
    assert_eq!(Experiment::parse(&written).expect("a written experiment can be read"), experiment);
    assert_eq!(grid::cells(&experiment, &written).expect("the cells are valid").len(), 90);
    experiment
        .restrict("peers", &["10".to_owned(), "200".to_owned()])
        .expect("any number of nodes is a value");
    assert_eq!(grid::cells(&experiment, &written).expect("the cells are valid").len(), (3 + 2) * 6);
    let error = experiment
        .restrict("engine", &["paxos".to_owned()])
        .expect_err("the axis has no such case");
    assert_eq!(error.to_string(), "engine: expected one of pow, pos, pbft, got paxos");
    experiment.restrict("nodes", &["10".to_owned()]).expect("that is the axis `peers`");
    experiment.restrict("consensus", &["pow".to_owned()]).expect("that is the axis `engine`");
    assert_eq!(grid::cells(&experiment, &written).expect("the cells are valid").len(), 6);
    let error = experiment.restrict("pears", &[]).expect_err("there is no such axis");
    assert!(
        error.to_string().starts_with("axis: expected one of peers, engine, network, load"),
        "{error}"
    );
    let mut gossip = Experiment::parse(GOSSIP.text).expect("the experiment is valid");
    gossip.restrict("peers", &["12".to_owned()]).expect("an axis without cases accepts new values");
    assert_eq!(grid::cells(&gossip, GOSSIP.text).expect("the cells are valid").len(), 6);
}

#[test]
fn the_delay_of_a_scenario_is_that_of_its_links() {
    let [short, long, other] = [("delay", "7ms"), ("links.delay", "7ms"), ("delay", "9ms")]
        .map(|(axis, label)| chosen(GOSSIP.text, axis, label).expect("it is a field").links.delay);
    assert_eq!(short, long);
    assert_ne!(short, other);
}

/// The scenario of the first cell, after an axis was given one label.
fn chosen(text: &str, axis: &str, label: &str) -> Result<synod_scenario::Scenario, String> {
    let mut experiment = Experiment::parse(text).expect("the experiment is valid");
    experiment.restrict("peers", &["4".to_owned()]).expect("it has this axis");
    experiment.restrict(axis, &[label.to_owned()]).map_err(|error| error.to_string())?;
    Ok(scenario(&cells(&experiment.to_toml())?[0]).clone())
}

#[test]
fn the_words_of_one_comparison_work_in_the_others() {
    for (text, axis, label, field, value) in [
        (SMALL, "crashed", "1", "absent.count", "1"),
        (SMALL, "load", "7", "load.rate", "7"),
        (SCALING.text, "rate", "7", "load", "7"),
        (presets::LOAD.text, "line", "10-Mbit", "links.upload", "10 Mbit/s"),
    ] {
        let expected = chosen(text, field, value).expect(field);
        assert_eq!(chosen(text, axis, label), Ok(expected), "{axis}");
    }
    let error = chosen(presets::LOAD.text, "rate", "7").expect_err("the search sets the rate");
    assert!(error.contains("searches for the highest"), "{error}");
    let mut search = Experiment::parse(presets::SEARCH.text).expect("the experiment is valid");
    presets::add_real_churn(&mut search);
    assert_eq!(search.axes[2].labels(), ["none", "hourly", "2-min"]);
}

#[test]
fn regions_and_a_delay_replace_each_other() {
    let links = |text, field, value| chosen(text, field, value).expect("valid links").links;
    assert_eq!(links(SMALL, "links.regions", "aws").delay, None);
    assert_eq!(links(presets::THROUGHPUT_REAL.text, "links.delay", "9 ms").regions, None);
}

#[test]
fn a_ramp_reaches_the_rate_within_the_warm_up() {
    let text = "name = 'ramp'\nramp = true\nwarm-up = '10 s'\nduration = '5 s'\n\
                [scenario]\npeers = 4\nload.rate = 80.0\n\
                topology.kind = 'complete'\nlinks.delay = '1 ms'";
    let run = cells(text).expect("the experiment is valid")[0].scenario_for(1);
    let load = run.expect("the cell has a scenario").load.expect("it has a load");
    let last = load.changes.last().map(|change| (change.at, change.rate));
    assert_eq!((load.rate, last), (Some(10.0), Some((Span::from_millis(9_000), 80.0))));
    for (old, new) in [("10 s", "2 s"), ("rate = 80.0", "clients.count = 1"), ("[s", "[knee]\n[s")]
    {
        assert!(cells(&text.replace(old, new)).is_err_and(|it| it.contains("ramp")), "{new}");
    }
}

#[test]
fn a_search_for_the_knee_needs_an_initial_rate() {
    let knee = |load: &str| {
        cells(&SMALL.replace("[scenario]", "[knee]\n[scenario]").replace("rate = 2.0", load))
    };
    assert_eq!(knee("rate = 2.0").expect("the experiment is valid").len(), 4);
    let error = knee("clients = { count = 3 }").expect_err("a load by clients has no rate");
    let expected = "peers = 4, engine = pow: load.rate: expected the rate at which the search for \
                    the capacity begins, got none";
    assert!(error.ends_with(expected), "{error}");
    let error = knee("rate = 2.0\nchanges = [{ at = '1 h', rate = 4.0 }]").expect_err("two rates");
    assert!(error.contains("load.changes: expected none with `[knee]`"), "{error}");
}

#[test]
fn every_preset_has_a_valid_full_and_reduced_grid() {
    let count = |experiment: &Experiment| {
        grid::cells(experiment, &experiment.to_toml()).expect("the cells are valid").len()
    };
    // This one sets parameters of added engines, so `tests/presets.rs` checks it.
    for preset in presets::ALL.into_iter().filter(|it| it.text != presets::THROUGHPUT.text) {
        let mut experiment = Experiment::parse(preset.text).expect(preset.name);
        let full_count = count(&experiment);
        assert_eq!(experiment.name, preset.name);
        for (axis, values) in preset.small {
            let is_known =
                |it: &&&str| *axis != "engine" || preset.text.contains(&format!("\"{it}\""));
            let values: Vec<String> =
                values.iter().filter(is_known).map(ToString::to_string).collect();
            experiment.restrict(axis, &values).expect(preset.name);
        }
        // Restricting the engines may leave out only added ones, and this program has none.
        let is_reduced = preset.small.iter().any(|(axis, _)| *axis != "engine");
        assert_eq!(count(&experiment) < full_count, is_reduced, "{}", preset.name);
    }
}

#[test]
fn faults_happen_within_the_measurement_window_and_name_the_leader_by_its_role() {
    let cells = cells(FAULTS.text).expect("the experiment is valid");
    let experiment = Experiment::parse(FAULTS.text).expect("the experiment is valid");
    let window = experiment.warm_up
        ..Span::from_nanos(experiment.warm_up.nanos() + experiment.duration.nanos());
    for cell in &cells {
        let plan = scenario(cell)
            .draw(1, |_| unreachable!("the scenario names no file"))
            .expect("the plan is valid");
        assert!(
            scenario(cell).actions.iter().all(|action| window.contains(&action.at())),
            "{:?}",
            cell.values
        );
        let fault = cell.values[1].as_str();
        assert_eq!(plan.actions.is_empty(), fault == "none", "{:?}", cell.values);
        let actions = toml::Value::try_from(&scenario(cell).actions).expect("they are TOML");
        assert_eq!(
            actions.to_string().contains("\"leader\""),
            ["leader", "partition"].contains(&fault),
            "{:?}",
            cell.values
        );
    }
}

#[test]
fn errors_in_a_search_workload_name_the_field_and_what_was_expected() {
    let text = "name = \"find\"\nsearch = { mode = \"chord\", queries = 5, peers = 64 }\n";
    assert_eq!(cells(text).expect("the experiment is valid").len(), 1);
    let cases = [
        ("\"chord\"", "\"cord\"", "the only cell: "),
        ("peers = 64", "peers = 7", "the only cell: peers: expected 8 or more, got 7"),
        (
            "peers = 64",
            "peer = 64",
            "the only cell: unknown field `peer`, expected one of `mode`, `peers`",
        ),
        (
            "name = \"find\"",
            "name = \"find\"\nwarm-up = \"1 s\"",
            "warm-up: expected no such field without a [scenario]",
        ),
        (
            "name = \"find\"",
            "name = \"find\"\nknee = {}",
            "knee: expected no such field without a [scenario]",
        ),
    ];
    for (from, to, expected) in cases {
        let error = cells(&text.replace(from, to)).expect_err(to);
        assert!(error.contains(expected), "{to}: {error}");
    }
}

#[test]
fn a_field_can_stand_for_the_seed_of_each_run_or_for_a_value_that_is_added_to_an_axis() {
    let axis = "[[axes]]\nname = 'bytes'\ncases = [{ name = '0' }]\n\
                added.places = [{ name = 'hub', peers = { count = '= bytes' }, links = 1 }]";
    let text = SMALL.replace("maturity = 10", "maturity = '= seed'") + axis;
    let mut experiment = Experiment::parse(&text).expect("the experiment is valid");
    experiment.restrict("bytes", &["2".to_owned()]).expect("the axis takes numbers");
    let cell = grid::cells(&experiment, &text).expect("the cells are valid").remove(0);
    let of_seed = |seed| cell.scenario_for(seed).expect("the seed fits the field");
    assert_eq!(&of_seed(1), scenario(&cell));
    assert_eq!([7, (1 << 63) + 9].map(|seed| of_seed(seed).chain.maturity), [7, 9]);
    assert!(of_seed(1).to_toml().contains("count = 2"));
    let search = "name = 'a'\nsearch = { mode = 'chord', peers = 8, queries = '= seed' }";
    assert!(cells(search).is_err_and(|error| error.ends_with("got `= seed`")));
}

#[test]
fn a_field_that_follows_the_seed_changes_no_default() {
    let plan = |cores: &str| {
        let text = SMALL
            .replace("confirmations = 2", &format!("processor.cores = {cores}"))
            .replace("maturity = 10", "signatures = 'bls12-381'");
        cells(&text).expect("the experiment is valid")[1].plan(3, None).expect("it can be drawn")
    };
    let with_formula = plan("'= seed'");
    assert_eq!(with_formula.links.places(), plan("3").links.places());
    let processor = with_formula.links.places()[0].processor.expect("the scenario has one");
    assert_eq!(processor.single_verification(), Span::from_nanos(825_000));
}
