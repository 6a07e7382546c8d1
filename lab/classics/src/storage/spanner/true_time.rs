//! TrueTime (section 3): the leaders' clocks, their errors, and the error ε that they admit.

use synod_machine::Rng;

use super::{CLIENTS, Node};
use crate::prelude::*;

pub(super) const ERROR_MS_MAX: usize = 1_000;

/// A time on some clock, in microseconds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Timestamp(pub(super) i64);

/// What `TT.now()` returns.
pub(super) struct Interval {
    pub(super) earliest: Timestamp,
    pub(super) latest: Timestamp,
}

impl Timestamp {
    /// The time until a clock that shows this is beyond another timestamp.
    pub(super) fn until_after(self, later: Self) -> Duration {
        Duration::from_micros((later.0 - self.0).max(0) as u64 + 1)
    }
}

pub(super) fn true_time(cx: &Context<'_, Node>) -> Interval {
    let clock = (cx.now.0 / 1_000) as i64 + error_us(cx.me, cx.setup);
    let epsilon = 1_000 * epsilon_ms(cx.setup) as i64;
    Interval { earliest: Timestamp(clock - epsilon), latest: Timestamp(clock + epsilon) }
}

/// How far a leader's clock is ahead of the true time. It does not know that.
pub(super) fn error_us(leader: Id, setup: &Setup) -> i64 {
    let most = 1_000 * setup.number("error").unwrap_or(epsilon_ms(setup)) as i64;
    match clocks(setup).expect("the list was checked").get(leader - CLIENTS) {
        Some(ahead_ms) => 1_000 * ahead_ms,
        None if leader == 2 => most,
        None if leader == 3 => -most,
        None => {
            Rng::new(setup.seed, leader as u64, "error").below(2 * most as u64 + 1) as i64 - most
        }
    }
}

pub(super) fn clocks(setup: &Setup) -> Result<Vec<i64>, Mistake> {
    setup.items("clocks", |item| {
        let ahead_ms =
            item.parse().ok().filter(|it: &i64| it.unsigned_abs() <= ERROR_MS_MAX as u64);
        ahead_ms.ok_or_else(|| format!("a whole number from -{ERROR_MS_MAX} to {ERROR_MS_MAX}"))
    })
}

pub(super) fn epsilon_ms(setup: &Setup) -> usize {
    setup.number("epsilon").unwrap_or(200)
}

impl std::fmt::Debug for Timestamp {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:.1}", self.0 as f64 / 1e3)
    }
}
