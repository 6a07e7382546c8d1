//! Peers that are killed at random times lose no acknowledged payment.

use std::collections::BTreeSet;
use std::time::Duration;

use synod_ledger::TxId;
use synod_localnet::description::NodeId;
use synod_localnet::description::settings::{Consensus, Settings};
use synod_machine::Rng;

use crate::support::{Net, PATIENCE, program, wait};

/// The number of kills by default; `scripts/chaos` uses fifty.
const KILLS: usize = 3;
const PEERS: usize = 4;

#[tokio::test(flavor = "multi_thread")]
async fn killed_peers_lose_no_acknowledged_payment() {
    check_no_payment_is_lost(Consensus::of("pow")).await;
}

/// A minter stores what it signed last, so that it does not sign twice after a restart and is not
/// slashed.
#[tokio::test(flavor = "multi_thread")]
async fn killed_minters_lose_no_acknowledged_payment() {
    check_no_payment_is_lost(Consensus::of("pos")).await;
}

/// The killed validators are chosen at random and can be primaries.
#[tokio::test(flavor = "multi_thread")]
async fn killed_validators_lose_no_acknowledged_payment() {
    check_no_payment_is_lost(Consensus::of("pbft")).await;
}

async fn check_no_payment_is_lost(consensus: Consensus) {
    let kills = env_number("SYNOD_KILLS").unwrap_or(KILLS);
    let seed = env_number("SYNOD_SEED").map_or(1, |seed| seed as u64);
    println!(
        "replay: SYNOD_SEED={seed} SYNOD_KILLS={kills} cargo test -p synod --test system chaos -- \
         --nocapture"
    );
    let mut rng = Rng::new(seed, 0, "chaos");
    let mut net = Net::up(PEERS, |settings| configure(settings, consensus)).await;
    let out = net.folder.path().join("acknowledged.jsonl");
    let mut load = tokio::process::Command::new(program())
        .args(["load", "--rate", "20", "--duration", "1h", "--clients", "4", "--json", "--out"])
        .arg(&out)
        .env("SYNOD_DIR", net.network.dir())
        .stdout(std::process::Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .expect("the load starts");
    wait("the first acknowledged payments", async || acknowledged_ids(&out).len() > 20).await;

    for kill in 0..kills {
        let index = rng.below(PEERS as u64) as usize;
        let before = acknowledged_ids(&out).len();
        // The kill comes at a random time, in any state of the peer.
        tokio::time::sleep(Duration::from_millis(rng.below(1_500))).await;
        net.network.kill(NodeId(index)).await.expect("the peer was running");
        net.start(&[index]).await;
        wait("payments to continue", async || acknowledged_ids(&out).len() > before + 5).await;
        println!("kill {} of {kills}: {}", kill + 1, net.network.nodes()[NodeId(index)].name);
    }
    let pid = nix::unistd::Pid::from_raw(
        i32::try_from(load.id().expect("the load runs")).expect("a pid"),
    );
    nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGINT).expect("the load runs");
    tokio::time::timeout(PATIENCE, load.wait())
        .await
        .expect("the load ends in time")
        .expect("an exit status");

    let ids = acknowledged_ids(&out);
    println!("{} acknowledged payments", ids.len());
    assert!(ids.len() > kills * 5, "expected more than {} payments, got {}", kills * 5, ids.len());
    for &id in &ids {
        net.wait_confirmed(id, 1).await;
    }
    let status = net.wait_same_tip(1).await;
    assert_eq!(status.supply, Some(status.supply_scheduled), "the supply must follow the schedule");
}

fn configure(settings: &mut Settings, consensus: Consensus) {
    settings.consensus = consensus;
    if consensus == Consensus::of("pos") {
        settings.block_time = Duration::from_secs(2); // The shortest block time of proof of stake.
    }
}

fn env_number(variable: &str) -> Option<usize> {
    std::env::var(variable).ok()?.parse().ok()
}

/// Returns the ids of the acknowledged payments from the output of `synod load`. Ignores an
/// incomplete last line.
pub(crate) fn acknowledged_ids(path: &std::path::Path) -> BTreeSet<TxId> {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let complete = text.rsplit_once('\n').map_or("", |(complete, _)| complete);
    complete
        .lines()
        .filter_map(|line| {
            let value: serde_json::Value = serde_json::from_str(line).ok()?;
            value["id"].as_str()?.parse().ok()
        })
        .collect()
}
