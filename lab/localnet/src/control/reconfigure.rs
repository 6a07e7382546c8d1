//! Changes the settings and the ports of a network that is about to start.

use std::collections::BTreeSet;

use synod_node::config::load_genesis;

use crate::control::change;
use crate::description::settings::Transport;
use crate::description::{Description, LOOPBACK, NodeId};
use crate::error::LocalnetError;
use crate::folder::create::check_route;
use crate::folder::manifest;
use crate::folder::names::PENDING;
use crate::folder::ports;
use crate::network::Network;

/// Replaces the description and updates the nodes' configurations. Running nodes use the new
/// configurations after a restart. Settings that determine the genesis must stay the same.
pub fn reconfigure(network: &mut Network, new: Description) -> Result<(), LocalnetError> {
    if new.chain.payments != network.description().chain.payments {
        check_route(&load_genesis(&network.genesis_path())?, new.chain.payments)?;
    }
    change::commit_stopped(network, new)
}

/// Like [`reconfigure`], but temporary: the next command that starts nodes restores the current
/// settings. This process must hold the attack lock, and may restart nodes itself.
pub(crate) fn reconfigure_for_now(
    network: &mut Network,
    new: Description,
) -> Result<(), LocalnetError> {
    let present = network.description().clone();
    reconfigure(network, new)?;
    network.is_changed_for_now = true;
    manifest::save(&present, &network.dir().join(PENDING))
}

/// Checks that no other program uses a port that `--api-port` has fixed.
pub(crate) fn check_fixed_ports(network: &Network) -> Result<(), LocalnetError> {
    let mut fixed = network.nodes().iter().filter(|(index, _)| has_fixed_port(network, *index));
    fixed.try_for_each(|(_, node)| ports::check_fixed(node.api_port))
}

fn has_fixed_port(network: &Network, index: NodeId) -> bool {
    network.description().deployment.api_port(index) == Some(network.nodes()[index].api_port)
}

