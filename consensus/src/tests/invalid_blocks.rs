//! Invalid blocks and headers: the reason for which each is rejected, and the gossip verdict.

use std::vec;
use std::vec::Vec;

use synod_ledger::{Amount, Block, ChainId, Coinbase, CompactTarget, Header, Height, Seal, Tx};
use synod_machine::{Bytes, Time};

use crate::testing::test_peer::{P1, TestReplica};
use crate::testing::{Branch, chain, chain_with, coin, hash, pay};
use crate::{Chain, ChainError};

/// A replica with three blocks, and their branch.
fn replica_with_three_blocks() -> (TestReplica, Branch) {
    let chain = chain();
    let mut node = TestReplica::on(&chain);
    let mut branch = Branch::new(&chain);
    node.gossip_blocks(P1, &branch.append_empty(3));
    assert_eq!(node.peer.tip(), branch.state.tip());
    (node, branch)
}

#[test]
fn an_invalid_header_is_rejected_with_its_reason_and_not_stored() {
    type Change = fn(&mut Header);
    // The median time of the blocks is 2 s, and the replica's clock is at 1,000 s.
    let table: [(&str, &str, Change); 10] = [
        ("block_foreign_chain", "reject", |header| header.chain = ChainId(Bytes([9; 8]))),
        ("block_height", "reject", |header| header.height = Height(5)),
        ("block_height", "reject", |header| header.height = Height(u64::MAX)),
        ("block_seal", "reject", |header| header.seal = Seal::Genesis),
        ("block_seal", "reject", |header| {
            header.seal = Seal::Work { target: CompactTarget::MAX, nonce: 0 }
        }),
        ("block_target", "reject", |header| {
            header.seal = Seal::Declared { target: CompactTarget(0x1f7f_ffff), draw: 0 }
        }),
        ("block_time_past", "reject", |header| header.time = Time::from_secs(1)),
        ("block_time_past", "reject", |header| header.time = Time::from_secs(2)),
        ("block_time_future", "ignore", |header| header.time = Time(Time::from_secs(1_010).0 + 1)),
        ("block_time_future", "ignore", |header| header.time = Time::MAX),
    ];
    for (reason, verdict, change) in table {
        let (mut node, branch) = replica_with_three_blocks();
        let invalid = branch.changed_block(&[], |header, _| change(header));
        assert_eq!(
            node.gossip_block(P1, &invalid),
            [&std::format!("reject p1 {reason}"), verdict],
            "{reason}"
        );
        assert!(!node.peer.tree().contains(&invalid.id()));
        assert_eq!(node.peer.tip(), branch.state.tip());
    }
}

#[test]
fn a_block_may_be_just_newer_than_the_median_or_ten_block_times_in_the_future() {
    // The median time of the blocks is 2 s, and the replica's clock is at 1,000 s.
    for time in [Time(Time::from_secs(2).0 + 1), Time::from_secs(1_010)] {
        let (mut node, branch) = replica_with_three_blocks();
        let block = branch.changed_block(&[], |header, _| header.time = time);
        assert_eq!(node.gossip_verdict(P1, &block), "accept", "{time:?}");
    }
}

#[test]
fn an_invalid_block_is_rejected_with_its_reason_and_remembered() {
    type Change = fn(&mut Coinbase);
    let table: [(&str, Change); 5] = [
        ("block_subsidy", |coinbase| coinbase.outputs[0].amount = Amount(51)),
        ("block_subsidy", |coinbase| coinbase.outputs = vec![coinbase.outputs[0]; 2]),
        ("block_coinbase", |coinbase| coinbase.outputs[0].amount = Amount::ZERO),
        ("block_coinbase", |coinbase| coinbase.height = Height(9)),
        ("block_coinbase", |coinbase| coinbase.chain = ChainId(Bytes([9; 8]))),
    ];
    for (reason, change) in table {
        let (mut node, branch) = replica_with_three_blocks();
        let invalid = branch.changed_block(&[], |_, coinbase| change(coinbase));
        node.name("b4", invalid.id().0);
        let expected = [
            "persist header b4 Header",
            "persist body b4",
            "persist header b4 Body",
            "persist header b4 Invalid",
            &std::format!("reject p1 {reason}"),
            "reject",
        ];
        assert_eq!(node.gossip_block(P1, &invalid), expected, "{reason}");
        assert_eq!(node.peer.tip(), branch.state.tip());
        // The block must not be validated again.
        assert_eq!(node.gossip_block(P1, &invalid), ["reject p1 block_parent", "ignore"]);
        // A child of the invalid block is rejected too, although it is valid except for its parent.
        let mut valid_branch = branch.fork(8);
        valid_branch.append(&[]);
        let child = valid_branch.changed_block(&[], |header, _| header.parent = invalid.id());
        assert_eq!(node.gossip_block(P1, &child), ["reject p1 block_parent", "ignore"]);
    }
}

#[test]
fn a_block_with_an_invalid_payment_is_invalid() {
    let (mut node, branch) = replica_with_three_blocks();
    let valid = pay(&branch.chain, 1, coin(&branch.state, 1, 0), 2, 10);
    let mut badly_signed = (*valid).clone();
    badly_signed.inputs[0].signature.0.0[3] ^= 1;
    let double_spend = vec![valid.clone(), pay(&branch.chain, 1, coin(&branch.state, 1, 0), 3, 10)];
    for payments in [vec![Tx::from(badly_signed)], double_spend] {
        let invalid = branch.changed_block(&payments, |_, _| {});
        let effects = node.gossip_block(P1, &invalid);
        assert_eq!(effects[effects.len() - 2..], ["reject p1 block_transaction", "reject"]);
    }
    let mut branch = branch;
    let block = branch.append(&[valid]);
    assert_eq!(node.gossip_verdict(P1, &block), "accept");
}

