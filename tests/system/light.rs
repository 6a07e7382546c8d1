//! Blocks and payments as shared content, and light peers, which store only headers and fetch
//! blocks from other peers.

use std::time::Duration;

use synod_dht::OverlayKind;
use synod_ledger::{Amount, BlockId, Height, PaymentBuilder, State, Tx};
use synod_localnet::control::reconfigure;
use synod_localnet::description::NodeId;
use synod_localnet::description::settings::{Consensus, Settings};
use synod_localnet::process::STOP_GRACE;
use synod_node::api::client::Client;
use synod_node::api::types::{
    AddressQuery, BlockRef, FetchRequest, FindQuestion, FindRequest, MempoolQuery, PaymentInfo,
    TransactionStatus,
};
use synod_node::config::load_genesis;

use crate::bad_input::alice;
use crate::support::{Net, wait};

/// Sends a payment from Alice to Bob with `synod tx send` and returns its id.
fn pay(net: &Net, peer: &str) -> synod_ledger::TxId {
    let sent = net.synod_json(&[
        "tx", "send", "--from", "alice", "--to", "bob", "--amount", "3", "--peer", peer,
    ]);
    sent["id"].as_str().expect("an id").parse().expect("a transaction id")
}

/// Makes a payment from Alice to herself with one of her genesis coins.
fn payment(net: &Net) -> Tx {
    let genesis = load_genesis(&net.network.genesis_path()).expect("the network's genesis");
    let owner = alice(net);
    let (outpoint, coin) = State::genesis(&genesis).coins_of(&owner.address())[0];
    let payment = PaymentBuilder::new(genesis.chain_id()).spend(outpoint, coin, &owner);
    payment
        .pay(owner.address(), Amount::from_coins(1))
        .fee(Amount(2_000))
        .build(owner.address())
        .expect("enough money")
}

/// Waits until a light peer can fetch the block at this height, and compares it with the block of a
/// full peer.
async fn check_fetched_block(net: &Net, index: usize, height: Height) -> BlockId {
    let full = net.client(0).block(BlockRef::Height(height)).await.expect("a block at this height");
    wait("the light peer to fetch a block", async || {
        net.client(index).block(BlockRef::Id(full.summary.id)).await.is_ok()
    })
    .await;
    let read =
        net.client(index).block(BlockRef::Id(full.summary.id)).await.expect("the block once more");
    assert_eq!(
        (&read.summary, read.root, &read.coinbase),
        (&full.summary, full.root, &full.coinbase)
    );
    let mut transactions = full.transactions;
    transactions.iter_mut().for_each(|transaction| forget_amounts(&mut transaction.payment));
    assert_eq!(read.transactions, transactions);
    full.summary.id
}

/// A light peer does not know what the coins were worth that a payment spends.
fn forget_amounts(payment: &mut PaymentInfo) {
    payment.inputs.iter_mut().for_each(|input| input.amount = None);
}

/// Checks that a light peer refuses requests for coins and pending payments.
async fn check_refusals(client: &Client) {
    let address = "syn1glhphlst8c52rxj4k5fy6deklr87arwpzhvdra".parse().expect("an address");
    let error = client
        .address(address, AddressQuery { coins: None })
        .await
        .expect_err("a light peer has no coins");
    assert!(error.to_string().contains("stores headers only"), "{error}");
    let error =
        client.mempool(MempoolQuery { limit: None }).await.expect_err("a light peer has no pool");
    assert!(error.to_string().contains("stores headers only"), "{error}");
}

/// Full peers share blocks and payments as content, and every overlay finds them.
#[tokio::test(flavor = "multi_thread")]
async fn every_overlay_finds_blocks_and_payments() {
    let configure = |settings: &mut Settings| {
        settings.dht = OverlayKind::DHTS.to_vec();
        settings.search = OverlayKind::SEARCHES.to_vec();
    };
    let net = Net::up(5, configure).await;
    let id = pay(&net, "peer2");
    net.wait_confirmed(id, 1).await;
    let info = net.client(0).transaction(id).await.expect("a known payment");
    let block = info.block.expect("a confirmed payment");
    for mode in OverlayKind::BUILT_IN {
        for (name, word) in [(block.0.to_string(), "block"), (id.0.to_string(), "payment")] {
            let request = FindRequest {
                mode,
                question: FindQuestion::Name(name.clone()),
                ttl: 0,
                wanted: None,
                replicas: None,
                read: None,
            };
            wait(&format!("{} to find the {word}", mode.node_name()), async || {
                let answer = net.client(4).find(&request).await.expect("a search ends");
                let Some(hit) = answer.hits.first() else { return false };
                assert_eq!(
                    (hit.item.name.as_str(), hit.item.keywords.contains(word)),
                    (name.as_str(), true)
                );
                let fetch =
                    FetchRequest { item: hit.item.clone(), holders: vec![hit.holder.clone()] };
                // `fetch` checks the content's hash.
                net.client(4)
                    .fetch(&fetch)
                    .await
                    .is_ok_and(|(content, _)| content.len() as u64 == hit.item.bytes)
            })
            .await;
        }
    }
}

