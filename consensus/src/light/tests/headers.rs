//! The messages of a light client: which headers it requests and accepts, and how it answers
//! requests.

use std::string::String;
use std::vec;
use std::vec::Vec;
use std::{boxed::Box, format};

use synod_ledger::{Block, BlockId, Evidence, Height, TxId, U256};
use synod_machine::Time;

use crate::light::{LightUnsupported, Limits, Params};
use crate::message::HEADERS_MAX;
use crate::pbft::tests::validators;
use crate::pos::tests::staking;
use crate::sync::tests::{new_peer, synced_peer};
use crate::testing::test_peer::{P1, P2, P3, TestLight, TestReplica, Tested};
use crate::testing::{Branch, chain, claim, claim_with_work, coin, hash, headers, key, pay};
use crate::{Light, Message, Record, Replica};

fn tip(node: &TestLight) -> BlockId {
    node.peer.best_header().id()
}

#[test]
fn the_header_of_a_gossiped_block_is_accepted_but_the_block_is_not_forwarded() {
    let (mut node, blocks) = new_peer::<Light>(2, &[P1]);
    let expected = ["persist header b1 Header", "ignore", "tip b1 at 1, depth 0"];
    assert_eq!(node.gossip_block(P1, &blocks[0]), expected);
    assert_eq!(
        node.gossip_block(P1, &blocks[0]),
        ["ignore"],
        "a known header must not be stored again"
    );
    let chain = chain();
    let tx = pay(&chain, 1, coin(chain.state(), 1, 0), 2, 10);
    assert_eq!(node.gossip_payment(P1, &tx), ["ignore"], "a light peer must not forward payments");
}

#[test]
fn the_sender_of_a_gossiped_orphan_is_asked_for_the_missing_headers() {
    let (mut node, blocks) = new_peer::<Light>(3, &[P1]);
    let expected = ["to p1: get headers genesis", "set Sync +1000 ms", "ignore"];
    assert_eq!(node.gossip_block(P1, &blocks[2]), expected);
    assert_eq!(
        node.gossip_block(P2, &blocks[1]),
        ["ignore"],
        "P2 is not connected and must not receive a request"
    );
    assert_eq!(
        node.receive(P1, headers(&blocks)).last().map(String::as_str),
        Some("tip b3 at 3, depth 0")
    );
}

#[test]
fn a_heavier_branch_becomes_the_best_but_an_equally_heavy_branch_does_not() {
    let (mut node, blocks) = synced_peer::<Light>(3, &[P1]);
    let side_blocks = Branch::new(&chain()).fork(1).append_empty(4);
    node.name_all("s", &side_blocks);
    node.receive(P1, claim(&side_blocks[3]));
    let effects = node.receive(P1, headers(&side_blocks[..3]));
    assert_eq!(
        effects.len(),
        3,
        "three headers must be stored, and the tip must not change: {effects:?}"
    );
    assert_eq!(tip(&node), blocks[2].id());
    let expected = ["persist header s4 Header", "ignore", "tip s4 at 4, depth 3"];
    assert_eq!(node.gossip_block(P1, &side_blocks[3]), expected);
    assert_eq!(node.peer.header_at(Height(2)), Some(side_blocks[1].shared_header()));
}

/// A light client with 2,200 headers, and a heavier branch from the genesis. The light client has
/// asked P1 for its headers.
fn light_and_long_branch() -> (TestLight, Vec<Block>) {
    let (mut node, blocks) = new_peer::<Light>(2_200, &[P1]);
    node.now = Time::from_secs(10_000);
    node.gossip_blocks(P3, &blocks);
    let branch = Branch::new(&chain()).fork(1).append_empty(2_201);
    node.name_all("s", &branch);
    let request = node.receive(P1, claim(&branch[2_200]));
    assert!(request[0].starts_with("to p1: get headers b2200 b2199 "), "{request:?}");
    (node, branch)
}

