//! A replica on a PBFT chain: certificates, safety violations, requests and replies.

use alloc::sync::Arc;
use core::time::Duration;
use std::format;
use std::string::String;
use std::vec;
use std::vec::Vec;

use synod_ledger::{
    Block, BlockId, Certificate, Engine, Height, PbftParams, Seal, SecretKey, Signature, Tx, U256,
    Validator, commit_digest,
};

use crate::pbft::{
    self, Checkpoint, Decision, Signed, ValidatorId, ValidatorIdentity, View, ViewChange,
    VotingRules,
};
use crate::testing::test_peer::{P1, P2, P3, P4, TestPeer, TestReplica, Tested};
use crate::testing::{Branch, chain_with, claim_with_work, coin, hash, headers, key, params, pay};
use crate::{AcceptedReply, Chain, Light, Message, Params, Replica, Reply, Timer};

pub(crate) fn validator_key(id: u8) -> SecretKey {
    SecretKey::from_bytes([100 + id; 32])
}

/// A chain with four validators, so that a quorum has three.
pub(crate) fn chain() -> Arc<Chain> {
    let validators =
        (0..4).map(|id| Validator { name: format!("v{id}"), key: validator_key(id).public() });
    let engine = PbftParams {
        validators: validators.collect(),
        view_timeout_ms: 1_000,
        batch_delay_ms: 10,
        batch_max: 10,
        checkpoint_interval: 10,
        watermark_window: 20,
    };
    chain_with(|genesis| genesis.engine = Engine::Pbft(engine))
}

/// The votes of these validators for a block.
pub(crate) fn votes(block: &Block, voters: &[u8]) -> Certificate {
    let header = block.header();
    let digest = commit_digest(header.chain, 0, header.height, block.id());
    Certificate::new(
        0,
        voters.iter().map(|id| (*id, validator_key(*id).sign(digest.as_slice()))).collect(),
    )
}

fn observer(chain: &Arc<Chain>) -> Params {
    params(chain, None)
}

/// A peer's claim that `block` is its tip, on a chain where each block has the weight 1.
fn claim(block: &Block) -> Message {
    claim_with_work(block, U256::from(block.height().0))
}

/// The same block with one invalid vote in its certificate.
pub(crate) fn with_invalid_vote(block: &Block) -> Block {
    let Seal::Agreed { certificate } = &block.header().seal else {
        panic!("expected a certificate")
    };
    let mut votes = certificate.votes().to_vec();
    votes[1].1 = Signature::NONE;
    block.with_certificate(Certificate::new(0, votes))
}

/// The seal with which the replica serves a block.
fn served(node: &mut TestReplica, block: &Block) -> Option<Seal> {
    node.peer.block(&block.id()).map(|block| block.header().seal.clone())
}

#[test]
fn a_replica_stops_at_two_certified_blocks_of_the_same_height() {
    let chain = chain();
    let sibling = Branch::new(&chain).fork(1).append(&[]);
    let (mut node, blocks) = TestReplica::with_blocks(&chain, 2, &[P1]);
    node.name("sibling", sibling.id().0);
    assert_eq!(node.gossip_verdict(P1, &blocks[0]), "accept");
    assert_eq!(node.peer.violation(), None);
    let expected = [
        "persist header sibling Header",
        "violation at 1: b1 and sibling",
        "to [p1]: tip b1 at 1",
        "ignore",
    ];
    assert_eq!(node.gossip_block(P1, &sibling), expected);
    let violation = node.peer.violation().expect("the violation is kept").clone();
    assert_eq!(violation.height, Height(1));
    for (header, block) in violation.headers.iter().zip([&blocks[0], &sibling]) {
        assert_eq!(header, block.shared_header(), "the header must have its certificate");
    }
    let tx = pay(&chain, 1, coin(chain.state(), 1, 0), 2, 10);
    let reason = "this node has stopped: the validators decided on two blocks of height 1, so no \
                  transaction is final";
    assert_eq!(node.submit(&tx), [format!("refused: {reason}")]);
    assert_eq!(
        node.gossip_block(P1, &blocks[1]),
        ["ignore"],
        "a stopped replica must accept no block"
    );
    assert_eq!(node.peer.tip(), blocks[0].id());
    let answer = node.receive(P1, Message::GetHeaders(vec![chain.id()]));
    assert_eq!(answer, ["to p1: headers b1"], "requests must still be answered");
    let mut restarted = node.restarted();
    let reports =
        restarted.start_effects().iter().filter(|text| text.starts_with("violation")).count();
    assert_eq!(
        reports,
        1,
        "the violation must be reported after a restart: {:?}",
        restarted.start_effects()
    );
    restarted.answer_loads();
    assert_eq!(restarted.peer.violation(), Some(&violation));
    assert_eq!(restarted.gossip_block(P1, &blocks[1]), ["ignore"]);
}

