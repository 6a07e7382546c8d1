//! The transactions of a run: how many there are, when they are due, and what they look like.

mod counts;

use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_machine::{Rng, Time};

/// The transactions of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Load {
    /// The mean number of transactions per second of virtual time. It is 0 without transactions and
    /// with a closed loop of clients. If the rate changes or a file has the times, another value
    /// above 0 does not change the [schedule](crate::ArrivalSchedule).
    pub rate: f64,
    /// The clients of a closed loop, if there is one.
    pub clients: Option<ClosedLoop>,
    /// The distribution of the times between transactions, or of the clients' think times.
    pub arrivals: Arrivals,
    /// The Zipf exponent of the users' activity; at 0 all users send equally often.
    pub hot: f64,
    /// The maximum number of inputs of a transaction.
    pub inputs: usize,
    /// The number of outputs of a transaction, including the change.
    pub outputs: usize,
    /// The share of transactions that are double spends.
    pub conflicts: f64,
    /// The time of the first transaction.
    pub from: Time,
    /// No transaction is made after this time.
    pub until: Time,
    /// How many transactions each simulated one stands for.
    pub bundle: u32,
    /// The size that a transaction counts with, if not its own.
    pub transaction_bytes: Option<u32>,
    /// The share of transactions that are replaced with a higher fee.
    pub replacements: f64,
    pub(crate) pace: Pace,
}

/// A closed loop of clients: each submits a transaction after its previous one is committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClosedLoop {
    /// The number of clients.
    pub count: u32,
    /// The mean time between a committed transaction and the next one.
    pub think: Duration,
    /// The delay before a refused or unanswered transaction is replaced by another.
    pub retry: Duration,
}

/// The distribution of times between transactions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Arrivals {
    /// Constant times.
    Constant,
    /// Exponentially distributed times: a Poisson process, as of many independent users.
    #[default]
    Poisson,
}

/// When the transactions of an open loop arrive. The lists can be too long to copy into slices.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Pace {
    /// At rates that each hold from their time on. The times ascend.
    Changing(Arc<Vec<(Time, f64)>>),
    /// At these times after the load's start, in nanoseconds and in ascending order.
    Listed(Arc<Vec<u64>>),
    /// At the load's rate.
    Steady,
}

impl Load {
    /// No transactions.
    pub const NONE: Self = Self {
        rate: 0.0,
        clients: None,
        arrivals: Arrivals::Poisson,
        hot: 0.0,
        inputs: 1,
        outputs: 2,
        conflicts: 0.0,
        from: Time::ZERO,
        until: Time::ZERO,
        bundle: 1,
        transaction_bytes: None,
        replacements: 0.0,
        pace: Pace::Steady,
    };

    /// Draws a client's think time, or else the time between two transactions at the mean rate. The
    /// transactions of an open loop follow an [`ArrivalSchedule`](crate::ArrivalSchedule).
    pub fn draw_wait(&self, rng: &mut Rng) -> Duration {
        let factor = match self.arrivals {
            Arrivals::Constant => 1.0,
            Arrivals::Poisson => exponential(rng),
        };
        match self.clients {
            Some(clients) => clients.think.mul_f64(factor),
            None => wait(factor, self.rate),
        }
    }
}

/// The time in which `expected` transactions are expected at a rate.
pub(crate) fn wait(expected: f64, rate: f64) -> Duration {
    Duration::from_secs_f64((expected / rate).min(WAIT_SECS_MAX))
}

/// The longest time between two transactions. It is 200 years, which no run lasts.
const WAIT_SECS_MAX: f64 = 200.0 * 365.0 * 86_400.0;

/// Draws an exponential variable of mean 1.
pub(crate) fn exponential(rng: &mut Rng) -> f64 {
    -libm::log(uniform(rng))
}

/// Draws a number above 0 and at most 1.
pub(crate) fn uniform(rng: &mut Rng) -> f64 {
    ((rng.next_u64() >> 11) + 1) as f64 / (1_u64 << 53) as f64
}
