//! Creates a network's directory: the genesis, the wallets, and each node's key and configuration.
//!
//! ```text
//! net.toml           the manifest: settings, peers, ports
//! genesis.toml       the chain's first block
//! episode.jsonl      the faults since the network was started
//! scenario.toml      the scenario, if the network was made from one; its files are in inputs/
//! machines/          the supervisors, if the network spans machines; it then has api.token, too
//! wallets/           key files of alice, bob, …, and of each peer's miner
//! peer1/node.toml    the peer's configuration
//! peer1/node.log     the peer's log
//! peer1/data/        the peer's key and store, and run.json while the peer runs
//! ```

use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;

use synod_consensus::{Chain, PaymentRoute};
use synod_experiment::protocols::Fingerprint;
use synod_ledger::{Amount, Balance, ChainId, PublicKey, SecretKey, Validator, VersionedGenesis};
use synod_node::api::TOKEN_FILE;
use synod_node::config::{
    Config, MineWhen, MiningConfig, NetworkConfig, OverlaysConfig, RunFile, SearchKind,
};
use synod_node::net::{Identity, IdentityError, Multiaddr};
use synod_scenario::Scenario;
use synod_scenario::config::Founders;

use crate::control::episode::{EPISODE, now_unix_ms};
use crate::error::LocalnetError;
use crate::pay::wallets::{Wallets, new_key};
use crate::scenario::{INPUTS, Layout, RealScenario, SCENARIO};
use crate::setup::deployment::Deployment;
use crate::setup::files;
use crate::setup::lock::{LOCK, NetworkLock};
use crate::setup::manifest::{MANIFEST, Manifest, PeerEntry, SCHEMA};
use crate::setup::ports;
use crate::setup::settings::{Settings, Transport, peer_name};

/// The name of the genesis file.
pub const GENESIS: &str = "genesis.toml";
/// The name of a node's configuration file.
pub const CONFIG: &str = "node.toml";
/// The name of a node's log file.
pub const LOG: &str = "node.log";
/// The name of a node's data folder.
pub const DATA: &str = "data";
/// Where nodes listen, unless their network spans machines.
pub const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// Whether `dir` has a network, and the path `inner` within it belongs to that. Users may keep
/// files of their own beside the network's.
pub fn is_part_of_network(dir: &Path, inner: &Path) -> bool {
    let Some(first) = inner.iter().next().and_then(|name| name.to_str()) else { return false };
    let is_file = [EPISODE, GENESIS, LOCK, MANIFEST, SCENARIO, TOKEN_FILE].contains(&first);
    let is_folder = [INPUTS, "machines", "snapshots", "wallets"].contains(&first)
        || dir.join(first).join(CONFIG).is_file();
    dir.join(MANIFEST).is_file() && (is_file || is_folder && dir.join(inner).exists())
}

/// Creates a network in `dir`, which must be new or empty, and returns its lock. The directory
/// appears complete or not at all.
///
/// The files are first written to a hidden directory beside `dir`. Its lock keeps other commands
/// away, and moves with it when it gets its final name. What an interrupted command left there is
/// removed.
pub fn create(dir: &Path, settings: &Settings) -> Result<NetworkLock, LocalnetError> {
    settings.check()?;
    let scenario = settings.scenario()?;
    let deployment = settings.deployment();
    create_with(dir, |draft| Founded::new(draft, &scenario, &deployment)?.save(settings, None))
}

/// As [`create`], for a scenario file. `settings` are those that [`Settings::recording`] gives it.
pub(crate) fn create_from_scenario(
    dir: &Path,
    real: &RealScenario,
    settings: &Settings,
) -> Result<NetworkLock, LocalnetError> {
    create_with(dir, |draft| {
        real.save(draft)?;
        Founded::new(draft, real.scenario(), real.deployment())?.save(settings, Some(real.layout()))
    })
}

