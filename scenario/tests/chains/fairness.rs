//! No result may depend on how nodes are numbered or on what a scenario is called. Random streams
//! are keyed by the numbers of nodes, so single runs differ, and means over seeds are compared.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use synod_machine::{Rng, Time};
use synod_scenario::measure::{MeasureParams, measure};
use synod_scenario::{Scenario, Watch, run, stats};
use synod_sim::model::Topology;

const PEERS: u32 = 24;
const MINERS: u32 = 5;

/// A random network whose miners are the nodes with the first numbers, before `number` renumbers
/// them.
fn network(case: u64, number: impl Fn(u32) -> u32) -> (Scenario, String) {
    let mut rng = Rng::new(case, 0, "network");
    let degree = *rng.pick(&[8, 12, 16]).expect("there are degrees");
    let graph = Topology::RandomRegular { degree }.build(PEERS, &mut rng).expect("a graph");
    let mut links = String::new();
    for peer in 0..PEERS {
        graph
            .neighbours(peer)
            .iter()
            .for_each(|other| _ = writeln!(links, "{} {}", number(peer), number(*other)));
    }
    let miners: Vec<u32> = (0..MINERS).map(number).collect();
    let gossip = ["flood", "mesh"][case as usize % 2];
    let relay = rng.pick(&["push", "announce", "headers"]).expect("there are modes");
    let (relay, limit) = match case / 2 % 3 {
        0 if gossip == "flood" => (&"push", "upload = '2 Mbit/s'\ntransport.kind = 'queue'"),
        0 => (&"push", "upload = '2 Mbit/s'\ntransport.kind = 'tcp'"),
        1 => (relay, "[processor]\ncores = 1\nshared = true\nkilobyte = '300 us'"),
        _ => (relay, ""),
    };
    let text = format!(
        "name = 'renumbered'\npeers = {PEERS}\nmining.miners = {miners:?}\ngossip.kind = \
         '{gossip}'\nchain = {{ block-time = '10 s', block-bytes-min = 30000, relay = '{relay}' \
         }}\ntopology = {{ kind = 'file', path = 'links' }}\nstop.time = '400 s'\n[links]\ndelay \
         = '50 ms'\n{limit}"
    );
    (Scenario::parse(&text).expect("the scenario is valid"), links)
}

/// By figure, its value with each seed. Besides a run's own figures: the mean time until a block
/// reaches a miner, and the messages that the miners send.
fn figures((scenario, links): &(Scenario, String), seeds: u64) -> BTreeMap<&'static str, Vec<f64>> {
    let mut all: BTreeMap<_, Vec<f64>> = BTreeMap::new();
    for seed in 1..=seeds {
        let plan = scenario.draw(seed, |_| Ok(links.clone())).expect("the plan is valid");
        let mut world = synod_scenario::Trial::world(plan);
        world.parts_mut().0.keep_arrivals();
        world.run(Time::from_secs(400), u64::MAX);
        let trial = world.experiment();
        let miners =
            || world.net().peers().filter(|peer| trial.scenario_plan().power[peer.0 as usize] > 0);
        let main = trial.observed().main_chain();
        let delays = main[1..].iter().flat_map(|block| {
            miners().filter_map(|peer| Some(block.arrival(peer)?.since(block.at)))
        });
        let delays: Vec<f64> = delays.map(|delay| delay.as_secs_f64()).collect();
        let found = trial.observed().found().len();
        let sent = miners().map(|peer| world.net().traffic(peer).sent.messages);
        all.entry("delay to a miner")
            .or_default()
            .push(delays.iter().sum::<f64>() / delays.len() as f64);
        all.entry("messages of miners").or_default().push(sent.sum::<u64>() as f64 / found as f64);
        all.entry("stale rate").or_default().push(1.0 - main.len() as f64 / found as f64);
    }
    all
}

