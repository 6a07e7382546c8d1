//! Turns commits into ledger blocks, and collects a quorum's signatures for each.
//!
//! A large commit becomes several blocks, and one without valid payments none.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{
    Block, BlockId, Bytes, Certificate, Context, Executed, Height, Reject, Signature, Stamp, Tx,
    ValidatorId, Verified, commit_digest,
};

use crate::batches::Batch;
use crate::frontier::Frontier;

/// How many blocks may wait for their certificates.
const UNCERTIFIED_MAX: usize = 64;
/// After this many rounds even an empty commit gets a block, so that old vertices can be deleted.
const ROUNDS_WITHOUT_BLOCK_MAX: u64 = 64;

/// The seal of a block: where the next block goes on.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Position {
    /// The frontier of the last commit that is in blocks as a whole.
    pub(crate) frontier: Frontier,
    /// How many payments of the next commit are in blocks or dropped.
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

/// A validator's signature of a block that it has executed.
#[derive(Clone, Serialize, Deserialize)]
pub struct Endorsement(Arc<Signed>);

#[derive(Serialize, Deserialize)]
struct Signed {
    height: Height,
    id: BlockId,
    signature: Signature,
    #[serde(skip)]
    verified: Verified<ValidatorId>,
}

#[derive(Debug, Default)]
pub(crate) struct Blocks {
    pub(crate) commits: VecDeque<Commit>,
    uncertified: VecDeque<Executed>,
    /// The seal of the last of these, or of the tip.
    position: Position,
    endorsements: BTreeMap<Height, BTreeMap<ValidatorId, Endorsement>>,
    /// This validator's latest, the newest first. Others may need them after it has the
    /// certificate.
    own: VecDeque<Endorsement>,
    /// How many of these were made together, the last time.
    last_executed_count: usize,
    /// The batches of executed commits, each with the height of the last block by then.
    executed: VecDeque<(Height, Batch)>,
}

impl Blocks {
    pub(crate) fn uncertified(&self) -> impl Iterator<Item = &Block> {
        self.uncertified.iter().map(Executed::block)
    }

    pub(crate) fn own_endorsements_above(&self, height: Height) -> Vec<Endorsement> {
        self.own.iter().take_while(|own| own.0.height > height).cloned().collect()
    }

    /// Executes and signs the blocks that are due. Returns these endorsements and those of the last
    /// time, so that a single lost message does not hold up all later blocks.
    pub(crate) fn execute(&mut self, me: ValidatorId, cx: &mut Context<'_>) -> Vec<Endorsement> {
        let count = core::iter::from_fn(|| self.execute_next(me, cx)).count();
        if count == 0 {
            return Vec::new();
        }
        let repeated = core::mem::replace(&mut self.last_executed_count, count);
        self.own.iter().take(count + repeated).cloned().collect()
    }

    /// Returns `None` if no block is due.
    fn execute_next(&mut self, me: ValidatorId, cx: &mut Context<'_>) -> Option<()> {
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
            self.endorse(me, executed, cx);
            return Some(());
        }
        None
    }

    pub(crate) fn on_endorsement(
        &mut self,
        from: ValidatorId,
        endorsement: &Endorsement,
        cx: &mut Context<'_>,
    ) -> Result<(), Reject> {
        let Signed { height, id, ref signature, ref verified } = *endorsement.0;
        let ahead = height.0.saturating_sub(cx.tip().height().0);
        let known = || self.endorsements.get(&height)?.get(&from).map(|it| it.0.id);
        if (1..=2 * UNCERTIFIED_MAX as u64).contains(&ahead) && known() != Some(id) {
            cx.verify_once(verified, from, |cx| {
                let is_signed = cx.verify(from, &digest_of(height, id, cx), signature);
                if is_signed { Ok(()) } else { Err(Reject::VoteSignature) }
            })?;
            self.endorsements.entry(height).or_default().insert(from, endorsement.clone());
        }
        Ok(())
    }

    /// The block after the tip, if a quorum has signed it.
    pub(crate) fn next_certified(&self, quorum: usize) -> Option<Block> {
        let block = self.uncertified().next()?;
        let all = self.endorsements.get(&block.height()).filter(|all| all.len() >= quorum)?;
        let matching = all.iter().filter(|(_, it)| it.0.id == block.id()).take(quorum);
        let votes: Vec<_> = matching.map(|(by, it)| (by.0, it.0.signature)).collect();
        if votes.len() < quorum {
            return None;
        }
        let certificate = Certificate::of_verified_votes(0, block.height(), block.id(), votes);
        Some(block.with_certificate(certificate))
    }

    /// Follows a new tip. Returns whether it contradicts a block of this validator, whose commits
    /// are then dropped.
    pub(crate) fn on_tip(&mut self, position: &Position, cx: &Context<'_>) -> bool {
        let tip = cx.tip();
        self.endorsements = self.endorsements.split_off(&tip.height().next());
        let passed = self.uncertified().take_while(|block| block.height() <= tip.height()).count();
        let last = self.uncertified.drain(..passed).next_back();
        let is_overruled =
            last.is_some_and(|it| !cx.tree().is_on_chain(&it.block().id(), &tip.id()));
        if is_overruled {
            self.uncertified.clear();
            self.executed.iter_mut().for_each(|(height, _)| *height = tip.height());
            (0..self.commits.len()).for_each(|_| self.finish_commit(cx));
        }
        if self.uncertified.is_empty() {
            self.position = position.clone();
        }
        is_overruled
    }

    /// The batches whose blocks are all in the chain.
    pub(crate) fn take_done(&mut self, tip: Height) -> impl Iterator<Item = Batch> {
        let count = self.executed.iter().take_while(|(height, _)| *height <= tip).count();
        self.executed.drain(..count).map(|(_, batch)| batch)
    }

    fn endorse(&mut self, me: ValidatorId, executed: Executed, cx: &mut Context<'_>) {
        let height = executed.block().height();
        let id = executed.block().id();
        let signature = cx.sign(&digest_of(height, id, cx));
        let verified = Verified::default();
        let endorsement = Endorsement(Arc::new(Signed { height, id, signature, verified }));
        self.endorsements.entry(height).or_default().insert(me, endorsement.clone());
        self.uncertified.push_back(executed);
        self.own.truncate(UNCERTIFIED_MAX - 1);
        self.own.push_front(endorsement);
    }

    fn finish_commit(&mut self, cx: &Context<'_>) {
        let height = self.uncertified.back().map_or(cx.tip().height(), |it| it.block().height());
        let batches = self.commits.pop_front().into_iter().flat_map(|commit| commit.batches);
        self.executed.extend(batches.map(|batch| (height, batch)));
    }
}

impl fmt::Debug for Endorsement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Signed { height, id, signature, .. } = &*self.0;
        let mut fields = f.debug_struct("Endorsement");
        fields.field("height", height).field("id", id).field("signature", signature).finish()
    }
}

fn digest_of(height: Height, id: BlockId, cx: &Context<'_>) -> Bytes<32> {
    commit_digest(cx.tip().header().chain, 0, height, id)
}
