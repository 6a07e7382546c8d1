//! Two peers pass a block on, in each mode.

use alloc::vec;

use synod_consensus::{Chain, Command as ReplicaCommand, Solution};
use synod_dht::flood;
use synod_machine::{Host, Input, Protocol, Rng, Time};

use super::*;
use crate::tests::{chain, params, payment, submit};
use crate::{ChainNodeParams, Command, GossipParams};

const NOW: Time = Time::from_secs(1);
const OTHER: PeerId = PeerId(7);

fn peer(mode: RelayMode, bytes_min: u32) -> Host<Peer> {
    let mut params = params();
    params.gossip = GossipParams::Flood(flood::Params { rng: Rng::new(1, 0, "flood") });
    let ChainNodeParams::Full(replica) = &mut params.keeper else {
        unreachable!("the test peer is full")
    };
    let genesis = chain().genesis().clone();
    replica.chain = Chain::simulated_with_relay(genesis, BlockRelay { mode, bytes_min })
        .expect("a valid genesis");
    replica.miner = Some(payment().outputs[0].to);
    let mut host = Host::start(Peer::restore(params, core::iter::empty()), NOW, |_| {});
    host.step(NOW, Input::PeerUp(OTHER), |_| {});
    host
}

/// Runs a step, and returns the messages of the relay, encoded and decoded.
fn step(host: &mut Host<Peer>, input: Input<Peer>) -> Vec<Message> {
    let mut sent = Vec::new();
    host.step(NOW, input, |effect| {
        if let Effect::Broadcast { message: crate::Message::Relay(message), .. }
        | Effect::Send { message: crate::Message::Relay(message), .. } = effect
        {
            let bytes = wire::encode(&message);
            assert_eq!(bytes.len(), message.encoded_len(), "{}", message.kind());
            sent.push(wire::decode(&bytes).expect("the message can be decoded"));
        }
    });
    sent
}

fn receive(host: &mut Host<Peer>, message: Message) -> Vec<Message> {
    step(host, Input::Message { from: OTHER, message: crate::Message::Relay(message) })
}

/// Mines a block with one transaction, and returns what the miner sends first.
fn mine(miner: &mut Host<Peer>) -> Message {
    step(miner, Input::Command(submit()));
    while let Some(due) = miner.next_deadline().filter(|due| *due < Time::from_secs(2)) {
        miner.fire(due, |_| {});
    }
    let job = miner.protocol().replica().job().expect("the peer mines").id;
    let mined = ReplicaCommand::Mined { job, seen: Solution::Declared { draw: 1 } };
    let [first] = step(miner, Input::Command(Command::Replica(mined)))
        .try_into()
        .expect("one message is sent");
    let replica = miner.protocol().replica();
    assert_eq!(replica.block(&replica.tip()).expect("the block is in memory").payments().len(), 1);
    first
}

/// Passes messages back and forth, beginning with one to the receiver. Returns all of them.
fn exchange(first: Message, miner: &mut Host<Peer>, receiver: &mut Host<Peer>) -> Vec<Message> {
    let mut all = vec![first];
    loop {
        let next = if all.len() % 2 == 1 { &mut *receiver } else { &mut *miner };
        let Some(answer) = receive(next, all[all.len() - 1].clone()).pop() else { break };
        all.push(answer);
    }
    assert_eq!(
        receiver.protocol().replica().tip(),
        miner.protocol().replica().tip(),
        "the block must arrive"
    );
    all
}

fn kinds(messages: &[Message]) -> Vec<&'static str> {
    messages.iter().map(Message::kind).collect()
}

#[test]
fn each_mode_brings_a_block_by_its_own_messages() {
    let cases: [(RelayMode, bool, &[&str]); 5] = [
        (RelayMode::Push, true, &["relay_block"]),
        (RelayMode::Announce, true, &["announce_block", "get_block", "relay_block"]),
        (RelayMode::Headers, true, &["announce_header", "get_block", "relay_block"]),
        (RelayMode::Compact, true, &["compact_block"]),
        (RelayMode::Compact, false, &["compact_block", "get_block_payments", "block_payments"]),
    ];
    for (mode, has_payment, expected) in cases {
        let mut miner = peer(mode, 10_000);
        let mut receiver = peer(mode, 10_000);
        if has_payment {
            step(&mut receiver, Input::Command(submit()));
        }
        let messages = exchange(mine(&mut miner), &mut miner, &mut receiver);
        assert_eq!(kinds(&messages), expected, "{mode:?}");
        let bytes: usize = messages.iter().map(Message::encoded_len).sum();
        let expected = if mode == RelayMode::Compact { 100..1_000 } else { 10_000..10_300 };
        assert!(expected.contains(&bytes), "{mode:?}: {bytes} bytes");
    }
}

#[test]
fn a_block_is_requested_from_the_first_neighbour_that_announces_it() {
    let mut miner = peer(RelayMode::Announce, 0);
    let mut receiver = peer(RelayMode::Announce, 0);
    let announcement = mine(&mut miner);
    assert_eq!(kinds(&receive(&mut receiver, announcement.clone())), ["get_block"]);
    assert_eq!(receive(&mut receiver, announcement.clone()), []);
    assert_eq!(receive(&mut miner, announcement), [], "the miner has the block");
}

#[test]
fn a_compact_block_with_wrong_payments_is_requested_whole() {
    let mut miner = peer(RelayMode::Compact, 0);
    let mut receiver = peer(RelayMode::Compact, 0);
    let compact = mine(&mut miner);
    let nothing = Message::Payments(compact.block_id(), Vec::new());
    assert_eq!(kinds(&receive(&mut receiver, compact)), ["get_block_payments"]);
    assert_eq!(
        kinds(&exchange(nothing, &mut miner, &mut receiver)),
        ["block_payments", "get_block", "relay_block"]
    );
}

#[test]
fn a_request_for_one_payment_many_times_is_not_answered() {
    let mut miner = peer(RelayMode::Compact, 0);
    let id = mine(&mut miner).block_id();
    assert_eq!(receive(&mut miner, Message::GetPayments(id, vec![0, 0])), []);
    assert_eq!(
        receive(&mut miner, Message::GetPayments(id, vec![9])),
        [Message::Payments(id, Vec::new())]
    );
}

#[test]
fn messages_have_fixed_encodings() {
    let id = BlockId(synod_machine::Bytes([7; 32]));
    let with_id = |tag: u8, rest: &[u8]| [&[tag, 32], &[7; 32][..], rest].concat();
    assert_eq!(wire::encode(&Message::Announce(id)), with_id(0, &[]));
    assert_eq!(wire::encode(&Message::GetBlock(id)), with_id(3, &[]));
    assert_eq!(wire::encode(&Message::GetPayments(id, vec![1, 5])), with_id(4, &[2, 1, 5]));
    assert_eq!(wire::encode(&Message::Payments(id, Vec::new())), with_id(6, &[0]));
    let block = chain().block().clone();
    let padded = [&[1], &wire::encode(&block)[..], &[2, 0, 0]].concat();
    assert_eq!(wire::encode(&Message::Block(block, Padding(2))), padded);
}
