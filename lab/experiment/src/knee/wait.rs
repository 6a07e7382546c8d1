//! Judges a rate by how long its transactions wait.
//!
//! The wait is the mean backlog divided by the rate (Little's law), so transactions that are never
//! committed count too. A rate fails if the wait in the last half of a run exceeds a limit. It
//! holds if that wait is steady: hardly longer than in the quarter before, in a run of many waits.
//! Otherwise a run of twice the length decides. So the first window changes only the effort.

use std::ops::Range;

use synod_machine::Time;
use synod_scenario::log::RunLog;

use super::{Attempt, Halt, Verdict};

/// Runs an attempt.
pub(super) type Run<'a> = dyn FnMut(Attempt) -> Result<Waits, Halt> + 'a;

/// Judges the rate of `first`, whose run is the shortest that is tried. `limit` is in seconds.
pub(super) fn judge(first: Attempt, limit: f64, run: &mut Run<'_>) -> Result<Verdict, Halt> {
    let mut attempt = first;
    loop {
        let waits = run(attempt)?;
        // A network that refuses transactions, or clients that run out of coins, bound the backlog.
        let is_refusing = waits.accepted < ACCEPTED_SHARE_MIN * attempt.rate * waits.seconds;
        let Some(late) = waits.late.filter(|late| *late <= limit && !is_refusing) else {
            return Ok(Verdict::Fails);
        };
        if waits.is_long_enough() && waits.early.is_some_and(|early| late <= GROWTH_MAX * early) {
            return Ok(Verdict::Holds);
        }
        match attempt.doubled().filter(|_| waits.seconds < LIMITS_PER_RUN_MAX * limit) {
            Some(longer) => attempt = longer,
            None => return Ok(Verdict::Undecided),
        }
    }
}

/// The default limit in seconds: a multiple of the wait at a rate well below that of `first`.
pub(super) fn default_limit(first: Attempt, run: &mut Run<'_>) -> Result<f64, Halt> {
    let mut rate = first.rate;
    for _ in 0..LOW_RATES_MAX {
        rate /= LOW_RATE_DIVISOR;
        let attempts = std::iter::successors(Some(Attempt { rate, ..first }), |it| it.doubled());
        for attempt in attempts.take(LOW_RATE_RUNS_MAX) {
            let waits = run(attempt)?;
            let payments = waits.accepted / f64::from(attempt.bundle.size(rate));
            let is_measured = waits.is_long_enough() && payments >= LOW_RATE_SAMPLE_MIN;
            if let Some(wait) = waits.late.filter(|_| is_measured) {
                return Ok(LIMIT_IN_LOW_WAITS * wait);
            }
        }
    }
    Err(Halt::Failed(format!(
        "no capacity found: transactions pile up even at {rate} tx/s; set a lower `load.rate` or \
         a longer `duration`"
    )))
}

/// The waits of a run, from its first transaction on.
#[derive(Clone, Copy)]
pub(super) struct Waits {
    seconds: f64,
    /// The number of transactions that were accepted in that time.
    accepted: f64,
    /// The wait in its second quarter, if that has transactions.
    early: Option<f64>,
    /// The same in its last half.
    late: Option<f64>,
}

impl Waits {
    pub(super) fn of(log: &RunLog, end: Time) -> Self {
        let seconds = |at: Time| at.min(end).since(Time::ZERO).as_secs_f64();
        let transactions = log.transactions.iter().flatten();
        let stays: Vec<Range<f64>> = transactions
            .filter_map(|tx| {
                let accepted = tx.accepted.filter(|at| *at < end)?;
                let from = tx.submitted.unwrap_or(accepted);
                Some(seconds(from)..seconds(tx.committed.unwrap_or(end)))
            })
            .collect();
        let start = stays.iter().map(|stay| stay.start).fold(seconds(end), f64::min);
        let length = seconds(end) - start;
        let wait = |from: f64, until: f64| {
            let part = start + from * length..start + until * length;
            let overlap = |stay: &Range<f64>| stay.end.min(part.end) - stay.start.max(part.start);
            let waited: f64 = stays.iter().map(|stay| overlap(stay).max(0.0)).sum();
            let arrivals = stays.iter().filter(|stay| part.contains(&stay.start)).count();
            (arrivals > 0).then(|| waited / arrivals as f64)
        };
        Self {
            seconds: length,
            accepted: log.bundling.transactions(stays.len()) as f64,
            early: wait(0.25, 0.5),
            late: wait(0.5, 1.0),
        }
    }

    fn is_long_enough(&self) -> bool {
        self.late.is_some_and(|late| self.seconds >= WAITS_PER_RUN_MIN * late)
    }
}

