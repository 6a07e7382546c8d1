//! Every command on a network whose first node was removed, and to which nodes were added.

use std::fs::{self, File};
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use synod_localnet::folder::names;

use crate::outside::{NetDir, list, text};
use crate::support::{Running, program, wait};

/// A command line, and a text that its output has. It must fail if that text begins with `error`.
pub(crate) type Case = (&'static str, &'static str);

const UP: &str =
    "up --detach --nodes 3 --block-time 500ms --hash-rate 2k --dht chord --search index";

/// Leaves peer2, peer3 with a higher hash rate, the light client peer4, and peer5.
const CHANGES: &[Case] = &[
    (UP, "3 nodes"),
    ("node add --light", "peer4"),
    ("node add", "peer5"),
    ("node set peer3 --hash-rate 6k", "peer3"),
    ("node remove peer1", "peer1"),
];

const REMOVED: &str = "error: peer1 was removed";

const LEDGER: &[Case] = &[
    ("status", "peer5"),
    ("logs peer5", "INFO"),
    ("logs peer1", REMOVED),
    ("wallet new zoe --passphrase-file phrase", "zoe"),
    ("wallet import yan --secret-file secret --passphrase-file phrase", "yan"),
    ("wallet list", "miner-peer5"),
    ("wallet show miner-peer5", "miner-peer5"),
    ("wallet export miner-peer1", "address"),
    ("tx send --from alice --to zoe --amount 7 --wait 1 --peer peer5", "confirmed by peer5"),
    ("tx send --from carol --to zoe --amount 7 --wait 1", "confirmed"),
    ("tx sign --from bob --to yan --amount 3 --out signed.tx", "signed.tx"),
    ("tx submit signed.tx --wait 3 --peer peer5", "confirmed by peer5"),
    ("tx show signed.tx", "confirm"),
    ("tx list --wallet yan --peer peer5", "3"),
    ("wallet balance zoe --all", "peer5"),
    ("wallet utxos yan --peer peer5", "3"),
    ("wallet history yan --peer peer5", "received"),
    ("tx bump 0123abcd --peer peer1", REMOVED),
    ("tx cancel 0123abcd --peer peer1", REMOVED),
    ("wait tx 0123abcd --peer peer1", REMOVED),
    ("wait height 1", "at 4 nodes"),
    ("stake show", "error"),
    ("stake lock --wallet alice --amount 1", "error"),
    ("stake unlock --wallet alice --amount 1", "error"),
    ("block show 1 --peer peer5", "1"),
    ("chain", "HEIGHT"),
    ("chain --tree", "peer5"),
    ("chain --peer peer1", REMOVED),
    ("mempool --peer peer5", "peer5"),
    ("merchant --address zoe --for 100ms --peer peer5", ""),
    ("load --rate 10 --duration 500ms", "confirmed"),
];

const OVERLAYS: &[Case] = &[
    ("put notes.txt --peer peer5", "peer5"),
    ("find --name notes.txt", "peer5"),
    ("files", "notes.txt"),
    ("peers --peer peer5", "peer2"),
    ("overlay", "peer5"),
    ("invite", "/p2p/"),
    ("node init --out guest", "guest"),
];

const FAULTS: &[Case] = &[
    ("fault crash peer1", REMOVED),
    ("fault partition peer2,peer5", "peer2, peer5  |  peer3, peer4"),
    ("status", "links are cut"),
    ("fault show", "peer5  peer3,peer4"),
    ("fault heal", "peer2, peer3, peer4, peer5"),
    ("fault delay peer5 5ms", "peer5"),
    ("fault loss peer5 0.01", "peer5"),
    ("fault bandwidth peer5 10Mbit/s", "peer5"),
    ("fault link peer2,peer5 --cut", "peer2, peer5"),
    ("fault omit peer5 --sent 0.1", "peer5"),
    ("fault clock peer5 --ahead 10ms", "peer5"),
    ("fault rest peer5", "peer5"),
    ("fault turn peer5 silent", "peer5"),
    ("fault heal all", "peer5"),
    ("fault pause peer5", "peer5"),
    ("chain --peer peer5", "error: peer5 is paused"),
    ("fault resume peer5", "peer5"),
    ("fault crash peer5", "peer5"),
    ("fault wipe peer5", "peer5"),
    ("fault restart peer5", "peer5"),
    ("scenario export", "peers = 5"),
];

