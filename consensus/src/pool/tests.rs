//! Transactions that a replica accepts from its user, by gossip or from a neighbour, and what a
//! restart keeps.

use std::string::String;
use std::time::Duration;
use std::vec;
use std::vec::Vec;

use synod_ledger::{Amount, Height, PaymentBuilder, PublicKey, Tx, payment_bytes_max};
use synod_machine::Bytes;

use super::fetcher::REQUESTED_MAX;
use crate::message::{Batch, INVENTORY_MAX};
use crate::pbft::tests::validators;
use crate::testing::test_peer::{P1, P2, P3, TestReplica};
use crate::testing::{Branch, address, chain, chain_with, coin, key, output_coin, params, pay};
use crate::{
    Chain, ChainTip, Message, Params, PaymentRoute, Solution, Timer, TxStatus, ValidatorTimer, pbft,
};

fn replica_and_branch() -> (TestReplica, Branch) {
    let chain = chain();
    (TestReplica::on(&chain), Branch::new(&chain))
}

#[test]
fn a_payment_is_on_disk_before_it_is_accepted() {
    let (mut node, branch) = replica_and_branch();
    let tx = pay(&branch.chain, 1, coin(&branch.state, 1, 0), 2, 10);
    node.name("t", tx.id().0);
    // Effects take place in this order, so the transaction is on disk first.
    let expected =
        ["pooled t", "persist payment t", "publish t", "accepted t", "set Offer +15000 ms"];
    assert_eq!(node.submit(&tx), expected);
    assert_eq!(
        node.submit(&tx),
        ["accepted t"],
        "a known payment must be accepted without other effects"
    );
    assert_eq!(node.gossip_payment(P1, &tx), ["ignore"]);
}

#[test]
fn a_refused_payment_has_a_reason() {
    let (mut node, branch) = replica_and_branch();
    let first = pay(&branch.chain, 1, coin(&branch.state, 1, 0), 2, 10);
    let second = pay(&branch.chain, 1, coin(&branch.state, 1, 0), 3, 10);
    node.name("first", first.id().0);
    node.name("second", second.id().0);
    node.submit(&first);
    let effects = node.submit(&second);
    assert_eq!(effects[0], "conflict: first kept, second refused");
    assert!(
        effects[1].starts_with("refused: UTXO ") && effects[1].contains("which came first"),
        "{effects:?}"
    );
    assert_eq!(node.submit(&second).len(), 1, "a known conflict must not be reported again");
    let mut badly_signed = (*pay(&branch.chain, 2, coin(&branch.state, 2, 0), 3, 10)).clone();
    badly_signed.inputs[0].signature.0.0[3] ^= 1;
    assert_eq!(
        node.submit(&Tx::from(badly_signed)),
        ["refused: the signature of input 0 is not valid"]
    );
}

#[test]
fn a_gossiped_payment_gets_a_verdict() {
    let (mut node, branch) = replica_and_branch();
    let first = pay(&branch.chain, 1, coin(&branch.state, 1, 0), 2, 10);
    let second = pay(&branch.chain, 1, coin(&branch.state, 1, 0), 3, 10);
    node.name("first", first.id().0);
    node.name("second", second.id().0);
    assert_eq!(node.gossip_payment(P1, &first), ["pooled first", "accept"]);
    let expected = ["conflict: first kept, second refused", "reject p1 tx_conflict", "ignore"];
    assert_eq!(node.gossip_payment(P1, &second), expected);
    type Change = fn(&mut synod_ledger::Payment);
    let table: [(&str, &str, Change); 4] = [
        ("tx_foreign_chain", "reject", |tx| tx.chain = synod_ledger::ChainId::default()),
        ("tx_signature", "reject", |tx| tx.inputs[0].signature.0.0[3] ^= 1),
        ("tx_overspend", "reject", |tx| tx.outputs[0].amount = Amount(5_000)),
        ("tx_missing_coin", "ignore", |tx| tx.inputs[0].coin.index = 999),
    ];
    for (reason, verdict, change) in table {
        let mut payment = (*pay(&branch.chain, 2, coin(&branch.state, 2, 0), 3, 10)).clone();
        change(&mut payment);
        let effects = node.gossip_payment(P1, &Tx::from(payment));
        assert_eq!(effects, [&std::format!("reject p1 {reason}"), verdict]);
    }
}

