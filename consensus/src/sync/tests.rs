//! Header synchronisation and block download: which peers are asked for what, and which answers are
//! accepted. The last tests are for replicas and light clients.

mod announcements;
mod neighbourhood;

use std::format;
use std::string::String;
use std::vec;
use std::vec::Vec;

use synod_ledger::{Block, BlockId, Header, Height, SharedHeader, TxId, U256};
use synod_machine::{Bytes, PeerId};

use crate::message::{BLOCKS_MAX, HEADERS_MAX, INVENTORY_MAX, LOCATOR_MAX};
use crate::testing::test_peer::{P1, P2, P3, TestPeer, TestReplica, Tested};
use crate::testing::{Branch, chain, chain_with, claim, claim_with_work, hash, headers};
use crate::{ChainTip, Light, Message, Replica, Timer};

/// A new peer with these neighbours, and blocks that it does not have.
pub(crate) fn new_peer<P: Tested>(
    block_count: usize,
    peers: &[PeerId],
) -> (TestPeer<P>, Vec<Block>) {
    TestPeer::with_blocks(&chain(), block_count, peers)
}

/// A peer with these neighbours, and the blocks that it has received by gossip.
pub(crate) fn synced_peer<P: Tested>(
    block_count: usize,
    peers: &[PeerId],
) -> (TestPeer<P>, Vec<Block>) {
    let (mut node, blocks) = new_peer(block_count, peers);
    node.gossip_blocks(P3, &blocks);
    (node, blocks)
}

fn ids(blocks: &[Block]) -> Vec<BlockId> {
    blocks.iter().map(Block::id).collect()
}

fn last(effects: &[String]) -> &str {
    effects.last().map_or("", String::as_str)
}

#[test]
fn a_new_neighbour_receives_the_tip_once() {
    let (mut node, _) = synced_peer::<Replica>(2, &[]);
    assert_eq!(node.connect(P1), ["to p1: tip b2 at 2", "set Announce +30000 ms"]);
    assert_eq!(node.connect(P2), ["to p2: tip b2 at 2"], "the timer must not be set twice");
    assert!(node.connect(P1).is_empty());
    assert!(node.disconnect(PeerId(77)).is_empty());
}

#[test]
fn an_answer_to_a_request_from_before_a_restart_is_ignored_but_a_gap_is_malformed() {
    let (mut node, blocks) = new_peer::<Replica>(4, &[P1, P2]);
    node.receive(P1, claim(&blocks[3]));
    node.receive(P2, claim(&blocks[3]));
    let unknown_parent = node.receive(P1, headers(&blocks[2..]));
    assert!(unknown_parent.is_empty(), "{unknown_parent:?}");
    let gap = headers(&[blocks[0].clone(), blocks[2].clone()]);
    assert_eq!(
        node.receive(P2, gap),
        ["persist header b1 Header", "reject p2 malformed", "to p2: get blocks b1"]
    );
}

#[test]
fn a_claim_leads_to_headers_and_the_headers_to_blocks() {
    let (mut node, blocks) = new_peer::<Replica>(3, &[P1]);
    assert_eq!(
        node.receive(P1, claim(&blocks[2])),
        ["to p1: get headers genesis", "set Sync +1000 ms"]
    );
    let expected = [
        "persist header b1 Header",
        "persist header b2 Header",
        "persist header b3 Header",
        "to p1: get blocks b1 b2 b3",
    ];
    assert_eq!(node.receive(P1, headers(&blocks)), expected);
    assert_eq!(
        node.receive(P1, Message::Block(blocks[1].clone())),
        ["persist body b2", "persist header b2 Body"]
    );
    let expected = [
        "persist body b1",
        "persist header b1 Body",
        "persist header b2 Body",
        "persist undo b1",
        "persist header b1 Valid",
        "persist undo b2",
        "persist header b2 Valid",
        "tip b2 at 2, depth 0",
    ];
    assert_eq!(node.receive(P1, Message::Block(blocks[0].clone())), expected);
    assert_eq!(last(&node.receive(P1, Message::Block(blocks[2].clone()))), "tip b3 at 3, depth 0");
    assert!(node.fire(Timer::Sync).is_empty(), "no request may be pending");
    assert!(node.receive(P1, claim(&blocks[2])).is_empty(), "a known tip must cause no request");
}

