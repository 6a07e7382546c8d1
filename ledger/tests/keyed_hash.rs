//! Whether keyed hashes are accepted is a matter of a whole process, so this test has a process of
//! its own.

use synod_ledger::{
    SecretKey, Signature, SignatureBatch, accept_keyed_hashes, verify_every_signature,
};

#[test]
fn a_keyed_hash_is_valid_for_its_key_and_message_only_and_never_in_a_node() {
    let real = SecretKey::from_bytes([9; 32]);
    let simulated = real.clone().simulated();
    let is_valid = |message: &[u8], signature: Signature| {
        let mut batch = SignatureBatch::new();
        batch.queue(real.public(), signature, message);
        let is_valid = real.public().verify(message, &signature);
        assert_eq!(batch.verify(), is_valid, "a batch must agree");
        is_valid
    };
    let signature = real.sign(b"a message");
    assert_eq!(simulated.sign(b"a message"), signature, "no simulation has begun");

    accept_keyed_hashes();
    let keyed = simulated.sign(b"a message");
    assert_ne!(keyed, signature);
    assert_eq!(real.sign(b"a message"), signature);
    assert!(is_valid(b"a message", keyed) && is_valid(b"a message", signature));
    assert!(!is_valid(b"a massage", keyed));
    assert!(!is_valid(b"a message", SecretKey::from_bytes([8; 32]).simulated().sign(b"a message")));

    verify_every_signature();
    accept_keyed_hashes();
    assert!(!is_valid(b"a message", keyed), "a node must refuse a keyed hash");
    assert_eq!(simulated.sign(b"a message"), signature);
}
