//! The schedule of a load's transactions. It is fixed in advance: a slow network delays
//! transactions but does not reduce their number, which avoids coordinated omission in the
//! latencies.

use std::time::Duration;

/// An open-loop schedule with a constant rate, distributed to the clients in turn.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Schedule {
    /// Transactions per second.
    rate: f64,
    /// The number of transactions.
    count: u64,
}

impl Schedule {
    /// Schedules `rate` transactions per second for `span`, but at least one transaction in total.
    pub fn new(rate: f64, span: Duration) -> Self {
        assert!(rate > 0.0, "the rate must be above 0");
        Self { rate, count: ((rate * span.as_secs_f64()).round() as u64).max(1) }
    }

    /// The number of transactions.
    pub const fn count(&self) -> u64 {
        self.count
    }

    /// The time after the start at which transaction `number`, counted from 0, is due.
    pub fn due(&self, number: u64) -> Duration {
        assert!(
            number < self.count,
            "the schedule has {} transactions, but number {number} was requested",
            self.count
        );
        Duration::from_secs_f64(number as f64 / self.rate)
    }

    /// The numbers of the transactions that the client with index `client` sends, in order.
    /// `clients` is the number of clients.
    pub(crate) fn of_client(
        &self,
        client: usize,
        clients: usize,
    ) -> impl Iterator<Item = u64> + use<> {
        assert!(client < clients, "the client's index must be less than the number of clients");
        (client as u64..self.count).step_by(clients)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payments_are_due_at_a_constant_rate() {
        let schedule = Schedule::new(50.0, Duration::from_secs(60));
        assert_eq!(schedule.count(), 3000);
        assert_eq!(schedule.due(0), Duration::ZERO);
        assert_eq!(schedule.due(1), Duration::from_millis(20));
        assert_eq!(schedule.due(2999), Duration::from_millis(59_980));
    }

    #[test]
    fn a_rate_may_be_below_one_payment_per_second() {
        assert_eq!(
            Schedule::new(0.1, Duration::from_secs(1)).count(),
            1,
            "there must be at least one payment"
        );
        assert_eq!(Schedule::new(0.5, Duration::from_secs(6)).due(2), Duration::from_secs(4));
    }

    #[test]
    fn every_payment_is_sent_by_exactly_one_client() {
        let schedule = Schedule::new(10.0, Duration::from_secs(1));
        assert_eq!(schedule.of_client(0, 3).collect::<Vec<_>>(), [0, 3, 6, 9]);
        assert_eq!(schedule.of_client(1, 3).collect::<Vec<_>>(), [1, 4, 7]);
        assert_eq!(schedule.of_client(2, 3).collect::<Vec<_>>(), [2, 5, 8]);
        assert_eq!(Schedule::new(1.0, Duration::from_secs(1)).of_client(2, 3).count(), 0);
    }
}
