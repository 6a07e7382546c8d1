//! Checks and updates the nodes' configurations. Users' edits are kept, unless a change affects the
//! same field.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use synod_consensus::engine::params_of;
use synod_node::config::{Config, load_genesis};
use synod_node::net::Multiaddr;

use crate::description::settings::Transport;
use crate::description::{DATA, Description, NodeId};
use crate::error::LocalnetError;
use crate::folder::actual_settings;
use crate::folder::manifest;
use crate::folder::manifest::MANIFEST;
use crate::folder::{Folder, files, ports};
use crate::poll::Poll;

/// The time for killed nodes to release their ports.
const PORTS_GRACE: Duration = Duration::from_secs(3);

/// Returns the description, including the engine's parameters. If the network was made from a
/// scenario, only the genesis has the parameters of a built-in engine, so they are read from there.
pub(crate) fn description_with_params(folder: &Folder) -> Result<Description, LocalnetError> {
    let mut description = folder.description().clone();
    if description.has_scenario && description.chain.params.is_empty() {
        description.chain.params = params_of(&load_genesis(&folder.genesis_path())?);
    }
    Ok(description)
}

/// Waits briefly for the ports of these nodes to become free. A killed process keeps its ports
/// until the system has released its memory. On a busy machine, that is long after the process has
/// disappeared from the process list.
pub(crate) async fn wait_for_ports(folder: &Folder, indices: &[NodeId]) {
    Poll::within(PORTS_GRACE).until(|| are_ports_free(folder, indices)).await;
}

/// Like [`wait_for_ports`], for code that cannot await.
pub(crate) fn wait_for_ports_blocking(folder: &Folder, indices: &[NodeId]) {
    Poll::within(PORTS_GRACE).until_blocking(|| are_ports_free(folder, indices));
}

fn are_ports_free(folder: &Folder, indices: &[NodeId]) -> bool {
    let transport = folder.description().deployment.transport;
    let is_free = |&index: &NodeId| {
        let entry = &folder.nodes()[index];
        ports::check_free(entry.ip(), entry.port, transport)
            .and(ports::check_free(entry.ip(), entry.api_port, Transport::Tcp))
            .is_ok()
    };
    folder.own(indices).iter().all(is_free)
}

/// Reads the configurations of all nodes, which users may have edited.
pub fn configs(folder: &Folder) -> Result<BTreeMap<NodeId, Config>, LocalnetError> {
    let read = |index| Ok((index, read_config(&folder.config_path(index))?));
    folder.indices().into_iter().map(read).collect()
}

/// Updates the changeable settings in `folder` from the nodes' configurations, without writing any
/// file. Does nothing while a change is under way, or if a configuration cannot be read.
pub fn follow_nodes(folder: &mut Folder) {
    if !folder.has_pending_change()
        && let Ok(configs) = self::configs(folder)
    {
        folder
            .ignored_settings
            .extend(actual_settings::follow_nodes(&mut folder.description, &configs));
    }
}

/// Rewrites `net.toml` if its settings differ from the genesis or from the nodes' configurations.
pub(crate) fn correct_settings(folder: &mut Folder) -> Result<(), LocalnetError> {
    follow_nodes(folder);
    if folder.ignored_settings.is_empty() {
        return Ok(());
    }
    manifest::save(folder.description(), &folder.dir().join(MANIFEST))
}

/// Completes the configuration of an earlier release, in which no other node makes blocks in place
/// of the first node. `usual` is what this release would have written.
fn migrate(config: &mut Config, usual: Config) {
    if config.mine_after.is_empty() && !usual.mine_after.is_empty() {
        config.mine = usual.mine;
        config.mine_after = usual.mine_after;
    }
}

/// Makes the nodes use the ports in `net.toml`, which users may have edited. Users' additions to
/// `node.toml`, such as further addresses, are kept.
pub(crate) fn follow_ports(folder: &Folder) -> Result<(), LocalnetError> {
    let transport = folder.description().deployment.transport;
    let addresses: BTreeMap<String, Vec<Multiaddr>> = folder
        .nodes()
        .values()
        .map(|entry| (entry.peer_id.clone(), entry.addresses(transport)))
        .collect();
    for (index, entry) in folder.nodes().iter() {
        let path = folder.config_path(index);
        let mut config = read_config(&path)?;
        let before = config.clone();
        config.api.set_port(entry.api_port);
        replace_port(&mut config.listen, entry.port);
        replace_old(&mut config.bootstrap, &addresses);
        replace_old(&mut config.overlays.index, &addresses);
        migrate(&mut config, folder.description().node_config(index));
        if config != before {
            save_config(&path, &config)?;
        }
    }
    Ok(())
}

