//! No figure of a command depends on which peer is the first.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};

use nix::sys::signal::Signal;
use serde_json::Value;

use crate::membership::watchers::Watcher;
use crate::outside::{NetDir, get, text};
use crate::support::{Running, program, synod_in, wait};

/// Each command that asks a peer, and the JSON pointer to that peer's name. `TX` is a transaction
/// that the first peer lacks, `BLOCK` its block, and `FILE` a file.
const NAMING_THE_PEER: [(&str, &str); 16] = [
    ("chain", "/peer"),
    ("mempool", "/peer"),
    ("put FILE --name drawing", "/peers/0"),
    ("find drawing", "/peer"),
    ("fund dave 1", "/peer"),
    ("stake lock --wallet alice --amount 5 --wait 1", "/peer"),
    ("stake show alice", "/peer"),
    ("stake unlock --wallet alice --amount 5", "/peer"),
    ("tx list", "/peer"),
    ("tx send --from bob --to carol --amount 1 --wait 1", "/peer"),
    ("tx show TX", "/peer"),
    ("tx sign --from carol --to dave --amount 1 --out FILE.tx", "/peer"),
    ("tx submit FILE.tx", "/peer"),
    ("wallet balance bob", "/peers/0/peer"),
    ("wallet history bob", "/peer"),
    ("wallet utxos bob", "/peer"),
];
const BLOCK: &str = "block show BLOCK";
const LOAD: &str = "load --rate 9 --duration 1s --clients 1 --settle 6s";
const PEERS: &str = "peers";
const MERCHANT: &str = "merchant --address bob --for 1ms";
/// These refuse `TX`, because the other peers have confirmed it.
const REPLACEMENTS: [&str; 2] = ["tx bump", "tx cancel"];
/// `mine` needs blocks on demand, and is tested in `play_with_faults`. The others ask all nodes.
const OTHERS: [&str; 6] =
    ["mine", "wait agreement", "wait final", "wait height", "wait quorum", "wait tx"];
/// These refuse a partitioned network.
const ATTACKS: [&str; 6] = [
    "attack double-spend",
    "attack equivocation",
    "attack flood",
    "attack grinding",
    "attack nothing-at-stake",
    "attack selfish-mining",
];

#[tokio::test]
async fn every_command_that_asks_a_peer_passes_over_one_that_is_cut_off_and_behind() {
    let net = NetDir::new();
    let lines = NAMING_THE_PEER.iter().map(|(line, _)| *line).chain([BLOCK, LOAD, MERCHANT, PEERS]);
    let lines = lines.chain(REPLACEMENTS).chain(OTHERS);
    let lines: Vec<String> = lines.chain(ATTACKS).map(|it| it.replace(' ', "-") + "-").collect();
    let mut commands = commands_with_peer_option(&net.path.with_file_name("pages"));
    assert!(commands.len() > 15, "{commands:?}");
    commands.retain(|name| !lines.iter().any(|line| line.starts_with(&format!("{name}-"))));
    assert!(commands.is_empty(), "give these a line: {commands:?}");

    let apis = net.up("--nodes 3 --consensus pos --block-time 2s --search flood");
    // A single staker makes no forks, which could take back the transactions below.
    net.run("fault rest peer1,peer3");
    net.run("fault partition peer1");
    let height = |index: usize| get(&apis[index], "/v1/status")["height"].as_u64();
    wait("the first peer to fall behind", async || height(1).min(height(2)) > height(0)).await;
    let paid = net.run("tx send --from alice --to bob --amount 1 --wait 1 --peer peer2");
    let file = net.path.with_file_name("file");
    fs::write(&file, "a drawing").expect("the folder is writable");
    let run = |line: &str| {
        let line = line.replace("TX", text(&paid["id"])).replace("BLOCK", text(&paid["block"]));
        net.run(&line.replace("FILE", &file.to_string_lossy()))
    };
    for (line, pointer) in NAMING_THE_PEER {
        wait("the majority to agree", async || height(1) == height(2)).await;
        let answer = run(line);
        let peer = answer.pointer(pointer).and_then(Value::as_str);
        assert!(matches!(peer, Some("peer2" | "peer3")), "`{line}`: {answer}");
    }
    assert_eq!(run(BLOCK)["height"], paid["height"]);
    for command in REPLACEMENTS {
        let refusal = net.refuse(&format!("{command} {}", text(&paid["id"])));
        assert!(refusal.contains("is confirmed"), "{refusal}");
    }
    let (status, neighbours) = (net.run("status"), run(PEERS).to_string());
    let is_listed = |index: usize| neighbours.contains(text(&status["peers"][index]["peer_id"]));
    assert_ne!(is_listed(1), is_listed(2), "one of these lists the other: {neighbours}");
    let merchant = synod_in(&net.path, &Vec::from_iter(MERCHANT.split(' '))).stdout;
    assert!(!String::from_utf8_lossy(&merchant).contains("peer1"), "{merchant:?}");
    wait("a load with confirmations", async || run(LOAD)["confirmed"].as_u64() > Some(0)).await;
    for line in ATTACKS {
        assert!(net.refuse(line).contains("is partitioned"), "{line}");
    }
}

