//! The cost of queries by floods, expanding rings and random walks, and how evenly the nodes
//! appear in sampled views.
//!
//! Counts that follow from the graph alone are tested exactly. All links have the same delay, so
//! that a query reaches each node by a shortest path first, as in the papers' round-based models.
//! If delays differ, a copy can arrive by a longer path first. Later copies are dropped as
//! duplicates, so a flood with a limited TTL then reaches fewer nodes than are within its distance.

use std::time::Duration;

use synod_dht::search::flood::TTL_MAX;
use synod_machine::{PeerId, Rng, Time};
use synod_scenario::stats::{mean, moments};

use crate::network::Network;
use crate::{SIGNIFICANCE, sample_multiplier, show};

const SEED: u64 = 1;
const REGULAR: &str = "topology = { kind = 'random-regular', degree = 4 }";

/// Nodes that flood along their links, with so many copies of one item at random nodes.
fn network(peers: u32, copies: u32, fields: &str, file: &str) -> Network {
    let fields = format!(
        "links.delay = '10 ms'
        searches = {{ count = 0, items = 1, copies = {copies}, free-riders = 0.0 }}
        overlays.kinds = ['flood']
        overlays.flood-degree = 0
        overlays.hop = '20 ms'
        {fields}"
    );
    let mut network = Network::new(SEED, peers, &fields, file);
    network.run_until(Time::from_secs(5));
    network
}

/// Floods a network from each of `requesters`. Returns the mean number of messages of a search, and
/// the number of hits at other nodes of each search.
fn floods(mut network: Network, requesters: &[u32]) -> (f64, Vec<usize>) {
    let mut hits = Vec::new();
    for requester in requesters.iter().copied().map(PeerId) {
        let query = network.flood(requester, u16::MAX);
        network.run_for(Duration::from_secs(10));
        let holders = network.answer(query).expect("every search must end").peers;
        hits.push(holders.iter().filter(|holder| **holder != requester).count());
    }
    (network.sent("flood_query") as f64 / requesters.len() as f64, hits)
}

/// Each node forwards a query to all neighbours except the one that sent it, so a flood costs
/// 2E − N + 1 messages on any graph.
#[test]
fn a_flood_that_reaches_all_peers_costs_twice_the_links_minus_the_peers_plus_one() {
    println!(
        "\n| topology | peers | links | 2E - N + 1 | messages | hits |\n|---|---|---|---|---|---|"
    );
    // A search reports at most 512 hits. A ring is smaller, so that the TTL covers its diameter.
    let topologies = [
        ("random regular, 4", 500, REGULAR),
        ("scale-free, 3", 500, "topology = { kind = 'scale-free', links = 3 }"),
        ("ring, 2 on each side", 200, "topology = { kind = 'ring', neighbours = 2 }"),
    ];
    for (name, peers, topology) in topologies {
        // Enough copies for every node to get one.
        let network =
            network(peers, 20 * peers, &format!("{topology}\noverlays.ttl = {TTL_MAX}"), "");
        let net = network.net();
        let links = net.peers().flat_map(|peer| net.neighbours(peer)).count() / 2;
        let expected = 2 * links - peers as usize + 1;
        let (cost, hits) = floods(network, &[0, 7, 99]);
        println!("| {name} | {peers} | {links} | {expected} | {cost} | {} |", hits[0]);
        assert_eq!(cost, expected as f64, "{name}");
        assert!(
            hits.iter().all(|hits| *hits == peers as usize - 1),
            "{name}: a flood must find all copies: {hits:?}"
        );
    }
}

/// The number of messages of a flood with a time to live T in a graph without cycles, in which
/// every node has d = 4 neighbours: the sum of d(d − 1)^i for i from 0 to T − 1.
const BY_TTL: [(u8, u64); 3] = [(4, 160), (5, 484), (7, 4_372)];