/// Both branches have the same weight. A claim of a lighter or equal branch is usually ignored, but
/// here it reveals a violation.
#[test]
fn a_claim_of_another_block_at_a_final_height_leads_to_a_request() {
    let chain = chain();
    let sibling = Branch::new(&chain).fork(1).append(&[]);
    let (mut node, blocks) = TestReplica::with_blocks(&chain, 1, &[P1]);
    node.name("sibling", sibling.id().0);
    node.gossip_block(P2, &blocks[0]);
    assert_eq!(
        node.receive(P1, claim(&sibling)),
        ["to p1: get headers b1 genesis", "set Sync +1000 ms"]
    );
    let expected =
        ["persist header sibling Header", "violation at 1: b1 and sibling", "to [p1]: tip b1 at 1"];
    assert_eq!(node.receive(P1, headers(&[sibling])), expected);
    node.wait_secs(1);
    assert!(node.fire(Timer::Sync).is_empty(), "no further request may be sent");
}

fn needs_the_votes_of_a_quorum<P: Tested>(verdict: &str) {
    let (mut node, blocks) = TestPeer::<P>::with_blocks(&chain(), 2, &[P1, P2, P3]);
    let block = &blocks[0];
    let too_few = block.with_certificate(votes(block, &[0, 1]));
    let repeated_votes = votes(block, &[0, 1])
        .votes()
        .iter()
        .chain(&votes(block, &[1]).votes().to_vec())
        .copied()
        .collect();
    let repeated = block.with_certificate(Certificate::new(0, repeated_votes));
    let none = block.with_certificate(Certificate::none());
    for invalid in [with_invalid_vote(block), too_few, repeated, none] {
        assert_eq!(node.gossip_block(P1, &invalid), ["reject p1 block_seal", "reject"]);
        node.receive(P1, claim(&blocks[1]));
        assert_eq!(
            node.receive(P1, headers(&[invalid])).first().map(String::as_str),
            Some("reject p1 block_seal")
        );
        assert!(!node.headers().tree.contains(&block.id()));
        // After a useless answer, P1 is asked for headers again only after a pause.
        node.wait_secs(3_600);
    }
    assert!(node.gossip_block(P2, block).contains(&String::from(verdict)));
    assert!(node.headers().tree.contains(&block.id()));
}

#[test]
fn a_block_needs_the_votes_of_a_quorum_and_is_accepted_after_an_invalid_certificate() {
    needs_the_votes_of_a_quorum::<Replica>("accept");
    needs_the_votes_of_a_quorum::<Light>("ignore");
}

