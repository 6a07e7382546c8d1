//! An invitation: one file with everything that a node on another machine needs to join a network.
//! The file contains no token and no secret key.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_consensus::PaymentRoute;
use synod_node::config::{ConfigError, OverlaysConfig, parse_genesis};
use synod_node::net::Multiaddr;
use synod_scenario::input;
use synod_subprocess::protocols::Fingerprint;

use crate::description::settings::{self, Gossip};
use crate::error::LocalnetError;
use crate::folder::create::ip_of;
use crate::folder::manifest;
use crate::join::contact::endpoint;
use crate::join::{JoinTarget, mistake_in};

/// The content of an invitation file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invitation {
    /// The chain's id, used to detect a modified genesis.
    pub chain_id: String,
    /// The id of the current era; `None` in the first era. It is needed because the chain's id
    /// covers only the first era.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    era_id: Option<String>,
    /// The addresses of some nodes.
    pub bootstrap: Vec<Multiaddr>,
    gossip: Gossip,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    payments: Option<PaymentRoute>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    protocol: Option<Fingerprint>,
    /// The text of the genesis file.
    genesis: String,
    overlays: OverlaysConfig,
}

impl Invitation {
    /// Creates an invitation to the network in `dir`.
    pub fn to(dir: &Path) -> Result<Self, LocalnetError> {
        let target = JoinTarget::open(dir)?;
        target.check()?;
        let JoinTarget { genesis, bootstrap, gossip, payments, overlays, .. } = target;
        let chain_id = genesis.chain_id().to_string();
        let era_id = genesis.era().map(|era| era.id().to_string());
        let genesis = toml::to_string(&genesis).expect("a genesis can be written as TOML");
        let protocol = manifest::load(dir)?.and_then(|description| description.chain.protocol);
        Ok(Self { chain_id, era_id, bootstrap, gossip, payments, protocol, genesis, overlays })
    }

    /// Whether all bootstrap addresses are on loopback, so that only nodes on this machine can
    /// join.
    pub fn is_on_loopback(&self) -> bool {
        self.bootstrap.iter().filter_map(ip_of).all(|ip| ip.is_loopback())
    }

    /// The text of the file.
    pub fn to_toml(&self) -> String {
        let text = toml::to_string(self).expect("an invitation can be written as TOML");
        format!("# An invitation to a network. `synod join THIS-FILE` runs a node in it.\n{text}")
    }

    /// Reads an invitation file and validates all its fields.
    pub fn accept(path: &Path) -> Result<JoinTarget, LocalnetError> {
        let invalid = |reason: String| LocalnetError::Toml { path: path.to_owned(), reason };
        let bytes = input::read(path, input::SETTINGS_BYTES_MAX)
            .map_err(|source| ConfigError::Read { path: path.to_owned(), source })?;
        let text = settings::decode(path, &bytes)?;
        input::check_nesting(&text).map_err(|error| invalid(error.to_string()))?;
        let unreadable = |error: &str| invalid(format!("{UNREADABLE}\n{}", error.trim_end()));
        let Self { chain_id, era_id, bootstrap, gossip, payments, protocol, genesis, overlays } =
            parse(&text).map_err(|error| unreadable(&error))?;
        if let Some(protocol) = protocol {
            protocol.check_unchanged("the invitation")?;
        }
        let genesis = parse_genesis(&genesis, Path::new("genesis"))
            .map_err(|error| unreadable(&error.to_string()))?;
        if genesis.chain_id().to_string() != chain_id {
            let reason = "its genesis was changed, or its `chain_id`; ask for a new invitation";
            return Err(invalid(reason.to_owned()));
        }
        if genesis.era().map(|era| era.id().to_string()) != era_id {
            let reason = "its eras were changed, or its `era_id`; ask for a new invitation";
            return Err(invalid(reason.to_owned()));
        }
        check_addresses(&bootstrap, &overlays).map_err(invalid)?;
        let written = toml::to_string(&overlays).expect("overlays can be written as TOML");
        if let Some(mistake) = mistake_in(&format!("{LEAST_CONFIG}[overlays]\n{written}")) {
            return Err(invalid(mistake));
        }
        let given: serde_json::Value = parse(&text).map_err(|error| unreadable(&error))?;
        let written: toml::Table = written.parse().expect("it was written as TOML");
        // These fields are written last, and would get their defaults if the file is truncated.
        if let Some(field) = written.keys().find(|field| given["overlays"].get(field).is_none()) {
            let reason = format!("it ends before `overlays.{field}`; ask for the whole invitation");
            return Err(invalid(reason));
        }
        let reserved_ports = BTreeSet::new();
        let target = JoinTarget { genesis, bootstrap, gossip, payments, overlays, reserved_ports };
        target.check()?;
        Ok(target)
    }
}

const UNREADABLE: &str = "not an output of `synod invite`; have the file sent as an attachment";

/// The fields that a node's configuration requires.
const LEAST_CONFIG: &str = "name = 'guest'\ngenesis = 'genesis.toml'\n";

/// Parses what `synod invite` prints, with or without `--json`.
fn parse<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    if text.trim_start().starts_with('{') {
        serde_json::from_str(text).map_err(|error| error.to_string())
    } else {
        toml::from_str(text).map_err(|error| error.to_string())
    }
}

fn check_addresses(bootstrap: &[Multiaddr], overlays: &OverlaysConfig) -> Result<(), String> {
    if bootstrap.is_empty() {
        return Err("`bootstrap` must list IP addresses of nodes".to_owned());
    }
    for (field, addresses) in [("bootstrap", bootstrap), ("overlays.index", &overlays.index)] {
        if let Some(address) = addresses.iter().find(|address| endpoint(address).is_none()) {
            return Err(format!(
                "`{field}` must list IP addresses of nodes, but has {address}; write \
                 /ip4/ADDRESS/tcp/PORT/p2p/PEER or /ip4/ADDRESS/udp/PORT/quic-v1/p2p/PEER"
            ));
        }
    }
    Ok(())
}
