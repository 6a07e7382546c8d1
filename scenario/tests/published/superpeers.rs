//! The exact cost of a query among superpeers whose clusters are fixed. Scenarios elect theirs, and
//! `tests/overlays/formulas.rs` holds those against the same formula.

use std::time::Duration;

use synod_dht::Node;
use synod_dht::search::flood::TTL_MAX;
use synod_dht::search::superpeer::{self, Election};
use synod_dht::search::{Item, Question, Superpeer};
use synod_machine::{Bytes, PeerId, Rng, Time};
use synod_scenario::overlay::search::{SearchAction, node, world};
use synod_sim::model::{Distribution, Graph, Links, Span, Topology};

const SEED: u64 = 1;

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
    let backbone = regular
        .build(SUPERPEERS, &mut Rng::new(SEED, 0, "topology"), |_| unreachable!())
        .expect("the topology is valid");
    let params_of = |own: Node| {
        let peer = own.peer.0;
        let is_superpeer = peer < SUPERPEERS;
        let superpeers: Vec<Node> = if is_superpeer {
            backbone.neighbours(peer).iter().map(|&other| node(SEED, PeerId(other))).collect()
        } else {
            vec![node(SEED, PeerId((peer - SUPERPEERS) / LEAVES))]
        };
        let params = superpeer::Params::new(own, 1, Rng::new(SEED, peer.into(), "search"));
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
    shared[5_000].push(Item::new(Bytes([7; 32]), "red fox", "", 100).expect("the item is valid"));
    let delay = Some(Distribution::constant(Span::from_millis(10)));
    let links = Links { delay, ..Links::default() }.compile(SEED, |_| unreachable!());
    let links = links.expect("the link model is valid");
    let mut world =
        world::<Superpeer, _>(SEED, Graph::empty(PEERS), links, false, shared, params_of);
    for (requester, second) in requesters.into_iter().zip([5, 10, 15]) {
        let question = Question::words("fox").expect("the query is valid");
        let ask = SearchAction::Ask(PeerId(requester), question, u16::MAX, TTL_MAX);
        world.net_mut().alarm(Time::from_secs(second), ask);
    }
    world.run(Time::from_secs(20), u64::MAX);
    assert_eq!(world.net().counters().traffic.of("super_query").sent.messages, 3 * 3_002);
    let hits = world.experiment().searches().iter().map(|search| search.hits.len());
    assert_eq!(Vec::from_iter(hits), [1; 3], "every search must find the single copy");
}
