//! The nodes of a network.
//!
//! A node's name and index never change and are never reused. A removed node therefore leaves a
//! gap, and indices recorded elsewhere stay valid.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::{Index, IndexMut};

use serde::{Deserialize, Serialize};
use synod_ledger::Address;
use synod_machine::{Bytes, PeerId};
use synod_node::net::Multiaddr;

use crate::description::settings::Transport;

/// A node of a network, by its index: `peer1` has 0. A scenario's [`PeerId`] has the same number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeId(pub usize);

impl NodeId {
    /// All ids, in ascending order and without end.
    pub fn all() -> impl Iterator<Item = Self> + Clone {
        (0..).map(Self)
    }

    /// The same node in a scenario.
    pub const fn peer(self) -> PeerId {
        PeerId(self.0 as u32)
    }
}

impl From<PeerId> for NodeId {
    fn from(peer: PeerId) -> Self {
        Self(peer.0 as usize)
    }
}

/// The nodes of a network. Methods skip removed nodes unless they say otherwise, but indexing with
/// `[]` also finds removed nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Nodes {
    ever: Vec<Node>,
    removed: BTreeSet<NodeId>,
}

/// A node of a network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// Its name, which is also the name of its directory.
    pub name: String,
    /// Its libp2p peer id.
    pub peer_id: String,
    /// The address that receives its block rewards.
    pub miner: Address,
    /// The name of the wallet with the `miner` address; `None` for the node's own wallet.
    pub miner_wallet: Option<String>,
    /// The port that it listens on for its peers: TCP, UDP for QUIC, or both.
    pub port: u16,
    /// The port of its HTTP API.
    pub api_port: u16,
    /// Where it runs, if the network spans machines.
    pub place: Option<Place>,
    /// Whether it is a light client, which stores only headers.
    pub light: bool,
    /// Its hashes per second; `None` for the network's default rate.
    pub own_hash_rate: Option<u64>,
    /// Its behaviour, if it is Byzantine.
    pub adversary: Option<String>,
    /// The indices of its neighbours, if the network has a topology. Some may have been removed.
    pub neighbours: Option<Vec<NodeId>>,
    /// Whether it was added after the network was created.
    pub is_added: bool,
}

/// The machine of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Place {
    /// The machine's name.
    pub machine: String,
    /// The address at which the node listens.
    pub ip: IpAddr,
    /// The region that determines the latencies of the machine's links.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
}

impl Nodes {
    /// The nodes with their indices.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &Node)> + Clone {
        self.ever().filter(|(index, _)| !self.removed.contains(index))
    }

    /// Like [`iter`](Self::iter), with mutable references.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (NodeId, &mut Node)> {
        NodeId::all().zip(&mut self.ever).filter(|(index, _)| !self.removed.contains(index))
    }

    /// The nodes without their indices.
    pub fn values(&self) -> impl Iterator<Item = &Node> + Clone {
        self.iter().map(|(_, node)| node)
    }

    /// Like [`values`](Self::values), with mutable references.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut Node> {
        self.iter_mut().map(|(_, node)| node)
    }

    /// The nodes that were removed, with their indices.
    pub fn removed(&self) -> impl Iterator<Item = (NodeId, &Node)> {
        self.removed.iter().map(|index| (*index, &self.ever[index.0]))
    }

    /// The present and the removed nodes, with their indices.
    pub fn ever(&self) -> impl Iterator<Item = (NodeId, &Node)> + Clone {
        NodeId::all().zip(&self.ever)
    }

    /// The indices of the nodes, in ascending order.
    pub fn indices(&self) -> Vec<NodeId> {
        self.iter().map(|(index, _)| index).collect()
    }

    /// The indices of the full nodes.
    pub fn full(&self) -> Vec<NodeId> {
        self.iter().filter(|(_, node)| !node.light).map(|(index, _)| index).collect()
    }

    /// The indices of the light clients.
    pub fn light(&self) -> Vec<NodeId> {
        self.iter().filter(|(_, node)| node.light).map(|(index, _)| index).collect()
    }

    /// The index of the first node.
    pub fn first(&self) -> NodeId {
        self.iter().next().map_or(NodeId(0), |(index, _)| index)
    }

    /// The number of nodes.
    pub fn count(&self) -> usize {
        self.ever.len() - self.removed.len()
    }

    /// The number of nodes that the network was created with. They have the first indices.
    pub(crate) fn founder_count(&self) -> usize {
        self.ever.iter().take_while(|node| !node.is_added).count()
    }

    /// The index that the next node gets. The indices of all present and removed nodes are lower.
    pub const fn index_end(&self) -> usize {
        self.ever.len()
    }

    /// The node with this index.
    pub fn get(&self, index: NodeId) -> Option<&Node> {
        self.ever.get(index.0).filter(|_| !self.removed.contains(&index))
    }

    /// Whether a node has this index.
    pub fn contains(&self, index: NodeId) -> bool {
        self.get(index).is_some()
    }

    /// The index of the node with this name.
    pub fn find(&self, name: &str) -> Option<NodeId> {
        self.iter().find(|(_, node)| node.name == name).map(|(index, _)| index)
    }

    /// The index of the node with this peer id.
    pub fn find_id(&self, peer_id: &str) -> Option<NodeId> {
        self.iter().find(|(_, node)| node.peer_id == peer_id).map(|(index, _)| index)
    }

    /// The names of these nodes in the command line's format, such as `peer1,peer3`.
    pub fn list(&self, indices: &[NodeId]) -> String {
        Vec::from_iter(indices.iter().map(|index| self[*index].name.as_str())).join(",")
    }

    /// All ports of the nodes, whether they run or not.
    pub fn ports(&self) -> impl Iterator<Item = u16> {
        self.values().flat_map(|node| [node.port, node.api_port])
    }

    /// Adds a [new](Node::new) node, and returns its index.
    pub fn add(&mut self) -> NodeId {
        let index = NodeId(self.index_end());
        self.ever.push(Node { is_added: true, ..Node::new(index) });
        index
    }

    /// Removes a node.
    pub fn remove(&mut self, index: NodeId) {
        assert!(index.0 < self.index_end(), "no node has ever had {index:?}");
        self.removed.insert(index);
    }
}

