//! libp2p's Kademlia without its automatic bootstrap, and without waits for lost requests.
//!
//! Whenever a node that knows fewer than twenty peers learns of another one, libp2p looks up a key
//! for each bucket, and has no setting against that. When a network starts, every node would
//! connect to all others, several times over. The network task finds peers by its own, narrower
//! lookups.
//!
//! If two nodes dial each other at once, one of their connections is closed. libp2p overlooks the
//! requests that are lost with it, so their lookups would wait until they time out. They are sent
//! again on the remaining connection. libp2p's statistics do not count these repeats. A lost
//! `AddProvider` has no answer and is not repeated: it waits for the record's next publication.

use std::collections::{HashMap, HashSet, VecDeque};
use std::ops::{Deref, DerefMut};
use std::task::{Context, Poll, ready};

use libp2p::core::Endpoint;
use libp2p::core::transport::PortUse;
use libp2p::swarm::{
    ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, NotifyHandler, THandler,
    THandlerInEvent, THandlerOutEvent, ToSwarm,
};
use libp2p::{Multiaddr, PeerId, kad};

use super::provider_store::ProviderStore;

type Inner = kad::Behaviour<ProviderStore>;
type Request = THandlerInEvent<Inner>;

/// The behaviour. It ends each lookup of a bootstrap after its first requests.
pub(super) struct Kademlia {
    inner: Inner,
    /// The peers that each open lookup may have asked. A dialled peer counts for all of them.
    asked: HashMap<kad::QueryId, HashSet<PeerId>>,
    /// The requests of open lookups that must be sent again. Each poll takes one.
    repeats: VecDeque<(PeerId, Request)>,
}

impl Kademlia {
    pub(super) fn new(inner: Inner) -> Self {
        Self { inner, asked: HashMap::new(), repeats: VecDeque::new() }
    }

    fn note(&mut self, action: &ToSwarm<kad::Event, Request>) {
        match action {
            ToSwarm::NotifyHandler {
                peer_id,
                event:
                    Request::FindNodeReq { query_id, .. } | Request::GetProvidersReq { query_id, .. },
                ..
            } => _ = self.asked.entry(*query_id).or_default().insert(*peer_id),
            // libp2p hands the request to the new connection unseen, so it may be any lookup's.
            ToSwarm::Dial { opts } => {
                for query in self.inner.iter_queries() {
                    self.asked.entry(query.id()).or_default().extend(opts.get_peer_id());
                }
            }
            ToSwarm::GenerateEvent(kad::Event::OutboundQueryProgressed { step, .. })
                if step.last =>
            {
                self.asked.retain(|id, _| self.inner.query(id).is_some());
            }
            _ => {}
        }
    }

    fn ask_again(&mut self, peer: PeerId) {
        let lookups = self.asked.iter().filter(|(_, peers)| peers.contains(&peer));
        let requests = lookups.filter_map(|(id, _)| request_of(&self.inner.query(id)?));
        self.repeats.extend(requests.map(|request| (peer, request)));
    }
}

/// What a lookup asks each peer, if it waits for answers. Nodes neither put nor get plain records.
fn request_of(query: &kad::QueryRef<'_>) -> Option<Request> {
    let query_id = query.id();
    match query.info() {
        kad::QueryInfo::AddProvider {
            key, phase: kad::AddProviderPhase::GetClosestPeers, ..
        } => Some(Request::FindNodeReq { key: key.to_vec(), query_id }),
        kad::QueryInfo::GetClosestPeers { key, .. } => {
            Some(Request::FindNodeReq { key: key.clone(), query_id })
        }
        kad::QueryInfo::GetProviders { key, .. } => {
            Some(Request::GetProvidersReq { key: key.clone(), query_id })
        }
        kad::QueryInfo::AddProvider { .. }
        | kad::QueryInfo::Bootstrap { .. }
        | kad::QueryInfo::GetRecord { .. }
        | kad::QueryInfo::PutRecord { .. } => None,
    }
}

impl Deref for Kademlia {
    type Target = Inner;

    fn deref(&self) -> &Inner {
        &self.inner
    }
}

impl DerefMut for Kademlia {
    fn deref_mut(&mut self) -> &mut Inner {
        &mut self.inner
    }
}

impl NetworkBehaviour for Kademlia {
    type ConnectionHandler = THandler<Inner>;
    type ToSwarm = kad::Event;

