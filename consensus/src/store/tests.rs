//! The size of blocks, and reorganisations: deeper than the block cache, through invalid blocks,
//! and interrupted by new blocks or restarts.

use std::vec::Vec;

use synod_ledger::{Amount, Certificate, PaymentBuilder, U256};
use synod_machine::Reject;

use super::check_size_and_root;
use crate::pbft::tests::validators;
use crate::testing::test_peer::{P1, TestReplica};
use crate::testing::{
    Branch, address, chain, claim_with_work, coin, headers, key, output_coin, params, pay,
};
use crate::{Limits, Record, TxStatus};

/// A replica, and two branches from the genesis.
fn replica_and_branches(change: impl FnOnce(&mut Limits)) -> (TestReplica, Branch, Branch) {
    let first = Branch::new(&chain());
    (TestReplica::with_limits(&first.chain, change), first.clone(), first.fork(1))
}

#[test]
fn blocks_that_are_not_in_memory_are_disconnected_with_undo_data_from_disk() {
    for bodies_max in [2, 4, 64] {
        let (mut node, mut first, mut second) =
            replica_and_branches(|limits| limits.bodies_max = bodies_max);
        let chain = first.chain.clone();
        let payments: Vec<_> =
            (0..12).map(|index| pay(&chain, 1, coin(chain.state(), 1, index), 2, 10)).collect();
        for tx in &payments {
            let block = first.append(core::slice::from_ref(tx));
            node.gossip_blocks(P1, &[block]);
        }
        let second_blocks = second.append_empty(13);
        node.name("last", second_blocks[12].id().0);
        node.gossip_blocks(P1, &second_blocks[..12]);
        assert_eq!(
            node.peer.tip(),
            first.state.tip(),
            "the first of two equal branches must stay active"
        );
        let effects = node.gossip_blocks(P1, &second_blocks[12..]);
        let loads = node.answer_loads();
        assert_eq!(loads > 0, bodies_max < 64, "{loads} loads with {bodies_max} cached blocks");
        assert!(
            bodies_max < 64 || effects.contains(&"tip last at 13, depth 12".into()),
            "{effects:?}"
        );
        assert_eq!(node.peer.tip(), second.state.tip());
        assert!(*node.peer.state() == second.state, "undo data must restore the right coins");
        assert_eq!(node.peer.state().audit(), node.peer.state().supply());
        // All transactions must return to the mempool.
        assert!(payments.iter().all(|tx| node.peer.mempool().contains(&tx.id())));
        node.peer.mempool().check();
    }
}

#[test]
fn the_best_chain_may_change_at_any_moment_of_a_reorganisation() {
    let chain = chain();
    let mut main = Branch::new(&chain);
    let main_blocks = main.append_empty(8);
    let mut side = Branch::new(&chain).fork(1);
    let side_blocks = side.append_empty(9);
    let later_main_blocks = main.append_empty(3);
    for loads in 0..24 {
        let mut node = TestReplica::with_limits(&chain, |limits| limits.bodies_max = 4);
        node.gossip_blocks(P1, &main_blocks);
        node.gossip_blocks(P1, &side_blocks);
        for _ in 0..loads {
            if !node.pending_loads.is_empty() {
                node.answer_load();
            }
        }
        node.gossip_blocks(P1, &later_main_blocks);
        node.answer_loads();
        assert!(
            node.peer.is_settled(),
            "the replica must settle if the best chain changes after {loads} loads"
        );
        assert_eq!(node.peer.tip(), main.state.tip());
        assert!(*node.peer.state() == main.state);
    }
}

