//! Swarm tests of Chord, and lookups during failures.

use std::time::Duration;

use synod_dht::chord::LookupStyle;
use synod_machine::PeerId;
use synod_scenario::overlay::chord::{
    OverlayVerdict, RequestResult, Ring, RingConfig, owner, run_seed,
};
use synod_scenario::overlay::{Overlay, replay_command};

/// More seeds: `cargo run --release -p synod-scenario --example chord -- swarm 0 10000`.
#[test]
fn small_rings_recover_from_faults_and_lose_no_entries() {
    for seed in 0..60 {
        let verdict = run_seed(seed);
        assert_eq!(
            verdict,
            OverlayVerdict::Pass,
            "replay: {}",
            replay_command(Overlay::Chord, seed)
        );
    }
}

#[test]
fn equal_seeds_give_equal_runs() {
    let digest = |seed| {
        let mut ring = Ring::build(RingConfig::new(seed, 40), Duration::from_secs(60));
        let answers = ring.run_lookups(50, Duration::from_millis(10), LookupStyle::Recursive);
        (ring.net().digest(), answers)
    };
    let first = digest(1);
    assert_eq!(first, digest(1));
    assert_ne!(first.0, digest(2).0);
}

#[test]
fn iterative_and_recursive_lookups_need_equally_many_hops() {
    let mut ring = Ring::build(RingConfig::new(5, 200), Duration::from_secs(120));
    let live = ring.live();
    let mut hops = Vec::new();
    for style in [LookupStyle::Iterative, LookupStyle::Recursive] {
        let answers = ring.run_lookups(500, Duration::from_millis(10), style);
        assert_eq!(answers.len(), 500);
        for answer in &answers {
            assert_eq!(
                answer.what,
                RequestResult::Owner(Ok(owner(&live, answer.key))),
                "{style:?}"
            );
        }
        hops.push(answers.iter().map(|answer| f64::from(answer.cost.hops)).sum::<f64>() / 500.0);
    }
    assert!(
        (hops[0] - hops[1]).abs() < 0.25,
        "the mean numbers of hops must be almost equal: {hops:?}"
    );
}

/// During repair, a lookup succeeds or fails with a reason, but always ends.
#[test]
fn lookups_end_while_half_of_all_nodes_are_down() {
    let mut ring = Ring::build(RingConfig::new(7, 60), Duration::from_secs(120));
    (0..30).for_each(|peer| ring.crash(PeerId(peer * 2)));
    for style in [LookupStyle::Iterative, LookupStyle::Recursive] {
        let answers = ring.run_lookups(200, Duration::from_millis(20), style);
        assert_eq!(answers.len(), 200, "{style:?}: each lookup must end");
    }
    ring.run_for(Duration::from_secs(600));
    assert_eq!(ring.inconsistency(), None, "the remaining nodes must form a ring");
}
