//! Blocks and transactions that a light client fetches from honest and Byzantine peers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use serde_json::Value;
use synod_consensus::light::{Command, Limits, Params};
use synod_consensus::{GossipItem as Gossiped, Light};
use synod_dht::content::hash_of;
use synod_dht::overlay::{Cost, Failure};
use synod_dht::search::Item;
use synod_dht::{Contact, ContentRouting, Id, Identity, Node, content_routing};
use synod_ledger::Block;
use synod_machine::{Bytes, Counters, Host, Input, PeerId as Handle, Protocol, Time, wire};
use synod_node::content_requests::{ContentRequest, FetchResult, FindHit, FindResult};
use synod_node::driver::OverlayTraffic;
use synod_node::handle::{DriverRequest, NodeHandle, OverlaysView, PeerNames, View};
use synod_node::ledger_items::{SharedPayment, block_item, payment_item};
use synod_node::net::PeerId;

use super::history::block_by_bob;
use crate::testing::{ALICE, Disk, NEIGHBOUR, app, call, chain, code, coin, node_info, pay};

const OWN: Node = Node { id: Id::ZERO, peer: Handle(0) };

struct NoPeers;

impl PeerNames for NoPeers {
    fn own(&self) -> Node {
        OWN
    }

    fn node(&self, _: Handle) -> Option<Node> {
        None
    }

    fn peer(&self, _: Handle) -> Option<PeerId> {
        None
    }
}

/// A light client that knows the headers of `blocks`.
fn light(blocks: &[Block]) -> Host<Light> {
    let params = Params::new(chain(), Limits::default()).expect("the chain uses proof of work");
    let mut host =
        Host::start(Light::restore(params, std::iter::empty()), Time::from_secs(100), |_| {});
    host.step(Time::from_secs(100), Input::PeerUp(Handle(1)), |_| {});
    for block in blocks {
        let command = Command::Gossip {
            id: block.id().0,
            from: Handle(1),
            item: Gossiped::Block(block.clone()),
        };
        host.step(Time::from_secs(100), Input::Command(command), |_| {});
    }
    host
}

fn overlays() -> ContentRouting {
    let params = content_routing::Params {
        begin_after: Duration::ZERO,
        chord: None,
        contact: Contact { identity: Identity(Bytes::ZERO), addresses: Vec::new() },
        flood: None,
        index: None,
        kademlia: None,
        own: OWN,
        records: content_routing::QUORUM,
        superpeer: None,
    };
    ContentRouting::restore(params, std::iter::empty())
}

/// Items that other nodes share or claim to share.
#[derive(Default)]
struct Shared {
    items: Vec<Item>,
    contents: BTreeMap<Bytes<32>, Vec<u8>>,
}

impl Shared {
    /// Shares `content` under the name and keywords of `item`, even if it is not that item's
    /// content.
    fn add_as(&mut self, item: Option<Item>, content: Vec<u8>) {
        let item = item.expect("the name and keywords are valid");
        let named = Item { hash: hash_of(&content), bytes: content.len() as u64, ..item };
        self.contents.insert(named.hash, content);
        self.items.push(named);
    }
}

/// A handle of a light client that finds the items of `shared`, or has no overlay if `shared` is
/// `None`.
fn handle(blocks: &[Block], shared: Option<Shared>) -> NodeHandle {
    let light = light(blocks);
    let machine = overlays();
    let send = move |request| {
        match request {
            DriverRequest::Query(question) => {
                let counters = Counters::default();
                let node = node_info();
                let names = NoPeers;
                let overlays = OverlaysView {
                    machine: &machine,
                    libp2p: true,
                    names: &names,
                    traffic: &OverlayTraffic::default(),
                };
                let overlays = shared.is_some().then_some(overlays);
                question(&View { overlays, ..View::light(light.protocol(), &counters, &node) });
            }
            DriverRequest::Discovery(ContentRequest::Find { question, reply, .. }) => {
                let shared = shared.as_ref().expect("a peer without overlays does not search");
                let peer: PeerId = NEIGHBOUR.parse().expect("a peer id");
                let hits = shared.items.iter().filter(|item| question.is_answered_by(item));
                let hits: Vec<FindHit> =
                    hits.map(|item| FindHit { item: item.clone(), peer }).collect();
                let result = if hits.is_empty() { Err(Failure::NotFound) } else { Ok(hits) };
                reply
                    .send(FindResult { result, cost: Cost::default(), alarm: None })
                    .expect("the caller waits");
            }
            DriverRequest::Discovery(ContentRequest::Fetch { item, holders, reply }) => {
                let content = shared.as_ref().and_then(|shared| shared.contents.get(&item.hash));
                let result =
                    content.map(|content| (content.clone(), holders[0])).ok_or(Failure::NotFound);
                reply
                    .send(FetchResult { result, cost: Cost::default() })
                    .expect("the caller waits");
            }
            other => panic!("unexpected request {other:?}"),
        }
        Ok(())
    };
    NodeHandle::new(send, Arc::new(Disk::default()))
}

async fn get(handle: NodeHandle, path: &str) -> (u16, Value) {
    let (router, _stop) = app(handle);
    let (status, _, body) = call(&router, "GET", path, Body::empty(), &[]).await;
    (status.as_u16(), body)
}

