//! Samples of the messages and records of peers, which wrap those of replicas, gossip and overlays.

use synod_dht::Contact;
use synod_peer::{Message, Record, relay};

use crate::{overlays, samples};

/// Returns a sample of each message between peers, with contacts instead of nodes, as peers send
/// them over sockets.
pub fn messages() -> Vec<Message<Contact>> {
    let mut all: Vec<Message> = samples::messages().into_iter().map(Message::Replica).collect();
    all.extend(overlays::gossip().into_iter().map(Message::Gossip));
    all.extend(overlays::messages().into_iter().map(|message| Message::Discovery(message.into())));
    all.extend(relayed().into_iter().map(Message::Relay));
    all.into_iter().map(|message| message.map(&mut |_| samples::contact())).collect()
}

fn relayed() -> Vec<relay::Message> {
    let block = samples::block();
    vec![
        relay::Message::Announce(block.id()),
        relay::Message::Compact(relay::CompactBlock::of(&block).into(), relay::Padding(3)),
        relay::Message::GetBlock(block.id()),
        relay::Message::GetPayments(block.id(), vec![0, 2]),
        relay::Message::Header(block.shared_header().clone()),
        relay::Message::Payments(block.id(), block.payments().to_vec()),
        relay::Message::Download(block.clone(), relay::Padding(3)),
        relay::Message::Block(block, relay::Padding(3)),
    ]
}

/// Returns a sample of each record of a peer.
pub fn records() -> Vec<Record> {
    let mut all: Vec<Record> = samples::records().into_iter().map(Record::Replica).collect();
    all.extend(overlays::records().into_iter().map(Record::Discovery));
    all.push(Record::Neighbours(samples::contact()));
    all
}