#[test]
fn a_long_branch_shows_its_work_before_its_headers_are_stored() {
    let (mut node, branch) = light_and_long_branch();
    // 2,000 headers have less work than the chain without its last 144 blocks.
    let effects = node.receive(P1, headers(&branch[..HEADERS_MAX]));
    assert_eq!(effects, ["to p1: get headers s2000 genesis"]);
    assert_eq!(node.receive(P1, headers(&branch[HEADERS_MAX..])), ["to p1: get headers genesis"]);
    assert_eq!(node.peer.tree().len(), 2_201, "the headers must arrive for the second time first");
    let effects = node.receive(P1, headers(&branch[..HEADERS_MAX]));
    assert_eq!(effects.len(), HEADERS_MAX + 1);
    assert!(
        effects[HEADERS_MAX].starts_with("to p1: get headers s2000 s1999 "),
        "{}",
        effects[HEADERS_MAX]
    );
    node.receive(P1, headers(&branch[HEADERS_MAX..]));
    assert_eq!(tip(&node), branch[2_200].id());
}

#[test]
fn only_the_headers_that_have_shown_their_work_are_stored() {
    let (mut node, branch) = light_and_long_branch();
    node.receive(P1, headers(&branch[..HEADERS_MAX]));
    node.receive(P1, headers(&branch[HEADERS_MAX..]));
    let others = Branch::new(&chain()).fork(2).append_empty(HEADERS_MAX);
    assert_eq!(node.receive(P1, headers(&others)), ["reject p1 malformed"]);
    assert_eq!(node.peer.tree().len(), 2_201);
}

#[test]
fn a_valid_header_is_accepted_after_it_arrived_with_another_body() {
    let (mut node, blocks) = new_peer::<Light>(1, &[P1]);
    let mut coinbase = blocks[0].coinbase().clone();
    coinbase.extra += 1;
    let invalid = Block::new(blocks[0].header().clone(), coinbase, vec![]);
    assert_eq!(node.gossip_block(P1, &invalid), ["reject p1 block_root", "reject"]);
    assert_eq!(tip(&node), chain().id());
    node.gossip_block(P2, &blocks[0]);
    assert_eq!(tip(&node), blocks[0].id());
}

#[test]
fn unsolicited_messages_are_rejected() {
    let (mut node, blocks) = synced_peer::<Light>(1, &[P1]);
    let chain = chain();
    let tx = pay(&chain, 1, coin(chain.state(), 1, 0), 2, 10);
    let header = blocks[0].header().clone();
    let reply = crate::Reply {
        view: crate::pbft::View(0),
        height: Height(1),
        block: blocks[0].id(),
        payments: vec![],
    };
    let reply = crate::pbft::Signed::from_parts(
        reply,
        crate::pbft::ValidatorId(0),
        synod_ledger::Signature::NONE,
    );
    let table = [
        (Message::Block(blocks[0].clone()), "unsolicited"),
        (Message::Client(key(1).public()), "unsolicited"),
        (
            Message::Evidence(Box::new(Evidence { first: header.clone(), second: header })),
            "block_evidence_off",
        ),
        (headers(&blocks), "unsolicited"),
        (Message::Payments(vec![tx]), "unsolicited"),
        (Message::Reply(reply), "unsolicited"),
    ];
    for (message, reason) in table {
        assert_eq!(node.receive(P1, message), [format!("reject p1 {reason}")]);
    }
}

#[test]
fn a_light_peer_answers_that_it_has_no_blocks_headers_or_payments() {
    let (mut node, blocks) = synced_peer::<Light>(2, &[P1]);
    let ids: Vec<BlockId> = blocks.iter().map(Block::id).collect();
    assert_eq!(node.receive(P1, Message::GetBlocks(ids)), ["to p1: missing b1 b2"]);
    assert!(node.receive(P1, Message::GetBlocks(vec![])).is_empty());
    assert_eq!(node.receive(P1, Message::GetHeaders(vec![chain().id()])), ["to p1: headers "]);
    assert_eq!(node.receive(P1, Message::GetPayments(vec![TxId(hash(1))])), ["to p1: payments "]);
    assert!(node.receive(P1, Message::Pool(vec![TxId(hash(1))])).is_empty());
    assert!(node.receive(P1, Message::Missing(vec![BlockId(hash(1))])).is_empty());
}