#[test]
fn a_valid_block_is_accepted_after_its_header_arrived_with_another_body() {
    let (mut node, mut branch) = replica_with_three_blocks();
    let payment = pay(&branch.chain, 1, coin(&branch.state, 1, 0), 2, 10);
    let valid = branch.append(core::slice::from_ref(&payment));
    let stripped = Block::new(valid.header().clone(), valid.coinbase().clone(), vec![]);
    assert_eq!(node.gossip_block(P1, &stripped), ["reject p1 block_root", "reject"]);
    // The Merkle root covers the signatures, although a transaction's id does not.
    let mut badly_signed = (*payment).clone();
    badly_signed.inputs[0].signature.0.0[3] ^= 1;
    let changed =
        Block::new(valid.header().clone(), valid.coinbase().clone(), vec![Tx::from(badly_signed)]);
    assert_eq!(changed.id(), valid.id());
    assert_eq!(node.gossip_block(P1, &changed), ["reject p1 block_root", "reject"]);
    assert_eq!(node.gossip_verdict(P1, &valid), "accept");
    assert_eq!(node.peer.tip(), valid.id());
}

#[test]
fn a_block_that_is_too_large_is_rejected_and_not_stored() {
    let (mut node, branch) = replica_with_three_blocks();
    let coins_of = |user| {
        let coins = branch.state.coins_of(&crate::testing::address(user));
        coins.into_iter().map(move |coin| (user, coin))
    };
    let payments: Vec<Tx> = (1..=4)
        .flat_map(coins_of)
        .map(|(user, coin)| pay(&branch.chain, user, coin, 2, 10))
        .collect();
    // The number of transactions with which a block exceeds the 20,000 bytes that the test genesis
    // allows.
    let count =
        (0..160).find(|&count| branch.changed_block(&payments[..count], |_, _| {}).len() > 20_000);
    let count = count.expect("160 payments exceed the size of a block");
    let too_large = branch.changed_block(&payments[..count], |_, _| {});
    assert_eq!(node.gossip_block(P1, &too_large), ["reject p1 block_size", "reject"]);
    let largest = branch.changed_block(&payments[..count - 1], |_, _| {});
    assert_eq!(node.gossip_verdict(P1, &largest), "accept");
}

#[test]
fn an_orphan_of_an_invalid_block_is_invalid() {
    let (mut node, branch) = replica_with_three_blocks();
    let invalid = branch.changed_block(&[], |_, coinbase| coinbase.outputs[0].amount = Amount(51));
    let mut valid_branch = branch.fork(8);
    valid_branch.append(&[]);
    let child = valid_branch.changed_block(&[], |header, _| header.parent = invalid.id());
    assert_eq!(node.gossip_verdict(P1, &child), "ignore", "the child must wait as an orphan");
    let effects = node.gossip_block(P1, &invalid);
    assert_eq!(effects[effects.len() - 2..], ["reject p1 block_subsidy", "reject"]);
    assert_eq!(node.gossip_block(P1, &child), ["reject p1 block_parent", "ignore"]);
}

#[test]
fn an_orphan_waits_for_its_parent_and_its_sender_is_asked_for_headers() {
    let (mut node, mut branch) = replica_with_three_blocks();
    let blocks = branch.append_empty(3);
    node.name_all("b", &blocks);
    node.connect(P1);
    let effects = node.gossip_block(P1, &blocks[2]);
    assert!(effects[0].starts_with("to p1: get headers "), "{effects:?}");
    assert_eq!(effects[1..], ["set Sync +1000 ms", "ignore"]);
    assert_eq!(
        node.gossip_block(P1, &blocks[1]),
        ["ignore"],
        "the pending request for headers must not be repeated"
    );
    let expected = [
        "persist header b1 Header",
        "persist body b1",
        "persist header b1 Body",
        "persist header b2 Header",
        "persist body b2",
        "persist header b2 Body",
        "persist header b3 Header",
        "persist body b3",
        "persist header b3 Body",
        "persist undo b1",
        "persist header b1 Valid",
        "persist undo b2",
        "persist header b2 Valid",
        "persist undo b3",
        "persist header b3 Valid",
        "tip b3 at 6, depth 0",
        "set Announce +3673 ms", // The delay depends on the tip's id.
        "accept",
    ];
    assert_eq!(node.gossip_block(P1, &blocks[0]), expected);
}

#[test]
fn the_number_of_orphans_is_limited_and_blocks_of_other_chains_are_rejected() {
    let chain = chain();
    let mut node = TestReplica::with_limits(&chain, |limits| limits.orphans_max = 2);
    for byte in 1..=5 {
        let orphan = Branch::new(&chain)
            .changed_block(&[], |header, _| header.parent = synod_ledger::BlockId(hash(byte)));
        assert_eq!(node.gossip_block(P1, &orphan), ["ignore"]);
    }
    let foreign = Branch::new(&chain_with(|genesis| genesis.name.push('2'))).append(&[]);
    assert_eq!(node.gossip_block(P1, &foreign), ["reject p1 block_foreign_chain", "reject"]);
}

#[test]
fn a_real_chain_does_not_allow_simulated_proofs_of_work() {
    assert_eq!(Chain::real(crate::testing::genesis()).err(), Some(ChainError::Declared));
}