#[test]
fn a_download_continues_after_a_restart_without_a_new_block() {
    let (mut node, blocks) = new_peer::<Replica>(3, &[P1]);
    node.receive(P1, claim(&blocks[2]));
    node.receive(P1, headers(&blocks));
    node.receive(P1, Message::Block(blocks[0].clone()));
    let mut restarted = node.restarted();
    restarted.name_all("b", &blocks);
    restarted.answer_loads();
    restarted.connect(P1);
    assert_eq!(
        restarted.receive(P1, claim(&blocks[2])),
        ["to p1: get blocks b2 b3", "set Sync +1000 ms"]
    );
    restarted.receive_blocks(P1, &blocks[1..]);
    assert_eq!(restarted.peer.tip(), blocks[2].id());
}

#[test]
fn a_gossiped_block_above_missing_ones_does_not_stop_their_download() {
    let (mut node, blocks) = new_peer::<Replica>(40, &[P1]);
    node.receive(P1, claim(&blocks[38]));
    node.receive(P1, headers(&blocks[..39]));
    assert_eq!(node.gossip_verdict(P2, &blocks[39]), "accept");
    node.receive_blocks(P1, &blocks[..32]);
    assert_eq!(node.peer.tip(), blocks[31].id());
    node.receive_blocks(P1, &blocks[32..38]);
    let effects = node.receive(P1, Message::Block(blocks[38].clone()));
    assert_eq!(effects[effects.len() - 2], "tip b40 at 40, depth 0");
    assert!(last(&effects).starts_with("set Announce"), "{effects:?}");
}

#[test]
fn blocks_are_requested_from_all_peers_that_claim_them() {
    let (mut node, blocks) = new_peer::<Replica>(40, &[P1, P2, P3]);
    node.receive(P1, claim(&blocks[39]));
    node.receive(P2, claim(&blocks[9]));
    let effects = node.receive(P1, headers(&blocks));
    let requests: Vec<&String> =
        effects.iter().filter(|text| text.contains("get blocks")).collect();
    // P2 has only the first ten blocks, so P1 is asked for the others. P3 has claimed nothing.
    assert_eq!(requests.len(), 4, "{requests:?}");
    assert!(
        requests[0].starts_with("to p1: get blocks b1 b3 b5 b7 b9 b11 b12 b13"),
        "{requests:?}"
    );
    assert_eq!(requests[3], "to p2: get blocks b2 b4 b6 b8 b10");
}

#[test]
fn a_failed_request_goes_to_another_peer_and_after_a_pause_to_the_first_one_again() {
    let (mut node, blocks) = new_peer::<Replica>(1, &[P1, P2]);
    node.receive(P1, claim(&blocks[0]));
    assert_eq!(last(&node.receive(P1, headers(&blocks))), "to p1: get blocks b1");
    node.receive(P2, claim(&blocks[0]));
    node.wait_secs(9);
    assert_eq!(node.fire(Timer::Sync), ["set Sync +1000 ms"]);
    node.wait_secs(1);
    assert_eq!(node.fire(Timer::Sync), ["to p2: get blocks b1", "set Sync +1000 ms"]);
    assert_eq!(
        node.receive(P2, Message::Missing(ids(&blocks))),
        [""; 0],
        "P1 must not be asked before its pause ends"
    );
    node.wait_secs(5);
    assert_eq!(node.fire(Timer::Sync), ["to p1: get blocks b1", "set Sync +1000 ms"]);
    assert!(
        node.receive(P2, Message::Missing(ids(&blocks))).is_empty(),
        "P2 must not answer the request to P1"
    );
    node.wait_secs(10);
    assert_eq!(node.fire(Timer::Sync), ["to p2: get blocks b1", "set Sync +1000 ms"]);
    let effects = node.disconnect(P2);
    assert!(effects.is_empty(), "{effects:?}");
    node.wait_secs(10);
    assert_eq!(node.fire(Timer::Sync), ["to p1: get blocks b1", "set Sync +1000 ms"]);
}

#[test]
fn an_invalid_block_from_another_peer_does_not_cancel_the_pending_request() {
    let (mut node, blocks) = new_peer::<Replica>(1, &[P1, P2]);
    node.receive(P1, claim(&blocks[0]));
    node.receive(P1, headers(&blocks));
    let mut coinbase = blocks[0].coinbase().clone();
    coinbase.extra += 1;
    let invalid = Block::new(blocks[0].header().clone(), coinbase, vec![]);
    assert_eq!(node.receive(P2, Message::Block(invalid.clone())), ["reject p2 block_root"]);
    assert_eq!(node.receive(P1, Message::Block(invalid)), ["reject p1 block_root"]);
    node.receive(P2, claim(&blocks[0]));
    assert_eq!(last(&node.receive(P2, Message::Block(blocks[0].clone()))), "tip b1 at 1, depth 0");
}

