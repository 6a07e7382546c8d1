//! A log-structured merge tree (O'Neil et al. 1996) inside the store's file, for the UTXOs and the
//! index of transactions.
//!
//! Both are sorted by hashes, so a commit changes them all over. A B-tree would rewrite a page for
//! each change, and need twice the space meanwhile. So the changes of a commit become a *run*: a
//! table of sorted blocks. Four runs of a size are merged into one, so there are few, and each
//! entry is rewritten a few times only. An entry is a name, the length of its record in one byte,
//! and the record. Of several entries with one name, that of the newest run counts.

mod labels;
mod summary;

use std::iter;
use std::sync::Arc;

use redb::{
    ReadOnlyTable, ReadTransaction, ReadableTable, ReadableTableMetadata as _, Table,
    TableDefinition, WriteTransaction,
};
use synod_machine::Bytes;

pub(super) use self::labels::{Label, Labels};
pub(super) use self::summary::Summaries;
use self::summary::Summary;
use super::identity::META;
use super::{StoreError, storage};

/// Where a tree lies in the store. Its names have `N` bytes.
#[derive(Debug)]
pub(super) struct MergeTree<const N: usize> {
    /// The name of a run's table, without the run's number.
    pub(super) table: &'static str,
    /// The entry of the table `meta` with the numbers of all runs, the newest first.
    pub(super) meta: &'static str,
    /// A run with this many blocks is merged no more.
    pub(super) full_run_blocks: u64,
    /// `None` if single names are seldom looked up.
    pub(super) summaries: Option<Summaries<N>>,
}

struct Run<const N: usize> {
    /// Newer runs have higher numbers, and none is used twice.
    number: u32,
    /// Each under the name of its first entry.
    blocks: ReadOnlyTable<&'static [u8; N], &'static [u8]>,
    summary: Option<Arc<Summary<N>>>,
}

type RunTable<'a, const N: usize> = Table<'a, &'static [u8; N], &'static [u8]>;
/// A name and its record.
type Entry<'a, const N: usize> = (&'a [u8; N], &'a [u8]);
type OwnedEntry<const N: usize> = ([u8; N], Vec<u8>);

/// The maximum length of a block. A page of 4,096 bytes has room for one.
const BLOCK_BYTES_MAX: usize = 4_000;
/// The number of runs of one tier that are merged, and the ratio between the sizes of two tiers.
const FAN_IN: usize = 4;

/// The runs of a tree at the time of a transaction, the newest first.
pub(super) struct Runs<const N: usize>(Vec<Run<N>>);

impl<const N: usize> Runs<N> {
    /// The record with this name.
    pub(super) fn get(&self, name: &[u8; N]) -> Result<Option<Vec<u8>>, StoreError> {
        let entry = find(&self.0, name)?;
        Ok(entry.filter(|record| !record.is_empty()))
    }

    /// Passes the entries from `first` on to `visit`, one run after the other and each in order.
    /// `visit` returns whether it wants more of the current run.
    pub(super) fn scan(
        &self,
        first: &[u8; N],
        mut visit: impl FnMut(&[u8; N], &[u8]) -> Result<bool, StoreError>,
    ) -> Result<(), StoreError> {
        'runs: for Run { blocks: run, .. } in &self.0 {
            let before = run.range::<&[u8; N]>(..first).map_err(storage)?.next_back();
            for block in before.into_iter().chain(run.range::<&[u8; N]>(first..).map_err(storage)?)
            {
                let (_, block) = block.map_err(storage)?;
                let mut entries = block.value();
                while let Some((name, record)) = take_entry(&mut entries)? {
                    if name >= first && !visit(name, record)? {
                        continue 'runs;
                    }
                }
            }
        }
        Ok(())
    }

    /// The number of entries in all runs, if all records have this length. All blocks of a run but
    /// the last are full.
    pub(super) fn entry_count(&self, record_bytes: usize) -> Result<u64, StoreError> {
        let entries_in = |bytes: usize| (bytes / (N + 1 + record_bytes)) as u64;
        let mut count = 0;
        for Run { blocks: run, .. } in &self.0 {
            let Some((_, last)) = run.last().map_err(storage)? else { continue };
            count += (run.len().map_err(storage)? - 1) * entries_in(BLOCK_BYTES_MAX)
                + entries_in(last.value().len());
        }
        Ok(count)
    }

    /// The records that `is_wanted`, which only sees their bytes, in no particular order. Only the
    /// blocks in which `label` occurs are searched.
    pub(super) fn find_all(
        &self,
        labels: &Labels<N>,
        label: Label,
        is_wanted: impl Fn(&[u8]) -> bool,
    ) -> Result<Vec<OwnedEntry<N>>, StoreError> {
        let mut found = Vec::new();
        for (age, (run, index)) in self.0.iter().zip(labels.of(&self.0)?).enumerate() {
            for first_name in index.blocks(label) {
                let block = run.blocks.get(first_name).map_err(storage)?;
                let block =
                    block.ok_or_else(|| StoreError::Corrupt("a run has lost a block".into()))?;
                let mut entries = block.value();
                while let Some((name, record)) = take_entry(&mut entries)? {
                    if !record.is_empty()
                        && is_wanted(record)
                        && find(&self.0[..age], name)?.is_none()
                    {
                        found.push((*name, record.to_vec()));
                    }
                }
            }
        }
        Ok(found)
    }
}

