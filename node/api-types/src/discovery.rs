//! Overlays: shared items, searches and routing tables.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_dht::OverlayKind;
use synod_machine::Bytes;
use utoipa::openapi::{ObjectBuilder, RefOr, Schema, Type};
use utoipa::{IntoParams, PartialSchema, ToSchema};

/// The schema of an [`OverlayKind`].
pub(crate) struct FindMode;

impl PartialSchema for FindMode {
    fn schema() -> RefOr<Schema> {
        let description = "An overlay in which to search. `kademlia` is libp2p's, which a request \
                           can also call\n`kademlia-libp2p`.";
        let mut kinds = OverlayKind::BUILT_IN;
        kinds.sort();
        let names = kinds.map(OverlayKind::node_name);
        let schema = ObjectBuilder::new().schema_type(Type::String).enum_values(Some(names));
        schema.description(Some(description)).into()
    }
}

impl ToSchema for FindMode {}

/// What to search for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum FindQuestion {
    /// The item whose content has this SHA-256.
    #[schema(value_type = String)]
    Hash(Bytes<32>),
    /// Items with exactly this name.
    Name(String),
    /// Items that have all of these words.
    Words(String),
}

/// The body of `POST /v1/find`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FindRequest {
    /// The overlay in which to search.
    #[schema(value_type = FindMode)]
    pub mode: OverlayKind,
    /// What to search for.
    pub question: FindQuestion,
    /// The time to live in hops, with `flood` and `superpeer`, up to the network's `ttl`. With 0,
    /// that and its `flood-strategy` hold.
    #[serde(default)]
    pub ttl: u8,
    /// The number of different hits that end the search (default 1).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wanted: Option<u16>,
    /// The number of replicas of a record to query first, with `chord` and `kademlia-lab`. If they
    /// have too few results, all are queried. By default 3, or all if there are fewer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u8>,
    /// The number of replicas that must answer. By default 1, or 2 with `chord` in a network that
    /// has three or more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read: Option<u8>,
}

/// The cost of a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CostInfo {
    /// Hops to the answer; 0 for libp2p's Kademlia, which does not count them.
    pub hops: u32,
    /// The number of messages that this node sent, and of those that other nodes are known to have
    /// sent.
    pub messages: u32,
    /// The number of different nodes that were queried.
    pub asked: u32,
    /// The number of requests that timed out.
    pub timeouts: u32,
}

/// A shared item.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct ItemInfo {
    /// The SHA-256 of its content.
    #[schema(value_type = String)]
    pub hash: Bytes<32>,
    /// Its name.
    pub name: String,
    /// Its keywords, separated by spaces.
    pub keywords: String,
    /// The length of its content in bytes.
    pub bytes: u64,
}

/// An item and a node that has it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct HitInfo {
    /// The item.
    pub item: ItemInfo,
    /// The peer's id.
    pub holder: String,
}

/// The answer of `POST /v1/find`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FindAnswer {
    /// The hits; empty if nothing was found.
    pub hits: Vec<HitInfo>,
    /// Why nothing was found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// Whether the nodes next to the key are so close that they may be Sybils. Only `kademlia-lab`
    /// with the defence `detection` tests that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alarm: Option<bool>,
    /// The cost.
    pub cost: CostInfo,
    /// The duration in microseconds.
    pub latency_us: u64,
}

/// The body of `POST /v1/fetch`, whose answer is the content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FetchRequest {
    /// The item, as in a hit.
    pub item: ItemInfo,
    /// The ids of peers that have it, in the order in which to try them.
    pub holders: Vec<String>,
}

/// The body of `POST /v1/lookup`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LookupRequest {
    /// The overlay: `chord`, `kademlia` or `kademlia-lab`.
    #[schema(value_type = FindMode)]
    pub table: OverlayKind,
    /// The key.
    #[schema(value_type = String)]
    pub key: Bytes<32>,
}

/// The answer of `POST /v1/lookup`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LookupAnswer {
    /// The closest nodes, the closest first. With Chord only the key's owner.
    pub peers: Vec<String>,
    /// Why there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// The cost.
    pub cost: CostInfo,
    /// The duration in microseconds.
    pub latency_us: u64,
}

/// The query of `POST /v1/items`, whose body is the content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct NewItem {
    /// Its name.
    pub name: String,
    /// Keywords besides the words of its name.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub keywords: String,
}

/// The query of `GET /v1/items`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ItemsQuery {
    /// List only shared files, and no blocks or transactions.
    #[serde(default)]
    pub files: bool,
}

