//! Compares the simulator with real processes: the same scenario must cost about as many messages
//! in both.

use synod_dht::Id;
use synod_dht::OverlayKind;
use synod_localnet::folder::scenario::RealScenario;
use synod_localnet::measure::{self, MessageCosts, Options};
use synod_machine::Rng;
use synod_node::api::types::LookupRequest;
use synod_scenario::{Scenario, Watch};

use crate::support::{Net, program, wait};

/// The largest accepted relative difference between real and simulated figures.
const TOLERANCE: f64 = 0.1;
/// The same for a mesh. Each run draws its own, whose size varies by 6 %.
const MESH_TOLERANCE: f64 = 0.2;
const SIMULATED_SEEDS: u64 = 10;

type Figure = fn(&MessageCosts) -> Option<f64>;

#[tokio::test(flavor = "multi_thread")]
async fn real_and_simulated_peers_send_equally_many_messages_per_block_and_payment() {
    let scenario = Scenario::parse(include_str!("../../scenario/scenarios/pow-small.toml"))
        .expect("a scenario");
    let with_seed = |seed| {
        RealScenario::new(&scenario, seed, |_| unreachable!("it has no files"))
            .expect("real nodes can run it")
    };
    let real_scenario = with_seed(scenario.seed);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let options = Options {
        program: program().to_owned(),
        dir: folder.path().join("net"),
        placement: Default::default(),
        stop: &false.into(),
    };
    let real = measure::run(&real_scenario, &options, |_| {}).await.expect("a run with real peers");
    let simulate = |seed| measure::simulate(&with_seed(seed), || Watch::GoOn).costs;
    let simulated = Vec::from_iter((1..=SIMULATED_SEEDS).map(simulate));
    assert_eq!((real.peers, real.gossip), (12, "mesh"));
    assert!(real.blocks >= 30, "expected at least 30 blocks, got {}", real.blocks);
    let figures: [(&str, Figure); 5] = [
        ("pushes per block", |costs| Some(costs.pushes_per_block)),
        ("pushes per payment", |costs| Some(costs.pushes_per_payment)),
        ("ihave and iwant per second", |costs| costs.lists_per_second),
        ("push, ihave and iwant per block", |costs| Some(costs.per_block)),
        ("push, ihave and iwant per payment", |costs| costs.per_payment),
    ];
    for (name, figure) in figures {
        let value =
            |costs: &MessageCosts| figure(costs).unwrap_or_else(|| panic!("no value for {name}"));
        let real = value(&real.costs);
        let simulated = simulated.iter().map(value).sum::<f64>() / SIMULATED_SEEDS as f64;
        eprintln!("{name}: {real:.1} real, {simulated:.1} simulated");
        assert!(
            (real / simulated - 1.0).abs() < MESH_TOLERANCE,
            "{name}: {real} on real peers, {simulated} simulated"
        );
    }
}

/// Runs lookups with our Kademlia on sockets and in the simulator; the numbers of messages and hops
/// must agree. The test also prints the costs of libp2p's Kademlia and of Chord.
/// `docs/concepts/accuracy.md` has the results and explains why those of libp2p differ.
#[tokio::test(flavor = "multi_thread")]
async fn kademlia_lookups_cost_the_same_on_sockets_and_in_the_simulator() {
    const PEERS: usize = 20;
    const LOOKUPS: usize = 400;
    let net = Net::up(PEERS, |settings| {
        settings.hash_rate = 0;
        settings.dht = OverlayKind::DHTS.to_vec();
    })
    .await;
    // A peer learns of distant ones by its lookups, which fail until it has joined.
    let mut join_rng = Rng::new(2, 0, "calibration");
    for index in 0..PEERS {
        wait("every peer to know all others", async || {
            let mut is_member = true;
            for table in [OverlayKind::KademliaLab, OverlayKind::KademliaLibp2p] {
                let request = LookupRequest { table, key: Id::random(&mut join_rng).into() };
                is_member &= net
                    .client(index)
                    .lookup(&request)
                    .await
                    .expect("a finished lookup")
                    .failure
                    .is_none();
            }
            let overlays = net.client(index).overlays().await.expect("a peer with overlays");
            let buckets = overlays.kademlia_lab.expect("a peer with Kademlia").buckets;
            let known: usize = buckets.iter().map(|bucket| bucket.nodes.len()).sum();
            is_member
                && known == PEERS - 1
                && overlays.chord.is_some_and(|chord| chord.successors.len() == 8)
        })
        .await;
    }
    let mut rng = Rng::new(1, 0, "calibration");
    // The mean messages and hops per lookup in each table.
    let mut means = Vec::new();
    for table in [OverlayKind::KademliaLab, OverlayKind::KademliaLibp2p, OverlayKind::Chord] {
        let mut messages = 0;
        let mut hops = 0;
        for number in 0..LOOKUPS {
            let request = LookupRequest { table, key: Id::random(&mut rng).into() };
            let answer =
                net.client(number % PEERS).lookup(&request).await.expect("a finished lookup");
            assert_eq!(answer.failure, None, "{}", table.node_name());
            messages += answer.cost.messages;
            hops += answer.cost.hops;
        }
        let mean = |sum: u32| f64::from(sum) / LOOKUPS as f64;
        eprintln!(
            "{}: {:.2} messages and {:.2} hops per lookup",
            table.node_name(),
            mean(messages),
            mean(hops)
        );
        means.push((mean(messages), mean(hops)));
    }
    let scenario = Scenario::parse(&format!(
        "name = 'lookups'
        peers = {PEERS}
        chain.enabled = false
        topology = {{ kind = 'random-regular', degree = 4 }}
        links.delay = '50 ms'
        overlays.kinds = ['kademlia']
        searches = {{ target = 'keys', count = {LOOKUPS} }}
        stop.time = '2 min'"
    ));
    let plan = scenario.and_then(|it| it.draw_in(1, std::path::Path::new(".")));
    let ended = synod_scenario::run(plan.expect("a valid scenario"), None, |_| Watch::GoOn);
    let world = ended.expect("no invariant is violated").world;
    let simulated = world.experiment().search_results(world.net()).remove(0);
    let messages = simulated.messages / 2.0; // A node reports its requests only.
    let hops = simulated.hops.expect("lookups succeed");
    eprintln!("simulated: {messages:.2} messages and {hops:.2} hops per lookup");
    let (real_messages, real_hops) = means[0];
    assert!(
        (real_messages / messages - 1.0).abs() < TOLERANCE,
        "messages per lookup: {real_messages} real, {messages} simulated"
    );
    assert!(
        (real_hops / hops - 1.0).abs() < TOLERANCE,
        "hops per lookup: {real_hops} real, {hops} simulated"
    );
}
