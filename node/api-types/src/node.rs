//! The node itself: health, status, peers, faults.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_ledger::{Address, Amount, BlockId, ChainId, Height, Signature};
use synod_machine::Bytes;
use utoipa::ToSchema;

use super::{CommitsInfo, EraInfo};

/// The answer of `GET /health`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Health {
    /// Always true, because a failed node does not answer.
    pub ok: bool,
    /// Whether the ledger's state is that of the best known block.
    pub settled: bool,
}

/// The answer of `POST /v1/reload`. It names fields and sections of the node's configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Reloaded {
    /// Those that have changed, and are now in effect.
    pub changed: Vec<String>,
    /// Those that differ from what the node runs with, until it restarts.
    pub needs_restart: Vec<String>,
}

/// The answer of `GET /v1/status`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Status {
    /// The node's name.
    pub name: String,
    /// The libp2p peer id.
    pub peer_id: String,
    /// The addresses at which it listens, each ending in `/p2p/<peer id>`.
    pub listen: Vec<String>,
    /// Its chain.
    pub chain: ChainInfo,
    /// The chain's current era, which a node that catches up may not have reached. Left out before
    /// the first switch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub era: Option<EraInfo>,
    /// The height of the tip.
    #[schema(value_type = u64)]
    pub height: Height,
    /// The last block of the main chain.
    #[schema(value_type = String)]
    pub tip: BlockId,
    /// The tip's cumulative weight, in hexadecimal without leading zeros.
    pub work: String,
    /// The main chain's last final block. Left out if neither the engine nor a switch makes blocks
    /// final.
    #[serde(rename = "final", default, skip_serializing_if = "Option::is_none")]
    pub last_final: Option<FinalBlock>,
    /// What its consensus engine is doing. Left out by light clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub engine: Option<EngineInfo>,
    /// False while the node loads its chain or reorganises.
    pub settled: bool,
    /// The height of the best known header, which is above `height` while the node catches up.
    #[schema(value_type = u64)]
    pub syncing: Height,
    /// The number of connected peers. With a topology, those that only overlays use do not count.
    pub peers: u64,
    /// The size of the mempool.
    pub mempool: MempoolSize,
    /// The sum of all UTXOs, in base units. Left out by light clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub supply: Option<Amount>,
    /// The supply of the genesis plus all subsidies and the stakes that switches have created, up
    /// to `height` and in base units. `supply` never exceeds this sum.
    #[schema(value_type = u64)]
    pub supply_scheduled: Amount,
    /// The recent hash rate, in hashes per second.
    pub hash_rate: f64,
    /// The number of hashes that the miner has computed since the start.
    pub hashes_total: u64,
    /// Under proof of stake: the address with whose key the node signs blocks, whether that has a
    /// stake or not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub mints_for: Option<Address>,
    /// The chain's target time between blocks.
    pub block_time_ms: u64,
    /// The clock of the node's machine, without injected faults.
    pub time_unix_ms: u64,
    /// The time since the start.
    pub uptime_ms: u64,
    /// The program's version.
    pub version: String,
    /// Refused peers with the reasons.
    pub refused: Vec<RefusedPeer>,
    /// The name of the configured adversary, if the node is not honest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub adversary: Option<String>,
    /// Whether it is a light client.
    #[serde(default)]
    pub light: bool,
    /// Whether it is drained (`POST /v1/drain`), and so takes no transactions. Left out if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drained: bool,
    /// Left out unless the newest block lies so far ahead of this node's clock that no block can
    /// follow it yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_wait: Option<ClockWait>,
    /// How far the node's time is ahead of its clock, which was set back. That time never runs
    /// backwards, but a quarter slower until the clock has caught up. Left out below a second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_lead_ms: Option<u64>,
    /// Two final blocks of one height, if the node has stopped because of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub violation: Option<ViolationInfo>,
    /// Commits that have no certificate yet, or that conflict. Left out if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commits: Option<CommitsInfo>,
    /// What the next block waits for, as far as the node knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting: Option<WaitingInfo>,
}

impl Status {
    /// The number of the chain's current era, from 1.
    pub fn era_number(&self) -> u32 {
        self.era.as_ref().map_or(1, |era| era.number)
    }

    /// Parses a status. The parser is large, and this keeps it out of crates built for speed.
    pub fn from_json(json: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(json)
    }
}

/// A block that can never leave the main chain, nor can those below it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FinalBlock {
    /// The block.
    #[schema(value_type = String)]
    pub id: BlockId,
    /// Its height.
    #[schema(value_type = u64)]
    pub height: Height,
}

