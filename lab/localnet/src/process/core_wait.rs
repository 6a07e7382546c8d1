//! How long a process has waited for a core, as Linux counts it.

use std::fs;

use serde::{Deserialize, Serialize};

/// The counters of all threads of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CoreWait {
    /// How long the threads were ready to run but had no core.
    pub(crate) nanos: u64,
    /// How often they got one.
    pub(crate) turns: u64,
}

/// What a wake-up may take even on an idle machine, where the woken thread often waits for the core
/// of the thread that has woken it. Other work that takes a core away keeps it for milliseconds.
const WAKE_UP_NANOS: u64 = 50_000;

impl CoreWait {
    /// Reads the second and third field of each thread's `schedstat`.
    pub(super) fn of(pid: u32) -> Option<Self> {
        let of_thread = |thread: fs::DirEntry| {
            let fields = fs::read_to_string(thread.path().join("schedstat")).ok()?;
            let mut numbers = fields.split_whitespace().skip(1);
            Some(Self {
                nanos: numbers.next()?.parse().ok()?,
                turns: numbers.next()?.parse().ok()?,
            })
        };
        let threads = fs::read_dir(format!("/proc/{pid}/task")).ok()?.flatten();
        threads.filter_map(of_thread).reduce(Self::plus)
    }

    pub(crate) const fn plus(self, other: Self) -> Self {
        Self { nanos: self.nanos + other.nanos, turns: self.turns + other.turns }
    }

    /// The increase since an earlier reading. `None` if a counter has fallen, because the process
    /// has restarted or a busy thread has ended.
    pub(crate) fn since(self, earlier: Self) -> Option<Self> {
        let nanos = self.nanos.checked_sub(earlier.nanos)?;
        Some(Self { nanos, turns: self.turns.checked_sub(earlier.turns)? })
    }

    /// The waiting beyond the usual time of the wake-ups, in seconds.
    pub(crate) fn excess_seconds(self) -> f64 {
        self.nanos.saturating_sub(self.turns * WAKE_UP_NANOS) as f64 / 1e9
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_short_waits_are_no_lack_of_cores_and_hide_no_later_one() {
        let idle = CoreWait { nanos: 4_000_000_000, turns: 200_000 };
        assert_eq!(idle.excess_seconds(), 0.0);
        let later = idle.plus(CoreWait { nanos: 2_050_000_000, turns: 1_000 });
        assert_eq!(later.since(idle).map(CoreWait::excess_seconds), Some(2.0));
        assert_eq!(idle.since(later), None);
    }
}
