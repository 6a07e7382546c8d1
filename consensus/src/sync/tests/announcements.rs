//! Announcements of the tip: which neighbours receive it, and when.

use core::time::Duration;
use std::string::String;
use std::vec::Vec;

use synod_ledger::{Block, BlockId, Height, U256};
use synod_machine::Bytes;

use super::new_peer;
use crate::testing::test_peer::{P1, P2, P3, P4, TestReplica};
use crate::testing::{Branch, chain, chain_with, claim, hash, headers, params};
use crate::{ChainTip, Message, Timer};

/// A new replica with two neighbours, and blocks that it does not have.
fn replica_and_blocks(block_count: usize) -> (TestReplica, Vec<Block>) {
    new_peer(block_count, &[P1, P2])
}

#[test]
fn a_replica_without_blocks_does_not_repeat_its_announcement() {
    let (mut node, _) = replica_and_blocks(0);
    assert_eq!(node.connect(P3), ["to p3: tip genesis at 0"], "no timer may be set");
    assert!(node.receive(P3, claim(&node.peer.chain().block().clone())).is_empty());
    // A repeated claim must not be answered.
    assert!(node.receive(P3, claim(&node.peer.chain().block().clone())).is_empty());
}

#[test]
fn a_new_tip_is_sent_to_neighbours_that_may_lack_it() {
    let (mut node, blocks) = replica_and_blocks(2);
    let effects = node.gossip_block(P1, &blocks[0]);
    assert!(effects.iter().any(|text| text == "set Announce +2075 ms"), "{effects:?}");
    // P1 has sent the block, so it does not receive the tip.
    assert_eq!(node.fire(Timer::Announce), ["to [p2]: tip b1 at 1", "set Announce +30000 ms"]);
    node.gossip_block(P4, &blocks[1]);
    // Both neighbours have the second block: P1 sends it, and P2 claims it.
    assert_eq!(node.gossip_block(P1, &blocks[1]), ["ignore"]);
    node.receive(P2, claim(&blocks[1]));
    assert_eq!(node.fire(Timer::Announce), ["set Announce +30000 ms"]);
}

/// A replica that has announced the first block and has received the second. P1 and P2 have
/// announced a tip, but P3 never does.
fn replica_that_samples() -> (TestReplica, Vec<Block>) {
    let (mut node, blocks) = replica_and_blocks(2);
    node.connect(P3);
    for peer in [P1, P2] {
        node.receive(peer, claim(&node.peer.chain().block().clone()));
    }
    node.gossip_block(P4, &blocks[0]);
    for peer in [P1, P2] {
        node.receive(peer, claim(&blocks[0]));
    }
    node.fire(Timer::Announce);
    node.gossip_block(P4, &blocks[1]);
    (node, blocks)
}

#[test]
fn while_nobody_is_behind_a_tip_goes_twice_to_a_sample_and_then_to_all() {
    let (mut node, _) = replica_that_samples();
    let mut samples = [(); 2].map(|()| node.fire(Timer::Announce).remove(0));
    samples.sort();
    assert_eq!(samples, ["to [p1, p3]: tip b2 at 2", "to [p2, p3]: tip b2 at 2"]);
    assert_eq!(node.fire(Timer::Announce)[0], "to [p1, p2, p3]: tip b2 at 2");
}

#[test]
fn a_neighbour_that_is_behind_ends_the_sampling_at_once() {
    let (mut node, blocks) = replica_that_samples();
    node.fire(Timer::Announce);
    assert_eq!(node.receive(P1, claim(&blocks[0])), ["set Announce +2000 ms"]);
    assert_eq!(node.fire(Timer::Announce)[0], "to [p1, p2, p3]: tip b2 at 2");
}

#[test]
fn a_downloaded_tip_is_announced_as_soon_as_the_download_ends() {
    let (mut node, blocks) = replica_and_blocks(3);
    node.receive(P1, claim(&blocks[1]));
    node.receive(P1, headers(&blocks[..2]));
    for block in &blocks[..2] {
        let effects = node.receive(P1, Message::Block(block.clone()));
        // A downloaded block must be announced early, because it is not gossiped.
        assert_eq!(effects.last().map(String::as_str), Some("set Announce +2000 ms"));
        node.wait(Duration::from_millis(500));
    }
    assert_eq!(node.fire(Timer::Announce), ["to [p2]: tip b2 at 2", "set Announce +30000 ms"]);
    let effects = node.gossip_block(P1, &blocks[2]);
    assert!(
        !effects.iter().any(|text| text == "set Announce +2000 ms"),
        "a gossiped block must not be announced early: {effects:?}"
    );
}

#[test]
fn a_tip_is_announced_again_until_all_neighbours_have_claimed_it() {
    let (mut node, blocks) = replica_and_blocks(1);
    node.gossip_block(P1, &blocks[0]);
    node.fire(Timer::Announce);
    node.wait_secs(30);
    // P1 sent the block but has not claimed it, so both neighbours must receive the tip.
    assert_eq!(node.fire(Timer::Announce), ["to [p1, p2]: tip b1 at 1", "set Announce +30000 ms"]);
    assert!(node.receive(P1, claim(&blocks[0])).is_empty());
    node.wait_secs(30);
    assert_eq!(node.fire(Timer::Announce), ["to [p2]: tip b1 at 1", "set Announce +30000 ms"]);
    node.disconnect(P2);
    assert!(
        node.fire(Timer::Announce).is_empty(),
        "P1 has claimed the tip, so it must not receive it"
    );
    node.disconnect(P1);
    assert!(node.fire(Timer::Announce).is_empty(), "without neighbours, nothing may be sent");
}

