//! Creates a network's directory: the genesis, the wallets, and each node's key and configuration.
//!
//! ```text
//! .gitignore         hides the network's files from git
//! net.toml           the manifest: settings, nodes, ports
//! genesis.toml       the chain's first block
//! episode.jsonl      the faults since the network was started
//! scenario.toml      the scenario, if the network was made from one; its files are in inputs/
//! machines/          the supervisors, if the network spans machines; it then has api.token, too
//! wallets/           key files of alice, bob, …, and of each node's miner
//! peer1/node.toml    the node's configuration
//! peer1/node.log     the node's log
//! peer1/data/        the node's key and store, and run.json while the node runs
//! ```

mod draft;
mod genesis;
mod keys;
mod sybils;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use synod_node::config::RunFile;
use synod_node::net::Multiaddr;
use synod_scenario::config::ChainConfig;
use synod_subprocess::protocols::Fingerprint;

pub(crate) use self::draft::create_with;
pub(crate) use self::genesis::{
    PLAY_START_UNIX_MS, check_route, founder, make_genesis, save_genesis,
};
pub use self::keys::load_identity;
pub(crate) use self::keys::{make_key, mark_key_unused};
use crate::description::{Description, GENESIS, NodeId};
use crate::error::LocalnetError;
use crate::folder::configs::save_config;
use crate::folder::lock::NetworkLock;
use crate::folder::manifest::{self, MANIFEST};
use crate::folder::names::CONFIG;
use crate::folder::scenario::RealScenario;
use crate::folder::{files, ports};

/// Creates a network in `dir`, which must be new or empty, and returns its lock. The directory
/// appears complete or not at all.
pub fn create(dir: &Path, description: &Description) -> Result<NetworkLock, LocalnetError> {
    let chain = description.chain_config()?;
    create_with(dir, |draft| write_network(draft, description.clone(), &chain))
}

/// Like [`create`], but from a scenario.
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

/// Returns the IP address at the start of `address`; `None` if it starts with a host name.
pub(crate) fn ip_of(address: &Multiaddr) -> Option<IpAddr> {
    let text = address.to_string();
    let rest = text.strip_prefix("/ip4/").or(text.strip_prefix("/ip6/"))?;
    rest.split('/').next()?.parse().ok()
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
        make_key(dir, node, description.deployment.seed)?;
    }
    let genesis = make_genesis(&description, chain, balances)?;
    let text = toml::to_string(&genesis).expect("the genesis is valid TOML");
    files::write(&dir.join(GENESIS), text.as_bytes())?;
    description.chain.id = genesis.chain_id().to_string();
    description.chain.is_always_private = genesis.is_private();
    description.chain.protocol = Fingerprint::of(description.chain.consensus.about().name);
    for (index, node) in description.nodes.iter() {
        save_config(&dir.join(&node.name).join(CONFIG), &description.node_config(index))?;
    }
    manifest::save(&description, &dir.join(MANIFEST))
}

/// Gives new nodes free ports of this machine.
pub(crate) fn assign_ports(
    description: &mut Description,
    indices: &[NodeId],
) -> Result<(), LocalnetError> {
    let mut reserved = BTreeSet::from_iter(description.nodes.ports());
    for port in indices.iter().filter_map(|index| description.deployment.api_port(*index)) {
        ports::check_fixed(port)?;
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

/// Like `create`, but first creates the parents of `dir`.
pub(crate) fn create_locked(
    dir: &Path,
    description: &Description,
) -> Result<NetworkLock, LocalnetError> {
    create(&with_parents(dir)?, description)
}

/// Creates the parents of `dir`, and returns its absolute path.
pub(crate) fn with_parents(dir: &Path) -> Result<PathBuf, LocalnetError> {
    let absolute = std::path::absolute(dir).map_err(|error| LocalnetError::io(dir, error))?;
    absolute.parent().map_or(Ok(()), files::create_dir)?;
    Ok(absolute)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use synod_ledger::RulesVersion;
    use synod_node::config::Config;

    use super::*;
    use crate::description::DATA;
    use crate::description::settings::Settings;
    use crate::folder::create::keys::load_identity;
    use crate::folder::wallets::Wallets;

    fn small_network() -> Description {
        Settings { nodes: 4, ..Settings::default() }.describe().expect("valid settings")
    }

    #[test]
    fn a_created_network_has_a_valid_manifest_genesis_and_configurations() {
        let base = tempfile::tempdir().expect("a directory");
        let dir = base.path().join("net");
        create(&dir, &small_network()).expect("the directory is new");
        let description =
            manifest::load(&dir).expect("a valid manifest").expect("the network exists");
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
