//! The hash function of the ledger: SHA-256 over the wire encoding of a domain tag and a value.
//!
//! The tag separates domains: values of two types have different hashes even if their encodings are
//! equal. The tag does not identify the chain: a value that belongs to a chain contains the chain's
//! id.

use alloc::vec::Vec;

use serde::Serialize;
use sha2::{Digest, Sha256};
use synod_machine::{Bytes, wire};

/// Returns the SHA-256 hash of the encoding of `(domain, value)`.
pub fn digest<T: Serialize>(domain: &'static str, value: &T) -> Bytes<32> {
    // Enough for a transaction with one input and two outputs.
    let mut bytes = Vec::with_capacity(256);
    wire::encode_into(&(domain, value), &mut bytes);
    Bytes(Sha256::digest(&bytes).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_depends_on_the_domain_tag_and_on_the_value() {
        // The hashed bytes are the tag's length (03), the tag ("abc") and the number (07).
        assert_eq!(digest("abc", &7_u64), Bytes(Sha256::digest(b"\x03abc\x07").into()));
        assert_ne!(digest("abc", &7_u64), digest("abd", &7_u64));
        assert_ne!(digest("abc", &7_u64), digest("abc", &8_u64));
    }
}
