//! What a validator has on disk.

use serde::{Deserialize, Serialize};

use crate::batches::Batch;
use crate::{Ordering, Vertex};

/// A record. Batches and vertices carry their numbers, by which they are deleted.
#[derive(Debug, Serialize, Deserialize)]
pub enum Record<R, D: Serialize> {
    /// A batch to which a stored vertex refers.
    Batch(u64, Batch),
    /// A record of the protocol.
    Protocol(R),
    /// A vertex beyond the last certified block's frontier.
    Vertex(u64, Vertex<D>),
}

pub(crate) type RecordOf<P> = Record<<P as Ordering>::Record, <P as Ordering>::Data>;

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
