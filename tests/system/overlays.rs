//! DHTs and search overlays on real peers: they find shared items. The DHTs do so even after a
//! quarter of the peers is killed at once.

use std::collections::BTreeSet;

use synod_dht::OverlayKind;
use synod_localnet::description::NodeId;
use synod_localnet::description::settings::Settings;
use synod_node::api::types::{
    FetchRequest, FindAnswer, FindQuestion, FindRequest, ItemInfo, LookupRequest, NewItem,
    OverlaysInfo,
};

use crate::support::{Net, synod_in, wait};

/// The DHTs. They store records on several peers, so that a record survives its publisher.
const DHTS: [OverlayKind; 3] =
    [OverlayKind::Chord, OverlayKind::KademliaLibp2p, OverlayKind::KademliaLab];

fn enable_all_overlays(settings: &mut Settings) {
    settings.hash_rate = 0; // These tests need no blocks.
    settings.dht = OverlayKind::DHTS.to_vec();
    settings.search = OverlayKind::SEARCHES.to_vec();
}

async fn overlays(net: &Net, index: usize) -> OverlaysInfo {
    net.client(index).overlays().await.expect("a peer with overlays")
}

/// Whether a peer has joined every overlay and published all items that it shares.
fn is_settled(overlays: &OverlaysInfo, peer_count: usize) -> bool {
    // By default, a Chord node keeps 8 successors, and every node looks for at least 4 neighbours.
    let chord = overlays.chord.as_ref().is_some_and(|chord| {
        chord.member
            && chord.predecessor.is_some()
            && chord.successors.len() == (peer_count - 1).min(8)
    });
    let kademlia = overlays.kademlia_lab.as_ref().is_some_and(|kademlia| kademlia.member);
    let flood = overlays
        .flood
        .as_ref()
        .is_some_and(|neighbours| neighbours.len() >= (peer_count - 1).min(4));
    let superpeer = overlays
        .superpeer
        .as_ref()
        .is_some_and(|role| role.superpeer || !role.superpeers.is_empty());
    let index = overlays.index.is_some_and(|index| index.server || index.registrations == 1);
    chord && kademlia && flood && superpeer && index && overlays.unpublished == 0
}

async fn wait_settled(net: &Net, indices: &[usize]) {
    for &index in indices {
        let state = format!("peer{} to join every overlay", index + 1);
        wait(&state, async || is_settled(&overlays(net, index).await, net.network.nodes().count()))
            .await;
    }
}

async fn find(net: &Net, index: usize, mode: OverlayKind, question: FindQuestion) -> FindAnswer {
    let request = FindRequest { mode, question, ttl: 0, wanted: None, replicas: None, read: None };
    net.client(index).find(&request).await.expect("an answer with hits or a reason")
}

/// Asks once at each of three peers that lack the item with this number, and returns the answers
/// with hits by the peer's index. A single search may give up on a slow peer, and must say why.
async fn find_at_three(
    net: &Net,
    number: usize,
    mode: OverlayKind,
    question: FindQuestion,
) -> Vec<(usize, FindAnswer)> {
    let mut found = Vec::new();
    let mut failures = Vec::new();
    for offset in [2, 4, 7] {
        let searcher = (number + offset) % net.network.nodes().count();
        let answer = find(net, searcher, mode, question.clone()).await;
        assert_eq!(answer.failure.is_some(), answer.hits.is_empty(), "{answer:?}");
        match answer.failure {
            Some(failure) => failures.push(failure),
            None => found.push((searcher, answer)),
        }
    }
    assert!(!found.is_empty(), "{} must find {question:?}: {failures:?}", mode.node_name());
    found
}

/// Returns the content of the item with this number.
fn content(number: usize) -> Vec<u8> {
    // Item 0 is longer than one piece.
    let bytes = if number == 0 { 600_000 } else { 100 * number };
    (0..bytes).map(|offset| (offset * (number + 3) / 5) as u8).collect()
}

/// Shares the item with this number from each of the given peers.
async fn share(net: &Net, number: usize, indices: &[usize]) -> ItemInfo {
    let new = NewItem { name: format!("item {number}"), keywords: format!("kind{}", number % 3) };
    let mut shared = None;
    for &index in indices {
        shared = Some(
            net.client(index)
                .add_item(&new, content(number))
                .await
                .expect("the peer shares the item"),
        );
    }
    shared.expect("at least one peer")
}

