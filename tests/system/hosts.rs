//! One scenario on real nodes and in the simulator: regions, actions, and exported episodes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::{Value, json};
use synod_node::api::types::{Faults, Shape};
use synod_scenario::Scenario;
use synod_scenario::config::Action;
use tempfile::TempDir;

use crate::support::{self, Net, synod_in, wait};

/// Four validators in two places that are 100 ms apart, of which the leader crashes.
const FAR: &str = "
    name = 'far'
    peers = 4
    topology.kind = 'complete'
    links = { regions = 'far.csv', locations = ['here', 'there'] }
    chain.engine = { kind = 'pbft', validators = 4, view-timeout = '1 s' }
    load.clients = { count = 2, retry = '5 s' }
    actions = [
        { at = '3 s', do = 'crash', peers = ['leader'] },
        { at = '4 s', do = 'delay', peers = [0], delay = '7 ms' },
        { at = '5 s', do = 'start', peers = ['leader'] },
    ]
    stop = { blocks = 30, time = '5 min' }";

/// A folder with [`FAR`], whose network is stopped at the end.
struct Folder(TempDir);

impl Folder {
    fn new() -> Self {
        let folder = Self(tempfile::tempdir().expect("a temporary folder"));
        folder.write("far.csv", "from,to,ms\nhere,there,200\n");
        folder.write("far.toml", FAR);
        folder
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).expect("the file can be written");
    }

    /// Runs a command line, in which `@` stands for the folder.
    fn synod(&self, line: &str) -> Output {
        let words = line.split(' ').map(|it| it.replace('@', &self.path("").to_string_lossy()));
        let words: Vec<String> = words.collect();
        synod_in(&self.path("net"), &words.iter().map(String::as_str).collect::<Vec<_>>())
    }

    fn json(&self, line: &str) -> Value {
        support::json(&[line], &self.synod(&format!("{line} --json")))
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        self.synod("down");
    }
}

fn kinds(scenario: &Value) -> Vec<&str> {
    let actions = scenario["actions"].as_array().into_iter().flatten();
    actions.filter_map(|action| action["do"].as_str()).collect()
}

#[test]
fn both_hosts_run_a_scenario_with_its_latencies_clients_and_faults() {
    let run = Folder::new().json("sim run @far.toml --real");
    for host in ["simulated", "real"] {
        let figures = &run[host]["figures"];
        // No quorum is in one place, so a commit takes at least two steps between them.
        assert!(figures["client_latency_p50"].as_f64() > Some(0.2), "{host}: {figures}");
        assert!(figures["recovery_time"].as_f64() > Some(0.2), "{host}: {figures}");
        assert!(run[host]["blocks"].as_u64() >= Some(30), "{host}: {run}");
        let messages = run[host]["messages"].as_array().expect("a list");
        assert!(messages.iter().any(|sent| sent["kind"] == "view_change"), "{host}: {run}");
    }
    assert!(run["approximations"].to_string().contains("crash: a killed process"), "{run}");
}

#[test]
fn one_error_names_all_that_real_nodes_cannot_do() {
    let line = "sim run pow-small --real --set chain.relay=compact --set light=[1] \
                --set chain.block-time=10ms";
    let output = Folder::new().synod(line);
    let error = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(3), "{error}");
    assert!(error.contains("`chain.block-time`") && error.contains("`chain.relay`"), "{error}");
}

#[tokio::test]
async fn a_network_of_a_scenario_gets_its_payments_and_its_faults_on_schedule() {
    let folder = Folder::new();
    folder.json("up --scenario @far.toml --detach");
    wait("the three actions", async || kinds(&folder.json("scenario export")).len() == 3).await;
    wait("the leader to return with the delay that it got while it was down", async || {
        let first = folder.json("fault show")["peers"][0].clone();
        first["peer"] == "peer1" && first["faults"]["default"]["delay_ms"] == 7
    })
    .await;
    wait("blocks", async || folder.json("status")["height_max"].as_u64() > Some(5)).await;
    fs::remove_file(folder.path("far.csv")).expect("the network has a copy");
    folder.json("down");
    fs::write(folder.path("episode.toml"), folder.synod("scenario export").stdout)
        .expect("written");
    folder.json("sim run @episode.toml");
    folder.json("up --detach");
    let show = folder.json("fault show");
    assert_eq!(show["peers"][0]["faults"], json!(Faults::default()), "`down` ends the faults");
}

