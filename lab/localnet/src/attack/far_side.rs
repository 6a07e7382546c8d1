//! The other side of a partition with twins.
//!
//! Both copies of a validator have one peer id, so no cut by ids can tell them apart. The far side
//! moves instead: its honest nodes restart on other ports, beside the second copies, and know no
//! address but each other's. To the rest of the network they are down.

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
use crate::snapshot;

/// The time limit for nodes to come back.
const RESTART_TIMEOUT: Duration = Duration::from_secs(60);

/// The nodes of the far side. Dropping it ends their processes.
#[derive(Default)]
pub(super) struct FarSide {
    /// The honest nodes that have left their places.
    moved: Vec<NodeId>,
    /// They are dropped before their folder.
    nodes: Vec<StandaloneNode>,
    folder: Option<NodeFolder>,
}

impl FarSide {
    /// Moves the `honest` nodes, with their stores and APIs, and starts a copy of each colluder
    /// beside them.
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
                // A key without its store would not vote.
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

    /// Ends the second copies, and starts the honest nodes in their old places. They end with this
    /// process if `is_attached`. Without a split, it does nothing.
    pub(super) async fn rejoin(
        &mut self,
        network: &mut Network,
        is_attached: bool,
    ) -> Result<(), LocalnetError> {
        // The honest nodes come first. Their API shows a block a moment before it is on disk.
        self.nodes.truncate(self.moved.len());
        join_all(self.nodes.drain(..).map(|node| node.stop(STOP_GRACE))).await;
        self.folder = None;
        // A split that was interrupted may have left some on their way down.
        network.stop(&self.moved, STOP_GRACE).await?;
        configs::wait_for_ports(network, &self.moved).await;
        let mut started = Ok(());
        for &index in &self.moved {
            // The addresses of the far side lead nowhere now, and would only cost some dials.
            let _ = stores::forget_contacts(network, index, network.data_path(index).join(STORE));
            if network.state(index) == PeerState::Stopped {
                started = started.and(network.start(index, is_attached));
            }
        }
        started?;
        restart::wait_ready(network, &self.moved, RESTART_TIMEOUT, |_| {}).await?;
        self.moved.clear();
        Ok(())
    }
}
