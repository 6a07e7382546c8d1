//! The blocks and transactions that a message carries, from which their spread is traced.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_ledger::{Block, Tx};

use crate::observation::{ShortId, short_id};
use crate::{Item, Message, relay};

/// The kind by which a reader asks for the messages that have [`Carried`].
pub const ITEM_KIND: &str = "item";

/// The blocks and transactions in a message. Announcements of their ids do not count.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Carried {
    /// Those that the message passes on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub items: Vec<ShortId>,
    /// The transactions within its block or proposal.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub included: Vec<ShortId>,
}

impl Carried {
    /// What a message carries, if anything.
    pub fn by(message: &Message) -> Option<Self> {
        let carried = match message {
            Message::Discovery(_) => return None,
            Message::Gossip(_) => Self::of_item(message.item()?),
            Message::Relay(
                relay::Message::Block(block, _) | relay::Message::Download(block, _),
            ) => Self::of_block(block),
            Message::Relay(compact @ relay::Message::Compact(..)) => {
                Self { items: [short_id(compact.block_id().0)].into(), included: Vec::new() }
            }
            Message::Relay(relay::Message::Payments(_, payments)) => {
                Self { items: Vec::new(), included: ids(payments) }
            }
            Message::Relay(_) => return None,
            Message::Replica(message) => {
                Self::by_replica(message.relayed().as_ref().unwrap_or(message))
            }
        };
        (carried != Self::default()).then_some(carried)
    }

    /// What a message with this item of gossip carries.
    pub fn of_item(item: &Item) -> Self {
        match item {
            Item::Block(block) => Self::of_block(block),
            Item::Payment(tx) => Self { items: [short_id(tx.id().0)].into(), included: Vec::new() },
        }
    }

    fn by_replica(message: &synod_consensus::Message) -> Self {
        match message.block() {
            Some(block) => Self::of_block(block),
            None => {
                Self { items: ids(message.payments()), included: ids(message.proposed_payments()) }
            }
        }
    }

    fn of_block(block: &Block) -> Self {
        Self { items: [short_id(block.id().0)].into(), included: ids(block.payments()) }
    }
}

fn ids(payments: &[Tx]) -> Vec<ShortId> {
    payments.iter().map(|tx| short_id(tx.id().0)).collect()
}
