//! How large the leader's next entry may be.
//!
//! Raft needs a broadcast time far below the election timeout (section 5.6). Heartbeats wait behind
//! entries on the leader's uplink, so a large block on a slow uplink would depose its own leader.
//! The limit therefore follows how much longer an entry takes than the quickest one of the term.

use core::time::Duration;

use synod_consensus::engine::Time;

/// Four followers get this in half a second over 1 Mbit/s.
const BYTES_FIRST: usize = 16 << 10;
const BYTES_MIN: usize = 2 << 10;

#[derive(Debug)]
pub(crate) struct Pace {
    bytes_max: usize,
    quickest: Duration,
    /// When the entry that is under way was appended, and its length.
    under_way: Option<(Time, usize)>,
}

impl Default for Pace {
    fn default() -> Self {
        Self { bytes_max: BYTES_FIRST, quickest: Duration::MAX, under_way: None }
    }
}

impl Pace {
    pub(crate) const fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    pub(crate) const fn on_appended(&mut self, now: Time, bytes: usize) {
        self.under_way = Some((now, bytes));
    }

    /// All entries are in the chain.
    pub(crate) fn on_applied(&mut self, now: Time, election_timeout: Duration) {
        let Some((appended_at, bytes)) = self.under_way.take() else { return };
        let took = now.since(appended_at);
        self.quickest = self.quickest.min(took);
        let queued = took - self.quickest;
        if queued > election_timeout / 4 {
            self.bytes_max = (bytes.min(self.bytes_max) / 2).max(BYTES_MIN);
        } else if queued < election_timeout / 8 {
            self.bytes_max = self.bytes_max.max(2 * bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_doubles_after_quick_entries_and_halves_after_slow_ones() {
        let mut pace = Pace::default();
        let mut after = |bytes, millis| {
            pace.on_appended(Time::ZERO, bytes);
            pace.on_applied(Time::from_millis(millis), Duration::from_secs(1));
            pace.bytes_max()
        };
        assert_eq!(after(300, 400), BYTES_FIRST, "long links alone must not lower the limit");
        assert_eq!(after(16_000, 450), 32_000);
        assert_eq!(after(32_000, 600), 32_000);
        assert_eq!(after(32_000, 700), 16_000);
    }
}
