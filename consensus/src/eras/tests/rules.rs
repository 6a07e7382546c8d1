//! The rules of the built-in engines take an era block for their genesis.

use synod_ledger::{Engine, Height, Lottery, Retarget, digest};

use super::{deliver, moved, pbft, stake, with};
use crate::pbft::Decision;
use crate::testing::test_peer::TestReplica;
use crate::testing::{Branch, chain_with};
use crate::{Chain, PowRule};

/// A replica after 20 blocks of pBFT, one in each second, and a switch to the engine of `like`.
fn after_fast_blocks(like: &Chain) -> (TestReplica, Branch) {
    let mut branch = Branch::new(&pbft());
    let node = with(&pbft(), &branch.append_empty(20));
    branch.switch(like);
    (moved(&node, &branch.chain), branch)
}

#[test]
fn the_first_block_of_work_has_the_initial_target_and_is_later_than_the_era_block() {
    let (node, branch) = after_fast_blocks(&chain_with(|genesis| {
        let Engine::Pow(params) = &mut genesis.engine else { unreachable!() };
        params.block_time_ms = 60_000;
        params.retarget = Retarget::Lwma { window: 10 };
    }));
    let rule = branch.chain.pow().expect("it has switched");
    assert_eq!(rule.target_after(node.peer.tree(), &node.peer.tip()), rule.params().target);
    assert!(PowRule::earliest_time(node.peer.tree(), &node.peer.tip()) > branch.time);
}

#[test]
fn the_first_block_of_stake_has_the_initial_difficulty() {
    let (node, branch) = after_fast_blocks(&chain_with(|genesis| {
        *genesis = stake().genesis().clone();
        let Engine::Pos(params) = &mut genesis.engine else { unreachable!() };
        params.retarget = Retarget::Lwma { window: 10 };
    }));
    let rule = branch.chain.pos().expect("it has switched");
    assert_eq!(rule.difficulty_after(node.peer.tree(), &node.peer.tip()), 256);
}

#[test]
fn the_epochs_of_stake_begin_with_the_era() {
    let (mut node, mut branch) = after_fast_blocks(&stake());
    let rule = branch.chain.pos().expect("it has switched").clone().with_lottery(Lottery::Epoch);
    let first_seed = digest("first epochs", &node.peer.tip());
    for is_first in [true, true, false] {
        assert_eq!(rule.seed_after(node.peer.tree(), &node.peer.tip()) == first_seed, is_first);
        deliver(&mut node, &branch.append_empty(1));
    }
}

#[test]
fn only_the_era_block_at_its_own_height_is_decided_without_votes() {
    let (_, branch) = after_fast_blocks(&pbft());
    let rules = branch.chain.voting_rules().expect("it has validators");
    let first = Decision::first(&rules);
    let at = |height| Decision { height: Height(height), ..first.clone() }.verify(&rules);
    assert_eq!([0, 20, 21, 22].map(at), [false, false, true, false]);
    assert!(!Decision { id: branch.chain.id(), ..first }.verify(&rules));
    assert!(!Decision::genesis(branch.chain.id()).verify(&rules));
}