#[test]
fn a_neighbour_that_may_have_missed_the_tip_and_the_mempool_is_told_again() {
    let (mut node, branch) = replica_and_branch();
    node.submit(&pay(&branch.chain, 1, coin(&branch.state, 1, 0), 2, 10));
    let greeting = node.connect(P1);
    assert_eq!(greeting.len(), 2, "{greeting:?}");
    assert_eq!(node.command(crate::Command::Greet(P1)), greeting);
    assert!(node.command(crate::Command::Greet(P2)).is_empty(), "p2 is no neighbour");
}

#[test]
fn a_new_neighbour_learns_the_mempool_and_requests_the_missing_payments() {
    let (mut sender, branch) = replica_and_branch();
    let txs: Vec<Tx> =
        (0..3).map(|index| pay(&branch.chain, 1, coin(&branch.state, 1, index), 2, 10)).collect();
    for tx in &txs {
        sender.submit(tx);
    }
    let (mut receiver, _) = replica_and_branch();
    for (index, tx) in txs.iter().enumerate() {
        receiver.name(&std::format!("t{index}"), tx.id().0);
        sender.name(&std::format!("t{index}"), tx.id().0);
    }
    assert_eq!(
        sender.connect(P1).len(),
        2,
        "expected one message with the tip and one with the mempool's ids"
    );
    receiver.connect(P2);
    receiver.gossip_payment(P1, &txs[1]);
    let ids: Vec<_> = txs.iter().map(Tx::id).collect();
    let effects = receiver.receive(P2, Message::Pool(ids.clone()));
    assert!(
        effects[0].starts_with("to p2: get payments t") && !effects[0].contains("t1"),
        "{effects:?}"
    );
    assert_eq!(sender.receive(P1, Message::GetPayments(ids)), ["to p1: payments t0 t1 t2"]);
    let answer = vec![txs[0].clone(), txs[2].clone()];
    let expected = ["pooled t0", "publish t0", "pooled t2", "publish t2"];
    assert_eq!(receiver.receive(P2, Message::Payments(answer.clone())), expected);
    assert_eq!(receiver.receive(P2, Message::Payments(answer)), ["reject p2 unsolicited"]);
}

#[test]
fn an_announced_payment_is_fetched_once_and_announced_to_those_that_may_lack_it() {
    let (mut node, txs) = replica_with(PaymentRoute::Announce);
    let ids = vec![txs[0].id(), txs[1].id()];
    let expected = ["to p1: get payments t0 t1", "set Offer +5000 ms"];
    assert_eq!(node.receive(P1, Message::Pool(ids)), expected);
    assert_eq!(node.receive(P2, Message::Pool(vec![txs[0].id()])), [""; 0]);
    let expected = ["pooled t0", "pooled t1", "to [p2]: pool t1"];
    assert_eq!(node.receive(P1, Message::Payments(txs[..2].to_vec())), expected);
    node.wait(Duration::from_secs(5));
    assert_eq!(node.fire(Timer::Offer), [""; 0]);
}

#[test]
fn an_announced_payment_that_does_not_come_is_fetched_from_the_next_neighbour() {
    let (mut node, txs) = replica_with(PaymentRoute::Announce);
    node.receive(P1, Message::Pool(vec![txs[0].id()]));
    node.receive(P2, Message::Pool(vec![txs[0].id()]));
    node.wait(Duration::from_secs(5));
    assert_eq!(node.fire(Timer::Offer), ["to p2: get payments t0", "set Offer +5000 ms"]);
}

#[test]
fn a_repeated_announcement_earns_no_second_request() {
    let (mut node, txs) = replica_with(PaymentRoute::Announce);
    node.receive(P1, Message::Pool(vec![txs[0].id()]));
    node.receive(P1, Message::Pool(vec![txs[0].id()]));
    node.wait(Duration::from_secs(5));
    assert_eq!(node.fire(Timer::Offer), [""; 0]);
}

#[test]
fn a_payment_that_arrives_while_the_chain_is_being_loaded_is_fetched_again() {
    let (mut node, txs) = replica_with(PaymentRoute::Announce);
    node.gossip_block(P1, &Branch::new(&chain()).append(&[]));
    let mut node = node.restarted();
    node.connect(P1);
    node.receive(P1, Message::Pool(vec![txs[0].id()]));
    node.receive(P1, Message::Payments(txs[..1].to_vec()));
    node.answer_loads();
    node.wait(Duration::from_secs(5));
    let effects = node.fire(Timer::Offer);
    assert!(effects.iter().any(|it| it == "to p1: get payments t0"), "{effects:?}");
}

