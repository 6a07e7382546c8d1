//! The table of known peers: libp2p peer ids, the protocol's handles for them, and their addresses.

use std::collections::{BTreeMap, BTreeSet};

use synod_consensus::GossipId;
use synod_dht::neighbours::{ADDRESSES_MAX, Address, Contact, Identity};
use synod_dht::{Id, Node};
use synod_ledger::Height;
use synod_machine::{Bytes, PeerId as Handle};
use tokio::sync::oneshot;

use crate::api::types::ConnectionRole;
use crate::handle::{PeerInfo, PeerNames};
use crate::net::{self, Faults, MessageAcceptance, MessageId, Multiaddr, NetCommand, PeerId};

/// The common handle of all gossip senders that do not run this program, such as clients written
/// with js-libp2p.
const UNKNOWN_PEER: Handle = Handle(0);
/// The handle of this node.
const SELF: Handle = Handle(1);
/// The number of peers at which the table forgets half of them. The overlays of one node refer to
/// fewer.
const KNOWN_MAX: usize = 16_384;
/// The maximum number of addresses in a contact that is sent to other peers.
const CONTACT_ADDRESSES_MAX: usize = 3; // One for TCP, one for QUIC, and one to spare.

/// All known peers by handle, and the commands that the driver has queued for the network.
///
/// A peer keeps its handle when it disconnects, because overlays refer to peers that are not
/// connected. If a peer is evicted, its handle becomes invalid and messages to it are dropped.
pub(super) struct PeerTable {
    known: BTreeMap<Handle, KnownPeer>,
    handles: BTreeMap<PeerId, Handle>,
    identities: BTreeMap<Identity, Handle>,
    /// The number of faults of each connected peer, if there were any.
    faults: BTreeMap<PeerId, u32>,
    last_handle: u32,
    /// Peers to disconnect.
    pub(super) to_disconnect: Vec<PeerId>,
    /// Other commands for the network.
    pub(super) commands: Vec<NetCommand>,
    /// The injected link faults for the next [`NetCommand::Shape`].
    pub(super) shape: Option<Faults>,
    /// Notified once the network has the link faults.
    pub(super) shape_replies: Vec<oneshot::Sender<()>>,
    /// Verdicts on gossip messages that could not be decoded.
    pub(super) verdicts: Vec<Verdict>,
}

/// The verdict on a gossip message.
#[derive(Debug)]
pub(super) struct Verdict {
    pub(super) id: MessageId,
    pub(super) source: PeerId,
    pub(super) acceptance: MessageAcceptance,
}

/// A known peer.
struct KnownPeer {
    peer: PeerId,
    /// The public key and the overlay identifier. `None` if the key is not ed25519; the peer cannot
    /// be an overlay node.
    identity: Option<(Identity, Id)>,
    /// The addresses at which it listens, the most reliable first.
    addresses: Vec<Multiaddr>,
    /// The number of addresses at the beginning that are not hearsay. Other peers cannot displace
    /// them.
    confirmed: usize,
    is_up: bool,
}

impl PeerTable {
    /// A table that contains this node only.
    pub(super) fn new(own: PeerId, listen: &[Multiaddr]) -> Self {
        let mut peer_table = Self {
            known: BTreeMap::new(),
            handles: BTreeMap::new(),
            identities: BTreeMap::new(),
            faults: BTreeMap::new(),
            last_handle: UNKNOWN_PEER.0,
            to_disconnect: Vec::new(),
            commands: Vec::new(),
            shape: None,
            shape_replies: Vec::new(),
            verdicts: Vec::new(),
        };
        let handle = peer_table.handle_for(own);
        assert!(handle == SELF, "this node must get the first handle");
        peer_table.add_addresses(&own, listen);
        peer_table
    }