impl<const N: usize> MergeTree<N> {
    /// Opens the runs for reading.
    pub(super) fn open(&self, transaction: &ReadTransaction) -> Result<Runs<N>, StoreError> {
        let meta = transaction.open_table(META).map_err(storage)?;
        let open = |run| {
            let blocks = transaction.open_table(definition(&self.table_name(run)));
            let summary = self.summaries.as_ref().and_then(|summaries| summaries.get(run));
            blocks.map(|blocks| Run { number: run, blocks, summary }).map_err(storage)
        };
        Ok(Runs(self.run_numbers(&meta)?.into_iter().map(open).collect::<Result<_, _>>()?))
    }

    /// Adds a run with these changes, if there are any. They are sorted by name, and no name comes
    /// twice. An empty record deletes its name.
    pub(super) fn write(
        &self,
        transaction: &WriteTransaction,
        changes: &[([u8; N], impl AsRef<[u8]>)],
    ) -> Result<(), StoreError> {
        if changes.is_empty() {
            return Ok(());
        }
        let mut block = Vec::new();
        changes.iter().for_each(|(name, record)| push_entry(&mut block, name, record.as_ref()));
        self.write_blocks(transaction, block.len().div_ceil(BLOCK_BYTES_MAX), iter::once(Ok(block)))
    }

    /// Adds a run with the entries of `blocks`, which are sorted and about as long as `block_count`
    /// full blocks.
    pub(super) fn write_blocks(
        &self,
        transaction: &WriteTransaction,
        block_count: usize,
        blocks: impl Iterator<Item = Result<Vec<u8>, StoreError>>,
    ) -> Result<(), StoreError> {
        let runs = self.run_numbers(&transaction.open_table(META).map_err(storage)?)?;
        let mut merged: Vec<RunTable<'_, N>> = Vec::new();
        let mut lengths = Vec::new();
        for run in &runs {
            let table =
                transaction.open_table(definition(&self.table_name(*run))).map_err(storage)?;
            let len = table.len().map_err(storage)?;
            if len >= self.full_run_blocks {
                break;
            }
            lengths.push(len);
            merged.push(table);
        }
        merged.truncate(runs_to_merge(block_count as u64, &lengths));
        let size = block_count as u64 + lengths[..merged.len()].iter().sum::<u64>();
        let has_summary = self.summaries.is_some() && size <= summary::BLOCKS_MAX;
        let new_run = runs.iter().max().map_or(0, |last| last + 1);
        let table =
            transaction.open_table(definition::<N>(&self.table_name(new_run))).map_err(storage)?;
        let mut writer = BlockWriter {
            table,
            block: Vec::new(),
            is_oldest: merged.len() == runs.len(),
            summary: has_summary.then(Summary::default),
        };
        let mut sources = vec![Source::new(Box::new(blocks))?];
        for run in &merged {
            let blocks = run.iter().map_err(storage)?;
            sources.push(Source::new(Box::new(
                blocks.map(|block| Ok(block.map_err(storage)?.1.value().to_vec())),
            ))?);
        }
        merge(&mut sources, &mut writer)?;
        if let Some(summaries) = &self.summaries {
            summaries.replace(&runs[..merged.len()], new_run, writer.summary.take());
        }
        drop((sources, writer));
        let merged_count = merged.len();
        drop(merged);
        for run in &runs[..merged_count] {
            transaction.delete_table(definition::<N>(&self.table_name(*run))).map_err(storage)?;
        }
        let runs = iter::once(&new_run).chain(&runs[merged_count..]);
        let numbers: Vec<u8> = runs.flat_map(|run| run.to_le_bytes()).collect();
        let mut meta = transaction.open_table(META).map_err(storage)?;
        meta.insert(self.meta, numbers.as_slice()).map_err(storage)?;
        Ok(())
    }

