//! The built-in experiments that need the added engines. Other tests run without them, so these
//! have a process of their own.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use synod_experiment::folder::{ComputerInfo, Manifest, Origin, Results};
use synod_experiment::grid::{self, GridCell};
use synod_experiment::presets::{self, Preset};
use synod_experiment::record::{Runner, SimulationRunner};
use synod_experiment::{Experiment, summarise};
use synod_scenario::{Scenario, ScenarioPlan, bundled, real};

/// A preset with values as `--only` gives them, separated by spaces.
fn chosen(preset: Preset, only: &str) -> (Experiment, Vec<GridCell>) {
    synod_engines::register_all();
    let mut experiment = Experiment::parse(preset.text).expect(preset.name);
    presets::add_protocols(&mut experiment);
    for (axis, values) in only.split_whitespace().filter_map(|it| it.split_once('=')) {
        let values = Vec::from_iter(values.split(',').map(str::to_owned));
        experiment.restrict(axis, &values).expect(only);
    }
    let text = experiment.to_toml();
    let experiment = Experiment::parse(&text).expect(only);
    let cells = grid::cells(&experiment, &text).expect(only);
    (experiment, cells)
}

fn plan(cell: &GridCell, seed: u64) -> ScenarioPlan {
    let scenario = cell.scenario_for(seed).expect("the cell has a scenario");
    scenario.draw_in(seed, ".".as_ref()).expect("the scenario is valid")
}

#[test]
fn the_presets_of_papers_have_valid_cells_and_name_metrics_that_are_measured() {
    for preset in
        presets::OF_ORDERING_ENGINES.into_iter().chain([presets::CHAINS, presets::GOSSIPSUB_LARGE])
    {
        let (experiment, _) = chosen(preset, "");
        assert_eq!(experiment.name, preset.name);
        assert!(!experiment.published.is_empty(), "{}", preset.name);
        experiment.check_metrics(&SimulationRunner.metrics(&experiment)).expect(preset.name);
    }
}

#[test]
fn each_preset_has_claims_about_its_own_labels_and_metrics() {
    let further = [presets::CHAINS, presets::WITHHOLDING];
    for preset in presets::ALL.into_iter().chain(presets::OF_ORDERING_ENGINES).chain(further) {
        synod_engines::register_all();
        let mut experiment = Experiment::parse(preset.text).expect(preset.name);
        presets::add_protocols(&mut experiment);
        presets::add_real_churn(&mut experiment);
        experiment.check_claims().expect(preset.name);
        let headline = &experiment.headline;
        assert!(
            experiment.claims.iter().any(|it| headline.contains(&it.metric)),
            "{}",
            preset.name
        );
    }
}

#[test]
fn the_presets_of_real_networks_name_their_transport() {
    for preset in [presets::BITCOIN, presets::CHAINS] {
        for cell in chosen(preset, "").1 {
            let scenario = cell.scenario().expect("the cell has a scenario");
            assert!(scenario.links.transport.is_some(), "{} {:?}", preset.name, cell.values);
        }
    }
}

#[test]
fn they_take_values_that_nobody_has_published() {
    for preset in [presets::BULLSHARK_AWS, presets::JOLTEON_AWS, presets::MYSTICETI_AWS] {
        let (experiment, cells) = chosen(preset, "peers=20 crashed=3 rate=25000");
        let plan = plan(&cells[0], 1);
        // With a ramp, the plan's rate is a mean that includes the warm-up.
        let rate = cells[0].scenario_for(1).ok().and_then(|it| it.load?.rate_max());
        assert_eq!((plan.graph.peer_count(), plan.absent.len(), rate), (20, 3, Some(25_000.0)));
        assert_eq!((cells.len(), experiment.published.len()), (1, 0));
    }
}

#[test]
fn each_seed_has_its_own_leaders_and_crashes_and_would_silence_the_same_validators() {
    let (_, cells) = chosen(presets::JOLTEON_AWS, "crashed=0,3 silent=0,3 rate=10000");
    let [_, silent, crashed] = &cells[..] else { panic!("crashes and silence exclude each other") };
    let mut drawn = BTreeSet::new();
    for seed in 1..=3 {
        let absent = plan(crashed, seed).absent;
        assert_eq!(Vec::from_iter(plan(silent, seed).adversaries.into_keys()), absent);
        drawn.insert(absent);
        let text = crashed.scenario_for(seed).expect("the cell has a scenario").to_toml();
        assert!(text.contains(&format!("leader-seed = {seed}\n")), "{text}");
    }
    assert_eq!(drawn.len(), 3);
}

