//! The cost of queries by floods, superpeers, expanding rings and random walks, and how evenly the
//! nodes appear in sampled views.
//!
//! Counts that follow from the graph alone are tested exactly. All links have the same delay, so
//! that a query reaches each node by a shortest path first, as in the papers' round-based models.
//! If delays differ, a copy can arrive by a longer path first. Later copies are dropped as
//! duplicates, so a flood with a limited TTL then reaches fewer nodes than are within its distance.

use std::time::Duration;

use synod_dht::Node;
use synod_dht::search::flood::{self, Strategy, TTL_MAX};
use synod_dht::search::superpeer::{self, Election};
use synod_dht::search::{FloodSearch, Item, Question, Sampling, Superpeer};
use synod_machine::{Bytes, PeerId, Rng, Time};
use synod_scenario::overlay::search::{
    SearchAction, SearchExperiment, SearchProtocol, node, world,
};
use synod_scenario::stats::{mean, moments};
use synod_sim::World;
use synod_sim::model::{Distribution, Graph, LinkModel, Links, Span, Topology};

use crate::{SIGNIFICANCE, sample_multiplier, show};

const SEED: u64 = 1;
const START: Time = Time::from_secs(5);

fn links() -> LinkModel {
    let delay = Some(Distribution::constant(Span::from_millis(10)));
    let links = Links { delay, ..Links::default() }
        .compile(SEED, |_| unreachable!("no model refers to a file"));
    links.expect("the link model is valid")
}

fn graph(peers: u32, topology: &Topology) -> Graph {
    let mut rng = Rng::new(SEED, 0, "topology");
    topology
        .build(peers, &mut rng, |_| unreachable!("no model refers to a file"))
        .expect("the topology is valid")
}

fn item() -> Item {
    Item::new(Bytes([7; 32]), "red fox", "", 100).expect("the item is valid")
}

fn search_rng(own: Node) -> Rng {
    Rng::new(SEED, u64::from(own.peer.0), "search")
}

fn flood_params(own: Node) -> flood::Params {
    flood::Params {
        ttl_max: TTL_MAX,
        hop_wait: Duration::from_millis(20),
        ..flood::Params::new(own, search_rng(own))
    }
}

/// Starts a search for the item by each of `requesters`, one after the other at this interval. Runs
/// the simulation until one interval after the start of the last search.
fn search<M: SearchProtocol, F: FnMut(Node) -> M::Params>(
    world: &mut World<SearchExperiment<M, F>>,
    requesters: impl IntoIterator<Item = u32>,
    interval: Duration,
    options: &M::Options,
) {
    world.run(START, u64::MAX);
    let mut at = START;
    for requester in requesters {
        let question = Question::words("fox").expect("the query is valid");
        world
            .net_mut()
            .alarm(at, SearchAction::Ask(PeerId(requester), question, u16::MAX, options.clone()));
        at = at + interval;
    }
    world.run(at, u64::MAX);
}

/// The number of messages of a kind that all nodes have sent.
fn sent_messages<M: SearchProtocol, F: FnMut(Node) -> M::Params>(
    world: &World<SearchExperiment<M, F>>,
    kind: &'static str,
) -> u64 {
    world.net().counters().traffic.of(kind).sent.messages
}

/// Floods a graph from each of `requesters`. All nodes share the item. Returns the mean number of
/// messages of a search, and the number of hits of each search.
fn floods(graph: Graph, requesters: &[u32], ttl: u8) -> (f64, Vec<usize>) {
    let shared = vec![vec![item()]; graph.peer_count() as usize];
    let mut world = world::<FloodSearch, _>(SEED, graph, links(), false, shared, flood_params);
    search(&mut world, requesters.iter().copied(), Duration::from_secs(10), &Strategy::flood(ttl));
    let hits = world.experiment().searches().iter().map(|search| search.hits.len()).collect();
    (sent_messages(&world, "flood_query") as f64 / requesters.len() as f64, hits)
}

