//! Key files: secret keys on disk, encrypted with a passphrase.
//!
//! Argon2id (RFC 9106) derives an encryption key from the passphrase, and XChaCha20-Poly1305
//! encrypts the secret key with it. The other fields of the file are not encrypted, but decryption
//! fails if they were modified.

use alloc::string::String;

use argon2::{Algorithm, Argon2, Params, Version};
use chacha20poly1305::aead::{Aead, Payload};
use chacha20poly1305::{KeyInit, XChaCha20Poly1305};
use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, wire};
use zeroize::Zeroizing;

use crate::{Address, PublicKey, SecretKey};

/// The cost parameters of Argon2id, the key derivation function (KDF). They also determine how much
/// it costs an attacker to try a passphrase.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KdfCost {
    /// The memory to use, in KiB.
    pub memory_kib: u32,
    /// The number of passes over the memory.
    pub passes: u32,
    /// The degree of parallelism.
    pub lanes: u32,
}

impl KdfCost {
    /// The largest accepted cost. It prevents a key file from exhausting the machine that opens it.
    pub const MAX: Self = Self { memory_kib: 1 << 20, passes: 16, lanes: 16 };

    /// Returns whether the cost is at most [`KdfCost::MAX`] and supported by Argon2.
    pub fn is_acceptable(self) -> bool {
        let is_within_max = self.memory_kib <= Self::MAX.memory_kib
            && self.passes <= Self::MAX.passes
            && self.lanes <= Self::MAX.lanes;
        is_within_max && self.params().is_some()
    }

    fn params(self) -> Option<Params> {
        Params::new(self.memory_kib, self.passes, self.lanes, Some(32)).ok()
    }
}

impl Default for KdfCost {
    /// The second recommended option of RFC 9106, section 4, for machines with little memory.
    fn default() -> Self {
        Self { memory_kib: 64 * 1024, passes: 3, lanes: 4 }
    }
}

/// An encrypted secret key, and all that is needed to decrypt it except the passphrase.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyFile {
    /// The version of the file format.
    pub version: u32,
    /// The name that the user gave the key.
    pub name: String,
    /// The address that belongs to the key.
    pub address: Address,
    /// The public key.
    pub public_key: PublicKey,
    /// The cost parameters of the key derivation.
    pub kdf: KdfCost,
    /// The salt of the key derivation.
    pub salt: Bytes<16>,
    /// The nonce of the encryption.
    pub nonce: Bytes<24>,
    /// The encrypted secret key, followed by the authentication tag.
    pub ciphertext: Bytes<48>,
}

/// Why a key file could not be decrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyFileError {
    /// The decrypted key does not belong to the address or public key in the file.
    #[error("the decrypted key has address {got}, but the file says {expected}")]
    Address {
        /// The address in the file.
        expected: Address,
        /// The address of the decrypted key.
        got: Address,
    },
    /// The cost parameters are above [`KdfCost::MAX`], or Argon2 does not support them.
    #[error(
        "key derivation cost of {} KiB, {} passes and {} lanes is out of range",
        got.memory_kib, got.passes, got.lanes
    )]
    Cost {
        /// The cost parameters in the file.
        got: KdfCost,
    },
    /// The passphrase is wrong, or the file was modified.
    #[error("wrong passphrase, or the file was modified")]
    Passphrase,
    /// This program does not support the version of the file format.
    #[error("key file has version {got}, but only version {expected} is supported")]
    Version {
        /// The supported version.
        expected: u32,
        /// The version of the file.
        got: u32,
    },
}

/// Encrypts `secret` with `passphrase`.
///
/// `salt` and `nonce` must be random and new for each file; they are arguments because this crate
/// has no source of randomness. Panics if `cost` is not acceptable ([`KdfCost::is_acceptable`]).
pub fn encrypt_key(
    secret: &SecretKey,
    name: &str,
    passphrase: &[u8],
    salt: [u8; 16],
    nonce: [u8; 24],
    cost: KdfCost,
) -> KeyFile {
    assert!(cost.is_acceptable(), "a key file with this cost could not be decrypted again");
    let mut file = KeyFile {
        version: VERSION,
        name: String::from(name),
        address: secret.address(),
        public_key: secret.public(),
        kdf: cost,
        salt: Bytes(salt),
        nonce: Bytes(nonce),
        ciphertext: Bytes([0; 48]),
    };
    let cipher = file.cipher(passphrase).expect("the cost is acceptable");
    let associated_data = file.associated_data();
    let payload = Payload { msg: &*secret.to_bytes(), aad: &associated_data };
    let ciphertext =
        cipher.encrypt(&nonce.into(), payload).expect("32 bytes are not too long to encrypt");
    file.ciphertext.0.copy_from_slice(&ciphertext);
    file
}

impl KeyFile {
    /// Decrypts the secret key with `passphrase`.
    pub fn decrypt(&self, passphrase: &[u8]) -> Result<SecretKey, KeyFileError> {
        if self.version != VERSION {
            return Err(KeyFileError::Version { expected: VERSION, got: self.version });
        }
        let cipher = self.cipher(passphrase)?;
        let associated_data = self.associated_data();
        let payload = Payload { msg: self.ciphertext.as_slice(), aad: &associated_data };
        let plain =
            cipher.decrypt(&self.nonce.0.into(), payload).map_err(|_| KeyFileError::Passphrase)?;
        let plain = Zeroizing::new(plain);
        let bytes: [u8; 32] = plain.as_slice().try_into().map_err(|_| KeyFileError::Passphrase)?;
        let secret = SecretKey::from_bytes(bytes);
        let got = secret.address();
        if got != self.address || secret.public() != self.public_key {
            return Err(KeyFileError::Address { expected: self.address, got });
        }
        Ok(secret)
    }

