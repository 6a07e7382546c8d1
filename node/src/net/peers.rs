//! The network task's connections and their remote nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use libp2p::core::ConnectedPoint;
use libp2p::identify::Info;
use libp2p::swarm::ConnectionId;
use libp2p::{Multiaddr, PeerId, Stream};
use tokio::time::Instant;

use super::behaviour::VERSION_PREFIX;
use super::era::EraTag;
use super::session::SessionHandle;
use super::shape::{Link, remote};
use crate::config::GossipKind;

/// All nodes that are connected or have a running session.
#[derive(Default)]
pub(super) struct Peers {
    pub(super) connections: BTreeMap<ConnectionId, Connection>,
    pub(super) peers: BTreeMap<PeerId, Peer>,
}

/// One connection.
pub(super) struct Connection {
    pub(super) peer: PeerId,
    pub(super) address: Multiaddr,
    pub(super) outbound: bool,
    /// The handle for injected faults, if this is a TCP connection.
    pub(super) link: Option<Arc<Link>>,
    pub(super) since: Instant,
    /// The time of the last answer to a ping (at first, the time of the connection), or `None` if
    /// the remote node does not support pings.
    pub(super) last_pong_at: Option<Instant>,
    /// Whether the remote node's identity has arrived.
    pub(super) received_identity: bool,
    /// Whether this node's identity has been sent.
    pub(super) sent_identity: bool,
    /// When to close the connection, if it is temporary.
    pub(super) close_at: Option<Instant>,
    /// When this node began to close the connection. The swarm reports when it is closed.
    pub(super) closing_since: Option<Instant>,
}

/// A remote node.
#[derive(Default)]
pub(super) struct Peer {
    pub(super) connections: usize,
    pub(super) kind: Kind,
    pub(super) agent: String,
    /// The addresses that it announced.
    pub(super) listen_addresses: Vec<Multiaddr>,
    /// Whether one side wants the connection for more than a DHT lookup: this node dialled the
    /// remote node on command, or the remote node opened a frame stream. Without this distinction,
    /// lookups would turn every small network into a full mesh.
    pub(super) is_persistent: bool,
    pub(super) session: Option<SessionHandle>,
    /// Whether the session's task is still running.
    pub(super) session_runs: bool,
    /// A frame stream that the remote node opened before its session began.
    pub(super) early_stream: Option<Stream>,
}

/// The kind of a remote node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Kind {
    /// A node of this chain.
    Peer,
    /// A node that is refused.
    Refused(Refusal),
    /// Another libp2p program.
    Stranger,
    /// Not identified yet.
    #[default]
    Unknown,
}

/// Why a node is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    /// It is on another chain, with this genesis digest.
    Chain(String),
    /// It is in another era of this chain, with this number.
    Era(u32),
    /// It uses another gossip protocol, so that neither would receive the other's messages.
    Gossip(String),
    /// Its messages have another version.
    Messages(String),
}

impl Kind {
    /// The kind of a node that announces the identify version `version`, if this node announces
    /// `own`.
    pub(super) fn of(version: &str, own: &str) -> Self {
        if version == own {
            return Self::Peer;
        }
        let (version, their_era) = EraTag::split(version);
        let (own, own_era) = EraTag::split(own);
        let (Some(theirs), Some(ours)) = (version_parts(version), version_parts(own)) else {
            return Self::Stranger;
        };
        // Users see this text. Twelve digits are enough to tell digests apart.
        let printable =
            |text: &str| text.chars().filter(char::is_ascii_alphanumeric).take(12).collect();
        let [genesis, gossip, messages] = theirs;
        Self::Refused(if genesis != ours[0] {
            Refusal::Chain(printable(genesis))
        } else if their_era != own_era {
            Refusal::Era(their_era.number)
        } else if gossip != ours[1] {
            Refusal::Gossip(printable(gossip))
        } else {
            Refusal::Messages(printable(messages))
        })
    }
}

/// The genesis digest, the gossip protocol and the version of the messages in an identify version.
/// Nodes whose messages have the first version leave that out, and also the gossip protocol if it
/// is gossipsub.
fn version_parts(version: &str) -> Option<[&str; 3]> {
    let mut parts = version.strip_prefix(VERSION_PREFIX)?.splitn(3, '/');
    Some([
        parts.next()?,
        parts.next().unwrap_or(GossipKind::Gossipsub.name()),
        parts.next().unwrap_or("1"),
    ])
}

impl Connection {
    pub(super) fn new(peer: PeerId, point: &ConnectedPoint, link: Option<Arc<Link>>) -> Self {
        let now = Instant::now();
        Self {
            peer,
            address: remote(point).clone(),
            outbound: point.is_dialer(),
            link,
            since: now,
            last_pong_at: Some(now),
            received_identity: false,
            sent_identity: false,
            close_at: None,
            closing_since: None,
        }
    }
}

