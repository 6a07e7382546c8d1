//! Periodic timers on a fixed grid: a tick that is skipped because there is nothing to do does not
//! move the later ones.

use core::time::Duration;

use synod_machine::{Rng, Time};

/// Ticks at a fixed period.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TickSchedule {
    /// The time between two ticks, in nanoseconds.
    period: u64,
    /// The time of the first tick, in nanoseconds.
    phase: u64,
}

impl TickSchedule {
    /// Ticks at all multiples of the period, at the same times on all peers.
    pub(crate) fn aligned(period: Duration) -> Self {
        assert!(!period.is_zero(), "the period must be more than 0");
        Self { period: u64::try_from(period.as_nanos()).unwrap_or(u64::MAX), phase: 0 }
    }

    /// Ticks at a random offset, which is the same in every period.
    pub(crate) fn random(period: Duration, rng: &mut Rng) -> Self {
        let schedule = Self::aligned(period);
        Self { phase: rng.below(schedule.period), ..schedule }
    }

    /// The number of ticks up to and including `now`.
    pub(crate) const fn tick_number(&self, now: Time) -> u64 {
        match now.0.checked_sub(self.phase) {
            Some(since) => 1 + since / self.period,
            None => 0,
        }
    }

    /// The time of a tick. Ticks are numbered from 1.
    pub(crate) const fn tick_time(&self, number: u64) -> Time {
        Time(number.saturating_sub(1).saturating_mul(self.period).saturating_add(self.phase))
    }

    /// The time of the first tick after `time`.
    pub(crate) const fn next_tick(&self, time: Time) -> Time {
        self.tick_time(self.tick_number(time) + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_are_a_period_apart_and_keep_their_phase() {
        let schedule =
            TickSchedule { phase: 300_000_000, ..TickSchedule::aligned(Duration::from_secs(1)) };
        let table =
            [(0, 300, 0), (299, 300, 0), (300, 1_300, 1), (1_299, 1_300, 1), (1_300, 2_300, 2)];
        for (now, next, number) in table {
            assert_eq!(
                schedule.next_tick(Time::from_millis(now)),
                Time::from_millis(next),
                "at {now} ms"
            );
            assert_eq!(schedule.tick_number(Time::from_millis(now)), number, "at {now} ms");
        }
        assert_eq!(schedule.tick_time(3), Time::from_millis(2_300));
        assert_eq!(schedule.next_tick(Time::MAX), Time::MAX);
    }

    #[test]
    fn random_phases_differ_between_peers_and_lie_within_the_period() {
        let phase = |peer| {
            TickSchedule::random(Duration::from_secs(1), &mut Rng::new(1, peer, "beat")).phase
        };
        assert!(phase(0) != phase(1), "two peers must have different phases");
        assert!(
            (0..100).all(|peer| phase(peer) < 1_000_000_000),
            "every phase must be shorter than the period"
        );
    }
}