#[test]
fn a_neighbour_that_announces_too_much_keeps_no_other_from_being_asked() {
    let (mut node, txs) = replica_with(PaymentRoute::Announce);
    let invented = |number: usize| {
        let mut id = txs[3].id();
        id.0.0[..8].copy_from_slice(&(number as u64).to_be_bytes());
        id
    };
    for ids in Vec::from_iter((1..REQUESTED_MAX).map(invented)).chunks(INVENTORY_MAX) {
        node.receive(P1, Message::Pool(ids.to_vec()));
    }
    let ids = vec![txs[0].id(), txs[1].id()];
    assert_eq!(node.receive(P1, Message::Pool(ids.clone())), ["to p1: get payments t0"]);
    assert_eq!(node.receive(P2, Message::Pool(ids)), ["to p2: get payments t1"]);
}

/// A replica with this dissemination, two full neighbours and a light one, and four transactions.
fn replica_with(route: PaymentRoute) -> (TestReplica, Vec<Tx>) {
    let chain = chain().with_payment_route(Some(route)).expect("it needs nothing");
    let branch = Branch::new(&chain);
    let mut node = TestReplica::on(&chain);
    node.connect_all(&[P1, P2, P3]);
    let tip = ChainTip { tip: branch.state.tip(), height: Height(0), work: Bytes::ZERO };
    node.receive(P1, Message::Tip(tip));
    node.receive(P2, Message::Tip(tip));
    let txs: Vec<Tx> =
        (0..4).map(|index| pay(&chain, 1, coin(&branch.state, 1, index), 2, 10)).collect();
    for (index, tx) in txs.iter().enumerate() {
        node.name(&std::format!("t{index}"), tx.id().0);
    }
    (node, txs)
}

#[test]
fn a_payment_leaves_at_once_when_the_peer_is_idle_and_otherwise_in_a_batch() {
    let (mut node, txs) = replica_with(PaymentRoute::Batches);
    let expected = [
        "pooled t0",
        "persist payment t0",
        "accepted t0",
        "to [p1, p2]: batch t0",
        "set Offer +15000 ms",
    ];
    assert_eq!(node.submit(&txs[0]), expected);
    let expected = ["pooled t1", "persist payment t1", "accepted t1", "set Offer +10 ms"];
    assert_eq!(node.submit(&txs[1]), expected);
    assert_eq!(node.receive(P1, batch(&txs[1..3], &[])), ["pooled t2"]);
    node.wait(Duration::from_millis(10));
    let expected = ["to [p1]: batch t1", "to [p2]: batch t1 t2", "set Offer +14990 ms"];
    assert_eq!(node.fire(Timer::Offer), expected);
}

/// A batch whose sender has the neighbours with these keys.
fn batch(payments: &[Tx], served: &[u8]) -> Message {
    let served = served.iter().map(|key| Bytes([*key; 8])).collect();
    Message::Batch(Batch { payments: payments.to_vec(), served }.into())
}

#[test]
fn a_batch_is_not_passed_on_to_the_neighbours_of_its_sender() {
    let (mut node, txs) = replica_with(PaymentRoute::Batches);
    for (peer, key) in [(P1, 1), (P2, 2)] {
        node.authenticate(peer, PublicKey(Bytes([key; 32])));
    }
    assert_eq!(node.receive(P1, batch(&txs[..1], &[2, 9])), ["pooled t0"]);
    assert_eq!(node.receive(P1, batch(&txs[1..2], &[9])), ["pooled t1", "to [p2]: batch t1"]);
    assert_eq!(node.receive(P1, batch(&txs[2..3], &[0; 257])), ["reject p1 too_many"]);
}

#[test]
fn descendants_that_overtake_a_payment_wait_for_it_in_any_order() {
    let (mut node, txs) = replica_with(PaymentRoute::Batches);
    let chain = node.peer.chain().clone();
    let child = pay(&chain, 2, output_coin(&txs[0], 0, chain.state()), 3, 5);
    node.name("child", child.id().0);
    let grandchild = pay(&chain, 3, output_coin(&child, 0, chain.state()), 1, 2);
    node.name("grandchild", grandchild.id().0);
    assert_eq!(node.receive(P1, batch(&[grandchild, child], &[])), [""; 0]);
    let effects = node.receive(P2, batch(&txs[..1], &[]));
    assert_eq!(effects[..3], ["pooled t0", "pooled child", "pooled grandchild"]);
}

