//! [`Rule`]: which headers are valid and which branch wins, under any engine.

mod headers;
mod seals;

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::Debug;
use core::time::Duration;

use synod_ledger::{BlockId, BlockTree, Header, SealReader, SharedHeader, U256};
use synod_machine::{Bytes, Time};

pub(crate) use self::headers::check_successor;
pub use self::headers::{FUTURE_MIN, HeaderError, era_ancestry};
pub use self::seals::SEAL_BYTES_MAX;
pub(crate) use self::seals::SealLimits;
use crate::about::{About, HeaderProof, Makers};
use crate::validators::{PlannedQuorum, Stakes, ValidatorId};

/// The header rule of a consensus engine, with the parameters of a chain. The fields are what
/// replicas ask in each step.
#[derive(Clone, Debug)]
pub struct Rule {
    pub(crate) about: &'static About,
    pub(crate) makers: Makers,
    pub(crate) chooses_head: bool,
    pub(crate) block_time: Duration,
    pub(crate) early_max: Option<Duration>,
    pub(crate) stakes: Stakes,
    /// `None` if the engine checks all of a header itself.
    pub(crate) seal_limits: Option<SealLimits>,
    pub(crate) erased: Arc<dyn ErasedRule>,
}

impl Rule {
    /// The description of the engine.
    pub const fn about(&self) -> &'static About {
        self.about
    }

    /// The seed from which the stakes draw for a child of `parent`, which must be in the tree.
    /// Unused unless the chain uses proof of stake.
    pub fn seed_after(&self, tree: &BlockTree, parent: &BlockId) -> Bytes<32> {
        self.erased.seed_after(tree, parent)
    }

    /// The intended time from one block to the next.
    pub const fn block_time(&self) -> Duration {
        self.block_time
    }

    /// See [`Engine::votes_per_block`](crate::engine::Engine::votes_per_block).
    pub fn votes_per_block(&self) -> Option<f64> {
        self.erased.votes_per_block()
    }

    /// Checks a header. Its parent must be in the tree.
    pub fn check(
        &self,
        tree: &BlockTree,
        header: &SharedHeader,
        now: Time,
    ) -> Result<(), HeaderError> {
        if let Some(limits) = &self.seal_limits {
            limits.check(self, tree, header)?;
            if let Some(latest) = self.early_max.map(|early_max| now + early_max)
                && header.time > latest
            {
                return Err(HeaderError::Future { expected: latest, got: header.time });
            }
        }
        self.erased.check_header(tree, header, now)
    }

    /// The weight that a header adds to its branch. The heaviest branch wins; of equally heavy
    /// branches, the first seen.
    pub fn weight(&self, header: &SharedHeader) -> U256 {
        self.erased.weight(header)
    }

    /// The earliest time that a child of `parent` may have. `parent` must be in the tree.
    pub fn earliest_time(&self, tree: &BlockTree, parent: &BlockId) -> Time {
        self.erased.earliest_time(tree, parent)
    }

    /// See [`Engine::finalized`](crate::engine::Engine::finalized).
    pub fn finalized(&self, tree: &BlockTree, header: &SharedHeader) -> Option<BlockId> {
        self.erased.finalized(tree, header)
    }

    /// See [`Engine::time_to_finality`](crate::engine::Engine::time_to_finality).
    pub fn time_to_finality(&self) -> Option<Duration> {
        self.erased.time_to_finality()
    }

    /// How far the time of a header may be ahead of the local clock. `None` if blocks are final at
    /// once: their voters have judged the time.
    pub const fn early_max(&self) -> Option<Duration> {
        self.early_max
    }

    /// When the next block is possible, if the time of `tip` is so far ahead of the clock that none
    /// is now. Validators never wait for that: they date a block just after its parent.
    pub fn blocked_until(&self, tree: &BlockTree, tip: &BlockId, now: Time) -> Option<Time> {
        let earliest = self.earliest_time(tree, tip);
        // The clock of an honest peer may be ahead by this much.
        let early_max = self.early_max.filter(|early_max| earliest.since(now) > *early_max)?;
        match self.makers {
            Makers::Miners => Some(earliest - early_max),
            Makers::Stakers => Some(earliest), // A wallet makes a block when its second has come.
            Makers::Validators => None,
        }
    }

    /// See [`Engine::leader_timeout`](crate::engine::Engine::leader_timeout).
    pub fn leader_timeout(&self) -> Option<Duration> {
        self.erased.leader_timeout()
    }

    /// See [`Engine::failover_time`](crate::engine::Engine::failover_time).
    pub fn failover_time(&self, faulty: u32, disturbed: Duration) -> Option<Duration> {
        self.erased.failover_time(faulty, disturbed)
    }

    /// See [`Engine::VOTERS_DECIDE`](crate::engine::Engine::VOTERS_DECIDE).
    pub fn voters_decide(&self) -> bool {
        self.erased.voters_decide()
    }

    /// The longest seal of a plugin engine on this chain, with its signatures: [`SEAL_BYTES_MAX`],
    /// or what a quorum of the lightest validators needs.
    pub fn seal_bytes_max(&self) -> Option<usize> {
        self.seal_limits.as_ref().map(|limits| limits.bytes_max)
    }

    /// The engine's own [rule](crate::engine::Engine::Rule), if it has this type.
    pub(crate) fn downcast<R: Any>(&self) -> Option<&R> {
        self.erased.inner().downcast_ref()
    }

    /// See [`About::proof`].
    pub(crate) const fn proof(&self) -> HeaderProof {
        self.about.proof
    }

    /// See [`Engine::shows_weight`](crate::engine::Engine::shows_weight).
    pub(crate) fn shows_weight(&self, header: &SharedHeader) -> bool {
        self.erased.shows_weight(header)
    }

    /// See [`Engine::signatures_in`](crate::engine::Engine::signatures_in).
    pub(crate) fn signatures_in(&self, header: &SharedHeader) -> usize {
        self.erased.signatures_in(header)
    }

    /// See [`Engine::request_interval`](crate::engine::Engine::request_interval).
    pub(crate) fn request_interval(&self) -> Option<Duration> {
        self.erased.request_interval()
    }
}