    fn table_name(&self, run: u32) -> String {
        format!("{}-{run}", self.table)
    }

    /// The numbers of all runs, the newest first.
    fn run_numbers(
        &self,
        meta: &impl ReadableTable<&'static str, &'static [u8]>,
    ) -> Result<Vec<u32>, StoreError> {
        let numbers = meta.get(self.meta).map_err(storage)?;
        let numbers = numbers.as_ref().map_or(&[][..], |numbers| numbers.value());
        Ok(numbers.as_chunks().0.iter().map(|run| u32::from_le_bytes(*run)).collect())
    }
}

/// How many of the newest runs, which have these lengths, are merged with a new run of `size`
/// blocks. The result of a merge may fill the next tier, which is then merged in the same pass.
fn runs_to_merge(mut size: u64, lengths: &[u64]) -> usize {
    let tier = |blocks: u64| blocks.max(1).ilog(FAN_IN as u64);
    let mut count = 0;
    loop {
        let rest = &lengths[count..];
        let similar = rest.iter().take_while(|len| tier(**len) <= tier(size)).count();
        if similar + 1 < FAN_IN {
            return count;
        }
        size += rest[..similar].iter().sum::<u64>();
        count += similar;
    }
}

/// Appends an entry to a block.
pub(super) fn push_entry(block: &mut Vec<u8>, name: &[u8], record: &[u8]) {
    block.extend_from_slice(name);
    block.push(u8::try_from(record.len()).expect("the records in runs are short"));
    block.extend_from_slice(record);
}

/// Takes the first entry off a block.
#[inline]
fn take_entry<'a, const N: usize>(
    block: &mut &'a [u8],
) -> Result<Option<Entry<'a, N>>, StoreError> {
    if block.is_empty() {
        return Ok(None);
    }
    let damage = || StoreError::Corrupt("a block of a run ends within an entry".into());
    let (name, rest) = block.split_first_chunk().ok_or_else(damage)?;
    let (len, rest) = rest.split_first().ok_or_else(damage)?;
    let (record, rest) = rest.split_at_checked(usize::from(*len)).ok_or_else(damage)?;
    *block = rest;
    Ok(Some((name, record)))
}

/// The record of `name` in the newest of the `runs` that has one. It is empty if the name was
/// deleted.
fn find<const N: usize>(runs: &[Run<N>], name: &[u8; N]) -> Result<Option<Vec<u8>>, StoreError> {
    for run in runs {
        let block = match run.summary.as_ref().map(|summary| summary.block_of(name)) {
            Some(Some(first)) => run.blocks.get(first).map_err(storage)?,
            Some(None) => None,
            None => {
                let last = run.blocks.range::<&[u8; N]>(..=name).map_err(storage)?.next_back();
                last.transpose().map_err(storage)?.map(|(_, block)| block)
            }
        };
        let Some(block) = block else { continue };
        let mut entries = block.value();
        while let Some((found, record)) = take_entry(&mut entries)? {
            if found == name {
                return Ok(Some(record.to_vec()));
            }
        }
    }
    Ok(None)
}