/// By default, a steady wait may be this many times that at a low load. A server with random
/// arrivals (M/M/1) reaches it at 80 % of its rate, and one with even arrivals only near 100 %.
const LIMIT_IN_LOW_WAITS: f64 = 5.0;
/// With these two, a rate that holds is at most 3 % above what the network commits.
const GROWTH_MAX: f64 = 1.1;
const WAITS_PER_RUN_MIN: f64 = 10.0;
/// At 3 % above, the wait reaches the limit in a run of 40 limits.
const LIMITS_PER_RUN_MAX: f64 = 40.0;
/// It leaves room for random arrivals, and for nodes that are still starting.
const ACCEPTED_SHARE_MIN: f64 = 0.9;

const LOW_RATE_DIVISOR: f64 = 8.0;
/// Together, about as far down as the search itself goes.
const LOW_RATES_MAX: usize = 3;
/// The longest of them has 128 times the first length.
const LOW_RATE_RUNS_MAX: usize = 8;
const LOW_RATE_SAMPLE_MIN: f64 = 40.0;

#[cfg(test)]
pub(super) mod tests {
    use synod_scenario::config::Bundle;
    use synod_scenario::log::LoggedTx;

    use super::*;

    fn at(seconds: f64) -> Time {
        Time((seconds * 1e9) as u64)
    }

    /// The log of a run in which each transaction waits for `delay` seconds.
    pub(in crate::knee) fn log_with_delay(attempt: Attempt, delay: f64) -> RunLog {
        let logged = |due: f64| {
            let mut tx = LoggedTx::default();
            tx.accepted = Some(at(due));
            tx.committed = Some(at(due + delay));
            tx
        };
        let times = (0..).map(|number| f64::from(number) / attempt.rate);
        RunLog {
            transactions: Some(times.take_while(|it| at(*it) < attempt.end).map(logged).collect()),
            ..RunLog::default()
        }
    }

    /// A server that commits 100 transactions a second, each 2 s after its turn. It refuses those
    /// that would wait longer than `queue_max` seconds for their turn.
    fn server(queue_max: f64) -> impl FnMut(Attempt) -> Result<Waits, Halt> {
        move |Attempt { rate, end, .. }| {
            let mut transactions = Vec::new();
            let mut free_at: f64 = 0.0;
            for due in (0..).map(|number| f64::from(number) / rate).take_while(|it| at(*it) < end) {
                if free_at - due <= queue_max {
                    free_at = free_at.max(due) + 0.01;
                    let mut tx = LoggedTx::default();
                    tx.accepted = Some(at(due));
                    tx.committed = Some(at(free_at + 2.0)).filter(|it| *it < end);
                    transactions.push(tx);
                }
            }
            let log = RunLog { transactions: Some(transactions), ..RunLog::default() };
            Ok(Waits::of(&log, end))
        }
    }

    #[test]
    fn the_verdict_on_a_rate_does_not_depend_on_the_first_window() {
        for seconds in [1.0, 5.0, 20.0, 160.0] {
            let verdicts = [10.0, 99.0, 105.0, 300.0].map(|rate| {
                judge(
                    Attempt { rate, end: at(seconds), bundle: Bundle::Size(1) },
                    10.0,
                    &mut server(f64::INFINITY),
                )
            });
            let expected = [Verdict::Holds, Verdict::Holds, Verdict::Fails, Verdict::Fails];
            assert_eq!(verdicts, expected.map(Ok), "{seconds} s");
        }
    }

    #[test]
    fn a_short_queue_that_refuses_transactions_does_not_sustain_their_rate() {
        let first = Attempt { rate: 150.0, end: at(100.0), bundle: Bundle::Size(1) };
        assert_eq!(judge(first, 10.0, &mut server(0.5)), Ok(Verdict::Fails));
    }

    #[test]
    fn a_wait_that_still_grows_at_the_end_of_the_budget_is_undecided() {
        let first = Attempt { rate: 1_000.0, end: at(200.0), bundle: Bundle::Size(1) };
        assert_eq!(judge(first, 1e6, &mut server(f64::INFINITY)), Ok(Verdict::Undecided));
    }

    #[test]
    fn the_default_limit_is_five_waits_at_a_low_load_whatever_the_first_attempt() {
        for (rate, seconds) in [(1.0, 20.0), (100.0, 1.0), (100.0, 150.0), (3_000.0, 20.0)] {
            let limit = default_limit(
                Attempt { rate, end: at(seconds), bundle: Bundle::Size(1) },
                &mut server(f64::INFINITY),
            );
            let limit = limit.expect("the server is steady at a low rate");
            assert!((limit - 10.05).abs() < 0.5, "{limit} from {rate} for {seconds} s");
        }
    }
}
