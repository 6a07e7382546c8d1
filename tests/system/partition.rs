//! Network partitions: both sides' chains during the partition and after it heals.

use std::process::{Command, Stdio};
use std::time::Duration;

use synod_localnet::description::settings::Consensus;

use crate::support::{Net, Running, program, wait};

#[tokio::test(flavor = "multi_thread")]
async fn two_halves_fork_and_converge_after_the_partition_heals() {
    let net = Net::up(4, |_| {}).await;
    let before = net.wait_same_tip(2).await;
    net.synod_json(&["fault", "partition", "peer1,peer2|rest"]);

    let first_id = pay(&net, "alice", "peer1");
    let second_id = pay(&net, "bob", "peer3");
    wait("both halves to mine three blocks of their own", async || {
        let first = net.status(0).await;
        let second = net.status(2).await;
        let is_forked = first.tip != second.tip;
        is_forked && first.height.0 >= before.height.0 + 3 && second.height.0 >= before.height.0 + 3
    })
    .await;
    let first = net.status(0).await;
    let second = net.status(2).await;
    assert!(
        net.client(2).transaction(first_id).await.is_err(),
        "the payment must not cross the partition"
    );
    assert!(
        net.client(0).transaction(second_id).await.is_err(),
        "the payment must not cross the partition"
    );

    net.synod_json(&["fault", "heal"]);
    let healed = net.wait_same_tip(first.height.0.max(second.height.0) + 1).await;
    for id in [first_id, second_id] {
        net.wait_confirmed(id, 1).await;
    }
    assert_eq!(healed.supply, Some(healed.supply_scheduled), "the supply must follow the schedule");
}

/// In a partition, three of four validators keep confirming payments. A payment that is sent to the
/// fourth waits until the partition heals.
#[tokio::test(flavor = "multi_thread")]
async fn validators_with_a_quorum_continue_and_a_minority_waits() {
    let net = Net::up(4, |settings| settings.consensus = Consensus::of("pbft")).await;
    let id = pay(&net, "alice", "peer1");
    net.wait_confirmed(id, 1).await;
    net.synod_json(&["fault", "partition", "peer4|rest"]);

    let quorum_id = pay(&net, "alice", "peer1");
    let minority_id = pay(&net, "bob", "peer4");
    let is_confirmed = async |index: usize, id| {
        net.client(index).transaction(id).await.is_ok_and(|info| info.confirmations > 0)
    };
    wait("the quorum to confirm a payment", async || is_confirmed(2, quorum_id).await).await;
    assert!(!is_confirmed(3, quorum_id).await, "the payment must not cross the partition");
    assert!(!is_confirmed(3, minority_id).await, "a single validator must not confirm a payment");

    net.synod_json(&["fault", "heal"]);
    for id in [quorum_id, minority_id] {
        net.wait_confirmed(id, 1).await;
    }
    let healed = net.wait_same_tip(2).await;
    assert_eq!(healed.supply, Some(healed.supply_scheduled), "the supply must follow the schedule");
}

/// Only `peer1` mines. The external node is connected when the partition begins, and connects again
/// after it and `peer1` have restarted.
#[tokio::test(flavor = "multi_thread")]
async fn an_external_node_is_on_the_last_side_and_does_not_bridge_a_partition() {
    let net = Net::up(2, |settings| settings.block_time = Duration::from_millis(100)).await;
    net.synod_json(&["node", "set", "peer2", "--hash-rate", "0"]);
    let folder = net.folder.path().join("carl");
    net.synod_json(&["node", "init", "--out", folder.to_str().expect("a UTF-8 path")]);
    let start_external = || {
        let mut command = Command::new(program());
        command.args(["node", "--config"]).arg(folder.join("node.toml"));
        Running(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("it starts"))
    };
    let height = async |index| net.status(index).await.height.0;
    let external = start_external();
    wait("the external node to connect", async || {
        net.status(0).await.peers == 2 && net.status(1).await.peers == 2
    })
    .await;

    net.synod_json(&["fault", "partition", "peer1|peer2"]);
    let last_sent = height(0).await;
    wait("further blocks", async || height(0).await >= last_sent + 4).await;
    assert!(height(1).await <= last_sent, "blocks have crossed the partition");

    drop(external);
    net.synod_json(&["fault", "restart", "peer1"]);
    let _external = start_external();
    let restarted_at = height(0).await;
    wait("further blocks", async || height(0).await >= restarted_at + 8).await;
    assert_eq!(net.status(0).await.peers, 0);
    assert!(height(1).await <= last_sent, "blocks have crossed the partition");

    // A new node is no external one, and is cut off from those as its side is.
    net.synod_json(&["node", "add", "--beside", "peer1"]);
    let shown = net.synod_json(&["fault", "show"]);
    assert_eq!(shown["peers"][2]["faults"]["cut_external"], true, "{shown}");

    net.synod_json(&["fault", "heal"]);
    wait("all to reach peer1", async || net.status(0).await.peers == 3).await;
    wait("peer2 to catch up", async || height(1).await > restarted_at).await;
}

fn pay(net: &Net, from: &str, peer: &str) -> synod_ledger::TxId {
    let sent = net.synod_json(&[
        "tx", "send", "--from", from, "--to", "carol", "--amount", "1", "--peer", peer,
    ]);
    sent["id"].as_str().expect("an id").parse().expect("a transaction id")
}