/// A busy peer cannot keep all transactions of a hundred blocks.
#[test]
fn a_confirmed_payment_that_was_forgotten_early_is_decided_again_by_a_reorganisation() {
    const COUNT: usize = super::CONFIRMED_MAX + 2;
    let chain = chain_with(|genesis| genesis.balances[0].coins = COUNT as u32);
    let coins = chain.state().coins_of(&address(1));
    let txs: Vec<Tx> = coins.iter().map(|coin| pay(&chain, 1, *coin, 2, 10)).collect();
    let mut node = TestReplica::on(&chain);
    txs.iter().for_each(|tx| drop(node.submit(tx)));
    node.gossip_block(P1, &Branch::new(&chain).append(&txs));
    let statuses = |node: &TestReplica| [0, 1, 2].map(|at| node.peer.tx_status(&txs[at].id()));
    assert_eq!(statuses(&node), [None, None, Some(TxStatus::Confirmed(Height(1)))]);
    let mut other = Branch::new(&chain);
    node.gossip_block(P1, &other.append(&[pay(&chain, 1, coins[0], 3, 10)]));
    node.gossip_block(P1, &other.append(&[]));
    let expected = [TxStatus::Conflicted(Height(1)), TxStatus::Open, TxStatus::Open].map(Some);
    assert_eq!(statuses(&node), expected);
    let mut node = node.restarted();
    node.answer_loads();
    assert_eq!(statuses(&node), expected);
}

#[test]
fn a_batch_is_refused_for_a_false_signature_but_not_for_an_unknown_coin() {
    let (mut node, txs) = replica_with(PaymentRoute::Batches);
    let changed = |change: fn(&mut synod_ledger::Payment)| {
        let mut payment = (*txs[3]).clone();
        change(&mut payment);
        Tx::from(payment)
    };
    let early = changed(|tx| tx.inputs[0].coin.index = 999);
    let effects = node.receive(P1, batch(&[early, txs[0].clone()], &[]));
    assert_eq!(effects, ["pooled t0", "to [p2]: batch t0"]);
    let forged = changed(|tx| tx.inputs[0].signature.0.0[3] ^= 1);
    let effects = node.receive(P1, batch(&[forged, txs[1].clone()], &[]));
    assert_eq!(effects, ["reject p1 tx_signature"]);
}

#[test]
fn a_partial_answer_causes_no_further_request() {
    let (mut node, branch) = replica_and_branch();
    let txs: Vec<Tx> =
        (0..3).map(|index| pay(&branch.chain, 1, coin(&branch.state, 1, index), 2, 10)).collect();
    node.connect(P1);
    node.receive(P1, Message::Pool(txs.iter().map(Tx::id).collect()));
    let effects = node.receive(P1, Message::Payments(txs[..1].to_vec()));
    assert!(effects.iter().all(|text| !text.contains("get payments")), "{effects:?}");
    assert_eq!(node.receive(P1, Message::Payments(txs[1..].to_vec())), ["reject p1 unsolicited"]);
}

#[test]
fn a_users_payment_is_offered_until_it_is_confirmed_and_then_kept_for_a_hundred_blocks() {
    let (mut node, mut branch) = replica_and_branch();
    let tx = pay(&branch.chain, 1, coin(&branch.state, 1, 0), 2, 10);
    node.name("t", tx.id().0);
    node.submit(&tx);
    node.connect(P1);
    assert_eq!(node.fire(Timer::Offer), ["to [p1]: pool t", "set Offer +15000 ms"]);
    let block = branch.append(core::slice::from_ref(&tx));
    node.gossip_block(P1, &block);
    assert!(node.fire(Timer::Offer).is_empty(), "a confirmed payment must not be offered");
    assert!(
        node.peer.tx_status(&tx.id()).is_some(),
        "the payment must be kept, as its block may be disconnected"
    );
    node.gossip_blocks(P1, &branch.append_empty(99));
    assert!(node.peer.tx_status(&tx.id()).is_some());
    let effects = node.gossip_block(P1, &branch.append(&[]));
    assert!(effects.contains(&"forget 01 t".into()), "{effects:?}");
    assert!(node.peer.tx_status(&tx.id()).is_none());
}

