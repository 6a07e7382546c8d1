//! A node's configuration file, the chain's genesis file, and the file that a running node writes
//! for other programs.
//!
//! Configuration and genesis are TOML, and errors name the line. Relative paths in a configuration
//! are relative to its folder, so that a network's folder can be moved.

mod handshake;
mod hash_rate;
mod overlay_params;
mod overlays;
mod read;
mod run_file;
pub mod stake_key;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use multiaddr::Multiaddr;
use serde::{Deserialize, Serialize};
use synod_consensus::PaymentRoute;
use synod_dht::OverlayKind;
use synod_ledger::{Address, BlockId};

pub use handshake::Handshake;
pub use hash_rate::{ParseHashRateError, format_hash_rate, parse_hash_rate};
pub use overlay_params::OverlayParams;
pub use overlays::{Defence, OverlaysConfig};
pub use read::{ConfigError, adversaries, load_genesis, parse_genesis};
pub use run_file::RunFile;

/// The longest name of a node, in bytes. Names appear in tables and logs.
pub const NAME_BYTES_MAX: usize = 64;

/// The adversary that tries many variants of each block on a proof-of-stake chain.
pub const GRINDER: &str = "grinder";

/// The adversary that mints on every branch of a proof-of-stake chain.
pub const MULTI_MINTER: &str = "multi-minter";

/// The adversary that stays in the overlays' routing tables, but loses records and queries, and
/// forges what it passes on.
pub const SABOTEUR: &str = "saboteur";

/// The adversary that withholds its blocks on a proof-of-work chain.
pub const SELFISH_MINER: &str = "selfish-miner";

/// The maximum number of miner threads.
pub(crate) const THREADS_MAX: usize = 256;

/// A node's configuration file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The node's name.
    pub name: String,
    /// The folder of its key, its store and its [`RunFile`].
    #[serde(default = "data")]
    pub data: PathBuf,
    /// The chain's genesis file.
    pub genesis: PathBuf,
    /// The addresses at which it listens for peers, TCP or QUIC.
    #[serde(default = "listen")]
    pub listen: Vec<Multiaddr>,
    /// The first peers to dial.
    #[serde(default)]
    pub bootstrap: Vec<Multiaddr>,
    /// The address of its HTTP API; port 0 takes a free port.
    #[serde(default = "api")]
    pub api: SocketAddr,
    /// Whether the API may inject faults, and make the node reload its files. Off by default,
    /// because every client could cut the node off; `synod up` switches it on.
    #[serde(default)]
    pub faults: bool,
    /// The miner's settings; without them the node does not mine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mining: Option<MiningConfig>,
    /// The name of an adversary, for experiments: a validator's behaviour, [`GRINDER`],
    /// [`MULTI_MINTER`], [`SABOTEUR`] or [`SELFISH_MINER`]. Honest by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub adversary: Option<String>,
    /// Whether it is a light client, which stores headers only and fetches blocks and transactions
    /// from others.
    #[serde(default)]
    pub light: bool,
    /// Whether it deletes old blocks, which no reorganisation can reach. Their headers and the
    /// UTXOs stay.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub prune: bool,
    /// When the node makes blocks, if its genesis says `play`.
    #[serde(default, skip_serializing_if = "MineWhen::is_on_demand")]
    pub mine: MineWhen,
    /// With `mine = "payments"`: the ids of the nodes that make the blocks before this one. It
    /// takes over if their block does not arrive.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mine_after: Vec<String>,
    /// Connections and gossip.
    #[serde(default)]
    pub network: NetworkConfig,
    /// Overlays and searches.
    #[serde(default)]
    pub overlays: OverlaysConfig,
}

impl Config {
    /// An address at which other machines can reach the node or its API, if there is one.
    pub fn public_address(&self) -> Option<String> {
        let is_loopback =
            |address: &str| ["/ip4/127.", "/ip6/::1/"].iter().any(|it| address.starts_with(it));
        let public = self.listen.iter().map(ToString::to_string).find(|it| !is_loopback(it));
        public.or_else(|| (!self.api.ip().is_loopback()).then(|| self.api.to_string()))
    }
}

/// When a node makes blocks in an era with blocks on demand.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MineWhen {
    /// When somebody asks for them (`POST /v1/mine`).
    #[default]
    OnDemand,
    /// Also for each transaction, at once.
    Payments,
}

impl MineWhen {
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    fn is_on_demand(&self) -> bool {
        *self == Self::OnDemand
    }
}

