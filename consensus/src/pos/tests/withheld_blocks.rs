//! Blocks that nobody sends although their headers are known. They must not stop a replica.

use std::string::String;
use std::vec::Vec;

use synod_ledger::{Block, Height, U256};

use super::staking::{Branch, chain, replica};
use crate::testing::test_peer::{P1, P2, P3, TestReplica};
use crate::testing::{claim_with_work, headers};
use crate::{Message, Timer};

/// A peer's claim of a branch from the genesis.
fn claim(blocks: &[Block]) -> Message {
    claim_with_work(&blocks[blocks.len() - 1], U256::from(256 * blocks.len()))
}

fn has_effect(effects: &[String], prefix: &str) -> bool {
    effects.iter().any(|text| text.starts_with(prefix))
}

#[test]
fn a_heavier_branch_whose_blocks_are_withheld_does_not_stop_the_download_of_others() {
    let chain = chain(true);
    let mut honest = Branch::new(&chain);
    let mut withheld = Branch::new(&chain);
    let honest_blocks =
        [(1, 900), (2, 901), (1, 902)].map(|(user, secs)| honest.append(user, secs));
    let withheld_blocks: Vec<Block> = (800..809).map(|secs| withheld.append(3, secs)).collect();
    let mut node = replica(&chain, None);
    assert!(has_effect(&node.receive(P1, claim(&withheld_blocks)), "to p1: get headers"));
    assert!(has_effect(&node.receive(P1, headers(&withheld_blocks)), "to p1: get blocks"));
    let effects = node.receive(P2, claim(&honest_blocks));
    assert!(
        !has_effect(&effects, "to p2: get headers"),
        "P2 must not be asked yet, as it claims less work"
    );
    let mut seconds = 0;
    loop {
        node.wait_secs(1);
        seconds += 1;
        if has_effect(&node.fire(Timer::Sync), "to p2: get headers") {
            break;
        }
        assert!(seconds < 60, "the honest branch was not requested within a minute");
    }
    assert!(seconds >= 30, "{seconds} s leave no time to ask three peers for the blocks");
    assert!(has_effect(&node.receive(P2, headers(&honest_blocks)), "to p2: get blocks"));
    node.receive_blocks(P2, &honest_blocks);
    assert_eq!(node.peer.tip(), honest_blocks[2].id());
    assert!(node.peer.is_settled());
    // P1 is not asked for more headers. The withheld blocks are accepted if they arrive after all.
    let more = withheld.append(3, 809);
    let longer: Vec<Block> = withheld_blocks.iter().cloned().chain([more]).collect();
    assert!(!has_effect(&node.receive(P1, claim(&longer)), "to p1: get headers"));
    node.receive_blocks(P3, &withheld_blocks);
    assert_eq!(node.peer.tip(), withheld_blocks[8].id(), "the heavier branch must become active");
}

fn pass_a_minute(node: &mut TestReplica) {
    for _ in 0..60 {
        node.wait_secs(1);
        node.fire(Timer::Sync);
    }
}

/// A replica to which P1 sent the headers of three blocks but no block, so that they count as
/// withheld. The replica has since connected five other blocks. Also returns the blocks that P1 has
/// by now.
fn replica_with_withheld_blocks() -> (TestReplica, Vec<Block>) {
    let chain = chain(true);
    let mut ours = Branch::new(&chain);
    let mut branch_of_p1 = Branch::new(&chain);
    let p1_blocks: Vec<Block> = (800..808).map(|secs| branch_of_p1.append(3, secs)).collect();
    let mut node = replica(&chain, None);
    node.name_all("p1b", &p1_blocks);
    node.receive(P1, claim(&p1_blocks[..3]));
    assert!(has_effect(
        &node.receive(P1, headers(&p1_blocks[..3])),
        "to p1: get blocks p1b1 p1b2 p1b3"
    ));
    pass_a_minute(&mut node);
    for secs in 900..905 {
        node.gossip_block(P2, &ours.append(1, secs));
    }
    // In this minute, the last request for a withheld block times out, and the pause after it ends.
    pass_a_minute(&mut node);
    assert_eq!(node.peer.state().height(), Height(5));
    (node, p1_blocks)
}

#[test]
fn a_peer_that_sends_the_withheld_block_is_asked_for_headers_again() {
    let (mut node, p1_blocks) = replica_with_withheld_blocks();
    let effects = node.receive(P1, claim(&p1_blocks));
    assert!(!has_effect(&effects, "to p1: get headers"), "P1 must first send the withheld block");
    assert!(has_effect(&effects, "to p1: get blocks p1b1"), "{effects:?}");
    for _ in 0..5 {
        node.wait_secs(1);
        assert!(!has_effect(&node.fire(Timer::Sync), "to p1:"), "P1 must have time to answer");
    }
    node.receive(P1, Message::Block(p1_blocks[0].clone()));
    assert!(has_effect(&node.fire(Timer::Sync), "to p1: get headers"));
    assert!(has_effect(&node.receive(P1, headers(&p1_blocks)), "to p1: get blocks p1b2"));
    node.receive_blocks(P1, &p1_blocks[1..]);
    assert_eq!(node.peer.tip(), p1_blocks[7].id());
}

#[test]
fn a_peer_that_withholds_a_block_is_asked_for_it_rarely_and_never_for_headers() {
    let (mut node, p1_blocks) = replica_with_withheld_blocks();
    let mut requests = 0;
    for _ in 0..600 {
        node.wait_secs(1);
        let mut effects = node.fire(Timer::Sync);
        effects.extend(node.receive(P1, claim(&p1_blocks)));
        assert!(!has_effect(&effects, "to p1: get headers"), "{effects:?}");
        requests += effects.iter().filter(|text| *text == "to p1: get blocks p1b1").count();
    }
    // Each request times out after ten seconds. The pauses between requests are 5, 10, 20 and then
    // always 40 seconds.
    assert!((10..=16).contains(&requests), "{requests} requests");
}

#[test]
fn a_peer_is_asked_for_headers_again_when_another_peer_sends_the_withheld_block() {
    let (mut node, p1_blocks) = replica_with_withheld_blocks();
    node.receive(P3, Message::Block(p1_blocks[0].clone()));
    assert!(has_effect(&node.receive(P1, claim(&p1_blocks)), "to p1: get headers"));
}
