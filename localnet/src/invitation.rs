//! An invitation: one file with all that a node on another machine needs to join a network. It has
//! no token and no secret key.

use std::collections::BTreeSet;
use std::path::Path;

use serde::{Deserialize, Serialize};
use synod_consensus::PaymentRoute;
use synod_node::config::{ConfigError, OverlaysConfig, parse_genesis};
use synod_node::net::Multiaddr;
use synod_scenario::input;

use crate::create::ip_of;
use crate::error::LocalnetError;
use crate::files;
use crate::join::JoinTarget;
use crate::settings::Gossip;

/// The content of the file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Invitation {
    /// The chain's id, by which a changed genesis is noticed.
    pub chain_id: String,
    /// The addresses of some peers.
    pub bootstrap: Vec<Multiaddr>,
    gossip: Gossip,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    payments: Option<PaymentRoute>,
    /// The text of the genesis file.
    genesis: String,
    overlays: OverlaysConfig,
}

impl Invitation {
    /// An invitation to the network in `dir`.
    pub fn to(dir: &Path) -> Result<Self, LocalnetError> {
        let target = JoinTarget::open(dir)?;
        target.check()?;
        let JoinTarget { genesis, bootstrap, gossip, payments, overlays, .. } = target;
        let chain_id = genesis.chain_id().to_string();
        let genesis = toml::to_string(&genesis).expect("a genesis can be written as TOML");
        Ok(Self { chain_id, bootstrap, gossip, payments, genesis, overlays })
    }

    /// Whether only nodes on this machine can follow it.
    pub fn is_on_loopback(&self) -> bool {
        self.bootstrap.iter().filter_map(ip_of).all(|ip| ip.is_loopback())
    }

    /// The text of the file.
    pub fn to_toml(&self) -> String {
        let text = toml::to_string(self).expect("an invitation can be written as TOML");
        format!("# An invitation to a network. `synod join THIS-FILE` runs a node in it.\n{text}")
    }

    /// Reads a file, and returns the network to which it invites.
    pub fn accept(path: &Path) -> Result<JoinTarget, LocalnetError> {
        let invalid = |reason: String| LocalnetError::Toml { path: path.to_owned(), reason };
        let bytes = input::read(path, input::SETTINGS_BYTES_MAX)
            .map_err(|source| ConfigError::Read { path: path.to_owned(), source })?;
        let text = files::decode(path, &bytes)?;
        input::check_nesting(&text).map_err(|error| invalid(error.to_string()))?;
        let parsed = match text.trim_start().starts_with('{') {
            true => serde_json::from_str(&text).map_err(|error| error.to_string()),
            false => toml::from_str(&text).map_err(|error| error.to_string()),
        };
        let Self { chain_id, bootstrap, gossip, payments, genesis, overlays } = parsed
            .map_err(|it| invalid(format!("not an output of `synod invite`: {}", it.trim_end())))?;
        let genesis = parse_genesis(&genesis, path)?;
        if genesis.chain_id().to_string() != chain_id {
            return Err(invalid("its genesis was changed; ask for a new invitation".to_owned()));
        }
        if bootstrap.is_empty() || bootstrap.iter().any(|address| ip_of(address).is_none()) {
            return Err(invalid("`bootstrap` must list IP addresses of peers".to_owned()));
        }
        let reserved_ports = BTreeSet::new();
        Ok(JoinTarget { genesis, bootstrap, gossip, payments, overlays, reserved_ports })
    }
}
