//! The memo of valid signatures serves a whole process, so its test has a process of its own. The
//! crate's other tests verify every signature.

use synod_ledger::{SecretKey, Signature, SignatureBatch, remember_valid_signatures};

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
