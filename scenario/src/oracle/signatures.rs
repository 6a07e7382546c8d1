//! A second implementation of the check of a signature.

use ed25519_zebra::VerificationKey;
use sha2::{Digest, Sha256};
use synod_ledger::{PublicKey, Signature};

/// Whether a message has a key's ed25519 signature, or the keyed hash that stands for it.
pub(super) fn is_signed(key: &PublicKey, message: &[u8], signature: &Signature) -> bool {
    let (hash, padding) = signature.0.0.split_at(32);
    if padding == [0xff; 32] {
        return Sha256::new().chain_update(key.0).chain_update(message).finalize()[..] == *hash;
    }
    let signature = ed25519_zebra::Signature::from_bytes(&signature.0.0);
    VerificationKey::try_from(key.0.0).is_ok_and(|key| key.verify(&signature, message).is_ok())
}
