//! Remembers valid signatures, for simulations. Hundreds of simulated replicas in one process
//! receive messages that others of them have signed, and not verifying them saves most of the time.
//! In runs that have oracles, the oracles verify the signatures.
//!
//! Each slot of a fixed table has 64 bits of a digest over key, message and signature, and the
//! slot's position stands for 16 more. That rules out mistakes, but would be a poor defence against
//! a peer that searches for a match. The memo serves the whole process, so nodes of real networks
//! and benchmarks of signatures turn it off for good, with [`verify_every_signature`].

use core::sync::atomic::{AtomicU8, AtomicU64, Ordering};

use sha2::{Digest, Sha256};

use crate::{PublicKey, Signature};

const SLOTS: usize = 1 << 16;

static SWITCH: Switch = Switch::new();
static VALID: [AtomicU64; SLOTS] = [const { AtomicU64::new(0) }; SLOTS];

/// From now on, verifies no signature that was made or found to be valid in this process. Only for
/// simulations: it is no defence against a hostile peer. Does nothing in a process that has called
/// [`verify_every_signature`].
pub fn remember_valid_signatures() {
    SWITCH.turn_on();
}

/// From now on, verifies every signature in this process, even if a simulation in it calls
/// [`remember_valid_signatures`] before or afterwards.
pub fn verify_every_signature() {
    SWITCH.forbid();
}

/// Whether the memo is used. The state only rises, so the order of calls does not matter.
struct Switch(AtomicU8);

impl Switch {
    const OFF: u8 = 0;
    const ON: u8 = 1;
    const FORBIDDEN: u8 = 2;

    const fn new() -> Self {
        Self(AtomicU8::new(Self::OFF))
    }

    fn turn_on(&self) {
        self.0.fetch_max(Self::ON, Ordering::Relaxed);
    }

    fn forbid(&self) {
        self.0.store(Self::FORBIDDEN, Ordering::Relaxed);
    }

    fn is_on(&self) -> bool {
        self.0.load(Ordering::Relaxed) == Self::ON
    }
}

/// The key, the signature and the message, hashed. `None` unless valid signatures are remembered.
pub(crate) fn digest(
    key: PublicKey,
    signature: Signature,
    message: &[u8],
) -> Option<SignatureDigest> {
    SWITCH.is_on().then(|| {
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
    use super::*;

    #[test]
    fn a_forbidden_memo_stays_off_whichever_call_comes_first() {
        let simulation_first = Switch::new();
        assert!(!simulation_first.is_on());
        simulation_first.turn_on();
        assert!(simulation_first.is_on());
        simulation_first.forbid();
        assert!(!simulation_first.is_on());

        let node_first = Switch::new();
        node_first.forbid();
        node_first.turn_on();
        assert!(!node_first.is_on());
    }
}
