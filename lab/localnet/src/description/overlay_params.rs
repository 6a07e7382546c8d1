//! The parameters of a network's overlays. They are fields of a scenario's `[overlays]`, and the
//! scenario's code reads and checks them.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde_json::{Value, json};
use synod_dht::content_routing::Wiring;
use synod_dht::search::index::SERVERS_MAX;
use synod_node::config::{self, Defence, OverlayParams};
use synod_scenario::config::{OverlaysConfig, PeerSelection};
use synod_scenario::real;
use synod_sim::model::Span;

use crate::description::settings::Gossip;
use crate::description::{Description, NodeId, Overlays};
use crate::error::LocalnetError;

/// Some fields of a scenario's `[overlays]`, by name.
pub type OverlayFields = BTreeMap<String, Value>;

/// Checks that a devnet has this parameter, and that the value, if given, has the right type.
pub fn check_overlay_param(name: &str, value: Option<&Value>) -> Result<(), String> {
    // These two fields are serialised only if they are set.
    let all = OverlaysConfig { detection: true, regions: true, ..OverlaysConfig::default() };
    let mut known = fields(&all);
    for (field, remedy) in [
        ("doubling", "real nodes start at once; `synod node add` lets a network grow"),
        ("kinds", "choose the overlays with `--dht` and `--search`"),
    ] {
        if name == field {
            return Err(remedy.to_owned());
        }
        known.remove(field);
    }
    if !known.contains_key(name) {
        let names = Vec::from_iter(known.into_keys()).join(", ");
        return Err(format!("unknown parameter; expected one of: {names}"));
    }
    let Some(value) = value else { return Ok(()) };
    let Err(error) = serde_json::from_value::<OverlaysConfig>(json!({ name: value })) else {
        return Ok(());
    };
    Err(match &known[name] {
        Value::Bool(_) => "expected true or false".to_owned(),
        Value::Number(usual) => format!("expected a small whole number, such as {usual}"),
        _ => error.to_string(),
    })
}

/// The parameters that have a setting of their own, each with the setting's name.
const OWN_SETTINGS: [(&str, &str); 3] =
    [("detection", "defences"), ("regions", "defences"), ("replicas", "replicas")];

impl Overlays {
    /// Names the overlays that use a parameter, if none of them runs. Otherwise returns `None`.
    pub(crate) fn missing_reader(&self, name: &str, gossip: Gossip) -> Option<&'static str> {
        let running = self.running(gossip);
        running.wiring().missing_reader(name).or((!running.is_on()).then_some("an overlay"))
    }

    /// The parameters in `config` that these overlays use and that belong in a node's
    /// `[overlays.params]`. Defaults are left out.
    pub(super) fn params_in(&self, config: &OverlaysConfig, gossip: Gossip) -> OverlayFields {
        let usual = OverlaysConfig {
            successors: Wiring::usual_successors(config.replicas),
            ..OverlaysConfig::default()
        };
        let usual = fields(&usual);
        let mut params = fields(config);
        params.retain(|name, value| {
            !["doubling", "kinds", "round", "servers"].contains(&name.as_str())
                && OWN_SETTINGS.iter().all(|(own, _)| own != name)
                && usual.get(name) != Some(value)
                && self.missing_reader(name, gossip).is_none()
        });
        params
    }

    /// The interval of the maintenance, if it is among the parameters.
    pub(super) fn chosen_round_ms(&self) -> Option<u64> {
        self.params.contains_key("round").then(|| self.parsed().round.duration().as_millis() as u64)
    }

    /// The index servers that the parameters name. Some of these nodes may have been removed.
    pub(super) fn listed_servers(&self) -> Vec<NodeId> {
        if !self.params.contains_key("servers") {
            return Vec::new();
        }
        let mut servers = Vec::new();
        for server in self.parsed().servers.listed().take(SERVERS_MAX) {
            let index = NodeId::from(server);
            if !servers.contains(&index) {
                servers.push(index);
            }
        }
        servers
    }

    /// The parameters, or the defaults if [`Description::check`] would refuse them.
    fn parsed(&self) -> OverlaysConfig {
        serde_json::from_value(json!(self.params)).unwrap_or_default()
    }

    /// The overlays that run, with default parameters.
    fn running(&self, gossip: Gossip) -> config::OverlaysConfig {
        let dht = self.dht.clone();
        let search = self.search.clone();
        config::OverlaysConfig { dht, search, ..Default::default() }.with_table_of(gossip)
    }
}

