//! The time of a scenario on real nodes.

use std::time::{Duration, SystemTime};

use synod_machine::Time;
use tokio::time::Instant;

/// A scenario's time, which passes as fast as the machine's.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    set_at: Instant,
    set_to: Time,
}

impl Clock {
    /// Creates a clock that is set to `now`.
    pub fn new(now: Time) -> Self {
        Self { set_at: Instant::now(), set_to: now }
    }

    /// The current scenario time.
    pub fn now(self) -> Time {
        self.set_to + self.set_at.elapsed()
    }

    /// The scenario time of a past moment of this machine's wall clock.
    pub(crate) fn at_unix_ms(self, millis: u64) -> Time {
        let moment = SystemTime::UNIX_EPOCH.checked_add(Duration::from_millis(millis));
        let age = moment.and_then(|moment| moment.elapsed().ok()).unwrap_or_default();
        Time(self.now().0.saturating_sub(age.as_nanos().try_into().unwrap_or(u64::MAX)))
    }

    /// Waits until the clock reaches `time`.
    pub async fn sleep_until(self, time: Time) {
        let wait = Duration::from_nanos(time.0.saturating_sub(self.set_to.0));
        tokio::time::sleep_until(self.set_at + wait).await;
    }
}