/// As [`create`], with files that `fill` writes to the hidden directory.
pub(crate) fn create_with(
    dir: &Path,
    fill: impl FnOnce(&Path) -> Result<(), LocalnetError>,
) -> Result<NetworkLock, LocalnetError> {
    check_empty(dir)?;
    let name = dir.file_name().unwrap_or_default().to_string_lossy();
    let draft = dir.with_file_name(format!(".{name}.new"));
    if !draft.join(LOCK).exists() {
        check_empty(&draft)?; // It is somebody else's.
    }
    files::create_dir(&draft)?;
    let lock = NetworkLock::acquire(&draft).map_err(|error| LocalnetError::io(&draft, error))?;
    let lock = lock.ok_or_else(|| LocalnetError::Busy { dir: dir.to_owned() })?;
    let create = || {
        // Another command may have created the network before this one had the lock.
        check_empty(dir)?;
        remove_files(&draft)?;
        fill(&draft)?;
        // A rename replaces an empty directory and fails on any other, so nothing is ever
        // overwritten.
        fs::rename(&draft, dir).map_err(|error| LocalnetError::io(dir, error))
    };
    let created = create();
    if created.is_err() {
        // Report the original error, and ignore errors of the cleanup.
        let _ = remove_files(&draft);
        let _ = fs::remove_file(draft.join(LOCK)).and_then(|()| fs::remove_dir(&draft));
    }
    created.map(|()| lock)
}

/// Removes everything in the directory `draft` but its lock.
fn remove_files(draft: &Path) -> Result<(), LocalnetError> {
    let remove = || -> io::Result<()> {
        for entry in fs::read_dir(draft)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                fs::remove_dir_all(entry.path())?;
            } else if entry.file_name() != LOCK {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    };
    remove().map_err(|error| LocalnetError::io(draft, error))
}

/// The addresses that a node listens on, without the peer's id.
pub fn listen_addresses(transport: Transport, ip: IpAddr, port: u16) -> Vec<Multiaddr> {
    let host = Multiaddr::from(ip);
    let tcp = format!("{host}/tcp/{port}");
    let quic = format!("{host}/udp/{port}/quic-v1");
    let addresses = match transport {
        Transport::Both => vec![tcp, quic],
        Transport::Quic => vec![quic],
        Transport::Tcp => vec![tcp],
    };
    addresses.into_iter().map(|address| address.parse().expect("the address is valid")).collect()
}

/// The IP address with which a node's address begins, unless it has a host's name.
pub(crate) fn ip_of(address: &Multiaddr) -> Option<IpAddr> {
    let text = address.to_string();
    let rest = text.strip_prefix("/ip4/").or(text.strip_prefix("/ip6/"))?;
    rest.split('/').next()?.parse().ok()
}

/// The configuration of the node at `index` in the manifest.
pub fn node_config(manifest: &Manifest, index: usize) -> Config {
    let entry = &manifest.peers[index];
    let transport = manifest.settings.transport;
    let light = index >= manifest.settings.full_count();
    let validators = manifest.settings.validator_count();
    let known = match validators {
        0 => bootstrap_peers(index, manifest.peers.len()),
        // Validators connect to all other validators. Other nodes connect to some of them.
        count => (0..count).filter(|other| *other != index).collect(),
    };
    let bootstrap = known.into_iter().flat_map(|other| manifest.peers[other].addresses(transport));
    let play = manifest.settings.play.as_ref();
    // One node at a time makes the blocks for transactions, so that there are no forks. With pBFT,
    // all let their transactions go.
    let takes_turns = validators == 0 && play.is_some_and(|play| play.mine == MineWhen::Payments);
    let earlier = manifest.peers[..index].iter().filter(|_| takes_turns);
    let config = Config {
        name: entry.name.clone(),
        data: DATA.into(),
        genesis: Path::new("..").join(GENESIS),
        listen: listen_addresses(transport, entry.ip(), entry.port),
        bootstrap: bootstrap.collect(),
        api: SocketAddr::new(entry.ip(), entry.api_port),
        faults: true,
        mining: (!light).then_some(MiningConfig {
            address: entry.miner,
            hash_rate: manifest.settings.hash_rate,
            threads: 1,
        }),
        mine: play.map_or(MineWhen::OnDemand, |play| play.mine),
        mine_after: earlier.map(|other| other.peer_id.clone()).collect(),
        adversary: manifest.settings.adversaries.get(&entry.name).cloned(),
        light,
        prune: manifest.settings.prune && !light,
        network: network_config(manifest, validators),
        overlays: overlays_config(manifest),
    };
    match &manifest.layout {
        Some(layout) => layout.adjust(config, manifest, index),
        None => config,
    }
}

