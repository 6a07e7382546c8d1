//! Provider records: entries that tell how to reach a peer that shares something under their key.
//!
//! Replicas pass records on, so the publisher signs each one, together with the key and the time of
//! its publication. That time is the entry's version. No other peer can therefore replace a record,
//! move it to another key, or make it last longer or shorter. Records are not withdrawn: they
//! expire.

use alloc::boxed::Box;
use core::time::Duration;

use ed25519_dalek::{Signature, Signer, SigningKey, VerifyingKey};
use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Time, Wire, wire};

use super::{ENTRY_BYTES_MAX, Entry, Id};
use crate::Contact;

/// The time after its publication at which a provider record expires. IPFS has 48 hours, but peers
/// of a busy chain publish several records a second.
pub const PROVIDER_LIFETIME: Duration = Duration::from_secs(30 * 60);
/// The interval at which a provider record is published again. The rest of its lifetime allows for
/// a slow clock.
pub const PROVIDER_INTERVAL: Duration = Duration::from_secs(20 * 60);
/// How far the clock of a publisher may be ahead. Later records are not stored.
const CLOCK_LEAD_MAX: Duration = Duration::from_secs(10 * 60);

/// A peer's secret key, with which it signs provider records for one network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProviderKey {
    secret: SigningKey,
    network: Bytes<32>,
}

impl ProviderKey {
    /// Creates the key from the 32 secret bytes of an ed25519 key. `network` is the same for all
    /// peers of a network.
    pub fn new(secret: &[u8; 32], network: Bytes<32>) -> Self {
        Self { secret: SigningKey::from_bytes(secret), network }
    }

    /// Returns the public key.
    pub fn identity(&self) -> crate::Identity {
        crate::Identity(Bytes(self.secret.verifying_key().to_bytes()))
    }
}

/// How a peer makes and checks provider records. Without a key it neither signs nor checks
/// signatures.
#[derive(Clone, Debug, Default)]
pub(crate) struct ProviderRules(pub(crate) Option<Box<ProviderKey>>);

/// The value of a provider record.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct SignedContact(Contact, Bytes<64>);

impl Wire for SignedContact {
    const BYTES_MAX: usize = ENTRY_BYTES_MAX;

    fn kind(&self) -> &'static str {
        "provider"
    }
}

impl ProviderRules {
    /// Returns this peer's record under a key, published now.
    pub(crate) fn publish(&self, now: Time, key: Id, contact: &Contact) -> Entry {
        let sign = |own: &ProviderKey| {
            own.secret.sign(&signed_bytes(own.network, key, now.0, contact)).to_bytes()
        };
        let value = wire::encode(&SignedContact(
            contact.clone(),
            self.0.as_ref().map_or(Bytes::ZERO, |own| Bytes(sign(own))),
        ));
        Entry { publisher: contact.identity.id(), version: now.0, value }
    }

    /// Whether the entry is a provider record that its publisher made for this key.
    pub(crate) fn is_genuine(&self, key: Id, entry: &Entry) -> bool {
        let Ok(SignedContact(contact, signature)) = wire::decode(&entry.value) else {
            return false;
        };
        let is_signed = |own: &ProviderKey| {
            let bytes = signed_bytes(own.network, key, entry.version, &contact);
            let publisher = VerifyingKey::from_bytes(&contact.identity.0.0);
            publisher
                .and_then(|key| key.verify_strict(&bytes, &Signature::from_bytes(&signature.0)))
                .is_ok()
        };
        contact.identity.id() == entry.publisher && self.0.as_deref().is_none_or(is_signed)
    }
}

/// Returns when a provider record expires, or `None` if it has expired or is dated too far ahead.
/// Neither is a fault of its sender, whose clock may differ.
pub(crate) fn provider_expiry(now: Time, entry: &Entry) -> Option<Time> {
    let published_at = Time(entry.version);
    (published_at <= now + CLOCK_LEAD_MAX)
        .then(|| published_at + PROVIDER_LIFETIME)
        .filter(|at| *at > now)
}

/// Returns the peer that a provider record names.
pub(crate) fn provider_of(entry: &Entry) -> Option<Contact> {
    wire::decode(&entry.value).ok().map(|SignedContact(contact, _)| contact)
}

fn signed_bytes(
    network: Bytes<32>,
    key: Id,
    version: u64,
    contact: &Contact,
) -> alloc::vec::Vec<u8> {
    wire::encode(&("provider record", network, key, version, contact))
}
