//! The first seeds of the swarm of each overlay, and tests of its oracles.

use std::collections::BTreeMap;

use synod_dht::OverlayKind;
use synod_scenario::oracle::{Verdict, run_with_oracles};
use synod_scenario::swarm::{SwarmTest, run_scenario};
use synod_sim::model::{Distribution, Span};

use crate::plan;

const SEEDS: u64 = 40;

#[test]
fn small_networks_recover_from_faults() {
    for overlay in OverlayKind::SIMULATED {
        let mut runs_with: BTreeMap<&str, u64> = BTreeMap::new();
        for seed in 0..SEEDS {
            let run = SwarmTest::of_overlay(overlay).run_seed(seed);
            assert_eq!(run.report.verdict, Verdict::Pass, "{}", run.failure("this"));
            for (name, count) in run.report.met {
                *runs_with.entry(name).or_default() += u64::from(count > 0);
            }
        }
        for name in ["crashes", "failed searches", "hits after healing", "lost messages"] {
            assert!(runs_with[name] >= SEEDS / 4, "{overlay}: {runs_with:?}");
        }
    }
}

#[test]
fn a_seed_determines_its_run() {
    for overlay in OverlayKind::SIMULATED {
        let digest = |seed| run_scenario(&scenario(overlay, seed), seed).digest;
        assert_eq!(digest(5), digest(5), "{overlay}");
        assert_ne!(digest(5), digest(6), "{overlay}");
    }
}

/// A round trip takes longer than the timeout of a request.
#[test]
fn the_oracles_notice_an_overlay_that_cannot_work() {
    for overlay in
        [OverlayKind::Chord, OverlayKind::Index, OverlayKind::KademliaLab, OverlayKind::Superpeer]
    {
        let is_noticed = |seed| {
            let mut scenario = scenario(overlay, seed);
            scenario.links.delay = Some(Distribution::constant(Span::from_millis(1_500)));
            let verdict = run_scenario(&scenario, seed).verdict;
            matches!(
                verdict,
                Verdict::Diverged(_) | Verdict::NoProgress(_) | Verdict::OverBounds(_)
            )
        };
        assert!((5..10).any(is_noticed), "{overlay}");
    }
}

#[test]
fn a_chain_its_light_peers_and_its_searches_share_one_run() {
    let report = run_with_oracles(plan(
        "peers = 10
        light = [9]
        topology.kind = 'complete'
        chain.block-time = '5 s'
        gossip.kind = 'kadcast'
        overlays.kinds = ['superpeer']
        searches = { count = 20, from = '20 s' }
        load.rate = 0.5
        actions = [{ at = '30 s', do = 'cut', peers = ['6-9'] }, { at = '60 s', do = 'heal' }]
        stop.time = '90 s'",
    ));
    assert_eq!(report.verdict, Verdict::Pass);
    assert!(report.height > 5 && report.met["hits after healing"] > 12, "{report:?}");
}

fn scenario(overlay: OverlayKind, seed: u64) -> synod_scenario::Scenario {
    SwarmTest::of_overlay(overlay).scenario(seed)
}
