//! Handles events of the libp2p swarm.

use std::time::Duration;

use libp2p::core::ConnectedPoint;
use libp2p::gossipsub::{self, MessageAcceptance, MessageId};
use libp2p::metrics::Recorder as _;
use libp2p::swarm::{ConnectionDenied, ConnectionId, DialError, ListenError, SwarmEvent};
use libp2p::{Multiaddr, PeerId, StreamProtocol, connection_limits, identify, kad, ping};
use tokio::time::Instant;

use super::behaviour::{BehaviourEvent, messages_version};
use super::peers::{Connection, Kind, Refusal, is_dialable, printable_agent, usable_addresses};
use super::task::Task;
use super::transport::Event;
use super::{GossipRefusal, NetEvent};

impl Task {
    /// Handles one event.
    pub(super) fn on_swarm_event(&mut self, event: Event) {
        self.libp2p_metrics.record(&event);
        match event {
            SwarmEvent::Behaviour(event) => self.on_behaviour_event(event),
            SwarmEvent::ConnectionEstablished { peer_id, connection_id, endpoint, .. } => {
                self.on_established(peer_id, connection_id, &endpoint);
            }
            SwarmEvent::ConnectionClosed { connection_id, cause, .. } => {
                let cause = cause
                    .map_or_else(|| "the connection was closed".into(), |cause| cause.to_string());
                self.on_closed(connection_id, &cause);
            }
            SwarmEvent::OutgoingConnectionError { connection_id, peer_id, error } => {
                self.on_dial_error(connection_id, peer_id, &error);
            }
            SwarmEvent::IncomingConnectionError {
                error: ListenError::Denied { cause }, ..
            } if is_limit(&cause) => {
                self.metrics.refuse("connections_max");
            }
            SwarmEvent::NewListenAddr { address, .. } => {
                if self.config.kad_providers {
                    // Provider records carry a node's external addresses, and are useless without
                    // any.
                    self.swarm.add_external_address(address.clone());
                }
                self.event_queue.push(NetEvent::Listening(address));
            }
            SwarmEvent::ListenerClosed { addresses, reason, .. } => {
                tracing::warn!(?addresses, ?reason, "no longer listening");
            }
            SwarmEvent::ListenerError { error, .. } => tracing::warn!(%error, "a listener failed"),
            // libp2p's metrics count inbound failures. The enum is non-exhaustive.
            _ => {}
        }
    }

    fn on_behaviour_event(&mut self, event: BehaviourEvent) {
        match event {
            BehaviourEvent::Identify(event) => {
                self.libp2p_metrics.record(&event);
                self.on_identify(event);
            }
            BehaviourEvent::Ping(event) => {
                self.libp2p_metrics.record(&event);
                self.on_ping(event);
            }
            BehaviourEvent::Kad(event) => {
                self.libp2p_metrics.record(&event);
                self.on_kad(event);
            }
            BehaviourEvent::Gossipsub(event) => {
                self.libp2p_metrics.record(&event);
                self.on_gossip(event);
            }
            // The public Kademlia only answers strangers.
            BehaviourEvent::KadPublic(_) | BehaviourEvent::Streams(()) => {}
            BehaviourEvent::Bans(never)
            | BehaviourEvent::Guard(never)
            | BehaviourEvent::Limits(never)
            | BehaviourEvent::Memory(never) => match never {},
        }
    }

    fn on_established(&mut self, peer: PeerId, id: ConnectionId, point: &ConnectedPoint) {
        let is_requested = self.requested_dials.remove(&id) || self.requested_peers.contains(&peer);
        let link = self.links.bind(&peer, point);
        let mut connection = Connection::new(peer, point, link);
        let is_persistent =
            is_requested || self.peers.peers.get(&peer).is_some_and(|known| known.is_persistent);
        // The next lookups for provider records are likely to need the connection again, so it
        // stays until it is idle.
        if connection.outbound && !is_persistent && !self.config.kad_providers {
            connection.close_at = Some(Instant::now() + LOOKUP_CONNECTION_TIMEOUT);
        }
        self.peers.add(id, connection, is_requested);
        for id in self.peers.redundant(&self.local, &peer) {
            self.close(id);
        }
        // The peer may have been identified on another connection.
        self.begin_session(&peer);
    }

