//! The metrics of searches. Their formulas are in `measure/search.rs`.

use strum::VariantArray;

use super::{Better, MetricSpec, Unit};

/// A metric of searches in an overlay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, VariantArray)]
#[expect(missing_docs, reason = "`spec` has the definitions")]
pub enum SearchMetric {
    Asked,
    Success,
    Hops,
    LatencyP50,
    LatencyP95,
    LatencyP99,
    MessagesPerQuestion,
    BytesPerQuestion,
    LoadMean,
    LoadMaxOverMean,
    LoadTopShare,
    UpkeepMessagesPerPeerSecond,
    UpkeepBytesPerPeerSecond,
    PublishMessagesPerCopy,
    BusiestPerQuestion,
    MessagesPerQuestionTheory,
    HopsTheory,
    BusiestPerQuestionTheory,
    Superpeers,
    SuperpeersTheory,
    LeavesMean,
    LeavesMax,
    SearchLatencyP50,
    SearchLatencyP95,
    SearchLatencyP99,
    Detection,
    FalseAlarms,
    SybilTries,
    SizeEstimate,
    CacheMessagesPerQuestion,
    MessagesPerQuestionSimulated,
    HopsSimulated,
    SuccessSimulated,
    LatencyP50Simulated,
    UpkeepMessagesPerPeerSecondSimulated,
}

impl SearchMetric {
    /// All of them, in the order of their columns.
    pub const ALL: &[Self] = Self::VARIANTS;

    /// The metric that this one repeats from the simulator, beside a `[search]` on real nodes.
    pub const fn simulation_of(self) -> Option<Self> {
        match self {
            Self::MessagesPerQuestionSimulated => Some(Self::MessagesPerQuestion),
            Self::HopsSimulated => Some(Self::Hops),
            Self::SuccessSimulated => Some(Self::Success),
            Self::LatencyP50Simulated => Some(Self::LatencyP50),
            Self::UpkeepMessagesPerPeerSecondSimulated => Some(Self::UpkeepMessagesPerPeerSecond),
            _ => None,
        }
    }

    /// Whether the section `[search]` of an experiment has this metric.
    pub const fn is_of_comparisons(self) -> bool {
        self.simulation_of().is_none()
            && !matches!(
                self,
                Self::SearchLatencyP50
                    | Self::SearchLatencyP95
                    | Self::SearchLatencyP99
                    | Self::Detection
                    | Self::FalseAlarms
                    | Self::SybilTries
                    | Self::SizeEstimate
            )
    }

    /// Whether the searches of a scenario have this metric. Their latencies have names of their
    /// own, because the scenario may have transactions too.
    pub const fn is_of_scenarios(self) -> bool {
        self.simulation_of().is_none()
            && !matches!(self, Self::LatencyP50 | Self::LatencyP95 | Self::LatencyP99)
    }

