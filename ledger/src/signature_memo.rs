//! Remembers valid signatures, for simulations. Hundreds of simulated replicas in one process
//! receive messages that others of them have signed, and not verifying them saves most of the time.
//! The simulator's oracles verify them.
//!
//! Each slot of a fixed table has 64 bits of a digest over key, message and signature, and the
//! slot's position stands for 16 more. That rules out mistakes, but would be a poor defence against
//! a peer that searches for a match. Nodes of real networks therefore never turn this on.

use core::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use sha2::{Digest, Sha256};

use crate::{PublicKey, Signature};

const SLOTS: usize = 1 << 16;

static IS_ON: AtomicBool = AtomicBool::new(false);
static VALID: [AtomicU64; SLOTS] = [const { AtomicU64::new(0) }; SLOTS];

/// From now on, verifies no signature that was made or found to be valid in this process. Only for
/// simulations: see the module's reasons.
pub fn remember_valid_signatures() {
    IS_ON.store(true, Ordering::Relaxed);
}

/// The key, the signature and the message, hashed. `None` unless valid signatures are remembered.
pub(crate) fn digest(
    key: PublicKey,
    signature: Signature,
    message: &[u8],
) -> Option<SignatureDigest> {
    IS_ON.load(Ordering::Relaxed).then(|| {
        let hash =
            Sha256::new().chain_update(key.0).chain_update(signature.0).chain_update(message);
        SignatureDigest(hash.finalize().into())
    })
}

/// What a valid signature is remembered by.
pub(crate) struct SignatureDigest([u8; 32]);

impl SignatureDigest {
    pub(crate) fn is_known(&self) -> bool {
        let (slot, bits) = self.slot();
        slot.load(Ordering::Relaxed) == bits
    }

    pub(crate) fn remember(&self) {
        let (slot, bits) = self.slot();
        slot.store(bits, Ordering::Relaxed);
    }

    fn slot(&self) -> (&'static AtomicU64, u64) {
        let [a, b, c, d, e, f, g, h, low, high, ..] = self.0;
        // An empty slot has the value 0, which no signature may have.
        let bits = u64::from_le_bytes([a, b, c, d, e, f, g, h]) | 1;
        (&VALID[usize::from(u16::from_le_bytes([low, high]))], bits)
    }
}

#[cfg(test)]
mod tests {
    use crate::{SecretKey, Signature, SignatureBatch, remember_valid_signatures};

    #[test]
    fn remembered_signatures_are_valid_for_their_key_and_message_only() {
        remember_valid_signatures();
        let secret = SecretKey::from_bytes([9; 32]);
        let signature = secret.sign(b"a message");
        let batch_is_valid = |message: &[u8], signature: Signature| {
            let mut batch = SignatureBatch::new();
            batch.queue(secret.public(), signature, message);
            batch.verify()
        };
        for _ in 0..2 {
            assert!(secret.public().verify(b"a message", &signature));
            assert!(batch_is_valid(b"a message", signature));
            assert!(!secret.public().verify(b"a massage", &signature));
            assert!(!batch_is_valid(b"a massage", signature));
            assert!(!secret.public().verify(b"a message", &Signature::NONE));
            assert!(!SecretKey::from_bytes([8; 32]).public().verify(b"a message", &signature));
        }
    }
}
