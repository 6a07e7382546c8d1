//! Estimates the offset of another machine's clock with Cristian's algorithm ("Probabilistic Clock
//! Synchronization", 1989).

use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use super::request::{Request, Session};
use crate::error::LocalnetError;

/// The difference between a machine's clock and that of the machine which runs the command.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClockOffset {
    /// How far the machine's clock is ahead, in milliseconds.
    pub ahead_ms: f64,
    /// The maximum error of `ahead_ms`: half of the shortest round trip.
    pub error_ms: f64,
}

impl ClockOffset {
    /// The offset of a clock that showed `read_ms` between two readings of our own.
    fn between(before_ms: f64, read_ms: f64, after_ms: f64) -> Self {
        let to_micros = |ms: f64| (ms * 1_000.0).round() / 1_000.0;
        Self {
            ahead_ms: to_micros(read_ms - (before_ms + after_ms) / 2.0),
            error_ms: to_micros((after_ms - before_ms).abs() / 2.0),
        }
    }
}

impl Session {
    pub(crate) fn clock(&mut self) -> Result<ClockOffset, LocalnetError> {
        let mut readings = Vec::new();
        for _ in 0..READINGS {
            let before_ms = now_ms();
            let read_ms = self.poll(&Request::Time)?;
            readings.push(ClockOffset::between(before_ms, read_ms, now_ms()));
        }
        let best = readings.into_iter().min_by(|a, b| a.error_ms.total_cmp(&b.error_ms));
        Ok(best.expect("there are readings"))
    }
}

/// The time in milliseconds since the Unix epoch.
pub(crate) fn now_ms() -> f64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64() * 1_000.0
}

/// The number of clock readings. Out of a few, one is usually not delayed by a queue.
const READINGS: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reading_is_taken_to_be_from_the_middle_of_its_round_trip() {
        let offset = ClockOffset::between(1_000.0, 704.0, 1_008.0);
        assert_eq!(offset, ClockOffset { ahead_ms: -300.0, error_ms: 4.0 });
    }
}
