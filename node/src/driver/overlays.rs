//! Drives a node's overlays: their parameters, their messages, and what the
//! [`Dialler`](super::dialler::Dialler) decides.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use libp2p::multiaddr::Protocol;
use synod_consensus::Message as ChainMessage;
use synod_dht::content_routing::{Member, Setup};
use synod_dht::{Contact, Kademlia, Node, chord, content_routing, gossip, kademlia};
use synod_machine::{PeerId as Handle, Reject};
use synod_peer::{Command, Message, codec};

use super::dialler::Timeouts;
use super::peer_table::PeerTable;
use super::{Driver, DriverParts};
use crate::net::{Multiaddr, NetCommand, PeerId};

/// The maximum number of nodes that a message names: Chord's fingers.
const NODES_MAX: usize = chord::FINGERS_SENT_MAX;

/// The setup of all configured overlays, or `None` if there are none.
pub(super) fn setup(parts: &DriverParts, peer_table: &mut PeerTable) -> Option<Setup> {
    let config = Some(&parts.overlays).filter(|config| config.is_on())?;
    let mut wiring = config.wiring();
    if let Some(servers) = &mut wiring.index {
        servers.extend(config.index.iter().filter_map(|it| index_server(it, peer_table)));
    }
    let own = peer_table.own();
    let contact = peer_table.contact(own.peer).expect("the table contains this node");
    let mut member = Member::new(own, contact, parts.seed);
    member.capacity = config.capacity;
    member.is_first = parts.is_first;
    let mut setup = wiring.setup(&member);
    setup.key = Some(parts.provider_key.clone());
    Some(setup)
}

impl Driver {
    /// Sends a message of an overlay. Receivers that are not connected are dialled.
    pub(super) fn send_to_nodes(
        &mut self,
        to: &[Handle],
        message: content_routing::Message,
    ) -> Option<NetCommand> {
        let mut are_nodes_known = true;
        let own = self.peer_table.own().peer;
        let message = message.map(&mut |node: Node| {
            let contact = self.peer_table.contact(node.peer);
            are_nodes_known &= contact.is_some();
            contact.or_else(|| self.peer_table.contact(own)).expect("the table contains this node")
        });
        // If the table no longer knows a node in the message, the message is dropped. Protocols
        // tolerate losses.
        let message = are_nodes_known.then(|| Message::Discovery(message.into()))?;
        let frame: Arc<[u8]> = Arc::from(codec::encode_message(&message));
        if let Message::Discovery(message) = &message {
            self.traffic.on_sent(message, to.len(), frame.len());
        }
        self.send_dialling(to, frame)
    }

    /// Sends a frame to nodes of a routing table, and dials those that are not connected.
    pub(super) fn send_dialling(&mut self, to: &[Handle], frame: Arc<[u8]>) -> Option<NetCommand> {
        let now = Instant::now();
        let mut connected = Vec::new();
        for &handle in to {
            if let Some(peer) = self.peer_table.connected_peer(handle) {
                self.dialler.on_used(now, &peer);
                connected.push(peer);
            } else if let Some(peer) = self.peer_table.peer_id(handle)
                && self.dialler.queue(now, peer, &frame)
            {
                self.dial(peer);
            }
        }
        (!connected.is_empty()).then_some(NetCommand::Send { to: connected, frame })
    }

    fn dial(&mut self, peer: PeerId) {
        let addresses = self.peer_table.addresses(&peer);
        self.peer_table.commands.push(NetCommand::Dial { peer, addresses });
    }