    fn on_closed(&mut self, id: ConnectionId, cause: &str) {
        let Some(peer) = self.peers.connections.get(&id).map(|connection| connection.peer) else {
            return;
        };
        let mut addresses = self
            .peers
            .peers
            .get(&peer)
            .map(|known| known.listen_addresses.clone())
            .unwrap_or_default();
        let was_up = self.peers.is_up(&peer);
        let Some(connection) = self.peers.remove(id) else { return };
        if self.peers.peers.get(&peer).is_some_and(|known| known.connections > 0) {
            self.announce_subscriptions(peer);
            return;
        }
        // A peer at its limit closes the connection after the handshake, without a word.
        self.report_dial_end(&peer, cause, !self.links.is_cut(&peer));
        if connection.outbound {
            addresses.push(connection.address.clone());
        }
        if was_up && self.links.is_cut(&peer) {
            self.cut_off_peers.insert(peer, addresses);
            self.publishers.each(|it| it.on_lost(Instant::now(), peer));
        } else if was_up && self.links.bypasses_faults(&peer, &connection.address) {
            // The QUIC connection was closed because of new faults. Dial by TCP instead.
            self.dial(peer, addresses);
        }
    }

    fn on_dial_error(&mut self, id: ConnectionId, peer: Option<PeerId>, error: &DialError) {
        self.requested_dials.remove(&id);
        tracing::debug!(?peer, %error, "a dial failed");
        if let (Some(peer), DialError::Transport(_)) = (peer, error) {
            self.publishers.each(|it| it.on_dial_failed(Instant::now(), peer));
        }
        // If there is a connection to the peer, its result answers the driver's `Dial` command.
        if let Some(peer) = peer.filter(|peer| self.peers.connections_of(peer).next().is_none()) {
            self.report_dial_end(&peer, &dial_error_text(error), is_over_limit(error));
        }
    }

    fn on_identify(&mut self, event: identify::Event) {
        match event {
            identify::Event::Received { connection_id, peer_id, info } => {
                self.on_identified(connection_id, peer_id, &info);
            }
            identify::Event::Sent { connection_id, .. } => {
                if let Some(connection) = self.peers.connections.get_mut(&connection_id) {
                    connection.sent_identity = true;
                    self.schedule_disconnect(connection_id);
                }
            }
            identify::Event::Error { peer_id, error, .. } => {
                tracing::debug!(%peer_id, %error, "not identified")
            }
            identify::Event::Pushed { .. } => {}
        }
    }

    fn on_identified(&mut self, id: ConnectionId, peer: PeerId, info: &identify::Info) {
        let Some(connection) = self.peers.connections.get_mut(&id) else { return };
        let is_first = !std::mem::replace(&mut connection.received_identity, true);
        let listen_addresses = usable_addresses(info, &connection.address);
        let known = self.peers.peers.get_mut(&peer).expect("a connection's peer is known");
        known.kind = Kind::of(&info.protocol_version, &self.names.version);
        known.agent = printable_agent(&info.agent_version);
        let is_changed = is_first || known.listen_addresses != listen_addresses;
        known.listen_addresses.clone_from(&listen_addresses);
        // Without discovery, only report the addresses of peers with which one side wants to
        // exchange frames, so that they can be dialled again.
        let must_report = is_changed && (self.config.discover || known.is_persistent);
        match known.kind.clone() {
            Kind::Peer => {
                self.add_to_kademlia(&peer, info, &listen_addresses);
                self.random_walks.begin(Instant::now());
                if must_report && !listen_addresses.is_empty() {
                    self.event_queue.push(NetEvent::Discovered {
                        peer,
                        addresses: listen_addresses,
                        is_hearsay: false,
                    });
                }
                self.begin_session(&peer);
            }
            Kind::Refused(refusal) => {
                if is_first {
                    self.refuse(peer, &refusal);
                }
                self.schedule_disconnect(id);
            }
            Kind::Stranger => {
                self.add_to_kademlia(&peer, info, &listen_addresses);
                self.report_dial_failure(&peer, "it is not a node of this chain");
            }
            Kind::Unknown => unreachable!("identified nodes have a kind"),
        }
    }

