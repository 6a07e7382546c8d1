//! `synod attack` and `synod merchant` on networks of real processes: double spends, equivocation,
//! nothing at stake, floods.

use std::process::Stdio;
use std::time::Duration;

use serde_json::Value;
use synod_localnet::description::NodeId;
use synod_localnet::description::settings::{Consensus, Settings};

use crate::support::{Net, Running, synod_in, wait};

/// Configures fast blocks, so that an attack takes seconds.
fn configure_fast_blocks(settings: &mut Settings) {
    settings.block_time = Duration::from_millis(500);
    settings.retarget_window = 0;
}

/// Runs `synod attack double-spend` and returns its report.
fn double_spend(net: &Net, args: &[&str]) -> Value {
    net.synod_json(&[&["attack", "double-spend", "--timeout", "80s"], args].concat())
}

fn u64_field(report: &Value, name: &str) -> u64 {
    report[name].as_u64().unwrap_or_else(|| panic!("no number {name} in {report}"))
}

/// Whether the conflicting payment is confirmed at all five peers, and the payment to the merchant
/// at none.
fn is_undone_everywhere(run: &Value) -> bool {
    let statuses = run["fates"].as_array().expect("a list of payment statuses");
    statuses.len() == 5
        && statuses
            .iter()
            .all(|status| status["rival"] == "confirmed" && status["payment"] != "confirmed")
}

/// With 60 % of the hash rate, the attacker reverses nearly every payment with two confirmations,
/// at all honest peers. It gives up when it is ten blocks behind, which happens in (2/3)^10 = 1.7 %
/// of the attacks.
#[tokio::test(flavor = "multi_thread")]
async fn a_majority_undoes_payments_that_have_two_confirmations() {
    let net = Net::up(5, configure_fast_blocks).await;
    let report =
        double_spend(&net, &["--strategy", "majority", "--share", "0.6", "-z", "2", "--runs", "3"]);
    // One of the three attacks may fail. Two fail with a probability below 0.001.
    assert!(u64_field(&report, "undone") >= 2, "{report:#}");
    for run in report["runs"].as_array().expect("a list of runs") {
        if run["outcome"] == "undone" {
            assert!(is_undone_everywhere(run), "{run:#}");
            assert!(
                run["reorganisation"].as_u64() >= Some(2),
                "reversing a payment with two confirmations must drop at least two blocks: {run:#}"
            );
            assert!(
                run["costs"]["hashes"].as_u64() > Some(0)
                    && run["costs"]["blocks"].as_u64() >= Some(3),
                "{run:#}"
            );
            assert!(
                run["costs"]["messages"].as_u64() >= Some(3),
                "the attacker must have sent its blocks: {run:#}"
            );
        }
    }
    let after = net.wait_same_tip(1).await;
    assert_eq!(after.supply, Some(after.supply_scheduled), "the supply must follow the schedule");
}

#[tokio::test(flavor = "multi_thread")]
async fn one_attempt_is_told_with_the_share_and_the_work_and_without_statistics() {
    let net = Net::up(2, configure_fast_blocks).await;
    let output = net.synod(&["attack", "double-spend", "--share", "0.83", "-z", "1"]);
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success() && text.contains("have 83 % of the hash rate"), "{text}");
    assert!(text.lines().any(|line| line.matches("(work: ").count() == 2), "{text}");
    assert!(text.contains("HASHES") && !text.contains("STAKE LOST"), "{text}");
    assert!(!text.contains("confidence"), "{text}");
}

