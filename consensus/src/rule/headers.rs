//! What all engines require of headers, and why a header can be invalid.

use core::time::Duration;

use synod_ledger::{BlockId, BlockNode, BlockTree, Header, Height, SharedHeader};
use synod_machine::{Reject, Time};

/// The minimum of [`future_max`](crate::PowRule::future_max), which limits how far a header's
/// time may be ahead of the local clock. Proposals of PBFT always have this limit.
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
