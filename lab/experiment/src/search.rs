//! The section `[search]`, which is short for a scenario in which nodes share items and search for
//! them for an hour.

use std::sync::atomic::{AtomicBool, Ordering};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_dht::OverlayKind;
use synod_scenario::metrics::Figures;
use synod_scenario::overlay::compare::{self, ComparisonConfig, ComparisonSettings};
use synod_sim::model::{Churn, ModelError, Span};

/// The section `[search]`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct SearchConfig {
    /// The search protocol: chord, flood, index, kademlia-lab, superpeer, or a plugin such as can.
    pub mode: String,
    /// The number of nodes.
    pub peers: u32,
    /// The number of searches.
    pub queries: u32,
    /// The exponent of Zipf's law, which determines how often each item is copied and searched for;
    /// 0 is uniform. The default was measured in Gnutella.
    #[serde(default = "default_popularity")]
    pub popularity: f64,
    /// The share of nodes that share nothing. The default was measured in Gnutella (Adar and
    /// Huberman 2000).
    #[serde(default = "default_free_riders")]
    pub free_riders: f64,
    /// How nodes leave and return. If left out, all stay online.
    pub churn: Option<Churn>,
    /// How long a node waits for the answer to a request. Floods allow half of it for each hop.
    #[schemars(extend("default" = format!("{:?}", ComparisonSettings::default().timeout)))]
    timeout: Option<Span>,
    /// The number of nodes that know who has an item: replicas in a DHT, or index servers.
    #[schemars(extend("default" = ComparisonSettings::default().replicas))]
    replicas: Option<u8>,
    /// The number of superpeers of a leaf. By default, `replicas`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    redundancy: Option<u8>,
    /// The maximum number of leaves of a superpeer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = ComparisonSettings::default().leaves))]
    leaves: Option<u16>,
    /// The number of other superpeers to which a superpeer forwards a query.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = ComparisonSettings::default().superpeer_degree))]
    superpeer_degree: Option<u8>,
    /// The number of hops after which a flood ends, among all nodes or among superpeers.
    #[schemars(extend("default" = ComparisonSettings::default().ttl))]
    ttl: Option<u8>,
    /// Whether nodes that flood replace the neighbours that they lose, as a DHT repairs its tables.
    #[schemars(extend("default" = ComparisonSettings::default().replace_neighbours))]
    replace_neighbours: Option<bool>,
    /// Whether the index servers stay online. Otherwise they leave and return like all nodes.
    #[schemars(extend("default" = ComparisonSettings::default().stable_servers))]
    stable_servers: Option<bool>,
}

impl SearchConfig {
    /// The parameters and the settings of a run with this seed.
    pub fn comparison(
        &self,
        seed: u64,
    ) -> Result<(ComparisonConfig, ComparisonSettings), ModelError> {
        let overlay = self.overlay().ok_or_else(|| ModelError::Form {
            expected: "chord, flood, index, kademlia-lab, superpeer or an added overlay",
            got: self.mode.clone(),
        })?;
        let config = ComparisonConfig {
            churn: self.churn.clone(),
            free_riders: self.free_riders,
            popularity: self.popularity,
            ..ComparisonConfig::new(overlay, self.peers, self.queries, seed)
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

    /// The fields that have an effect, with their defaults.
    pub(crate) fn fields_in_effect(&self) -> toml::Table {
        let settings = self.settings();
        let complete = Self {
            timeout: Some(Span::from_nanos(settings.timeout.as_nanos() as u64)),
            replicas: if self.is_plugin() { None } else { Some(settings.replicas) },
            redundancy: settings.redundancy.or(Some(settings.replicas)),
            leaves: Some(settings.leaves),
            superpeer_degree: Some(settings.superpeer_degree),
            ttl: Some(settings.ttl),
            replace_neighbours: Some(settings.replace_neighbours),
            stable_servers: Some(settings.stable_servers),
            ..self.clone()
        };
        let mut fields = toml::Table::try_from(complete).unwrap_or_default();
        fields.retain(|field, _| self.uses(field));
        fields
    }

    /// The overlay that `mode` names, if this program has it.
    pub(crate) fn overlay(&self) -> Option<OverlayKind> {
        OverlayKind::in_scenarios(&self.mode)
    }

    /// Whether the overlay is a plugin, which is not told the number of replicas.
    pub(crate) fn is_plugin(&self) -> bool {
        matches!(self.overlay(), Some(OverlayKind::Other(_)))
    }

    /// Whether a field of this section has an effect on these searches.
    pub(crate) fn uses(&self, field: &str) -> bool {
        let is = |mode| self.overlay() == Some(mode);
        match field {
            "leaves" | "redundancy" | "superpeer-degree" => is(OverlayKind::Superpeer),
            "replace-neighbours" => is(OverlayKind::Flood),
            // Every mode sets the servers of an index apart, so that all get the same searches.
            "stable-servers" => self.churn.is_some(),
            "ttl" => is(OverlayKind::Flood) || is(OverlayKind::Superpeer),
            _ => true,
        }
    }

    /// The largest number of nodes that a flood can reach over the four links that each node has.
    fn flood_reach(&self) -> f64 {
        2.0 * (3_f64.powi(self.settings().ttl.into()) - 1.0)
    }

    /// Whether floods end before they have reached all nodes. Their paths overlap, and the fastest
    /// copy of a query need not take the shortest, so the reach must be several times the number of
    /// nodes.
    pub(crate) fn is_flood_cut_short(&self) -> bool {
        self.overlay() == Some(OverlayKind::Flood)
            && self.flood_reach() < 10.0 * f64::from(self.peers)
    }

    /// Runs the searches in the simulator. Returns `None` if `stop` became true.
    pub(crate) fn measure(&self, seed: u64, stop: &AtomicBool) -> Result<Option<Figures>, String> {
        let (config, settings) = self.comparison(seed).map_err(|error| error.to_string())?;
        let comparison = compare::run(&config, settings, &|| stop.load(Ordering::Relaxed));
        Ok(comparison.as_ref().map(Figures::of_searches))
    }
}

const fn default_popularity() -> f64 {
    1.0
}

const fn default_free_riders() -> f64 {
    0.66
}
