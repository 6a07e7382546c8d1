//! The released lists of metrics, which are made from the table in [`metrics`](crate::metrics).

use synod_consensus::engine::About as AboutEngine;
use synod_machine::MessageCount;

use crate::measure::traffic::{Purpose, sent_for};
use crate::measure::{MeasureParams, MeasuredPayment};
use crate::metrics::{ChainMetric, MetricSpec};

/// The description of a figure: its name, its unit, whether a higher figure is better (`None` if
/// neither direction is), and its meaning.
#[deprecated(note = "use `metrics::MetricSpec`")]
#[doc(hidden)]
pub type MetricInfo = (&'static str, &'static str, Option<bool>, &'static str);

/// The figures that are in no other list.
#[deprecated(note = "use `metrics::ChainMetric`")]
#[doc(hidden)]
pub const METRICS: [MetricInfo; 26] = [
    info(ChainMetric::PaymentsPerSecond),
    info(ChainMetric::OfferedPerSecond),
    info(ChainMetric::UnconfirmedShare),
    info(ChainMetric::RefusedShare),
    info(ChainMetric::LatencyMean),
    info(ChainMetric::LatencyP50),
    info(ChainMetric::LatencyP95),
    info(ChainMetric::LatencyP99),
    info(ChainMetric::LatencyMax),
    info(ChainMetric::MessagesPerPayment),
    info(ChainMetric::BytesPerPayment),
    info(ChainMetric::MessagesPerBlock),
    info(ChainMetric::VotesPerBlock),
    info(ChainMetric::BytesPerBlock),
    info(ChainMetric::BytesPerPeerSecond),
    info(ChainMetric::BlocksPerSecond),
    info(ChainMetric::PaymentsPerBlock),
    info(ChainMetric::BlockDelayP50),
    info(ChainMetric::BlockDelayP99),
    info(ChainMetric::StaleRate),
    info(ChainMetric::ForkRate),
    info(ChainMetric::ReorganisationDepth),
    info(ChainMetric::HashesPerPayment),
    info(ChainMetric::JoulesPerPayment),
    info(ChainMetric::SafetyTime),
    info(ChainMetric::RewardDistance),
];

/// The figures from which others are calculated.
#[deprecated(note = "use `metrics::ChainMetric`")]
#[doc(hidden)]
pub const COUNTS: [MetricInfo; 2] = [
    info(ChainMetric::BlocksFound),
    with_about(
        info(ChainMetric::CpuSecondsPerPayment),
        "processor time of all nodes per committed transaction, without mining",
    ),
];

/// The figures of clients.
#[deprecated(note = "use `metrics::ChainMetric`")]
#[doc(hidden)]
pub const CLIENT_METRICS: [MetricInfo; 7] = [
    info(ChainMetric::ClientLatencyMean),
    info(ChainMetric::ClientLatencyP50),
    info(ChainMetric::ClientLatencyP99),
    info(ChainMetric::AcceptShare),
    info(ChainMetric::WaitShare),
    info(ChainMetric::AgreeShare),
    info(ChainMetric::ConfirmShare),
];

/// The figures that stand beside theory, and those of theory.
#[deprecated(note = "use `metrics::ChainMetric`")]
#[doc(hidden)]
pub const THEORY_METRICS: [MetricInfo; 3] = [
    info(ChainMetric::MessagesToDecide),
    info(ChainMetric::MessagesToDecideTheory),
    info(ChainMetric::LatencyTheory),
];

/// The messages and bytes per committed transaction, by purpose.
#[deprecated(note = "use `metrics::ChainMetric`")]
#[doc(hidden)]
pub const TRAFFIC_METRICS: [MetricInfo; 8] = [
    info(ChainMetric::ConsensusMessages),
    info(ChainMetric::ConsensusBytes),
    info(ChainMetric::PaymentMessages),
    info(ChainMetric::PaymentBytes),
    info(ChainMetric::BlockMessages),
    info(ChainMetric::BlockBytes),
    info(ChainMetric::UpkeepMessages),
    info(ChainMetric::UpkeepBytes),
];

/// The figure of engines that certify their blocks after they have decided them.
#[deprecated(note = "use `metrics::ChainMetric::CertificateDelay`")]
#[doc(hidden)]
pub const CERTIFICATE_DELAY: MetricInfo = info(ChainMetric::CertificateDelay);

/// The figure of a run whose blocks are gossiped whole.
#[deprecated(note = "use `metrics::ChainMetric::GossipReach`")]
#[doc(hidden)]
pub const GOSSIP_REACH: MetricInfo = info(ChainMetric::GossipReach);

/// The figure that only runs with faults have.
#[deprecated(note = "use `metrics::ChainMetric::RecoveryTime`")]
#[doc(hidden)]
pub const RECOVERY: MetricInfo = info(ChainMetric::RecoveryTime);

/// Like the figure `safety_time`, against a stronger attacker.
#[deprecated(note = "use `metrics::ChainMetric::SafetyTimePreMining`")]
#[doc(hidden)]
pub const SAFETY_AGAINST_PRE_MINING: MetricInfo = info(ChainMetric::SafetyTimePreMining);

/// The figures of [`TRAFFIC_METRICS`], from what was sent by kind of message while this many
/// transactions were committed. Empty without transactions.
#[deprecated(note = "use `Measurement::figures`")]
#[doc(hidden)]
pub fn traffic_figures<'a>(
    engine: &AboutEngine,
    sent: impl Iterator<Item = (&'a str, MessageCount)>,
    payments: f64,
) -> Vec<(&'static str, f64)> {
    let sent: Vec<_> = sent.collect();
    let purposes = [Purpose::Consensus, Purpose::Payments, Purpose::Blocks, Purpose::Upkeep];
    let mut counts = purposes.map(|purpose| sent_for(purpose, engine, sent.iter().copied()));
    // These four add up to all traffic, so endorsements stay with the blocks.
    let endorsements = sent_for(Purpose::Endorsements, engine, sent.iter().copied());
    let [_, _, blocks, _] = &mut counts;
    blocks.add(endorsements.messages, endorsements.bytes);
    let sums = counts.into_iter().flat_map(|count| [count.messages, count.bytes]);
    let figure = |(metric, sum): (&MetricInfo, u64)| (metric.0, sum as f64 / payments);
    TRAFFIC_METRICS.iter().zip(sums).filter(|_| payments > 0.0).map(figure).collect()
}

/// The old name of [`MeasureParams`].
#[deprecated(note = "renamed to `MeasureParams`")]
#[doc(hidden)]
pub type Terms = MeasureParams;

/// The old name of [`MeasuredPayment`].
#[deprecated(note = "renamed to `MeasuredPayment`")]
#[doc(hidden)]
pub type Paid = MeasuredPayment;

/// The old name of [`MetricInfo`].
#[deprecated(note = "use `metrics::MetricSpec`")]
#[doc(hidden)]
pub type About = MetricInfo;

const fn info(metric: ChainMetric) -> MetricInfo {
    let MetricSpec { name, unit, better, about, .. } = metric.spec();
    (name, unit.symbol(), better.is_more(), about)
}

const fn with_about((name, unit, better, _): MetricInfo, about: &'static str) -> MetricInfo {
    (name, unit, better, about)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_released_lists_keep_their_entries() {
        let offered = "transactions acknowledged within the window, per second (tx/s)";
        assert_eq!(METRICS[1], ("offered_per_second", "1/s", None, offered));
        let stale = "the share of the blocks found that are not on the chain";
        assert_eq!(METRICS[19], ("stale_rate", "", Some(false), stale));
        assert_eq!((GOSSIP_REACH.0, GOSSIP_REACH.2), ("gossip_reach", Some(true)));
    }

    #[test]
    fn traffic_is_listed_by_purpose() {
        let plan = crate::testing::plan(1, 4, 1);
        let count = |messages, bytes| MessageCount { messages, bytes };
        let sent = [("push_block", count(2, 20)), ("tip", count(4, 8)), ("batch", count(6, 60))];
        let figures = traffic_figures(plan.chain.about(), sent.into_iter(), 2.0);
        let values: Vec<f64> = figures.iter().map(|(_, value)| *value).collect();
        assert_eq!(values, [0.0, 0.0, 3.0, 30.0, 1.0, 10.0, 2.0, 4.0]);
        assert_eq!(figures[3].0, "payment_bytes");
    }
}
