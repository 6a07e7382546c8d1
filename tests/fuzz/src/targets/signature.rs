//! Edits a valid signature and its public key. Single and batch verification must agree on whether
//! it is still valid.

use synod_ledger::{PublicKey, Signature, SignatureBatch};
use synod_machine::Bytes;

use crate::samples;

pub(super) fn run(data: &[u8]) {
    let secret = samples::secret();
    let mut key = secret.public().0.0;
    let mut signature = secret.sign(b"message").0.0;
    // Random bytes are never close to a valid signature, so the fuzzer edits a valid signature and
    // its key.
    for edit in data.chunks_exact(2) {
        let position = usize::from(edit[0]);
        match position {
            0..32 => key[position] ^= edit[1],
            32..96 => signature[position - 32] ^= edit[1],
            _ => {}
        }
    }
    let key = PublicKey(Bytes(key));
    let signature = Signature(Bytes(signature));
    let is_valid = key.verify(b"message", &signature);
    let mut batch = SignatureBatch::new();
    batch.queue(secret.public(), secret.sign(b"another"), b"another");
    batch.queue(key, signature, b"message");
    assert_eq!(batch.verify(), is_valid, "single and batch verification must agree");
}