    /// Replaces the contacts in a message of `bytes` bytes by overlay nodes, with the handles that
    /// the peers have in this process.
    pub(super) fn resolve_nodes(
        &mut self,
        peer: PeerId,
        message: Message<Contact>,
        bytes: usize,
    ) -> Result<Message, Reject> {
        if let Message::Discovery(message) = &message {
            self.dialler.on_used(Instant::now(), &peer);
            self.traffic.on_received(message, bytes);
        } else if let Message::Gossip(gossip::Message::Cast { .. })
        | Message::Replica(ChainMessage::GetBlocks(_) | ChainMessage::GetHeaders(_)) =
            &message
        {
            self.dialler.on_used(Instant::now(), &peer);
        }
        let mut count = 0;
        let mut fault = None;
        let own = self.peer_table.own();
        let message = message.map(&mut |contact| {
            count += 1;
            let node = if count > NODES_MAX {
                Err(Reject::QueryList)
            } else {
                self.peer_table.node_of(&contact).ok_or(Reject::Malformed)
            };
            node.inspect_err(|reason| fault = Some(*reason)).unwrap_or(own)
        });
        fault.map_or(Ok(message), Err)
    }

    /// Repeats refused dials, closes idle connections, adapts the timeouts, logs alarms and makes
    /// room for handles, as far as due.
    pub(super) fn tend_overlays(&mut self) {
        if self.peer_table.is_full() {
            // Waiting messages name peers by their handles.
            for batch in self.verifier.take_all() {
                self.process_batch(batch);
            }
            let in_use = self.handles_in_use();
            self.peer_table.evict(&in_use);
        }
        let now = Instant::now();
        if self.dialler.tick_at.is_none_or(|at| now < at) {
            return;
        }
        self.share_waiting(now);
        self.report_leave();
        self.log_alarms();
        let due = self.dialler.tick(now);
        due.to_dial.into_iter().for_each(|peer| self.dial(peer));
        for peer in due.to_close {
            self.peer_table.to_disconnect.push(peer);
        }
        if let Some(Timeouts { hop, request }) = due.timeouts {
            self.command(Command::Discovery(content_routing::Command::SetTimeouts {
                hop,
                request,
            }));
        }
    }

    /// Logs the keys for which Kademlia has raised an alarm since the last call.
    fn log_alarms(&mut self) {
        let kademlia = self.host.protocol().content_routing().and_then(|it| it.kademlia());
        let alarms = kademlia.into_iter().flat_map(Kademlia::inspections).filter(|it| it.is_alarm);
        let logged_at = self.alarm_logged_at;
        for alarm in alarms.filter(|alarm| alarm.at > logged_at) {
            self.alarm_logged_at = self.alarm_logged_at.max(alarm.at);
            tracing::warn!(
                key = %alarm.key,
                divergence = %format_args!("{:.2}", alarm.divergence),
                "the nodes next to a key are closer than random ids would be; they may be Sybils"
            );
        }
    }

    /// The peers that the overlays' routing tables name.
    fn handles_in_use(&self) -> BTreeSet<Handle> {
        let Some(routing) = self.host.protocol().content_routing() else { return BTreeSet::new() };
        let mut nodes: Vec<Node> =
            routing.superpeer().map(|superpeer| superpeer.superpeers()).unwrap_or_default();
        if let Some(chord) = routing.chord() {
            nodes.extend(
                chord.predecessor().iter().chain(chord.successors()).chain(chord.fingers()),
            );
        }
        if let Some(kademlia) = routing.kademlia() {
            nodes.extend(
                kademlia
                    .buckets()
                    .flat_map(kademlia::Bucket::contacts)
                    .map(|contact| contact.node()),
            );
        }
        if let Some(index) =
            self.parts.params.overlays.as_ref().and_then(|setup| setup.parts.index.as_ref())
        {
            nodes.extend(&index.servers);
        }
        nodes.extend(routing.added_searches().iter().flat_map(|added| added.neighbours()));
        let neighbours = routing.flood().map(|flood| flood.neighbours()).unwrap_or_default();
        nodes.into_iter().map(|node| node.peer).chain(neighbours).collect()
    }
}

/// The overlay node of an address that ends with a peer id.
pub(super) fn index_server(address: &Multiaddr, peer_table: &mut PeerTable) -> Option<Node> {
    let Some(Protocol::P2p(peer)) = address.iter().last() else { return None };
    let handle = peer_table.handle_for(peer);
    if handle != peer_table.own().peer {
        peer_table.add_addresses(&peer, std::slice::from_ref(address));
    }
    peer_table.node(handle)
}
