//! Step tests of the rules, which need no replica and no signatures, and simulated networks.

mod finality;
mod fork_choice;
mod networks;
mod seals;
mod siblings;

use core::ops::{Range, RangeInclusive};

use synod_consensus::engine::{Bytes, Signature, Stakes};

use super::*;
use crate::attestation::Attestation;

/// One node's store and pool. A block is named by its slot, which is also the order of the ids.
struct Steps {
    store: Store,
    pool: Pool,
}

impl Steps {
    fn new(validators: usize, epoch_slots: u64) -> Self {
        Self::with(&alloc::vec![1; validators], GasperParams { epoch_slots, ..Default::default() })
    }

    fn with(stakes: &[u64], params: GasperParams) -> Self {
        let schedule = Schedule {
            params,
            stakes: Stakes::new(stakes).expect("the stakes are valid"),
            validators: stakes.len() as u8,
            slot_time: Duration::from_secs(12),
            start: Time::ZERO,
            domain: Bytes([7; 32]),
        };
        let first = Arc::new(State::first(schedule, id(0)));
        Self { store: Store::new(first, &Votes::default()), pool: Pool::new(stakes.len()) }
    }

    fn state(&self, block: u64) -> Arc<State> {
        Arc::clone(self.store.state(&id(block)).expect("the block is in the store"))
    }

    fn head(&self) -> u64 {
        self.store.state(&self.store.head()).expect("the head is in the store").slot
    }

    /// Adds a block with the pool's attestations. It is timely if this is its slot.
    fn block(&mut self, slot: u64, parent: u64) -> bool {
        let state = self.state(parent).advanced(slot);
        let seal = self.pool.seal(&state);
        assert!(seal.fits(&state));
        let state = Arc::new(state.with_block(id(slot), &seal));
        self.store.on_block(&id(parent), state, slot == self.store.slot)
    }

    /// The attestations of a slot's committee for a block.
    fn attestations(&self, slot: u64, block: u64) -> Vec<Attestation> {
        let data = self.state(block).attestation_data(slot);
        let committee = self.store.schedule.committee(slot).into_iter();
        committee.map(|by| Attestation { data, by, signature: Signature::NONE }).collect()
    }

    /// Gives the store the votes of these members of a slot's committee.
    fn vote(&mut self, slot: u64, members: Range<usize>, block: u64) {
        for attestation in &self.attestations(slot, block)[members] {
            assert!(self.store.on_attestation(attestation.by, &attestation.data));
        }
    }

    /// Adds a block in each slot, to which the first `online` validators attest in later blocks.
    fn grow(&mut self, slots: RangeInclusive<u64>, online: u8) {
        for slot in slots {
            self.store.on_tick(slot);
            assert!(self.block(slot, self.head()));
            for attestation in self.attestations(slot, slot) {
                if attestation.by.0 < online {
                    assert_eq!(self.hold(attestation), None);
                }
            }
        }
    }

    fn hold(&mut self, attestation: Attestation) -> Option<attestation::Slashing> {
        self.pool.add(Arc::new(Gossiped::new(attestation)))
    }
}

fn id(slot: u64) -> BlockId {
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&slot.to_be_bytes());
    BlockId(Bytes(bytes))
}