    /// The handle of a peer, which is added to the table if it is new.
    pub(super) fn handle_for(&mut self, peer: PeerId) -> Handle {
        if let Some(handle) = self.handles.get(&peer) {
            return *handle;
        }
        self.last_handle =
            self.last_handle.checked_add(1).expect("a process meets fewer than 2^32 peers");
        let handle = Handle(self.last_handle);
        let identity = identity_of(&peer).map(|identity| (identity, identity.id()));
        self.known.insert(
            handle,
            KnownPeer { peer, identity, addresses: Vec::new(), confirmed: 0, is_up: false },
        );
        self.handles.insert(peer, handle);
        if let Some((identity, _)) = identity {
            self.identities.insert(identity, handle);
        }
        handle
    }

    /// Whether [`evict`](Self::evict) must be called.
    pub(super) fn is_full(&self) -> bool {
        self.known.len() >= KNOWN_MAX
    }

    /// Forgets half of all peers, but none that is connected or `in_use`. Those that are only known
    /// from hearsay go first, because any peer can invent them, and then those that have been known
    /// for the longest time.
    pub(super) fn evict(&mut self, in_use: &BTreeSet<Handle>) {
        let unused = self
            .known
            .iter()
            .filter(|(handle, known)| **handle != SELF && !known.is_up && !in_use.contains(handle));
        let mut unused: Vec<(bool, Handle)> =
            unused.map(|(handle, known)| (known.confirmed > 0, *handle)).collect();
        unused.sort();
        for (_, handle) in unused.into_iter().take(self.known.len() / 2) {
            let known = self.known.remove(&handle).expect("the handle was just found");
            self.handles.remove(&known.peer);
            if let Some((identity, _)) = known.identity {
                self.identities.remove(&identity);
            }
        }
    }

    /// Adds addresses that a peer announced or was reached at, in front of those already known.
    pub(super) fn add_addresses(&mut self, peer: &PeerId, addresses: &[Multiaddr]) {
        let handle = self.handle_for(*peer);
        let known = self.known.get_mut(&handle).expect("`handle_for` adds missing peers");
        // The peer's own word replaces that of others.
        known.addresses.truncate(if addresses.is_empty() {
            ADDRESSES_MAX
        } else {
            known.confirmed
        });
        for address in addresses.iter().rev() {
            let address = without_peer_id(address.clone());
            known.addresses.retain(|other| *other != address);
            known.addresses.insert(0, address);
            known.addresses.truncate(ADDRESSES_MAX);
            // Room remains for hearsay, in case the peer has moved.
            known.confirmed = known.addresses.len().min(ADDRESSES_MAX - CONTACT_ADDRESSES_MAX);
        }
    }