/// Each node forwards a query to all neighbours except the one that sent it, so a flood costs
/// 2E − N + 1 messages on any graph.
#[test]
fn a_flood_that_reaches_all_peers_costs_twice_the_links_minus_the_peers_plus_one() {
    println!(
        "\n| topology | peers | links | 2E - N + 1 | messages | hits |\n|---|---|---|---|---|---|"
    );
    let topologies = [
        ("random regular, 4", Topology::RandomRegular { degree: 4 }),
        ("scale-free, 3", Topology::ScaleFree { links: 3 }),
        ("ring, 2 on each side", Topology::Ring { neighbours: 2 }),
    ];
    for (name, topology) in topologies {
        // A search reports at most 512 hits. A ring is smaller, so that the TTL covers its
        // diameter.
        let peers = if matches!(topology, Topology::Ring { .. }) { 200 } else { 500 };
        let graph = graph(peers, &topology);
        let links = graph.link_count();
        let expected = 2 * graph.link_count() - u64::from(peers) + 1;
        let (cost, hits) = floods(graph, &[0, 7, 99], TTL_MAX);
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
        let topology = Topology::File { path: "tree".into() };
        let tree =
            topology.build(expected as u32 + 1, &mut Rng::new(SEED, 0, "topology"), |_| Ok(text));
        let (tree_cost, _) = floods(tree.expect("the tree is valid"), &[0], ttl);
        assert_eq!(tree_cost, expected as f64, "T = {ttl}");
        let (random_cost, _) =
            floods(graph(20_000, &Topology::RandomRegular { degree: 4 }), &[0, 1, 2, 3], ttl);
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

/// N nodes form clusters of c nodes, one of them a superpeer, and superpeers have degree d. A flood
/// costs 1 + (N/c)(d − 1) messages, and the leaf's query to its superpeer is one more. For
/// N = 10,000, c = 10 and d = 4 this is 3,002, compared with N(d − 1) + 1 = 30,001 if all nodes
/// flood.
#[test]
fn superpeers_need_a_tenth_of_the_messages_of_a_flat_flood() {
    const PEERS: u32 = 10_000;
    const SUPERPEERS: u32 = 1_000;
    const LEAVES: u32 = 9;
    let requesters = [SUPERPEERS, 4_321, 9_999];
    let regular = Topology::RandomRegular { degree: 4 };
    let backbone = graph(SUPERPEERS, &regular);
    let params_of = |own: Node| {
        let peer = own.peer.0;
        let is_superpeer = peer < SUPERPEERS;
        let superpeers: Vec<Node> = if is_superpeer {
            backbone.neighbours(peer).iter().map(|&other| node(SEED, PeerId(other))).collect()
        } else {
            vec![node(SEED, PeerId((peer - SUPERPEERS) / LEAVES))]
        };
        let params = superpeer::Params::new(own, 1, search_rng(own));
        let election = Election::Fixed { is_superpeer, superpeers };
        superpeer::Params {
            election,
            degree: 4,
            redundancy: 1,
            ttl_max: TTL_MAX,
            hop_wait: Duration::from_millis(20),
            ..params
        }
    };
    let mut shared = vec![vec![]; PEERS as usize];
    shared[5_000] = vec![item()];
    let mut layered =
        world::<Superpeer, _>(SEED, Graph::empty(PEERS), links(), false, shared.clone(), params_of);
    search(&mut layered, requesters, Duration::from_secs(5), &TTL_MAX);
    let mut flat =
        world::<FloodSearch, _>(SEED, graph(PEERS, &regular), links(), false, shared, flood_params);
    search(&mut flat, requesters, Duration::from_secs(5), &Strategy::flood(TTL_MAX));
    let costs = [sent_messages(&layered, "super_query"), sent_messages(&flat, "flood_query")];
    let costs = costs.map(|messages| messages as f64 / requesters.len() as f64);
    println!(
        "\nmessages per query, superpeers and flat flood: {costs:?}, published 3002 and 30001"
    );
    assert_eq!(costs, [3_002.0, 30_001.0]);
    for searches in [layered.experiment().searches(), flat.experiment().searches()] {
        assert!(
            searches.iter().all(|search| search.hits.len() == 1),
            "every search must find the single copy"
        );
    }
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
fn measure(strategy: &Strategy, peers_per_copy: u32, queries: u32) -> Measured {
    const PEERS: u32 = 10_000;
    let mut rng = Rng::new(SEED, u64::from(peers_per_copy), "copies");
    let mut shared = vec![vec![]; PEERS as usize];
    (0..PEERS / peers_per_copy)
        .for_each(|_| shared[rng.below(PEERS.into()) as usize] = vec![item()]);
    let topology = Topology::RandomRegular { degree: 4 };
    let requesters: Vec<u32> = (0..queries).map(|_| rng.below(PEERS.into()) as u32).collect();
    let mut world = world::<FloodSearch, _>(
        SEED,
        graph(PEERS, &topology),
        links(),
        false,
        shared,
        flood_params,
    );
    world.run(START, u64::MAX);
    let count = |world: &World<SearchExperiment<FloodSearch, _>>| {
        let kinds = ["flood_query", "flood_walk", "flood_check", "flood_checked"];
        kinds.iter().map(|kind| world.net().counters().traffic.of(kind).sent.messages).sum::<u64>()
    };
    let mut messages = vec![];
    let mut at = START;
    for requester in requesters {
        let before = count(&world);
        let question = Question::words("fox").expect("the query is valid");
        world
            .net_mut()
            .alarm(at, SearchAction::Ask(PeerId(requester), question, 1, strategy.clone()));
        at = at + Duration::from_secs(30);
        world.run(at, u64::MAX);
        messages.push((count(&world) - before) as f64);
    }
    let searches = world.experiment().searches();
    let hops: Vec<f64> = searches
        .iter()
        .filter_map(|search| search.hits.first())
        .map(|hit| f64::from(hit.hops))
        .collect();
    let success_rate = hops.len() as f64 / searches.len() as f64;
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
            ("flood, 9", Strategy::flood(9), 20),
            ("ring, 1, 3, ... 9", Strategy::ring(1, 2, 9), 400),
            ("32 walkers", Strategy::walks(), 400),
        ];
        let measured = strategies.map(|(name, strategy, queries)| {
            let measured = measure(&strategy, peers_per_copy, queries * sample_multiplier() as u32);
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
    let params_of = |own: Node| {
        // All nodes begin with the same few contacts, which is the worst case.
        let bootstrap: Vec<Node> =
            (0..VIEW_SIZE as u32).map(|peer| node(SEED, PeerId(peer))).collect();
        let sampling = Sampling { length: 8, view_max: VIEW_SIZE, ..Sampling::new(bootstrap) };
        flood::Params { sampling: Some(sampling), ..flood_params(own) }
    };
    let shared = vec![vec![]; PEERS as usize];
    let mut world =
        world::<FloodSearch, _>(SEED, Graph::empty(PEERS), links(), false, shared, params_of);
    let in_degree_moments = |world: &World<SearchExperiment<FloodSearch, _>>| {
        let mut degrees = vec![0.0; PEERS as usize];
        for peer in world.net().peers() {
            let protocol = world.net().protocol(peer).expect("all peers are online");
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
        world.run(Time::from_secs(10 * shuffles), u64::MAX);
        last = in_degree_moments(&world);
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