/// The overlays of the network, which all nodes join. The first node is the server of the central
/// index.
pub fn overlays_config(manifest: &Manifest) -> OverlaysConfig {
    let Settings { transport, dht, replicas, defences, search, .. } = &manifest.settings;
    let index = manifest.peers[0].addresses(*transport).into_iter().take(1);
    OverlaysConfig {
        defences: defences.clone(),
        dht: dht.clone(),
        index: if search.contains(&SearchKind::Index) { index.collect() } else { Vec::new() },
        replicas: *replicas,
        round_ms: (manifest.layout.as_ref().and_then(|layout| layout.round_ms))
            .unwrap_or_else(|| overlay_round_ms(&manifest.settings)),
        search: search.clone(),
        ..OverlaysConfig::default()
    }
}

/// The time between two rounds of the overlays' maintenance.
pub(crate) fn overlay_round_ms(settings: &Settings) -> u64 {
    let Settings { dht, search, gossip, nodes, .. } = settings;
    let has_overlays = !dht.is_empty() || !search.is_empty() || gossip.table().is_some();
    let members = if has_overlays { *nodes } else { 0 };
    OverlaysConfig::default().round_ms.max(ROUND_MS_PER_PEER * members as u64)
}

/// The nodes share one machine, so the maintenance traffic of more than twenty is slowed down to
/// cost no more than theirs.
const ROUND_MS_PER_PEER: u64 = 50;

/// The network parameters. Each node may have additional connections, because validators connect to
/// all other validators. With overlays it has room for all nodes, up to a limit: their lookups go
/// to any node, and to open a connection costs far more than a message.
fn network_config(manifest: &Manifest, validators: usize) -> NetworkConfig {
    let defaults = NetworkConfig::default();
    // A node begins to close connections at five eighths of its limit.
    let for_overlays = if overlays_config(manifest).with_table_of(manifest.settings.gossip).is_on()
    {
        (2 * manifest.peers.len()).min(CONNECTIONS_MAX)
    } else {
        0
    };
    let connections_max = defaults.connections_max.max(for_overlays) + validators;
    NetworkConfig {
        gossip: manifest.settings.gossip,
        payments: manifest.settings.payments,
        connections_max,
        ..defaults
    }
}

/// The maximum number of connections of a node, besides those to validators.
const CONNECTIONS_MAX: usize = 256;

/// Reads a configuration without resolving its paths, so that it can be written again.
pub(crate) fn read_config(path: &Path) -> Result<Config, LocalnetError> {
    synod_formats::from_toml(&files::read(path)?).map_err(|error| LocalnetError::toml(path, &error))
}

/// Writes a node's configuration to `path`. The node's data folder must be in the same directory.
pub fn save_config(path: &Path, config: &Config) -> Result<(), LocalnetError> {
    let text = synod_formats::to_toml(config).expect("a configuration can be written as TOML");
    files::write(path, text.as_bytes())
}

/// The bootstrap nodes of a node, if all nodes form a ring: the next two, and those after a third
/// and after half of the ring. The network stays connected when some nodes are offline, and no node
/// is a bootstrap node of all others. Each node discovers the remaining nodes itself.
fn bootstrap_peers(index: usize, count: usize) -> Vec<usize> {
    let mut known = Vec::new();
    for step in [1, 2, count / 3, count / 2] {
        let other = (index + step) % count;
        if other != index && !known.contains(&other) {
            known.push(other);
        }
    }
    known
}

