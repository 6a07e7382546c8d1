//! What memory knows about the blocks of a run: where each begins, and a Bloom filter of its names
//! (Bloom 1970). With them, a lookup reads one page in all, instead of two of every run.
//!
//! They are made while a run is written, and are not stored. Runs from before a restart have none.

use std::collections::BTreeMap;
use std::hash::BuildHasher as _;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use foldhash::quality::FixedState;
use synod_machine::Bytes;

/// Longer runs get no summary, which would take more than 6 MB. They are few, and searched last.
pub(super) const BLOCKS_MAX: u64 = 1 << 16;
/// A block of UTXOs has 50 to 120 names, so that 1 to 14 % of all others pass its filter.
const FILTER_BITS: usize = 512;
const BITS_PER_NAME: usize = 4;

/// The summaries of a tree's runs, by their numbers.
#[derive(Debug, Default)]
pub(in crate::store) struct Summaries<const N: usize>(Mutex<BTreeMap<u32, Arc<Summary<N>>>>);

impl<const N: usize> Summaries<N> {
    pub(super) fn get(&self, run: u32) -> Option<Arc<Summary<N>>> {
        self.all().get(&run).cloned()
    }

    /// Notes that a new run has taken the place of others.
    pub(super) fn replace(&self, merged: &[u32], run: u32, summary: Option<Summary<N>>) {
        let mut all = self.all();
        all.retain(|number, _| *number != run && !merged.contains(number));
        all.extend(summary.map(|summary| (run, Arc::new(summary))));
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<u32, Arc<Summary<N>>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The summary of one run.
#[derive(Debug, Default)]
pub(super) struct Summary<const N: usize> {
    first_names: Vec<Bytes<N>>,
    filters: Vec<[u8; FILTER_BITS / 8]>,
}

impl<const N: usize> Summary<N> {
    /// Adds the run's next name.
    pub(super) fn push(&mut self, name: &[u8; N], begins_block: bool) {
        if begins_block {
            self.first_names.push(Bytes(*name));
            self.filters.push([0; FILTER_BITS / 8]);
        }
        let filter = self.filters.last_mut().expect("the first name begins a block");
        bits(name).into_iter().for_each(|bit| filter[bit / 8] |= 1 << (bit % 8));
    }

    /// The first name of the block that may have `name`. `None` if the run certainly lacks it.
    pub(super) fn block_of(&self, name: &[u8; N]) -> Option<&[u8; N]> {
        let after = self.first_names.partition_point(|first| *first <= Bytes(*name));
        let block = after.checked_sub(1)?;
        let is_set = |bit: usize| self.filters[block][bit / 8] & 1 << (bit % 8) != 0;
        bits(name).into_iter().all(is_set).then(|| &self.first_names[block].0)
    }
}

fn bits(name: &[u8]) -> [usize; BITS_PER_NAME] {
    let hash = FixedState::default().hash_one(name);
    std::array::from_fn(|index| (hash >> (16 * index)) as usize % FILTER_BITS)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(number: u32) -> [u8; 32] {
        let mut name = [7; 32];
        name[28..].copy_from_slice(&number.to_be_bytes());
        name
    }

    #[test]
    fn a_summary_finds_the_block_of_every_name_and_rules_out_most_others() {
        let mut summary = Summary::default();
        let even = (100..10_100).step_by(2);
        even.clone().for_each(|number| summary.push(&name(number), number % 100 == 0));
        for number in even.clone() {
            assert_eq!(summary.block_of(&name(number)), Some(&name(number / 100 * 100)));
        }
        assert_eq!(summary.block_of(&name(99)), None);
        let passed = even.filter(|number| summary.block_of(&name(number + 1)).is_some()).count();
        assert!(passed < 150, "{passed} of 5,000 absent names pass the filters");
    }
}