#[test]
fn a_reorganisation_to_an_invalid_branch_is_undone_without_losing_payments() {
    let chain = chain();
    for bodies_max in [4, 64] {
        let mut params = params(&chain, Some(9));
        params.limits.bodies_max = bodies_max;
        let mut node = TestReplica::new(params);
        let waiting = pay(&chain, 1, coin(chain.state(), 1, 0), 2, 10);
        let confirmed = pay(&chain, 1, coin(chain.state(), 1, 1), 2, 10);
        node.submit(&waiting);
        let mut first = Branch::new(&chain);
        let kept = first.append(core::slice::from_ref(&confirmed));
        node.gossip_blocks(P1, &[kept]);
        let tip = node.peer.tip();
        let mut second = Branch::new(&chain).fork(1);
        let mut second_blocks = std::vec![second.append(core::slice::from_ref(&waiting))];
        second_blocks
            .push(second.changed_block(&[], |_, coinbase| coinbase.outputs[0].amount = Amount(51)));
        let effects = node.gossip_blocks(P1, &second_blocks);
        node.answer_loads();
        assert!(
            bodies_max == 4 || effects.contains(&"reject p1 block_subsidy".into()),
            "{effects:?}"
        );
        assert!(!effects.iter().any(|text| text.starts_with("tip")), "{effects:?}");
        assert_eq!(node.peer.tip(), tip);
        assert!(node.peer.is_settled());
        assert!(
            node.peer.mempool().is_pinned(&waiting.id()),
            "the waiting payment must return to the mempool"
        );
        assert!(
            !node.peer.mempool().contains(&confirmed.id()),
            "a confirmed payment must not be in the mempool"
        );
        node.peer.mempool().check();
        let block = first.append(core::slice::from_ref(&waiting));
        node.name("next", block.id().0);
        let effects = node.gossip_blocks(P1, &[block]);
        assert!(effects.contains(&"tip next at 2, depth 0".into()), "{effects:?}");
    }
}

#[test]
fn the_winner_of_a_tie_is_the_same_after_a_restart() {
    let chain = chain();
    let mut node = TestReplica::on(&chain);
    let first = Branch::new(&chain).fork(1).append_empty(2);
    let second = Branch::new(&chain).fork(2).append_empty(2);
    // The headers of the first branch arrive first, but the second branch is complete first.
    node.connect(P1);
    node.receive(P1, claim_with_work(&first[1], U256::MAX));
    node.receive(P1, headers(&first));
    node.receive(P1, crate::Message::Block(first[1].clone()));
    node.gossip_blocks(P1, &second);
    assert_eq!(node.peer.tip(), second[1].id());
    node.receive(P1, crate::Message::Block(first[0].clone()));
    assert_eq!(
        node.peer.tip(),
        second[1].id(),
        "the branch that was complete first must stay active"
    );
    let mut restarted = node.restarted();
    restarted.answer_loads();
    assert_eq!(restarted.peer.tip(), second[1].id());
}

#[test]
fn an_invalid_block_stays_invalid_after_a_restart() {
    let chain = chain();
    let mut node = TestReplica::on(&chain);
    let mut branch = Branch::new(&chain);
    let invalid = branch.changed_block(&[], |_, coinbase| coinbase.outputs[0].amount = Amount(51));
    node.gossip_blocks(P1, core::slice::from_ref(&invalid));
    let sibling = branch.fork(3).append(&[]);
    let first = branch.append(&[]);
    node.gossip_blocks(P1, core::slice::from_ref(&first));
    let mut node = node.restarted();
    node.answer_loads();
    assert_eq!(node.gossip_blocks(P1, &[invalid]), ["reject p1 block_parent", "ignore"]);
    node.gossip_blocks(P1, &[sibling]);
    let mut node = node.restarted();
    node.answer_loads();
    assert_eq!(node.peer.tip(), first.id());
    let stored = &node.disk[&Record::header_key(first.id())];
    let Record::Header(stored) = stored else { panic!("expected a header") };
    assert_eq!(
        stored.completed,
        Some(2),
        "the block must keep its position in the order of completion"
    );
}

