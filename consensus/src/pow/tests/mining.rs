//! Mining: when a job is issued, which solutions are accepted, and simulated proofs of work.

use core::time::Duration;
use std::vec::Vec;

use synod_ledger::{Block, Header, Seal, U256};
use synod_machine::Time;

use crate::testing::test_peer::{P1, TestPeer, TestReplica, Tested};
use crate::testing::{
    Branch, address, chain, chain_with, claim_with_work, coin, headers, params, pay,
};
use crate::{Chain, Command, Light, PowRule, Replica, Solution, Timer};

fn chain_with_real_work() -> std::sync::Arc<Chain> {
    chain_with(|genesis| {
        let pow = genesis.engine.pow_mut().expect("the chain uses proof of work");
        pow.declared = false;
    })
}

/// A nonce for the last job. `is_solution` determines whether the nonce solves the job.
fn nonce(node: &mut TestReplica, is_solution: bool) -> u64 {
    let header = node.peer.last_candidate().expect("the replica has issued a job");
    let target = header.seal.target().expect("a proof-of-work header has a target");
    let id_max = target.to_target().expect("the target is valid");
    let solves = |nonce: u64| {
        let sealed = Header { seal: Seal::Work { target, nonce }, ..header.clone() };
        U256::from_be_bytes(sealed.id().0.0) <= id_max
    };
    (0..1_000)
        .find(|&nonce| solves(nonce) == is_solution)
        .expect("half of all nonces are solutions at the easiest target")
}

#[test]
fn a_miner_starts_on_the_genesis_and_continues_on_each_new_block() {
    let chain = chain();
    let mut node = TestReplica::new(params(&chain, Some(9)));
    assert_eq!(node.start_effects(), ["mine job 1"]);
    let effects = node.mined(1, Solution::Declared { draw: 4 });
    let kinds: Vec<&str> =
        effects.iter().map(|text| text.split(' ').next().unwrap_or_default()).collect();
    assert_eq!(
        kinds,
        ["persist", "persist", "persist", "persist", "persist", "tip", "mine", "publish"]
    );
    assert_eq!(effects[6], "mine job 2");
    assert!(
        node.mined(1, Solution::Declared { draw: 5 }).is_empty(),
        "a solution of an old job must be ignored"
    );
    assert!(
        node.mined(9, Solution::Declared { draw: 5 }).is_empty(),
        "a solution of an unknown job must be ignored"
    );
    assert!(node.mined(2, Solution::Nonce(3)).is_empty(), "a real proof of work must be ignored");
}

#[test]
fn a_replica_without_a_reward_address_does_not_mine() {
    let mut node = TestReplica::on(&chain());
    assert!(node.start_effects().is_empty(), "no job must be issued, and no timer set");
    assert!(node.mined(1, Solution::Declared { draw: 5 }).is_empty());
}

#[test]
fn a_replica_starts_and_stops_mining_when_its_address_changes() {
    let mut node = TestReplica::on(&chain());
    assert!(node.start_effects().is_empty());
    assert_eq!(node.command(Command::SetMiner(Some(address(9)))), ["mine job 1"]);
    assert!(node.command(Command::SetMiner(Some(address(9)))).is_empty());
    assert_eq!(node.command(Command::SetMiner(Some(address(8)))), ["stop mining", "mine job 2"]);
    assert_eq!(node.command(Command::SetMiner(None)), ["stop mining"]);
    assert!(node.mined(2, Solution::Declared { draw: 5 }).is_empty());
}

