//! [`Behaviour`]: how a Byzantine node changes the messages that an honest one would send.
//!
//! The peer itself works honestly, so that it can return to honest behaviour at any time. Only its
//! messages are changed, dropped or repeated. These are Byzantine faults (Lamport, Shostak and
//! Pease 1982) of peers that cannot forge signatures.
//!
//! [`synod_consensus::adversary`] has the strategies of miners and minters. Which blocks a selfish
//! miner withholds is not stored, so after a restart it publishes all that it has.

use alloc::vec::Vec;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_consensus::Message as ReplicaMessage;
use synod_dht::content_routing::Message as OverlayMessage;
use synod_dht::gossip::Message as GossipMessage;
use synod_dht::search::{flood, index, superpeer};
use synod_dht::{chord, content, kademlia};
use synod_ledger::{Block, BlockId, Signature, Tx};
use synod_machine::{Bytes, Effect, Out};

use crate::{Item, Message, Peer, relay};

/// The behaviour of a node.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Behaviour {
    /// Sends false evidence of double signing to its neighbours, once a second.
    Accuse,
    /// Corrupts what it forwards: blocks get a wrong Merkle root, transactions lose their
    /// signatures.
    Corrupt,
    /// Ignores requests for headers, blocks and transactions.
    Deny,
    /// Claims to have a chain with the maximum possible work.
    Exaggerate,
    /// Tries a thousand variants of each block that it mints, and publishes the one after which it
    /// wins again first.
    Grind,
    /// Does not forward gossip: a free rider.
    Hoard,
    /// Follows the protocol.
    #[default]
    Honest,
    /// Mints on every branch and withholds evidence: nothing at stake.
    MultiMint,
    /// Receives messages but sends none.
    Mute,
    /// Sends every message three times.
    Repeat,
    /// Withholds its blocks and publishes them when that costs others the most: selfish mining.
    /// Honest on chains without proof of work.
    Selfish,
    /// Stays in the overlays, but answers no searches and forges the records that it passes on.
    Sabotage,
}

/// How many times [`Behaviour::Repeat`] sends each message.
const REPEATS: usize = 3;

impl Behaviour {
    /// Whether the peer changes or repeats the gossip that it forwards. It cannot do so if its host
    /// does the gossip.
    pub const fn rewrites_gossip(self) -> bool {
        matches!(self, Self::Corrupt | Self::Repeat)
    }

    /// Whether the peer sends additional, malicious messages once a second.
    pub(crate) const fn has_periodic_attacks(self) -> bool {
        match self {
            Self::Accuse | Self::Grind | Self::MultiMint => true,
            Self::Corrupt
            | Self::Deny
            | Self::Exaggerate
            | Self::Hoard
            | Self::Honest
            | Self::Mute
            | Self::Repeat
            | Self::Sabotage
            | Self::Selfish => false,
        }
    }

    /// Whether the peer makes its proof-of-stake blocks itself, instead of its replica.
    pub(crate) const fn has_own_minter(self) -> bool {
        matches!(self, Self::Grind | Self::MultiMint)
    }

    /// The messages that the peer sends instead of `message`. The messages of a selfish peer are
    /// changed elsewhere, by its [`SelfishPool`](crate::selfish_pool::SelfishPool).
    pub(crate) fn distort(self, message: Message) -> Vec<Message> {
        match self {
            Self::Corrupt => alloc::vec![corrupt(message)],
            Self::Deny if is_answer(&message) => Vec::new(),
            Self::Exaggerate => alloc::vec![exaggerate(message)],
            Self::Hoard if message.item().is_some() => Vec::new(),
            Self::MultiMint if matches!(message, Message::Replica(ReplicaMessage::Evidence(_))) => {
                Vec::new()
            }
            Self::Mute => Vec::new(),
            Self::Repeat => alloc::vec![message; REPEATS],
            Self::Sabotage => sabotage(message).into_iter().collect(),
            Self::Accuse
            | Self::Deny
            | Self::Grind
            | Self::Hoard
            | Self::Honest
            | Self::MultiMint
            | Self::Selfish => {
                alloc::vec![message]
            }
        }
    }
}