/// Checks that `dir` is empty or does not exist.
fn check_empty(dir: &Path) -> Result<(), LocalnetError> {
    match fs::read_dir(dir).map(|mut entries| entries.next().is_none()) {
        Ok(true) => Ok(()),
        Ok(false) if dir.join(MANIFEST).exists() => {
            Err(LocalnetError::NetworkExists { dir: dir.to_owned() })
        }
        Ok(false) => Err(LocalnetError::ForeignDirectory { dir: dir.to_owned() }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(LocalnetError::io(dir, error)),
    }
}

/// A new network that has its keys, ports and genesis, but no manifest yet.
struct Founded<'a> {
    dir: &'a Path,
    chain_id: ChainId,
    peers: Vec<PeerEntry>,
}

impl<'a> Founded<'a> {
    /// Writes the wallets, the nodes' keys and the genesis to `dir`.
    fn new(
        dir: &'a Path,
        scenario: &Scenario,
        deployment: &Deployment,
    ) -> Result<Self, LocalnetError> {
        let wallets = Wallets::of(dir);
        let balances = make_wallets(deployment, &wallets)?;
        let peers = make_peers(dir, scenario.peers as usize, deployment, &wallets)?;
        let validators =
            peers.iter().map(|(entry, key)| Validator { name: entry.name.clone(), key: *key });
        let founders = founders(scenario, deployment, balances, validators.collect());
        let genesis = scenario.chain.genesis(scenario.peers, &founders);
        let genesis =
            genesis.map_err(|error| LocalnetError::Genesis { reason: error.to_string() })?;
        genesis.check().map_err(|error| LocalnetError::Genesis { reason: error.to_string() })?;
        check_route(&genesis, scenario.chain.payments.map(Into::into))?;
        let text = synod_formats::to_toml(&genesis).expect("the genesis is valid TOML");
        files::write(&dir.join(GENESIS), text.as_bytes())?;
        let peers = peers.into_iter().map(|(entry, _)| entry).collect();
        Ok(Self { dir, chain_id: genesis.chain_id(), peers })
    }

    /// Writes the manifest, and the nodes' configurations. These follow from the manifest alone,
    /// because a later `synod up` changes them with it.
    fn save(self, settings: &Settings, layout: Option<Layout>) -> Result<(), LocalnetError> {
        let Self { dir, chain_id, peers } = self;
        let chain_id = chain_id.to_string();
        let settings = settings.clone();
        let protocol = Fingerprint::of(settings.consensus.about().name);
        let manifest = Manifest { schema: SCHEMA, chain_id, protocol, settings, layout, peers };
        for (index, entry) in manifest.peers.iter().enumerate() {
            save_config(&dir.join(&entry.name).join(CONFIG), &node_config(&manifest, index))?;
        }
        manifest.save(&dir.join(MANIFEST))
    }
}

/// Creates the key files of the wallets. Returns their balances in the genesis.
fn make_wallets(deployment: &Deployment, wallets: &Wallets) -> Result<Vec<Balance>, LocalnetError> {
    let mut balances = Vec::new();
    for wallet in &deployment.wallets {
        let key = match (wallet.key, deployment.key_seed()) {
            (Some(key), _) => SecretKey::from_bytes(key.0),
            (None, Some(seed)) => SecretKey::from_bytes(seeded_key("play key", seed, &wallet.name)),
            (None, None) => new_key()?,
        };
        balances.push(Balance {
            name: wallet.name.clone(),
            address: wallets.add_shared(&wallet.name, &key)?.address,
            amount: wallet.amount,
            coins: wallet.coins,
            stake: Amount::ZERO,
        });
    }
    Ok(balances)
}

/// Checks that transactions can take a route on the chain of this genesis.
pub(crate) fn check_route(
    genesis: &VersionedGenesis,
    route: Option<PaymentRoute>,
) -> Result<(), LocalnetError> {
    let chain = Chain::real(genesis.clone())
        .map_err(|error| LocalnetError::Genesis { reason: error.to_string() })?;
    let routed = chain.with_payment_route(route);
    routed.map(drop).map_err(|error| LocalnetError::InvalidRequest { message: error.to_string() })
}

