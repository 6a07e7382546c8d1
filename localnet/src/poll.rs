//! Waits for a state by asking again and again. All waits of this crate go through it.

use std::time::Duration;

/// In a large network the interval is longer, so that the requests do not slow the nodes down.
pub(crate) const POLL_PER_PEER: Duration = Duration::from_millis(10);

/// The interval between checks of files and processes.
pub(crate) const POLL: Duration = Duration::from_millis(50);
