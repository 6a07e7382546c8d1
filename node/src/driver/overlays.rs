//! Drives a node's overlays: their parameters, their messages, and what the
//! [`Dialler`](super::dialler::Dialler) decides.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use libp2p::multiaddr::Protocol;
use synod_consensus::Message as ChainMessage;
use synod_dht::overlay::Quorum;
use synod_dht::search::superpeer::{Election, ElectionRule};
use synod_dht::search::{Sampling, flood, index, superpeer};
use synod_dht::{Contact, Node, chord, content_routing, kademlia};
use synod_machine::{PeerId as Handle, Reject, Rng};
use synod_peer::{Command, Message, codec};

use super::Engine;
use super::dialler::Timeouts;
use super::peer_table::PeerTable;
use crate::config::{DhtKind, OverlaysConfig, SearchKind};
use crate::net::{Multiaddr, NetCommand, PeerId};

/// A node with bootstrap addresses starts an overlay itself if it has no connection after this many
/// rounds, or has not been admitted to the overlay after twice as many.
const BEGIN_AFTER_ROUNDS: u32 = 5;
/// The maximum number of nodes that a message names: Chord's fingers.
const NODES_MAX: usize = chord::FINGERS_SENT_MAX;
/// Five nodes store a provider record, and it counts as published when one of them has it. If five
/// of twenty peers are killed at once, all five replicas are lost in one of 15,504 cases. With
/// three replicas, all would be lost in one of 114 cases.
const RECORD_QUORUM: Quorum = match Quorum::new(1, 5) {
    Ok(quorum) => quorum,
    Err(_) => panic!("one out of five replicas must be a valid quorum"),
};
/// The maximum number of leaves of a superpeer. Testbeds have some ten peers; with the default of
/// thirty leaves there would be only one superpeer.
const LEAVES_MAX: u16 = 8;

/// The parameters of all configured overlays, or `None` if there are none. `seed` seeds their
/// random choices, and `is_first` is true for a node without bootstrap addresses.
pub(super) fn params(
    config: &OverlaysConfig,
    peer_table: &mut PeerTable,
    seed: (u64, u64),
    is_first: bool,
) -> Option<Box<content_routing::Params>> {
    if !config.is_on() {
        return None;
    }
    let own = peer_table.own();
    let rng = |purpose| Rng::new(seed.0, seed.1, purpose);
    let servers: Vec<Node> =
        config.index.iter().filter_map(|address| index_server(address, peer_table)).collect();
    let round = config.round();
    let sampling = || Sampling { period: 10 * round, ..Sampling::new(Vec::new()) };
    // Peers of a testbed are promoted to superpeers within a few rounds.
    let election = ElectionRule {
        claim_wait: round,
        leaves_low: 2,
        role_min: 20 * round,
        uptime_min: Duration::ZERO,
        ..ElectionRule::DEFAULT
    };
    let has = |kind| config.dht.contains(&kind);
    let searches = |kind| config.search.contains(&kind);
    Some(Box::new(content_routing::Params {
        begin_after: if is_first { Duration::ZERO } else { BEGIN_AFTER_ROUNDS * round },
        chord: has(DhtKind::Chord).then(|| chord::Params {
            fingers_per_round: 2,
            replicas: RECORD_QUORUM.replicas(),
            round,
            time_out: Timeouts::MIN.request,
            ..chord::Params::new(own, rng("chord"))
        }),
        contact: peer_table.contact(own.peer).expect("the table contains this peer"),
        flood: searches(SearchKind::Flood).then(|| flood::Params {
            hop_wait: Timeouts::MIN.hop,
            sampling: Some(sampling()),
            ..flood::Params::new(own, rng("flood"))
        }),
        index: searches(SearchKind::Index).then(|| index::Params {
            beat: 5 * round,
            ..index::Params::new(own, servers, rng("index"))
        }),
        kademlia: has(DhtKind::KademliaLab).then(|| kademlia::Params {
            request_time: Timeouts::MIN.request,
            ..kademlia::Params::new(own, rng("kademlia"))
        }),
        own,
        records: RECORD_QUORUM,
        superpeer: searches(SearchKind::Superpeer).then(|| superpeer::Params {
            beat: 2 * round,
            election: Election::ByCapacity(election),
            hop_wait: Timeouts::MIN.hop,
            leaves_max: LEAVES_MAX,
            sampling: Some(sampling()),
            ..superpeer::Params::new(own, config.capacity, rng("superpeer"))
        }),
    }))
}

impl Engine {
    pub(super) fn enable_added_overlays(&mut self) {
        let seed = self.parts.seed.0 ^ self.parts.seed.1;
        for kind in self.parts.overlays.search.clone() {
            if let SearchKind::Other(name) = kind {
                self.command(Command::Discovery(content_routing::Command::Enable { name, seed }));
            }
        }
    }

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
            contact.or_else(|| self.peer_table.contact(own)).expect("the table contains this peer")
        });
        // If the table no longer knows a node in the message, the message is dropped. Protocols
        // tolerate losses.
        let message = are_nodes_known.then(|| Message::Discovery(message.into()))?;
        let frame: Arc<[u8]> = Arc::from(codec::encode_message(&message));
        if let Message::Discovery(message) = &message {
            let is_searched =
                |key| self.pending_queries.values().any(|query| query.reads_in_chord(key));
            self.traffic.on_sent(message, to.len(), frame.len(), is_searched);
        }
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
        } else if let Message::Replica(ChainMessage::GetBlocks(_) | ChainMessage::GetHeaders(_)) =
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

    /// Repeats refused dials, closes idle connections, adapts the timeouts and makes room for
    /// handles, as far as due.
    pub(super) fn tend_overlays(&mut self) {
        if self.peer_table.is_full() {
            let in_use = self.handles_in_use();
            self.peer_table.evict(&in_use);
        }
        let now = Instant::now();
        if self.dialler.tick_at.is_none_or(|at| now < at) {
            return;
        }
        self.share_waiting(now);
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

    /// The peers that the overlays' tables name.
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
            self.parts.params.discovery.as_ref().and_then(|params| params.index.as_ref())
        {
            nodes.extend(&index.servers);
        }
        let neighbours = routing.flood().map(|flood| flood.neighbours()).unwrap_or_default();
        nodes.into_iter().map(|node| node.peer).chain(neighbours).collect()
    }
}

/// The overlay node of an address that ends with a peer id.
fn index_server(address: &Multiaddr, peer_table: &mut PeerTable) -> Option<Node> {
    let Some(Protocol::P2p(peer)) = address.iter().last() else { return None };
    let handle = peer_table.handle_for(peer);
    if handle != peer_table.own().peer {
        peer_table.add_addresses(&peer, std::slice::from_ref(address));
    }
    peer_table.node(handle)
}
