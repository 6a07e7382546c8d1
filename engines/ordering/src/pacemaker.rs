//! The timer of a round. It runs only while there is something to order.

use alloc::format;
use alloc::string::String;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{Context, Parameters, Rng, SwarmSetting, Time, ValidatorId};

use crate::adapter::Timer;

/// This many failed rounds are put down to their leaders. Each further one adds half a timeout, so
/// that rounds outlast any bounded delay in the end.
const FAILURES_EXCUSED: u32 = 3;
/// The most doublings of the time between two timeouts of one round.
const DOUBLINGS_MAX: u32 = 2;
/// After this many rounds without a new or a committed batch, a validator rests. Transactions that
/// cannot be ordered would otherwise keep the rounds going at the network's speed.
const FRUITLESS_ROUNDS_MAX: u64 = 12;
/// A rest lasts as long as rounds have been fruitless, from this time up to a timeout. A
/// transaction that only waits for a distant validator thus takes at most twice as long.
const REST_MIN: Duration = Duration::from_millis(1);
const TIMEOUT_MS_MAX: u64 = 86_400_000;

/// The parameters of a protocol that has only a timeout.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TimeoutParams {
    /// How long a round may take. The default is that of Mysticeti's published runs.
    pub timeout_ms: u64,
}

impl TimeoutParams {
    /// The timeout.
    pub const fn timeout(&self) -> Duration {
        Duration::from_millis(self.timeout_ms)
    }
}

impl Default for TimeoutParams {
    fn default() -> Self {
        Self { timeout_ms: 1_000 }
    }
}

impl Parameters for TimeoutParams {
    fn check(&self, _: usize) -> Result<(), String> {
        match self.timeout_ms {
            1..=TIMEOUT_MS_MAX => Ok(()),
            wrong => Err(format!("`timeout_ms` is {wrong}, but must be 1 to {TIMEOUT_MS_MAX}")),
        }
    }

    /// With timeouts that are too short at first, rounds fail at every stage.
    fn for_swarm(setting: &SwarmSetting, rng: &mut Rng) -> Self {
        let unit_ms = setting.block_time.as_millis() as u64;
        Self { timeout_ms: unit_ms / [1, 3, 8][rng.below(3) as usize] }
    }
}

/// How long so many failed `rounds` in a row can last, after rounds have failed while the network
/// was `disturbed`.
pub(crate) fn time_of_failures(base: Duration, rounds: u32, disturbed: Duration) -> Duration {
    // Each failure adds half a timeout, so k failures take more than k² / 4 timeouts.
    let earlier = (4 * disturbed.as_nanos() / base.as_nanos().max(1)).isqrt();
    let mean_failures = u32::try_from(earlier).unwrap_or(u32::MAX).saturating_add(rounds / 2);
    (base + base / 2 * mean_failures).saturating_mul(rounds)
}

#[derive(Debug, Default)]
pub(crate) struct Pacemaker {
    pub(crate) base: Duration,
    grows: bool,
    round: u64,
    pub(crate) leader: Option<ValidatorId>,
    /// Another validator without which this round cannot end.
    pub(crate) needed: Option<ValidatorId>,
    /// Whether this round's timer has fired, and the protocol has yet to hear of it.
    pub(crate) is_due: bool,
    /// The timeouts of this round.
    pub(crate) timeouts: u32,
    /// The number of rounds that have timed out. A commit halves it.
    failures: u32,
    /// See [`FRUITLESS_ROUNDS_MAX`].
    fruitless_rounds: u64,
    fruitless_rounds_max: u64,
    fruitless_since: Option<Time>,
    /// How long after the timer's start the last messages are repeated next.
    repeat_after: Duration,
    /// When the timer was started, while it runs.
    started: Option<Time>,
    /// A moving mean of the length of rounds without a timeout.
    usual_round: Duration,
}

impl Pacemaker {
    /// A transaction may have to wait for `rounds_until_turn` before it is proposed.
    pub(crate) fn new(base: Duration, grows: bool, rounds_until_turn: u64) -> Self {
        let fruitless_rounds_max = FRUITLESS_ROUNDS_MAX + rounds_until_turn;
        Self { base, grows, fruitless_rounds_max, ..Self::default() }
    }

    pub(crate) const fn round(&self) -> u64 {
        self.round
    }

    /// After this time, a message is taken for lost. On busy links, a second copy would only add to
    /// the queues, so this follows the length of rounds as TCP's timer follows the round trip.
    pub(crate) fn patience(&self) -> Duration {
        (self.usual_round * 3).clamp(self.base / 2, self.base)
    }

