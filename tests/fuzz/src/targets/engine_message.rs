//! Runs the validators of a plugin engine, one of which damages messages, seals and records.
//!
//! The samples are what the validators send, so they fit the receiver's state and reach its
//! handlers. Nothing is signed again: an edit to signed content ends at the signature's check.

use synod_consensus::{GossipItem, Message, Record};
use synod_ledger::{Block, Header};
use synod_machine::{Input, PeerId, Wire as _, wire};

use crate::samples::recast;
use crate::validators::{self, CHAINS, Validators};

/// An action, a position (two bytes) and a value.
type Move = [u8; 4];

const STEPS_MAX: usize = 2_000;
/// The steps after the last move, in which its consequences show.
const FINAL_STEPS: usize = 50;

/// The first byte chooses the engine, and the second the Byzantine validator. That makes one of the
/// following moves for each of its messages.
pub(super) fn run(data: &[u8]) {
    let [engine, byzantine, moves @ ..] = data else { return };
    let mut network = Validators::start(&CHAINS[usize::from(*engine) % CHAINS.len()]);
    let byzantine = PeerId(u32::from(*byzantine) % validators::COUNT);
    let mut moves: &[Move] = moves.as_chunks().0;
    let mut seen = Vec::new();
    for _ in 0..STEPS_MAX {
        let Some((&next_move, later_moves)) = moves.split_first() else { break };
        let Some((to, input)) = network.next_input() else { continue };
        if let Input::Message { from, message } = &input {
            seen.push(message.clone());
            if *from == byzantine {
                moves = later_moves;
                let [action, .., value] = next_move;
                let earlier = &seen[usize::from(value) % seen.len()];
                let mut send = |message: Option<Message>| {
                    if let Some(message) = message {
                        assert!(!message.kind().is_empty(), "every message must have a kind");
                        network.step(to, Input::Message { from: byzantine, message });
                    }
                };
                match action % 16 {
                    0 => {}
                    1 => continue, // The message is lost.
                    2 => send(Some(earlier.clone())),
                    3..=5 => send(damage_message(earlier, next_move)),
                    6..=12 => send(damage_message(message, next_move)),
                    13 | 14 => {
                        let tip = network.tip(byzantine);
                        if let Some(block) = tip.and_then(|tip| damage_seal(&tip, next_move)) {
                            network
                                .step(to, validators::gossip(byzantine, GossipItem::Block(block)));
                        }
                    }
                    _ => read_damaged_record(&network, byzantine, next_move),
                }
            }
        }
        network.step(to, input);
    }
    for _ in 0..FINAL_STEPS {
        network.advance();
    }
}

fn damage_message(message: &Message, how: Move) -> Option<Message> {
    let Message::Other(other) = message else {
        return wire::decode(&damage(wire::encode(message), how)).ok();
    };
    let (tag, bytes): ([u8; 2], Vec<u8>) = recast(other);
    Some(Message::Other(recast(&(tag, damage(bytes, how)))))
}

fn damage_seal(block: &Block, how: Move) -> Option<Block> {
    let seal = wire::decode_value(&damage(wire::encode(&block.header().seal), how)).ok()?;
    let header = Header { seal, ..block.header().clone() };
    Some(Block::new(header, block.coinbase().clone(), block.payments().to_vec()))
}

/// Lets the engine decode a damaged record. It trusts the meaning of its records, because the store
/// has checksums. So an unreadable one follows, which makes it discard them all.
fn read_damaged_record(network: &Validators, validator: PeerId, how: Move) {
    let mut records = Vec::new();
    for (key, record) in network.disk(validator) {
        if let Record::Other(bytes) = record {
            records.push((*key, bytes));
        }
    }
    let Some(index) = usize::from(how[3]).checked_rem(records.len()) else { return };
    let (key, bytes) = records[index];
    let mut last_key = key;
    last_key.name.0[1..].fill(u8::MAX);
    let damaged = (key, Record::Other(damage(bytes.clone(), how)));
    network.restore(validator, vec![damaged, (last_key, Record::Other(vec![u8::MAX]))]);
}

fn damage(mut bytes: Vec<u8>, [action, low, high, value]: Move) -> Vec<u8> {
    // Tags, rounds and lengths mostly stand before the hashes and signatures.
    let position = if high < 128 { u16::from(low % 8) } else { u16::from_le_bytes([low, high]) };
    let Some(at) = usize::from(position).checked_rem(bytes.len()) else { return bytes };
    match action / 16 {
        0 => bytes.truncate(at),
        1 => bytes.insert(at, value),
        2 => _ = bytes.remove(at),
        3..=5 => _ = bytes.splice(at..=at, wire::encode(&(u64::MAX >> (value % 4 * 16)))),
        6..=11 => bytes[at] = value % 16,
        _ => bytes[at] ^= value,
    }
    bytes
}