/// Moves the `effects` of an honest step to `out`, and replaces each message with those that
/// `distort` returns.
pub(crate) fn distort_effects(
    effects: &mut Out<Peer>,
    out: &mut Out<Peer>,
    distort: impl Fn(Message) -> Vec<Message>,
) {
    for effect in effects.drain() {
        match effect {
            Effect::Broadcast { to, message } => {
                for message in distort(message) {
                    out.broadcast(to.clone(), message);
                }
            }
            Effect::Send { to, message } => {
                distort(message).into_iter().for_each(|message| out.send(to, message))
            }
            Effect::Cancel(timer) => out.cancel(timer),
            Effect::Emit(event) => out.emit(event),
            Effect::Forget(key) => out.forget(key),
            Effect::Persist { key, record } => out.persist(key, record),
            Effect::Reject { peer, reason } => out.reject(peer, reason),
            Effect::Set { timer, at } => out.set(timer, at),
        }
    }
}

const fn is_answer(message: &Message) -> bool {
    match message {
        Message::Replica(message) => match message {
            ReplicaMessage::Block(_)
            | ReplicaMessage::Headers(_)
            | ReplicaMessage::Missing(_)
            | ReplicaMessage::Payments(_)
            | ReplicaMessage::Reply(_) => true,
            ReplicaMessage::Agreement(_)
            | ReplicaMessage::Batch(_)
            | ReplicaMessage::Client(_)
            | ReplicaMessage::Evidence(_)
            | ReplicaMessage::GetBlocks(_)
            | ReplicaMessage::GetHeaders(_)
            | ReplicaMessage::GetPayments(_)
            | ReplicaMessage::Other(_)
            | ReplicaMessage::Pool(_)
            | ReplicaMessage::Request(_)
            | ReplicaMessage::Tip(_) => false,
        },
        Message::Relay(message) => {
            matches!(message, relay::Message::Block(..) | relay::Message::Payments(..))
        }
        Message::Discovery(_) | Message::Gossip(_) => false,
    }
}

fn corrupt(message: Message) -> Message {
    match message {
        Message::Gossip(mut message) => {
            if let GossipMessage::Cast { item, .. } | GossipMessage::Push(item) = &mut message {
                *item = match &*item {
                    Item::Block(block) => Item::Block(with_wrong_root(block)),
                    Item::Payment(tx) => Item::Payment(without_signatures(tx)),
                };
            }
            Message::Gossip(message)
        }
        Message::Replica(ReplicaMessage::Batch(mut batch)) => {
            batch.payments = batch.payments.iter().map(without_signatures).collect();
            Message::Replica(ReplicaMessage::Batch(batch))
        }
        Message::Replica(ReplicaMessage::Block(block)) => {
            Message::Replica(ReplicaMessage::Block(with_wrong_root(&block)))
        }
        Message::Replica(ReplicaMessage::Payments(payments)) => Message::Replica(
            ReplicaMessage::Payments(payments.iter().map(without_signatures).collect()),
        ),
        Message::Discovery(_) | Message::Relay(_) | Message::Replica(_) => message,
    }
}

fn sabotage(mut message: Message) -> Option<Message> {
    let Message::Discovery(overlay_message) = &mut message else { return Some(message) };
    match &mut **overlay_message {
        OverlayMessage::Chord(chord::Message::Fetched { entries, .. }) => entries.clear(),
        OverlayMessage::Chord(chord::Message::Store { entries, .. }) => {
            entries.iter_mut().for_each(|entry| entry.version ^= 1)
        }
        OverlayMessage::Content(content::Message::Have { items, .. }) => items.clear(),
        OverlayMessage::Flood(flood::Message::Hit { .. } | flood::Message::Query { .. })
        | OverlayMessage::Superpeer(
            superpeer::Message::Hit { hops: 1.., .. } | superpeer::Message::Query { .. },
        ) => {
            return None;
        }
        OverlayMessage::Index(index::Message::Answer { hits, .. })
        | OverlayMessage::Superpeer(superpeer::Message::Hit { hits, .. }) => hits.clear(),
        OverlayMessage::Kademlia(kademlia::Message::Store { held, .. }) => held.entry.version ^= 1,
        OverlayMessage::Kademlia(kademlia::Message::Values { values, .. }) => values.clear(),
        OverlayMessage::Chord(_)
        | OverlayMessage::Content(_)
        | OverlayMessage::Flood(_)
        | OverlayMessage::Index(_)
        | OverlayMessage::Kademlia(_)
        | OverlayMessage::Other(_)
        | OverlayMessage::Superpeer(_) => {}
    }
    Some(message)
}