/// Creates each node's files except the configuration. Returns each node with its public key, which
/// also owns the node's block rewards.
fn make_peers(
    dir: &Path,
    count: usize,
    deployment: &Deployment,
    wallets: &Wallets,
) -> Result<Vec<(PeerEntry, PublicKey)>, LocalnetError> {
    let api_ports = deployment.api_ports(count);
    for port in &api_ports {
        let in_use = |source: io::Error| LocalnetError::PortInUse {
            port: *port,
            reason: source.to_string(),
        };
        ports::check_free(LOOPBACK, *port, Transport::Tcp).map_err(in_use)?;
    }
    let ports = ports::free(2 * count, &api_ports.iter().copied().collect())?;
    let mut peers = Vec::with_capacity(count);
    for (index, pair) in ports.chunks_exact(2).enumerate() {
        let name = peer_name(index);
        let data = dir.join(&name).join(DATA);
        files::create_dir(&data)?;
        let identity = match deployment.key_seed() {
            Some(seed) => {
                let stored = Identity::store_new(
                    &data.join(IDENTITY_FILE),
                    seeded_key("play peer", seed, &name),
                );
                stored.map_err(|error| identity_error(&data, error))?
            }
            None => load_identity(&data)?,
        };
        let key = SecretKey::from_bytes(*identity.secret());
        let miner = wallets.add_shared(&miner_wallet(&name), &key)?.address;
        let api_port = api_ports.get(index).copied().unwrap_or(pair[1]);
        let peer_id = identity.peer().to_string();
        let port = pair[0];
        peers.push((PeerEntry { name, peer_id, miner, port, api_port, place: None }, key.public()));
    }
    Ok(peers)
}

/// Loads the identity from a data folder, or creates one.
pub fn load_identity(data: &Path) -> Result<Identity, LocalnetError> {
    Identity::load_or_create(&data.join(IDENTITY_FILE)).map_err(|error| identity_error(data, error))
}

fn identity_error(data: &Path, error: IdentityError) -> LocalnetError {
    match error {
        IdentityError::File { path, source } => LocalnetError::Io { path, source },
        other => {
            LocalnetError::KeyFormat { path: data.join(IDENTITY_FILE), reason: other.to_string() }
        }
    }
}

/// The secret key that follows from a seed, for a wallet or node of this name. Anybody can compute
/// it.
fn seeded_key(purpose: &'static str, seed: u64, name: &str) -> [u8; 32] {
    synod_ledger::digest(purpose, &(seed, name)).0
}

/// The name of the wallet that receives a node's block rewards.
pub fn miner_wallet(peer: &str) -> String {
    format!("{MINER_PREFIX}{peer}")
}

/// The run file in a data folder, if there is one. A killed node leaves its run file behind.
pub fn run_file(data: &Path) -> Option<RunFile> {
    RunFile::read(data).ok().flatten()
}

/// What the genesis of real nodes has beside their scenario.
fn founders(
    scenario: &Scenario,
    deployment: &Deployment,
    wallets: Vec<Balance>,
    nodes: Vec<Validator>,
) -> Founders {
    let is_devnet = deployment.devnet.is_some();
    let time_unix_ms = if is_devnet { PLAY_START_UNIX_MS } else { now_unix_ms() };
    let mut founders = Founders::simulated(&scenario.chain, time_unix_ms);
    founders.name.clone_from(&scenario.name);
    founders.hash_rate = Some(deployment.hash_rate);
    founders.wallets = wallets;
    founders.nodes = nodes;
    founders.stake_prefix = MINER_PREFIX;
    founders.is_devnet = is_devnet;
    founders
}

/// How the names of the wallets begin that have the nodes' stakes and block rewards.
const MINER_PREFIX: &str = "miner-";

/// The time at which all devnets begin: 1 January 2026, since 1970. Their time moves by
/// their blocks.
const PLAY_START_UNIX_MS: u64 = 1_767_225_600_000;

/// The name of a node's store in its data folder.
pub(crate) const STORE: &str = synod_node::store::FILE;
/// The name of a node's key in its data folder.
pub(crate) const IDENTITY_FILE: &str = "identity.key";

