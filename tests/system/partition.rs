//! Network partitions: both sides' chains during the partition and after it heals.

use synod_localnet::description::settings::Consensus;

use crate::support::{Net, wait};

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
    let net = Net::up(4, |settings| settings.consensus = Consensus::Pbft).await;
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

fn pay(net: &Net, from: &str, peer: &str) -> synod_ledger::TxId {
    let sent = net.synod_json(&[
        "tx", "send", "--from", from, "--to", "carol", "--amount", "1", "--peer", peer,
    ]);
    sent["id"].as_str().expect("an id").parse().expect("a transaction id")
}
