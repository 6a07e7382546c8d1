//! The retarget algorithm for targets and difficulties: a linearly weighted moving average of the
//! block intervals, in which recent intervals count most (LWMA-1 by zawy12, as used by Zcash forks
//! and Bitcoin Gold).

use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::RulesVersion;
use synod_machine::Time;

/// The maximum number of block times that one interval counts for. Without this limit, a network
/// that was offline for long would resume with a flood of easy blocks.
const INTERVAL_BLOCKS_MAX: u64 = 6;
/// The greatest factor by which one retarget makes the next block harder. With a short window, a
/// few quick blocks in a row could otherwise stop the chain.
const STEP_MAX: u128 = 10;

/// The weighted sum of the last block intervals, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Intervals {
    /// The weighted sum of the actual intervals.
    pub(crate) weighted: u128,
    /// The same sum for intervals that all equal the block time. `weighted / on_time` is the factor
    /// by which blocks were too slow.
    pub(crate) on_time: u128,
}

impl Intervals {
    /// Weighs the intervals between blocks with these times, newest first.
    ///
    /// `times` needs `window + 1` entries for `window` intervals. If the chain is shorter, the
    /// missing intervals count as on time. A header's time may be up to `future_max` ahead of the
    /// clocks of those who accept it.
    pub(crate) fn of(
        version: RulesVersion,
        mut times: Vec<Time>,
        window: u64,
        block_time: Duration,
        future_max: Duration,
    ) -> Self {
        let block_time = nanos(block_time);
        let mut longest = block_time.saturating_mul(INTERVAL_BLOCKS_MAX);
        if version >= RulesVersion::SECOND {
            // A block from a fast clock makes the next interval negative. If that counted as 0,
            // each such block would add the time by which its clock is ahead, and blocks would seem
            // too slow. So intervals are measured between the latest times so far.
            let mut latest = Time::ZERO;
            for time in times.iter_mut().rev() {
                latest = latest.max(*time);
                *time = latest;
            }
            // Such a block makes one interval longer and the next ones shorter. If the limit cut
            // off the long interval, blocks would seem too fast.
            longest = longest.saturating_add(nanos(future_max));
        }
        let weighted = (0..window).map(|age| {
            let pair = times.get(age as usize).zip(times.get(age as usize + 1));
            let interval = pair
                .map_or(block_time, |(time, before)| time.0.saturating_sub(before.0).min(longest));
            u128::from(window - age) * u128::from(interval)
        });
        let on_time = u128::from(window) * u128::from(window + 1) / 2 * u128::from(block_time);
        Self { weighted: weighted.sum::<u128>().max(on_time / STEP_MAX), on_time }
    }
}

fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
