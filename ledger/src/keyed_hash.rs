//! Keyed hashes, which stand for signatures in simulations. Signing and verifying would take 40 to
//! 80 % of the time of a run with validators.
//!
//! A keyed hash is the SHA-256 of a public key and a message, padded to the size of a signature.
//! Anybody could compute it, but this crate does so only for the holder of the secret key, so a
//! simulated adversary cannot forge one. Its padding is no valid scalar, so ed25519 refuses it.
//!
//! A process accepts keyed hashes only once a simulation has asked for that, and a node forbids
//! them for good when it starts.

use core::sync::atomic::{AtomicU8, Ordering};

use sha2::{Digest, Sha256};
use synod_machine::Bytes;

use crate::{PublicKey, Signature};

static SWITCH: Switch = Switch::new();

/// From now on, this process takes the keyed hash of a [simulated key](crate::SecretKey::simulated)
/// for a signature. Only for simulations: a hostile node can forge one. Does nothing in a process
/// that has called [`verify_every_signature`].
pub fn accept_keyed_hashes() {
    SWITCH.turn_on();
}

/// From now on, this process makes and accepts ed25519 signatures only, even if a simulation in it
/// calls [`accept_keyed_hashes`] before or afterwards. Call it before any simulation begins.
pub fn verify_every_signature() {
    SWITCH.forbid();
}

/// The keyed hash of a message, if this process accepts keyed hashes.
pub(crate) fn make(key: &PublicKey, message: &[u8]) -> Option<Signature> {
    SWITCH.is_on().then(|| {
        let hash = Sha256::new().chain_update(key.0).chain_update(message).finalize();
        let mut bytes = [PADDING; 64];
        bytes[..32].copy_from_slice(&hash);
        Signature(Bytes(bytes))
    })
}

/// Whether `signature` is the keyed hash of a message, and this process accepts that.
pub(crate) fn is_valid(key: &PublicKey, message: &[u8], signature: &Signature) -> bool {
    signature.0.0[63] == PADDING && make(key, message).as_ref() == Some(signature)
}

const PADDING: u8 = 0xff;

/// Whether keyed hashes are accepted. The state only rises, so the order of calls does not matter.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forbidden_keyed_hashes_stay_off_whichever_call_comes_first() {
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