#[test]
fn renumbering_the_peers_changes_no_mean() {
    let cases =
        std::env::var("SYNOD_RENUMBERINGS").map_or(12, |count| count.parse().expect("a number"));
    for case in 0..cases {
        let mut order: Vec<u32> = (0..PEERS).rev().collect();
        if case >= 6 {
            Rng::new(case, 0, "numbers").shuffle(&mut order);
        }
        let first = figures(&network(case, |peer| peer), 30);
        let other = figures(&network(case, |peer| order[peer as usize]), 30);
        for (name, values) in &first {
            let chance =
                stats::welch(values, &other[name]).expect("the figure varies, or is equal");
            let mean = stats::moments(values).0;
            let other = stats::moments(&other[name]).0;
            // All comparisons together fail by chance with a probability of 1 %.
            assert!(
                chance > 0.01 / (3 * cases) as f64,
                "case {case}, {name}: {mean} against {other}"
            );
        }
    }
}

fn small(name: &str, peers: u32, engine: &str) -> Scenario {
    let text = format!(
        "name = '{name}'\npeers = {peers}\nchain = {{ block-time = '5 s', engine = {engine} \
         }}\ntopology.kind = 'complete'\nlinks.delay = '50 ms'\nstop.time = '200 s'"
    );
    Scenario::parse(&text).expect("the scenario is valid")
}

fn block_times(scenario: &Scenario) -> Vec<Time> {
    let plan = scenario.draw(1, |_| unreachable!()).expect("the plan is valid");
    let ended = run(plan, None, |_| Watch::GoOn).expect("nothing breaks");
    ended.world.experiment().observed().found()[1..].iter().map(|block| block.at).collect()
}

#[test]
fn the_name_of_a_scenario_changes_no_draw() {
    let stake = "{ kind = 'pos', minters = 4 }";
    assert_eq!(block_times(&small("one", 4, stake)), block_times(&small("other", 4, stake)));
}

#[test]
fn networks_of_one_size_share_the_luck_of_mining_and_others_do_not() {
    let work = "{ kind = 'pow' }";
    let mut slow = small("a", 4, work);
    slow.links.delay =
        Some(synod_sim::model::Distribution::constant("80 ms".parse().expect("a duration")));
    let times = block_times(&small("a", 4, work));
    assert_eq!(times, block_times(&slow));
    assert!(block_times(&small("a", 8, work)).iter().all(|time| !times.contains(time)));
}

#[test]
fn the_first_peers_of_a_scale_free_network_are_no_hubs() {
    let degrees = (0..50).map(|seed| {
        let graph = Topology::ScaleFree { links: 2 }.build(200, &mut Rng::new(seed, 0, "topology"));
        graph.expect("a graph").degree(0)
    });
    assert!(degrees.sum::<usize>() < 50 * 7, "the mean degree of all peers is 4");
}

/// A transaction takes four delays of 300 ms. Nothing is lost, so nothing needs to be sent again.
/// Each validator must see once how long a transaction of its own takes.
#[test]
fn validators_on_long_links_do_not_send_again() {
    let mut scenario = small("far", 7, "{ kind = 'pbft', validators = 7 }");
    scenario.links.delay =
        Some(synod_sim::model::Distribution::constant("300 ms".parse().expect("a duration")));
    scenario.load = Some(toml::from_str("rate = 0.25\narrivals = 'constant'").expect("a load"));
    let from = Time::from_secs(60);
    let until = Time::from_secs(180);
    let params = MeasureParams::between(from, until);
    let plan = scenario.draw(1, |_| unreachable!()).expect("the plan is valid");
    let (measured, _) = measure(plan, &params, |_| Watch::GoOn)
        .expect("nothing breaks")
        .expect("it is not stopped");
    assert_eq!(measured.payments.len(), 30);
    let sent = |kind: &str| measured.sent.get(kind).map_or(0, |count| count.messages);
    assert!(sent("status") < 30 && sent("request") < 60, "{:?}", measured.sent);
}

/// The mean time until a block of node 0 has reached each of 20 nodes, with these lines added to
/// the scenario.
fn spreading_time(more: &str) -> f64 {
    let text = format!(
        "name = 'placed'\npeers = 20\nmining.miners = [0]\ntopology.kind = \
         'complete'\ngossip.kind = 'flood'\nchain = {{ block-time = '60 s', block-bytes-min = \
         100000, relay = 'announce' }}\nstop = {{ blocks = 10, time = '1 h' }}\n{more}"
    );
    let plan = Scenario::parse(&text).expect("the scenario is valid").draw(1, |_| unreachable!());
    let ended =
        run(plan.expect("the plan is valid"), None, |_| Watch::GoOn).expect("nothing breaks");
    ended.outcome.spread.delay_mean
}

