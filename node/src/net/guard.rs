//! Refuses connections that would bypass injected faults: all connections with peers that are cut
//! off, and QUIC connections with peers whose link has faults. It also refuses dials of nodes that
//! have left the devnet.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use libp2p::core::Endpoint;
use libp2p::core::transport::PortUse;
use libp2p::swarm::{
    ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent,
    THandlerOutEvent, ToSwarm, dummy,
};
use libp2p::{Multiaddr, PeerId};

use super::shape::Links;

/// The behaviour that refuses connections that would bypass injected faults. It emits no events.
pub(super) struct Guard {
    links: Arc<Links>,
    /// The nodes that have left. Stored contacts and the tables of other nodes still name them.
    pub(super) removed: BTreeSet<PeerId>,
}

#[derive(Debug, thiserror::Error)]
enum Denied {
    #[error("the link is cut by an injected fault")]
    Cut,
    #[error("the link has injected faults, which QUIC does not support")]
    Quic,
    #[error("the node was removed from the network")]
    Removed,
}

impl Guard {
    pub(super) const fn new(links: Arc<Links>) -> Self {
        Self { links, removed: BTreeSet::new() }
    }

    fn admit(
        &self,
        peer: &PeerId,
        address: &Multiaddr,
    ) -> Result<dummy::ConnectionHandler, ConnectionDenied> {
        if self.links.is_cut(peer) {
            return Err(ConnectionDenied::new(Denied::Cut));
        }
        if self.links.bypasses_faults(peer, address) {
            return Err(ConnectionDenied::new(Denied::Quic));
        }
        Ok(dummy::ConnectionHandler)
    }
}

impl NetworkBehaviour for Guard {
    type ConnectionHandler = dummy::ConnectionHandler;
    type ToSwarm = Infallible;

    fn handle_pending_outbound_connection(
        &mut self,
        _: ConnectionId,
        peer: Option<PeerId>,
        _: &[Multiaddr],
        _: Endpoint,
    ) -> Result<Vec<Multiaddr>, ConnectionDenied> {
        match peer {
            Some(peer) if self.links.is_cut(&peer) => Err(ConnectionDenied::new(Denied::Cut)),
            Some(peer) if self.removed.contains(&peer) => {
                Err(ConnectionDenied::new(Denied::Removed))
            }
            Some(_) | None => Ok(Vec::new()),
        }
    }

    fn handle_established_inbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.admit(&peer, remote)
    }

    fn handle_established_outbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        remote: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.admit(&peer, remote)
    }

    fn on_swarm_event(&mut self, _: FromSwarm<'_>) {}

    fn on_connection_handler_event(
        &mut self,
        _: PeerId,
        _: ConnectionId,
        event: THandlerOutEvent<Self>,
    ) {
        match event {}
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        Poll::Pending
    }
}