/// Updates the remaining nodes' configurations to match `new`. It is safe to repeat this.
pub(crate) fn update_configs(folder: &Folder, new: &Description) -> Result<(), LocalnetError> {
    for (index, config) in updated_configs(folder, new)? {
        save_config(&folder.config_path(index), &config)?;
    }
    Ok(())
}

/// Returns the configurations that the remaining nodes will have after a change to `new`.
pub(crate) fn configs_after(
    folder: &Folder,
    new: &Description,
) -> Result<BTreeMap<NodeId, Config>, LocalnetError> {
    let mut configs = BTreeMap::new();
    for index in new.nodes.indices() {
        configs.insert(index, read_config(&folder.config_path(index))?);
    }
    configs.extend(updated_configs(folder, new)?);
    Ok(configs)
}

/// The configurations that `new` changes, with the indices of their nodes.
pub(crate) fn updated_configs(
    folder: &Folder,
    new: &Description,
) -> Result<Vec<(NodeId, Config)>, LocalnetError> {
    let is_foreign = |address: &&Multiaddr| {
        let text = address.to_string();
        !new.nodes.ever().any(|(_, node)| text.ends_with(&node.peer_id))
    };
    let mut updated = Vec::new();
    for index in folder.indices().into_iter().filter(|index| new.nodes.contains(*index)) {
        let before = read_config(&folder.config_path(index))?;
        let mut config = before.clone();
        update(&mut config, &folder.description().node_config(index), new.node_config(index));
        for address in before.bootstrap.iter().filter(is_foreign) {
            if !config.bootstrap.contains(address) {
                config.bootstrap.push(address.clone());
            }
        }
        if config != before {
            updated.push((index, config));
        }
    }
    Ok(updated)
}

/// Changes the port to `port` in every address that has the same port as the first address. Does
/// nothing if an address already has `port`.
fn replace_port(listen: &mut [Multiaddr], port: u16) {
    let port = port.to_string();
    let Some(old) = listen
        .first()
        .and_then(port_of)
        .filter(|_| !listen.iter().any(|at| port_of(at) == Some(port.clone())))
    else {
        return;
    };
    for address in listen.iter_mut().filter(|address| port_of(address).as_ref() == Some(&old)) {
        let text = address.to_string().replacen(&format!("/{old}"), &format!("/{port}"), 1);
        *address = text.parse().expect("another port keeps an address valid");
    }
}

/// Replaces each outdated loopback address of a node in `list` with that node's current addresses.
/// `addresses` maps each peer id to the current addresses.
fn replace_old(list: &mut Vec<Multiaddr>, addresses: &BTreeMap<String, Vec<Multiaddr>>) {
    let mut new: Vec<Multiaddr> = Vec::new();
    for address in list.drain(..) {
        let text = address.to_string();
        let present = text.rsplit_once("/p2p/").and_then(|(_, id)| addresses.get(id));
        match present
            .filter(|present| text.starts_with("/ip4/127.0.0.1/") && !present.contains(&address))
        {
            Some(present) => new.extend(
                present
                    .iter()
                    .filter(|address| !new.contains(address))
                    .cloned()
                    .collect::<Vec<_>>(),
            ),
            None => new.push(address),
        }
    }
    *list = new;
}

/// The port in `/ip4/…/tcp/PORT` or `/ip4/…/udp/PORT/…`.
fn port_of(address: &Multiaddr) -> Option<String> {
    address.to_string().split('/').nth(4).map(str::to_owned)
}