#[test]
fn a_place_has_its_own_region_line_and_processor() {
    let place = |links: &str, fields: &str| {
        spreading_time(&format!("links = {{ {links} }}\n[[places]]\nname = 'it'\n{fields}"))
    };
    // 100 kB take 0.8 s on the slow line, and the miner serves everybody.
    let slow = "delay = '10 ms', upload = '1 Mbit/s', transport.kind = 'queue'";
    assert!(
        place(slow, "peers = [0]") > 2.0 && place(slow, "peers = [0]\nupload = '1 Gbit/s'") < 0.1
    );
    let checking = place("delay = '10 ms'", "peers = ['1-19']\nprocessor.kilobyte = '10 ms'");
    // Each node but the miner needs a second for the block.
    assert!((0.95..1.05).contains(&checking), "{checking}");
    let regions = "regions = 'bitcoin-2015'";
    let fast = "peers = ['0-19']\nupload = '1 Gbit/s'\ndownload = '1 Gbit/s'";
    let together = place(regions, &format!("{fast}\nregion = 'europe'"));
    let apart = place(regions, fast);
    assert!(together < apart / 2.0, "{together} against {apart}");
}

/// Blocks come faster than they travel, so that they overtake each other and nodes download their
/// parents.
#[test]
fn a_block_that_is_downloaded_has_its_full_size_too() {
    let text = "name = 'fast'\npeers = 20\ngossip.kind = 'flood'\ntopology = { kind = \
                'random-regular', degree = 4 }\nchain = { block-time = '1 s', block-bytes-min = \
                100000, relay = 'announce' }\nlinks = { delay = '50 ms', upload = '2 Mbit/s' \
                }\nstop.time = '60 s'\nabsent = [19]\nactions = [{ at = '20 s', do = 'start', \
                peers = [19] }]";
    let plan = Scenario::parse(text).expect("the scenario is valid").draw(1, |_| unreachable!());
    let from = Time::from_secs(1);
    let until = Time::from_secs(50);
    let params = MeasureParams::between(from, until);
    let measured = measure(plan.expect("the plan is valid"), &params, |_| Watch::GoOn)
        .expect("nothing breaks");
    let sent = measured.expect("it is not stopped").0.sent;
    let downloads = &sent["padded_block"];
    assert!(
        downloads.bytes >= 100_000 * downloads.messages && !sent.contains_key("block"),
        "{sent:?}"
    );
}

/// The nearest neighbours connect first. A mesh of those would be several times as fast.
#[test]
fn spare_links_hardly_speed_up_a_mesh() {
    let delay = |degree: u32, actions: &str| {
        let text = format!(
            "name = 'spare'\npeers = 60\ntopology = {{ kind = 'random-regular', degree = {degree} \
             }}\nlinks.delay = {{ kind = 'uniform', least = '10 ms', most = '150 ms' }}\ngossip = \
             {{ kind = 'mesh', flood-publish = false }}\nchain.block-time = '30 s'\nstop = {{ \
             blocks = 10, time = '2 h' }}\nactions = [{actions}]"
        );
        let scenario = Scenario::parse(&text).expect("the scenario is valid");
        let plan = scenario.draw(1, |_| unreachable!()).expect("the plan is valid");
        run(plan, None, |_| Watch::GoOn).expect("nothing breaks").outcome.spread.delay_mean
    };
    // Nodes start at different times, but restart all at once.
    let restart = "{ at = '2 s', do = 'crash', peers = ['0-59'] }, \
                   { at = '3 s', do = 'start', peers = ['0-59'] }";
    for actions in ["", restart] {
        let sparse = delay(6, actions);
        let dense = delay(59, actions);
        assert!(dense > 0.6 * sparse, "{dense} s against {sparse} s, with actions [{actions}]");
    }
}
