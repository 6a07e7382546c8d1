//! Turns commits into ledger blocks.
//!
//! A large commit becomes several blocks, and one without valid transactions none.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{Block, BlockId, Context, Executed, Height, Stamp, Tx, ValidatorId};

use crate::batches::Batch;
use crate::frontier::Frontier;

/// How many blocks may wait for their certificates.
pub(crate) const UNCERTIFIED_MAX: usize = 64;
/// After this many rounds even an empty commit gets a block, so that old vertices can be deleted.
const ROUNDS_WITHOUT_BLOCK_MAX: u64 = 64;

/// The seal of a block: where the next block goes on.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Position {
    /// The frontier of the last commit that is in blocks as a whole.
    pub(crate) frontier: Frontier,
    /// How many transactions of the next commit are in blocks or dropped.
    examined: u64,
}

#[derive(Debug)]
pub(crate) struct Commit {
    pub(crate) before: Frontier,
    pub(crate) after: Frontier,
    pub(crate) stamp: Stamp,
    pub(crate) batches: Vec<Batch>,
    /// Those of all batches.
    pub(crate) payments: Vec<Tx>,
}

/// A block that this validator has just executed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NewBlock {
    pub(crate) height: Height,
    pub(crate) id: BlockId,
    /// The author of the committed vertex.
    pub(crate) collector: ValidatorId,
}

#[derive(Debug, Default)]
pub(crate) struct Blocks {
    pub(crate) commits: VecDeque<Commit>,
    uncertified: VecDeque<Executed>,
    /// The seal of the last of these, or of the tip.
    position: Position,
    /// The batches of executed commits, each with the height of the last block by then.
    executed: VecDeque<(Height, Batch)>,
}

impl Blocks {
    pub(crate) fn uncertified(&self) -> impl Iterator<Item = &Block> {
        self.uncertified.iter().map(Executed::block)
    }

    /// Executes the next block, if one is due.
    pub(crate) fn execute_next(&mut self, cx: &mut Context<'_>) -> Option<NewBlock> {
        while self.uncertified.len() < UNCERTIFIED_MAX {
            let commit = self.commits.front()?;
            let last = &self.position.frontier;
            if commit.after.commits <= last.commits {
                self.finish_commit(cx);
                continue;
            }
            let first = if commit.before == *last { self.position.examined as usize } else { 0 };
            let rest = commit.payments.get(first..).unwrap_or_default();
            let selection = cx.select(self.uncertified.back(), rest)?;
            let rounds = commit.after.leader.round.saturating_sub(last.leader.round);
            if selection.is_empty() && rounds < ROUNDS_WITHOUT_BLOCK_MAX {
                self.finish_commit(cx);
                continue;
            }
            self.position = if selection.examined() == rest.len() {
                Position { frontier: commit.after.clone(), examined: 0 }
            } else {
                let examined = (first + selection.examined()) as u64;
                Position { frontier: commit.before.clone(), examined }
            };
            let executed = cx.execute(selection, commit.stamp, &self.position);
            let block = executed.block();
            let collector = commit.after.leader.author;
            let new = NewBlock { height: block.height(), id: block.id(), collector };
            self.uncertified.push_back(executed);
            return Some(new);
        }
        None
    }

    /// Follows a new tip. If it contradicts a block of this validator, returns that block and
    /// drops the commits.
    pub(crate) fn on_tip(
        &mut self,
        position: &Position,
        cx: &Context<'_>,
    ) -> Option<(Height, BlockId)> {
        let tip = cx.tip();
        let passed = self.uncertified().take_while(|block| block.height() <= tip.height()).count();
        let last = self.uncertified.drain(..passed).next_back();
        let overruled = last.filter(|it| !cx.tree().is_on_chain(&it.block().id(), &tip.id()));
        if overruled.is_some() {
            self.uncertified.clear();
            self.executed.iter_mut().for_each(|(height, _)| *height = tip.height());
            (0..self.commits.len()).for_each(|_| self.finish_commit(cx));
        }
        if self.uncertified.is_empty() {
            self.position = position.clone();
        }
        overruled.map(|it| (it.block().height(), it.block().id()))
    }

    /// The batches whose blocks are all in the chain.
    pub(crate) fn take_done(&mut self, tip: Height) -> impl Iterator<Item = Batch> {
        let count = self.executed.iter().take_while(|(height, _)| *height <= tip).count();
        self.executed.drain(..count).map(|(_, batch)| batch)
    }

    fn finish_commit(&mut self, cx: &Context<'_>) {
        let height = self.uncertified.back().map_or(cx.tip().height(), |it| it.block().height());
        let batches = self.commits.pop_front().into_iter().flat_map(|commit| commit.batches);
        self.executed.extend(batches.map(|batch| (height, batch)));
    }
}
