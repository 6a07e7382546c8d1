//! Announces gossip subscriptions again when one of several connections to a peer has closed.
//!
//! Gossipsub 0.50.1 announces them on the first connection to a peer only. If two nodes dial each
//! other at the same time, that may be the connection that closes, and the announcement is lost
//! with it. The nodes would then be connected, and neither would send gossip to the other.

use libp2p::PeerId;
use libp2p::core::ConnectedPoint;
use libp2p::swarm::behaviour::ConnectionEstablished;
use libp2p::swarm::{FromSwarm, NetworkBehaviour as _};

use super::task::Task;

impl Task {
    /// Tells gossipsub that the remaining connection to the peer is the first. It then sends its
    /// subscriptions, and changes nothing else.
    pub(super) fn announce_subscriptions(&mut self, peer: PeerId) {
        let open = self.peers.connections.iter().filter(|(_, connection)| connection.peer == peer);
        let Some((id, connection)) =
            open.min_by_key(|(_, connection)| connection.closing_since.is_some())
        else {
            return;
        };
        // Gossipsub only reads the remote address.
        let local_addr = connection.address.clone();
        let send_back_addr = connection.address.clone();
        let event = FromSwarm::ConnectionEstablished(ConnectionEstablished {
            peer_id: peer,
            connection_id: *id,
            endpoint: &ConnectedPoint::Listener { local_addr, send_back_addr },
            failed_addresses: &[],
            other_established: 0,
        });
        self.swarm.behaviour_mut().gossipsub.on_swarm_event(event);
    }
}