/// Two blocks of the chain, the first with a transaction, and a competing first block that spends
/// the same UTXO.
fn blocks() -> [Block; 3] {
    let first = block_by_bob(chain().id(), 1, vec![pay(ALICE, coin(ALICE, 0), 20)]);
    let second = block_by_bob(first.id(), 2, Vec::new());
    let competing = block_by_bob(chain().id(), 1, vec![pay(ALICE, coin(ALICE, 0), 30)]);
    [first, second, competing]
}

#[tokio::test]
async fn a_light_peer_fetches_blocks_and_ignores_false_ones() {
    let [first, second, competing] = blocks();
    let mut shared = Shared::default();
    let false_contents = [b"no block".to_vec(), wire::encode(&second), wire::encode(&competing)];
    for content in false_contents {
        shared.add_as(block_item(&first), content);
    }
    // A block with the right header and other transactions.
    let swapped =
        Block::new(first.header().clone(), first.coinbase().clone(), competing.payments().to_vec());
    shared.add_as(block_item(&first), wire::encode(&swapped));
    let false_hashes = shared.contents.keys().copied().collect::<BTreeSet<_>>();
    let valid = wire::encode(&first);
    shared.add_as(block_item(&first), valid.clone());
    assert_eq!((false_hashes.len(), false_hashes.contains(&hash_of(&valid))), (4, false));
    let chain = [first.clone(), second];
    for path in [format!("/v1/blocks/{}", first.id()), "/v1/blocks/1".to_owned()] {
        let light = handle(
            &chain,
            Some(Shared { items: shared.items.clone(), contents: shared.contents.clone() }),
        );
        let (status, body) = get(light, &path).await;
        assert_eq!((status, &body["confirmations"]), (200, &Value::from(2)), "{body}");
        assert_eq!(body["transactions"][0]["id"], first.payments()[0].id().to_string());
    }
    // Without the valid item, the answer says what is wrong with the others.
    shared.items.pop();
    let (status, body) = get(handle(&chain, Some(shared)), "/v1/blocks/1").await;
    assert_eq!((status, code(&body)), (404, "unread"));
    let message = body["error"]["message"].as_str().expect("a message");
    for part in ["malformed", " instead", "body has the Merkle root"] {
        assert!(message.contains(part), "{part}: {message}");
    }
}

#[tokio::test]
async fn a_light_peer_accepts_only_payments_with_a_valid_proof() {
    let [first, second, competing] = blocks();
    let tx = first.payments()[0].clone();
    let path = format!("/v1/transactions/{}", tx.id());
    let chain = [first.clone(), second];
    let proven = SharedPayment::of(&first, 0).expect("the block has a payment");
    let share = |payment: &SharedPayment| {
        let mut shared = Shared::default();
        shared.add_as(payment_item(&first, &proven), wire::encode(payment));
        Some(shared)
    };
    let (status, body) = get(handle(&chain, share(&proven)), &path).await;
    assert_eq!(
        (status, &body["status"], &body["confirmations"]),
        (200, &"confirmed".into(), &2.into()),
        "{body}"
    );
    assert_eq!((&body["block"], &body["index"]), (&first.id().to_string().into(), &1.into()));

    let other = SharedPayment::of(&competing, 0).expect("the block has a payment");
    let false_contents = [
        (other.clone(), " instead"),
        (SharedPayment { block: competing.id(), ..proven.clone() }, "is not known"),
        (
            SharedPayment { proof: other.proof, block: chain[1].id(), ..proven.clone() },
            "does not lead to",
        ),
    ];
    for (content, part) in false_contents {
        let (status, body) = get(handle(&chain, share(&content)), &path).await;
        assert_eq!((status, code(&body)), (404, "unread"));
        assert!(
            body["error"]["message"].as_str().is_some_and(|message| message.contains(part)),
            "{body}"
        );
    }
}

#[tokio::test]
async fn a_light_peer_reports_what_it_cannot_answer() {
    let [first, second, _] = blocks();
    let chain = [first.clone(), second];
    let address = crate::testing::address(ALICE);
    let table: [(String, u16, &str); 7] = [
        (format!("/v1/addresses/{address}"), 409, "light"),
        ("/v1/conflicted".into(), 409, "light"),
        ("/v1/mempool".into(), 409, "light"),
        ("/v1/chain".into(), 409, "light"),
        ("/v1/blocks/1".into(), 409, "no_overlay"),
        ("/v1/blocks/9".into(), 404, "unknown_block"),
        (format!("/v1/transactions/{}", first.payments()[0].id()), 409, "no_overlay"),
    ];
    for (path, expected_status, expected_code) in table {
        let (status, body) = get(handle(&chain, None), &path).await;
        assert_eq!((status, code(&body)), (expected_status, expected_code), "{path}: {body}");
    }
    let (status, body) = get(handle(&chain, None), "/v1/status").await;
    assert_eq!(
        (status, &body["light"], &body["height"], &body["supply"]),
        (200, &true.into(), &2.into(), &Value::Null)
    );
    let (_, body) = get(handle(&chain, None), "/v1/headers/1").await;
    assert_eq!(body[0]["id"], first.id().to_string());
    let (_, body) = get(handle(&chain, None), "/metrics").await;
    let page = body.as_str().expect("a text");
    assert!(page.contains("synod_chain_height 2") && !page.contains("synod_mempool"), "{page}");
    let (_, body) = get(handle(&chain, Some(Shared::default())), "/v1/blocks/1").await;
    assert_eq!(code(&body), "unread", "the error for a block that no peer shares");
}
