//! Polls until a condition holds.

use std::fs::{File, TryLockError};
use std::io;
use std::time::{Duration, Instant};

use crate::error::LocalnetError;

/// The polling interval and the time limit of one wait. The limit counts from the creation of this
/// value.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Poll {
    start: Instant,
    limit: Duration,
    interval: Duration,
}

impl Poll {
    pub(crate) fn within(limit: Duration) -> Self {
        Self { start: Instant::now(), limit, interval: POLL }
    }

    pub(crate) fn endless() -> Self {
        Self::within(Duration::MAX)
    }

    /// Sets the time between two checks.
    pub(crate) const fn every(self, interval: Duration) -> Self {
        Self { interval, ..self }
    }

    /// Lengthens the interval if each check queries many nodes, so that the requests do not slow
    /// the nodes down.
    pub(crate) fn for_nodes(self, count: usize) -> Self {
        self.every(self.interval.max(INTERVAL_PER_NODE * count as u32))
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
            std::thread::sleep(self.interval);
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
        tokio::time::sleep(self.interval).await;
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

/// The default interval for polling files and processes.
pub(crate) const POLL: Duration = Duration::from_millis(50);
const INTERVAL_PER_NODE: Duration = Duration::from_millis(10);

#[cfg(test)]
mod tests {
    use super::*;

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