impl Peers {
    /// Whether a connected node is refused. Its connection stays open for a moment.
    pub(super) fn is_refused(&self, peer: &PeerId) -> bool {
        self.peers.get(peer).is_some_and(|known| matches!(known.kind, Kind::Refused(_)))
    }

    pub(super) fn add(&mut self, id: ConnectionId, connection: Connection, is_persistent: bool) {
        let peer = self.peers.entry(connection.peer).or_default();
        peer.connections += 1;
        peer.is_persistent |= is_persistent;
        self.connections.insert(id, connection);
    }

    /// Removes a connection. With the last one, the node's identity is forgotten and its session
    /// ends.
    pub(super) fn remove(&mut self, id: ConnectionId) -> Option<Connection> {
        let connection = self.connections.remove(&id)?;
        let peer = self.peers.get_mut(&connection.peer).expect("a connection's peer is known");
        peer.connections -= 1;
        if let Some(session) = &peer.session {
            session.note_closed();
        }
        if peer.connections == 0 {
            *peer = Peer { session_runs: peer.session_runs, ..Peer::default() };
            if !peer.session_runs {
                self.peers.remove(&connection.peer);
            }
        }
        Some(connection)
    }

    /// Removes a session whose task has ended.
    pub(super) fn end_session(&mut self, peer: &PeerId) {
        let Some(known) = self.peers.get_mut(peer) else { return };
        known.session = None;
        known.session_runs = false;
        if known.connections == 0 {
            self.peers.remove(peer);
        }
    }

    pub(super) fn is_up(&self, peer: &PeerId) -> bool {
        self.session(peer).is_some_and(|session| session.is_up)
    }

    pub(super) fn session(&self, peer: &PeerId) -> Option<&SessionHandle> {
        self.peers.get(peer)?.session.as_ref()
    }

    /// The connections of one peer.
    pub(super) fn connections_of(
        &self,
        peer: &PeerId,
    ) -> impl Iterator<Item = (ConnectionId, &Connection)> {
        let connections =
            self.connections.iter().filter(move |(_, connection)| connection.peer == *peer);
        connections.map(|(id, connection)| (*id, connection))
    }

    /// The oldest connections that only lookups have used and that are older than `opened_before`,
    /// as many as there are connections above `count_max`.
    pub(super) fn spare(&self, count_max: usize, opened_before: Instant) -> Vec<ConnectionId> {
        let open =
            || self.connections.iter().filter(|(_, connection)| connection.closing_since.is_none());
        let is_spare = |connection: &Connection| {
            let peer = &self.peers[&connection.peer];
            peer.kind == Kind::Peer && !peer.is_persistent && connection.since < opened_before
        };
        // Ids ascend with time.
        let spare = open().filter(|(_, connection)| is_spare(connection)).map(|(id, _)| *id);
        spare.take(open().count().saturating_sub(count_max)).collect()
    }

    /// The redundant connections to a peer that this node must close.
    ///
    /// If two nodes dial each other at the same time, there are two connections. The nodes keep the
    /// connection that the smaller peer id opened, and the greater peer id closes the other one. If
    /// both nodes closed a connection, none might be left.
    pub(super) fn redundant(&self, local: &PeerId, peer: &PeerId) -> Vec<ConnectionId> {
        let open = || {
            self.connections_of(peer).filter(|(_, connection)| connection.closing_since.is_none())
        };
        if local < peer || !open().any(|(_, connection)| !connection.outbound) {
            return Vec::new();
        }
        open().filter(|(_, connection)| connection.outbound).map(|(id, _)| id).collect()
    }
}

/// The usable addresses among those that a peer announced: a bounded number of valid ones, and
/// loopback addresses only if the connection uses loopback as well.
pub(super) fn usable_addresses(info: &Info, remote_address: &Multiaddr) -> Vec<Multiaddr> {
    let is_local = is_loopback(remote_address);
    let addresses = info.listen_addrs.iter().filter(|address| is_dialable(address));
    addresses
        .filter(|address| is_local || !is_loopback(address))
        .take(ADDRESSES_MAX)
        .cloned()
        .collect()
}

/// Whether an address is a TCP or QUIC address with a definite IP address and port.
pub(crate) fn is_dialable(address: &Multiaddr) -> bool {
    use libp2p::multiaddr::Protocol;
    let mut parts = address.iter();
    let has_ip = match parts.next() {
        Some(Protocol::Ip4(ip)) => !ip.is_unspecified(),
        Some(Protocol::Ip6(ip)) => !ip.is_unspecified(),
        Some(_) | None => false,
    };
    let has_port = match (parts.next(), parts.next()) {
        (Some(Protocol::Tcp(port)), None | Some(Protocol::P2p(_))) => port > 0,
        (Some(Protocol::Udp(port)), Some(Protocol::QuicV1)) => port > 0,
        _ => false,
    };
    has_ip && has_port && address.len() <= synod_dht::neighbours::ADDRESS_BYTES_MAX
}

