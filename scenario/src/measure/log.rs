//! The record of a run that both backends fill, and the formulas of the figures that both have.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use synod_consensus::engine::Makers;
use synod_machine::{MessageCount, Time};

use super::{Figures, RECOVERY, Throughput, histogram, ratio, secs, traffic_figures};
use crate::ScenarioPlan;
use crate::energy::{EnergyModel, Usage};

/// The transactions, blocks and counters of a simulated or real run.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RunLog {
    /// The time that is measured.
    pub window: Range<Time>,
    /// The transactions of the whole run, unless the backend has not followed any.
    pub transactions: Option<Vec<LoggedTx>>,
    /// The number of transactions that a peer refused, in the whole run.
    pub refused: u64,
    /// The blocks of the whole run, without the genesis.
    pub blocks: Vec<LoggedBlock>,
    /// The depth of the deepest reorganisation, in the whole run.
    pub reorganisation_depth: u64,
    /// What all peers sent within the window, by kind of message.
    pub sent: BTreeMap<String, MessageCount>,
    /// The processor time of all peers within the window.
    pub cpu_seconds: f64,
    /// The estimator of throughput.
    pub throughput: Throughput,
}

/// The times of a transaction.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct LoggedTx {
    /// When a peer acknowledged it. A peer that crashes may pass one on without that.
    pub accepted: Option<Time>,
    /// When half of the peers had it final, or with all its confirmations.
    pub committed: Option<Time>,
    /// The time from its submission until the client's own peer had it committed.
    pub client_latency: Option<Duration>,
}

/// A block that has been on a peer's chain.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct LoggedBlock {
    /// When the first peer had it.
    pub found: Time,
    /// Whether it is on the main chain at the end.
    pub is_on_chain: bool,
    /// The number of its transactions.
    pub transactions: usize,
}

impl LoggedTx {
    pub(super) fn is_accepted_in(&self, window: &Range<Time>) -> bool {
        self.accepted.is_some_and(|at| window.contains(&at))
    }

    pub(super) fn latency(&self) -> Option<Duration> {
        Some(self.committed?.since(self.accepted?))
    }
}

impl RunLog {
    /// The figures by the names of their metrics, without those that are undefined for this run.
    pub fn figures(
        &self,
        plan: &ScenarioPlan,
        energy: &EnergyModel,
    ) -> BTreeMap<&'static str, f64> {
        let mut figures = Figures::default();
        if let Some(transactions) = &self.transactions {
            self.set_transaction_figures(&mut figures, transactions);
            figures.set(RECOVERY.0, recovery(plan, transactions));
        }
        self.set_costs(&mut figures, plan, energy);
        self.set_block_figures(&mut figures, plan);
        figures.0
    }

    /// The transactions that were accepted within the window.
    pub fn accepted(&self) -> impl Iterator<Item = &LoggedTx> {
        self.transactions.iter().flatten().filter(|tx| tx.is_accepted_in(&self.window))
    }

    /// How many of these were committed by the end. Costs arise when a transaction is made, so they
    /// are divided by this number. The commits within the window would vary with the luck of the
    /// last block.
    pub fn committed_count(&self) -> usize {
        self.accepted().filter(|tx| tx.committed.is_some()).count()
    }

    /// The proposals and votes within the window.
    pub(super) fn votes(&self, plan: &ScenarioPlan) -> f64 {
        let counts = plan.chain.about().votes.iter().filter_map(|kind| self.sent.get(*kind));
        counts.map(|count| count.messages).sum::<u64>() as f64
    }

    fn set_transaction_figures(&self, figures: &mut Figures, all: &[LoggedTx]) {
        let accepted = self.accepted().count() as f64;
        figures.set("payments_per_second", Some(self.throughput.of(all, &self.window)));
        figures.set("offered_per_second", Some(accepted / self.seconds()));
        figures.set("unconfirmed_share", ratio(accepted - self.committed_count() as f64, accepted));
        let answered = self.refused + all.iter().filter(|tx| tx.accepted.is_some()).count() as u64;
        figures.set("refused_share", ratio(self.refused as f64, answered as f64));
        let seconds = |micros: u64| Some(micros as f64 / 1e6);
        if let Some(latencies) = histogram(self.accepted().filter_map(LoggedTx::latency)) {
            figures.set("latency_mean", Some(latencies.mean() / 1e6));
            figures.set("latency_p50", seconds(latencies.value_at_quantile(0.5)));
            figures.set("latency_p95", seconds(latencies.value_at_quantile(0.95)));
            figures.set("latency_p99", seconds(latencies.value_at_quantile(0.99)));
            figures.set("latency_max", seconds(latencies.max()));
        }
        if let Some(latencies) = histogram(self.accepted().filter_map(|tx| tx.client_latency)) {
            figures.set("client_latency_mean", Some(latencies.mean() / 1e6));
            figures.set("client_latency_p50", seconds(latencies.value_at_quantile(0.5)));
            figures.set("client_latency_p99", seconds(latencies.value_at_quantile(0.99)));
        }
    }

    fn set_costs(&self, figures: &mut Figures, plan: &ScenarioPlan, energy: &EnergyModel) {
        let engine = plan.chain.about();
        let committed = self.committed_count() as f64;
        let total = self.total_sent();
        let bytes = total.bytes as f64;
        let peers = f64::from(plan.graph.peer_count());
        figures.set("messages_per_payment", ratio(total.messages as f64, committed));
        figures.set("bytes_per_payment", ratio(bytes, committed));
        figures.set("bytes_per_peer_second", Some(bytes / self.seconds() / peers));
        let by_kind = self.sent.iter().map(|(kind, count)| (kind.as_str(), *count));
        figures.0.extend(traffic_figures(engine, by_kind, committed));
        let is_mined = engine.makers() == Makers::Miners;
        let mining_seconds = if is_mined { plan.hash_rate * self.seconds() } else { 0.0 };
        let usage = Usage { mining_seconds, cpu_seconds: self.cpu_seconds, bytes };
        figures.set("cpu_seconds_per_payment", ratio(self.cpu_seconds, committed));
        figures.set("joules_per_payment", ratio(energy.joules(usage), committed));
    }

    fn set_block_figures(&self, figures: &mut Figures, plan: &ScenarioPlan) {
        let in_window = || self.blocks.iter().filter(|block| self.window.contains(&block.found));
        let on_chain = || in_window().filter(|block| block.is_on_chain);
        let found = in_window().count() as f64;
        let blocks = on_chain().count() as f64;
        let transactions = on_chain().map(|block| block.transactions).sum::<usize>();
        let total = self.total_sent();
        let votes = self.votes(plan);
        figures.set("messages_per_block", ratio(total.messages as f64, blocks));
        figures.set("bytes_per_block", ratio(total.bytes as f64, blocks));
        figures.set("votes_per_block", ratio(votes, blocks).filter(|_| votes > 0.0));
        figures.set("blocks_found", Some(found));
        figures.set("blocks_per_second", Some(blocks / self.seconds()));
        figures.set("payments_per_block", ratio(transactions as f64, blocks));
        figures.set("stale_rate", ratio(found - blocks, found));
        figures.set("reorganisation_depth", Some(self.reorganisation_depth as f64));
    }

    fn total_sent(&self) -> MessageCount {
        let mut total = MessageCount::default();
        for count in self.sent.values() {
            total.add(count.messages, count.bytes);
        }
        total
    }

    fn seconds(&self) -> f64 {
        secs(self.window.end.since(self.window.start))
    }
}