/// The section `[mining]`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MiningConfig {
    /// The receiver of rewards. Under proof of stake, the node mints with its stake, if it has the
    /// [key](stake_key).
    pub address: Address,
    /// The hash rate of all threads together, in hashes per second. With 0, the node does not mine.
    pub hash_rate: u64,
    /// The number of threads.
    #[serde(default = "threads")]
    pub threads: usize,
}

/// The protocol that spreads blocks and transactions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum GossipKind {
    /// A broadcast along Chord's fingers.
    Chord,
    /// The simulator's flooding.
    Flood,
    /// libp2p's gossipsub.
    #[default]
    Gossipsub,
    /// A broadcast down the buckets of this project's Kademlia.
    Kadcast,
    /// The simulator's mesh.
    Mesh,
    /// A spanning tree of the connections.
    Plumtree,
}

impl GossipKind {
    /// The name in configurations.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Chord => "chord",
            Self::Flood => "flood",
            Self::Gossipsub => "gossipsub",
            Self::Kadcast => "kadcast",
            Self::Mesh => "mesh",
            Self::Plumtree => "plumtree",
        }
    }

    /// The DHT over which items travel, if any.
    pub const fn table(self) -> Option<OverlayKind> {
        match self {
            Self::Chord => Some(OverlayKind::Chord),
            Self::Kadcast => Some(OverlayKind::KademliaLab),
            Self::Flood | Self::Gossipsub | Self::Mesh | Self::Plumtree => None,
        }
    }
}

/// The section `[network]`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NetworkConfig {
    /// Names and addresses at which programs may reach the HTTP API, beside those of loopback.
    /// Other names are refused, so that no web page can reach the API by a name of its own.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub api_hosts: Vec<String>,
    /// The web pages that may read from the HTTP API, by their origins. Their commands need the
    /// token.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub api_origins: Vec<String>,
    /// The node searches for more neighbours while it has fewer than this.
    pub neighbours_min: usize,
    /// Has no effect. Accepted because existing files contain it.
    #[serde(skip_serializing)]
    pub neighbours_max: Option<usize>,
    /// The maximum number of connections, including those to other libp2p programs.
    pub connections_max: usize,
    /// Whether it searches for peers besides those in `bootstrap`.
    pub discover: bool,
    /// The gossip protocol. Nodes with different gossip protocols refuse each other.
    pub gossip: GossipKind,
    /// Whether it signs gossipsub messages.
    pub gossip_signed: bool,
    /// Whether it answers the public Kademlia protocol `/ipfs/kad/1.0.0`, too.
    pub kad_public: bool,
    /// How transactions reach those who make blocks, the same for all nodes. By default, as the
    /// engine has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub payments: Option<PaymentRoute>,
    /// Whether a transaction may replace pending ones by a higher fee.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub replace_by_fee: bool,
    /// The id of a block. A new node follows no chain that lacks it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trusted_block: Option<BlockId>,
}

impl Default for NetworkConfig {
    fn default() -> Self {
        Self {
            api_hosts: Vec::new(), // The API is for programs on this machine.
            // As browsers do: a server allows a page, or the page reads nothing.
            api_origins: Vec::new(),
            // D_low of gossipsub's mesh (libp2p/specs, gossipsub-v1.0, "parameters").
            neighbours_min: 4,
            neighbours_max: None,
            // About half of Bitcoin Core's 125; 25 nodes on one machine need few file descriptors.
            connections_max: 64,
            discover: true, // A node that knows one address finds the whole network.
            gossip: GossipKind::Gossipsub, // Spoken by libp2p programs in other languages.
            // libp2p's default, StrictSign; other clients drop unsigned messages.
            gossip_signed: true,
            kad_public: true, // Lets other libp2p clients query the DHT.
            payments: None,
            replace_by_fee: false,
            trusted_block: None,
        }
    }
}

fn data() -> PathBuf {
    "data".into() // In the folder of the configuration file, as with `synod up`.
}

fn listen() -> Vec<Multiaddr> {
    // Loopback, so that a node is only reachable from other machines on request. Any free port.
    vec!["/ip4/127.0.0.1/tcp/0".parse().expect("a literal address")]
}

fn api() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, 0).into() // As for `listen`; the run file has the port.
}

fn threads() -> usize {
    1 // One core computes millions of hashes per second, and test networks need thousands.
}

#[cfg(test)]
mod tests;
