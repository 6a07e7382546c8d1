//! Creates the files of a new peer that joins an existing network.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use synod_ledger::ChainId;
use synod_node::config::{
    Config, MineWhen, MiningConfig, NetworkConfig, OverlaysConfig, load_genesis,
};
use synod_node::net::Multiaddr;

use crate::create::{
    CONFIG, DATA, GENESIS, listen_addresses, load_identity, overlays_config, save_config,
};
use crate::error::LocalnetError;
use crate::network::Network;
use crate::settings::{Gossip, Transport};
use crate::{files, ports};

/// A network that a peer can join.
#[derive(Clone, Debug)]
pub struct JoinTarget {
    /// The chain's genesis file.
    pub genesis: PathBuf,
    /// The addresses of the bootstrap peers.
    pub bootstrap: Vec<Multiaddr>,
    /// The gossip protocol of the network.
    pub gossip: Gossip,
    /// How the network's payments travel. `None` for the engine's own route.
    pub payments: Option<synod_consensus::PaymentRoute>,
    /// The overlays of the network.
    pub overlays: OverlaysConfig,
    /// The ports of the network's peers on this machine, which must stay free even if they do not
    /// run.
    pub reserved_ports: BTreeSet<u16>,
}

/// The options of a new peer.
#[derive(Clone, Debug)]
pub struct NewPeer {
    /// The peer's name; `None` for the name of its directory.
    pub name: Option<String>,
    /// Whether it is a light peer, which stores only headers.
    pub light: bool,
    /// Its mining parameters; `None` if it does not mine.
    pub mining: Option<MiningConfig>,
    /// The transport of its connections.
    pub transport: Transport,
}

/// The result of [`create_peer`]. The peer is not running yet.
#[derive(Clone, Debug)]
pub struct JoinedPeer {
    /// The path of its configuration file.
    pub path: PathBuf,
    /// Its configuration.
    pub config: Config,
    /// Its libp2p id.
    pub peer_id: String,
    /// The id of its chain.
    pub chain_id: ChainId,
}

impl JoinTarget {
    /// The network in `dir`.
    pub fn open(dir: &Path) -> Result<Self, LocalnetError> {
        let network = Network::open(dir, Path::new("synod"))?;
        let settings = &network.manifest().settings;
        let bootstrap = network
            .peers()
            .iter()
            .take(BOOTSTRAP_PEERS)
            .flat_map(|entry| entry.addresses(settings.transport));
        Ok(Self {
            genesis: network.genesis_path(),
            bootstrap: bootstrap.collect(),
            gossip: settings.gossip,
            payments: settings.payments,
            overlays: overlays_config(network.manifest()),
            reserved_ports: network.manifest().ports().collect(),
        })
    }
}

/// Writes the configuration, the key and the genesis of a new peer to `dir`, which must not contain
/// a peer yet.
pub fn create_peer(
    dir: &Path,
    target: JoinTarget,
    peer: NewPeer,
) -> Result<JoinedPeer, LocalnetError> {
    let path = dir.join(CONFIG);
    if path.exists() {
        return Err(LocalnetError::ForeignDirectory { dir: dir.to_owned() });
    }
    // An invalid genesis is reported here, not at the peer's first start.
    let genesis = load_genesis(&target.genesis)?;
    if genesis.is_play() {
        return Err(LocalnetError::Setting {
            name: "genesis",
            expected: "it belongs to a network to play with, which accepts no other peers; use \
                       the genesis of an ordinary network",
        });
    }
    if target.payments.is_some() {
        crate::create::check_route(&genesis, target.payments)?;
    }
    let chain_id = genesis.chain_id();
    let genesis = files::read(&target.genesis)?;
    let genesis_path = dir.join(GENESIS);
    if genesis_path.exists() && files::read(&genesis_path)? != genesis {
        return Err(LocalnetError::ForeignDirectory { dir: dir.to_owned() });
    }
    let data = dir.join(DATA);
    files::create_dir(&data)?;
    files::write(&genesis_path, genesis.as_bytes())?;
    let peer_id = load_identity(&data)?.peer().to_string();
    let ports = ports::free(2, &target.reserved_ports)?;
    let directory_name = dir.file_name().map(|name| name.to_string_lossy().into_owned());
    let config = Config {
        name: peer.name.or(directory_name).unwrap_or_else(|| "peer".to_owned()),
        data: DATA.into(),
        genesis: GENESIS.into(),
        listen: listen_addresses(peer.transport, ports[0]),
        bootstrap: target.bootstrap,
        api: SocketAddr::from((Ipv4Addr::LOCALHOST, ports[1])),
        faults: false,
        mining: peer.mining,
        adversary: None,
        mine: MineWhen::default(),
        mine_after: Vec::new(),
        light: peer.light,
        prune: false,
        network: NetworkConfig {
            gossip: target.gossip,
            payments: target.payments,
            ..NetworkConfig::default()
        },
        overlays: target.overlays,
    };
    save_config(&path, &config)?;
    Ok(JoinedPeer { path, config, peer_id, chain_id })
}

/// The number of bootstrap peers. One of them must answer, so the new peer can join while the other
/// two are offline.
const BOOTSTRAP_PEERS: usize = 3;

#[cfg(test)]
mod tests {
    use synod_node::config::GossipKind;

    use super::*;
    use crate::settings::Settings;

    #[test]
    fn a_new_peer_gets_the_genesis_and_the_bootstrap_addresses_of_the_network() {
        let base = tempfile::tempdir().expect("a directory");
        let dir = base.path().join("net");
        let settings = Settings { gossip: Gossip::Mesh, ..Settings::default() };
        Network::create(&dir, &settings, Path::new("unused")).expect("the directory is new");
        let out = base.path().join("carl");
        let create = || {
            let peer =
                NewPeer { name: None, light: false, mining: None, transport: Transport::Tcp };
            create_peer(&out, JoinTarget::open(&dir)?, peer)
        };
        create().expect("the directory is new");
        let config = Config::load(&out.join(CONFIG)).expect("a valid configuration");
        assert_eq!(config.name, "carl");
        assert_eq!(config.bootstrap.len(), 3);
        assert_eq!(config.network.gossip, GossipKind::Mesh);
        let copied = load_genesis(&out.join(GENESIS)).expect("a valid genesis").chain_id();
        assert_eq!(copied, load_genesis(&dir.join(GENESIS)).expect("a valid genesis").chain_id());
        assert!(
            matches!(create(), Err(LocalnetError::ForeignDirectory { .. })),
            "an existing peer must be refused"
        );
        std::fs::remove_file(out.join(CONFIG)).expect("the peer exists");
        create().expect("an interrupted command can be repeated");
        std::fs::remove_file(out.join(CONFIG)).expect("the peer exists");
        std::fs::write(out.join(GENESIS), "another chain").expect("a writable directory");
        assert!(
            matches!(create(), Err(LocalnetError::ForeignDirectory { .. })),
            "another genesis must be kept"
        );
    }
}