/// Replaces ports that other programs use, so that all nodes can start. Returns the names of
/// the nodes with new ports. No node may be running.
///
/// A port that `--api-port` has fixed is never replaced, because programs rely on it.
pub(crate) fn replace_used_ports(network: &mut Network) -> Result<Vec<String>, LocalnetError> {
    let mut description = network.description().clone();
    let mut reserved: BTreeSet<u16> = description.nodes.ports().collect();
    let transport = description.deployment.transport;
    let mut changed = Vec::new();
    for (index, entry) in description.nodes.iter_mut().filter(|(_, it)| it.place.is_none()) {
        let before = (entry.port, entry.api_port);
        let mut movable = vec![(&mut entry.port, transport)];
        if !has_fixed_port(network, index) {
            movable.push((&mut entry.api_port, Transport::Tcp));
        }
        for (port, transport) in movable {
            if ports::check_free(LOOPBACK, *port, transport).is_err() {
                *port = ports::free(1, &reserved)?[0];
                reserved.insert(*port);
            }
        }
        if before != (entry.port, entry.api_port) {
            changed.push(entry.name.clone());
        }
    }
    change::commit_stopped(network, description)?;
    Ok(changed)
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpListener};
    use std::path::Path;

    use synod_node::config::{Config, GossipKind};
    use synod_node::net::Multiaddr;

    use super::*;
    use crate::description::settings::{Gossip, Settings};
    use crate::folder::configs::{self, follow_ports, save_config, wait_for_ports};
    use crate::folder::manifest::MANIFEST;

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

    fn config(network: &Network, index: NodeId) -> Config {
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
        manifest::save(&new, &network.dir().join(PENDING)).expect("a writable directory");
        save_config(&network.config_path(NodeId(0)), &new.node_config(NodeId(0)))
            .expect("a writable directory");
        let mut reopened =
            Network::open(network.dir(), Path::new("unused")).expect("the network exists");
        assert_eq!(reopened.description, network.description, "the change is not complete");
        change::complete_change(&mut reopened).expect("the change can be completed");
        assert_eq!(reopened.description, new);
        assert!(
            (0..3)
                .map(NodeId)
                .all(|index| config(&reopened, index).network.gossip == GossipKind::Mesh)
        );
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
        tokio::join!(wait_for_ports(&network, &[NodeId(0), NodeId(1)]), release);
        assert_eq!(replace_used_ports(&mut network).expect("all ports are free"), [""; 0]);
    }

    #[test]
    fn ports_that_another_program_took_are_replaced() {
        let (_base, mut network) = network();
        let old = network.description.clone();
        let taken = old.nodes[NodeId(1)].port;
        let _program = TcpListener::bind((Ipv4Addr::LOCALHOST, taken)).expect("the port is free");
        assert!(
            replace_used_ports(&mut network)
                .expect("other ports are free")
                .contains(&"peer2".to_owned())
        );
        let new = network.description.nodes[NodeId(1)].port;
        assert!(old.nodes.ports().all(|port| port != new), "{new} belonged to a peer");
        assert_eq!(
            network.description.nodes[NodeId(1)].api_port,
            old.nodes[NodeId(1)].api_port,
            "the API's port is free"
        );
        assert!(config(&network, NodeId(1)).listen[0].to_string().ends_with(&format!("/{new}")));
        let known = config(&network, NodeId(0))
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
        let before = config(&network, NodeId(0));
        follow_ports(&network).expect("nothing has changed");
        assert_eq!(config(&network, NodeId(0)), before);
        let mut description = network.description.clone();
        description.nodes[NodeId(1)].port = 1_111;
        description.nodes[NodeId(1)].api_port = 2_222;
        manifest::save(&description, &network.dir().join(MANIFEST)).expect("a writable directory");
        let parse = |text: &str| text.parse::<Multiaddr>().expect("a valid address");
        let at_home = format!("/ip4/192.0.2.1/tcp/5/p2p/{}", description.nodes[NodeId(1)].peer_id);
        let mut edited = config(&network, NodeId(0));
        edited.bootstrap.push(parse(&at_home));
        edited.overlays.index = before.bootstrap.iter().take(1).cloned().collect();
        save_config(&network.config_path(NodeId(0)), &edited).expect("a writable directory");
        let mut edited = config(&network, NodeId(1));
        edited.listen = vec![
            parse(&edited.listen[0].to_string().replace("127.0.0.1", "0.0.0.0")),
            parse("/ip4/127.0.0.1/tcp/7"),
        ];
        save_config(&network.config_path(NodeId(1)), &edited).expect("a writable directory");

        let network =
            Network::open(network.dir(), Path::new("unused")).expect("the network exists");
        configs::follow_ports(&network).expect("a writable directory");
        let first = config(&network, NodeId(0));
        let second = config(&network, NodeId(1));
        let listen: Vec<String> = second.listen.iter().map(ToString::to_string).collect();
        assert_eq!((listen[0].as_str(), second.api.port()), ("/ip4/0.0.0.0/tcp/1111", 2_222));
        assert_eq!(listen[1..], ["/ip4/127.0.0.1/tcp/7"]);
        let of_second = |list: &[Multiaddr]| {
            let texts = list.iter().map(ToString::to_string);
            texts
                .filter(|text| text.ends_with(&description.nodes[NodeId(1)].peer_id))
                .collect::<Vec<_>>()
        };
        let present: Vec<String> = description.nodes[NodeId(1)]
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
        let mut edited = config(&network, NodeId(1));
        edited.mining.as_mut().expect("the peer mines").hash_rate = 9;
        save_config(&network.config_path(NodeId(1)), &edited).expect("a writable directory");
        let new = with_mesh(&network);
        reconfigure(&mut network, new).expect("the gossip protocol can change");
        assert_eq!(config(&network, NodeId(1)).mining.map(|mining| mining.hash_rate), Some(9));
        let mut faster = network.description.clone();
        faster.deployment.hash_rate = 7_000;
        reconfigure(&mut network, faster).expect("the hash rate can change");
        assert_eq!(config(&network, NodeId(1)).mining.map(|mining| mining.hash_rate), Some(7_000));
        let reopened =
            Network::open(network.dir(), Path::new("unused")).expect("the network exists");
        assert_eq!(reopened.description, network.description);
    }
}
