//! The results of a load's clients.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_ledger::TxId;
use synod_records::timeline::Timeline;
use synod_scenario::log::{LatencyHistogram, Stall};
use synod_scenario::metrics::EraSpan;

use crate::{LoadPlan, OwnCoin};

/// The progress of a load.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadProgress {
    /// Transactions with a final result: accepted, refused, unknown or not sent.
    pub done: u64,
    /// Accepted transactions.
    pub accepted: u64,
    /// Accepted transactions that are confirmed.
    pub confirmed: u64,
    /// The total time for which switches have paused the schedule.
    #[serde(default)]
    pub paused: Duration,
}

/// A transaction that a node acknowledged: a line of the file that `--out` names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Acknowledged {
    /// The transaction.
    pub id: TxId,
    /// The node's name.
    pub peer: String,
    /// The time of the acknowledgement, in milliseconds since the Unix epoch.
    pub time_unix_ms: u64,
}

/// The results of some clients, in a form that can be added up.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Counts {
    /// The number of scheduled transactions.
    pub scheduled: u64,
    /// Transactions that a node acknowledged.
    pub accepted: u64,
    /// Refused transactions by error code.
    pub refused: BTreeMap<String, u64>,
    /// Transactions that were sent but not answered.
    pub unknown: u64,
    /// Transactions that were never sent.
    pub not_sent: u64,
    /// Accepted transactions in the active chain at the end.
    pub confirmed: u64,
    /// Unanswered transactions in the active chain at the end.
    pub unknown_confirmed: u64,
    /// The duration of the schedule up to any interruption, or the time until the last
    /// acknowledgement if that is longer.
    pub elapsed: Duration,
    /// The transactions per second that were confirmed within the schedule, after its warm-up.
    pub confirmed_rate: f64,
    /// The resource that the load generator itself was short of, if any.
    pub limit: Option<LoadLimit>,
    /// The period without confirmations, if the load ended in a stall.
    pub stall: Option<Stall>,
    /// Latencies from the scheduled time to the acknowledgement.
    pub acceptance: LatencyHistogram,
    /// Latencies from the scheduled time to the block.
    pub confirmation: LatencyHistogram,
    /// Whether the load was stopped early.
    pub interrupted: bool,
    /// Throughput and latency second by second, if the plan asks for them.
    #[serde(default)]
    pub timeline: Option<Timeline>,
    /// How the clients have used their UTXOs.
    #[serde(default)]
    pub spending: Spending,
    /// The results of each era, if there was a switch.
    #[serde(default)]
    pub eras: Vec<EraCounts>,
}

/// The results of some clients in one era.
#[derive(Debug, Serialize, Deserialize)]
pub struct EraCounts {
    /// The era's part of the schedule. An era that began after the schedule extends to the end of
    /// the load.
    pub span: EraSpan,
    /// Whether the era's engine makes a transaction final with its first confirmation.
    pub is_final: bool,
    /// Acknowledged transactions that were due in the era, or in the pause after it.
    pub accepted: u64,
    /// The era's acknowledged transactions that were still pending when it ended.
    pub carried_over: u64,
    /// The transactions per second that were confirmed in the era, including transactions from
    /// earlier eras.
    pub confirmed_rate: f64,
    /// Latencies from the scheduled time to the acknowledgement.
    pub acceptance: LatencyHistogram,
    /// Latencies from the scheduled time to a block of the same era.
    pub confirmation: LatencyHistogram,
}

impl EraCounts {
    fn add(&mut self, other: Self) {
        self.accepted += other.accepted;
        self.carried_over += other.carried_over;
        self.confirmed_rate += other.confirmed_rate;
        self.acceptance += other.acceptance;
        self.confirmation += other.confirmation;
    }
}

/// How clients have used their UTXOs.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Spending {
    /// The signers of accepted transactions, numbered as in [`OwnCoin::wallet`].
    pub payers: BTreeSet<usize>,
    /// Accepted transactions with more than one input.
    pub combined: u64,
    /// The UTXOs that temporary keys still own at the end.
    pub left: Vec<OwnCoin>,
}

impl Spending {
    pub(crate) fn add(&mut self, other: Self) {
        self.payers.extend(other.payers);
        self.combined += other.combined;
        self.left.extend(other.left);
    }
}

impl Counts {
    /// Estimates the results of clients whose machine has failed, from their `last` progress
    /// report.
    pub fn of_lost(plan: &LoadPlan, clients: Range<usize>, last: LoadProgress) -> Self {
        let LoadProgress { done, accepted, confirmed, .. } = last;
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
    pub fn add(&mut self, other: Self) {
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
        // Keep the eras in chronological order: reverting to a snapshot can repeat an era number.
        let mut index = 0;
        for era in other.eras {
            index += self.eras[index..].iter().take_while(|it| it.span.era < era.span.era).count();
            match self.eras.get_mut(index).filter(|own| own.span.era == era.span.era) {
                Some(own) => own.add(era),
                None => self.eras.insert(index, era),
            }
            index += 1;
        }
        match (&mut self.timeline, other.timeline) {
            (Some(own), Some(other)) => own.add(&other),
            (None, other) => self.timeline = other,
            (Some(_), None) => {}
        }
    }
}

/// Why the load generator, and not the network, limited the throughput.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LoadLimit {
    /// Transactions waited for blocks to confirm their UTXOs.
    Coins,
    /// The load generator used most of a core.
    Processor,
}