    /// Adds addresses that another peer has named, behind the confirmed ones. They are ignored for
    /// connected peers, which announce their own.
    pub(super) fn add_hearsay<'a>(
        &mut self,
        handle: Handle,
        addresses: impl DoubleEndedIterator<Item = &'a [u8]>,
    ) {
        let Some(known) =
            self.known.get_mut(&handle).filter(|known| handle != SELF && !known.is_up)
        else {
            return;
        };
        for bytes in addresses.rev() {
            // An address that cannot be dialled is not passed on either, because it could make
            // messages too long.
            if known.addresses.iter().all(|address| address.as_ref() != bytes)
                && let Some(address) = Multiaddr::try_from(bytes.to_vec())
                    .ok()
                    .filter(net::is_dialable)
                    .map(without_peer_id)
                && !known.addresses.contains(&address)
            {
                known.addresses.insert(known.confirmed, address);
                known.addresses.truncate(ADDRESSES_MAX);
            }
        }
    }

    /// The addresses at which to dial a peer.
    pub(super) fn addresses(&self, peer: &PeerId) -> Vec<Multiaddr> {
        self.handles
            .get(peer)
            .map(|handle| self.known[handle].addresses.clone())
            .unwrap_or_default()
    }

    /// Marks a peer as connected. Returns its handle, and whether it was connected already. If so,
    /// the protocols must first be told that the old connection has ended.
    pub(super) fn up(&mut self, peer: PeerId) -> (Handle, bool) {
        let handle = self.handle_for(peer);
        let known = self.known.get_mut(&handle).expect("`handle_for` adds missing peers");
        (handle, std::mem::replace(&mut known.is_up, true))
    }

    /// Marks a peer as disconnected. Returns its handle if it was connected.
    pub(super) fn down(&mut self, peer: &PeerId) -> Option<Handle> {
        self.faults.remove(peer);
        let handle = *self.handles.get(peer)?;
        let known = self.known.get_mut(&handle)?;
        std::mem::replace(&mut known.is_up, false).then_some(handle)
    }

    /// The overlay node of a contact, or `None` if its key is invalid or it has too many addresses.
    pub(super) fn node_of(&mut self, contact: &Contact) -> Option<Node> {
        if contact.addresses.len() > ADDRESSES_MAX {
            return None;
        }
        let handle = match self.identities.get(&contact.identity) {
            Some(handle) => *handle,
            None => self.handle_for(net::peer_of(&contact.identity.0.0)?),
        };
        self.add_hearsay(handle, contact.addresses.iter().map(|address| address.0.as_slice()));
        self.node(handle)
    }

    /// The overlay node of a known peer.
    pub(super) fn node(&self, handle: Handle) -> Option<Node> {
        Some(Node { id: self.known.get(&handle)?.identity?.1, peer: handle })
    }

    /// The contact of a node, as it is sent to other peers.
    pub(super) fn contact(&self, handle: Handle) -> Option<Contact> {
        let known = self.known.get(&handle)?;
        let addresses = known
            .addresses
            .iter()
            .take(CONTACT_ADDRESSES_MAX)
            .map(|address| Address(address.to_vec()))
            .collect();
        Some(Contact { identity: known.identity?.0, addresses })
    }

    /// The overlay node of this peer.
    pub(super) fn own(&self) -> Node {
        self.node(SELF).expect("this node's key is an ed25519 key")
    }

    /// Whether commands for the network are queued.
    pub(super) const fn has_commands(&self) -> bool {
        !self.to_disconnect.is_empty()
            || !self.commands.is_empty()
            || self.shape.is_some()
            || !self.shape_replies.is_empty()
            || !self.verdicts.is_empty()
    }

    /// The handle of a connected peer.
    pub(super) fn connected_handle(&self, peer: &PeerId) -> Option<Handle> {
        let handle = *self.handles.get(peer)?;
        self.known[&handle].is_up.then_some(handle)
    }

    /// The handle of a connected peer, or [`UNKNOWN_PEER`] for other gossip senders.
    pub(super) fn handle_or_unknown(&self, peer: &PeerId) -> Handle {
        self.connected_handle(peer).unwrap_or(UNKNOWN_PEER)
    }

    /// The connected peer that a handle stands for.
    pub(super) fn connected_peer(&self, handle: Handle) -> Option<PeerId> {
        self.known.get(&handle).filter(|known| known.is_up).map(|known| known.peer)
    }

    /// The peer that a handle stands for, connected or not.
    pub(super) fn peer_id(&self, handle: Handle) -> Option<PeerId> {
        self.known.get(&handle).map(|known| known.peer)
    }

    pub(super) fn connected_peers(&self) -> impl Iterator<Item = PeerId> {
        self.known.keys().filter_map(|handle| self.connected_peer(*handle))
    }

    /// The overlay identifiers of the connected peers for which `filter` returns true.
    pub(super) fn connected(&self, filter: impl Fn(Handle) -> bool) -> impl Iterator<Item = Id> {
        let is_included =
            move |(handle, known): &(&Handle, &KnownPeer)| known.is_up && filter(**handle);
        self.known.iter().filter(is_included).filter_map(|(_, known)| Some(known.identity?.1))
    }

    /// Counts a fault of a connected peer and returns the number of its faults. Returns 0 for other
    /// senders, which gossipsub scores itself.
    pub(super) fn count_fault(&mut self, peer: &PeerId) -> u32 {
        if self.connected_handle(peer).is_none() {
            return 0;
        }
        let faults = self.faults.entry(*peer).or_default();
        *faults += 1;
        *faults
    }

    /// The connected peers, as the API lists them.
    pub(super) fn peer_infos(
        &self,
        connected: &[net::PeerInfo],
        role: impl Fn(&PeerId) -> ConnectionRole,
        height: impl Fn(Handle) -> Option<Height>,
    ) -> Vec<PeerInfo> {
        let info = |peer: &net::PeerInfo| PeerInfo {
            peer_id: peer.peer.to_string(),
            address: peer.address.to_string(),
            outbound: peer.outbound,
            role: role(&peer.peer),
            agent: peer.agent.clone(),
            connected: peer.since,
            height: self.connected_handle(&peer.peer).and_then(&height),
            rtt: peer.rtt,
            sent_bytes: peer.sent_bytes,
            received_bytes: peer.received_bytes,
            dropped_frames: peer.dropped_frames,
        };
        let mut infos: Vec<PeerInfo> = connected.iter().map(info).collect();
        infos.sort_by(|one, other| one.peer_id.cmp(&other.peer_id));
        infos
    }
}

