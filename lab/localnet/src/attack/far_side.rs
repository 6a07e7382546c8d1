//! The far side of a partition in an attack with twins.
//!
//! Both copies of a validator have the same peer id, so a partition by peer ids cannot separate
//! them. Instead, the honest nodes of the far side restart on other ports, together with the second
//! copies, and these nodes know only each other's addresses. To the rest of the network they are
//! down.

use std::time::Duration;

use futures::future::{join_all, try_join_all};
use synod_node::config::{Config, NetworkConfig, OverlaysConfig};

use crate::attack::attacker_node::NodeFolder;
use crate::control::restart;
use crate::description::{self, DATA, Node, NodeId};
use crate::error::LocalnetError;
use crate::folder::names::{CONFIG, STORE};
use crate::folder::{configs, files, ports, stores};
use crate::network::Network;
use crate::process::standalone::StandaloneNode;
use crate::process::{PeerState, STOP_GRACE};
use crate::search::overlays;
use crate::snapshot;

/// The time limit for the moved nodes to restart on their original ports.
const RESTART_TIMEOUT: Duration = Duration::from_secs(60);

/// The nodes of the far side. Dropping it ends their processes.
#[derive(Default)]
pub(super) struct FarSide {
    /// The honest nodes that were moved to other ports.
    moved: Vec<NodeId>,
    /// The processes. Declared before `folder`, so that they end before their files are removed.
    nodes: Vec<StandaloneNode>,
    folder: Option<NodeFolder>,
}

impl FarSide {
    /// Restarts the `honest` nodes on other ports, keeping their stores and API addresses, and
    /// starts a copy of each colluder that connects to them.
    pub(super) async fn split(
        &mut self,
        network: &mut Network,
        honest: Vec<NodeId>,
        colluders: &[NodeId],
    ) -> Result<(), LocalnetError> {
        let folder = self.folder.insert(NodeFolder::of(network, "far")).path().to_owned();
        self.moved = honest;
        network.stop(&self.moved, STOP_GRACE).await?;
        let members = [&self.moved[..], colluders].concat();
        let ports = ports::free(members.len(), &network.nodes().ports().collect())?;
        let entry =
            |(index, port): (&NodeId, u16)| Node { port, ..network.nodes()[*index].clone() };
        let entries: Vec<Node> = members.iter().zip(ports).map(entry).collect();
        let transport = network.description().deployment.transport;
        configs::wait_for_ports(network, &self.moved).await;
        for (&index, entry) in members.iter().zip(&entries) {
            let own = folder.join(&entry.name);
            files::create_dir(&own)?;
            let mut config = Config::load(&network.config_path(index))?;
            if colluders.contains(&index) {
                // Copy the store too: a validator with a key but no store would not vote.
                config.data = own.join(DATA);
                config.api.set_port(0);
                snapshot::copy_peer(network, index, &config.data).await?;
            }
            stores::forget_contacts(network, index, config.data.join(STORE))?;
            let others = entries.iter().filter(|other| other.name != entry.name);
            config.bootstrap = others.flat_map(|other| other.addresses(transport)).collect();
            config.listen = description::listen_addresses(transport, entry.ip(), entry.port);
            config.network = NetworkConfig { discover: false, ..config.network };
            config.overlays = OverlaysConfig::default();
            configs::save_config(&own.join(CONFIG), &config)?;
            let node = StandaloneNode::start(network.program(), &own.join(CONFIG))?;
            self.nodes.push(node.with_data(config.data));
        }
        try_join_all(self.nodes.iter_mut().map(StandaloneNode::ready)).await.map(drop)
    }

    /// Stops the colluders' copies, and restarts the honest nodes on their original ports. If
    /// `is_attached`, the restarted nodes end with this process. Does nothing without a prior
    /// split.
    pub(super) async fn rejoin(
        &mut self,
        network: &mut Network,
        is_attached: bool,
    ) -> Result<(), LocalnetError> {
        // Kill the copies, which follow the honest nodes in the list. Stop the honest nodes
        // gracefully, because their API shows a block a moment before the block is on disk.
        self.nodes.truncate(self.moved.len());
        join_all(self.nodes.drain(..).map(|node| node.stop(STOP_GRACE))).await;
        self.folder = None;
        // After an interrupted split, some nodes may still be shutting down.
        network.stop(&self.moved, STOP_GRACE).await?;
        configs::wait_for_ports(network, &self.moved).await;
        let mut started = Ok(());
        for &index in &self.moved {
            // Forget the far side's addresses, which are now dead. If that fails, the node only
            // wastes a few dials.
            let _ = stores::forget_contacts(network, index, network.data_path(index).join(STORE));
            if network.state(index) == PeerState::Stopped {
                started = started.and(network.start(index, is_attached));
            }
        }
        started?;
        restart::wait_ready(network, &self.moved, RESTART_TIMEOUT, |_| {}).await?;
        overlays::wait_rejoined(network, &self.moved, RESTART_TIMEOUT).await;
        self.moved.clear();
        Ok(())
    }
}