/// The body of `POST /v1/overlays/publish`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PublishRequest {
    /// Up to 64 items, as `GET /v1/items` lists them at this node or at another.
    pub items: Vec<ItemInfo>,
}

impl PublishRequest {
    /// The maximum number of items. The node may read a block for each.
    pub const ITEMS_MAX: usize = 64;
}

/// A node of an overlay.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct NodeRef {
    /// Its overlay identifier, the SHA-256 of its public key.
    #[schema(value_type = String)]
    pub id: Bytes<32>,
    /// Its libp2p peer id.
    pub peer_id: String,
}

/// The answer of `GET /v1/overlays`: this node's routing tables. Overlays that it does not take
/// part in are left out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OverlaysInfo {
    /// This node.
    pub own: NodeRef,
    /// The number of shared items.
    pub items: u64,
    /// The number of provider records that must still be published.
    pub unpublished: u64,
    /// The overlay messages that this node sent, by kind.
    pub traffic: BTreeMap<String, TrafficInfo>,
    /// The steps of the lookups in Chord for this node's searches, and their answers. In `traffic`,
    /// they cannot be told from maintenance.
    #[serde(default)]
    pub chord_search_steps: TrafficInfo,
    /// This node's part of the messages of searches and lookups, for each mode but libp2p's
    /// Kademlia. The sum over all nodes has each message once. Cache writes are left out.
    #[serde(default)]
    pub search_traffic: BTreeMap<String, TrafficInfo>,
    /// The messages with which this node's searches have stored copies of records, and their
    /// answers, by mode: Kademlia's caching, and read repair.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub cache_traffic: BTreeMap<String, TrafficInfo>,
    /// The names of the added overlays that it takes part in.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub added: Vec<String>,
    /// The nodes in their routing tables, for those that tell them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub added_tables: BTreeMap<String, Vec<NodeRef>>,
    /// The first bits of the keys that it answers for, if an added overlay tells them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub zones: Vec<String>,
    /// Chord's ring.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chord: Option<ChordInfo>,
    /// Flooding's neighbours.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flood: Option<Vec<NodeRef>>,
    /// The central index.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<IndexInfo>,
    /// Whether it publishes and looks up provider records in libp2p's Kademlia.
    pub kademlia: bool,
    /// This project's own Kademlia.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kademlia_lab: Option<KademliaInfo>,
    /// Superpeers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub superpeer: Option<SuperpeerInfo>,
}

/// Messages of one kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TrafficInfo {
    /// The number of messages.
    pub messages: u64,
    /// Their encoded size in bytes, without framing.
    pub bytes: u64,
}

/// A node's state in Chord.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChordInfo {
    /// Whether it has joined a ring.
    pub member: bool,
    /// Its predecessor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub predecessor: Option<NodeRef>,
    /// Its successors, the nearest first.
    pub successors: Vec<NodeRef>,
    /// Its distinct fingers, the nearest first.
    pub fingers: Vec<NodeRef>,
    /// The number of keys that it stores.
    pub keys: u64,
    /// The number of provider records under these keys.
    pub records: u64,
}

/// A node's state in this project's own Kademlia.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct KademliaInfo {
    /// Whether it has joined.
    pub member: bool,
    /// The non-empty buckets.
    pub buckets: Vec<BucketInfo>,
    /// The number of keys that it stores for others.
    pub keys: u64,
    /// With defences: its estimate of the number of nodes, once it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network_size: Option<u64>,
    /// The keys whose latest test for Sybils has raised an alarm.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<String>)]
    pub alarms: Vec<Bytes<32>>,
}

/// A k-bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BucketInfo {
    /// The number of leading bits that the ids of its nodes share with this peer's id.
    pub prefix: u32,
    /// The nodes, least recently seen first.
    pub nodes: Vec<NodeRef>,
}

/// A node's state in the superpeer search.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SuperpeerInfo {
    /// Whether it is a superpeer.
    pub superpeer: bool,
    /// A leaf's superpeers, or a superpeer's neighbours.
    pub superpeers: Vec<NodeRef>,
    /// A superpeer's leaves.
    pub leaves: Vec<NodeRef>,
}

/// A node's state in the central index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct IndexInfo {
    /// Whether this node is a server.
    pub server: bool,
    /// The number of other servers that have all of this node's items.
    pub registrations: u64,
    /// The number of items registered with this server, including its own; 0 for a client.
    pub items: u64,
}
