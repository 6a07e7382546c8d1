//! Tests of the behaviours: f faulty validators of any kind do no harm, and more than f colluders
//! cause a fork.

use core::time::Duration;
use std::vec;
use std::vec::Vec;

use synod_ledger::{Block, BlockId, Certificate, ChainId, Coinbase, Header, Height, Seal};
use synod_machine::{Bytes, Reject, Time};

use super::{Behaviour, Equivocable};
use crate::pbft::testing::{Cluster, FaultCounts, settings};
use crate::pbft::{Proposal, View};

/// Runs a cluster in which the first validators have these behaviours. Checks that it executes 20
/// requests and does not fork.
fn run(count: usize, behaviours: &[Behaviour], seed: u64) -> Cluster {
    let mut cluster = Cluster::with_behaviours(count, behaviours, seed);
    cluster.conditions.delay_ms_min = 1;
    let honest = cluster.honest();
    for request in 1..=20 {
        cluster.request_all(request);
        cluster.run_for(50);
    }
    cluster.expect_executed(20, &honest, 60_000);
    (1..20).for_each(|request| cluster.expect_executed(request, &honest, 60_000));
    assert_eq!(cluster.forks, vec![], "{behaviours:?}");
    cluster
}

#[test]
fn f_validators_of_each_behaviour_neither_cause_a_fork_nor_stop_the_others() {
    let all = Behaviour::NAMES
        .into_iter()
        .filter_map(|name| Behaviour::named(name, settings().view_timeout));
    for behaviour in all.filter(|behaviour| *behaviour != Behaviour::Honest) {
        for (count, faulty) in [(4, 1), (7, 2), (8, 2)] {
            run(count, &vec![behaviour; faulty], 3);
        }
    }
}

#[test]
fn forged_messages_are_rejected_for_their_signature_or_author() {
    let cluster = run(4, &[Behaviour::Honest, Behaviour::Forger], 1);
    for reason in [Reject::VoteSignature, Reject::VoteStranger] {
        assert!(
            cluster.rejects.get(&reason).is_some_and(|count| *count > 0),
            "{:?}",
            cluster.rejects
        );
    }
    assert_eq!(cluster.view(), View(0));
}

/// The primary votes for both of its proposals, so each peer has two conflicting votes of it.
#[test]
fn only_the_equivocating_primary_is_reported() {
    let cluster = run(4, &[Behaviour::EquivocatingPrimary], 1);
    assert!(!cluster.evidence.is_empty());
    assert!(cluster.evidence.iter().all(|evidence| evidence.by().0 == 0), "{:?}", cluster.evidence);
}

#[test]
fn replayed_messages_have_no_effect() {
    let cluster = run(4, &[Behaviour::Honest, Behaviour::Replayer], 1);
    assert_eq!(cluster.view(), View(0));
    assert_eq!(cluster.counts, FaultCounts::default());
}

/// The bound on faulty validators is tight. 2q − n colluders make the honest validators decide two
/// blocks at one height. If n = 3f + 1, these are f + 1 colluders.
#[test]
fn more_than_f_colluders_cause_a_fork_with_two_valid_certificates() {
    for (count, colluders) in [(4, 2), (7, 3), (8, 4)] {
        let mut cluster = Cluster::with_behaviours(count, &vec![Behaviour::Colluder; colluders], 1);
        cluster.request_all(1);
        cluster.run_for(100);
        let forks: Vec<_> = core::mem::take(&mut cluster.forks);
        assert!(!forks.is_empty(), "n = {count}:\n{}", cluster.describe());
        for (height, (first, first_certificate), (second, second_certificate)) in forks {
            assert_ne!(first, second);
            assert!(cluster.rules.is_certified(height, first, &first_certificate));
            assert!(cluster.rules.is_certified(height, second, &second_certificate));
        }
    }
}

#[test]
fn the_conflicting_version_of_a_block_has_the_same_parent_and_valid_content() {
    let header = Header {
        chain: ChainId(Bytes([1; 8])),
        parent: BlockId(Bytes([2; 32])),
        height: Height(3),
        time: Time(4),
        root: Bytes([5; 32]),
        seal: Seal::Agreed { certificate: Certificate::none() },
    };
    let coinbase =
        Coinbase { chain: header.chain, height: header.height, extra: 6, outputs: vec![] };
    let block = Block::new(header, coinbase, vec![]);
    let conflicting = block.conflicting();
    assert_eq!(
        (Proposal::parent(&conflicting), Proposal::height(&conflicting)),
        (BlockId(Bytes([2; 32])), Height(3))
    );
    assert_ne!(Proposal::id(&conflicting), Proposal::id(&block));
    assert!(conflicting.matches_id());
    assert!(
        !block.matches_id(),
        "the original block has an arbitrary root, which must not match its content"
    );
}

#[test]
fn each_behaviour_is_found_by_its_name() {
    let second = Duration::from_secs(1);
    for name in Behaviour::NAMES {
        assert_eq!(Behaviour::named(name, second).map(Behaviour::name), Some(name));
    }
    assert_eq!(Behaviour::named("slow", second), Some(Behaviour::Slow(Duration::from_millis(900))));
    assert_eq!(Behaviour::named("", second), None);
}
