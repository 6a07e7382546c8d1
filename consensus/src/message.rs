//! Direct messages between replicas. Blocks and transactions are also spread by gossip.
//!
//! With these messages a replica catches up: it requests headers first, and then bodies from
//! several peers, as Bitcoin Core does since version 0.10.

pub(crate) mod decoder;
pub(crate) mod plugin;
mod reply;
pub(crate) mod signal;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_ledger::{Block, BlockId, Evidence, Height, Payload, PublicKey, SharedHeader, Tx, TxId};
use synod_machine::{Bytes, Wire};

pub use self::plugin::PluginMessage;
pub use self::reply::Reply;
use crate::pbft::{self, Signed};

/// The maximum number of headers in one `Headers` message. It has fewer if their seals are longer
/// than [usual](crate::engine::SEAL_BYTES_MAX).
pub const HEADERS_MAX: usize = 2_000;
/// The maximum number of blocks in one `GetBlocks` request.
pub const BLOCKS_MAX: usize = 16;
/// The maximum number of ids in a locator. An honest locator is shorter at any height, because the
/// distances between its blocks double after the first ten
/// ([`BlockTree::locator`](synod_ledger::BlockTree::locator)).
pub(crate) const LOCATOR_MAX: usize = 80;
/// The maximum number of transactions in one `Pool` or `GetPayments` message.
pub const INVENTORY_MAX: usize = 2_000;
/// The maximum number of bytes of transactions in one `Payments` or `Batch` message.
pub(crate) const PAYMENTS_BYTES_MAX: usize = 512 * 1024;

/// The tip of a peer's best chain, as the peer announces it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainTip {
    /// The id of the last block.
    pub tip: BlockId,
    /// The height of that block.
    pub height: Height,
    /// The total weight of the chain, as a big-endian number.
    pub work: Bytes<32>,
}

/// Transactions that a peer passes on together.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Batch {
    /// The transactions, each after its parents.
    pub payments: Vec<Tx>,
    /// The beginnings of the keys of the sender's neighbours. These have the transactions, too.
    pub(crate) served: Vec<KeyBeginning>,
}

/// The first bytes of a peer's public key.
pub(crate) type KeyBeginning = Bytes<8>;

/// The maximum number of neighbours that a batch names.
pub(crate) const SERVED_MAX: usize = 256;

/// A message between replicas. The order of the variants determines their tags on the wire.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// A response to `GetBlocks`. Each block comes in its own message.
    Block(Block),
    /// Requests at most [`BLOCKS_MAX`] blocks.
    GetBlocks(Vec<BlockId>),
    /// Requests the headers after the first of these ids that is on the receiver's chain. The ids
    /// are a locator.
    GetHeaders(Vec<BlockId>),
    /// Requests transactions from the receiver's mempool.
    GetPayments(Vec<TxId>),
    /// The response to `GetHeaders`: at most [`HEADERS_MAX`] headers in chain order.
    Headers(Vec<SharedHeader>),
    /// A response to `GetBlocks`: the sender does not have these blocks.
    Missing(Vec<BlockId>),
    /// The response to `GetPayments`.
    Payments(Vec<Tx>),
    /// The transactions in the sender's mempool. Sent on a new connection, and again for the
    /// sender's own transactions. With the dissemination `announce`, also for each new one.
    Pool(Vec<TxId>),
    /// The sender's best chain. Sent on a new connection and after a change.
    Tip(ChainTip),
    /// A PBFT message between validators.
    Agreement(pbft::Message<Block>),
    /// A client's transaction, sent to a validator to be included in a block.
    Request(Tx),
    /// Proof that the owner of a stake signed two conflicting blocks.
    Evidence(Box<Evidence>),
    /// The sender signs transactions with this key, and wants a `Reply` from the validator when
    /// they are executed.
    Client(PublicKey),
    /// A validator has executed transactions of the receiver.
    Reply(Signed<Reply>),
    /// A message between the validators of a plugin engine.
    Other(PluginMessage),
    /// Transactions that are new in the sender's mempool, with the dissemination `batches`.
    Batch(Box<Batch>),
}

