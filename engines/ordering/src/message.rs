//! The messages of the adapter, around those of its protocol.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::convert::Infallible;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_consensus::engine::{Height, wire};

use crate::availability::Item;
use crate::batches::{Batch, BatchId};
use crate::endorsements::{Certified, Endorsement};
use crate::vertex::SharedVertex;
use crate::{Ordering, Vertex};

/// A message between validators. Its kinds share the counters with those of the protocol, so
/// they avoid words that a paper may use, such as `ready`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message<M, V> {
    /// A message of the protocol. It must be the first variant, see [`kind`].
    Protocol(M),
    /// The sender has blocks that the receiver lacks.
    Ahead,
    /// The sender's new transactions, or a batch that was fetched.
    Batch(Batch),
    /// The sender has executed these blocks.
    Endorsement(Arc<[Endorsement]>),
    /// The sender, whose tip has this height, lacks these items.
    Fetch(Height, Vec<Item>),
    /// A vertex that was fetched.
    Fetched(V),
    /// The sender, whose tip has this height, has waited for a commit for long, with these batches.
    Waiting(Height, Vec<BatchId>),
    /// The sender has this batch of the receiver.
    BatchAcknowledgement(BatchId),
    /// Any validator may propose these batches of the sender.
    BatchAvailable(Vec<BatchId>),
    /// The certificate of a block, from its collector.
    EndorsedBlock(Certified),
    /// The sender has transactions for its next proposal. Its last one was in this round.
    TurnRequest(u64),
    /// The sender has executed these blocks, and no certificate has come.
    LateEndorsement(Arc<[Endorsement]>),
}

pub(crate) type MessageOf<P> = Message<<P as Ordering>::Message, Vertex<<P as Ordering>::Data>>;

/// A message that the adapter itself sends.
pub(crate) type AdapterMessage = Message<Infallible, SharedVertex>;

impl AdapterMessage {
    pub(crate) fn into_typed<P: Ordering>(self) -> MessageOf<P> {
        match self {
            Self::Ahead => Message::Ahead,
            Self::Batch(batch) => Message::Batch(batch),
            Self::Endorsement(endorsements) => Message::Endorsement(endorsements),
            Self::Fetch(height, items) => Message::Fetch(height, items),
            Self::Fetched(vertex) => Message::Fetched(Vertex::from_shared(vertex)),
            Self::Waiting(height, ids) => Message::Waiting(height, ids),
            Self::BatchAcknowledgement(id) => Message::BatchAcknowledgement(id),
            Self::BatchAvailable(ids) => Message::BatchAvailable(ids),
            Self::EndorsedBlock(certificate) => Message::EndorsedBlock(certificate),
            Self::TurnRequest(round) => Message::TurnRequest(round),
            Self::LateEndorsement(endorsements) => Message::LateEndorsement(endorsements),
        }
    }
}

/// The kind of an encoded message, if it is one of the protocol.
pub(crate) fn kind<M: DeserializeOwned>(encoding: &[u8]) -> Option<&'static str> {
    let [0, variant, ..] = encoding else { return None };
    wire::variant_names::<M>().get(usize::from(*variant)).copied()
}
