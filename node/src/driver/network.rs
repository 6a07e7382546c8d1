//! Handles events from the network.

use std::time::Instant;

use synod_consensus::{Command as ReplicaCommand, GossipItem};
use synod_dht::content_routing::Command as DiscoveryCommand;
use synod_dht::neighbours::Command as NeighboursCommand;
use synod_ledger::Block;
use synod_machine::{Input, Reject, WireError};
use synod_peer::{ChainNode, Command, codec};

use super::peer_table::Verdict;
use super::{Driver, FAULTS_LOGGED_MAX, FAULTS_MAX, REFUSED_MAX, peer_table, reject_reason};
use crate::api::types::{ApiEvent, RefusedPeer};
use crate::net::{
    FrameRefusal, GossipRefusal, MessageAcceptance, MessageId, Multiaddr, NetCommand, NetEvent,
    PeerId, Topic,
};

/// A message from gossipsub.
pub(super) struct Gossiped {
    id: MessageId,
    /// The peer that forwarded it.
    pub(super) source: PeerId,
    pub(super) item: Result<GossipItem, WireError>,
    /// The length of its encoding.
    bytes: usize,
}

impl Gossiped {
    pub(super) fn decode(id: MessageId, source: PeerId, topic: Topic, bytes: &[u8]) -> Self {
        let item = match topic {
            Topic::Blocks => codec::decode_block(bytes).map(GossipItem::Block),
            Topic::Transactions => codec::decode_payment(bytes).map(GossipItem::Payment),
        };
        Self { id, source, item, bytes: bytes.len() }
    }
}

impl Driver {
    pub(super) fn on_net(&mut self, event: NetEvent) {
        match event {
            NetEvent::DialFailed { peer, error, is_refused } => {
                tracing::debug!(%peer, %error, is_refused, "dial failed");
                if self.parts.removed.contains(&peer) {
                    self.command_with_identity(peer, NeighboursCommand::Refused);
                } else {
                    self.command_with_identity(peer, NeighboursCommand::Failed);
                }
                if self.dialler.on_dial_failed(&peer, is_refused) {
                    let handle = self.peer_table.handle_for(peer);
                    self.command(Command::Discovery(DiscoveryCommand::Unreachable(handle)));
                }
            }
            NetEvent::Closest { query, peers, requests } => self.on_closest(query, peers, requests),
            NetEvent::Discovered { peer, addresses, is_hearsay } => {
                if is_hearsay {
                    let handle = self.peer_table.handle_for(peer);
                    self.peer_table.add_hearsay(handle, addresses.iter().map(AsRef::as_ref));
                } else {
                    self.peer_table.add_addresses(&peer, &addresses);
                }
                if self.is_link(&peer) {
                    self.command_with_contact(peer, &addresses, NeighboursCommand::Discovered);
                }
            }
            NetEvent::Down { peer } => {
                self.deliver_downloads_from(peer);
                self.uploads.remove_peer(&peer);
                self.on_down(peer);
            }
            // `Driver::decode` has turned these into other inputs.
            NetEvent::Frame { .. } | NetEvent::Gossip { .. } => {}
            NetEvent::FrameRefused { peer, reason } => self.reject_bytes(
                peer,
                match reason {
                    FrameRefusal::Malformed => Reject::Malformed,
                    FrameRefusal::Oversized => Reject::Oversized,
                },
            ),
            // A neighbour that has not heard the first tip relays no transactions to this node.
            NetEvent::FramesLost { peer } => {
                if let Some(handle) = self.peer_table.connected_handle(&peer) {
                    self.command(Command::Replica(ReplicaCommand::Greet(handle)));
                }
            }
            NetEvent::GossipRefused { source, reason: GossipRefusal::Oversized } => {
                self.reject_bytes(source, Reject::Oversized);
            }
            NetEvent::Listening(address) => {
                let address = address.to_string();
                if !self.parts.info.listen.contains(&address) {
                    self.parts.info.listen.push(address);
                }
            }
            NetEvent::Providers { query, peers, requests, failures } => {
                self.on_providers(query, peers, requests, failures)
            }
            NetEvent::Refused { peer, era, reason } => self.on_refused(peer, era, reason),
            NetEvent::Rtt { peer, rtt } => self.dialler.on_round_trip(&peer, rtt),
            NetEvent::Up { peer, address, outbound, .. } => self.on_up(peer, &address, outbound),
        }
    }

    pub(super) fn on_up(&mut self, peer: PeerId, address: &Multiaddr, outbound: bool) {
        if self.event_log.takes_connection() {
            tracing::info!(%peer, %address, outbound, "connected");
        } else {
            tracing::debug!(%peer, %address, outbound, "connected");
        }
        // It may have got the invitation that it lacked.
        self.parts.info.refused.retain(|it| it.era.is_none() || it.peer_id != peer.to_string());
        // An inbound peer connects from a temporary port, at which it does not listen.
        let addresses = if outbound { vec![address.clone()] } else { Vec::new() };
        self.peer_table.add_addresses(&peer, &addresses);
        let (handle, was_up) = self.peer_table.up(peer);
        let frames = self.dialler.on_up(Instant::now(), peer, outbound);
        self.peer_table
            .commands
            .extend(frames.into_iter().map(|frame| NetCommand::Send { to: vec![peer], frame }));
        if self.is_link(&peer) {
            if was_up {
                // The protocols must see the old connection end before the new one begins.
                self.step(Input::PeerDown(handle));
            }
            self.on_link_up(peer, handle, &addresses);
        }
        if let Some(node) = self.peer_table.node(handle) {
            self.command(Command::Discovery(DiscoveryCommand::Met(node)));
        }
        self.parts.handle.publish(ApiEvent::Peer { peer_id: peer.to_string(), up: true });
    }

