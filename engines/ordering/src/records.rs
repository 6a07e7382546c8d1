//! What a validator has on disk.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::wire;

use crate::batches::Batch;
use crate::vertex::AnyVertex;
use crate::{Ordering, Vertex};

/// A record. Batches and vertices carry their numbers, by which they are deleted.
#[derive(Debug, Serialize, Deserialize)]
pub enum Record<R, V, B = Batch> {
    /// A batch to which a stored vertex refers.
    Batch(u64, B),
    /// A record of the protocol.
    Protocol(R),
    /// A vertex beyond the last certified block's frontier.
    Vertex(u64, V),
}

pub(crate) type RecordOf<P> = Record<<P as Ordering>::Record, Vertex<<P as Ordering>::Data>>;

/// Encodes the record of a batch, without encoding the batch again.
pub(crate) fn encode_batch(number: u64, batch: &Batch) -> Vec<u8> {
    encode_with(&Record::Batch(number, ()), batch.encoding())
}

/// Encodes the record of a vertex, without encoding the vertex again.
pub(crate) fn encode_vertex(number: u64, vertex: &dyn AnyVertex) -> Vec<u8> {
    encode_with(&Record::Vertex(number, ()), vertex.encoding())
}

fn encode_with(head: &Record<(), (), ()>, content: &[u8]) -> Vec<u8> {
    /// The variant's tag, and the number.
    const HEAD_BYTES_MAX: usize = 10;
    let mut bytes = Vec::with_capacity(HEAD_BYTES_MAX + content.len());
    wire::encode_into(head, &mut bytes);
    bytes.extend_from_slice(content);
    bytes
}

/// The numbers of batches and vertices. They rise, so a restart reads a batch before its vertices.
#[derive(Debug)]
pub(crate) struct Numbers {
    pub(crate) last: u64,
}

impl Numbers {
    /// Lower numbers are the protocol's.
    pub(crate) const fn new() -> Self {
        Self { last: u16::MAX as u64 }
    }

    pub(crate) const fn next(&mut self) -> u64 {
        self.last += 1;
        self.last
    }
}
