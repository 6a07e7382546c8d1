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

mod draft;
mod genesis;
mod keys;
mod sybils;

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;

use synod_experiment::protocols::Fingerprint;
use synod_node::api::TOKEN_FILE;
use synod_node::config::{Config, RunFile};
use synod_node::net::Multiaddr;
use synod_scenario::config::ChainConfig;

pub(crate) use self::draft::create_with;
pub(crate) use self::genesis::{
    PLAY_START_UNIX_MS, check_route, founder, make_genesis, save_genesis,
};
pub use self::keys::load_identity;
pub(crate) use self::keys::{make_key, mark_key_unused};
use crate::control::episode::EPISODE;
use crate::description::Description;
use crate::error::LocalnetError;
use crate::scenario::{INPUTS, RealScenario, SCENARIO};
use crate::setup::lock::{LOCK, NetworkLock};
use crate::setup::manifest::MANIFEST;
use crate::setup::settings::Transport;
use crate::setup::{files, ports};

/// The name of the genesis file.
pub const GENESIS: &str = "genesis.toml";
/// The name of a node's configuration file.
pub const CONFIG: &str = "node.toml";
/// The name of a node's log file.
pub const LOG: &str = "node.log";
/// The name of a node's data folder.
pub const DATA: &str = "data";
/// The name of a node's store in its data folder.
pub(crate) const STORE: &str = synod_node::store::FILE;
/// The name of a node's key in its data folder.
pub(crate) const IDENTITY_FILE: &str = "identity.key";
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
pub fn create(dir: &Path, description: &Description) -> Result<NetworkLock, LocalnetError> {
    let chain = description.chain_config()?;
    create_with(dir, |draft| write_network(draft, description.clone(), &chain))
}

/// As [`create`], for a scenario file.
pub(crate) fn create_from_scenario(
    dir: &Path,
    real: &RealScenario,
) -> Result<NetworkLock, LocalnetError> {
    create_with(dir, |draft| {
        real.save(draft)?;
        sybils::store_keys(draft, real.plan())?;
        write_network(draft, real.description(), &real.scenario().chain)
    })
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

/// Reads a configuration without resolving its paths, so that it can be written again.
pub(crate) fn read_config(path: &Path) -> Result<Config, LocalnetError> {
    synod_formats::from_toml(&files::read(path)?).map_err(|error| LocalnetError::toml(path, &error))
}

/// Writes a node's configuration to `path`. The node's data folder must be in the same directory.
pub fn save_config(path: &Path, config: &Config) -> Result<(), LocalnetError> {
    let text = synod_formats::to_toml(config).expect("a configuration can be written as TOML");
    files::write(path, text.as_bytes())
}

/// The run file in a data folder, if there is one. A killed node leaves its run file behind.
pub fn run_file(data: &Path) -> Option<RunFile> {
    RunFile::read(data).ok().flatten()
}

/// Gives a new network its ports, keys and genesis, and writes all its files to `dir`.
fn write_network(
    dir: &Path,
    mut description: Description,
    chain: &ChainConfig,
) -> Result<(), LocalnetError> {
    let balances = keys::make_wallets(dir, &description)?;
    let indices = description.nodes.indices();
    assign_ports(&mut description, &indices)?;
    for node in description.nodes.values_mut() {
        make_key(dir, node, description.deployment.key_seed())?;
    }
    let genesis = make_genesis(&description, chain, balances)?;
    let text = synod_formats::to_toml(&genesis).expect("the genesis is valid TOML");
    files::write(&dir.join(GENESIS), text.as_bytes())?;
    description.chain.id = genesis.chain_id().to_string();
    description.chain.protocol = Fingerprint::of(description.chain.consensus.about().name);
    for (index, node) in description.nodes.iter() {
        save_config(&dir.join(&node.name).join(CONFIG), &description.node_config(index))?;
    }
    description.save(&dir.join(MANIFEST))
}

/// Gives new nodes free ports of this machine.
pub(crate) fn assign_ports(
    description: &mut Description,
    indices: &[usize],
) -> Result<(), LocalnetError> {
    let mut reserved = BTreeSet::from_iter(description.nodes.ports());
    for port in indices.iter().filter_map(|index| description.deployment.api_port(*index)) {
        ports::check_free(LOOPBACK, port, Transport::Tcp)
            .map_err(|error| LocalnetError::PortInUse { port, reason: error.to_string() })?;
        reserved.insert(port);
    }
    let ports = ports::free(2 * indices.len(), &reserved)?;
    for (&index, pair) in indices.iter().zip(ports.chunks_exact(2)) {
        let node = &mut description.nodes[index];
        node.port = pair[0];
        node.api_port = description.deployment.api_port(index).unwrap_or(pair[1]);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use synod_ledger::RulesVersion;

    use super::*;
    use crate::pay::wallets::Wallets;
    use crate::setup::create::keys::load_identity;
    use crate::setup::settings::Settings;

    fn small_network() -> Description {
        Settings { nodes: 4, ..Settings::default() }.describe().expect("valid settings")
    }

    #[test]
    fn a_created_network_has_a_valid_manifest_genesis_and_configurations() {
        let base = tempfile::tempdir().expect("a directory");
        let dir = base.path().join("net");
        create(&dir, &small_network()).expect("the directory is new");
        let description =
            Description::load(&dir).expect("a valid manifest").expect("the network exists");
        let genesis =
            synod_node::config::load_genesis(&dir.join(GENESIS)).expect("a valid genesis");
        assert_eq!(genesis.chain_id().to_string(), description.chain.id);
        assert_eq!(genesis.version(), RulesVersion::NEWEST);
        for entry in description.nodes.values() {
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
        create(&dir, &small_network()).expect("the directory is empty");
        let other = base.path().join("other");
        fs::create_dir(&other).expect("a new directory");
        fs::write(other.join("thesis.tex"), "years of work").expect("a writable directory");
        assert!(matches!(
            create(&other, &small_network()),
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
        let error = create(&dir, &small_network()).expect_err("the other command still works");
        assert!(matches!(error, LocalnetError::Busy { .. }), "{error}");
        assert!(draft.join("wallets/mallory.json").exists());
        drop(other); // The other command is killed.
        create(&dir, &small_network()).expect("nobody holds the lock");
        assert!(!draft.exists() && !dir.join("wallets/mallory.json").exists());
    }

    #[test]
    fn a_failed_creation_leaves_nothing() {
        let base = tempfile::tempdir().expect("a directory");
        let mut nameless = small_network();
        nameless.chain.name.clear();
        create(&base.path().join("net"), &nameless).expect_err("a chain must have a name");
        assert_eq!(fs::read_dir(base.path()).expect("a readable directory").count(), 0);
    }
}
