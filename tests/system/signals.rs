//! Signals every command that runs for long, and checks its exit code, its partial results, and
//! that it leaves no process and no temporary file behind.

#[path = "signals/walk.rs"]
mod walk;

use std::process::Command;
use std::time::Duration;

use synod_dht::OverlayKind;
use synod_localnet::description::settings::Consensus;

use self::walk::State::{Blocks, Busy, Computed, Exists, Listening, Nodes, Printed, Restarted};
use self::walk::{Case, Partial, walk};
use crate::support::{Net, program};

/// The commands that end within moments, or after a few requests to each peer.
const SHORT: &str = "\
    bench-connect bench-decode block-show chain completions diff down fault-bandwidth fault-clock \
    fault-crash fault-delay fault-heal fault-link fault-loss fault-omit fault-partition \
    fault-pause fault-rest fault-restart fault-resume fault-show fault-turn fault-wipe find fund \
    invite man-pages mempool new-classic new-engine new-overlay node-init node-set overlay peers \
    put reorg report reset scenario-export sim-list sim-schema snapshot-list snapshot-remove \
    snapshot-revert snapshot-save stake-show time-forward time-show tx-list tx-show tx-sign \
    validator-list wallet-balance wallet-export wallet-import wallet-list wallet-new wallet-show \
    wallet-utxos files wait-agreement wait-final wait-quorum wait-tx tx-bump tx-cancel \
    wallet-history";
/// The commands that leave nodes running, and are signalled in the tests of membership and eras.
const CHANGES: [&str; 5] =
    ["node-add", "node-remove", "switch", "validator-add", "validator-remove"];

/// A report whose field `interrupted` is true.
const REPORT: Partial = Partial::new("/interrupted", "true", "interrupted");
/// The report of an attack.
const ATTACK: Partial = Partial::new("/is_complete", "false", "interrupted");
/// The error of a command that had no result yet.
const NOTHING: Partial = Partial::new("/error/code", "\"interrupted\"", "interrupted");

const SIMULATIONS: [Case; 12] = [
    Case::new("sim run tiny.toml --seed-range 1..=100000000000 --jobs 1", &[Computed])
        .prints(Partial::new("/LAST/interrupted", "true", "interrupted after"))
        .has("/0/outcome/chain/height"),
    Case::new("sim run endless.toml", &[Computed]).prints(REPORT).has("/outcome/chain/height"),
    Case::new("sim run pow-10k", &[Computed]).prints(REPORT),
    Case::new("sim run endless.toml --view --no-open", &[Printed("http")]).succeeds(),
    Case::new("tour lookup --no-open", &[Printed("http")]).succeeds(),
    Case::new("sim replay endless.toml --seed 1", &[Computed]).prints(REPORT),
    Case::new("sim shrink endless.toml --seed 1", &[Computed]).prints(NOTHING),
    Case::new("swarm --seeds 100000000000 --jobs 1", &[Computed]).prints(REPORT),
    Case::new("swarm --overlay chord --seeds 100000000000 --jobs 1", &[Computed]).prints(REPORT),
    Case::new("classic raft-election --seeds 1000000 --jobs 1", &[Computed])
        .prints(REPORT)
        .has("/seeds/runs"),
    Case::new("classic --all --seeds 1000000 --jobs 1", &[Computed]).prints(REPORT),
    // Without a writer, the file can never be opened.
    Case::new("classic --history pipe", &[Listening]).prints(NOTHING),
];

const SIMULATED_ATTACKS: [Case; 6] = [
    Case::new("attack search --consensus pbft --tries 1000000000 --jobs 1", &[Computed])
        .prints(Partial::new("/is_interrupted", "true", "interrupted")),
    Case::new("attack double-spend --sim --runs 10000000 --jobs 1", &[Computed]).prints(ATTACK),
    Case::new("attack double-spend --sim --stake --runs 1000000 --jobs 1", &[Computed])
        .prints(ATTACK),
    Case::new("attack double-spend --sim --strategy race --runs 10000000 --jobs 1", &[Computed])
        .prints(ATTACK),
    Case::new("attack selfish-mining --sim --runs 1000000 --blocks 20000 --jobs 1", &[Computed])
        .prints(ATTACK),
    Case::new("attack grinding --sim --variants 10000 --blocks 20000 --jobs 1", &[Computed])
        .prints(ATTACK),
];