impl FromIterator<Node> for Nodes {
    fn from_iter<I: IntoIterator<Item = Node>>(nodes: I) -> Self {
        Self { ever: Vec::from_iter(nodes), removed: BTreeSet::new() }
    }
}

impl Index<NodeId> for Nodes {
    type Output = Node;

    fn index(&self, index: NodeId) -> &Node {
        &self.ever[index.0]
    }
}

impl IndexMut<NodeId> for Nodes {
    fn index_mut(&mut self, index: NodeId) -> &mut Node {
        &mut self.ever[index.0]
    }
}

impl Node {
    /// An honest full node for this index. It gets its key and ports when its files are made.
    pub fn new(index: NodeId) -> Self {
        Self {
            name: peer_name(index),
            peer_id: String::new(),
            miner: Address(Bytes::ZERO),
            miner_wallet: None,
            port: 0,
            api_port: 0,
            place: None,
            light: false,
            own_hash_rate: None,
            adversary: None,
            neighbours: None,
            is_added: false,
        }
    }

    /// The name of the wallet that receives its block rewards.
    pub fn wallet(&self) -> String {
        self.miner_wallet.clone().unwrap_or_else(|| miner_wallet(&self.name))
    }

    /// The address at which it listens.
    pub fn ip(&self) -> IpAddr {
        self.place.as_ref().map_or(LOOPBACK, |place| place.ip)
    }

    /// The addresses that other nodes connect to, with the peer id.
    pub fn addresses(&self, transport: Transport) -> Vec<Multiaddr> {
        let with_id = |address| {
            format!("{address}/p2p/{}", self.peer_id).parse().expect("the manifest has valid ids")
        };
        listen_addresses(transport, self.ip(), self.port).into_iter().map(with_id).collect()
    }

    /// The address of the node's HTTP API.
    pub fn api_address(&self) -> String {
        SocketAddr::new(self.ip(), self.api_port).to_string()
    }
}

/// The name that a new node with this index gets.
pub fn peer_name(index: NodeId) -> String {
    format!("peer{}", index.0 + 1)
}

/// Whether [`peer_name`] returns this name for some index.
pub fn is_peer_name(name: &str) -> bool {
    let index = || name.strip_prefix("peer")?.parse::<usize>().ok()?.checked_sub(1);
    index().is_some_and(|index| peer_name(NodeId(index)) == name)
}

/// The name of the wallet that has a node's own key.
pub fn miner_wallet(peer: &str) -> String {
    format!("{MINER_PREFIX}{peer}")
}

/// The name prefix of the wallets that hold the nodes' stakes and block rewards.
pub(crate) const MINER_PREFIX: &str = "miner-";

/// Where nodes listen, unless their network spans machines.
pub const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// The addresses that a node listens on, without its peer id.
pub(crate) fn listen_addresses(transport: Transport, ip: IpAddr, port: u16) -> Vec<Multiaddr> {
    let host = Multiaddr::from(ip);
    let tcp = format!("{host}/tcp/{port}");
    let quic = format!("{host}/udp/{port}/quic-v1");
    let addresses = match transport {
        Transport::Both => vec![tcp, quic],
        Transport::Quic => vec![quic],
        Transport::Tcp => vec![tcp],
    };
    addresses.into_iter().map(|address| address.parse().expect("the address is valid")).collect()
}
