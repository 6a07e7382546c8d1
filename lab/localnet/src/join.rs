//! Creates the files of a new node that joins an existing network.

mod contact;
mod era;
pub mod invitation;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use synod_consensus::{Chain, light};
use synod_ledger::{ChainId, Genesis};
use synod_node::config::{
    Config, ConfigError, MineWhen, MiningConfig, NetworkConfig, OverlaysConfig, load_genesis,
};
use synod_node::net::Multiaddr;

pub use self::contact::{CONTACT_TIME, wait_for_contact};
use crate::control::miner::{Miner, remove_other_keys};
use crate::description::settings::{Gossip, Transport};
use crate::description::{DATA, GENESIS, LOOPBACK, listen_addresses};
use crate::error::LocalnetError;
use crate::folder::configs::{read_config, save_config};
use crate::folder::create::{self, ip_of, load_identity, save_genesis};
use crate::folder::names::CONFIG;
use crate::folder::{fault_files, files, ports, scenario};
use crate::network::Network;
use crate::process::machines::own_address_towards;

/// A network that a node can join.
#[derive(Clone, Debug)]
pub struct JoinTarget {
    /// The chain's genesis.
    pub genesis: Genesis,
    /// The addresses of the bootstrap nodes.
    pub bootstrap: Vec<Multiaddr>,
    /// The gossip protocol of the network.
    pub gossip: Gossip,
    /// How the network disseminates transactions; `None` for the engine's default.
    pub payments: Option<synod_consensus::PaymentRoute>,
    /// The overlays of the network.
    pub overlays: OverlaysConfig,
    /// The ports of the network's nodes on this machine. The new node must not take these ports,
    /// even if their nodes are stopped.
    pub reserved_ports: BTreeSet<u16>,
}

/// The options of a new node.
#[derive(Clone, Debug)]
pub struct NewPeer {
    /// The node's name; `None` for the name of its directory.
    pub name: Option<String>,
    /// Whether it is a light client, which stores only headers.
    pub light: bool,
    /// How the node makes blocks; `None` if it makes none.
    pub mining: Option<NewMining>,
    /// The transport of its connections.
    pub transport: Transport,
    /// The address at which it listens for peers.
    pub ip: IpAddr,
}

/// How a new node makes blocks.
#[derive(Clone, Debug)]
pub struct NewMining {
    /// The miner that receives the block rewards.
    pub miner: Miner,
    /// The node's hashes per second, under proof of work.
    pub hash_rate: u64,
}

impl NewMining {
    const fn config(&self) -> MiningConfig {
        MiningConfig { address: self.miner.address(), hash_rate: self.hash_rate, threads: 1 }
    }
}

/// The result of [`create_peer`]. The node is not running yet.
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
    /// Reads what a new node needs in order to join the network in `dir`.
    pub fn open(dir: &Path) -> Result<Self, LocalnetError> {
        let network = Network::open(dir, Path::new("synod"))?;
        scenario::check_blocks_are_pushed(&network, "nodes that join from outside")?;
        let description = network.description();
        let mut indices = network.indices();
        indices.sort_by_cached_key(|index| {
            // In a partition, only the nodes of the last side accept an external node.
            let faults = fault_files::read(&network.faults_path(*index)).unwrap_or_default();
            (!network.state(*index).is_active(), faults.cut_external, network.nodes()[*index].light)
        });
        let bootstrap = (indices.iter().take(BOOTSTRAP_PEERS))
            .flat_map(|index| network.nodes()[*index].addresses(description.deployment.transport));
        Ok(Self {
            genesis: load_genesis(&network.genesis_path())?,
            bootstrap: bootstrap.collect(),
            gossip: description.deployment.gossip,
            payments: description.chain.payments,
            overlays: network.description().overlays_config(),
            reserved_ports: network.nodes().ports().collect(),
        })
    }

    /// Returns the address at which the network's nodes can reach this machine.
    pub fn own_address(&self) -> Result<IpAddr, LocalnetError> {
        let Some(other) = self.bootstrap.iter().find_map(ip_of) else { return Ok(LOOPBACK) };
        own_address_towards(other)
            .map_err(|error| LocalnetError::NoPeerAnswers { last: format!("{other}: {error}") })
    }

    /// Returns a transport that the bootstrap nodes accept: TCP if possible, or else QUIC.
    pub fn transport(&self) -> Transport {
        let has_tcp = self.bootstrap.iter().any(|it| it.protocol_stack().any(|name| name == "tcp"));
        if has_tcp { Transport::Tcp } else { Transport::Quic }
    }

    /// Checks that the network accepts other nodes.
    pub(crate) fn check(&self) -> Result<(), LocalnetError> {
        if self.genesis.is_private() {
            return Err(LocalnetError::Setting {
                name: "genesis",
                expected: "it belongs to a private chain, which accepts no other nodes; use a chain \
                           without `--seed` that has begun with timed blocks, and has them now",
            });
        }
        if self.payments.is_some() {
            create::check_route(&self.genesis, self.payments)?;
        }
        Ok(())
    }
}