    pub(crate) const fn is_resting(&self) -> bool {
        self.fruitless_rounds > self.fruitless_rounds_max
    }

    pub(crate) fn enter(&mut self, round: u64, cx: &mut Context<'_>) {
        if let Some(started) = self.started.filter(|_| self.timeouts == 0) {
            self.usual_round = (self.usual_round * 3 + cx.now.since(started).min(self.base)) / 4;
        }
        self.round = round;
        self.needed = None;
        self.is_due = false;
        self.timeouts = 0;
        let since = *self.fruitless_since.get_or_insert(cx.now);
        if self.fruitless_rounds == self.fruitless_rounds_max {
            cx.set_timer(Timer::Rest, cx.now + cx.now.since(since).max(REST_MIN).min(self.base));
        }
        self.fruitless_rounds = self.fruitless_rounds.saturating_add(1);
        self.set_running(false, cx);
        cx.count("rounds");
    }

    /// A batch is new or committed.
    pub(crate) const fn on_fruit(&mut self) {
        self.fruitless_rounds = 0;
        self.fruitless_since = None;
    }

    pub(crate) const fn on_rested(&mut self) {
        self.fruitless_rounds = 0;
    }

    /// Gives the round up at once, which says nothing about the network's speed.
    pub(crate) fn skip(&mut self, cx: &mut Context<'_>) {
        self.timeouts = 1;
        self.set_running(false, cx);
    }

    pub(crate) const fn on_commit(&mut self) {
        self.failures /= 2;
    }

    pub(crate) fn on_timer(&mut self) {
        // The cause may be losses, which repeats would have made up for.
        self.usual_round = self.usual_round * 7 / 8;
        self.failures += (self.timeouts == 0) as u32;
        self.timeouts = self.timeouts.saturating_add(1);
        self.started = None;
    }

    pub(crate) fn set_running(&mut self, is_running: bool, cx: &mut Context<'_>) {
        match (self.started.is_some(), is_running) {
            (false, true) => {
                self.started = Some(cx.now);
                cx.set_timer(Timer::Round, cx.now + self.wait());
                if self.timeouts == 0 && self.patience() < self.wait() {
                    self.repeat_after = self.patience();
                    cx.set_timer(Timer::Repeat, cx.now + self.repeat_after);
                }
            }
            (true, false) => {
                self.started = None;
                cx.cancel_timer(Timer::Round);
                cx.cancel_timer(Timer::Repeat);
            }
            (false, false) | (true, true) => {}
        }
    }

    /// A round that has grown long gets further repeats, at doubling intervals. Otherwise each loss
    /// would cost more, the more rounds have failed from losses. Returns whether there is one.
    pub(crate) fn set_next_repeat(&mut self, cx: &mut Context<'_>) -> bool {
        let pause = self.repeat_after;
        self.repeat_after *= 2;
        let has_time = self.repeat_after < self.wait();
        if has_time {
            cx.set_timer(Timer::Repeat, cx.now + pause);
        }
        has_time
    }

    fn wait(&self) -> Duration {
        match self.timeouts {
            _ if !self.grows => self.base,
            0 => self.base + self.base / 2 * self.failures.saturating_sub(FAILURES_EXCUSED),
            timeouts => self.base * (1 << (timeouts / 4).min(DOUBLINGS_MAX)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_grow_after_three_failures_but_a_long_outage_counts_as_one() {
        let mut pacemaker = Pacemaker::new(Duration::from_secs(2), true, 0);
        let waits = [(); 5].map(|()| {
            (0..100).for_each(|_| pacemaker.on_timer());
            assert_eq!(pacemaker.wait().as_secs(), 8);
            pacemaker.timeouts = 0;
            pacemaker.wait().as_secs()
        });
        assert_eq!(waits, [2, 2, 2, 3, 4]);
        pacemaker.on_commit();
        assert_eq!(pacemaker.wait().as_secs(), 2);
    }

    #[test]
    fn timeouts_that_do_not_grow_stay_the_same_after_any_failures() {
        let mut pacemaker = Pacemaker::new(Duration::from_secs(2), false, 0);
        for _ in 0..10 {
            (0..100).for_each(|_| pacemaker.on_timer());
            assert_eq!(pacemaker.wait().as_secs(), 2);
            pacemaker.timeouts = 0;
            assert_eq!(pacemaker.wait().as_secs(), 2);
        }
    }
}