#[test]
fn unsolicited_headers_and_blocks_are_rejected() {
    let (mut node, blocks) = new_peer::<Replica>(3, &[P1]);
    assert_eq!(node.receive(P1, headers(&blocks)), ["reject p1 unsolicited"]);
    assert_eq!(node.receive(P1, Message::Block(blocks[0].clone())), ["reject p1 unsolicited"]);
}

#[test]
fn requests_for_headers_and_blocks_are_answered() {
    let (mut node, blocks) = synced_peer::<Replica>(3, &[P1]);
    let genesis = node.peer.chain().id();
    assert_eq!(node.receive(P1, Message::GetHeaders(vec![genesis])), ["to p1: headers b1 b2 b3"]);
    assert_eq!(node.receive(P1, Message::GetHeaders(ids(&blocks[1..2]))), ["to p1: headers b3"]);
    assert_eq!(node.receive(P1, Message::GetHeaders(ids(&blocks[2..]))), ["to p1: headers "]);
    assert_eq!(node.receive(P1, Message::GetHeaders(vec![])), ["to p1: headers b1 b2 b3"]);
    let ids = vec![blocks[0].id(), BlockId(hash(1)), genesis];
    assert_eq!(
        node.receive(P1, Message::GetBlocks(ids)),
        ["to p1: block b1", "to p1: missing 01010101… genesis"]
    );
}

#[test]
fn invalid_blocks_are_not_served() {
    let (mut node, _) = new_peer::<Replica>(1, &[P1]);
    let invalid = Branch::new(&chain())
        .changed_block(&[], |_, coinbase| coinbase.outputs[0].amount = synod_ledger::Amount(51));
    node.name("invalid", invalid.id().0);
    node.gossip_block(P2, &invalid);
    assert_eq!(
        node.receive(P1, Message::GetBlocks(vec![invalid.id()])),
        ["to p1: missing invalid"]
    );
}

#[test]
fn a_block_is_read_from_disk_once_for_all_peers_and_the_reads_per_peer_are_limited() {
    let chain = chain();
    let mut node = TestReplica::with_limits(&chain, |limits| limits.bodies_max = 2);
    let blocks = Branch::new(&chain).append_empty(100);
    node.name_all("b", &blocks);
    node.gossip_blocks(P3, &blocks);
    node.connect_all(&[P1, P2]);
    assert_eq!(
        node.receive(P1, Message::GetBlocks(ids(&blocks[..2]))),
        ["load 80 b1", "load 80 b2"]
    );
    assert!(node.receive(P2, Message::GetBlocks(ids(&blocks[..1]))).is_empty());
    assert_eq!(node.answer_load(), ["to p1: block b1", "to p2: block b1"]);
    node.disconnect(P1);
    assert!(node.answer_load().is_empty(), "a disconnected peer must not be answered");
    node.connect(P1);
    // At most 64 blocks are read for one peer at the same time (`DISK_READS_MAX` in
    // `sync::server`).
    for chunk in blocks[..64].chunks(BLOCKS_MAX) {
        assert_eq!(node.receive(P1, Message::GetBlocks(ids(chunk))).len(), BLOCKS_MAX);
    }
    let effects = node.receive(P1, Message::GetBlocks(ids(&blocks[64..65])));
    assert_eq!(effects, ["reject p1 too_many", "to p1: missing b65"]);
    // Other peers must still be served.
    assert_eq!(node.receive(P2, Message::GetBlocks(ids(&blocks[65..66]))), ["load 80 b66"]);
}

#[test]
fn cheap_headers_are_not_stored_however_often_a_peer_reconnects() {
    let (mut node, _) = synced_peer::<Replica>(200, &[P1]);
    let false_claim = Message::Tip(ChainTip {
        tip: BlockId(hash(1)),
        height: Height(9_000),
        work: Bytes([255; 32]),
    });
    let count = node.peer.tree().len();
    for draw in 1..10 {
        assert!(node.receive(P1, false_claim.clone())[0].starts_with("to p1: get headers "));
        // The branch leaves the chain at the genesis, and has 145 blocks less.
        let side_blocks = Branch::new(&chain()).fork(draw).append_empty(55);
        // The peer seems to have more work than the replica, and would hear nothing of its chain
        // otherwise.
        assert_eq!(node.receive(P1, headers(&side_blocks)), ["to p1: tip b200 at 200"]);
        node.fire(Timer::Sync);
        node.disconnect(P1);
        node.connect(P1);
    }
    assert_eq!(node.peer.tree().len(), count);
    // With one block more, the branch might soon replace the chain.
    node.receive(P1, false_claim);
    node.receive(P1, headers(&Branch::new(&chain()).fork(10).append_empty(56)));
    assert_eq!(node.headers().tree.len(), count + 56);
}

