//! Gossipsub behind the injected faults that lose received messages.
//!
//! A message is dropped before gossipsub sees it. Dropped any later, it would count as seen, and
//! the copies from all other peers would be lost with it.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::task::{Context, Poll};

use libp2p::core::Endpoint;
use libp2p::core::transport::PortUse;
use libp2p::swarm::{
    ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent,
    THandlerOutEvent, ToSwarm,
};
use libp2p::{Multiaddr, PeerId, gossipsub};

use super::behaviour::Gossipsub;
use super::shape::Links;

type HandlerEvent = THandlerOutEvent<Gossipsub>;

/// The behaviour. Subscriptions and control messages are never lost, because gossipsub does not
/// repeat them, and the fault would then outlast its repair.
pub(super) struct LossyGossip {
    inner: Gossipsub,
    links: Arc<Links>,
}

impl LossyGossip {
    pub(super) const fn new(inner: Gossipsub, links: Arc<Links>) -> Self {
        Self { inner, links }
    }
}

impl Deref for LossyGossip {
    type Target = Gossipsub;

    fn deref(&self) -> &Gossipsub {
        &self.inner
    }
}

impl DerefMut for LossyGossip {
    fn deref_mut(&mut self) -> &mut Gossipsub {
        &mut self.inner
    }
}

impl NetworkBehaviour for LossyGossip {
    type ConnectionHandler = THandler<Gossipsub>;
    type ToSwarm = gossipsub::Event;

    fn handle_established_inbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.inner.handle_established_inbound_connection(id, peer, local, remote)
    }

    fn handle_established_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        remote: &Multiaddr,
        role: Endpoint,
        port: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.inner.handle_established_outbound_connection(id, peer, remote, role, port)
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        self.inner.on_swarm_event(event);
    }

    fn on_connection_handler_event(
        &mut self,
        peer: PeerId,
        id: ConnectionId,
        mut event: THandlerOutEvent<Self>,
    ) {
        if let HandlerEvent::Message { rpc, .. } = &mut event {
            rpc.messages.retain(|_| !self.links.draw_received_gossip_loss(&peer));
        }
        self.inner.on_connection_handler_event(peer, id, event);
    }

    fn poll(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<ToSwarm<gossipsub::Event, THandlerInEvent<Self>>> {
        self.inner.poll(cx)
    }
}
