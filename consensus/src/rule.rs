//! The rule that a genesis selects for headers. [`Rule`] forwards to the chain's [`Engine`].
//!
//! The rule is an enum and not a type parameter. Otherwise every crate that uses replicas would
//! have to be generic over the engine, although the engine is just a name in the genesis file.

use core::time::Duration;

use synod_ledger::{
    BlockId, BlockNode, BlockTree, Engine as EngineParams, Genesis, Header, Height, SharedHeader,
    U256,
};
use synod_machine::{Bytes, Reject, Time};

use crate::about::{About, HeaderProof};
use crate::contract::Engine;
use crate::pbft_engine::{PbftEngine, PbftRule};
use crate::plugin::{EngineError, OtherRule};
use crate::pos::{PosEngine, PosRule};
use crate::pow::{PowEngine, PowRule};

/// The minimum of [`PowRule::future_max`], which limits how far a header's time may be ahead of the
/// local clock. Proposals of PBFT always have this limit.
pub const FUTURE_MIN: Duration = Duration::from_secs(10);

/// Why a header is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HeaderError {
    /// The difficulty differs from the one that the retarget rule gives.
    #[error("the difficulty is {got} instead of {expected}")]
    Difficulty {
        /// The difficulty that the rule gives.
        expected: u64,
        /// The header's difficulty.
        got: u64,
    },
    /// The header is for another chain.
    #[error("the header belongs to another chain")]
    ForeignChain,
    /// The time is too far ahead of the local clock. The header may become valid later.
    #[error("the time {got} is too far in the future; at most {expected} is accepted now")]
    Future {
        /// The latest time that is accepted now.
        expected: Time,
        /// The header's time.
        got: Time,
    },
    /// The height is not the parent's height plus one.
    #[error("the height is {got} instead of {expected}")]
    Height {
        /// The parent's height plus one.
        expected: u64,
        /// The header's height.
        got: u64,
    },
    /// The time is too early.
    #[error("the time {got} is not later than {expected}")]
    Past {
        /// The time that the header must exceed: with proof of work the median of the blocks before
        /// it, otherwise the time of its parent.
        expected: Time,
        /// The header's time.
        got: Time,
    },
    /// The time is not a whole second, as proof of stake requires.
    #[error("the time {got} is not a whole second")]
    Second {
        /// The header's time.
        got: Time,
    },
    /// The seal is for another engine, the id exceeds the target, or a signature is invalid.
    #[error("the seal is invalid")]
    Seal,
    /// The target differs from the one that the retarget rule gives.
    #[error("the target is {got:08x} instead of {expected:08x}")]
    Target {
        /// The target that the rule gives, in compact form.
        expected: u32,
        /// The header's target, in compact form.
        got: u32,
    },
}

impl HeaderError {
    /// The reason with which the header's sender is rejected.
    pub const fn reason(&self) -> Reject {
        match self {
            Self::Difficulty { .. } | Self::Target { .. } => Reject::BlockTarget,
            Self::ForeignChain => Reject::BlockForeignChain,
            Self::Future { .. } => Reject::BlockTimeFuture,
            Self::Height { .. } => Reject::BlockHeight,
            Self::Past { .. } => Reject::BlockTimePast,
            Self::Seal | Self::Second { .. } => Reject::BlockSeal,
        }
    }
}

/// Checks what every engine requires: the header continues `parent` on the same chain.
pub(crate) fn check_successor(parent: &Header, header: &Header) -> Result<(), HeaderError> {
    if header.chain != parent.chain {
        return Err(HeaderError::ForeignChain);
    }
    if header.height != parent.height.next() {
        return Err(HeaderError::Height { expected: parent.height.next().0, got: header.height.0 });
    }
    Ok(())
}

/// The headers from `tip` down to the first block of its era, which is the genesis in the first
/// era. An engine must not look further back, because earlier headers have another engine's seals.
pub fn era_ancestry<'a>(
    tree: &'a BlockTree,
    tip: &BlockId,
) -> impl Iterator<Item = &'a SharedHeader> + use<'a> {
    let parent = |node: &&'a BlockNode| {
        let parent = tree.at(node.parent());
        let is_in_era = parent.header().chain == node.header().chain;
        (node.height() > Height::GENESIS && is_in_era).then_some(parent)
    };
    core::iter::successors(tree.get(tip), parent).map(BlockNode::shared_header)
}

