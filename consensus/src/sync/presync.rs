//! Proof that a branch has enough work before its headers are stored, as in Bitcoin Core
//! (`headerssync.h`, pull request 25717).
//!
//! Headers with an easy target cost almost nothing, and stored headers stay in memory and on disk
//! for ever. So a branch first has to show nearly as much work as our own chain. If one answer does
//! not show it, the headers are requested twice. The first time, their work is added up, and only
//! the id of each answer's last header is kept. As a header commits to all headers before it, the
//! second time only the same headers are accepted.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use synod_ledger::{BlockId, BlockNode, SharedHeader, U256};
use synod_machine::Reject;

use crate::about::HeaderProof;
use crate::chain::Chain;

/// A branch may have less work than our chain by this many blocks at the difficulty of the tip. The
/// value is that of Bitcoin Core (`GetAntiDoSWorkThreshold`).
const BLOCKS_BEHIND_MAX: u64 = 144;
/// The maximum number of answers whose headers are requested again. They have up to 33 million
/// headers, and their ids take half a megabyte.
const ANSWERS_MAX: usize = 1 << 14;

/// The least total weight of a branch whose headers are stored, if `best` is the best header.
///
/// With proof of stake, a wallet can make any number of headers for each second that it won. So
/// only a branch that beats ours is stored.
/// Where blocks become final, even a light branch may prove a safety violation. Where the engine
/// chooses the head, it may win.
pub(super) fn weight_min(chain: &Chain, best: &BlockNode) -> U256 {
    let rule = chain.rule();
    match rule.proof() {
        HeaderProof::Finality => return U256::ZERO,
        HeaderProof::Nothing if chain.has_finality() || chain.chooses_head() => return U256::ZERO,
        HeaderProof::Nothing => return best.weight().saturating_add(U256::from(1)),
        HeaderProof::Work => {}
    }
    if chain.is_inherited(best.shared_header()) {
        return best.weight();
    }
    let behind_max =
        rule.weight(best.shared_header()).saturating_mul(U256::from(BLOCKS_BEHIND_MAX));
    best.weight().saturating_sub(behind_max)
}

/// A branch whose headers are requested twice.
#[derive(Debug, PartialEq)]
pub(super) struct Presync {
    /// The last block before the branch. It is in the block tree.
    pub(super) start: BlockId,
    /// The total work of the chain that ends with the last header so far.
    work: U256,
    /// The last header of each answer that has not yet arrived for the second time.
    ends: VecDeque<BlockId>,
    /// Whether the branch has shown enough work, so that its headers are requested for the second
    /// time.
    pub(super) has_enough_work: bool,
    /// The trusted blocks among the headers so far.
    pub(super) trusted: Vec<BlockId>,
}

impl Presync {
    /// A branch after `start`, the last block of a chain with `work` in total.
    pub(super) const fn new(start: BlockId, work: U256) -> Self {
        Self { start, work, ends: VecDeque::new(), has_enough_work: false, trusted: Vec::new() }
    }

    /// The last header that has arrived.
    pub(super) fn last(&self) -> BlockId {
        self.ends.back().copied().unwrap_or(self.start)
    }

    /// Adds the work of the next headers, until the branch has at least `weight_min`.
    pub(super) fn add(
        &mut self,
        chain: &Chain,
        headers: &[SharedHeader],
        weight_min: U256,
    ) -> Result<(), Reject> {
        let mut last = self.last();
        for header in headers {
            if header.parent != last {
                return Err(Reject::Malformed);
            }
            if !chain.is_inherited(header) && !chain.rule().shows_weight(header) {
                return Err(Reject::BlockSeal);
            }
            last = header.id();
            // Inherited headers cost nothing to make, so they show no work.
            if !chain.is_inherited(header) {
                self.work = self.work.saturating_add(chain.rule().weight(header));
            }
            self.trusted.extend(chain.trusted_blocks().filter(|id| *id == last));
        }
        if self.ends.len() == ANSWERS_MAX {
            return Err(Reject::TooMany);
        }
        self.ends.push_back(last);
        self.has_enough_work = self.work >= weight_min;
        Ok(())
    }

    /// Whether these are the next headers that have to arrive for the second time. There may be
    /// more after them.
    pub(super) fn take_repeated(&mut self, headers: &[SharedHeader]) -> bool {
        let Some(end) = self.ends.pop_front() else { return false };
        for header in headers {
            if header.parent != self.start {
                return false;
            }
            self.start = header.id();
            if self.start == end {
                return true;
            }
        }
        false
    }

    /// Whether all headers came in one answer.
    pub(super) fn has_one_answer(&self) -> bool {
        self.ends.len() == 1
    }

    /// Whether all headers have arrived for the second time.
    pub(super) fn is_done(&self) -> bool {
        self.ends.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Branch, chain};

    #[test]
    fn the_number_of_answers_is_limited() {
        let chain = chain();
        let header = Branch::new(&chain).append(&[]).shared_header().clone();
        for (answers, result) in [(ANSWERS_MAX - 1, Ok(())), (ANSWERS_MAX, Err(Reject::TooMany))] {
            let mut presync = Presync::new(chain.id(), U256::ZERO);
            presync.ends = (0..answers).map(|_| chain.id()).collect();
            assert_eq!(
                presync.add(&chain, core::slice::from_ref(&header), U256::MAX),
                result,
                "{answers} answers"
            );
        }
    }

    #[test]
    fn headers_without_their_work_or_their_parent_count_for_nothing() {
        let chain = chain();
        let blocks = Branch::new(&chain).append_empty(2);
        let mut presync = Presync::new(chain.id(), U256::ZERO);
        assert_eq!(
            presync.add(&chain, &[blocks[1].shared_header().clone()], U256::MAX),
            Err(Reject::Malformed)
        );
        assert_eq!(
            presync.add(&chain, &[chain.block().shared_header().clone()], U256::MAX),
            Err(Reject::Malformed)
        );
        let mut header = blocks[0].header().clone();
        header.seal = synod_ledger::Seal::Genesis;
        assert_eq!(presync.add(&chain, &[header.into()], U256::MAX), Err(Reject::BlockSeal));
        assert!(!presync.has_enough_work);
    }
}
