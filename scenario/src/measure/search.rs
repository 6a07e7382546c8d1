//! The figures of simulated searches.

use crate::metrics::{Figure, Figures, SearchMetric};
use crate::overlay::compare::Comparison;

impl Figures {
    /// The figures of simulated searches.
    pub fn of_searches(comparison: &Comparison) -> Self {
        SearchMetric::ALL.iter().map(|&metric| (metric, figure(metric, comparison))).collect()
    }
}

fn figure(metric: SearchMetric, Comparison { figures, searches, .. }: &Comparison) -> Figure {
    use SearchMetric as M;
    let per_search = |value: f64| if figures.asked > 0 { Ok(value) } else { Err(NONE_ASKED) };
    let latency = figures.latency.as_ref().ok_or(NONE_FOUND);
    let theory = searches.theory.ok_or("the overlay has no formula");
    let superpeers = searches.superpeers.ok_or("the overlay has no superpeers");
    match metric {
        M::Asked => Ok(figures.asked as f64),
        M::Success => per_search(figures.success),
        M::Hops => figures.hops.ok_or(NONE_FOUND),
        M::LatencyP50 => Ok(latency?.p50_ms / 1_000.0),
        M::LatencyP95 => Ok(latency?.p95_ms / 1_000.0),
        M::LatencyP99 => Ok(latency?.p99_ms / 1_000.0),
        M::MessagesPerQuestion => per_search(figures.messages_per_question),
        M::BytesPerQuestion => per_search(figures.bytes_per_question),
        M::LoadMean => Ok(figures.load.mean),
        M::LoadMaxOverMean => Ok(figures.load.max_over_mean),
        M::LoadTopShare => Ok(figures.load.top_share),
        M::UpkeepMessagesPerPeerSecond => Ok(figures.upkeep_messages_per_peer_s),
        M::UpkeepBytesPerPeerSecond => Ok(figures.upkeep_bytes_per_peer_s),
        M::PublishMessagesPerCopy => {
            figures.publish_messages_per_copy.ok_or("no provider record was published")
        }
        M::BusiestPerQuestion => per_search(searches.busiest),
        M::MessagesPerQuestionTheory => Ok(theory?.messages),
        M::HopsTheory => Ok(theory?.hops),
        M::BusiestPerQuestionTheory => Ok(theory?.busiest),
        M::Superpeers => Ok(superpeers?.count.into()),
        M::SuperpeersTheory => Ok(superpeers?.needed),
        M::LeavesMean => Ok(superpeers?.leaves_mean),
        M::LeavesMax => Ok(superpeers?.leaves_max.into()),
    }
}

const NONE_ASKED: &str = "no search was made";
const NONE_FOUND: &str = "no search succeeded";
