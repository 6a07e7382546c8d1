//! The header rule of proof of work (Nakamoto 2008, sections 4 and 6).
//!
//! A block's id is the SHA-256 of its 80-byte preimage. It must not exceed the target, which adapts
//! to the hash rate. The weight of a block is the expected number of hashes for its target,
//! 2^256 / (target + 1). The heaviest branch wins.

mod mining;
#[cfg(test)]
mod tests;

use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{
    BlockId, BlockTree, CompactTarget, Header, NextBlockLimits, PowParams, Retarget, RulesVersion,
    Seal, SharedHeader, U256,
};
use synod_machine::Time;

pub(crate) use self::mining::PowEngine;
use crate::chain::Chain;
use crate::retarget::Intervals;
pub use crate::rule::{FUTURE_MIN, HeaderError};
use crate::rule::{check_successor, era_ancestry};

/// A block must be later than the median time of this many blocks before it, as in Bitcoin.
pub(crate) const MEDIAN_BLOCKS: usize = 11;

/// The proof-of-work rule, with the parameters of a chain.
#[derive(Clone, Debug)]
pub struct PowRule {
    params: PowParams,
    version: RulesVersion,
}

impl PowRule {
    /// The rule for a valid genesis.
    pub const fn new(params: PowParams, version: RulesVersion) -> Self {
        Self { params, version }
    }

    /// The chain's parameters.
    pub const fn params(&self) -> &PowParams {
        &self.params
    }

    /// The intended time from one block to the next.
    pub const fn block_time(&self) -> Duration {
        Duration::from_millis(self.params.block_time_ms)
    }

    /// Checks a header. Its parent must be in the tree.
    pub fn check(
        &self,
        tree: &BlockTree,
        header: &SharedHeader,
        now: Time,
    ) -> Result<(), HeaderError> {
        let parent = tree.get(&header.parent).expect("the parent is in the tree").header();
        check_successor(parent, header)?;
        let limits = self.next_block_limits(tree, &header.parent);
        self.check_seal(header, limits.target)?;
        if header.time <= limits.median {
            return Err(HeaderError::Past { expected: limits.median, got: header.time });
        }
        let latest = now + self.future_max();
        if header.time > latest {
            return Err(HeaderError::Future { expected: latest, got: header.time });
        }
        Ok(())
    }

    fn check_seal(
        &self,
        header: &SharedHeader,
        expected: CompactTarget,
    ) -> Result<(), HeaderError> {
        let (target, declared) = match header.seal {
            Seal::Declared { target, .. } => (target, true),
            Seal::Agreed { .. } | Seal::Genesis | Seal::Other { .. } | Seal::Stake { .. } => {
                return Err(HeaderError::Seal);
            }
            Seal::Work { target, .. } => (target, false),
        };
        if declared != self.params.declared {
            return Err(HeaderError::Seal);
        }
        if target != expected {
            return Err(HeaderError::Target { expected: expected.0, got: target.0 });
        }
        if !declared && U256::from_be_bytes(header.id().0.0) > target_value(target) {
            return Err(HeaderError::Seal);
        }
        Ok(())
    }

    /// Whether a header shows the work that its target stands for. The target itself is not
    /// checked.
    pub(crate) fn has_stated_work(&self, header: &SharedHeader) -> bool {
        header.seal.target().is_some_and(|target| self.check_seal(header, target).is_ok())
    }

    /// How far a header's time may be ahead of the local clock: ten block times, but at least
    /// [`FUTURE_MIN`].
    pub fn future_max(&self) -> Duration {
        FUTURE_MIN.max(self.block_time() * 10)
    }

    /// The target and the median time that a child of `parent` must respect. `parent` must be in
    /// the tree.
    ///
    /// They are computed once for all replicas that share the parent's header.
    pub fn next_block_limits(&self, tree: &BlockTree, parent: &BlockId) -> NextBlockLimits {
        let header = tree.get(parent).expect("the parent is in the tree").shared_header();
        let target = || match self.params.retarget {
            Retarget::Lwma { window } => self.lwma(tree, parent, window),
            Retarget::Off => self.params.target,
        };
        header.next_block_limits(|| NextBlockLimits {
            median: median_time(tree, parent),
            target: target(),
        })
    }

