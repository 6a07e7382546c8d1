//! The results of a load: counts and latencies.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_experiment::timeline::Timeline;
use synod_ledger::Amount;
use synod_scenario::measure::{LatencyHistogram, Stall};

use super::{LoadPlan, LoadProgress, OwnCoin};
use crate::machines::ClockOffset;

/// The results of a load. Every scheduled transaction is counted in exactly one of `accepted`,
/// `refused`, `unknown` and `not_sent`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LoadReport {
    /// The scheduled transactions per second; `None` for as many as the network takes.
    pub rate: Option<f64>,
    /// The duration of the schedule.
    pub duration_ms: u64,
    /// The number of clients.
    pub clients: usize,
    /// The number of keys that have signed accepted transactions.
    pub payers: usize,
    /// Accepted transactions that needed more than one input, and so cost the nodes more.
    pub combined: u64,
    /// With [`LoadPlan::payers`]: the rest of the borrowed money whose return no node has accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unreturned: Option<Amount>,
    /// The number of scheduled transactions.
    pub scheduled: u64,
    /// Transactions that a node acknowledged, after it stored them on disk.
    pub accepted: u64,
    /// Refused transactions by error code.
    pub refused: BTreeMap<String, u64>,
    /// Transactions that were sent but not answered, and may or may not be confirmed.
    pub unknown: u64,
    /// Transactions that were never sent: no node could be reached, no UTXO was free, or the load
    /// was interrupted.
    pub not_sent: u64,
    /// Accepted transactions in the active chain at the end.
    pub confirmed: u64,
    /// Those of the `unknown` transactions that were in the active chain at the end.
    pub unknown_confirmed: u64,
    /// The time that the transactions took: the schedule up to an interruption, or until the last
    /// acknowledgement if that came later.
    pub elapsed_ms: u64,
    /// The accepted transactions per second of that time.
    pub accepted_rate: f64,
    /// The transactions per second that were confirmed within the schedule's duration.
    pub confirmed_rate: f64,
    /// What the load itself lacked, if the network could have taken more.
    pub limit: Option<LoadLimit>,
    /// Since when nothing was confirmed, if the load ended that way.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stall: Option<Stall>,
    /// Latencies from the scheduled time to the acknowledgement.
    pub acceptance: Latencies,
    /// Latencies from the scheduled time until the transaction was observed in a block.
    pub confirmation: Latencies,
    /// Why `acceptance` or `confirmation` has no latencies, by these names.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unmeasured: BTreeMap<&'static str, &'static str>,
    /// Whether the load was stopped early.
    pub interrupted: bool,
    /// The machines that sent the transactions, if the network spans machines.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub machines: Vec<MachineLoad>,
    /// Throughput and latency second by second, if the plan asks for them.
    #[serde(skip)]
    pub timeline: Option<Timeline>,
}

/// A machine's part of a load.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct MachineLoad {
    /// The machine's name.
    pub name: String,
    /// Its transactions that a node acknowledged.
    pub accepted: u64,
    /// Its clock. No latency depends on it.
    pub clock: ClockOffset,
    /// Why it did not finish. Then its latencies are missing, and its other transactions are
    /// unknown.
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
    pub(super) stall: Option<Stall>,
    pub(super) acceptance: LatencyHistogram,
    pub(super) confirmation: LatencyHistogram,
    pub(super) interrupted: bool,
    #[serde(default)]
    pub(super) timeline: Option<Timeline>,
    #[serde(default)]
    pub(super) spending: Spending,
}

/// How clients have used their UTXOs.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Spending {
    /// The signers of accepted transactions, numbered as in [`OwnCoin::wallet`].
    pub(super) payers: BTreeSet<usize>,
    pub(super) combined: u64,
    /// The UTXOs that temporary keys have left.
    pub(super) left: Vec<OwnCoin>,
}

