//! The messages of the replicas themselves, on a chain with validators.
//!
//! They travel as those of a plugin engine, under a tag that no engine has.

use serde::{Deserialize, Serialize};
use synod_ledger::Payload;
use synod_machine::Wire as _;

use super::links::Advert;
use super::relay::Envelope;
use crate::Message;
use crate::engine::PluginMessage;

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
