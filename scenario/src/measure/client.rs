//! Follows the transactions of a simulated run through their [`LatencyPhases`].

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use synod_ledger::{IdMap, TxId};
use synod_machine::{PeerId, Time};

use super::MeasureParams;
use super::commit_rule::CommitRule;
use crate::log::{ClientTimes, LatencyHistogram, LatencyPhases};
use crate::{Acknowledged, Found, Trial};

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
            let decided =
                |peer| trial.recorder().engine_log().decided.get(&(main[height].id, peer)).copied();
            let peers = (0..trial.scenario_plan().graph.peer_count()).map(PeerId);
            let peers = peers.filter(|peer| trial.scenario_plan().is_full(*peer));
            peers.filter_map(|peer| decided(peer).or_else(|| confirmed_at(height, peer))).min()
        };
        let mut first_commits = BTreeMap::new();
        let phases_of = |(id, payment): (&TxId, &Acknowledged)| {
            let height = *heights.get(id)?;
            let block = main.get(height)?;
            let confirmed = confirmed_at(height, payment.by)?;
            let begin: Time = trial.clients().submitted_at(id)?;
            if begin < era.start || confirmed >= era.end {
                return None;
            }
            let rule = CommitRule::at(trial, height);
            let made = if rule.is_final { block.stamp.min(block.at) } else { block.at };
            let decided =
                trial.recorder().engine_log().decided.get(&(block.id, payment.by)).copied();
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