/// What a node's consensus engine is doing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EngineInfo {
    /// The node's part: `leader`, `voter`, `candidate`, `miner`, `staker` or `follower`. A
    /// validator that has lost its disk is `recovering`, or `retired` for good.
    pub role: String,
    /// The round. Left out if the engine has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round: Option<RoundInfo>,
    /// The name of the validator that makes the round's blocks. Left out while none is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// How transactions reach those who make blocks: `announce`, `batches`, `gossip` or `leader`.
    pub payments: String,
}

/// A period with one leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RoundInfo {
    /// What the engine calls it, such as `view`, `term` or `slot`.
    pub name: String,
    /// Its number.
    pub number: u64,
}

/// What a node's next block waits for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct WaitingInfo {
    /// The reason.
    #[serde(rename = "for")]
    pub reason: WaitingFor,
    /// The reason, as text for users. If `until_unix_ms` is present, the text ends with what
    /// happens then.
    pub message: String,
    /// When that changes by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_unix_ms: Option<u64>,
    /// With `work`: the average number of hashes until a block is found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hashes: Option<f64>,
}

impl WaitingInfo {
    /// A reason without further figures.
    pub const fn new(reason: WaitingFor, message: String) -> Self {
        Self { reason, message, until_unix_ms: None, hashes: None }
    }
}

/// The reason why there is no new block yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum WaitingFor {
    /// The newest block lies ahead of this machine's clock.
    Clock,
    /// This validator has lost its disk, and does not vote.
    Disk,
    /// This node's peers have switched to a later era, so it needs a new invitation.
    Era,
    /// The leader is silent, or there is none.
    Leader,
    /// This node makes no blocks.
    Others,
    /// Validators make blocks for transactions only, and none is pending.
    Payments,
    /// Too few validators are connected.
    Quorum,
    /// Somebody has to ask for a block, on a devnet.
    Request,
    /// This node's stake has not won yet, or it is another validator's turn.
    Stake,
    /// The miner has not found a block yet.
    Work,
}

/// Why a chain waits for the clock: its newest block has a later time. A clock that was ahead for
/// some time leaves such blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClockWait {
    /// How far the newest block is ahead of the node's clock.
    pub ahead_ms: u64,
    /// When the next block is possible, by the node's clock.
    pub until_unix_ms: u64,
}

/// Two final blocks of one height, which prove that too many validators are faulty.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ViolationInfo {
    /// The height.
    #[schema(value_type = u64)]
    pub height: Height,
    /// The blocks with their certificates, in the order in which they arrived at this node.
    pub blocks: Vec<CertifiedBlock>,
}

/// A block and its certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CertifiedBlock {
    /// The block.
    #[schema(value_type = String)]
    pub id: BlockId,
    /// The parent block.
    #[schema(value_type = String)]
    pub parent: BlockId,
    /// The view in which it was decided.
    pub view: u64,
    /// The votes.
    pub votes: Vec<VoteInfo>,
    /// The later block whose header makes it final. Left out if its own does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub final_by: Option<BlockId>,
}

/// A validator's vote for a block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct VoteInfo {
    /// The validator's name in the genesis.
    pub validator: String,
    /// The validator's signature.
    #[schema(value_type = String)]
    pub signature: Signature,
}

/// A node's chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChainInfo {
    /// The name in the genesis file.
    pub name: String,
    /// The chain id, the first eight bytes of `genesis`.
    #[schema(value_type = String)]
    pub id: ChainId,
    /// The digest of the genesis file's content.
    #[schema(value_type = String)]
    pub genesis: Bytes<32>,
    /// The block at height zero.
    #[schema(value_type = String)]
    pub genesis_block: BlockId,
    /// The current era's consensus engine, such as `pow`, `pos` or `pbft`.
    pub engine: String,
    /// The lowest fee of a transaction, in base units.
    #[schema(value_type = u64)]
    pub fee_min: Amount,
    /// The number of blocks after which a coinbase can be spent.
    pub maturity: u64,
    /// The size of the largest valid transaction, in bytes.
    pub transaction_bytes_max: u64,
    /// Whether the current era's engine makes blocks final.
    pub has_finality: bool,
}

/// The size of the mempool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MempoolSize {
    /// The number of transactions.
    pub payments: u64,
    /// Their encoded size in bytes.
    pub bytes: u64,
    /// The number of observed double spends.
    pub conflicts: u64,
}

/// A peer that was refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RefusedPeer {
    /// The peer's id.
    pub peer_id: String,
    /// The reason, as text for users.
    pub reason: String,
    /// How often it was refused.
    pub count: u64,
    /// The number of the era that it announces, if that is the reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub era: Option<u32>,
}

/// Which side opened a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Direction {
    /// The other peer.
    Inbound,
    /// This node.
    Outbound,
}