#[cfg(test)]
mod tests {
    use synod_ledger::RulesVersion;

    use super::*;

    fn small_settings() -> Settings {
        Settings { nodes: 4, ..Settings::default() }
    }

    #[test]
    fn a_created_network_has_a_valid_manifest_genesis_and_configurations() {
        let base = tempfile::tempdir().expect("a directory");
        let dir = base.path().join("net");
        create(&dir, &small_settings()).expect("the directory is new");
        let manifest = Manifest::load(&dir).expect("a valid manifest").expect("the network exists");
        let genesis =
            synod_node::config::load_genesis(&dir.join(GENESIS)).expect("a valid genesis");
        assert_eq!(genesis.chain_id().to_string(), manifest.chain_id);
        assert_eq!(genesis.version(), RulesVersion::NEWEST);
        for entry in &manifest.peers {
            let config =
                Config::load(&dir.join(&entry.name).join(CONFIG)).expect("a valid configuration");
            assert_eq!(config.api.port(), entry.api_port);
            assert!(config.bootstrap.len() >= 2, "{config:?}");
            assert_eq!(
                load_identity(&dir.join(&entry.name).join(DATA))
                    .expect("a valid key")
                    .peer()
                    .to_string(),
                entry.peer_id
            );
        }
        // The five default wallets, and a wallet for the block rewards of each node.
        assert_eq!(Wallets::of(&dir).names().expect("a readable folder").len(), 5 + 4);
        let entries = fs::read_dir(base.path()).expect("a readable directory");
        assert_eq!(entries.count(), 1, "the temporary directory must be gone");
    }

    #[test]
    fn a_network_can_be_created_in_an_empty_directory_but_not_among_other_files() {
        let base = tempfile::tempdir().expect("a directory");
        let dir = base.path().join("net");
        fs::create_dir(&dir).expect("a new directory");
        create(&dir, &small_settings()).expect("the directory is empty");
        let other = base.path().join("other");
        fs::create_dir(&other).expect("a new directory");
        fs::write(other.join("thesis.tex"), "years of work").expect("a writable directory");
        assert!(matches!(
            create(&other, &small_settings()),
            Err(LocalnetError::ForeignDirectory { .. })
        ));
        assert!(other.join("thesis.tex").exists());
    }

    #[test]
    fn two_commands_do_not_create_the_same_network_and_an_interrupted_one_leaves_nothing() {
        let base = tempfile::tempdir().expect("a directory");
        let dir = base.path().join("net");
        let draft = base.path().join(".net.new");
        // Another command has created a part of the network.
        fs::create_dir_all(draft.join("wallets")).expect("a new directory");
        fs::write(draft.join("wallets/mallory.json"), "a key").expect("a writable directory");
        let other = NetworkLock::acquire(&draft)
            .expect("a writable directory")
            .expect("nobody else holds the lock");
        let error = create(&dir, &small_settings()).expect_err("the other command still works");
        assert!(matches!(error, LocalnetError::Busy { .. }), "{error}");
        assert!(draft.join("wallets/mallory.json").exists());
        drop(other); // The other command is killed.
        create(&dir, &small_settings()).expect("nobody holds the lock");
        assert!(!draft.exists() && !dir.join("wallets/mallory.json").exists());
    }

    #[test]
    fn a_failed_creation_leaves_nothing() {
        let base = tempfile::tempdir().expect("a directory");
        let settings = Settings { name: String::new(), ..small_settings() };
        create(&base.path().join("net"), &settings).expect_err("a chain must have a name");
        assert_eq!(fs::read_dir(base.path()).expect("a readable directory").count(), 0);
    }

    #[test]
    fn each_peer_has_a_few_bootstrap_peers() {
        assert_eq!(bootstrap_peers(0, 1), Vec::<usize>::new());
        assert_eq!(bootstrap_peers(1, 2), [0]);
        assert_eq!(bootstrap_peers(0, 5), [1, 2]);
        assert_eq!(bootstrap_peers(3, 5), [4, 0]);
        assert_eq!(bootstrap_peers(20, 25), [21, 22, 3, 7]);
    }
}
