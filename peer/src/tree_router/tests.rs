use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};

use synod_consensus::light;
use synod_dht::broadcast::Span;
use synod_dht::content_routing::Dht;
use synod_ledger::{Amount, Coin, OutPoint, PaymentBuilder, SecretKey, Tx};
use synod_machine::{Effect, Host, Input, Rng};

use super::*;
use crate::tests::{chain, params, payment};
use crate::{ChainNodeParams, Gossip, Parts};

const NOW: Time = Time::from_secs(1);

/// A peer with the neighbours 4 and 5.
fn peer(gossip: Gossip, keeper: ChainNodeParams) -> Host<Peer> {
    let mut parts = Parts::from(crate::Params { keeper, ..params() });
    parts.chain.iter_mut().for_each(|chain| chain.gossip = gossip.clone());
    let mut host = Host::start(Peer::assemble(parts, core::iter::empty()), NOW, |_| {});
    [4, 5].into_iter().for_each(|peer| host.step(NOW, Input::PeerUp(PeerId(peer)), |_| {}));
    host
}

fn plumtree() -> Host<Peer> {
    peer(Gossip::Plumtree(plumtree::Params::new(Rng::new(1, 0, "tree"))), params().keeper)
}

fn kadcast() -> broadcast::Params {
    broadcast::Params::new(Dht::Kademlia, Rng::new(1, 0, "tree"))
}

/// The transactions that a message makes the peer send, and the peers that it blames.
fn step(host: &mut Host<Peer>, from: u32, message: Message) -> Vec<String> {
    let mut lines = Vec::new();
    host.step(NOW, Input::Message { from: PeerId(from), message }, |effect| match effect {
        Effect::Broadcast { to, message } => {
            if let Some(Item::Payment(tx)) = message.item() {
                lines.push(format!("{} to {to:?}", tx.outputs[0].amount.0));
            }
        }
        Effect::Reject { peer, reason } => lines.push(format!("reject {peer:?}: {reason}")),
        _ => {}
    });
    lines
}

fn push(tx: Tx) -> Message {
    Message::Gossip(gossip::Message::Push(Item::Payment(tx)))
}

/// A transaction of 7, which spends the 10 of [`payment`].
fn child() -> Tx {
    let owner = SecretKey::from_bytes([1; 32]);
    let parent = payment();
    let coin = Coin { output: parent.outputs[0], ..chain().state().coins()[0].1 };
    let spent = OutPoint { tx: parent.id(), index: 0 };
    let builder = PaymentBuilder::new(chain().rules().chain).spend(spent, coin, &owner);
    let tx = builder.pay(owner.address(), Amount(7)).fee(Amount(1)).build(owner.address());
    tx.expect("the coin covers the amount and the fee")
}

fn forged() -> Tx {
    let mut forged = synod_ledger::Payment::clone(&payment());
    forged.inputs[0].signature.0.0[0] ^= 1;
    Tx::from(forged)
}

#[test]
fn a_payment_that_has_overtaken_its_parent_is_passed_on_after_it() {
    let mut host = plumtree();
    assert!(step(&mut host, 4, push(child())).iter().all(|line| line.starts_with("reject")));
    assert_eq!(step(&mut host, 4, push(payment())), ["10 to [p5]", "7 to [p5]"]);
}

#[test]
fn a_payment_that_the_replica_has_already_is_passed_on_but_no_false_copy_of_it() {
    let mut host = plumtree();
    let item = synod_consensus::GossipItem::Payment(payment());
    let id = synod_machine::Bytes([0; 32]);
    let known = synod_consensus::Command::Gossip { id, from: PeerId(4), item };
    host.step(NOW, Input::Command(crate::Command::Replica(known)), |_| {});
    assert_eq!(step(&mut host, 4, push(forged())), Vec::<String>::new());
    assert_eq!(step(&mut host, 4, push(payment())), ["10 to [p5]"]);
}

#[test]
fn a_sender_that_could_not_check_an_item_is_not_blamed_for_it() {
    for (is_unchecked, blamed) in [(true, vec![]), (false, vec!["reject p4: tx_signature"])] {
        let mut host = peer(Gossip::Broadcast(kadcast()), params().keeper);
        let item = Item::Payment(forged());
        let cast = gossip::Message::Cast { item, span: Span::Subtree(3), is_unchecked };
        assert_eq!(step(&mut host, 4, Message::Gossip(cast)), blamed);
        assert_eq!(step(&mut host, 4, push(payment())), ["reject p4: unsolicited".to_string()]);
    }
}

#[test]
fn unchecked_items_are_dropped_after_many_invalid_ones_of_their_sender() {
    let mut host = peer(Gossip::Broadcast(kadcast()), params().keeper);
    let mut cast = |from, tx| {
        let item = Item::Payment(tx);
        let cast = gossip::Message::Cast { item, span: Span::Subtree(3), is_unchecked: true };
        step(&mut host, from, Message::Gossip(cast));
        host.protocol().replica().mempool().len()
    };
    for byte in 0..usize::from(UNCHECKED_INVALID_MAX) {
        let mut forged = synod_ledger::Payment::clone(&payment());
        forged.inputs[0].signature.0.0[byte] ^= 1;
        cast(4, forged.into());
    }
    assert_eq!([cast(4, payment()), cast(5, payment())], [0, 1]);
}

#[test]
fn only_a_bounded_number_of_items_wait() {
    let light = light::Params::new(chain(), light::Limits::default()).expect("proof of work");
    let mut node = crate::ChainNode::restore(ChainNodeParams::Light(light), core::iter::empty());
    let crate::Router::Tree(mut router) =
        crate::Router::new(Gossip::Broadcast(kadcast()), &mut node)
    else {
        panic!("a broadcast is a tree")
    };
    for amount in 0..=OPEN_MAX as u64 {
        let mut tx = synod_ledger::Payment::clone(&payment());
        tx.outputs[0].amount = Amount(amount);
        let item = Item::Payment(tx.into());
        let message = gossip::Message::Cast { item, span: Span::Subtree(3), is_unchecked: false };
        router.step(NOW, GossipInput::Message { from: PeerId(4), message }, &mut Out::new());
    }
    assert_eq!(router.open.len(), OPEN_MAX);
}