/// Like [`create_peer`], but if `dir` already contains a node of the same chain, updates that node
/// with the network's current addresses and eras, and with the given options. Returns the path of
/// the node's configuration.
pub fn create_or_update_peer(
    dir: &Path,
    target: JoinTarget,
    peer: NewPeer,
) -> Result<PathBuf, LocalnetError> {
    let path = dir.join(CONFIG);
    if !path.exists() {
        return Ok(create_peer(dir, target, peer)?.path);
    }
    let old_config = Config::load(&path)?;
    let old_genesis = load_genesis(&old_config.genesis)?;
    if old_genesis.chain_id() != target.genesis.chain_id() {
        let message = format!(
            "{} has a node of another chain; use another `--out`, or remove that folder if the \
             network was reset",
            dir.display()
        );
        return Err(LocalnetError::InvalidRequest { message });
    }
    target.check()?;
    // Its store would bring back the blocks that a revert has dropped.
    if old_genesis.instance() != target.genesis.instance() {
        let message = format!(
            "{} has a node from before the network was reverted or copied; use another `--out`, \
             or remove that folder",
            dir.display()
        );
        return Err(LocalnetError::InvalidRequest { message });
    }
    let mut config = read_config(&path)?;
    if !config.listen.iter().filter_map(ip_of).any(|ip| ip == peer.ip || ip.is_unspecified()) {
        config.listen = listen_addresses(peer.transport, peer.ip, 0);
    }
    config.name = peer.name.unwrap_or(config.name);
    config.light = peer.light || config.light && peer.mining.is_none();
    let mining = peer.mining.as_ref().map(NewMining::config);
    config.mining = mining.or(config.mining).filter(|_| !config.light);
    config.bootstrap = target.bootstrap;
    config.network.gossip = target.gossip;
    config.network.payments = target.payments;
    config.overlays = target.overlays;
    check_config(&config, &target.genesis)?;
    if old_genesis.era_digest() != target.genesis.era_digest() {
        era::prepare(dir, &old_config, &old_genesis, &target.genesis)?;
        save_genesis(dir, &target.genesis)?;
        // Use the copy in `dir`, because a genesis file elsewhere may be shared with other nodes.
        config.genesis = GENESIS.into();
    }
    let data = dir.join(&config.data);
    if let Some(mining) = &peer.mining {
        mining.miner.give_to_external_node(&data, &target.genesis.chain_id().to_string())?;
    }
    save_config(&path, &config)?;
    if let Some(mining) = &peer.mining {
        remove_other_keys(&data, &mining.miner.address());
    }
    Ok(path)
}

