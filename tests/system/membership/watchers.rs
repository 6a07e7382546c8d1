//! Commands that keep running while nodes come and go, or the chain is reset.

use std::fs::{self, File};
use std::process::Command;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use synod_localnet::process::system::find_peers;
use tempfile::NamedTempFile;

use super::{api, node};
use crate::outside::{NetDir, get, list, text};
use crate::support::{Running, program, wait};

#[tokio::test]
async fn a_foreground_up_lists_the_present_nodes_outlasts_a_reset_and_stops_them_all() {
    let net = NetDir::new();
    let mut up = Watcher::start(&net, "up --nodes 1 --mine on-demand");
    up.prints("\"created\"").await;
    let status = Watcher::start(&net, "status --watch");
    status.prints("peer1").await;
    let mut log = Watcher::start(&net, "logs peer1 --follow");
    log.prints("peer1").await;

    net.run("node add");
    net.run("node remove peer1");
    assert_eq!(log.exit_code().await, Some(0));
    net.run("reset --yes");
    let chain = net.run("status")["chain_id"].clone();
    for watcher in [&up, &status] {
        watcher.prints(text(&chain)).await;
        assert_eq!(watcher.last()["peers"][0]["name"], "peer2");
    }
    for report in up.values() {
        assert!(list(&report["peers"]).iter().all(|peer| peer["state"] == "ready"), "{report}");
    }
    up.signal(Signal::SIGINT);
    assert_eq!(up.exit_code().await, Some(0));
    assert!(find_peers(&net.path.canonicalize().expect("the network exists")).is_empty());
}

#[tokio::test]
async fn those_who_wait_for_a_transaction_leave_a_removed_node_and_end_at_a_reset() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand");
    let mut merchant = Watcher::start_text(&net, "merchant --address bob --confirmations 1");
    merchant.prints("Watching").await;
    let pay = async |peer: &str| {
        let line =
            format!("tx send --from alice --to bob --amount 1 --wait 1 --timeout 9m --peer {peer}");
        let payer = Watcher::start(&net, &line);
        let api = api(&net, peer);
        wait("the transaction", async || get(&api, "/v1/status")["mempool"]["payments"] == 1).await;
        payer
    };

    let mut payer = pay("peer1").await;
    net.run("node add");
    net.run("node remove peer1");
    net.run("mine");
    assert_eq!(payer.exit_code().await, Some(0));
    merchant.prints("delivered ").await;

    let mut payer = pay("peer2").await;
    let sent = net.path.join("sent.jsonl");
    let line = format!("load --rate 2 --duration 9m --clients 1 --out {}", sent.display());
    let mut load = Watcher::start(&net, &line);
    wait("the load", async || fs::read(&sent).is_ok_and(|it| !it.is_empty())).await;
    net.run("reset --yes");
    for watcher in [&mut payer, &mut load] {
        assert_eq!(watcher.exit_code().await, Some(NETWORK));
        assert_eq!(watcher.last()["error"]["code"], "network_reset");
    }
    assert_eq!(merchant.exit_code().await, Some(NETWORK));
    merchant.prints("1 delivered, 0 of them reversed").await;
}

#[tokio::test]
async fn a_load_leaves_its_removed_node_and_sends_to_added_ones() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine payments");
    let sent = net.path.join("sent.jsonl");
    let line = format!("load --rate 5 --duration 9m --peer peer1 --out {}", sent.display());
    let mut load = Watcher::start(&net, &line);
    let acknowledged = || fs::read_to_string(&sent).unwrap_or_default();
    wait("peer1 to get transactions", async || acknowledged().contains("peer1")).await;
    net.run("node add");
    assert!(!acknowledged().contains("peer2"), "the load was given its node");
    net.run("node remove peer1");
    wait("peer2 to get transactions", async || acknowledged().contains("peer2")).await;
    net.run("node add");
    wait("peer3 to get transactions", async || acknowledged().contains("peer3")).await;

    load.signal(Signal::SIGINT);
    load.exit_code().await;
    let report = load.last();
    assert_eq!(report["accepted"], acknowledged().lines().count(), "{report}");
    assert_eq!(report["added"], json!(["peer2", "peer3"]));
    assert_eq!(report["removed"], json!(["peer1"]));
    let api = api(&net, "peer3");
    for line in acknowledged().lines() {
        let sent: Value = serde_json::from_str(line).expect("a line of JSON");
        let path = format!("/v1/transactions/{}", text(&sent["id"]));
        wait("a confirmation", async || get(&api, &path)["status"] == "confirmed").await;
    }
}