    fn handle_pending_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: Option<PeerId>,
        addresses: &[Multiaddr],
        role: Endpoint,
    ) -> Result<Vec<Multiaddr>, ConnectionDenied> {
        self.inner.handle_pending_outbound_connection(id, peer, addresses, role)
    }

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
        if let FromSwarm::ConnectionClosed(closed) = event
            && closed.remaining_established > 0
        {
            self.ask_again(closed.peer_id);
        }
    }

    fn on_connection_handler_event(
        &mut self,
        peer: PeerId,
        id: ConnectionId,
        event: THandlerOutEvent<Self>,
    ) {
        self.inner.on_connection_handler_event(peer, id, event);
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ToSwarm<kad::Event, THandlerInEvent<Self>>> {
        if let Some((peer_id, event)) = self.repeats.pop_front() {
            let handler = NotifyHandler::Any;
            return Poll::Ready(ToSwarm::NotifyHandler { peer_id, handler, event });
        }
        let bootstraps = self
            .inner
            .iter_queries_mut()
            .filter(|query| matches!(query.info(), kad::QueryInfo::Bootstrap { .. }));
        bootstraps.for_each(|mut query| query.finish());
        let action = ready!(self.inner.poll(cx));
        self.note(&action);
        Poll::Ready(action)
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use libp2p::core::ConnectedPoint;
    use libp2p::swarm::behaviour::{ConnectionClosed, ConnectionEstablished};

    use super::*;

    /// The requests that the behaviour sends now, as sorted text: `Request` lacks `PartialEq`.
    fn requests(kad: &mut Kademlia) -> Vec<String> {
        let mut requests = Vec::new();
        while let Poll::Ready(action) = kad.poll(&mut Context::from_waker(Waker::noop())) {
            if let ToSwarm::NotifyHandler { peer_id, event, .. } = action {
                requests.push(format!("{peer_id} {event:?}"));
            }
        }
        requests.sort();
        requests
    }

    fn address() -> Multiaddr {
        "/ip4/127.0.0.1/tcp/1".parse().expect("an address")
    }

    fn endpoint() -> ConnectedPoint {
        ConnectedPoint::Listener { local_addr: address(), send_back_addr: address() }
    }

    fn knowing(peer: PeerId) -> Kademlia {
        let local = PeerId::random();
        let mut kad = Kademlia::new(Inner::new(local, ProviderStore::new(&local)));
        kad.add_address(&peer, address());
        // Otherwise, a timer would begin the bootstrap in the middle of the test.
        kad.bootstrap().expect("a peer is known");
        requests(&mut kad);
        kad
    }

    fn connect_twice(kad: &mut Kademlia, peer_id: PeerId) {
        for other_established in [0, 1] {
            kad.on_swarm_event(FromSwarm::ConnectionEstablished(ConnectionEstablished {
                peer_id,
                connection_id: ConnectionId::new_unchecked(other_established),
                endpoint: &endpoint(),
                failed_addresses: &[],
                other_established,
            }));
        }
    }

    fn close(kad: &mut Kademlia, peer_id: PeerId, remaining_established: usize) {
        kad.on_swarm_event(FromSwarm::ConnectionClosed(ConnectionClosed {
            peer_id,
            connection_id: ConnectionId::new_unchecked(remaining_established),
            endpoint: &endpoint(),
            cause: None,
            remaining_established,
        }));
    }

    #[test]
    fn open_requests_are_repeated_if_one_of_two_connections_closes() {
        let peer = PeerId::random();
        let mut kad = knowing(peer);
        connect_twice(&mut kad, peer);
        kad.get_closest_peers(vec![1; 32]);
        kad.get_providers(kad::RecordKey::new(&[2; 32]));
        kad.start_providing(kad::RecordKey::new(&[3; 32])).expect("the store has room");
        let sent = requests(&mut kad);
        assert_eq!(sent.len(), 3);

        let stranger = PeerId::random();
        for (peer, remaining, expected) in
            [(stranger, 1, Vec::new()), (peer, 1, sent), (peer, 0, Vec::new())]
        {
            close(&mut kad, peer, remaining);
            assert_eq!(requests(&mut kad), expected, "{remaining} remain");
        }
        assert!(kad.asked.is_empty(), "the lookups have ended");
    }

    #[test]
    fn a_request_that_waited_for_a_dial_is_repeated_too() {
        let peer = PeerId::random();
        let mut kad = knowing(peer);
        kad.get_closest_peers(vec![1; 32]);
        assert!(requests(&mut kad).is_empty(), "there is no connection yet");
        connect_twice(&mut kad, peer);
        close(&mut kad, peer, 1);
        assert_eq!(requests(&mut kad).len(), 1);
    }
}