/// Writes the configuration, the key and the genesis of a new node to `dir`, which must not contain
/// a node yet.
pub fn create_peer(
    dir: &Path,
    target: JoinTarget,
    peer: NewPeer,
) -> Result<JoinedPeer, LocalnetError> {
    let path = dir.join(CONFIG);
    if path.exists() {
        return Err(LocalnetError::ForeignDirectory { dir: dir.to_owned() });
    }
    target.check()?;
    let chain_id = target.genesis.chain_id();
    let genesis_path = dir.join(GENESIS);
    let old = load_genesis(&genesis_path)
        .ok()
        .filter(|old| old.chain_id() == chain_id && old.instance() == target.genesis.instance());
    if let Some(old) = &old {
        era::check_order(dir, old, &target.genesis)?;
    } else if genesis_path.exists() {
        return Err(LocalnetError::ForeignDirectory { dir: dir.to_owned() });
    }
    let ports = ports::free(2, &target.reserved_ports)?;
    let directory_name = dir.file_name().map(|name| name.to_string_lossy().into_owned());
    let config = Config {
        name: peer.name.or(directory_name).unwrap_or_else(|| "peer".to_owned()),
        data: DATA.into(),
        genesis: GENESIS.into(),
        listen: listen_addresses(peer.transport, peer.ip, ports[0]),
        bootstrap: target.bootstrap,
        api: SocketAddr::from((LOOPBACK, ports[1])),
        faults: false,
        mining: peer.mining.as_ref().map(NewMining::config),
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
    check_config(&config, &target.genesis)?;
    let data = dir.join(DATA);
    if let Some(mining) = &peer.mining {
        mining.miner.give_to_external_node(&data, &chain_id.to_string())?;
    }
    files::create_secret_dir(&data)?;
    if old.is_none_or(|old| old.era_digest() != target.genesis.era_digest()) {
        save_genesis(dir, &target.genesis)?;
    }
    let peer_id = load_identity(&data)?.peer().to_string();
    save_config(&path, &config)?;
    Ok(JoinedPeer { path, config, peer_id, chain_id })
}

/// Refuses a configuration with which the node would not start.
fn check_config(config: &Config, genesis: &Genesis) -> Result<(), LocalnetError> {
    let refusal = |reason| LocalnetError::Toml { path: CONFIG.into(), reason };
    let text = toml::to_string(config).expect("a configuration can be written as TOML");
    if let Some(mistake) = mistake_in(&text) {
        return Err(refusal(format!("not written, because of {mistake}")));
    }
    if config.light {
        let chain = Chain::real(genesis.clone())?;
        light::Params::new(chain, light::Limits::default())
            .map_err(|error| refusal(format!("not written, because of `--light`: {error}")))?;
    }
    Ok(())
}

/// Returns the first line of a configuration that a node would refuse, with the reason.
pub(crate) fn mistake_in(config: &str) -> Option<String> {
    match Config::parse(config, Path::new(CONFIG)).err()? {
        ConfigError::Invalid { line, message, .. } => {
            Some(format!("`{}`: {message}", config.lines().nth(line - 1).unwrap_or_default()))
        }
        other => Some(other.to_string()),
    }
}

/// The maximum number of bootstrap nodes. Running nodes are chosen first. Only one has to answer,
/// so the new node can join while the other two are offline.
const BOOTSTRAP_PEERS: usize = 3;

#[cfg(test)]
mod tests {
    use synod_node::config::GossipKind;

    use super::*;
    use crate::description::settings::Settings;

    #[test]
    fn a_new_peer_gets_the_genesis_and_the_bootstrap_addresses_of_the_network() {
        let base = tempfile::tempdir().expect("a directory");
        let dir = base.path().join("net");
        let settings = Settings { gossip: Gossip::Mesh, ..Settings::default() };
        Network::create(&dir, &settings, Path::new("unused")).expect("the directory is new");
        let out = base.path().join("carl");
        let create = || {
            let peer = NewPeer {
                name: None,
                light: false,
                mining: None,
                transport: Transport::Tcp,
                ip: LOOPBACK,
            };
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