impl Spending {
    pub(super) fn add(&mut self, other: Self) {
        self.payers.extend(other.payers);
        self.combined += other.combined;
        self.left.extend(other.left);
    }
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
        self.stall = self.stall.into_iter().chain(other.stall).reduce(Stall::joined);
        self.acceptance += other.acceptance;
        self.confirmation += other.confirmation;
        self.spending.add(other.spending);
        self.interrupted |= other.interrupted;
        match (&mut self.timeline, other.timeline) {
            (Some(own), Some(other)) => own.add(&other),
            (None, other) => self.timeline = other,
            (Some(_), None) => {}
        }
    }

    pub(super) fn report(self, plan: &LoadPlan) -> LoadReport {
        // If all machines have failed, none has told its time.
        let elapsed = if self.elapsed.is_zero() { plan.duration } else { self.elapsed };
        let unmeasured = self.unmeasured();
        LoadReport {
            rate: plan.rate,
            duration_ms: u64::try_from(plan.duration.as_millis()).unwrap_or(u64::MAX),
            clients: plan.clients,
            payers: self.spending.payers.len(),
            combined: self.spending.combined,
            unreturned: None,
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
            stall: self.stall,
            acceptance: Latencies::of(&self.acceptance),
            confirmation: Latencies::of(&self.confirmation),
            unmeasured,
            interrupted: self.interrupted,
            machines: Vec::new(),
            timeline: self.timeline,
        }
    }

    fn unmeasured(&self) -> BTreeMap<&'static str, &'static str> {
        const LOST: &str = "the machines that had these latencies have failed";
        let mut reasons = BTreeMap::new();
        if self.acceptance.count() == 0 {
            let reason = if self.accepted > 0 { LOST } else { "no transaction was accepted" };
            reasons.insert("acceptance", reason);
        }
        if self.confirmation.count() == 0 {
            let reason = if self.confirmed > 0 { LOST } else { "no transaction was confirmed" };
            reasons.insert("confirmation", reason);
        }
        reasons
    }
}

/// Why a load, and not the network, was the limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LoadLimit {
    /// Its transactions waited for blocks that confirm their UTXOs.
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

impl Latencies {
    fn of(latencies: &LatencyHistogram) -> Self {
        let millis = |micros: Option<f64>| micros.map_or(f64::NAN, |it| it.round() / 1_000.0);
        Self {
            count: latencies.count(),
            mean_ms: millis(latencies.mean_micros()),
            p50_ms: millis(latencies.quantile_micros(0.5)),
            p95_ms: millis(latencies.quantile_micros(0.95)),
            p99_ms: millis(latencies.quantile_micros(0.99)),
            max_ms: millis(latencies.max_micros()),
        }
    }
}

impl Default for Latencies {
    /// No measurements.
    fn default() -> Self {
        Self::of(&LatencyHistogram::default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_of_nothing_has_no_figures() {
        let summary =
            serde_json::to_string(&Latencies::default()).expect("the summary can be serialised");
        let expected =
            r#"{"count":0,"mean_ms":null,"p50_ms":null,"p95_ms":null,"p99_ms":null,"max_ms":null}"#;
        assert_eq!(summary, expected);
    }

    #[test]
    fn a_summary_has_the_quantiles_and_the_mean_of_the_recorded_latencies() {
        let summary = Latencies::of(&(1..=100).map(Duration::from_millis).collect());
        assert_eq!(summary.count, 100);
        let json = serde_json::to_value(summary).expect("latencies can be serialised");
        assert_eq!(json["mean_ms"], summary.mean_ms);
        assert!((summary.p50_ms - 50.0).abs() < 0.1, "{summary:?}");
        assert!((summary.p95_ms - 95.0).abs() < 0.1, "{summary:?}");
        assert!((summary.p99_ms - 99.0).abs() < 0.2, "{summary:?}");
        assert!((summary.max_ms - 100.0).abs() < 0.2, "{summary:?}");
        assert!((summary.mean_ms - 50.5).abs() < 0.1, "{summary:?}");
    }
}
