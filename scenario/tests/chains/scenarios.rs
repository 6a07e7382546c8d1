//! Tests that the scenarios in `scenarios/` are valid, show what their descriptions say, and give
//! equal results in two processes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;
use synod_scenario::Scenario;
use synod_scenario::config::EngineConfig;

/// Scenarios that are too large to run in a test. They are only parsed and planned.
const LARGE: [&str; 8] = [
    "bitcoin",
    "chord-100k",
    "flood-10k",
    "kademlia-10k",
    "large-messages",
    "pbft-64",
    "pow-10k",
    "pow-speed",
];
/// Scenarios whose engines this crate lacks. The tests of `synod compare chains` run them.
const OF_PLUGINS: [&str; 3] = ["cosmos.toml", "ethereum.toml", "sui.toml"];
/// Scenarios that demonstrate a failure.
const FAILING: [&str; 1] = ["pbft-colluders"];

/// All scenarios, with the paths of their files.
fn scenarios() -> Vec<(PathBuf, Scenario)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios");
    let files = fs::read_dir(&folder).expect("the folder `scenarios` exists");
    let mut paths: Vec<PathBuf> =
        files.map(|file| file.expect("the folder is readable").path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "toml"));
    paths.retain(|path| !OF_PLUGINS.iter().any(|file| path.ends_with(file)));
    paths.sort();
    let read = |path: PathBuf| {
        let text = fs::read_to_string(&path).expect("the file is readable");
        let scenario =
            Scenario::parse(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        (path, scenario)
    };
    paths.into_iter().map(read).collect()
}

/// The scenarios that are small enough to run in a test, and that pass.
fn passing() -> impl Iterator<Item = (PathBuf, Scenario)> {
    let is_excluded = |name: &str| LARGE.contains(&name) || FAILING.contains(&name);
    scenarios().into_iter().filter(move |(_, scenario)| !is_excluded(&scenario.name))
}

/// Runs the scenario with this name.
fn outcome(name: &str) -> synod_scenario::Outcome {
    let (_, scenario) =
        passing().find(|(_, scenario)| scenario.name == name).expect("the scenario exists");
    let plan = scenario
        .draw(scenario.seed, |_| panic!("the scenario refers to no files"))
        .expect("the scenario is valid");
    synod_scenario::run(plan, None, |_| synod_scenario::Watch::GoOn)
        .expect("no invariant is violated")
        .outcome
}

#[test]
fn scenarios_are_named_after_their_files_and_have_descriptions() {
    let all = scenarios();
    assert!(all.len() >= 8, "only {} scenarios were found", all.len());
    for (path, scenario) in all {
        assert_eq!(path.file_stem().and_then(|name| name.to_str()), Some(scenario.name.as_str()));
        assert!(!scenario.about.is_empty(), "{} has no description", path.display());
        assert_eq!(Scenario::parse(&scenario.to_toml()), Ok(scenario), "{}", path.display());
    }
}

#[test]
fn large_scenarios_can_be_planned() {
    for (path, scenario) in
        scenarios().into_iter().filter(|(_, scenario)| LARGE.contains(&scenario.name.as_str()))
    {
        let plan = scenario.draw(scenario.seed, |_| panic!("the scenario refers to no files"));
        let plan = plan.unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        assert_eq!(plan.graph.peer_count(), scenario.peers);
        assert!(plan.graph.is_connected(), "{}", path.display());
    }
}

#[test]
fn scenarios_pass_and_give_equal_results_in_two_processes() {
    let start = |path: &Path| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_synod-scenario"));
        command.arg(path).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn().expect("the program can be started")
    };
    for (path, scenario) in passing() {
        let outcomes = [start(&path), start(&path)].map(|child| {
            let output = child.wait_with_output().expect("the process exits");
            let errors = String::from_utf8_lossy(&output.stderr);
            assert!(output.status.success(), "{}: {errors}", path.display());
            let mut outcome: Value =
                serde_json::from_slice(&output.stdout).expect("the output is JSON");
            // Only the cost on this machine may differ.
            outcome.as_object_mut().expect("the output is an object").remove("cost");
            outcome
        });
        assert_eq!(outcomes[0], outcomes[1], "{}", path.display());
        assert_eq!(outcomes[0]["chain"]["is_agreed"], scenario.chain.enabled, "{}", path.display());
        assert!(
            outcomes[0]["chain"]["height"].as_u64() >= scenario.stop.blocks,
            "{}",
            path.display()
        );
    }
}

#[test]
fn the_forks_scenario_has_forks_and_shallow_reorganisations() {
    let outcome = outcome("forks");
    assert!(outcome.chain.stale_rate > 0.05, "{outcome:#?}");
    assert!(outcome.chain.reorganisations.values().sum::<u64>() > 20, "{outcome:#?}");
}

#[test]
fn the_partition_scenario_has_deep_reorganisations() {
    let outcome = outcome("partition");
    assert!(outcome.chain.reorganisations.keys().next_back() >= Some(&3), "{outcome:#?}");
    assert!(outcome.payments.conflicts_seen > 0, "{outcome:#?}");
}