/// Writes each name of the sources once, in order. Of several entries, that of the first source
/// counts.
fn merge<const N: usize>(
    sources: &mut [Source<'_, N>],
    writer: &mut BlockWriter<'_, N>,
) -> Result<(), StoreError> {
    let lowest = |sources: &[Source<'_, N>]| {
        sources.iter().filter_map(Source::name).map(|name| Bytes(*name)).min()
    };
    while let Some(Bytes(name)) = lowest(sources) {
        let mut is_written = false;
        for source in sources.iter_mut().filter(|source| source.name() == Some(&name)) {
            if !std::mem::replace(&mut is_written, true) {
                writer.push(&name, source.record())?;
            }
            source.advance()?;
        }
    }
    writer.flush()
}

/// The entries of a run that is being merged.
struct Source<'a, const N: usize> {
    blocks: Box<dyn Iterator<Item = Result<Vec<u8>, StoreError>> + 'a>,
    block: Vec<u8>,
    /// Where the current entry begins in `block`, and where the next one does. Equal after the last
    /// entry.
    entry: std::ops::Range<usize>,
}

impl<'a, const N: usize> Source<'a, N> {
    fn new(
        blocks: Box<dyn Iterator<Item = Result<Vec<u8>, StoreError>> + 'a>,
    ) -> Result<Self, StoreError> {
        let mut source = Self { blocks, block: Vec::new(), entry: 0..0 };
        source.advance()?;
        Ok(source)
    }

    /// The name of the current entry. `None` after the last one.
    fn name(&self) -> Option<&[u8; N]> {
        self.block[self.entry.clone()].first_chunk()
    }

    fn record(&self) -> &[u8] {
        &self.block[self.entry.clone()][N + 1..]
    }

    fn advance(&mut self) -> Result<(), StoreError> {
        while self.entry.end == self.block.len() {
            let Some(block) = self.blocks.next() else {
                self.entry.start = self.entry.end;
                return Ok(());
            };
            self.block = block?;
            self.entry = 0..0;
        }
        let start = self.entry.end;
        let mut rest = &self.block[start..];
        take_entry::<N>(&mut rest)?;
        self.entry = start..self.block.len() - rest.len();
        Ok(())
    }
}

/// Writes the blocks of a new run.
struct BlockWriter<'a, const N: usize> {
    table: RunTable<'a, N>,
    block: Vec<u8>,
    /// Whether no run is older, so that deleted names need no entry.
    is_oldest: bool,
    summary: Option<Summary<N>>,
}

impl<const N: usize> BlockWriter<'_, N> {
    fn push(&mut self, name: &[u8; N], record: &[u8]) -> Result<(), StoreError> {
        if record.is_empty() && self.is_oldest {
            return Ok(());
        }
        if self.block.len() + N + 1 + record.len() > BLOCK_BYTES_MAX {
            self.flush()?;
        }
        if let Some(summary) = &mut self.summary {
            summary.push(name, self.block.is_empty());
        }
        push_entry(&mut self.block, name, record);
        Ok(())
    }

    fn flush(&mut self) -> Result<(), StoreError> {
        if let Some(first) = self.block.first_chunk::<N>() {
            self.table.insert(first, self.block.as_slice()).map_err(storage)?;
            self.block.clear();
        }
        Ok(())
    }
}

