//! The recent attestations that a validator holds, to put them into blocks and to find
//! equivocators.

use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use synod_consensus::engine::{SEAL_BYTES_MAX, wire};

use crate::attestation::{Attestation, Gossiped, Slashing};
use crate::seal::{Aggregate, SLASHINGS_MAX, Seal};
use crate::state::State;

/// The attestations that are kept of each validator. Blocks can have those of two epochs, and the
/// others show surround votes.
pub(crate) const HELD_MAX: usize = 4;
/// More than the proposer's signature and the lengths in a seal take.
const RESERVED_BYTES: usize = 100;

#[derive(Debug)]
pub(crate) struct Pool {
    /// For each validator, by ascending epochs.
    held: Vec<Vec<Arc<Gossiped>>>,
    /// At most one for each validator. They stay, because the chain that has them may lose.
    slashings: Vec<Slashing>,
}

impl Pool {
    pub(crate) fn new(validators: usize) -> Self {
        Self { held: vec![Vec::new(); validators], slashings: Vec::new() }
    }

    pub(crate) fn contains(&self, attestation: &Attestation) -> bool {
        let held = self.held.get(usize::from(attestation.by.0));
        held.is_some_and(|held| held.iter().any(|it| it.attestation.data == attestation.data))
    }

    /// Adds a new attestation with a valid signature. If it contradicts another, returns both
    /// instead.
    pub(crate) fn add(&mut self, new: Arc<Gossiped>) -> Option<Slashing> {
        let held = &mut self.held[usize::from(new.attestation.by.0)];
        let slashing = held.iter().find_map(|it| Slashing::of(&it.attestation, &new.attestation));
        if slashing.is_none() {
            let slot = new.attestation.data.slot;
            held.insert(held.partition_point(|it| it.attestation.data.slot < slot), new);
            if held.len() > HELD_MAX {
                held.remove(0);
            }
        }
        slashing
    }

    pub(crate) fn add_slashing(&mut self, slashing: &Slashing) {
        if self.slashings.iter().all(|known| known.offender() != slashing.offender()) {
            self.slashings.push(*slashing);
        }
    }

    /// All attestations, in the order of the validators.
    pub(crate) fn attestations(&self) -> impl Iterator<Item = &Attestation> {
        self.held.iter().flatten().map(|it| &it.attestation)
    }

    pub(crate) fn slashings(&self) -> impl Iterator<Item = &Slashing> {
        self.slashings.iter()
    }

    /// What a chain lacks, the oldest first, as far as it fits into a seal. `state` is that of the
    /// parent, advanced to the new block's slot.
    pub(crate) fn seal(&self, state: &State) -> Seal {
        let slashings = self.slashings().filter(|it| !state.slashed.contains(it.offender()));
        let slashings: Vec<Slashing> = slashings.take(SLASHINGS_MAX).copied().collect();
        let is_lacking = |it: &&Attestation| {
            state.may_include(&it.data) && !state.has_included(it.by, it.data.target.epoch)
        };
        let mut lacking: Vec<&Attestation> = self.attestations().filter(is_lacking).collect();
        lacking.sort_by_key(|it| it.data.slot);
        let mut aggregates: Vec<Aggregate> = Vec::new();
        let mut bytes = RESERVED_BYTES + wire::encoded_len(&slashings);
        for &Attestation { data, by, signature } in lacking {
            let vote = (by, signature);
            let alone = Aggregate { data, votes: vec![vote] };
            let same = aggregates.iter_mut().find(|it| it.data == data);
            bytes +=
                if same.is_some() { wire::encoded_len(&vote) } else { wire::encoded_len(&alone) };
            if bytes > SEAL_BYTES_MAX {
                break;
            }
            match same {
                Some(aggregate) => aggregate.votes.push(vote),
                None => aggregates.push(alone),
            }
        }
        Seal { aggregates, slashings }
    }
}