const EXPERIMENTS: [Case; 4] = [
    Case::new("run many.toml --jobs 1", &[Exists("runs/many/latest/cells")])
        .prints(REPORT)
        .has("/summary/cells/0/runs"),
    Case::new("run many.toml --on slurm", &[Exists("submitted")]).prints(REPORT),
    Case::new("compare consensus --repetitions 1000 --jobs 1", &[Computed]).prints(REPORT),
    Case::new("compare search --full --only peers=10000 --jobs 1", &[Computed]).prints(REPORT),
];

const BENCHMARKS: [Case; 4] = [
    Case::new("bench all", &[Computed]).prints(REPORT),
    Case::new("bench grind --duration 1h", &[Computed]).prints(REPORT),
    Case::new("bench simulate", &[Computed]).prints(REPORT),
    Case::new("bench sync", &[Busy]).prints(REPORT),
];

const STARTS: [Case; 3] = [
    Case::new("up --nodes 100 --detach", &[Nodes(3)]).prints(NOTHING),
    Case::new("up --nodes 1", &[Printed("http")]).succeeds(),
    Case::new("sim run pow-small --real", &[Nodes(2)]).prints(NOTHING),
];

/// A signal before the node has answered a payment gives another exit code, so the payments wait
/// for more blocks than can come by chance during one request.
const ON_A_NETWORK: [Case; 8] = [
    // It comes first, before another command spends its UTXO.
    Case::new("tx submit net/signed.tx --wait 1000", &[Listening, Blocks(8)]).prints(NOTHING),
    Case::new("load --rate 20 --duration 99y --out acknowledged", &[Exists("acknowledged")])
        .prints(REPORT)
        .has("/accepted"),
    Case::new("logs peer1 --follow", &[Printed("\n")]).succeeds(),
    Case::new("merchant --address bob", &[Listening, Blocks(4)]).succeeds(),
    Case::new("status --watch", &[Printed("peer1")]).succeeds(),
    Case::new("tx send --from alice --to bob --amount 1 --wait 1000", &[Listening, Blocks(8)])
        .prints(NOTHING),
    Case::new("view --no-open", &[Printed("http")]).succeeds(),
    Case::new("wait height 99999999 --timeout 1h", &[Listening]).prints(NOTHING),
];

const MINE: [Case; 1] =
    [Case::new("mine 10", &[Blocks(1)]).prints(REPORT).has("/blocks/9/height").only_once()];

const NODE: [Case; 2] = [
    Case::new("join net/invitation.toml", &[Printed("/p2p/")]).succeeds(),
    Case::new("node --config net/peer1/node.toml", &[Blocks(1)]).succeeds(),
];

const WITH_OWN_PEERS: [Case; 6] = [
    Case::new("bench agree --duration 1h", &[Nodes(4)]).prints(REPORT),
    Case::new("bench find --duration 1h", &[Nodes(4)]).prints(REPORT),
    Case::new("bench idle --duration 1h", &[Nodes(2)]).prints(REPORT),
    Case::new("bench load --duration 1h", &[Nodes(4)]).prints(REPORT),
    Case::new("compare gossip --real", &[Nodes(2)]).prints(REPORT),
    Case::new("conformance --consensus pbft", &[Nodes(4)]).prints(NOTHING),
];

const ON_WORK: [Case; 3] = [
    Case::new("attack double-spend --share 0.3 -z 1000", &[Nodes(1)]).prints(NOTHING),
    Case::new("attack flood --for 99y", &[Blocks(8)]).prints(ATTACK),
    Case::new("attack selfish-mining --blocks 1000", &[Nodes(1), Blocks(8)]).prints(ATTACK),
];

const ON_STAKE: [Case; 4] = [
    Case::new("attack grinding --for 1h", &[Restarted, Blocks(3)]).prints(ATTACK),
    Case::new("attack nothing-at-stake --for 1h", &[Restarted, Blocks(3)]).prints(ATTACK),
    Case::new("stake lock --wallet alice --amount 10 --wait 1000", &[Blocks(3)]).prints(NOTHING),
    Case::new("stake unlock --wallet alice --amount 1 --wait 1000", &[Blocks(3)]).prints(NOTHING),
];

const ON_A_DHT: [Case; 2] = [
    Case::new("attack censor notes --sybils 2 --for 1h", &[Nodes(3)]).prints(ATTACK),
    Case::new("attack censor notes --sim --nodes 5000 --jobs 1", &[Computed]).prints(ATTACK),
];

