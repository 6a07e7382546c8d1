//! Catching up over eras whose engines a peer does not run.

use std::vec::Vec;

use synod_ledger::{Block, BlockNode, Certificate, Era, Height};

use super::{deliver, meet, moved, pbft, stake, with, work};
use crate::message::HEADERS_MAX;
use crate::pbft::tests::validators::with_invalid_vote;
use crate::testing::test_peer::{P1, TestLight, TestReplica};
use crate::testing::{Branch, claim_with_work, coin, headers, pay};

#[test]
fn new_peers_catch_up_from_the_genesis_in_each_era() {
    let mut branch = Branch::new(&work());
    let mut server = TestReplica::on(&branch.chain);
    let mut blocks = Vec::new();
    for (engine, count) in [(pbft(), 2), (stake(), 3), (work(), 0), (stake(), 1), (work(), 2)] {
        let first = branch.switch(&engine);
        server = moved(&server, &branch.chain);
        for _ in 0..count {
            blocks.push(branch.append(&[pay(&branch.chain, 4, coin(&branch.state, 4, 0), 2, 10)]));
        }
        deliver(&mut server, &blocks[blocks.len() - count..]);
        let mut node = TestReplica::on(&branch.chain);
        meet(&mut node, &mut server);
        for node in [&node, &moved(&node, &branch.chain)] {
            assert_eq!(node.peer.tip(), branch.state.tip());
            assert!(node.peer.last_final().map(BlockNode::height) >= Some(first.height()));
        }
    }
    let mut light = TestLight::on(&branch.chain);
    meet(&mut light, &mut server);
    let light = light.restarted().peer;
    assert_eq!(light.best_header().id(), branch.state.tip());
    assert!(blocks.iter().all(|block| light.check_block(block).is_ok()));
}

#[test]
fn the_era_block_may_be_the_first_header_of_a_second_answer() {
    let old = work();
    let mut branch = Branch::new(&old);
    let mut server = TestReplica::on(&old);
    server.wait_secs(HEADERS_MAX as u64);
    server.gossip_blocks(P1, &branch.append_empty(HEADERS_MAX));
    branch.switch(&pbft());
    let mut server = moved(&server, &branch.chain);
    deliver(&mut server, &branch.append_empty(1));
    let mut node = TestReplica::on(&branch.chain);
    meet(&mut node, &mut server);
    assert_eq!(node.peer.tip(), branch.state.tip());
}

/// A neighbour claims to be far ahead, and shows the headers of these blocks.
fn show(node: &mut TestReplica, blocks: &[Block]) {
    node.disconnect(P1);
    node.connect(P1);
    node.receive(P1, claim_with_work(&blocks[blocks.len() - 1], Era::WEIGHT << 1_usize));
    node.receive(P1, headers(blocks));
}

#[test]
fn past_headers_are_stored_only_if_they_lead_to_the_era_block_and_lose_their_votes() {
    let old = pbft();
    let mut branch = Branch::new(&old);
    let conflicting = branch.fork(1).append_empty(4);
    let blocks: Vec<Block> = branch.append_empty(2).iter().map(with_invalid_vote).collect();
    let first = branch.switch(&old);
    let backdated = branch.changed_block(&[], |header, _| header.chain = old.era_id());
    let mut node = TestReplica::on(&branch.chain);
    for known in [1, 4] {
        show(&mut node, &conflicting);
        node.gossip_blocks(P1, &conflicting);
        assert_eq!(node.peer.tree().len(), known);
        show(&mut node, &[&blocks[..], &[first.clone(), backdated.clone()]].concat());
        node.receive_blocks(P1, &blocks);
        assert_eq!((node.peer.tip(), node.peer.tree().len()), (first.id(), 4));
    }
    let served = node.peer.block(&blocks[0].id()).expect("it is in memory");
    assert_eq!(served.header().seal.certificate(), Some(&Certificate::none()));
}

#[test]
fn the_transactions_of_past_eras_are_checked() {
    let old = work();
    let mut branch = Branch::new(&old);
    let invalid = branch.changed_block(&[], |_, coinbase| coinbase.outputs[0].amount.0 += 1);
    branch.append(&[]);
    branch.switch(&old);
    let mut entry = (**branch.chain.genesis().era().expect("it has switched")).clone();
    entry.terminal = invalid.id();
    let genesis = old.genesis().clone().with_era(entry).expect("the era is valid");
    let chain = crate::Chain::simulated(genesis).expect("the genesis is valid");
    let mut node = TestReplica::on(&chain);
    show(&mut node, &[invalid.clone(), chain.era_block().clone()]);
    let effects = node.receive_blocks(P1, &[invalid]);
    assert!(effects.iter().any(|effect| effect.starts_with("reject")), "{effects:?}");
    assert_eq!(moved(&node, &chain).peer.state().height(), Height::GENESIS);
}

#[test]
fn a_trusted_block_of_any_era_holds_together_with_the_era_block() {
    let old = work();
    let mut branch = Branch::new(&old);
    let early = branch.append(&[]);
    let dropped = branch.fork(1).append(&[]);
    let server: TestReplica = with(&old, &[early.clone(), branch.append(&[])]);
    branch.switch(&old);
    let sibling = branch.fork(1).append(&[]);
    let late = branch.append(&[]);
    let mut server = moved(&server, &branch.chain);
    deliver(&mut server, core::slice::from_ref(&late));
    for (trusted, height) in [(&early, 4), (&late, 4), (&dropped, 0), (&sibling, 0)] {
        let mut node =
            TestReplica::on(&branch.chain.clone().with_trusted_block(Some(trusted.id())));
        show(&mut node, &[early.clone(), dropped.clone()]);
        assert_eq!(node.peer.tree().len(), 1);
        node.sent.clear();
        meet(&mut node, &mut server);
        assert_eq!(node.peer.state().height(), Height(height));
    }
}
