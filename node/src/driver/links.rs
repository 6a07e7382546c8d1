//! Tells the protocols which connections are links. In a devnet with a topology, those that
//! overlays open to other nodes are not, as in the simulator.

use synod_consensus::Command as ReplicaCommand;
use synod_dht::gossip;
use synod_dht::neighbours::Command as NeighboursCommand;
use synod_ledger::PublicKey;
use synod_machine::{Input, PeerId as Handle};
use synod_peer::observation::Observation;
use synod_peer::{Command, Message};

use super::{Driver, peer_table};
use crate::FixedLinks;
use crate::api::types::ConnectionRole;
use crate::net::{Multiaddr, PeerId};

impl Driver {
    /// Whether a connection to this peer is a link.
    pub(super) fn is_link(&self, peer: &PeerId) -> bool {
        !self.parts.topology.unlinked.contains(peer)
    }

    /// What a connection to this peer carries.
    pub(super) fn role_of(&self, peer: &PeerId) -> ConnectionRole {
        if !self.is_link(peer) {
            ConnectionRole::Overlay
        } else if self.parts.info.faults.cut.contains(peer) {
            ConnectionRole::Cut
        } else {
            ConnectionRole::Link
        }
    }

    /// Whether a message is for the protocols. Only overlays and their broadcasts need no link.
    pub(super) fn is_heard(&self, from: &PeerId, message: &Message) -> bool {
        self.is_link(from)
            || matches!(
                message,
                Message::Discovery(_) | Message::Gossip(gossip::Message::Cast { .. })
            )
    }

    /// A link has opened. `addresses` are those at which the peer is known to listen.
    pub(super) fn on_link_up(&mut self, peer: PeerId, handle: Handle, addresses: &[Multiaddr]) {
        self.command_with_contact(peer, addresses, NeighboursCommand::Connected);
        self.step(Input::PeerUp(handle));
        if let Some(identity) = peer_table::identity_of(&peer) {
            let key = PublicKey(identity.0);
            self.command(Command::Replica(ReplicaCommand::Authenticated { peer: handle, key }));
        }
        self.observe(|| Observation::Connection { peer: peer.to_string(), up: true });
    }

    /// A link has closed. `handle` is `None` if the protocols have not heard of it.
    pub(super) fn on_link_down(&mut self, peer: PeerId, handle: Option<Handle>) {
        self.command_with_identity(peer, NeighboursCommand::Disconnected);
        if let Some(handle) = handle {
            self.step(Input::PeerDown(handle));
        }
        self.observe(|| Observation::Connection { peer: peer.to_string(), up: false });
    }

    /// Nodes were added or removed. One that has connected before this node heard of it has counted
    /// as external so far.
    pub(super) fn set_topology(&mut self, new: FixedLinks) {
        self.dialler.keep(&new.neighbours);
        let old = std::mem::replace(&mut self.parts.topology, new.clone());
        for &peer in old.unlinked.symmetric_difference(&new.unlinked) {
            let Some(handle) = self.peer_table.connected_handle(&peer) else { continue };
            if self.is_link(&peer) {
                self.on_link_up(peer, handle, &[]);
            } else {
                self.on_link_down(peer, Some(handle));
            }
        }
    }
}