/// See [`RECOVERY`].
fn recovery(plan: &ScenarioPlan, transactions: &[LoggedTx]) -> Option<f64> {
    let start = plan.recovery_start()?;
    let later = transactions.iter().filter(|tx| tx.accepted.is_some_and(|at| at >= start));
    Some(secs(later.filter_map(|tx| tx.committed).min()?.since(start)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::plan;

    #[test]
    fn only_the_window_counts_and_the_estimators_differ_in_the_earlier_transactions() {
        let tx = |accepted, committed: Option<u64>| LoggedTx {
            accepted: Some(Time::from_secs(accepted)),
            committed: committed.map(Time::from_secs),
            client_latency: None,
        };
        let block = |found, is_on_chain| LoggedBlock {
            found: Time::from_secs(found),
            is_on_chain,
            transactions: 2,
        };
        let mut log = RunLog {
            window: Time::from_secs(10)..Time::from_secs(20),
            transactions: Some(vec![
                tx(9, Some(12)),
                tx(11, Some(12)),
                tx(19, Some(22)),
                tx(19, None),
            ]),
            refused: 1,
            blocks: vec![block(12, true), block(12, false), block(22, true)],
            sent: [("tip".to_owned(), MessageCount { messages: 6, bytes: 600 })].into(),
            ..RunLog::default()
        };
        let figure = |log: &RunLog, name: &str| {
            log.figures(&plan(1, 4, 1), &EnergyModel::default()).get(name).copied()
        };
        let expected = [
            ("payments_per_second", Some(0.2)),
            ("offered_per_second", Some(0.3)),
            ("unconfirmed_share", Some(1.0 / 3.0)),
            ("refused_share", Some(0.2)),
            ("messages_per_payment", Some(3.0)),
            ("bytes_per_peer_second", Some(15.0)),
            ("stale_rate", Some(0.5)),
            ("client_latency_mean", None),
            ("votes_per_block", None),
        ];
        for (name, value) in expected {
            assert_eq!(figure(&log, name), value, "{name}");
        }
        log.throughput = Throughput::BetweenCommits;
        assert_eq!(figure(&log, "payments_per_second"), Some(0.1));
        log.transactions = None;
        assert_eq!(figure(&log, "payments_per_second"), None);
    }
}
