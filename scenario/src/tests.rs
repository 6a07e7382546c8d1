//! Runs of small networks.

use synod_machine::{PeerId, Time};
use synod_sim::{RunStatus, UnsyncedWrites, World};

use crate::config::GossipConfig;
use crate::swarm::Swarm;
use crate::testing::plan;
use crate::{Outcome, ScenarioPlan, Trial, Watch, run};

fn outcome(plan: ScenarioPlan) -> Outcome {
    run(plan, None, |_| Watch::GoOn).expect("no invariant is violated").outcome
}

#[test]
fn peers_agree_on_a_chain_that_contains_most_payments() {
    let outcome = outcome(ScenarioPlan { confirmations: 1, ..plan(1, 30, 20) });
    assert!(outcome.chain.is_agreed, "{outcome:#?}");
    assert_eq!(outcome.chain.height, 20);
    assert!(outcome.payments.acknowledged > 50, "{outcome:#?}");
    assert!(outcome.payments.confirmed * 10 > outcome.payments.acknowledged * 8, "{outcome:#?}");
    assert_eq!(outcome.rejects.values().sum::<u64>(), 0, "{outcome:#?}");
}

#[test]
fn payments_in_blocks_that_lack_confirmations_are_not_confirmed() {
    let payments =
        |confirmations| outcome(ScenarioPlan { confirmations, ..plan(1, 4, 5) }).payments;
    assert!(payments(3).confirmed > 0);
    let shallow = payments(10);
    assert!(shallow.acknowledged > 0);
    assert_eq!((shallow.confirmed, shallow.confirmed_per_second), (0, 0.0));
}

#[test]
fn runs_are_reproducible_from_the_seed() {
    let hash = |seed| outcome(plan(seed, 12, 10)).trace_hash;
    assert_eq!(hash(1), hash(1));
    assert_ne!(hash(1), hash(2));
}

#[test]
fn encoding_and_decoding_messages_does_not_change_the_run() {
    let shared = outcome(plan(3, 12, 10));
    let encoded = outcome(ScenarioPlan { codec: true, ..plan(3, 12, 10) });
    assert_eq!(shared.trace_hash, encoded.trace_hash);
}

/// The same world twice: one skips duplicates, and the other delivers them.
fn twin_worlds(plan: &ScenarioPlan) -> [World<Trial>; 2] {
    let mut worlds = [(); 2].map(|()| Trial::world(plan.clone()));
    worlds[1].net_mut().deliver_duplicates();
    worlds.iter_mut().for_each(|world| world.net_mut().count_work());
    worlds
}

/// Runs both worlds to a time, and asserts that nothing tells them apart.
fn assert_same_until(worlds: &mut [World<Trial>; 2], until: Time) {
    let [skipping, delivering] = worlds.each_mut().map(|world| {
        let status = world.run(until, u64::MAX);
        let net = world.net();
        let traffic: Vec<_> = net.peers().map(|peer| net.traffic(peer)).collect();
        let counts = (net.stats().clone(), net.counters().traffic.by_kind(), net.scheduled());
        let tip = world.experiment().observed().common_tip().id;
        (status, net.now(), net.digest(), net.processor_time(), tip, counts, traffic)
    });
    assert_eq!(
        skipping,
        delivering,
        "seed {} at {until}",
        worlds[0].experiment().scenario_plan().seed
    );
}

#[test]
fn skipping_duplicates_saves_events_and_changes_nothing_even_if_a_peer_crashes_in_a_flood() {
    let mut base = plan(1, 30, 5);
    base.load.rate = 20.0;
    let mut worlds = twin_worlds(&base);
    let [skipping, delivering] = worlds.each_mut().map(|world| {
        assert_eq!(world.run(Time::MAX, 5_000), RunStatus::Paused);
        world.net().now()
    });
    assert!(skipping > delivering, "{skipping} must be after {delivering}");
    assert_same_until(&mut worlds, Time::from_secs(20));
    worlds.iter_mut().for_each(|world| world.net_mut().crash(PeerId(3), UnsyncedWrites::Kept));
    assert_same_until(&mut worlds, Time::from_secs(25));
    assert!(worlds[0].net().stats().lost > 0, "messages must have been on their way");
}

#[test]
fn skipping_duplicates_changes_no_random_run() {
    let flood = GossipConfig::Flood(Default::default());
    for (swarm, seed) in Swarm::built_in().into_iter().cycle().zip(1..=12) {
        let scenario = swarm.varied_scenario(seed, (seed % 2 == 0).then_some(&flood));
        let plan = scenario.draw(seed, |_| unreachable!("no file is referenced"));
        let mut worlds = twin_worlds(&plan.expect("a generated scenario is valid"));
        for seconds in [3, 10, 30] {
            assert_same_until(&mut worlds, Time::from_secs(seconds));
        }
    }
}

#[test]
fn keyed_hashes_take_as_many_bytes_and_as_much_simulated_work_as_real_signatures() {
    let [keyed, real] = [false, true].map(|has_real_signatures| {
        let mut world = Trial::world(ScenarioPlan { has_real_signatures, ..plan(2, 6, 3) });
        world.net_mut().count_work();
        world.run(Time::from_secs(9), u64::MAX);
        let trial = world.experiment();
        let tx = &trial.acknowledged().values().next().expect("somebody has paid").tx;
        let payments = world.net().counters().traffic.of("push_payment");
        (tx.inputs[0].signature, payments, world.net().processor_time())
    });
    assert_ne!(keyed.0, real.0);
    assert_eq!((keyed.1, keyed.2), (real.1, real.2));
}