fn is_loopback(address: &Multiaddr) -> bool {
    use libp2p::multiaddr::Protocol;
    match address.iter().next() {
        Some(Protocol::Ip4(ip)) => ip.is_loopback(),
        Some(Protocol::Ip6(ip)) => ip.is_loopback(),
        Some(_) | None => false,
    }
}

/// The announced program name without control characters, shortened.
pub(super) fn printable_agent(agent: &str) -> String {
    agent.chars().filter(|character| !character.is_control()).take(AGENT_CHARS_MAX).collect()
}

/// The maximum number of addresses of a peer. A machine with a few interfaces has fewer, even with
/// TCP and QUIC.
const ADDRESSES_MAX: usize = 16;
/// The longest program name that is shown.
const AGENT_CHARS_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_identify_version_determines_the_kind_of_a_node() {
        assert_eq!(Kind::of("/synod/ab12", "/synod/ab12"), Kind::Peer);
        let refused = |version, own| match Kind::of(version, own) {
            Kind::Refused(refusal) => refusal,
            kind => panic!("expected a refusal, got {kind:?}"),
        };
        assert_eq!(refused("/synod/ab13", "/synod/ab12"), Refusal::Chain("ab13".into()));
        let hostile = "/synod/\u{1b}[31mred\n0123456789ab";
        assert_eq!(refused(hostile, "/synod/ab12"), Refusal::Chain("31mred012345".into()));
        assert_eq!(refused("/synod/ab13/mesh", "/synod/ab12/mesh"), Refusal::Chain("ab13".into()));
        assert_eq!(refused("/synod/ab12/mesh", "/synod/ab12"), Refusal::Gossip("mesh".into()));
        assert_eq!(
            refused("/synod/ab12", "/synod/ab12/flood"),
            Refusal::Gossip("gossipsub".into())
        );
        assert_eq!(
            refused("/synod/ab12/mesh/5", "/synod/ab12/flood/4"),
            Refusal::Gossip("mesh".into())
        );
        assert_eq!(
            refused("/synod/ab12/mesh", "/synod/ab12/mesh/2"),
            Refusal::Messages("1".into())
        );
        assert_eq!(
            refused("/synod/ab12", "/synod/ab12/gossipsub/2"),
            Refusal::Messages("1".into())
        );
        assert_eq!(
            refused("/synod/ab13", "/synod/ab12/gossipsub/2"),
            Refusal::Chain("ab13".into())
        );
        let second = "/synod/ab12/mesh/5/era2/cd";
        assert_eq!(refused("/synod/ab12/mesh/5r1", second), Refusal::Era(1));
        assert_eq!(refused("/synod/ab12/mesh/5/era2/ce", second), Refusal::Era(2));
        assert_eq!(refused("/synod/ab12/mesh/6/era2/cd", second), Refusal::Messages("6".into()));
        assert_eq!(refused("/synod/ab13/mesh/5/era3/cd", second), Refusal::Chain("ab13".into()));
        assert_eq!(Kind::of("/ipfs/0.1.0", "/synod/ab12"), Kind::Stranger);
        assert_eq!(Kind::of("", "/synod/ab12"), Kind::Stranger);
    }

    #[test]
    fn only_addresses_with_ip_and_port_are_dialled() {
        let dialable = |text: &str| is_dialable(&text.parse().expect("an address"));
        assert!(dialable("/ip4/10.0.0.1/tcp/4001"));
        assert!(dialable("/ip6/::1/udp/4001/quic-v1"));
        for text in [
            "/ip4/0.0.0.0/tcp/4001",
            "/ip4/10.0.0.1/tcp/0",
            "/ip4/10.0.0.1/udp/4001",
            "/memory/7",
            "/tcp/7",
        ] {
            assert!(!dialable(text), "{text}");
        }
    }

    #[test]
    fn if_two_nodes_dial_each_other_the_greater_peer_closes_the_connection_that_it_opened() {
        let mut ids = [PeerId::random(), PeerId::random()];
        ids.sort();
        let [smaller, greater] = ids;
        let address: Multiaddr = "/ip4/127.0.0.1/tcp/1".parse().expect("an address");
        let two_connections = |peer| {
            let mut peers = Peers::default();
            for (id, outbound) in [(1, true), (2, false)] {
                let point = ConnectedPoint::Listener {
                    local_addr: address.clone(),
                    send_back_addr: address.clone(),
                };
                let connection = Connection { outbound, ..Connection::new(peer, &point, None) };
                peers.add(ConnectionId::new_unchecked(id), connection, true);
            }
            peers
        };
        assert_eq!(
            two_connections(smaller).redundant(&greater, &smaller),
            [ConnectionId::new_unchecked(1)]
        );
        assert_eq!(two_connections(greater).redundant(&smaller, &greater), []);
        let mut one_connection = two_connections(smaller);
        one_connection.remove(ConnectionId::new_unchecked(2));
        assert_eq!(
            one_connection.redundant(&greater, &smaller),
            [],
            "the last connection must not be redundant"
        );
    }
}