/// A transaction is invalid for a peer that does not have the unconfirmed transactions that it
/// depends on.
#[test]
fn payments_are_offered_after_those_that_they_depend_on() {
    let (mut node, branch) = replica_and_branch();
    let mut txs = vec![pay(&branch.chain, 1, coin(&branch.state, 1, 0), 2, 90)];
    for step in 1..8 {
        let last = txs.last().expect("the list is not empty");
        let (from, to) = if step % 2 == 1 { (2, 3) } else { (3, 2) };
        txs.push(pay(&branch.chain, from, output_coin(last, 0, &branch.state), to, 90 - 10 * step));
    }
    for (index, tx) in txs.iter().enumerate() {
        node.name(&std::format!("t{index}"), tx.id().0);
        node.submit(tx);
    }
    node.connect(P1);
    assert_eq!(node.fire(Timer::Offer)[0], "to [p1]: pool t0 t1 t2 t3 t4 t5 t6 t7");
}

#[test]
fn an_offer_of_more_payments_than_fit_into_a_message_continues_after_a_second() {
    const COUNT: usize = INVENTORY_MAX + 500;
    let chain = chain_with(|genesis| genesis.balances[0].coins = COUNT as u32);
    let mut node = TestReplica::on(&chain);
    for coin in chain.state().coins_of(&address(1)) {
        node.submit(&pay(&chain, 1, coin, 2, 10));
    }
    node.connect(P1);
    let offered =
        |effects: &[String]| effects[0].split(' ').count() - "to [p1]: pool".split(' ').count();
    for (count, next) in [(INVENTORY_MAX, 1_000), (500, 15_000), (INVENTORY_MAX, 1_000)] {
        let effects = node.fire(Timer::Offer);
        assert_eq!(
            (offered(&effects), effects[1].as_str()),
            (count, &*std::format!("set Offer +{next} ms"))
        );
    }
}

#[test]
fn after_a_restart_an_accepted_payment_that_conflicts_with_a_block_is_still_removed() {
    let (mut node, mut branch) = replica_and_branch();
    let loser = pay(&branch.chain, 1, coin(&branch.state, 1, 0), 2, 10);
    let child = pay(&branch.chain, 2, output_coin(&loser, 0, &branch.state), 3, 5);
    let winner = pay(&branch.chain, 1, coin(&branch.state, 1, 0), 3, 10);
    node.submit(&loser);
    node.submit(&child);
    let mut node = node.restarted();
    node.name("loser", loser.id().0);
    node.name("winner", winner.id().0);
    let effects = node.gossip_block(P1, &branch.append(core::slice::from_ref(&winner)));
    assert!(effects.contains(&"conflict: winner kept, loser refused".into()), "{effects:?}");
    assert!(
        node.submit(&loser)[0].starts_with("refused: "),
        "a payment that conflicts with a block must be refused"
    );
    let mut node = node.restarted();
    node.answer_loads();
    node.gossip_blocks(P1, &branch.append_empty(100));
    assert!(
        node.peer.tx_status(&loser.id()).is_none(),
        "the conflicting payment must be removed after 100 blocks"
    );
    assert!(
        node.peer.tx_status(&child.id()).is_none(),
        "the payment that depends on it must be removed too"
    );
}

#[test]
fn payments_are_refused_while_the_chain_is_being_loaded_from_disk() {
    let (mut node, mut branch) = replica_and_branch();
    let block = branch.append(&[]);
    node.gossip_block(P1, &block);
    let tx = pay(&branch.chain, 1, coin(&branch.state, 1, 0), 2, 10);
    let mut node = node.restarted();
    assert_eq!(node.submit(&tx), ["refused: the node is loading its chain; try again in a moment"]);
    assert_eq!(node.gossip_payment(P1, &tx), ["ignore"]);
    node.answer_loads();
    assert_eq!(node.submit(&tx).last().map(String::as_str), Some("set Offer +15000 ms"));
}

