//! Checks before an attack: that it stays on the network's machines, and that the network meets its
//! preconditions.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use synod_node::api::types::ConnectionRole;
use synod_node::config::Config;

use super::{AttackedNetwork, POLL};
use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::create::ip_of;
use crate::poll::Poll;

/// The time limit for nodes to notice that a peer has ended.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The time limit for nodes that have just started to find each other.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

impl AttackedNetwork {
    /// Refuses a network in which a node listens on or bootstraps from an address that is neither
    /// loopback nor one of its machines.
    pub(super) fn check_addresses(&self) -> Result<(), LocalnetError> {
        let machines =
            self.network.nodes().values().map(|it| Some(it.ip())).collect::<BTreeSet<_>>();
        let is_foreign =
            |address: &&_| !is_loopback(address) && !machines.contains(&ip_of(address));
        for index in self.network.indices() {
            let config = Config::load(&self.network.config_path(index))?;
            let addresses = config.listen.iter().chain(&config.bootstrap);
            if let Some(address) = addresses.into_iter().find(is_foreign) {
                let peer = self.network.nodes()[index].name.clone();
                return Err(LocalnetError::NotLoopback { peer, address: address.to_string() });
            }
        }
        Ok(())
    }

    /// Refuses a node that is connected to a peer outside this network, so that the attack cannot
    /// spread. Takes the node's network index, because light clients have no number in an attack.
    pub(crate) async fn check_links(&self, index: NodeId) -> Result<(), LocalnetError> {
        let peer = self.network.nodes()[index].name.as_str();
        let poll = Poll::within(DISCONNECT_TIMEOUT).every(POLL);
        loop {
            let links = self
                .network
                .client(index)
                .peers()
                .await
                .map_err(|error| LocalnetError::api(peer, error))?;
            // A machine may dial from any of its addresses, so on a network that spans machines
            // only the peer ids are checked.
            if !self.network.spans_machines()
                && let Some(link) =
                    links.iter().find(|link| !link.address.parse().is_ok_and(|at| is_loopback(&at)))
            {
                return Err(LocalnetError::NotLoopback {
                    peer: peer.to_owned(),
                    address: link.address.clone(),
                });
            }
            let is_known =
                |id: &String| self.network.nodes().values().any(|entry| entry.peer_id == *id);
            let Some(unknown_peer) =
                links.iter().map(|link| &link.peer_id).find(|id| !is_known(id))
            else {
                return Ok(());
            };
            // The attacker's node of a previous attack may still be listed although it has ended.
            if !poll.again().await {
                let message = format!(
                    "{peer} is connected to {unknown_peer}, which is not part of this network; \
                     stop that node first"
                );
                return Err(LocalnetError::InvalidRequest { message });
            }
        }
    }

    /// Refuses a network whose total hash rate is 0, because an attacker cannot have a share of it.
    pub(crate) fn check_miners(&self) -> Result<(), LocalnetError> {
        if self.network.description().total_hash_rate() > 0 {
            return Ok(());
        }
        let message = "this network has no miners; give a node a `--hash-rate` above 0 with \
                       `synod node set`";
        Err(LocalnetError::InvalidRequest { message: message.to_owned() })
    }

    /// Refuses a network with blocks on demand if the attack would wait in vain: because it adds a
    /// miner (`adds_miner`), or waits for validators. Other attacks proceed with the blocks that
    /// stakers or `synod mine` make.
    pub(crate) fn check_makes_blocks(&self, adds_miner: bool) -> Result<(), LocalnetError> {
        let description = self.network.description();
        let has_validators = !self.network.validators().is_empty();
        let occasion = if description.mines_on_demand() && (adds_miner || has_validators) {
            "`synod mine`"
        } else if description.is_on_demand() && adds_miner {
            "transactions"
        } else {
            return Ok(());
        };
        let mut message = format!(
            "this network makes blocks only for {occasion}, so the attack would wait in vain; \
             first run `synod switch --mine continuous`"
        );
        if !has_validators {
            message += ", or reverse a payment here with `synod reorg`";
        }
        Err(LocalnetError::NoTimedBlocks { message })
    }

    /// Refuses a network with Byzantine nodes: their behaviour would distort the results.
    pub(crate) fn check_honest(&self) -> Result<(), LocalnetError> {
        let mut nodes = self.network.nodes().values();
        let Some((peer, behaviour)) = nodes.find_map(|it| Some((&it.name, it.adversary.as_ref()?)))
        else {
            return Ok(());
        };
        let message = format!(
            "{peer} of this network is already Byzantine ({behaviour}); attack a network with \
             honest nodes only"
        );
        Err(LocalnetError::InvalidRequest { message })
    }

    /// Checks that these nodes are still connected to each other when all other nodes are cut off.
    /// Waits for connections that are still being made.
    pub(crate) async fn check_connected(&self, numbers: &[usize]) -> Result<(), LocalnetError> {
        let poll = Poll::within(CONNECT_TIMEOUT).every(POLL);
        while !self.are_connected(numbers).await? {
            if !poll.again().await {
                let names: Vec<&str> = numbers.iter().map(|&number| self.name(number)).collect();
                let message = format!(
                    "{} are connected to each other only through other nodes; attack a smaller \
                     network, or one with more links",
                    names.join(", ")
                );
                return Err(LocalnetError::InvalidRequest { message });
            }
        }
        Ok(())
    }

    async fn are_connected(&self, numbers: &[usize]) -> Result<bool, LocalnetError> {
        let mut links = BTreeMap::new();
        for &number in numbers {
            let peers = self
                .client(number)
                .peers()
                .await
                .map_err(|error| LocalnetError::api(self.name(number), error))?;
            links.insert(
                self.peer_id(number),
                peers
                    .into_iter()
                    .filter(|peer| peer.role != ConnectionRole::Overlay)
                    .map(|peer| peer.peer_id)
                    .collect::<Vec<String>>(),
            );
        }
        let mut reached: BTreeSet<&String> = links.keys().take(1).collect();
        let mut queue: Vec<&String> = reached.iter().copied().collect();
        while let Some(peer) = queue.pop() {
            let neighbours = links[peer]
                .iter()
                .filter_map(|other| links.get_key_value(other))
                .map(|(other, _)| other);
            queue.extend(neighbours.filter(|other| reached.insert(other)));
        }
        Ok(reached.len() == links.len())
    }
}

fn is_loopback(address: &synod_node::net::Multiaddr) -> bool {
    ip_of(address).is_some_and(|ip| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_of_this_machine_are_loopback() {
        let table = [
            ("/ip4/127.0.0.1/tcp/4001", true),
            ("/ip4/127.9.9.9/udp/4001/quic-v1", true),
            ("/ip6/::1/tcp/4001", true),
            ("/ip4/0.0.0.0/tcp/4001", false),
            ("/ip4/192.168.0.1/tcp/4001", false),
            ("/ip6/fe80::1/tcp/4001", false),
            ("/dns4/localhost/tcp/4001", false),
        ];
        for (text, expected) in table {
            assert_eq!(
                is_loopback(&text.parse().expect("the table contains valid addresses")),
                expected,
                "{text}"
            );
        }
    }
}
