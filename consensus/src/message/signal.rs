//! The messages of the replicas themselves, on a chain with validators.
//!
//! They travel as those of a plugin engine, under a tag that no engine has.

use alloc::sync::Arc;

use serde::{Deserialize, Serialize};
use synod_ledger::{Payload, Signature, digest};
use synod_machine::{Bytes, Wire as _};

use super::{Message, PluginMessage};
use crate::chain::Chain;
use crate::validators::{ValidatorId, ValidatorSet};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Signal {
    /// The sender does not vote, and wants to hear of new blocks soon.
    Follow {
        /// Whether the receiver should send the blocks themselves.
        wants_blocks: bool,
    },
    Links(Advert),
    Relayed(Envelope),
}

impl Signal {
    /// A relayed vote counts as a vote at each hop.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Self::Follow { .. } => "follow",
            Self::Links(_) => "links",
            Self::Relayed(envelope) => envelope.vote().map_or("engine", Message::kind),
        }
    }

    /// The transactions in a relayed proposal.
    pub(crate) fn payload(&self) -> Payload {
        match self {
            Self::Follow { .. } | Self::Links(_) => Payload::default(),
            Self::Relayed(envelope) => envelope.vote().map(Message::payload).unwrap_or_default(),
        }
    }
}

impl From<Signal> for Message {
    fn from(signal: Signal) -> Self {
        Self::Other(PluginMessage::of_signal(signal))
    }
}

/// What a peer tells a neighbour about its links.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Advert {
    /// The validators whose messages the sender needs passed on.
    pub(crate) lacks: ValidatorSet,
    /// Whether another neighbour of the sender lacks the receiver, which is a validator.
    pub(crate) relays_yours: bool,
}

/// A message of an engine, signed by its author. A clone only increments a reference count.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Envelope {
    pub(crate) content: Arc<Content>,
    pub(crate) signature: Signature,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Content {
    pub(crate) author: ValidatorId,
    pub(crate) receivers: ValidatorSet,
    /// The author's clock in nanoseconds. It tells equal messages apart, also after a restart.
    pub(crate) stamp: u64,
    pub(crate) message: Message,
}

impl Envelope {
    /// The message, if it is one that validators exchange.
    pub(crate) fn vote(&self) -> Option<&Message> {
        Some(&self.content.message).filter(|message| is_vote(message))
    }
}

impl Content {
    pub(crate) fn digest(&self, chain: &Chain) -> Bytes<32> {
        digest("relayed", &(chain.era_id(), self))
    }
}

pub(crate) fn is_vote(message: &Message) -> bool {
    match message {
        Message::Agreement(_) => true,
        Message::Other(message) => !message.is_signal(),
        _ => false,
    }
}