#[test]
fn a_full_mempool_refuses_new_payments_and_keeps_accepted_ones() {
    let chain = chain();
    let mut node = TestReplica::with_limits(&chain, |limits| limits.mempool.payments_max = 1);
    let first = pay(&chain, 1, coin(chain.state(), 1, 0), 2, 10);
    let second = pay(&chain, 1, coin(chain.state(), 1, 1), 2, 10);
    node.submit(&first);
    assert!(node.submit(&second)[0].starts_with("refused: the mempool is full"));
    assert!(node.peer.mempool().contains(&first.id()));
}

/// The parent is stored for its child's sake, but nothing keeps it in the mempool once the child is
/// gone.
#[test]
fn a_stored_payment_that_was_evicted_returns_with_the_next_block() {
    let chain = chain();
    let first = key(1);
    let second = key(2);
    let mut branch = Branch::new(&chain);
    let mut node = TestReplica::with_limits(&chain, |limits| limits.mempool.payments_max = 2);
    let spare = coin(chain.state(), 2, 0);
    let parent = pay(&chain, 1, coin(chain.state(), 1, 0), 2, 10);
    let (outpoint, output) = output_coin(&parent, 0, chain.state());
    let child = PaymentBuilder::new(chain.rules().chain)
        .spend(outpoint, output, &second)
        .spend(spare.0, spare.1, &second);
    node.gossip_payment(P1, &parent);
    node.submit(
        &child
            .pay(address(3), Amount(5))
            .fee(Amount(5))
            .build(address(2))
            .expect("the coins suffice"),
    );
    node.gossip_block(P1, &branch.append(&[pay(&chain, 2, spare, 3, 10)]));
    let generous = [1, 2].map(|index| {
        let (outpoint, coin) = coin(chain.state(), 1, index);
        let builder = PaymentBuilder::new(chain.rules().chain).spend(outpoint, coin, &first);
        builder
            .pay(address(3), Amount(5))
            .fee(Amount(50))
            .build(address(1))
            .expect("the coin suffices")
    });
    generous.iter().for_each(|tx| _ = node.gossip_payment(P1, tx));
    assert!(!node.peer.mempool().contains(&parent.id()), "the parent must have been evicted");
    node.gossip_block(P1, &branch.append(&generous));
    assert!(node.peer.mempool().contains(&parent.id()));
}

/// A transaction with as many outputs as fit into a block of this chain.
fn longest_payment(chain: &Chain) -> Tx {
    let owner = key(1);
    let (outpoint, funds) = coin(chain.state(), 1, 0);
    let with_outputs = |count: u64| {
        let builder =
            PaymentBuilder::new(chain.rules().chain).spend(outpoint, funds, &owner).fee(Amount(1));
        let builder = (0..count).fold(builder, |builder, _| builder.pay(address(2), Amount(1)));
        builder.build(owner.address()).expect("the coin covers the payment")
    };
    let bytes_max = payment_bytes_max(chain.rules());
    let shorter = with_outputs(300).len();
    let longer = with_outputs(301).len();
    let longest = with_outputs(300 + ((bytes_max - shorter) / (longer - shorter)) as u64);
    assert!(
        (bytes_max - (longer - shorter)..=bytes_max).contains(&longest.len()),
        "another output must not fit"
    );
    longest
}

#[test]
fn the_longest_accepted_payment_is_in_the_next_block() {
    let chain = chain();
    let tx = longest_payment(&chain);
    let mut node = TestReplica::new(params(&chain, Some(3)));
    node.submit(&tx);
    node.mined(1, Solution::Declared { draw: 0 });
    let block = node.peer.block(&node.peer.tip()).expect("the block is in memory");
    assert_eq!(block.payments(), [tx]);
    assert!(block.len_without_votes() <= chain.rules().params.block_bytes_max as usize);
}

/// Validators propose the oldest transaction first, so one that never fits would stop their chain.
#[test]
fn the_longest_accepted_payment_is_in_the_next_proposal() {
    let chain = validators::chain();
    let tx = longest_payment(&chain);
    let mut node = TestReplica::new(Params {
        signer: Some(validators::validator_key(0)),
        ..params(&chain, None)
    });
    node.submit(&tx);
    node.fire(Timer::Agreement(ValidatorTimer::Agreement(pbft::Timer::Batch)));
    let agreement = node.peer.agreement().expect("the chain has validators");
    let block = agreement
        .last_ordered()
        .and_then(|id| agreement.proposal(Height(1), &id))
        .expect("there is a proposal");
    assert_eq!(block.payments(), [tx]);
}
