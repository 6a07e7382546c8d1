//! Limits a thread's hash rate with a token bucket. Callers pass the time as an argument.

use std::time::Duration;

/// Slices per second. A thread notices a new job at most one slice late, and fifty short sleeps
/// cost a thousandth of a core.
const SLICES_PER_SECOND: u64 = 50;

/// The maximum number of hashes in a slice, so that a thread without an effective limit checks for
/// a new job every few milliseconds.
pub(super) const SLICE_HASHES_MAX: u64 = 1 << 14;

/// How much time a delayed thread can catch up. With more, a suspended machine would resume with a
/// burst; with less, a busy machine would lose hash rate.
const CATCH_UP_MAX: Duration = Duration::from_millis(250);

const NANOS_PER_SECOND: u128 = 1_000_000_000;

/// The answer to a thread that asks for hashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Grant {
    /// The number of hashes to compute now.
    Hashes(u64),
    /// The time to wait before asking again.
    Wait(Duration),
}

/// The token bucket. `credit` and `credit_max` are in billionths of a hash, so that rounding loses
/// nothing.
pub(super) struct Budget {
    credit: u128,
    credit_max: u128,
    hash_rate: u64,
    slice_hashes: u64,
    credited_until: Duration,
}

impl Budget {
    /// A bucket that is empty at `now` and gains `hash_rate` hashes per second. The rate must be
    /// above zero.
    pub(super) fn new(hash_rate: u64, now: Duration) -> Self {
        assert!(hash_rate > 0, "the hash rate must be above zero");
        let slice_hashes = (hash_rate / SLICES_PER_SECOND).clamp(1, SLICE_HASHES_MAX);
        let credit_max = u128::from(hash_rate) * CATCH_UP_MAX.as_nanos();
        let credit_max = credit_max.max(u128::from(slice_hashes) * NANOS_PER_SECOND);
        Self { credit: 0, credit_max, hash_rate, slice_hashes, credited_until: now }
    }

    /// Takes a slice if the bucket has one at `now`.
    pub(super) fn take(&mut self, now: Duration) -> Grant {
        let passed = now.saturating_sub(self.credited_until).as_nanos();
        self.credited_until = self.credited_until.max(now);
        self.credit = (self.credit + u128::from(self.hash_rate) * passed).min(self.credit_max);
        let slice_cost = u128::from(self.slice_hashes) * NANOS_PER_SECOND;
        if self.credit >= slice_cost {
            self.credit -= slice_cost;
            return Grant::Hashes(self.slice_hashes);
        }
        let nanos = (slice_cost - self.credit).div_ceil(u128::from(self.hash_rate));
        Grant::Wait(Duration::from_nanos(
            u64::try_from(nanos).expect("a slice takes at most a second"),
        ))
    }

    /// Puts the unused hashes of a slice back into the bucket.
    pub(super) fn refund(&mut self, hashes: u64) {
        self.credit += u128::from(hashes) * NANOS_PER_SECOND;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of hashes that a thread may compute in `seconds` if it oversleeps by `delay` at
    /// each wait.
    fn spend(hash_rate: u64, seconds: u64, delay: Duration) -> u64 {
        let mut now = Duration::from_secs(9);
        let mut budget = Budget::new(hash_rate, now);
        let end = now + Duration::from_secs(seconds);
        let mut hashes = 0;
        loop {
            match budget.take(now) {
                Grant::Hashes(count) => hashes += count,
                Grant::Wait(duration) => now += duration + delay,
            }
            if now > end {
                return hashes;
            }
        }
    }

    #[test]
    fn a_second_has_the_configured_number_of_hashes() {
        for hash_rate in [1, 2, 3, 49, 50, 51, 997, 50_000, 1_234_567] {
            let hashes = spend(hash_rate, 1, Duration::ZERO);
            let slice_hashes = (hash_rate / SLICES_PER_SECOND).clamp(1, SLICE_HASHES_MAX);
            assert!(hashes <= hash_rate, "expected at most {hash_rate} hashes, got {hashes}");
            assert!(
                hashes + slice_hashes >= hash_rate,
                "expected {hash_rate} hashes less one slice, got {hashes}"
            );
        }
    }

    #[test]
    fn rounding_loses_no_hashes_over_an_hour() {
        assert_eq!(spend(7, 3600, Duration::ZERO), 7 * 3600);
        assert_eq!(spend(50_000, 3600, Duration::ZERO), 50_000 * 3600);
    }

    #[test]
    fn a_thread_that_wakes_late_catches_up() {
        let hashes = spend(50_000, 100, Duration::from_millis(100));
        // At the end, up to 120 ms may be missing: the wait for a slice (20 ms) and the delay. This
        // allows 125 ms.
        assert!(hashes > 50_000 * 100 - 50_000 / 8, "got only {hashes} hashes");
        assert!(hashes <= 50_000 * 100, "got {hashes} hashes, more than the budget");
    }

    #[test]
    fn a_thread_catches_up_a_quarter_of_a_second_at_most() {
        let mut budget = Budget::new(1000, Duration::ZERO);
        let now = Duration::from_secs(3600);
        let mut hashes = 0;
        while let Grant::Hashes(count) = budget.take(now) {
            hashes += count;
        }
        assert_eq!(hashes, 240, "a quarter of a second has twelve whole slices of 20 hashes");
    }

    #[test]
    fn a_wait_is_as_long_as_the_slice_needs() {
        let mut budget = Budget::new(1000, Duration::ZERO);
        assert_eq!(budget.take(Duration::ZERO), Grant::Wait(Duration::from_millis(20)));
        assert_eq!(budget.take(Duration::from_millis(5)), Grant::Wait(Duration::from_millis(15)));
        assert_eq!(budget.take(Duration::from_millis(20)), Grant::Hashes(20));
        assert_eq!(budget.take(Duration::from_millis(20)), Grant::Wait(Duration::from_millis(20)));
        budget.refund(15);
        assert_eq!(budget.take(Duration::from_millis(20)), Grant::Wait(Duration::from_millis(5)));
    }

    #[test]
    fn a_clock_that_goes_back_adds_no_hashes() {
        let mut budget = Budget::new(1000, Duration::from_secs(2));
        assert_eq!(budget.take(Duration::from_secs(1)), Grant::Wait(Duration::from_millis(20)));
        assert_eq!(budget.take(Duration::from_secs(2)), Grant::Wait(Duration::from_millis(20)));
    }
}