/// They run until they are stopped.
const SERVERS: &[Case] = &[
    ("view --no-open", "http://"),
    ("node --config guest/node.toml", "http://"),
    ("join invitation --out visitor", "http://"),
];

const RESTARTS: &[Case] = &[
    ("down", "4"),
    ("up --detach --nodes 9", "error: this network was created with nodes = 3"),
    (UP, "2k to 6k hashes/s"),
    ("reset --yes", ""),
    ("tx send --from alice --to zoe --amount 7 --wait 1 --peer peer5", "confirmed by peer5"),
];

const ON_DEMAND: &[Case] = &[
    ("node add", "peer3"),
    ("node remove peer1", "peer1"),
    ("mine 2", "2"),
    ("wait agreement", "2 nodes"),
    ("snapshot save two", "two"),
    ("fund miner-peer3 5", "confirmed"),
    ("time forward 1h", "T01:"),
    ("time show", "T01:"),
    ("reorg --depth 1", "1"),
    ("snapshot list", "two"),
    ("snapshot revert two", "two"),
    ("status", "all nodes agree on the tip at height 2"),
    ("up --detach --copy-of net --dir copy", "The API of peer2"),
    ("down --dir copy", "2"),
    ("snapshot remove two", "two"),
    ("fault crash peer2", "peer2"),
    ("mine", "3"),
    ("switch tendermint --validators peer3", "Still down: peer2"),
    ("validator add peer1", REMOVED),
    ("validator remove peer1", REMOVED),
    ("validator list", "peer3"),
    ("fund bob 5", "confirmed"),
];

const ATTACKS: &[Case] = &[
    ("attack double-spend --peer peer1", REMOVED),
    ("attack double-spend --peer peer4", "error: the merchant's node must be a full node"),
    ("attack double-spend --strategy race -z 0 --runs 1", "peer5"),
    ("attack double-spend --strategy partition -z 1 --runs 1", "peer5"),
    ("attack selfish-mining --share 0.3 --blocks 10", "The pool"),
    ("attack flood --rate 20 --for 1s", "peer5"),
    ("attack flood --kind messages --rate 20 --for 1s", "peer5"),
    ("put notes.txt --peer peer5", "peer5"),
    ("attack censor notes.txt --sybils 2 --searches 2", "among 4 nodes"),
];

const ON_STAKE: &[Case] = &[
    ("up --detach --consensus pos --nodes 3", "3 nodes"),
    ("node add", "peer4"),
    ("node remove peer1", "peer1"),
    ("attack grinding --for 2s", "peer2 is paid"),
    ("attack nothing-at-stake --minter peer4 --peer peer2", "error: peer4 has no stake"),
    ("attack nothing-at-stake --minter peer3 --for 2s", "peer3 is paid"),
];

const ON_VOTES: &[Case] = &[
    ("up --detach --consensus pbft --nodes 5 --validators 4", "5 nodes"),
    ("node add --light", "peer6"),
    ("node add", "peer7"),
    ("node remove peer5", "peer5"),
    ("wait quorum", "quorum"),
    ("wait final 1 --peer peer5", "error: peer5 was removed"),
    ("attack double-spend --runs 1 --json", "\"undone\": 1"),
    ("attack equivocation --peer peer5", "error: peer5 was removed"),
];

/// The commands that use no existing network.
const WITHOUT_NETWORK: &str = "attack-search bench classic compare completions conformance diff \
                               man-pages new report run sim swarm tour";

#[test]
fn all_commands_on_a_network_have_a_case() {
    let all = [
        CHANGES, LEDGER, OVERLAYS, FAULTS, SERVERS, RESTARTS, ON_DEMAND, ATTACKS, ON_STAKE,
        ON_VOTES,
    ];
    let as_page = |line: &str| format!("synod {line} ").replace(' ', "-");
    let tried = Vec::from_iter(all.concat().into_iter().map(|(line, _)| as_page(line)));
    // There is a man page for each command, such as `synod-sim-run.1`.
    let net = NetDir::new();
    walk(&net, &[("man-pages .", "")]);
    let pages = fs::read_dir(net.path.with_file_name(".")).expect("the folder exists");
    let name = |page: fs::DirEntry| page.file_name().to_string_lossy().replace(".1", "-");
    let mut commands = Vec::from_iter(pages.flatten().map(name));
    assert!(commands.len() > 60, "{commands:?}");
    commands.retain(|command| !tried.iter().any(|line| line.starts_with(command)));
    commands
        .retain(|command| !WITHOUT_NETWORK.split(' ').any(|it| command.starts_with(&as_page(it))));
    assert!(commands.is_empty(), "give these a case: {commands:?}");
}