#[test]
fn an_invalid_certificate_does_not_replace_the_known_one() {
    let (mut node, blocks) = TestReplica::with_blocks(&chain(), 3, &[P1, P2]);
    node.receive(P2, claim(&blocks[1]));
    node.receive(P2, headers(&blocks[..2]));
    // The header is known with valid votes. Now the block arrives with an invalid vote, but with a
    // valid body.
    node.receive(P2, Message::Block(with_invalid_vote(&blocks[0])));
    assert_eq!(node.peer.tip(), blocks[0].id());
    assert_eq!(served(&mut node, &blocks[0]), Some(blocks[0].header().seal.clone()));
    assert_eq!(
        node.gossip_block(P1, &with_invalid_vote(&blocks[0])),
        ["ignore"],
        "a known block must be ignored"
    );
    // The last block is rejected with an invalid vote, and accepted with its valid certificate.
    assert_eq!(node.gossip_verdict(P1, &with_invalid_vote(&blocks[2])), "reject");
    node.receive(P2, Message::Block(blocks[1].clone()));
    assert_eq!(node.peer.tip(), blocks[1].id());
    assert_eq!(node.gossip_verdict(P2, &blocks[2]), "accept");
    assert_eq!(node.peer.tip(), blocks[2].id());
    // The valid certificates are on disk.
    let mut restarted = node.restarted();
    restarted.answer_loads();
    for block in &blocks {
        assert_eq!(served(&mut restarted, block), Some(block.header().seal.clone()));
    }
}

#[test]
fn a_block_is_accepted_after_it_arrived_as_an_orphan_with_an_invalid_vote() {
    let (mut node, blocks) = TestReplica::with_blocks(&chain(), 2, &[P1, P2]);
    assert_eq!(node.gossip_verdict(P1, &with_invalid_vote(&blocks[1])), "ignore");
    assert_eq!(node.gossip_verdict(P2, &blocks[1]), "ignore");
    node.gossip_block(P2, &blocks[0]);
    node.receive(P2, headers(&blocks));
    node.receive(P2, Message::Block(blocks[1].clone()));
    assert_eq!(node.peer.tip(), blocks[1].id());
    assert_eq!(served(&mut node, &blocks[1]), Some(blocks[1].header().seal.clone()));
}

pub(crate) fn rules(chain: &Chain) -> VotingRules {
    chain.voting_rules().expect("the chain has validators")
}

pub(crate) fn identity(id: u8) -> ValidatorIdentity {
    ValidatorIdentity { id: ValidatorId(id), secret: validator_key(id) }
}

/// A validator's reply that a transaction is in a block. The block does not exist: each byte of its
/// id is `id_byte`.
fn reply(chain: &Chain, id: u8, id_byte: u8, payment: &Tx) -> Message {
    let body = Reply {
        view: View(0),
        height: Height(1),
        block: BlockId(hash(id_byte)),
        payments: vec![payment.id()],
    };
    Message::Reply(Signed::new(&rules(chain), &identity(id), body))
}

/// A client whose neighbours are three validators, the primary P1 among them, and a transaction of
/// its user.
fn client(chain: &Arc<Chain>) -> (TestReplica, Tx) {
    let mut node = TestReplica::on(chain);
    for (peer, id) in [(P1, 0), (P2, 1), (P3, 2)] {
        node.connect(peer);
        node.authenticate(peer, validator_key(id).public());
    }
    let tx = pay(chain, 1, coin(chain.state(), 1, 0), 2, 10);
    node.name("tx", tx.id().0);
    (node, tx)
}

/// A validator with two other validators and the client P3 as neighbours, and a transaction of the
/// client.
pub(crate) fn voter(chain: &Arc<Chain>, id: u8) -> (TestReplica, Tx) {
    let mut node = TestReplica::new(Params { signer: Some(validator_key(id)), ..observer(chain) });
    let others = (0..3).filter(|other| *other != id);
    for (peer, other) in [P1, P2].into_iter().zip(others) {
        node.connect(peer);
        node.authenticate(peer, validator_key(other).public());
    }
    node.connect(P3);
    let tx = pay(chain, 1, coin(chain.state(), 1, 0), 2, 10);
    node.name("tx", tx.id().0);
    (node, tx)
}

/// An overdue transaction of a [`client`] goes to the other validators, and to the primary again.
const TO_ALL: [&str; 2] = ["to [p2, p3]: request tx", "to [p1]: request tx"];

