//! How long a transaction waits for UTXOs that other transactions are spending.
//!
//! Transactions that draw on one UTXO form a queue, because each needs the change of the previous
//! one. The last in the queue waits a long time, especially on a busy machine or with slow links.
//! So a transaction keeps retrying while the queue moves, up to an overall limit.

use std::time::Duration;

use synod_ledger::OutPoint;
use tokio::time::Instant;

/// The longest wait while the wallet's UTXOs stay the same: several blocks of a typical devnet.
const STANDSTILL_MAX: Duration = Duration::from_secs(10);
/// The longest total wait, even if other transactions keep taking the change.
const WAIT_MAX: Duration = Duration::from_secs(120);
/// The first pause before the UTXOs are requested again. Each further pause is twice as long.
const PAUSE_MIN: Duration = Duration::from_millis(25);
const PAUSE_MAX: Duration = Duration::from_millis(800);

/// The pauses between the attempts of one transaction.
pub(super) struct Backoff {
    began: Instant,
    /// The UTXOs of the last attempt, and since when the wallet has had them.
    coins: Vec<OutPoint>,
    changed: Instant,
    pause: Duration,
}

impl Backoff {
    pub(super) const fn new(now: Instant) -> Self {
        Self { began: now, coins: Vec::new(), changed: now, pause: PAUSE_MIN }
    }

    /// The pause after an attempt with these UTXOs, or `None` to give up.
    pub(super) fn next_pause(&mut self, coins: Vec<OutPoint>, now: Instant) -> Option<Duration> {
        if coins != self.coins {
            (self.coins, self.changed) = (coins, now);
        }
        let pause = self.pause;
        self.pause = PAUSE_MAX.min(2 * pause);
        (now < self.changed + STANDSTILL_MAX && now < self.began + WAIT_MAX).then_some(pause)
    }
}

#[cfg(test)]
mod tests {
    use synod_ledger::TxId;

    use super::*;

    /// The second at which the backoff gives up, if the wallet gets new change in each of the first
    /// `moving_secs` seconds.
    fn gives_up_at(moving_secs: u32) -> Option<u32> {
        let start = Instant::now();
        let mut backoff = Backoff::new(start);
        (0..1_000).find(|second| {
            let change = OutPoint { tx: TxId::default(), index: moving_secs.min(*second) };
            let now = start + Duration::from_secs((*second).into());
            backoff.next_pause(vec![change], now).is_none()
        })
    }

    #[test]
    fn a_payment_waits_while_the_queue_moves_but_not_for_ever() {
        assert_eq!([0, 30, 500].map(gives_up_at), [Some(10), Some(40), Some(120)]);
    }
}