#[test]
fn the_crash_recovery_scenario_confirms_almost_all_acknowledged_payments() {
    let outcome = outcome("crash-recovery");
    assert!(outcome.payments.acknowledged > 500, "{outcome:#?}");
    // The last five of the 120 blocks lack confirmations.
    assert!(outcome.payments.confirmed * 100 > outcome.payments.acknowledged * 88, "{outcome:#?}");
}

#[test]
fn the_churn_scenario_ends_with_all_peers_on_one_chain() {
    let outcome = outcome("churn");
    assert!(outcome.chain.is_agreed, "{outcome:#?}");
    assert!(outcome.messages_lost > 0, "messages to offline peers must be lost: {outcome:#?}");
}

#[test]
fn flooding_is_faster_than_rumour_spreading_but_sends_more_bytes() {
    let flood = outcome("flood");
    let rumour = outcome("rumour");
    assert!(flood.spread.delay_mean < rumour.spread.delay_mean, "{flood:#?} {rumour:#?}");
    let bytes = |outcome: &synod_scenario::Outcome| {
        outcome.messages.iter().map(|kind| kind.bytes).sum::<u64>()
    };
    assert!(bytes(&flood) > bytes(&rumour), "{flood:#?} {rumour:#?}");
}

#[test]
fn invalid_messages_of_dishonest_peers_are_rejected_and_all_peers_agree_afterwards() {
    let outcome = outcome("byzantine");
    assert!(outcome.chain.is_agreed, "{outcome:#?}");
    for reason in ["block_root", "tx_signature"] {
        assert!(
            outcome.rejects.get(reason).is_some_and(|count| *count > 0),
            "{reason}: {outcome:#?}"
        );
    }
}

#[test]
fn decisions_of_validators_are_final_despite_faults() {
    for name in ["pbft", "pbft-adversaries", "pbft-faults"] {
        let outcome = outcome(name);
        assert!(outcome.chain.is_agreed, "{outcome:#?}");
        assert_eq!(
            (outcome.chain.stale, outcome.chain.reorganisations.len()),
            (0, 0),
            "{outcome:#?}"
        );
        assert!(
            outcome.payments.confirmed * 10 > outcome.payments.acknowledged * 8,
            "{outcome:#?}"
        );
    }
}

/// The bound on the number of faulty validators is tight. With 2q − n colluders, where n is the
/// number of validators and q is the quorum, the honest validators certify two blocks at one height
/// and report the violation.
#[test]
fn with_too_many_colluders_two_blocks_are_certified_and_the_run_fails_with_both_certificates() {
    let (path, _) = scenarios()
        .into_iter()
        .find(|(_, scenario)| scenario.name == "pbft-colluders")
        .expect("the scenario exists");
    let output = Command::new(env!("CARGO_BIN_EXE_synod-scenario"))
        .arg(path)
        .output()
        .expect("the program can be started");
    let errors = String::from_utf8_lossy(&output.stderr);
    // The exit code of a failed check.
    assert_eq!(output.status.code(), Some(5), "{errors}");
    assert!(
        errors.contains("unsafe (agreement): ")
            && errors.contains("two blocks are final at height "),
        "{errors}"
    );
    assert_eq!(errors.matches(", certificate ").count(), 2, "{errors}");
}

/// `pbft-64` with 16 validators: a larger quorum than in the other scenarios, in a network of
/// several regions.
#[test]
fn many_validators_in_many_regions_agree() {
    let (_, mut scenario) = scenarios()
        .into_iter()
        .find(|(_, scenario)| scenario.name == "pbft-64")
        .expect("the scenario exists");
    let EngineConfig::Pbft { validators, .. } = &mut scenario.chain.engine else {
        panic!("the engine is pBFT")
    };
    *validators = 16;
    scenario.peers = 16;
    scenario.stop.blocks = Some(5);
    let plan = scenario
        .draw(scenario.seed, |_| panic!("the scenario refers to no files"))
        .expect("the scenario is valid");
    let outcome = synod_scenario::run(plan, None, |_| synod_scenario::Watch::GoOn)
        .expect("no invariant is violated")
        .outcome;
    assert!(outcome.chain.is_agreed && outcome.chain.height >= 5, "{outcome:#?}");
    assert_eq!(outcome.chain.stale, 0, "{outcome:#?}");
}

#[test]
fn forks_between_stakers_that_win_the_same_height_are_resolved() {
    let outcome = outcome("pos");
    assert!(outcome.chain.is_agreed, "{outcome:#?}");
    assert!(outcome.chain.stale > 0, "{outcome:#?}");
    assert!(
        (4.0..6.5).contains(&outcome.chain.interval_mean_seconds),
        "the mean block interval must be about 5 s: {outcome:#?}"
    );
}

#[test]
fn a_wallet_that_mints_on_every_branch_is_slashed_and_false_evidence_is_rejected() {
    let outcome = outcome("slasher");
    let lost: Vec<u32> = outcome
        .stakes
        .iter()
        .filter(|wallet| wallet.lost_at.is_some())
        .map(|wallet| wallet.peer)
        .collect();
    assert_eq!(lost, [0], "{outcome:#?}");
    assert!(outcome.rejects.get("block_evidence").is_some_and(|count| *count > 0), "{outcome:#?}");
    assert!(outcome.payments.confirmed * 10 > outcome.payments.acknowledged * 8, "{outcome:#?}");
}