#[test]
fn a_client_asks_the_primary_then_all_validators_and_accepts_f_plus_one_equal_replies() {
    let chain = chain();
    let (mut node, tx) = client(&chain);
    let expected = [
        "pooled tx",
        "persist payment tx",
        "to p1: client",
        "to p2: client",
        "to p3: client",
        "to [p1]: request tx",
        "accepted tx",
        "set Refresh +500 ms",
    ];
    assert_eq!(node.submit(&tx), expected);
    node.wait(Duration::from_millis(500));
    assert_eq!(node.fire(Timer::Refresh)[..2], TO_ALL);
    assert!(
        node.receive(P1, reply(&chain, 0, 7, &tx)).is_empty(),
        "the reply of one validator must not suffice"
    );
    // A validator's reply must not count again if another peer sends it.
    assert!(node.receive(P2, reply(&chain, 0, 7, &tx)).is_empty());
    assert!(
        node.receive(P3, reply(&chain, 2, 8, &tx)).is_empty(),
        "a reply with another block must not count"
    );
    assert_eq!(node.peer.accepted_reply(&tx.id()), None);
    let block = format!("{:?}", hash(7));
    assert_eq!(
        node.receive(P2, reply(&chain, 1, 7, &tx)),
        [format!("replied: tx in {block} at 1")]
    );
    let accepted = AcceptedReply {
        height: Height(1),
        block: BlockId(hash(7)),
        validators: vec![ValidatorId(0), ValidatorId(1)],
    };
    assert_eq!(node.peer.accepted_reply(&tx.id()), Some(&accepted));
    assert!(
        node.receive(P3, reply(&chain, 2, 7, &tx)).is_empty(),
        "further replies must be ignored"
    );
}

#[test]
fn a_stranger_that_repeats_a_validators_checkpoint_gets_no_payments() {
    let chain = chain();
    let (mut node, tx) = client(&chain);
    let first = Checkpoint { height: Height::GENESIS, id: chain.block().id() };
    let checkpoint = Signed::new(&rules(&chain), &identity(3), first);
    node.connect(P4);
    assert!(node.receive(P4, Message::Agreement(pbft::Message::Checkpoint(checkpoint))).is_empty());
    node.submit(&tx);
    node.wait(Duration::from_millis(500));
    assert_eq!(node.fire(Timer::Refresh)[..2], TO_ALL);
}

#[test]
fn a_pending_payment_is_sent_to_all_validators_at_growing_intervals() {
    let chain = chain();
    let (mut node, tx) = client(&chain);
    node.submit(&tx);
    let mut sent_at = Vec::new();
    for offer in 1..=100 {
        node.wait(Duration::from_millis(500));
        if node.fire(Timer::Refresh).contains(&String::from(TO_ALL[0])) {
            sent_at.push(offer);
        }
    }
    assert_eq!(sent_at, [1, 2, 4, 8, 16, 32, 64, 96]);
}

#[test]
fn a_primary_that_waits_for_votes_sends_no_payments_again() {
    let chain = chain();
    let (mut node, _) = voter(&chain, 0);
    // Four proposals may be in flight, so the fifth transaction waits.
    for index in 0..5 {
        node.submit(&pay(&chain, 1, coin(chain.state(), 1, index), 2, 10));
        node.wait(Duration::from_millis(10));
        node.fire_due();
    }
    let mut requests_after = |millis| {
        node.wait(Duration::from_millis(millis));
        node.fire(Timer::Refresh).iter().filter(|text| text.contains(": request ")).count()
    };
    // The oldest transactions are in proposals, and only wait for votes.
    assert_eq!([requests_after(400), requests_after(100)], [0, 0]);
}

/// The client may be offline, and the request to the primary may have been lost.
#[test]
fn a_validator_sends_an_overdue_request_to_all_others() {
    let chain = chain();
    let (mut node, tx) = voter(&chain, 1);
    assert_eq!(node.receive(P3, Message::Request(tx))[..2], ["pooled tx", "to [p1]: request tx"]);
    node.wait(Duration::from_millis(500));
    assert_eq!(node.fire(Timer::Refresh)[..2], ["to [p2]: request tx", "to [p1]: request tx"]);
}