/// The header rule of a consensus engine, with the parameters of a chain.
#[derive(Clone, Debug)]
pub enum Rule {
    /// An engine that the program has added.
    Other(OtherRule),
    /// A fixed set of validators votes on blocks.
    Pbft(PbftRule),
    /// Proof of stake.
    Pos(PosRule),
    /// Proof of work.
    Pow(PowRule),
}

impl Rule {
    /// The rule for the current era of a valid genesis. Fails if the program lacks the engine, or
    /// the engine refuses its parameters.
    pub(crate) fn new(genesis: &Genesis) -> Result<Self, EngineError> {
        Ok(match &genesis.engine {
            EngineParams::Other(params) => Self::Other(OtherRule::new(params)?),
            EngineParams::Pbft(params) => Self::Pbft(PbftRule::new(params.clone())),
            EngineParams::Pos(params) => {
                let rule = PosRule::new(params.clone(), genesis.version());
                let rule = rule.with_lottery(genesis.lottery());
                Self::Pos(match genesis.era() {
                    Some(era) => rule.beginning_at(era.block().shared_header()),
                    None => rule,
                })
            }
            EngineParams::Pow(params) => Self::Pow(PowRule::new(params.clone(), genesis.version())),
        })
    }

    /// The description of the engine.
    pub const fn about(&self) -> &'static About {
        match self {
            Self::Other(rule) => rule.engine().about(),
            Self::Pbft(_) => &PbftEngine::ABOUT,
            Self::Pos(_) => &PosEngine::ABOUT,
            Self::Pow(_) => &PowEngine::ABOUT,
        }
    }

    /// The seed from which the stakes draw for a child of `parent`, which must be in the tree.
    /// Unused unless the chain uses proof of stake.
    pub fn seed_after(&self, tree: &BlockTree, parent: &BlockId) -> Bytes<32> {
        if let Self::Pos(rule) = self {
            PosEngine::seed_after(rule, tree, parent)
        } else {
            parent.0
        }
    }

    /// The intended time from one block to the next.
    pub const fn block_time(&self) -> Duration {
        match self {
            Self::Other(rule) => rule.block_time(),
            Self::Pbft(rule) => Duration::from_millis(rule.params().batch_delay_ms),
            Self::Pos(rule) => rule.block_time(),
            Self::Pow(rule) => rule.block_time(),
        }
    }

    /// See [`Engine::votes_per_block`].
    pub fn votes_per_block(&self) -> Option<f64> {
        match self {
            Self::Other(rule) => rule.erased.votes_per_block(),
            Self::Pbft(rule) => PbftEngine::votes_per_block(rule),
            Self::Pos(_) | Self::Pow(_) => None,
        }
    }

    /// Checks a header. Its parent must be in the tree.
    pub fn check(
        &self,
        tree: &BlockTree,
        header: &SharedHeader,
        now: Time,
    ) -> Result<(), HeaderError> {
        match self {
            Self::Other(rule) => rule.check(tree, header, now),
            Self::Pbft(rule) => PbftEngine::check_header(rule, tree, header, now),
            Self::Pos(rule) => PosEngine::check_header(rule, tree, header, now),
            Self::Pow(rule) => PowEngine::check_header(rule, tree, header, now),
        }
    }

    /// The weight that a header adds to its branch. The heaviest branch wins; of equally heavy
    /// branches, the first seen.
    pub fn weight(&self, header: &SharedHeader) -> U256 {
        match self {
            Self::Other(rule) => rule.erased.weight(header),
            Self::Pbft(rule) => PbftEngine::weight(rule, header),
            Self::Pos(rule) => PosEngine::weight(rule, header),
            Self::Pow(rule) => PowEngine::weight(rule, header),
        }
    }

    /// The earliest time that a child of `parent` may have. `parent` must be in the tree.
    pub fn earliest_time(&self, tree: &BlockTree, parent: &BlockId) -> Time {
        match self {
            Self::Other(rule) => rule.erased.earliest_time(tree, parent),
            Self::Pbft(rule) => PbftEngine::earliest_time(rule, tree, parent),
            Self::Pos(rule) => PosEngine::earliest_time(rule, tree, parent),
            Self::Pow(rule) => PowEngine::earliest_time(rule, tree, parent),
        }
    }

    /// See [`About::proof`].
    pub(crate) const fn proof(&self) -> HeaderProof {
        self.about().proof
    }

    /// See [`Engine::shows_weight`].
    pub(crate) fn shows_weight(&self, header: &SharedHeader) -> bool {
        match self {
            Self::Other(rule) => rule.erased.shows_weight(header),
            Self::Pbft(rule) => PbftEngine::shows_weight(rule, header),
            Self::Pos(rule) => PosEngine::shows_weight(rule, header),
            Self::Pow(rule) => PowEngine::shows_weight(rule, header),
        }
    }

    /// See [`Engine::finalized`].
    pub fn finalized(&self, tree: &BlockTree, header: &SharedHeader) -> Option<BlockId> {
        match self {
            Self::Other(rule) => rule.erased.finalized(tree, header),
            Self::Pbft(rule) => PbftEngine::finalized(rule, tree, header),
            Self::Pos(_) | Self::Pow(_) => None,
        }
    }

    /// See [`Engine::time_to_finality`].
    pub fn time_to_finality(&self) -> Option<Duration> {
        match self {
            Self::Other(rule) => rule.erased.time_to_finality(),
            Self::Pbft(_) | Self::Pos(_) | Self::Pow(_) => None,
        }
    }

    /// How far the time of a header may be ahead of the local clock. `None` if blocks are final at
    /// once: their voters have judged the time.
    pub fn early_max(&self) -> Option<Duration> {
        match self {
            Self::Other(rule) => rule.early_max(),
            Self::Pbft(_) => None,
            Self::Pos(rule) => Some(rule.future_max()),
            Self::Pow(rule) => Some(rule.future_max()),
        }
    }

    /// When the next block is possible, if the time of `tip` is so far ahead of the clock that none
    /// is now. Validators never wait for that: they date a block just after its parent.
    pub fn blocked_until(&self, tree: &BlockTree, tip: &BlockId, now: Time) -> Option<Time> {
        let earliest = self.earliest_time(tree, tip);
        // The clock of an honest peer may be ahead by this much.
        let early_max = self.early_max().filter(|early_max| earliest.since(now) > *early_max)?;
        match self {
            Self::Other(_) | Self::Pbft(_) => None,
            Self::Pos(_) => Some(earliest), // A wallet makes a block when its second has come.
            Self::Pow(_) => Some(earliest - early_max),
        }
    }

    /// See [`Engine::leader_timeout`].
    pub fn leader_timeout(&self) -> Option<Duration> {
        match self {
            Self::Other(rule) => rule.erased.leader_timeout(),
            Self::Pbft(rule) => PbftEngine::leader_timeout(rule),
            Self::Pos(_) | Self::Pow(_) => None,
        }
    }

    /// See [`Engine::failover_time`].
    pub fn failover_time(&self, faulty: u32, disturbed: Duration) -> Option<Duration> {
        match self {
            Self::Other(rule) => rule.erased.failover_time(faulty, disturbed),
            Self::Pbft(rule) => PbftEngine::failover_time(rule, faulty, disturbed),
            Self::Pos(_) | Self::Pow(_) => None,
        }
    }

    /// See [`Engine::VOTERS_DECIDE`].
    pub fn voters_decide(&self) -> bool {
        match self {
            Self::Other(rule) => rule.erased.voters_decide(),
            Self::Pbft(_) => PbftEngine::VOTERS_DECIDE,
            Self::Pos(_) | Self::Pow(_) => false,
        }
    }

    /// See [`Engine::signatures_in`].
    pub(crate) fn signatures_in(&self, header: &SharedHeader) -> usize {
        match self {
            Self::Other(rule) => rule.erased.signatures_in(header),
            Self::Pbft(rule) => PbftEngine::signatures_in(rule, header),
            Self::Pos(rule) => PosEngine::signatures_in(rule, header),
            Self::Pow(_) => 0,
        }
    }

    /// See [`Engine::request_interval`].
    pub(crate) fn request_interval(&self) -> Option<Duration> {
        match self {
            Self::Other(rule) => rule.erased.request_interval(),
            Self::Pbft(rule) => PbftEngine::request_interval(rule),
            Self::Pos(rule) => PosEngine::request_interval(rule),
            Self::Pow(rule) => PowEngine::request_interval(rule),
        }
    }
}