/// Changes those fields of `config` that differ between `old` and `new`. The others may have been
/// edited by hand.
fn update(config: &mut Config, old: &Config, new: Config) {
    fn set<T: PartialEq>(field: &mut T, old: &T, new: T) {
        if *old != new {
            *field = new;
        }
    }
    set(&mut config.listen, &old.listen, new.listen);
    set(&mut config.bootstrap, &old.bootstrap, new.bootstrap);
    set(&mut config.api, &old.api, new.api);
    match (&mut config.mining, &old.mining, new.mining) {
        (Some(mining), Some(old), Some(new)) => {
            set(&mut mining.address, &old.address, new.address);
            set(&mut mining.hash_rate, &old.hash_rate, new.hash_rate);
        }
        (mining, old, new) => set(mining, old, new),
    }
    set(&mut config.adversary, &old.adversary, new.adversary);
    set(&mut config.mine, &old.mine, new.mine);
    set(&mut config.mine_after, &old.mine_after, new.mine_after);
    set(&mut config.light, &old.light, new.light);
    set(&mut config.prune, &old.prune, new.prune);
    set(
        &mut config.network.connections_max,
        &old.network.connections_max,
        new.network.connections_max,
    );
    set(&mut config.network.discover, &old.network.discover, new.network.discover);
    set(
        &mut config.network.neighbours_min,
        &old.network.neighbours_min,
        new.network.neighbours_min,
    );
    set(&mut config.network.gossip, &old.network.gossip, new.network.gossip);
    set(&mut config.network.payments, &old.network.payments, new.network.payments);
    set(
        &mut config.network.replace_by_fee,
        &old.network.replace_by_fee,
        new.network.replace_by_fee,
    );
    set(&mut config.overlays.defences, &old.overlays.defences, new.overlays.defences);
    set(&mut config.overlays.dht, &old.overlays.dht, new.overlays.dht);
    set(&mut config.overlays.index, &old.overlays.index, new.overlays.index);
    set(&mut config.overlays.params, &old.overlays.params, new.overlays.params);
    set(&mut config.overlays.replicas, &old.overlays.replicas, new.overlays.replicas);
    set(&mut config.overlays.round_ms, &old.overlays.round_ms, new.overlays.round_ms);
    set(&mut config.overlays.search, &old.overlays.search, new.overlays.search);
}

/// Checks the genesis and the nodes' configurations, so that errors are reported before any
/// process starts.
pub fn check_files(folder: &Folder, indices: &[NodeId]) -> Result<(), LocalnetError> {
    manifest::check_protocol(folder.description())?;
    check_configs(folder, indices)
}

/// Like [`check_files`], but accepts changes to the code of a user's protocol.
pub(crate) fn check_configs(folder: &Folder, indices: &[NodeId]) -> Result<(), LocalnetError> {
    let chain_id = load_genesis(&folder.genesis_path())?.chain_id().to_string();
    if chain_id != folder.description().chain.id {
        let expected = folder.description().chain.id.clone();
        return Err(LocalnetError::Contradiction {
            is_switched: false,
            is_ignored: false,
            option: FOREIGN_GENESIS.to_owned(),
            expected,
            got: chain_id,
        });
    }
    for &index in indices {
        let path = folder.config_path(index);
        let data = Config::load(&path)?.data;
        // With another folder, the node would get a new key, and no command would find it.
        let usual = folder.data_path(index);
        let is_alias = || data.canonicalize().is_ok_and(|it| usual.canonicalize().ok() == Some(it));
        if data != usual && !is_alias() {
            let reason = format!(
                "`data` must be \"{DATA}\" in a node of a network; to keep its files \
                     elsewhere, move that folder and leave a symbolic link"
            );
            return Err(LocalnetError::Toml { path, reason });
        }
    }
    Ok(())
}

/// Checks that other machines can reach none of these nodes, as a private chain requires.
pub(crate) fn check_loopback(configs: &BTreeMap<NodeId, Config>) -> Result<(), LocalnetError> {
    for config in configs.values() {
        if let Some(address) = config.public_address() {
            let message = format!(
                "{} listens at {address}, but a devnet with blocks on demand stays on loopback; \
                 change `listen` and `api` in its node.toml",
                config.name
            );
            return Err(LocalnetError::InvalidRequest { message });
        }
    }
    Ok(())
}

/// The `option` of a [`LocalnetError::Contradiction`] if the genesis file belongs to another chain.
pub const FOREIGN_GENESIS: &str = "genesis.toml of chain";

/// Reads a configuration without resolving its paths, so that it can be written again.
pub(crate) fn read_config(path: &Path) -> Result<Config, LocalnetError> {
    toml::from_str(&files::read(path)?).map_err(|error| LocalnetError::toml(path, &error))
}

/// Writes a node's configuration to `path`. The node's data folder must be in the same directory.
pub fn save_config(path: &Path, config: &Config) -> Result<(), LocalnetError> {
    let text = toml::to_string(config).expect("a configuration can be written as TOML");
    files::write(path, text.as_bytes())
}
