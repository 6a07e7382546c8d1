//! Applies reloaded files to the running network.

use std::collections::{BTreeMap, BTreeSet};

use libp2p::{Multiaddr, PeerId};
use tokio::time::Instant;

use super::behaviour::limits;
use super::peer_discovery::Bootstrap;
use super::task::Task;
use super::{NetEvent, Route};

/// What can change while the network runs.
#[derive(Debug)]
pub struct NetUpdate {
    /// The peers to dial while none is connected.
    pub bootstrap: Vec<Multiaddr>,
    /// The maximum number of connections. Those that are open stay.
    pub connections_max: usize,
    /// The present and removed nodes of the devnet.
    pub members: BTreeSet<PeerId>,
    /// The nodes that have left the devnet. They are not dialled, but their connections stay.
    pub removed: BTreeSet<PeerId>,
    /// The route to each peer of an emulated network.
    pub routes: BTreeMap<PeerId, Route>,
}

impl Task {
    pub(super) fn on_update(&mut self, update: NetUpdate) {
        let NetUpdate { bootstrap, connections_max, members, removed, routes } = update;
        self.links.set_routes(members, routes);
        self.config.connections_max = connections_max;
        let behaviour = self.swarm.behaviour_mut();
        *behaviour.limits.limits_mut() = limits(connections_max);
        for peer in &removed {
            self.cut_off_peers.remove(peer);
            behaviour.kad.remove_peer(peer);
            if let Some(public) = behaviour.kad_public.as_mut() {
                public.remove_peer(peer);
            }
        }
        behaviour.guard.removed = removed;
        // A new member has counted as external until now.
        self.dial_repaired();
        if bootstrap != self.config.bootstrap {
            self.replace_bootstrap(bootstrap);
        }
    }

    fn replace_bootstrap(&mut self, addresses: Vec<Multiaddr>) {
        let new = Bootstrap::new(&addresses, self.local, Instant::now());
        let old = std::mem::replace(&mut self.bootstrap, new);
        self.config.bootstrap = addresses;
        for (peer, addresses) in self.bootstrap.with_peer_id().clone() {
            if old.with_peer_id().get(&peer) == Some(&addresses) {
                continue;
            }
            // Without discovery, these peers are the node's links, however many it has already.
            if !self.config.discover {
                self.dial(peer, addresses.clone());
            }
            self.event_queue.push(NetEvent::Discovered { peer, addresses, is_hearsay: false });
        }
    }
}
