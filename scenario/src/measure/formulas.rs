//! The formula of each metric of chains.
//!
//! A formula gives the value, or says why the run has none. One that needs only the [`RunLog`] and
//! the plan holds for both backends.

use std::borrow::Cow;
use std::time::Duration;

use synod_consensus::engine::{Faults, Makers};
use synod_ledger::SignatureCount;
use synod_machine::{MessageCount, Time};

use super::bill::Bill;
use super::simulated::SimulatedRun;
use super::{RunLog, theory};
use crate::ScenarioPlan;
use crate::assumptions::Assumptions;
use crate::energy::Usage;
use crate::log::traffic::{Purpose, WITH_TRANSACTIONS, sent_for};
use crate::log::{CatchUp, LatencyHistogram, LatencyPhases, LoggedTx, ProcessUsage, ratio, secs};
use crate::metrics::{ChainMetric, Figure, Figures, NEVER_SAFE};
use crate::theory::{Wait, confirmations, confirmations_against_pre_mining, share_with_forks};

/// How a metric is calculated, and with that, which backends have it.
enum Formula {
    /// From the log.
    Both(fn(&Run<'_>) -> Figure),
    /// From the log and assumed prices. A run without those does not have the metric.
    OfPrices(fn(&Bill<'_>) -> Figure),
    /// By an experiment, from several runs.
    OfSeveralRuns,
    /// A number of signatures for each transaction. Both backends count them.
    OfSignatures(fn(SignatureCount) -> u64),
    /// With the usage of real processes.
    Real(fn(&Run<'_>, &ProcessUsage) -> Figure),
    /// With the simulator's view of all peers, or its models.
    Simulated(fn(&Run<'_>, &SimulatedRun<'_>) -> Figure),
}

fn formula(metric: ChainMetric) -> Formula {
    use ChainMetric as M;
    use Formula::{Both, OfPrices, OfSeveralRuns, OfSignatures, Real, Simulated};
    match metric {
        // Throughput.
        M::Knee => OfSeveralRuns,
        M::PaymentsPerSecond => Both(|run| run.throughput()),
        M::OfferedPerSecond => Both(|run| Ok(run.accepted()? / run.log.seconds_of_offers())),
        M::PaymentsAccepted => Real(|run, _| run.accepted()),
        M::UnconfirmedShare => Both(|run| run.unconfirmed_share()),
        M::RefusedShare => Both(|run| run.refused_share()),

        // Latency.
        M::LatencyMean => Both(|run| run.latency(run.latencies.mean_micros())),
        M::LatencyP50 => Both(|run| run.median_latency()),
        M::LatencyP95 => Both(|run| run.latency(run.latencies.quantile_micros(0.95))),
        M::LatencyP99 => Both(|run| run.latency(run.latencies.quantile_micros(0.99))),
        M::LatencyMax => Both(|run| run.latency(run.latencies.max_micros())),
        M::ClientLatencyMean => Both(|run| run.latency(run.of_clients.mean_micros())),
        M::ClientLatencyP50 => Both(|run| run.latency(run.of_clients.quantile_micros(0.5))),
        M::ClientLatencyP99 => Both(|run| run.latency(run.of_clients.quantile_micros(0.99))),
        M::FirstCommitLatencyMean => Simulated(|run, sim| sim.first_commit_latency(run)),
        M::LatencyTheory => Simulated(|run, _| theory::latency(run.plan)),
        M::AcceptShare => Both(|run| run.phase_share(|phases| phases.accept)),
        M::WaitShare => Both(|run| run.phase_share(|phases| phases.wait)),
        M::AgreeShare => Both(|run| run.phase_share(|phases| phases.agree)),
        M::ConfirmShare => Both(|run| run.phase_share(|phases| phases.confirm)),
        M::CertificateDelay => Both(|run| run.certificate_delay()),
        M::RecoveryTime => Both(|run| run.recovery_time()),

        // Traffic.
        M::MessagesPerPayment => Both(|run| run.per_commit(run.log.total_sent().messages)),
        M::BytesPerPayment => Both(|run| run.per_commit(run.log.total_sent().bytes)),
        M::WireBytesPerPayment => Real(|run, usage| run.per_commit(usage.wire_bytes)),
        M::ConsensusMessages => Both(|run| run.per_commit(run.sent(Purpose::Consensus).messages)),
        M::ConsensusBytes => Both(|run| run.per_commit(run.sent(Purpose::Consensus).bytes)),
        M::ConsensusMessagesPerRound => Both(|run| run.per_round(run.consensus()?.messages)),
        M::ConsensusBytesPerRound => Both(|run| run.per_round(run.consensus()?.bytes)),
        M::EndorsementMessages => {
            Both(|run| run.per_commit(run.sent(Purpose::Endorsements).messages))
        }
        M::EndorsementBytes => Both(|run| run.per_commit(run.sent(Purpose::Endorsements).bytes)),
        M::PaymentMessages => Both(|run| run.per_commit(run.sent(Purpose::Payments).messages)),
        M::PaymentBytes => Both(|run| run.per_commit(run.sent(Purpose::Payments).bytes)),
        M::PaymentCopies => Simulated(|run, _| run.payment_copies()),
        M::BlockMessages => Both(|run| run.per_commit(run.sent(Purpose::Blocks).messages)),
        M::BlockBytes => Both(|run| run.per_commit(run.sent(Purpose::Blocks).bytes)),
        M::UpkeepMessages => Both(|run| run.per_commit(run.sent(Purpose::Upkeep).messages)),
        M::UpkeepBytes => Both(|run| run.per_commit(run.sent(Purpose::Upkeep).bytes)),
        M::MessagesPerBlock => Both(|run| run.per_block(run.log.total_sent().messages)),
        M::BytesPerBlock => Both(|run| run.per_block(run.log.total_sent().bytes)),
        M::VotesPerBlock => Both(|run| run.votes_per_block()),
        M::BytesPerPeerSecond => Both(|run| Ok(run.bytes_per_peer_second())),
        M::MessagesToDecide => Simulated(|run, _| theory::measured_messages_to_decide(run)),
        M::MessagesToDecideTheory => Simulated(|run, _| theory::messages_to_decide(run.plan)),

        // The nodes.
        M::BusiestNodeBytesPerSecond => Both(|run| run.log.busiest_sender().per_second),
        M::BusiestNodeRatio => Both(|run| run.log.busiest_sender().ratio),
        M::BusiestSecondBytes => {
            Both(|run| run.log.busiest_second_bytes.ok_or("no second of the window was counted"))
        }
        M::BusiestNodeCores => Both(|run| run.log.busiest_processor().per_second),
        M::BusiestNodeCpuRatio => Both(|run| run.log.busiest_processor().ratio),
        M::BlockEvenness => Both(|run| run.block_evenness()),

        // Work and energy.
        M::CpuSecondsPerPayment => Both(|run| Ok(run.cpu_seconds()? / run.committed()?)),
        M::JoulesPerPayment => Both(|run| Ok(run.joules()? / run.committed()?)),
        M::HashesPerPayment => Simulated(|run, _| Ok(run.hashes()? / run.committed()?)),
        M::SignaturesMadePerPayment => OfSignatures(|count| count.made),
        M::SignaturesCheckedPerPayment => OfSignatures(|count| count.checked),
        M::CpuCoresPerPeer => Both(|run| run.cores_per_peer()),
        M::CoreWaitShare => Real(|_, usage| usage.core_wait_share()),
        M::MemoryPeak => Real(|_, usage| usage.memory_peak()),

        // The chain.
        M::BlocksFound => Both(|run| Ok(run.log.found().count() as f64)),
        M::BlocksPerSecond => Both(|run| Ok(run.blocks_per_second())),
        M::PaymentsPerBlock => Both(|run| run.payments_per_block()),
        M::StaleRate => Both(|run| run.log.stale_rate()),
        M::HonestBlocksFound => Simulated(|_, sim| Ok(sim.honest_blocks().len() as f64)),
        M::HonestStaleRate => Simulated(|_, sim| sim.honest_stale_rate()),
        M::HonestStaleRateTheory => Simulated(|run, _| theory::honest_stale_rate(run.plan)),
        M::ForkRate => Both(|run| run.log.fork_rate()),
        M::ReorganisationDepth => Both(|run| Ok(run.log.reorganisation_depth as f64)),
        M::BlockDelayP50 => Simulated(|run, sim| sim.block_delay(run, 50)),
        M::BlockDelayP99 => Simulated(|run, sim| sim.block_delay(run, 99)),
        M::BlockDelayMax => Simulated(|run, sim| sim.block_delay(run, 100)),
        M::GossipReach => Simulated(|_, sim| sim.gossip_reach()),
        M::SafetyTime => {
            Both(|run| run.time_until_safe(|share, risk| confirmations(Wait::Raced, share, risk)))
        }
        M::SafetyTimePreMining => Both(|run| run.time_until_safe(confirmations_against_pre_mining)),
        M::RewardDistance => Simulated(|_, sim| sim.reward_distance()),

        // The chain's growth.
        M::ChainBytesPerPayment => Both(|run| run.chain_bytes_per_payment()),
        M::ChainBytesPerDay => Both(|run| run.per_day(run.chain_bytes())),
        M::HeaderBytesPerDay => Simulated(|run, sim| sim.header_bytes_per_day(run)),
        M::CatchUpTime => Both(|run| run.mean_catch_up(|it| secs(it.took))),
        M::CatchUpBytes => Both(|run| run.mean_catch_up(|it| it.bytes as f64)),

        // A year.
        M::ResourceCost => OfPrices(|bill| bill.resources()),
        M::ServerCost => OfPrices(|bill| bill.servers()),
        M::MiningCost => OfPrices(|bill| bill.mining()),
        M::MiningEnergy => OfPrices(|bill| bill.mining_energy()),
        M::CapitalHeld => OfPrices(|bill| bill.capital_held()),
        M::StakeInterest => OfPrices(|bill| bill.stake_interest()),
        M::BondInterest => OfPrices(|bill| bill.bond_interest()),
    }
}

impl ChainMetric {
    /// Whether the simulator has this metric.
    pub fn is_simulated(self) -> bool {
        !matches!(formula(self), Formula::Real(_))
    }

    /// Whether it needs the prices of [`Security`](crate::security::Security).
    pub fn is_priced(self) -> bool {
        matches!(formula(self), Formula::OfPrices(_))
    }

    /// Whether real nodes have this metric.
    pub fn is_real(self) -> bool {
        !matches!(formula(self), Formula::Simulated(_))
    }
}

impl Figures {
    /// The figures of a run of real nodes.
    pub fn of_real_run(
        log: &RunLog,
        usage: &ProcessUsage,
        plan: &ScenarioPlan,
        assumed: &Assumptions,
    ) -> Self {
        let run = Run::new(log, plan, assumed);
        let figure = |&metric: &ChainMetric| match formula(metric) {
            Formula::Both(formula) => Some((metric, formula(&run))),
            Formula::OfPrices(formula) => Some((metric, formula(&Bill::of(&run)?))),
            Formula::OfSignatures(count) => Some((metric, run.per_commit(count(usage.signatures)))),
            Formula::Real(formula) => Some((metric, formula(&run, usage))),
            Formula::OfSeveralRuns | Formula::Simulated(_) => None,
        };
        ChainMetric::ALL.iter().filter_map(figure).collect()
    }

    pub(super) fn of_simulated_run(
        run: &Run<'_>,
        simulated: &SimulatedRun<'_>,
        signatures: SignatureCount,
    ) -> Self {
        let figure = |&metric: &ChainMetric| match formula(metric) {
            Formula::Both(formula) => Some((metric, formula(run))),
            Formula::OfPrices(formula) => Some((metric, formula(&Bill::of(run)?))),
            Formula::OfSignatures(count) => {
                Some((metric, run.cpu_seconds().and_then(|_| run.per_commit(count(signatures)))))
            }
            Formula::Simulated(formula) => Some((metric, formula(run, simulated))),
            Formula::OfSeveralRuns | Formula::Real(_) => None,
        };
        ChainMetric::ALL.iter().filter_map(figure).collect()
    }
}

/// What the formulas know of a run on either backend.
pub(super) struct Run<'a> {
    /// It has no pauses.
    pub(super) log: Cow<'a, RunLog>,
    pub(super) plan: &'a ScenarioPlan,
    pub(super) assumed: &'a Assumptions,
    recovery_start: Option<Time>,
    has_switch: bool,
    /// The times from acknowledgement to commit.
    latencies: LatencyHistogram,
    /// The latencies as clients have them.
    of_clients: LatencyHistogram,
}

impl<'a> Run<'a> {
    pub(super) fn new(log: &'a RunLog, plan: &'a ScenarioPlan, assumed: &'a Assumptions) -> Self {
        let recovery_start = plan.recovery_start().map(|at| log.unpaused(at));
        let has_switch = !log.eras.is_empty();
        let log = log.without_pauses();
        let latencies = log.accepted().filter_map(LoggedTx::latency).collect();
        let of_clients = log.client_latencies();
        Self { log, plan, assumed, recovery_start, has_switch, latencies, of_clients }
    }

    fn transactions(&self) -> Result<&[LoggedTx], &'static str> {
        self.log.transactions.as_deref().ok_or("the run has no load")
    }

    fn throughput(&self) -> Figure {
        self.transactions()?;
        Ok(self.log.throughput_by(self.log.throughput))
    }

    /// The number of the window's transactions.
    fn accepted(&self) -> Figure {
        self.transactions()?;
        Ok(self.log.accepted_count() as f64)
    }

    /// How many of them were committed by the end, if any were.
    pub(super) fn committed(&self) -> Figure {
        match self.log.committed_count() {
            0 if self.accepted()? == 0.0 => Err(NONE_ACCEPTED),
            0 => Err("none of the window's transactions was committed"),
            count => Ok(count as f64),
        }
    }

    /// Costs arise when a transaction is made, so they are divided by the window's transactions.
    /// The commits within the window would vary with the luck of the last block.
    fn per_commit(&self, cost: u64) -> Figure {
        Ok(cost as f64 / self.committed()?)
    }

    fn unconfirmed_share(&self) -> Figure {
        let accepted = self.accepted()?;
        ratio(accepted - self.log.committed_count() as f64, accepted).ok_or(NONE_ACCEPTED)
    }

    fn refused_share(&self) -> Figure {
        let accepted = self.transactions()?.iter().filter(|tx| tx.accepted.is_some()).count();
        let answered = self.log.refused + self.log.bundling.transactions(accepted) as u64;
        ratio(self.log.refused as f64, answered as f64).ok_or("no node answered a transaction")
    }

    /// A statistic of latencies, in seconds.
    fn latency(&self, micros: Option<f64>) -> Figure {
        Ok(micros.ok_or_else(|| self.why_no_latency())? / 1e6)
    }

    fn median_latency(&self) -> Figure {
        self.latency(self.latencies.quantile_micros(0.5))
    }

    pub(super) fn why_no_latency(&self) -> &'static str {
        if self.latencies.count() == 0 && self.log.carried_over_count() > 0 {
            return "none of the era's transactions was committed within it";
        }
        self.committed().err().unwrap_or("the run did not follow commits at the clients' nodes")
    }

    fn phase_share(&self, phase: fn(&LatencyPhases) -> Duration) -> Figure {
        self.log.phase_share(phase).ok_or_else(|| self.why_no_latency())
    }

    fn certificate_delay(&self) -> Figure {
        let reason = self.committed().err();
        let reason = reason.unwrap_or("no commit was observed ahead of its certificate");
        self.log.certificate_delay().ok_or(reason)
    }

    fn block_evenness(&self) -> Figure {
        if self.has_switch {
            return Err("each era of the run has its own stakes");
        }
        self.log.block_evenness(self.plan)
    }

    fn recovery_time(&self) -> Figure {
        let start = self.recovery_start.ok_or("the run has no fault to recover from")?;
        let is_later = |tx: &&LoggedTx| tx.accepted.is_some_and(|at| at >= start);
        let commits = self.transactions()?.iter().filter(is_later).filter_map(|tx| tx.committed);
        let first = commits.min().ok_or("no transaction from after the faults was committed")?;
        Ok(secs(first.since(start)))
    }

    fn sent(&self, purpose: Purpose) -> MessageCount {
        let by_kind = self.log.sent.iter().map(|(kind, count)| (kind.as_str(), *count));
        sent_for(purpose, self.plan.chain.about(), by_kind)
    }

    fn payment_copies(&self) -> Figure {
        let sent = WITH_TRANSACTIONS.iter().filter_map(|kind| self.log.sent.get(*kind));
        let bytes: u64 = sent.map(|sent| sent.bytes).sum();
        let each = ratio(bytes as f64, self.accepted()?).ok_or(NONE_ACCEPTED)?;
        let size = self.plan.load.transaction_bytes.ok_or("`load.transaction-bytes` is not set")?;
        Ok(each / f64::from(size) / f64::from(self.plan.graph.peer_count()))
    }

    fn consensus(&self) -> Result<MessageCount, &'static str> {
        let sent = self.sent(Purpose::Consensus);
        if sent.messages > 0 { Ok(sent) } else { Err("the engine sent no message of its own") }
    }

    /// The number of the messages that the engine's formula counts.
    pub(super) fn votes(&self) -> u64 {
        let kinds = self.plan.chain.about().votes.iter();
        kinds.filter_map(|kind| self.log.sent.get(*kind)).map(|sent| sent.messages).sum()
    }

    fn per_round(&self, count: u64) -> Figure {
        match self.log.rounds {
            None => self.per_block(count),
            Some(rounds) => {
                ratio(count as f64, rounds as f64).ok_or("no round began in the window")
            }
        }
    }

    /// The number of the window's blocks on the main chain, if there are any.
    pub(super) fn blocks(&self) -> Figure {
        match self.log.on_chain().count() {
            0 => Err("the chain has no block from the window"),
            count => Ok(count as f64),
        }
    }

    pub(super) fn per_block(&self, count: u64) -> Figure {
        Ok(count as f64 / self.blocks()?)
    }

    /// Other engines than those with final blocks also make blocks without transactions.
    fn blocks_per_second(&self) -> f64 {
        if self.plan.chain.about().is_final() {
            self.log.blocks_per_loaded_second()
        } else {
            self.log.on_chain().count() as f64 / self.log.seconds()
        }
    }

    fn votes_per_block(&self) -> Figure {
        match self.votes() {
            0 => Err("no proposals or votes were sent"),
            votes => self.per_block(votes),
        }
    }

    fn payments_per_block(&self) -> Figure {
        self.per_block(self.log.on_chain().map(|block| block.transactions as u64).sum())
    }

    fn bytes_per_peer_second(&self) -> f64 {
        let peers = f64::from(self.plan.graph.peer_count());
        self.log.total_sent().bytes as f64 / self.log.seconds() / peers
    }

    fn cpu_seconds(&self) -> Figure {
        self.log.cpu_seconds.ok_or("the run did not count processor time")
    }

    fn cores_per_peer(&self) -> Figure {
        let peer_seconds = self.log.seconds() * f64::from(self.plan.graph.peer_count());
        ratio(self.cpu_seconds()?, peer_seconds).ok_or("the window is empty")
    }

    /// If blocks become final, a transaction is safe when it is committed, provided that the engine
    /// tolerates the attacker's share of Byzantine validators. Otherwise, it is safe after the
    /// confirmations that `formula` requires for a share and a risk, with the share that the run's
    /// forks give the attacker. For proof of stake, the formulas assume that the attacker produces
    /// blocks like all other stakers.
    fn time_until_safe(&self, formula: fn(f64, f64) -> Option<u64>) -> Figure {
        if !self.plan.chain.has_finality() {
            let interval = self.log.seconds() / self.blocks()?;
            let share = share_with_forks(self.assumed.attacker.share, self.log.stale_rate()?);
            return Ok(
                formula(share, self.assumed.attacker.risk).ok_or(NEVER_SAFE)? as f64 * interval
            );
        }
        let about = self.plan.chain.about();
        let share = self.assumed.attacker.share;
        if about.faults == Faults::Crashes {
            return Err("the engine tolerates no Byzantine validator");
        }
        if share >= 1.0 / 3.0 || (100.0 * share) as usize > about.faulty_max(100) {
            return Err("the attacker has more validators than the engine tolerates");
        }
        self.median_latency()
    }

    /// The bytes of the window's blocks on the main chain.
    pub(super) fn chain_bytes(&self) -> usize {
        self.log.on_chain().map(|block| block.bytes).sum()
    }

    fn chain_bytes_per_payment(&self) -> Figure {
        let transactions: usize = self.log.on_chain().map(|block| block.transactions).sum();
        ratio(self.chain_bytes() as f64, transactions as f64)
            .ok_or("the window's blocks have no transaction")
    }

    /// So many bytes of the window's blocks, for a day.
    pub(super) fn per_day(&self, bytes: usize) -> Figure {
        self.blocks()?;
        Ok(bytes as f64 / self.log.seconds() * 86_400.0)
    }

    fn mean_catch_up(&self, part: fn(CatchUp) -> f64) -> Figure {
        let all = &self.log.catch_ups;
        let sum: Option<f64> = all.iter().map(|it| it.map(part)).sum();
        ratio(sum.ok_or("a late node did not catch up")?, all.len() as f64)
            .ok_or("no node begins late")
    }

    fn joules(&self) -> Figure {
        let is_mined = self.plan.chain.about().makers() == Makers::Miners;
        Ok(self.assumed.energy.joules(Usage {
            hashes: if is_mined { self.hashes()? } else { 0.0 },
            cpu_seconds: self.log.cpu_seconds.unwrap_or_default(),
            bytes: self.log.total_sent().bytes as f64,
        }))
    }

    /// The assumed hashes per second of all miners.
    fn hash_rate(&self) -> Figure {
        match (Bill::of(self), self.assumed.energy.hash_rate) {
            (Some(bill), _) => bill.hash_rate(),
            (None, Some(stated)) => Ok(stated * self.plan.hash_rate),
            (None, None) => {
                Err("mining needs an experiment with `[security]` or `energy.hash-rate`")
            }
        }
    }

    fn hashes(&self) -> Figure {
        let seconds = self.log.seconds();
        match self.plan.chain.about().makers() {
            Makers::Miners => Ok(self.hash_rate()? * seconds),
            // A staker computes one hash a second.
            Makers::Stakers => Ok(self.plan.chain.state().stakes().len() as f64 * seconds),
            _ => Err("validators make blocks without hashing"),
        }
    }
}

const NONE_ACCEPTED: &str = "no transaction was accepted within the window";

#[cfg(test)]
mod tests {
    use synod_ledger::Height;

    use super::*;
    use crate::log::LoggedBlock;
    use crate::measure::Throughput;
    use crate::testing::plan;

    /// A window from 10 to 20 s.
    fn log() -> RunLog {
        let tx = |accepted, committed: Option<u64>| LoggedTx {
            accepted: Some(Time::from_secs(accepted)),
            committed: committed.map(Time::from_secs),
            ..LoggedTx::default()
        };
        let block = |found, height, is_on_chain| LoggedBlock {
            found: Time::from_secs(found),
            height: Height(height),
            is_on_chain,
            transactions: 2,
            bytes: 500,
            maker: None,
        };
        let transactions = [tx(9, Some(12)), tx(11, Some(12)), tx(19, Some(22)), tx(19, None)];
        RunLog {
            window: Time::from_secs(10)..Time::from_secs(20),
            transactions: Some(transactions.into()),
            refused: 1,
            blocks: vec![block(12, 1, true), block(12, 1, false), block(22, 2, true)],
            sent: [("tip".to_owned(), MessageCount { messages: 6, bytes: 600 })].into(),
            ..RunLog::default()
        }
    }

    fn figure(log: &RunLog, metric: ChainMetric) -> Figure {
        let usage = ProcessUsage::default();
        Figures::of_real_run(log, &usage, &plan(1, 4, 1), &Assumptions::default()).get(metric)
    }

    #[test]
    fn only_the_window_counts_and_the_estimators_differ_in_the_earlier_transactions() {
        let expected = [
            (ChainMetric::PaymentsPerSecond, 0.2),
            (ChainMetric::OfferedPerSecond, 0.3),
            (ChainMetric::UnconfirmedShare, 1.0 / 3.0),
            (ChainMetric::RefusedShare, 0.2),
            (ChainMetric::MessagesPerPayment, 3.0),
            (ChainMetric::UpkeepBytes, 300.0),
            (ChainMetric::BytesPerPeerSecond, 15.0),
            (ChainMetric::StaleRate, 0.5),
            (ChainMetric::ForkRate, 1.0),
            (ChainMetric::ChainBytesPerPayment, 250.0),
            (ChainMetric::ChainBytesPerDay, 4_320_000.0),
        ];
        for (metric, value) in expected {
            assert_eq!(figure(&log(), metric), Ok(value), "{metric:?}");
        }
        let log = RunLog { throughput: Throughput::BetweenCommits, ..log() };
        assert_eq!(figure(&log, ChainMetric::PaymentsPerSecond), Ok(0.1));
    }

    #[test]
    fn a_metric_that_was_not_measured_says_why() {
        let expected = [
            (
                ChainMetric::ClientLatencyMean,
                "the run did not follow commits at the clients' nodes",
            ),
            (ChainMetric::CpuSecondsPerPayment, "the run did not count processor time"),
            (ChainMetric::MemoryPeak, "the operating system does not report it"),
            (ChainMetric::RecoveryTime, "the run has no fault to recover from"),
            (ChainMetric::VotesPerBlock, "no proposals or votes were sent"),
        ];
        for (metric, reason) in expected {
            assert_eq!(figure(&log(), metric), Err(reason));
        }
        let latency =
            |transactions| figure(&RunLog { transactions, ..log() }, ChainMetric::LatencyMax);
        let waiting = LoggedTx { accepted: Some(Time::from_secs(15)), ..LoggedTx::default() };
        assert_eq!(latency(None), Err("the run has no load"));
        assert_eq!(latency(Some(vec![])), Err("no transaction was accepted within the window"));
        assert_eq!(
            latency(Some(vec![waiting])),
            Err("none of the window's transactions was committed")
        );
    }
}