#[tokio::test]
async fn an_exported_episode_has_every_fault_and_the_simulator_repeats_them_on_time() {
    let folder = Folder::new();
    folder.json("up --nodes 4 --regions us-east-1,eu-west-1 --detach");
    for fault in ["partition peer1,peer2", "crash peer3", "delay peer1 80ms", "heal"] {
        folder.json(&format!("fault {fault}"));
    }
    let api = folder.json("status")["peers"][1]["api"].clone();
    let client = synod_node::api::client::Client::new(api.as_str().expect("an address"));
    let faults = Faults { default: Shape { loss: 0.01, ..Shape::default() }, ..Faults::default() };
    client.set_faults(&faults).await.expect("the peer takes faults");
    assert_eq!(
        kinds(&folder.json("scenario export")),
        ["partition", "crash", "delay", "repair", "loss"]
    );
    let text = String::from_utf8(folder.synod("scenario export").stdout).expect("text");
    let scenario = Scenario::parse(&text).expect("a valid scenario");
    assert_eq!(scenario.links.locations, ["us-east-1", "eu-west-1"]);
    folder.write("episode.toml", &text);
    folder.json("sim run @episode.toml --record @episode.jsonl");
    let records = records(&folder.path("episode.jsonl"));
    let shown = [
        json!({ "event": "partition", "groups": [[0, 1]] }),
        json!({ "event": "state", "node": 2, "state": "stopped" }),
        json!({ "event": "fault", "node": 0, "delay_ms": 80 }),
        json!({ "event": "partition", "groups": [] }),
        json!({ "event": "fault", "node": 1, "loss": 0.01 }),
    ];
    for (at, fields) in scenario.actions.iter().map(Action::at).zip(shown) {
        let fields = fields.as_object().expect("an object");
        let record =
            records.iter().find(|it| fields.iter().all(|(name, value)| it[name] == *value));
        let time_ms = record.and_then(|record| record["time_ms"].as_f64());
        assert_eq!(time_ms, Some(at.duration().as_millis() as f64), "{fields:?}");
    }
    let restarted = records.iter().filter(|it| it["node"] == 2 && it["state"] == "running");
    assert_eq!(restarted.count(), 1, "`fault heal` starts no peer");
}

fn records(path: &Path) -> Vec<Value> {
    let text = fs::read_to_string(path).expect("a recording");
    text.lines().map(|line| serde_json::from_str(line).expect("a record")).collect()
}

#[tokio::test]
async fn a_restarted_peer_keeps_its_cuts_from_its_first_dial() {
    let net = Net::up(3, |settings| settings.hash_rate = 0).await;
    for fault in [["partition", "peer1"], ["heal", "peer2,peer3"], ["restart", "all"]] {
        net.synod_json(&["fault", fault[0], fault[1]]);
    }
    wait("the two healed peers to connect", async || net.status(1).await.peers == 1).await;
    assert_eq!(net.status(0).await.peers, 0);
    net.synod_json(&["fault", "heal"]);
    wait("the first peer to return", async || net.status(0).await.peers == 2).await;
}

#[tokio::test]
async fn a_node_that_was_started_by_hand_appears_in_the_status() {
    let folder = Folder::new();
    folder.json("up --nodes 2 --detach");
    assert_eq!(folder.json("status").get("joined"), None);
    let id = folder.json("node init --out @carl")["peer_id"].clone();
    let mut node = std::process::Command::new(support::program());
    node.arg("node").arg("--config").arg(folder.path("carl/node.toml"));
    node.stdout(std::process::Stdio::null()).stderr(std::process::Stdio::null());
    let _node = support::Running(node.spawn().expect("the node starts"));
    wait("the node to appear", async || folder.json("status")["joined"][0]["peer_id"] == id).await;
    assert!(String::from_utf8_lossy(&folder.synod("status").stdout).contains("joined"));
}

#[test]
fn an_experiment_keeps_a_copy_of_its_latencies_and_notices_a_change() {
    let folder = Folder::new();
    let experiment = "
        name = 'far'
        repetitions = 1
        warm-up = '2 s'
        duration = '5 s'
        [scenario]
        peers = 4
        topology.kind = 'complete'
        links = { regions = 'far.csv', locations = ['here', 'there'] }
        chain.engine = { kind = 'pbft', validators = 4 }
        load.rate = 5.0";
    folder.write("experiment.toml", experiment);
    folder.json("run @experiment.toml --results @runs");
    fs::remove_file(folder.path("far.csv")).expect("the file exists");
    let missing = folder.synod("run @experiment.toml --results @runs");
    assert!(String::from_utf8_lossy(&missing.stderr).contains("far.csv"), "{missing:?}");
    folder.json("run @runs/far/latest/experiment.toml --results @again");
    let copy = copy_in(&folder.path("runs/far/latest/inputs"));
    fs::write(copy, "from,to,ms\nhere,there,300\n").expect("the file can be written");
    let resumed = folder.synod("run --resume @runs/far/latest");
    assert!(String::from_utf8_lossy(&resumed.stderr).contains("files.far.csv"), "{resumed:?}");
}

/// The copy of `far.csv` in a folder of inputs.
fn copy_in(inputs: &Path) -> PathBuf {
    let mut files =
        fs::read_dir(inputs).expect("a folder").map(|file| file.expect("a file").path());
    files.find(|path| path.to_string_lossy().ends_with("far.csv")).expect("a copy")
}