    /// Adds the listen addresses of an identified node to Kademlia, which libp2p does not do by
    /// default. Without discovery, Kademlia stays empty.
    fn add_to_kademlia(
        &mut self,
        peer: &PeerId,
        info: &identify::Info,
        listen_addresses: &[Multiaddr],
    ) {
        if !self.config.discover {
            return;
        }
        let behaviour = self.swarm.behaviour_mut();
        let supports = |protocol: &StreamProtocol| info.protocols.contains(protocol);
        for address in listen_addresses {
            if supports(&self.names.kad) {
                behaviour.kad.add_address(peer, address.clone());
            }
            if let Some(public) =
                behaviour.kad_public.as_mut().filter(|_| supports(&kad::PROTOCOL_NAME))
            {
                public.add_address(peer, address.clone());
            }
        }
    }

    fn refuse(&mut self, peer: PeerId, refusal: &Refusal) {
        let (name, reason) = match refusal {
            Refusal::Chain(their_value) => {
                let own_value = self.config.genesis.get(..12).unwrap_or(&self.config.genesis);
                let reason = format!(
                    "it is on another chain: its genesis is {their_value}, ours is {own_value}"
                );
                ("other_chain", reason)
            }
            Refusal::Era(number) => ("other_era", self.config.era.refusal(*number)),
            Refusal::Messages(their_value) => {
                let own_value = messages_version(&self.config);
                let reason = format!(
                    "its messages have version {their_value}, ours {own_value}: run the same \
                     release on both"
                );
                ("other_messages", reason)
            }
            Refusal::Gossip(their_value) => {
                let own_value = self.config.gossip.name();
                ("other_gossip", format!("it uses {their_value} for gossip, this node {own_value}"))
            }
        };
        self.metrics.refuse(name);
        self.report_dial_failure(&peer, &reason);
        if let Some(public) = self.swarm.behaviour_mut().kad_public.as_mut() {
            public.remove_peer(&peer);
        }
        self.swarm.behaviour_mut().kad.remove_peer(&peer);
        let era = if let Refusal::Era(number) = refusal { Some(*number) } else { None };
        self.event_queue.push(NetEvent::Refused { peer, era, reason });
    }

    /// If the connection's node is refused, schedules the end of the connection, shortly after both
    /// sides have been identified.
    fn schedule_disconnect(&mut self, id: ConnectionId) {
        let Some(connection) = self.peers.connections.get_mut(&id) else { return };
        let kind = self.peers.peers.get(&connection.peer).map(|known| &known.kind);
        if matches!(kind, Some(Kind::Refused(_))) {
            let is_exchanged = connection.received_identity && connection.sent_identity;
            connection.close_at = Some(
                Instant::now() + if is_exchanged { DISCONNECT_DELAY } else { DISCONNECT_DELAY_MAX },
            );
        }
    }

    fn on_ping(&mut self, event: ping::Event) {
        let Some(connection) = self.peers.connections.get_mut(&event.connection) else { return };
        match event.result {
            Ok(rtt) => {
                connection.last_pong_at = Some(Instant::now());
                if let Some(session) = self.peers.session(&event.peer) {
                    session.entry.set_rtt(rtt);
                    self.event_queue.push(NetEvent::Rtt { peer: event.peer, rtt });
                }
            }
            Err(ping::Failure::Unsupported) => connection.last_pong_at = None,
            // `on_tick` closes the connection if no ping is answered for too long.
            Err(error) => tracing::debug!(peer = %event.peer, %error, "a ping failed"),
        }
    }

    fn on_kad(&mut self, event: kad::Event) {
        let kad::Event::OutboundQueryProgressed { id, result, stats, step } = event else { return };
        let result = match result {
            kad::QueryResult::GetClosestPeers(result) => result,
            kad::QueryResult::GetProviders(result) => {
                return self.on_provider_result(id, result, &stats, step.last);
            }
            kad::QueryResult::StartProviding(result) => {
                return self.on_published(id, result.is_ok() && stats.num_successes() > 0);
            }
            // The enum is non-exhaustive.
            _ => return,
        };
        if let Some(key) = self.lookups.closest.remove(&id) {
            self.on_closest(key, &result, &stats);
        }
        let found_peers = match result {
            Ok(found) => found.peers,
            Err(kad::GetClosestPeersError::Timeout { peers, .. }) => peers,
        };
        for found in found_peers {
            self.report_hearsay(found.peer_id, found.addrs);
        }
    }

