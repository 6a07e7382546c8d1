//! Traces of simulations: recording, filtering and export to ShiViz and Perfetto. Also the digest
//! that identifies a run.

mod chrome;
mod event;
mod filter;
mod recorder;
mod shiviz;
mod text;

use synod_machine::{PeerId, Time};

pub use chrome::chrome_trace;
pub use event::{LossCause, TEXT_MAX, TraceEvent, TraceEventKind};
pub use filter::{TRACED_PEERS_MAX, TraceFilter};
pub(crate) use recorder::Origin;
pub use recorder::TraceRecorder;
pub use shiviz::shiviz_log;

/// A hash over all steps: their times, order, nodes and inputs.
///
/// If two runs differ although they should be equal, so do their digests. It is not a cryptographic
/// hash.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Digest(u64);

impl Digest {
    pub(crate) const fn new(seed: u64) -> Self {
        Self(seed ^ 0x5951_0d5e_ed00_0001)
    }

    pub(crate) const fn value(&self) -> u64 {
        self.0
    }

    /// Adds a step, with the sequence number of its event. That number stands for the order, so
    /// the steps can be added in any.
    #[inline]
    pub(crate) fn step(&mut self, at: Time, sequence: u64, peer: u32, input: u64) {
        let words = [at.0, sequence, u64::from(peer) << 32 ^ input];
        self.0 = self.0.wrapping_add(words.into_iter().fold(0, mix));
    }
}

/// Mixes a number into a hash, as wyhash does (Wang Yi 2019): multiplies and folds the 128-bit
/// product. The factor is one of wyhash's constants, and the number added at the end is 2^64
/// divided by the golden ratio.
#[inline]
const fn mix(hash: u64, number: u64) -> u64 {
    let product = (hash ^ number) as u128 * 0xe703_7ed1_a0b4_28db;
    (product as u64 ^ (product >> 64) as u64).wrapping_add(0x9e37_79b9_7f4a_7c15)
}

/// What a message adds to the digest.
#[inline]
pub(crate) fn message_word(kind: &str, from: PeerId, bytes: u32) -> u64 {
    name_word(kind) ^ u64::from(bytes) << 40 ^ u64::from(from.0).rotate_left(16)
}

/// The first eight bytes of a name as a number. Shorter names are padded with zeroes.
#[inline]
pub(crate) fn name_word(name: &str) -> u64 {
    let bytes = name.as_bytes();
    match bytes.first_chunk() {
        Some(first) => u64::from_le_bytes(*first),
        None => bytes.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte)),
    }
}

#[cfg(test)]
mod tests;
