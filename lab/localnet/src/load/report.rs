//! The results of a load: counts and latencies.

use std::collections::BTreeMap;

use serde::Serialize;
use synod_ledger::Amount;
use synod_load::{Counts, EraCounts, LoadLimit, LoadPlan};
use synod_records::timeline::Timeline;
use synod_scenario::log::{LatencyHistogram, Stall};
use synod_scenario::metrics::EraSpan;

use crate::process::machines::ClockOffset;

/// The results of a load. Every scheduled transaction is counted in exactly one of `accepted`,
/// `refused`, `unknown` and `not_sent`. Times and rates exclude the pause of a consensus switch.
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
    /// With [`LoadPlan::payers`]: the leftover borrowed money whose repayment no node has accepted.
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
    /// Transactions counted in `unknown` that were in the active chain at the end.
    pub unknown_confirmed: u64,
    /// The time that sending took: the schedule's duration, cut short by an interruption, or the
    /// time until the last acknowledgement if that is longer.
    pub elapsed_ms: u64,
    /// The accepted transactions per second of `elapsed_ms`.
    pub accepted_rate: f64,
    /// The transactions per second that were confirmed within the schedule's duration.
    pub confirmed_rate: f64,
    /// What limited the load generator itself, if the network could have taken more.
    pub limit: Option<LoadLimit>,
    /// The stall, if the load ended with a period in which nothing was confirmed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stall: Option<Stall>,
    /// Latencies from the scheduled time to the acknowledgement.
    pub acceptance: Latencies,
    /// Latencies from the scheduled time until the transaction was observed in a block.
    pub confirmation: Latencies,
    /// Why `acceptance` or `confirmation` has no latencies, keyed by the field's name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unmeasured: BTreeMap<&'static str, &'static str>,
    /// Whether the load was stopped early.
    pub interrupted: bool,
    /// The machines that sent the transactions, if the network spans machines.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub machines: Vec<MachineLoad>,
    /// The results of each era, if the consensus was switched.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub eras: Vec<EraLoad>,
    /// Throughput and latency second by second, if the plan asks for them.
    #[serde(skip)]
    pub timeline: Option<Timeline>,
}

/// An era's part of a load. Its fields are those of [`EraCounts`].
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct EraLoad {
    /// The era.
    #[serde(flatten)]
    pub span: EraSpan,
    /// Whether a confirmed transaction was final.
    pub is_final: bool,
    /// Acknowledged transactions that were due in the era, or in the pause after it.
    pub accepted: u64,
    /// Accepted transactions that were still pending when the era ended.
    pub carried_over: u64,
    /// The throughput in tx/s: transactions confirmed in the era, including any from earlier eras.
    pub confirmed_rate: f64,
    /// Latencies to the acknowledgement.
    pub acceptance: Latencies,
    /// Latencies to a block of the same era.
    pub confirmation: Latencies,
}

impl From<EraCounts> for EraLoad {
    fn from(counts: EraCounts) -> Self {
        Self {
            span: counts.span,
            is_final: counts.is_final,
            accepted: counts.accepted,
            carried_over: counts.carried_over,
            confirmed_rate: counts.confirmed_rate,
            acceptance: Latencies::of(&counts.acceptance),
            confirmation: Latencies::of(&counts.confirmation),
        }
    }
}

/// A machine's part of a load.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct MachineLoad {
    /// The machine's name.
    pub name: String,
    /// The machine's transactions that a node acknowledged.
    pub accepted: u64,
    /// The offset of the machine's clock. No latency depends on it.
    pub clock: ClockOffset,
    /// Why the machine did not finish. Its latencies are then missing, and its transactions that
    /// are not in `accepted` count as unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl LoadReport {
    pub(super) fn of(counts: Counts, plan: &LoadPlan) -> Self {
        // If all machines have failed, none has reported its elapsed time.
        let elapsed = if counts.elapsed.is_zero() { plan.duration } else { counts.elapsed };
        let unmeasured = Self::unmeasured(&counts);
        Self {
            rate: plan.rate,
            duration_ms: u64::try_from(plan.duration.as_millis()).unwrap_or(u64::MAX),
            clients: plan.clients,
            payers: counts.spending.payers.len(),
            combined: counts.spending.combined,
            unreturned: None,
            scheduled: counts.scheduled,
            accepted: counts.accepted,
            refused: counts.refused,
            unknown: counts.unknown,
            not_sent: counts.not_sent,
            confirmed: counts.confirmed,
            unknown_confirmed: counts.unknown_confirmed,
            elapsed_ms: u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX),
            accepted_rate: counts.accepted as f64 / elapsed.as_secs_f64(),
            confirmed_rate: counts.confirmed_rate,
            limit: counts.limit,
            stall: counts.stall,
            acceptance: Latencies::of(&counts.acceptance),
            confirmation: Latencies::of(&counts.confirmation),
            unmeasured,
            interrupted: counts.interrupted,
            machines: Vec::new(),
            eras: counts.eras.into_iter().map(EraLoad::from).collect(),
            timeline: counts.timeline,
        }
    }

    fn unmeasured(counts: &Counts) -> BTreeMap<&'static str, &'static str> {
        const LOST: &str = "the machines that had these latencies have failed";
        let mut reasons = BTreeMap::new();
        if counts.acceptance.count() == 0 {
            let reason = if counts.accepted > 0 { LOST } else { "no transaction was accepted" };
            reasons.insert("acceptance", reason);
        }
        if counts.confirmation.count() == 0 {
            let reason = if counts.confirmed > 0 { LOST } else { "no transaction was confirmed" };
            reasons.insert("confirmation", reason);
        }
        reasons
    }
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
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_report_divides_by_the_elapsed_time_and_says_why_latencies_are_missing() {
        let plan = LoadPlan::new(Some(2.0), Duration::from_secs(2), Amount(1));
        let counts = Counts {
            accepted: 4,
            elapsed: Duration::from_secs(8),
            acceptance: [Duration::from_millis(30); 4].into_iter().collect(),
            ..Counts::default()
        };
        let report = LoadReport::of(counts, &plan);
        assert_eq!((report.duration_ms, report.elapsed_ms), (2_000, 8_000));
        assert_eq!(report.accepted_rate, 0.5);
        assert!((report.acceptance.p50_ms - 30.0).abs() < 0.1);
        assert_eq!(report.unmeasured, [("confirmation", "no transaction was confirmed")].into());
    }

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