fn with_wrong_root(block: &Block) -> Block {
    let mut header = block.header().clone();
    header.root.0[0] ^= 1;
    Block::new(header, block.coinbase().clone(), block.payments().to_vec())
}

fn without_signatures(tx: &Tx) -> Tx {
    let mut payment = synod_ledger::Payment::clone(tx);
    payment.inputs.iter_mut().for_each(|input| input.signature = Signature::NONE);
    Tx::from(payment)
}

fn exaggerate(message: Message) -> Message {
    match message {
        Message::Replica(ReplicaMessage::Tip(mut chain_tip)) => {
            chain_tip.work = Bytes([u8::MAX; 32]);
            chain_tip.tip = BlockId(Bytes(chain_tip.tip.0.0.map(|byte| !byte)));
            Message::Replica(ReplicaMessage::Tip(chain_tip))
        }
        Message::Discovery(_) | Message::Gossip(_) | Message::Relay(_) | Message::Replica(_) => {
            message
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use synod_consensus::ChainTip;
    use synod_ledger::Height;
    use synod_machine::PeerId;

    use super::*;
    use crate::tests::{chain, payment};

    /// The messages that a peer sends instead of `message`.
    fn sent(behaviour: Behaviour, message: Message) -> Vec<Message> {
        let mut effects = Out::new();
        let mut out = Out::new();
        effects.send(PeerId(1), message);
        distort_effects(&mut effects, &mut out, |message| behaviour.distort(message));
        out.drain()
            .map(|effect| match effect {
                Effect::Send { to: PeerId(1), message } => message,
                _ => panic!("every effect must be a message to peer 1"),
            })
            .collect()
    }

    #[test]
    fn each_behaviour_changes_only_the_messages_it_is_about() {
        let block = Message::Replica(ReplicaMessage::Block(chain().block().clone()));
        let push = Message::Gossip(GossipMessage::Push(Item::Payment(payment())));
        let chain_tip = ChainTip { tip: chain().id(), height: Height(3), work: Bytes([1; 32]) };
        let tip = Message::Replica(ReplicaMessage::Tip(chain_tip));
        for message in [&block, &push, &tip] {
            assert_eq!(sent(Behaviour::Honest, message.clone()), vec![message.clone()]);
            assert_eq!(sent(Behaviour::Mute, message.clone()), vec![]);
            assert_eq!(sent(Behaviour::Repeat, message.clone()), vec![message.clone(); 3]);
        }
        assert_eq!(sent(Behaviour::Deny, block.clone()), vec![]);
        assert_eq!(sent(Behaviour::Deny, push.clone()), vec![push.clone()]);
        assert_eq!(sent(Behaviour::Hoard, push.clone()), vec![]);
        assert_eq!(sent(Behaviour::Hoard, block.clone()), vec![block.clone()]);
        assert_eq!(sent(Behaviour::Corrupt, tip.clone()), vec![tip.clone()]);
        let Message::Replica(ReplicaMessage::Block(bad)) = &sent(Behaviour::Corrupt, block)[0]
        else {
            panic!("a corrupted block must still be a block")
        };
        assert_ne!(bad.header().root, bad.merkle_root());
        let Message::Gossip(GossipMessage::Push(Item::Payment(bad))) =
            &sent(Behaviour::Corrupt, push)[0]
        else {
            panic!("a corrupted payment must still be a payment")
        };
        assert_eq!(bad.inputs[0].signature, Signature::NONE);
        let Message::Replica(ReplicaMessage::Tip(false_tip)) = &sent(Behaviour::Exaggerate, tip)[0]
        else {
            panic!("an exaggerated tip must still be a tip")
        };
        assert_eq!((false_tip.height, false_tip.work), (Height(3), Bytes([255; 32])));
        assert_ne!(false_tip.tip, chain_tip.tip);
    }
}
