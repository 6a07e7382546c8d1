//! Latency as a client has it, and the phases that it consists of.
//!
//! A client submits its transaction to one peer, and waits until it is final there. If the engine
//! makes no block final, it waits for the block that confirms the transaction. A validator that
//! commits by its protocol's own rule does not wait for the certificate that followers need.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use synod_ledger::TxId;
use synod_machine::{PeerId, Time};

use super::switches::CommitRule;
use super::{LatencyHistogram, MeasureParams, ratio};
use crate::{Acknowledged, Found, Trial};

/// The phases of a transaction's latency, in their order.
#[derive(Clone, Copy)]
pub(super) enum Phase {
    /// Until the client's peer has accepted it.
    Accept,
    /// Until a block with it is mined or proposed.
    Wait,
    /// Until the client's peer has that block.
    Agree,
    /// Until it is confirmed there.
    Confirm,
}

/// The phases of the window's confirmed transactions.
pub(super) struct Phases {
    /// The length of each [`Phase`].
    of_payments: BTreeMap<TxId, [Duration; 4]>,
    certificate_delays: Vec<Duration>,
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
        heights: &BTreeMap<TxId, usize>,
    ) -> Self {
        let mut certificate_delays = Vec::new();
        let mut first_latencies = Vec::new();
        let confirmed_at = |height: usize, peer: PeerId| {
            let rule = CommitRule::at(trial, height);
            let at = match rule.blocks_above {
                Some(above) => main.get(height + above).and_then(|block| block.arrival(peer)),
                None => trial.observed().finality.at_peer(main.get(height)?, peer),
            };
            rule.or_switch(at).filter(|_| trial.observed().keeps_arrivals)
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
            let mut begin: Time = *trial.submitted_at.get(id)?;
            if begin < era.start || confirmed >= era.end {
                return None;
            }
            let rule = CommitRule::at(trial, height);
            let made = if rule.is_final { block.stamp.min(block.at) } else { block.at };
            let ends = match trial.engine_log.decided.get(&(block.id, payment.by)) {
                Some(&decided) => {
                    certificate_delays.push(confirmed.since(decided));
                    [payment.at, made.min(decided), decided, decided]
                }
                None => [payment.at, made, rule.or_switch(block.arrival(payment.by))?, confirmed],
            };
            let first = *first_commits.entry(height).or_insert_with(|| first_commit(height));
            first_latencies.extend(first.map(|first| first.max(begin).since(begin)));
            // Clocks, and the rounding of a header's time, can put the end of a phase before its
            // beginning.
            let phases = ends.map(|end| {
                let phase = end.max(begin).since(begin);
                begin = end.max(begin);
                phase
            });
            Some((*id, phases))
        };
        let in_window = trial.acknowledged().iter().filter(|(_, it)| params.contains(it.at));
        let of_payments = in_window.filter_map(phases_of).collect();
        Self { of_payments, certificate_delays, first_latencies }
    }

    /// The sum of a transaction's phases.
    pub(super) fn latency(&self, id: &TxId) -> Option<Duration> {
        self.of_payments.get(id).map(|phases| phases.iter().sum())
    }

    /// A phase's share of all latencies together.
    pub(super) fn share(&self, phase: Phase) -> Option<f64> {
        let sums = [0, 1, 2, 3].map(|index| {
            self.of_payments.values().map(|phases| phases[index].as_secs_f64()).sum::<f64>()
        });
        ratio(sums[phase as usize], sums.iter().sum())
    }

    /// The mean time from submission until the first peer has committed, in seconds.
    pub(super) fn first_commit_latency(&self) -> Option<f64> {
        let latencies: LatencyHistogram = self.first_latencies.iter().copied().collect();
        Some(latencies.mean_micros()? / 1e6)
    }

    /// The mean time from a validator's commit until it has the certificate, in seconds.
    pub(super) fn certificate_delay(&self) -> Option<f64> {
        let delays: LatencyHistogram = self.certificate_delays.iter().copied().collect();
        Some(delays.mean_micros()? / 1e6)
    }
}
