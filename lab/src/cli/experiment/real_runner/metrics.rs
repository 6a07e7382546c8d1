//! The columns of experiments with real nodes.

use synod_experiment::Experiment;
use synod_experiment::record::{chain_metrics, with_searches};
use synod_experiment::summary::Metric;
use synod_localnet::measure::OF_PROCESSES;
use synod_scenario::metrics::{ChainMetric, MetricId, SearchMetric};

/// The metrics of a scenario: those of its chain and of its searches. If it has searches but no
/// chain, the metrics of its processes replace those of the chain.
pub(super) fn of_scenarios(experiment: &Experiment) -> Vec<Metric> {
    let without_chain = [ChainMetric::BytesPerPeerSecond].into_iter().chain(OF_PROCESSES);
    with_searches(experiment, of_chains(experiment), without_chain.map(Metric::of).collect())
}

/// The metrics of chains: the [`LEADING`] ones, and then the others.
fn of_chains(experiment: &Experiment) -> Vec<Metric> {
    let mut metrics: Vec<_> = chain_metrics(experiment).filter(|it| it.is_real()).collect();
    metrics.sort_by_key(|metric| LEADING.iter().position(|it| it == metric).unwrap_or(usize::MAX));
    metrics.into_iter().map(Metric::of).collect()
}

/// The metrics of the section `[search]`, in the order that programs may rely on.
pub(super) fn of_searches() -> impl Iterator<Item = MetricId> {
    use SearchMetric::{LoadMaxOverMean, LoadMean, LoadTopShare, PublishMessagesPerCopy};
    let last = [LoadMean, LoadMaxOverMean, LoadTopShare, PublishMessagesPerCopy];
    let all = || SearchMetric::ALL.iter().copied();
    let cache = SearchMetric::CacheMessagesPerQuestion;
    let first =
        all().filter(move |it| it.is_of_comparisons() && !last.contains(it) && *it != cache);
    let simulated = all().filter(|it| it.simulation_of().is_some());
    let last = last.into_iter().chain(simulated).chain([cache]);
    let processes = OF_PROCESSES.map(MetricId::Chain);
    first.map(MetricId::Search).chain(processes).chain(last.map(MetricId::Search))
}

/// The order of the columns that programs may rely on. A new metric needs no entry here.
const LEADING: [ChainMetric; 42] = [
    ChainMetric::Knee,
    ChainMetric::PaymentsPerSecond,
    ChainMetric::OfferedPerSecond,
    ChainMetric::UnconfirmedShare,
    ChainMetric::LatencyMean,
    ChainMetric::LatencyP50,
    ChainMetric::LatencyP95,
    ChainMetric::LatencyP99,
    ChainMetric::LatencyMax,
    ChainMetric::MessagesPerPayment,
    ChainMetric::BytesPerPayment,
    ChainMetric::WireBytesPerPayment,
    ChainMetric::MessagesPerBlock,
    ChainMetric::VotesPerBlock,
    ChainMetric::BytesPerBlock,
    ChainMetric::BytesPerPeerSecond,
    ChainMetric::BlocksPerSecond,
    ChainMetric::PaymentsPerBlock,
    ChainMetric::StaleRate,
    ChainMetric::SignaturesMadePerPayment,
    ChainMetric::SignaturesCheckedPerPayment,
    ChainMetric::CpuCoresPerPeer,
    ChainMetric::MemoryPeak,
    ChainMetric::ClientLatencyMean,
    ChainMetric::ClientLatencyP50,
    ChainMetric::ClientLatencyP99,
    ChainMetric::BlocksFound,
    ChainMetric::CpuSecondsPerPayment,
    ChainMetric::JoulesPerPayment,
    ChainMetric::PaymentsAccepted,
    ChainMetric::RefusedShare,
    ChainMetric::ReorganisationDepth,
    ChainMetric::RecoveryTime,
    ChainMetric::CoreWaitShare,
    ChainMetric::ConsensusMessages,
    ChainMetric::ConsensusBytes,
    ChainMetric::PaymentMessages,
    ChainMetric::PaymentBytes,
    ChainMetric::BlockMessages,
    ChainMetric::BlockBytes,
    ChainMetric::UpkeepMessages,
    ChainMetric::UpkeepBytes,
];
