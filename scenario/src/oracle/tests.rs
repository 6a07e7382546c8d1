//! The oracles detect violations, and report none in a correct run.

use synod_machine::{PeerId, Time};
use synod_peer::Peer;

use super::*;
use crate::forge::{FORGERIES, Forgery, forge};
use crate::payer::{PEOPLE, key};
use crate::testing::plan;

fn healthy_world() -> (World<Trial>, Oracles) {
    let mut world = world(plan(1, 6, 1_000));
    let mut oracles = Oracles::new(&Arc::new(world.experiment().plan().clone()));
    for minute in 1..=10 {
        crate::advance(&mut world, Time::from_secs(60 * minute), u64::MAX)
            .expect("no invariant is violated");
        oracles.check(&world).expect("there is no violation");
    }
    (world, oracles)
}

#[test]
fn a_run_without_faults_passes() {
    let report = run_with_oracles(Plan {
        stop: crate::Stop { blocks: 5, time: Time::from_secs(600) },
        ..plan(1, 6, 5)
    });
    assert_eq!(report.verdict, Verdict::Pass);
    assert!(
        report.height > 20,
        "the run must continue after the plan's number of blocks: {report:?}"
    );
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
            // A time in the future can only be detected with a peer's clock.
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
    let half: Vec<PeerId> = (0..3).map(PeerId).collect();
    partitioned.deeds = vec![(
        Time::from_secs(30),
        FaultAction::Cut { peers: half, direction: synod_sim::Direction::Both, notice: None },
    )];
    let mut world = world(partitioned);
    let mut oracles = Oracles::new(&Arc::new(world.experiment().plan().clone()));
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
    let plan =
        || Plan { stop: crate::Stop { blocks: 5, time: Time::from_secs(600) }, ..plan(1, 6, 5) };
    let events = run_with_oracles(plan()).events;
    assert_eq!(run::run_with_limit(plan(), events + 1).verdict, Verdict::Pass);
    assert_eq!(run::run_with_limit(plan(), events).verdict.kind(), VerdictKind::OverBounds);
}