#[test]
fn a_block_of_work_that_nobody_sends_does_not_stop_the_download_of_another_branch() {
    let (mut node, blocks) = new_peer::<Replica>(2, &[P1, P2]);
    let withheld = Branch::new(&chain()).fork(7).append_empty(3);
    node.receive(P1, claim(&withheld[2]));
    node.receive(P1, headers(&withheld));
    node.receive(P2, claim(&blocks[1]));
    for _ in 0..60 {
        node.wait_secs(1);
        let effects = node.fire(Timer::Sync);
        if effects.iter().any(|text| text.starts_with("to p2: get headers")) {
            node.receive(P2, headers(&blocks));
            node.receive_blocks(P2, &blocks);
        }
    }
    assert_eq!(node.peer.tip(), blocks[1].id());
}

fn ignores_disconnected_peers<P: Tested>() {
    let (mut node, blocks) = new_peer::<P>(1, &[P1]);
    node.receive(P1, claim(&blocks[0]));
    assert!(node.disconnect(P1).is_empty());
    assert!(node.receive(P1, claim(&blocks[0])).is_empty());
    assert!(node.receive(P1, headers(&blocks)).is_empty());
    assert!(node.fire(P::SYNC).is_empty());
    assert_eq!(node.headers().tree.len(), 1);
}

#[test]
fn a_message_from_a_disconnected_peer_is_ignored() {
    ignores_disconnected_peers::<Replica>();
    ignores_disconnected_peers::<Light>();
}

fn asks_two_peers_for_headers<P: Tested>() {
    let (mut node, blocks) = new_peer::<P>(3, &[P1, P2, P3]);
    assert_eq!(
        node.receive(P1, claim(&blocks[2])),
        ["to p1: get headers genesis", "set Sync +1000 ms"]
    );
    assert_eq!(node.receive(P2, claim(&blocks[2])), ["to p2: get headers genesis"]);
    assert!(node.receive(P3, claim(&blocks[2])).is_empty());
    node.wait_secs(9);
    assert_eq!(node.fire(P::SYNC), ["set Sync +1000 ms"]);
    node.wait_secs(1);
    assert_eq!(node.fire(P::SYNC), ["set Sync +1000 ms", "to p3: get headers genesis"]);
    node.receive(P1, headers(&blocks));
    assert_eq!(node.headers().tree.best_header().id(), blocks[2].id(), "a late answer counts");
    assert_eq!(
        node.receive(P1, headers(&blocks)),
        ["reject p1 unsolicited"],
        "a request has one answer"
    );
}

#[test]
fn headers_are_requested_from_two_peers_at_a_time_and_from_a_third_after_a_timeout() {
    asks_two_peers_for_headers::<Replica>();
    asks_two_peers_for_headers::<Light>();
}

fn pauses_after_failures<P: Tested>() {
    let (mut node, blocks) = new_peer::<P>(1, &[P1]);
    let false_claim = Message::Tip(ChainTip {
        tip: BlockId(hash(1)),
        height: Height(u64::MAX),
        work: Bytes([255; 32]),
    });
    assert_eq!(node.receive(P1, false_claim).len(), 2, "expected a request and a timer");
    let mut asked_at = vec![];
    for second in 0..120 {
        // The answer is rejected unless a request is pending.
        if node.receive(P1, headers(&[])) != ["reject p1 unsolicited"] {
            asked_at.push(second);
        }
        node.wait_secs(1);
        node.fire(P::SYNC);
    }
    // The pause after a failure is 5 s at first, and then doubles, up to 40 s.
    assert_eq!(asked_at, [0, 5, 15, 35, 75, 115]);
    node.gossip_block(P2, &blocks[0]);
    assert!(
        node.headers().tree.contains(&blocks[0].id()),
        "blocks from other peers must still be accepted"
    );
}

#[test]
fn a_peer_that_does_not_have_its_claimed_tip_is_asked_after_longer_and_longer_pauses() {
    pauses_after_failures::<Replica>();
    pauses_after_failures::<Light>();
}