/// The commands whose man pages list `--peer`, such as `tx-send`.
fn commands_with_peer_option(folder: &Path) -> BTreeSet<String> {
    fs::create_dir(folder).expect("the folder is new");
    let written = Command::new(program()).arg("man-pages").arg(folder).status();
    assert!(written.expect("the program runs").success());
    let pages = fs::read_dir(folder).expect("the folder exists").flatten();
    let asking = pages.filter(|page| {
        fs::read_to_string(page.path()).expect("a text").contains(r"\fB\-\-peer\fR")
    });
    asking
        .map(|it| it.file_name().to_string_lossy().replace("synod-", "").replace(".1", ""))
        .collect()
}

#[tokio::test]
async fn commands_that_run_follow_the_majority_when_their_peer_is_cut_off() {
    let net = NetDir::new();
    let apis = net.up("--nodes 3 --consensus raft");
    let output = |name: &str| fs::read_to_string(net.path.join(name)).unwrap_or_default();
    let start = |name: &str, line: &str| {
        let mut command = Command::new(program());
        command.args(line.split(' ')).env("SYNOD_DIR", &net.path).current_dir(&net.path);
        command.stdout(File::create(net.path.join(name)).expect("the folder is writable"));
        Running(command.stderr(Stdio::null()).spawn().expect("the program starts"))
    };
    let _merchant = start("merchant", "merchant --address carol --confirmations 1");
    let line = "load --rate 10 --duration 1h --clients 1 --wallets bob --out acknowledged --json";
    let mut load = start("load", line);
    wait("the merchant to open", async || output("merchant").contains("at peer1")).await;
    wait("the load to begin", async || !output("acknowledged").is_empty()).await;

    net.run("fault partition peer1");
    // The first peer can have confirmed no others than these.
    let earlier = output("acknowledged").lines().count();
    net.run("tx send --from alice --to carol --amount 1 --wait 1");
    wait("a delivery", async || output("merchant").contains("delivered")).await;
    let is_confirmed = |line: &str| {
        let Ok(line) = serde_json::from_str::<Value>(line) else { return false };
        get(&apis[1], &format!("/v1/transactions/{}", text(&line["id"])))["status"] == "confirmed"
    };
    wait("the majority to confirm many more", async || {
        output("acknowledged").lines().skip(earlier + 50).take(10).any(is_confirmed)
    })
    .await;

    let pid = nix::unistd::Pid::from_raw(load.0.id().cast_signed());
    nix::sys::signal::kill(pid, Signal::SIGTERM).expect("the load runs");
    load.0.wait().expect("the load ends");
    let report: Value = serde_json::from_str(&output("load")).expect("a report");
    assert!(report["confirmed"].as_u64() > Some(earlier as u64), "{report}");
}

#[tokio::test]
async fn a_wait_takes_its_transaction_along_when_it_leaves_a_peer_that_is_cut_off() {
    let net = NetDir::new();
    let apis = net.up("--nodes 3 --consensus raft");
    net.run("fault partition peer1|peer2|peer3");
    let mut payer = Watcher::start(&net, "tx send --from alice --to bob --amount 1 --wait 1");
    let holder = || apis.iter().position(|api| get(api, "/v1/status")["mempool"]["payments"] == 1);
    wait("a peer to accept the transaction", async || holder().is_some()).await;
    let cut_off = format!("peer{}", holder().expect("it stays pending") + 1);

    net.run(&format!("fault partition {cut_off}"));
    // This block puts the others ahead.
    net.run("tx send --from carol --to dave --amount 1 --wait 1");
    assert_eq!(payer.exit_code().await, Some(0));
    let receipt = payer.last();
    assert_eq!(receipt["status"], "confirmed", "{receipt}");
    assert_ne!(text(&receipt["peer"]), cut_off, "{receipt}");
}

#[tokio::test]
async fn a_wait_that_has_left_a_peer_without_a_quorum_does_not_blame_that() {
    let net = NetDir::new();
    let apis = net.up("--nodes 4 --consensus pbft --mine on-demand");
    net.run("fault partition peer1|peer2|peer3|peer4");
    let line = "tx send --from alice --to bob --amount 1 --wait 1 --timeout 30s";
    let mut payer = Watcher::start(&net, line);
    let pending = |api: &String| get(api, "/v1/status")["mempool"]["payments"] == 1;
    wait("a peer to accept the transaction", async || apis.iter().any(pending)).await;
    let cut_off = apis.iter().position(pending).expect("it stays pending") + 1;

    net.run(&format!("fault partition peer{cut_off}"));
    net.run("tx send --from carol --to dave --amount 1");
    // The wait follows this block. It is paused, so that `mine` cannot confirm its transaction too.
    payer.signal(Signal::SIGSTOP);
    net.run("mine");
    payer.signal(Signal::SIGCONT);
    assert_eq!(payer.exit_code().await, Some(9));
    let error = payer.last().to_string();
    assert!(error.contains("0 of 1 confirmations") && !error.contains("no quorum"), "{error}");
}