const ON_VOTES: [Case; 1] =
    [Case::new("attack equivocation --colluders 1 --for 1h", &[Blocks(1)]).prints(ATTACK)];

#[test]
fn every_command_is_either_signalled_here_or_short() {
    let walked = [
        &SIMULATIONS[..],
        &SIMULATED_ATTACKS,
        &EXPERIMENTS,
        &BENCHMARKS,
        &STARTS,
        &ON_A_NETWORK,
        &MINE,
        &NODE,
        &WITH_OWN_PEERS,
        &ON_WORK,
        &ON_STAKE,
        &ON_A_DHT,
        &ON_VOTES,
    ];
    let lines = walked.into_iter().flatten().map(|case| case.line).chain(SHORT.split(' '));
    let lines = lines.chain(CHANGES);
    let known: Vec<String> = lines.map(|line| format!("synod {line} ").replace(' ', "-")).collect();
    // There is a man page for each command, such as `synod-sim-run.1`.
    let folder = tempfile::tempdir().expect("a temporary folder");
    let written = Command::new(program()).arg("man-pages").arg(folder.path()).status();
    assert!(written.expect("the program runs").success());
    let pages = std::fs::read_dir(folder.path()).expect("the folder exists");
    let name = |page: std::fs::DirEntry| page.file_name().to_string_lossy().replace(".1", "-");
    let mut commands: Vec<String> = pages.flatten().map(name).collect();
    assert!(commands.len() > 60, "{commands:?}");
    commands.retain(|command| !known.iter().any(|line| line.starts_with(command)));
    assert!(commands.is_empty(), "give these a case, or list them in SHORT: {commands:?}");
}

#[tokio::test]
async fn a_signal_ends_simulations_with_their_results_so_far() {
    walk(&SIMULATIONS, None).await;
}

#[tokio::test]
async fn a_signal_ends_simulated_attacks_with_their_results_so_far() {
    walk(&SIMULATED_ATTACKS, None).await;
}

#[tokio::test]
async fn a_signal_ends_experiments_with_their_results_so_far() {
    walk(&EXPERIMENTS, None).await;
}

#[tokio::test]
async fn a_signal_ends_benchmarks() {
    walk(&BENCHMARKS, None).await;
}

#[tokio::test]
async fn a_signal_stops_the_peers_that_a_command_has_started() {
    walk(&STARTS, None).await;
    let net = Net::create(1, |_| {});
    let invitation = net.synod(&["invite"]).stdout;
    std::fs::write(net.network.dir().join("invitation.toml"), invitation).expect("our folder");
    walk(&NODE, Some(&net)).await;
}

#[tokio::test]
async fn a_signal_ends_commands_that_follow_a_network() {
    let net = network(1, Consensus::of("pow")).await;
    let file = net.network.dir().join("signed.tx");
    let sign = ["tx", "sign", "--from", "alice", "--to", "bob", "--amount", "1", "--out"];
    net.synod_json(&[&sign[..], &[file.to_str().expect("UTF-8")]].concat());
    walk(&ON_A_NETWORK, Some(&net)).await;
}

#[tokio::test]
async fn a_signal_ends_the_wait_for_mined_blocks_and_they_are_listed() {
    let net = Net::up(2, |settings| settings.play = Some(Default::default())).await;
    net.synod_json(&["fault", "delay", "all", "10s"]);
    walk(&MINE, Some(&net)).await;
}

#[tokio::test]
async fn a_signal_ends_measurements_of_real_peers() {
    walk(&WITH_OWN_PEERS, None).await;
}

#[tokio::test]
async fn a_signal_ends_attacks_on_real_peers_of_every_engine() {
    walk(&ON_WORK, Some(&network(3, Consensus::of("pow")).await)).await;
    walk(&ON_STAKE, Some(&network(3, Consensus::of("pos")).await)).await;
    walk(&ON_VOTES, Some(&network(4, Consensus::of("pbft")).await)).await;
}

#[tokio::test]
async fn a_signal_ends_a_censorship() {
    let net = Net::up(2, |settings| settings.dht = vec![OverlayKind::KademliaLab]).await;
    walk(&ON_A_DHT, Some(&net)).await;
}

async fn network(nodes: usize, consensus: Consensus) -> Net {
    Net::up(nodes, |settings| {
        settings.consensus = consensus;
        if consensus == Consensus::of("pos") {
            settings.block_time = Duration::from_secs(2);
            // Otherwise an attack could end by itself.
            settings.slasher = false;
        }
    })
    .await
}