#[test]
fn the_comparison_of_throughput_sets_batches_and_timeouts_only_where_engines_have_them() {
    // Its full grid is valid.
    chosen(presets::THROUGHPUT, "");
    for (only, batch_bytes, timeout_ms) in [
        ("engine=hotstuff crashed=0", Some(1_000_000), Some(5_000)),
        ("engine=hotstuff crashed=3", Some(1_000_000), Some(1_000)),
        ("engine=pbft crashed=3", None, None),
    ] {
        let (_, cells) = chosen(presets::THROUGHPUT, &format!("peers=10 silent=0 {only}"));
        let scenario = cells[0].scenario().expect("the cell has a scenario");
        let engine = &serde_json::to_value(scenario).expect("it is JSON")["chain"]["engine"];
        assert_eq!(engine["batch-bytes"].as_u64(), batch_bytes, "{only}");
        assert_eq!(engine["timeout-ms"].as_u64(), timeout_ms, "{only}");
    }
}

#[test]
fn every_engine_takes_the_loads_and_faults_of_the_comparison_of_throughput() {
    let (_, cells) = chosen(presets::THROUGHPUT, "peers=10 crashed=0 silent=0,1");
    // Proof of work and proof of stake have no validators that could be silent.
    assert_eq!(cells.len(), 13 + 11);
    let (_, cells) = chosen(presets::THROUGHPUT_REAL, "peers=4 crashed=1 silent=0 engine=jolteon");
    let scenario = cells[0].scenario().expect("the cell has a scenario");
    assert_eq!(real::refused_fields(scenario, &plan(&cells[0], 1)), []);
}

#[test]
fn a_found_attack_meets_only_its_engine_and_on_the_network_of_its_search() {
    let (_, cells) = chosen(presets::ADVERSARIES, "");
    let found = Vec::from_iter(cells.iter().filter(|it| it.values[1].starts_with("found-for-")));
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("presets/found");
    assert_eq!(found.len(), fs::read_dir(&folder).expect("the folder exists").count());
    for cell in found {
        let engine = &cell.values[0];
        let text = fs::read_to_string(folder.join(format!("{engine}.toml"))).expect(engine);
        let command = format!("# Found by: synod attack search --consensus {engine} ");
        assert!(text.starts_with(&command), "{text}");
        let stored = Scenario::parse(&text).expect(engine);
        let parts = |it: &Scenario| {
            let network = (it.peers, it.links.clone(), it.load.as_ref().map(|load| load.rate));
            (network, it.chain.engine.about().name, it.adversaries.clone(), it.schedule.clone())
        };
        assert_eq!(cell.scenario().map(parts), Some(parts(&stored)));
    }
}

#[test]
fn the_preset_of_large_messages_has_the_network_of_the_shipped_scenario() {
    let text = bundled::text("large-messages").expect("the scenario is shipped");
    let shipped = Scenario::parse(text).expect("the scenario is valid");
    let (_, cells) = chosen(presets::GOSSIPSUB_LARGE, "bytes=1000000");
    let network = |it: &Scenario| {
        (
            it.peers,
            it.chain.block_bytes_min,
            it.gossip.clone(),
            it.topology.clone(),
            it.links.clone(),
        )
    };
    assert_eq!(cells[0].scenario().map(network), Some(network(&shipped)));
}

#[test]
fn large_sizes_of_the_default_comparison_have_four_engines_and_one_load() {
    let (mut experiment, _) = chosen(presets::SCALING, "peers=16,64 network=wan");
    assert!(presets::thin_out_large_sizes(&mut experiment).is_some());
    let text = experiment.to_toml();
    let experiment = Experiment::parse(&text).expect("the rules are valid");
    let cells = grid::cells(&experiment, &text).expect("the cells are valid");
    let (small, large) = cells.split_at(13 * 6);
    assert!(small.iter().all(|cell| cell.values[0] == "16"));
    let expected = ["pow", "pos", "pbft", "jolteon"].map(|engine| format!("64 {engine} wan 5.0"));
    assert_eq!(Vec::from_iter(large.iter().map(|cell| cell.values.join(" "))), expected);
}

