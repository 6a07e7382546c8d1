//! Changes the settings and the ports of an existing network, and updates the nodes'
//! configurations. What people have edited there stays, unless the change concerns it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use synod_collections::Collect;
use synod_consensus::engine::params_of;
use synod_node::config::{Config, load_genesis};
use synod_node::net::Multiaddr;

use super::change::{self, PENDING};
use super::{Network, POLL};
use crate::description::Description;
use crate::error::LocalnetError;
use crate::nodes::folder::Folder;
use crate::setup::create::{LOOPBACK, check_route, read_config, save_config};
use crate::setup::manifest::MANIFEST;
use crate::setup::ports;
use crate::setup::settings::Transport;

/// The time for killed nodes to release their ports.
const PORTS_GRACE: Duration = Duration::from_secs(3);

/// Replaces the description and updates the nodes' configurations. Running nodes use them after
/// a restart. What determines the genesis must stay the same.
pub fn reconfigure(network: &mut Network, new: Description) -> Result<(), LocalnetError> {
    if new.chain.payments != network.description().chain.payments {
        check_route(&load_genesis(&network.genesis_path())?, new.chain.payments)?;
    }
    change::change(network, new)
}

/// The description. In a network from a scenario, only the genesis has the parameters of a
/// built-in engine, so they are read from there.
pub(crate) fn description_with_params(folder: &Folder) -> Result<Description, LocalnetError> {
    let mut description = folder.description().clone();
    if description.has_scenario && description.chain.params.is_empty() {
        description.chain.params = params_of(&load_genesis(&folder.genesis_path())?);
    }
    Ok(description)
}

/// Like [`reconfigure`], but the next command that starts nodes restores the
/// present settings. This process must hold the lock of attacks, and may restart nodes.
pub(crate) fn reconfigure_for_now(
    network: &mut Network,
    new: Description,
) -> Result<(), LocalnetError> {
    let present = network.description().clone();
    reconfigure(network, new)?;
    network.is_changed_for_now = true;
    present.save(&network.dir().join(PENDING))
}

/// Waits until the ports of these nodes are free, at most for a short time. A process that was
/// killed keeps its ports until the system has released its memory, and on a busy machine it is
/// gone from the list of processes long before.
pub(crate) async fn wait_for_ports(folder: &Folder, indices: &[usize]) {
    let transport = folder.description().deployment.transport;
    let is_free = |&index: &usize| {
        let entry = &folder.nodes()[index];
        ports::check_free(entry.ip(), entry.port, transport)
            .and(ports::check_free(entry.ip(), entry.api_port, Transport::Tcp))
            .is_ok()
    };
    let deadline = Instant::now() + PORTS_GRACE;
    while !folder.own(indices).iter().all(is_free) && Instant::now() < deadline {
        tokio::time::sleep(POLL).await;
    }
}

/// Replaces ports that other programs use, so that all nodes can start. Returns the names of
/// the nodes with new ports. No node may be running.
pub(crate) fn replace_used_ports(network: &mut Network) -> Result<Vec<String>, LocalnetError> {
    let mut description = network.description().clone();
    let mut reserved: BTreeSet<u16> = description.nodes.ports().collect_set();
    let transport = description.deployment.transport;
    let mut changed = Vec::new();
    for entry in description.nodes.values_mut().filter(|entry| entry.place.is_none()) {
        let before = (entry.port, entry.api_port);
        for (port, transport) in
            [(&mut entry.port, transport), (&mut entry.api_port, Transport::Tcp)]
        {
            if ports::check_free(LOOPBACK, *port, transport).is_err() {
                *port = ports::free(1, &reserved)?[0];
                reserved.insert(*port);
            }
        }
        if before != (entry.port, entry.api_port) {
            changed.push(entry.name.clone());
        }
    }
    change::change(network, description)?;
    Ok(changed)
}

/// The configurations of all nodes, which people may have edited.
pub fn configs(folder: &Folder) -> Result<BTreeMap<usize, Config>, LocalnetError> {
    let read = |index| Ok((index, read_config(&folder.config_path(index))?));
    folder.indices().into_iter().map(read).collect()
}

/// Takes the settings that can change from the nodes' configurations, and writes nothing. It
/// does nothing while a change is under way, or if a configuration cannot be read.
pub fn follow_nodes(folder: &mut Folder) {
    if !folder.has_pending_change()
        && let Ok(configs) = self::configs(folder)
    {
        folder.ignored_settings.extend(folder.description.follow_nodes(&configs));
    }
}

/// Writes the settings that the genesis and the nodes have to `net.toml`, if it has others.
pub(crate) fn correct_settings(folder: &mut Folder) -> Result<(), LocalnetError> {
    follow_nodes(folder);
    if folder.ignored_settings.is_empty() {
        return Ok(());
    }
    folder.description().save(&folder.dir().join(MANIFEST))
}