    pub(super) fn on_down(&mut self, peer: PeerId) {
        if self.event_log.takes_connection() {
            tracing::info!(%peer, "disconnected");
        } else {
            tracing::debug!(%peer, "disconnected");
        }
        self.dialler.on_down(&peer);
        let handle = self.peer_table.down(&peer);
        if self.is_link(&peer) {
            self.on_link_down(peer, handle);
        }
        self.parts.handle.publish(ApiEvent::Peer { peer_id: peer.to_string(), up: false });
    }

    pub(super) fn on_refused(&mut self, peer: PeerId, era: Option<u32>, reason: String) {
        tracing::warn!(%peer, %reason, "refused");
        self.command_with_identity(peer, NeighboursCommand::Refused);
        let peer_id = peer.to_string();
        let refused = &mut self.parts.info.refused;
        match refused.iter_mut().find(|other| other.peer_id == peer_id) {
            Some(known) => {
                known.count += 1;
                known.era = era;
                known.reason.clone_from(&reason);
            }
            None => {
                if refused.len() >= REFUSED_MAX {
                    refused.remove(0);
                }
                refused.push(RefusedPeer {
                    peer_id: peer_id.clone(),
                    reason: reason.clone(),
                    count: 1,
                    era,
                });
            }
        }
        self.parts.handle.publish(ApiEvent::Refused { peer_id, reason });
    }

    pub(super) fn command_with_identity(
        &mut self,
        peer: PeerId,
        command: impl FnOnce(synod_dht::Identity) -> NeighboursCommand,
    ) {
        if let Some(identity) = peer_table::identity_of(&peer) {
            self.command(Command::Neighbours(command(identity)));
        }
    }

    pub(super) fn command_with_contact(
        &mut self,
        peer: PeerId,
        addresses: &[Multiaddr],
        command: impl FnOnce(synod_dht::Contact) -> NeighboursCommand,
    ) {
        if let Some(contact) = peer_table::contact_of(&peer, addresses) {
            self.command(Command::Neighbours(command(contact)));
        }
    }

    pub(super) fn on_gossip(&mut self, Gossiped { id, source, item, bytes }: Gossiped) {
        let item = match item {
            Ok(item) => item,
            Err(error) => {
                self.reject_bytes(source, reject_reason(error));
                let acceptance = MessageAcceptance::Reject;
                self.peer_table.verdicts.push(Verdict { id, source, acceptance });
                return;
            }
        };
        if let GossipItem::Block(block) = &item {
            self.measure_delay(block);
        }
        if self.is_for_strangers(&item) {
            let acceptance = MessageAcceptance::Accept;
            return self.peer_table.verdicts.push(Verdict { id, source, acceptance });
        }
        let Some(gossip_id) = peer_table::gossip_id(&id) else { return };
        self.observe_gossip(gossip_id, source, &item, bytes);
        self.gossip.insert(gossip_id, (id, source));
        self.dialler.on_used(Instant::now(), &source);
        let from = self.peer_table.handle_or_unknown(&source);
        self.command(Command::Replica(ReplicaCommand::Gossip { id: gossip_id, from, item }));
    }

    /// Whether a gossiped item has already come by votes or in a batch. A peer has then published
    /// it for another libp2p program. It is passed on, because gossipsub lets nobody publish it
    /// again.
    fn is_for_strangers(&self, item: &GossipItem) -> bool {
        let ChainNode::Full(replica) = self.host.protocol().chain_node() else { return false };
        let chain = replica.chain();
        match item {
            GossipItem::Block(block) => {
                chain.rule().voters_decide() && replica.block(&block.id()).as_ref() == Some(block)
            }
            GossipItem::Payment(tx) => {
                chain.payment_route().is_by_neighbours()
                    && replica.mempool().get(&tx.id()) == Some(tx)
            }
        }
    }

    /// Records how long a gossiped or fed block has taken, if it is new and extends a known one.
    pub(super) fn measure_delay(&mut self, block: &Block) {
        let chain_node = self.host.protocol().chain_node();
        let is_new = !chain_node.tree().contains(&block.id())
            && chain_node.tree().contains(&block.header().parent);
        // The time of a devnet does not follow the clock.
        if is_new && !chain_node.chain().genesis().is_on_demand() {
            self.parts
                .chain_metrics
                .block_delay
                .observe(self.clock.now().since(block.header().time).as_secs_f64());
        }
    }

    /// Counts a message that cannot be decoded. The protocol counts all other rejected messages.
    pub(super) fn reject_bytes(&mut self, peer: PeerId, reason: Reject) {
        self.host.count_reject(reason);
        self.count_fault(peer, reason);
    }

    pub(super) fn count_fault(&mut self, peer: PeerId, reason: Reject) {
        if reason == Reject::BlockTimeFuture {
            self.clock.log_future_block(&peer);
        }
        if !reason.is_fault() {
            tracing::debug!(%peer, %reason, "rejected");
            return;
        }
        let faults = self.peer_table.count_fault(&peer);
        // The count is 0 for senders that are not peers, such as other libp2p programs.
        if (1..=FAULTS_LOGGED_MAX).contains(&faults) {
            tracing::warn!(
                %peer,
                %reason,
                "rejected a message that no honest node of this version sends"
            );
        } else {
            tracing::debug!(%peer, %reason, "rejected");
        }
        if faults == FAULTS_MAX {
            tracing::warn!(%peer, %reason, "disconnecting after too many faults");
            self.peer_table.to_disconnect.push(peer);
        }
    }
}
