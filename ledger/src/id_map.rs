//! Hash tables whose keys are ids or outpoints.
//!
//! They have no random seed, but their order depends on the platform. So nothing that a protocol
//! sends, stores or reports may depend on it.

use core::hash::{BuildHasherDefault, Hasher};

/// A map whose keys begin with a hash.
pub type IdMap<K, V> = hashbrown::HashMap<K, V, BuildHasherDefault<IdHasher>>;
/// A set whose members begin with a hash.
pub type IdSet<K> = hashbrown::HashSet<K, BuildHasherDefault<IdHasher>>;

/// A hash function that mixes little, because an id is a hash already.
#[derive(Default)]
pub struct IdHasher(u64);

impl Hasher for IdHasher {
    #[inline]
    fn finish(&self) -> u64 {
        self.0
    }

    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        match bytes.first_chunk() {
            Some(first) => self.write_u64(u64::from_le_bytes(*first)),
            None => bytes.iter().for_each(|byte| self.write_u64(u64::from(*byte))),
        }
    }

    #[inline]
    fn write_u32(&mut self, number: u32) {
        // The constant is 2^64 divided by the golden ratio. It spreads the outputs of one
        // transaction over the whole table.
        self.0 ^= u64::from(number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }

    #[inline]
    fn write_u64(&mut self, number: u64) {
        self.0 = self.0.rotate_left(29) ^ number;
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;
    use core::hash::BuildHasher;

    use synod_machine::Bytes;

    use super::*;
    use crate::{OutPoint, TxId};

    #[test]
    fn the_outputs_of_one_payment_have_different_hashes() {
        let outpoint = |index| OutPoint { tx: TxId(Bytes([7; 32])), index };
        let hash = |index| BuildHasherDefault::<IdHasher>::default().hash_one(outpoint(index));
        assert_eq!((0..10_000).map(hash).collect::<BTreeSet<u64>>().len(), 10_000);
    }
}