    fn cipher(&self, passphrase: &[u8]) -> Result<XChaCha20Poly1305, KeyFileError> {
        let cost_error = KeyFileError::Cost { got: self.kdf };
        if !self.kdf.is_acceptable() {
            return Err(cost_error);
        }
        let params = self.kdf.params().ok_or(cost_error)?;
        let mut key = Zeroizing::new([0; 32]);
        Argon2::new(Algorithm::Argon2id, Version::V0x13, params)
            .hash_password_into(passphrase, self.salt.as_slice(), &mut *key)
            .map_err(|_| KeyFileError::Passphrase)?;
        Ok(XChaCha20Poly1305::new(&(*key).into()))
    }

    /// Returns the fields that are authenticated together with the ciphertext.
    fn associated_data(&self) -> alloc::vec::Vec<u8> {
        wire::encode(&("key file", self.version, &self.name, &self.address, &self.public_key))
    }
}

/// The version of the file format that this program reads and writes.
const VERSION: u32 = 1;

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    const CHEAP: KdfCost = KdfCost { memory_kib: 8, passes: 1, lanes: 1 };

    fn file() -> KeyFile {
        encrypt_key(&SecretKey::from_bytes([7; 32]), "alice", b"secret", [1; 16], [2; 24], CHEAP)
    }

    #[test]
    fn a_key_file_is_decrypted_only_with_its_passphrase() {
        let text = serde_json::to_string(&file()).expect("a key file serialises");
        let restored: KeyFile = serde_json::from_str(&text).expect("a key file deserialises");
        assert_eq!(restored, file());
        assert_eq!(
            *restored.decrypt(b"secret").expect("the passphrase is right").to_bytes(),
            [7; 32]
        );
        assert_eq!(
            restored.decrypt(b"Secret").expect_err("the passphrase is wrong"),
            KeyFileError::Passphrase
        );
        assert!(!text.contains(&"07".repeat(32)), "the secret key must be encrypted");
    }

    #[test]
    fn a_key_file_with_any_modified_field_is_not_decrypted() {
        let changes: [fn(&mut KeyFile); 7] = [
            |file| file.name = "bob".to_string(),
            |file| file.address = SecretKey::from_bytes([8; 32]).address(),
            |file| file.public_key = SecretKey::from_bytes([8; 32]).public(),
            |file| file.kdf.passes = 2,
            |file| file.salt.0[0] ^= 1,
            |file| file.nonce.0[0] ^= 1,
            |file| file.ciphertext.0[47] ^= 1,
        ];
        for (index, change) in changes.iter().enumerate() {
            let mut changed = file();
            change(&mut changed);
            let error = changed.decrypt(b"secret").expect_err("a field was modified");
            assert_eq!(error, KeyFileError::Passphrase, "change {index}");
        }
    }

    #[test]
    fn a_key_that_does_not_belong_to_the_files_address_is_rejected() {
        // Anyone who knows the passphrase can create an authenticated file that names another
        // address.
        let mut file = file();
        file.address = SecretKey::from_bytes([8; 32]).address();
        let cipher = file.cipher(b"secret").expect("the cost is acceptable");
        let associated_data = file.associated_data();
        let payload = Payload { msg: &[7; 32], aad: &associated_data };
        let ciphertext = cipher
            .encrypt(&file.nonce.0.into(), payload)
            .expect("32 bytes are not too long to encrypt");
        file.ciphertext.0.copy_from_slice(&ciphertext);
        let got = SecretKey::from_bytes([7; 32]).address();
        let expected = KeyFileError::Address { expected: file.address, got };
        assert_eq!(file.decrypt(b"secret").expect_err("the address is wrong"), expected);
    }

    #[test]
    fn costs_out_of_range_and_unsupported_versions_are_rejected() {
        let KdfCost { memory_kib, passes, lanes } = KdfCost::MAX;
        assert!(KdfCost::MAX.is_acceptable());
        assert!(KdfCost::default().is_acceptable());
        for kdf in [
            KdfCost { memory_kib: memory_kib + 1, ..CHEAP },
            KdfCost { passes: passes + 1, ..CHEAP },
            KdfCost { lanes: lanes + 1, memory_kib, passes: 1 },
            KdfCost { passes: 0, ..CHEAP },
            KdfCost { lanes: 0, ..CHEAP },
            KdfCost { memory_kib: 7, ..CHEAP },
            KdfCost { memory_kib: u32::MAX, passes: u32::MAX, lanes: u32::MAX },
        ] {
            let file = KeyFile { kdf, ..file() };
            assert_eq!(
                file.decrypt(b"secret").expect_err("out of range"),
                KeyFileError::Cost { got: kdf }
            );
        }
        let file = KeyFile { version: 2, ..file() };
        assert_eq!(
            file.decrypt(b"secret").expect_err("the version is not supported"),
            KeyFileError::Version { expected: 1, got: 2 }
        );
    }
}