/// The transaction was not submitted to this replica. It is stored all the same, because its user
/// may have seen it confirmed, and other transactions may depend on it.
#[test]
fn the_payments_of_disconnected_blocks_are_stored_before_the_new_tip_is_reported() {
    let (mut node, mut first, mut second) = replica_and_branches(|_| {});
    let tx = pay(&first.chain, 1, coin(first.chain.state(), 1, 0), 2, 10);
    node.name("t", tx.id().0);
    node.gossip_blocks(P1, &[first.append(core::slice::from_ref(&tx))]);
    assert!(
        node.peer.tx_status(&tx.id()).is_none(),
        "expected a payment that was not submitted here"
    );
    let effects = node.gossip_blocks(P1, &second.append_empty(2));
    let stored = effects.iter().position(|text| text == "persist payment t");
    let reported = effects.iter().position(|text| text.starts_with("tip "));
    assert!(stored.is_some() && stored < reported, "{effects:?}");
    assert!(node.peer.tx_status(&tx.id()).is_some());
    assert!(node.peer.mempool().is_pinned(&tx.id()));
}

#[test]
fn a_better_branch_that_arrives_during_a_restart_loses_no_payment_that_an_accepted_one_depends_on()
{
    let (mut node, mut first, mut second) = replica_and_branches(|_| {});
    let parent = pay(&first.chain, 1, coin(first.chain.state(), 1, 0), 2, 10);
    node.gossip_blocks(P1, &[first.append(core::slice::from_ref(&parent))]);
    let accepted = pay(&first.chain, 1, output_coin(&parent, 1, first.chain.state()), 2, 10);
    node.submit(&accepted);
    let mut restarted = node.restarted();
    restarted.gossip_blocks(P1, &second.append_empty(2));
    restarted.answer_loads();
    assert_eq!(restarted.peer.tip(), second.state.tip());
    for tx in [parent, accepted] {
        assert!(
            restarted.peer.mempool().is_pinned(&tx.id()),
            "both payments must return to the mempool"
        );
    }
}

#[test]
fn a_full_mempool_keeps_the_disconnected_parent_of_an_accepted_payment() {
    let (mut node, mut first, mut second) =
        replica_and_branches(|limits| limits.mempool.payments_max = 2);
    let chain = first.chain.clone();
    let others = [0, 1].map(|index| pay(&chain, 1, coin(chain.state(), 1, index), 2, 10));
    let parent = pay(&chain, 1, coin(chain.state(), 1, 2), 2, 10);
    node.gossip_blocks(
        P1,
        &[first.append(&[others[0].clone(), others[1].clone(), parent.clone()])],
    );
    let change = output_coin(&parent, 1, chain.state());
    let accepted = pay(&chain, 1, change, 2, 10);
    node.submit(&accepted);
    // The first branch spends the same UTXO, in a transaction that is invalid on the second branch.
    let other_coin = coin(chain.state(), 1, 3);
    let owner = key(1);
    let builder = PaymentBuilder::new(chain.rules().chain).spend(change.0, change.1, &owner);
    let builder = builder
        .spend(other_coin.0, other_coin.1, &owner)
        .pay(address(3), Amount(10))
        .fee(Amount(1));
    let conflicting = builder.build(owner.address()).expect("the coins cover the payment");
    node.gossip_blocks(P1, &[first.append(&[conflicting])]);
    assert_eq!(
        node.peer.tx_status(&accepted.id()),
        Some(TxStatus::Conflicted(synod_ledger::Height(2)))
    );
    node.gossip_blocks(P1, &[second.append(&[pay(&chain, 1, other_coin, 4, 10)])]);
    node.gossip_blocks(P1, &second.append_empty(2));
    assert!(node.peer.mempool().contains(&parent.id()), "another payment must be evicted instead");
    // There is room for the accepted transaction once a block contains the others.
    node.gossip_blocks(P1, &[second.append(&others)]);
    assert!(node.peer.mempool().is_pinned(&accepted.id()));
}

#[test]
fn a_certificate_does_not_make_a_full_block_too_large() {
    let chain = validators::chain();
    let block = Branch::new(&chain).append(&[]);
    let len = block.len_without_votes();
    let mut rules = *chain.rules();
    for block in [block.with_certificate(Certificate::none()), block] {
        for (bytes_max, result) in [(len, Ok(())), (len - 1, Err(Reject::BlockSize))] {
            rules.params.block_bytes_max = bytes_max as u32;
            assert_eq!(check_size_and_root(&block, &rules), result);
        }
    }
}