    /// Reports the addresses of a peer that a lookup has found.
    pub(super) fn report_hearsay(&mut self, peer: PeerId, addresses: Vec<Multiaddr>) {
        let addresses: Vec<_> =
            addresses.into_iter().filter(is_dialable).take(FOUND_ADDRESSES_MAX).collect();
        if peer != self.local && !addresses.is_empty() {
            self.event_queue.push(NetEvent::Discovered { peer, addresses, is_hearsay: true });
        }
    }

    fn on_gossip(&mut self, event: gossipsub::Event) {
        match event {
            gossipsub::Event::Message { propagation_source, message_id, message } => {
                self.on_message(message_id, propagation_source, message);
            }
            gossipsub::Event::Subscribed { topic, .. } => {
                self.look_for_strangers();
                if let Some(topic) = self.names.topic_of(&topic) {
                    self.publish_queued(topic);
                }
            }
            gossipsub::Event::SlowPeer { peer_id, .. } => {
                tracing::debug!(%peer_id, "the peer is too slow for gossip")
            }
            gossipsub::Event::GossipsubNotSupported { .. }
            | gossipsub::Event::Unsubscribed { .. } => {}
        }
    }

    fn on_message(&mut self, id: MessageId, source: PeerId, message: gossipsub::Message) {
        let Some(topic) = self.names.topic_of(&message.topic) else {
            return self.on_verdict(&id, &source, MessageAcceptance::Ignore);
        };
        // All eras of a chain have the same topics.
        if self.peers.is_refused(&source) {
            return self.on_verdict(&id, &source, MessageAcceptance::Ignore);
        }
        // Gossipsub's own limit leaves room for the envelope, so gossipsub accepts slightly longer
        // contents.
        if message.data.len() > topic.bytes_max(&self.config) {
            self.metrics.refuse("gossip_oversized");
            self.on_verdict(&id, &source, MessageAcceptance::Reject);
            self.event_queue
                .push(NetEvent::GossipRefused { source, reason: GossipRefusal::Oversized });
            return;
        }
        if !self.event_queue.push(NetEvent::Gossip {
            id: id.clone(),
            source,
            topic,
            bytes: message.data,
        }) {
            self.metrics.gossip_ignored.inc();
            self.on_verdict(&id, &source, MessageAcceptance::Ignore);
        }
    }
}

/// A short description of a dial error. libp2p's own description has several lines.
pub(super) fn dial_error_text(error: &DialError) -> String {
    match error {
        DialError::Transport(errors) => match errors.last() {
            Some((address, error)) => format!("{address}: {}", root_cause(error)),
            None => "no address could be dialled".into(),
        },
        DialError::Denied { cause } => root_cause(cause).to_string(),
        other => other.to_string(),
    }
}

/// Whether this node's limit on connections has refused a dial.
pub(super) fn is_over_limit(error: &DialError) -> bool {
    matches!(error, DialError::Denied { cause } if is_limit(cause))
}

fn is_limit(cause: &ConnectionDenied) -> bool {
    cause.downcast_ref::<connection_limits::Exceeded>().is_some()
}

/// The innermost cause of an error.
fn root_cause<'a>(
    error: &'a (dyn std::error::Error + 'static),
) -> &'a (dyn std::error::Error + 'static) {
    error.source().map_or(error, root_cause)
}

/// A connection that was opened for a lookup is closed after this time, which is the lookup's
/// timeout, unless one side wants to keep the connection.
const LOOKUP_CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);
/// The delay before closing a connection to a refused node, so that the last bytes can arrive.
const DISCONNECT_DELAY: Duration = Duration::from_millis(500);
/// The delay if one side has not been identified yet. Some nodes never request this node's
/// identity.
const DISCONNECT_DELAY_MAX: Duration = Duration::from_secs(5);
/// The maximum number of addresses reported for a peer that a lookup found: as many as a peer may
/// announce itself.
const FOUND_ADDRESSES_MAX: usize = 16;