/// The attacker's hash rate follows from the network's setting, but the nodes hardly mine.
#[tokio::test(flavor = "multi_thread")]
async fn an_attack_reports_the_share_that_it_had_and_warns_if_that_is_not_the_wish() {
    let mut net = Net::create(2, configure_fast_blocks);
    let setting = format!("hash_rate = {}", net.network.description().deployment.hash_rate);
    for index in [0, 1] {
        let path = net.network.config_path(NodeId(index));
        let own = format!("hash_rate = {index}");
        let text = std::fs::read_to_string(&path).expect("a readable file");
        std::fs::write(&path, text.replace(&setting, &own)).expect("a writable file");
    }
    net.start(&[0, 1]).await;
    let output = net.synod(&["attack", "double-spend", "--share", "0.3", "-z", "0", "--json"]);
    let warning = String::from_utf8_lossy(&output.stderr);
    assert!(warning.contains("of the hashes instead of 30 %"), "{warning}");
    let report: Value = serde_json::from_slice(&output.stdout).expect("valid JSON");
    for part in [&report, &report["runs"][0]] {
        assert_eq!(part["asked_share"], 0.3, "{report:#}");
        assert!(part["measured_share"].as_f64() > Some(0.6), "{report:#}");
        assert_eq!(part["share_differs"], true, "{report:#}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attack_with_too_little_time_still_has_an_outcome() {
    let net = Net::up(3, configure_fast_blocks).await;
    let report = net.synod_json(&["attack", "double-spend", "-z", "50", "--timeout", "10ms"]);
    assert_eq!(report["runs"][0]["outcome"], "undelivered", "{report:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_share_of_no_hash_rate_is_refused() {
    let net = Net::up(2, |settings| settings.hash_rate = 0).await;
    let output = net.synod(&["attack", "double-spend", "--share", "0.3", "--timeout", "1s"]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("has no miners"), "{output:?}");
}

/// A merchant that delivers without waiting for a block loses to a Finney attack, which uses a
/// block mined in advance, and to a race between two conflicting payments.
#[tokio::test(flavor = "multi_thread")]
async fn finney_and_race_attacks_undo_payments_without_confirmations() {
    let net = Net::up(5, configure_fast_blocks).await;
    let report = double_spend(&net, &["--strategy", "finney", "--share", "0.5", "--runs", "2"]);
    // An attack fails only if an honest peer finds a block between the payment and the release of
    // the secret block.
    assert!(u64_field(&report, "undone") >= 1, "{report:#}");
    let page = net.folder.path().join("report.html");
    let args = [
        "--strategy",
        "race",
        "-z",
        "0",
        "--runs",
        "6",
        "--html",
        page.to_str().expect("a UTF-8 path"),
    ];
    let report = double_spend(&net, &args);
    // Four of five peers mine the conflicting payment, so that all six attacks fail with
    // probability 0.2^6, 1 in 15,000.
    assert!(u64_field(&report, "tried") == 6 && u64_field(&report, "undone") >= 1, "{report:#}");
    let outcomes: Vec<&str> = report["runs"]
        .as_array()
        .expect("a list of runs")
        .iter()
        .filter_map(|run| run["outcome"].as_str())
        .collect();
    assert!(
        outcomes.iter().all(|outcome| ["kept", "undelivered", "undone"].contains(outcome)),
        "{report:#}"
    );
    let html = std::fs::read_to_string(&page).expect("a readable page");
    assert!(
        html.contains("the strategy race?") && html.contains("attacks reversed a payment"),
        "{html}"
    );
    assert!(!html.contains("://"), "the page must not load anything from the network");
}

/// Payments to an eclipsed merchant, and on the side of a partition with less work, are reversed
/// when the peers reconnect.
#[tokio::test(flavor = "multi_thread")]
async fn eclipse_and_partition_attacks_undo_confirmed_payments() {
    let net = Net::up(5, configure_fast_blocks).await;
    // The merchant's miner is paused, or it could catch up while the peers reconnect. The attacker
    // finds a block every 6 s, and so misses the limit of 80 s with a probability of 0.000002.
    net.synod_json(&["fault", "rest", "peer5"]);
    let report = double_spend(
        &net,
        &["--strategy", "eclipse", "--share", "0.1", "-z", "1", "--give-up", "30"],
    );
    assert_eq!(u64_field(&report, "undone"), 1, "{report:#}");
    assert!(is_undone_everywhere(&report["runs"][0]), "{report:#}");
    let timeline = report["runs"][0]["timeline"].as_array().expect("a timeline");
    let has_entry = |text: &str| {
        timeline.iter().any(|entry| entry["what"].as_str().is_some_and(|what| what.contains(text)))
    };
    assert!(
        has_entry("delivers at")
            && has_entry("reversed")
            && has_entry("all of the merchant's connections"),
        "{report:#}"
    );
    net.synod_json(&["fault", "heal"]);
    // The merchant's side has two of the five peers. The other side has three, and the attacker,
    // which has more hash power than all five.
    let report = double_spend(
        &net,
        &["--strategy", "partition", "--share", "0.6", "-z", "1", "--give-up", "30", "--runs", "3"],
    );
    // The merchant's side may catch up again before the peers have reconnected.
    assert!(u64_field(&report, "undone") >= 1, "{report:#}");
    let after = net.wait_same_tip(1).await;
    assert_eq!(after.supply, Some(after.supply_scheduled), "the supply must follow the schedule");
}

/// Vector76: the attacker sends a block with the payment to the merchant's peer alone, while the
/// other peers mine the conflicting payment.
///
/// The miner of the merchant's peer is paused. So an attack succeeds if the attacker, with 0.6 of
/// the hash power, finds the next block and no second one before it stops mining. If stopping takes
/// 200 ms and a block comes every 1.3 s, the probability is 0.6 (1 - 0.14) = 0.51. All ten attacks
/// fail with probability 0.0008.
#[tokio::test(flavor = "multi_thread")]
async fn a_vector76_attack_undoes_a_payment_with_one_confirmation() {
    let configure = |settings: &mut Settings| {
        settings.block_time = Duration::from_millis(1_600);
        settings.retarget_window = 0;
    };
    let net = Net::up(5, configure).await;
    assert!(net.synod(&["fault", "rest", "peer5"]).status.success());
    let report = double_spend(
        &net,
        &["--strategy", "vector76", "--share", "0.6", "-z", "1", "--runs", "10"],
    );
    assert!(u64_field(&report, "tried") == 10 && u64_field(&report, "undone") >= 1, "{report:#}");
    let [expected, share] =
        ["expected", "measured_share"].map(|name| report[name].as_f64().expect("a number"));
    assert!((expected - share).abs() < 1e-3, "only the next block must decide: {report:#}");
    for run in report["runs"].as_array().expect("a list of runs") {
        match run["outcome"].as_str() {
            Some("undone") => {
                assert!(is_undone_everywhere(run) && run["reorganisation"] == 1, "{run:#}");
                assert!(
                    run["evidence"].as_array().is_some_and(|evidence| !evidence.is_empty()),
                    "{run:#}"
                );
            }
            // Without a block in time, the attacker sends nothing.
            Some("kept" | "undelivered") => assert_eq!(run["reorganisation"], 0, "{run:#}"),
            _ => panic!("{run:#}"),
        }
    }
    let after = net.wait_same_tip(1).await;
    assert_eq!(after.supply, Some(after.supply_scheduled), "the supply must follow the schedule");
    let faults = net.client(4).faults().await.expect("the peer answers");
    assert!(
        faults.resting && faults.cut.is_empty(),
        "the attack must restore the earlier faults: {faults:?}"
    );
}

/// Three of five equal stakes mint a secret branch. An attack fails with probability 0.008, both
/// with 0.008^2.
#[tokio::test(flavor = "multi_thread")]
async fn a_majority_of_stake_undoes_payments_and_is_not_slashed() {
    let configure = |settings: &mut Settings| {
        settings.consensus = Consensus::of("pos");
        settings.block_time = Duration::from_secs(2);
    };
    let net = Net::up(5, configure).await;
    let refused = net.synod(&["attack", "double-spend", "--share", "0.9"]);
    let text = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(refused.status.code() == Some(2) && text.contains("have 0.800 of all stake"), "{text}");
    let report = double_spend(&net, &["--share", "0.55", "-z", "1", "--runs", "2"]);
    assert!(u64_field(&report, "undone") >= 1, "{report:#}");
    assert_eq!(report["turned"], serde_json::json!(["peer1", "peer2", "peer3"]), "{report:#}");
    assert!((report["share"].as_f64().expect("a number") - 0.6).abs() < 1e-9, "{report:#}");
    for run in report["runs"].as_array().expect("a list of runs") {
        // The attackers sign one header per height, which gives no evidence for slashing.
        assert_eq!(u64_field(&run["costs"], "stake"), 0, "{run:#}");
        if run["outcome"] == "undone" {
            let statuses = run["fates"].as_array().expect("a list of payment statuses");
            assert!(
                statuses.len() == 2 && statuses.iter().all(|status| status["rival"] == "confirmed"),
                "{run:#}"
            );
            assert!(run["reorganisation"].as_u64() >= Some(1), "{run:#}");
        }
    }
    for index in 0..5 {
        assert_eq!(
            net.client(index).faults().await.expect("the peer answers").cut,
            Vec::<String>::new()
        );
    }
    net.wait_same_tip(1).await;
}

/// An interrupted attack restores the network. A network with a node that does not belong to it is
/// not attacked.
#[tokio::test(flavor = "multi_thread")]
async fn ctrl_c_cleans_up_an_attack_and_networks_with_foreign_nodes_are_refused() {
    let net = Net::up(3, configure_fast_blocks).await;
    let dir = net.network.dir().to_owned();
    let mut command = std::process::Command::new(crate::support::program());
    command.args(["attack", "double-spend", "--share", "0.3", "-z", "1000"]).env("SYNOD_DIR", &dir);
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let mut attack = Running(command.spawn().expect("the program runs"));
    let cut_count = async || net.client(0).faults().await.expect("the peer answers").cut.len();
    let peer_count = async || net.client(0).peers().await.expect("the peer answers").len();
    // The attacker's node joins, and then disconnects to mine in secret.
    wait("the attacker's node to join", async || peer_count().await == 3).await;
    wait("the attacker's node to disconnect", async || peer_count().await == 2).await;
    let id = nix::unistd::Pid::from_raw(attack.0.id().cast_signed());
    nix::sys::signal::kill(id, nix::sys::signal::Signal::SIGINT).expect("a running process");
    let status = attack.0.wait().expect("an exit status");
    assert_eq!(status.code(), Some(8));
    assert_eq!(cut_count().await, 0, "the attack must restore all connections between peers");
    let attackers = dir.join("attackers");
    let left = std::fs::read_dir(&attackers).map_or(0, Iterator::count);
    assert_eq!(left, 0, "the folder of the attacker's node must be removed");

    let foreign_dir = net.folder.path().join("foreign_dir");
    let foreign_dir = foreign_dir.to_str().expect("a UTF-8 path");
    net.synod_json(&["node", "init", "--out", foreign_dir]);
    let config = format!("{foreign_dir}/node.toml");
    let mut command = std::process::Command::new(crate::support::program());
    command.args(["node", "--config", &config]).stdout(Stdio::null()).stderr(Stdio::null());
    let foreign_node = Running(command.spawn().expect("the program runs"));
    wait("the foreign node to join", async || peer_count().await == 3).await;
    let output = net.synod(&["attack", "double-spend"]);
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    drop(foreign_node);
    assert!(text.contains("which is not part of this network"), "{text}");
    assert_eq!(output.status.code(), Some(2));
}

/// `synod merchant` prints an event for each payment that it sees, delivers or loses, and the
/// totals at the end.
#[tokio::test(flavor = "multi_thread")]
async fn a_merchant_delivers_when_a_payment_has_its_confirmations() {
    let net = Net::up(3, configure_fast_blocks).await;
    let args = ["merchant", "--address", "bob", "--confirmations", "2", "--for", "12s", "--json"];
    let dir = net.network.dir().to_owned();
    let merchant = tokio::task::spawn_blocking(move || synod_in(&dir, &args));
    // The merchant ignores payments from before its start. Four are sent, so that it sees at least
    // one.
    for _ in 0..4 {
        net.synod_json(&[
            "tx", "send", "--from", "alice", "--to", "bob", "--amount", "2", "--wait", "1",
        ]);
    }
    let output = merchant.await.expect("the command ends");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let lines: Vec<Value> =
        text.lines().map(|line| serde_json::from_str(line).expect("valid JSON")).collect();
    let count = |event: &str| lines.iter().filter(|line| line["event"] == event).count() as u64;
    let tally = &lines.last().expect("a line with the totals")["tally"];
    assert!(count("delivered") > 0, "{text}");
    assert_eq!(
        (tally["seen"].as_u64(), tally["delivered"].as_u64()),
        (Some(count("seen")), Some(count("delivered")))
    );
    assert_eq!((count("undone"), tally["undone"].as_u64()), (0, Some(0)));
}

#[tokio::test(flavor = "multi_thread")]
async fn double_spends_with_bad_options_or_on_unsuitable_networks_are_refused() {
    let mut net = Net::create(4, |settings| settings.hash_rate = 0);
    let check_refused = |net: &Net, args: &[&str], expected: &str, code: i32| {
        let output = net.synod(&[&["attack", "double-spend"], args].concat());
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(text.contains(expected), "{args:?}: {text}");
        assert_eq!(output.status.code(), Some(code), "{args:?}: {text}");
        let steps = String::from_utf8_lossy(&output.stdout);
        assert!(!steps.contains("starting the attacker's node"), "{args:?}: {steps}");
    };
    check_refused(&net, &[], "peer1 is not running", 4);
    net.start(&[0, 1, 2, 3]).await;
    check_refused(&net, &["--from", "bob"], "must be different wallets", 2);
    check_refused(&net, &["--share", "1"], "expected a share", 2);
    check_refused(&net, &["--peer", "peer9"], "no node is called peer9", 2);
    assert!(net.synod(&["fault", "partition", "peer1"]).status.success());
    check_refused(&net, &[], "synod fault heal", 2);

    // Only networks on loopback may be attacked; this peer's configuration has another address.
    let path = net.network.config_path(NodeId(1));
    let text = std::fs::read_to_string(&path).expect("a readable file");
    std::fs::write(&path, text.replacen("/ip4/127.0.0.1/", "/ip4/0.0.0.0/", 1))
        .expect("a writable folder");
    check_refused(&net, &[], "/ip4/0.0.0.0/", 4);

    let miners = Net::up(2, |_| {}).await;
    check_refused(&miners, &["--amount", "100000"], "can spend 1000 coins", 7);

    let voters = Net::up(4, |settings| settings.consensus = Consensus::of("pbft")).await;
    check_refused(&voters, &["--strategy", "majority"], "against pbft, use `--strategy twins`", 2);
    check_refused(&voters, &["--share", "0.5"], "use `--colluders`", 2);
    check_refused(&voters, &["--colluders", "3"], "use at most `--colluders 2`", 2);
}

/// One colluder of four validators cannot fork the chain. Two can, and the report shows both
/// certificates.
#[tokio::test(flavor = "multi_thread")]
async fn an_equivocation_attack_forks_the_chain_only_with_more_than_f_colluders() {
    let configure = |settings: &mut Settings| {
        settings.consensus = Consensus::of("pbft");
        settings.validators = 4;
        for wallet in &mut settings.wallets {
            // Coins of 1: a payment to the merchant and its fee need two.
            wallet.coins = 1_000;
        }
    };
    let net = Net::up(5, configure).await;
    let page = net.folder.path().join("report.html");
    let html = page.to_str().expect("a UTF-8 path");
    let tolerated = net.synod_json(&[
        "attack",
        "equivocation",
        "--colluders",
        "1",
        "--for",
        "8s",
        "--html",
        html,
    ]);
    let page = std::fs::read_to_string(page).expect("a readable file");
    assert!(page.contains("\"sentences\">The chain did not fork.</p>"), "{page}");
    assert_eq!(
        (tolerated["forked"].as_bool(), tolerated["stopped"].as_array().map(Vec::len)),
        (Some(false), Some(0)),
        "{tolerated:#}"
    );
    assert!(
        tolerated["fates"]
            .as_array()
            .is_some_and(|it| it.iter().all(|it| it["payment"] == "confirmed")),
        "the payment must be decided during the attack: {tolerated:#}"
    );
    net.wait_same_tip(1).await;

    let args = ["attack", "equivocation", "--for", "80s", "--json"];
    let output = net.synod(&args);
    let forked: Value = serde_json::from_slice(&output.stdout).expect("valid JSON");
    assert_eq!(
        (output.status.code(), &forked["forked"]),
        (Some(5), &Value::Bool(true)),
        "{forked:#}"
    );
    assert_eq!(forked["colluders"].as_array().map(Vec::len), Some(2));
    let blocks = forked["violation"]["blocks"].as_array().expect("two certified blocks");
    assert_eq!(blocks.len(), 2, "{forked:#}");
    assert!(
        blocks.iter().all(|block| block["votes"].as_array().is_some_and(|votes| votes.len() >= 3)),
        "{forked:#}"
    );
    let fates = forked["fates"].as_array().expect("a list of payment statuses");
    for spend in ["payment", "rival"] {
        assert!(fates.iter().any(|fate| fate[spend] == "confirmed"), "{forked:#}");
    }
    assert_eq!(net.network.running_count(), 5, "all peers must be back in their places");
}

/// A minter that signs blocks on several branches loses its stake.
#[tokio::test(flavor = "multi_thread")]
async fn a_minter_on_every_branch_is_slashed() {
    let configure = |settings: &mut Settings| {
        settings.consensus = Consensus::of("pos");
        settings.block_time = Duration::from_secs(2);
    };
    let net = Net::up(4, configure).await;
    let report =
        net.synod_json(&["attack", "nothing-at-stake", "--minter", "peer2", "--for", "5m"]);
    assert_eq!(report["lost"], Value::Bool(true), "{report:#}");
    assert!(
        report["lost_at"].as_u64() > Some(0) && report["stake"].as_u64() > Some(0),
        "{report:#}"
    );
    // The evidence is a pair of headers, of which an honest minter would have signed only one.
    let headers = report["evidence"][0]["headers"].as_array().expect("two headers");
    assert!(headers.len() == 2 && headers[0]["id"] != headers[1]["id"], "{report:#}");
    assert_ne!(headers[0]["signature"], headers[1]["signature"], "{report:#}");
    let block = net.synod_json(&["block", "show", &report["lost_at"].to_string()]);
    assert_eq!(block["evidence"], report["evidence"], "{block:#}");
    let shown = net.synod_json(&["stake", "show", "miner-peer2"]);
    assert_eq!(shown["lost_at"], report["lost_at"], "{shown:#}");
}

/// A peer under a flood of payments, connections or messages still confirms the payments of an
/// honest client.
#[tokio::test(flavor = "multi_thread")]
async fn a_flooded_peer_serves_an_honest_client() {
    let net = Net::up(3, configure_fast_blocks).await;
    for kind in ["transactions", "connections", "messages"] {
        let args = ["attack", "flood", "--kind", kind, "--rate", "100", "--for", "4s"];
        let report = net.synod_json(&args);
        assert!(u64_field(&report, "taken") > 0, "{report:#}");
        if kind == "messages" {
            // Messages in flight at the end are not counted.
            assert!(
                u64_field(&report["answers"], "messages") > u64_field(&report, "taken") / 2,
                "{report:#}"
            );
        }
        for part in ["before", "during"] {
            let load = &report[part];
            assert_eq!(load["confirmed"], load["scheduled"], "{part}, {kind}: {report:#}");
        }
    }
}