#[tokio::test]
async fn the_actions_of_a_scenario_reach_added_nodes_and_leave_out_removed_ones() {
    let net = NetDir::new();
    let mut scenario = "name = 'mending'
        peers = 2
        topology.kind = 'complete'
        links.delay = '1 ms'
        stop.time = '10 min'"
        .to_owned();
    for second in 1..300 {
        for action in ["do = 'start'\npeers = [0]", "do = 'heal'"] {
            scenario += &format!("\n[[actions]]\nat = '{second} s'\n{action}");
        }
    }
    let file = net.path.with_file_name("mending.toml");
    fs::write(&file, scenario).expect("a writable folder");
    net.up(&format!("--scenario {}", file.display()));
    net.run("node add");
    net.run("node remove peer1");
    net.run("fault crash peer3");
    wait("the scenario to start peer3", async || node(&net, "peer3")["state"] == "ready").await;
    let errors = fs::read_to_string(net.path.join("scenario.log")).expect("the player's log");
    assert_eq!(errors, "");
}

/// The exit code of a command that has lost its network.
const NETWORK: i32 = 6;

/// A command that keeps running, and what it has printed.
pub(crate) struct Watcher {
    process: Running,
    output: NamedTempFile,
}

/// The parts of the address of a live page.
pub(crate) struct Page {
    /// The host and the port.
    pub(crate) address: String,
    pub(crate) token: String,
}

impl Watcher {
    pub(crate) fn start(net: &NetDir, line: &str) -> Self {
        Self::start_text(net, &format!("{line} --json"))
    }

    pub(crate) fn start_text(net: &NetDir, line: &str) -> Self {
        let output = NamedTempFile::new().expect("a temporary file");
        let mut command = Command::new(program());
        command.args(line.split_whitespace()).env("SYNOD_DIR", &net.path);
        command.stdout(File::create(&output).expect("our file"));
        Self { process: Running(command.spawn().expect("the program can be started")), output }
    }

    /// The complete lines so far.
    pub(crate) fn printed(&self) -> String {
        let bytes = fs::read(&self.output).expect("our file");
        String::from_utf8_lossy(&bytes).rsplit_once('\n').unwrap_or_default().0.to_owned()
    }

    fn values(&self) -> Vec<Value> {
        let printed = self.printed();
        serde_json::Deserializer::from_str(&printed).into_iter().map_while(Result::ok).collect()
    }

    pub(crate) fn last(&self) -> Value {
        self.values().pop().unwrap_or_default()
    }

    /// Waits for the address of the live page that the command serves.
    pub(crate) async fn page(&self) -> Page {
        wait("the page", async || self.last()["page"].is_string()).await;
        let url = text(&self.last()["page"]).replace("http://", "");
        let (address, token) = url.split_once("/?token=").expect("a live page has a token");
        Page { address: address.to_owned(), token: token.to_owned() }
    }

    pub(crate) async fn prints(&self, words: &str) {
        wait(&format!("the output `{words}`"), async || self.printed().contains(words)).await;
    }

    pub(crate) fn signal(&self, signal: Signal) {
        let pid = Pid::from_raw(self.process.0.id().cast_signed());
        kill(pid, signal).expect("the command runs");
    }

    pub(crate) async fn exit_code(&mut self) -> Option<i32> {
        let child = &mut self.process.0;
        wait("the command to end", async || child.try_wait().expect("a child").is_some()).await;
        child.wait().expect("a child").code()
    }
}