/// The new view does not contain the old proposal, because no validator has prepared it.
#[test]
fn a_payment_of_an_abandoned_view_is_proposed_again() {
    let chain = chain();
    let (mut node, tx) = voter(&chain, 0);
    let is_proposed = |effects: &[String]| effects.iter().any(|text| text.contains("pre_prepare"));
    assert!(is_proposed(&node.receive(P3, Message::Request(tx))));
    // With four validators, validator 0 is also the primary of view 4.
    let change =
        ViewChange { view: View(4), base: Decision::genesis(chain.id()), prepared: vec![] };
    let view_change = |id| {
        Message::Agreement(pbft::Message::ViewChange(Signed::new(
            &rules(&chain),
            &identity(id),
            change.clone(),
        )))
    };
    assert!(!is_proposed(&node.receive(P1, view_change(1))));
    let effects = node.receive(P2, view_change(2));
    assert!(is_proposed(&effects), "{effects:?}");
}

#[test]
fn forged_and_unexpected_replies_do_not_count() {
    let chain = chain();
    let (mut node, tx) = client(&chain);
    assert!(
        node.receive(P1, reply(&chain, 0, 7, &tx)).is_empty(),
        "a reply for an unknown payment must be ignored"
    );
    node.submit(&tx);
    let Message::Reply(valid) = reply(&chain, 0, 7, &tx) else { panic!("expected a reply") };
    for (id, reason) in [(1, "vote_signature"), (9, "vote_stranger")] {
        let forged = Signed::from_parts(valid.body().clone(), ValidatorId(id), valid.signature());
        assert_eq!(node.receive(P1, Message::Reply(forged)), [format!("reject p1 {reason}")]);
    }
    assert!(node.receive(P1, Message::Reply(valid)).is_empty());
    assert_eq!(node.peer.accepted_reply(&tx.id()), None, "one reply must not suffice");
    // Only validators may accept clients.
    assert_eq!(node.receive(P1, Message::Client(key(1).public())), ["reject p1 unsolicited"]);
}

#[test]
fn a_validator_replies_to_the_client_and_repeats_the_reply_on_request() {
    let chain = chain();
    let tx = pay(&chain, 1, coin(chain.state(), 1, 0), 2, 10);
    let mut node = TestReplica::new(Params { signer: Some(validator_key(1)), ..observer(&chain) });
    let block = Branch::new(&chain).append(core::slice::from_ref(&tx));
    node.name("tx", tx.id().0);
    node.name("b1", block.id().0);
    for (peer, id) in [(P1, 0), (P2, 2)] {
        node.connect(peer);
        node.authenticate(peer, validator_key(id).public());
    }
    node.connect(P3);
    assert!(node.receive(P3, Message::Client(key(1).public())).is_empty());
    assert!(
        node.receive(P3, Message::Client(key(1).public())).is_empty(),
        "a known key must be accepted again"
    );
    // Another validator sends the decided block.
    let Seal::Agreed { certificate } = block.header().seal.clone() else {
        panic!("expected a certificate")
    };
    let base = Decision { height: Height(1), id: block.id(), certificate };
    let proposal = Some(block.with_certificate(Certificate::none()));
    let effects = node.receive(P1, Message::Agreement(pbft::Message::Decided { base, proposal }));
    assert_eq!(effects.iter().filter(|text| *text == "to p3: reply").count(), 1, "{effects:?}");
    let position = |wanted: &str| {
        effects
            .iter()
            .position(|text| text == wanted)
            .unwrap_or_else(|| panic!("no `{wanted}` in {effects:?}"))
    };
    assert!(
        position("persist body b1") < position("to p3: reply"),
        "the block must be on disk first: {effects:?}"
    );
    assert_eq!(node.peer.tip(), block.id());
    assert_eq!(
        node.receive(P3, Message::Request(tx.clone())),
        ["to p3: reply"],
        "a payment must be executed once"
    );
    node.disconnect(P3);
    let effects = node.receive(P2, Message::Request(tx));
    assert_eq!(effects, ["to p2: reply"]);
}
