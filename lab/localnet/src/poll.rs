//! Polls until a condition holds.

use std::fs::{File, TryLockError};
use std::io;
use std::time::{Duration, Instant};

use crate::error::LocalnetError;

/// The pauses and the time limit of one wait. The limit counts from the creation of this value.
///
/// A pause is a share of the time that has passed, within its bounds. So a short wait ends soon
/// after its condition holds, and a long one costs little.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Poll {
    start: Instant,
    limit: Duration,
    pause_min: Duration,
    pause_max: Duration,
}

impl Poll {
    pub(crate) fn within(limit: Duration) -> Self {
        Self { start: Instant::now(), limit, pause_min: PAUSE_MIN, pause_max: POLL }
    }

    pub(crate) fn endless() -> Self {
        Self::within(Duration::MAX)
    }

    /// Makes all pauses equally long.
    pub(crate) const fn every(self, interval: Duration) -> Self {
        Self { pause_min: interval, pause_max: interval, ..self }
    }

    /// Sets the longest pause.
    pub(crate) const fn slowing_to(self, pause_max: Duration) -> Self {
        Self { pause_max, ..self }
    }

    /// Lengthens the pauses if each check queries many nodes, so that the requests do not slow
    /// the nodes down.
    pub(crate) fn for_nodes(self, count: usize) -> Self {
        let pause = PAUSE_PER_NODE * count as u32;
        let pause_min = self.pause_min.max(pause.saturating_sub(PAUSE_PER_NODE));
        Self { pause_min, pause_max: self.pause_max.max(pause), ..self }
    }

    /// Waits until `is_reached` returns `true`. Returns `false` if the time limit passes first.
    pub(crate) async fn until(self, mut is_reached: impl FnMut() -> bool) -> bool {
        while !is_reached() {
            if !self.again().await {
                return false;
            }
        }
        true
    }

    /// Like [`until`](Self::until), for code that cannot await, such as `Drop`.
    pub(crate) fn until_blocking(self, mut is_reached: impl FnMut() -> bool) -> bool {
        while !is_reached() {
            if self.is_overdue() {
                return false;
            }
            std::thread::sleep(self.pause_after(self.start.elapsed()));
        }
        true
    }

    /// Sleeps until the next check, for loops whose checks are asynchronous. Returns `false` at
    /// once if the time limit has passed.
    pub(crate) async fn again(&self) -> bool {
        if self.is_overdue() {
            return false;
        }
        self.pause().await;
        true
    }

    /// Sleeps until the next check, even if the time is over.
    pub(crate) async fn pause(&self) {
        tokio::time::sleep(self.pause_after(self.start.elapsed())).await;
    }

    fn pause_after(&self, waited: Duration) -> Duration {
        (waited / 8).min(self.pause_max).max(self.pause_min)
    }

    pub(crate) fn is_overdue(&self) -> bool {
        self.start.elapsed() >= self.limit
    }

    /// The error for a wait that has timed out. `log` holds the last log lines of the node
    /// concerned.
    pub(crate) const fn timed_out(&self, what: String, log: Vec<String>) -> LocalnetError {
        LocalnetError::TimedOut { what, limit: self.limit, log }
    }
}

/// Waits until this process has the exclusive lock of a file.
pub(crate) async fn lock(file: &File) -> io::Result<()> {
    let poll = Poll::endless().every(POLL / 10);
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(()),
            Err(TryLockError::WouldBlock) => _ = poll.again().await,
            Err(TryLockError::Error(error)) => return Err(error),
        }
    }
}

/// The longest pause, by default.
pub(crate) const POLL: Duration = Duration::from_millis(50);
const PAUSE_MIN: Duration = Duration::from_millis(1);
const PAUSE_PER_NODE: Duration = Duration::from_millis(10);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_with_the_wait_unless_they_are_fixed() {
        let poll = Poll::endless();
        let pauses = |poll: Poll| {
            [0, 80, 8_000].map(|it| poll.pause_after(Duration::from_millis(it)).as_millis())
        };
        assert_eq!(pauses(poll), [1, 10, 50]);
        assert_eq!(pauses(poll.slowing_to(4 * POLL)), [1, 10, 200]);
        assert_eq!(pauses(poll.every(POLL)), [50, 50, 50]);
        assert_eq!(pauses(poll.for_nodes(1)), [1, 10, 50]);
        assert_eq!(pauses(poll.for_nodes(20)), [190, 190, 200]);
    }

    #[tokio::test]
    async fn a_wait_looks_once_more_than_it_sleeps_and_at_least_once() {
        let mut looks = 0;
        let third = || {
            looks += 1;
            looks == 3
        };
        assert!(Poll::endless().every(Duration::ZERO).until(third).await);
        assert_eq!(looks, 3);
        assert!(Poll::within(Duration::ZERO).until_blocking(|| true));
        assert!(!Poll::within(Duration::ZERO).until(|| false).await);
    }
}