/// Makes the nodes use the ports in `net.toml`, where people may have changed them. What they
/// have added to `node.toml` stays, such as further addresses.
pub(crate) fn follow_ports(folder: &Folder) -> Result<(), LocalnetError> {
    let transport = folder.description().deployment.transport;
    let addresses: BTreeMap<String, Vec<Multiaddr>> = folder
        .nodes()
        .values()
        .map(|entry| (entry.peer_id.clone(), entry.addresses(transport)))
        .collect_map();
    for (index, entry) in folder.nodes().iter() {
        let path = folder.config_path(index);
        let mut config = read_config(&path)?;
        let before = config.clone();
        config.api.set_port(entry.api_port);
        replace_port(&mut config.listen, entry.port);
        replace_old(&mut config.bootstrap, &addresses);
        replace_old(&mut config.overlays.index, &addresses);
        // In networks of earlier releases, no node takes over the first one's blocks.
        let usual = folder.description().node_config(index);
        if config.mine_after.is_empty() && !usual.mine_after.is_empty() {
            config.mine = usual.mine;
            config.mine_after = usual.mine_after;
        }
        if config != before {
            save_config(&path, &config)?;
        }
    }
    Ok(())
}

/// Updates the configurations of the nodes that stay to `new`. Can be repeated.
pub(super) fn update_configs(folder: &Folder, new: &Description) -> Result<(), LocalnetError> {
    for (index, config) in updated_configs(folder, new)? {
        save_config(&folder.config_path(index), &config)?;
    }
    Ok(())
}

/// The configurations that the nodes which stay have after a change to `new`.
pub(crate) fn configs_after(
    folder: &Folder,
    new: &Description,
) -> Result<BTreeMap<usize, Config>, LocalnetError> {
    let mut configs = BTreeMap::new();
    for index in new.nodes.indices() {
        configs.insert(index, read_config(&folder.config_path(index))?);
    }
    configs.extend(updated_configs(folder, new)?);
    Ok(configs)
}

