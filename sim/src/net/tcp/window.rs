//! The window of a connection: slow start, its restart after silence (RFC 5681, sections 3.1 and
//! 4.1), and Nagle's algorithm in Minshall's form.

use std::time::Duration;

use synod_machine::Time;

use crate::model::Tcp;

/// Decides when a connection may send the last byte of each message.
pub(super) struct Window {
    /// The bytes that the connection may send in the present round trip.
    size: u64,
    /// The beginning of that round trip. It lies in the future while bytes wait.
    round_at: Time,
    /// The bytes that it sends in that round trip.
    used: u64,
    /// When it last sent a packet that was not full, or will do so.
    tail_at: Option<Time>,
}

impl Window {
    pub(super) fn new(tcp: &Tcp) -> Self {
        Self { size: first_size(tcp), round_at: Time::ZERO, used: 0, tail_at: None }
    }

    /// Takes a message that is written now, after the connection has sent nothing for `idle`.
    /// Returns when its last byte may leave.
    pub(super) fn pass(
        &mut self,
        tcp: &Tcp,
        now: Time,
        len: u64,
        round_trip: Duration,
        idle: Duration,
    ) -> Time {
        if self.used == 0 || now >= self.round_at + round_trip {
            self.begin_round(tcp, now);
        }
        if tcp.restart_after_idle {
            let timeouts = idle.as_nanos() / (round_trip + TIMEOUT_MIN).as_nanos();
            self.size = (self.size >> timeouts.min(63)).max(first_size(tcp));
        }
        let mut rest = len;
        while self.used + rest > self.size {
            rest -= self.size - self.used;
            self.used = self.size;
            self.begin_round(tcp, self.round_at + round_trip);
            if self.size == tcp.window_max {
                let full_rounds = (rest - 1) / self.size;
                rest -= full_rounds * self.size;
                self.round_at = self.round_at + round_trip * full_rounds as u32;
            }
        }
        self.used += rest;
        let at = now.max(self.round_at);
        let has_tail = !len.is_multiple_of(Tcp::SEGMENT_BYTES);
        if tcp.nagle && has_tail { self.hold_tail(at, round_trip) } else { at }
    }

    /// From when the last byte that was written fits into the window.
    pub(super) const fn opens_at(&self) -> Time {
        self.round_at
    }

    /// Each acknowledged byte lets two more be sent. A window that is less than half used does not
    /// grow, as in Linux.
    fn begin_round(&mut self, tcp: &Tcp, at: Time) {
        self.size = self.size.max(2 * self.used).min(tcp.window_max);
        self.round_at = at;
        self.used = 0;
    }

    /// A tail leaves with one that still waits, or else once the last one is acknowledged.
    fn hold_tail(&mut self, ready_at: Time, round_trip: Duration) -> Time {
        let at = match self.tail_at {
            Some(waiting) if ready_at < waiting => waiting,
            Some(sent) => ready_at.max(sent + round_trip),
            None => ready_at,
        };
        self.tail_at = Some(at);
        at
    }
}

/// Ten packets (RFC 6928).
fn first_size(tcp: &Tcp) -> u64 {
    tcp.window_max.min(10 * Tcp::SEGMENT_BYTES)
}

/// What Linux adds to a round trip for its least retransmission timeout.
const TIMEOUT_MIN: Duration = Duration::from_millis(200);

#[cfg(test)]
mod tests {
    use super::*;

    /// Writes messages, each given by its time in milliseconds and its length, at a round trip of
    /// 100 ms. Returns when they leave.
    fn leave(tcp: &Tcp, writes: &[(u64, u64)]) -> Vec<u64> {
        let mut window = Window::new(tcp);
        let mut last = Time::ZERO;
        let write = |&(millis, len): &(u64, u64)| {
            let now = Time(millis * 1_000_000);
            last = window.pass(tcp, now, len, Duration::from_millis(100), now.since(last));
            last.0 / 1_000_000
        };
        writes.iter().map(write).collect()
    }

    #[test]
    fn a_window_doubles_in_each_round_trip_up_to_its_maximum() {
        let tcp = Tcp::default();
        assert_eq!(leave(&tcp, &[(7, 14_600), (7, 1), (7, 29_199), (7, 1)]), [7, 107, 107, 207]);
        assert_eq!(leave(&tcp, &[(0, 2_000_000)]), [700]);
        let narrow = Tcp { window_max: 20_000, ..tcp };
        assert_eq!(leave(&narrow, &[(0, 14_600 + 100 * 20_000), (0, 1)]), [10_000, 10_100]);
    }

    #[test]
    fn a_window_that_is_hardly_used_does_not_grow() {
        let trickle = (0..50).map(|round| (100 * round, 1_000));
        let writes = Vec::from_iter(trickle.chain([(5_000, 14_601)]));
        assert_eq!(leave(&Tcp::default(), &writes).last(), Some(&5_100));
    }

    #[test]
    fn silence_halves_a_window_for_each_timeout_unless_that_is_turned_off() {
        // The first message ends at 300 ms, and leaves a window of 233,600 bytes.
        let second = |tcp: &Tcp, at| leave(tcp, &[(0, 219_000), (at, 200_000)])[1] - at;
        let tcp = Tcp::default();
        assert_eq!([599, 600, 900, 60_000].map(|at| second(&tcp, at)), [0, 100, 200, 300]);
        assert_eq!(second(&Tcp { restart_after_idle: false, ..tcp }, 60_000), 0);
    }

    #[test]
    fn with_nagle_small_messages_wait_for_an_acknowledgement_and_leave_together() {
        let writes = [(0, 100), (10, 100), (20, 100), (110, 100), (400, 100), (400, 1_460)];
        let tcp = Tcp { nagle: true, ..Tcp::default() };
        assert_eq!(leave(&tcp, &writes), [0, 100, 100, 200, 400, 400]);
        assert_eq!(leave(&Tcp::default(), &writes), [0, 10, 20, 110, 400, 400]);
    }
}