impl Description {
    /// All parameters as a scenario's `[overlays]` section, without `kinds`.
    pub(super) fn overlay_section(&self) -> OverlaysConfig {
        let Overlays { replicas, defences, params, .. } = &self.overlays;
        let mut section = self.overlays.parsed();
        section.round = Span::from_millis(self.overlay_round_ms());
        section.replicas = replicas.unwrap_or(section.replicas);
        if !params.contains_key("successors") {
            section.successors = Wiring::usual_successors(section.replicas);
        }
        section.detection = defences.contains(&Defence::Detection);
        section.regions = defences.contains(&Defence::Regions);
        section
    }

    /// The section `[overlays.params]` of each node.
    pub(super) fn overlay_params(&self) -> OverlayParams {
        self.checked_wiring().map(|wiring| OverlayParams::of(&wiring)).unwrap_or_default()
    }

    /// The network's overlay parameters, assuming that every node has the configuration `node`.
    pub(crate) fn overlay_params_with(&self, node: &config::OverlaysConfig) -> OverlayFields {
        let recorded = &self.overlays.params;
        let has_round = self.overlays.chosen_round_ms().is_none_or(|it| it == node.round_ms);
        if has_round && self.overlay_params() == node.params {
            return recorded.clone();
        }
        let section = OverlaysConfig::with_params_of(&node.wiring());
        let mut actual = self.overlays.params_in(&section, self.deployment.gossip);
        if recorded.contains_key("round") && node.is_on() {
            actual.insert("round".to_owned(), section.round.to_string().into());
        }
        if let Some(servers) = recorded.get("servers") {
            actual.insert("servers".to_owned(), servers.clone());
        }
        actual
    }

    pub(super) fn check_overlay_params(&self) -> Result<(), LocalnetError> {
        let invalid = |reason: String| LocalnetError::InvalidRequest {
            message: format!("the overlays' parameter {reason}"),
        };
        for (name, value) in &self.overlays.params {
            let refuse = |reason: String| invalid(format!("{name}: {reason}"));
            check_overlay_param(name, Some(value)).map_err(refuse)?;
            if let Some((_, setting)) = OWN_SETTINGS.iter().find(|(own, _)| own == name) {
                return Err(refuse(format!("set it only with `--{setting}`, or that setting")));
            }
            if let Some(readers) = self.overlays.missing_reader(name, self.deployment.gossip) {
                return Err(refuse(format!(
                    "it needs {readers}; add that with `--dht` or `--search`"
                )));
            }
        }
        self.checked_wiring().map(drop).map_err(invalid)
    }

    fn checked_wiring(&self) -> Result<Wiring, String> {
        let section = self.overlay_section();
        if !real::is_real_round(section.round) {
            return Err(format!("round: expected 100ms to 1m, got {}", section.round));
        }
        if !matches!(section.servers, PeerSelection::Listed(_)) {
            return Err("servers: expected a list of nodes".to_owned());
        }
        let end = self.nodes.index_end();
        if section.servers.listed().any(|server| server.0 as usize >= end) {
            return Err(format!("servers: expected peer1 to peer{end}, or numbers below {end}"));
        }
        let wiring = self.overlays.running(self.deployment.gossip).wiring();
        section.apply_to(wiring, section.servers.listed().count()).map_err(|it| it.to_string())
    }
}

fn fields(config: &OverlaysConfig) -> OverlayFields {
    match serde_json::to_value(config) {
        Ok(Value::Object(fields)) => fields.into_iter().collect(),
        _ => unreachable!("a section is a table"),
    }
}