#[tokio::test]
async fn commands_work_without_peer1() {
    let net = changed_network();
    for cases in [LEDGER, OVERLAYS, FAULTS] {
        walk(&net, cases);
    }
    let invitation = command(&net, "invite").output().expect("the program runs").stdout;
    fs::write(net.path.with_file_name("invitation"), invitation).expect("a writable folder");
    for case in SERVERS {
        serve(&net, case).await;
    }
    walk(&net, RESTARTS);
    let status = net.run("status");
    let names = Vec::from_iter(list(&status["peers"]).iter().map(|peer| text(&peer["name"])));
    assert_eq!(names, ["peer2", "peer3", "peer4", "peer5"]);
}

#[test]
fn blocks_on_demand_work_without_peer1() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    walk(&net, ON_DEMAND);
}

#[test]
fn a_node_without_a_stake_leaves_blocks_on_demand_to_the_next() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus pos --mine on-demand");
    for line in ["node add", "node set peer1 --miner bob", "node set peer2 --miner miner-peer1"] {
        net.run(line);
    }
    walk(&net, &[("mine 2", "2"), ("status", "all nodes agree on the tip at height 2")]);
    let refusal = net.refuse("reorg --depth 1");
    assert!(refusal.contains("would lose its stake"), "{refusal}");
}

#[test]
fn attacks_on_work_find_their_nodes() {
    let net = changed_network();
    walk(&net, ATTACKS);
    let journal = fs::read_to_string(names::attack_log_path(&net.path));
    let journal = journal.expect("a double spend leaves its journal");
    let step: Value = serde_json::from_str(journal.lines().next().expect("a step")).expect("JSON");
    assert_eq!(step["merchant"], json!(4), "the page knows peer5 by this index");
}

#[test]
fn attacks_on_stake_find_their_nodes() {
    walk(&NetDir::new(), ON_STAKE);
}

#[test]
fn attacks_on_validators_find_their_nodes() {
    let net = NetDir::new();
    walk(&net, ON_VOTES);
    // A fork is a failed check, so the exit code is not 0.
    let output = command(&net, "attack equivocation --json").output().expect("the program runs");
    let report: Value = serde_json::from_slice(&output.stdout).expect("a report");
    assert_eq!(report["forked"], true, "{report:#}");
    assert_eq!(report["colluders"], json!(["peer1", "peer2"]));
}

fn changed_network() -> NetDir {
    let net = NetDir::new();
    let secret = "07".repeat(32);
    for (name, text) in [("notes.txt", "notes"), ("phrase", "a long phrase"), ("secret", &secret)] {
        fs::write(net.path.with_file_name(name), text).expect("a writable folder");
    }
    walk(&net, CHANGES);
    net
}

/// Runs all cases, and then reports those that have failed.
pub(crate) fn walk(net: &NetDir, cases: &[Case]) {
    let mut failures = Vec::new();
    for (line, expected) in cases {
        let output = command(net, line).output().expect("the program runs");
        let printed = [output.stdout, output.stderr].concat();
        let printed = String::from_utf8_lossy(&printed);
        if output.status.success() == expected.starts_with("error") || !printed.contains(expected) {
            failures
                .push(format!("`{line}` must print `{expected}`, {}:\n{printed}", output.status));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Runs a command until it has printed its text.
async fn serve(net: &NetDir, (line, expected): &Case) {
    let path = net.path.with_file_name("output");
    let file = File::create(&path).expect("a writable folder");
    let mut command = command(net, line);
    command.stderr(file.try_clone().expect("the file is open")).stdout(file);
    let mut server = Running(command.spawn().expect("the program runs"));
    wait(&format!("`{line}` to print `{expected}`"), async || {
        let ended = server.0.try_wait().expect("the process can be asked");
        let printed = fs::read_to_string(&path).expect("the file exists");
        assert!(ended.is_none(), "`{line}` has ended: {printed}");
        printed.contains(expected)
    })
    .await;
}

/// A command that runs in the folder around the network's directory.
pub(crate) fn command(net: &NetDir, line: &str) -> Command {
    let mut command = Command::new(program());
    command.args(line.split(' ')).env("SYNOD_DIR", &net.path).env("NO_COLOR", "1");
    command.current_dir(net.path.parent().expect("a folder")).stdin(Stdio::null());
    command
}
