//! Clocks of nodes. They can be wrong and run slow or fast. The simulator itself uses the true
//! time.

use synod_machine::Time;

/// A node's clock: the shown time as a linear function of the true time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Clock {
    /// The true time of the last adjustment.
    since: Time,
    /// The time that the clock showed then.
    shown: Time,
    /// How much faster than the true time the clock has run since then, in parts per million. It is
    /// negative if the clock runs slow, but always above -1,000,000.
    drift_ppm: i64,
}

const MILLION: i128 = 1_000_000;

impl Clock {
    /// A clock that shows the true time.
    pub(crate) const TRUE: Self = Self { since: Time::ZERO, shown: Time::ZERO, drift_ppm: 0 };

    /// This clock after an adjustment at the true time `now`. The adjustment sets the clock forward
    /// by `ahead_ns` (back if `ahead_ns` is negative); from then on, the clock runs fast by
    /// `drift_ppm` (slow if `drift_ppm` is negative).
    #[must_use]
    pub(crate) fn adjusted(&self, now: Time, ahead_ns: i64, drift_ppm: i64) -> Self {
        assert!(
            i128::from(drift_ppm) > -MILLION,
            "a drift must be above -1,000,000 ppm, or the clock would stop or run backwards"
        );
        let shown = i128::from(self.at(now).0) + i128::from(ahead_ns);
        Self { since: now, shown: clamp(shown), drift_ppm }
    }

    /// The time that the clock shows at the true time `now`.
    #[inline]
    pub(crate) fn at(&self, now: Time) -> Time {
        if *self == Self::TRUE {
            return now;
        }
        let elapsed = i128::from(now.0) - i128::from(self.since.0);
        clamp(i128::from(self.shown.0) + elapsed * (MILLION + i128::from(self.drift_ppm)) / MILLION)
    }

    /// A true time at which the clock has just reached `shown`.
    #[inline]
    pub(crate) fn when(&self, shown: Time) -> Time {
        if *self == Self::TRUE {
            return shown;
        }
        let remaining = i128::from(shown.0) - i128::from(self.shown.0);
        let rate = MILLION + i128::from(self.drift_ppm);
        // Rounded down, plus one nanosecond, so that the clock has reached `shown` by then.
        clamp(i128::from(self.since.0) + (remaining * MILLION).div_euclid(rate) + 1)
    }
}

fn clamp(nanos: i128) -> Time {
    Time(nanos.clamp(0, i128::from(u64::MAX)) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_clocks_gain_time_and_slow_clocks_lose_time() {
        let now = Time::from_secs(1_000);
        assert_eq!(Clock::TRUE.at(now), now);
        let fast = Clock::TRUE.adjusted(now, 0, 100_000);
        assert_eq!(fast.at(now), now);
        assert_eq!(fast.at(Time::from_secs(1_010)), Time::from_secs(1_011));
        let slow = Clock::TRUE.adjusted(now, 5_000_000_000, -500_000);
        assert_eq!(slow.at(now), Time::from_secs(1_005));
        assert_eq!(slow.at(Time::from_secs(1_010)), Time::from_secs(1_010));
        let back = slow.adjusted(Time::from_secs(1_020), 0, 0);
        assert_eq!(back.at(Time::from_secs(1_030)), Time::from_secs(1_025));
    }

    #[test]
    fn a_clock_has_reached_a_deadline_at_the_true_time_computed_for_it() {
        for drift in [-999_999, -333_333, -7, 0, 7, 333_333, 2_000_000] {
            for ahead in [-3_000_000_000, 0, 1, 3_000_000_000] {
                let clock = Clock::TRUE.adjusted(Time::from_secs(10), ahead, drift);
                for shown in [10_000_000_000, 10_000_000_001, 13_000_000_123, 99_000_000_000] {
                    let when = clock.when(Time(shown));
                    assert!(
                        clock.at(when) >= Time(shown),
                        "drift {drift}, ahead {ahead}: the clock must have reached {shown}"
                    );
                }
            }
        }
    }
}
