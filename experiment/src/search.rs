//! The search workload: peers share items and search for them for an hour.

use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Deserialize, Serialize};
use synod_scenario::overlay::compare::{self, ComparisonConfig, ComparisonSettings, Mode};
use synod_sim::model::{Churn, ModelError, Span};

use crate::record::Figures;
use crate::summary::{Better, MetricSpec};

/// The section `[search]`. [`ComparisonSettings`] describes the fields from `timeout` on, and has
/// their defaults.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct SearchConfig {
    /// The search protocol: chord, flood, index, kademlia or superpeer.
    pub mode: String,
    /// The number of peers.
    pub peers: u32,
    /// The number of searches.
    pub queries: u32,
    /// The exponent of Zipf's law, which determines how often each item is copied and searched for;
    /// 0 is uniform. The default was measured in Gnutella.
    #[serde(default = "default_popularity")]
    pub popularity: f64,
    /// The share of peers that share nothing. The default was measured in Gnutella (Adar and
    /// Huberman 2000).
    #[serde(default = "default_free_riders")]
    pub free_riders: f64,
    /// How peers leave and return. If left out, all stay online.
    pub churn: Option<Churn>,
    timeout: Option<Span>,
    replicas: Option<u8>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    redundancy: Option<u8>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    leaves: Option<u16>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    superpeer_degree: Option<u8>,
    ttl: Option<u8>,
    replace_neighbours: Option<bool>,
    stable_servers: Option<bool>,
}

/// The metrics of search workloads.
pub(crate) const METRICS: [MetricSpec; 22] = [
    MetricSpec {
        name: "asked",
        unit: "",
        better: Better::Neither,
        about: "the number of searches for an item that another online peer has",
    },
    MetricSpec {
        name: "success",
        unit: "",
        better: Better::More,
        about: "the share of searches in which another peer says that it has the item",
    },
    MetricSpec {
        name: "hops",
        unit: "",
        better: Better::Less,
        about: "the messages in a row that take a question to the first peer that knows a holder",
    },
    MetricSpec {
        name: "latency_p50",
        unit: "s",
        better: Better::Less,
        about: "the median time from a search until a holder has answered",
    },
    MetricSpec {
        name: "latency_p95",
        unit: "s",
        better: Better::Less,
        about: "the time until a holder has answered, 95th percentile",
    },
    MetricSpec {
        name: "latency_p99",
        unit: "s",
        better: Better::Less,
        about: "the time until a holder has answered, 99th percentile",
    },
    MetricSpec {
        name: "messages_per_question",
        unit: "",
        better: Better::Less,
        about: "messages per search, including the answers and the questions to holders",
    },
    MetricSpec {
        name: "bytes_per_question",
        unit: "B",
        better: Better::Less,
        about: "bytes per search, including the answers",
    },
    MetricSpec {
        name: "load_mean",
        unit: "",
        better: Better::Less,
        about: "messages of all kinds that a peer receives within the hour, mean",
    },
    MetricSpec {
        name: "load_max_over_mean",
        unit: "",
        better: Better::Less,
        about: "messages that the busiest peer receives, divided by the mean",
    },
    MetricSpec {
        name: "load_top_share",
        unit: "",
        better: Better::Less,
        about: "the share of all messages that the busiest 1 % of the peers receive",
    },
    MetricSpec {
        name: "upkeep_messages_per_peer_second",
        unit: "1/s",
        better: Better::Less,
        about: "maintenance messages that a peer sends in a second",
    },
    MetricSpec {
        name: "upkeep_bytes_per_peer_second",
        unit: "B/s",
        better: Better::Less,
        about: "bytes of maintenance messages that a peer sends in a second",
    },
    MetricSpec {
        name: "publish_messages_per_copy",
        unit: "",
        better: Better::Less,
        about: "messages to publish one provider record of an item",
    },
    MetricSpec {
        name: "busiest_per_question",
        unit: "",
        better: Better::Less,
        about: "messages of searches that the busiest peer receives, per search",
    },
    MetricSpec {
        name: "messages_per_question_theory",
        unit: "",
        better: Better::Neither,
        about: "messages per search by the overlay's formula, without faults",
    },
    MetricSpec {
        name: "hops_theory",
        unit: "",
        better: Better::Neither,
        about: "hops by the overlay's formula, without faults",
    },
    MetricSpec {
        name: "busiest_per_question_theory",
        unit: "",
        better: Better::Neither,
        about: "the busiest peer's messages per search by the overlay's formula",
    },
    MetricSpec {
        name: "superpeers",
        unit: "",
        better: Better::Neither,
        about: "the number of superpeers at the end",
    },
    MetricSpec {
        name: "superpeers_theory",
        unit: "",
        better: Better::Neither,
        about: "the number of full superpeers that the online peers need",
    },
    MetricSpec {
        name: "leaves_mean",
        unit: "",
        better: Better::Neither,
        about: "the leaves of a superpeer, mean",
    },
    MetricSpec {
        name: "leaves_max",
        unit: "",
        better: Better::Neither,
        about: "the leaves of the fullest superpeer",
    },
];