#[test]
fn a_restart_restores_the_headers_and_the_winner_of_a_tie() {
    let (mut node, blocks) = synced_peer::<Light>(3, &[P1]);
    let side_blocks = Branch::new(&chain()).fork(1).append_empty(3);
    node.gossip_blocks(P2, &side_blocks);
    assert_eq!(
        tip(&node),
        blocks[2].id(),
        "the first of two equally heavy branches must remain the best"
    );
    let restarted = node.restarted();
    assert_eq!(
        restarted.start_effects(),
        ["tip b3 at 3, depth 0"],
        "the host must learn the best header"
    );
    assert_eq!(tip(&restarted), blocks[2].id());
    assert_eq!(restarted.peer.tree().len(), 7);
    assert_eq!(restarted.disk, node.disk);
    assert!(TestLight::on(&chain()).start_effects().is_empty(), "the genesis must not be reported");
}

#[test]
fn replicas_and_light_peers_can_start_from_each_others_disks() {
    let chain = chain();
    let (node, blocks) = synced_peer::<Light>(3, &[]);
    let mut full = TestReplica::restored(Replica::params(&chain), node.disk.clone());
    full.name_all("b", &blocks);
    assert_eq!(full.peer.tip(), chain.id(), "the disk must contain no blocks");
    full.connect(P1);
    let effects = full.receive(P1, claim(&blocks[2]));
    assert_eq!(
        effects,
        ["to p1: get blocks b1 b2 b3", "set Sync +1000 ms"],
        "the disk must contain the headers"
    );
    full.receive_blocks(P1, &blocks);
    assert_eq!(full.peer.tip(), blocks[2].id());
    let tx = pay(&chain, 1, coin(chain.state(), 1, 0), 2, 10);
    full.submit(&tx);
    let mut restarted = TestLight::restored(Light::params(&chain), full.disk.clone());
    assert_eq!(tip(&restarted), blocks[2].id());
    let next = Branch {
        state: full.peer.state().clone(),
        time: blocks[2].header().time,
        ..Branch::new(&chain)
    }
    .append(&[]);
    restarted.gossip_block(P1, &next);
    assert_eq!(tip(&restarted), next.id());
    assert!(
        restarted.disk.contains_key(&Record::payment_key(tx.id())),
        "the records of a replica must remain on disk"
    );
}

#[test]
fn a_light_peer_cannot_follow_a_chain_with_proof_of_stake() {
    let params = Params::new(staking::chain(false), Limits::default()).map(|_| ());
    assert_eq!(params, Err(LightUnsupported));
    let expected = "a light client cannot follow a proof-of-stake chain: a header proves nothing \
                    there without the UTXOs";
    assert!(format!("{LightUnsupported}").starts_with(expected));
}

#[test]
fn a_light_peer_stops_at_two_certified_headers_of_one_height() {
    let chain = validators::chain();
    let sibling = Branch::new(&chain).fork(1).append(&[]);
    let (mut node, blocks) = TestLight::with_blocks(&chain, 2, &[P1]);
    node.name("sibling", sibling.id().0);
    node.gossip_block(P1, &blocks[0]);
    let expected = ["persist header sibling Header", "violation at 1: b1 and sibling", "ignore"];
    assert_eq!(node.gossip_block(P1, &sibling), expected);
    assert_eq!(
        node.gossip_block(P1, &blocks[1]),
        ["ignore"],
        "a light peer that has stopped must accept nothing"
    );
    assert!(node.receive(P1, claim_with_work(&blocks[1], U256::MAX)).is_empty());
    let violation = node.peer.violation().expect("the violation is kept").clone();
    let restarted = node.restarted();
    // The violation must be reported again.
    assert_eq!(
        restarted.start_effects(),
        ["tip b1 at 1, depth 0", "violation at 1: b1 and sibling"]
    );
    assert_eq!(restarted.peer.violation(), Some(&violation));
}
