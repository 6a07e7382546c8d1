//! Selfish mining on networks of real processes: the pool's revenue, the network's state
//! afterwards, and invalid options.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::Value;
use synod_localnet::description::settings::{Consensus, Settings};

use crate::support::{Net, Running, program, wait};

/// Configures fast blocks with a constant difficulty.
fn configure_fast_blocks(settings: &mut Settings) {
    settings.block_time = Duration::from_millis(500);
    settings.retarget_window = 0;
}

fn u64_field(report: &Value, name: &str) -> u64 {
    report[name].as_u64().unwrap_or_else(|| panic!("no number {name} in {report}"))
}

/// Checks that all peers agree on a tip above `height`, have the scheduled supply and are honest.
async fn check_healthy(net: &Net, height: u64) {
    net.wait_same_tip(height + 1).await;
    for index in net.network.indices() {
        let status = net.status(index.0).await;
        assert_eq!(
            status.supply,
            Some(status.supply_scheduled),
            "the supply must follow the schedule"
        );
        assert_eq!(status.adversary, None);
    }
}

/// A pool with 80 % of the hash power stays ahead, and its blocks nearly always win.
///
/// The test fails if at most 85 of 100 blocks are the pool's. By Algorithm 1 of the selfish-mining
/// paper, this has a probability of 1 in 1.3 million if the pool loses every tie. With a share of
/// 0.7 it would be 1 in 1,300.
#[tokio::test(flavor = "multi_thread")]
async fn a_selfish_majority_earns_nearly_all_rewards_and_the_network_recovers() {
    let net = Net::up(4, configure_fast_blocks).await;
    let page = net.folder.path().join("report.html");
    let html = page.to_str().expect("a UTF-8 path");
    let args = [
        "attack",
        "selfish-mining",
        "--share",
        "0.8",
        "--blocks",
        "100",
        "--timeout",
        "120s",
        "--html",
        html,
    ];
    let report = net.synod_json(&args);
    assert_eq!(report["is_complete"], Value::Bool(true), "{report:#}");
    let own = u64_field(&report, "own_main");
    let others = u64_field(&report, "others_main");
    assert!(own + others >= 100, "{report:#}");
    assert!(own > 85 * (own + others) / 100, "the pool must earn more than its share: {report:#}");
    assert!(u64_field(&report, "own_found") >= own, "{report:#}");
    assert!(
        u64_field(&report, "others_found") > others,
        "some blocks of the other miners must be lost: {report:#}"
    );
    assert!(u64_field(&report, "hashes") > 0 && u64_field(&report, "messages") > 0, "{report:#}");
    assert_eq!(report["expected_gamma_0"].as_f64(), Some(1.0), "{report:#}");
    let page = std::fs::read_to_string(page).expect("a readable file");
    assert!(page.contains("\"sentences\">The pool is paid for "), "{page}");
    check_healthy(&net, own + others).await;
    let left = std::fs::read_dir(net.network.dir().join("attackers")).map_or(0, Iterator::count);
    assert_eq!(left, 0, "the folder of the attacker's node must be removed");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_attack_reports_the_blocks_until_then() {
    let net = Net::up(2, configure_fast_blocks).await;
    net.wait_same_tip(12).await;
    let height = async || net.status(0).await.height.0;
    let mut command = Command::new(program());
    command.args(["attack", "selfish-mining", "--share", "0.3", "--blocks", "10000"]);
    command.env("SYNOD_DIR", net.network.dir()).stdout(Stdio::piped());
    let mut attack = Running(command.spawn().expect("the program runs"));
    let output = BufReader::new(attack.0.stdout.take().expect("a pipe"));
    let mut lines = output.lines().map_while(Result::ok);
    // Blocks count from this line on.
    let joined = lines.find_map(|line| number_after(&line, "has joined at height "));
    let joined = joined.expect("the attack begins");
    wait("eight blocks during the attack", async || height().await > joined + 8).await;
    let pid = nix::unistd::Pid::from_raw(attack.0.id().cast_signed());
    nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGINT).expect("a running process");
    let report = Vec::from_iter(lines).join(" ");
    assert_eq!(attack.0.wait().expect("an exit status").code(), Some(8), "{report}");
    assert!(report.contains("interrupted before its end"), "{report}");
    check_healthy(&net, joined + 8).await;
    let (_, conclusion) = report.split_once("The pool is paid for ").expect(&report);
    let counted = number_after(conclusion, " of ").expect(&report);
    let grown = height().await - joined;
    assert!((1..=grown).contains(&counted), "only the blocks of the attack must count: {report}");
}

fn number_after(text: &str, words: &str) -> Option<u64> {
    text.split_once(words)?.1.split(' ').next()?.parse().ok()
}

/// A peer can be configured as a selfish miner. Its status shows this behaviour, and the peers
/// still agree on a chain.
#[tokio::test(flavor = "multi_thread")]
async fn a_selfish_miner_is_shown_in_the_status_and_agrees_with_the_other_peers() {
    let configure = |settings: &mut Settings| {
        configure_fast_blocks(settings);
        settings.adversaries = [("peer1".to_owned(), "selfish-miner".to_owned())].into();
    };
    let net = Net::up(4, configure).await;
    net.wait_same_tip(12).await;
    let status = net.status(0).await;
    assert_eq!(
        (status.adversary.as_deref(), status.supply),
        (Some("selfish-miner"), Some(status.supply_scheduled))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn selfish_mining_is_refused_without_miners_and_with_bad_options() {
    let check_refused = |net: &Net, args: &[&str], expected: &str| {
        let output = net.synod(&[&["attack", "selfish-mining"], args].concat());
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(text.contains(expected), "{args:?}: {text}");
        assert_eq!(output.status.code(), Some(2), "{args:?}: {text}");
    };
    for consensus in [Consensus::of("pbft"), Consensus::of("pos")] {
        let configure = |settings: &mut Settings| {
            settings.consensus = consensus;
            settings.block_time = Duration::from_secs(2);
        };
        let net = Net::up(4, configure).await;
        check_refused(&net, &[], "selfish mining needs a proof-of-work chain");
    }
    let idle = Net::up(2, |settings| settings.hash_rate = 0).await;
    check_refused(&idle, &[], "this network has no miners");
    check_refused(&idle, &["--share", "0"], "the pool must mine to withhold blocks");
    check_refused(&idle, &["--gamma", "0.5"], "--sim");
    check_refused(&idle, &["--share", "0.3,0.5"], "needs `--sim`");
}