#[test]
fn a_flood_sends_one_message_per_link_of_a_tree_as_deep_as_its_ttl() {
    println!(
        "\n| T | published | on a tree | on a random regular graph of 20,000 peers \
         |\n|---|---|---|---|"
    );
    for (ttl, expected) in BY_TTL {
        // Each inner node of the tree has four links, and each leaf has one.
        let text: String =
            (1..=expected as u32).map(|peer| format!("{peer} {}\n", parent(peer))).collect();
        let fields = format!("topology = {{ kind = 'file', path = 'tree' }}\noverlays.ttl = {ttl}");
        let (tree_cost, _) = floods(network(expected as u32 + 1, 1, &fields, &text), &[0]);
        assert_eq!(tree_cost, expected as f64, "T = {ttl}");
        let fields = format!("{REGULAR}\noverlays.ttl = {ttl}");
        let (random_cost, _) = floods(network(20_000, 1, &fields, ""), &[0, 1, 2, 3]);
        println!("| {ttl} | {expected} | {tree_cost} | {random_cost} |");
        // Where paths meet, the second copy is dropped, and so is not forwarded. This is more
        // common with a larger TTL.
        assert!(
            random_cost <= expected as f64,
            "T = {ttl}: a flood must not cost more than on a tree: {random_cost}"
        );
        let share = random_cost / expected as f64;
        assert!(
            share > if ttl < 7 { 0.97 } else { 0.7 },
            "T = {ttl}: a flood must cost almost as much as on a tree: {share}"
        );
    }
}

/// The parent of a node in a tree. The root has four children, and all other inner nodes have
/// three.
const fn parent(peer: u32) -> u32 {
    if peer <= 4 { 0 } else { (peer - 5) / 3 + 1 }
}

/// If N nodes have d neighbours each, a flood costs N(d − 1) + 1 messages.
/// `tests/overlays/formulas.rs` has the cost with superpeers.
#[test]
fn a_flat_flood_among_ten_thousand_nodes_finds_a_single_copy_at_the_published_cost() {
    let network = network(10_000, 1, &format!("{REGULAR}\noverlays.ttl = {TTL_MAX}"), "");
    assert_eq!(floods(network, &[1_000, 4_321, 9_999]), (30_001.0, vec![1; 3]));
}

/// The results of a strategy.
struct Measured {
    /// The number of messages of each query.
    messages: Vec<f64>,
    /// The number of hops to the first hit, for each query with a hit.
    hops: Vec<f64>,
    /// The fraction of queries with a hit.
    success_rate: f64,
}

/// Runs queries one after the other over a random graph, for an item with one copy per
/// `peers_per_copy` nodes.
fn measure(strategy: &str, peers_per_copy: u32, queries: u32) -> Measured {
    const PEERS: u32 = 10_000;
    const KINDS: [&str; 4] = ["flood_query", "flood_walk", "flood_check", "flood_checked"];
    let fields = format!("{REGULAR}\noverlays.flood-strategy = '{strategy}'\noverlays.ttl = 9");
    let mut network = network(PEERS, PEERS / peers_per_copy, &fields, "");
    let count = |network: &Network| KINDS.iter().map(|kind| network.sent(kind)).sum::<u64>();
    let mut rng = Rng::new(SEED, u64::from(peers_per_copy), "requesters");
    let mut messages = vec![];
    let mut hops = vec![];
    for _ in 0..queries {
        let requester = PeerId(rng.below(PEERS.into()) as u32);
        let before = count(&network);
        let query = network.flood(requester, 1);
        network.run_for(Duration::from_secs(30));
        messages.push((count(&network) - before) as f64);
        let hit = network.answer(query).filter(|it| it.peers.iter().any(|peer| *peer != requester));
        hops.extend(hit.map(|answer| f64::from(answer.cost.hops)));
    }
    let success_rate = hops.len() as f64 / f64::from(queries);
    Measured { messages, hops, success_rate }
}

