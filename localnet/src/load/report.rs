//! The results of a load: counts and latencies.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};

use super::{LoadPlan, LoadProgress};
use crate::machines::ClockOffset;

/// The results of a load. Every scheduled payment is counted in exactly one of `accepted`,
/// `refused`, `unknown` and `not_sent`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LoadReport {
    /// The scheduled payments per second; `None` for as many as the network takes.
    pub rate: Option<f64>,
    /// The duration of the schedule.
    pub duration_ms: u64,
    /// The number of clients.
    pub clients: usize,
    /// The number of scheduled payments.
    pub scheduled: u64,
    /// Payments that a peer acknowledged, after it stored them on disk.
    pub accepted: u64,
    /// Refused payments by error code.
    pub refused: BTreeMap<String, u64>,
    /// Payments that were sent but not answered, and may or may not be confirmed.
    pub unknown: u64,
    /// Payments that were never sent: no peer could be reached, no coin was free, or the load was
    /// interrupted.
    pub not_sent: u64,
    /// Accepted payments in the active chain at the end.
    pub confirmed: u64,
    /// Those of the `unknown` payments that were in the active chain at the end.
    pub unknown_confirmed: u64,
    /// The time that the payments took: the schedule up to an interruption, or until the last
    /// acknowledgement if that came later.
    pub elapsed_ms: u64,
    /// The accepted payments per second of that time.
    pub accepted_rate: f64,
    /// The payments per second that were confirmed within the schedule's duration.
    pub confirmed_rate: f64,
    /// What the load itself lacked, if the network could have taken more.
    pub limit: Option<LoadLimit>,
    /// Latencies from the scheduled time to the acknowledgement.
    pub acceptance: Latencies,
    /// Latencies from the scheduled time until the payment was observed in a block.
    pub confirmation: Latencies,
    /// Whether the load was stopped early.
    pub interrupted: bool,
    /// The machines that sent the payments, if the network spans machines.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub machines: Vec<MachineLoad>,
}

/// A machine's part of a load.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct MachineLoad {
    /// The machine's name.
    pub name: String,
    /// Its payments that a peer acknowledged.
    pub accepted: u64,
    /// Its clock. No latency depends on it.
    pub clock: ClockOffset,
    /// Why it did not finish. Then its latencies are missing, and its other payments are unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The results of some clients, in a form that can be added up. [`LoadReport`] has the meanings.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Counts {
    pub(super) scheduled: u64,
    pub(super) accepted: u64,
    pub(super) refused: BTreeMap<String, u64>,
    pub(super) unknown: u64,
    pub(super) not_sent: u64,
    pub(super) confirmed: u64,
    pub(super) unknown_confirmed: u64,
    pub(super) elapsed: Duration,
    pub(super) confirmed_rate: f64,
    pub(super) limit: Option<LoadLimit>,
    pub(super) acceptance: Latency,
    pub(super) confirmation: Latency,
    pub(super) interrupted: bool,
}

impl Counts {
    /// What is known of clients whose machine has failed after this progress.
    pub(super) fn of_lost(plan: &LoadPlan, clients: Range<usize>, last: LoadProgress) -> Self {
        let LoadProgress { done, accepted, confirmed } = last;
        let scheduled = plan.scheduled_for(clients).unwrap_or(done);
        Self {
            scheduled,
            accepted,
            confirmed,
            unknown: scheduled.saturating_sub(accepted),
            confirmed_rate: confirmed as f64 / plan.duration.as_secs_f64(),
            ..Self::default()
        }
    }

    /// Adds the results of other clients that ran at the same time.
    pub(super) fn add(&mut self, other: Self) {
        self.scheduled += other.scheduled;
        self.accepted += other.accepted;
        for (code, count) in other.refused {
            *self.refused.entry(code).or_default() += count;
        }
        self.unknown += other.unknown;
        self.not_sent += other.not_sent;
        self.confirmed += other.confirmed;
        self.unknown_confirmed += other.unknown_confirmed;
        self.elapsed = self.elapsed.max(other.elapsed);
        self.confirmed_rate += other.confirmed_rate;
        self.limit = self.limit.or(other.limit);
        self.acceptance.0 += other.acceptance.0;
        self.confirmation.0 += other.confirmation.0;
        self.interrupted |= other.interrupted;
    }

    pub(super) fn report(self, plan: &LoadPlan) -> LoadReport {
        // If all machines have failed, none has told its time.
        let elapsed = if self.elapsed.is_zero() { plan.duration } else { self.elapsed };
        LoadReport {
            rate: plan.rate,
            duration_ms: u64::try_from(plan.duration.as_millis()).unwrap_or(u64::MAX),
            clients: plan.clients,
            scheduled: self.scheduled,
            accepted: self.accepted,
            refused: self.refused,
            unknown: self.unknown,
            not_sent: self.not_sent,
            confirmed: self.confirmed,
            unknown_confirmed: self.unknown_confirmed,
            elapsed_ms: u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX),
            accepted_rate: self.accepted as f64 / elapsed.as_secs_f64(),
            confirmed_rate: self.confirmed_rate,
            limit: self.limit,
            acceptance: self.acceptance.summary(),
            confirmation: self.confirmation.summary(),
            interrupted: self.interrupted,
            machines: Vec::new(),
        }
    }
}