/// The configurations that `new` changes, with the indices of their nodes.
pub(super) fn updated_configs(
    folder: &Folder,
    new: &Description,
) -> Result<Vec<(usize, Config)>, LocalnetError> {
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

/// Unless the node listens at `port`, replaces the port of its first address in all addresses.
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

/// Replaces the addresses on this machine at which a node of the network no longer listens.
/// `addresses` has the present ones by peer id.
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
    set(&mut config.network.gossip, &old.network.gossip, new.network.gossip);
    set(&mut config.network.payments, &old.network.payments, new.network.payments);
    set(&mut config.overlays.defences, &old.overlays.defences, new.overlays.defences);
    set(&mut config.overlays.dht, &old.overlays.dht, new.overlays.dht);
    set(&mut config.overlays.index, &old.overlays.index, new.overlays.index);
    set(&mut config.overlays.params, &old.overlays.params, new.overlays.params);
    set(&mut config.overlays.replicas, &old.overlays.replicas, new.overlays.replicas);
    set(&mut config.overlays.round_ms, &old.overlays.round_ms, new.overlays.round_ms);
    set(&mut config.overlays.search, &old.overlays.search, new.overlays.search);
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpListener};
    use std::path::Path;

    use synod_node::config::GossipKind;

    use super::*;
    use crate::setup::settings::{Gossip, Settings};

    fn network() -> (tempfile::TempDir, Network) {
        let base = tempfile::tempdir().expect("the directory can be created");
        let settings = Settings { nodes: 3, ..Settings::default() };
        let network = Network::create(&base.path().join("net"), &settings, Path::new("unused"));
        (base, network.expect("the settings are valid"))
    }

    fn with_mesh(network: &Network) -> Description {
        let mut new = network.description.clone();
        new.deployment.gossip = Gossip::Mesh;
        new
    }

    fn config(network: &Network, index: usize) -> Config {
        Config::load(&network.config_path(index)).expect("the configuration is valid")
    }

    #[test]
    fn settings_for_now_are_replaced_by_the_next_start() {
        let (_base, mut network) = network();
        let usual = network.description.clone();
        let new = with_mesh(&network);
        reconfigure_for_now(&mut network, new.clone()).expect("a writable directory");
        let mut reopened =
            Network::open(network.dir(), Path::new("unused")).expect("the network exists");
        assert_eq!(reopened.description, new);
        change::complete_change(&mut reopened).expect("the change can be completed");
        assert_eq!(reopened.description, usual);
        reconfigure(&mut network, usual.clone()).expect("a writable directory");
        assert_eq!(network.description, usual);
    }

    #[test]
    fn an_interrupted_change_of_settings_is_completed() {
        let (_base, mut network) = network();
        let new = with_mesh(&network);
        // The change is interrupted after the first of three nodes.
        new.save(&network.dir().join(PENDING)).expect("a writable directory");
        save_config(&network.config_path(0), &new.node_config(0)).expect("a writable directory");
        let mut reopened =
            Network::open(network.dir(), Path::new("unused")).expect("the network exists");
        assert_eq!(reopened.description, network.description, "the change is not complete");
        change::complete_change(&mut reopened).expect("the change can be completed");
        assert_eq!(reopened.description, new);
        assert!((0..3).all(|index| config(&reopened, index).network.gossip == GossipKind::Mesh));
        assert!(!network.dir().join(PENDING).exists());
        change::complete_change(&mut network).expect("nothing is left to do");
    }

    #[tokio::test]
    async fn the_ports_of_a_peer_that_is_ending_are_not_replaced() {
        let (_base, mut network) = network();
        let ports: Vec<u16> = network.description.nodes.ports().collect();
        let ending = TcpListener::bind((Ipv4Addr::LOCALHOST, ports[1])).expect("the port is free");
        let release = async {
            tokio::task::yield_now().await;
            drop(ending);
        };
        tokio::join!(wait_for_ports(&network, &[0, 1]), release);
        assert_eq!(replace_used_ports(&mut network).expect("all ports are free"), [""; 0]);
    }

    #[test]
    fn ports_that_another_program_took_are_replaced() {
        let (_base, mut network) = network();
        let old = network.description.clone();
        let taken = old.nodes[1].port;
        let _program = TcpListener::bind((Ipv4Addr::LOCALHOST, taken)).expect("the port is free");
        assert!(
            replace_used_ports(&mut network)
                .expect("other ports are free")
                .contains(&"peer2".to_owned())
        );
        let new = network.description.nodes[1].port;
        assert!(old.nodes.ports().all(|port| port != new), "{new} belonged to a peer");
        assert_eq!(
            network.description.nodes[1].api_port, old.nodes[1].api_port,
            "the API's port is free"
        );
        assert!(config(&network, 1).listen[0].to_string().ends_with(&format!("/{new}")));
        let known = config(&network, 0)
            .bootstrap
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(" ");
        assert!(
            known.contains(&format!("/{new}/")) && !known.contains(&format!("/{taken}/")),
            "{known}"
        );
    }

    #[test]
    fn peers_use_the_ports_that_were_changed_in_the_manifest() {
        let (_base, network) = network();
        let before = config(&network, 0);
        follow_ports(&network).expect("nothing has changed");
        assert_eq!(config(&network, 0), before);
        let mut description = network.description.clone();
        description.nodes[1].port = 1_111;
        description.nodes[1].api_port = 2_222;
        description.save(&network.dir().join(MANIFEST)).expect("a writable directory");
        let parse = |text: &str| text.parse::<Multiaddr>().expect("a valid address");
        let at_home = format!("/ip4/192.0.2.1/tcp/5/p2p/{}", description.nodes[1].peer_id);
        let mut edited = config(&network, 0);
        edited.bootstrap.push(parse(&at_home));
        edited.overlays.index = before.bootstrap.iter().take(1).cloned().collect();
        save_config(&network.config_path(0), &edited).expect("a writable directory");
        let mut edited = config(&network, 1);
        edited.listen = vec![
            parse(&edited.listen[0].to_string().replace("127.0.0.1", "0.0.0.0")),
            parse("/ip4/127.0.0.1/tcp/7"),
        ];
        save_config(&network.config_path(1), &edited).expect("a writable directory");

        let network =
            Network::open(network.dir(), Path::new("unused")).expect("the network exists");
        self::follow_ports(&network).expect("a writable directory");
        let first = config(&network, 0);
        let second = config(&network, 1);
        let listen: Vec<String> = second.listen.iter().map(ToString::to_string).collect();
        assert_eq!((listen[0].as_str(), second.api.port()), ("/ip4/0.0.0.0/tcp/1111", 2_222));
        assert_eq!(listen[1..], ["/ip4/127.0.0.1/tcp/7"]);
        let of_second = |list: &[Multiaddr]| {
            let texts = list.iter().map(ToString::to_string);
            texts.filter(|text| text.ends_with(&description.nodes[1].peer_id)).collect::<Vec<_>>()
        };
        let present: Vec<String> = description.nodes[1]
            .addresses(description.deployment.transport)
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(of_second(&first.bootstrap), [present.clone(), vec![at_home]].concat());
        let index = if of_second(&before.bootstrap[..1]).is_empty() { Vec::new() } else { present };
        assert_eq!(of_second(&first.overlays.index), index);
    }

    #[test]
    fn a_change_keeps_what_was_edited_by_hand() {
        let (_base, mut network) = network();
        let mut edited = config(&network, 1);
        edited.mining.as_mut().expect("the peer mines").hash_rate = 9;
        save_config(&network.config_path(1), &edited).expect("a writable directory");
        let new = with_mesh(&network);
        reconfigure(&mut network, new).expect("the gossip protocol can change");
        assert_eq!(config(&network, 1).mining.map(|mining| mining.hash_rate), Some(9));
        let mut faster = network.description.clone();
        faster.deployment.hash_rate = 7_000;
        self::reconfigure(&mut network, faster).expect("the hash rate can change");
        assert_eq!(config(&network, 1).mining.map(|mining| mining.hash_rate), Some(7_000));
        let reopened =
            Network::open(network.dir(), Path::new("unused")).expect("the network exists");
        assert_eq!(reopened.description, network.description);
    }
}
