//! The signatures of a certificate in a plugin engine's message.

use alloc::vec::Vec;
use core::ops::Deref;

use serde::{Deserialize, Serialize};
use synod_ledger::{Payload, Signature};

use super::ValidatorId;

/// The signatures of several validators for one digest. It is encoded as a plain list. A simulation
/// can give it the size of an aggregate signature, and
/// [`verify_all`](crate::engine::Context::verify_all) its price.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SignatureList(
    #[serde(serialize_with = "Payload::serialize_signatures")] Vec<(ValidatorId, Signature)>,
);

impl Deref for SignatureList {
    type Target = [(ValidatorId, Signature)];

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl FromIterator<(ValidatorId, Signature)> for SignatureList {
    fn from_iter<I: IntoIterator<Item = (ValidatorId, Signature)>>(votes: I) -> Self {
        Self(votes.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::wire;

    use super::*;

    #[test]
    fn a_list_has_the_plain_encoding_and_is_found_in_a_message() {
        for (count, certificates) in [(0, 0), (1, 0), (2, 1), (5, 1)] {
            let plain = Vec::from_iter((0..count).map(|by| (ValidatorId(by), Signature::NONE)));
            let list = SignatureList::from_iter(plain.clone());
            assert_eq!(wire::encode(&list), wire::encode(&plain));
            assert_eq!(wire::decode_value(&wire::encode(&plain)), Ok(list.clone()));
            assert_eq!(Payload::of(&(Some(list), plain)).certificates, certificates);
        }
    }
}
