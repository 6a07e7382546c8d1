//! Keys and signatures (ed25519).
//!
//! `ed25519-dalek` signs and `ed25519-zebra` verifies, by the rules of ZIP-215. Under these rules
//! single and batch verification always agree. Otherwise two nodes could disagree on whether a
//! block is valid.

use core::fmt;

use ed25519_dalek::{Signer, SigningKey};
use ed25519_zebra::{VerificationKey, VerificationKeyBytes, batch};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use serde::{Deserialize, Serialize, Serializer};
use sha2::{Digest, Sha256};
use synod_machine::Bytes;
use zeroize::Zeroizing;

use crate::bundling::SIGNATURE_NAME;
use crate::{Address, Tx, digest, keyed_hash, signature_count};

/// An ed25519 public key. Bytes that do not encode a point of the curve are allowed, but no
/// signature is valid under them.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct PublicKey(pub Bytes<32>);

impl PublicKey {
    /// Returns the address that belongs to this key.
    pub fn address(&self) -> Address {
        let hash = digest("address", self);
        let mut short = Bytes::ZERO;
        short.0.copy_from_slice(&hash.0[..20]);
        Address(short)
    }

    /// Returns whether `signature` is a valid signature of `message` under this key, by the rules
    /// of ZIP-215.
    pub fn verify(&self, message: &[u8], signature: &Signature) -> bool {
        signature_count::count_verified(1);
        if keyed_hash::is_valid(self, message, signature) {
            return true;
        }
        let Ok(key) = VerificationKey::try_from(self.0.0) else { return false };
        key.verify(&signature.to_zebra(), message).is_ok()
    }
}

/// An ed25519 signature. Any 64 bytes are allowed; [`PublicKey::verify`] checks them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(transparent)]
pub struct Signature(pub Bytes<64>);

impl Serialize for Signature {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(SIGNATURE_NAME, &self.0)
    }
}

impl Signature {
    /// The placeholder in a value that is not signed yet.
    pub const NONE: Self = Self(Bytes::ZERO);

    fn to_zebra(self) -> ed25519_zebra::Signature {
        ed25519_zebra::Signature::from_bytes(&self.0.0)
    }
}

/// An ed25519 secret key. Its memory is erased when it is dropped.
#[derive(Clone)]
pub struct SecretKey {
    key: SigningKey,
    is_simulated: bool,
}

impl SecretKey {
    /// Creates the key from a 32-byte seed. Every seed is valid.
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        let bytes = Zeroizing::new(bytes);
        Self { key: SigningKey::from_bytes(&bytes), is_simulated: false }
    }

    /// The same key for a simulation. It signs with a keyed hash, which is a hundred times as fast,
    /// if the process [accepts that](crate::accept_keyed_hashes).
    #[must_use]
    pub const fn simulated(mut self) -> Self {
        self.is_simulated = true;
        self
    }

    /// Returns the seed from which the key was created.
    pub fn to_bytes(&self) -> Zeroizing<[u8; 32]> {
        Zeroizing::new(self.key.to_bytes())
    }

    /// Returns the public key.
    pub fn public(&self) -> PublicKey {
        PublicKey(Bytes(self.key.verifying_key().to_bytes()))
    }

    /// Returns the address that belongs to this key.
    pub fn address(&self) -> Address {
        self.public().address()
    }

    /// Signs `message`. Signatures are deterministic: the same key and message give the same
    /// signature.
    pub fn sign(&self, message: &[u8]) -> Signature {
        signature_count::count_signed();
        let keyed = self.is_simulated.then(|| keyed_hash::make(&self.public(), message));
        keyed.flatten().unwrap_or_else(|| Signature(Bytes(self.key.sign(message).to_bytes())))
    }
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SecretKey(address {})", self.address())
    }
}

/// A batch of signatures to verify together, in less than half the time of verifying them one by
/// one.
///
/// Batch verification needs random coefficients that the signers cannot predict. The coefficients
/// come from a generator that is seeded with all queued keys, signatures and messages, so the
/// result is a pure function of the batch.
#[derive(Default)]
pub struct SignatureBatch {
    verifier: batch::Verifier,
    seed: Sha256,
    len: usize,
    /// Whether the verifier has signatures. It has none if all are valid keyed hashes.
    needs_verifier: bool,
}