/// On a proof-of-work chain, a light peer follows the headers, fetches blocks and payments from
/// full peers and forwards its user's payments. It keeps its headers after a kill, and can become a
/// full peer with the same store.
#[tokio::test(flavor = "multi_thread")]
async fn a_light_peer_reads_submits_and_verifies_payments_and_can_become_full() {
    const LIGHT: usize = 3;
    let configure = |settings: &mut Settings| {
        settings.light = 1;
        settings.dht = OverlayKind::DHTS.to_vec();
    };
    let mut net = Net::up(LIGHT + 1, configure).await;
    let tip = net.wait_same_tip(3).await;
    let status = net.status(LIGHT).await;
    assert!(status.light && status.supply.is_none(), "{status:?}");
    assert!(!tip.light && tip.supply.is_some(), "{tip:?}");
    check_refusals(&net.client(LIGHT)).await;
    let error =
        net.client(LIGHT).chain(Default::default()).await.expect_err("a light peer has no blocks");
    assert!(error.to_string().contains("stores headers only"), "{error}");
    check_fetched_block(&net, LIGHT, Height(2)).await;

    // The light peer forwards a payment to full peers.
    let tx = payment(&net);
    let id = net.client(LIGHT).submit(&tx).await.expect("a well-formed payment").id;
    net.wait_confirmed(id, 2).await;
    let full = net.client(0).transaction(id).await;
    let light = net.client(LIGHT).transaction(id).await;
    let mut full = full.expect("a confirmed payment");
    let light = light.expect("a payment fetched from other peers");
    full.payment.iter_mut().for_each(forget_amounts);
    assert_eq!(light.status, TransactionStatus::Confirmed);
    assert_eq!((light.block, light.height, light.index), (full.block, full.height, full.index));
    assert_eq!(
        (light.payment, light.proof),
        (full.payment, full.proof),
        "the light peer must return the same payment and proof"
    );

    net.network.kill(NodeId(LIGHT)).await.expect("a running peer");
    net.start(&[LIGHT]).await;
    let restarted = net.status(LIGHT).await;
    assert!(
        restarted.height >= full.height.expect("a confirmed payment"),
        "the light peer must keep its headers: {restarted:?}"
    );
    net.wait_same_tip(restarted.height.0 + 1).await;

    // The light peer restarts as a full peer. It still has the headers, and fetches the blocks'
    // bodies.
    let all_peers: Vec<usize> = (0..=LIGHT).collect();
    let _ =
        net.network.stop(&Vec::from_iter(all_peers.iter().copied().map(NodeId)), STOP_GRACE).await;
    let settings = Settings { light: 0, ..net.network.description().settings() };
    let full = net.network.description().with_settings(&settings).expect("valid settings");
    reconfigure::reconfigure(&mut net.network, full).expect("a stopped network");
    net.start(&all_peers).await;
    let tip = net.wait_same_tip(restarted.height.0 + 2).await;
    let upgraded = net.status(LIGHT).await;
    assert!(
        !upgraded.light && upgraded.supply == Some(upgraded.supply_scheduled),
        "{upgraded:?}; first peer: {tip:?}"
    );
}

/// On a PBFT chain, a light peer knows from a header's certificate that a payment is final.
#[tokio::test(flavor = "multi_thread")]
async fn a_light_peer_of_a_pbft_chain_knows_that_a_payment_is_final() {
    const LIGHT: usize = 4;
    let configure = |settings: &mut Settings| {
        settings.consensus = Consensus::of("pbft");
        settings.light = 1;
        settings.dht = vec![OverlayKind::KademliaLibp2p];
    };
    let net = Net::up(LIGHT + 1, configure).await;
    let id = pay(&net, "peer1");
    net.wait_confirmed(id, 1).await;
    let read = net.client(LIGHT).transaction(id).await.expect("a known payment");
    assert!(read.is_final, "{read:?}");
    check_fetched_block(&net, LIGHT, read.height.expect("a confirmed payment")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wait_at_a_light_peer_without_a_dht_fails_at_once() {
    let net = Net::up(2, |settings| settings.light = 1).await;
    let file = net.folder.path().join("signed.tx");
    let file = file.to_str().expect("a UTF-8 path");
    let sign = ["tx", "sign", "--from", "alice", "--to", "bob", "--amount", "1", "--out", file];
    net.synod_json(&sign);
    let output =
        net.synod(&["tx", "submit", file, "--peer", "peer2", "--wait", "1", "--timeout", "1m"]);
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(text.contains("peer2 has accepted it, but is a light client without a DHT"), "{text}");
    assert_eq!(output.status.code(), Some(9));
    assert_eq!(net.synod_json(&["tx", "submit", file, "--peer", "peer2"])["known"], true);
}

/// Neither validators nor peers of a proof-of-stake chain can be light, and a network needs a full
/// peer.
#[tokio::test(flavor = "multi_thread")]
async fn light_mode_is_refused_where_it_cannot_work() {
    let net = Net::create(1, |settings| {
        settings.consensus = Consensus::of("pos");
        settings.block_time = Duration::from_secs(2);
    });
    let config = net.network.config_path(NodeId(0));
    let config = config.to_str().expect("a UTF-8 path");
    let output = net.synod(&["node", "--config", config, "--light"]);
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        text.contains("proves nothing there without the UTXOs") && text.contains("as a full node"),
        "{text}"
    );
    assert_eq!(output.status.code(), Some(3));

    let net = Net::create(4, |settings| settings.consensus = Consensus::of("pbft"));
    let config = net.network.config_path(NodeId(0));
    let output =
        net.synod(&["node", "--config", config.to_str().expect("a UTF-8 path"), "--light"]);
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(text.contains("it is a validator of its chain"), "{text}");
    assert_eq!(output.status.code(), Some(3));

    let folder = tempfile::tempdir().expect("a temporary folder");
    let dir = folder.path().join("net");
    for args in
        [["--nodes", "2", "--light-clients", "2"], ["--consensus", "pos", "--light-clients", "1"]]
    {
        let output = crate::support::synod_in(&dir, &[&["up", "--detach"], &args[..]].concat());
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(text.contains("light"), "{text}");
        assert_eq!(output.status.code(), Some(3), "{text}");
    }
}