impl PeerNames for PeerTable {
    fn own(&self) -> Node {
        self.own()
    }

    fn node(&self, handle: Handle) -> Option<Node> {
        self.node(handle)
    }

    fn peer(&self, handle: Handle) -> Option<PeerId> {
        self.peer_id(handle)
    }
}

/// Removes the peer id from the end of an address.
fn without_peer_id(mut address: Multiaddr) -> Multiaddr {
    if let Some(libp2p::multiaddr::Protocol::P2p(_)) = address.iter().last() {
        address.pop();
    }
    address
}

/// The replica's id of a gossiped message: the same hash as libp2p's, or `None` if that does not
/// have 32 bytes.
pub(super) fn gossip_id(id: &MessageId) -> Option<GossipId> {
    Some(Bytes(id.0.as_slice().try_into().ok()?))
}

/// A peer's public key, or `None` if it is not an ed25519 key.
pub(super) fn identity_of(peer: &PeerId) -> Option<Identity> {
    net::public_key_of(peer).map(|key| Identity(Bytes(key)))
}

/// The contact of a peer at these addresses.
pub(super) fn contact_of(peer: &PeerId, addresses: &[Multiaddr]) -> Option<Contact> {
    let addresses = addresses.iter().map(|address| Address(address.to_vec())).collect();
    Some(Contact { identity: identity_of(peer)?, addresses })
}

