//! The transactions of a light client's user: which full nodes receive them, and for how long.

use alloc::sync::Arc;
use std::format;
use std::vec;
use std::vec::Vec;

use synod_ledger::{Amount, ChainId, Payment, Tx, TxError};
use synod_machine::{Bytes, PeerId};

use crate::light::{Light, Limits, Params, Timer};
use crate::pbft::tests::validators;
use crate::testing::test_peer::{P1, P2, P3, P4, TestLight, TestReplica, Tested as _};
use crate::testing::{Branch, chain, claim, coin, pay};
use crate::{Chain, Message, Record, Replica};

/// A light client whose neighbours are full nodes, and three transactions.
fn light_and_payments(
    chain: &Arc<Chain>,
    peers: &[PeerId],
    limits: Limits,
) -> (TestLight, Vec<Tx>) {
    let mut node = TestLight::new(
        Params::new(chain.clone(), limits).expect("light peers can follow this chain"),
    );
    for &peer in peers {
        node.connect(peer);
        node.receive(peer, claim(chain.block()));
    }
    let payments: Vec<Tx> =
        (0..3).map(|index| pay(chain, 1, coin(chain.state(), 1, index), 2, 10)).collect();
    for (index, tx) in payments.iter().enumerate() {
        node.name(&format!("tx{}", index + 1), tx.id().0);
    }
    (node, payments)
}

#[test]
fn a_payment_is_sent_to_full_peers_in_turn_for_five_minutes() {
    let limits = Limits { helpers: 2, ..Limits::default() };
    let (mut node, payments) = light_and_payments(&chain(), &[P1, P2, P3], limits);
    node.connect(P4); // P4 is a light client, because it claims no tip.
    let expected =
        ["persist payment tx1", "to [p1, p2]: pool tx1", "set Offer +15000 ms", "accepted tx1"];
    assert_eq!(node.submit(&payments[0]), expected);
    assert_eq!(
        node.receive(P1, Message::GetPayments(vec![payments[0].id()])),
        ["to p1: payments tx1"]
    );
    node.wait_secs(15);
    assert_eq!(node.fire(Timer::Offer), ["to [p3, p1]: pool tx1", "set Offer +15000 ms"]);
    let mut sent_count = 2;
    loop {
        node.wait_secs(15);
        if node.fire(Timer::Offer)[0].starts_with("forget") {
            break;
        }
        sent_count += 1;
    }
    assert!(node.restarted().start_effects().is_empty(), "the disk must not have it any more");
    assert_eq!(sent_count, 20, "a payment must be sent every fifteen seconds for five minutes");
    assert_eq!(
        node.receive(P1, Message::GetPayments(vec![payments[0].id()])),
        ["to p1: payments "]
    );
}

#[test]
fn payments_within_a_second_are_sent_in_one_inventory() {
    let (mut node, payments) = light_and_payments(&chain(), &[P1], Limits::default());
    node.submit(&payments[0]);
    assert_eq!(
        node.submit(&payments[1]),
        ["persist payment tx2", "set Offer +1000 ms", "accepted tx2"]
    );
    assert_eq!(node.submit(&payments[2]), ["persist payment tx3", "accepted tx3"]);
    node.wait_secs(1);
    let effects = node.fire(Timer::Offer);
    let ids: Vec<&str> = effects[0].trim_start_matches("to [p1]: pool ").split(' ').collect();
    assert_eq!(ids.len(), 3, "{effects:?}");
    assert_eq!(effects[1], "set Offer +15000 ms");
}

#[test]
fn a_payment_waits_until_a_full_peer_connects() {
    let chain = chain();
    let (mut node, payments) = light_and_payments(&chain, &[], Limits::default());
    assert_eq!(
        node.submit(&payments[0]),
        ["persist payment tx1", "set Offer +15000 ms", "accepted tx1"]
    );
    node.wait_secs(3_600);
    assert_eq!(node.fire(Timer::Offer), ["set Offer +15000 ms"]);
    node.connect(P1);
    node.receive(P1, claim(chain.block()));
    node.wait_secs(15);
    assert_eq!(node.fire(Timer::Offer), ["to [p1]: pool tx1", "set Offer +15000 ms"]);
}

#[test]
fn a_transaction_is_offered_again_after_a_restart() {
    let chain = chain();
    let (mut node, payments) = light_and_payments(&chain, &[], Limits::default());
    node.submit(&payments[0]);
    let mut node = node.restarted();
    assert_eq!(node.start_effects(), ["set Offer +1000 ms"]);
    node.connect(P1);
    node.receive(P1, claim(chain.block()));
    node.wait_secs(1);
    assert_eq!(node.fire(Timer::Offer), ["to [p1]: pool tx1", "set Offer +15000 ms"]);
}