#[test]
fn a_job_is_refreshed_and_solutions_of_the_last_four_jobs_are_accepted() {
    for (last_job, is_accepted) in [(4, true), (5, false)] {
        let mut node = TestReplica::new(params(&chain_with_real_work(), Some(9)));
        assert_eq!(node.start_effects(), ["mine job 1", "set Refresh +500 ms"]);
        let first_solution = nonce(&mut node, true);
        for job in 2..=last_job {
            node.wait(Duration::from_millis(500));
            assert_eq!(
                node.fire(Timer::Refresh),
                [&std::format!("mine job {job}"), "set Refresh +500 ms"]
            );
        }
        let wrong = nonce(&mut node, false);
        assert!(
            node.mined(last_job, Solution::Nonce(wrong)).is_empty(),
            "a nonce that is no solution must be ignored"
        );
        assert!(
            node.mined(1, Solution::Declared { draw: 1 }).is_empty(),
            "a simulated proof of work must be ignored"
        );
        let effects = node.mined(1, Solution::Nonce(first_solution));
        assert_eq!(
            effects.last().is_some_and(|text| text.starts_with("publish")),
            is_accepted,
            "{effects:?}"
        );
        assert!(
            !is_accepted || node.mined(4, Solution::Nonce(0)).is_empty(),
            "a solution for an old tip must be ignored"
        );
    }
}

fn needs_a_real_proof_of_work<P: Tested>() {
    let chain = chain_with_real_work();
    let mut node = TestPeer::<P>::on(&chain);
    node.connect(P1);
    let branch = Branch::new(&chain);
    let target = chain.pow().expect("the chain uses proof of work").params().target;
    let id_max = target.to_target().expect("the target is valid");
    let mined = |is_valid: bool| -> Block {
        let with_nonce = |nonce| {
            branch.changed_block(&[], |header, _| header.seal = Seal::Work { target, nonce })
        };
        let has_work = |block: &Block| U256::from_be_bytes(block.id().0.0) <= id_max;
        (0..1_000)
            .map(with_nonce)
            .find(|block| has_work(block) == is_valid)
            .expect("half of all nonces are solutions")
    };
    let simulated = branch.changed_block(&[], |_, _| {});
    for invalid in [simulated, mined(false)] {
        assert_eq!(node.gossip_block(P1, &invalid), ["reject p1 block_seal", "reject"]);
        node.receive(P1, claim_with_work(&invalid, U256::MAX));
        assert_eq!(node.receive(P1, headers(&[invalid])), ["reject p1 block_seal"]);
        node.wait_secs(60);
    }
    assert!(node.disk.is_empty());
    node.gossip_block(P1, &mined(true));
    assert!(node.headers().tree.contains(&mined(true).id()));
}

#[test]
fn blocks_and_headers_need_a_real_proof_of_work() {
    needs_a_real_proof_of_work::<Replica>();
    needs_a_real_proof_of_work::<Light>();
}

#[test]
fn a_mined_block_contains_the_payments_and_claims_their_fees() {
    let chain = chain();
    let mut node = TestReplica::new(params(&chain, Some(9)));
    let tx = pay(&chain, 1, coin(chain.state(), 1, 0), 2, 10);
    node.submit(&tx);
    node.mined(1, Solution::Declared { draw: 4 });
    let block = node.peer.block(&node.peer.tip()).expect("the new block is in memory");
    assert_eq!(block.payments(), [tx]);
    assert_eq!(
        block.coinbase().total().map(|sum| sum.0),
        Some(51),
        "expected the subsidy of 50 and a fee of 1"
    );
    assert!(node.peer.mempool().is_empty());
}

#[test]
fn a_miner_whose_clock_was_set_back_waits_until_the_clock_has_caught_up() {
    let chain = chain();
    let mut node = TestReplica::new(params(&chain, Some(9)));
    let mut branch = Branch::new(&chain);
    // The blocks have times of 991 s to 1,002 s, and the median of the last eleven is 997 s.
    branch.time = Time::from_secs(990);
    node.gossip_blocks(P1, &branch.append_empty(12));
    node.now = Time::from_secs(100);
    let job = 13; // The genesis and each of the twelve blocks started a job.
    assert!(node.mined(job, Solution::Declared { draw: 1 }).is_empty());
    node.now = Time::from_secs(990);
    assert_eq!(
        node.mined(job, Solution::Declared { draw: 1 }).last().map(|text| &text[..7]),
        Some("publish")
    );
    let tip =
        node.peer.tree().get(&node.peer.tip()).expect("the tip is in the tree").header().clone();
    // The block must have the earliest time that is allowed.
    assert_eq!(tip.time, PowRule::earliest_time(node.peer.tree(), &tip.parent));
}