    /// The target of a child of `parent`, which must be in the tree.
    pub fn target_after(&self, tree: &BlockTree, parent: &BlockId) -> CompactTarget {
        self.next_block_limits(tree, parent).target
    }

    /// The mean target of the last `window` blocks, multiplied by the factor by which they were too
    /// slow.
    ///
    /// If the era has fewer blocks, the missing ones count as on time, with its initial target.
    fn lwma(&self, tree: &BlockTree, parent: &BlockId, window: u32) -> CompactTarget {
        let window = u64::from(window);
        let initial_target = target_value(self.params.target);
        let headers = era_ancestry(tree, parent).take(window as usize + 1);
        let (times, targets): (Vec<Time>, Vec<U256>) = headers
            .map(|header| (header.time, header.seal.target().map_or(initial_target, target_value)))
            .unzip();
        let divisor = U256::from(window);
        // The sum of the targets would overflow. So each target is divided by the window before it
        // is added, and the remainders are summed and divided separately.
        let mut mean = U256::ZERO;
        let mut remainders = U256::ZERO;
        for age in 0..window as usize {
            let target = targets.get(age).copied().unwrap_or(initial_target);
            mean += target / divisor;
            remainders += target % divisor;
        }
        mean += remainders / divisor;
        let intervals =
            Intervals::of(self.version, times, window, self.block_time(), self.future_max());
        let weighted = U256::from(intervals.weighted);
        let on_time = U256::from(intervals.on_time);
        // This is mean × weighted / on_time. Dividing first avoids an overflow. Adding the
        // remainder's part keeps the target exactly the same if the blocks are on time.
        let next = (mean / on_time)
            .saturating_mul(weighted)
            .saturating_add(mean % on_time * weighted / on_time);
        CompactTarget::from_target(next.clamp(U256::from(1), target_value(CompactTarget::MAX)))
    }

    /// The weight that a header adds to its branch. The genesis has no weight.
    pub fn weight(header: &Header) -> U256 {
        header.seal.target().map_or(U256::ZERO, work)
    }

    /// The same weight, computed once for all replicas that share the header.
    pub(crate) fn shared_weight(header: &SharedHeader) -> U256 {
        header.weight(|| Self::weight(header))
    }

    /// The earliest time that a child of `parent` may have. `parent` must be in the tree.
    pub fn earliest_time(tree: &BlockTree, parent: &BlockId) -> Time {
        median_time(tree, parent) + Duration::from_nanos(1)
    }
}

/// The expected number of hashes for a target: 2^256 / (target + 1).
pub fn work(target: CompactTarget) -> U256 {
    let target = target_value(target);
    match target.checked_add(U256::from(1)) {
        // 2^256 does not fit into a `U256`. ~t / (t + 1) + 1 has the same value (`GetBlockProof` in
        // Bitcoin Core).
        Some(divisor) => (!target / divisor).saturating_add(U256::from(1)),
        None => U256::from(1),
    }
}

/// The compact target for which `hash_rate` hashes per second find a block in `block_time` on
/// average.
pub fn target_for(hash_rate: u64, block_time: Duration) -> CompactTarget {
    let hashes = u128::from(hash_rate) * block_time.as_nanos() / 1_000_000_000;
    CompactTarget::from_target(
        (U256::MAX / U256::from(hashes.max(1))).min(target_value(CompactTarget::MAX)),
    )
}

/// The target as a number. An invalid compact target becomes 0, which no block id meets.
fn target_value(target: CompactTarget) -> U256 {
    target.to_target().unwrap_or(U256::ZERO)
}

fn median_time(tree: &BlockTree, tip: &BlockId) -> Time {
    let mut times: Vec<Time> =
        era_ancestry(tree, tip).take(MEDIAN_BLOCKS).map(|header| header.time).collect();
    times.sort_unstable();
    times[times.len() / 2]
}

impl Chain {
    /// The proof-of-work rule, if the chain uses it.
    pub fn pow(&self) -> Option<&PowRule> {
        self.rule().downcast()
    }
}