/// Why a load, and not the network, was the limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LoadLimit {
    /// Its payments waited for blocks that confirm their coins.
    Coins,
    /// It took most of a core for itself.
    Processor,
}

/// A distribution of latencies. Without measurements, all fields but `count` are [`f64::NAN`],
/// which is `null` in JSON.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Latencies {
    /// The number of measurements.
    pub count: u64,
    /// Their mean, in milliseconds.
    pub mean_ms: f64,
    /// The median, in milliseconds.
    pub p50_ms: f64,
    /// The 95th percentile, in milliseconds.
    pub p95_ms: f64,
    /// The 99th percentile, in milliseconds.
    pub p99_ms: f64,
    /// The maximum, in milliseconds.
    pub max_ms: f64,
}

impl Default for Latencies {
    /// No measurements.
    fn default() -> Self {
        let [mean_ms, p50_ms, p95_ms, p99_ms, max_ms] = [f64::NAN; 5];
        Self { count: 0, mean_ms, p50_ms, p95_ms, p99_ms, max_ms }
    }
}

/// Collects latencies with three significant digits.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "Buckets", into = "Buckets")]
pub struct Latency(Histogram<u64>);

/// How often each latency in microseconds has occurred.
type Buckets = BTreeMap<u64, u64>;

impl From<Latency> for Buckets {
    fn from(latency: Latency) -> Self {
        latency.0.iter_recorded().map(|it| (it.value_iterated_to(), it.count_at_value())).collect()
    }
}

impl From<Buckets> for Latency {
    fn from(buckets: Buckets) -> Self {
        let mut latency = Self::new();
        buckets
            .into_iter()
            .for_each(|(micros, count)| latency.0.saturating_record_n(micros, count));
        latency
    }
}

/// The maximum recorded latency: an hour. Longer ones are recorded as an hour.
const MICROS_MAX: u64 = 3_600_000_000;

impl Latency {
    /// Creates an empty collection.
    pub fn new() -> Self {
        Self(Histogram::new_with_bounds(1, MICROS_MAX, 3).expect("the bounds are in order"))
    }

    /// Adds a latency.
    pub fn record(&mut self, span: Duration) {
        let micros = u64::try_from(span.as_micros()).unwrap_or(MICROS_MAX);
        self.0.saturating_record(micros.max(1));
    }

    /// Summarises the latencies so far.
    pub fn summary(&self) -> Latencies {
        if self.0.is_empty() {
            return Latencies::default();
        }
        let quantile_ms = |share: f64| self.0.value_at_quantile(share) as f64 / 1_000.0;
        Latencies {
            count: self.0.len(),
            mean_ms: (self.0.mean()).round() / 1_000.0,
            p50_ms: quantile_ms(0.50),
            p95_ms: quantile_ms(0.95),
            p99_ms: quantile_ms(0.99),
            max_ms: self.0.max() as f64 / 1_000.0,
        }
    }
}

impl Default for Latency {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_of_nothing_has_no_figures() {
        let summary = serde_json::to_string(&Latency::new().summary())
            .expect("the summary can be serialised");
        let expected =
            r#"{"count":0,"mean_ms":null,"p50_ms":null,"p95_ms":null,"p99_ms":null,"max_ms":null}"#;
        assert_eq!(summary, expected);
    }

    #[test]
    fn a_summary_has_the_quantiles_and_the_mean_of_the_recorded_latencies() {
        let mut latency = Latency::new();
        for millis in 1..=100 {
            latency.record(Duration::from_millis(millis));
        }
        let summary = latency.summary();
        assert_eq!(summary.count, 100);
        let json = serde_json::to_value(summary).expect("latencies can be serialised");
        assert_eq!(json["mean_ms"], summary.mean_ms);
        assert!((summary.p50_ms - 50.0).abs() < 0.1, "{summary:?}");
        assert!((summary.p95_ms - 95.0).abs() < 0.1, "{summary:?}");
        assert!((summary.p99_ms - 99.0).abs() < 0.2, "{summary:?}");
        assert!((summary.max_ms - 100.0).abs() < 0.2, "{summary:?}");
        assert!((summary.mean_ms - 50.5).abs() < 0.1, "{summary:?}");
    }

    #[test]
    fn a_latency_above_the_maximum_is_recorded_as_the_maximum() {
        let mut latency = Latency::new();
        latency.record(Duration::from_secs(100_000));
        assert_eq!(latency.summary().count, 1);
        assert!(latency.summary().max_ms >= 3_599_000.0);
    }
}