/// Makes a folder of inputs that of a release which took `1.290` for 1.29.
fn store_guessed_table(inputs: &Path) {
    fs::write(copy_in(inputs), GUESSED).expect("the file can be written");
    fs::remove_file(inputs.join("readings.json")).expect("the file exists");
}

const GUESSED: &str = "from;to;rtt;delay\nhere;there;1.290;500\n";

#[test]
fn stored_tables_keep_the_reading_of_the_release_that_guessed_it() {
    let folder = Folder::new();
    let network = "
        peers = 2
        topology.kind = 'complete'
        chain.block-time = '1 s'
        links = { regions = 'far.csv', locations = ['here', 'there'] }";
    folder.write("two.toml", &format!("name = 'two'\nstop.time = '2 s'{network}"));
    let experiment = "name = 'two'\nrepetitions = 1\nwarm-up = '2 s'\nduration = '20 s'";
    folder.write("grid.toml", &format!("{experiment}\n[scenario]{network}"));
    folder.write("far.csv", GUESSED);
    assert!(!folder.synod("run @grid.toml --results @runs").status.success());

    folder.write("far.csv", "from,to,rtt\nhere,there,1.29\n");
    folder.json("run @grid.toml --results @runs");
    let traffic = || fs::read(folder.path("runs/two/latest/traffic.csv")).expect("a table");
    let expected = traffic();
    store_guessed_table(&folder.path("runs/two/latest/inputs"));
    fs::remove_file(folder.path("runs/two/latest/cells/0000-1.json")).expect("the run was saved");
    folder.json("run --resume @runs/two/latest");
    assert_eq!(traffic(), expected);

    folder.json("up --scenario @two.toml --detach");
    folder.json("down");
    store_guessed_table(&folder.path("net/inputs"));
    folder.json("up --detach");
    for inputs in ["runs/two/latest/inputs", "net/inputs"] {
        let readings = fs::read_to_string(folder.path(inputs).join("readings.json"));
        assert!(readings.is_ok_and(|text| text.contains("latency=rtt,decimal=point")), "{inputs}");
    }
}

#[test]
fn every_command_that_reads_a_table_names_an_unused_column_once() {
    let folder = Folder::new();
    folder.write("far.csv", "from,to,samples,ms\nhere,there,9,20\n");
    folder.write("links.csv", "source,target,weight\n0,1,5\n");
    folder.write("calls.csv", "client,op,key,value,begin,end,node\na,write,x,1,0,1,n1\n");
    let network = "
        peers = 2
        topology = { kind = 'file', path = 'links.csv#component=largest' }
        links = { regions = 'far.csv#latency=ms', locations = ['here', 'there'] }";
    folder.write("two.toml", &format!("name = 'two'\nstop.time = '2 s'\nchecks = []{network}"));
    let experiment = "name = 'two'\nrepetitions = 2\nwarm-up = '2 s'\nduration = '2 s'";
    folder.write("grid.toml", &format!("{experiment}\n[scenario]{network}"));
    let both = ["links.csv: column `weight` is not used", "far.csv: column `samples` is not used"];
    for (line, warnings) in [
        ("classic --history @calls.csv#end=6", &["calls.csv: column `node` is not used"][..]),
        ("sim run @two.toml", &both),
        ("sim run @two.toml --seed-range 1..=3", &both),
        ("sim replay @two.toml --seed 1", &both),
        ("run @grid.toml --results @runs", &both),
        ("run --resume @runs/two/latest", &both),
        ("up --scenario @two.toml --detach", &both),
    ] {
        let output = folder.synod(&format!("{line} --json"));
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{line}: {output:?}");
        for warning in warnings {
            assert_eq!(stderr.matches(warning).count(), 1, "{line}: {stderr}");
        }
    }
}

/// Three steps between all pairs of these regions take 244 ms, as the mean over leaders and
/// validators. That follows from cloudping.co's medians alone.
#[test]
fn tendermint_commits_as_fast_as_the_delays_between_five_regions_allow() {
    let folder = Folder::new();
    folder.write(
        "hosts.toml",
        &include_str!("../../lab/experiment/hosts.toml").replace("12 s", "2 min"),
    );
    folder.json(
        "run @hosts.toml --only engine=tendermint --only crashed=0 --repetitions 2 --results @runs",
    );
    let summary = fs::read(folder.path("runs/hosts/latest/summary.json")).expect("a summary");
    let summary: Value = serde_json::from_slice(&summary).expect("JSON");
    let mean = |name: &str| summary["cells"][0]["figures"][name]["mean"].as_f64().expect(name);
    let seconds = mean("client_latency_mean") * mean("agree_share");
    assert!((seconds / 0.244 - 1.0).abs() < 0.1, "{seconds} s from proposal to commit");
}
