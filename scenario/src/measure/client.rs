//! Latency as a client has it, and the phases that it consists of.
//!
//! A client submits its transaction to one peer, and waits until it is final there. If the engine
//! makes no block final, it waits for the block that confirms the transaction. A validator that
//! commits by its protocol's own rule does not wait for the certificate that followers need.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use synod_ledger::{IdMap, TxId};
use synod_machine::{PeerId, Time};

use super::switches::CommitRule;
use super::{LatencyHistogram, MeasureParams, RunLog, ratio};
use crate::{Acknowledged, Found, Trial};

/// The phases of a client's latency, in their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LatencyPhases {
    /// Until the client's node has accepted the transaction.
    pub accept: Duration,
    /// Until a block with it is mined or proposed.
    pub wait: Duration,
    /// Until the client's node has that block, or has decided it.
    pub agree: Duration,
    /// Until it is confirmed there.
    pub confirm: Duration,
    /// If the node has decided the block by an ordering protocol: the time from then until it had
    /// the block's certificate. It is no part of the latency.
    pub endorsement: Option<Duration>,
}

impl LatencyPhases {
    /// The client's latency.
    pub fn total(&self) -> Duration {
        self.accept + self.wait + self.agree + self.confirm
    }
}

/// What either backend has seen of a transaction that the client's node has confirmed.
#[derive(Clone, Copy, Debug)]
pub struct ClientTimes {
    /// When the client sent it.
    pub submitted: Time,
    /// When the node accepted it.
    pub accepted: Time,
    /// When its block was mined or proposed.
    pub made: Time,
    /// When the node had that block on its chain.
    pub arrived: Time,
    /// When the node decided the block, if that was before it had a certificate.
    pub decided: Option<Time>,
    /// When the node confirmed it.
    pub confirmed: Time,
}

impl ClientTimes {
    /// Splits its latency into phases.
    pub fn phases(self) -> LatencyPhases {
        let Self { submitted: mut begin, accepted, made, arrived, decided, confirmed } = self;
        let ends = match decided {
            Some(decided) => [accepted, made.min(decided), decided, decided],
            None => [accepted, made, arrived, confirmed],
        };
        // Clocks, and the rounding of a header's time, can put the end of a phase before its
        // beginning.
        let [accept, wait, agree, confirm] = ends.map(|end| {
            let phase = end.max(begin).since(begin);
            begin = end.max(begin);
            phase
        });
        let endorsement = decided.map(|decided| confirmed.max(decided).since(decided));
        LatencyPhases { accept, wait, agree, confirm, endorsement }
    }
}

impl RunLog {
    /// A phase's share of the latencies of all the window's clients together.
    pub(super) fn phase_share(&self, phase: fn(&LatencyPhases) -> Duration) -> Option<f64> {
        let sum = |part: fn(&LatencyPhases) -> Duration| {
            self.accepted().filter_map(|tx| tx.phases.as_ref().map(part)).sum::<Duration>()
        };
        ratio(sum(phase).as_secs_f64(), sum(LatencyPhases::total).as_secs_f64())
    }

    /// The mean time from a validator's commit until it has the certificate, in seconds.
    pub(super) fn certificate_delay(&self) -> Option<f64> {
        let delays: LatencyHistogram =
            self.accepted().filter_map(|tx| tx.phases?.endorsement).collect();
        Some(delays.mean_micros()? / 1e6)
    }
}

/// The phases of the window's confirmed transactions in a simulated run.
pub(super) struct Phases {
    pub(super) of_payments: IdMap<TxId, LatencyPhases>,
    /// The times from submission until the first peer has committed.
    first_latencies: Vec<Duration>,
}

impl Phases {
    /// `heights` has the height of each transaction on `main`. Only those count that were submitted
    /// and confirmed within `era`.
    pub(super) fn of(
        trial: &Trial,
        params: &MeasureParams,
        era: &Range<Time>,
        main: &[&Found],
        heights: &IdMap<TxId, usize>,
    ) -> Self {
        let mut first_latencies = Vec::new();
        if !trial.observed().keeps_arrivals {
            return Self { of_payments: IdMap::default(), first_latencies };
        }
        let confirmed_at = |height: usize, peer: PeerId| {
            let rule = CommitRule::at(trial, height);
            let at = match rule.blocks_above {
                Some(above) => main.get(height + above).and_then(|block| block.arrival(peer)),
                None => trial.observed().finality.at_peer(main.get(height)?, peer),
            };
            rule.or_switch(at)
        };
        let first_commit = |height: usize| {
            let decided = |peer| trial.engine_log.decided.get(&(main[height].id, peer)).copied();
            let peers = (0..trial.plan.graph.peer_count()).map(PeerId);
            let peers = peers.filter(|peer| trial.plan.is_full(*peer));
            peers.filter_map(|peer| decided(peer).or_else(|| confirmed_at(height, peer))).min()
        };
        let mut first_commits = BTreeMap::new();
        let phases_of = |(id, payment): (&TxId, &Acknowledged)| {
            let height = *heights.get(id)?;
            let block = main.get(height)?;
            let confirmed = confirmed_at(height, payment.by)?;
            let begin: Time = *trial.submitted_at.get(id)?;
            if begin < era.start || confirmed >= era.end {
                return None;
            }
            let rule = CommitRule::at(trial, height);
            let made = if rule.is_final { block.stamp.min(block.at) } else { block.at };
            let decided = trial.engine_log.decided.get(&(block.id, payment.by)).copied();
            let arrived = rule.or_switch(block.arrival(payment.by)).or(decided)?;
            let first = *first_commits.entry(height).or_insert_with(|| first_commit(height));
            first_latencies.extend(first.map(|first| first.max(begin).since(begin)));
            let accepted = payment.at;
            let times =
                ClientTimes { submitted: begin, accepted, made, arrived, decided, confirmed };
            Some((*id, times.phases()))
        };
        let in_window = trial.acknowledged().iter().filter(|(_, it)| params.contains(it.at));
        let of_payments = in_window.filter_map(phases_of).collect();
        Self { of_payments, first_latencies }
    }

    /// The mean time from submission until the first peer has committed, in seconds.
    pub(super) fn first_commit_latency(&self) -> Option<f64> {
        let latencies: LatencyHistogram = self.first_latencies.iter().copied().collect();
        Some(latencies.mean_micros()? / 1e6)
    }
}
