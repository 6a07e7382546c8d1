//! Networks that spread blocks and payments with each gossip protocol.

use std::time::Duration;

use crate::outside::{NetDir, get, text};
use crate::support::{Net, metric, wait};
use synod_localnet::description::settings::Gossip;

/// Checks that payments are confirmed with this gossip protocol and that its messages are counted
/// by kind.
async fn check_gossip(gossip: Gossip) {
    let net = Net::up(4, |settings| settings.gossip = gossip).await;
    let sent = net.synod_json(&["tx", "send", "--from", "alice", "--to", "bob", "--amount", "3"]);
    let id = sent["id"].as_str().expect("an id").parse().expect("a transaction id");
    net.wait_confirmed(id, 1).await;
    let tip = net.wait_same_tip(5).await;
    assert_eq!(tip.supply, Some(tip.supply_scheduled));
    for index in 0..4 {
        let url = format!("http://{}", net.api_address(index));
        for kind in ["push_block", "push_payment"] {
            let count = metric(&url, "synod_messages_", &format!("kind=\"{kind}\"")).await;
            assert!(
                count > 0.0,
                "peer{} must have sent or received a message of the kind {kind}",
                index + 1
            );
        }
        assert_eq!(metric(&url, "libp2p_gossip_", "").await, 0.0, "gossipsub must be off");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_network_with_mesh_gossip_confirms_payments() {
    check_gossip(Gossip::Mesh).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_network_with_flooding_confirms_payments() {
    check_gossip(Gossip::Flood).await;
}

/// Six peers confirm payments, also after two are killed, and get the blocks without downloads.
async fn check_tree(gossip: Gossip) {
    let net = Net::up(6, |settings| settings.gossip = gossip).await;
    pay_and_count(&net, 6).await;
    net.synod_json(&["fault", "crash", "peer5"]);
    net.synod_json(&["fault", "crash", "peer6"]);
    pay_and_count(&net, 4).await;
}

/// Pays, and then waits until these first peers get five blocks in a row by gossip alone.
async fn pay_and_count(net: &Net, peers: usize) {
    let sent = net.synod_json(&["tx", "send", "--from", "alice", "--to", "bob", "--amount", "3"]);
    let id = sent["id"].as_str().expect("an id").parse().expect("a transaction id");
    let clients = &net.clients()[..peers];
    for client in clients {
        let is_confirmed =
            async || client.transaction(id).await.is_ok_and(|it| it.confirmations > 0);
        wait("the payment to be confirmed", is_confirmed).await;
    }
    let sample = async || {
        let mut height = u64::MAX;
        let mut downloads = 0.0;
        for (index, client) in clients.iter().enumerate() {
            height = height.min(net.status(index).await.height.0);
            downloads += metric(client.base(), "synod_messages_received_total", "\"block\"").await;
        }
        (height, downloads)
    };
    let mut first = sample().await;
    wait("five blocks that nobody downloads", async || {
        let (height, downloads) = sample().await;
        if downloads != first.1 {
            first = (height, downloads);
        }
        height >= first.0 + 5
    })
    .await;
    for client in clients {
        let pushed = metric(client.base(), "synod_messages_received_total", "push_block").await;
        assert!(pushed > 0.0, "{} has got no block by gossip", client.base());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broadcast_on_chord_carries_the_ledger() {
    check_tree(Gossip::Chord).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kadcast_carries_the_ledger() {
    check_tree(Gossip::Kadcast).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn plumtree_carries_the_ledger() {
    check_tree(Gossip::Plumtree).await;
}

/// libp2p itself counts the messages of gossipsub.
#[tokio::test(flavor = "multi_thread")]
async fn gossipsub_messages_are_counted_by_topic() {
    let net = Net::up(3, |_| {}).await;
    net.wait_same_tip(3).await;
    let url = format!("http://{}", net.api_address(0));
    wait("blocks to be sent or received", async || {
        metric(&url, "libp2p_gossip_topic_msg_sent_counts_total", "blocks").await
            + metric(&url, "libp2p_gossip_topic_msg_recv_counts_unfiltered_total", "blocks").await
            > 0.0
    })
    .await;
    assert_eq!(
        metric(&url, "synod_messages_", "kind=\"push").await,
        0.0,
        "our own gossip protocols must be off"
    );
}

/// Only the first node mines. It sends nothing, or the others receive nothing.
#[tokio::test(flavor = "multi_thread")]
async fn faults_stop_the_blocks_of_gossipsub_until_they_are_healed() {
    let net = Net::up(2, |settings| settings.block_time = Duration::from_millis(100)).await;
    net.synod_json(&["node", "set", "peer2", "--hash-rate", "0"]);
    for fault in
        ["fault omit peer1 --sent 1", "fault turn peer1 silent", "fault omit peer2 --received 1"]
    {
        net.synod_json(&Vec::from_iter(fault.split(' ')));
        let last_sent = net.status(0).await.height.0;
        wait("further blocks", async || net.status(0).await.height.0 >= last_sent + 4).await;
        assert!(net.status(1).await.height.0 <= last_sent, "blocks have passed `{fault}`");
        net.synod_json(&["fault", "heal"]);
        wait("peer2 to catch up", async || net.status(1).await.height.0 >= last_sent + 4).await;
    }
    for (behaviour, way) in
        [("corrupt", "--gossip mesh"), ("repeat", "--gossip mesh"), ("grinder", "switch pos")]
    {
        let refused = net.synod(&["fault", "turn", "peer1", behaviour]);
        assert!(!refused.status.success(), "{behaviour}");
        assert!(String::from_utf8_lossy(&refused.stderr).contains(way), "{refused:?}");
    }
    assert_eq!(net.client(0).faults().await.expect("the node answers").behaviour, None);
}

/// Peers that start together often dial each other at once. Nobody mines, so only gossip can spread
/// a payment. `SYNOD_SMALL_NETWORKS` sets the number of networks.
#[tokio::test]
async fn every_peer_of_a_small_network_hears_every_other() {
    let networks =
        std::env::var("SYNOD_SMALL_NETWORKS").map_or(6, |count| count.parse().expect("a number"));
    for number in 0..networks {
        let net = NetDir::new();
        let apis = net.up(&format!("--nodes {} --hash-rate 0", 2 + number % 3));
        for (peer, payer) in (1..=apis.len()).zip(["alice", "bob", "carol", "dave"]) {
            let sent =
                net.run(&format!("tx send --from {payer} --to erin --amount 1 --peer peer{peer}"));
            let path = format!("/v1/transactions/{}", text(&sent["id"]));
            let state = format!("all peers of network {number} to hear peer{peer}");
            wait(&state, async || apis.iter().all(|api| get(api, &path)["status"].is_string()))
                .await;
        }
    }
}