const fn definition<const N: usize>(
    name: &str,
) -> TableDefinition<'_, &'static [u8; N], &'static [u8]> {
    TableDefinition::new(name)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use redb::ReadableDatabase as _;
    use redb::backends::InMemoryBackend;
    use synod_machine::Rng;

    use super::*;

    fn tree(full_run_blocks: u64) -> MergeTree<32> {
        let summaries = Some(Summaries::default());
        MergeTree { table: "test", meta: "test_runs", full_run_blocks, summaries }
    }

    fn name(rng: &mut Rng) -> [u8; 32] {
        let mut name = [0; 32];
        name[0] = rng.below(256) as u8;
        name[31] = rng.below(16) as u8;
        name
    }

    #[test]
    fn runs_behave_like_an_ordered_map_and_stay_few() {
        let mut rng = Rng::new(1, 0, "coins");
        let database = redb::Builder::new()
            .create_with_backend(InMemoryBackend::new())
            .expect("a new database");
        let mut model: BTreeMap<[u8; 32], Vec<u8>> = BTreeMap::new();
        let mut tree = tree(u64::MAX);
        let labels = Labels::new(|_, record| Ok(Label::from(record[0] % 3)));
        for round in 0..300 {
            if round % 70 == 0 {
                // A restart loses them.
                tree.summaries = Some(Summaries::default());
            }
            let mut changes: BTreeMap<[u8; 32], Vec<u8>> = BTreeMap::new();
            for _ in 0..1 + rng.below(if round % 50 == 0 { 2_000 } else { 60 }) {
                let len = if rng.below(3) == 0 { 0 } else { 1 + rng.below(60) as usize };
                changes.insert(name(&mut rng), vec![round as u8; len]);
            }
            let transaction = database.begin_write().expect("a transaction");
            tree.write(&transaction, &Vec::from_iter(changes.clone()))
                .expect("the changes are written");
            transaction.commit().expect("committed");
            model.extend(changes);
            model.retain(|_, record| !record.is_empty());
            let runs = tree.open(&database.begin_read().expect("a transaction")).expect("readable");
            assert!(runs.0.len() <= 12, "{} runs after {round} rounds", runs.0.len());
            for name in (0..50).map(|_| name(&mut rng)) {
                assert_eq!(
                    runs.get(&name).expect("readable"),
                    model.get(&name).cloned(),
                    "round {round}"
                );
            }
            let search = |label: u8| {
                let is_wanted = |record: &[u8]| record[0] % 3 == label;
                runs.find_all(&labels, label.into(), is_wanted).expect("readable")
            };
            let found: BTreeMap<_, _> = (0..3).flat_map(search).collect();
            assert!(
                found == model,
                "round {round}: {} coins, expected {}",
                found.len(),
                model.len()
            );
        }
        assert!(model.len() > 1_000, "{} coins", model.len());
    }

    #[test]
    fn a_search_reads_the_blocks_with_its_label_and_those_beyond_the_index() {
        // A block has room for 17 of these entries, and the index for four such blocks.
        for (count, expected) in [(68, 17), (70, 19)] {
            let tree = tree(u64::MAX);
            let database = redb::Builder::new()
                .create_with_backend(InMemoryBackend::new())
                .expect("a new database");
            let transaction = database.begin_write().expect("a transaction");
            let entries: Vec<_> = (0..count).map(|name| ([name; 32], [name; 200])).collect();
            tree.write(&transaction, &entries).expect("the entries are written");
            transaction.commit().expect("committed");
            let runs = tree.open(&database.begin_read().expect("a transaction")).expect("readable");
            let labels = Labels::new(|_, record| Ok(record[0].into()));
            let read = runs.find_all(&labels, 20, |_| true).expect("readable");
            assert_eq!((read[0].0, read.len()), ([17; 32], expected));
        }
    }

    #[test]
    fn four_runs_of_a_tier_are_merged_and_may_fill_the_next_one() {
        assert_eq!(runs_to_merge(1, &[1, 1, 4, 4, 4]), 0);
        assert_eq!(runs_to_merge(1, &[1, 1, 1, 4, 4, 16]), 3);
        assert_eq!(runs_to_merge(1, &[1, 1, 1, 4, 4, 4, 16]), 6);
        assert_eq!(runs_to_merge(20, &[1, 4, 0, 64]), 3);
    }

    #[test]
    fn a_full_run_is_merged_no_more() {
        let tree = tree(4);
        let database = redb::Builder::new()
            .create_with_backend(InMemoryBackend::new())
            .expect("a new database");
        let transaction = database.begin_write().expect("a transaction");
        // A block has room for 17 of these entries.
        for name in 0..200 {
            tree.write(&transaction, &[([name; 32], [7; 200])]).expect("the entry is written");
        }
        transaction.commit().expect("committed");
        let runs = tree.open(&database.begin_read().expect("a transaction")).expect("readable");
        let lengths: Vec<u64> =
            runs.0.iter().map(|run| run.blocks.len().expect("readable")).collect();
        assert!(lengths.len() <= 6 && lengths.iter().all(|len| *len <= 4), "{lengths:?}");
        assert_eq!(runs.entry_count(200).expect("readable"), 200);
    }

    #[test]
    fn a_damaged_block_is_an_error() {
        let mut block = Vec::new();
        push_entry(&mut block, &[1; 32], &[7; 5]);
        assert_eq!(
            take_entry(&mut &block[..]).expect("a whole entry"),
            Some((&[1; 32], &[7; 5][..]))
        );
        for len in 1..block.len() {
            assert!(
                matches!(take_entry::<32>(&mut &block[..len]), Err(StoreError::Corrupt(_))),
                "{len} bytes"
            );
        }
    }
}
