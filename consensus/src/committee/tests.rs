//! One replica on a chain of four validators. Whole networks are tested in the simulator.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::Tx;
use synod_machine::{PeerId, Wire as _, wire};

use crate::engine::ValidatorId;
use crate::message::signal::{Advert, Signal};
use crate::pbft::tests::validators::{chain, validator_key};
use crate::testing::test_peer::{P1, P2, P3, P4, TestReplica};
use crate::testing::{Branch, coin, params, pay};
use crate::{Chain, Message, Params, PaymentRoute, Timer};

/// A replica that is this validator, or none. Its neighbours are validators, or not.
fn replica(chain: &Arc<Chain>, me: Option<u8>, neighbours: &[(PeerId, Option<u8>)]) -> TestReplica {
    let mut node =
        TestReplica::new(Params { signer: me.map(validator_key), ..params(chain, None) });
    for (peer, validator) in neighbours {
        node.connect(*peer);
        validator.iter().for_each(|id| drop(node.authenticate(*peer, validator_key(*id).public())));
    }
    node
}

fn payment(chain: &Chain, index: usize) -> Tx {
    pay(chain, 1, coin(chain.state(), 1, index), 2, 10)
}

fn advert(lacks: &[u8], relays_yours: bool) -> Message {
    Signal::Links(Advert { lacks: lacks.iter().copied().map(ValidatorId).collect(), relays_yours })
        .into()
}

/// What a replica sends when this much time has passed.
fn sent_after(node: &mut TestReplica, millis: u64) -> Vec<String> {
    node.wait(Duration::from_millis(millis));
    node.fire(Timer::Refresh).into_iter().filter(|text| text.starts_with("to ")).collect()
}

#[test]
fn validators_that_are_all_linked_advertise_nothing() {
    let mut node = replica(&chain(), Some(0), &[(P1, Some(1)), (P2, Some(2)), (P3, Some(3))]);
    assert!(sent_after(&mut node, 60_000).is_empty());
}

#[test]
fn a_missing_link_is_advertised_at_growing_intervals() {
    let mut node = replica(&chain(), Some(0), &[(P1, Some(1))]);
    let seconds: Vec<u64> = (1..=40).filter(|_| !sent_after(&mut node, 1_000).is_empty()).collect();
    assert_eq!(seconds, [2, 4, 8, 16, 32]);
}

/// The primary's first proposal, in an envelope.
fn relayed_proposal(chain: &Arc<Chain>) -> Message {
    let mut primary = replica(chain, Some(0), &[(P1, None)]);
    primary.receive(P1, advert(&[], true));
    assert_eq!(primary.peer.connected_validators().len(), 3, "the relay reaches all");
    primary.submit(&payment(chain, 0));
    let mut sent = primary.sent.into_iter().map(|(_, message)| message);
    sent.find(|message| message.kind() == "pre_prepare").expect("it proposes")
}

#[test]
fn a_vote_is_passed_on_once_and_only_to_those_who_lack_its_author() {
    let chain = chain();
    let proposal = relayed_proposal(&chain);
    let mut node = replica(&chain, None, &[(P1, Some(0)), (P2, None), (P3, None), (P4, None)]);
    node.receive(P2, advert(&[0], false));
    node.receive(P3, advert(&[1], false));
    assert_eq!(node.receive(P1, proposal.clone()), ["to [p2]: pre_prepare"]);
    assert!(node.receive(P4, proposal).is_empty());
}

#[test]
fn a_validator_answers_a_relayed_proposal() {
    let chain = chain();
    let mut node = replica(&chain, Some(1), &[(P1, None)]);
    node.receive(P1, advert(&[], true));
    let effects = node.receive(P1, relayed_proposal(&chain));
    assert!(effects.contains(&"to [p1]: prepare".into()), "{effects:?}");
}

#[test]
fn an_envelope_with_a_false_signature_is_rejected() {
    let chain = chain();
    let mut bytes = wire::encode(&relayed_proposal(&chain));
    let in_signature = bytes.len() - 40;
    bytes[in_signature] ^= 1;
    let mut node = replica(&chain, None, &[(P1, None), (P2, None)]);
    node.receive(P2, advert(&[0], false));
    let forged = wire::decode(&bytes).expect("only the signature differs");
    assert_eq!(node.receive(P1, forged), ["reject p1 vote_signature"]);
}

#[test]
fn an_envelope_of_an_old_era_is_rejected() {
    let old = chain();
    let mut branch = Branch::new(&old);
    branch.switch(&old);
    let mut node = replica(&branch.chain, None, &[(P1, None), (P2, None)]);
    node.receive(P2, advert(&[0], false));
    assert_eq!(node.receive(P1, relayed_proposal(&old)), ["reject p1 vote_signature"]);
    assert_eq!(node.receive(P1, relayed_proposal(&branch.chain)), ["to [p2]: pre_prepare"]);
}

#[test]
fn a_decided_block_goes_to_the_follower_that_asked_and_its_id_to_the_others() {
    let chain = chain();
    let neighbours = [(P1, Some(0)), (P2, Some(2)), (P3, None), (P4, None)];
    let mut node = replica(&chain, Some(1), &neighbours);
    node.receive(P3, Signal::Follow { wants_blocks: true }.into());
    let block = Branch::new(&chain).append(&[]);
    node.name("b1", block.id().0);
    let effects = node.receive(P1, Message::Block(block));
    let copies: Vec<&String> = effects.iter().filter(|text| text.contains(": block")).collect();
    assert_eq!(copies, ["to [p3]: block b1"]);
    assert!(!effects.iter().any(|text| text.starts_with("publish")), "{effects:?}");
    assert_eq!(sent_after(&mut node, 250), ["to [p3, p4]: tip b1 at 1"]);
}

#[test]
fn a_follower_asks_another_validator_when_its_feeder_is_gone() {
    let mut node = replica(&chain(), None, &[(P1, Some(0))]);
    node.connect(P2);
    node.authenticate(P2, validator_key(1).public());
    let is_request = |message: &Message| {
        let Message::Other(message) = message else { return false };
        matches!(message.signal(), Ok(Signal::Follow { wants_blocks: true }))
    };
    let feeder =
        |node: &TestReplica| node.sent.iter().rfind(|(_, it)| is_request(it)).map(|it| it.0);
    let first = feeder(&node).expect("it has asked one");
    node.disconnect(first);
    assert_eq!(feeder(&node), Some(if first == P1 { P2 } else { P1 }));
}

#[test]
fn the_route_decides_whether_a_payment_is_gossiped_or_sent_to_the_leader() {
    for (route, expected) in
        [(PaymentRoute::Gossip, "publish tx"), (PaymentRoute::Leader, "to [p1]: request tx")]
    {
        let chain = chain().with_payment_route(Some(route)).expect("pBFT has a leader");
        let mut node = replica(&chain, Some(1), &[(P1, Some(0)), (P2, Some(2)), (P3, Some(3))]);
        let tx = payment(&chain, 0);
        node.name("tx", tx.id().0);
        let mut effects = node.submit(&tx);
        effects.retain(|text| text.starts_with("publish") || text.contains("request"));
        assert_eq!(effects, [expected]);
    }
}

#[test]
fn a_chain_without_a_leader_refuses_that_route() {
    let refused = crate::testing::chain().with_payment_route(Some(PaymentRoute::Leader));
    assert_eq!(refused.expect_err("miners have no leader").engine, "pow");
}