/// `next_step` is what the peer does after it has accepted the first header.
fn stops_at_an_invalid_header<P: Tested>(next_step: &str) {
    type Change = fn(&mut Vec<Header>);
    let changes: [(&str, Change); 4] = [
        ("malformed", |headers| {
            headers.remove(1);
        }),
        ("block_height", |headers| headers[1].height = Height(9)),
        ("block_foreign_chain", |headers| headers[1].chain = synod_ledger::ChainId(Bytes([3; 8]))),
        ("block_foreign_chain", |headers| {
            headers[1] = Branch::new(&chain_with(|genesis| genesis.name.push('2')))
                .append(&[])
                .header()
                .clone();
        }),
    ];
    for (reason, change) in changes {
        let (mut node, blocks) = new_peer::<P>(3, &[P1]);
        node.receive(P1, claim(&blocks[2]));
        let mut headers: Vec<Header> = blocks.iter().map(|block| block.header().clone()).collect();
        change(&mut headers);
        let expected = ["persist header b1 Header", &format!("reject p1 {reason}"), next_step];
        let message = Message::Headers(headers.into_iter().map(SharedHeader::from).collect());
        assert_eq!(node.receive(P1, message), expected, "{reason}");
    }
}

#[test]
fn headers_are_accepted_up_to_the_first_invalid_one() {
    stops_at_an_invalid_header::<Replica>("to p1: get blocks b1");
    stops_at_an_invalid_header::<Light>("tip b1 at 1, depth 0");
}

fn limits_the_length_of_lists<P: Tested>() {
    let (mut node, blocks) = synced_peer::<P>(1, &[P1]);
    let block_ids = |count: usize| vec![BlockId(hash(1)); count];
    let tx_ids = |count: usize| vec![TxId(hash(1)); count];
    let table = [
        (
            Message::GetHeaders(block_ids(LOCATOR_MAX)),
            Message::GetHeaders(block_ids(LOCATOR_MAX + 1)),
        ),
        (Message::GetBlocks(block_ids(BLOCKS_MAX)), Message::GetBlocks(block_ids(BLOCKS_MAX + 1))),
        (Message::Missing(block_ids(BLOCKS_MAX)), Message::Missing(block_ids(BLOCKS_MAX + 1))),
        (
            Message::GetPayments(tx_ids(INVENTORY_MAX)),
            Message::GetPayments(tx_ids(INVENTORY_MAX + 1)),
        ),
        (Message::Pool(tx_ids(INVENTORY_MAX)), Message::Pool(tx_ids(INVENTORY_MAX + 1))),
    ];
    for (longest, too_long) in table {
        assert!(node.receive(P1, longest).iter().all(|text| !text.starts_with("reject")));
        assert_eq!(node.receive(P1, too_long), ["reject p1 too_many"]);
    }
    for (count, is_rejected) in [(HEADERS_MAX, false), (HEADERS_MAX + 1, true)] {
        node.receive(
            P1,
            claim_with_work(&Branch::new(&chain()).fork(count as u64).append(&[]), U256::MAX),
        );
        let effects =
            node.receive(P1, Message::Headers(vec![blocks[0].shared_header().clone(); count]));
        assert_eq!(
            effects.contains(&"reject p1 too_many".into()),
            is_rejected,
            "{count} headers: {effects:?}"
        );
        node.wait_secs(60);
    }
}

#[test]
fn only_lists_above_the_limit_are_rejected() {
    limits_the_length_of_lists::<Replica>();
    limits_the_length_of_lists::<Light>();
}

fn ignores_old_blocks<P: Tested>() {
    for (height, is_accepted) in [(101, true), (102, false)] {
        let (mut node, _) = synced_peer::<P>(height, &[P1]);
        let side_block = Branch::new(&chain()).fork(5).append(&[]);
        node.gossip_block(P1, &side_block);
        assert_eq!(node.headers().tree.contains(&side_block.id()), is_accepted);
    }
}

#[test]
fn a_gossiped_block_more_than_a_hundred_blocks_below_the_tip_is_ignored() {
    ignores_old_blocks::<Replica>();
    ignores_old_blocks::<Light>();
}

fn stores_only_the_trusted_branch<P: Tested>() {
    let honest = Branch::new(&chain()).append_empty(4);
    let forged = Branch::new(&chain()).fork(7).append_empty(9);
    let trusting = chain().with_trusted_block(Some(honest[2].id()));
    let (mut node, _) = TestPeer::<P>::with_blocks(&trusting, 0, &[P1, P2, P3]);
    let mut offer = |from, blocks: &[Block]| {
        node.gossip_block(from, &blocks[0]);
        node.receive(from, claim(&blocks[blocks.len() - 1]));
        node.receive(from, headers(blocks));
        node.headers().tree.len() - 1
    };
    assert_eq!(offer(P1, &forged), 0);
    assert_eq!(offer(P2, &honest), 4);
    assert_eq!(offer(P3, &forged), 4, "a heavier branch must be ignored afterwards, too");
}

#[test]
fn a_peer_that_trusts_a_block_stores_no_branch_without_it() {
    stores_only_the_trusted_branch::<Replica>();
    stores_only_the_trusted_branch::<Light>();
}