#[test]
fn a_repeated_claim_is_answered_unless_the_tip_was_just_sent() {
    let (mut node, blocks) = replica_and_blocks(1);
    node.gossip_block(P1, &blocks[0]);
    node.wait_secs(15);
    assert!(node.receive(P1, claim(&blocks[0])).is_empty(), "the first claim must not be answered");
    // P1 repeats its claim, so it has probably not received ours.
    assert_eq!(node.receive(P1, claim(&blocks[0])), ["to p1: tip b1 at 1"]);
    // If this claim were answered too, two peers could answer each other for ever.
    assert!(node.receive(P1, claim(&blocks[0])).is_empty());
    node.wait_secs(15);
    // P1 still repeats its claim, so our answer was probably lost.
    assert_eq!(node.receive(P1, claim(&blocks[0])), ["to p1: tip b1 at 1"]);
}

#[test]
fn a_neighbour_that_claims_less_than_it_sent_receives_the_tip() {
    let (mut node, blocks) = replica_and_blocks(2);
    node.gossip_block(P1, &blocks[0]);
    node.gossip_block(P1, &blocks[1]);
    node.receive(P2, claim(&blocks[1]));
    node.receive(P1, claim(&blocks[1]));
    assert!(
        node.fire(Timer::Announce).is_empty(),
        "neighbours that have claimed the tip must not receive it"
    );
    // P1 sent the second block, but may not have connected it, because it may lack an earlier
    // block.
    let effects = node.receive(P1, claim(&blocks[0]));
    assert_eq!(effects, ["set Announce +30000 ms"], "the tip must not be announced again at once");
    node.wait_secs(30);
    assert_eq!(node.fire(Timer::Announce), ["to [p1]: tip b2 at 2", "set Announce +30000 ms"]);
}

#[test]
fn a_neighbour_with_an_unknown_tip_receives_our_tip_only_if_ours_has_more_work() {
    let (mut node, blocks) = replica_and_blocks(2);
    node.gossip_block(P2, &blocks[0]);
    node.gossip_block(P2, &blocks[1]);
    let unknown = |work: u64| {
        Message::Tip(ChainTip {
            tip: BlockId(hash(9)),
            height: Height(2),
            work: Bytes(U256::from(work).to_be_bytes()),
        })
    };
    node.receive(P1, unknown(4));
    // A tip with the same work must not be sent, because the neighbour would ignore it.
    assert_eq!(node.fire(Timer::Announce), ["set Announce +30000 ms"]);
    node.receive(P1, unknown(3));
    node.wait_secs(30);
    assert_eq!(node.fire(Timer::Announce)[0], "to [p1, p2]: tip b2 at 2");
}

#[test]
fn nothing_is_announced_during_a_reorganisation() {
    let chain = chain();
    let mut node = TestReplica::with_limits(&chain, |limits| limits.bodies_max = 2);
    let mut main = Branch::new(&chain);
    let mut side = main.fork(1);
    node.gossip_blocks(P1, &main.append_empty(4));
    node.connect(P2);
    node.gossip_blocks(P1, &side.append_empty(5));
    assert!(!node.peer.is_settled(), "the replica must still be reading blocks from disk");
    let effects = node.fire(Timer::Announce);
    assert!(effects.iter().all(|text| text.starts_with("set Announce")), "{effects:?}");
    node.answer_loads();
    assert!(node.peer.is_settled());
}

#[test]
fn the_delay_of_an_announcement_lies_between_one_and_two_block_times() {
    let delay_ms = |block_time_ms: u64, extra: u64| {
        let chain = chain_with(|genesis| {
            let params = genesis.engine.pow_mut().expect("a proof-of-work chain");
            params.block_time_ms = block_time_ms;
        });
        let mut node = TestReplica::new(crate::Params { extra, ..params(&chain, None) });
        node.connect(P1);
        let effects = node.gossip_block(P2, &Branch::new(&chain).append(&[]));
        let delay = effects
            .iter()
            .find_map(|text| text.strip_prefix("set Announce +")?.strip_suffix(" ms"));
        delay.and_then(|millis| millis.parse::<u64>().ok()).expect("an announcement is scheduled")
    };
    for extra in 0..20 {
        // A block time below two seconds counts as two seconds (`DELAY_MIN` in
        // `sync::announcements`).
        assert!((2_000..4_000).contains(&delay_ms(1_000, extra)));
        assert!((600_000..1_200_000).contains(&delay_ms(600_000, extra)));
    }
    let mut distinct: Vec<u64> = (0..20).map(|extra| delay_ms(1_000, extra) / 200).collect();
    distinct.sort_unstable();
    distinct.dedup();
    assert!(distinct.len() >= 8, "peers must announce at different times: {distinct:?}");
}
