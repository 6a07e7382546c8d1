//! Limits how often a validator sends the same batches to one that fetches them.
//!
//! After an outage, the answers wait in a slow uplink for longer than their receivers wait for
//! them. If each repeated request were answered in full, the queue would grow for minutes.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use synod_consensus::engine::Time;

use crate::batches::BatchId;

/// The most batches of one request that are sent again. So a few lost answers are replaced at once.
const REPEATS_MAX: usize = 8;
/// After so many timeouts, all batches are sent again.
const MEMORY_TIMEOUTS: u32 = 8;

/// The batches that one validator has lately been sent at its request.
#[derive(Debug, Default)]
pub(crate) struct Served {
    batches: BTreeSet<BatchId>,
    forget_at: Option<Time>,
}

impl Served {
    /// Notes a request for these batches, and returns those that are not to be sent.
    pub(crate) fn on_request(
        &mut self,
        now: Time,
        timeout: Duration,
        batches: impl Iterator<Item = BatchId>,
    ) -> Vec<BatchId> {
        if self.forget_at.is_none_or(|at| at <= now) {
            self.batches.clear();
            self.forget_at = Some(now + timeout * MEMORY_TIMEOUTS);
        }
        batches.filter(|id| !self.batches.insert(*id)).skip(REPEATS_MAX).collect()
    }
}

#[cfg(test)]
mod tests {
    use synod_consensus::engine::Bytes;

    use super::*;

    #[test]
    fn only_long_repetitions_are_cut_and_only_for_a_while() {
        let mut served = Served::default();
        let steps =
            [(0, 0..100, 0), (1, 0..8, 0), (2, 0..100, 92), (7, 90..120, 2), (8, 0..100, 0)];
        for (second, numbers, withheld) in steps {
            let batches = numbers.map(|number| Bytes([number; 32]));
            let cut = served.on_request(Time::from_secs(second), Duration::from_secs(1), batches);
            assert_eq!(cut.len(), withheld, "at {second} s");
        }
    }
}
