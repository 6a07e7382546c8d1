//! The log (section 5.3) and its compaction (section 7). The replica's chain is the snapshot, so
//! the log has only the entries after the tip.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{Block, Context, Height, SharedHeader, seal_of};

use crate::Record;
use crate::members::Members;
use crate::oracle::Fact;

/// What Raft puts into a block's header.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) term: u64,
    /// Each entry has the configuration, so that the snapshot has it, too.
    pub(crate) members: Members,
}

/// The place of an entry. The greater of two is more up to date (section 5.4.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position {
    pub(crate) term: u64,
    pub(crate) index: Height,
}

#[derive(Debug)]
pub(crate) struct Log {
    /// The last entry of the snapshot.
    pub(crate) base: SharedHeader,
    pub(crate) entries: VecDeque<Block>,
    /// What the genesis stands for.
    first: Entry,
}

impl Log {
    /// The entries must be [compacted](Self::compact) before they are used.
    pub(crate) fn new(genesis: SharedHeader, entries: Vec<Block>, validators: usize) -> Self {
        Self {
            base: genesis,
            entries: entries.into(),
            first: Entry { term: 0, members: Members::all(validators) },
        }
    }

    pub(crate) fn entry(&self, header: &SharedHeader) -> Entry {
        seal_of(header).unwrap_or(self.first)
    }

    pub(crate) fn position(&self, header: &SharedHeader) -> Position {
        Position { term: self.entry(header).term, index: header.height }
    }

    pub(crate) fn last(&self) -> &SharedHeader {
        self.entries.back().map_or(&self.base, Block::shared_header)
    }

    /// The latest configuration, committed or not (section 6).
    pub(crate) fn members(&self) -> Members {
        self.entry(self.last()).members
    }

    /// Whether the log has this entry. Those of the snapshot are committed, so every later leader
    /// has them, too.
    pub(crate) fn has(&self, position: Position) -> bool {
        let is_it = |block: &Block| self.position(block.shared_header()) == position;
        position.index <= self.base.height || self.entries.iter().any(is_it)
    }

    /// The entry before `index`, unless it was discarded.
    pub(crate) fn before(&self, index: Height) -> Option<&SharedHeader> {
        let mut headers =
            [&self.base].into_iter().chain(self.entries.iter().map(Block::shared_header));
        headers.find(|header| header.height.next() == index)
    }

    /// Appends an entry, in place of those from its index on. Returns whether there were any.
    pub(crate) fn put(&mut self, block: Block, cx: &mut Context<'_>) -> bool {
        let has_removed = self.remove(|entry| entry.height() >= block.height(), cx);
        cx.save(block.height().0, &Record::Entry(block.clone()));
        cx.report(Fact::Stored(self.position(block.shared_header()), block.id()));
        self.entries.push_back(block);
        has_removed
    }

    /// Makes `tip` the snapshot. Later entries stay only if they follow it (figure 13, steps 6 and
    /// 7).
    pub(crate) fn compact(&mut self, tip: &SharedHeader, cx: &mut Context<'_>) {
        let is_followed = self.entries.iter().any(|entry| entry.header().parent == tip.id());
        self.remove(|entry| entry.height() <= tip.height || !is_followed, cx);
        self.base = tip.clone();
    }

    fn remove(&mut self, is_removed: impl Fn(&Block) -> bool, cx: &mut Context<'_>) -> bool {
        let count = self.entries.len();
        self.entries
            .iter()
            .filter(|entry| is_removed(entry))
            .for_each(|entry| cx.forget(entry.height().0));
        self.entries.retain(|entry| !is_removed(entry));
        self.entries.len() < count
    }
}