impl SignatureBatch {
    /// Creates an empty batch.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds one signature.
    pub fn queue(&mut self, key: PublicKey, signature: Signature, message: &[u8]) {
        self.queue_unseeded(key, signature, message);
        if self.needs_verifier {
            self.seed.update(key.0);
            self.seed.update(signature.0);
            self.seed.update((message.len() as u64).to_le_bytes());
            self.seed.update(message);
        }
    }

    /// Adds the signatures of a transaction. Its fingerprint covers them with their keys and
    /// message, and a block needs it anyway.
    pub(crate) fn queue_payment(&mut self, tx: &Tx) {
        for input in &tx.inputs {
            self.queue_unseeded(input.key, input.signature, tx.id().0.as_slice());
        }
        if self.needs_verifier {
            self.seed.update(tx.fingerprint());
        }
    }

    /// Returns the number of queued signatures.
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Returns whether the batch is empty.
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns whether [`PublicKey::verify`] accepts every queued signature. An empty batch is
    /// valid.
    pub fn verify(self) -> bool {
        signature_count::count_verified(self.len);
        if !self.needs_verifier {
            return true;
        }
        let rng = ChaCha20Rng::from_seed(self.seed.finalize().into());
        self.verifier.verify(rng).is_ok()
    }

    fn queue_unseeded(&mut self, key: PublicKey, signature: Signature, message: &[u8]) {
        self.len += 1;
        if keyed_hash::is_valid(&key, message, &signature) {
            return;
        }
        self.needs_verifier = true;
        self.verifier.queue((VerificationKeyBytes::from(key.0.0), signature.to_zebra(), message));
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    /// All encodings of points of small order. The last six are not canonical; ZIP-215 accepts
    /// them, too.
    fn small_order_keys() -> Vec<[u8; 32]> {
        let bytes = |low: u8, middle: u8, high: u8| {
            let mut bytes = [middle; 32];
            bytes[0] = low;
            bytes[31] = high;
            bytes
        };
        let hex =
            |text: &str| text.parse::<Bytes<32>>().expect("a key has 64 hexadecimal digits").0;
        alloc::vec![
            bytes(0x01, 0x00, 0x00),
            bytes(0xec, 0xff, 0x7f),
            bytes(0x00, 0x00, 0x00),
            bytes(0x00, 0x00, 0x80),
            hex("26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05"),
            hex("26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc85"),
            hex("c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a"),
            hex("c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac03fa"),
            bytes(0x01, 0x00, 0x80),
            bytes(0xec, 0xff, 0xff),
            bytes(0xee, 0xff, 0x7f),
            bytes(0xee, 0xff, 0xff),
            bytes(0xed, 0xff, 0x7f),
            bytes(0xed, 0xff, 0xff),
        ]
    }

    /// The order of the group, little endian. Adding it to a signature's scalar gives an equivalent
    /// scalar.
    const ORDER: [u8; 32] = [
        0xed, 0xd3, 0xf5, 0x5c, 0x1a, 0x63, 0x12, 0x58, 0xd6, 0x9c, 0xf7, 0xa2, 0xde, 0xf9, 0xde,
        0x14, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x10,
    ];

    fn with_order_added(signature: Signature) -> Signature {
        let mut bytes = signature.0;
        let mut carry = 0;
        for (byte, add) in bytes.0[32..].iter_mut().zip(ORDER) {
            let sum = u16::from(*byte) + u16::from(add) + carry;
            *byte = sum as u8;
            carry = sum >> 8;
        }
        assert_eq!(carry, 0, "the sum of a scalar and the order must fit into 32 bytes");
        Signature(bytes)
    }

    /// Returns the signature that consists of this point and a scalar of zero.
    fn signature_with_point(point: [u8; 32]) -> Signature {
        let mut bytes = Bytes([0; 64]);
        bytes.0[..32].copy_from_slice(&point);
        Signature(bytes)
    }

    fn batch_of_one(key: PublicKey, message: &[u8], signature: Signature) -> bool {
        let mut batch = SignatureBatch::new();
        batch.queue(key, signature, message);
        batch.verify()
    }

    #[test]
    fn a_signature_is_valid_only_for_its_key_and_message() {
        let secret = SecretKey::from_bytes([1; 32]);
        let signature = secret.sign(b"message");
        assert!(secret.public().verify(b"message", &signature));
        assert!(!secret.public().verify(b"massage", &signature));
        assert!(!SecretKey::from_bytes([2; 32]).public().verify(b"message", &signature));
        assert!(!secret.public().verify(b"message", &Signature::NONE));
        assert_eq!(*secret.to_bytes(), [1; 32]);
    }

    #[test]
    fn signatures_match_test_1_of_rfc_8032() {
        let seed: Bytes<32> = "9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60"
            .parse()
            .expect("the seed is valid hexadecimal");
        let secret = SecretKey::from_bytes(seed.0);
        let public = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a";
        assert_eq!(format!("{}", secret.public().0), public);
        let signature = "e5564300c360ac729086e2cc806e828a84877f1eb8e5d974d873e06522490155\
                         5fb8821590a33bacc61e39701cf9\
                         b46bd25bf5f0595bbe24655141438e7a100b";
        assert_eq!(format!("{}", secret.sign(b"").0), signature);
    }

    #[test]
    fn the_debug_output_of_a_secret_key_shows_only_its_address() {
        let secret = SecretKey::from_bytes([0xab; 32]);
        assert_eq!(format!("{secret:?}"), format!("SecretKey(address {})", secret.address()));
    }

    #[test]
    fn single_and_batch_verification_accept_keys_and_points_of_small_order() {
        let mut batch = SignatureBatch::new();
        for key in small_order_keys() {
            for point in small_order_keys() {
                let key = PublicKey(Bytes(key));
                let signature = signature_with_point(point);
                assert!(key.verify(b"any", &signature), "{key:?} {signature:?}");
                assert!(batch_of_one(key, b"any", signature), "{key:?} {signature:?}");
                batch.queue(key, signature, b"any");
            }
        }
        assert_eq!(batch.len(), 14 * 14);
        assert!(batch.verify());
    }

    #[test]
    fn single_and_batch_verification_reject_scalars_beyond_the_order_and_keys_off_the_curve() {
        let secret = SecretKey::from_bytes([1; 32]);
        let malleated = with_order_added(secret.sign(b"message"));
        assert!(!secret.public().verify(b"message", &malleated));
        assert!(!batch_of_one(secret.public(), b"message", malleated));
        let mut off_curve = Bytes([0; 32]);
        off_curve.0[0] = 2;
        let signature = signature_with_point(small_order_keys()[0]);
        assert!(!PublicKey(off_curve).verify(b"message", &signature));
        assert!(!batch_of_one(PublicKey(off_curve), b"message", signature));
    }

    #[test]
    fn an_empty_batch_is_valid() {
        assert!(SignatureBatch::new().is_empty());
        assert!(SignatureBatch::new().verify());
    }

    /// Returns a key, a signature and a message. Up to kind 5 the user signed the message. The
    /// other kinds are invalid signatures, and signatures on which ed25519 implementations
    /// disagree.
    fn signature_case(kind: u8, user: u8) -> (PublicKey, Signature, [u8; 1]) {
        let secret = SecretKey::from_bytes([user; 32]);
        let valid = secret.sign(&[user]);
        let points = small_order_keys();
        let small_order_point = points[usize::from(user) % points.len()];
        match kind {
            0..=5 => (secret.public(), valid, [user]),
            6 => (
                PublicKey(Bytes(small_order_point)),
                signature_with_point(small_order_point),
                [user],
            ),
            7 => (secret.public(), valid, [user.wrapping_add(1)]),
            8 => (secret.public(), with_order_added(valid), [user]),
            // A valid signature whose point was replaced by one of small order.
            9 => {
                let mut mixed = valid;
                mixed.0.0[..32].copy_from_slice(&small_order_point);
                (secret.public(), mixed, [user])
            }
            _ => (PublicKey(Bytes([user; 32])), valid, [user]),
        }
    }

    proptest! {
        #[test]
        fn a_batch_is_valid_if_and_only_if_all_its_signatures_are(
            cases in prop::collection::vec((0_u8..11, any::<u8>()), 0..8),
        ) {
            let mut batch = SignatureBatch::new();
            let mut all_valid = true;
            for (kind, user) in cases {
                let (key, signature, message) = signature_case(kind, user);
                let is_valid = key.verify(&message, &signature);
                prop_assert_eq!(is_valid, batch_of_one(key, &message, signature));
                all_valid &= is_valid;
                batch.queue(key, signature, &message);
            }
            prop_assert_eq!(batch.verify(), all_valid);
        }
    }
}