#[test]
fn a_transaction_that_a_full_node_has_taken_over_is_not_deleted_by_a_light_client() {
    let chain = chain();
    let (mut light, payments) = light_and_payments(&chain, &[], Limits::default());
    let id = payments[0].id();
    light.submit(&payments[0]);
    assert!(light.disk.contains_key(&Record::relayed_key(id)));
    let full = TestReplica::restored(Replica::params(&chain), light.disk);
    assert!(full.disk.contains_key(&Record::payment_key(id)));
    assert!(!full.disk.contains_key(&Record::relayed_key(id)));
    let light = TestLight::restored(Light::params(&chain), full.disk);
    assert!(!light.peer.is_relaying(&id), "it would delete it after five minutes");
}

#[test]
fn malformed_payments_and_too_many_payments_are_refused() {
    let limits = Limits { payments_max: 2, ..Limits::default() };
    let (mut node, payments) = light_and_payments(&chain(), &[P1], limits);
    let changed = |change: fn(&mut Payment)| {
        let tx = &payments[0];
        let mut payment =
            Payment { chain: tx.chain, inputs: tx.inputs.clone(), outputs: tx.outputs.clone() };
        change(&mut payment);
        Tx::from(payment)
    };
    let foreign = changed(|payment| payment.chain = ChainId(Bytes([3; 8])));
    let forged = changed(|payment| payment.outputs[0].amount = Amount(11));
    let empty = changed(|payment| payment.inputs.clear());
    for (invalid, reason) in [
        (
            foreign,
            TxError::ForeignChain { expected: payments[0].chain, got: ChainId(Bytes([3; 8])) },
        ),
        (forged, TxError::Signature { input: 0 }),
        (empty, TxError::InputCount { expected: synod_ledger::INPUTS_MAX, got: 0 }),
    ] {
        assert_eq!(node.submit(&invalid), [format!("refused: {reason}")]);
    }
    node.submit(&payments[0]);
    node.submit(&payments[1]);
    let refused = node.submit(&payments[2]);
    assert!(refused[0].starts_with("refused: 2 accepted transactions"), "{refused:?}");
    assert_eq!(
        node.submit(&payments[1]),
        ["accepted tx2"],
        "a repeated payment must not count twice"
    );
}

#[test]
fn with_pbft_payments_are_sent_to_f_plus_one_validators() {
    let chain = validators::chain();
    let limits = Limits { helpers: 1, ..Limits::default() };
    let (mut node, payments) = light_and_payments(&chain, &[P1, P2, P3], limits);
    // Until a neighbour is known to be a validator, other full nodes pass it on.
    let expected =
        ["persist payment tx1", "to [p1, p2]: request tx1", "set Offer +15000 ms", "accepted tx1"];
    assert_eq!(node.submit(&payments[0]), expected);
    node.authenticate(P1, validators::validator_key(0).public());
    node.authenticate(P2, crate::testing::key(1).public());
    node.authenticate(P3, validators::validator_key(2).public());
    // With four validators, f + 1 is two.
    let expected = ["persist payment tx2", "to [p1, p3]: request tx2", "accepted tx2"];
    assert_eq!(node.submit(&payments[1]), expected);
    node.disconnect(P1);
    node.wait_secs(15);
    let effects = node.fire(Timer::Offer);
    assert_eq!(effects.len(), 3, "{effects:?}");
    assert!(effects[..2].iter().all(|text| text.starts_with("to [p3]: request tx")), "{effects:?}");
}

#[test]
fn no_payment_is_sent_after_a_safety_violation() {
    let chain = validators::chain();
    let (mut node, payments) = light_and_payments(&chain, &[P1], Limits::default());
    node.authenticate(P1, validators::validator_key(0).public());
    node.submit(&payments[0]);
    // Two certified blocks of one height are a safety violation.
    for extra in 0..2 {
        node.gossip_block(P1, &Branch::new(&chain).fork(extra).append(&[]));
    }
    node.wait_secs(15);
    assert!(node.fire(Timer::Offer).is_empty());
    let reason = "this node has stopped: the validators decided on two blocks of height 1, so no \
                  transaction is final";
    assert_eq!(node.submit(&payments[1]), [format!("refused: {reason}")]);
}
