//! The manifest of a network, `net.toml` in its directory: its settings and its peers.

use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use serde::{Deserialize, Serialize};
use synod_experiment::protocols::Fingerprint;
use synod_ledger::Address;
use synod_node::net::Multiaddr;
use synod_sim::model::Links;

use crate::error::LocalnetError;
use crate::scenario::Layout;
use crate::setup::create::{LOOPBACK, listen_addresses};
use crate::setup::settings::{Settings, Transport, links_between};

/// The version of the manifest's layout that this crate writes and reads.
pub const SCHEMA: u32 = 1;

/// The manifest's name in a network's directory.
pub const MANIFEST: &str = "net.toml";

/// The manifest of a network: `net.toml`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// The layout's version, [`SCHEMA`].
    pub schema: u32,
    /// The chain's id, which follows from the genesis.
    pub chain_id: String,
    /// The engine's code, if `--protocol` has loaded it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protocol: Option<Fingerprint>,
    /// The current settings, some of which may have changed since the network was created.
    pub settings: Settings,
    /// What a scenario says about the nodes, if the network was made from one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub layout: Option<Layout>,
    /// Its peers.
    pub peers: Vec<PeerEntry>,
}

/// A node of a network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PeerEntry {
    /// Its name, which is also the name of its directory.
    pub name: String,
    /// Its libp2p peer id.
    pub peer_id: String,
    /// The address that receives its block rewards.
    pub miner: Address,
    /// The port that it listens on for its peers: TCP, UDP for QUIC, or both.
    pub port: u16,
    /// The port of its HTTP API.
    pub api_port: u16,
    /// Where it runs, if the network spans machines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<Place>,
}

/// The machine of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Place {
    /// The machine's name.
    pub machine: String,
    /// The address at which the node listens.
    pub ip: IpAddr,
    /// The region whose latencies the machine's links get.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
}

impl PeerEntry {
    /// The address at which it listens.
    pub fn ip(&self) -> IpAddr {
        self.place.as_ref().map_or(LOOPBACK, |place| place.ip)
    }

    /// The addresses that other nodes connect to, with the peer id.
    pub fn addresses(&self, transport: Transport) -> Vec<Multiaddr> {
        let with_id = |address| {
            format!("{address}/p2p/{}", self.peer_id).parse().expect("the manifest has valid ids")
        };
        listen_addresses(transport, self.ip(), self.port).into_iter().map(with_id).collect()
    }

    /// The address of the node's HTTP API.
    pub fn api_address(&self) -> String {
        SocketAddr::new(self.ip(), self.api_port).to_string()
    }
}

impl Manifest {
    /// Reads the manifest of the network in `dir`; `None` if there is no network.
    pub fn load(dir: &Path) -> Result<Option<Self>, LocalnetError> {
        Self::load_file(&dir.join(MANIFEST))
    }

    /// Reads the manifest in the file `path`; `None` if there is no such file.
    pub(crate) fn load_file(path: &Path) -> Result<Option<Self>, LocalnetError> {
        let text = match fs::read(path) {
            Ok(bytes) => crate::setup::files::decode(path, &bytes)?,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(LocalnetError::io(path, error)),
        };
        #[derive(Deserialize)]
        struct Version {
            schema: u32,
            protocol: Option<Fingerprint>,
        }
        // Check the version first: the fields of another version may differ.
        let version: Version =
            synod_formats::from_toml(&text).map_err(|error| LocalnetError::toml(path, &error))?;
        if version.schema != SCHEMA {
            return Err(LocalnetError::Schema {
                path: path.to_owned(),
                expected: SCHEMA,
                got: version.schema,
            });
        }
        // The settings name the engine, and cannot be read without it.
        if let Some(protocol) = &version.protocol {
            protocol.check_loaded(SUBJECT)?;
        }
        let manifest: Self =
            synod_formats::from_toml(&text).map_err(|error| LocalnetError::toml(path, &error))?;
        if manifest.layout.as_ref().is_some_and(|layout| !layout.fits(manifest.peers.len())) {
            let reason = "`layout` does not fit the nodes".to_owned();
            return Err(LocalnetError::Toml { path: path.to_owned(), reason });
        }
        Ok(Some(manifest))
    }

    /// Checks that a node that starts now has the code with which the network was made.
    pub(crate) fn check_protocol(&self) -> Result<(), LocalnetError> {
        Ok(self.protocol.iter().try_for_each(|protocol| protocol.check_unchanged(SUBJECT))?)
    }

    /// The links between the regions of the nodes' machines, or between those of the settings.
    pub(crate) fn links(&self) -> Option<Links> {
        let of_machines = self.peers.iter().map(|entry| entry.place.as_ref()?.region.clone());
        links_between(of_machines.collect::<Option<_>>().unwrap_or(self.settings.regions.clone()))
    }

    /// All ports of the nodes, whether they run or not.
    pub(crate) fn ports(&self) -> impl Iterator<Item = u16> {
        self.peers.iter().flat_map(|entry| [entry.port, entry.api_port])
    }

    /// Writes the manifest to the file `path` atomically.
    pub(crate) fn save(&self, path: &Path) -> Result<(), LocalnetError> {
        let text = synod_formats::to_toml(self).expect("a manifest can be written as TOML");
        let header =
            "# Written by `synod up`, which takes the ports from here when it starts the nodes.\n";
        crate::setup::files::write(path, format!("{header}{text}").as_bytes())
    }
}

/// What errors about its protocol call a network.
const SUBJECT: &str = "the network";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_with_another_schema_is_refused_and_a_missing_one_is_no_error() {
        let dir = tempfile::tempdir().expect("a directory");
        assert!(matches!(Manifest::load(dir.path()), Ok(None)));
        fs::write(dir.path().join(MANIFEST), "schema = 9\nnew = true\n").expect("written");
        assert!(matches!(
            Manifest::load(dir.path()),
            Err(LocalnetError::Schema { expected: 1, got: 9, .. })
        ));
    }
}