impl SearchConfig {
    /// The parameters and the settings of a run with this seed.
    pub fn comparison(
        &self,
        seed: u64,
    ) -> Result<(ComparisonConfig, ComparisonSettings), ModelError> {
        let config = ComparisonConfig {
            churn: self.churn.clone(),
            free_riders: self.free_riders,
            popularity: self.popularity,
            ..ComparisonConfig::new(self.mode.parse()?, self.peers, self.queries, seed)
        };
        let settings = self.settings();
        config.check().and(settings.check(self.peers)).map(|()| (config, settings))
    }

    /// The settings, with defaults for those that are left out.
    pub fn settings(&self) -> ComparisonSettings {
        let mut settings = ComparisonSettings::default();
        settings.timeout = self.timeout.map_or(settings.timeout, Span::duration);
        settings.replicas = self.replicas.unwrap_or(settings.replicas);
        settings.redundancy = self.redundancy;
        settings.leaves = self.leaves.unwrap_or(settings.leaves);
        settings.superpeer_degree = self.superpeer_degree.unwrap_or(settings.superpeer_degree);
        settings.ttl = self.ttl.unwrap_or(settings.ttl);
        settings.replace_neighbours =
            self.replace_neighbours.unwrap_or(settings.replace_neighbours);
        settings.stable_servers = self.stable_servers.unwrap_or(settings.stable_servers);
        settings
    }

    /// The overlay that `mode` names, if this program has it.
    pub(crate) fn overlay(&self) -> Option<Mode> {
        self.mode.parse().ok()
    }

    /// The largest number of peers that a flood can reach over the four links that each peer has.
    pub(crate) fn flood_reach(&self) -> f64 {
        2.0 * (3_f64.powi(self.settings().ttl.into()) - 1.0)
    }

    /// Whether floods end before they have reached all peers. Their paths overlap, and the fastest
    /// copy of a query need not take the shortest, so the reach must be several times the number of
    /// peers.
    pub(crate) fn is_flood_cut_short(&self) -> bool {
        self.overlay() == Some(Mode::Flood) && self.flood_reach() < 10.0 * f64::from(self.peers)
    }

    /// Runs the searches in the simulator. Returns `None` if `stop` became true.
    pub(crate) fn measure(&self, seed: u64, stop: &AtomicBool) -> Result<Option<Figures>, String> {
        let (config, settings) = self.comparison(seed).map_err(|error| error.to_string())?;
        let Some(compare::Comparison { figures: results, searches, .. }) =
            compare::run(&config, settings, &|| stop.load(Ordering::Relaxed))
        else {
            return Ok(None);
        };
        let seconds = |millis: f64| millis / 1_000.0;
        let latency = |of: fn(&compare::Latency) -> f64| {
            results.latency.as_ref().map(|latency| seconds(of(latency)))
        };
        let figures = [
            ("asked", Some(results.asked as f64)),
            ("success", Some(results.success).filter(|_| results.asked > 0)),
            ("hops", results.hops),
            ("latency_p50", latency(|latency| latency.p50_ms)),
            ("latency_p95", latency(|latency| latency.p95_ms)),
            ("latency_p99", latency(|latency| latency.p99_ms)),
            ("messages_per_question", Some(results.messages_per_question)),
            ("bytes_per_question", Some(results.bytes_per_question)),
            ("load_mean", Some(results.load.mean)),
            ("load_max_over_mean", Some(results.load.max_over_mean)),
            ("load_top_share", Some(results.load.top_share)),
            ("upkeep_messages_per_peer_second", Some(results.upkeep_messages_per_peer_s)),
            ("upkeep_bytes_per_peer_second", Some(results.upkeep_bytes_per_peer_s)),
            ("publish_messages_per_copy", results.publish_messages_per_copy),
            ("busiest_per_question", Some(searches.busiest)),
            ("messages_per_question_theory", searches.theory.map(|it| it.messages)),
            ("hops_theory", searches.theory.map(|it| it.hops)),
            ("busiest_per_question_theory", searches.theory.map(|it| it.busiest)),
            ("superpeers", searches.superpeers.map(|it| it.count.into())),
            ("superpeers_theory", searches.superpeers.map(|it| it.needed)),
            ("leaves_mean", searches.superpeers.map(|it| it.leaves_mean)),
            ("leaves_max", searches.superpeers.map(|it| it.leaves_max.into())),
        ];
        Ok(Some(
            figures
                .into_iter()
                .filter_map(|(name, figure)| Some((name.to_owned(), figure?)))
                .collect(),
        ))
    }
}

const fn default_popularity() -> f64 {
    1.0
}

const fn default_free_riders() -> f64 {
    0.66
}