#[test]
fn real_nodes_run_the_engines_and_links_of_the_simulated_comparison() {
    let (mut experiment, _) = chosen(presets::CONSENSUS_REAL, "peers=4,8,16 network=wan load=5");
    let (simulated, _) = chosen(presets::CONSENSUS, "peers=4,8,16 network=wan load=5");
    presets::shorten_for_real_nodes(&mut experiment);
    assert_eq!((&experiment.scenario, &experiment.axes), (&simulated.scenario, &simulated.axes));
    for cell in grid::cells(&experiment, "").expect("the cells are valid") {
        let scenario = cell.scenario().expect("the cell has a scenario");
        assert_eq!(real::refused_fields(scenario, &plan(&cell, 1)), []);
    }
}

#[test]
fn a_report_takes_the_route_of_blocks_from_the_engine() {
    let blocks = |engine: &str| {
        assumed("Routes", presets::CONSENSUS, &format!("peers=4 network=wan engine={engine}"))
    };
    assert!(blocks("pbft").contains("sent by the leader"));
    assert!(blocks("bullshark").contains("derived by each validator"));
}

fn leaders(preset: Preset, only: &str) -> String {
    assumed("Leaders", preset, only)
}

/// What a report assumes about a topic, before any run.
fn assumed(wanted: &str, preset: Preset, only: &str) -> String {
    let (experiment, cells) = chosen(preset, only);
    let manifest = Manifest {
        version: String::new(),
        commit: String::new(),
        command: Vec::new(),
        place: SimulationRunner.place(),
        metrics: SimulationRunner.metrics(&experiment),
        machine: ComputerInfo::this(),
        begun: String::new(),
        ended: None,
        origin: Origin::default(),
    };
    let results =
        Results { experiment, manifest, records: vec![], costs: vec![], failures: vec![] };
    let mut assumptions = summarise(&results, &cells).answer.assumptions.into_iter();
    assumptions.find(|(topic, _)| topic == wanted).expect("the topic is there").1
}

#[test]
fn a_report_states_the_settings_of_leaders_whether_they_are_set_or_not() {
    assert_eq!(
        leaders(presets::JOLTEON_AWS, "crashed=0 rate=10000"),
        "Leaders and timeouts: 1 round for each leader, in a shuffled order; a disconnected leader \
         is waited for; timeouts do not grow; the dissemination is `acknowledged`."
    );
    let only = "peers=10 crashed=0 silent=0 engine=pbft,hotstuff,mysticeti";
    let expected = [
        "Leaders and timeouts with HotStuff: 2 rounds for each leader, in turn; a disconnected \
         leader is waited for; timeouts grow; the dissemination is `batches`.",
        "Leaders and timeouts with Mysticeti: 1 round for each leader, in turn; a disconnected \
         leader is not waited for; timeouts grow; the dissemination is `batches`.",
    ];
    assert_eq!(leaders(presets::THROUGHPUT, only), expected.join("\n"));
}

#[test]
fn a_report_states_the_defaults_of_engines_and_the_bundles() {
    let only = "peers=10 crashed=0 silent=0 engine=slots,snowman";
    let text =
        assumed("Engine", presets::THROUGHPUT, only) + &assumed("Load", presets::THROUGHPUT, only);
    for part in ["epoch_slots = 8", "alpha = 15", "transaction-bytes = 512", "bundle = "] {
        assert!(text.contains(part), "{text}");
    }
}

#[test]
fn the_name_of_a_table_stands_for_its_kind() {
    for (table, kind) in [("gossip", "chord"), ("topology", "complete")] {
        let scenario = |field: &str| {
            let (_, cells) = chosen(presets::FAULTS, &format!("engine=pow {field}={kind}"));
            cells[0].scenario_for(1).expect("the cell has a scenario").to_toml()
        };
        assert_eq!(scenario(table), scenario(&format!("{table}.kind")));
    }
}

#[test]
fn both_names_of_our_kademlia_choose_the_same_cells() {
    for (preset, axis) in [(presets::SEARCH, "mode"), (presets::HOSTILE_PEERS, "overlay")] {
        let experiment = |name: &str| chosen(preset, &format!("{axis}={name}")).0;
        assert_eq!(experiment("kademlia-lab"), experiment("kademlia"));
    }
}
