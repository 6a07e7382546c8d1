//! The signatures of a certificate in an added engine's message.

use alloc::vec::Vec;
use core::ops::Deref;

use serde::{Deserialize, Serialize};
use synod_ledger::Signature;

use crate::pbft::ValidatorId;

/// The signatures of several validators for one digest. It is encoded as a plain list. A simulation
/// can give it the size of an aggregate signature.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignatureList(Vec<(ValidatorId, Signature)>);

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
