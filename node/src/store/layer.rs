//! The commits that are in the log but not yet in the tables, as readers see them.
//!
//! A commit is encoded as its writes, each after a tag: a deletion is a key; a record is a key, a
//! length of four bytes and the record; an index entry is two ids and a position of four bytes.

use std::borrow::Borrow;
use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use foldhash::fast::RandomState;
use synod_consensus::Record as ReplicaRecord;
use synod_machine::{Bytes, Key};

use super::coins::LoggedCoins;
use super::{StoreError, Write};

const TAG_DELETE: u8 = 0;
const TAG_PUT: u8 = 1;
const TAG_INDEX: u8 = 2;

/// The commits of the log's two generations.
#[derive(Debug, Default)]
pub(super) struct Layers {
    pub(super) active: Layer,
    /// The older one, while it is written to the tables. They may have it already.
    pub(super) frozen: Option<Arc<Layer>>,
}

impl Layers {
    pub(super) fn oldest_first(&self) -> impl Iterator<Item = &Layer> {
        self.frozen.as_deref().into_iter().chain([&self.active])
    }

    /// All changes of records. Of two with the same key, the newer comes later.
    pub(super) fn changes(&self) -> impl Iterator<Item = (&Key, Option<&[u8]>)> {
        self.oldest_first().flat_map(Layer::records)
    }

    /// The last change of a key: a record, or its deletion.
    pub(super) fn get(&self, key: &Key) -> Option<Option<&[u8]>> {
        self.active.get(key).or_else(|| self.frozen.as_ref()?.get(key))
    }
}

/// The sum of some commits.
#[derive(Debug, Default)]
pub(super) struct Layer {
    commits: Vec<Vec<u8>>,
    /// Where the last record of each key is: a commit, and a part of it. `None` is a deletion.
    records: HashMap<Key, Option<(usize, Range<usize>)>, RandomState>,
    index: Vec<IndexEntry>,
    bytes: usize,
    /// Made when it is first read, and dropped when a UTXO changes.
    coins: OnceLock<Arc<LoggedCoins>>,
}

/// A block contains a transaction at this position.
#[derive(Clone, Copy, Debug)]
pub(super) struct IndexEntry {
    pub(super) tx: Bytes<32>,
    pub(super) block: Bytes<32>,
    pub(super) position: u32,
}

impl Layer {
    /// A layer with one commit.
    pub(super) fn of(writes: &[Write]) -> Result<Self, StoreError> {
        let mut layer = Self::default();
        layer.add(encode(writes))?;
        Ok(layer)
    }

    /// Adds an [encoded](encode) commit.
    pub(super) fn add(&mut self, commit: Vec<u8>) -> Result<(), StoreError> {
        let malformed = || StoreError::Corrupt("a commit in its log is malformed".into());
        let mut rest = commit.as_slice();
        while !rest.is_empty() {
            rest = self.add_write(commit.len(), rest).ok_or_else(malformed)?;
        }
        self.bytes += commit.len();
        self.commits.push(commit);
        Ok(())
    }

    /// Adds the first write of `bytes`, with which the next commit ends. Returns the others.
    fn add_write<'a>(&mut self, commit_len: usize, bytes: &'a [u8]) -> Option<&'a [u8]> {
        let (&tag, rest) = bytes.split_first()?;
        if tag == TAG_INDEX {
            let (&tx, rest) = rest.split_first_chunk()?;
            let (&block, rest) = rest.split_first_chunk()?;
            let (&position, rest) = rest.split_first_chunk()?;
            let position = u32::from_le_bytes(position);
            self.index.push(IndexEntry { tx: Bytes(tx), block: Bytes(block), position });
            return Some(rest);
        }
        let (key, rest) = rest.split_first_chunk::<33>()?;
        let key = Key::from_bytes(key)?;
        if ReplicaRecord::is_coin_key(&key) {
            self.coins.take();
        }
        if tag == TAG_DELETE {
            self.records.insert(key, None);
            return Some(rest);
        }
        let (&len, rest) = rest.split_first_chunk().filter(|_| tag == TAG_PUT)?;
        let start = commit_len - rest.len();
        let (record, rest) = rest.split_at_checked(u32::from_le_bytes(len) as usize)?;
        self.records.insert(key, Some((self.commits.len(), start..start + record.len())));
        Some(rest)
    }

    fn get(&self, key: &Key) -> Option<Option<&[u8]>> {
        Some(self.records.get(key)?.as_ref().map(|place| self.record(place)))
    }

    /// The last change of each key, in no particular order.
    pub(super) fn records(&self) -> impl Iterator<Item = (&Key, Option<&[u8]>)> {
        self.records.iter().map(|(key, place)| (key, place.as_ref().map(|it| self.record(it))))
    }

    /// The changes of UTXOs, by owner.
    pub(super) fn coins(&self) -> Result<Arc<LoggedCoins>, StoreError> {
        if let Some(coins) = self.coins.get() {
            return Ok(Arc::clone(coins));
        }
        let coins = LoggedCoins::of(self)?;
        Ok(Arc::clone(self.coins.get_or_init(|| Arc::new(coins))))
    }

    pub(super) fn index(&self) -> &[IndexEntry] {
        &self.index
    }

    pub(super) const fn commit_count(&self) -> usize {
        self.commits.len()
    }

    /// The length of all commits.
    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    fn record(&self, (commit, part): &(usize, Range<usize>)) -> &[u8] {
        &self.commits[*commit][part.clone()]
    }
}

/// The encoding of a commit.
pub(super) fn encode(writes: impl IntoIterator<Item: Borrow<Write>>) -> Vec<u8> {
    let mut commit = Vec::new();
    for write in writes {
        let mut push = |parts: &[&[u8]]| parts.iter().for_each(|it| commit.extend_from_slice(it));
        match write.borrow() {
            Write::Delete { key } => push(&[&[TAG_DELETE], &key.to_bytes()]),
            Write::Index { tx, block, position } => {
                push(&[&[TAG_INDEX], &tx.0, &block.0, &position.to_le_bytes()]);
            }
            Write::Put { key, bytes } => {
                let len = u32::try_from(bytes.len()).expect("a record has less than 4 GiB");
                push(&[&[TAG_PUT], &key.to_bytes(), &len.to_le_bytes(), bytes]);
            }
        }
    }
    commit.shrink_to_fit();
    commit
}