/// An element of `GET /v1/peers`: a connected peer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ConnectedPeer {
    /// The libp2p peer id.
    pub peer_id: String,
    /// The remote address.
    pub address: String,
    /// Which side opened the connection.
    pub direction: Direction,
    /// What the connection carries.
    #[serde(default)]
    pub role: ConnectionRole,
    /// The height that the peer announced last. The peer may be well ahead of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub height: Option<Height>,
    /// The time since the connection was established.
    pub connected_ms: u64,
    /// The program and version that the peer announced.
    pub agent: String,
    /// The round-trip time of the last ping.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rtt_ms: Option<f64>,
    /// Bytes of frames sent to it.
    pub sent_bytes: u64,
    /// Bytes of frames received from it.
    pub received_bytes: u64,
    /// Frames to it that were dropped because its queue was full.
    pub dropped_frames: u64,
}

/// What a connection carries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ConnectionRole {
    /// Nothing, because an injected fault cuts it. It stays open until it times out.
    Cut,
    /// Everything: blocks, transactions, votes, and the messages of overlays.
    #[default]
    Link,
    /// Only the messages of overlays, because the devnet's topology has no such link.
    Overlay,
}

/// Faults of a link, which apply to what this node sends. The default is a link without faults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Shape {
    /// The delay of every byte.
    pub delay_ms: u64,
    /// The maximum random deviation from the delay, longer or shorter.
    pub jitter_ms: u64,
    /// The share of lost packets, from 0 to 1. Losses show as stalls, because TCP retransmits.
    pub loss: f64,
    /// The bandwidth limit; 0 is unlimited. That of `default` is for all links together.
    pub bandwidth_bytes_per_s: u64,
}

/// The injected faults of a node, for `GET` and `PUT /v1/faults`. A `PUT` replaces all of them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Faults {
    /// The ids of peers from which this one is cut off.
    pub cut: Vec<String>,
    /// Whether it is also cut off from every peer that is not a node of its devnet.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub cut_external: bool,
    /// Faults of all links that are not in `links`.
    pub default: Shape,
    /// Faults of the links to single peers, by id.
    pub links: BTreeMap<String, Shape>,
    /// Whether mining and minting are suspended. Voting continues.
    pub resting: bool,
    /// The time after which the connections to newly cut peers close. By default, they stall until
    /// three pings are unanswered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub notice_ms: Option<u64>,
    /// The ids of peers to which all messages are lost, while the connections stay open. A node
    /// with gossipsub refuses it; set `lost_from` at those peers instead.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub lost_to: Vec<String>,
    /// The ids of peers from which all messages are lost.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub lost_from: Vec<String>,
    /// The share of sent messages that are lost, from 0 to 1.
    #[serde(skip_serializing_if = "is_zero")]
    pub omit_sent: f64,
    /// The share of received messages that are lost, from 0 to 1.
    #[serde(skip_serializing_if = "is_zero")]
    pub omit_received: f64,
    /// The error of the node's clock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock: Option<ClockError>,
    /// How the node misbehaves: a behaviour of a scenario's action `turn`, such as `mute`. A
    /// node with gossipsub refuses `corrupt` and `repeat`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub behaviour: Option<String>,
}

impl Faults {
    /// Whether any link is cut, in both directions or in one.
    pub fn cuts_links(&self) -> bool {
        self.cut_external || self.cut_count() > 0
    }

    /// Ends the cuts of the links to the peers whose ids `keep` refuses. External nodes are cut off
    /// only so that they do not bridge these cuts, so that ends with the last of them.
    pub fn retain_cuts(&mut self, keep: impl Fn(&String) -> bool) {
        let had_cuts = self.cut_count() > 0;
        for list in [&mut self.cut, &mut self.lost_to, &mut self.lost_from] {
            list.retain(&keep);
        }
        if had_cuts && self.cut_count() == 0 {
            self.cut_external = false;
        }
    }

    const fn cut_count(&self) -> usize {
        self.cut.len() + self.lost_to.len() + self.lost_from.len()
    }
}

/// How much a node's clock differs from its machine's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ClockError {
    /// How far it was ahead at `since_unix_ms`; negative if it was behind.
    pub ahead_ms: i64,
    /// By how many parts per million it is too fast; negative if it is too slow.
    pub drift_ppm: i64,
    /// When the drift began, in milliseconds since the Unix epoch.
    pub since_unix_ms: u64,
}

impl ClockError {
    /// How far the clock is ahead at a time, in milliseconds.
    pub fn ahead_ms_at(&self, unix_ms: f64) -> f64 {
        self.ahead_ms as f64 + (unix_ms - self.since_unix_ms as f64) * self.drift_ppm as f64 / 1e6
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(share: &f64) -> bool {
    *share == 0.0
}