impl Message {
    /// The transactions that the receiver is to add to its mempool.
    pub fn payments(&self) -> &[Tx] {
        match self {
            Self::Batch(batch) => &batch.payments,
            Self::Payments(payments) => payments,
            Self::Request(tx) => core::slice::from_ref(tx),
            _ => &[],
        }
    }

    /// The transactions of a proposal, or of another message of the engine.
    pub fn proposed_payments(&self) -> &[Tx] {
        match self {
            Self::Agreement(pbft::Message::PrePrepare { proposal, .. }) => proposal.payments(),
            Self::Other(message) => message.transactions(),
            _ => &[],
        }
    }

    /// The block that the message brings or proposes, unless it is a plugin engine's.
    pub const fn block(&self) -> Option<&Block> {
        match self {
            Self::Agreement(pbft::Message::PrePrepare { proposal: block, .. })
            | Self::Block(block) => Some(block),
            _ => None,
        }
    }

    /// The message of a validator, if this one relays it for that validator.
    pub fn relayed(&self) -> Option<Self> {
        let Self::Other(message) = self else { return None };
        let Ok(signal::Signal::Relayed(envelope)) = message.signal() else { return None };
        envelope.vote().cloned()
    }

    /// All transactions and ids of transactions in the message, also those in blocks and proposals.
    pub fn payload(&self) -> Payload {
        if let Self::Other(message) = self { message.payload() } else { Payload::of(self) }
    }

    /// The values on a message of an engine, as [the
    /// engine](crate::engine::Engine::describe_message) gives them.
    pub fn describe(&self) -> Option<String> {
        match self {
            Self::Agreement(message) => message.describe(),
            Self::Other(message) => message.describe(),
            _ => None,
        }
    }

    /// Whether the message has a longer list than the protocol allows. Too many headers are counted
    /// as an answer first.
    pub(crate) fn is_too_long(&self) -> bool {
        match self {
            Self::Batch(batch) => batch.served.len() > SERVED_MAX,
            Self::GetBlocks(ids) | Self::Missing(ids) => ids.len() > BLOCKS_MAX,
            Self::GetHeaders(locator) => locator.len() > LOCATOR_MAX,
            Self::GetPayments(ids) | Self::Pool(ids) => ids.len() > INVENTORY_MAX,
            _ => false,
        }
    }
}

impl Wire for Message {
    // The largest message is a PBFT message with a block. One byte is the tag.
    const BYTES_MAX: usize = <pbft::Message<Block> as Wire>::BYTES_MAX + 1;

    fn kind(&self) -> &'static str {
        match self {
            Self::Agreement(message) => message.kind(),
            Self::Batch(_) => "batch",
            Self::Block(_) => "block",
            Self::Client(_) => "client",
            Self::Evidence(_) => "evidence",
            Self::GetBlocks(_) => "get_blocks",
            Self::GetHeaders(_) => "get_headers",
            Self::GetPayments(_) => "get_payments",
            Self::Headers(_) => "headers",
            Self::Missing(_) => "missing",
            Self::Other(message) => message.kind(),
            Self::Payments(_) => "payments",
            Self::Pool(_) => "pool",
            Self::Reply(_) => "reply",
            Self::Request(_) => "request",
            Self::Tip(_) => "tip",
        }
    }

    fn encoded_len(&self) -> usize {
        match self {
            Self::Agreement(message) => 1 + message.encoded_len(),
            // A block knows its length without being encoded. One byte is the tag.
            Self::Block(block) => 1 + block.encoded_len(),
            // `Tip` is the most frequent message, so its length is computed without encoding: the
            // tag, then the id, the height and the work. The id and the work have a length prefix.
            Self::Tip(tip) => 1 + 33 + synod_machine::wire::encoded_len(&tip.height) + 33,
            _ => synod_machine::wire::encoded_len(self),
        }
    }
}