/// The functions of [`Engine`](crate::engine::Engine) that take its rule.
pub(crate) trait ErasedRule: Debug + Send + Sync {
    fn check_header(
        &self,
        tree: &BlockTree,
        header: &SharedHeader,
        now: Time,
    ) -> Result<(), HeaderError>;
    fn earliest_time(&self, tree: &BlockTree, parent: &BlockId) -> Time;
    fn failover_time(&self, faulty: u32, disturbed: Duration) -> Option<Duration>;
    fn finalized(&self, tree: &BlockTree, header: &SharedHeader) -> Option<BlockId>;
    fn has_enough_leaders(&self, is_live: &dyn Fn(ValidatorId) -> bool) -> bool;
    fn honest_stale_rate(&self, adversary: &str, faulty: usize) -> Option<f64>;
    /// The engine's own type of rule.
    fn inner(&self) -> &dyn Any;
    fn leader_timeout(&self) -> Option<Duration>;
    fn partition_time_max(&self) -> Option<Duration>;
    fn planned_quorums(&self) -> Vec<PlannedQuorum>;
    fn empty_blocks_param(&self) -> Option<&'static str>;
    fn request_interval(&self) -> Option<Duration>;
    fn seal_reader(&self) -> Option<SealReader>;
    fn seed_after(&self, tree: &BlockTree, parent: &BlockId) -> Bytes<32>;
    fn shows_weight(&self, header: &SharedHeader) -> bool;
    fn signatures_in(&self, header: &SharedHeader) -> usize;
    fn slot_proposer(&self, first: &Header, time: Time) -> Option<ValidatorId>;
    fn spreads_payments(&self) -> bool;
    fn time_to_finality(&self) -> Option<Duration>;
    fn voters_decide(&self) -> bool;
    fn votes_per_block(&self) -> Option<f64>;
    fn weight(&self, header: &SharedHeader) -> U256;
}
