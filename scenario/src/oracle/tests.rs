//! The oracles detect violations, and report none in a correct run.

use synod_machine::{PeerId, Time};
use synod_peer::Peer;

use super::*;
use crate::config::Forgery;
use crate::forge::{FORGERIES, forge};
use crate::keys::{PEOPLE, key};
use crate::testing::plan;

fn healthy_world() -> (World<Trial>, Oracles) {
    let mut world = world(plan(1, 6, 1_000));
    let mut oracles = Oracles::of(world.experiment());
    for minute in 1..=10 {
        crate::advance(&mut world, Time::from_secs(60 * minute), u64::MAX)
            .expect("no invariant is violated");
        oracles.check(&world).expect("there is no violation");
    }
    (world, oracles)
}

/// Four nodes with transactions and the fields of `rest`.
fn scenario(engine: &str, rest: &str) -> ScenarioPlan {
    let text = format!(
        "name = 'test'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '50 ms'\n\
         chain = {{ block-time = '2 s', engine = {engine} }}\nload.rate = 0.5\n{rest}"
    );
    let scenario = crate::Scenario::parse(&text).expect("the scenario is valid");
    scenario.draw_in(1, std::path::Path::new(".")).expect("it names no file")
}

const ENGINES: [&str; 3] =
    ["{ kind = 'pow' }", "{ kind = 'pos', minters = 4 }", "{ kind = 'pbft', validators = 4 }"];

#[test]
fn a_run_ends_at_the_planned_height_before_and_after_healing() {
    for engine in ENGINES {
        for actions in ["", "{ do = 'heal', at = '5 s' }", "{ do = 'heal', at = '10 min' }"] {
            let rest = format!("stop = {{ blocks = 20, time = '1 h' }}\nactions = [{actions}]");
            let report = run_with_oracles(scenario(engine, &rest));
            assert_eq!(report.verdict, Verdict::Pass, "{engine} {actions}");
            // Stakers go on while the nodes settle, and validators confirm a last transaction.
            assert!((20..=25).contains(&report.height), "{engine} {actions}: {report:?}");
        }
    }
}

#[test]
fn a_healed_network_may_run_on_for_longer_than_its_growth_may_take() {
    let rest = "stop.time = '1000 s'\nactions = [{ do = 'heal', at = '5 s' }]";
    let report = run_with_oracles(scenario(ENGINES[0], rest));
    assert_eq!(report.verdict, Verdict::Pass);
    assert!(report.height > 400, "{report:?}");
}

#[test]
fn checks_of_recent_blocks_alone_see_the_whole_chain() {
    let mut world = world(scenario(ENGINES[1], "stop.time = '1 h'"));
    let mut oracles = Oracles::of(world.experiment());
    for seconds in (20..=400).step_by(20) {
        crate::advance(&mut world, Time::from_secs(seconds), u64::MAX).expect("nothing is broken");
        assert_eq!(oracles.check_within(&world, Scope::Recent), Ok(()));
    }
    let host = world.net().protocol(PeerId(0)).expect("the peer is online");
    assert!(host.replica().tree().len() > 150);
    assert_eq!(oracles.blocks_in_scope(PeerId(0), host).count(), 64);
    assert_eq!(oracles.payments_in_scope(&world).len(), 64);
    assert_eq!(oracles.check_bodies(PeerId(0), host), Ok(()));
}

#[test]
fn each_forgery_is_found_by_the_oracle_of_the_violated_rule() {
    let (world, mut oracles) = healthy_world();
    let replica = world.net().protocol(PeerId(0)).map(Peer::replica).expect("the peer is online");
    let keys: Vec<synod_ledger::SecretKey> = (0..PEOPLE).map(key).collect();
    for forgery in FORGERIES {
        let Some(forged) = forge(replica, &keys, world.net().now(), forgery, 7) else {
            assert_eq!(
                forgery,
                Forgery::Oversize,
                "all other forgeries must be possible on this chain"
            );
            continue;
        };
        let result = oracles.model.add_block(&forged.block).map_err(|(oracle, _)| oracle);
        let expected = match forgery {
            // A time in the future can only be detected with a node's clock.
            Forgery::Future => Ok(()),
            Forgery::Claim => Err(Oracle::Emission),
            Forgery::Greeting | Forgery::Headers => panic!("{forgery:?} is not a block"),
            Forgery::Easy | Forgery::Hard | Forgery::Past | Forgery::Seal => Err(Oracle::Header),
            Forgery::DoubleSpend
            | Forgery::Early
            | Forgery::Oversize
            | Forgery::Overspend
            | Forgery::Phantom
            | Forgery::Root
            | Forgery::Stranger
            | Forgery::Twice
            | Forgery::Unsigned => Err(Oracle::Block),
        };
        assert_eq!(result.map(|_| ()), expected, "{forgery:?}");
    }
}

#[test]
fn peers_on_two_tips_at_the_end_have_diverged() {
    let mut partitioned = plan(3, 6, 1_000);
    partitioned.actions.push(crate::testing::action("at = '30 s', do = 'cut', peers = [0, 1, 2]"));
    let mut world = world(partitioned);
    let mut oracles = Oracles::of(world.experiment());
    crate::advance(&mut world, Time::from_secs(600), u64::MAX).expect("no invariant is violated");
    assert_eq!(oracles.check(&world), Ok(()), "a partition alone must not be a violation");
    let result = oracles.check_final(&world).map_err(|verdict| verdict.kind());
    assert_eq!(result, Err(VerdictKind::Diverged));
}

#[test]
fn verdicts_are_displayed_with_their_oracle_and_reason() {
    assert_eq!(Verdict::Pass.to_string(), "pass");
    assert_eq!(
        Verdict::Unsafe(Oracle::ForkChoice, "why".into()).to_string(),
        "unsafe (fork choice): why"
    );
    assert_eq!(Verdict::NoProgress("why".into()).to_string(), "no progress: why");
    assert_eq!(Verdict::OverBounds("why".into()).kind().to_string(), "over bounds");
}

#[test]
fn a_run_that_has_too_many_events_fails() {
    let plan = || ScenarioPlan {
        stop: crate::Stop { blocks: 5, time: Time::from_secs(600) },
        ..plan(1, 6, 5)
    };
    let events = run_with_oracles(plan()).events;
    assert_eq!(run::run_with_limit(plan(), u64::MAX, events + 1).verdict, Verdict::Pass);
    assert_eq!(
        run::run_with_limit(plan(), u64::MAX, events).verdict.kind(),
        VerdictKind::OverBounds
    );
}
