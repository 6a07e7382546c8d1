//! The nodes that the attack adds to a network: the Sybils, and an honest publisher.

use std::path::PathBuf;

use synod_dht::Id;
use synod_dht::OverlayKind;
use synod_ledger::SecretKey;
use synod_node::api::client::Client;
use synod_node::config::{Config, MineWhen, NetworkConfig, OverlaysConfig, SABOTEUR};
use synod_node::net::Identity;

use super::placement::Member;
use crate::attack::attacker_node::NodeFolder;
use crate::description::{DATA, Description, LOOPBACK, listen_addresses};
use crate::error::LocalnetError;
use crate::folder::configs::save_config;
use crate::folder::files;
use crate::folder::names::{CONFIG, IDENTITY_FILE};
use crate::network::Network;
use crate::process::standalone::StandaloneNode;

/// A node's secret key, and the id that it has in the overlays.
#[derive(Clone, Copy)]
pub(super) struct NodeKey {
    secret: [u8; 32],
    pub(super) id: Id,
}

impl NodeKey {
    pub(super) fn from_secret(secret: [u8; 32]) -> Self {
        let public = SecretKey::from_bytes(secret).public();
        Self { secret, id: synod_dht::Identity(public.0).id() }
    }
}

/// The overlays of a network that the attack's nodes join. These nodes never join libp2p's
/// Kademlia, which IPFS runs.
pub(super) fn attacked_overlays(description: &Description) -> OverlaysConfig {
    let mut overlays = description.overlays_config().with_table_of(description.deployment.gossip);
    overlays.dht.retain(|kind| *kind != OverlayKind::KademliaLibp2p);
    overlays.search.retain(|kind| [OverlayKind::Flood, OverlayKind::Superpeer].contains(kind));
    OverlaysConfig { index: Vec::new(), ledger: false, ..overlays }
}

/// The processes of the added nodes. Dropping this value ends them and removes their files.
pub(super) struct ExternalNodes<'a> {
    network: &'a Network,
    /// Declared before `folder`, so that the processes end before their files are removed.
    running: Vec<StandaloneNode>,
    folder: NodeFolder,
}

impl<'a> ExternalNodes<'a> {
    pub(super) fn new(network: &'a Network) -> Self {
        Self { network, running: Vec::new(), folder: Self::folder(network) }
    }

    pub(super) async fn start_publisher(
        &mut self,
        key: &NodeKey,
        overlays: OverlaysConfig,
    ) -> Result<Member, LocalnetError> {
        let config = self.config("publisher".to_owned(), overlays);
        self.spawn(key, &config)?;
        self.ready(self.running.len() - 1, config.name, key).await
    }

    pub(super) async fn start_sybils(
        &mut self,
        keys: &[NodeKey],
        mut overlays: OverlaysConfig,
    ) -> Result<Vec<Member>, LocalnetError> {
        overlays.defences.clear();
        let first = self.running.len();
        let name = |index: usize| format!("sybil{}", index + 1);
        for (index, key) in keys.iter().enumerate() {
            let honest = self.config(name(index), overlays.clone());
            self.spawn(key, &Config { adversary: Some(SABOTEUR.to_owned()), ..honest })?;
        }
        let mut sybils = Vec::new();
        for (index, key) in keys.iter().enumerate() {
            sybils.push(self.ready(first + index, name(index), key).await?);
        }
        Ok(sybils)
    }

    /// Ends the processes and removes their files. Returns the number of processes.
    pub(super) fn stop_all(&mut self) -> usize {
        let count = self.running.drain(..).count();
        self.folder = Self::folder(self.network);
        count
    }

    fn folder(network: &Network) -> NodeFolder {
        NodeFolder::of(network, "censor")
    }

    /// The configuration of the next node. It listens on loopback, knows only nodes of the network,
    /// looks for no others, and does not speak `/ipfs/kad/1.0.0`.
    fn config(&self, name: String, overlays: OverlaysConfig) -> Config {
        let description = self.network.description();
        let transport = description.deployment.transport;
        let full = description.nodes.full();
        let count = BOOTSTRAP_PEERS.min(full.len());
        // Each added node bootstraps from different nodes, so that no node runs out of connections.
        let known = full.iter().cycle().skip(self.running.len() * count).take(count);
        Config {
            name,
            data: DATA.into(),
            genesis: self.network.genesis_path(),
            listen: listen_addresses(transport, LOOPBACK, 0),
            bootstrap: known.flat_map(|index| description.addresses(*index)).collect(),
            api: (LOOPBACK, 0).into(),
            faults: false,
            mining: None,
            adversary: None,
            light: false,
            prune: false,
            mine: MineWhen::OnDemand,
            mine_after: Vec::new(),
            network: NetworkConfig {
                discover: false,
                kad_public: false,
                neighbours_min: count,
                ..description.node_config(full[0]).network
            },
            overlays,
        }
    }

    fn spawn(&mut self, key: &NodeKey, config: &Config) -> Result<(), LocalnetError> {
        let path = self.write_files(key, config)?;
        self.running.push(StandaloneNode::start(self.network.program(), &path)?);
        Ok(())
    }

    /// Writes a node's key and configuration, and returns the configuration's path.
    fn write_files(&self, key: &NodeKey, config: &Config) -> Result<PathBuf, LocalnetError> {
        let folder = self.folder.path().join(&config.name);
        files::create_dir(&folder.join(DATA))?;
        let key_path = folder.join(DATA).join(IDENTITY_FILE);
        Identity::store_new(&key_path, key.secret)
            .map_err(|error| LocalnetError::io(&key_path, std::io::Error::other(error)))?;
        let path = folder.join(CONFIG);
        save_config(&path, config).map(|()| path)
    }

    async fn ready(
        &mut self,
        index: usize,
        name: String,
        key: &NodeKey,
    ) -> Result<Member, LocalnetError> {
        let run = self.running[index].ready().await?;
        Ok(Member { name, id: key.id, client: Client::new(&run.api.to_string()) })
    }
}

/// The number of nodes that an added node bootstraps from: as many as a node wants as neighbours.
/// It finds the other nodes through the overlays.
const BOOTSTRAP_PEERS: usize = 4;
