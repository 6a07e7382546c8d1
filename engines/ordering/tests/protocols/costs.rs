//! Message delays and messages without faults, against the papers' formulas.

use std::collections::BTreeMap;
use std::sync::mpsc;

use synod_consensus::Event::Other;
use synod_consensus::engine::{EngineEvent, PeerId, Time};
use synod_machine::Effect;
use synod_peer::Event::Replica;
use synod_scenario::measure::{measure, measure_so_far, waits};
use synod_scenario::{Trial, Watch};
use synod_sim::NetEvent;

use crate::{ALL, engine, figures, plan, window};

const BUSY: &str = "links.delay = '50 ms'\nload.rate = 40.0\nload.arrivals = 'constant'";

struct Costs {
    /// From a proposal to the last validator's commit, for each block.
    delays: Vec<f64>,
    /// The messages of the protocol's votes.
    messages: f64,
    /// The sums of the validators' counts.
    counts: BTreeMap<&'static str, f64>,
}

fn costs(name: &str, peers: u32, seconds: u64) -> Costs {
    let mut world = Trial::world(plan(name, peers, seconds, BUSY));
    let (sender, events) = mpsc::channel();
    world.net_mut().observe(move |at, event| {
        if let NetEvent::Effect(_, Effect::Emit(Replica(Other(event)))) = event {
            sender.send((at, event.clone())).expect("the test still runs");
        }
    });
    world.run(Time::from_secs(seconds), u64::MAX);
    let tree = world.net().protocol(PeerId(0)).expect("it is up").replica().tree();
    let mut delays = BTreeMap::new();
    let mut counts = BTreeMap::new();
    for (at, event) in events.try_iter() {
        if let EngineEvent::Count(what) = event {
            *counts.entry(what).or_default() += 1.0;
        } else if let EngineEvent::Decided(id) = event
            && let Some(block) = tree.get(&id)
        {
            delays.insert(block.height(), at.since(block.header().time).as_secs_f64() / 0.05);
        }
    }
    let traffic = &world.net().counters().traffic;
    let sent = engine(name).about().votes.iter().map(|kind| traffic.of(kind).sent.messages as f64);
    Costs { delays: delays.into_values().collect(), messages: sent.sum(), counts }
}

#[test]
fn commits_take_the_delays_and_rounds_the_messages_of_the_papers() {
    let n = 7.0;
    for (name, delays, messages) in [
        ("simplex", 3.0, 2.0 * n * (n - 1.0)),
        ("jolteon", 5.0, 2.0 * (n - 1.0)),
        ("hotstuff", 7.0, 2.0 * (n - 1.0)),
        ("bullshark", 6.0, 3.0 * n * (n - 1.0)),
        ("mysticeti", 3.0, n * (n - 1.0)),
    ] {
        let costs = costs(name, n as u32, 10);
        // The first blocks wake the network.
        let steady = &costs.delays[3..];
        let per_round = costs.messages / (costs.counts["rounds"] / n);
        println!("{name}: {:.2} delays, {per_round:.1} messages of {messages}", steady[0]);
        assert!(steady.iter().all(|took| (took - delays).abs() < 0.01), "{name}: {steady:?}");
        assert!((per_round / messages - 1.0).abs() < 0.05, "{name}: {per_round}");
    }
}

/// A validator that is drawn twice is asked once, so 2k is a limit that large networks approach.
#[test]
fn a_poll_of_snowman_takes_fewer_than_2k_messages_however_many_validate() {
    for n in [10_f64, 40.0] {
        let costs = costs("snowman", n as u32, 5);
        let expected = 2.0 * (n - 1.0) * (1.0 - (1.0 - 1.0 / n).powi(20));
        let per_poll = costs.messages / costs.counts["polls"];
        println!("snowman, {n}: {per_poll:.1} messages of {expected:.1}");
        assert!((per_poll / expected - 1.0).abs() < 0.05, "{n}: {per_poll}");
        // The proposal, and twenty polls of two delays, four at once, after those under way.
        assert!(costs.delays.iter().all(|took| (10.9..13.1).contains(took)), "{:?}", costs.delays);
    }
}

#[test]
fn a_network_without_payments_comes_to_rest() {
    for name in ALL {
        for peers in [1, 2, 4] {
            let mut world =
                Trial::world(plan(name, peers, 60, &format!("{BUSY}\nload.until = '3 s'")));
            let sent = [10, 60].map(|second| {
                world.run(Time::from_secs(second), u64::MAX);
                let traffic = &world.net().counters().traffic;
                let kinds = engine(name).about().votes.iter().chain(&["waiting"]);
                kinds.map(|kind| traffic.of(kind).sent.messages).sum::<u64>()
            });
            let replica = world.net().protocol(PeerId(0)).expect("it is up").replica();
            assert!(replica.state().height().0 > 0 && replica.mempool().is_empty(), "{name}");
            assert_eq!(sent[0], sent[1], "{name} with {peers}");
        }
    }
}

#[test]
fn a_commit_is_explained_by_the_messages_of_its_protocol() {
    let fields = "links.delay = '50 ms'\nload.rate = 1.0\nload.arrivals = 'constant'";
    let window = window(2, 12);
    let run = measure(plan("simplex", 7, 14, fields), &window, |_| Watch::GoOn);
    let (measured, world) = run.expect("no broken peer").expect("nothing stops the run");
    let median = &waits::explain(&world, &window, &mut |_| Watch::GoOn)[0];
    let kinds = Vec::from_iter(median.waits.iter().filter_map(|wait| wait.what.split(' ').next()));
    assert_eq!(kinds, ["batch", "proposal", "notarize", "finalize"]);
    let total: f64 = median.waits.iter().map(|wait| wait.seconds).sum();
    assert!((total - measured.figures["client_latency_p50"]).abs() < 1e-3, "{median:?}");
    // One of the seven is the collector, which has the certificate a delay earlier.
    let delay = measured.figures["certificate_delay"];
    assert!((0.085..0.101).contains(&delay), "{delay}");
}

/// Jolteon's next leader commits when it has the votes, and the others learn that from its block.
#[test]
fn the_first_validator_commits_one_delay_before_the_others() {
    let figures = figures(plan("jolteon", 10, 10, BUSY), 3, 8);
    let lead = figures["client_latency_mean"] - figures["first_commit_latency_mean"];
    assert!((lead - 0.9 * 0.05).abs() < 0.005, "{lead}");
}

#[test]
fn a_run_that_ends_while_all_validators_execute_a_block_keeps_its_commits() {
    let fields = format!("{BUSY}\nprocessor = {{ cores = 1, execute = '10 ms' }}");
    let mut world = Trial::world(plan("simplex", 4, 5, &fields));
    for end_ms in (4_000..5_000).step_by(10) {
        world.run(Time::from_millis(end_ms), u64::MAX);
        let payments = measure_so_far(&world).payments;
        assert!(payments[0].took.is_some(), "after {end_ms} ms");
    }
}