async fn fetch(net: &Net, index: usize, answer: &FindAnswer, item: &ItemInfo) -> Vec<u8> {
    let holders = answer
        .hits
        .iter()
        .filter(|hit| hit.item.hash == item.hash)
        .map(|hit| hit.holder.clone())
        .collect();
    let fetched = net.client(index).fetch(&FetchRequest { item: item.clone(), holders }).await;
    fetched.expect("a holder that sends the item").0
}

#[tokio::test(flavor = "multi_thread")]
async fn eight_peers_find_every_item_and_dhts_recover_when_two_are_killed() {
    check_items_are_found(8, 3, &[4, 7]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn twenty_peers_find_every_item_and_dhts_recover_when_five_are_killed() {
    check_items_are_found(20, 8, &[4, 7, 11, 13, 18]).await;
}

/// Every overlay finds every item. Right after peers are killed, a lookup in a DHT may fail with a
/// reason; once the DHTs are repaired, they find all items again.
async fn check_items_are_found(peers: usize, item_count: usize, killed: &[usize]) {
    let mut net = Net::up(peers, enable_all_overlays).await;
    let all_peers: Vec<usize> = (0..peers).collect();
    wait_settled(&net, &all_peers).await;
    let mut items = Vec::new();
    for number in 0..item_count {
        let holders = [1, 6, 11].map(|offset| (number + offset) % peers);
        assert!(holders.iter().any(|holder| !killed.contains(holder)), "item {number}");
        items.push(share(&net, number, &holders).await);
    }
    wait_settled(&net, &all_peers).await;
    for mode in OverlayKind::BUILT_IN {
        for (number, item) in items.iter().enumerate() {
            let question = FindQuestion::Name(item.name.clone());
            let (searcher, answer) = find_at_three(&net, number, mode, question).await.remove(0);
            let fetched = fetch(&net, searcher, &answer, item).await;
            assert_eq!(fetched, content(number), "{}", mode.node_name());
        }
        let words = FindQuestion::Words("item kind1".into());
        for (_, answer) in find_at_three(&net, 1, mode, words).await {
            let names = BTreeSet::from_iter(answer.hits.iter().map(|hit| hit.item.name.as_str()));
            let matching = BTreeSet::from(["item 1", "item 4", "item 7"]);
            assert!(names.is_subset(&matching), "{}: {names:?}", mode.node_name());
        }
        for (_, answer) in find_at_three(&net, 2, mode, FindQuestion::Hash(items[2].hash)).await {
            assert_eq!(answer.hits[0].item.hash, items[2].hash, "{}", mode.node_name());
        }
        let answer = find(&net, 0, mode, FindQuestion::Words("nobody shares this".into())).await;
        assert!(answer.failure.is_some_and(|failure| !failure.is_empty()), "{}", mode.node_name());
    }

    for &index in killed {
        net.network.kill(NodeId(index)).await.expect("a running peer");
    }
    let alive: Vec<usize> = all_peers.into_iter().filter(|index| !killed.contains(index)).collect();
    for mode in DHTS {
        for (number, item) in items.iter().enumerate() {
            // The lookup ends with or without a hit. `find` panics if the client times out after 30
            // s.
            let answer =
                find(&net, alive[number], mode, FindQuestion::Name(item.name.clone())).await;
            assert_eq!(
                answer.failure.is_none(),
                !answer.hits.is_empty(),
                "{}: {answer:?}",
                mode.node_name()
            );
        }
    }
    for mode in DHTS {
        for (number, item) in items.iter().enumerate() {
            let searcher = alive[(number * 4 + 1) % alive.len()];
            wait(&format!("{} to find {} again", mode.node_name(), item.name), async || {
                let answer =
                    find(&net, searcher, mode, FindQuestion::Name(item.name.clone())).await;
                answer.failure.is_none()
                    && fetch(&net, searcher, &answer, item).await == content(number)
            })
            .await;
        }
    }
}

/// A peer stores its shared items on disk and shares them again after a kill. A removed item is not
/// found any more.
#[tokio::test(flavor = "multi_thread")]
async fn shared_items_survive_a_kill_and_removed_items_disappear() {
    let mut net = Net::up(5, enable_all_overlays).await;
    wait_settled(&net, &[0, 1, 2, 3, 4]).await;
    let item = share(&net, 0, &[3]).await;
    net.network.kill(NodeId(3)).await.expect("a running peer");
    net.start(&[3]).await;
    assert_eq!(net.client(3).item(&item.hash).await.expect("the shared item"), content(0));
    for mode in OverlayKind::BUILT_IN {
        let question = || FindQuestion::Hash(item.hash);
        wait(&format!("{} to find the item after the restart", mode.node_name()), async || {
            let answer = find(&net, 1, mode, question()).await;
            answer.failure.is_none() && fetch(&net, 1, &answer, &item).await == content(0)
        })
        .await;
    }
    net.client(3).remove_item(&item.hash).await.expect("a shared item");
    for mode in OverlayKind::BUILT_IN {
        wait(&format!("{} to forget the removed item", mode.node_name()), async || {
            find(&net, 1, mode, FindQuestion::Hash(item.hash)).await.failure.is_some()
        })
        .await;
    }
    let missing =
        net.client(3).item(&item.hash).await.expect_err("an error, as the item was removed");
    assert!(missing.to_string().contains("does not share"), "{missing}");
}

/// A lookup in Chord returns the successor of the key, and one in Kademlia the peers closest to it.
#[tokio::test(flavor = "multi_thread")]
async fn lookups_return_the_peers_that_are_responsible_for_a_key() {
    let net = Net::up(8, enable_all_overlays).await;
    let indices: Vec<usize> = (0..8).collect();
    wait_settled(&net, &indices).await;
    let mut ring = Vec::new();
    for &index in &indices {
        ring.push(overlays(&net, index).await.own);
    }
    ring.sort();
    for (number, node) in ring.iter().enumerate() {
        let searcher = net.client(number);
        let chord = LookupRequest { table: OverlayKind::Chord, key: node.id };
        let answer = searcher.lookup(&chord).await.expect("a finished lookup");
        assert_eq!(
            answer.peers,
            std::slice::from_ref(&node.peer_id),
            "a node is responsible for its own identifier: {answer:?}"
        );
        // A key just above the node's identifier belongs to the next node. If the last byte wraps
        // around to 0, the key is below the identifier and still belongs to the node itself.
        let mut key = node.id;
        key.0[31] = key.0[31].wrapping_add(1);
        let owner = &ring[(number + usize::from(key.0[31] != 0)) % ring.len()];
        let answer =
            searcher.lookup(&LookupRequest { key, ..chord }).await.expect("a finished lookup");
        assert_eq!(answer.peers, std::slice::from_ref(&owner.peer_id), "{answer:?}");
        let kademlia = LookupRequest { table: OverlayKind::KademliaLab, key };
        let answer = searcher.lookup(&kademlia).await.expect("a finished lookup");
        assert_eq!(
            answer.peers.first(),
            Some(&node.peer_id),
            "the closest node must come first: {answer:?}"
        );
        assert_eq!(answer.peers.len(), 8, "expected all 8 nodes, as up to 20 are returned");
    }
}

/// Without overlays, the API and the command line explain how to enable them.
#[test]
fn a_file_that_is_too_long_to_share_is_refused_with_the_limit() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().join("film.bin");
    let file = std::fs::File::create(&path).expect("a writable folder");
    file.set_len(17 << 20).expect("a sparse file");
    let output = synod_in(folder.path(), &["put", path.to_str().expect("a path in UTF-8")]);
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("has 17825792 bytes; nodes share at most 16777216"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_without_overlays_fails_with_a_hint() {
    let net = Net::up(1, |settings| settings.hash_rate = 0).await;
    let error =
        net.client(0).overlays().await.expect_err("an error, as the network has no overlays");
    assert!(error.to_string().contains("takes part in no overlay"), "{error}");
    let output = net.synod(&["find", "anything"]);
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(text.contains("synod up --dht chord --search all"), "{text}");
    assert_eq!(output.status.code(), Some(1));
}
