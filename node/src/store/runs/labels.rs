//! A secondary index of each run: the blocks that have records with a given label, such as the
//! UTXOs of one owner.
//!
//! The first search that meets a run makes its index, in memory. Runs never change, so an index
//! stays right as long as its run exists, and writers do nothing for it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use redb::ReadableTable as _;

use super::{Run, StoreError, storage, take_entry};

/// A hash of what records are searched by. A collision only costs the read of a block.
pub(in crate::store) type Label = u32;

/// Returns the label of an entry, given its name and its record.
type LabelOf<const N: usize> = fn(&[u8; N], &[u8]) -> Result<Label, StoreError>;

/// The indexes of a tree's runs.
#[derive(Debug)]
pub(in crate::store) struct Labels<const N: usize> {
    label_of: LabelOf<N>,
    by_run: Mutex<BTreeMap<u32, Arc<RunLabels<N>>>>,
}

impl<const N: usize> Labels<N> {
    pub(in crate::store) fn new(label_of: LabelOf<N>) -> Self {
        Self { label_of, by_run: Mutex::default() }
    }

    /// The index of each run. `runs` are all runs of one moment, the newest first.
    pub(super) fn of(&self, runs: &[Run<N>]) -> Result<Vec<Arc<RunLabels<N>>>, StoreError> {
        // Other searches wait, because they need the same indexes.
        let mut by_run = self.by_run.lock().unwrap_or_else(PoisonError::into_inner);
        let newest = runs.first().map(|run| run.number);
        by_run.retain(|number, _| {
            Some(*number) > newest || runs.iter().any(|run| run.number == *number)
        });
        let mut indexes = Vec::new();
        for run in runs {
            let index = match by_run.get(&run.number) {
                Some(index) => Arc::clone(index),
                None => Arc::new(RunLabels::read(run, self.label_of)?),
            };
            by_run.insert(run.number, Arc::clone(&index));
            indexes.push(index);
        }
        Ok(indexes)
    }
}

/// The index of one run.
#[derive(Debug, Default)]
pub(super) struct RunLabels<const N: usize> {
    /// The first name of each indexed block.
    indexed: Vec<[u8; N]>,
    /// Each label with each position in `indexed` at which it occurs, sorted.
    pairs: Vec<(Label, u32)>,
    /// The first names of the blocks beyond [`PAIRS_MAX`], which every search reads.
    others: Vec<[u8; N]>,
}

impl<const N: usize> RunLabels<N> {
    /// The first names of the blocks that may have records with this label.
    pub(super) fn blocks(&self, label: Label) -> impl Iterator<Item = &[u8; N]> {
        let first = self.pairs.partition_point(|(other, _)| *other < label);
        let pairs = self.pairs[first..].iter().take_while(move |(other, _)| *other == label);
        pairs.map(|(_, block)| &self.indexed[*block as usize]).chain(&self.others)
    }

    fn read(run: &Run<N>, label_of: LabelOf<N>) -> Result<Self, StoreError> {
        let mut index = Self::default();
        for (position, block) in (0..).zip(run.blocks.iter().map_err(storage)?) {
            let (first_name, block) = block.map_err(storage)?;
            if index.pairs.len() >= PAIRS_MAX {
                index.others.push(*first_name.value());
                continue;
            }
            index.indexed.push(*first_name.value());
            let start = index.pairs.len();
            let mut entries = block.value();
            while let Some((name, record)) = take_entry(&mut entries)? {
                if record.is_empty() {
                    continue;
                }
                let pair = (label_of(name, record)?, position);
                if !index.pairs[start..].contains(&pair) {
                    index.pairs.push(pair);
                }
            }
        }
        index.pairs.sort_unstable();
        index.pairs.shrink_to_fit();
        Ok(index)
    }
}

/// The index of a run ends with the block in which it reaches this many pairs, which take 32 MiB.
const PAIRS_MAX: usize = if cfg!(test) { 64 } else { 1 << 22 };