/// Reproduces Lv, Cao, Cohen, Li and Shenker 2002, "Search and replication in unstructured
/// peer-to-peer networks", sections 4 and 5. An expanding ring costs much less than a sufficiently
/// deep flood. 32 random walkers that ask the requester at every fourth step whether to continue
/// cost up to two orders of magnitude less than the flood, find items "almost as quickly", and for
/// rare items cost less than the ring, too.
///
/// The paper uses, among others, a random graph of 9,836 nodes with a mean degree of 4, floods of 8
/// hops, and numbers of copies that depend on popularity. The simulation uses a random regular
/// graph of 10,000 nodes with degree 4 and fixed numbers of copies. All messages except hits are
/// counted, including the walkers' checks and the answers to them.
#[test]
fn an_expanding_ring_costs_less_than_a_flood_and_random_walks_cost_least_if_copies_are_rare() {
    println!(
        "\n| copies | strategy | messages per query | hops to first hit | success rate \
         |\n|---|---|---|---|---|"
    );
    for peers_per_copy in [100, 1_000] {
        // The cost of floods hardly varies; that of rings and walks varies widely, so they need
        // more queries.
        let strategies = [
            ("flood, 9", "flood", 20),
            ("ring, 1, 3, ... 9", "ring", 400),
            ("32 walkers", "walks", 400),
        ];
        let measured = strategies.map(|(name, strategy, queries)| {
            let measured = measure(strategy, peers_per_copy, queries * sample_multiplier() as u32);
            let messages = mean(&measured.messages, SIGNIFICANCE / 6.0);
            let hops = mean(&measured.hops, SIGNIFICANCE / 6.0);
            let success_rate = measured.success_rate;
            println!(
                "| 1 in {peers_per_copy} | {name} | {} | {} | {success_rate:.2} |",
                show(messages),
                show(hops)
            );
            assert!(
                success_rate > 0.98,
                "{name}: almost every query must find a copy: {success_rate}"
            );
            (messages, moments(&measured.hops).0)
        });
        let [(flood, flood_hops), (ring, _), (walks, walk_hops)] = measured;
        assert!(ring.high < flood.low, "a ring must cost less than a flood: {ring:?}, {flood:?}");
        // With many copies, the first rings find one, and 32 walks are more than necessary.
        assert!(
            peers_per_copy == 100 || walks.high < ring.low,
            "random walks must cost less than a ring: {walks:?}, {ring:?}"
        );
        let ratio_min = if peers_per_copy == 100 { 40.0 } else { 5.0 };
        assert!(
            walks.high * ratio_min < flood.low,
            "a flood must cost {ratio_min} times as much as random walks: {flood:?}, {walks:?}"
        );
        assert!(
            walk_hops < 10.0 * flood_hops,
            "random walks must not be much slower: {walk_hops} hops, {flood_hops}"
        );
    }
}

/// Reproduces Voulgaris, Gavidia and van Steen 2005, "Cyclon", section 4.3, and Jelasity et al.
/// 2007, section 5. With shuffles that swap entries, each node is in about as many views as a view
/// has entries. The in-degrees vary less than in a random graph, where they have a Poisson
/// distribution, whose variance equals its mean.
#[test]
fn all_peers_are_in_about_the_same_number_of_sampled_views() {
    const PEERS: u32 = 1_000;
    const VIEW_SIZE: usize = 20;
    // All nodes are linked to the same few, which is the worst start.
    let hubs_of =
        |peer: u32| (0..peer.min(VIEW_SIZE as u32)).map(move |hub| format!("{peer} {hub}\n"));
    let links: String = (1..PEERS).flat_map(hubs_of).collect();
    let fields = format!(
        "topology = {{ kind = 'file', path = 'hubs' }}
        links.delay = '10 ms'
        overlays = {{ kinds = ['flood'], flood-degree = {VIEW_SIZE} }}"
    );
    let mut network = Network::new(SEED, PEERS, &fields, &links);
    let in_degree_moments = |network: &Network| {
        let mut degrees = vec![0.0; PEERS as usize];
        for peer in network.net().peers() {
            let protocol = network.routing(peer).and_then(|it| it.flood()).expect("all are online");
            protocol.neighbours().iter().for_each(|other| degrees[other.0 as usize] += 1.0);
        }
        moments(&degrees)
    };
    println!(
        "\n| shuffles of each peer | mean in-degree | variance | variance in a random graph \
         |\n|---|---|---|---|"
    );
    let mut last = (0.0, 0.0);
    for shuffles in [0, 10, 50, 200] {
        network.run_until(Time::from_secs(2 + 10 * shuffles));
        last = in_degree_moments(&network);
        println!("| {shuffles} | {:.2} | {:.2} | {:.2} |", last.0, last.1, last.0);
    }
    let (mean, variance) = last;
    assert!(
        (mean / VIEW_SIZE as f64 - 1.0).abs() < 0.02,
        "views must stay full: the mean in-degree is {mean}"
    );
    assert!(
        variance < mean,
        "in-degrees must vary less than in a random graph: variance {variance}, not {mean}"
    );
}
