//! What a header carries: attestations and slashings. They are not in the block's body, so that a
//! chain of headers proves which blocks are final.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{Header, Payload, PublicKey, Signature, ValidatorId, seal_of};

use crate::attestation::{Attestation, AttestationData, Slashing};
use crate::schedule::Schedule;
use crate::state::State;

/// The specification's `MAX_ATTESTER_SLASHINGS`.
pub(crate) const SLASHINGS_MAX: usize = 2;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Seal {
    pub(crate) aggregates: Vec<Aggregate>,
    pub(crate) slashings: Vec<Slashing>,
}

/// Attestations with the same data, in the order of the validators.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Aggregate {
    pub(crate) data: AttestationData,
    #[serde(serialize_with = "Payload::serialize_signatures")]
    pub(crate) votes: Vec<(ValidatorId, Signature)>,
}

impl Seal {
    /// The seal of a header. That of an era's first block is empty.
    pub(crate) fn of(header: &Header) -> Self {
        seal_of(header).unwrap_or_default()
    }

    pub(crate) fn attestations(&self) -> impl Iterator<Item = Attestation> {
        self.aggregates.iter().flat_map(|Aggregate { data, votes }| {
            votes.iter().map(|&(by, signature)| Attestation { data: *data, by, signature })
        })
    }

    /// The attestations, and those in the slashings.
    pub(crate) fn all_signed(&self) -> impl Iterator<Item = Attestation> {
        self.attestations().chain(self.slashings.iter().flat_map(|slashing| slashing.0))
    }

    /// Whether a block may have this seal, apart from its signatures. `state` is that of the
    /// parent, advanced to the block's slot.
    pub(crate) fn fits(&self, state: &State) -> bool {
        let mut slashed = state.slashed;
        let is_new_offence = |it: &Slashing| it.is_offence() && slashed.insert(it.offender());
        let is_valid = |Aggregate { data, votes }: &Aggregate| {
            let committee = state.schedule.committee(data.slot);
            state.may_include(data)
                && !votes.is_empty()
                && votes.is_sorted_by(|one, next| one.0 < next.0)
                && votes.iter().all(|(by, _)| committee.contains(by))
        };
        self.slashings.len() <= SLASHINGS_MAX
            && self.slashings.iter().all(is_new_offence)
            && self.aggregates.iter().all(is_valid)
    }

    pub(crate) fn is_signed(&self, schedule: &Schedule, keys: &[PublicKey]) -> bool {
        self.all_signed().all(|Attestation { data, by, signature }| {
            let key = keys.get(usize::from(by.0));
            key.is_some_and(|key| key.verify(data.digest(schedule).as_slice(), &signature))
        })
    }
}
