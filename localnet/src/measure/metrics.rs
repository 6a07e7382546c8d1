//! The columns of experiments with real nodes.

use synod_collections::SharedSort;
use synod_experiment::Experiment;
use synod_experiment::record::chain_metrics;
use synod_experiment::summary::Metric;
use synod_scenario::metrics::{ChainMetric, MetricId, SearchMetric};

/// The metrics of chains: the [`LEADING`] ones, and then the others.
pub(super) fn of_chains(experiment: &Experiment) -> Vec<Metric> {
    let mut metrics: Vec<_> = chain_metrics(experiment).filter(|it| it.is_real()).collect();
    metrics.shared_sort_by_key(|metric| {
        LEADING.iter().position(|it| it == metric).unwrap_or(usize::MAX)
    });
    metrics.into_iter().map(Metric::of).collect()
}

/// The metrics of searches, and those of the processes.
pub(super) fn of_searches() -> impl Iterator<Item = MetricId> {
    use SearchMetric::{LoadMaxOverMean, LoadMean, LoadTopShare, PublishMessagesPerCopy};
    let unreported = [LoadMaxOverMean, LoadMean, LoadTopShare, PublishMessagesPerCopy];
    let searches = SearchMetric::ALL.iter().copied().filter(move |it| !unreported.contains(it));
    let processes =
        [ChainMetric::CpuCoresPerPeer, ChainMetric::MemoryPeak, ChainMetric::CoreWaitShare];
    let searches = searches.filter(|it| it.is_of_comparisons());
    searches.map(MetricId::Search).chain(processes.map(MetricId::Chain))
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