    /// The metric's entry in the table.
    #[expect(clippy::too_many_lines, reason = "it is a table")]
    pub const fn spec(self) -> MetricSpec {
        match self {
            Self::Asked => MetricSpec {
                name: "asked",
                title: "searches",
                unit: Unit::Number,
                better: Better::Neither,
                about: "the number of searches for an item that another online node has",
            },
            Self::Success => MetricSpec {
                name: "success",
                title: "success rate",
                unit: Unit::Share,
                better: Better::More,
                about: "the share of searches in which another node says that it has the item",
            },
            Self::Hops => MetricSpec {
                name: "hops",
                title: "hops",
                unit: Unit::Number,
                better: Better::Less,
                about: "the number of hops from the searching node to the first node that knows a \
                        holder",
            },
            Self::LatencyP50 => MetricSpec {
                name: "latency_p50",
                title: "median latency",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "the median time from a search until a holder has answered",
            },
            Self::LatencyP95 => MetricSpec {
                name: "latency_p95",
                title: "latency, 95th percentile",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "the time until a holder has answered, 95th percentile",
            },
            Self::LatencyP99 => MetricSpec {
                name: "latency_p99",
                title: "latency, 99th percentile",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "the time until a holder has answered, 99th percentile",
            },
            Self::MessagesPerQuestion => MetricSpec {
                name: "messages_per_question",
                title: "messages per search",
                unit: Unit::Number,
                better: Better::Less,
                about: "messages per search, including the answers and the queries to holders, \
                        but no cache writes",
            },
            Self::BytesPerQuestion => MetricSpec {
                name: "bytes_per_question",
                title: "bytes per search",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "bytes per search, including the answers, but no cache writes",
            },
            Self::LoadMean => MetricSpec {
                name: "load_mean",
                title: "mean load",
                unit: Unit::Number,
                better: Better::Less,
                about: "the mean number of messages of all kinds that a node receives from the \
                        first search on",
            },
            Self::LoadMaxOverMean => MetricSpec {
                name: "load_max_over_mean",
                title: "busiest node's load over the mean",
                unit: Unit::Number,
                better: Better::Less,
                about: "messages that the busiest node receives, divided by the mean",
            },
            Self::LoadTopShare => MetricSpec {
                name: "load_top_share",
                title: "load of the busiest 1 %",
                unit: Unit::Share,
                better: Better::Less,
                about: "the share of all messages that the busiest 1 % of the nodes receive",
            },
            Self::UpkeepMessagesPerPeerSecond => MetricSpec {
                name: "upkeep_messages_per_peer_second",
                title: "maintenance messages per node",
                unit: Unit::PerSecond,
                better: Better::Less,
                about: "maintenance messages that a node sends in a second",
            },
            Self::UpkeepBytesPerPeerSecond => MetricSpec {
                name: "upkeep_bytes_per_peer_second",
                title: "maintenance bytes per node",
                unit: Unit::BytesPerSecond,
                better: Better::Less,
                about: "bytes of maintenance messages that a node sends in a second",
            },
            Self::PublishMessagesPerCopy => MetricSpec {
                name: "publish_messages_per_copy",
                title: "publish messages per copy",
                unit: Unit::Number,
                better: Better::Less,
                about: "messages to publish one provider record of an item",
            },
            Self::BusiestPerQuestion => MetricSpec {
                name: "busiest_per_question",
                title: "busiest node's messages per search",
                unit: Unit::Number,
                better: Better::Less,
                about: "messages of searches that the busiest node receives, per search",
            },
            Self::MessagesPerQuestionTheory => MetricSpec {
                name: "messages_per_question_theory",
                title: "messages per search in theory",
                unit: Unit::Number,
                better: Better::Neither,
                about: "messages per search by the overlay's formula, without faults",
            },
            Self::HopsTheory => MetricSpec {
                name: "hops_theory",
                title: "hops in theory",
                unit: Unit::Number,
                better: Better::Neither,
                about: "hops by the overlay's formula, without faults",
            },
            Self::BusiestPerQuestionTheory => MetricSpec {
                name: "busiest_per_question_theory",
                title: "busiest node's messages in theory",
                unit: Unit::Number,
                better: Better::Neither,
                about: "the busiest node's messages per search by the overlay's formula",
            },
            Self::Superpeers => MetricSpec {
                name: "superpeers",
                title: "superpeers",
                unit: Unit::Number,
                better: Better::Neither,
                about: "the number of superpeers at the end",
            },
            Self::SuperpeersTheory => MetricSpec {
                name: "superpeers_theory",
                title: "superpeers needed",
                unit: Unit::Number,
                better: Better::Neither,
                about: "the number of full superpeers that the online nodes need",
            },
            Self::LeavesMean => MetricSpec {
                name: "leaves_mean",
                title: "mean leaves per superpeer",
                unit: Unit::Number,
                better: Better::Neither,
                about: "the mean number of leaves of a superpeer",
            },
            Self::LeavesMax => MetricSpec {
                name: "leaves_max",
                title: "most leaves of a superpeer",
                unit: Unit::Number,
                better: Better::Neither,
                about: "the leaves of the fullest superpeer",
            },
            Self::SearchLatencyP50 => MetricSpec {
                name: "search_latency_p50",
                title: "median latency of searches",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "the median time from a search of a scenario until a holder has answered",
            },
            Self::SearchLatencyP95 => MetricSpec {
                name: "search_latency_p95",
                title: "latency of searches, 95th percentile",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "the time of a search of a scenario, 95th percentile",
            },
            Self::SearchLatencyP99 => MetricSpec {
                name: "search_latency_p99",
                title: "latency of searches, 99th percentile",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "the time of a search of a scenario, 99th percentile",
            },
            Self::Detection => MetricSpec {
                name: "detection",
                title: "detection rate",
                unit: Unit::Share,
                better: Better::More,
                about: "the share of searches for a censored item that raise an alarm",
            },
            Self::FalseAlarms => MetricSpec {
                name: "false_alarms",
                title: "false alarms",
                unit: Unit::Share,
                better: Better::Less,
                about: "the share of tested keys that raise an alarm, of those with no Sybil \
                        among their closest nodes",
            },
            Self::SybilTries => MetricSpec {
                name: "sybil_tries",
                title: "tries for the Sybils' ids",
                unit: Unit::Number,
                better: Better::Neither,
                about: "the identities that the attacker tries until all Sybils are closer to the \
                        key than every honest node",
            },
            Self::SizeEstimate => MetricSpec {
                name: "size_estimate",
                title: "estimated nodes",
                unit: Unit::Number,
                better: Better::Neither,
                about: "the mean of the honest nodes' estimates of the network's size, in a \
                        scenario with a censorship",
            },
            Self::CacheMessagesPerQuestion => MetricSpec {
                name: "cache_messages_per_question",
                title: "cache messages per search",
                unit: Unit::Number,
                better: Better::Neither,
                about: "messages per search that store copies of the found records, including the \
                        answers: Kademlia's caching, and read repair",
            },
            Self::MessagesPerQuestionSimulated => MetricSpec {
                name: "messages_per_question_simulated",
                title: "simulated messages",
                unit: Unit::Number,
                better: Better::Neither,
                about: "beside real searches: the messages of their simulation",
            },
            Self::HopsSimulated => MetricSpec {
                name: "hops_simulated",
                title: "simulated hops",
                unit: Unit::Number,
                better: Better::Neither,
                about: "beside real searches: the hops of their simulation",
            },
            Self::SuccessSimulated => MetricSpec {
                name: "success_simulated",
                title: "simulated success rate",
                unit: Unit::Share,
                better: Better::Neither,
                about: "beside real searches: the success rate of their simulation",
            },
            Self::LatencyP50Simulated => MetricSpec {
                name: "latency_p50_simulated",
                title: "simulated median latency",
                unit: Unit::Seconds,
                better: Better::Neither,
                about: "beside real searches: the median latency of their simulation",
            },
            Self::UpkeepMessagesPerPeerSecondSimulated => MetricSpec {
                name: "upkeep_messages_per_peer_second_simulated",
                title: "simulated maintenance messages",
                unit: Unit::PerSecond,
                better: Better::Neither,
                about: "beside real searches: the maintenance messages of their simulation",
            },
        }
    }
}