/// The peer id and addresses to dial for a contact, or `None` if its key is invalid.
pub(super) fn dial_target(contact: Contact) -> Option<(PeerId, Vec<Multiaddr>)> {
    let peer = net::peer_of(&contact.identity.0.0)?;
    let addresses =
        contact.addresses.into_iter().filter_map(|address| Multiaddr::try_from(address.0).ok());
    Some((peer, addresses.collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(number: u8) -> PeerId {
        let secret = libp2p::identity::ed25519::SecretKey::try_from_bytes([number; 32])
            .expect("32 bytes are a key");
        libp2p::identity::Keypair::from(libp2p::identity::ed25519::Keypair::from(secret))
            .public()
            .to_peer_id()
    }

    fn address(port: u16) -> Multiaddr {
        format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("an address")
    }

    fn peer_table() -> PeerTable {
        PeerTable::new(
            peer(1),
            &[address(1).with_p2p(peer(1)).expect("the address has no peer id yet")],
        )
    }

    #[test]
    fn a_peer_keeps_its_handle_while_it_is_disconnected() {
        let mut peer_table = peer_table();
        assert_eq!(peer_table.up(peer(2)), (Handle(2), false));
        assert_eq!(peer_table.up(peer(2)), (Handle(2), true));
        assert_eq!(peer_table.down(&peer(2)), Some(Handle(2)));
        assert_eq!(peer_table.down(&peer(2)), None);
        assert_eq!(
            (peer_table.connected_handle(&peer(2)), peer_table.connected_peer(Handle(2))),
            (None, None)
        );
        assert_eq!(peer_table.peer_id(Handle(2)), Some(peer(2)));
        assert_eq!(peer_table.up(peer(2)), (Handle(2), false));
        assert_eq!(peer_table.down(&peer(3)), None);
    }

    #[test]
    fn a_contact_becomes_a_node_and_is_passed_on_with_its_addresses() {
        let mut peer_table = peer_table();
        let contact = contact_of(&peer(3), &[address(3)]).expect("an ed25519 key");
        let node = peer_table.node_of(&contact).expect("a valid contact");
        assert_eq!(node, Node { id: contact.identity.id(), peer: Handle(2) });
        assert_eq!(peer_table.contact(node.peer), Some(contact.clone()));
        let moved = contact_of(&peer(3), &[address(4)]).expect("an ed25519 key");
        assert_eq!(peer_table.node_of(&moved), Some(node));
        let both_addresses = contact_of(&peer(3), &[address(4), address(3)]);
        assert_eq!(peer_table.contact(node.peer), both_addresses);
        peer_table.up(peer(3));
        let third_party_contact = contact_of(&peer(3), &[address(5)]).expect("an ed25519 key");
        assert_eq!(peer_table.node_of(&third_party_contact), Some(node));
        assert_eq!(
            peer_table.contact(node.peer),
            both_addresses,
            "addresses from third parties must be ignored for connected peers"
        );
        let own = contact_of(&peer(1), &[address(9)]).expect("an ed25519 key");
        assert_eq!(peer_table.node_of(&own), Some(peer_table.own()));
        assert_eq!(
            peer_table.contact(SELF),
            contact_of(&peer(1), &[address(1)]),
            "others must not change this peer's addresses"
        );
    }

    #[test]
    fn invalid_contacts_are_refused() {
        let mut peer_table = peer_table();
        let many: Vec<Multiaddr> = (0..=ADDRESSES_MAX as u16).map(address).collect();
        assert_eq!(peer_table.node_of(&contact_of(&peer(3), &many).expect("an ed25519 key")), None);
        // About half of all values are not points of the curve.
        let bytes =
            (0..=u8::MAX).map(|byte| [byte; 32]).find(|bytes| net::peer_of(bytes).is_none());
        let bytes = bytes.expect("some values are not on the curve");
        let contact = Contact { identity: Identity(Bytes(bytes)), addresses: vec![] };
        assert_eq!(peer_table.node_of(&contact), None);
    }

    #[test]
    fn other_peers_cannot_displace_the_addresses_that_a_peer_announced_or_add_long_ones() {
        let mut peer_table = peer_table();
        peer_table.add_addresses(&peer(2), &[address(2)]);
        let false_addresses: Vec<Multiaddr> =
            (100..100 + ADDRESSES_MAX as u16).map(address).collect();
        peer_table.node_of(&contact_of(&peer(2), &false_addresses).expect("an ed25519 key"));
        assert_eq!(peer_table.addresses(&peer(2))[..2], [address(2), address(100)]);
        let long = format!("/ip4/127.0.0.1/udp/9/quic-v1{}", "/tcp/9".repeat(100))
            .parse()
            .expect("an address");
        peer_table.node_of(&contact_of(&peer(3), &[long]).expect("an ed25519 key"));
        assert_eq!(peer_table.addresses(&peer(3)), []);
    }

    #[test]
    fn invented_peers_are_evicted_first_and_peers_in_use_never() {
        let mut peer_table = peer_table();
        peer_table.up(peer(2));
        peer_table.add_addresses(&peer(3), &[address(3)]);
        let in_use = peer_table.handle_for(peer(4));
        let invented: Vec<Handle> =
            (10..14).map(|number| peer_table.handle_for(peer(number))).collect();
        peer_table.evict(&[in_use].into());
        let known: Vec<PeerId> = peer_table.known.values().map(|known| known.peer).collect();
        assert_eq!(known, [peer(1), peer(2), peer(3), peer(4)]);
        assert!(
            !invented.contains(&peer_table.handle_for(peer(10))),
            "a handle must not be reused"
        );
    }
}
